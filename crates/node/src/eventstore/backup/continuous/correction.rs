//! Reads the events that have taken the places of saved ones.
//!
//! A restore replaces several events of a stream at once. A file that got only some of them would
//! have a history that the store never had, so they are all read before the first one is written.
//! Only a restore in several pieces replaces more than that, and the file then follows page by page.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;

use super::leader::{Failure, Leader};
use crate::eventstore::append::{MOST_BYTES, MOST_EVENTS};
use crate::eventstore::backup::conflicts::{family, fingerprint, is_conflict};
use crate::eventstore::backup::format::{Key, Record};
use crate::eventstore::backup::requests::{Listing, PAGE};
use crate::eventstore::backup::table::Table;
use crate::eventstore::error::StoreError;
use crate::term::Term;

/// The fingerprint and the encoded record of each new event, by its version.
pub(super) type Correction = BTreeMap<u64, (u64, Bytes)>;

/// Returns what the store has at the first `keys` of saved events. An event that is too large to
/// read counts as absent: the saved one was not too large, so the store has another in its place.
pub(super) fn fetch_saved(
    leader: &mut impl Leader,
    keys: &[Key],
) -> Result<Vec<Option<Term>>, Failure> {
    match leader.fetch(keys) {
        Err(StoreError::TooLarge(_)) => Ok(vec![None]),
        values => values.map_err(Failure::Store),
    }
}

/// Returns the new event `found`, and its neighbours as far as they differ from `saved`, the
/// fingerprints of their stream. Returns `None` if they exceed the size of one append.
pub(super) fn read(
    leader: &mut impl Leader,
    saved: &[u64],
    found: &Record,
) -> Result<Option<Correction>, Failure> {
    let (
        Key {
            stream, version, ..
        },
        lost,
    ) = (&found.key, || Failure::Lost(found.key.clone()));
    let new = |record: &Record| {
        let body = record.encode().map_err(|_| lost())?;
        Ok((fingerprint(&record.key, &record.value), body))
    };
    let (mut correction, mut bytes) = (Correction::from([(*version, new(found)?)]), 0);
    let earlier: &mut dyn Iterator<Item = u64> = &mut (0..*version).rev();
    for versions in [earlier, &mut (version + 1..saved.len() as u64)] {
        // Begin with one event and double the page, because usually only one was overwritten.
        let (mut page, mut size) = (Vec::new(), 1);
        'direction: loop {
            let next = versions.take(size - page.len());
            page.extend(next.map(|version| Key::event(stream, version)));
            if page.is_empty() {
                break;
            }
            let values = fetch_saved(leader, &page)?;
            for (key, value) in page.drain(..values.len()).zip(values) {
                let value = value.ok_or_else(|| Failure::Lost(key.clone()))?;
                let version = key.version;
                let (hash, body) = new(&Record { key, value })?;
                if saved.get(version as usize) == Some(&hash) {
                    break 'direction;
                }
                bytes += body.len();
                correction.insert(version, (hash, body));
                if correction.len() > MOST_EVENTS || bytes > MOST_BYTES {
                    return Ok(None);
                }
            }
            size = PAGE.min(2 * size);
        }
    }
    Ok(Some(correction))
}

/// Returns the conflict streams of `stream`, with their lengths.
pub(super) fn conflict_streams<'a>(
    listing: &'a Listing,
    stream: &'a Term,
) -> impl Iterator<Item = &'a (Term, u64)> {
    let streams = listing.streams.iter();
    streams.filter(move |(name, _)| is_conflict(name) && family(name) == family(stream))
}

/// Returns whether a restore has moved the event that `table` has at `key` to a conflict stream.
pub(super) fn is_moved(
    leader: &mut impl Leader,
    listing: &Listing,
    table: &Table,
    key: &Key,
) -> Result<bool, Failure> {
    let Some(hash) = table.event(key).filter(|_| !is_conflict(&key.stream)) else {
        return Ok(false);
    };
    for (stream, length) in conflict_streams(listing, &key.stream) {
        if table.events(stream).contains(&hash) {
            return Ok(true);
        }
        let mut next = table.events(stream).len() as u64;
        while next < *length {
            let page = page(stream, next..*length);
            for (key, value) in page.iter().zip(fetch_saved(leader, &page)?) {
                if value.is_some_and(|value| fingerprint(key, &value) == hash) {
                    return Ok(true);
                }
                next += 1;
            }
        }
    }
    Ok(false)
}

/// Returns the keys of as many of the first `versions` as one request reads.
pub(super) fn page(stream: &Term, versions: Range<u64>) -> Vec<Key> {
    let versions = versions.take(PAGE);
    Vec::from_iter(versions.map(|version| Key::event(stream, version)))
}
