//! Copies to one file the records that it lacks.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::time::Instant;

use bytes::Bytes;

use super::comparison::last_differences;
use super::correction::{self, fetch_saved};
use super::files::{Disk, GrowingFile};
use super::leader::{Failure, Leader};
use super::rereads::{LATER, Moment, Rereads};
use crate::eventstore::backup::conflicts::{family, fingerprint, is_conflict};
use crate::eventstore::backup::format::{Key, Record, created};
use crate::eventstore::backup::gaps;
use crate::eventstore::backup::requests::{Listing, PAGE};
use crate::eventstore::backup::table::{Table, detached, detached_key};
use crate::eventstore::error::StoreError;
use crate::log;
use crate::term::Term;

/// The most requests for one file in one round.
const PAGES: usize = 4;

/// The length that a stream should reach in the file.
#[derive(Debug, Default, Clone, Copy)]
struct Wanted {
    listed: u64,
    /// A hint may be wrong, because its write has failed, or was made on another side of the store.
    hinted: u64,
}

impl Wanted {
    fn length(self) -> u64 {
        self.listed.max(self.hinted)
    }
}

fn last_events(table: &Table) -> impl Iterator<Item = Key> {
    let streams = table.streams.iter();
    streams.map(|(stream, events)| Key::event(stream, events.len() as u64 - 1))
}

/// A file of the backup, with what it has and what it lacks.
pub(super) struct Copier {
    pub(super) file: GrowingFile,
    /// The fingerprint of each event, and of each snapshot that the store still has.
    pub(super) table: Table,
    /// The revision that each of these snapshots had when it was read.
    revisions: BTreeMap<Key, u64>,
    streams: BTreeMap<Term, Wanted>,
    /// The streams whose last saved event was read in this round.
    checked: BTreeSet<Term>,
    /// Whether an event was replaced or carried over in this round.
    pub(super) has_superseded: bool,
    /// For each stream with a gap, the versions after it that were read, or are in `after_gaps`.
    gaps: BTreeMap<Term, BTreeSet<u64>>,
    /// The events to read that come after a gap.
    after_gaps: BTreeSet<Key>,
    /// The events that the conflict streams of each stream have got in this round.
    set_aside: BTreeMap<Term, BTreeSet<u64>>,
    /// The overwritten events of an older file that this one is to keep, encoded, by their places.
    carried: BTreeMap<Key, Vec<(u64, Bytes)>>,
    /// The snapshots to read, with their revisions.
    snapshots: BTreeMap<Key, u64>,
    rereads: Rereads,
    /// The next event to compare with the store, among those that an earlier run has saved.
    unchecked: Option<Key>,
    /// Why the file cannot get a record of the last listing.
    pub(super) obstacle: Option<String>,
    /// The time of the last listing, by our clock and in the leader's microseconds since 1970.
    pub(super) listed: Option<(Instant, i64)>,
    /// Whether the file has had all records of a listing.
    pub(super) is_complete: bool,
}

impl Copier {
    /// Continues `file`, which has the records of `table`.
    pub(super) fn new(file: GrowingFile, table: Table) -> Copier {
        Copier {
            unchecked: table
                .streams
                .keys()
                .next()
                .map(|first| Key::event(first, 0)),
            file,
            table,
            revisions: BTreeMap::new(),
            streams: BTreeMap::new(),
            checked: BTreeSet::new(),
            has_superseded: false,
            gaps: BTreeMap::new(),
            after_gaps: BTreeSet::new(),
            set_aside: BTreeMap::new(),
            carried: BTreeMap::new(),
            snapshots: BTreeMap::new(),
            rereads: Rereads::default(),
            obstacle: None,
            listed: None,
            is_complete: false,
        }
    }

    /// Returns whether overwritten events of an older file are waiting to be written.
    pub(super) fn is_carrying(&self) -> bool {
        !self.carried.is_empty()
    }

    /// Returns whether records are waiting to be copied.
    pub(super) fn is_behind(&self) -> bool {
        !self.streams.is_empty() || !self.after_gaps.is_empty() || !self.snapshots.is_empty()
    }

    /// Returns whether the file has all records of the last listing.
    pub(super) fn is_current(&self) -> bool {
        !self.is_behind() && self.obstacle.is_none()
    }

    /// Fails if a stream is shorter in the store than in the file.
    pub(super) fn check_lengths(&self, listing: &Listing) -> Result<(), Failure> {
        // One pass is enough, because both are sorted.
        let mut listed = listing.streams.iter();
        let mut lost = last_events(&self.table).filter(|last| {
            let found = listed.find(|(stream, _)| *stream >= last.stream);
            !found.is_some_and(|(stream, length)| *stream == last.stream && *length > last.version)
        });
        lost.next().map(Failure::Lost).map_or(Ok(()), Err)
    }

    /// Fails unless the store has the file's last event of each stream, in its place or where a
    /// restore has moved it. A store that was erased can have grown past its old lengths.
    pub(super) fn check_last_events(
        &mut self,
        leader: &mut impl Leader,
        listing: &Listing,
    ) -> Result<(), Failure> {
        let (mut keys, mut page) = (last_events(&self.table), Vec::new());
        loop {
            page.extend(keys.by_ref().take(PAGE - page.len()));
            if page.is_empty() {
                return Ok(());
            }
            let values = fetch_saved(leader, &page)?;
            for (key, value) in page.drain(..values.len()).zip(values) {
                if value.map(|value| fingerprint(&key, &value)) == self.table.event(&key) {
                    continue;
                }
                if !correction::is_moved(leader, listing, &self.table, &key)? {
                    return Err(Failure::Lost(key));
                }
                self.rereads.add_suspect(key);
            }
        }
    }

    /// Notes the records of a listing that the file lacks.
    pub(super) fn note_listing(&mut self, listing: &Listing, now: Moment) {
        (self.listed, self.obstacle) = (Some((now.time, listing.epoch)), None);
        // Forget the lengths of the last listing, which may have been those of another side.
        self.streams.retain(|stream, wanted| {
            wanted.listed = 0;
            wanted.hinted > self.table.events(stream).len() as u64
        });
        for (stream, length) in &listing.streams {
            if *length > self.table.events(stream).len() as u64 {
                self.streams.entry(detached(stream)).or_default().listed = *length;
            }
        }
        // Forget the snapshots that were deleted or replaced, so that their successors are read.
        let listed = |key: &Key| {
            let found = listing
                .snapshots
                .binary_search_by(|(other, _)| other.cmp(key));
            found.ok().map(|at| listing.snapshots[at].1)
        };
        self.table.snapshots.retain(|key, _| listed(key).is_some());
        self.revisions
            .retain(|key, saved| listed(key) == Some(*saved));
        let snapshots = listing.snapshots.iter();
        let lacking = snapshots.filter(|(key, _)| !self.revisions.contains_key(key));
        self.snapshots = lacking.cloned().collect();
    }

    /// Notes that the store may have the event at `key`, and those before it.
    pub(super) fn note_hint(&mut self, key: &Key) {
        if self.table.event(key).is_none() {
            let wanted = self.streams.entry(key.stream.clone()).or_default();
            wanted.hinted = wanted.hinted.max(key.version.saturating_add(1));
        }
    }

    /// Notes a write in the Raft log, which may have overwritten an event of the file.
    pub(super) fn note_write(&mut self, key: &Key) {
        match self.table.event(key) {
            Some(_) => self.rereads.add_suspect(key.clone()),
            None if self.is_after_gap(key) => drop(self.after_gaps.insert(key.clone())),
            None => self.note_hint(key),
        }
    }

    /// Returns whether an event after a gap is known to be at `key`.
    fn is_after_gap(&self, key: &Key) -> bool {
        let versions = self.gaps.get(&key.stream);
        versions.is_some_and(|versions| versions.contains(&key.version))
    }

    /// Reads the first event of each stream again, because a booting node can overwrite it at any
    /// age. Call this after a change of the leader or a stall, when a part of the log was skipped.
    pub(super) fn reread_first_events(&mut self) {
        for stream in self.table.streams.keys() {
            self.rereads.add_suspect(Key::event(stream, 0));
        }
        // Forget the events after gaps, too, so that the next listing has them read again.
        self.gaps.values_mut().for_each(BTreeSet::clear);
    }

    /// Reads again the last event of each stream that differs from an `older` file. A restore may
    /// have replaced it without extending its stream.
    pub(super) fn reread_differences(&mut self, older: &Table) {
        let differences = last_differences(&self.table, older).into_iter();
        differences.for_each(|key| self.rereads.add_suspect(key));
    }

    /// Reads the next page of a continued file's events again, if no other reread is due.
    /// Any saved event may have been overwritten while the backup was down.
    fn reread_unchecked(&mut self) {
        let is_idle = self.rereads.due().next().is_none();
        let Some(next) = self.unchecked.take_if(|_| is_idle) else {
            return;
        };
        let streams = self.table.streams.range(&next.stream..);
        let mut keys = streams.flat_map(|(stream, events)| {
            let first = if *stream == next.stream {
                next.version
            } else {
                0
            };
            (first..events.len() as u64).map(|version| Key::event(stream, version))
        });
        for key in keys.by_ref().take(PAGE) {
            self.rereads.add_suspect(key);
        }
        self.unchecked = keys.next();
    }

    /// Takes over an overwritten event of an older file, and has its place read again. The last
    /// record for a place wins, so `record` is written only together with the present event.
    pub(super) fn carry(&mut self, record: &Record) {
        let (key, hash) = (&record.key, fingerprint(&record.key, &record.value));
        let has_place = self.table.event(key).is_some() || self.is_after_gap(key);
        if has_place && let Ok(body) = record.encode() {
            let key = detached_key(key);
            self.note_write(&key);
            self.carried.entry(key).or_default().push((hash, body));
        }
    }

    /// Copies the records of one round, and reads the events again whose time has come.
    pub(super) fn advance(
        &mut self,
        leader: &mut impl Leader,
        disk: &impl Disk,
        now: Moment,
    ) -> Result<(), Failure> {
        self.checked.clear();
        self.has_superseded = false;
        self.reread_unchecked();
        self.rereads.advance(now, PAGES * PAGE);
        for _ in 0..PAGES {
            self.copy_page(leader, disk, now)?;
        }
        // Read the old place of each event that a restore may have moved. A listing does not show
        // that the restore has put another event there.
        for (stream, set_aside) in take(&mut self.set_aside) {
            let events = (0..).zip(self.table.events(&stream));
            let moved = events.filter(|(_, hash)| set_aside.contains(hash));
            moved.for_each(|(version, _)| self.rereads.add_suspect(Key::event(&stream, version)));
        }
        self.is_complete |= self.is_current();
        Ok(())
    }

    /// Reads the recent events again now. Without this, an event that was overwritten a moment ago
    /// would look lost when a newer file takes this one's place.
    pub(super) fn finish(
        &mut self,
        leader: &mut impl Leader,
        disk: &impl Disk,
        now: Moment,
    ) -> Result<(), Failure> {
        loop {
            self.rereads.hasten(now);
            if self.rereads.due().next().is_none() {
                return Ok(());
            }
            self.copy_page(leader, disk, now)?;
        }
    }

    /// Sends one request, unless there is nothing to read, and writes its records.
    fn copy_page(
        &mut self,
        leader: &mut impl Leader,
        disk: &impl Disk,
        now: Moment,
    ) -> Result<(), Failure> {
        let events = self.streams.iter().flat_map(|(stream, wanted)| {
            // Begin with the last saved event. If a restore has replaced it, the next ones belong
            // to another history.
            let saved = self.table.events(stream).len() as u64;
            let first = saved.saturating_sub((!self.checked.contains(stream)).into());
            let versions = first..wanted.length();
            versions.map(|version| Key::event(stream, version))
        });
        // The snapshots come after the events, so that none is ahead of its stream in the file.
        let events = events.chain(self.after_gaps.iter().cloned());
        let lacking = events.chain(self.snapshots.keys().cloned());
        let mut keys = Vec::from_iter(lacking.take(PAGE));
        keys.extend(self.rereads.due().take(PAGE - keys.len()));
        if keys.is_empty() {
            return Ok(());
        }
        let values = match leader.fetch(&keys) {
            Err(StoreError::TooLarge(reason)) => {
                // Go on with the other streams, because this record would block them for ever.
                self.rereads.remove(&keys[0]);
                self.carried.remove(&keys[0]);
                if self.after_gaps.remove(&keys[0]) {
                    self.gaps.remove(&keys[0].stream);
                }
                self.skip(&keys[0], reason);
                return Ok(());
            }
            values => values.map_err(Failure::Store)?,
        };
        let mut records = keys.into_iter().zip(values);
        let saved = records.try_for_each(|(key, value)| self.save(leader, disk, key, value, now));
        self.file.flush(disk).map_err(Failure::Disk)?;
        saved
    }

    /// Adds what the store has at `key` to the file, unless the file has it.
    fn save(
        &mut self,
        leader: &mut impl Leader,
        disk: &impl Disk,
        key: Key,
        value: Option<Term>,
        now: Moment,
    ) -> Result<(), Failure> {
        let length = self.table.events(&key.stream).len() as u64;
        let is_after_gap = self.after_gaps.remove(&key) && key.version > length;
        // Drop the overwritten events of an older file if their place is the stream's next version.
        // Written there, they would become part of this file's history.
        if key.version == length {
            self.carried.remove(&key);
        }
        match (key.source.is_some(), self.table.event(&key), value) {
            (true, _, value) => self.save_snapshot(key, value),
            (false, Some(_), None) => return Err(Failure::Lost(key)),
            (false, Some(_), Some(value)) => {
                self.save_again(leader, disk, &Record { key, value })?;
            }
            (false, None, value) if is_after_gap => self.save_after_gap(key, value),
            (false, None, Some(value)) => self.save_new(&Record { key, value }, now),
            (false, None, None) => self.note_absence(leader, &key)?,
        }
        Ok(())
    }

    /// Stops copying a stream at an event that the store lacks, and looks for later events.
    fn note_absence(&mut self, leader: &mut impl Leader, key: &Key) -> Result<(), Failure> {
        let Some(&wanted) = self.streams.get(&key.stream) else {
            return Ok(());
        };
        // Ask for a gap only if the listing or a hint promises more events. If a hint has named
        // only this one, its write has usually failed.
        let may_have_gap = key.version < wanted.listed || key.version + 1 < wanted.hinted;
        let gap = may_have_gap.then(|| leader.gap(&key.stream));
        let gap = gap.transpose().map_err(Failure::Store)?.flatten();
        self.streams.remove(&key.stream);
        let Some(gap) = gap else {
            if key.version < wanted.listed {
                self.skip(key, format!("the store lists {key}, but does not have it"));
            }
            return Ok(());
        };
        let known = self.gaps.entry(detached(&key.stream)).or_insert_with(|| {
            log!(warn, "{}", gaps::warning(&key.stream, &gap));
            BTreeSet::new()
        });
        // Read each version once, but those from `count` on every time. ExESDB appends at version
        // `count`, so it may have overwritten them.
        let count = gap.missing + gap.later.len() as u64;
        let versions = gap.later.into_iter();
        let unread = versions.filter(|version| known.insert(*version) || *version >= count);
        self.after_gaps
            .extend(unread.map(|version| Key::event(&key.stream, version)));
        Ok(())
    }

    /// Adds an event that comes after a gap, and those that were carried over for its place. They
    /// all count as superseded.
    fn save_after_gap(&mut self, key: Key, value: Option<Term>) {
        for (hash, body) in self.carried.remove(&key).unwrap_or_default() {
            self.supersede(&key, hash, &body);
        }
        let Some(value) = value else {
            return;
        };
        let hash = fingerprint(&key, &value);
        if !self.table.superseded(&key.stream).contains(&hash) {
            self.append(&Record { key, value }, hash);
        }
    }

    /// Adds an encoded event that takes the place of a saved one, or has no place itself.
    fn supersede(&mut self, key: &Key, hash: u64, body: &[u8]) {
        self.file.add(body);
        self.table.insert(key, hash);
        self.has_superseded = true;
    }

    fn save_snapshot(&mut self, key: Key, value: Option<Term>) {
        // Skip a snapshot that has disappeared, because applications delete snapshots.
        let (Some(revision), Some(value)) = (self.snapshots.remove(&key), value) else {
            return;
        };
        let (hash, record) = (fingerprint(&key, &value), Record { key, value });
        if self.table.snapshots.get(&record.key) == Some(&hash) || self.append(&record, hash) {
            self.revisions.insert(detached_key(&record.key), revision);
        }
    }

    fn save_new(&mut self, record: &Record, now: Moment) {
        let Record { key, value } = record;
        let is_next = key.version == self.table.events(&key.stream).len() as u64;
        let hash = fingerprint(key, value);
        if !is_next || !self.append(record, hash) {
            return;
        }
        if self.is_recent(value, now) {
            self.rereads.add(key, now);
        }
        if is_conflict(&key.stream) {
            let stream = Term::Binary(family(&key.stream).to_vec().into());
            self.set_aside.entry(stream).or_default().insert(hash);
        }
        let wanted = self.streams.get(&key.stream);
        if wanted.is_some_and(|wanted| wanted.length() <= key.version + 1) {
            self.streams.remove(&key.stream);
        } else {
            self.checked.insert(key.stream.clone());
        }
    }

    /// Compares `record` with the saved event at its place, and appends it if they differ. The
    /// superseded event stays in the file.
    fn save_again(
        &mut self,
        leader: &mut impl Leader,
        disk: &impl Disk,
        record: &Record,
    ) -> Result<(), Failure> {
        let (key, hash) = (&record.key, fingerprint(&record.key, &record.value));
        if self.table.event(key) != Some(hash) {
            match correction::read(leader, self.table.events(&key.stream), record)? {
                Some(correction) => correction.into_iter().for_each(|(version, (hash, body))| {
                    self.supersede(&Key::event(&key.stream, version), hash, &body);
                }),
                None => self.follow_restore(leader, disk, key)?,
            }
            let path = self.file.path.display();
            log!(info, "{key} was overwritten; {path} keeps both events");
        }
        if key.version + 1 == self.table.events(&key.stream).len() as u64 {
            self.checked.insert(key.stream.clone());
        }
        // Write the present event again after the carried ones, because the last record wins.
        if let Some(carried) = self.carried.remove(key)
            && let Ok(body) = record.encode()
        {
            for (hash, body) in carried.into_iter().chain([(hash, body)]) {
                self.supersede(key, hash, &body);
            }
        }
        self.rereads.remove(key);
        Ok(())
    }

    /// Corrects a whole stream, in which very many events around `key` have changed. That is a
    /// loss, unless a restore has moved the saved events to a conflict stream.
    fn follow_restore(
        &mut self,
        leader: &mut impl Leader,
        disk: &impl Disk,
        key: &Key,
    ) -> Result<(), Failure> {
        let listing = leader.list().map_err(Failure::Store)?;
        if !correction::is_moved(leader, &listing, &self.table, key)? {
            return Err(Failure::Lost(key.clone()));
        }
        for (stream, length) in correction::conflict_streams(&listing, &key.stream) {
            self.note_hint(&Key::event(stream, length.saturating_sub(1)));
        }
        let (mut next, length) = (0, self.table.events(&key.stream).len() as u64);
        while next < length {
            let page = correction::page(&key.stream, next..length);
            let values = fetch_saved(leader, &page)?;
            next += values.len() as u64;
            for (key, value) in page.into_iter().zip(values) {
                let value = value.ok_or_else(|| Failure::Lost(key.clone()))?;
                let (hash, record) = (fingerprint(&key, &value), Record { key, value });
                if self.table.event(&record.key) != Some(hash) {
                    self.has_superseded |= self.append(&record, hash);
                }
            }
            // Note where to resume, in case the next request fails.
            if next < length {
                self.rereads.add_suspect(Key::event(&key.stream, next));
            }
            self.file.flush(disk).map_err(Failure::Disk)?;
        }
        Ok(())
    }

    /// Returns whether `event` was created at most [`LATER`] ago, by the leader's clock.
    fn is_recent(&self, event: &Term, now: Moment) -> bool {
        created(event)
            .zip(self.listed)
            .is_some_and(|(created, (time, epoch))| {
                let since_listing = now.time.saturating_duration_since(time).as_micros() as i128;
                i128::from(epoch) + since_listing - i128::from(created) <= LATER.as_micros() as i128
            })
    }

    /// Adds a record to the file and to the table. Returns `false` if it is too large.
    fn append(&mut self, record: &Record, hash: u64) -> bool {
        match record.encode() {
            Ok(body) => {
                self.file.add(&body);
                self.table.insert(&record.key, hash);
                true
            }
            Err(error) => {
                self.skip(&record.key, error.to_string());
                false
            }
        }
    }

    /// Gives up a snapshot, or a stream from `key` on, until the next listing.
    fn skip(&mut self, key: &Key, reason: String) {
        if key.source.is_some() {
            self.snapshots.remove(key);
        } else {
            self.streams.remove(&key.stream);
        }
        self.obstacle = Some(reason);
    }
}
