//! I/O: runs the user's command in a process group of its own.
//!
//! Ctrl+C must not reach the command, because `remote` and `trace` still need their connection
//! after it. But only the foreground group can ask for a password. So we lend the command the
//! terminal once the kernel has stopped it for using that, as a shell does for `fg`.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Mutex, MutexGuard};

use nix::sys::signal::{self, SigSet, SigmaskHow};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, getpgrp, kill_process_group, waitid};
use rustix::termios::{
    LocalModes, OptionalActions, Termios, tcgetattr, tcgetpgrp, tcsetattr, tcsetpgrp,
};

use crate::lock::Lock;

/// Held while a command has the terminal.
static TERMINAL: Mutex<()> = Mutex::new(());

/// A command whose far end has not answered yet. It is stopped if this is dropped, or if our
/// process is killed.
pub(super) struct Starting {
    /// The shell that runs `watchdog.sh`. It leads the process group, and stops the group after our
    /// process has exited.
    watchdog: Option<Child>,
    group: Pid,
    command: Option<Child>,
    is_detached: bool,
    /// While the command has the terminal: the terminal, the modes that it had before, and the lock
    /// on `TERMINAL`.
    terminal: Option<(File, Termios, MutexGuard<'static, ()>)>,
}

impl Starting {
    /// Runs `command` with the further word `sh`, which survives any number of shells. `socket`
    /// becomes its stdin and stdout.
    pub(super) fn spawn(command: &str, socket: UnixStream) -> io::Result<Starting> {
        // Remove the script's comments, because it is passed as an argument, which `ps` shows.
        let lines = include_str!("watchdog.sh").split_inclusive('\n');
        let script: String = lines.filter(|line| !line.starts_with('#')).collect();
        let watchdog = shell(&script)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()?;
        let mut starting = Starting {
            group: Pid::from_child(&watchdog),
            watchdog: Some(watchdog),
            command: None,
            is_detached: false,
            terminal: None,
        };
        if ignores_ttin()
            && let (turn, Ok(terminal)) = (TERMINAL.lock().unpoisoned(), File::open("/dev/tty"))
            && tcgetpgrp(&terminal) == Ok(getpgrp())
        {
            starting.lend(terminal, turn)?;
        }
        let command = shell(&format!("{} {}", command.trim(), shell_word(command)))
            .stdin(OwnedFd::from(socket.try_clone()?))
            .stdout(OwnedFd::from(socket))
            .process_group(starting.group.as_raw_pid())
            .spawn()?;
        starting.command = Some(command);
        Ok(starting)
    }

    /// Gives the command the terminal if it waits for that.
    pub(super) fn lend_terminal(&mut self) -> io::Result<()> {
        let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG;
        if let Ok(Some(_)) = waitid(WaitId::Pid(self.group), options)
            && self.terminal.is_none()
        {
            let turn = TERMINAL.lock().unpoisoned();
            self.lend(File::open("/dev/tty")?, turn)?;
        }
        // Resume the group on every call, not just once. ssh catches the stop signal, and stops
        // itself a moment later than the watchdog.
        if self.terminal.is_some() {
            self.resume();
        }
        Ok(())
    }

    fn lend(&mut self, terminal: File, turn: MutexGuard<'static, ()>) -> io::Result<()> {
        let modes = tcgetattr(&terminal)?;
        tcsetpgrp(&terminal, self.group)?;
        self.terminal = Some((terminal, modes, turn));
        Ok(())
    }

    /// Returns how the command has exited, if it has.
    pub(super) fn status(&mut self) -> Option<ExitStatus> {
        self.command.as_mut()?.try_wait().ok()?
    }

    /// Lets the command keep running until its input ends. The watchdog stops it at most two
    /// seconds after our process has exited, because it would otherwise keep our caller's stderr
    /// open.
    pub(super) fn detach(mut self) {
        self.is_detached = true;
        let input = self.watchdog.as_mut().and_then(|it| it.stdin.as_mut());
        if let Some((input, command)) = input.zip(self.command.as_ref()) {
            // Tell the watchdog the command's pid. Ignore an error, which occurs only if somebody
            // has killed the watchdog.
            let _ = writeln!(input, "{}", command.id());
        }
    }

    fn resume(&self) {
        // Ignore the error, which means that all processes of the group have exited.
        let _ = kill_process_group(self.group, Signal::CONT);
    }
}

impl Drop for Starting {
    fn drop(&mut self) {
        // All errors in this function are ignored, because a destructor can do nothing about them.
        if !self.is_detached {
            let _ = kill_process_group(self.group, Signal::TERM);
        }
        // Take the terminal back. Block SIGTTOU meanwhile: we are in the background, so that signal
        // would stop us when we change the terminal.
        if let Some((terminal, modes, _)) = &self.terminal
            && let Ok(mask) = SigSet::from(signal::SIGTTOU).thread_swap_mask(SigmaskHow::SIG_BLOCK)
        {
            let _ = tcsetpgrp(terminal, getpgrp());
            // Restore the terminal's modes, unless a pager may have set them. That is possible if
            // the command had the terminal from its start, and Ctrl+C is still on: sudo turns it
            // off, and a pager does not. A password prompt leaves it on too, but none is open once
            // we detach.
            let has_ctrl_c = |now: Termios| now.local_modes.contains(LocalModes::ISIG);
            if !(self.is_detached && ignores_ttin() && tcgetattr(terminal).is_ok_and(has_ctrl_c)) {
                let _ = tcsetattr(terminal, OptionalActions::Now, modes);
            }
            let _ = mask.thread_set_mask();
        }
        // Resume the group only after we have taken the terminal back. sudo switches the terminal
        // to raw mode if it is resumed while it still has it.
        self.resume();
        // Stop the watchdog, unless the command is detached. If Ctrl+C has killed the watchdog,
        // send SIGINT to ourselves: it reached only the group that had the terminal, but was meant
        // for us, too.
        let watchdog = self.watchdog.take_if(|_| !self.is_detached);
        let ended = watchdog.and_then(if self.terminal.is_some() {
            dismiss
        } else {
            kill
        });
        if self.terminal.is_some() && ended.and_then(|it| it.signal()) == Some(Signal::INT.as_raw())
        {
            let _ = signal::kill(nix::unistd::Pid::this(), signal::SIGINT);
        }
        let (command, watchdog) = (self.command.take(), self.watchdog.take());
        let _ = std::thread::Builder::new().spawn(move || {
            let _ = command.map(|mut command| command.wait());
            watchdog.and_then(kill)
        });
    }
}

/// Asks the watchdog to exit, waits for that, and returns its status. Killing it at once could hide
/// a Ctrl+C, because a shell first catches SIGINT and only then dies of it.
fn dismiss(mut watchdog: Child) -> Option<ExitStatus> {
    // An empty line makes the watchdog exit. The write and the wait fail only if it has already
    // exited, so their errors are ignored.
    let _ = writeln!(watchdog.stdin.as_mut()?);
    let options = WaitIdOptions::EXITED | WaitIdOptions::STOPPED | WaitIdOptions::NOWAIT;
    let _ = waitid(WaitId::Pid(Pid::from_child(&watchdog)), options);
    kill(watchdog)
}

/// Kills `child` unless it has exited, and returns its status.
fn kill(mut child: Child) -> Option<ExitStatus> {
    child.kill().and_then(|()| child.wait()).ok()
}

/// Returns whether the kernel would not stop the command, which must then have the terminal from
/// its start. tmux and the `$(…)` of a shell start programs so.
fn ignores_ttin() -> bool {
    crate::signal::is_ignored(Signal::TTIN)
}

/// Returns the word that is appended to `command` to start a shell, normally `sh`. For
/// `fly ssh console -C` it is `/bin//sh`, because fly opens a terminal for exactly `sh` and
/// `/bin/sh`.
fn shell_word(command: &str) -> &'static str {
    let words: Vec<_> = command.split_whitespace().collect();
    match words[..] {
        [.., "-C" | "--command"] if words.contains(&"console") => "/bin//sh",
        _ => "sh",
    }
}

fn shell(script: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", script]);
    command
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn the_watchdog_kills_nothing_if_the_command_is_a_zombie() {
        let mut command = shell("exit").spawn().unwrap();
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(Pid::from_child(&command)), options).unwrap();
        let mut watchdog = shell(include_str!("watchdog.sh"))
            .stdin(Stdio::piped())
            .process_group(0)
            .spawn()
            .unwrap();
        writeln!(watchdog.stdin.take().unwrap(), "{}", command.id()).unwrap();
        // A watchdog that kills its process group dies of that signal itself.
        let status = watchdog.wait().unwrap();
        command.wait().unwrap();
        assert_eq!(status.signal(), None);
    }
}
