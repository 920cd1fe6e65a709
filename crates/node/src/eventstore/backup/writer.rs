//! Creates records in batches, for an import and for a restore.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::mem::take;

use tokio::sync::mpsc;

use super::format::{FormatError, Key, Record};
use super::input::read_blocking;
use super::requests::{Obstacle, Records};
use crate::eventstore::error::StoreError;
use crate::eventstore::fetch::{Limit, terms_in};
use crate::term::Term;

/// The most records and bytes of one transaction. Larger ones gain nothing, and block the leader
/// for longer.
pub(super) const BATCH: (usize, u64) = (250, 256 << 10);
/// The most records that may stay in the Raft log, which a member loads whole when it restarts.
/// khepri 0.17 compacts the log only after 4,096 commands, and each of ours has many records.
const LONGEST_LOG: u64 = 4096;

/// The size of encoded records.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Size {
    pub(super) bytes: u64,
    pub(super) terms: u64,
}

impl Size {
    pub(super) fn of(encoded: &[u8]) -> Size {
        Size {
            bytes: encoded.len() as u64,
            terms: terms_in(encoded) as u64,
        }
    }

    pub(super) fn plus(self, other: Size) -> Size {
        Size {
            bytes: self.bytes + other.bytes,
            terms: self.terms + other.terms,
        }
    }

    pub(super) fn fits(self, limit: Limit) -> bool {
        self.bytes <= limit.bytes as u64 && self.terms <= limit.terms as u64
    }
}

/// Groups records into batches. A batch has either events or snapshots, and a record that is larger
/// than a batch goes alone.
pub(super) struct Batcher {
    limit: Limit,
    records: Vec<Record>,
    size: Size,
}

impl Batcher {
    pub(super) fn new(limit: Limit) -> Batcher {
        Batcher {
            limit,
            records: Vec::new(),
            size: Size::default(),
        }
    }

    /// Adds a record. Returns the batch before it, if the record does not fit into that.
    pub(super) fn push(&mut self, record: Record, size: Size) -> Option<Vec<Record>> {
        let together = self.size.plus(size);
        let is_full =
            self.records.len() >= BATCH.0 || together.bytes > BATCH.1 || !together.fits(self.limit);
        let is_other_kind =
            |last: &Record| last.key.source.is_some() != record.key.source.is_some();
        let ends = is_full || self.records.last().is_some_and(is_other_kind);
        let batch = if ends { self.take() } else { None };
        self.records.push(record);
        self.size = self.size.plus(size);
        batch
    }

    /// Returns the records that were added since the last batch.
    pub(super) fn take(&mut self) -> Option<Vec<Record>> {
        self.size = Size::default();
        Some(take(&mut self.records)).filter(|records| !records.is_empty())
    }
}

/// Reads records on another thread, one batch ahead of the caller, so that the node answers ticks
/// while a file or a pipe blocks. The channel gets all records before the first error.
pub(super) fn read_ahead<T: Send + 'static>(
    limit: Limit,
    read: impl FnOnce(&mut Sender) -> Result<T, FormatError> + Send + 'static,
) -> (
    mpsc::Receiver<Vec<Record>>,
    impl Future<Output = Result<T, FormatError>>,
) {
    let (channel, receiver) = mpsc::channel(1);
    let reading = read_blocking(move || {
        let batcher = Batcher::new(limit);
        let mut sender = Sender { channel, batcher };
        let result = read(&mut sender);
        sender.flush();
        result
    });
    (receiver, reading)
}

/// Takes the records of [`read_ahead`]. Its methods block.
pub(super) struct Sender {
    channel: mpsc::Sender<Vec<Record>>,
    batcher: Batcher,
}

impl Sender {
    /// Adds a record. Fails if the receiver was dropped, so that the reading stops.
    pub(super) fn push(&mut self, (record, size): (Record, Size)) -> Result<(), FormatError> {
        let batch = self.batcher.push(record, size);
        let sent = batch.map_or(Ok(()), |batch| self.channel.blocking_send(batch));
        sent.map_err(|_| FormatError::Read(ErrorKind::BrokenPipe.into()))
    }

    /// Ends the current batch.
    pub(super) fn flush(&mut self) {
        if let Some(batch) = self.batcher.take() {
            let _ = self.channel.blocking_send(batch);
        }
    }
}

/// Creates records, with one request under way, and skips what does not fit the store.
#[derive(Default)]
pub(super) struct Writer {
    /// The numbers of the events and of the snapshots that it has created.
    pub(super) events: u64,
    pub(super) snapshots: u64,
    /// Whether a request that was repeated may have created more.
    pub(super) is_lower_bound: bool,
    /// Each snapshot that was not created, and the first such event of each stream.
    pub(super) obstacles: Vec<(Key, Obstacle)>,
    /// The streams whose further events and snapshots it skips.
    pub(super) closed: BTreeSet<Term>,
    /// The first record that the store is known to have had.
    pub(super) first: Option<Record>,
}

impl Writer {
    /// Creates the records of one batch that the store lacks.
    pub(super) async fn write(
        &mut self,
        store: &impl Records,
        mut batch: Vec<Record>,
    ) -> Result<(), StoreError> {
        batch.retain(|record| !self.closed.contains(&record.key.stream));
        let Some(head) = batch.first() else {
            return Ok(());
        };
        let created = store.create(&batch).await?;
        self.is_lower_bound |= created.is_lower_bound;
        match head.key.source {
            None => self.events += created.count,
            Some(_) => self.snapshots += created.count,
        }
        for &(index, obstacle) in &created.left {
            if let Some(Record { key, .. }) = batch.get(index)
                && (key.source.is_some() || self.closed.insert(key.stream.clone()))
            {
                self.obstacles.push((key.clone(), obstacle));
            }
        }
        if self.first.is_none() {
            let is_stored = |index: &usize| created.left.iter().all(|(left, _)| left != index);
            self.first = (0..batch.len())
                .find(is_stored)
                .map(|index| batch.swap_remove(index));
        }
        Ok(())
    }
}

/// Starts a compaction of the Raft log if writing so many records has made it large.
pub(super) async fn compact_after(store: &impl Records, records: u64) {
    if records > LONGEST_LOG {
        store.compact().await;
    }
}
