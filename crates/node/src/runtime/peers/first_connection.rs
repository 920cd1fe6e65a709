//! Knows whether a node has ever had a connection, and waits for the first one.

use std::sync::OnceLock;
use std::time::Duration;

use tokio::sync::SetOnce;
use tokio::time::{Instant, timeout_at};

use crate::runtime::Runtime;

/// How long a node that has begun to join expects its first connection. It exceeds the 10 s for
/// which a visible node stays out after a restart.
const JOINING: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(in crate::runtime) struct FirstConnection {
    /// Whether it was made. This is false if the runtime has stopped before.
    is_made: SetOnce<bool>,
    /// The time until which it is expected.
    deadline: OnceLock<Instant>,
}

impl FirstConnection {
    /// Notes whether the connection was made. Only the first call counts.
    pub(super) fn settle(&self, is_made: bool) {
        let _ = self.is_made.set(is_made);
    }
}

impl Runtime {
    /// Notes that this node begins to look for its cluster. Only the first call counts.
    pub(crate) fn expect_first_connection(&self) {
        let _ = self
            .0
            .first_connection
            .deadline
            .set(Instant::now() + JOINING);
    }

    /// Returns whether this node has ever had a connection.
    pub(crate) fn has_had_connection(&self) -> bool {
        self.0.first_connection.is_made.get() == Some(&true)
    }

    /// Waits for as long as a first connection is expected, and returns whether there has been one.
    pub(crate) async fn await_first_connection(&self) -> bool {
        let first = &self.0.first_connection;
        if let Some(deadline) = first.deadline.get()
            && Instant::now() < *deadline
        {
            let _ = timeout_at(*deadline, first.is_made.wait()).await;
        }
        self.has_had_connection()
    }
}
