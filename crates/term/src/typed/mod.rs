//! Converts Rust values to and from encoded terms with serde, without building a `Term` in between.

mod answer;
mod error;
mod pass;
mod read;
mod refuse;
mod source;
#[cfg(test)]
mod table_tests;
mod visit;
mod with;
mod write;

use bytes::{Bytes, BytesMut};
use serde::de::{Deserialize, DeserializeOwned};
use serde::ser::Serialize;

use super::{Decoder, Encode, Fault, SerializeError, Term};
use read::Reader;
use write::Writer;

use error::Failed;
pub(crate) use error::Kind;
pub(crate) use with::Inner;

pub use error::{DeserializeError, DeserializeFault};
pub use with::{as_atom, as_binary, as_integer, atom_keys, charlist, keyword, undefined};

/// The maximum depth of nesting in a typed value. The limit exists because deserializing recurses.
const DEEPEST: u32 = 128;

/// The key that makes a map an Elixir struct.
const STRUCT: &str = "__struct__";

/// The prefix of the name of an Elixir module.
const ELIXIR: &str = "Elixir.";

/// The prefix that marks bytes as an encoded term instead of the contents of a binary. The reader
/// uses it for terms that serde's data model cannot express, such as pids, so that serde can buffer
/// them as bytes. No UTF-8 string begins with these bytes.
const MARK: [u8; 2] = [255, super::tag::VERSION];

/// Special newtype names, by which a value asks our serializer or deserializer for a representation
/// that serde's data model lacks, such as an atom or a keyword list.
pub(crate) mod name {
    pub(super) const TERM: &str = "$beamlink::Term";
    pub(super) const ATOM: &str = "$beamlink::Atom";
    pub(super) const CHARLIST: &str = "$beamlink::charlist";
    pub(super) const UNDEFINED: &str = "$beamlink::undefined";
    pub(super) const KEYWORD: &str = "$beamlink::keyword";
    /// Requests a keyword list, as `KEYWORD` does. If the list is read into a map and has a
    /// duplicate key, the map gets the first value of that key.
    pub(crate) const OPTIONS: &str = "$beamlink::Keyword";
    pub(crate) const RECORD: &str = "$beamlink::Record";
    pub(super) const ATOM_KEYS: &str = "$beamlink::atom_keys";
}

/// The description, for error messages, of the types that the `keyword` helper accepts.
const KEYWORD: &str = "a list of pairs, a map or a struct (keyword)";

/// A wrapper that implements [`Encode`] for a value that implements serde's `Serialize`.
#[derive(Debug)]
pub struct Typed<'a, T: ?Sized>(pub &'a T);

impl<T: Serialize + Sync + ?Sized> Encode for Typed<'_, T> {
    fn encode_to(&self, out: &mut BytesMut) -> Result<(), SerializeError> {
        serialize(self.0, out)
    }
}

/// Appends `value` to `buffer` as a term, without the version byte. The module documentation has [the table of
/// types](super#typed-values).
///
/// # Errors
/// See [`SerializeError`]. On error, `buffer` is left unchanged.
///
/// ```
/// use beamlink::term::{deserialize, serialize};
/// use bytes::BytesMut;
/// let mut buffer = BytesMut::new();
/// serialize(&("a", Some(1), None::<()>), &mut buffer).unwrap();
/// let bytes = buffer.freeze();
/// assert_eq!(bytes[..], *b"\x68\x03\x6d\0\0\0\x01a\x61\x01\x77\x03nil");
/// assert_eq!(deserialize(&bytes), Ok(("a".to_owned(), Some(1), None::<()>)));
/// ```
pub fn serialize<T: Serialize + ?Sized>(
    value: &T,
    buffer: &mut BytesMut,
) -> Result<(), SerializeError> {
    let before = buffer.len();
    let written = value.serialize(&mut Writer::new(buffer));
    if written.is_err() {
        buffer.truncate(before);
    }
    written
}

/// Deserializes a `T` from `bytes`, which must hold exactly one term without the version byte.
///
/// # Errors
/// See [`DeserializeError`].
pub fn deserialize<T: DeserializeOwned>(bytes: &Bytes) -> Result<T, DeserializeError> {
    source::reading(bytes.clone(), || read(bytes))
}

/// Like [`deserialize`], but `T` may borrow strings and byte slices from `bytes`.
///
/// # Errors
/// See [`DeserializeError`].
pub fn deserialize_borrowed<'de, T: Deserialize<'de>>(
    bytes: &'de [u8],
) -> Result<T, DeserializeError> {
    source::reading(Bytes::new(), || read(bytes))
}

fn read<'de, T: Deserialize<'de>>(bytes: &'de [u8]) -> Result<T, DeserializeError> {
    let mut reader = Reader::new(bytes);
    let value = T::deserialize(&mut reader).map_err(|error| error.at(0));
    let value = value?;
    match reader.ahead() {
        0 => Ok(value),
        _ => Err(reader.fault(Fault::Trailing.into()).into()),
    }
}

/// Converts a Rust value to a [`Term`].
///
/// # Errors
/// See [`SerializeError`].
pub fn to_term<T: Serialize + ?Sized>(value: &T) -> Result<Term, SerializeError> {
    let mut buffer = BytesMut::new();
    serialize(value, &mut buffer)?;
    let term = Decoder::new(buffer.freeze()).term();
    // Decoding can fail, because another crate's `Serialize` could pass arbitrary bytes under the
    // newtype name of `Term`.
    term.map_err(serde::ser::Error::custom)
}

/// Converts a [`Term`] to a Rust value.
///
/// # Errors
/// See [`DeserializeError`]. Its `offset` refers to the encoded form of `term`.
pub fn from_term<T: DeserializeOwned>(term: &Term) -> Result<T, DeserializeError> {
    let mut buffer = BytesMut::new();
    if let Err(error) = term.encode(&mut buffer) {
        return Err(<Failed as serde::de::Error>::custom(error).at(0).into());
    }
    deserialize(&buffer.freeze())
}

impl Term {
    /// Converts the answer of a call to a `T`. If it does not match, the error keeps the answer.
    #[doc(hidden)]
    pub fn into_answer<T: DeserializeOwned>(self) -> Result<T, DeserializeError> {
        from_term(&self).map_err(|error| error.with_answer(self))
    }
}
