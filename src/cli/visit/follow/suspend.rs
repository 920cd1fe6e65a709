//! Ctrl+Z during a visit. The command disconnects before it stops, or the node would log that its ticks do not come.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

use beamlink::node::Visitor;
use rustix::process::{Signal, getpid, kill_process};
use tokio::signal::unix::{self, SignalKind};
use tokio::sync::RwLock;

use crate::cli::settings::Visit;
use crate::cli::visit::{CLOSING, Failure, connect};

/// Returns the stream of SIGTSTP, which no longer stops the process.
pub(crate) fn requests() -> io::Result<unix::Signal> {
    unix::signal(SignalKind::from_raw(Signal::TSTP.as_raw()))
}

/// Ends the visit and stops this process. Returns a new visit when the process is continued.
pub(crate) async fn until_continued(
    visitor: &Visitor,
    settings: &Visit,
) -> Result<Visitor, Failure> {
    // With `--all`, this function runs once for each node, but the process must stop only once,
    // after all have disconnected. Each call holds a read lock on `LEAVING` while it disconnects,
    // and `STOPS` lets only the first call with the write lock send SIGSTOP.
    static STOPS: AtomicU64 = AtomicU64::new(0);
    static LEAVING: RwLock<()> = RwLock::const_new(());
    let (stops, turn) = (STOPS.load(Ordering::Relaxed), LEAVING.read().await);
    // Close the connection and wait for the node to close its end, so that it has noticed the
    // disconnect before this process stops.
    visitor.runtime().drain(CLOSING).await;
    drop(turn);
    let all_have_left = LEAVING.write().await;
    if STOPS.fetch_max(stops + 1, Ordering::Relaxed) == stops {
        // Stop this process until it gets SIGCONT. If that fails, the command just reconnects.
        let _ = kill_process(getpid(), Signal::STOP);
    }
    drop(all_have_left);
    connect(settings).await
}
