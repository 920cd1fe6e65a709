//! Decides which snapshots a restore deletes, and which it creates. It does no I/O.
//!
//! A snapshot does not say which history it describes. So it is created only if its stream has had
//! just one. A missing snapshot costs a replay, but a wrong one gives a wrong state.

use std::collections::{BTreeMap, BTreeSet};

use super::saved::SavedFile;
use super::stored::Stored;
use crate::eventstore::backup::conflicts::{Families, is_conflict};
use crate::eventstore::backup::format::Key;
use crate::term::Term;

#[derive(Default)]
pub(super) struct SnapshotPlan {
    /// The stored snapshots to delete, each with its revision.
    pub(super) deleted: Vec<(Key, u64)>,
    /// The saved snapshots to create, each with the index of its file and its offset there.
    pub(super) created: BTreeMap<Key, (usize, u64)>,
    /// The number of places at which the store will have none of the saved snapshots.
    pub(super) omitted: u64,
}

/// Plans the snapshots. The restore replaces events of the streams `replaced`. The streams
/// `doubtful` get a conflict stream, or are left out.
pub(super) fn plan<'a>(
    stored: &'a Stored,
    files: &'a [SavedFile],
    replaced: impl Iterator<Item = &'a Term>,
    doubtful: impl Iterator<Item = &'a Term>,
) -> SnapshotPlan {
    let replaced = Families::of(replaced);
    let is_deleted = |key: &Key| !is_conflict(&key.stream) && replaced.own(key);
    let mut plan = SnapshotPlan::default();
    let deleted = stored.revisions.iter().filter(|(key, _)| is_deleted(key));
    plan.deleted
        .extend(deleted.map(|(key, revision)| (key.clone(), *revision)));

    let saved = files.iter().flat_map(|file| file.offsets.streams.keys());
    let names = saved.chain(stored.streams.iter().map(|(name, _)| name));
    let (conflicts, streams): (BTreeSet<_>, _) = names.partition(|name| is_conflict(name));
    let doubtful = Families::of(conflicts.into_iter().chain(doubtful));
    // Visit the file with the newest event last, so that its snapshots get the places.
    let mut files = Vec::from_iter(files.iter().enumerate());
    files.sort_by_key(|(_, file)| file.newest);
    let mut is_present = BTreeMap::<&Key, bool>::new();
    for (index, file) in files {
        let lacks = |stream: &&Term| file.offsets.events(stream).is_empty();
        let lacking = Families::of(streams.iter().copied().filter(lacks));
        for (key, offset) in &file.offsets.snapshots {
            let is_free = !stored.revisions.contains_key(key);
            let is_created = is_free && !doubtful.own(key) && !lacking.own(key);
            if is_created {
                plan.created.insert(key.clone(), (index, *offset));
            }
            let is_same =
                stored.fingerprints.snapshots.get(key) == file.fingerprints.snapshots.get(key);
            *is_present.entry(key).or_default() |= is_created || is_same && !is_deleted(key);
        }
    }
    plan.omitted = is_present.values().filter(|present| !**present).count() as u64;
    plan
}
