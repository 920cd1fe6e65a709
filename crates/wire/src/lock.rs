//! Locks that stay usable after a panic.

use std::sync::LockResult;

/// Takes a lock although a thread panicked while it held it. The panic was reported where it happened, and one faulty process
/// must not end the node.
pub trait Lock {
    /// What the lock gives: mostly a guard.
    type Guard;

    /// Returns the guard, whether the lock is poisoned or not.
    fn unpoisoned(self) -> Self::Guard;
}

impl<G> Lock for LockResult<G> {
    type Guard = G;

    fn unpoisoned(self) -> G {
        self.unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    #[test]
    fn a_lock_can_be_taken_after_a_panic() {
        let lock = Mutex::new(1);
        let panicked = std::thread::scope(|scope| {
            let holder = scope.spawn(|| {
                let _guard = lock.lock();
                panic!("while it holds the lock");
            });
            holder.join().is_err()
        });
        assert!(panicked && lock.is_poisoned());
        assert_eq!(*lock.lock().unpoisoned(), 1);
    }
}
