//! A node for one visit: what a command is that asks one peer something and goes.

use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use tokio::net::TcpStream;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinHandle;

use crate::dist::{Flags, HandshakeError};
use crate::lock::Lock;
use crate::otp::gen_server;
use crate::runtime::{
    ConnectError, DialError, DownReason, Item, PeerAddress, PeerEvent, Route, Runtime,
};
use crate::term::Term;
use crate::throttle::log_throttled;
use crate::tls::Tls;
use crate::{Cookie, NodeName, otp, task};

/// A connection to one node, for calling it. [`connect`](crate::connect) returns it.
///
/// The peer sees a hidden node whose name is `remsh` followed by a number, like a remote shell. It
/// therefore does not appear in `Node.list()`, and libraries give it no work.
///
/// A visitor opens no port. Its clones share the connection, and can call at the same time. After
/// [`RpcError::NoConnection`](otp::erpc::RpcError::NoConnection), connect again, or let it
/// [do so by itself](super::Connect::reconnect). Call [`Visitor::close`] to wait until the peer has
/// read all messages. Dropping the last clone closes the connection without waiting.
///
/// ```no_run
/// # async fn example() -> Result<(), beamlink::Error> {
/// let app = beamlink::connect("app@node0").await?;
/// let processes: u64 = app.eval("length(Process.list())").await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Visitor {
    connection: Arc<Connection>,
    /// The time limit of calls.
    pub(super) limit: Duration,
    again: Option<Arc<Again>>,
}

struct Connection {
    runtime: Runtime,
    peer: NodeName,
    route: Route,
    functions: otp::Functions,
    events: Mutex<UnboundedReceiver<PeerEvent>>,
    ticktime: JoinHandle<()>,
}

/// Finds the route to the node anew.
pub(super) type FindRoute =
    Box<dyn Fn() -> BoxFuture<'static, Result<Route, ConnectError>> + Send + Sync>;

/// What the clones of a visitor that reconnects have in common.
struct Again {
    find_route: FindRoute,
    /// The newest connection, unless the visitor was closed.
    newest: Mutex<Option<Arc<Connection>>>,
    has_reconnected: AtomicBool,
    /// Held during an attempt. Contains when the last one has failed, and why.
    attempt: Arc<tokio::sync::Mutex<Option<(Instant, ConnectError)>>>,
}

/// The time limit of a call, unless the caller sets another.
pub(super) const LIMIT: Duration = Duration::from_secs(5);

/// The pause between two attempts. A node logs each one with a wrong cookie.
const PAUSE: Duration = Duration::from_millis(500);

/// Configures and connects a [`Visitor`]. [`Visitor::to`] returns it.
#[derive(Debug, Clone)]
#[must_use]
pub struct VisitBuilder {
    route: Route,
    own_host: String,
}

impl VisitBuilder {
    /// Accepts the peer even if the host part of its name differs from the given one.
    ///
    /// Use this if you know the host only by an alias or an IP address. [`Visitor::peer`] returns
    /// the peer's real name.
    pub fn any_host(mut self) -> VisitBuilder {
        self.route.any_host = true;
        self
    }

    /// Connects to `host` instead of the host in the peer's name.
    ///
    /// `host` is a host name or an IP address. Use this for a port that a container publishes or a
    /// tunnel forwards.
    pub fn at(mut self, host: &str) -> VisitBuilder {
        self.route.host = Some(host.to_owned());
        self
    }

    /// Sets the time limit for each step of setting up the connection (`net_setuptime`). The
    /// default is 7 s.
    pub fn setup_time(mut self, time: Duration) -> VisitBuilder {
        self.route.setup_time = time;
        self
    }

    /// Sets the host part of the visitor's own node name. The default is the peer's host.
    pub fn host(mut self, host: &str) -> VisitBuilder {
        host.clone_into(&mut self.own_host);
        self
    }

    /// Connects over TLS, as nodes with `-proto_dist inet_tls` do.
    pub fn tls(mut self, tls: Tls) -> VisitBuilder {
        self.route.tls = Some(tls);
        self
    }

    /// Connects over TLS if `tls` is `Some`, and over plain TCP otherwise.
    pub fn maybe_tls(mut self, tls: Option<&Tls>) -> VisitBuilder {
        self.route.tls = tls.cloned();
        self
    }

    /// Connects to the peer. `address` gives its port, or the port of the EPMD to ask for it. This
    /// must be called inside a tokio runtime.
    ///
    /// # Errors
    /// See [`DialError`].
    pub async fn connect(mut self, address: PeerAddress) -> Result<Visitor, DialError> {
        self.route.ports = address;
        Visitor::start(self.route, self.own_host, None, Default::default()).await
    }

    /// Runs the handshake over `stream`, which is already connected to the peer at `address`.
    ///
    /// # Errors
    /// Returns a [`DialError`] if the TLS handshake or the distribution handshake fails.
    pub async fn over(self, stream: TcpStream, address: SocketAddr) -> Result<Visitor, DialError> {
        Visitor::start(
            self.route,
            self.own_host,
            Some((stream, address)),
            Default::default(),
        )
        .await
    }
}

impl Route {
    /// Connects to the node.
    ///
    /// # Errors
    /// See [`DialError`].
    pub async fn connect(&self) -> Result<Visitor, DialError> {
        self.connect_with(otp::Functions::default()).await
    }

    async fn connect_with(&self, functions: otp::Functions) -> Result<Visitor, DialError> {
        use HandshakeError::{CookieDiffers, CookieRefused};

        let mut route = self.clone();
        let first = Visitor::start(route.clone(), String::new(), None, functions.clone()).await;
        match (first, &mut route.second_cookie) {
            (Err(DialError::Handshake(failure)), Some(second))
                if matches!(failure.error, CookieDiffers | CookieRefused) =>
            {
                std::mem::swap(&mut route.cookie, second);
                Visitor::start(route, String::new(), None, functions).await
            }
            (result, _) => result,
        }
    }
}

impl Visitor {
    fn start(
        route: Route,
        own_host: String,
        socket: Option<(TcpStream, SocketAddr)>,
        functions: otp::Functions,
    ) -> BoxFuture<'static, Result<Visitor, DialError>> {
        Box::pin(async move {
            let stream = match socket {
                Some((socket, address)) => route.over(socket, address).await?,
                None => route.open().await?,
            };
            let (runtime, events) = Runtime::visit_by(&route, stream, &own_host, None).await?;
            Ok(Visitor::new(runtime, events, route, functions))
        })
    }

    fn new(
        runtime: Runtime,
        events: UnboundedReceiver<PeerEvent>,
        route: Route,
        functions: otp::Functions,
    ) -> Visitor {
        if let Err(error) = otp::install(&runtime, &functions) {
            unreachable!("a new runtime has no names yet: {error}");
        }
        let connected = runtime.peers().into_iter().next();
        let peer = connected.map_or(route.node.clone(), |connected| connected.name);
        let connection = Connection {
            ticktime: task::spawn(follow_ticktime(runtime.clone(), peer.clone())),
            runtime,
            peer,
            route,
            functions,
            events: Mutex::new(events),
        };
        Visitor {
            connection: Arc::new(connection),
            limit: LIMIT,
            again: None,
        }
    }

    /// Returns a builder for a connection to `peer`.
    pub fn to(peer: &NodeName, cookie: Cookie) -> VisitBuilder {
        VisitBuilder {
            route: Route::new(peer.clone(), cookie),
            own_host: String::new(),
        }
    }

    /// Returns the visitor's own node name.
    pub fn name(&self) -> &NodeName {
        self.connection.runtime.name()
    }

    /// Returns the name of the node at the other end of the connection.
    pub fn peer(&self) -> &NodeName {
        &self.connection.peer
    }

    /// Returns the route by which the peer was reached. Use [`Route::to`] to derive a route to
    /// another node of the same cluster.
    pub fn route(&self) -> &Route {
        &self.connection.route
    }

    /// Returns the [`Runtime`] that manages the visitor's processes and its connection.
    pub fn runtime(&self) -> &Runtime {
        &self.connection.runtime
    }

    /// Returns the functions that the peer may call here. There are none until one is
    /// [exported](otp::Functions::export).
    pub fn functions(&self) -> &otp::Functions {
        &self.connection.functions
    }

    /// Closes the connection of all clones. Returns whether the peer has read everything within
    /// `limit`, as [`Runtime::close`] does. It returns false if a connection had ended before, also
    /// one that was replaced.
    #[must_use = "false means that messages may not have arrived"]
    pub async fn close(&self, limit: Duration) -> bool {
        let newest = self
            .again
            .as_ref()
            .and_then(|it| it.newest.lock().unpoisoned().take());
        let connection = newest.as_ref().unwrap_or(&self.connection);
        let is_connected = connection.runtime.is_connected(&connection.peer);
        let has_lost = (self.again.iter()).any(|it| it.has_reconnected.load(Ordering::Relaxed));
        connection.runtime.close(limit).await && is_connected && !has_lost
    }

    /// Takes the reason why the connection was closed. Returns `None` if the connection is still
    /// open, or if the reason was already taken.
    pub fn take_down_reason(&self) -> Option<DownReason> {
        let mut events = self.connection.events.lock().unpoisoned();
        std::iter::from_fn(|| events.try_recv().ok()).find_map(|event| match event {
            PeerEvent::Down { reason, .. } => Some(reason),
            _ => None,
        })
    }

    /// Sets how long each call and evaluation may take. The default is five seconds.
    #[must_use]
    pub fn timeout(mut self, limit: Duration) -> Visitor {
        self.limit = limit;
        self
    }

    /// Returns a visitor on the newest connection, and reconnects first if that is lost. Use it for
    /// [`Visitor::peer`], [`Visitor::runtime`] and the like, which stay with their own connection.
    ///
    /// It returns a clone if the visitor does not [reconnect](super::Connect::reconnect), or if the
    /// node cannot be reached within the visitor's time limit. The reason is logged.
    pub async fn current(&self) -> Visitor {
        let current = self.connected_within(self.limit, |_, _| ()).await;
        let current = current.unwrap_or_else(|()| self.on_newest_connection());
        current.timeout(self.limit)
    }

    /// Reconnects within `limit`, if that is needed. The time limit of the result is what is left.
    /// `not_sent` makes the caller's error.
    pub(super) async fn connected_within<E>(
        &self,
        mut limit: Duration,
        not_sent: fn(NodeName, Box<ConnectError>) -> E,
    ) -> Result<Visitor, E> {
        if let Some(again) = self.again.as_ref().filter(|again| again.is_lost()) {
            let begin = Instant::now();
            let attempt = tokio::time::timeout(limit, again.clone().connect()).await;
            if let Err(error) = attempt.unwrap_or(Err(ConnectError::Timeout(limit))) {
                let peer = self.on_newest_connection().peer().clone();
                return Err(not_sent(peer, Box::new(error)));
            }
            limit = limit.saturating_sub(begin.elapsed());
        }
        Ok(self.on_newest_connection().timeout(limit))
    }

    fn on_newest_connection(&self) -> Visitor {
        let newest = |again: &Arc<Again>| again.newest.lock().unpoisoned().clone();
        let newest = self.again.as_ref().and_then(newest);
        Visitor {
            connection: newest.unwrap_or_else(|| self.connection.clone()),
            ..self.clone()
        }
    }

    pub(super) fn reconnecting(mut self, find_route: FindRoute) -> Visitor {
        self.again = Some(Arc::new(Again {
            find_route,
            newest: Mutex::new(Some(self.connection.clone())),
            has_reconnected: AtomicBool::new(false),
            attempt: Arc::default(),
        }));
        self
    }
}

impl Again {
    fn is_lost(&self) -> bool {
        let newest = self.newest.lock().unpoisoned();
        newest
            .as_ref()
            .is_some_and(|it| !it.runtime.is_connected(&it.peer))
    }

    /// Makes one attempt for all callers. It runs in a task, because they may give up early.
    fn connect(self: Arc<Self>) -> BoxFuture<'static, Result<(), ConnectError>> {
        Box::pin(async move {
            let mut failure = self.attempt.clone().lock_owned().await;
            let newest = self.newest.lock().unpoisoned().clone();
            let Some(old) = newest.filter(|old| !old.runtime.is_connected(&old.peer)) else {
                return Ok(());
            };
            if let Some((_, error)) = failure.as_ref().filter(|(at, _)| at.elapsed() < PAUSE) {
                return Err(error.clone());
            }
            let peer = old.peer.clone();
            let attempt = tokio::spawn(async move {
                let result = self.replace(&old).await;
                *failure = result.clone().err().map(|error| (Instant::now(), error));
                result.inspect_err(|error| {
                    log_throttled!(warn, "cannot reconnect to {}: {error}", old.peer);
                })
            });
            // It has a result unless tokio shuts down.
            let stopped = DialError::Stopped { peer };
            attempt.await.unwrap_or(Err(stopped.into()))
        })
    }

    /// Connects to the node that has taken the place of the peer of `old`.
    async fn replace(&self, old: &Connection) -> Result<(), ConnectError> {
        let route = (self.find_route)().await?;
        // `.` may stand for another application now.
        if route.node.name() != old.peer.name() {
            let found = format!("the host of {}: only {} runs", old.peer, route.node);
            return Err(ConnectError::NoNode(found));
        }
        let new = route.connect_with(old.functions.clone()).await?;
        old.runtime.stop();
        self.has_reconnected.store(true, Ordering::Relaxed);
        if let Some(newest) = &mut *self.newest.lock().unpoisoned() {
            *newest = new.connection;
        }
        Ok(())
    }
}

/// Asks for the `net_ticktime` of `peer` after two seconds, which spares short visits the call, and
/// then every minute, because it can change. Unlike an rpc, this needs no process there.
async fn follow_ticktime(runtime: Runtime, peer: NodeName) {
    let mut pause = Duration::from_secs(2);
    // Nodes in C and Java would hand the request to their application.
    while runtime.peer_can(peer.atom(), Flags::SPAWN) {
        tokio::time::sleep(pause).await;
        let (server, request) = (Item::from(("net_kernel", &peer)), Term::atom("ticktime"));
        let answer = gen_server::call(&runtime, server, &request, Duration::MAX).await;
        let Some(answer) = answer.ok().and_then(|answer| answer.term().ok()) else {
            return;
        };
        // `Milliseconds` or `{ongoing_change_to, Milliseconds}`
        let millis = answer
            .as_tuple()
            .and_then(<[Term]>::last)
            .unwrap_or(&answer);
        if let Some(millis) = millis.as_int().and_then(|it| u32::try_from(it).ok()) {
            runtime.adopt_ticktime(&peer, Duration::from_millis(millis.into()));
        }
        pause = Duration::from_secs(60);
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.ticktime.abort();
        self.runtime.stop();
    }
}

impl fmt::Debug for Visitor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Visitor")
            .field("name", self.name())
            .field("peer", self.peer())
            .finish_non_exhaustive()
    }
}
