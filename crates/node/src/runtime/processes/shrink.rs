//! Releases the memory of collections that have become small.

use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher, Hash};

/// The capacity that a collection always keeps, so that a few elements which come and go need no allocation.
const KEPT: usize = 1024;

/// Shrinks a map that is nearly empty. Call it after elements were removed.
pub(crate) fn map<K: Eq + Hash, V, S: BuildHasher>(map: &mut HashMap<K, V, S>) {
    if map.capacity() > 2 * KEPT && map.len() < map.capacity() / 8 {
        map.shrink_to(KEPT.max(2 * map.len()));
    }
}

/// Releases the memory of an empty queue, if it has much.
pub(super) fn queue<T>(queue: &mut VecDeque<T>) {
    if queue.capacity() > KEPT && queue.is_empty() {
        *queue = VecDeque::new();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_collection_that_has_become_small_releases_its_memory() {
        let mut numbers: HashMap<u32, u32> = (0..100_000).map(|at| (at, at)).collect();
        for at in 0..99_990 {
            numbers.remove(&at);
            map(&mut numbers);
        }
        assert_eq!(numbers.len(), 10);
        assert!(numbers.capacity() <= 4 * KEPT, "{}", numbers.capacity());
        let mut long: VecDeque<u32> = (0..100_000).collect();
        queue(&mut long);
        assert_eq!(long.len(), 100_000);
        long.clear();
        queue(&mut long);
        assert_eq!(long.capacity(), 0);
    }
}
