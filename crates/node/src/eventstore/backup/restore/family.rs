//! Decides which history gets the name of a stream. It sends no request, and reads only the times
//! of single events from the files.
//!
//! A *history* is what the store or one file has in one stream.

use super::saved::SavedFile;
use super::stored::Stored;
use crate::eventstore::backup::conflicts::{Tally, absent, is_conflict, shared};
use crate::eventstore::backup::format::{FormatError, created};
use crate::eventstore::backup::report::{Exclusion, History, time};
use crate::eventstore::backup::table::Table;
use crate::term::Term;

/// Which history gets the name of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Winner {
    /// The store's history keeps it, and a saved one can only continue that.
    Stored,
    Longest,
}

/// The store, or the file with this index.
pub(super) type Source = Option<usize>;

/// The histories of a stream and its conflict streams.
#[derive(Clone, Copy)]
pub(super) struct Family<'a> {
    pub(super) stored: &'a Stored,
    pub(super) files: &'a [SavedFile],
    /// The streams of the family in the store and in the files. It is not empty.
    pub(super) names: &'a [&'a Term],
}

impl<'a> Family<'a> {
    pub(super) fn sources(self) -> impl Iterator<Item = Source> + use<> {
        [None].into_iter().chain((0..self.files.len()).map(Some))
    }

    pub(super) fn table(self, source: Source) -> &'a Table {
        source.map_or(&self.stored.fingerprints, |file| {
            &self.files[file].fingerprints
        })
    }

    pub(super) fn events(self, source: Source, stream: &Term) -> &'a [u64] {
        self.table(source).events(stream)
    }

    /// Returns the events of each stream of the family that `source` has.
    pub(super) fn streams(self, source: Source) -> impl Iterator<Item = &'a [u64]> {
        self.names.iter().map(move |name| self.events(source, name))
    }

    /// Returns the names of the conflict streams if `of_conflicts` is set, and otherwise those of
    /// the ordinary streams.
    pub(super) fn names(self, of_conflicts: bool) -> impl Iterator<Item = &'a Term> {
        let names = self.names.iter().copied();
        names.filter(move |name| is_conflict(name) == of_conflicts)
    }

    /// Returns the source whose history gets the name of `stream`. Returns `None` if the stored one
    /// is half replaced, and no other is long enough to take its place.
    pub(super) fn choose(self, stream: &Term, rule: Winner) -> Result<Option<Source>, FormatError> {
        let length = self.events(None, stream).len();
        let mut winner = self.seam(None, stream).is_none().then_some(None);
        for file in (0..self.files.len()).map(Some) {
            let events = self.events(file, stream);
            let continues = || events.starts_with(self.events(winner.flatten(), stream));
            let is_better = match winner {
                Some(winner) => self.beats(file, winner, stream)?,
                None => events.len() >= length,
            };
            if is_better
                && (rule == Winner::Longest || continues())
                && self.exclusion(file, stream).is_none()
            {
                winner = Some(file);
            }
        }
        Ok(winner)
    }

    /// Returns whether `one` has the longer history, or the older first difference.
    pub(super) fn beats(
        self,
        one: Source,
        other: Source,
        stream: &Term,
    ) -> Result<bool, FormatError> {
        let (events, others) = (self.events(one, stream), self.events(other, stream));
        if events.len() != others.len() {
            return Ok(events.len() > others.len());
        }
        let fork = shared(events, others);
        let times = self
            .time(one, stream, fork)?
            .zip(self.time(other, stream, fork)?);
        Ok(times.is_some_and(|(time, other_time)| time < other_time))
    }

    /// Returns why the history of `source` cannot win, whatever its length.
    pub(super) fn exclusion(self, source: Source, stream: &Term) -> Option<Exclusion> {
        let events = self.events(source, stream);
        let mut seams = self.sources().filter_map(|other| self.seam(other, stream));
        if seams.any(|seam| events.contains(&seam)) {
            return Some(Exclusion::HalfReplaced);
        }
        self.is_set_aside(events).then_some(Exclusion::SetAside)
    }

    /// Returns the event before which a replacement has stopped in `source`, the *seam*.
    ///
    /// If `s0 s1 s2 s3` has begun to replace `l0 l1 l2`, the stream is `s0 l1 l2`, and its conflict
    /// stream is `l0 l1`. The seam `l1` ends the conflict stream, and is also in the stream, at the
    /// version where that stops following the other history.
    fn seam(self, source: Source, stream: &Term) -> Option<u64> {
        let events = self.events(source, stream);
        let conflicts = self.names(true).map(|name| self.events(source, name));
        conflicts.filter_map(<[u64]>::last).copied().find(|last| {
            let Some(at @ 1..) = events.iter().position(|event| event == last) else {
                return false;
            };
            let mut others = self.sources().map(|other| self.events(other, stream));
            others.any(|other| {
                other.get(at).is_some_and(|event| event != last) && other[at - 1] == events[at - 1]
            })
        })
    }

    /// Returns whether the store or a file has one of `events` only in a conflict stream. Such a
    /// history has lost before, and would double that event if it won now.
    fn is_set_aside(self, events: &[u64]) -> bool {
        self.sources().any(|source| {
            let streams = |of_conflicts| {
                let names = self.names(of_conflicts);
                names.map(move |name| self.events(source, name))
            };
            let conflicts = || streams(true).flatten().copied();
            let in_history = Tally::of(conflicts()).add(1, [events]);
            let in_stream = Tally::of(conflicts()).add(1, streams(false));
            conflicts().any(|event| in_history.get(event) > 0 && in_stream.get(event) == 0)
        })
    }

    /// Counts the events that were read from the store, and that no file has.
    pub(super) fn count_unsaved(self) -> u64 {
        let files = || self.sources().skip(1);
        // Skip the beginning that a file shares, so that the usual case needs no memory.
        let rests = self.names.iter().flat_map(|name| {
            let events = self.events(None, name);
            let saved = files().map(|file| shared(events, self.events(file, name)));
            &events[saved.max().unwrap_or(0)..]
        });
        let saved = files().flat_map(|file| {
            let (names, table) = (self.names.iter(), self.table(file));
            names.flat_map(move |name| [table.events(name), table.superseded(name)])
        });
        absent(&Vec::from_iter(rests.copied()), saved).len() as u64
    }

    /// Describes the history of `source`, which differs from another one from version `fork` on.
    pub(super) fn describe(
        self,
        source: Source,
        stream: &Term,
        fork: usize,
    ) -> Result<History, FormatError> {
        Ok(History {
            file: source.map(|file| self.files[file].path.clone()),
            length: self.events(source, stream).len() as u64,
            first_time: self.time(source, stream, fork)?.and_then(time),
        })
    }

    /// Returns the time of an event. That of a stored one is known only if a file differs from it.
    fn time(self, source: Source, stream: &Term, at: usize) -> Result<Option<i64>, FormatError> {
        let Some(hash) = self.events(source, stream).get(at) else {
            return Ok(None);
        };
        let Some(file) = source.map(|file| &self.files[file]) else {
            return Ok(self.stored.times.get(hash).copied());
        };
        let (record, _) = file.record(file.offsets.events(stream)[at])?;
        Ok(created(&record.value))
    }
}
