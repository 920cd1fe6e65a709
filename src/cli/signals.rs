//! The signals on which a command that keeps running leaves.

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::timeout;

/// How often to check whether the terminal has closed. If the closing causes a SIGHUP, that signal
/// arrives within this time.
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
        // We run in the foreground if the terminal's foreground process group has our pid. A shell
        // makes the first process of a job the leader of its group, whose id is that pid.
        let foreground = rustix::termios::tcgetpgrp(io::stderr());
        Ok(Hangup {
            signal: signal(SignalKind::hangup())?,
            had_terminal: foreground == Ok(rustix::process::getpid()),
        })
    }

    /// Returns whether the terminal in which the command was started has closed. A SIGHUP then
    /// means that the command should exit rather than reload, because nobody is left to stop it.
    pub(super) fn has_lost_terminal(&self) -> bool {
        self.had_terminal && !io::stderr().is_terminal()
    }

    /// Returns when it came; never again once there can be no more.
    pub(super) async fn next(&mut self) {
        let mut was_closed = false;
        while self.had_terminal {
            // While waiting, check whether the terminal has closed. If it has, and no SIGHUP
            // follows by the next check, the job was disowned. Forget the terminal then, so that a
            // later SIGHUP causes a reload and not an exit.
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
