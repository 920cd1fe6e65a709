//! Events, before and after they are stored.

use std::time::{SystemTime, UNIX_EPOCH};

use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::error::PayloadError;
use crate::term::{Map, Term, from_term, to_term};

/// The data or the metadata of an event: any term, or a JSON text.
///
/// ```
/// use beamlink::eventstore::Payload;
///
/// for payload in [Payload::new(&vec![1, 2])?, Payload::json(&vec![1, 2])?] {
///     assert_eq!(payload.decode::<Vec<u32>>()?, [1, 2]);
/// }
/// # Ok::<(), beamlink::eventstore::PayloadError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Payload {
    /// What Elixir code sees. A JSON text is a binary.
    pub term: Term,
    /// [`Payload::TERM`], [`Payload::JSON`], or a number of the application. The store does not interpret it.
    pub content_type: i64,
}

impl Payload {
    /// The content type of a term.
    pub const TERM: i64 = 0;
    /// The content type of a JSON text.
    pub const JSON: i64 = 1;

    /// Converts `value` to a term, by [the table of types](crate::term#typed-values).
    ///
    /// # Errors
    /// Fails if the value cannot be expressed as a term.
    pub fn new(value: &(impl Serialize + ?Sized)) -> Result<Payload, PayloadError> {
        Ok(to_term(value)?.into())
    }

    /// Converts `value` to a JSON text.
    ///
    /// # Errors
    /// Fails if the value cannot be expressed as JSON.
    pub fn json(value: &(impl Serialize + ?Sized)) -> Result<Payload, PayloadError> {
        Ok(Payload {
            term: serde_json::to_string(value)?.into(),
            content_type: Payload::JSON,
        })
    }

    /// Returns the JSON text, if this is one. Elixir code also stores other terms with the content type of JSON.
    pub fn as_json(&self) -> Option<&str> {
        if self.content_type != Payload::JSON {
            return None;
        }
        let text = std::str::from_utf8(self.term.as_binary()?).ok()?;
        serde_json::from_str::<IgnoredAny>(text).ok().map(|_| text)
    }

    /// Converts the JSON text or the term to a Rust value.
    ///
    /// # Errors
    /// Fails if it does not fit `T`.
    pub fn decode<T: DeserializeOwned>(&self) -> Result<T, PayloadError> {
        match self.as_json() {
            Some(text) => Ok(serde_json::from_str(text)?),
            None => Ok(from_term(&self.term)?),
        }
    }
}

impl From<Term> for Payload {
    fn from(term: Term) -> Payload {
        let content_type = Payload::TERM;
        Payload { term, content_type }
    }
}

/// An empty map.
impl Default for Payload {
    fn default() -> Payload {
        Term::Map(Map::default()).into()
    }
}

/// An event to append. A clone has the same id, so it is the same event.
///
/// ```
/// use beamlink::eventstore::{NewEvent, Payload};
///
/// let event = NewEvent::json("placed", &[4200, 990])?.with_metadata(Payload::new("by Ada")?);
/// assert_eq!(event.data.as_json(), Some("[4200,990]"));
/// # Ok::<(), beamlink::eventstore::PayloadError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct NewEvent {
    /// A new UUID of version 7, unless the caller changes it. The client recognizes a stored event by it, so it must be unique.
    pub id: String,
    /// The type, such as `order_placed`.
    pub event_type: String,
    /// The data.
    pub data: Payload,
    /// The metadata; an empty map unless set.
    pub metadata: Payload,
}

impl NewEvent {
    /// Makes an event whose data is stored as a term.
    ///
    /// # Errors
    /// Fails if `data` cannot be expressed as a term.
    pub fn new(
        event_type: &str,
        data: &(impl Serialize + ?Sized),
    ) -> Result<NewEvent, PayloadError> {
        Ok(NewEvent::from_payload(event_type, Payload::new(data)?))
    }

    /// Makes an event whose data is stored as a JSON text.
    ///
    /// # Errors
    /// Fails if `data` cannot be expressed as JSON.
    pub fn json(
        event_type: &str,
        data: &(impl Serialize + ?Sized),
    ) -> Result<NewEvent, PayloadError> {
        Ok(NewEvent::from_payload(event_type, Payload::json(data)?))
    }

    /// Makes an event with this data.
    pub fn from_payload(event_type: &str, data: Payload) -> NewEvent {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let millis = now.unwrap_or_default().as_millis() as u64;
        let id = uuid::Builder::from_unix_timestamp_millis(millis, &rand::random());
        NewEvent {
            id: id.into_uuid().to_string(),
            event_type: event_type.to_owned(),
            data,
            metadata: Payload::default(),
        }
    }

    /// Sets the metadata.
    #[must_use]
    pub fn with_metadata(self, metadata: Payload) -> NewEvent {
        NewEvent { metadata, ..self }
    }
}

/// A stored event. An id or a type that Elixir code stored as another term than a text is given as Elixir prints it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Event {
    /// Its stream.
    pub stream: String,
    /// Its number in the stream, from 0.
    pub version: u64,
    /// The id that its writer gave it.
    pub id: String,
    /// The type.
    pub event_type: String,
    /// The data.
    pub data: Payload,
    /// The metadata.
    pub metadata: Payload,
    /// When it was stored, by the clock of the node that wrote it.
    pub created: SystemTime,
}

/// Makes a copy for another stream or store, with the same id.
impl From<Event> for NewEvent {
    fn from(event: Event) -> NewEvent {
        NewEvent {
            id: event.id,
            event_type: event.event_type,
            data: event.data,
            metadata: event.metadata,
        }
    }
}
