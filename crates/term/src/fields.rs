//! Reads the parts of a small term of a known shape one by one, without building a `Term`.

use super::cursor::{AtomBytes, Cursor};
use super::{Atom, Pid, Reference, tag};

/// Reads terms in the form that current nodes send. `None` is not an error: the caller then decodes the whole term.
#[derive(Debug, Clone)]
pub struct Fields<'a> {
    cursor: Cursor<'a>,
}

impl<'a> Fields<'a> {
    /// Begins to read at the start of `bytes`.
    pub fn new(bytes: &'a [u8]) -> Fields<'a> {
        Fields {
            cursor: Cursor::new(bytes, 0),
        }
    }

    /// Returns the number of bytes read so far.
    pub fn position(&self) -> usize {
        self.cursor.position()
    }

    /// Reads the head of a small tuple, and returns its arity. The elements follow.
    pub fn tuple(&mut self) -> Option<u8> {
        self.behind(tag::SMALL_TUPLE)?.u8().ok()
    }

    /// Reads an integer from 0 to 255.
    pub fn integer(&mut self) -> Option<u8> {
        self.behind(tag::SMALL_INTEGER)?.u8().ok()
    }

    /// Reads an atom.
    pub fn atom(&mut self) -> Option<Atom> {
        let text = self.behind(tag::SMALL_ATOM_UTF8)?;
        match text.atom_behind(tag::SMALL_ATOM_UTF8).ok()? {
            AtomBytes::Utf8(text) | AtomBytes::Latin1(text) => Atom::from_utf8(text).ok(),
        }
    }

    /// Skips an atom, which must have the name `text`.
    pub fn word(&mut self, text: &str) -> Option<()> {
        let cursor = self.behind(tag::SMALL_ATOM_UTF8)?;
        match cursor.atom_behind(tag::SMALL_ATOM_UTF8).ok()? {
            AtomBytes::Utf8(found) if found == text.as_bytes() => Some(()),
            _ => None,
        }
    }

    /// Skips the start of `[Head | Tail]`, so that `Head` is read next.
    pub fn cons(&mut self) -> Option<()> {
        let length = self.behind(tag::LIST)?.u32().ok()?;
        (length == 1).then_some(())
    }

    /// Reads a pid.
    pub fn pid(&mut self) -> Option<Pid> {
        self.behind(tag::NEW_PID)?;
        let node = self.atom()?;
        let cursor = &mut self.cursor;
        Some(Pid {
            node,
            id: cursor.u32().ok()?,
            serial: cursor.u32().ok()?,
            creation: cursor.u32().ok()?,
        })
    }

    /// Reads a reference.
    pub fn reference(&mut self) -> Option<Reference> {
        let count = self.behind(tag::NEWER_REFERENCE)?.words().ok()?;
        let node = self.atom()?;
        let creation = self.cursor.u32().ok()?;
        let mut words = [0; 5];
        let words = words.get_mut(..count)?;
        for word in &mut *words {
            *word = self.cursor.u32().ok()?;
        }
        Reference::from_words(node, creation, words)
    }

    /// Skips the next byte if it is `tag`, and returns the cursor after it.
    fn behind(&mut self, tag: u8) -> Option<&mut Cursor<'a>> {
        match self.cursor.rest() {
            [first, rest @ ..] if *first == tag => {
                self.cursor.move_to(rest);
                Some(&mut self.cursor)
            }
            _ => None,
        }
    }
}
