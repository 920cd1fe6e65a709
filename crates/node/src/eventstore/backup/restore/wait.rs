//! Protects the nodes of a store, and waits until it is safe to restore it.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::NodeName;
use crate::cluster::exesdb::protect;
use crate::cluster::exesdb::store::{StoreFault, listed};
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::report::RestoreStage;
use crate::eventstore::backup::requests::Records as _;
use crate::eventstore::error::StoreError;
use crate::eventstore::health::Health;
use crate::eventstore::store::Store;
use crate::term::Term;

/// How long no stream may have grown. An append that is under way in a gateway arrives by then.
const QUIET: Duration = Duration::from_secs(10);
/// The shortest pause between two looks at the store.
const PAUSE: Duration = Duration::from_secs(1);
/// The pause after a listing, as a multiple of its duration. A leader commits nothing while it
/// lists its streams.
const REST_FACTOR: u32 = 10;

/// The settings of a wait.
#[derive(Debug, Clone, Copy)]
pub(in crate::eventstore::backup) struct Wait {
    pub(in crate::eventstore::backup) limit: Duration,
    pub(in crate::eventstore::backup) protects: bool,
    pub(in crate::eventstore::backup) is_alone: bool,
}

/// The lengths of all streams, and since when they have been the same.
struct Quiet {
    streams: Vec<(Term, u64)>,
    since: Instant,
    /// Whether they were ever seen to change.
    has_grown: bool,
}

impl Quiet {
    /// Notes a listing that was requested at `begin`. Returns why the writes may not have stopped.
    fn note(&mut self, streams: Vec<(Term, u64)>, begin: Instant) -> Option<String> {
        if streams != self.streams {
            (self.streams, self.since, self.has_grown) = (streams, Instant::now(), true);
        }
        let seconds = QUIET.as_secs();
        (begin < self.since + QUIET).then(|| match self.has_grown {
            false => format!("no stream may grow for {seconds} s"),
            true => format!(
                "streams have grown in the last {seconds} s; stop all writes to the store, but \
                 stop no node or application that contains ExESDB"
            ),
        })
    }
}

impl Wait {
    /// Returns once the store is ready, and reports each new reason to wait.
    pub(in crate::eventstore::backup) async fn run(
        self,
        store: &Store,
        report: &impl Fn(RestoreStage),
    ) -> Result<(), BackupError> {
        let mut reason = "the nodes have not answered".to_owned();
        let looks = async {
            let (mut protected, mut quiet) = (BTreeSet::new(), None);
            loop {
                let pause = match self.look(store, &mut protected, &mut quiet, report).await? {
                    None => return Ok(()),
                    Some((new, pause)) if new == reason => pause,
                    Some((new, pause)) => {
                        report(RestoreStage::Waiting(new.clone()));
                        reason = new;
                        pause
                    }
                };
                sleep(pause).await;
            }
        };
        let result = timeout(self.limit, looks).await;
        result.unwrap_or(Err(BackupError::NotReady {
            waited: self.limit,
            reason,
        }))
    }

    /// Returns the reason to wait and the pause until the next look, or `None` if the store is
    /// ready. It protects the nodes each time, because others may have started.
    async fn look(
        self,
        store: &Store,
        protected: &mut BTreeSet<NodeName>,
        quiet: &mut Option<Quiet>,
        report: &impl Fn(RestoreStage),
    ) -> Result<Option<(String, Duration)>, BackupError> {
        let link = &store.shared.locator.link;
        let unprotected = match self.protects {
            true => protect_nodes(store, protected, report).await.err(),
            false => None,
        };
        let health = store.health().await;
        if link.is_final() && link.peers().is_empty() {
            return Err(StoreError::NotConnected.into());
        }
        let (begin, earlier) = (Instant::now(), quiet.take());
        let listing = match (health.writable(), self.obstacle(&health).or(unprotected)) {
            (Err(error), _) if error.is_permanent() => return Err(error.into()),
            (_, Some(reason)) => return Ok(Some((reason, PAUSE))),
            (_, None) => match store.list().await {
                Err(error) if error.is_permanent() => return Err(error.into()),
                Err(error) => return Ok(Some((error.to_string(), PAUSE))),
                Ok(listing) => listing,
            },
        };
        let quiet = quiet.insert(earlier.unwrap_or_else(|| Quiet {
            streams: listing.streams.clone(),
            since: Instant::now(),
            has_grown: false,
        }));
        let reason = quiet.note(listing.streams, begin);
        let left = (quiet.since + QUIET).saturating_duration_since(Instant::now());
        let pause = (listing.duration * REST_FACTOR).max(PAUSE).min(left);
        Ok(reason.map(|reason| (reason, pause)))
    }

    /// Returns why the store could not take the events now, or could lose them again.
    fn obstacle(self, health: &Health) -> Option<String> {
        if !health.starting.is_empty() {
            return Some(format!("{} has just started", listed(&health.starting)));
        }
        if health.sides.len() > 1 {
            let split = StoreFault::Split(health.sides.clone());
            return Some(format!("{split}; run `beamlink doctor`"));
        }
        if let Err(error) = health.writable() {
            return Some(error.to_string());
        }
        let lone = health.lone.first().filter(|_| !self.is_alone)?;
        Some(format!(
            "{lone} is the only member of the store, and deletes its events when it meets another \
             node; start the others, or add --alone if there are none"
        ))
    }
}

/// Protects the nodes that a peer lists, and reports those that are not in `protected` yet. Fails
/// with the reason if a node may still be unprotected.
async fn protect_nodes(
    store: &Store,
    protected: &mut BTreeSet<NodeName>,
    report: &impl Fn(RestoreStage),
) -> Result<(), String> {
    let link = &store.shared.locator.link;
    let mut reason = StoreError::NotConnected.to_string();
    for peer in link.relays() {
        match protect(link.runtime(), &peer).await {
            Ok((mut done, pending)) => {
                done.retain(|node| protected.insert(node.clone()));
                if !done.is_empty() {
                    report(RestoreStage::Protected(done));
                }
                let is_done = pending.is_empty();
                return is_done.ok_or(format!("{} is not protected yet", listed(&pending)));
            }
            Err(error) => reason = format!("the nodes of {peer} are not protected yet: {error}"),
        }
    }
    Err(reason)
}
