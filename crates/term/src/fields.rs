//! The parts of a small term of a known form, read one after the other without making the term.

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

    /// How many bytes are behind.
    pub fn position(&self) -> usize {
        self.cursor.position()
    }

    /// How many elements the tuple has whose first one is next.
    pub fn tuple(&mut self) -> Option<u8> {
        self.behind(tag::SMALL_TUPLE)?.u8().ok()
    }

    /// An integer of one byte.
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

    /// Passes an atom of this text.
    pub fn word(&mut self, text: &str) -> Option<()> {
        let cursor = self.behind(tag::SMALL_ATOM_UTF8)?;
        match cursor.atom_behind(tag::SMALL_ATOM_UTF8).ok()? {
            AtomBytes::Utf8(found) if found == text.as_bytes() => Some(()),
            _ => None,
        }
    }

    /// Passes the head of `[Head | Tail]`.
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

    /// The place behind this tag.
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
