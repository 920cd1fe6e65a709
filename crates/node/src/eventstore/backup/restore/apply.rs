//! Carries out a plan.
//!
//! It can be stopped after any request. A stream then has its old history or the beginning of its
//! new one, and no record is lost. A family gets no further write after one that was refused.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use futures_util::future::try_join_all;

use super::plan::{Offsets, Plan, Replacement, Run};
use super::saved::SavedFile;
use super::stored::Stored;
use crate::eventstore::append::MOST_BYTES;
use crate::eventstore::backup::conflicts::{family, fingerprint, moved};
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::{FormatError, Key, Record};
use crate::eventstore::backup::input::read_blocking;
use crate::eventstore::backup::paths::{Swap, identity};
use crate::eventstore::backup::requests::{PAGE, Records};
use crate::eventstore::backup::writer::{BATCH, Batcher, Sender, Size, Writer, read_ahead};
use crate::eventstore::error::StoreError;
use crate::term::Term;

/// The most replacements that are under way. Raft commits them together.
const CONCURRENT_REPLACEMENTS: usize = 32;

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
    let (replacements, limit) = (&work.plan.replacements, store.limit());
    if let Some(large) = replacements.iter().find(|one| !one.size.fits(limit)) {
        let stream = large.stream.to_elixir();
        let reason = format!("the events that replace those of stream {stream} exceed the limit");
        return Err(StoreError::TooLarge(reason).into());
    }
    let (mut closed, mut next, mut done) = (Closed::default(), 0, 0);
    move_snapshots(store, work, &mut closed).await?;
    while next < replacements.len() {
        let group = next_group(replacements, next);
        next = group.end;
        let open = group.filter(|index| !closed.contains(&replacements[*index].stream));
        let requests = open.map(|index| async move {
            let is_replaced = replace(store, work, index).await?;
            Ok::<_, BackupError>((&replacements[index], is_replaced))
        });
        for (replacement, is_replaced) in try_join_all(Vec::from_iter(requests)).await? {
            done += replacement.versions.len() as u64;
            if !is_replaced {
                closed.insert(&replacement.stream);
            }
        }
        progress(done);
    }
    let (own, mut writer) = (work.clone(), Writer::default());
    let (mut receiver, reading) = read_ahead(limit, move |sender| read(&own, sender));
    while let Some(mut batch) = receiver.recv().await {
        done += batch.len() as u64;
        batch.retain(|record| !closed.contains(&record.key.stream));
        let known = writer.obstacles.len();
        writer.write(store, batch).await?;
        let refused = writer.obstacles[known..].iter();
        refused.for_each(|(key, _)| closed.insert(&key.stream));
        progress(done);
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
    for (file, offset, key) in &plan.snapshots.saved {
        let (record, size) = files[*file].record(*offset)?;
        sender.push((moved(record, key.clone()), size))?;
    }
    Ok(())
}

/// Creates `records` in batches, and returns the streams in which the store has refused one.
async fn create(store: &impl Records, records: Vec<Record>) -> Result<Vec<Term>, BackupError> {
    let (mut batcher, mut writer) = (Batcher::new(store.limit()), Writer::default());
    for record in records {
        let size = Size::of(&record.encode()?);
        let batch = batcher.push(record, size).unwrap_or_default();
        writer.write(store, batch).await?;
    }
    writer
        .write(store, batcher.take().unwrap_or_default())
        .await?;
    Ok(Vec::from_iter(
        writer.obstacles.into_iter().map(|(key, _)| key.stream),
    ))
}

/// Copies the snapshots of the events that will be replaced, and then deletes them.
async fn move_snapshots(
    store: &impl Records,
    Work { plan, stored, .. }: &Work,
    closed: &mut Closed,
) -> Result<(), BackupError> {
    let mut left = &plan.snapshots.moved[..];
    while !left.is_empty() {
        let mut keys = Vec::from_iter(left.iter().take(BATCH.0).map(|(key, _)| key.clone()));
        let (values, mut copies) = (store.fetch(&keys).await?, Vec::new());
        let page;
        (page, left) = left.split_at(values.len());
        for ((key, target), value) in page.iter().zip(values) {
            let planned = stored.fingerprints.snapshots.get(key);
            match value.filter(|value| Some(&fingerprint(key, value)) == planned) {
                Some(value) => copies.extend(target.clone().map(|key| Record { key, value })),
                None => closed.insert(&key.stream),
            }
        }
        let refused = create(store, copies).await?;
        refused.iter().for_each(|stream| closed.insert(stream));
        keys.truncate(page.len());
        keys.retain(|key| !closed.contains(&key.stream));
        let revision = |key: &Key| Some((key.clone(), *stored.revisions.get(key)?));
        store
            .delete(&Vec::from_iter(keys.iter().filter_map(revision)))
            .await?;
        // Do not replace the events of a stream whose snapshot remains, because it was rewritten
        // meanwhile. That snapshot would then describe another history.
        let revisions = keys.iter().zip(store.revisions(&keys).await?);
        let remaining = revisions.filter(|(_, revision)| *revision > 0);
        remaining.for_each(|(key, _)| closed.insert(&key.stream));
    }
    Ok(())
}

/// Replaces events of one stream. Returns `false` if the stream has changed since it was planned.
///
/// The copies of the stored events are part of the same command, because an interruption could
/// otherwise leave them in both streams. They are written first, in separate commands, only if that
/// one would exceed twice the bytes of an append, or the limit of a message.
async fn replace(
    store: &impl Records,
    work: &Arc<Work>,
    index: usize,
) -> Result<bool, BackupError> {
    let Replacement {
        stream,
        versions,
        copied,
        target,
        size,
        ..
    } = &work.plan.replacements[index];
    let own = work.clone();
    let saved = read_blocking(move || {
        let replacement = &own.plan.replacements[index];
        let file = &own.files[replacement.file];
        let offsets = file.offsets.events(&replacement.stream);
        let records = replacement
            .versions
            .iter()
            .map(|version| file.record(offsets[*version]));
        records.collect::<Result<Vec<_>, _>>()
    });
    let keys = Vec::from_iter(versions.iter().map(|at| Key::event(stream, *at as u64)));
    // Read the revisions before the events. If an event changes in between, its revision is then
    // out of date, and the command does nothing.
    let revisions = store.revisions(&keys).await?;
    let mut saved = saved.await?.into_iter().zip(revisions);
    let (mut swaps, mut copies, mut size) = (Vec::new(), Vec::new(), *size);
    let mut places = (target.version..).map(|version| Key::event(&target.stream, version));
    while swaps.len() < keys.len() {
        let page = &keys[swaps.len()..keys.len().min(swaps.len() + PAGE)];
        for (key, value) in page.iter().zip(store.fetch(page).await?) {
            let planned = work.stored.fingerprints.event(key);
            let value = value.filter(|value| Some(fingerprint(key, value)) == planned);
            let (Some(value), Some(((new, _), revision))) = (value, saved.next()) else {
                return Ok(false);
            };
            let old = identity(&value).unwrap_or_else(|| value.clone());
            swaps.push(Swap { new, old, revision });
            if copied.binary_search(&(key.version as usize)).is_ok() {
                let record = Record {
                    key: key.clone(),
                    value,
                };
                size = size.plus(Size::of(&record.encode()?));
                copies.extend(places.next().map(|place| moved(record, place)));
            }
        }
        let is_too_large = size.bytes > 2 * MOST_BYTES as u64 || !size.fits(store.limit());
        if is_too_large && !create(store, std::mem::take(&mut copies)).await?.is_empty() {
            return Ok(false);
        }
    }
    let length = work.stored.fingerprints.events(stream).len() as u64;
    Ok(store.replace(&copies, &swaps, length).await?)
}
