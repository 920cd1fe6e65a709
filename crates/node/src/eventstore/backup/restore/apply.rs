//! Carries out a plan.
//!
//! It can be stopped after any request, and no event is lost. A stream then has its old history,
//! the beginning of its new one, or both with a seam between them. A family gets no further write
//! after one that was refused.

use std::collections::BTreeSet;
use std::mem::take;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::try_join_all;

use super::plan::{Offsets, Plan, Replacement, Run};
use super::saved::SavedFile;
use super::stored::Stored;
use crate::eventstore::append::MOST_BYTES;
use crate::eventstore::backup::conflicts::{family, fingerprint, moved};
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::{FormatError, Key, Record};
use crate::eventstore::backup::paths::{Swap, identity};
use crate::eventstore::backup::requests::Records;
use crate::eventstore::backup::writer::{BATCH, Sender, Size, Writer, read_ahead};
use crate::term::Term;

/// The most replacements that are under way. Raft commits them together.
const CONCURRENT_REPLACEMENTS: usize = 32;

/// The size from which a command gets no further event, in bytes. It has the old and the new ones.
const PIECE_BYTES: u64 = 2 * MOST_BYTES as u64;

/// A plan, and what it was made from.
pub(super) struct Work {
    pub(super) plan: Plan,
    pub(super) stored: Stored,
    pub(super) files: Arc<[SavedFile]>,
}

/// The families in which a write was refused.
#[derive(Default)]
struct Closed(BTreeSet<Vec<u8>>);

impl Closed {
    fn insert(&mut self, stream: &Term) {
        self.0.insert(family(stream).to_vec());
    }

    fn contains(&self, stream: &Term) -> bool {
        self.0.contains(family(stream))
    }
}

/// Carries out a plan, but skips each family that has changed since. `progress` gets the number of
/// saved records that are done. The result has the counts of those that were created.
pub(super) async fn apply(
    store: &impl Records,
    work: &Arc<Work>,
    progress: impl Fn(u64),
) -> Result<Writer, BackupError> {
    let (replacements, mut writer) = (&work.plan.replacements, Writer::default());
    if !delete_snapshots(store, &work.plan.snapshots.deleted).await? {
        return Ok(writer);
    }
    let (mut closed, mut next, done) = (Closed::default(), 0, AtomicU64::new(0));
    let add_done = &|count: usize| {
        progress(done.fetch_add(count as u64, Ordering::Relaxed) + count as u64);
    };
    while next < replacements.len() {
        let group = next_group(replacements, next);
        next = group.end;
        let open = group.filter(|index| !closed.contains(&replacements[*index].stream));
        let requests = open.map(|index| async move {
            let is_replaced = replace(store, work, index, add_done).await?;
            Ok::<_, BackupError>((!is_replaced).then_some(&replacements[index].stream))
        });
        let refused = try_join_all(Vec::from_iter(requests)).await?;
        refused
            .into_iter()
            .flatten()
            .for_each(|stream| closed.insert(stream));
    }
    let own = work.clone();
    let (mut receiver, reading) = read_ahead(store.limit(), move |sender| read(&own, sender));
    while let Some(mut batch) = receiver.recv().await {
        let count = batch.len();
        // Create no snapshot after any refusal, because its stream may now have another history.
        batch.retain(|Record { key, .. }| match key.source {
            None => !closed.contains(&key.stream),
            Some(_) => closed.0.is_empty(),
        });
        let known = writer.obstacles.len();
        writer.write(store, batch).await?;
        let refused = writer.obstacles[known..].iter();
        refused.for_each(|(key, _)| closed.insert(&key.stream));
        add_done(count);
    }
    reading.await?;
    Ok(writer)
}

/// Returns the replacements from `first` on that are sent together.
fn next_group(replacements: &[Replacement], first: usize) -> Range<usize> {
    let mut bytes = 0;
    let later = replacements[first..].iter().take(CONCURRENT_REPLACEMENTS);
    let fitting = later.take_while(|replacement| {
        bytes += replacement.size.bytes;
        bytes <= BATCH.1
    });
    first..first + fitting.count().max(1)
}

/// Reads the saved records that the plan creates, each with its new place.
fn read(Work { plan, files, .. }: &Work, sender: &mut Sender) -> Result<(), FormatError> {
    // Finish each kind of run before the next one, so that a family which is closed in one of them
    // gets nothing of the next.
    for runs in [&plan.extensions, &plan.copies] {
        for Run {
            file,
            offsets,
            target,
        } in runs
        {
            let file = &files[*file];
            let offsets = match offsets {
                Offsets::Own(versions) => &file.offsets.events(&target.stream)[versions.clone()],
                Offsets::Other(offsets) => offsets,
            };
            for (offset, version) in offsets.iter().zip(target.version..) {
                let (record, size) = file.record(*offset)?;
                sender.push((moved(record, Key::event(&target.stream, version)), size))?;
            }
        }
        sender.flush();
    }
    let mut snapshots = plan.snapshots.created.values();
    snapshots.try_for_each(|(file, offset)| sender.push(files[*file].record(*offset)?))
}

/// Deletes snapshots. Returns `false` if one remains, because it was rewritten since the plan. The
/// events of its stream must then stay, or it would describe another history.
async fn delete_snapshots(
    store: &impl Records,
    snapshots: &[(Key, u64)],
) -> Result<bool, BackupError> {
    for batch in snapshots.chunks(BATCH.0) {
        store.delete(batch).await?;
        let keys = Vec::from_iter(batch.iter().map(|(key, _)| key.clone()));
        let revisions = store.revisions(&keys).await?;
        if revisions.iter().any(|revision| *revision > 0) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The writes of one command of a replacement.
#[derive(Default)]
struct Piece {
    copies: Vec<Record>,
    swaps: Vec<Swap>,
    size: Size,
}

impl Piece {
    fn is_full(&self, store: &impl Records) -> bool {
        let is_large = self.size.bytes > PIECE_BYTES || !self.size.fits(store.limit());
        self.swaps.len() >= store.most_swaps() || is_large && !self.swaps.is_empty()
    }
}

/// Replaces events of one stream in ascending order, and calls `add_done` after each command.
/// Returns `false` if the stream has changed since it was planned.
///
/// Each command also copies the events that it replaces. If another one follows, it copies the next
/// event, too. That *seam* is then in both streams, which tells a later plan that the stream is half
/// replaced.
async fn replace(
    store: &impl Records,
    work: &Arc<Work>,
    index: usize,
    add_done: impl Fn(usize),
) -> Result<bool, BackupError> {
    let Replacement {
        stream,
        copied,
        target,
        ..
    } = &work.plan.replacements[index];
    let (own, planned) = (work.clone(), &work.stored.fingerprints);
    let (mut receiver, reading) = read_ahead(store.limit(), move |sender| {
        let replacement = &own.plan.replacements[index];
        let file = &own.files[replacement.file];
        let offsets = file.offsets.events(&replacement.stream);
        let mut versions = replacement.versions.iter();
        versions.try_for_each(|version| sender.push(file.record(offsets[*version])?))
    });
    let (length, mut piece) = (planned.events(stream).len() as u64, Piece::default());
    let mut places = (target.version..).map(|version| Key::event(&target.stream, version));
    while let Some(batch) = receiver.recv().await {
        let keys = Vec::from_iter(batch.iter().map(|record| record.key.clone()));
        // Read the revisions before the events. If an event changes in between, its revision is
        // then out of date, and the command does nothing.
        let mut saved = batch.into_iter().zip(store.revisions(&keys).await?);
        while saved.len() > 0 {
            let values = store.fetch(&keys[keys.len() - saved.len()..]).await?;
            for (value, (new, revision)) in values.into_iter().zip(&mut saved) {
                let key = new.key.clone();
                let is_planned =
                    |value: &Term| Some(fingerprint(&key, value)) == planned.event(&key);
                let Some(value) = value.filter(is_planned) else {
                    return Ok(false);
                };
                let old = identity(&value).unwrap_or_else(|| value.clone());
                if copied.binary_search(&(key.version as usize)).is_ok() {
                    let record = Record { key, value };
                    piece.size = piece.size.plus(Size::of(&record.encode()?));
                    let copy = places.next().map(|place| moved(record, place));
                    piece.copies.extend(copy);
                }
                // End a piece between the copy of an event and its swap. That leaves the seam.
                if piece.is_full(store) {
                    let Piece { copies, swaps, .. } = take(&mut piece);
                    if !store.replace(&copies, &swaps, length).await? {
                        return Ok(false);
                    }
                    add_done(swaps.len());
                }
                piece.size = piece.size.plus(Size::of(&new.encode()?));
                piece.swaps.push(Swap { new, old, revision });
            }
        }
    }
    reading.await?;
    let is_replaced = store.replace(&piece.copies, &piece.swaps, length).await?;
    add_done(piece.swaps.len());
    Ok(is_replaced)
}
