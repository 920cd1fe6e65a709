//! Wrappers that select a form which the Rust type alone does not imply.

use std::fmt;

use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::Term;
use crate::typed::{Inner, Kind, name};

/// A wrapper that converts a struct, a map or a `Vec` of pairs to and from a keyword list.
///
/// If a key occurs twice, a struct or map gets the first value, as `Keyword.get/2` does. A field
/// may be missing if it is an `Option` or has `#[serde(default)]`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Keyword<T>(pub T);

impl<T: Serialize> Serialize for Keyword<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        crate::keyword::serialize(&self.0, to)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Keyword<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Keyword<T>, D::Error> {
        let options = from.deserialize_newtype_struct(name::OPTIONS, Inner::new());
        options.map(Keyword)
    }
}

/// A wrapper that converts a struct to and from an Erlang record: a tuple of the struct's name
/// followed by its fields, in order of declaration.
///
/// ```
/// use beamlink::term::{elixir::Record, to_term};
///
/// #[derive(serde::Serialize)]
/// #[serde(rename = "point")]
/// struct Point {
///     x: i32,
///     y: i32,
/// }
///
/// let term = to_term(&Record(Point { x: 1, y: 2 }))?;
/// assert_eq!(term.to_elixir().to_string(), "{:point, 1, 2}");
/// # Ok::<(), beamlink::Error>(())
/// ```
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Record<T>(pub T);

impl<T: Serialize> Serialize for Record<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_newtype_struct(name::RECORD, &self.0)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Record<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Record<T>, D::Error> {
        let record = from.deserialize_newtype_struct(name::RECORD, Inner::new());
        record.map(Record)
    }
}

/// A list of code points, which Erlang calls a string. The field `.0` has the text, and `Display`
/// writes it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Charlist(#[serde(with = "crate::charlist")] pub String);

impl fmt::Display for Charlist {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// Bytes that are read from any iodata (a binary, or a nested list of bytes and binaries), and
/// written as a binary.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct IoData(pub Bytes);

impl Serialize for IoData {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for IoData {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<IoData, D::Error> {
        match Term::deserialize(from)? {
            Term::Binary(bytes) => Ok(IoData(bytes)),
            term => flatten(&term).map(IoData).map_err(|found| {
                de::Error::custom(format_args!(
                    "invalid value: {}, expected iodata",
                    Kind(found)
                ))
            }),
        }
    }
}

/// Returns the bytes of an iolist, or the part that does not belong in one.
fn flatten(list: &Term) -> Result<Bytes, &Term> {
    if let Term::Int(_) = list {
        return Err(list);
    }
    let mut bytes = Vec::new();
    // Walk the nested lists with an explicit stack. The peer chooses their depth, so recursion
    // could overflow the call stack.
    let mut open = vec![std::slice::from_ref(list).iter()];
    while let Some(parts) = open.last_mut() {
        match parts.next() {
            None => drop(open.pop()),
            Some(Term::Binary(part)) => bytes.extend_from_slice(part),
            Some(part @ Term::Int(byte)) => bytes.push(u8::try_from(*byte).map_err(|_| part)?),
            Some(Term::List(list)) => open.push(list.iter()),
            Some(Term::Improper(list)) => match list.tail() {
                Some(tail @ Term::Int(_)) => return Err(tail),
                _ => open.push(list.as_slice().iter()),
            },
            Some(other) => return Err(other),
        }
    }
    Ok(bytes.into())
}
