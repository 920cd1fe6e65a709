//! Reads the fingerprints of those records of a store that matter for some files.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use foldhash::HashMap;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};

use super::saved::SavedFile;
use crate::eventstore::backup::conflicts::{family, fingerprint, is_conflict};
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::{Key, created};
use crate::eventstore::backup::requests::{PAGE, Records};
use crate::eventstore::backup::table::Table;
use crate::term::Term;

/// The fingerprint for a version that a stream lacks before its last one: a *gap*. It equals no
/// saved event, so no plan extends that stream.
const MISSING: u64 = 0;

/// What a store has of the families of some files. A family that has all saved events in their
/// places is read only as far as the files reach.
#[derive(Default)]
pub(super) struct Stored {
    pub(super) fingerprints: Table,
    /// The revision of each snapshot.
    pub(super) revisions: BTreeMap<Key, u64>,
    /// The times of the events in whose places a file has other ones, by their fingerprints.
    pub(super) times: HashMap<u64, i64>,
    /// The families that have a conflict stream.
    pub(super) conflicted: BTreeSet<Vec<u8>>,
    /// The streams that have a gap.
    pub(super) with_gap: Vec<Term>,
}

impl Stored {
    pub(super) async fn read(
        store: &impl Records,
        files: &[SavedFile],
        progress: impl Fn(u64, Option<u64>),
    ) -> Result<Stored, BackupError> {
        let tables = || files.iter().map(|file| &file.fingerprints);
        let streams = tables().flat_map(|table| table.streams.keys());
        let snapshots = tables().flat_map(|table| table.snapshots.keys());
        let names = streams.chain(snapshots.map(|key| &key.stream));
        let families = BTreeSet::from_iter(names.map(family));
        let mut listing = store.list().await?;
        let is_needed = |stream: &Term| families.contains(family(stream));
        listing.streams.retain(|(stream, _)| is_needed(stream));
        listing.snapshots.retain(|(key, _)| is_needed(&key.stream));
        let mut stored = Stored::default();
        let conflicts = listing.streams.iter().filter(|(name, _)| is_conflict(name));
        stored.conflicted = conflicts.map(|(name, _)| family(name).to_vec()).collect();
        let mut reading = Reading {
            store,
            files,
            stored,
            gaps: BTreeMap::new(),
            done: 0,
            progress,
        };

        // Read only as far as the files reach, because a store can be much larger than its export.
        let longest = |stream| {
            let lengths = tables().map(|table| table.events(stream).len());
            lengths.max().unwrap_or(0) as u64
        };
        let streams = listing.streams.iter();
        let saved = streams.map(|(stream, length)| (stream, 0..longest(stream).min(*length)));
        reading
            .read(Vec::from_iter(saved), &listing.snapshots)
            .await?;

        // Read the whole of each family that may have saved events in other places.
        let table = &reading.stored.fingerprints;
        let saved = tables().flat_map(|table| &table.streams);
        let unlike = saved.filter(|(stream, events)| !table.events(stream).starts_with(events));
        let superseded = tables().flat_map(|table| &table.superseded);
        let unlike = BTreeSet::from_iter(unlike.chain(superseded).map(|(name, _)| family(name)));
        let streams = listing.streams.iter();
        let rest = streams.filter(|(stream, _)| unlike.contains(family(stream)));
        let rest = rest.map(|(name, length)| {
            // The length counts the events, so a stream with a gap has versions beyond it.
            let end = match reading.gaps.contains_key(name) {
                true => longest(name).max(*length),
                false => *length,
            };
            (name, table.events(name).len() as u64..end)
        });
        reading.read(Vec::from_iter(rest), &[]).await?;

        confirm_gaps(store, &reading.gaps).await?;
        reading.stored.with_gap = reading.gaps.into_keys().collect();
        reading.stored.revisions = listing.snapshots.into_iter().collect();
        Ok(reading.stored)
    }
}

/// Checks that each gap is still there. Events are also missing if the store was reset while it was
/// read, and `--keep-both` would then send their histories to conflict streams.
async fn confirm_gaps(store: &impl Records, gaps: &BTreeMap<Term, u64>) -> Result<(), BackupError> {
    if gaps.is_empty() {
        return Ok(());
    }
    let lengths = BTreeMap::from_iter(store.list().await?.streams);
    for (stream, version) in gaps {
        let key = Key::event(stream, *version);
        let is_gap = lengths.get(stream).is_some_and(|length| length > version)
            && store.fetch(std::slice::from_ref(&key)).await? == [None];
        if !is_gap {
            return Err(BackupError::Reset(key.to_string()));
        }
    }
    Ok(())
}

struct Reading<'a, S, P> {
    store: &'a S,
    files: &'a [SavedFile],
    stored: Stored,
    /// The first version that each stream lacks although the listing has counted it.
    gaps: BTreeMap<Term, u64>,
    /// The number of records that were read.
    done: u64,
    progress: P,
}

impl<S: Records, P: Fn(u64, Option<u64>)> Reading<'_, S, P> {
    async fn read(
        &mut self,
        streams: Vec<(&Term, Range<u64>)>,
        snapshots: &[(Key, u64)],
    ) -> Result<(), BackupError> {
        let lengths = streams
            .iter()
            .map(|(_, versions)| versions.end - versions.start);
        let total = self.done + lengths.sum::<u64>() + snapshots.len() as u64;
        let mut keys = streams
            .into_iter()
            .flat_map(events)
            .chain(snapshots.iter().map(key));
        let pages = std::iter::from_fn(|| {
            Some(Vec::from_iter(keys.by_ref().take(PAGE))).filter(|page| !page.is_empty())
        });
        // Ask for the next page at once, so that the leader reads it while this one is decoded.
        let store = self.store;
        let mut pages = stream::iter(pages)
            .map(|page| fingerprints(store, page))
            .buffered(2);
        while let Some(page) = pages.try_next().await? {
            self.done += page.len() as u64;
            for (key, found) in page {
                match found {
                    Some((hash, time)) => self.add(&key, hash, time),
                    // Skip a snapshot that has disappeared, because applications delete snapshots.
                    None if key.source.is_some() => {}
                    None => {
                        self.stored.fingerprints.insert(&key, MISSING);
                        self.gaps.entry(key.stream).or_insert(key.version);
                    }
                }
            }
            (self.progress)(self.done, Some(total));
        }
        Ok(())
    }

    fn add(&mut self, key: &Key, hash: u64, time: Option<i64>) {
        self.stored.fingerprints.insert(key, hash);
        let mut saved = self.files.iter().map(|file| file.fingerprints.event(key));
        if saved.any(|saved| saved.is_some_and(|saved| saved != hash)) {
            self.stored.times.extend(time.map(|time| (hash, time)));
        }
    }
}

/// The fingerprint and the creation time of a record, or `None` if the store does not have it.
type Found = Option<(u64, Option<i64>)>;

/// Reads the records at `keys`, in as many requests as their size needs.
async fn fingerprints(
    store: &impl Records,
    keys: Vec<Key>,
) -> Result<Vec<(Key, Found)>, BackupError> {
    let mut found = Vec::new();
    while let left @ [_, ..] = &keys[found.len()..] {
        let values = left.iter().zip(store.fetch(left).await?);
        found
            .extend(values.map(|(key, value)| {
                value.map(|value| (fingerprint(key, &value), created(&value)))
            }));
    }
    Ok(Vec::from_iter(keys.into_iter().zip(found)))
}

fn events((stream, versions): (&Term, Range<u64>)) -> impl Iterator<Item = Key> {
    versions.map(|version| Key::event(stream, version))
}

fn key((key, _): &(Key, u64)) -> Key {
    key.clone()
}
