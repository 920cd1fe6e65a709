//! Decides where each saved event goes. It sends no request, and reads only the times and sizes of
//! single events from the files.
//!
//! A *history* is what the store or one file has in one stream. Each family is planned on its own:
//!
//! 1. One history wins the name of the stream.
//! 2. The stored events that it replaces go to a conflict stream.
//! 3. A saved conflict stream keeps its name if that doubles no event.
//! 4. Each saved event that the family still lacks goes to a conflict stream.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::saved::SavedFile;
use super::snapshots::{self, SnapshotPlan};
use super::stored::Stored;
use crate::eventstore::append::{MOST_BYTES, MOST_EVENTS};
use crate::eventstore::backup::conflicts::{
    Tally, absent, conflict_names, differences, family, family_events, is_conflict, lacking, shared,
};
use crate::eventstore::backup::format::{FormatError, Key, created};
use crate::eventstore::backup::report::{History, RestorePlan, StreamConflict, shown, time};
use crate::eventstore::backup::table::Table;
use crate::eventstore::backup::writer::Size;
use crate::term::Term;

/// Which history gets the name of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::eventstore::backup) enum Winner {
    /// The store's history keeps it, and a saved one can only continue that.
    Stored,
    Longest,
}

/// Saved events that are appended to a stream.
pub(super) struct Run {
    /// The index of their file.
    pub(super) file: usize,
    pub(super) offsets: Offsets,
    /// The place of the first one.
    pub(super) target: Key,
}

pub(super) enum Offsets {
    /// The file has the events in the target stream, at these versions.
    Own(Range<usize>),
    /// The events come from another stream, and are at these offsets of the file.
    Other(Vec<u64>),
}

/// Saved events that take the places of stored ones.
pub(super) struct Replacement {
    pub(super) stream: Term,
    /// The index of their file.
    pub(super) file: usize,
    pub(super) versions: Vec<usize>,
    /// The size of the saved events.
    pub(super) size: Size,
    /// The versions of the stored events that are copied, and the place of the first copy.
    pub(super) copied: Vec<usize>,
    pub(super) target: Key,
}

/// The writes of a restore, in their order.
#[derive(Default)]
pub(super) struct Plan {
    pub(super) snapshots: SnapshotPlan,
    pub(super) replacements: Vec<Replacement>,
    pub(super) extensions: Vec<Run>,
    /// The runs into conflict streams.
    pub(super) copies: Vec<Run>,
    pub(super) report: RestorePlan,
    /// The number of streams whose saved events get another name, plus the number of snapshots
    /// that get another name although their stream keeps its own.
    pub(super) renamed: u64,
}

impl Plan {
    pub(super) fn new(
        stored: &Stored,
        files: &[SavedFile],
        winner: Winner,
    ) -> Result<Plan, FormatError> {
        let tables = files.iter().map(|file| &file.fingerprints);
        let tables = tables.chain([&stored.fingerprints]);
        let mut names = Vec::from_iter(tables.flat_map(|table| table.streams.keys()));
        names.sort_unstable_by_key(|name| (family(name), *name));
        names.dedup();
        let (mut plan, mut changed) = (Plan::default(), BTreeMap::new());
        // Leave out each family with a gap, except for `--keep-both`. No history can replace such a
        // stream, and one that is set aside would never get its name back.
        let with_gap = stored.with_gap.iter().filter(|_| winner == Winner::Longest);
        plan.report.gaps = with_gap.clone().map(shown).collect();
        let left_out = BTreeSet::from_iter(with_gap.map(family));
        names.retain(|name| !left_out.contains(family(name)));
        for names in names.chunk_by(|one, next| family(one) == family(next)) {
            let events = |name: &&Term| ((*name).clone(), stored.fingerprints.events(name).into());
            let mut planner = Planner {
                stored,
                files,
                names,
                after: names.iter().map(events).collect(),
                plan: &mut plan,
            };
            planner.plan(winner)?;
            let is_changed = |(name, events): &(Term, Cow<'_, [u64]>)| {
                *stored.fingerprints.events(name) != **events
            };
            changed.extend(planner.after.into_iter().filter(is_changed));
        }
        plan.snapshots = snapshots::plan(stored, files, &changed, &left_out);
        plan.renamed += plan.snapshots.renamed;
        plan.report.restored_snapshots = plan.snapshots.saved.len() as u64;
        plan.report.moved_snapshots = plan.snapshots.moved.len() as u64;
        Ok(plan)
    }

    /// Returns the number of saved records to write.
    pub(super) fn len(&self) -> u64 {
        self.report.restored_events + self.report.set_aside_events + self.report.restored_snapshots
    }
}

/// The store, or the file with this index.
type Source = Option<usize>;

/// Plans the events of one family.
struct Planner<'a, 'b> {
    stored: &'a Stored,
    files: &'a [SavedFile],
    /// The streams of the family in the store and in the files.
    names: &'b [&'a Term],
    /// The fingerprints of each stream after the writes that are planned so far.
    after: BTreeMap<Term, Cow<'a, [u64]>>,
    plan: &'b mut Plan,
}

/// The result of the competition for the name of a stream.
struct Choice<'a> {
    stream: &'a Term,
    winner: Source,
    /// The files whose history has lost only because of its size.
    too_large: Vec<usize>,
}

impl<'a> Planner<'a, '_> {
    fn plan(&mut self, rule: Winner) -> Result<(), FormatError> {
        let (conflicts, streams): (Vec<&Term>, Vec<&Term>) =
            self.names.iter().partition(|name| is_conflict(name));
        let (mut choices, before) = (Vec::new(), self.count_set_aside());
        for &stream in &streams {
            let choice = self.choose(stream, rule)?;
            let events = self.events(choice.winner, stream);
            self.after.insert(stream.clone(), events.into());
            choices.push(choice);
        }
        for choice in &choices {
            self.report_losers(choice)?;
            self.give_name(choice)?;
        }
        for file in 0..self.files.len() {
            conflicts
                .iter()
                .for_each(|name| self.continue_conflict(file, name));
        }
        for file in 0..self.files.len() {
            self.names
                .iter()
                .for_each(|name| self.set_aside(file, name));
        }
        let name = family(self.names[0]);
        let is_changed = self.count_set_aside() != before;
        let report = &mut self.plan.report;
        if is_changed {
            report
                .rebuild
                .push(shown(&Term::Binary(name.to_vec().into())));
        } else if self.stored.conflicted.contains(name) {
            let name = shown(&Term::Binary(name.to_vec().into()));
            report.earlier_conflicts.push(name);
        }
        Ok(())
    }

    fn count_set_aside(&self) -> u64 {
        self.plan.report.set_aside_events + self.plan.report.moved_events
    }

    fn table(&self, source: Source) -> &'a Table {
        source.map_or(&self.stored.fingerprints, |file| {
            &self.files[file].fingerprints
        })
    }

    fn events(&self, source: Source, stream: &Term) -> &'a [u64] {
        self.table(source).events(stream)
    }

    /// Returns the streams of the family that `source` has.
    fn family(&self, source: Source) -> impl Iterator<Item = &'a [u64]> {
        self.names.iter().map(move |name| self.events(source, name))
    }

    fn family_after(&self) -> impl Iterator<Item = &[u64]> {
        self.after.values().map(|events| &**events)
    }

    fn sources(&self) -> impl Iterator<Item = Source> + use<> {
        [None].into_iter().chain((0..self.files.len()).map(Some))
    }

    /// Returns the time of an event. That of a stored one is known only if a file differs from it.
    fn time(&self, source: Source, stream: &Term, at: usize) -> Result<Option<i64>, FormatError> {
        let Some(hash) = self.events(source, stream).get(at) else {
            return Ok(None);
        };
        let Some(file) = source.map(|file| &self.files[file]) else {
            return Ok(self.stored.times.get(hash).copied());
        };
        let (record, _) = file.record(file.offsets.events(stream)[at])?;
        Ok(created(&record.value))
    }

    fn choose(&self, stream: &'a Term, rule: Winner) -> Result<Choice<'a>, FormatError> {
        let own = self.events(None, stream);
        let (mut winner, mut too_large) = (None, Vec::new());
        for file in 0..self.files.len() {
            let events = self.events(Some(file), stream);
            let may_win =
                rule == Winner::Longest || events.starts_with(self.events(winner, stream));
            if !may_win || !self.beats(Some(file), winner, stream)? || self.is_set_aside(events) {
                continue;
            }
            match self.replaced(file, stream, own)? {
                Some(_) => winner = Some(file),
                None => too_large.push(file),
            }
        }
        Ok(Choice {
            stream,
            winner,
            too_large,
        })
    }

    /// Returns whether `one` has the longer history, or the older first difference.
    fn beats(&self, one: Source, other: Source, stream: &Term) -> Result<bool, FormatError> {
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

    /// Returns whether the store or a file has one of `events` only in a conflict stream. Such a
    /// history has lost before, and would double that event if it won now.
    fn is_set_aside(&self, events: &[u64]) -> bool {
        self.sources().any(|source| {
            let streams = |are_conflicts| {
                let names = self.names.iter();
                let names = names.filter(move |name| is_conflict(name) == are_conflicts);
                names.map(move |name| self.events(source, name))
            };
            let conflicts = || streams(true).flatten().copied();
            let in_history = Tally::of(conflicts()).add(1, [events]);
            let in_stream = Tally::of(conflicts()).add(1, streams(false));
            conflicts().any(|event| in_history.get(event) > 0 && in_stream.get(event) == 0)
        })
    }

    /// Returns the versions at which the history of `file` differs from the stored events `own`,
    /// and the size of its events there. Returns `None` if they do not fit into one command.
    fn replaced(
        &self,
        file: usize,
        stream: &Term,
        own: &[u64],
    ) -> Result<Option<(Vec<usize>, Size)>, FormatError> {
        let versions = differences(own, self.events(Some(file), stream));
        let (versions, file) = (
            Vec::from_iter(versions.take(MOST_EVENTS + 1)),
            &self.files[file],
        );
        let mut size = Size::default();
        for &version in &versions {
            size = size.plus(file.record(file.offsets.events(stream)[version])?.1);
            if versions.len() > MOST_EVENTS || size.bytes > MOST_BYTES as u64 {
                return Ok(None);
            }
        }
        Ok(Some((versions, size)))
    }

    /// Reports the store's history if it loses, and each saved one that loses and is not stored.
    fn report_losers(&mut self, choice: &Choice<'a>) -> Result<(), FormatError> {
        let (stream, own) = (choice.stream, self.events(None, choice.stream));
        let (won, mut reported) = (self.events(choice.winner, stream), Vec::<&[u64]>::new());
        for source in self.sources() {
            let events = self.events(source, stream);
            if won.starts_with(events) || reported.iter().any(|other| other.starts_with(events)) {
                continue;
            }
            self.plan.renamed += u64::from(source.is_some());
            if source.is_some() && lacking(events, own, self.family(None)).is_empty() {
                continue;
            }
            let fork = shared(events, won);
            let history = |source: Source| {
                Ok::<_, FormatError>(History {
                    file: source.map(|file| self.files[file].path.clone()),
                    length: self.events(source, stream).len() as u64,
                    first_time: self.time(source, stream, fork)?.and_then(time),
                })
            };
            let is_too_large = source.is_some_and(|file| choice.too_large.contains(&file))
                && self.beats(source, choice.winner, stream)?;
            let conflict = StreamConflict {
                stream: shown(stream),
                winner: history(choice.winner)?,
                loser: history(source)?,
                is_too_large,
            };
            self.plan.report.conflicts.push(conflict);
            reported.push(events);
        }
        Ok(())
    }

    /// Plans the writes that put the winner's events into the stream.
    fn give_name(&mut self, choice: &Choice<'a>) -> Result<(), FormatError> {
        let (stream, Some(file)) = (choice.stream, choice.winner) else {
            return Ok(());
        };
        let (own, won) = (self.events(None, stream), self.events(Some(file), stream));
        let replaced = self.replaced(file, stream, own)?;
        if let Some((versions, size)) = replaced.filter(|(versions, _)| !versions.is_empty()) {
            let copied = lacking(own, won, self.family_after());
            // Choose no conflict stream that a file has still to fill. The copies would have to
            // wait for its events, and could not be part of the replacement's command.
            let is_saved = |name: &Term| {
                let length = self.events(None, name).len();
                self.sources()
                    .any(|source| self.events(source, name).len() > length)
            };
            let name = self.conflict_for(own, |name| !is_saved(name));
            let target = self.append(name, copied.iter().map(|version| own[*version]));
            self.plan.report.restored_events += versions.len() as u64;
            self.plan.report.moved_events += versions.len() as u64;
            self.plan.replacements.push(Replacement {
                stream: stream.clone(),
                file,
                versions,
                size,
                copied,
                target,
            });
        }
        let run = self.continuation(file, stream, own.len());
        self.plan.extensions.extend(run);
        Ok(())
    }

    /// Returns the run that appends the events which `file` has in `stream` from `length` on.
    fn continuation(&mut self, file: usize, stream: &Term, length: usize) -> Option<Run> {
        let versions = length..self.events(Some(file), stream).len();
        self.plan.report.restored_events += versions.len() as u64;
        (!versions.is_empty()).then(|| Run {
            file,
            offsets: Offsets::Own(versions),
            target: Key::event(stream, length as u64),
        })
    }

    /// Restores a saved conflict stream as it is, unless the store has another one of that name, or
    /// has one of its events elsewhere.
    fn continue_conflict(&mut self, file: usize, stream: &Term) {
        let (events, known) = (self.events(Some(file), stream), &self.after[stream]);
        let Some(new) = events.strip_prefix(&**known).filter(|new| !new.is_empty()) else {
            return;
        };
        // Allow a second copy of an event that another history of the file has at the same version.
        // 0.3.0 has put whole histories into conflict streams, and those stay as they are. Ignore
        // the streams that begin with `events`, because each event would otherwise be allowed.
        let others = self
            .family(Some(file))
            .filter(|other| !other.starts_with(events));
        let others = Vec::from_iter(others);
        let present = Tally::of(new.iter().copied()).add(1, self.family_after());
        let is_allowed = |(version, event): (usize, &u64)| {
            present.get(*event) == 0 || others.iter().any(|other| other.get(version) == Some(event))
        };
        if events.iter().enumerate().skip(known.len()).all(is_allowed) {
            let run = self.continuation(file, stream, known.len());
            self.plan.copies.extend(run);
            self.after.insert(stream.clone(), events.into());
        }
    }

    /// Appends to conflict streams what `file` has in `stream`, and the family still lacks.
    fn set_aside(&mut self, file: usize, stream: &Term) {
        let (table, offsets) = (self.table(Some(file)), &self.files[file].offsets);
        let events = table.events(stream);
        let versions = lacking(events, &self.after[stream], self.family_after());
        self.copy(file, events, offsets.events(stream), &versions);
        let superseded = table.superseded(stream);
        let indexes = absent(superseded, self.family_after());
        self.plan.renamed += u64::from(versions.is_empty() && !indexes.is_empty());
        self.copy(file, superseded, offsets.superseded(stream), &indexes);
    }

    /// Appends the `events` with these `indexes` to a conflict stream.
    fn copy(&mut self, file: usize, events: &[u64], offsets: &[u64], indexes: &[usize]) {
        if indexes.is_empty() {
            return;
        }
        let name = self.conflict_for(events, |_| true);
        let target = self.append(name, indexes.iter().map(|index| events[*index]));
        self.plan.report.set_aside_events += indexes.len() as u64;
        self.plan.copies.push(Run {
            file,
            offsets: Offsets::Other(indexes.iter().map(|index| offsets[*index]).collect()),
            target,
        });
    }

    /// Returns the first conflict stream that has no events but those of `history`, in its order.
    /// So each history gets a stream of its own, and an interrupted copy is continued.
    fn conflict_for(&self, history: &[u64], is_allowed: impl Fn(&Term) -> bool) -> Term {
        let fits = |name: &Term| {
            let mut rest = history.iter();
            let mut known = self
                .after
                .get(name)
                .into_iter()
                .flat_map(|events| &**events);
            known.all(|event| rest.any(|other| other == event))
        };
        let mut names = conflict_names(family(self.names[0]));
        // The names have no end, so one of them is free.
        let found = names.find(|name| is_allowed(name) && fits(name));
        found.unwrap_or_else(Term::nil)
    }

    /// Notes that `events` are appended to a stream, and returns the place of the first one.
    fn append(&mut self, stream: Term, events: impl Iterator<Item = u64>) -> Key {
        let known = self.after.entry(stream.clone()).or_default().to_mut();
        let target = Key::event(&stream, known.len() as u64);
        known.extend(events);
        target
    }
}

/// Returns the streams of which the store lacks records that `file` has, each with their number.
pub(super) fn missing<'a>(stored: &Stored, file: &'a SavedFile) -> BTreeMap<&'a Term, u64> {
    let mut missing = BTreeMap::new();
    let table = &stored.fingerprints;
    for (stream, events) in &file.fingerprints.streams {
        let own = table.events(stream);
        if !own.starts_with(events) {
            let count = lacking(events, own, family_events(table, stream)).len();
            missing.extend((count > 0).then_some((stream, count as u64)));
        }
    }
    let known = BTreeSet::from_iter(table.snapshots.iter().map(snapshots::identity));
    for snapshot in &file.fingerprints.snapshots {
        if !known.contains(&snapshots::identity(snapshot)) {
            *missing.entry(&snapshot.0.stream).or_default() += 1;
        }
    }
    missing
}
