//! Reads the fingerprints of those records of a store that matter for some files.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use foldhash::HashMap;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};

use super::saved::SavedFile;
use crate::eventstore::backup::conflicts::{family, fingerprint};
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::{Key, created};
use crate::eventstore::backup::gaps::Gaps;
use crate::eventstore::backup::requests::{PAGE, Records};
use crate::eventstore::backup::table::Table;
use crate::term::Term;

/// What a store has of the families of some files. A family that has all saved events in their
/// places is read only as far as the files reach, and a stream with a gap only up to that gap.
#[derive(Default)]
pub(super) struct Stored {
    pub(super) fingerprints: Table,
    /// The creation times of some events, by their fingerprints. An event is among them if a file
    /// has another one at its version, because only then can its time decide between two histories.
    pub(super) times: HashMap<u64, i64>,
    /// The name and the number of events of every stream, also of other families.
    pub(super) streams: Vec<(Term, u64)>,
    /// The revision of every snapshot.
    pub(super) revisions: BTreeMap<Key, u64>,
    /// Every stream that has a gap.
    pub(super) gaps: Gaps,
}

impl Stored {
    pub(super) async fn read(
        store: &impl Records,
        files: &[SavedFile],
        progress: impl Fn(u64, Option<u64>),
    ) -> Result<Stored, BackupError> {
        let tables = || files.iter().map(|file| &file.fingerprints);
        let (listing, gaps) = (store.list().await?, store.gaps(None).await?);
        let end = |name, length| gaps.get(name).map_or(length, |gap| gap.missing);
        let streams = listing.streams.iter();
        let streams = Vec::from_iter(streams.map(|(name, length)| (name, end(name, *length))));
        let mut reading = Reading {
            store,
            files,
            stored: Stored::default(),
            done: 0,
            progress,
        };

        // Read only as far as the files reach, because a store can be much larger than its export.
        let longest = |stream| {
            let lengths = tables().map(|table| table.events(stream).len());
            lengths.max().unwrap_or(0) as u64
        };
        let saved = streams.iter().copied();
        let saved = saved.map(|(name, end)| (name, 0..longest(name).min(end)));
        let snapshots = listing.snapshots.iter().map(|(key, _)| key);
        let is_saved = |key: &&Key| tables().any(|table| table.snapshots.contains_key(key));
        let snapshots = Vec::from_iter(snapshots.filter(is_saved).cloned());
        reading.read(Vec::from_iter(saved), snapshots).await?;

        // Read the whole of each family that may have saved events in other places.
        let table = &reading.stored.fingerprints;
        let saved = tables().flat_map(|table| &table.streams);
        let unlike = saved.filter(|(stream, events)| !table.events(stream).starts_with(events));
        let superseded = tables().flat_map(|table| &table.superseded);
        let unlike = BTreeSet::from_iter(unlike.chain(superseded).map(|(name, _)| family(name)));
        let rest = streams.iter().copied();
        let rest = rest.filter(|(name, _)| unlike.contains(family(name)));
        let rest = rest.map(|(name, end)| (name, table.events(name).len() as u64..end));
        reading.read(Vec::from_iter(rest), Vec::new()).await?;

        Ok(Stored {
            streams: listing.streams,
            revisions: listing.snapshots.into_iter().collect(),
            gaps,
            ..reading.stored
        })
    }

    /// Counts the events that were not read, because no file reaches them.
    pub(super) fn count_unread(&self) -> u64 {
        let all: u64 = self.streams.iter().map(|(_, length)| length).sum();
        all.saturating_sub(self.fingerprints.counts().events)
    }
}

struct Reading<'a, S, P> {
    store: &'a S,
    files: &'a [SavedFile],
    stored: Stored,
    /// The number of records that were read.
    done: u64,
    progress: P,
}

impl<S: Records, P: Fn(u64, Option<u64>)> Reading<'_, S, P> {
    async fn read(
        &mut self,
        streams: Vec<(&Term, Range<u64>)>,
        snapshots: Vec<Key>,
    ) -> Result<(), BackupError> {
        let lengths = streams
            .iter()
            .map(|(_, versions)| versions.end - versions.start);
        let total = self.done + lengths.sum::<u64>() + snapshots.len() as u64;
        let mut keys = streams.into_iter().flat_map(events).chain(snapshots);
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
                    None => return Err(BackupError::Reset(key.to_string())),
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
