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
    /// Leads the group, and stops it after our process has exited.
    watchdog: Option<Child>,
    group: Pid,
    command: Option<Child>,
    is_detached: bool,
    /// The terminal, while the command has it, and its modes before that.
    terminal: Option<(File, Termios, MutexGuard<'static, ()>)>,
}

impl Starting {
    /// Runs `command` with the further word `sh`, which survives any number of shells. `socket`
    /// becomes its stdin and stdout.
    pub(super) fn spawn(command: &str, socket: UnixStream) -> io::Result<Starting> {
        // `ps` shows the script, so its comments are left out.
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
        // ssh catches the signal, and stops itself a moment later than the watchdog.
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

    /// Lets the command run on until its input ends, but at most two seconds longer than our
    /// process. Otherwise it would keep the stderr of our caller open.
    pub(super) fn detach(mut self) {
        self.is_detached = true;
        let input = self.watchdog.as_mut().and_then(|it| it.stdin.as_mut());
        if let Some((input, command)) = input.zip(self.command.as_ref()) {
            // This fails only if somebody has killed the watchdog.
            let _ = writeln!(input, "{}", command.id());
        }
    }

    fn resume(&self) {
        // This fails if all have exited.
        let _ = kill_process_group(self.group, Signal::CONT);
    }
}

impl Drop for Starting {
    fn drop(&mut self) {
        // Nothing can be done here about an error.
        if !self.is_detached {
            let _ = kill_process_group(self.group, Signal::TERM);
        }
        // SIGTTOU would stop us, because we are in the background.
        if let Some((terminal, modes, _)) = &self.terminal
            && let Ok(mask) = SigSet::from(signal::SIGTTOU).thread_swap_mask(SigmaskHow::SIG_BLOCK)
        {
            let _ = tcsetpgrp(terminal, getpgrp());
            // If it was lent from the start, a pager may have set its modes meanwhile. Unlike sudo,
            // a pager leaves Ctrl+C on. So does a prompt, but none is open once we detach.
            let has_ctrl_c = |now: Termios| now.local_modes.contains(LocalModes::ISIG);
            if !(self.is_detached && ignores_ttin() && tcgetattr(terminal).is_ok_and(has_ctrl_c)) {
                let _ = tcsetattr(terminal, OptionalActions::Now, modes);
            }
            let _ = mask.thread_set_mask();
        }
        // sudo makes the terminal raw if it is resumed while it still has that.
        self.resume();
        // Ctrl+C reaches only the group that has the terminal, but is meant for us, too.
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

/// Asks the watchdog to exit, and returns its status. A shell catches SIGINT before it dies of it,
/// so killing it at once could hide a Ctrl+C.
fn dismiss(mut watchdog: Child) -> Option<ExitStatus> {
    // Both fail only if it has exited.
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
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    mask.is_some_and(|mask| mask >> (Signal::TTIN.as_raw() - 1) & 1 == 1)
}

/// Returns the word that is appended to `command`. `fly ssh console -C` opens a terminal for
/// exactly `sh` and `/bin/sh`, so it gets another spelling.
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
