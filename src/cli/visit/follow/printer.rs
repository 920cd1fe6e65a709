//! The messages of a job on stdout. A thread of its own writes them, so that the connection goes
//! on while nobody reads.

use std::fmt::Write as _;
use std::io;

use beamlink::term::{StructTexts, Term};
use serde_json::json;
use tokio::task::{JoinHandle, spawn_blocking};

use crate::cli::console;

/// Returns the line for a message. It must escape what a terminal would act on.
pub(crate) type Show<'a> = &'a dyn Fn(&Term, &StructTexts) -> String;

pub(super) struct Printer<'a> {
    show: Show<'a>,
    as_json: bool,
    /// How many more messages are wanted. `None` for all.
    left: Option<u64>,
    writing: Option<JoinHandle<io::Result<()>>>,
}

impl Printer<'_> {
    pub(super) fn new(show: Show<'_>, as_json: bool, count: Option<u64>) -> Printer<'_> {
        Printer {
            show,
            as_json,
            left: count,
            writing: None,
        }
    }

    /// Prints messages, and how many were missed after them. Returns whether more are wanted.
    pub(super) async fn print(
        &mut self,
        batch: &[Term],
        structs: &StructTexts,
        missed: u64,
    ) -> bool {
        // The batch before, if this future was dropped while it was written.
        if !self.is_written().await {
            return false;
        }
        let (text, missed) = self.lines(batch, structs, missed);
        self.writing = Some(spawn_blocking(move || {
            console::try_print_bytes(text.as_bytes())?;
            if missed > 0 {
                console::warning(format_args!(
                    "{missed} messages were missed, because they came faster than they could be \
                     printed, or were too large"
                ));
            }
            Ok(())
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
    fn lines(&mut self, batch: &[Term], structs: &StructTexts, missed: u64) -> (String, u64) {
        let mut text = String::new();
        for message in batch {
            if self.left == Some(0) {
                break;
            }
            self.left = self.left.map(|left| left - 1);
            let _ = writeln!(text, "{}", (self.show)(message, structs));
        }
        if missed == 0 || self.left == Some(0) {
            return (text, 0);
        }
        if self.as_json {
            let _ = writeln!(text, "{}", json!({ "missed": missed }));
            return (text, 0);
        }
        (text, missed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_lines_and_missed_ones_are_counted() {
        let batch = ["one", "two"].map(Term::atom);
        let show = |message: &Term, _: &StructTexts| message.to_erlang().to_string();
        let lines = |as_json, count| {
            Printer::new(&show, as_json, Some(count)).lines(&batch, &StructTexts::default(), 3)
        };
        assert_eq!(lines(false, 3), ("one\ntwo\n".to_owned(), 3));
        assert_eq!(lines(true, 3), ("one\ntwo\n{\"missed\":3}\n".to_owned(), 0));
        assert_eq!(lines(true, 1), ("one\n".to_owned(), 0));
    }
}
