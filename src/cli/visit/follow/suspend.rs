//! Ctrl+Z during a visit. The command disconnects before it stops, or the node would log that its ticks do not come.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use beamlink::node::Visitor;
use rustix::process::{Signal, getpid, kill_process};
use tokio::signal::unix::{self, SignalKind};

use crate::cli::settings::Visit;
use crate::cli::visit::{Failure, connect};

/// The time in which the connection is closed before the process stops.
const CLOSING: Duration = Duration::from_millis(20);

/// Returns the stream of SIGTSTP, which no longer stops the process.
pub(crate) fn requests() -> io::Result<unix::Signal> {
    unix::signal(SignalKind::from_raw(Signal::TSTP.as_raw()))
}

/// Ends the visit and stops this process. Returns a new visit when the process is continued.
pub(crate) async fn until_continued(
    visitor: &Visitor,
    settings: &Visit,
) -> Result<Visitor, Failure> {
    // With `--all`, each visit gets the signal, and only the first one stops the process.
    static STOPS: AtomicU64 = AtomicU64::new(0);
    let stops = STOPS.load(Ordering::Relaxed);
    visitor.runtime().stop();
    tokio::time::sleep(CLOSING).await;
    if STOPS.fetch_max(stops + 1, Ordering::Relaxed) == stops {
        // If this fails, the command just goes on.
        let _ = kill_process(getpid(), Signal::STOP);
    }
    connect(settings).await
}
