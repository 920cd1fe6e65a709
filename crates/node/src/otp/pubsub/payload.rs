//! The payload of a broadcast to browsers. It must be convertible to JSON: Phoenix encodes it in the process that delivers all
//! broadcasts of a node, and that process ends if it cannot.

use std::collections::HashSet;
use std::fmt;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::term::elixir::{Date, DateTime, Decimal, NaiveDateTime, Time};
use crate::term::{Atom, Map, Term, from_term, to_term};

/// How deep a payload may be nested: it is read by recursion, here and there.
const DEEPEST: usize = 128;

/// Why a payload was refused, and which part of it is invalid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PayloadError {
    /// The path to the invalid value, such as `items[2].name`. It is empty for the whole payload.
    pub at: String,
    /// What is wrong with that value.
    pub fault: PayloadFault,
}

/// The reason why a value is not allowed in a payload.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PayloadFault {
    /// The whole payload is not a map. Use a struct or a map.
    #[error("is not a map; use a struct or a map")]
    NoMap,
    /// A tuple. Use a `Vec` or a struct.
    #[error("is a tuple; use a Vec or a struct")]
    Tuple,
    /// A pid, port, reference, function, record, bitstring or improper list.
    #[error("has no JSON equivalent")]
    Other,
    /// A binary that is not UTF-8.
    #[error("is a binary that is not UTF-8; use base64")]
    NotUtf8,
    /// An Elixir struct other than a valid date, time or `Decimal`. Use a map or a string.
    #[error(
        "is the struct {}, which other nodes may not be able to encode; use a map or a string",
        .0.as_str()
    )]
    Struct(Atom),
    /// A key that is not an atom, a string or an integer.
    #[error("has a key that is not an atom, a string or an integer")]
    Key,
    /// Two keys that become the same JSON key, such as `:a` and `"a"`, or `1` and `"1"`.
    #[error("has the key {0:?} twice")]
    DuplicateKey(String),
    /// The payload is nested more than 128 levels deep.
    #[error("is nested more than 128 levels deep")]
    TooDeep,
    /// The payload is binary, and the topic or the event is longer than Phoenix can frame.
    #[error("is binary, so the topic and the event may have at most 255 bytes each")]
    LongName,
}

impl fmt::Display for PayloadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = if self.at.is_empty() {
            "it"
        } else {
            self.at.as_str()
        };
        write!(f, "{at} {}", self.fault)
    }
}

impl std::error::Error for PayloadError {}

/// Whether the keys of maps become texts, or stay as they are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Keys {
    Texts,
    AsTheyAre,
}

/// Checks a payload, and returns it as it is to be sent.
pub(super) fn checked(payload: &Term, keys: Keys) -> Result<Term, PayloadError> {
    let mut reader = Reader {
        keys,
        path: Vec::new(),
    };
    let checked = match payload {
        Term::Map(map) => reader.map(map),
        _ if is_binary(payload) => Ok(payload.clone()),
        _ => Err(PayloadFault::NoMap),
    };
    checked.map_err(|fault| PayloadError {
        at: reader.path.concat().trim_start_matches('.').to_owned(),
        fault,
    })
}

fn is_binary(payload: &Term) -> bool {
    matches!(payload.as_tuple(), Some([tag, Term::Binary(_)]) if tag.as_atom() == Some("binary"))
}

/// Checks that Phoenix can frame this payload with the topic and the event.
#[doc(hidden)]
pub fn check_names(topic: &str, event: &str, payload: &Term) -> Result<(), PayloadError> {
    if is_binary(payload) && topic.len().max(event.len()) > 255 {
        let (at, fault) = (String::new(), PayloadFault::LongName);
        return Err(PayloadError { at, fault });
    }
    Ok(())
}

/// Returns a struct that Jason and JSON can encode, if its fields are valid.
fn known_struct(map: &Map, value: &Term) -> Option<Term> {
    fn rebuilt<T: Serialize + DeserializeOwned>(value: &Term) -> Option<Term> {
        to_term(&from_term::<T>(value).ok()?).ok()
    }
    match map.get_atom("__struct__")?.as_atom()? {
        "Elixir.Date" => rebuilt::<Date>(value),
        "Elixir.Time" => rebuilt::<Time>(value),
        "Elixir.NaiveDateTime" => rebuilt::<NaiveDateTime>(value),
        "Elixir.DateTime" => rebuilt::<DateTime>(value),
        "Elixir.Decimal" => rebuilt::<Decimal>(value),
        _ => None,
    }
}

struct Reader {
    keys: Keys,
    /// The way to the value that is read. After an error it leads to the fault.
    path: Vec<String>,
}

impl Reader {
    fn value(&mut self, value: &Term) -> Result<Term, PayloadFault> {
        if self.path.len() > DEEPEST {
            return Err(PayloadFault::TooDeep);
        }
        match value {
            Term::Int(_) | Term::Big(_) | Term::Float(_) | Term::Atom(_) => Ok(value.clone()),
            Term::Binary(bytes) if std::str::from_utf8(bytes).is_ok() => Ok(value.clone()),
            Term::Binary(_) => Err(PayloadFault::NotUtf8),
            Term::List(items) => {
                let items = items.iter().enumerate();
                let items = items.map(|(at, item)| self.within(format!("[{at}]"), item));
                Ok(Term::list(items.collect::<Result<Vec<_>, _>>()?))
            }
            Term::Map(map) => known_struct(map, value).map_or_else(|| self.map(map), Ok),
            Term::Tuple(_) => Err(PayloadFault::Tuple),
            _ => Err(PayloadFault::Other),
        }
    }

    fn map(&mut self, map: &Map) -> Result<Term, PayloadFault> {
        if let Some(Term::Atom(module)) = map.get_atom("__struct__") {
            return Err(PayloadFault::Struct(module.clone()));
        }
        let mut names = HashSet::new();
        let mut pairs = Vec::with_capacity(map.len());
        for (key, value) in map.iter() {
            let name = match key {
                Term::Atom(atom) => atom.as_str().to_owned(),
                Term::Int(number) => number.to_string(),
                Term::Binary(bytes) => std::str::from_utf8(bytes)
                    .map_err(|_| PayloadFault::NotUtf8)?
                    .to_owned(),
                _ => return Err(PayloadFault::Key),
            };
            if !names.insert(name.clone()) {
                return Err(PayloadFault::DuplicateKey(name));
            }
            let value = self.within(format!(".{name}"), value)?;
            let key = match self.keys {
                Keys::AsTheyAre => key.clone(),
                Keys::Texts => Term::from(name),
            };
            pairs.push((key, value));
        }
        Ok(Term::Map(pairs.into_iter().collect()))
    }

    fn within(&mut self, step: String, value: &Term) -> Result<Term, PayloadFault> {
        self.path.push(step);
        let value = self.value(value)?;
        self.path.pop();
        Ok(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_stay_unless_they_are_to_become_texts() {
        let payload = "%{a: [%{1 => nil}], \"b\" => :ok, c: 1.5}";
        let payload = Term::parse_elixir(payload).unwrap();
        for (keys, expected) in [
            (
                Keys::Texts,
                "%{\"a\" => [%{\"1\" => nil}], \"b\" => :ok, \"c\" => 1.5}",
            ),
            (
                Keys::AsTheyAre,
                "%{:a => [%{1 => nil}], :c => 1.5, \"b\" => :ok}",
            ),
        ] {
            let sent = checked(&payload, keys).unwrap();
            assert_eq!(sent, Term::parse_elixir(expected).unwrap());
        }
    }

    #[test]
    fn an_error_says_what_is_where() {
        for (text, expected) in [
            ("[1]", "it is not a map; use a struct or a map"),
            (
                "%{items: [1, %{\"name\" => {1, 2}}]}",
                "items[1].name is a tuple; use a Vec or a struct",
            ),
            (
                "%{at: %{__struct__: Date}}",
                "at is the struct Elixir.Date, which other nodes may not be able to encode; use a map or a string",
            ),
            (
                "%{a: <<255>>}",
                "a is a binary that is not UTF-8; use base64",
            ),
            ("%{:a => 1, \"a\" => 2}", "it has the key \"a\" twice"),
            (
                "%{[1] => 2}",
                "it has a key that is not an atom, a string or an integer",
            ),
            ("%{a: [1 | 2]}", "a has no JSON equivalent"),
        ] {
            let payload = Term::parse_elixir(text).unwrap();
            let error = checked(&payload, Keys::Texts).unwrap_err();
            assert_eq!(error.to_string(), expected);
        }
    }

    #[test]
    fn a_payload_of_any_depth_is_refused_without_harm() {
        let mut deep = Term::from(1);
        for _ in 0..100_000 {
            deep = Term::list([deep]);
        }
        let payload = Term::Map([(Term::atom("a"), deep)].into_iter().collect());
        let error = checked(&payload, Keys::Texts).unwrap_err();
        assert_eq!(error.fault, PayloadFault::TooDeep);
    }
}
