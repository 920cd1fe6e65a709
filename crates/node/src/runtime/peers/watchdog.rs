//! A thread that keeps the connections alive while the program blocks the threads of tokio.
//!
//! It writes the ticks and the queued frames, for ten minutes at most. Only a node that exports
//! functions or runs servers has it.

use std::thread;
use std::time::Duration;

use tokio::runtime::Handle;

use crate::log;
use crate::runtime::{Runtime, WeakRuntime};
use crate::throttle::log_throttled;

/// How often the thread checks the ticker.
const PERIOD: Duration = Duration::from_millis(250);
/// The ticker is blocked if it has not run for this long.
pub(super) const BLOCKED: Duration = Duration::from_millis(500);
/// The number of checks in a row after which a warning is logged.
const WARNED_AFTER: u32 = 8;
/// A program that is blocked for longer is stuck, and its peers must notice that.
pub(super) const STUCK: Duration = Duration::from_secs(600);

impl Runtime {
    /// Starts the thread, unless it runs. It exits when the runtime stops.
    pub(crate) fn tick_while_blocked(&self) {
        let Ok(tokio) = Handle::try_current() else {
            return;
        };
        if self.0.has_watchdog.set(()).is_err() {
            return;
        }
        let runtime = self.downgrade();
        let thread = thread::Builder::new().name("beamlink-ticks".to_owned());
        if let Err(error) = thread.spawn(move || watch(&runtime, &tokio)) {
            log!(
                warn, %error,
                "cannot start the tick thread: blocking code can cause connections to close"
            );
        }
    }
}

fn watch(runtime: &WeakRuntime, tokio: &Handle) {
    let mut checks = 0;
    loop {
        thread::sleep(PERIOD);
        let Some(runtime) = runtime.upgrade().filter(|runtime| !runtime.is_stopped()) else {
            return;
        };
        if !(BLOCKED..STUCK).contains(&runtime.since_tick()) {
            checks = 0;
            continue;
        }
        // Spawn an empty task to wake an idle tokio thread. That thread then polls the sockets, in
        // case the blocked thread was the one that did so.
        tokio.spawn(async {});
        for connection in runtime.connections() {
            connection.tick_now();
        }
        checks += 1;
        if checks == WARNED_AFTER {
            log_throttled!(
                warn,
                "a function or server is blocking tokio's threads, so all calls wait: use \
                 export_blocking or spawn_blocking"
            );
        }
    }
}
