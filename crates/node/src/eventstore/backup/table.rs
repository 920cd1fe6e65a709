//! Keeps one number for each record of a file, in eight bytes for each event.

use std::collections::BTreeMap;
use std::io::Read;

use bytes::Bytes;

use super::format::{Counts, FormatError, Key, Reader, Record};
use crate::term::Term;

/// A number for each event and each snapshot, such as its offset or its fingerprint.
#[derive(Debug, Default)]
pub(super) struct Table {
    /// The numbers of each stream's events, by version. No stream is empty.
    pub(super) streams: BTreeMap<Term, Vec<u64>>,
    pub(super) snapshots: BTreeMap<Key, u64>,
    /// The numbers of each stream's events that have no place in its history, oldest first. A later
    /// record has taken their place, or they come after a gap.
    pub(super) superseded: BTreeMap<Term, Vec<u64>>,
}

impl Table {
    /// Returns the numbers of the events of `stream`.
    pub(super) fn events(&self, stream: &Term) -> &[u64] {
        self.streams.get(stream).map_or(&[], Vec::as_slice)
    }

    /// Returns the numbers of the superseded events of `stream`.
    pub(super) fn superseded(&self, stream: &Term) -> &[u64] {
        self.superseded.get(stream).map_or(&[], Vec::as_slice)
    }

    /// Returns the number of the event at `key`.
    pub(super) fn event(&self, key: &Key) -> Option<u64> {
        let version = usize::try_from(key.version).ok()?;
        self.events(&key.stream).get(version).copied()
    }

    /// Sets or replaces the number of a record.
    pub(super) fn insert(&mut self, key: &Key, number: u64) {
        if key.source.is_some() {
            self.snapshots.insert(detached_key(key), number);
            return;
        }
        let superseded = match self.streams.get_mut(&key.stream) {
            Some(events) if key.version < events.len() as u64 => {
                std::mem::replace(&mut events[key.version as usize], number)
            }
            Some(events) if key.version == events.len() as u64 => return events.push(number),
            None if key.version == 0 => {
                self.streams.insert(detached(&key.stream), vec![number]);
                return;
            }
            _ => number,
        };
        let stream = detached(&key.stream);
        self.superseded.entry(stream).or_default().push(superseded);
    }

    /// Adds the next record of a file, and returns it, or `None` at the end of the file. `number`
    /// gets the record and its offset.
    pub(super) fn read_next(
        &mut self,
        reader: &mut Reader<impl Read>,
        number: impl Fn(&Record, u64) -> u64,
    ) -> Result<Option<Record>, FormatError> {
        let offset = reader.offset;
        let next = match reader.is_continuous {
            true => reader.next_appended()?,
            false => reader.next()?,
        };
        Ok(next.inspect(|record| self.insert(&record.key, number(record, offset))))
    }

    pub(super) fn counts(&self) -> Counts {
        Counts {
            streams: self.streams.len() as u64,
            events: self
                .streams
                .values()
                .map(|events| events.len() as u64)
                .sum(),
            snapshots: self.snapshots.len() as u64,
        }
    }
}

/// Copies the names in a key, as [`detached`] does.
pub(super) fn detached_key(key: &Key) -> Key {
    Key {
        source: key.source.as_ref().map(detached),
        stream: detached(&key.stream),
        version: key.version,
    }
}

/// Copies a name, because a decoded binary keeps the whole message or record in memory.
pub(super) fn detached(name: &Term) -> Term {
    match name {
        Term::Binary(bytes) => Term::Binary(Bytes::copy_from_slice(bytes)),
        name => name.clone(),
    }
}
