//! What a subscription delivers, and how far it has come.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::event::Event;

/// The events that a subscription delivers.
///
/// ```
/// use beamlink::eventstore::Selection;
///
/// let everything = Selection::all();
/// let one_order = Selection::stream("order-7");
/// let payments = Selection::all().of_type("paid").of_type("refunded");
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Selection {
    pub(super) stream: Option<String>,
    types: Vec<String>,
}

impl Selection {
    /// Selects the events of all streams, including streams that are created later.
    pub fn all() -> Selection {
        Selection {
            stream: None,
            types: Vec::new(),
        }
    }

    /// Selects the events of one stream.
    pub fn stream(name: &str) -> Selection {
        Selection {
            stream: Some(name.to_owned()),
            types: Vec::new(),
        }
    }

    /// Selects only events of this type. Further calls add types. The store has no index, so the other events are read, too.
    pub fn of_type(mut self, event_type: &str) -> Selection {
        self.types.push(event_type.to_owned());
        self
    }

    pub(super) fn accepts(&self, event: &Event) -> bool {
        self.types.is_empty() || self.types.contains(&event.event_type)
    }
}

/// The version that comes next in each stream. ExESDB has no order across streams, so a position grows with their number.
///
/// ```
/// use beamlink::eventstore::Position;
///
/// let position = Position::start().with("order-7", 3);
/// assert_eq!((position.next("order-7"), position.next("order-8")), (3, 0));
/// assert_eq!(serde_json::to_string(&position).unwrap(), r#"{"order-7":3}"#);
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Position(pub(super) BTreeMap<String, u64>);

impl Position {
    /// Returns the position before the first event of every stream.
    pub fn start() -> Position {
        Position::default()
    }

    /// Lets `stream` continue with the event of this version.
    #[must_use]
    pub fn with(mut self, stream: &str, next: u64) -> Position {
        self.0.insert(stream.to_owned(), next);
        self
    }

    /// Returns the version with which `stream` continues.
    pub fn next(&self, stream: &str) -> u64 {
        self.0.get(stream).copied().unwrap_or(0)
    }
}
