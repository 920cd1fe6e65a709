//! Decides where each saved event goes. It sends no request, and reads only single events from the
//! files.
//!
//! Each family is planned on its own:
//!
//! 1. One history wins the name of the stream (`family.rs`).
//! 2. The stored events that it replaces go to a conflict stream.
//! 3. A saved conflict stream keeps its name if that doubles no event.
//! 4. Each saved event that the family still lacks goes to a conflict stream.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::family::{Family, Source, Winner};
use super::saved::SavedFile;
use super::snapshots::{self, SnapshotPlan};
use super::stored::Stored;
use crate::eventstore::backup::conflicts::{
    Tally, absent, conflict_names, differences, family, is_conflict, lacking, shared,
};
use crate::eventstore::backup::format::{FormatError, Key};
use crate::eventstore::backup::report::{RestorePlan, StreamConflict, shown};
use crate::eventstore::backup::writer::Size;
use crate::term::Term;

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
    /// The number of streams whose saved events get another name.
    pub(super) renamed: u64,
}

impl Plan {
    pub(super) fn new(
        stored: &Stored,
        files: &[SavedFile],
        rule: Winner,
    ) -> Result<Plan, FormatError> {
        let tables = files.iter().map(|file| &file.fingerprints);
        let tables = tables.chain([&stored.fingerprints]);
        let names = tables.flat_map(|table| table.streams.keys().chain(table.superseded.keys()));
        let mut names = Vec::from_iter(names);
        names.sort_unstable_by_key(|name| (family(name), *name));
        names.dedup();
        let stored_names = stored.streams.iter().map(|(name, _)| name);
        let conflicted = stored_names.filter(|name| is_conflict(name)).map(family);
        let conflicted = BTreeSet::from_iter(conflicted);
        let with_gap = BTreeSet::from_iter(stored.gaps.keys().map(family));
        let (mut plan, mut doubtful) = (Plan::default(), Vec::from_iter(stored.gaps.keys()));
        plan.report.gaps = stored.gaps.keys().map(shown).collect();
        plan.report.unsaved_events = stored.count_unread();
        for names in names.chunk_by(|one, next| family(one) == family(next)) {
            let (name, before) = (family(names[0]), plan.count_set_aside());
            let histories = Family {
                stored,
                files,
                names,
            };
            plan.report.unsaved_events += histories.count_unsaved();
            // Leave out a family with a gap. No history can replace such a stream, and one that is
            // set aside would never get its name back.
            if with_gap.contains(name) {
                continue;
            }
            let is_planned = Planner::new(histories, &mut plan).plan(rule)?;
            let is_changed = plan.count_set_aside() != before;
            doubtful.extend((is_changed || !is_planned).then_some(names[0]));
            let list = match (is_planned, is_changed) {
                (false, _) => &mut plan.report.half_replaced,
                (true, true) => &mut plan.report.rebuild,
                _ if conflicted.contains(name) => &mut plan.report.earlier_conflicts,
                _ => continue,
            };
            list.push(shown(&Term::Binary(name.to_vec().into())));
        }
        let replaced = plan.replacements.iter().map(|one| &one.stream);
        plan.snapshots = snapshots::plan(stored, files, replaced, doubtful.into_iter());
        plan.report.restored_snapshots = plan.snapshots.created.len() as u64;
        plan.report.omitted_snapshots = plan.snapshots.omitted;
        plan.report.deleted_snapshots = plan.snapshots.deleted.len() as u64;
        Ok(plan)
    }

    /// Returns the number of saved records to write.
    pub(super) fn len(&self) -> u64 {
        self.report.restored_events + self.report.set_aside_events + self.report.restored_snapshots
    }

    fn count_set_aside(&self) -> u64 {
        self.report.set_aside_events + self.report.moved_events
    }
}

/// Plans the events of one family.
struct Planner<'a, 'b> {
    family: Family<'a>,
    /// The fingerprints of each stream after the writes that are planned so far.
    after: BTreeMap<Term, Cow<'a, [u64]>>,
    plan: &'b mut Plan,
}

impl<'a, 'b> Planner<'a, 'b> {
    fn new(family: Family<'a>, plan: &'b mut Plan) -> Planner<'a, 'b> {
        let events = |name: &&Term| ((*name).clone(), family.events(None, name).into());
        Planner {
            family,
            after: family.names.iter().map(events).collect(),
            plan,
        }
    }

    /// Returns `false`, and plans nothing, if a stream is half replaced and cannot be finished.
    fn plan(mut self, rule: Winner) -> Result<bool, FormatError> {
        let (family, mut winners) = (self.family, Vec::new());
        for stream in family.names(false) {
            let Some(winner) = family.choose(stream, rule)? else {
                return Ok(false);
            };
            let events = family.events(winner, stream);
            self.after.insert(stream.clone(), events.into());
            winners.push((stream, winner));
        }
        for (stream, winner) in winners {
            self.report_losers(stream, winner)?;
            if let Some(file) = winner {
                self.give_name(stream, file)?;
            }
        }
        for file in 0..family.files.len() {
            let conflicts = family.names(true);
            conflicts.for_each(|name| self.continue_conflict(file, name));
        }
        for file in 0..family.files.len() {
            let names = family.names.iter();
            names.for_each(|name| self.set_aside(file, name));
        }
        Ok(true)
    }

    fn family_after(&self) -> impl Iterator<Item = &[u64]> {
        self.after.values().map(|events| &**events)
    }

    /// Reports the store's history if it loses, and each saved one that loses and is not stored.
    fn report_losers(&mut self, stream: &Term, winner: Source) -> Result<(), FormatError> {
        let (family, mut reported) = (self.family, Vec::<&[u64]>::new());
        let (own, won) = (family.events(None, stream), family.events(winner, stream));
        for source in family.sources() {
            let events = family.events(source, stream);
            if won.starts_with(events) || reported.iter().any(|other| other.starts_with(events)) {
                continue;
            }
            self.plan.renamed += u64::from(source.is_some());
            if source.is_some() && lacking(events, own, family.streams(None)).is_empty() {
                continue;
            }
            let (fork, is_better) = (shared(events, won), family.beats(source, winner, stream)?);
            self.plan.report.conflicts.push(StreamConflict {
                stream: shown(stream),
                winner: family.describe(winner, stream, fork)?,
                loser: family.describe(source, stream, fork)?,
                exclusion: family.exclusion(source, stream).filter(|_| is_better),
            });
            reported.push(events);
        }
        Ok(())
    }

    /// Plans the writes that put the history of `file` into the stream.
    fn give_name(&mut self, stream: &Term, file: usize) -> Result<(), FormatError> {
        let (family, saved) = (self.family, &self.family.files[file]);
        let (own, won) = (
            family.events(None, stream),
            saved.fingerprints.events(stream),
        );
        let versions = Vec::from_iter(differences(own, won));
        if own.is_empty() {
            self.plan.report.new_streams += 1;
        } else if versions.is_empty() {
            self.plan.report.extended_streams += 1;
        } else {
            let mut size = Size::default();
            for &version in &versions {
                size = size.plus(saved.record(saved.offsets.events(stream)[version])?.1);
            }
            let copied = lacking(own, won, self.family_after());
            // Choose no conflict stream that is longer in a file than in the store. The copies
            // would have to follow its saved events, which are written after the replacement.
            let is_filled = |name: &Term| {
                let length = |source| family.events(source, name).len();
                family
                    .sources()
                    .all(|source| length(source) <= length(None))
            };
            let name = self.conflict_for(own, &copied, is_filled);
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
        let versions = length..self.family.events(Some(file), stream).len();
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
        let (events, known) = (self.family.events(Some(file), stream), &self.after[stream]);
        let Some(new) = events.strip_prefix(&**known).filter(|new| !new.is_empty()) else {
            return;
        };
        // 0.3.0 has copied whole histories into conflict streams, so their first events are also in
        // the stream. Keep such doubles: allow an event if another stream of the file has it at the
        // same version. Leave this stream and its continuations out of `others`, because they have
        // all its events there.
        let others = self.family.streams(Some(file));
        let others = others.filter(|other| !other.starts_with(events));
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
        let saved = &self.family.files[file];
        let (table, offsets) = (&saved.fingerprints, &saved.offsets);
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
        let name = self.conflict_for(events, indexes, |_| true);
        let target = self.append(name, indexes.iter().map(|index| events[*index]));
        self.plan.report.set_aside_events += indexes.len() as u64;
        self.plan.copies.push(Run {
            file,
            offsets: Offsets::Other(indexes.iter().map(|index| offsets[*index]).collect()),
            target,
        });
    }

    /// Returns the conflict stream for the events of `history` with the indexes `copied`. It is the
    /// first one that has only events of that history, in their order, or whose last event is the
    /// predecessor of the first copied one. So each history gets its own stream, and an interrupted
    /// copy or replacement is continued.
    fn conflict_for(
        &self,
        history: &[u64],
        copied: &[usize],
        is_allowed: impl Fn(&Term) -> bool,
    ) -> Term {
        let before = copied.first().and_then(|first| history[..*first].last());
        let fits = |name: &Term| {
            let known = self.after.get(name).map_or(&[][..], |events| events);
            let mut rest = history.iter();
            known.last() == before || known.iter().all(|event| rest.any(|other| other == event))
        };
        let mut names = conflict_names(family(self.family.names[0]));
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
