//! Input of remote code: lines that are read here, and given out as the I/O protocol asks for them.

use super::blocking::Blocking;
use super::{FORMAT_LIMIT, remote};
use crate::otp::chardata;
use crate::otp::io_request::{Wanted, error};
use crate::runtime::Runtime;
use crate::term::{Atom, Pid, Term};

/// Reads the next line with its end; `None` when there is none.
pub(crate) type ReadLine = Box<dyn FnMut() -> Option<String> + Send>;

/// Where remote code reads.
pub(super) struct Input {
    read: Blocking<(), Option<String>>,
    /// What was read and not yet given out.
    rest: String,
    at_end: bool,
}

impl Input {
    pub(super) fn new(mut read: ReadLine) -> Input {
        Input {
            read: Blocking::new(move |()| read()),
            rest: String::new(),
            at_end: false,
        }
    }

    /// Reads one more line into `rest`. False at the end.
    async fn more(&mut self) -> bool {
        if !self.at_end {
            match self.read.call(()).await.flatten() {
                Some(line) => self.rest.push_str(&line),
                None => self.at_end = true,
            }
        }
        !self.at_end
    }

    /// Takes the first `length` bytes of what was read, or says that there are none.
    fn take(&mut self, length: usize, binary: bool) -> Term {
        let left = self.rest.split_off(length);
        let text = std::mem::replace(&mut self.rest, left);
        if text.is_empty() {
            Term::atom("eof")
        } else {
            chars(&text, binary)
        }
    }

    /// Reads the input that the process `from` has requested, and returns the reply. Text is
    /// returned as a binary if `binary` is set, and otherwise as a list of characters.
    pub(super) async fn answer(
        &mut self,
        runtime: &Runtime,
        from: &Pid,
        wanted: Wanted,
        binary: bool,
    ) -> Term {
        match wanted {
            Wanted::Line => self.line(binary).await,
            Wanted::Chars(count) => self.chars(count, binary).await,
            Wanted::Until((module, function, arguments)) => {
                let called = (&module, &function);
                self.until(runtime, from, called, &arguments).await
            }
        }
    }

    async fn line(&mut self, binary: bool) -> Term {
        loop {
            if let Some(end) = self.rest.find('\n') {
                return self.take(end + 1, binary);
            }
            if !self.more().await {
                return self.take(self.rest.len(), binary);
            }
        }
    }

    async fn chars(&mut self, count: usize, binary: bool) -> Term {
        loop {
            if let Some((end, _)) = self.rest.char_indices().nth(count) {
                return self.take(end, binary);
            }
            if !self.more().await {
                return self.take(self.rest.len(), binary);
            }
        }
    }

    /// Gives lines to `module:function(Continuation, Chars, arguments…)`, which runs on the node of `from`, until it has enough.
    async fn until(
        &mut self,
        runtime: &Runtime,
        from: &Pid,
        (module, function): (&Atom, &Atom),
        arguments: &[Term],
    ) -> Term {
        let mut continuation = Term::nil();
        loop {
            if self.rest.is_empty() {
                self.more().await;
            }
            let given = if self.rest.is_empty() {
                Term::atom("eof")
            } else {
                Term::charlist(&std::mem::take(&mut self.rest))
            };
            let mut all = vec![continuation, given];
            all.extend_from_slice(arguments);
            let Some(answer) = remote(runtime, from, module, function, all, FORMAT_LIMIT).await
            else {
                return error("get_until");
            };
            match answer.as_tuple() {
                Some([head, next]) if head.as_atom() == Some("more") => continuation = next.clone(),
                Some([head, result, rest]) if head.as_atom() == Some("done") => {
                    // Keep the characters that the function did not consume for the next request.
                    // `rest` may be the atom `eof`, which means that there are none.
                    self.rest = chardata::unicode(rest).unwrap_or_default();
                    return result.clone();
                }
                _ => return error("get_until"),
            }
        }
    }
}

fn chars(text: &str, binary: bool) -> Term {
    if binary {
        Term::from(text)
    } else {
        Term::charlist(text)
    }
}
