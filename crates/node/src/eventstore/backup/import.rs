//! Creates the records of an export in a store, as they arrive.

use std::collections::BTreeMap;
use std::io::{BufReader, Read};

use super::error::BackupError;
use super::format::{Counts, FormatError, Key, Reader};
use super::requests::{self, Obstacle, Records as _};
use super::writer::{Sender, Size, Writer, compact_after, read_ahead};
use crate::eventstore::fetch::Limit;
use crate::eventstore::store::Store;
use crate::term::Term;

/// The result of an import.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Imported {
    /// The number of streams, events and snapshots in the export. The store now has all of them,
    /// except `omitted_snapshots`.
    pub counts: Counts,
    /// The number of events that this import has stored. The others were already in the store.
    pub stored_events: u64,
    /// The number of snapshots that this import has stored.
    pub stored_snapshots: u64,
    /// Whether `stored_events` and `stored_snapshots` may be too low. When a request is retried,
    /// for example after a timeout, records from its first attempt look as if they existed before.
    pub stored_is_lower_bound: bool,
    /// The number of streams that have events [under another name](super::Backup::keep_both).
    pub renamed: u64,
    /// The number of snapshots that [`keep_both`](super::Backup::keep_both) has left out, because
    /// they may describe another history, or the store has others in their places.
    pub omitted_snapshots: u64,
}

/// Imports the records of `input` that the store lacks.
pub(super) async fn import(
    store: &Store,
    input: impl Read + Send + 'static,
    progress: impl Fn(u64),
) -> Result<Imported, BackupError> {
    let locator = &store.shared.locator;
    store
        .on_leader(|leader| async move { locator.check_writing(&leader.node) })
        .await?;
    let limit = store.limit();
    let (mut receiver, reading) = read_ahead(limit, move |sender| read(input, limit, sender));
    let (mut writer, mut done) = (Writer::default(), 0);
    while let Some(batch) = receiver.recv().await {
        done += batch.len() as u64;
        let known = writer.obstacles.len();
        writer.write(store, batch).await?;
        let mut new = writer.obstacles[known..].iter();
        // An event does not fit the end of its stream if the store was reset, or if the stream has
        // a gap. Stop in the first case. The second one counts as a conflict.
        if new.any(|(_, obstacle)| *obstacle == Obstacle::Missing)
            && let Some(first) = &writer.first
        {
            requests::confirm(store, first).await?;
        }
        progress(done);
    }
    compact_after(store, writer.events + writer.snapshots).await;
    let (counts, mut gaps) = reading.await?;
    gaps.retain(|stream, _| !writer.closed.contains(stream));
    let after_gaps = gaps.into_values().map(|key| (key, Obstacle::Missing));
    writer.obstacles.extend(after_gaps);
    // Read the first record again, to detect a reset of the store during the import.
    if let Some(first) = &writer.first {
        requests::confirm(store, first).await?;
    }
    if let Some((first, _)) = writer.obstacles.first() {
        let (count, first) = (writer.obstacles.len() as u64, first.to_string());
        return Err(BackupError::Conflict { count, first });
    }
    Ok(Imported {
        counts,
        stored_events: writer.events,
        stored_snapshots: writer.snapshots,
        stored_is_lower_bound: writer.is_lower_bound,
        ..Imported::default()
    })
}

/// Sends the records of an export, but nothing of a stream from its gap on. Those events could fit
/// the end of another history. Returns the counts, and the first event after each gap.
fn read(
    input: impl Read,
    limit: Limit,
    sender: &mut Sender,
) -> Result<(Counts, BTreeMap<Term, Key>), FormatError> {
    let mut reader = Reader::within(BufReader::new(input), limit)?;
    let (mut gaps, mut previous) = (BTreeMap::new(), None);
    loop {
        let (offset, terms) = (reader.offset, reader.terms);
        let Some(record) = reader.next()? else {
            return Ok((reader.counts, gaps));
        };
        let key = &record.key;
        let before = previous.replace(key.clone());
        let continues = before.is_some_and(|before| key.continues(&before));
        if key.source.is_none() && key.version > 0 && !continues {
            gaps.entry(key.stream.clone()).or_insert(key.clone());
        }
        if !gaps.contains_key(&key.stream) {
            let (bytes, terms) = (reader.offset - offset, reader.terms - terms);
            sender.push((record, Size { bytes, terms }))?;
        }
    }
}
