//! The peer of a visit, and how a visit that outlives its connections gets the next one.

use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use tokio::sync::mpsc::UnboundedReceiver;

use super::{DialError, DownReason, Route};
use crate::NodeName;
use crate::lock::Lock;
use crate::runtime::{ConnectError, Connector, PeerEvent, Runtime};
use crate::throttle::log_throttled;

/// The pause between two attempts. A node logs each one with a wrong cookie.
const PAUSE: Duration = Duration::from_millis(500);

/// The node at which a visit is.
pub(crate) struct Visited {
    first: Reached,
    events: Mutex<UnboundedReceiver<PeerEvent>>,
    connections: AtomicUsize,
}

/// A name of the peer, and the route to it. Callers borrow both for as long as the visit lasts, so
/// another name or cookie does not replace them, but is appended.
pub(crate) struct Reached {
    pub(crate) peer: NodeName,
    pub(crate) route: Route,
    next: OnceLock<Box<Reached>>,
}

impl Visited {
    /// Describes the peer of `runtime`, or the node of `route` if there is no connection yet.
    pub(crate) fn new(
        runtime: &Runtime,
        events: UnboundedReceiver<PeerEvent>,
        route: Route,
    ) -> Visited {
        let peer = runtime.any_peer();
        Visited {
            connections: AtomicUsize::new(peer.iter().count()),
            first: Reached::new(peer, route),
            events: Mutex::new(events),
        }
    }

    pub(crate) fn newest(&self) -> &Reached {
        let mut reached = &self.first;
        while let Some(next) = reached.next.get() {
            reached = next;
        }
        reached
    }

    /// Returns how many connections there have been.
    pub(crate) fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }

    /// Takes the reason why the newest connection has ended.
    pub(crate) fn take_down_reason(&self) -> Option<DownReason> {
        let mut events = self.events.lock().unpoisoned();
        match std::iter::from_fn(|| events.try_recv().ok()).last()? {
            PeerEvent::Down { reason, .. } => Some(reason),
            _ => None,
        }
    }

    /// Notes that `runtime` has connected by `route`.
    pub(crate) fn connected(&self, runtime: &Runtime, route: Route) {
        self.connections.fetch_add(1, Ordering::Relaxed);
        // The events would pile up in a program that never asks for the reason.
        self.take_down_reason();
        let (old, new) = (self.newest(), Reached::new(runtime.any_peer(), route));
        if new.peer != old.peer || new.route.cookie != old.route.cookie || self.connections() == 1 {
            let _ = old.next.set(Box::new(new));
        }
    }
}

impl Reached {
    fn new(peer: Option<NodeName>, route: Route) -> Reached {
        Reached {
            peer: peer.unwrap_or_else(|| route.node.clone()),
            route,
            next: OnceLock::new(),
        }
    }
}

impl Drop for Visited {
    /// Drops the list in a loop, because a long one would overflow the stack.
    fn drop(&mut self) {
        let mut next = self.first.next.take();
        while let Some(mut reached) = next {
            next = reached.next.take();
        }
    }
}

/// Finds the route to the node anew.
pub(crate) type FindRoute =
    Box<dyn Fn() -> BoxFuture<'static, Result<Route, ConnectError>> + Send + Sync>;

/// Connects a visit again when something is to be sent.
pub(in crate::runtime) struct Reconnector {
    visited: Arc<Visited>,
    find_route: FindRoute,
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
        if self.is_lost() {
            let begin = Instant::now();
            let attempt = reconnector.clone().attempt(self.clone());
            let attempt = tokio::time::timeout(limit, attempt).await;
            attempt.unwrap_or(Err(ConnectError::Timeout(limit)))?;
            limit = limit.saturating_sub(begin.elapsed());
        }
        if let Some(connected) = self.any_peer() {
            *peer = connected;
        }
        Ok(limit)
    }

    /// Does the same for a caller that needs no name, and that notices a failure by itself.
    pub(crate) async fn try_reconnect(&self) {
        let (mut peer, limit) = (self.name().clone(), self.settings().setup_time);
        let _ = self.reconnect(&mut peer, limit).await;
    }

    fn any_peer(&self) -> Option<NodeName> {
        let peers = self.0.peers.read().unpoisoned();
        Some(peers.values().next()?.info().name.clone())
    }

    fn is_lost(&self) -> bool {
        self.any_peer().is_none() && !self.is_stopped()
    }
}

impl Reconnector {
    /// Makes one attempt for all callers. It runs in a task, because they may give up early.
    fn attempt(self: Arc<Self>, runtime: Runtime) -> BoxFuture<'static, Result<(), ConnectError>> {
        Box::pin(async move {
            let mut failure = self.failure.clone().lock_owned().await;
            if !runtime.is_lost() {
                return Ok(());
            }
            if let Some((_, error)) = failure.as_ref().filter(|(at, _)| at.elapsed() < PAUSE) {
                return Err(error.clone());
            }
            let peer = self.visited.newest().peer.clone();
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
            let found = format!("the host of {old}: only {} runs", route.node);
            return Err(ConnectError::NoNode(found));
        }
        let route = runtime.visit_again(route).await?;
        self.visited.connected(runtime, route);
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
