//! Sends the requests of a backup's thread to the leader, and collects ExESDB's pushes.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::NodeName;
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::{Key, is_name};
use crate::eventstore::backup::gaps::{self, Gap};
use crate::eventstore::backup::requests::{self, Listing};
use crate::eventstore::backup::table::detached;
use crate::eventstore::error::StoreError;
use crate::eventstore::exesdb::{AT_ONCE, ReplicaClient};
use crate::eventstore::link::millis;
use crate::eventstore::records::as_map;
use crate::eventstore::store::Store;
use crate::lock::Lock;
use crate::otp::erpc::Script;
use crate::term::{Term, from_term, to_term};

/// How long one call collects pushes.
const COLLECTION: Duration = Duration::from_millis(500);
/// The pause between two such calls. They overlap, so that no push falls between them.
const BETWEEN_COLLECTIONS: Duration = Duration::from_millis(350);

/// The most Raft entries, and writes in them, that one round looks at. A listing is cheaper than
/// more of them.
pub(super) const MOST_ENTRIES: i64 = 4000;

/// The highest version that was pushed for each stream.
pub(super) type Pushed = BTreeMap<Term, u64>;

/// Why copying has stopped.
#[derive(Debug)]
pub(super) enum Failure {
    Store(StoreError),
    Disk(BackupError),
    /// The store lacks this event of the file, or shows another sign of an erasure there.
    Lost(Key),
}

/// What some entries of the Raft log have written.
#[derive(Debug, Default)]
pub(super) struct Logged {
    /// The events that they have created or overwritten, or have tried to.
    pub(super) events: Vec<Key>,
    /// Whether the entries have changed no event and no snapshot besides `events`.
    pub(super) is_whole: bool,
}

/// The state of a store. It is equal as long as nobody writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Revision {
    /// The pid of the leader's ra server.
    pub(super) server: Option<Term>,
    /// The index of the last Raft entry that it has applied; `None` if ra does not tell.
    pub(super) applied: Option<i64>,
}

/// What a backup asks of a store. Tests replace it by a model.
pub(super) trait Leader {
    /// Has a majority confirm the leader. The other requests go to this ra server, or fail.
    fn confirm(&mut self) -> Result<Revision, StoreError>;

    fn list(&mut self) -> Result<Listing, StoreError>;

    /// Returns the values of the first keys, and at least one.
    fn fetch(&mut self, keys: &[Key]) -> Result<Vec<Option<Term>>, StoreError>;

    /// Returns the gap of `stream`, if it has one.
    fn gap(&mut self, stream: &Term) -> Result<Option<Gap>, StoreError>;

    /// Looks at the entries with these indexes. An error counts as entries that are not understood.
    fn logged(&mut self, indexes: RangeInclusive<i64>) -> Logged;

    /// Returns the pushes since the last call. Further ones are collected only if `listens` is set.
    fn pushed(&mut self, listens: bool) -> Pushed;
}

/// The leader of a real store. Its methods block.
pub(super) struct StoreLeader {
    store: Store,
    confirmed: Option<ReplicaClient>,
    pushed: Arc<Mutex<Pushed>>,
    /// Tells the [`Listener`] whether to collect pushes. It closes when the listener is dropped.
    listens: watch::Sender<bool>,
}

/// Collects the pushes for a [`StoreLeader`]. Dropping the listener also cancels the leader's
/// requests, and so stops the backup's thread.
pub(super) struct Listener {
    store: Store,
    pushed: Arc<Mutex<Pushed>>,
    listens: watch::Receiver<bool>,
}

impl StoreLeader {
    pub(super) fn new(store: &Store) -> (StoreLeader, Listener) {
        let (sender, receiver) = watch::channel(false);
        let listener = Listener {
            store: store.clone(),
            pushed: Arc::default(),
            listens: receiver,
        };
        let leader = StoreLeader {
            store: store.clone(),
            confirmed: None,
            pushed: listener.pushed.clone(),
            listens: sender,
        };
        (leader, listener)
    }

    /// Returns the node that was last confirmed as the leader.
    pub(super) fn node(&self) -> Option<&NodeName> {
        self.confirmed.as_ref().map(|leader| &leader.node)
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.listens.is_closed()
    }

    /// Runs `request` as a task of the node, and waits for it. Unlike `block_on`, this cannot panic
    /// when the node's tokio runtime shuts down.
    fn wait<T: Send + 'static>(
        &self,
        request: impl Future<Output = Result<T, StoreError>> + Send + 'static,
    ) -> Result<T, StoreError> {
        let ((sender, answer), listens) = (mpsc::channel(), self.listens.clone());
        let runtime = self.store.shared.locator.link.runtime();
        runtime.tokio().spawn(Box::pin(async move {
            tokio::select! {
                () = listens.closed() => {}
                result = request => drop(sender.send(result)),
            }
        }));
        answer.recv().unwrap_or(Err(StoreError::NotConnected))
    }

    /// Sends a request to the confirmed leader, and gives up if the store elects another one.
    fn ask<T: Send + 'static, F>(
        &self,
        request: impl FnOnce(ReplicaClient) -> F,
    ) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        let leader = self.confirmed.clone().ok_or(StoreError::NoLeader)?;
        let (locator, request) = (self.store.shared.locator.clone(), request(leader.clone()));
        self.wait(async move { locator.unless_replaced(&leader, request).await })
    }
}

impl Leader for StoreLeader {
    fn confirm(&mut self) -> Result<Revision, StoreError> {
        let store = self.store.clone();
        let (leader, applied) = self.wait(async move {
            let leader = confirmed_leader(&store).await?;
            let applied = last_applied(&leader).await?;
            Ok((leader, applied))
        })?;
        let server = leader.server.clone();
        self.confirmed = Some(leader);
        Ok(Revision { server, applied })
    }

    fn list(&mut self) -> Result<Listing, StoreError> {
        self.store.shared.locator.check_exporting()?;
        self.ask(requests::list)
    }

    fn fetch(&mut self, keys: &[Key]) -> Result<Vec<Option<Term>>, StoreError> {
        let keys = keys.to_vec();
        self.ask(|leader| async move { requests::fetch(leader, &keys).await })
    }

    fn gap(&mut self, stream: &Term) -> Result<Option<Gap>, StoreError> {
        let mut gaps = self.ask(|leader| gaps::find(leader, Some(stream.clone())))?;
        Ok(gaps.remove(stream))
    }

    fn logged(&mut self, indexes: RangeInclusive<i64>) -> Logged {
        let (first, last) = indexes.into_inner();
        if !(0..MOST_ENTRIES).contains(&last.saturating_sub(first)) {
            return Logged::default();
        }
        let script = Script::new(include_bytes!("logged.etf"));
        let script = script.bind("First", first).bind("Last", last);
        let script = script.bind("Most", MOST_ENTRIES);
        let request =
            |leader: ReplicaClient| async move { leader.evaluate_first::<Vec<Term>>(script).await };
        let Ok(entries) = self.ask(request) else {
            return Logged::default();
        };
        let events = Vec::from_iter(entries.iter().filter_map(event));
        let is_whole = events.len() == entries.len();
        Logged { events, is_whole }
    }

    fn pushed(&mut self, listens: bool) -> Pushed {
        self.listens.send_replace(listens);
        std::mem::take(&mut self.pushed.lock().unpoisoned())
    }
}

/// Returns the leader, also if it is alone in its store while other members are missed. The client
/// refuses such a node. The backup follows it, because it acknowledges Elixir's appends, and
/// deletes them when it meets another node.
async fn confirmed_leader(store: &Store) -> Result<ReplicaClient, StoreError> {
    let (locator, limit) = (&store.shared.locator, store.timeout / 2);
    if let Err(StoreError::Alone { node, .. }) = locator.last_health().led_by()
        && let Some(lone) = locator.replica(&node, limit)
        && lone.confirm_leader().await == Ok(1)
    {
        return Ok(lone);
    }
    store.leader().await
}

/// Reads a counter of ra, which sends no message to its server.
async fn last_applied(leader: &ReplicaClient) -> Result<Option<i64>, StoreError> {
    let (node, function) = (&leader.node, ("ra", "key_metrics"));
    let server =
        to_term(&(&leader.store, node)).map_err(|error| StoreError::failed(node, error))?;
    let metrics = leader
        .link
        .rpc(node, function, vec![server], AT_ONCE)
        .await?;
    Ok(as_map(&metrics).and_then(|metrics| metrics.get_atom("last_applied")?.as_int()))
}

impl Listener {
    /// Collects pushes while the backup asks for them.
    pub(super) async fn run(mut self) -> Infallible {
        let mut calls = JoinSet::new();
        while self.listens.wait_for(|listens| *listens).await.is_ok() {
            while calls.try_join_next().is_some() {}
            if let Some(leader) = self.store.shared.locator.last_leader() {
                calls.spawn(collect(leader, self.pushed.clone()));
            }
            sleep(BETWEEN_COLLECTIONS).await;
        }
        std::future::pending().await
    }
}

/// Adds the pushes of the next [`COLLECTION`] to `pushed`. It ignores errors, because the next
/// listing finds the same events.
async fn collect(leader: ReplicaClient, pushed: Arc<Mutex<Pushed>>) {
    let topic = format!("{}:$all", leader.store.as_str());
    let script = Script::new(include_bytes!("pushes.etf")).bind("Topic", topic);
    let script = script.bind("Wait", millis(COLLECTION));
    let events: Vec<Term> = leader.evaluate_first(script).await.unwrap_or_default();
    let mut pushed = pushed.lock().unpoisoned();
    for key in events.iter().filter_map(event) {
        let version = pushed.entry(key.stream).or_default();
        *version = key.version.max(*version);
    }
}

/// Reads `{Stream, Version}`.
fn event(term: &Term) -> Option<Key> {
    let (stream, version): (Term, u64) = from_term(term).ok()?;
    is_name(&stream).then(|| Key::event(&detached(&stream), version))
}
