//! Opens a store, and repeats requests to it until their time is up.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, sleep, timeout};

use super::error::StoreError;
use super::exesdb::ReplicaClient;
use super::health::Health;
use super::link::Link;
use super::locator::{Locator, PAUSE, discover};
use super::turns::Turns;
use crate::NodeName;
use crate::cluster::exesdb::store::STARTING;
use crate::runtime::Runtime;

const TIMEOUT: Duration = Duration::from_secs(15);
/// Longer times are cut to this one, so that no deadline is past the end of the clock.
const LONGEST: Duration = Duration::from_secs(24 * 3600);
/// How many writes may be under way. The requests of all other clients queue behind them.
const CONCURRENT_APPENDS: usize = 32;

/// A node of this program, through which a [`Store`] is reached.
pub trait LocalNode {
    /// Returns the [`Runtime`] that manages the node's processes and connections.
    fn runtime(&self) -> &Runtime;
}

/// A client for one ExESDB store.
///
/// Open a store once and clone it: clones take turns when they append to the same stream. A `Store`
/// does not keep the local node alive.
///
/// ```no_run
/// # async fn example(node: beamlink::Node) -> Result<(), beamlink::eventstore::StoreError> {
/// let store = beamlink::eventstore::Store::open(&node, "reg_gh").await?;
/// store.health().await.writable()?;
/// for (stream, version) in store.streams().await? {
///     println!("{stream} is at version {version}");
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
pub struct Store {
    pub(super) shared: Arc<Shared>,
    pub(super) timeout: Duration,
    /// The node that gets the requests in place of the leader. Only an export sets it.
    pub(super) replica: Option<NodeName>,
    /// Whether the requests are the polls of a subscription. These pause between failed logins
    /// through ssh, whereas a program's call is never delayed.
    pub(super) is_polling: bool,
}

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) locator: Arc<Locator>,
    /// Dropping it ends the tasks of the locator.
    _alive: watch::Receiver<()>,
    pub(super) turns: Turns,
    pub(super) appends: Semaphore,
    /// Wakes the subscriptions after an append.
    pub(super) appended: watch::Sender<()>,
}

impl Store {
    /// Opens the store `name` through the peers of `node`.
    ///
    /// A connection to one member or gateway node is enough. A [`Node`](crate::Node) then connects
    /// to the members, and a [`Visitor`](crate::node::Visitor) reaches them through its peer. If no
    /// peer knows any store yet, this waits for up to 15 s. If the only node with the store
    /// [has just started](StoreError::Starting), it waits for up to 30 s more.
    ///
    /// # Errors
    /// Returns [`StoreError::NotConnected`] or [`StoreError::NoStore`],
    /// [`StoreError::Unsupported`] for a store of ReckonDB, [`StoreError::Incompatible`] if the
    /// store lacks a function that the client needs, and [`StoreError::Failed`] if a peer does not
    /// answer. A store that lacks only a function for writing can be opened and read.
    pub async fn open(node: &impl LocalNode, name: &str) -> Result<Store, StoreError> {
        let store = Store::open_at_once(node, name).await?;
        let (locator, begin) = (&store.shared.locator, Instant::now());
        while matches!(locator.last_health().led_by(), Err(StoreError::Starting(_)))
            && begin.elapsed() < STARTING
        {
            sleep(PAUSE).await;
            locator.survey().await;
        }
        Ok(store)
    }

    /// Opens a store like [`Store::open`], but leaves it to each request to wait for a node that
    /// has just started.
    #[doc(hidden)]
    pub async fn open_at_once(node: &impl LocalNode, name: &str) -> Result<Store, StoreError> {
        let link = Link::new(node.runtime());
        let no_store = |known| StoreError::NoStore {
            store: name.to_owned(),
            known,
        };
        let stores = persist(&link, TIMEOUT, || async {
            match discover(&link).await? {
                stores if stores.is_empty() && !link.is_final() => Err(no_store(Vec::new())),
                stores => Ok(stores),
            }
        });
        let stores = stores.await?;
        let Some((store, sighting)) = stores.iter().find(|(store, _)| store.as_str() == name)
        else {
            return Err(no_store(
                stores
                    .keys()
                    .map(|store| store.as_str().to_owned())
                    .collect(),
            ));
        };
        if !sighting.is_exesdb {
            return Err(StoreError::Unsupported(name.to_owned()));
        }
        let locator = Arc::new(Locator::new(link, store.clone()));
        let shared = Arc::new(Shared {
            _alive: locator.stores.subscribe(),
            locator,
            turns: Turns::default(),
            appends: Semaphore::new(CONCURRENT_APPENDS),
            appended: watch::Sender::new(()),
        });
        // Find the store's members right away, because our only peer may be gone by the time of the
        // first request.
        shared.locator.survey().await;
        shared.locator.check_opening()?;
        Ok(Store {
            shared,
            timeout: TIMEOUT,
            replica: None,
            is_polling: false,
        })
    }

    /// Returns the names of the stores that the peers of `node` know, sorted.
    ///
    /// # Errors
    /// Fails if no peer is connected and answers within 15 s.
    pub async fn names(node: &impl LocalNode) -> Result<Vec<String>, StoreError> {
        let link = Link::new(node.runtime());
        let stores = persist(&link, TIMEOUT, || discover(&link)).await?;
        Ok(stores
            .keys()
            .map(|store| store.as_str().to_owned())
            .collect())
    }

    /// Returns the name of the store.
    pub fn name(&self) -> &str {
        self.shared.locator.store.as_str()
    }

    /// Returns a clone with a different time limit for each operation, including its retries. The
    /// default is 15 s, and the maximum is one day.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Store {
        Store {
            timeout: timeout.min(LONGEST),
            ..self.clone()
        }
    }

    /// Checks the health of the store.
    ///
    /// Asks each node for its own view of the store, and has a majority confirm the leader, as an
    /// append does. A member that does not answer within 2 s counts as down. If a member's log
    /// has unwritten entries, this waits until it moves, or counts as
    /// [stalled](super::StoreFault::Stalled) after 5 s. It waits in the same way for a gateway
    /// worker that may [hang](super::StoreFault::WorkersHang).
    pub async fn health(&self) -> Health {
        self.shared.locator.health().await
    }

    /// Returns the last known health of the store, without sending a request.
    ///
    /// The client updates it when it opens the store and when it loses the leader. Unlike
    /// [`health`](Store::health), this neither confirms the leader nor checks for stalled members,
    /// hanging workers or [too many visible beamlink nodes](super::StoreFault::TooManyGuests).
    pub fn last_health(&self) -> Health {
        self.shared.locator.last_health()
    }

    /// Returns the version of the last event of `stream`; `None` if it has no events.
    ///
    /// # Errors
    /// Fails if no leader answers in time.
    pub async fn version(&self, stream: &str) -> Result<Option<u64>, StoreError> {
        let length = self.on_leader(|leader| async move { leader.length(stream).await });
        Ok(length.await?.checked_sub(1))
    }

    /// Returns the name of each stream with the version of its last event. Streams whose names are
    /// not strings are omitted.
    ///
    /// # Errors
    /// Fails if no leader answers in time.
    pub async fn streams(&self) -> Result<BTreeMap<String, u64>, StoreError> {
        let lengths = self.on_leader(|leader| async move { leader.lengths(None).await });
        let lengths = lengths.await?.into_iter();
        Ok(lengths
            .filter_map(|(name, length)| Some((name, length.checked_sub(1)?)))
            .collect())
    }

    /// Returns the confirmed leader. A request to it may take half of the time limit, which leaves time to find out what happened.
    pub(super) async fn leader(&self) -> Result<ReplicaClient, StoreError> {
        let (locator, limit) = (&self.shared.locator, self.timeout / 2);
        if self.is_polling {
            locator.link.runtime().wait_before_login().await;
        }
        match &self.replica {
            Some(node) => locator
                .replica(node, limit)
                .ok_or_else(|| StoreError::failed(node, "it does not run the store")),
            None => locator.leader(limit).await,
        }
    }

    /// Repeats a request to the leader until it succeeds or the time is up.
    pub(super) async fn on_leader<T, F>(
        &self,
        request: impl Fn(ReplicaClient) -> F,
    ) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, StoreError>>,
    {
        let attempt = || async { request(self.leader().await?).await };
        persist(&self.shared.locator.link, self.timeout, attempt).await
    }

    /// Like [`Store::on_leader`], but does not confirm a leader that was confirmed a moment ago.
    /// The request must only read what is known to be committed.
    pub(super) async fn on_recent_leader<T, F>(
        &self,
        request: impl Fn(ReplicaClient) -> F,
    ) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, StoreError>>,
    {
        let locator = &self.shared.locator;
        let attempt = || async {
            match locator.recent_leader(self.timeout / 2) {
                Some(leader) if self.replica.is_none() => request(leader).await,
                _ => request(self.leader().await?).await,
            }
        };
        persist(&locator.link, self.timeout, attempt).await
    }
}

/// Repeats `attempt` until it succeeds. Returns the last error when the time is up, or when no
/// further attempt can succeed.
pub(super) async fn persist<T, F>(
    link: &Link,
    limit: Duration,
    attempt: impl Fn() -> F,
) -> Result<T, StoreError>
where
    F: Future<Output = Result<T, StoreError>>,
{
    let mut last = StoreError::Timeout(limit);
    let attempts = async {
        loop {
            match attempt().await {
                Err(_) if link.is_final() && link.peers().is_empty() => {
                    return Err(StoreError::NotConnected);
                }
                Err(error) if error.is_permanent() => return Err(error),
                Err(error) => last = error,
                done => return done,
            }
            sleep(PAUSE).await;
        }
    };
    let result = timeout(limit, attempts).await;
    result.unwrap_or(Err(last))
}
