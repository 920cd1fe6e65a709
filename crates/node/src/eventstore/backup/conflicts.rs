//! Names conflict streams, and finds events in them by their fingerprints. It does no I/O.
//!
//! A *conflict stream*, `STREAM.conflict-N`, has events that do not fit into `STREAM`. A *family*
//! is a stream with all its conflict streams. A store has an event if its family has it.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hasher as _};

use bytes::Bytes;
use foldhash::HashMap;

use super::format::{Key, Record, integer};
use super::table::Table;
use crate::term::{Atom, Term};

const SUFFIX: &[u8] = b".conflict-";
/// Commanded's adapter names snapshots `snapshots-ID`. The name of their stream ends with `ID`.
const COMMANDED: &[u8] = b"snapshots-";
/// The fields of an event that say where it is stored.
const PLACE: [&str; 2] = ["event_stream_id", "event_number"];

/// Returns a hash of the record at `key`, which is valid only in this process. It leaves out the
/// fields that change when an event moves to a conflict stream.
pub(super) fn fingerprint(key: &Key, value: &Term) -> u64 {
    let mut hasher = DefaultHasher::new();
    match value {
        Term::Map(fields) if key.source.is_none() => fields
            .iter()
            .filter(|(name, _)| !name.as_atom().is_some_and(|name| PLACE.contains(&name)))
            .flat_map(<[&Term; 2]>::from)
            .for_each(|term| term.hash_without_creators(&mut hasher)),
        value => value.hash_without_creators(&mut hasher),
    }
    hasher.finish()
}

/// Returns `record` for the place `key`. An event that moves gets its new stream and number.
pub(super) fn moved(record: Record, key: Key) -> Record {
    let (is_moved_event, mut value) = (key.source.is_none() && key != record.key, record.value);
    if is_moved_event && let Term::Map(fields) = &mut value {
        let place = [key.stream.clone(), integer(key.version)];
        for (name, new) in PLACE.into_iter().zip(place) {
            if fields.get_atom(name).is_some() {
                fields.insert(Term::atom(name), new);
            }
        }
    }
    Record { key, value }
}

/// Returns the name of the family of `stream`. An atom and a binary with the same characters are of
/// one family, because the name of a conflict stream is always a binary.
pub(super) fn family(stream: &Term) -> &[u8] {
    let Some(name) = stream.as_binary() else {
        return stream.as_atom().unwrap_or_default().as_bytes();
    };
    let mut name = &name[..];
    // Strip several suffixes, because 0.3.0 also gave a conflict stream its own conflict streams.
    while let Some(stem) = without_suffix(name) {
        name = stem;
    }
    name
}

fn without_suffix(name: &[u8]) -> Option<&[u8]> {
    let digits = name.iter().rev().take_while(|byte| byte.is_ascii_digit());
    let (stem, number) = name.split_at(name.len() - digits.count());
    let is_number = number.first().is_some_and(|digit| *digit != b'0');
    stem.strip_suffix(SUFFIX).filter(|_| is_number)
}

pub(super) fn is_conflict(stream: &Term) -> bool {
    let name = stream.as_binary();
    name.is_some_and(|name| without_suffix(name).is_some())
}

/// Returns `FAMILY.conflict-1`, `FAMILY.conflict-2`, and so on without end.
pub(super) fn conflict_names(family: &[u8]) -> impl Iterator<Item = Term> {
    let name = move |number: u64| [family, SUFFIX, number.to_string().as_bytes()].concat();
    (1..).map(move |number| Term::Binary(name(number).into()))
}

/// Returns the fingerprints of `stream` and of each conflict stream of its family.
pub(super) fn family_events<'a>(table: &'a Table, stream: &Term) -> Vec<&'a [u64]> {
    let name = family(stream);
    let prefix = [name, SUFFIX].concat();
    let later = table.streams.range(Term::Binary(prefix.clone().into())..);
    let has_prefix = |bytes: &Bytes| bytes.starts_with(&prefix);
    let conflicts = later.take_while(|(other, _)| other.as_binary().is_some_and(has_prefix));
    let conflicts = conflicts.filter(|(other, _)| family(other) == name);
    let atom = str::from_utf8(name)
        .ok()
        .and_then(|name| Atom::new(name).ok());
    let names = [Term::Binary(name.to_vec().into())].into_iter();
    let own = names.chain(atom.map(Term::Atom));
    let own = own.map(|name| table.events(&name));
    Vec::from_iter(own.chain(conflicts.map(|(_, events)| events.as_slice())))
}

/// A set of families. It keeps their names reversed, so that it can find them by their ends.
pub(super) struct Families(BTreeSet<Vec<u8>>);

impl Families {
    pub(super) fn of<'a>(streams: impl IntoIterator<Item = &'a Term>) -> Families {
        Families(streams.into_iter().map(family).map(reversed).collect())
    }

    /// Returns whether `snapshot` belongs to one of these families.
    pub(super) fn own(&self, snapshot: &Key) -> bool {
        let name = family(&snapshot.stream);
        let has_end = |end: Vec<u8>| {
            let next = self.0.range::<Vec<u8>, _>(&end..).next();
            next.is_some_and(|name| name.starts_with(&end))
        };
        let id = name.strip_prefix(COMMANDED);
        self.0.contains(&reversed(name)) || id.map(reversed).is_some_and(has_end)
    }
}

fn reversed(name: &[u8]) -> Vec<u8> {
    name.iter().rev().copied().collect()
}

/// Returns the versions at which `history` has another event than `other`, or `other` has none.
pub(super) fn differences(history: &[u64], other: &[u64]) -> impl Iterator<Item = usize> + Clone {
    (0..history.len()).filter(|version| other.get(*version) != Some(&history[*version]))
}

/// Returns the number of events with which both histories begin.
pub(super) fn shared(one: &[u64], other: &[u64]) -> usize {
    differences(one, other).next().unwrap_or(one.len())
}

/// Counts some events in streams. Its memory grows only with the events that it looks for.
pub(super) struct Tally(HashMap<u64, i64>);

impl Tally {
    pub(super) fn of(events: impl IntoIterator<Item = u64>) -> Tally {
        Tally(events.into_iter().map(|event| (event, 0)).collect())
    }

    /// Adds `weight` to the count of an event for each time that `streams` have it.
    pub(super) fn add<'a>(
        mut self,
        weight: i64,
        streams: impl IntoIterator<Item = &'a [u64]>,
    ) -> Tally {
        if !self.0.is_empty() {
            for event in streams.into_iter().flatten() {
                self.0.entry(*event).and_modify(|count| *count += weight);
            }
        }
        self
    }

    pub(super) fn get(&self, event: u64) -> i64 {
        self.0.get(&event).copied().unwrap_or(0)
    }
}

/// Returns the versions of the events of `history` that `family` lacks, in ascending order. `own`
/// is the stream of `family` that has the name of the history.
///
/// If the history has an event twice, the family must have it twice, too. One append can store two
/// events that are equal, even in their times.
pub(super) fn lacking<'a>(
    history: &[u64],
    own: &[u64],
    family: impl IntoIterator<Item = &'a [u64]>,
) -> Vec<usize> {
    let mut versions = Vec::from_iter(differences(history, own));
    let tally = Tally::of(versions.iter().map(|version| history[*version]));
    let Tally(mut deficits) = tally.add(1, [history]).add(-1, family);
    versions.retain(|version| {
        let deficit = deficits.entry(history[*version]).or_default();
        *deficit -= 1;
        *deficit >= 0
    });
    versions
}

/// Returns the index of each of `events` that `family` lacks, and that is the first of its kind.
pub(super) fn absent<'a>(
    events: &[u64],
    family: impl IntoIterator<Item = &'a [u64]>,
) -> Vec<usize> {
    let Tally(mut counts) = Tally::of(events.iter().copied()).add(1, family);
    let indexes = (0..events.len()).filter(|index| counts.insert(events[*index], 1) == Some(0));
    indexes.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_numbered_suffix_makes_a_conflict_stream() {
        for (name, expected) in [
            ("a.conflict-1", "a"),
            ("a.conflict-120.conflict-3", "a"),
            (".conflict-1", ""),
            ("a.conflict-", "a.conflict-"),
            ("a.conflict-01", "a.conflict-01"),
            ("a.conflict-1b", "a.conflict-1b"),
            ("17", "17"),
        ] {
            let stream = Term::from(name);
            assert_eq!(family(&stream), expected.as_bytes());
            assert_eq!(is_conflict(&stream), name != expected);
        }
        assert!(!is_conflict(&Term::atom("a.conflict-1")));
    }

    /// Returns a fun that has captured `value`, as the node `creator` encodes it.
    fn fun(creator: &str, value: &Term) -> Term {
        let name = [&[119, creator.len() as u8], creator.as_bytes()].concat();
        let pid = [&[88], &name[..], &[0; 11], &[creator.len() as u8]].concat();
        let value = value.to_external().unwrap();
        let fields = [&[119, 1, b'm', 97, 0, 97, 0], &pid[..], &value[1..]].concat();
        let size = u32::to_be_bytes(29 + fields.len() as u32);
        let bytes = [&[131, 112], &size[..], &[0; 24], &[1], &fields].concat();
        crate::term::decode(bytes.into()).unwrap()
    }

    #[test]
    fn an_event_with_a_fun_is_the_same_from_each_node() {
        let event = |creator, captured| {
            let nested = Term::list([fun(creator, &Term::Int(captured))]);
            let fields = [(Term::atom("metadata"), fun(creator, &nested))];
            let value = Term::Map(fields.into_iter().collect());
            fingerprint(&Key::event(&Term::from("a"), 0), &value)
        };
        assert_eq!(event("a@node0", 1), event("a@node10", 1));
        assert_ne!(event("a@node0", 1), event("a@node0", 2));
    }

    #[test]
    fn an_event_that_a_history_has_twice_is_lacking_until_it_is_there_twice() {
        assert_eq!(lacking(&[1, 1, 2], &[1, 3], [&[1, 3][..], &[2]]), [1]);
        assert!(lacking(&[1, 1, 2], &[1, 3], [&[1, 3][..], &[1, 2]]).is_empty());
        assert_eq!(absent(&[4, 1, 4, 5], [&[1][..]]), [0, 3]);
    }
}
