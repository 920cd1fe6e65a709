//! Follows one store in rounds, and decides when to begin a new file.
//!
//! The *current* file gets the new records. The *daily* file is a fresh copy that is still
//! unfinished, and then becomes the current one. The caller supplies the time, the store and the
//! disk, so tests can repeat each history.

use std::fs;
use std::time::{Duration, Instant};

use super::copier::Copier;
use super::files::{Disk, StoreDirectory};
use super::leader::{Failure, Leader, Logged, MOST_ENTRIES, Revision};
use super::older::{Lacking, OlderFiles};
use super::rereads::Moment;
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::Key;
use crate::eventstore::backup::table::Table;
use crate::eventstore::error::StoreError;
use crate::eventstore::fetch::Limit;
use crate::log;

const DAY: Duration = Duration::from_secs(24 * 3600);
/// The pause after a listing, as a multiple of its duration. A leader commits nothing while it
/// lists its streams.
const REST_FACTOR: u32 = 50;
/// That multiple while the Raft log shows all changes, so that a listing should find nothing new.
const LONG_REST_FACTOR: u32 = 1000;
/// The longest such pause. It keeps a very large store's backup from counting as old.
const LONGEST_REST: Duration = Duration::from_secs(30);

/// The time between two rounds from which the backup counts as stalled.
const STALL: Duration = Duration::from_secs(10);

/// The backup of one store.
pub(super) struct Follower<D> {
    disk: D,
    directory: StoreDirectory,
    /// The limit for reading a file to continue. It is `None` once that was tried.
    reopening: Option<Limit>,
    current: Option<Copier>,
    daily: Option<Copier>,
    /// When to begin the next daily file.
    daily_at: Instant,
    older: OlderFiles,
    /// The revision in the last round, and how often that has changed.
    revision: Option<Revision>,
    changes: u64,
    /// The time of that round.
    looked_at: Instant,
    /// The round of the last listing. It is `None` for a new file or a new ra server, which forces
    /// a listing, and a comparison of each stream's last event.
    listed: Option<Moment>,
    /// How long the last two listings took.
    listing_durations: [Duration; 2],
    /// The error of a listing that was too large, and when to try again.
    refusal: Option<(StoreError, Instant)>,
    /// Whether the last round has compared the store with a complete file.
    is_compared: bool,
    /// Whether the Raft log has shown all changes since the last listing.
    knows_all: bool,
    /// The time of the last round in which `knows_all` was true.
    known_at: Instant,
    /// The time up to which all records of the store are on the disk.
    pub(super) saved_at: Option<Instant>,
}

impl<D: Disk> Follower<D> {
    pub(super) fn new(disk: D, directory: StoreDirectory, limit: Limit, now: Instant) -> Self {
        Follower {
            disk,
            directory,
            reopening: Some(limit),
            current: None,
            daily: None,
            daily_at: now + DAY,
            older: OlderFiles::new(limit),
            revision: None,
            changes: 0,
            looked_at: now,
            listed: None,
            listing_durations: [Duration::MAX; 2],
            refusal: None,
            is_compared: false,
            knows_all: false,
            known_at: now,
            saved_at: None,
        }
    }

    /// Returns the saved events that the store lacks. A count of 0 is known only after a round has
    /// compared the store with a complete file.
    pub(super) fn lacking(&self) -> Lacking {
        let is_known = |count: &u64| *count > 0 || self.is_compared;
        let lacking = &self.older.lacking;
        Lacking {
            missing: lacking.missing.filter(is_known),
            overwritten: lacking.overwritten.filter(is_known),
            files: lacking.files.clone(),
        }
    }

    /// Returns why a record of the store cannot be saved.
    pub(super) fn obstacle(&self) -> Option<&str> {
        self.current.as_ref()?.obstacle.as_deref()
    }

    /// Copies what is new in the store. Returns whether more is waiting, so that the next round
    /// should begin at once.
    pub(super) fn round(
        &mut self,
        leader: &mut impl Leader,
        now: Instant,
    ) -> Result<bool, BackupError> {
        let copied = self.write_again().and_then(|()| self.copy(leader, now));
        let is_complete = self
            .current
            .as_ref()
            .is_some_and(|current| current.is_complete);
        self.is_compared = copied.is_ok() && is_complete;
        match copied {
            Ok(()) => Ok(self.current.as_ref().is_some_and(Copier::is_behind)),
            Err(Failure::Store(error)) => Err(error.into()),
            Err(Failure::Disk(error)) => {
                self.drop_daily(&error);
                Err(error)
            }
            Err(Failure::Lost(key)) => {
                if let Some(current) = self.current.take() {
                    let path = current.file.path.display();
                    log!(
                        warn,
                        "the store has lost {key}: keeping {path}, and beginning a new file"
                    );
                    self.older.add(current, true);
                }
                if let Some(daily) = self.daily.take() {
                    self.older.add(daily, false);
                }
                Ok(true)
            }
        }
    }

    /// Writes what an earlier round could not write, and gives up the files that were moved away.
    fn write_again(&mut self) -> Result<(), Failure> {
        let Some(current) = &mut self.current else {
            return Ok(());
        };
        let flushed = current.file.flush(&self.disk);
        if current.file.is_in_place().map_err(Failure::Disk)? {
            return flushed.map_err(Failure::Disk);
        }
        let path = current.file.path.display();
        log!(warn, "{path} was moved away or cut: beginning a new file");
        (self.current, self.daily, self.saved_at) = (None, None, None);
        Ok(())
    }

    fn copy(&mut self, leader: &mut impl Leader, time: Instant) -> Result<(), Failure> {
        let now = self.look(leader, time)?;
        self.begin_files(time).map_err(Failure::Disk)?;
        if self.is_listing_due(now) {
            self.list(leader, now)?;
        }
        if self.knows_all {
            self.known_at = time;
        }
        let Some(current) = &mut self.current else {
            return Ok(());
        };
        let was_complete = current.is_complete;
        let advanced = current.advance(leader, &self.disk, now);
        self.older.is_outdated |= current.has_superseded;
        advanced?;
        if current.is_current() {
            self.saved_at = Some(self.known_at);
        }
        if current.is_complete && !was_complete {
            log_completion(current);
        }
        match self.advance_daily(leader, now) {
            Err(Failure::Disk(error)) => self.drop_daily(&error),
            result => result?,
        }
        Ok(())
    }

    /// Confirms the leader, and notes what its log and its pushes say of new events.
    fn look(&mut self, leader: &mut impl Leader, time: Instant) -> Result<Moment, Failure> {
        let revision = leader.confirm().map_err(Failure::Store)?;
        let last = self.revision.replace(revision.clone());
        let last = last.filter(|last| last.server == revision.server);
        if last.is_none() {
            self.listed = None;
        }
        let applied = last.and_then(|last| last.applied).zip(revision.applied);
        let logged = match applied {
            Some((before, now)) if before == now => None,
            Some((before, now)) => Some(leader.logged(before.saturating_add(1)..=now)),
            None => Some(Logged::default()),
        };
        let was_stalled = time >= std::mem::replace(&mut self.looked_at, time) + STALL
            || applied.is_some_and(|(before, now)| now.saturating_sub(before) > MOST_ENTRIES);
        if let Some(logged) = logged {
            if was_stalled && !logged.is_whole {
                self.copiers().for_each(Copier::reread_first_events);
            }
            self.changes += 1;
            self.knows_all &= logged.is_whole;
            for key in &logged.events {
                self.copiers().for_each(|copier| copier.note_write(key));
            }
        }
        // Listen during the pause after a listing, too, because an event that the log does not show
        // would otherwise be copied only at its end.
        let pushed = leader.pushed(!self.knows_all || !self.has_rested(REST_FACTOR, time));
        for (stream, version) in pushed {
            let key = Key::event(&stream, version);
            self.copiers().for_each(|copier| copier.note_hint(&key));
        }
        let changes = self.changes;
        Ok(Moment { time, changes })
    }

    /// Returns the files that get new records.
    fn copiers(&mut self) -> impl Iterator<Item = &mut Copier> {
        self.current.iter_mut().chain(&mut self.daily)
    }

    /// Returns whether `factor` times a listing's duration has passed since the last one.
    fn has_rested(&self, factor: u32, now: Instant) -> bool {
        // Take the shorter of two durations, because a busy leader delays single listings.
        let [one, other] = self.listing_durations;
        let rest = one.min(other).saturating_mul(factor).min(LONGEST_REST);
        self.listed.is_none_or(|last| now >= last.time + rest)
    }

    fn is_listing_due(&self, now: Moment) -> bool {
        let has_changed = self.listed.is_none_or(|last| last.changes != now.changes);
        let factor = if self.knows_all {
            LONG_REST_FACTOR
        } else {
            REST_FACTOR
        };
        let is_daily_new = self
            .daily
            .as_ref()
            .is_some_and(|daily| daily.listed.is_none());
        is_daily_new || has_changed && self.has_rested(factor, now.time)
    }

    /// Begins a current file if there is none, and the daily one if its time has come. At the
    /// start, it continues a file of an earlier run instead, so that new events do not wait for a
    /// copy.
    fn begin_files(&mut self, now: Instant) -> Result<(), BackupError> {
        if let Some(limit) = self.reopening {
            if let Some((file, table)) = self.directory.reopen(&self.disk, limit)? {
                self.daily_at = now + DAY.saturating_sub(file.age(&self.disk).unwrap_or(DAY));
                self.current = Some(Copier::new(file, table));
            }
            self.reopening = None;
        }
        let is_due = self.daily.is_none() && now >= self.daily_at;
        match &mut self.current {
            None => {
                let file = self.directory.create(&self.disk)?;
                (self.listed, self.daily_at) = (None, now + DAY);
                let current = self.current.insert(Copier::new(file, Table::default()));
                current.file.flush(&self.disk)?;
            }
            // Wait for the older files, so that the unfinished copy of an interrupted run is
            // deleted before the next one begins.
            Some(current) if is_due && current.is_complete && self.older.are_compared => {
                self.daily_at = now + DAY;
                match self.directory.create(&self.disk) {
                    Ok(file) => self.daily = Some(Copier::new(file, Table::default())),
                    Err(error) => log_no_daily(&error),
                }
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// Lists the store, and checks that it continues the current file.
    fn list(&mut self, leader: &mut impl Leader, now: Moment) -> Result<(), Failure> {
        if let Some((error, _)) = self.refusal.as_ref().filter(|(_, until)| now.time < *until) {
            return Err(Failure::Store(error.clone()));
        }
        let listing = leader.list().map_err(|error| {
            // Pause after a listing that is too large, because each attempt blocks the leader.
            if error.is_permanent() {
                self.refusal = Some((error.clone(), now.time + LONGEST_REST));
            }
            Failure::Store(error)
        })?;
        self.listing_durations = [self.listing_durations[1], listing.duration];
        if let Some(current) = &mut self.current {
            current.check_lengths(&listing)?;
            if self.listed.is_none() {
                current.check_last_events(leader, &listing)?;
                self.copiers().for_each(Copier::reread_first_events);
            }
        }
        for copier in self.current.iter_mut().chain(&mut self.daily) {
            copier.note_listing(&listing, now);
            self.older
                .tables()
                .for_each(|older| copier.reread_differences(older));
        }
        (self.listed, self.knows_all, self.older.is_outdated) = (Some(now), true, true);
        Ok(())
    }

    /// Copies a part of the daily file, and lets it take the current one's place once it is
    /// complete. It waits while the current file is behind, so it never has more than that one.
    fn advance_daily(&mut self, leader: &mut impl Leader, now: Moment) -> Result<(), Failure> {
        let (Some(current), Some(daily)) = (&mut self.current, &mut self.daily) else {
            return Ok(());
        };
        if current.is_behind() {
            return Ok(());
        }
        daily.advance(leader, &self.disk, now)?;
        daily.file.flush(&self.disk).map_err(Failure::Disk)?;
        if !daily.is_current() {
            return Ok(());
        }
        current.finish(leader, &self.disk, now)?;
        let is_in_place = daily.file.is_in_place().map_err(Failure::Disk)?;
        if let Some(daily) = self.daily.take().filter(|_| is_in_place) {
            log_completion(&daily);
            self.older.add(std::mem::replace(current, daily), false);
        }
        Ok(())
    }

    /// Deletes the unfinished daily file, so that the current one has room again.
    fn drop_daily(&mut self, error: &BackupError) {
        if let Some(daily) = self.daily.take() {
            log_no_daily(error);
            // Ignore an error, because the file then counts as an older one.
            if daily.file.is_in_place().unwrap_or(false) {
                let _ = fs::remove_file(&daily.file.path);
            }
        }
    }

    /// Does one step of the work on the older files. Returns whether more is waiting.
    pub(super) fn tidy(&mut self, now: Instant) -> Result<bool, BackupError> {
        let growing = self.current.iter().chain(&self.daily);
        let growing = Vec::from_iter(growing.map(|copier| copier.file.number));
        // Go on if a mark cannot be written, because the count of missing events does not need it.
        let refreshed = self.older.refresh(&self.directory, &growing);
        let is_usable = |current: &&mut Copier| {
            // Wait for the next round after an event was superseded. If a restore has moved it, that
            // round finds it in its conflict stream, so it does not count as overwritten.
            let is_busy = current.is_behind() || current.is_carrying() || current.has_superseded;
            current.is_complete && !is_busy && current.file.is_flushed()
        };
        let Some(current) = self.current.as_mut().filter(is_usable) else {
            return refreshed.map(|()| false);
        };
        let has_read = self.older.read_step(&self.directory);
        self.older.compare(&self.directory, &current.table, now);
        self.older.remove_finished(&self.directory, current, now)?;
        let has_read = has_read || self.older.carry_step(&self.directory, current);
        refreshed.map(|()| has_read)
    }
}

fn log_completion(copier: &Copier) {
    let (path, events) = (copier.file.path.display(), copier.table.counts().events);
    log!(
        info,
        "{path} is complete, with {events} events, and gets the new ones"
    );
}

fn log_no_daily(error: &BackupError) {
    log!(
        warn,
        "no new file today, and the current one gets the new events: {error}"
    );
}
