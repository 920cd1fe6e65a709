//! Compares the events of an older file with the current one, by their fingerprints. It does no
//! I/O.

use std::collections::BTreeSet;

use crate::eventstore::backup::conflicts::{absent, family_events, lacking};
use crate::eventstore::backup::format::Key;
use crate::eventstore::backup::table::Table;

/// What the current file has of an older one. It has an event that is in the same family, or that
/// it keeps as a superseded one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Comparison {
    /// Whether a stream is shorter in the current file, or has another event in place of the older
    /// file's last one. Both are signs of an erasure.
    pub(super) shows_loss: bool,
    /// The number of events that the current file lacks in such streams.
    pub(super) missing: u64,
    /// How many of those are not in the files that were counted before.
    pub(super) newly_missing: u64,
    /// The other events that the current file lacks. They were overwritten.
    pub(super) overwritten: BTreeSet<u64>,
    /// Whether the current file lacks a snapshot.
    pub(super) lacks_snapshots: bool,
}

impl Comparison {
    pub(super) fn of(older: &Table, current: &Table, counted: &[&Table]) -> Comparison {
        let mut comparison = Comparison::default();
        let present = |stream| {
            let family = family_events(current, stream).into_iter();
            family.chain([current.superseded(stream)])
        };
        for (stream, events) in &older.streams {
            let same = current.events(stream);
            let Some(last) = events.last().filter(|_| !same.starts_with(events)) else {
                continue;
            };
            let lacks = lacking(events, same, present(stream));
            let has_had_last = |own| own == last || current.superseded(stream).contains(last);
            if same.get(events.len() - 1).is_some_and(has_had_last) {
                let overwritten = lacks.into_iter().map(|version| events[version]);
                comparison.overwritten.extend(overwritten);
                continue;
            }
            comparison.shows_loss = true;
            comparison.missing += lacks.len() as u64;
            let known = present(stream).chain(counted.iter().map(|table| table.events(stream)));
            comparison.newly_missing += lacking(events, same, known).len() as u64;
        }
        for (stream, events) in &older.superseded {
            let known = present(stream).chain(family_events(older, stream));
            let overwritten = absent(events, known).into_iter().map(|index| events[index]);
            comparison.overwritten.extend(overwritten);
        }
        let mut snapshots = older.snapshots.keys();
        comparison.lacks_snapshots = snapshots.any(|key| !current.snapshots.contains_key(key));
        comparison
    }
}

/// Returns the superseded events of `table` that are in none of its streams.
pub(super) fn overwritten(table: &Table) -> impl Iterator<Item = u64> {
    table.superseded.iter().flat_map(|(stream, events)| {
        let indexes = absent(events, family_events(table, stream));
        indexes.into_iter().map(|index| events[index])
    })
}

/// Returns the last event of each stream in whose place `older` has another one.
pub(super) fn last_differences(current: &Table, older: &Table) -> Vec<Key> {
    let last = older.streams.iter().filter_map(|(stream, events)| {
        let mut pairs = events.iter().zip(current.events(stream));
        let version = pairs.rposition(|(old, new)| old != new)?;
        Some(Key::event(stream, version as u64))
    });
    last.collect()
}
