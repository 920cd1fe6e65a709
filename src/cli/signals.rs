//! The signals on which a command that keeps running leaves.

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::timeout;

/// How often the terminal is checked. Its own SIGHUP follows its closing within this time.
const TERMINAL_CHECK: Duration = Duration::from_secs(2);

pub(super) struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    pub(super) fn new() -> io::Result<Signals> {
        Ok(Signals {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    /// The name of the one that came.
    pub(super) async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}

/// SIGHUP: read again what may have changed.
pub(super) struct Hangup {
    signal: Signal,
    /// Whether the command was started in the foreground of a terminal, and logs to it.
    had_terminal: bool,
}

impl Hangup {
    pub(super) fn new() -> io::Result<Hangup> {
        // A shell makes the first process of a job the leader of its process group.
        let foreground = rustix::termios::tcgetpgrp(io::stderr());
        Ok(Hangup {
            signal: signal(SignalKind::hangup())?,
            had_terminal: foreground == Ok(rustix::process::getpid()),
        })
    }

    /// Returns whether the terminal has closed. That sends SIGHUP, too, and nobody is left to stop
    /// the command.
    pub(super) fn has_lost_terminal(&self) -> bool {
        self.had_terminal && !io::stderr().is_terminal()
    }

    /// Returns when it came; never again once there can be no more.
    pub(super) async fn next(&mut self) {
        let mut was_closed = false;
        while self.had_terminal {
            // A job that was disowned outlives its terminal, and gets no signal for that. A later
            // signal then asks for a reload.
            match timeout(TERMINAL_CHECK, self.signal.recv()).await {
                Ok(Some(())) => return,
                Ok(None) => break,
                Err(_) if was_closed => self.had_terminal = false,
                Err(_) => was_closed = self.has_lost_terminal(),
            }
        }
        if self.signal.recv().await.is_none() {
            std::future::pending::<()>().await;
        }
    }
}
