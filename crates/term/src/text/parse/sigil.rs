//! Parses the Elixir sigils that stand for literal values.

use super::{ParseError, Parser};
use crate::text::calendar;
use crate::{Atom, Term};

impl Parser<'_> {
    /// Parses a sigil such as `~c"text"`, `~w(some words)a` or `~D[2026-01-02]`.
    pub(super) fn sigil(&mut self) -> Result<Term, ParseError> {
        let start = self.at;
        self.at += 1;
        let name = self.take_while(|c| c.is_ascii_alphanumeric());
        let open = self.rest().chars().next();
        let close = match open {
            Some('(') => ')',
            Some('[') => ']',
            Some('{') => '}',
            Some('<') => '>',
            Some(quote @ ('/' | '|' | '"' | '\'')) => quote,
            _ => return Err(self.expected("a sigil delimiter, such as [ and ]")),
        };
        self.at += 1;
        let text = if name.starts_with(|first: char| first.is_ascii_uppercase()) {
            self.raw_until(close)?.into_bytes()
        } else {
            self.bytes_until(close)?
        };
        let modifiers = self.take_while(|c| c.is_ascii_alphanumeric());
        let utf8 = || std::str::from_utf8(&text).ok();
        let term = match (name, modifiers) {
            ("s" | "S", "") => Some(Term::Binary(text.into())),
            ("c" | "C", "") => utf8().map(Term::charlist),
            ("w" | "W", _) => utf8().and_then(|text| words(text, modifiers)),
            ("D" | "T" | "N" | "U", "") => utf8().and_then(|text| calendar::read(name, text)),
            _ => None,
        };
        term.ok_or(ParseError {
            offset: start,
            expected: "one of the sigils ~c, ~s and ~w, or ~D, ~T, ~N and ~U with a valid date or time",
        })
    }

    /// Reads the text before `close`, and consumes `close`. The only escape that it resolves is a
    /// backslash before `close`.
    fn raw_until(&mut self, close: char) -> Result<String, ParseError> {
        let mut text = String::new();
        let mut letters = self.rest().char_indices();
        while let Some((at, letter)) = letters.next() {
            if letter == close {
                self.at += at + close.len_utf8();
                return Ok(text);
            }
            if letter != '\\' {
                text.push(letter);
                continue;
            }
            let escaped = letters.next().map(|(_, escaped)| escaped);
            if escaped != Some(close) {
                text.push(letter);
            }
            text.extend(escaped);
        }
        self.at = self.text.len();
        Err(self.expected("the end of the sigil"))
    }
}

/// Splits `text` into words as `~w` does. They are binaries, unless `modifier` asks for atoms or
/// charlists.
fn words(text: &str, modifier: &str) -> Option<Term> {
    // Split at all white space except non-breaking spaces, which do not separate words in `~w`.
    let is_blank = |c: char| c.is_whitespace() && !matches!(c, '\u{a0}' | '\u{2007}' | '\u{202f}');
    let words = text.split(is_blank).filter(|word| !word.is_empty());
    let word = |word: &str| match modifier {
        "" | "s" => Some(Term::from(word)),
        "a" => Atom::new(word).ok().map(Term::Atom),
        "c" => Some(Term::charlist(word)),
        _ => None,
    };
    let words: Vec<Term> = words.map(word).collect::<Option<_>>()?;
    matches!(modifier, "" | "s" | "a" | "c").then(|| Term::list(words))
}
