//! Helpers for `#[serde(with = "…")]`, which select a representation that the field's type alone
//! does not imply.

use std::fmt;

use bytes::Bytes;
use serde::de::{self, Deserialize, Deserializer, SeqAccess, Visitor};
use serde::ser::{Serialize, Serializer};

use super::error::Kind;
use super::name;
use super::pass::AtomVisitor;
use super::source::{is_reading, share};
use crate::{BigInt, Term};

/// A `#[serde(with)]` helper that represents `None` as the atom `undefined` instead of `nil`, as
/// Erlang records do.
///
/// Add `#[serde(default)]` if the field may be missing.
pub mod undefined {
    use super::*;

    /// Writes `None` as `undefined`, and `Some` as its content.
    ///
    /// # Errors
    /// Fails if the content cannot be serialized.
    pub fn serialize<T: Serialize, S: Serializer>(
        value: &Option<T>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        match value {
            Some(value) => serializer.serialize_some(value),
            None => serializer.serialize_newtype_struct(name::UNDEFINED, value),
        }
    }

    /// Reads `undefined` as `None`, and any other term as `Some`.
    ///
    /// # Errors
    /// Fails if the term is neither `undefined` nor a valid `T`.
    pub fn deserialize<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<T>, D::Error> {
        deserializer.deserialize_newtype_struct(name::UNDEFINED, Maybe(std::marker::PhantomData))
    }

    struct Maybe<T>(std::marker::PhantomData<T>);

    /// Deserializes a value that serde has buffered as `undefined`, or else as a `T`. It is an
    /// untagged enum because that is the only way to try two types on a buffered value.
    #[derive(serde::Deserialize)]
    #[serde(untagged)]
    enum Kept<T> {
        None(Undefined),
        Some(T),
    }

    #[derive(serde::Deserialize)]
    enum Undefined {
        #[serde(rename = "undefined")]
        Undefined,
    }

    impl<'de, T: Deserialize<'de>> Visitor<'de> for Maybe<T> {
        type Value = Option<T>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a value or undefined")
        }

        fn visit_none<E>(self) -> Result<Option<T>, E> {
            Ok(None)
        }

        fn visit_some<D: Deserializer<'de>>(self, some: D) -> Result<Option<T>, D::Error> {
            T::deserialize(some).map(Some)
        }

        fn visit_newtype_struct<D: Deserializer<'de>>(
            self,
            kept: D,
        ) -> Result<Option<T>, D::Error> {
            if !is_reading() {
                return Option::deserialize(kept);
            }
            Ok(match Kept::deserialize(kept)? {
                Kept::None(Undefined::Undefined) => None,
                Kept::Some(value) => Some(value),
            })
        }
    }
}

/// A `#[serde(with)]` helper that represents a `String` as a list of code points, which Erlang
/// calls a string and Elixir a charlist.
pub mod charlist {
    use super::*;

    /// Writes a string as a list of code points.
    ///
    /// # Errors
    /// Fails if the length exceeds the format's 32-bit limit.
    pub fn serialize<T: AsRef<str>, S: Serializer>(
        text: &T,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(name::CHARLIST, text.as_ref())
    }

    /// Reads a list of code points as a string.
    ///
    /// # Errors
    /// Fails if the term is not a list of code points.
    pub fn deserialize<'de, T: From<String>, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<T, D::Error> {
        let text = deserializer.deserialize_newtype_struct(name::CHARLIST, Letters)?;
        Ok(T::from(text))
    }

    struct Letters;

    impl<'de> Visitor<'de> for Letters {
        type Value = String;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a charlist")
        }

        fn visit_str<E>(self, text: &str) -> Result<String, E> {
            Ok(text.to_owned())
        }

        fn visit_string<E>(self, text: String) -> Result<String, E> {
            Ok(text)
        }

        fn visit_newtype_struct<D: Deserializer<'de>>(self, kept: D) -> Result<String, D::Error> {
            if is_reading() {
                kept.deserialize_seq(self)
            } else {
                kept.deserialize_string(self)
            }
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut letters: A) -> Result<String, A::Error> {
            let mut text = String::new();
            while let Some(code) = letters.next_element()? {
                let unexpected = de::Unexpected::Unsigned(u64::from(code));
                let letter = char::from_u32(code);
                text.push(letter.ok_or_else(|| de::Error::invalid_value(unexpected, &self))?);
            }
            Ok(text)
        }
    }
}

/// A `#[serde(with)]` helper that represents pairs, a map or a struct as a keyword list,
/// `[{atom, value}]`.
///
/// Keys are strings or [`Atom`](crate::Atom)s. Use a `Vec<(String, V)>` to preserve order and
/// duplicate keys. A struct gets the first value of a duplicate key.
pub mod keyword {
    use super::*;

    /// Writes pairs as a keyword list.
    ///
    /// # Errors
    /// Fails if `pairs` does not consist of pairs, a key cannot be an atom, or a value cannot be
    /// serialized.
    pub fn serialize<T: Serialize, S: Serializer>(
        pairs: &T,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(name::KEYWORD, pairs)
    }

    /// Reads a keyword list as pairs, a map or a struct.
    ///
    /// # Errors
    /// Fails if the term is not a keyword list, or a value cannot be deserialized.
    pub fn deserialize<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<T, D::Error> {
        deserializer.deserialize_newtype_struct(name::KEYWORD, Inner::new())
    }
}

/// A `#[serde(with)]` helper that represents the string keys of a map as atoms.
///
/// It also works for a struct with a flattened field, which serde treats as a map. Do not use it
/// with untrusted keys, because a BEAM never frees atoms.
pub mod atom_keys {
    use super::*;

    /// Writes a map with atoms as keys.
    ///
    /// # Errors
    /// Fails if a key cannot be an atom, or a value cannot be serialized.
    pub fn serialize<T: Serialize, S: Serializer>(
        map: &T,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(name::ATOM_KEYS, map)
    }

    /// Reads a map whose keys are atoms.
    ///
    /// # Errors
    /// Fails if a key is not an atom, or a value cannot be deserialized.
    pub fn deserialize<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<T, D::Error> {
        deserializer.deserialize_newtype_struct(name::ATOM_KEYS, Inner::new())
    }
}

/// A visitor that deserializes the contents of a newtype as a `T`.
pub(crate) struct Inner<T>(std::marker::PhantomData<T>);

impl<T> Inner<T> {
    pub(crate) fn new() -> Inner<T> {
        Inner(std::marker::PhantomData)
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for Inner<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a keyword list, a record, or a map with atoms as keys")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<T, D::Error> {
        T::deserialize(inner)
    }
}

/// A `#[serde(with)]` helper that represents a string as an atom.
///
/// Do not use it with untrusted strings, because a BEAM never frees atoms.
pub mod as_atom {
    use super::*;

    /// Writes a string as an atom.
    ///
    /// # Errors
    /// Fails if the string has more than 255 characters.
    pub fn serialize<T: AsRef<str>, S: Serializer>(
        text: &T,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(name::ATOM, text.as_ref())
    }

    /// Reads an atom as a string.
    ///
    /// # Errors
    /// Fails if the term is not an atom.
    pub fn deserialize<'de, T: From<String>, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<T, D::Error> {
        let text = AtomVisitor(|text: &str| Ok(T::from(text.to_owned())));
        deserializer.deserialize_newtype_struct(name::ATOM, text)
    }
}

/// A `#[serde(with)]` helper that represents `Bytes` or `Vec<u8>` as a binary.
///
/// With this helper, a deserialized `Bytes` shares the memory of the input instead of copying it.
pub mod as_binary {
    use super::*;

    /// Writes bytes as a binary.
    ///
    /// # Errors
    /// Fails if the length exceeds the format's 32-bit limit.
    pub fn serialize<T: AsRef<[u8]>, S: Serializer>(
        bytes: &T,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(bytes.as_ref())
    }

    /// Reads a binary as bytes.
    ///
    /// # Errors
    /// Fails if the term is not a binary.
    pub fn deserialize<'de, T: From<Bytes>, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<T, D::Error> {
        deserializer.deserialize_byte_buf(Binary).map(T::from)
    }

    struct Binary;

    impl<'de> Visitor<'de> for Binary {
        type Value = Bytes;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a binary")
        }

        fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Bytes, E> {
            Ok(share(bytes))
        }

        fn visit_byte_buf<E>(self, bytes: Vec<u8>) -> Result<Bytes, E> {
            Ok(bytes.into())
        }

        fn visit_str<E>(self, text: &str) -> Result<Bytes, E> {
            Ok(share(text.as_bytes()))
        }

        fn visit_string<E>(self, text: String) -> Result<Bytes, E> {
            Ok(text.into())
        }

        /// Accepts a list of numbers, but only from other serde formats, which may write bytes that
        /// way.
        fn visit_seq<A: SeqAccess<'de>>(self, mut numbers: A) -> Result<Bytes, A::Error> {
            if is_reading() {
                return Err(de::Error::invalid_type(de::Unexpected::Seq, &self));
            }
            let mut bytes = Vec::new();
            while let Some(byte) = numbers.next_element()? {
                bytes.push(byte);
            }
            Ok(bytes.into())
        }
    }
}

/// A `#[serde(with)]` helper that represents a [`BigInt`] as an integer of any size.
pub mod as_integer {
    use super::*;

    /// Writes a `BigInt` as an integer.
    ///
    /// # Errors
    /// Fails if the integer's length in bytes exceeds the format's 32-bit limit.
    pub fn serialize<S: Serializer>(value: &BigInt, serializer: S) -> Result<S::Ok, S::Error> {
        Term::integer(value.clone()).serialize(serializer)
    }

    /// Reads an integer of any size.
    ///
    /// # Errors
    /// Fails if the term is not an integer.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BigInt, D::Error> {
        match Term::deserialize(deserializer)? {
            Term::Int(value) => Ok(value.into()),
            Term::Big(value) => Ok(value),
            other => Err(de::Error::custom(format_args!(
                "invalid type: {}, expected an integer",
                Kind(&other)
            ))),
        }
    }
}
