//! A node for one visit: what a command is that asks one peer something and goes.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinHandle;

use crate::dist::Flags;
use crate::lock::Lock;
use crate::otp::erpc::{Request, Rpc};
use crate::otp::eval::Eval;
use crate::otp::gen_server;
use crate::runtime::{
    DialError, DownReason, HandshakeFailure, Item, PeerAddress, PeerEvent, Runtime, Stream,
    VisitSettings, reach,
};
use crate::term::{Atom, Term};
use crate::tls::Tls;
use crate::{Cookie, NodeName, otp, task};

/// A hidden node that is connected to one peer, and called `remsh` and a number, as remote
/// shells are. Monitors of visible nodes do not hear of it, and libraries that watch hidden nodes
/// too exclude such names. It has no listener and no entry in EPMD, and adopts a longer
/// `net_ticktime` of the peer. [`Visitor::close`] waits for the last messages, and
/// dropping it does not.
///
/// ```no_run
/// use beamlink::{Cookie, node::Visitor, runtime::PeerAddress};
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let peer = "app@node0".parse()?;
/// let visitor = Visitor::to(&peer, Cookie::new("clique")).connect(PeerAddress::Epmd(4369)).await?;
/// println!("{}", visitor.eval_elixir("Node.list()").run().await?.shown);
/// # Ok(())
/// # }
/// ```
pub struct Visitor {
    runtime: Runtime,
    peer: NodeName,
    functions: otp::Functions,
    events: Mutex<UnboundedReceiver<PeerEvent>>,
    ticktime: JoinHandle<()>,
}

/// A visit that is about to be made.
#[derive(Debug, Clone)]
#[must_use]
pub struct VisitBuilder {
    peer: NodeName,
    settings: VisitSettings,
    any_host: bool,
    at: Option<String>,
    tls: Option<Tls>,
}

impl VisitBuilder {
    /// Accepts the peer also if it has its name on another host, as when the given name has an alias or an address of the
    /// host. [`Visitor::peer`] then tells its own name.
    pub fn any_host(mut self) -> VisitBuilder {
        self.any_host = true;
        self
    }

    /// Looks for the peer at `host`, a name or an address, and not at the host in its name: for ports that a container
    /// publishes or a tunnel forwards.
    pub fn at(mut self, host: &str) -> VisitBuilder {
        self.at = Some(host.to_owned());
        self
    }

    /// The time limit for each step of the connection set-up (`net_setuptime`); 7 s unless set.
    pub fn setup_time(mut self, time: Duration) -> VisitBuilder {
        self.settings.setup_time = time;
        self
    }

    /// The host part of our name; that of the peer unless set.
    pub fn host(mut self, host: &str) -> VisitBuilder {
        host.clone_into(&mut self.settings.host);
        self
    }

    /// Connects over TLS, as nodes with `-proto_dist inet_tls` do.
    pub fn tls(mut self, tls: Tls) -> VisitBuilder {
        self.tls = Some(tls);
        self
    }

    /// Connects over TLS if there is `tls`, and otherwise without it.
    pub fn maybe_tls(mut self, tls: Option<&Tls>) -> VisitBuilder {
        self.tls = tls.cloned();
        self
    }

    /// Connects. It must be called inside a tokio runtime.
    ///
    /// # Errors
    /// See [`DialError`].
    pub async fn connect(self, address: PeerAddress) -> Result<Visitor, DialError> {
        let host = self.at.as_deref().unwrap_or(self.peer.host());
        let (limit, tls) = (self.settings.setup_time, self.tls.as_ref());
        let reached = reach(&self.peer, host, address, limit, tls).await?;
        self.begin(reached.0, reached.1).await
    }

    /// The same over `stream`, which leads to the port of the peer at `address`.
    ///
    /// # Errors
    /// Those of [`DialError`] that come after a connection.
    pub async fn over(self, stream: TcpStream, address: SocketAddr) -> Result<Visitor, DialError> {
        let (limit, tls) = (self.settings.setup_time, self.tls.as_ref());
        let stream = Stream::dialled(stream, tls, self.peer.host(), limit).await;
        let stream = stream.map_err(|error| HandshakeFailure {
            address,
            peer: Some(self.peer.clone()),
            error,
        });
        self.begin(stream?, address).await
    }

    async fn begin(self, stream: Stream, address: SocketAddr) -> Result<Visitor, DialError> {
        let (peer, settings, tls) = (&self.peer, &self.settings, self.tls.as_ref());
        let visit = Runtime::visit_any_host(stream, address, peer, settings, self.any_host, tls);
        Ok(Visitor::begin(visit.await?, self.peer))
    }
}

impl Visitor {
    fn begin(
        (runtime, events): (Runtime, UnboundedReceiver<PeerEvent>),
        peer: NodeName,
    ) -> Visitor {
        let functions = otp::Functions::default();
        if let Err(error) = otp::install(&runtime, &functions) {
            unreachable!("a new runtime has no names yet: {error}");
        }
        let connected = runtime.peers().into_iter().next();
        let peer = connected.map_or(peer, |connected| connected.name);
        Visitor {
            ticktime: task::spawn(follow_ticktime(runtime.clone(), peer.clone())),
            runtime,
            peer,
            functions,
            events: Mutex::new(events),
        }
    }

    /// Describes a visit to `peer`.
    pub fn to(peer: &NodeName, cookie: Cookie) -> VisitBuilder {
        VisitBuilder {
            peer: peer.clone(),
            settings: VisitSettings {
                cookie,
                host: String::new(),
                setup_time: Duration::from_secs(7),
            },
            any_host: false,
            at: None,
            tls: None,
        }
    }

    /// Our name.
    pub fn name(&self) -> &NodeName {
        self.runtime.name()
    }

    /// Returns the node that we visit.
    pub fn peer(&self) -> &NodeName {
        &self.peer
    }

    /// Its processes and its connection.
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

    /// Returns why the connection has ended, if it has. Only the first such call returns it.
    pub fn take_down_reason(&self) -> Option<DownReason> {
        let mut events = self.events.lock().unpoisoned();
        std::iter::from_fn(|| events.try_recv().ok()).find_map(|event| match event {
            PeerEvent::Down { reason, .. } => Some(reason),
            _ => None,
        })
    }

    /// Calls `module:function(arguments…)` on the peer, as `:erpc.call/5` does.
    pub fn rpc(&self, module: &Atom, function: &Atom, arguments: Vec<Term>) -> Rpc<'_> {
        let request = Request::new(&self.peer, module, function, arguments);
        Rpc::new(&self.runtime, Ok(request))
    }

    /// Lets the peer evaluate code of Elixir.
    pub fn eval_elixir(&self, source: &str) -> Eval<'_> {
        Eval::elixir(&self.runtime, &self.peer, source)
    }

    /// Lets the peer evaluate expressions of Erlang.
    pub fn eval_erlang(&self, source: &str) -> Eval<'_> {
        Eval::erlang(&self.runtime, &self.peer, source)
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
