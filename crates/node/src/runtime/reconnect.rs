//! Gives a visit that outlives its connections the next one, when something is to be sent.

use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use tokio::runtime::Handle;

use super::{ConnectError, Connector, DialError, IfAlive, Line, Route, Runtime, Visited};
use crate::term::Atom;
use crate::throttle::log_throttled;
use crate::{NodeName, task};

/// The pause between two attempts. A node logs each one with a wrong cookie.
const PAUSE: Duration = Duration::from_millis(500);

/// The longest pause between two attempts for which no caller waits.
const LONGEST_PAUSE: Duration = Duration::from_secs(4);

/// Finds the route to the node anew.
pub(crate) type FindRoute =
    Box<dyn Fn() -> BoxFuture<'static, Result<Route, ConnectError>> + Send + Sync>;

/// Makes the connections of a lasting visit.
pub(super) struct Reconnector {
    visited: Arc<Visited>,
    find_route: FindRoute,
    /// Runs the attempts of a caller on a thread outside tokio.
    tokio: Handle,
    /// Held during an attempt. Contains when the last one has failed, and why.
    failure: Arc<tokio::sync::Mutex<Option<(Instant, ConnectError)>>>,
}

impl Runtime {
    /// Lets this [lasting visit](Runtime::start_lasting_visit) connect on demand.
    pub(crate) fn reconnect_by(&self, visited: Arc<Visited>, find_route: FindRoute) {
        let reconnector = self.0.reconnector.get_or_init(|| {
            Arc::new(Reconnector {
                visited,
                find_route,
                tokio: Handle::current(),
                failure: Arc::default(),
            })
        });
        self.connect_by(reconnector.clone());
    }

    /// Connects a visit that reconnects, unless it is connected or closed. Sets `peer` to the name
    /// that its peer has now, and returns what is left of `limit`. Any other runtime does nothing.
    pub(crate) async fn reconnect(
        &self,
        peer: &mut NodeName,
        mut limit: Duration,
    ) -> Result<Duration, ConnectError> {
        let Some(reconnector) = self.0.reconnector.get() else {
            return Ok(limit);
        };
        if reconnector.is_lost(self) {
            let begin = Instant::now();
            let attempt = reconnector.clone().attempt(self.clone());
            let attempt = async move { tokio::time::timeout(limit, attempt).await.ok() };
            let attempt = match Handle::try_current() {
                Ok(_) => attempt.await,
                Err(_) => task::run_on(&reconnector.tokio, attempt).await.flatten(),
            };
            attempt.unwrap_or(Err(ConnectError::Timeout(limit)))?;
            limit = limit.saturating_sub(begin.elapsed());
        }
        peer.clone_from(reconnector.visited.peer.get());
        Ok(limit)
    }

    /// Does the same for a caller that needs no name, and that notices a failure by itself.
    pub(crate) async fn try_reconnect(&self) {
        let (mut peer, limit) = (self.name().clone(), self.settings().setup_time);
        let _ = self.reconnect(&mut peer, limit).await;
    }

    /// Returns whether this is a visit that reconnects.
    pub(crate) fn reconnects(&self) -> bool {
        self.0.reconnector.get().is_some()
    }

    /// Returns the peer of a visit that reconnects, and the connection to it. It waits up to
    /// `limit` for a new one. Any other runtime returns `None`.
    ///
    /// # Errors
    /// Returns the peer if it is not connected then. The reason is logged.
    pub(crate) async fn lasting_line(&self, limit: Duration) -> Result<Option<(Atom, Line)>, Atom> {
        let Some(reconnector) = self.0.reconnector.get() else {
            return Ok(None);
        };
        let mut peer = reconnector.visited.peer.get().clone();
        if let Err(error) = self.reconnect(&mut peer, limit).await {
            log_throttled!(warn, "nothing was sent to {peer}: {error}");
        }
        let node = peer.atom().clone();
        match self.line_to(&node) {
            Some(line) => Ok(Some((node, line))),
            None => Err(node),
        }
    }

    /// Reconnects a visit whenever its connection is lost, for a process that only receives. It
    /// never returns, and does nothing for any other runtime.
    pub(crate) async fn stay_connected(&self) {
        let Some(reconnector) = self.0.reconnector.get() else {
            return std::future::pending().await;
        };
        let mut pause = PAUSE;
        loop {
            self.try_reconnect().await;
            match self.connection(reconnector.visited.peer.get().atom()) {
                Some(connection) => {
                    // A node that closes each connection at once is not dialled without a pause.
                    tokio::join!(connection.closed(), tokio::time::sleep(PAUSE));
                    pause = PAUSE;
                }
                None => {
                    tokio::time::sleep(pause).await;
                    pause = (2 * pause).min(LONGEST_PAUSE);
                }
            }
        }
    }

    /// Reconnects if `node` is the peer of a visit that does so, and returns its name afterwards.
    #[doc(hidden)]
    pub async fn name_after_reconnecting(&self, node: &NodeName) -> NodeName {
        let (mut name, reconnector) = (node.clone(), self.0.reconnector.get());
        if reconnector.is_some_and(|reconnector| reconnector.visited.peer.get() == node) {
            let _ = self.reconnect(&mut name, self.settings().setup_time).await;
        }
        name
    }
}

impl Reconnector {
    fn is_lost(&self, runtime: &Runtime) -> bool {
        !runtime.is_connected(self.visited.peer.get()) && !runtime.is_stopped()
    }

    /// Makes one attempt for all callers. It runs in a task, because they may give up early.
    fn attempt(self: Arc<Self>, runtime: Runtime) -> BoxFuture<'static, Result<(), ConnectError>> {
        Box::pin(async move {
            let mut failure = self.failure.clone().lock_owned().await;
            if !self.is_lost(&runtime) {
                return Ok(());
            }
            if let Some((_, error)) = failure.as_ref().filter(|(at, _)| at.elapsed() < PAUSE) {
                return Err(error.clone());
            }
            let peer = self.visited.peer.get().clone();
            let stopped = DialError::Stopped { peer: peer.clone() };
            let attempt = tokio::spawn(async move {
                let result = self.dial(&runtime, &peer).await;
                *failure = result.clone().err().map(|error| (Instant::now(), error));
                result.inspect_err(|error| {
                    log_throttled!(warn, "cannot reconnect to {peer}: {error}");
                })
            });
            // The task has a result unless tokio shuts down.
            attempt.await.unwrap_or(Err(stopped.into()))
        })
    }

    /// Connects to the node that has taken the place of `old`.
    async fn dial(&self, runtime: &Runtime, old: &NodeName) -> Result<(), ConnectError> {
        let route = (self.find_route)().await?;
        // `.` may stand for another application now.
        if self.visited.connections() > 0 && route.node.name() != old.name() {
            let found = format!("{} under the name {}", old.host(), old.name());
            let found = format!("{found}: {} runs there", route.node);
            return Err(ConnectError::NoNode(found));
        }
        let (peer, route) = runtime.visit_again(route, IfAlive::Replace).await?;
        self.visited.connected(runtime, peer, route);
        Ok(())
    }
}

impl Connector for Reconnector {
    fn connect(
        self: Arc<Self>,
        runtime: Runtime,
        _: NodeName,
    ) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        Box::pin(async move { runtime.try_reconnect().await })
    }

    fn is_on_demand(&self) -> bool {
        true
    }
}
