//! Decides where each snapshot goes. A snapshot follows its history. It does no I/O.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use super::saved::SavedFile;
use super::stored::Stored;
use crate::eventstore::backup::conflicts::{conflict_names, family, is_conflict, shared};
use crate::eventstore::backup::format::Key;
use crate::eventstore::backup::table::Table;
use crate::term::Term;

/// The fingerprints of each stream that a plan changes, as they are afterwards.
type Changed<'a> = BTreeMap<Term, Cow<'a, [u64]>>;

/// What is equal for a snapshot and its copies: its family, source, version and fingerprint.
type Identity<'a> = (&'a [u8], Option<&'a Term>, u64, u64);

#[derive(Default)]
pub(super) struct SnapshotPlan {
    /// The stored snapshots to delete, each with the place of its copy unless it has one already.
    pub(super) moved: Vec<(Key, Option<Key>)>,
    /// The saved snapshots to create: the index of the file, the offset in it, and the place.
    pub(super) saved: Vec<(usize, u64, Key)>,
    /// The number of saved snapshots that get another name although their history keeps its own.
    pub(super) renamed: u64,
}

pub(super) fn identity<'a>((key, hash): (&'a Key, &u64)) -> Identity<'a> {
    (family(&key.stream), key.source.as_ref(), key.version, *hash)
}

/// Returns the snapshots that `table` has under the names of conflict streams.
fn set_aside(table: &Table) -> BTreeSet<Identity<'_>> {
    let snapshots = table.snapshots.iter();
    let aside = snapshots.filter(|(key, _)| is_conflict(&key.stream));
    aside.map(identity).collect()
}

/// The store after the writes that are planned so far.
struct After<'a> {
    stored: &'a Table,
    changed: &'a Changed<'a>,
    snapshots: BTreeMap<Key, u64>,
    set_aside: BTreeSet<Identity<'a>>,
}

impl<'a> After<'a> {
    fn events(&self, stream: &Term) -> &'a [u64] {
        let changed = self.changed.get(stream);
        changed.map_or_else(|| self.stored.events(stream), |events| events)
    }

    /// Finds a place for a snapshot of `history`, unless it is set aside already. That is the
    /// conflict stream with its last event, or else the first name under which its place is free.
    fn put_aside(&mut self, snapshot: (&'a Key, &u64), history: &[u64]) -> Option<Key> {
        let (key, hash) = snapshot;
        if !self.set_aside.insert(identity(snapshot)) {
            return None;
        }
        let last = usize::try_from(key.version).ok();
        let last = last
            .and_then(|version| history.get(version))
            .or(history.last());
        let names = || conflict_names(family(&key.stream));
        let existing = names().take_while(|name| !self.events(name).is_empty());
        let own = existing.filter(|name| last.is_some_and(|last| self.events(name).contains(last)));
        let place = |stream| Key {
            stream,
            ..key.clone()
        };
        let mut places = own.chain(names()).map(place);
        let target = places.find(|place| !self.snapshots.contains_key(place))?;
        self.snapshots.insert(target.clone(), *hash);
        Some(target)
    }
}

/// For each stream of one table, how many of its first events the restored store shares.
#[derive(Default)]
struct Forks<'a>(BTreeMap<&'a Term, usize>);

impl<'a> Forks<'a> {
    /// Returns whether `stream` has all events of `history` that the snapshot at `key` includes.
    fn fits(&mut self, key: &'a Key, history: &[u64], stream: &[u64]) -> bool {
        let fork = self.0.entry(&key.stream);
        let fork = *fork.or_insert_with(|| shared(history, stream));
        fork == history.len() || fork as u64 > key.version
    }
}

/// Plans all snapshots but those of the families in `left_out`.
pub(super) fn plan<'a>(
    stored: &'a Stored,
    files: &'a [SavedFile],
    changed: &'a Changed<'a>,
    left_out: &BTreeSet<&[u8]>,
) -> SnapshotPlan {
    let (stored, mut plan) = (&stored.fingerprints, SnapshotPlan::default());
    let mut after = After {
        stored,
        changed,
        snapshots: stored.snapshots.clone(),
        set_aside: set_aside(stored),
    };
    let mut forks = Forks::default();
    for snapshot @ (key, _) in &stored.snapshots {
        let history = stored.events(&key.stream);
        if changed.contains_key(&key.stream) && !forks.fits(key, history, after.events(&key.stream))
        {
            plan.moved
                .push((key.clone(), after.put_aside(snapshot, history)));
            after.snapshots.remove(key);
        }
    }
    for (index, file) in files.iter().enumerate() {
        let table = &file.fingerprints;
        let (moved, mut forks) = (set_aside(table), Forks::default());
        for (snapshot @ (key, hash), offset) in
            table.snapshots.iter().zip(file.offsets.snapshots.values())
        {
            if left_out.contains(family(&key.stream)) {
                continue;
            }
            // Skip a snapshot that an earlier restore has moved. The file of a continuous backup
            // keeps it under its old name, too, beside the events that have replaced its own. Only
            // a stream with superseded events can have been replaced.
            let has_moved = table.superseded.contains_key(&key.stream)
                && !is_conflict(&key.stream)
                && moved.contains(&identity(snapshot));
            let is_stored = after.snapshots.get(key) == Some(hash);
            if has_moved || is_stored || after.set_aside.contains(&identity(snapshot)) {
                continue;
            }
            let history = table.events(&key.stream);
            let is_fitting = forks.fits(key, history, after.events(&key.stream));
            let target = if is_fitting && !after.snapshots.contains_key(key) {
                after.snapshots.insert(key.clone(), *hash);
                after
                    .set_aside
                    .extend(is_conflict(&key.stream).then(|| identity(snapshot)));
                Some(key.clone())
            } else {
                plan.renamed += u64::from(is_fitting);
                after.put_aside(snapshot, history)
            };
            plan.saved
                .extend(target.map(|target| (index, *offset, target)));
        }
    }
    plan
}
