//! Implements serde's traits for terms, atoms, pids, ports and references, so that they pass
//! through a typed value unchanged.
//!
//! They identify themselves by a special newtype name, which only our serializer and deserializer
//! know. Other serde formats see a string or bytes.

use std::fmt;

use bytes::BytesMut;
use serde::de::{self, Deserialize, Deserializer, MapAccess, Visitor};
use serde::ser::{self, Serialize, Serializer};

use super::error::Kind;
use super::source::{is_reading, share};
use super::{MARK, name};
use crate::{Atom, Decoder, Fields, Map, Pid, Port, Reference, Term};

/// Serializes a term as a string in Elixir syntax for a human-readable serializer, and otherwise as
/// its encoded bytes.
struct Carried<'a>(&'a Term);

impl Serialize for Carried<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            return serializer.collect_str(&self.0.to_elixir());
        }
        let mut bytes = BytesMut::with_capacity(64);
        self.0.encode(&mut bytes).map_err(ser::Error::custom)?;
        serializer.serialize_bytes(&bytes)
    }
}

impl Serialize for Term {
    /// Writes the term unchanged when used with [`serialize`](super::serialize). Other serde
    /// formats get a string in Elixir syntax if they are human-readable, and otherwise the encoded
    /// term without the version byte.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(name::TERM, &Carried(self))
    }
}

impl<'de> Deserialize<'de> for Term {
    /// Reads any term when used with [`deserialize`](super::deserialize). With other serde formats,
    /// reads the representation that the `Serialize` implementation writes.
    ///
    /// Fails on lists and tuples inside untagged enums, internally tagged enums and flattened
    /// fields, because serde's buffering loses the difference between the two. Read the whole value
    /// as a `Term` instead, and then use [`from_term`](super::from_term).
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Term, D::Error> {
        deserializer.deserialize_newtype_struct(name::TERM, TermVisitor)
    }
}

fn decoded<E: de::Error>(bytes: &[u8]) -> Result<Term, E> {
    let mut decoder = Decoder::new(share(bytes));
    match decoder.term() {
        Ok(term) if decoder.remaining().is_empty() => Ok(term),
        Ok(_) => Err(E::custom("there are bytes after the term")),
        Err(error) => Err(E::custom(format_args!("{error} of the term"))),
    }
}

/// Builds a `Term` from what our reader or another serde format provides.
struct TermVisitor;

impl<'de> Visitor<'de> for TermVisitor {
    type Value = Term;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a term")
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Term, E> {
        decoded(bytes)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Term, E> {
        Term::parse_elixir(text).map_err(E::custom)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, kept: D) -> Result<Term, D::Error> {
        match () {
            () if is_reading() => kept.deserialize_any(KeptVisitor),
            () if kept.is_human_readable() => kept.deserialize_str(self),
            () => kept.deserialize_bytes(self),
        }
    }
}

/// Rebuilds a `Term` from a value that serde has buffered, as it does for an untagged enum. Our
/// `deserialize_any` passes an atom as a borrowed string and a binary as an owned string, so this
/// visitor converts them back accordingly.
struct KeptVisitor;

impl<'de> Visitor<'de> for KeptVisitor {
    type Value = Term;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a term that is unambiguous here, not a list or tuple")
    }

    fn visit_bool<E>(self, value: bool) -> Result<Term, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Term, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Term, E> {
        Ok(value.into())
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<Term, E> {
        Term::float(value).ok_or_else(|| E::custom("a float is not finite"))
    }

    fn visit_borrowed_str<E: de::Error>(self, text: &'de str) -> Result<Term, E> {
        Atom::new(text).map(Term::Atom).map_err(E::custom)
    }

    fn visit_str<E>(self, text: &str) -> Result<Term, E> {
        Ok(text.into())
    }

    fn visit_string<E>(self, text: String) -> Result<Term, E> {
        Ok(text.into())
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Term, E> {
        match bytes.strip_prefix(&MARK) {
            Some(bytes) => decoded(bytes),
            None => Ok(Term::Binary(share(bytes))),
        }
    }

    /// Our own marked terms are never borrowed, so a borrowed binary may begin with the mark.
    fn visit_borrowed_bytes<E>(self, bytes: &'de [u8]) -> Result<Term, E> {
        Ok(Term::Binary(share(bytes)))
    }

    fn visit_unit<E>(self) -> Result<Term, E> {
        Ok(Term::atom("nil"))
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, kept: D) -> Result<Term, D::Error> {
        kept.deserialize_any(self)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut pairs: A) -> Result<Term, A::Error> {
        let mut all = Vec::new();
        while let Some(pair) = pairs.next_entry::<Term, Term>()? {
            all.push(pair);
        }
        let count = all.len();
        let map: Map = all.into_iter().collect();
        if map.len() == count {
            Ok(Term::Map(map))
        } else {
            Err(de::Error::custom("a map has a duplicate key"))
        }
    }
}

/// Like [`TermVisitor`], but accepts only one type of term: a pid, a port or a reference.
struct KindVisitor<T> {
    /// The fast path, which reads the value without building a `Term` if it has the encoding that
    /// current nodes send.
    at_once: fn(&mut Fields<'_>) -> Option<T>,
    of: fn(Term) -> Result<T, Term>,
    what: &'static str,
}

impl<T> KindVisitor<T> {
    fn made<E: de::Error>(&self, term: Term) -> Result<T, E> {
        (self.of)(term).map_err(|other| {
            let (found, what) = (Kind(&other), self.what);
            E::custom(format_args!("invalid type: {found}, expected {what}"))
        })
    }
}

impl<'de, T> Visitor<'de> for KindVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        TermVisitor.expecting(f)
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<T, E> {
        let mut fields = Fields::new(bytes);
        match (self.at_once)(&mut fields) {
            Some(made) if fields.position() == bytes.len() => Ok(made),
            _ => self.made(decoded(bytes)?),
        }
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        self.made(TermVisitor.visit_str(text)?)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, kept: D) -> Result<T, D::Error> {
        self.made(TermVisitor.visit_newtype_struct(kept)?)
    }
}

macro_rules! pass {
    ($($type:ident, $variant:ident, $at_once:expr, $what:literal);*) => {
        $(impl Serialize for $type {
            /// Serializes the value in the same way as a [`Term`].
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                Term::from(self.clone()).serialize(serializer)
            }
        }

        impl<'de> Deserialize<'de> for $type {
            /// Deserializes the value in the same way as a [`Term`].
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<$type, D::Error> {
                let visitor = KindVisitor {
                    at_once: $at_once,
                    of: |term| match term {
                        Term::$variant(found) => Ok(found),
                        other => Err(other),
                    },
                    what: $what,
                };
                deserializer.deserialize_newtype_struct(name::TERM, visitor)
            }
        })*
    };
}

pass!(
    Pid, Pid, |fields| fields.pid(), "a pid";
    Port, Port, |_| None, "a port";
    Reference, Ref, |fields| fields.reference(), "a reference"
);

impl Serialize for Atom {
    /// Writes an atom with [`serialize`](super::serialize), and a string with other serde formats.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(name::ATOM, self.as_str())
    }
}

impl<'de> Deserialize<'de> for Atom {
    /// Reads an atom with [`deserialize`](super::deserialize), and a string with other formats.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Atom, D::Error> {
        deserializer.deserialize_newtype_struct(name::ATOM, OwnAtomVisitor)
    }
}

/// Like [`AtomVisitor`], but builds an [`Atom`]. It passes bytes to `Atom::from_utf8` without
/// validating them first, because that function finds most atoms in its cache by their bytes.
struct OwnAtomVisitor;

impl OwnAtomVisitor {
    fn of_text() -> AtomVisitor<impl FnOnce(&str) -> Result<Atom, String>> {
        AtomVisitor(|text: &str| Atom::new(text).map_err(|error| error.to_string()))
    }
}

impl<'de> Visitor<'de> for OwnAtomVisitor {
    type Value = Atom;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        OwnAtomVisitor::of_text().expecting(f)
    }

    fn visit_bytes<E: de::Error>(self, text: &[u8]) -> Result<Atom, E> {
        Atom::from_utf8(text).map_err(E::custom)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Atom, E> {
        OwnAtomVisitor::of_text().visit_str(text)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, kept: D) -> Result<Atom, D::Error> {
        OwnAtomVisitor::of_text().visit_newtype_struct(kept)
    }
}

/// Passes the text of an atom to the function `F`, which builds the value.
pub(super) struct AtomVisitor<F>(pub(super) F);

impl<'de, T, F: FnOnce(&str) -> Result<T, String>> Visitor<'de> for AtomVisitor<F> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an atom")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        (self.0)(text).map_err(E::custom)
    }

    fn visit_bytes<E: de::Error>(self, text: &[u8]) -> Result<T, E> {
        let text = std::str::from_utf8(text).map_err(E::custom)?;
        self.visit_str(text)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, kept: D) -> Result<T, D::Error> {
        if is_reading() {
            kept.deserialize_any(KeptAtomVisitor(self.0))
        } else {
            kept.deserialize_str(self)
        }
    }
}

/// Like [`KeptVisitor`], but accepts only atoms. In a value that serde has buffered, a borrowed
/// string was an atom and is accepted. An owned string was a binary and is refused.
struct KeptAtomVisitor<F>(F);

impl<'de, T, F: FnOnce(&str) -> Result<T, String>> Visitor<'de> for KeptAtomVisitor<F> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an atom")
    }

    fn visit_borrowed_str<E: de::Error>(self, text: &'de str) -> Result<T, E> {
        (self.0)(text).map_err(E::custom)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        Err(E::invalid_type(de::Unexpected::Str(text), &self))
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<T, E> {
        (self.0)(if value { "true" } else { "false" }).map_err(E::custom)
    }

    fn visit_unit<E: de::Error>(self) -> Result<T, E> {
        (self.0)("nil").map_err(E::custom)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, kept: D) -> Result<T, D::Error> {
        kept.deserialize_any(self)
    }

    fn visit_borrowed_bytes<E: de::Error>(self, bytes: &'de [u8]) -> Result<T, E> {
        Err(E::invalid_type(de::Unexpected::Bytes(bytes), &self))
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<T, E> {
        match bytes.strip_prefix(&MARK).map(decoded::<E>) {
            Some(Ok(Term::Atom(atom))) => (self.0)(atom.as_str()).map_err(E::custom),
            _ => Err(E::invalid_type(de::Unexpected::Bytes(bytes), &self)),
        }
    }
}
