//! A child process whose output is collected, and which does not outlive its test.

use std::io::{self, Write as _};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

use super::lines::Lines;
use super::watchdog::Watchdog;

/// A process that is killed when it is dropped.
#[derive(Debug)]
pub struct Child {
    process: std::process::Child,
    watchdog: Watchdog,
    has_exited: bool,
    /// What it wrote to stdout.
    pub stdout: Lines,
    /// What it wrote to stderr.
    pub stderr: Lines,
}

impl Child {
    /// Starts `command`.
    ///
    /// # Errors
    /// Fails if the program cannot be run.
    pub fn start(mut command: Command, watchdog: &Watchdog) -> io::Result<Child> {
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        Child::spawn(command, watchdog)
    }

    /// Starts `command` with its stderr merged into [`Child::stdout`].
    pub(crate) fn start_merged(mut command: Command, watchdog: &Watchdog) -> io::Result<Child> {
        let (reader, writer) = io::pipe()?;
        command.stdout(writer.try_clone()?).stderr(writer);
        let mut child = Child::spawn(command, watchdog)?;
        child.stdout = Lines::read(reader);
        Ok(child)
    }

    fn spawn(mut command: Command, watchdog: &Watchdog) -> io::Result<Child> {
        let mut process = watchdog.spawn(command.stdin(Stdio::piped()))?;
        Ok(Child {
            stdout: process.stdout.take().map(Lines::read).unwrap_or_default(),
            stderr: process.stderr.take().map(Lines::read).unwrap_or_default(),
            watchdog: watchdog.clone(),
            has_exited: false,
            process,
        })
    }

    /// Returns the process id.
    pub fn pid(&self) -> u32 {
        self.process.id()
    }

    /// Writes a line to its stdin.
    ///
    /// # Errors
    /// Fails if stdin is closed.
    pub fn write_line(&self, line: &str) -> io::Result<()> {
        let stdin = self.process.stdin.as_ref();
        let mut stdin = stdin.ok_or(io::ErrorKind::BrokenPipe)?;
        stdin.write_all(format!("{line}\n").as_bytes())
    }

    /// Closes its stdin.
    pub fn close_stdin(&mut self) {
        self.process.stdin = None;
    }

    /// Sends a signal, unless it has exited.
    pub(crate) fn send(&self, signal: Signal) {
        if !self.has_exited {
            let _ = kill_process(Pid::from_child(&self.process), signal);
        }
    }

    /// Sends SIGSTOP, and waits until it takes effect. Until then, its threads still answer calls.
    pub fn freeze(&self) {
        if !self.has_exited {
            self.send(Signal::STOP);
            let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
            let stopped = || waitid(WaitId::Pid(Pid::from_child(&self.process)), options);
            let _ = rustix::io::retry_on_intr(stopped);
        }
    }

    /// Sends SIGCONT.
    pub fn thaw(&self) {
        self.send(Signal::CONT);
    }

    /// Waits for at most `limit` until it has exited.
    pub fn wait(&mut self, limit: Duration) -> Option<ExitStatus> {
        let deadline = Instant::now() + limit;
        loop {
            if let Ok(Some(status)) = self.process.try_wait() {
                self.has_exited = true;
                self.watchdog.forget(self.pid());
                return Some(status);
            }
            if Instant::now() >= deadline {
                return None;
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// Sends SIGKILL, and waits until it has exited.
    pub fn kill(&mut self) {
        // Ignore the errors of `kill` and `wait`, which fail only if the process has already
        // exited.
        let _ = self.process.kill();
        self.watchdog.forget(self.pid());
        let _ = self.process.wait();
        self.has_exited = true;
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        self.kill();
    }
}
