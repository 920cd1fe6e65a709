//! The signals on which a command that keeps running leaves.

use std::io::{self, IsTerminal as _};

use tokio::signal::unix::{Signal, SignalKind, signal};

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
        if self.signal.recv().await.is_none() {
            std::future::pending::<()>().await;
        }
    }
}
