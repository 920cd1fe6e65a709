//! An Elixir VM that takes code on its stdin, and so answers without distribution.

use std::io;
use std::ops::{Deref, DerefMut};
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::{Child, Lines, Watchdog};

/// Begins what our scripts print. The application may have left its last line unfinished.
const MARK: &str = "@@beamlink ";

/// Where the stderr of a [`Vm`] goes.
#[derive(Debug, Clone, Copy)]
pub enum Stderr {
    /// To [`Child::stdout`].
    Merged,
    /// To [`Child::stderr`].
    Apart,
}

/// A VM that is killed when it is dropped.
#[derive(Debug)]
pub struct Vm {
    child: Child,
    asked: AtomicU64,
}

impl Vm {
    /// The step that a VM reports when its boot code has returned.
    pub const STARTED: &str = "started";

    /// Starts a command that takes Elixir code as its next argument, and lets it run `boot`.
    ///
    /// # Errors
    /// Fails if the program cannot be run.
    pub fn start(
        mut command: Command,
        boot: &str,
        stderr: Stderr,
        watchdog: &Watchdog,
    ) -> io::Result<Vm> {
        command.arg(format!("{boot}\n{}", include_str!("control.exs")));
        let child = match stderr {
            Stderr::Merged => Child::start_merged(command, watchdog)?,
            Stderr::Apart => Child::start(command, watchdog)?,
        };
        let asked = AtomicU64::new(0);
        Ok(Vm { child, asked })
    }

    /// Blocks for at most `limit` until the VM has reported a step of its boot.
    pub fn has_reported(&self, step: &str, limit: Duration) -> bool {
        let mark = format!("{MARK}{step}");
        let is_mark = |line: &str| line.ends_with(&mark).then_some(());
        self.stdout.wait(0, limit, is_mark).is_some()
    }

    /// Returns what it has written to stdout and stderr, without its answers.
    pub fn output(&self) -> String {
        text(&self.stdout) + &text(&self.stderr)
    }

    /// Evaluates one line of code. Returns its inspected value or its exception, or `None` if the
    /// VM does not answer within `limit`.
    pub fn ask(&self, code: &str, limit: Duration) -> Option<Result<String, String>> {
        let id = self.asked.fetch_add(1, Ordering::Relaxed);
        let (from, mark) = (self.stdout.count(), format!("{MARK}{id} "));
        self.write_line(&format!("{id} {code}")).ok()?;
        self.stdout.wait(from, limit, |line| {
            let (_, answer) = line.split_once(&mark)?;
            let value = answer.strip_prefix("ok ").map(str::to_owned);
            Some(value.ok_or_else(|| answer.to_owned()))
        })
    }
}

impl Deref for Vm {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.child
    }
}

impl DerefMut for Vm {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.child
    }
}

/// Returns the output of a VM without what our scripts have printed.
pub(crate) fn text(output: &Lines) -> String {
    let own = |line: String| match line.split_once(MARK) {
        Some((unfinished, _)) => unfinished.to_owned(),
        None => line + "\n",
    };
    let text: String = output.all().into_iter().map(own).collect();
    text.trim_start_matches('\n').to_owned()
}
