//! Shows the progress of an export, an import or a restore in one line of a terminal's stderr.

use std::io::{self, IsTerminal as _, Write as _};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use crate::cli::stdio;

const INTERVAL: Duration = Duration::from_millis(100);
const ERASE_LINE: &str = "\r\x1b[K";

/// Dropping it erases the line.
pub(super) struct Progress {
    is_terminal: bool,
    line: Mutex<Line>,
}

struct Line {
    verb: &'static str,
    /// When it was last written.
    shown: Option<Instant>,
}

impl Progress {
    pub(super) fn new(verb: &'static str) -> Progress {
        Progress {
            is_terminal: io::stderr().is_terminal(),
            line: Mutex::new(Line { verb, shown: None }),
        }
    }

    /// Erases the line, and sets the verb of the next counts.
    pub(super) fn begin(&self, verb: &'static str) {
        self.erase();
        if let Ok(mut line) = self.line.lock() {
            line.verb = verb;
        }
    }

    /// Erases the line, so that a message can take its place.
    pub(super) fn erase(&self) {
        if self.line.lock().is_ok_and(|line| line.shown.is_some()) {
            let _ = stdio::stderr().write_all(ERASE_LINE.as_bytes());
        }
    }

    pub(super) fn show(&self, done: u64, total: Option<u64>) {
        if self.is_terminal
            && let Ok(mut line) = self.line.lock()
            && line.shown.is_none_or(|shown| shown.elapsed() >= INTERVAL)
        {
            line.shown = Some(Instant::now());
            let total = total.map_or_else(String::new, |total| format!(" of {total}"));
            let text = format!("{ERASE_LINE}{} {done}{total} records", line.verb);
            let _ = stdio::stderr().write_all(text.as_bytes());
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.erase();
    }
}
