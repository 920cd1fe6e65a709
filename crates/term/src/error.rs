//! The errors of decoding bytes as a term, and of encoding a term or a Rust value.

use std::fmt;

use super::{Atom, AtomError};

/// The error returned when bytes cannot be decoded as a term.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{fault}, at byte {offset}")]
pub struct DecodeError {
    /// The position of the error, in bytes from the start of the input.
    pub offset: usize,
    /// The kind of error.
    pub fault: Fault,
}

/// The kind of a [`DecodeError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Fault {
    /// The input ends inside a term.
    #[error("the term is truncated")]
    Truncated,
    /// There are extra bytes after the term.
    #[error("there are bytes after the term")]
    Trailing,
    /// The version byte is not 131.
    #[error("a term must begin with 131")]
    Version,
    /// The tag is unknown, or is not allowed in a term from another node.
    #[error("tag {0} is unknown")]
    Tag(u8),
    /// A declared length exceeds the remaining input.
    #[error("a length of {0} is more than the input can hold")]
    Length(u64),
    /// A float is infinite or NaN.
    #[error("a float is not finite")]
    Float,
    /// An atom is not UTF-8, or too long.
    #[error("an atom is not UTF-8, or has more than 255 characters")]
    Atom,
    /// An atom was expected, but another term was found.
    #[error("expected an atom")]
    NoAtom,
    /// A map has a key twice.
    #[error("a map has a duplicate key")]
    DuplicateKey,
    /// A reference has no words, or more than five.
    #[error("a reference has one to five words, not {0}")]
    Words(u16),
    /// The last byte of a bitstring has no bits, or more than eight.
    #[error("the last byte of a bitstring has one to eight bits, not {0}")]
    Bits(u8),
    /// The contents of a fun or record do not match its header.
    #[error("a fun or record is malformed")]
    Opaque,
    /// Compressed data is damaged.
    #[error("compressed data is damaged")]
    Compressed,
    /// A compressed term expands to more bytes than the decoder allows.
    #[error("a compressed term expands to {0} bytes, which exceeds the limit")]
    Inflated(u64),
}

/// The error returned when a term is too large to encode. The format stores lengths in 32 bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{what} of length {length} is too long for the External Term Format")]
pub struct EncodeError {
    /// A description of the value that is too long.
    pub what: &'static str,
    /// The length of that value, in bytes or elements.
    pub length: usize,
}

/// The error returned when a Rust value cannot be represented as a term.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SerializeError {
    /// A float is infinite or NaN, which the BEAM does not support. Send an `Option` or an atom.
    #[error("a float is not finite, which the BEAM does not support")]
    Float,
    /// A string, or the name of a field, variant or struct, is too long for an atom.
    #[error(transparent)]
    Atom(#[from] AtomError),
    /// A map has a duplicate key, for example because a flattened field repeats a key of the outer
    /// struct. A BEAM that received the map would close the connection.
    #[error("a map has a duplicate key")]
    DuplicateKey,
    /// A length exceeds the 32-bit limit of the External Term Format.
    #[error(transparent)]
    Length(#[from] EncodeError),
    /// A tuple has more or fewer elements than its `Serialize` announced.
    #[error("a tuple of {announced} elements was announced, and {written} were written")]
    Arity {
        /// The declared number of elements.
        announced: usize,
        /// The number of elements that were written.
        written: usize,
    },
    /// A `#[serde(with = "…")]` helper or a wrapper was used with a type that it does not support.
    /// Contains a description of the expected type.
    #[error("the helper on a field expects {0}")]
    Helper(&'static str),
    /// The value contains an OTP 29 native record, but the named peer does not support records and
    /// would close the connection. Send a tuple or a map instead.
    #[error(
        "an OTP 29 record was not sent to {}, which does not support records and would close the \
         connection; send a tuple or a map",
        .0.as_str()
    )]
    Record(Atom),
    /// An error message from a `Serialize` implementation.
    #[error("{0}")]
    Custom(Box<str>),
}

impl serde::ser::Error for SerializeError {
    fn custom<T: fmt::Display>(message: T) -> SerializeError {
        SerializeError::Custom(message.to_string().into())
    }
}
