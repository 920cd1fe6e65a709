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
    /// The payload as Elixir code sees it. JSON is stored as a binary.
    pub term: Term,
    /// The format of the payload: [`Payload::TERM`], [`Payload::JSON`] or an application-defined
    /// number. The store does not interpret it.
    pub content_type: i64,
    /// The stored content type, if it is not an integer of 64 bits.
    other_content_type: Option<Box<Term>>,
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
        let text = Payload::from(Term::from(serde_json::to_string(value)?));
        Ok(text.with_content_type_term(Term::Int(Payload::JSON)))
    }

    /// Returns the content type as it is stored. Elixir code can store any term, such as
    /// `"application/json"`. [`Payload::content_type`] is then [`Payload::TERM`].
    pub fn content_type_term(&self) -> Term {
        match &self.other_content_type {
            Some(term) if self.content_type == Payload::TERM => Term::clone(term),
            _ => Term::Int(self.content_type),
        }
    }

    /// Sets the content type to any term.
    #[must_use]
    pub fn with_content_type_term(self, content_type: Term) -> Payload {
        let number = content_type.as_int();
        Payload {
            term: self.term,
            content_type: number.unwrap_or(Payload::TERM),
            other_content_type: number.is_none().then(|| Box::new(content_type)),
        }
    }

    /// Returns the payload as a string if its content type is JSON and it contains valid JSON.
    /// Elixir code can also store other terms under that content type.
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
    /// Fails if the payload cannot be converted to `T`.
    pub fn decode<T: DeserializeOwned>(&self) -> Result<T, PayloadError> {
        match self.as_json() {
            Some(text) => Ok(serde_json::from_str(text)?),
            None => Ok(from_term(&self.term)?),
        }
    }
}

impl From<Term> for Payload {
    fn from(term: Term) -> Payload {
        Payload {
            term,
            content_type: Payload::TERM,
            other_content_type: None,
        }
    }
}

/// An empty map.
impl Default for Payload {
    fn default() -> Payload {
        Term::Map(Map::default()).into()
    }
}

/// The term behind an id or a type, if it is not a string.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Original(Option<Box<Term>>);

impl Original {
    /// Returns the string for `term`, and what is needed to get the term back.
    pub(super) fn split(term: &Term) -> (String, Original) {
        match term.as_binary().map(|bytes| std::str::from_utf8(bytes)) {
            Some(Ok(text)) => (text.to_owned(), Original(None)),
            _ => {
                let original = Original(Some(Box::new(term.clone())));
                (term.to_elixir().to_string(), original)
            }
        }
    }

    /// Returns the term, unless the caller has changed its string.
    fn term(&self, text: &str) -> Term {
        match &self.0 {
            Some(term) if term.to_elixir().to_string() == text => Term::clone(term),
            _ => text.into(),
        }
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
    /// The event's id, by default a new version 7 UUID. It must be unique, because the client uses
    /// it to recognize events that are already stored.
    pub id: String,
    /// The type, such as `order_placed`.
    pub event_type: String,
    /// The data.
    pub data: Payload,
    /// The metadata. The default is an empty map.
    pub metadata: Payload,
    original_id: Original,
    original_type: Original,
}

impl NewEvent {
    /// Creates an event whose data is stored as a term.
    ///
    /// # Errors
    /// Fails if `data` cannot be expressed as a term.
    pub fn new(
        event_type: &str,
        data: &(impl Serialize + ?Sized),
    ) -> Result<NewEvent, PayloadError> {
        Ok(NewEvent::from_payload(event_type, Payload::new(data)?))
    }

    /// Creates an event whose data is stored as JSON.
    ///
    /// # Errors
    /// Fails if `data` cannot be expressed as JSON.
    pub fn json(
        event_type: &str,
        data: &(impl Serialize + ?Sized),
    ) -> Result<NewEvent, PayloadError> {
        Ok(NewEvent::from_payload(event_type, Payload::json(data)?))
    }

    /// Creates an event from an existing payload.
    pub fn from_payload(event_type: &str, data: Payload) -> NewEvent {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let millis = now.unwrap_or_default().as_millis() as u64;
        let id = uuid::Builder::from_unix_timestamp_millis(millis, &rand::random());
        NewEvent {
            id: id.into_uuid().to_string(),
            event_type: event_type.to_owned(),
            data,
            metadata: Payload::default(),
            original_id: Original::default(),
            original_type: Original::default(),
        }
    }

    /// Sets the metadata.
    #[must_use]
    pub fn with_metadata(self, metadata: Payload) -> NewEvent {
        NewEvent { metadata, ..self }
    }

    /// Sets the id to any term.
    ///
    /// If the term is not a string, [`NewEvent::id`] holds it in Elixir's notation. The original
    /// term is stored unless you change that field afterwards.
    ///
    /// ```
    /// # use beamlink::{eventstore::NewEvent, term::Term};
    /// let mut event = NewEvent::new("placed", &1)?.with_id_term(&Term::atom("first"));
    /// assert_eq!((event.id.as_str(), event.id_term()), (":first", Term::atom("first")));
    /// event.id = "second".to_owned();
    /// assert_eq!(event.id_term(), Term::from("second"));
    /// # Ok::<(), beamlink::eventstore::PayloadError>(())
    /// ```
    #[must_use]
    pub fn with_id_term(mut self, id: &Term) -> NewEvent {
        (self.id, self.original_id) = Original::split(id);
        self
    }

    /// Sets the type to any term, as [`NewEvent::with_id_term`] sets the id.
    #[must_use]
    pub fn with_type_term(mut self, event_type: &Term) -> NewEvent {
        (self.event_type, self.original_type) = Original::split(event_type);
        self
    }

    /// Returns the id as it will be stored.
    pub fn id_term(&self) -> Term {
        self.original_id.term(&self.id)
    }

    /// Returns the type as it will be stored.
    pub fn type_term(&self) -> Term {
        self.original_type.term(&self.event_type)
    }
}

/// A stored event. An id or a type that is not a string is given as Elixir prints it.
/// [`NewEvent::from`] keeps the exact terms.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Event {
    /// The name of the stream that contains the event.
    pub stream: String,
    /// The event's index in its stream, starting at 0.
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
    pub(super) original_id: Original,
    pub(super) original_type: Original,
}

/// Makes a copy for another stream or store, with the exact id, type and content types.
impl From<Event> for NewEvent {
    fn from(event: Event) -> NewEvent {
        NewEvent {
            id: event.id,
            event_type: event.event_type,
            data: event.data,
            metadata: event.metadata,
            original_id: event.original_id,
            original_type: event.original_type,
        }
    }
}
