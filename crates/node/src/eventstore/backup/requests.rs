//! Lists, reads and writes records in khepri, by scripts that the leader's node evaluates.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::conflicts::fingerprint;
use super::error::BackupError;
use super::format::{Key, Record, integer};
use super::gaps::{self, Gaps};
use super::paths::{self, Swap, path};
use crate::eventstore::append::MOST_EVENTS;
use crate::eventstore::error::StoreError;
use crate::eventstore::exesdb::ReplicaClient;
use crate::eventstore::fetch::{Limit, excess};
use crate::eventstore::link::{millis, tagged};
use crate::eventstore::records::utf8;
use crate::eventstore::store::Store;
use crate::otp::erpc::Script;
use crate::term::{Term, decode, from_term};

/// The most records that one request reads.
pub(super) const PAGE: usize = 500;

/// What a store holds at one moment, in the order of an export.
pub(super) struct Listing {
    /// The name and the length of each stream.
    pub(super) streams: Vec<(Term, u64)>,
    /// Each snapshot, with a number that changes when the snapshot is replaced.
    pub(super) snapshots: Vec<(Key, u64)>,
    /// The time that the listing took on the node.
    pub(super) duration: Duration,
    /// The time on the node, in microseconds since 1970.
    pub(super) epoch: i64,
}

/// The result of [`Records::create`].
#[derive(Default)]
pub(super) struct Created {
    /// The number of records that did not exist before.
    pub(super) count: u64,
    /// Whether a request that was repeated may have created more.
    pub(super) is_lower_bound: bool,
    /// The index of each record that the store does not have afterwards, in ascending order.
    pub(super) left: Vec<(usize, Obstacle)>,
}

/// Why a record was not created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Obstacle {
    /// The store has another record in its place.
    Differs,
    /// The stream does not end with the event before it.
    Missing,
}

/// What an import or a restore asks of a store. Tests replace it by a model. Repeating a request
/// does no harm.
pub(super) trait Records {
    fn limit(&self) -> Limit;

    /// Returns the most events that one command may replace.
    fn most_swaps(&self) -> usize {
        MOST_EVENTS
    }

    async fn list(&self) -> Result<Listing, StoreError>;

    /// Checks `stream` for a gap, or else all streams.
    async fn gaps(&self, stream: Option<&Term>) -> Result<Gaps, StoreError>;

    /// Returns the values of the first keys, and at least one.
    async fn fetch(&self, keys: &[Key]) -> Result<Vec<Option<Term>>, StoreError>;

    /// Returns a number for each key that changes when its record is replaced.
    async fn revisions(&self, keys: &[Key]) -> Result<Vec<u64>, StoreError>;

    /// Creates in one Raft command the records that do not exist. They are either events or
    /// snapshots. It creates no event of a stream after one that differs or is missing.
    async fn create(&self, records: &[Record]) -> Result<Created, StoreError>;

    /// Creates `copies` and writes `swaps` in one Raft command. Returns `false`, and changes
    /// nothing, unless the stream of the swaps still has `length` events and all their old ones.
    async fn replace(
        &self,
        copies: &[Record],
        swaps: &[Swap],
        length: u64,
    ) -> Result<bool, StoreError>;

    /// Deletes those of the snapshots that still have these revisions.
    async fn delete(&self, snapshots: &[(Key, u64)]) -> Result<(), StoreError>;

    /// Lets the members drop their Raft logs, if they can.
    async fn compact(&self);
}

pub(super) async fn list(leader: ReplicaClient) -> Result<Listing, StoreError> {
    type Listed = ((Vec<Term>, Term, Vec<(Term, u64)>), u64, i64);
    let key = |entry: &Term| {
        let [_, source, stream, version] = entry.as_list()? else {
            return None;
        };
        let key = Key {
            source: Some(source.clone()),
            stream: stream.clone(),
            version: utf8(version)?.parse().ok()?,
        };
        (path(&key) == *entry).then_some(key)
    };
    let limit = Limit::of(&leader.link);
    let script = Script::new(include_bytes!("list.etf"))
        .bind("MostBytes", integer(limit.bytes as u64))
        .bind("MostTerms", integer(limit.terms as u64));
    let answer: Result<Listed, (usize, usize, String)> = leader.evaluate_first(script).await?;
    let ((paths, revisions, mut streams), micros, epoch) =
        answer.map_err(|(size, most, unit)| {
            let what = "the list of the streams and snapshots";
            StoreError::TooLarge(excess(what, size, most, &unit))
        })?;
    let decoded = revisions
        .as_binary()
        .and_then(|bytes| decode(bytes.clone()).ok());
    let decoded = decoded.and_then(|revisions| from_term::<Vec<u64>>(&revisions).ok());
    let decoded = decoded.filter(|revisions| revisions.len() == paths.len());
    let revisions = decoded.ok_or_else(|| leader.unexpected(&revisions))?;
    let snapshots = paths
        .iter()
        .zip(revisions)
        .map(|(path, revision)| Ok((key(path).ok_or_else(|| leader.unexpected(path))?, revision)));
    let mut snapshots = snapshots.collect::<Result<Vec<_>, StoreError>>()?;
    streams.sort_unstable();
    snapshots.sort_unstable();
    Ok(Listing {
        streams,
        snapshots,
        duration: Duration::from_micros(micros),
        epoch,
    })
}

/// Returns the values of the first keys: at least one, and as many as fit into a page.
pub(super) async fn fetch(
    leader: ReplicaClient,
    keys: &[Key],
) -> Result<Vec<Option<Term>>, StoreError> {
    let paths = keys.iter().map(path);
    let answers = leader
        .fetch(paths.collect(), || keys[0].to_string())
        .await?;
    let values = answers.iter().map(|answer| match tagged(answer, "ok") {
        Some([value]) => Ok(Some(value.clone())),
        _ if is_not_found(answer) => Ok(None),
        _ => Err(leader.unexpected(answer)),
    });
    values.collect()
}

/// Recognizes `{error, {khepri, node_not_found, Details}}`.
fn is_not_found(answer: &Term) -> bool {
    let reason = || tagged(tagged(answer, "error")?.first()?, "khepri")?.first();
    reason().and_then(Term::as_atom) == Some("node_not_found")
}

/// Checks that the store still has `record`. A store that was reset does not, even if it has
/// grown again.
pub(super) async fn confirm(store: &impl Records, record: &Record) -> Result<(), BackupError> {
    match has(store, record).await? {
        true => Ok(()),
        false => Err(BackupError::Reset(record.key.to_string())),
    }
}

async fn has(store: &impl Records, record: &Record) -> Result<bool, StoreError> {
    let values = store.fetch(std::slice::from_ref(&record.key)).await?;
    let hash = |value| fingerprint(&record.key, value);
    Ok(matches!(&values[..], [Some(value)] if hash(value) == hash(&record.value)))
}

impl Store {
    /// Runs a script on the leader. Also returns whether it was sent more than once. It builds the
    /// script for each attempt, because keeping a copy for a retry would slow every request.
    async fn write<T: DeserializeOwned>(
        &self,
        script: impl Fn() -> Script,
    ) -> Result<(T, bool), StoreError> {
        let (script, is_sent) = (&script, &AtomicBool::new(false));
        let request = self.on_leader(|leader| async move {
            self.shared.locator.check_writing(&leader.node)?;
            let is_repeated = is_sent.swap(true, Ordering::Relaxed);
            Ok((leader.evaluate(script()).await?, is_repeated))
        });
        let answer = request.await?;
        self.wait_for_triggers().await;
        Ok(answer)
    }

    /// Waits until khepri has run the triggers of the last request, so that their queue stays
    /// short. It gives up silently, because the writes of others can keep that queue long.
    async fn wait_for_triggers(&self) {
        let Some(leader) = self.shared.locator.last_leader() else {
            return;
        };
        let (function, limit) = (("sys", "statistics"), self.timeout / 2);
        let [handler, get] = ["khepri_event_handler", "get"].map(Term::atom);
        let arguments = vec![handler, get, millis(limit)];
        let _ = leader
            .link
            .rpc(&leader.node, function, arguments, limit)
            .await;
    }
}

impl Records for Store {
    fn limit(&self) -> Limit {
        Limit::of(&self.shared.locator.link)
    }

    async fn list(&self) -> Result<Listing, StoreError> {
        self.on_leader(list).await
    }

    async fn gaps(&self, stream: Option<&Term>) -> Result<Gaps, StoreError> {
        self.on_leader(|leader| gaps::find(leader, stream.cloned()))
            .await
    }

    async fn fetch(&self, keys: &[Key]) -> Result<Vec<Option<Term>>, StoreError> {
        self.on_leader(|leader| fetch(leader, keys)).await
    }

    async fn revisions(&self, keys: &[Key]) -> Result<Vec<u64>, StoreError> {
        let script = Script::new(include_bytes!("revisions.etf"));
        let script = &script.bind("Paths", Term::list(keys.iter().map(path)));
        let request = |leader: ReplicaClient| async move { leader.evaluate(script.clone()).await };
        self.on_leader(request).await
    }

    async fn create(&self, records: &[Record]) -> Result<Created, StoreError> {
        let script = || {
            let plain = records.iter().map(|record| path(&record.key));
            Script::new(include_bytes!("create.etf"))
                .bind("Paths", Term::list(plain))
                .bind("Firsts", Term::list(paths::firsts(records)))
                .bind("Patterns", Term::list(paths::creations(records)))
                .bind("Values", values(records))
        };
        let ((count, raced, left), is_repeated): ((u64, bool, Vec<_>), _) =
            self.write(script).await?;
        let has_existed = count + (left.len() as u64) < records.len() as u64;
        Ok(Created {
            count,
            is_lower_bound: raced || is_repeated && has_existed,
            left,
        })
    }

    async fn replace(
        &self,
        copies: &[Record],
        swaps: &[Swap],
        length: u64,
    ) -> Result<bool, StoreError> {
        let new = || swaps.iter().map(|swap| &swap.new);
        let script = || {
            let patterns = paths::replacement(copies, swaps, length);
            Script::new(include_bytes!("replace.etf"))
                .bind("Patterns", Term::list(patterns))
                .bind("Values", values(copies.iter().chain(new())))
        };
        match (self.write(script).await?, new().next_back()) {
            // Look at the stream after a repeated request, whose first attempt may have succeeded.
            ((false, true), Some(last)) => has(self, last).await,
            ((is_replaced, _), _) => Ok(is_replaced),
        }
    }

    async fn delete(&self, snapshots: &[(Key, u64)]) -> Result<(), StoreError> {
        let script = || {
            let snapshots = snapshots.iter();
            let patterns = snapshots.map(|(key, revision)| paths::unchanged(key, *revision));
            Script::new(include_bytes!("delete.etf")).bind("Patterns", Term::list(patterns))
        };
        self.write::<bool>(script).await.map(drop)
    }

    async fn compact(&self) {
        let absent = format!("beamlink-{:032x}", rand::random::<u128>());
        let script = Script::new(include_bytes!("compact.etf"));
        let script = script.bind("Absent", Term::list([absent.into()]));
        // Try only once, and ignore an error, because all records are stored already.
        if let Ok(leader) = self.leader().await {
            let _ = leader.evaluate::<bool>(script).await;
        }
    }
}

fn values<'a>(records: impl IntoIterator<Item = &'a Record>) -> Term {
    Term::list(records.into_iter().map(|record| record.value.clone()))
}
