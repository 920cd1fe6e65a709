//! The errors of deserializing a Rust value from a term.

use std::fmt::{self, Write};

use serde::de::{Expected, Unexpected};

use crate::{DecodeError, Fault, Term};

/// The error returned when the input is not a valid term, or does not match the Rust type.
#[derive(Clone, PartialEq, Eq)]
pub struct DeserializeError {
    /// The position of the value that could not be read, in bytes from the start of the input.
    pub offset: usize,
    /// The path to that value, such as `users[3].name`. It is empty for the outermost value.
    pub path: String,
    /// The kind of error.
    pub fault: DeserializeFault,
}

/// The kind of a [`DeserializeError`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DeserializeFault {
    /// The bytes are not a term.
    #[error(transparent)]
    Bytes(#[from] Fault),
    /// The term is nested more deeply than a typed value may be; a field that is a `Term` may hold any depth.
    #[error("the term is nested more than {} levels deep", super::DEEPEST)]
    Depth,
    /// The tail of a list is not a list.
    #[error("the list is improper")]
    Improper,
    /// The term does not match the Rust type. Contains serde's message about what was found and
    /// what was expected.
    #[error("{0}")]
    Mismatch(Box<str>),
    /// The answer to a call does not match the Rust type. [`DeserializeError::answer`] returns it.
    #[error("{reason}")]
    #[non_exhaustive]
    Answer {
        /// What was found and what was expected.
        reason: Box<str>,
        /// The whole answer.
        answer: Box<Term>,
    },
}

impl DeserializeError {
    /// Returns the whole answer, if a call has succeeded and its answer did not fit the type.
    pub fn answer(&self) -> Option<&Term> {
        match &self.fault {
            DeserializeFault::Answer { answer, .. } => Some(answer),
            _ => None,
        }
    }

    /// Notes that this error is about `answer`.
    #[doc(hidden)]
    pub fn with_answer(mut self, answer: Term) -> DeserializeError {
        let (reason, answer) = (self.fault.to_string().into(), Box::new(answer));
        self.fault = DeserializeFault::Answer { reason, answer };
        self
    }
}

/// The offset of an error whose position is not known yet. The reader fills it in as the error
/// propagates.
const NOWHERE: usize = usize::MAX;

/// The error type that is used during deserialization. It is boxed to the size of a pointer,
/// because every reading function returns it.
#[derive(Debug)]
pub(super) struct Failed(Box<DeserializeError>);

impl Failed {
    #[cold]
    pub(super) fn new(offset: usize, fault: DeserializeFault) -> Failed {
        Failed(Box::new(DeserializeError {
            offset,
            path: String::new(),
            fault,
        }))
    }

    /// Replaces the offset, even if it is already known.
    pub(super) fn moved(mut self, offset: usize) -> Failed {
        self.0.offset = offset;
        self
    }

    /// Sets the offset, unless it is already known.
    #[cold]
    pub(super) fn at(mut self, offset: usize) -> Failed {
        if self.0.offset == NOWHERE {
            self.0.offset = offset;
        }
        self
    }

    /// Prepends a map's `key` to the path.
    #[cold]
    pub(super) fn under_key(mut self, key: &str) -> Failed {
        let dot = if self.0.path.is_empty() || self.0.path.starts_with('[') {
            ""
        } else {
            "."
        };
        self.0.path = format!("{key}{dot}{}", self.0.path);
        self
    }

    /// Prepends an element's `index` to the path.
    #[cold]
    pub(super) fn under_index(mut self, index: u64) -> Failed {
        let dot = if self.0.path.is_empty() || self.0.path.starts_with('[') {
            ""
        } else {
            "."
        };
        self.0.path = format!("[{index}]{dot}{}", self.0.path);
        self
    }
}

impl From<DecodeError> for Failed {
    #[cold]
    fn from(error: DecodeError) -> Failed {
        Failed::new(error.offset, error.fault.into())
    }
}

impl From<DecodeError> for DeserializeError {
    fn from(error: DecodeError) -> DeserializeError {
        Failed::from(error).into()
    }
}

impl From<Failed> for DeserializeError {
    fn from(failed: Failed) -> DeserializeError {
        *failed.0
    }
}

impl fmt::Display for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl std::error::Error for Failed {}

impl serde::de::Error for Failed {
    #[cold]
    fn custom<T: fmt::Display>(message: T) -> Failed {
        let message = message.to_string().into();
        Failed::new(NOWHERE, DeserializeFault::Mismatch(message))
    }

    #[cold]
    fn invalid_type(found: Unexpected<'_>, wanted: &dyn Expected) -> Failed {
        let found = without_text(found);
        Failed::custom(format_args!("invalid type: {found}, expected {wanted}"))
    }

    #[cold]
    fn invalid_value(found: Unexpected<'_>, wanted: &dyn Expected) -> Failed {
        let found = without_text(found);
        Failed::custom(format_args!("invalid value: {found}, expected {wanted}"))
    }
}

/// Replaces the contents of a string with "a string", because a peer's text must not reach a log.
fn without_text(found: Unexpected<'_>) -> Unexpected<'_> {
    match found {
        Unexpected::Str(_) => Unexpected::Other("a string"),
        found => found,
    }
}

/// Displays the type of a term without its contents, which must not reach a log. An atom is shown
/// in full, because it is short and only a name.
pub(crate) struct Kind<'a>(pub(crate) &'a Term);

impl fmt::Display for Kind<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.0 {
            Term::Atom(atom) => return write!(f, "the atom {:?}", atom.as_str()),
            Term::Int(_) | Term::Big(_) => "an integer",
            Term::Float(_) => "a float",
            Term::Ref(_) => "a reference",
            Term::Fun(_) | Term::Export(_) => "a fun",
            Term::Port(_) => "a port",
            Term::Pid(_) => "a pid",
            Term::Record(_) => "a record",
            Term::Tuple(_) => "a tuple",
            Term::Map(_) => "a map",
            Term::List(_) | Term::Improper(_) => "a list",
            Term::Binary(_) => "a binary",
            Term::Bits(_) => "a bitstring",
        })
    }
}

impl fmt::Display for DeserializeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, ", self.fault)?;
        if !self.path.is_empty() {
            f.write_str("in ")?;
            // Escape control characters, because the keys come from a peer and this may be logged.
            for letter in self.path.chars() {
                if letter.is_control() {
                    write!(f, "{}", letter.escape_default())?
                } else {
                    f.write_char(letter)?
                }
            }
            f.write_str(" ")?;
        }
        write!(f, "at byte {}", self.offset)?;
        match &self.fault {
            DeserializeFault::Answer { reason, answer } => {
                super::answer::describe(answer, reason, &self.path, f)
            }
            _ => Ok(()),
        }
    }
}

/// Abbreviates an answer as `Display` does, because `unwrap` prints this form and an answer can
/// have megabytes.
impl fmt::Debug for DeserializeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.answer().is_some() {
            return fmt::Display::fmt(self, f);
        }
        let mut fields = f.debug_struct("DeserializeError");
        fields
            .field("offset", &self.offset)
            .field("path", &self.path);
        fields.field("fault", &self.fault).finish()
    }
}

impl std::error::Error for DeserializeError {}
