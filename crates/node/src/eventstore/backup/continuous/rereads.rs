//! Remembers which events to read again, and when. It does no I/O.
//!
//! ExESDB's writers check a stream's version, and then overwrite whatever was stored since. ExESDB
//! pushes no such change, and a listing does not show it. The Raft log does, but it cannot always
//! be read.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::time::{Duration, Instant};

use crate::eventstore::backup::format::Key;
use crate::eventstore::backup::requests::PAGE;
use crate::term::Term;

/// The delay that finds an overwrite by a racing writer.
const SOON: Duration = Duration::from_secs(1);
/// The delay that finds an overwrite by a writer whose node was paused. An event counts as *recent*
/// for so long.
pub(super) const LATER: Duration = Duration::from_secs(30);

/// The time of a round, and the state of the store at its beginning.
#[derive(Debug, Clone, Copy)]
pub(super) struct Moment {
    pub(super) time: Instant,
    /// How often the store was found changed.
    pub(super) changes: u64,
}

/// Consecutive events that were read in one round.
#[derive(Debug)]
struct Run {
    read: Moment,
    stream: Term,
    versions: Range<u64>,
}

/// Events in the order in which they were read.
#[derive(Debug, Default)]
struct Queue(VecDeque<Run>);

impl Queue {
    fn push(&mut self, key: &Key, read: Moment) {
        match self.0.back_mut() {
            Some(run)
                if run.read.time == read.time
                    && run.versions.end == key.version
                    && run.stream == key.stream =>
            {
                run.versions.end += 1;
            }
            _ => self.0.push_back(Run {
                read,
                stream: key.stream.clone(),
                versions: key.version..key.version + 1,
            }),
        }
    }

    /// Removes the first event that was read at least `delay` ago. It drops an event instead if
    /// nobody has written to the store since it was read.
    fn pop(&mut self, delay: Duration, now: Moment) -> Option<Key> {
        loop {
            let run = self.0.front_mut()?;
            if now.time < run.read.time + delay {
                return None;
            }
            match run.versions.next() {
                Some(version) if run.read.changes != now.changes => {
                    return Some(Key::event(&run.stream, version));
                }
                _ => self.0.pop_front(),
            };
        }
    }

    fn take(&mut self, delay: Duration, now: Moment) -> impl Iterator<Item = Key> {
        std::iter::from_fn(move || self.pop(delay, now))
    }
}

/// The events of one file that are to be read again.
#[derive(Debug, Default)]
pub(super) struct Rereads {
    soon: Queue,
    later: Queue,
    /// The events to read now.
    due: BTreeSet<Key>,
}

impl Rereads {
    /// Notes a recent event that was read for the first time.
    pub(super) fn add(&mut self, key: &Key, read: Moment) {
        self.soon.push(key, read);
        self.later.push(key, read);
    }

    /// Notes an event of the file that may have been overwritten.
    pub(super) fn add_suspect(&mut self, key: Key) {
        self.due.insert(key);
    }

    /// Returns the events to read now.
    pub(super) fn due(&self) -> impl Iterator<Item = Key> {
        self.due.iter().cloned()
    }

    /// Notes that an event was read.
    pub(super) fn remove(&mut self, key: &Key) {
        self.due.remove(key);
    }

    /// Makes the events due whose time has come, until `most` are.
    pub(super) fn advance(&mut self, now: Moment, most: usize) {
        let recent = self.soon.take(SOON, now).chain(self.later.take(LATER, now));
        let room = most.saturating_sub(self.due.len());
        self.due.extend(recent.take(room));
        // Give back the memory of a burst, such as an import.
        for Queue(runs) in [&mut self.soon, &mut self.later] {
            if runs.capacity() > 4 * runs.len().max(PAGE) {
                runs.shrink_to(2 * runs.len());
            }
        }
    }

    /// Makes a page of the recent events due, although their time has not come.
    pub(super) fn hasten(&mut self, now: Moment) {
        let events = self.later.take(Duration::ZERO, now);
        self.due.extend(events.take(PAGE));
    }
}
