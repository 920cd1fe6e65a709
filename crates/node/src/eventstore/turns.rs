//! Lets one task at a time append to a stream, and remembers appends whose outcome is unknown.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex};

use tokio::sync::{Mutex as Queue, OwnedMutexGuard};

use crate::lock::Lock;

/// How many appends of unknown outcome are remembered.
const MOST_PENDING: usize = 10_000;

/// The right to append to a stream. It holds the length of the stream after the last append, if
/// that one succeeded.
pub(super) type Turn = OwnedMutexGuard<Option<u64>>;

#[derive(Debug, Default)]
pub(super) struct Turns {
    queues: Mutex<HashMap<String, Arc<Queue<Option<u64>>>>>,
    /// The oldest comes first.
    pending: Mutex<VecDeque<Pending>>,
}

/// An append that was sent, and may be stored now or later.
#[derive(Debug)]
struct Pending {
    stream: String,
    /// The id of its first event.
    id: String,
    /// The version that this event was given.
    version: u64,
}

impl Turns {
    /// Waits until the tasks that asked earlier for this stream are done.
    pub(super) async fn take(&self, stream: &str) -> Turn {
        self.queue(stream).lock_owned().await
    }

    fn queue(&self, stream: &str) -> Arc<Queue<Option<u64>>> {
        let mut streams = self.queues.lock().unpoisoned();
        // Idle streams are removed only when the table is full, so that an append takes constant time on average.
        if streams.len() == streams.capacity() {
            streams.retain(|_, queue| Arc::strong_count(queue) > 1);
            let busy = streams.len();
            streams.reserve(busy);
        }
        streams.entry(stream.to_owned()).or_default().clone()
    }

    /// Returns the version for which the event `id` was sent, if the outcome is unknown.
    pub(super) fn pending(&self, stream: &str, id: &str) -> Option<u64> {
        let all = self.pending.lock().unpoisoned();
        let found = all.iter().find(|one| one.id == id && one.stream == stream);
        found.map(|one| one.version)
    }

    /// Notes the version for which the event `id` is sent. `None` says that the outcome is known.
    pub(super) fn set_pending(&self, stream: &str, id: &str, version: Option<u64>) {
        let mut all = self.pending.lock().unpoisoned();
        all.retain(|one| one.id != id || one.stream != stream);
        all.extend(version.map(|version| Pending {
            stream: stream.to_owned(),
            id: id.to_owned(),
            version,
        }));
        if all.len() > MOST_PENDING {
            all.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_idle_streams_are_forgotten() {
        let turns = Turns::default();
        let _held = turns.take("held").await;
        for number in 0..1000 {
            turns.take(&number.to_string()).await;
        }
        assert!(turns.queues.lock().unwrap().len() < 20);
        assert!(turns.queue("held").try_lock().is_err());
    }

    #[test]
    fn the_oldest_pending_append_is_forgotten_first() {
        let turns = Turns::default();
        let full = (0..MOST_PENDING).map(|number| Pending {
            stream: "s".to_owned(),
            id: number.to_string(),
            version: 7,
        });
        turns.pending.lock().unwrap().extend(full);
        turns.set_pending("other", "1", Some(8));
        turns.set_pending("s", "2", None);
        let versions = ["0", "1", "2"].map(|id| turns.pending("s", id));
        assert_eq!(versions, [None, Some(7), None]);
        assert_eq!(turns.pending("other", "1"), Some(8));
    }
}
