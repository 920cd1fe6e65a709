//! Limits the memory of the functions that one peer calls at this node.
//!
//! A function takes memory until the peer has read its result. A peer that calls functions and does not read would otherwise
//! fill the memory of this node.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::runtime::memory;

/// How many bytes the running functions of one peer may take together, with their processes and arguments. Further calls are
/// refused with `system_limit`. This is enough for some 130,000 functions at once.
pub(super) fn peer_limit() -> usize {
    memory::share(4, 256 << 20)
}

/// The size of a process, without the arguments of its function.
const PROCESS: usize = 2 * 1024;

/// The budget of one peer.
#[derive(Debug, Default)]
pub(crate) struct Budget(Arc<AtomicUsize>);

impl Budget {
    /// Takes a share for a process whose arguments have `size` bytes. Returns `None` if the budget is exhausted. If no function
    /// of the peer is running, its arguments may have any size.
    pub(crate) fn share(&self, size: usize) -> Option<Share> {
        let size = size.saturating_add(PROCESS);
        let before = self.0.fetch_add(size, Ordering::Relaxed);
        let share = Share {
            budget: self.0.clone(),
            size,
        };
        (before == 0 || before.saturating_add(size) <= peer_limit()).then_some(share)
    }
}

/// A part of a budget. Dropping it gives it back.
#[derive(Debug)]
pub(crate) struct Share {
    budget: Arc<AtomicUsize>,
    size: usize,
}

impl Drop for Share {
    fn drop(&mut self) {
        self.budget.fetch_sub(self.size, Ordering::Relaxed);
    }
}

/// Counts as a running call until it is dropped.
#[derive(Debug, Clone, Default)]
pub(crate) struct RunningCall(pub(super) Arc<()>);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_that_is_given_back_can_be_taken_again() {
        let budget = Budget::default();
        let large = budget.share(peer_limit());
        assert!(large.is_some() && budget.share(0).is_none());
        drop(large);
        let half = budget.share(peer_limit() / 2);
        assert!(half.is_some() && budget.share(peer_limit() / 2).is_none());
        assert!(budget.share(peer_limit() / 4).is_some());
        drop(half);
        assert_eq!(budget.0.load(Ordering::Relaxed), 0);
    }
}
