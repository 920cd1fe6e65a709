//! Converts between the bytes of a group leader's input and output, and the characters of requests.
//!
//! Two encodings matter. Each request names one, and `latin1` there asks for bytes, as
//! `file:read/2` does. The *device* has the other, which `io:setopts/1` changes.

use std::borrow::Cow;
use std::collections::VecDeque;

use crate::term::Term;

/// How characters are stored as bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Encoding {
    /// UTF-8.
    #[default]
    Unicode,
    /// Each byte is one character, so all bytes are valid.
    Latin1,
}

impl Encoding {
    /// Returns the encoding of a request. Every name except `latin1` means Unicode.
    pub fn of(name: &Term) -> Encoding {
        match name.as_atom() {
            Some("latin1") => Encoding::Latin1,
            _ => Encoding::Unicode,
        }
    }

    /// Returns the encoding of a device after `io:setopts(options)`, or `None` if the options name
    /// one that is not supported.
    pub fn after(self, options: &[Term]) -> Option<Encoding> {
        options.iter().try_fold(self, |before, option| {
            let name = match option.as_tuple() {
                Some([key, name]) if key.as_atom() == Some("encoding") => name,
                _ if matches!(option.as_atom(), Some("latin1" | "unicode")) => option,
                _ => return Some(before),
            };
            let is_known = matches!(name.as_atom(), Some("latin1" | "unicode" | "utf8"));
            is_known.then(|| Encoding::of(name))
        })
    }

    /// Returns the atom that `io:getopts/0` shows.
    pub fn name(self) -> Term {
        Term::atom(match self {
            Encoding::Unicode => "unicode",
            Encoding::Latin1 => "latin1",
        })
    }

    /// Returns how to decode the bytes of `device` for a request in this encoding. A request in
    /// Latin-1 gets them unchanged.
    pub fn on(self, device: Encoding) -> Encoding {
        match self {
            Encoding::Unicode => device,
            Encoding::Latin1 => self,
        }
    }

    /// Returns the bytes of `text`. A character that Latin-1 lacks becomes an escape such as
    /// `\x{20AC}`, as on OTP's standard output.
    pub fn encode(self, text: &str) -> Cow<'_, [u8]> {
        if self == Encoding::Unicode {
            return Cow::Borrowed(text.as_bytes());
        }
        let mut bytes = Vec::with_capacity(text.len());
        for letter in text.chars() {
            match u8::try_from(letter) {
                Ok(byte) => bytes.push(byte),
                Err(_) => bytes.extend(format!("\\x{{{:X}}}", u32::from(letter)).bytes()),
            }
        }
        Cow::Owned(bytes)
    }

    /// Returns the characters of `bytes`, or `None` if they are invalid.
    pub fn decode(self, bytes: Vec<u8>) -> Option<String> {
        match self {
            Encoding::Unicode => String::from_utf8(bytes).ok(),
            Encoding::Latin1 => Some(bytes.into_iter().map(char::from).collect()),
        }
    }

    /// Returns `text` as the reply to a request in this encoding: a binary if `binary` is set, and
    /// otherwise a list of characters.
    pub fn reply(self, text: &str, binary: bool) -> Term {
        match binary {
            true => Term::Binary(self.encode(text).into_owned().into()),
            false => Term::charlist(text),
        }
    }
}

/// Returns the error for a text request that meets invalid bytes, as OTP does for a UTF-8 file.
pub fn invalid_unicode() -> Term {
    Term::tuple([Term::atom("error"), Term::atom("invalid_unicode")])
}

/// Input that no request has taken yet. It is filled with whole lines.
#[derive(Debug, Default)]
pub struct Unread(VecDeque<u8>);

impl Unread {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn push(&mut self, line: &[u8]) {
        self.0.extend(line);
    }

    /// Puts back what a parser has not used.
    pub fn put_back(&mut self, bytes: &[u8]) {
        self.0.extend(bytes);
        self.0.rotate_right(bytes.len());
    }

    /// Takes the first line with its newline, if it has one.
    pub fn line(&mut self) -> Option<Vec<u8>> {
        let end = self.0.iter().position(|byte| *byte == b'\n')?;
        Some(self.0.drain(..=end).collect())
    }

    /// Takes the bytes of the first `count` characters, if there are that many.
    pub fn chars(&mut self, count: usize, encoding: Encoding) -> Option<Vec<u8>> {
        if self.0.len() < count {
            return None;
        }
        let end = match encoding {
            Encoding::Latin1 => count,
            Encoding::Unicode => {
                // Every byte that does not begin with the bits 10 starts a character.
                let bytes = self.0.iter().enumerate();
                let starts = bytes.filter_map(|(at, byte)| (byte >> 6 != 0b10).then_some(at));
                starts.chain([self.0.len()]).nth(count)?
            }
        };
        Some(self.0.drain(..end).collect())
    }

    pub fn all(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.0).into()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn any_bytes_pass_through_latin1(bytes: Vec<u8>) {
            let text = Encoding::Latin1.decode(bytes.clone()).unwrap();
            prop_assert_eq!(Encoding::Latin1.encode(&text), bytes);
        }

        #[test]
        fn reading_in_parts_loses_no_byte(bytes: Vec<u8>, counts in [0..9usize, 0..9, 0..9]) {
            let (mut unread, mut read) = (Unread::default(), Vec::new());
            unread.push(&bytes);
            for count in counts {
                read.extend(unread.chars(count, Encoding::Unicode).unwrap_or_default());
                read.extend(unread.chars(count, Encoding::Latin1).unwrap_or_default());
                let line = unread.line().unwrap_or_default();
                unread.put_back(&line);
            }
            read.extend(unread.all());
            prop_assert_eq!(read, bytes);
        }

        #[test]
        fn text_is_counted_in_characters(text: String, count in 0..20usize) {
            let mut unread = Unread::default();
            unread.push(text.as_bytes());
            let first: String = text.chars().take(count).collect();
            let expected = (first.chars().count() == count).then(|| first.into_bytes());
            prop_assert_eq!(unread.chars(count, Encoding::Unicode), expected);
        }
    }

    #[test]
    fn only_the_option_for_it_changes_the_encoding() {
        for (options, expected) in [
            ("[binary, {echo, latin1}]", Some(Encoding::Unicode)),
            ("[{encoding, latin1}, list]", Some(Encoding::Latin1)),
            ("[latin1]", Some(Encoding::Latin1)),
            ("[latin1, {encoding, utf8}]", Some(Encoding::Unicode)),
            ("[{encoding, utf16}]", None),
        ] {
            let options = Term::parse_erlang(options).unwrap();
            let encoding = Encoding::Unicode.after(options.as_list().unwrap());
            assert_eq!(encoding, expected, "{options:?}");
        }
    }
}
