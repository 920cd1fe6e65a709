//! Reads all records of a store, and writes them as an export.

use std::collections::VecDeque;
use std::io::{self, Write};

use tokio::task::spawn_blocking;

use super::error::BackupError;
use super::format::{Counts, Encoder, Key, Record};
use super::gaps::{self, Gap};
use super::requests::{self, Listing, PAGE, Records};
use crate::eventstore::error::StoreError;
use crate::term::Term;

/// Writes the export, and returns `output` with its counts. `check` fails if the store is not one
/// to export. `warn` gets a message for each stream with a gap.
pub(super) async fn export<W: Write + Send + 'static>(
    store: &impl Records,
    check: impl Fn() -> Result<(), StoreError>,
    mut output: W,
    progress: impl Fn(u64, Option<u64>),
    warn: impl Fn(&str),
) -> Result<(W, Counts), BackupError> {
    // Check before the listing, which waits for a leader. Check again afterwards, because the
    // listing may be the first request to find a node that runs the store.
    check()?;
    let Listing {
        streams, snapshots, ..
    } = store.list().await?;
    check()?;
    let total = streams.iter().map(|(_, length)| length).sum::<u64>() + snapshots.len() as u64;
    let snapshots = snapshots.into_iter().map(|(key, _)| key);
    let keys = streams.into_iter().flat_map(events_of).chain(snapshots);
    let (mut keys, mut unread) = (keys.peekable(), VecDeque::new());
    let (mut encoder, mut first) = (Encoder::new(), None);
    loop {
        progress(encoder.counts.records(), Some(total));
        unread.extend(keys.by_ref().take(PAGE.saturating_sub(unread.len())));
        let page = Vec::from_iter(unread.iter().take(PAGE).cloned());
        if page.is_empty() {
            break;
        }
        let values = store.fetch(&page).await?;
        for (key, value) in page.into_iter().zip(values) {
            unread.pop_front();
            let record = match value {
                Some(value) => Record { key, value },
                // Skip a snapshot that has disappeared since the listing, because applications
                // delete snapshots. If the cause was a reset of the store, the check of `first`
                // below fails.
                None if key.source.is_some() && first.is_some() => continue,
                None => {
                    // Continue this stream with the versions that it has, in place of those that
                    // its length has suggested.
                    let gap = gap_at(store, &key).await?;
                    warn(&gaps::warning(&key.stream, &gap));
                    let is_listed = |next: &Key| next.source.is_none() && next.stream == key.stream;
                    while keys.next_if(is_listed).is_some() {}
                    unread.retain(|next| !is_listed(next));
                    let later = gap.later.into_iter();
                    let later = later.map(|version| Key::event(&key.stream, version));
                    unread = later.chain(unread).collect();
                    break;
                }
            };
            encoder.add(&record)?;
            first.get_or_insert(record);
        }
        output = write(output, encoder.take()).await?;
    }
    if let Some(first) = &first {
        requests::confirm(store, first).await?;
    }
    let counts = encoder.counts;
    Ok((write(output, encoder.finish()).await?, counts))
}

/// Returns the gap that begins at `missing`. Fails if there is none, because the store must then
/// have been reset.
async fn gap_at(store: &impl Records, missing: &Key) -> Result<Gap, BackupError> {
    let stream = &missing.stream;
    let gap = store.gaps(Some(stream)).await?.remove(stream);
    let gap = gap.filter(|gap| missing.source.is_none() && gap.missing == missing.version);
    gap.ok_or_else(|| BackupError::Reset(missing.to_string()))
}

fn events_of((stream, length): (Term, u64)) -> impl Iterator<Item = Key> {
    (0..length).map(move |version| Key::event(&stream, version))
}

/// Writes on another thread, so that the node answers ticks while a pipe is full.
async fn write<W>(mut output: W, bytes: Vec<u8>) -> Result<W, BackupError>
where
    W: Write + Send + 'static,
{
    let written = spawn_blocking(move || {
        output.write_all(&bytes)?;
        output.flush().map(|()| output)
    });
    let written = written.await.map_err(io::Error::from).flatten();
    written.map_err(BackupError::Write)
}
