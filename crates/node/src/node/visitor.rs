//! A node for one visit: what a command is that asks one peer something and goes.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinHandle;

use crate::dist::{Flags, HandshakeError};
use crate::lock::Lock;
use crate::otp::erpc::{Request, Rpc, RpcError};
use crate::otp::eval::{Eval, EvalError};
use crate::otp::{IntoArguments, gen_server};
use crate::runtime::{DialError, DownReason, Item, PeerAddress, PeerEvent, Route, Runtime};
use crate::term::{Atom, Term, from_term};
use crate::tls::Tls;
use crate::{Cookie, NodeName, otp, task};

/// A connection to one node, for calling it. [`connect`](crate::connect) returns it.
///
/// The peer sees a hidden node whose name is `remsh` followed by a number, like a remote shell. It
/// therefore does not appear in `Node.list()`, and libraries give it no work.
///
/// A visitor opens no port and does not reconnect: after [`RpcError::NoConnection`], connect again.
/// Call [`Visitor::close`] to wait until the peer has read all messages. Dropping a visitor closes
/// the connection without waiting.
///
/// ```no_run
/// # async fn example() -> Result<(), beamlink::Error> {
/// let app = beamlink::connect("app@node0").await?;
/// let processes: u64 = app.eval("length(Process.list())").await?;
/// # Ok(())
/// # }
/// ```
pub struct Visitor {
    runtime: Runtime,
    peer: NodeName,
    route: Route,
    /// The time limit of calls.
    limit: Duration,
    functions: otp::Functions,
    events: Mutex<UnboundedReceiver<PeerEvent>>,
    ticktime: JoinHandle<()>,
}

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
        Visitor::start(self.route, self.own_host, None).await
    }

    /// Runs the handshake over `stream`, which is already connected to the peer at `address`.
    ///
    /// # Errors
    /// Returns a [`DialError`] if the TLS handshake or the distribution handshake fails.
    pub async fn over(self, stream: TcpStream, address: SocketAddr) -> Result<Visitor, DialError> {
        Visitor::start(self.route, self.own_host, Some((stream, address))).await
    }
}

impl Route {
    /// Connects to the node.
    ///
    /// # Errors
    /// See [`DialError`].
    pub async fn connect(&self) -> Result<Visitor, DialError> {
        use HandshakeError::{CookieDiffers, CookieRefused};

        let mut route = self.clone();
        let first = Visitor::start(route.clone(), String::new(), None).await;
        match (first, &mut route.second_cookie) {
            (Err(DialError::Handshake(failure)), Some(second))
                if matches!(failure.error, CookieDiffers | CookieRefused) =>
            {
                std::mem::swap(&mut route.cookie, second);
                Visitor::start(route, String::new(), None).await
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
    ) -> BoxFuture<'static, Result<Visitor, DialError>> {
        Box::pin(async move {
            let stream = match socket {
                Some((socket, address)) => route.over(socket, address).await?,
                None => route.open().await?,
            };
            let (runtime, events) = Runtime::visit_by(&route, stream, &own_host, None).await?;
            Ok(Visitor::new(runtime, events, route))
        })
    }

    fn new(runtime: Runtime, events: UnboundedReceiver<PeerEvent>, route: Route) -> Visitor {
        let functions = otp::Functions::default();
        if let Err(error) = otp::install(&runtime, &functions) {
            unreachable!("a new runtime has no names yet: {error}");
        }
        let connected = runtime.peers().into_iter().next();
        let peer = connected.map_or(route.node.clone(), |connected| connected.name);
        Visitor {
            ticktime: task::spawn(follow_ticktime(runtime.clone(), peer.clone())),
            runtime,
            peer,
            route,
            limit: Duration::from_secs(5),
            functions,
            events: Mutex::new(events),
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
        self.runtime.name()
    }

    /// Returns the name of the node at the other end of the connection.
    pub fn peer(&self) -> &NodeName {
        &self.peer
    }

    /// Returns the route by which the peer was reached. Use [`Route::to`] to derive a route to
    /// another node of the same cluster.
    pub fn route(&self) -> &Route {
        &self.route
    }

    /// Returns the [`Runtime`] that manages the visitor's processes and its connection.
    pub fn runtime(&self) -> &Runtime {
        &self.runtime
    }

    /// Returns the functions that the peer may call here. There are none until one is
    /// [exported](otp::Functions::export).
    pub fn functions(&self) -> &otp::Functions {
        &self.functions
    }

    /// Closes the connection. Returns whether the peer has read everything within `limit`, as
    /// [`Runtime::close`] does. It returns false if the connection had ended before.
    #[must_use = "false means that messages may not have arrived"]
    pub async fn close(&self, limit: Duration) -> bool {
        let is_connected = self.runtime.is_connected(&self.peer);
        self.runtime.close(limit).await && is_connected
    }

    /// Takes the reason why the connection was closed. Returns `None` if the connection is still
    /// open, or if the reason was already taken.
    pub fn take_down_reason(&self) -> Option<DownReason> {
        let mut events = self.events.lock().unpoisoned();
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

    /// Calls a function of the peer with a tuple of arguments, and returns its value. The name of
    /// an Elixir module begins with `Elixir.`.
    ///
    /// # Errors
    /// Fails if the function raises an exception or [times out](Visitor::timeout), if its result
    /// cannot be converted to `T`, or if the connection is lost.
    pub async fn call<T: DeserializeOwned>(
        &self,
        module: &str,
        function: &str,
        arguments: impl IntoArguments,
    ) -> Result<T, RpcError> {
        let encoded = super::functions::encoded(module, function, arguments);
        let (module, function, arguments) = encoded.map_err(RpcError::Arguments)?;
        self.rpc(&module, &function, arguments).value().await
    }

    /// Evaluates Elixir code on the peer, and returns its value. Use [`Term`] for any value.
    ///
    /// # Errors
    /// Fails for the same reasons as [`Visitor::call`], or if the code does not compile.
    pub async fn eval<T: DeserializeOwned>(&self, code: &str) -> Result<T, EvalError> {
        let evaluated = self.eval_elixir(code).without_text().run().await?;
        Ok(from_term(&evaluated.value).map_err(RpcError::Answer)?)
    }

    /// Calls `module:function(arguments…)` on the peer, as `:erpc.call/5` does.
    pub fn rpc(&self, module: &Atom, function: &Atom, arguments: Vec<Term>) -> Rpc<'_> {
        let request = Request::new(&self.peer, module, function, arguments);
        Rpc::new(&self.runtime, Ok(request)).timeout(self.limit)
    }

    /// Evaluates Elixir code on the peer.
    pub fn eval_elixir(&self, source: &str) -> Eval<'_> {
        Eval::elixir(&self.runtime, &self.peer, source).timeout(self.limit)
    }

    /// Evaluates Erlang expressions on the peer.
    pub fn eval_erlang(&self, source: &str) -> Eval<'_> {
        Eval::erlang(&self.runtime, &self.peer, source).timeout(self.limit)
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

impl Drop for Visitor {
    fn drop(&mut self) {
        self.ticktime.abort();
        self.runtime.stop();
    }
}

impl fmt::Debug for Visitor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Visitor")
            .field("name", self.name())
            .field("peer", &self.peer)
            .finish_non_exhaustive()
    }
}
