//! Says what a store lacks of some files. It does no I/O.

use std::collections::BTreeSet;

use super::apply::Work;
use crate::eventstore::backup::conflicts::{absent, family_events, lacking};
use crate::eventstore::backup::report::{Compared, ComparedFile, shown, time};

/// Counts the saved events that are in no stream of their family, and the snapshots that the plan
/// creates.
pub(super) fn compare(work: &Work) -> Compared {
    let (stored, report) = (&work.stored.fingerprints, &work.plan.report);
    let (mut streams, mut overwritten) = (BTreeSet::new(), BTreeSet::new());
    let (mut files, mut missing_snapshots) = (Vec::new(), BTreeSet::new());
    let created = &work.plan.snapshots.created;
    for file in work.files.iter() {
        let (table, mut missing) = (&file.fingerprints, 0);
        let mut add_missing = |stream, count: usize| {
            missing += count as u64;
            streams.extend((count > 0).then_some(stream));
        };
        for (stream, events) in &table.streams {
            let own = stored.events(stream);
            if !own.starts_with(events) {
                let versions = lacking(events, own, family_events(stored, stream));
                add_missing(stream, versions.len());
            }
        }
        // A healthy store overwrites events and deletes snapshots, and the file that follows it
        // keeps both. So they count as missing only in other files.
        for (stream, events) in &table.superseded {
            let known = [stored, table].map(|table| family_events(table, stream));
            let indexes = absent(events, known.concat());
            match file.follows_store {
                true => overwritten.extend(indexes.into_iter().map(|index| events[index])),
                false => add_missing(stream, indexes.len()),
            }
        }
        for key in table.snapshots.keys().filter(|_| !file.follows_store) {
            if created.contains_key(key) {
                add_missing(&key.stream, 1);
                missing_snapshots.insert(key);
            }
        }
        files.push(ComparedFile {
            path: file.path.clone(),
            missing,
            newest: file.newest.and_then(time),
        });
    }
    let deleted = (created.len() - missing_snapshots.len()) as u64;
    Compared {
        missing: files.iter().map(|file| file.missing).sum(),
        streams: streams.into_iter().map(shown).collect(),
        newest: files.iter().filter_map(|file| file.newest).max(),
        overwritten: overwritten.len() as u64,
        omitted_snapshots: report.omitted_snapshots + deleted,
        gaps: report.gaps.clone(),
        half_replaced: report.half_replaced.clone(),
        files,
    }
}
