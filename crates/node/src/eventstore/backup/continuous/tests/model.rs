//! Models the sides of a store, and a disk with little room.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use super::super::files::Disk;
use super::super::leader::{Leader, Logged, Pushed, Revision};
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::{Key, Record};
use crate::eventstore::backup::gaps::{Gap, Gaps};
use crate::eventstore::backup::requests::Listing;
use crate::eventstore::error::StoreError;
use crate::eventstore::records::{as_map, map, utf8};
use crate::term::Term;

/// A group of nodes that replicate the same data. Each event and snapshot is its unique id.
#[derive(Debug, Clone, Default)]
pub(super) struct Side {
    server: i64,
    streams: BTreeMap<Term, Vec<i64>>,
    /// The events that come after a gap.
    after_gaps: BTreeMap<Key, i64>,
    /// The id and the revision of each snapshot.
    snapshots: BTreeMap<Key, (i64, u64)>,
    /// The event that each Raft entry has written.
    log: Vec<Option<Key>>,
}

impl Side {
    /// Returns whether this side has each record of `earlier` in its place.
    pub(super) fn continues(&self, earlier: &Side) -> bool {
        let has_events = |(name, ids): (&Term, &Vec<i64>)| {
            self.streams
                .get(name)
                .is_some_and(|own| own.starts_with(ids))
        };
        let has_snapshot = |(key, snapshot)| self.snapshots.get(key) == Some(snapshot);
        let has_event = |(key, id)| self.after_gaps.get(key) == Some(id);
        earlier.streams.iter().all(has_events)
            && earlier.after_gaps.iter().all(has_event)
            && earlier.snapshots.iter().all(has_snapshot)
    }
}

#[derive(Debug, Default)]
pub(super) struct Cluster {
    /// The side whose leader answers.
    pub(super) side: Side,
    /// The last id or server that was given out.
    last: i64,
    confirmed: i64,
    pushed: Pushed,
    pub(super) has_log: bool,
    pub(super) has_pushes: bool,
    pub(super) is_listening: bool,
    pub(super) listing_duration: Duration,
    /// The id of an event that exceeds the memory limit.
    pub(super) too_large: Option<i64>,
    /// After so many further requests, the store is erased, or else that request fails.
    pub(super) fault: Option<(u32, bool)>,
    /// The time on the nodes, in microseconds, and the time at which each id was given out.
    pub(super) epoch: i64,
    created: BTreeMap<i64, i64>,
    /// The event behind which each one was appended, and the one that each has overwritten.
    predecessors: BTreeMap<i64, i64>,
    originals: BTreeMap<i64, i64>,
    /// The last event of its stream at the time of each snapshot.
    described: BTreeMap<i64, Option<i64>>,
    /// The most events that one command replaces.
    pub(super) most_swaps: usize,
    pub(super) compactions: u32,
    pub(super) is_listing_too_large: bool,
    pub(super) listings: u32,
    pub(super) reads: u32,
}

impl Cluster {
    pub(super) fn new() -> Cluster {
        Cluster {
            has_log: true,
            most_swaps: 1000,
            ..Cluster::default()
        }
    }

    fn next(&mut self) -> i64 {
        self.last += 1;
        self.created.insert(self.last, self.epoch + self.last);
        self.last
    }

    pub(super) fn push(&mut self, stream: Term, id: i64) {
        let events = self.side.streams.entry(stream.clone()).or_default();
        events.push(id);
        let version = events.len() as u64 - 1;
        self.side.log.push(Some(Key::event(&stream, version)));
        if self.has_pushes && self.is_listening {
            self.pushed.insert(stream, version);
        }
    }

    pub(super) fn append(&mut self, stream: &str, count: usize) {
        for _ in 0..count {
            let id = self.next();
            let last = self
                .side
                .streams
                .get(&stream.into())
                .and_then(|ids| ids.last());
            self.predecessors.extend(last.map(|last| (id, *last)));
            // ExESDB takes the number of events for the version, also in a stream with a gap.
            self.put_id(&Key::event(&stream.into(), self.length(&stream.into())), id);
        }
    }

    /// Writes an event that leaves a gap of `width` versions.
    pub(super) fn leave_gap(&mut self, stream: &str, width: u64) {
        let (id, version) = (self.next(), self.length(&stream.into()) + width);
        self.put_id(&Key::event(&stream.into(), version), id);
    }

    pub(super) fn gaps(&self) -> Gaps {
        let mut gaps = Gaps::new();
        for key in self.side.after_gaps.keys() {
            let (missing, later) = (self.history(&key.stream).len() as u64, Vec::new());
            let gap = gaps.entry(key.stream.clone());
            gap.or_insert(Gap { missing, later })
                .later
                .push(key.version);
        }
        gaps
    }

    /// Returns the ids of a stream, up to its gap if it has one.
    pub(super) fn history(&self, stream: &Term) -> &[i64] {
        self.side.streams.get(stream).map_or(&[], Vec::as_slice)
    }

    pub(super) fn overwrite(&mut self, stream: &str, version: usize) {
        let id = self.next();
        let key = Key::event(&stream.into(), version as u64);
        let original = self.original(self.id(&key).unwrap());
        self.originals.insert(id, original);
        self.put_id(&key, id);
    }

    fn original(&self, id: i64) -> i64 {
        self.originals.get(&id).copied().unwrap_or(id)
    }

    /// Returns whether the event `next` was appended behind `before`, apart from overwrites.
    pub(super) fn follows(&self, next: i64, before: i64) -> bool {
        let predecessor = self.predecessors.get(&self.original(next));
        predecessor.is_some_and(|id| self.original(*id) == self.original(before))
    }

    /// Stores or replaces the snapshot of the last event of `stream`, and returns its id.
    pub(super) fn snapshot(&mut self, stream: &str) -> i64 {
        self.snapshot_as(stream, stream)
    }

    /// Does the same, but under another name.
    pub(super) fn snapshot_as(&mut self, stream: &str, name: &str) -> i64 {
        let history = self.history(&stream.into());
        let (last, version) = (history.last().copied(), history.len().saturating_sub(1));
        let key = Key {
            source: Some("sum".into()),
            ..Key::event(&name.into(), version as u64)
        };
        let id = self.next();
        self.described.insert(id, last);
        self.put_id(&key, id);
        id
    }

    /// Returns the snapshots that describe an event which `stream_of` their name does not have at
    /// their version, apart from overwrites.
    pub(super) fn wrong_snapshots(&self, stream_of: impl Fn(&str) -> Term) -> Vec<i64> {
        let is_wrong = |(key, (id, _)): &(&Key, &(i64, u64))| {
            let history = self.history(&stream_of(utf8(&key.stream).unwrap()));
            let stored = history.get(key.version as usize).copied();
            let [stored, described] =
                [stored, self.described[id]].map(|id| id.map(|id| self.original(id)));
            described.is_some() && stored != described
        };
        let wrong = self.side.snapshots.iter().filter(is_wrong);
        wrong.map(|(_, (id, _))| *id).collect()
    }

    /// Creates or replaces a record, and checks that an event names its place.
    pub(super) fn put(&mut self, Record { key, value }: &Record) {
        self.put_id(key, id_of(value));
        assert_eq!(self.value(key).as_ref(), Some(value));
    }

    fn put_id(&mut self, key: &Key, id: i64) {
        if key.source.is_some() {
            let revision = self.revision(key) + 1;
            self.side.snapshots.insert(key.clone(), (id, revision));
            self.side.log.push(None);
        } else if key.version == self.history(&key.stream).len() as u64 {
            self.push(key.stream.clone(), id);
        } else if key.version > self.history(&key.stream).len() as u64 {
            self.side.streams.entry(key.stream.clone()).or_default();
            self.side.after_gaps.insert(key.clone(), id);
            self.side.log.push(Some(key.clone()));
        } else {
            self.side.streams.get_mut(&key.stream).unwrap()[key.version as usize] = id;
            self.side.log.push(Some(key.clone()));
        }
    }

    pub(super) fn delete(&mut self, snapshot: &Key) {
        self.side.snapshots.remove(snapshot);
        self.side.log.push(None);
    }

    /// Lets another member lead the side.
    pub(super) fn elect(&mut self) {
        self.side.server = self.next();
    }

    /// Replaces the side by an empty one, and returns it.
    pub(super) fn erase(&mut self) -> Side {
        let side = std::mem::take(&mut self.side);
        self.elect();
        side
    }

    pub(super) fn ids(&self) -> BTreeSet<i64> {
        self.all_ids().into_iter().collect()
    }

    /// Returns the id of each event, as often as the store has it.
    pub(super) fn all_ids(&self) -> Vec<i64> {
        let ids = self.side.streams.values().flatten();
        ids.chain(self.side.after_gaps.values()).copied().collect()
    }

    /// Returns `STREAM:IDS` for each stream, `STREAM+VERSION:ID` for each event after a gap, and
    /// `STREAM@VERSION:ID` for each snapshot.
    pub(super) fn shown(&self) -> String {
        let name = |stream| utf8(stream).unwrap();
        let streams = self.side.streams.iter().map(|(stream, ids)| {
            let ids = Vec::from_iter(ids.iter().map(i64::to_string));
            format!("{}:{}", name(stream), ids.join(","))
        });
        let snapshots = self.side.snapshots.iter();
        let snapshots =
            snapshots.map(|(key, (id, _))| format!("{}@{}:{id}", name(&key.stream), key.version));
        let later = self.side.after_gaps.iter();
        let later = later.map(|(key, id)| format!("{}+{}:{id}", name(&key.stream), key.version));
        Vec::from_iter(streams.chain(later).chain(snapshots)).join(" ")
    }

    pub(super) fn length(&self, stream: &Term) -> u64 {
        let later = self.side.after_gaps.keys();
        (self.history(stream).len() + later.filter(|key| key.stream == *stream).count()) as u64
    }

    /// Returns a number that changes when the record is replaced, and 0 if there is none.
    pub(super) fn revision(&self, key: &Key) -> u64 {
        match key.source {
            Some(_) => self
                .side
                .snapshots
                .get(key)
                .map_or(0, |(_, revision)| *revision),
            None => self.id(key).unwrap_or(0) as u64,
        }
    }

    pub(super) fn value(&self, key: &Key) -> Option<Term> {
        let id = self.id(key)?;
        Some(match key.source {
            Some(_) => map([("id", id.into())]),
            None => map([
                ("id", id.into()),
                ("created_epoch", self.created[&id].into()),
                ("event_stream_id", key.stream.clone()),
                ("event_number", (key.version as i64).into()),
            ]),
        })
    }

    pub(super) fn listing(&self) -> Listing {
        let (streams, snapshots) = (self.side.streams.iter(), self.side.snapshots.iter());
        Listing {
            streams: streams
                .map(|(name, _)| (name.clone(), self.length(name)))
                .collect(),
            snapshots: snapshots
                .map(|(key, (_, revision))| (key.clone(), *revision))
                .collect(),
            duration: self.listing_duration,
            epoch: self.epoch,
        }
    }

    /// Fails as a request to the confirmed server would.
    fn request(&mut self) -> Result<(), StoreError> {
        match self.fault.take() {
            Some((0, true)) => drop(self.erase()),
            Some((0, false)) => return Err(StoreError::NoLeader),
            Some((left, erases)) => self.fault = Some((left - 1, erases)),
            None => {}
        }
        (self.confirmed == self.side.server)
            .then_some(())
            .ok_or(StoreError::NoLeader)
    }

    fn id(&self, key: &Key) -> Option<i64> {
        match key.source {
            Some(_) => self.side.snapshots.get(key).map(|(id, _)| *id),
            None => {
                let id = self.history(&key.stream).get(key.version as usize);
                id.or(self.side.after_gaps.get(key)).copied()
            }
        }
    }
}

pub(super) fn id_of(value: &Term) -> i64 {
    as_map(value)
        .unwrap()
        .get_atom("id")
        .unwrap()
        .as_int()
        .unwrap()
}

impl Leader for Cluster {
    fn confirm(&mut self) -> Result<Revision, StoreError> {
        self.confirmed = self.side.server;
        self.request()?;
        Ok(Revision {
            server: Some(self.side.server.into()),
            applied: Some(self.side.log.len() as i64),
        })
    }

    fn list(&mut self) -> Result<Listing, StoreError> {
        self.request()?;
        self.listings += 1;
        if self.is_listing_too_large {
            return Err(StoreError::TooLarge("too large".to_owned()));
        }
        Ok(self.listing())
    }

    fn fetch(&mut self, keys: &[Key]) -> Result<Vec<Option<Term>>, StoreError> {
        self.request()?;
        self.reads += 1;
        let fits = |key: &&Key| self.too_large.is_none() || self.id(key) != self.too_large;
        let value = |key: &Key| self.value(key);
        match Vec::from_iter(keys.iter().take_while(fits).map(value)) {
            values if values.is_empty() => Err(StoreError::TooLarge("too large".to_owned())),
            values => Ok(values),
        }
    }

    fn gap(&mut self, stream: &Term) -> Result<Option<Gap>, StoreError> {
        self.request()?;
        Ok(self.gaps().remove(stream))
    }

    fn logged(&mut self, indexes: RangeInclusive<i64>) -> Logged {
        if self.request().is_err() || !self.has_log {
            return Logged::default();
        }
        let entries = &self.side.log[*indexes.start() as usize - 1..*indexes.end() as usize];
        let events = Vec::from_iter(entries.iter().flatten().cloned());
        let is_whole = events.len() == entries.len();
        Logged { events, is_whole }
    }

    fn pushed(&mut self, listens: bool) -> Pushed {
        self.is_listening = listens;
        std::mem::take(&mut self.pushed)
    }
}

/// A disk on which the files of one directory may take only so many bytes. It does not sync.
#[derive(Clone)]
pub(super) struct LimitedDisk {
    path: PathBuf,
    size: Rc<Cell<u64>>,
    /// The age of each file that a backup continues.
    pub(super) age: Rc<Cell<Option<Duration>>>,
}

impl LimitedDisk {
    pub(super) fn new(path: &Path) -> LimitedDisk {
        LimitedDisk {
            path: path.to_owned(),
            size: Rc::new(Cell::new(u64::MAX)),
            age: Rc::new(Cell::new(Some(Duration::ZERO))),
        }
    }

    pub(super) fn used(&self) -> u64 {
        let entries = fs::read_dir(&self.path).into_iter().flatten();
        let files = entries.map(|entry| entry.unwrap().metadata().unwrap());
        files
            .filter(|file| file.is_file())
            .map(|file| file.len())
            .sum()
    }

    pub(super) fn leave_room(&self, bytes: u64) {
        self.size.set(self.used() + bytes);
    }
}

impl Disk for LimitedDisk {
    fn lock(&self) -> Result<(), BackupError> {
        Ok(())
    }

    fn age(&self, _: &File) -> Option<Duration> {
        self.age.get()
    }

    fn write(&self, file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
        let room = self.size.get().saturating_sub(self.used());
        let room = room.saturating_add(file.metadata()?.len().saturating_sub(offset));
        file.write_all_at(&bytes[..room.min(bytes.len() as u64) as usize], offset)?;
        match room < bytes.len() as u64 {
            true => Err(io::ErrorKind::StorageFull.into()),
            false => Ok(()),
        }
    }
}
