//! Lets one task at a time append to a stream, and remembers a request that was not answered.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use tokio::sync::{Mutex as Queue, OwnedMutexGuard};
use tokio::time::Instant;

use crate::NodeName;
use crate::lock::Lock;

/// An append that a node may still be writing.
#[derive(Debug)]
pub(super) struct Unanswered {
    pub(super) node: NodeName,
    /// When a task first waited for it although another node was the leader.
    pub(super) awaited_since: Option<Instant>,
}

/// The right to append to a stream. Its content outlives a task that is cancelled.
pub(super) type Turn = OwnedMutexGuard<Option<Unanswered>>;

#[derive(Debug, Default)]
pub(super) struct Turns(Mutex<HashMap<String, Arc<Queue<Option<Unanswered>>>>>);

impl Turns {
    /// Waits until the tasks that asked earlier for this stream are done.
    pub(super) async fn take(&self, stream: &str) -> Turn {
        self.queue(stream).lock_owned().await
    }

    fn queue(&self, stream: &str) -> Arc<Queue<Option<Unanswered>>> {
        let mut streams = self.0.lock().unpoisoned();
        // Idle streams are removed only when the table is full, so that an append takes constant time on average.
        if streams.len() == streams.capacity() {
            streams.retain(|_, queue| {
                Arc::strong_count(queue) > 1 || queue.try_lock().is_ok_and(|turn| turn.is_some())
            });
            let busy = streams.len();
            streams.reserve(busy);
        }
        streams.entry(stream.to_owned()).or_default().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_idle_streams_are_forgotten() {
        let turns = Turns::default();
        let _held = turns.take("held").await;
        *turns.take("unanswered").await = Some(Unanswered {
            node: "a@host".parse().unwrap(),
            awaited_since: None,
        });
        for number in 0..1000 {
            turns.take(&number.to_string()).await;
        }
        assert!(turns.0.lock().unwrap().len() < 20);
        assert!(turns.queue("held").try_lock().is_err());
        assert!(turns.take("unanswered").await.is_some());
    }
}
