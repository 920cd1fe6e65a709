//! Limits how many connections an EPMD keeps. A connection without a registration is closed if a new one needs its place.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::task::AbortHandle;

/// The connections of one kind, the oldest first.
#[derive(Debug, Default)]
pub(super) struct Slots {
    taken: VecDeque<(Slot, AbortHandle)>,
    /// Connections that have ended are removed when there are this many.
    sweep_at: usize,
}

/// A connection either gets a registration or is ended to make room, whichever comes first.
#[derive(Debug, Clone, Default)]
pub(super) struct Slot(Arc<AtomicBool>);

/// Whether there is room for one more connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Room {
    Free,
    /// The oldest connection without a registration was ended.
    Made,
    /// All connections have registrations.
    None,
}

impl Slots {
    /// Makes room for one more connection where `most` are allowed.
    pub(super) fn make_room(&mut self, most: usize) -> Room {
        if self.taken.len() >= self.sweep_at.min(most) {
            self.taken.retain(|(_, task)| !task.is_finished());
            self.sweep_at = 2 * self.taken.len() + 16;
        }
        if self.taken.len() < most {
            return Room::Free;
        }
        // Find the oldest connection without a registration. `decide` also marks it, so that it
        // cannot register before it is aborted.
        let Some(idle) = self.taken.iter().position(|(slot, _)| slot.decide()) else {
            return Room::None;
        };
        if let Some((_, task)) = self.taken.remove(idle) {
            task.abort();
        }
        Room::Made
    }

    /// Adds a connection that `task` serves.
    pub(super) fn take(&mut self, slot: Slot, task: AbortHandle) {
        self.taken.push_back((slot, task));
    }
}

impl Slot {
    /// Decides that the connection gets a registration, or that it is ended. Returns false if that was decided before.
    pub(super) fn decide(&self) -> bool {
        !self.0.swap(true, Ordering::AcqRel)
    }
}
