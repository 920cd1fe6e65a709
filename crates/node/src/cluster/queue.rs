//! The queues in which nodes wait for their next attempt, and each queue's share of slots.
//!
//! A *slot* is the right to run one of the limited number of concurrent dials and look-ups.
//!
//! An attempt on a host that does not answer holds its slot for seconds. So the nodes are sorted by
//! how likely they are to answer, and no queue can take the last slot of a queue before it.

/// The queue in which a node waits for its next attempt. The variants are in order of priority, the
/// highest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Queue {
    /// Trusted nodes that are expected to answer.
    Sound,
    /// Nodes that did not answer, although they are configured or show signs of life.
    Failed,
    /// Nodes that are known only from their own heartbeats.
    Stranger,
    /// Nodes that a strategy lists, and that have not been found yet.
    Listed,
    /// Nodes that were connected once, and have shown no sign of life since.
    Lost,
    /// Strangers whose host names have not resolved.
    Unresolved,
}

/// The number of attempts that are under way, for each [`Queue`].
pub(super) type Attempts = [usize; Queue::ALL.len()];

impl Queue {
    pub(super) const ALL: [Queue; 6] = [
        Queue::Sound,
        Queue::Failed,
        Queue::Stranger,
        Queue::Listed,
        Queue::Lost,
        Queue::Unresolved,
    ];

    /// Returns whether a node of this queue may begin an attempt, if at most `slots` attempts may
    /// run at once.
    pub(super) fn has_slot(self, attempts: &Attempts, slots: usize) -> bool {
        let share = match self {
            Queue::Sound => slots,
            Queue::Failed | Queue::Listed | Queue::Lost | Queue::Unresolved => slots / 2,
            Queue::Stranger => (slots / 2).saturating_sub(1),
        };
        // Keep one slot free for each queue of higher priority: the queues from index `at` on may
        // together use at most `slots - at` slots.
        let leaves_enough =
            |at: usize| attempts[at..].iter().sum::<usize>() < slots.saturating_sub(at).max(1);
        attempts[self as usize] < share.max(1) && (0..=self as usize).all(leaves_enough)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_queues_after_a_queue_never_take_its_last_slot() {
        let mut attempts = Attempts::default();
        for queue in Queue::ALL.into_iter().rev() {
            while queue.has_slot(&attempts, 8) {
                attempts[queue as usize] += 1;
            }
        }
        assert_eq!(attempts, [1, 1, 1, 1, 1, 3]);
    }

    #[test]
    fn a_single_slot_serves_each_queue() {
        for queue in Queue::ALL {
            assert!(queue.has_slot(&Attempts::default(), 1));
            assert!(!queue.has_slot(&[1, 0, 0, 0, 0, 0], 1));
        }
    }
}
