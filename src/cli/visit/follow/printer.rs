//! The messages of a job on stdout. A thread of its own writes them, so that the connection goes
//! on while nobody reads.

use std::cell::Cell;
use std::fmt::Write as _;
use std::io;

use beamlink::NodeName;
use beamlink::term::{StructTexts, Term};
use serde_json::json;
use tokio::task::{JoinHandle, spawn_blocking};

use crate::cli::{console, foreign};

/// Returns the line for a message. It must escape what a terminal would act on.
pub(crate) type Show<'a> = &'a dyn Fn(&Term, &StructTexts) -> String;

pub(super) struct Printer<'a> {
    show: Show<'a>,
    as_json: bool,
    label: Option<&'a NodeName>,
    /// How many messages are wanted. `None` for all.
    count: Option<u64>,
    /// How many were printed, also by the printers of other nodes.
    printed: &'a Cell<u64>,
    writing: Option<JoinHandle<io::Result<()>>>,
}

impl<'a> Printer<'a> {
    pub(super) fn new(
        show: Show<'a>,
        as_json: bool,
        label: Option<&'a NodeName>,
        count: Option<u64>,
        printed: &'a Cell<u64>,
    ) -> Printer<'a> {
        Printer {
            show,
            as_json,
            label,
            count,
            printed,
            writing: None,
        }
    }

    fn is_complete(&self) -> bool {
        self.count == Some(self.printed.get())
    }

    /// Prints messages, and how many were missed after them. Returns whether more are wanted.
    pub(super) async fn print(
        &mut self,
        batch: &[Term],
        structs: &StructTexts,
        missed: u64,
    ) -> bool {
        // First wait for the previous batch. It may still be being written if an earlier call of
        // this function was cancelled.
        if !self.is_written().await {
            return false;
        }
        let (text, missed) = self.lines(batch, structs, missed);
        let label = self.label.cloned();
        self.writing = Some(spawn_blocking(move || {
            console::try_print_bytes(text.as_bytes())?;
            if missed > 0 {
                let warning = format!(
                    "{missed} messages were dropped, because they arrived faster than they could \
                     be printed, or were too large"
                );
                console::warning(foreign::labelled(label.as_ref(), &warning));
            }
            Ok(())
        }));
        self.is_written().await && !self.is_complete()
    }

    /// Waits until the last batch is written. Returns false if stdout takes no more.
    pub(super) async fn is_written(&mut self) -> bool {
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
            if self.is_complete() {
                break;
            }
            self.printed.update(|printed| printed + 1);
            let _ = writeln!(text, "{}", (self.show)(message, structs));
        }
        if !self.as_json && self.label.is_some() {
            text = foreign::labelled(self.label, &text);
        }
        if missed == 0 || self.is_complete() {
            return (text, 0);
        }
        if self.as_json {
            let mut object = json!({ "missed": missed });
            if let Some(node) = self.label {
                object["node"] = json!(node);
            }
            let _ = writeln!(text, "{}", foreign::safe_json(&object.to_string()));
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
            Printer::new(&show, as_json, None, Some(count), &Cell::new(0)).lines(
                &batch,
                &StructTexts::default(),
                3,
            )
        };
        assert_eq!(lines(false, 3), ("one\ntwo\n".to_owned(), 3));
        assert_eq!(lines(true, 3), ("one\ntwo\n{\"missed\":3}\n".to_owned(), 0));
        assert_eq!(lines(true, 1), ("one\n".to_owned(), 0));
    }
}
