//! The signals that stop a command.

use std::io::{self, IsTerminal as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use beamlink_wire::signal::is_ignored;
use rustix::process::Signal as Number;
use signal_hook::flag::register_conditional_shutdown;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::timeout;

/// How often to check whether the terminal has closed. If the closing causes a SIGHUP, that signal
/// arrives within this time.
const TERMINAL_CHECK: Duration = Duration::from_secs(2);

/// The signals that stop a command, each with a flag that is set until the command handles it.
static UNHANDLED: LazyLock<[(Number, Arc<AtomicBool>); 3]> = LazyLock::new(|| {
    [Number::INT, Number::TERM, Number::HUP].map(|number| (number, Arc::new(AtomicBool::new(true))))
});

/// Makes process 1 exit with 128 plus the number of a signal that the command does not handle.
/// Linux gives process 1 no signal for which it has no handler, so Ctrl+C would not stop a command
/// in a container. In any other process, this function does nothing.
pub(super) fn exit_at_signals_as_process_1() {
    if std::process::id() != 1 {
        return;
    }
    // Leave out a signal that our parent has set to be ignored, as `nohup` does.
    for (number, is_unhandled) in UNHANDLED.iter().filter(|(number, _)| !is_ignored(*number)) {
        let number = number.as_raw();
        // Ignore an error. The command can do its work without this handler.
        let _ = register_conditional_shutdown(number, 128 + number, is_unhandled.clone());
    }
}

/// Installs the command's own handler for a signal, in place of the exit of process 1.
fn handle(number: Number) -> io::Result<Signal> {
    let signal = signal(SignalKind::from_raw(number.as_raw()))?;
    if let Some((_, is_unhandled)) = UNHANDLED.iter().find(|(known, _)| *known == number) {
        is_unhandled.store(false, Ordering::SeqCst);
    }
    Ok(signal)
}

pub(super) struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    pub(super) fn new() -> io::Result<Signals> {
        Ok(Signals {
            terminate: handle(Number::TERM)?,
            interrupt: handle(Number::INT)?,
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
            signal: handle(Number::HUP)?,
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
