//! Connects to nodes that a caller wants to reach now. Callers of the same node share one dial, and the limits of the membership hold.

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, timeout};

use super::{Refusal, Shared, Visibility};
use crate::NodeName;
use crate::lock::Lock;
use crate::runtime::{Connector, DialError, Runtime};
use crate::task;
use crate::throttle::log_throttled;

/// The time between two attempts to connect to a node.
const PAUSE: Duration = Duration::from_secs(1);
/// The same if each attempt costs the peer a line in its log.
const QUIET_PAUSE: Duration = Duration::from_secs(30);
/// No pause is longer, because a greater time would be past the end of the clock.
const LONGEST_PAUSE: Duration = Duration::from_secs(24 * 3600);

/// The connector of a node.
pub(crate) struct Demand {
    shared: Arc<Shared>,
    visibility: Arc<Visibility>,
    /// Its sender is dropped when the node stops.
    ended: watch::Receiver<()>,
    is_on_demand: bool,
    /// How many more nodes may be dialled now.
    dials: Semaphore,
    attempts: Mutex<HashMap<NodeName, Attempt>>,
}

enum Attempt {
    /// Its sender is dropped when the attempt has ended.
    UnderWay(watch::Receiver<()>),
    /// The attempt failed, or was not allowed. The next one may begin after this instant, or as
    /// soon as our cookie or certificate changes.
    Failed(Instant, watch::Receiver<()>),
}

impl Demand {
    /// Makes the connector, which dials `dials` nodes at a time. If `is_on_demand` is true, calls, messages, links and monitors use it.
    pub(crate) fn new(
        shared: &Arc<Shared>,
        visibility: &Arc<Visibility>,
        ended: &watch::Receiver<()>,
        is_on_demand: bool,
        dials: usize,
    ) -> Arc<Demand> {
        Arc::new(Demand {
            shared: shared.clone(),
            visibility: visibility.clone(),
            ended: ended.clone(),
            is_on_demand,
            dials: Semaphore::new(dials.clamp(1, Semaphore::MAX_PERMITS)),
            attempts: Mutex::default(),
        })
    }

    /// Returns the attempt that is under way, or begins one. `None` if it is too early for another.
    fn attempt(
        self: &Arc<Self>,
        runtime: &Runtime,
        peer: &NodeName,
    ) -> Option<watch::Receiver<()>> {
        let now = Instant::now();
        let mut attempts = self.attempts.lock().unpoisoned();
        attempts.retain(|_, attempt| match attempt {
            Attempt::UnderWay(end) => end.has_changed().is_ok(),
            Attempt::Failed(until, credentials) => {
                *until > now && !credentials.has_changed().unwrap_or(false)
            }
        });
        match attempts.get(peer) {
            Some(Attempt::UnderWay(end)) => return Some(end.clone()),
            Some(Attempt::Failed(..)) => return None,
            None => {}
        }
        let (sender, end) = watch::channel(());
        attempts.insert(peer.clone(), Attempt::UnderWay(end.clone()));
        let (demand, runtime, peer) = (self.clone(), runtime.clone(), peer.clone());
        task::spawn(async move {
            let credentials = runtime.credential_changes();
            let pause = demand.dial(&runtime, &peer).await.err();
            let mut attempts = demand.attempts.lock().unpoisoned();
            match pause {
                Some(pause) => {
                    let until = Instant::now() + pause.min(LONGEST_PAUSE);
                    attempts.insert(peer, Attempt::Failed(until, credentials));
                }
                None => drop(attempts.remove(&peer)),
            }
            drop(attempts);
            drop(sender);
        });
        Some(end)
    }

    /// Connects to `peer`. On failure, returns how long no other attempt may follow.
    async fn dial(&self, runtime: &Runtime, peer: &NodeName) -> Result<(), Duration> {
        let _dial = self.dials.acquire().await;
        let address = self.shared.may_dial(peer).await?;
        let mut ended = self.ended.clone();
        let connected = async {
            if let Err(error) = self.visibility.permit(peer, address).await {
                return Ok(Err(error));
            }
            // Check again. While we waited for the permission, the peer may have connected to us
            // and been lost again, which starts a guard time.
            self.shared.may_dial(peer).await?;
            Ok(runtime.connect(peer, address).await)
        };
        let connected: Result<Result<(), DialError>, Duration> = tokio::select! {
            biased;
            _ = ended.changed() => return Err(PAUSE),
            connected = connected => connected,
        };
        let connected = connected?;
        connected.map_err(|error| {
            log_throttled!(warn, "could not connect on demand: {error}");
            if Refusal::from(&error).kind.wants_quiet() {
                QUIET_PAUSE
            } else {
                PAUSE
            }
        })
    }
}

impl Connector for Demand {
    fn connect(
        self: Arc<Self>,
        runtime: Runtime,
        peer: NodeName,
    ) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        Box::pin(async move {
            if let Some(mut end) = self.attempt(&runtime, &peer) {
                // Wait until the attempt drops its sender, which never sends, so ignore the result.
                // After a timeout, the attempt continues in its own task.
                let _ = timeout(runtime.settings().setup_time, end.changed()).await;
            }
        })
    }

    fn is_on_demand(&self) -> bool {
        self.is_on_demand
    }
}
