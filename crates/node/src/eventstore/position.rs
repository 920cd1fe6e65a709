//! What a subscription delivers, and how far it has come.

use std::collections::BTreeMap;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::event::Event;

/// Begins each key of a serialized position that is not the name of a stream.
const RESERVED: &str = "$beamlink:";
/// Begins the key for the digest of the event before the position, in version 1 of the format.
const LAST: &str = "$beamlink:1:last:";
/// Begins the key for a stream whose own name begins with [`RESERVED`].
const NEXT: &str = "$beamlink:1:next:";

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

    /// Selects only events of this type. Call it again to add more types. The store has no index by
    /// type, so the client still reads the other events and discards them.
    pub fn of_type(mut self, event_type: &str) -> Selection {
        self.types.push(event_type.to_owned());
        self
    }

    pub(super) fn accepts(&self, event: &Event) -> bool {
        self.types.is_empty() || self.types.contains(&event.event_type)
    }
}

/// The progress of a subscription: the next version to deliver from each stream.
///
/// ExESDB does not order events across streams, so a position grows with the number of streams.
///
/// A position from a subscription or from [`Store::end`](super::Store::end) also has a digest of
/// the id of the last event in each stream, by which a subscription notices a store that was reset.
/// `==` compares only the versions. In every serde format a position is a map from strings to
/// integers; `docs/EVENTSTORE.md` describes it.
///
/// ```
/// use beamlink::eventstore::Position;
///
/// let position = Position::start().with("order-7", 3);
/// assert_eq!((position.next("order-7"), position.next("order-8")), (3, 0));
/// assert_eq!(serde_json::to_string(&position).unwrap(), r#"{"order-7":3}"#);
/// ```
#[derive(Debug, Clone, Default)]
pub struct Position {
    next: BTreeMap<String, u64>,
    /// The digest of the event before `next`, if it is known.
    last: BTreeMap<String, u64>,
}

impl Position {
    /// Returns the position before the first event of every stream.
    pub fn start() -> Position {
        Position::default()
    }

    /// Sets the next version to deliver from `stream`. A subscription then does not check the id of
    /// the preceding event.
    #[must_use]
    pub fn with(mut self, stream: &str, next: u64) -> Position {
        self.set(stream, next, None);
        self
    }

    /// Returns the next version to deliver from `stream`, or 0 if the position has no entry for it.
    pub fn next(&self, stream: &str) -> u64 {
        self.next.get(stream).copied().unwrap_or(0)
    }

    /// Lets `stream` continue with the version `next`, after the event whose id is `last`.
    pub(super) fn set(&mut self, stream: &str, next: u64, last: Option<&str>) {
        self.next.insert(stream.to_owned(), next);
        match last {
            Some(id) => self.last.insert(stream.to_owned(), digest(id)),
            None => self.last.remove(stream),
        };
    }

    /// Moves past `event`, and returns what undoes that.
    pub(super) fn advance(&mut self, event: &Event) -> Step {
        let stream = event.stream.clone();
        let (next, last) = (self.next(&stream), self.last.get(&stream).copied());
        self.set(&stream, event.version + 1, Some(&event.id));
        Step { stream, next, last }
    }

    /// Moves the stream of `step` back to where it was before that event.
    #[doc(hidden)]
    pub fn undo(&mut self, step: &Step) {
        self.set(&step.stream, step.next, None);
        self.last
            .extend(step.last.map(|last| (step.stream.clone(), last)));
    }

    pub(super) fn streams(&self) -> impl Iterator<Item = &String> {
        self.next.keys()
    }

    /// Returns whether the event before the position is known.
    pub(super) fn knows_last(&self, stream: &str) -> bool {
        self.next(stream) > 0 && self.last.contains_key(stream)
    }

    /// Returns whether the event before the position in `stream` had this id.
    pub(super) fn follows(&self, stream: &str, id: &str) -> bool {
        self.last.get(stream) == Some(&digest(id))
    }
}

/// Where a stream was before one of its events.
#[derive(Debug, Clone)]
pub struct Step {
    stream: String,
    next: u64,
    last: Option<u64>,
}

/// Returns the low 48 bits of FNV-1a. Formats whose numbers are floats keep that many.
fn digest(id: &str) -> u64 {
    let step = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
    id.bytes().fold(0xcbf2_9ce4_8422_2325, step) & 0xffff_ffff_ffff
}

impl PartialEq for Position {
    fn eq(&self, other: &Position) -> bool {
        self.next == other.next
    }
}

impl Eq for Position {}

// Serialize the digests as further entries of the same map of integers. With any other type, a
// format that is not self-describing could not load a position that an earlier release saved.
impl Serialize for Position {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let next = self.next.iter().map(|(stream, next)| {
            let prefix = if stream.starts_with(RESERVED) {
                NEXT
            } else {
                ""
            };
            (format!("{prefix}{stream}"), next)
        });
        let last = self.last.iter();
        let last = last.map(|(stream, digest)| (format!("{LAST}{stream}"), digest));
        serializer.collect_map(next.chain(last))
    }
}

impl<'de> Deserialize<'de> for Position {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Position, D::Error> {
        let mut position = Position::start();
        for (key, number) in BTreeMap::<String, u64>::deserialize(deserializer)? {
            if let Some(stream) = key.strip_prefix(LAST) {
                position.last.insert(stream.to_owned(), number);
            } else if let Some(stream) = key.strip_prefix(NEXT) {
                position.next.insert(stream.to_owned(), number);
            } else if key.starts_with(RESERVED) {
                return Err(D::Error::custom(format_args!(
                    "the position has the unknown key {key:?}: it was saved by a newer beamlink"
                )));
            } else {
                position.next.insert(key, number);
            }
        }
        Ok(position)
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;
    use crate::term::{from_term, to_term};

    #[test]
    fn the_format_stays() {
        let mut position: Position = serde_json::from_str(r#"{"order-7":3}"#).unwrap();
        assert_eq!(position.next("order-7"), 3);
        assert!(!position.knows_last("order-7"));
        // FNV-1a of "a" is 0xaf63_dc4c_8601_ec8c.
        position.set("order-7", 3, Some("a"));
        let json = r#"{"order-7":3,"$beamlink:1:last:order-7":242221223898252}"#;
        assert_eq!(serde_json::to_string(&position).unwrap(), json);
        assert_eq!(position, Position::start().with("order-7", 3));
        assert!(!position.with("order-7", 3).knows_last("order-7"));
        let newer = serde_json::from_str::<Position>(r#"{"$beamlink:2:x":1}"#).unwrap_err();
        assert!(newer.to_string().contains("newer beamlink"), "{newer}");
    }

    #[test]
    fn every_position_is_a_map_of_integers_and_comes_back() {
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..500 {
            let mut position = Position::start();
            for _ in 0..random.random_range(0..6) {
                let mut part = || ["", "a", RESERVED, LAST, NEXT][random.random_range(0..5)];
                let (stream, id) = ([part(), part()].concat(), part());
                let last = random.random_bool(0.5).then_some(id);
                position.set(&stream, random.random_range(0..9), last);
            }
            let json = serde_json::to_string(&position).unwrap();
            let flat: BTreeMap<String, u64> = serde_json::from_str(&json).unwrap();
            assert_eq!(flat.len(), position.next.len() + position.last.len());
            let term = to_term(&position).unwrap();
            let loaded: [Position; 2] = [
                serde_json::from_str(&json).unwrap(),
                from_term(&term).unwrap(),
            ];
            for loaded in loaded {
                assert_eq!(
                    (&loaded.next, &loaded.last),
                    (&position.next, &position.last)
                );
            }
        }
    }
}
