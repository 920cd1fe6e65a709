//! Shows the progress of an export or an import in one line of stderr, if that is a terminal.

use std::io::{self, IsTerminal as _, Write as _};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use crate::cli::stdio;

const INTERVAL: Duration = Duration::from_millis(100);
const ERASE_LINE: &str = "\r\x1b[K";

/// Dropping it erases the line.
pub(super) struct Progress {
    verb: &'static str,
    is_terminal: bool,
    /// When the line was last written.
    shown: Mutex<Option<Instant>>,
}

impl Progress {
    pub(super) fn new(verb: &'static str) -> Progress {
        Progress {
            verb,
            is_terminal: io::stderr().is_terminal(),
            shown: Mutex::default(),
        }
    }

    pub(super) fn show(&self, done: u64, total: Option<u64>) {
        if self.is_terminal
            && let Ok(mut shown) = self.shown.lock()
            && shown.is_none_or(|shown| shown.elapsed() >= INTERVAL)
        {
            *shown = Some(Instant::now());
            let total = total.map_or_else(String::new, |total| format!(" of {total}"));
            let line = format!("{ERASE_LINE}{} {done}{total} records", self.verb);
            let _ = stdio::stderr().write_all(line.as_bytes());
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.shown.get_mut().is_ok_and(|shown| shown.is_some()) {
            let _ = stdio::stderr().write_all(ERASE_LINE.as_bytes());
        }
    }
}
