//! The messages of a relay on stdout. A thread of its own writes them, so that the connection goes on while nobody reads.

use std::fmt::Write as _;
use std::io;

use beamlink::term::Term;
use serde_json::json;
use tokio::task::{JoinHandle, spawn_blocking};

use crate::cli::console;

pub(super) struct Printer<'a> {
    show: &'a dyn Fn(&Term) -> String,
    as_json: bool,
    /// How many more messages are wanted. `None` for all.
    left: Option<u64>,
    writing: Option<JoinHandle<io::Result<()>>>,
}

impl Printer<'_> {
    pub(super) fn new(
        show: &dyn Fn(&Term) -> String,
        as_json: bool,
        count: Option<u64>,
    ) -> Printer<'_> {
        Printer {
            show,
            as_json,
            left: count,
            writing: None,
        }
    }

    /// Prints a batch, a list of `[Message]` and of numbers of missed messages. Returns false if no more is wanted.
    pub(super) async fn print(&mut self, batch: &Term) -> bool {
        // The batch before, if this future was dropped while it was written.
        if !self.is_written().await {
            return false;
        }
        let (text, missed) = self.lines(batch);
        self.writing = Some(spawn_blocking(move || {
            if missed > 0 {
                console::warning(format_args!(
                    "at least {missed} messages were missed, because they came faster than they could be printed"
                ));
            }
            console::try_print_bytes(text.as_bytes())
        }));
        self.is_written().await && self.left != Some(0)
    }

    /// Waits until the last batch is written. Returns false if stdout takes no more.
    async fn is_written(&mut self) -> bool {
        let Some(writing) = &mut self.writing else {
            return true;
        };
        let written = writing.await;
        self.writing = None;
        matches!(written, Ok(Ok(())))
    }

    /// The lines for stdout, and how many messages were missed if that is not in them.
    fn lines(&mut self, batch: &Term) -> (String, u64) {
        let (mut text, mut missed) = (String::new(), 0);
        for entry in batch.as_list().unwrap_or_default() {
            if self.left == Some(0) {
                break;
            }
            let line = match entry {
                Term::Int(number) if self.as_json => json!({ "missed": number }).to_string(),
                Term::Int(number) => {
                    missed += number.unsigned_abs();
                    continue;
                }
                entry => {
                    let Some([message]) = entry.as_list() else {
                        continue;
                    };
                    self.left = self.left.map(|left| left - 1);
                    (self.show)(message)
                }
            };
            let _ = writeln!(text, "{line}");
        }
        (text, missed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_lines_and_missed_ones_are_counted() {
        let batch = Term::parse_erlang("[[one], 3, [two], [not_wanted]]").unwrap();
        let show = |message: &Term| message.to_erlang().to_string();
        let lines = |as_json| Printer::new(&show, as_json, Some(2)).lines(&batch);
        assert_eq!(lines(false), ("one\ntwo\n".to_owned(), 3));
        assert_eq!(lines(true), ("one\n{\"missed\":3}\ntwo\n".to_owned(), 0));
    }
}
