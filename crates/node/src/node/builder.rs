//! Describes a node and starts it.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio::time::timeout;

use super::last_life::{LastLife, RENEWAL};
use super::parent::Parent;
use super::start_error::StartError;
use super::{Node, NodeHandle, Unjoined};
use crate::cluster::{
    self, AtGuestLimit, Demand, ListenAt, Shared, Visibility, VisibilityConfig, exesdb::ExEsdb,
};
use crate::discovery::{Heartbeats, Prepared, Strategy, Wanted, is_here};
use crate::dist::HandshakeError;
use crate::epmd::{EpmdKeeper, EpmdMode, EpmdSettings};
use crate::gossip::{Gossip, GossipSocket};
use crate::runtime::{
    DialError, Listener, PeerAddress, Phase, Runtime, RuntimeSettings, VisitSettings,
};
use crate::timer::after;
use crate::tls::Tls;
use crate::{Cookie, NodeName, log, otp, task};

/// How long a resolver may take to say where our own name leads.
const ELSEWHERE: Duration = Duration::from_secs(1);

/// Finds the host for our name, by the final settings of the builder.
#[derive(Clone)]
pub(crate) struct HostFinder(pub(crate) Arc<FindHost>);

type FindHost = dyn Fn(NodeBuilder) -> BoxFuture<'static, Option<String>> + Send + Sync;

impl fmt::Debug for HostFinder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

/// Configures and starts a node.
#[derive(Debug, Clone)]
#[must_use]
pub struct NodeBuilder {
    name: String,
    pub(crate) cookie: Option<Cookie>,
    /// Why the variables have not given a cookie.
    pub(crate) cookie_error: Option<String>,
    pub(crate) gossip: Option<Gossip>,
    pub(crate) gossip_also_at: Vec<Ipv4Addr>,
    pub(crate) strategies: Vec<Wanted>,
    epmd_mode: EpmdMode,
    pub(crate) epmd_port: u16,
    epmd_addresses: Vec<IpAddr>,
    dist_address: Option<IpAddr>,
    dist_port: u16,
    /// The port on which all peers listen. Without it, EPMD is asked for each.
    pub(crate) peer_port: Option<u16>,
    hidden: bool,
    at_guest_limit: AtGuestLimit,
    pub(crate) peers: Vec<(NodeName, Option<u16>)>,
    /// Where to look for peers that are not at the host in their name.
    peer_hosts: Vec<(NodeName, String)>,
    net_ticktime: Duration,
    setup_time: Duration,
    connects_on_demand: bool,
    busy_wait: bool,
    peer_cookies: Vec<(NodeName, Cookie)>,
    pub(crate) state_folder: Option<PathBuf>,
    /// The folders to try if that one cannot be used. Without them, that is an error.
    pub(crate) state_folders_instead: Option<Vec<PathBuf>>,
    /// Set if the host in `name` is a guess.
    pub(crate) host_finder: Option<HostFinder>,
    cluster: cluster::MembershipConfig,
    pub(crate) tls: Option<Tls>,
    pub(super) parent: Option<Parent>,
}

impl NodeBuilder {
    pub(super) fn new(name: &str) -> NodeBuilder {
        NodeBuilder {
            name: name.to_owned(),
            cookie: None,
            cookie_error: None,
            gossip: None,
            gossip_also_at: Vec::new(),
            strategies: Vec::new(),
            epmd_mode: EpmdMode::Auto,
            epmd_port: 4369,
            epmd_addresses: Vec::new(),
            dist_address: None,
            dist_port: 0,
            peer_port: None,
            hidden: false,
            at_guest_limit: AtGuestLimit::default(),
            peers: Vec::new(),
            peer_hosts: Vec::new(),
            net_ticktime: Duration::from_secs(60),
            setup_time: Duration::from_secs(7),
            connects_on_demand: false,
            busy_wait: true,
            peer_cookies: Vec::new(),
            state_folder: None,
            state_folders_instead: None,
            host_finder: None,
            cluster: cluster::MembershipConfig::default(),
            tls: None,
            parent: None,
        }
    }

    /// Replaces the name. With `name@host` it replaces all of it, and otherwise only the part
    /// before the `@`. Keep the prefix `zz_maint_` in clusters with ExESDB or Swarm.
    pub fn name(mut self, name: &str) -> NodeBuilder {
        match self.name.split_once('@').filter(|_| !name.contains('@')) {
            Some((_, host)) => self.name = format!("{name}@{host}"),
            None => (self.name, self.host_finder) = (name.to_owned(), None),
        }
        self
    }

    /// Sets the cookie that all nodes of the cluster share. A cookie is required.
    pub fn cookie(mut self, cookie: Cookie) -> NodeBuilder {
        self.cookie = Some(cookie);
        self
    }

    /// Sets a different cookie for connections to and from `peer` (`erlang:set_cookie/2`).
    pub fn peer_cookie(mut self, peer: NodeName, cookie: Cookie) -> NodeBuilder {
        self.peer_cookies.push((peer, cookie));
        self
    }

    /// Enables libcluster's Gossip strategy, in which nodes find each other through UDP heartbeats.
    /// It is off by default.
    pub fn gossip(mut self, gossip: Gossip) -> NodeBuilder {
        self.gossip = Some(gossip);
        self
    }

    /// Also sends and receives heartbeats at this multicast group or broadcast address. Use it if
    /// the cluster may use either this address or [`Gossip::multicast_addr`].
    pub fn gossip_also_at(mut self, address: Ipv4Addr) -> NodeBuilder {
        self.gossip_also_at.push(address);
        self
    }

    /// Adds a strategy for finding peers. You can add any number of them, and they run
    /// concurrently.
    ///
    /// The [`discovery`](crate::discovery) module lists the built-in strategies, and shows how to
    /// write your own.
    pub fn discover(mut self, strategy: impl Strategy + Clone + Sync) -> NodeBuilder {
        self.strategies.push(Wanted::new(strategy));
        self
    }

    /// Sets how the node uses EPMD, the name server in which peers look up its port. The default is
    /// [`EpmdMode::Auto`].
    pub fn epmd(mut self, mode: EpmdMode) -> NodeBuilder {
        self.epmd_mode = mode;
        self
    }

    /// Sets the port of EPMD on every host (`ERL_EPMD_PORT`). The default is 4369.
    pub fn epmd_port(mut self, port: u16) -> NodeBuilder {
        self.epmd_port = port;
        self
    }

    /// Sets the addresses, besides loopback, on which the node listens if it acts as the EPMD of
    /// its host (`ERL_EPMD_ADDRESS`). The default is all addresses.
    pub fn epmd_addresses(mut self, addresses: Vec<IpAddr>) -> NodeBuilder {
        self.epmd_addresses = addresses;
        self
    }

    /// Sets the address on which the node listens for peers. The default is all addresses.
    pub fn dist_address(mut self, address: IpAddr) -> NodeBuilder {
        self.dist_address = Some(address);
        self
    }

    /// Sets the port on which the node listens for peers. The default is any free port.
    pub fn dist_port(mut self, port: u16) -> NodeBuilder {
        self.dist_port = port;
        self
    }

    /// Sets the port on which all other nodes listen, for a cluster without EPMD
    /// (`-erl_epmd_port`). By default, each peer's port is looked up in EPMD.
    pub fn peer_port(mut self, port: u16) -> NodeBuilder {
        self.peer_port = Some(port);
        self
    }

    /// Sets whether the node is hidden. A hidden node does not appear in the `Node.list()` of its
    /// peers. The default is `false`.
    pub fn hidden(mut self, hidden: bool) -> NodeBuilder {
        self.hidden = hidden;
        self
    }

    /// Sets whether the node polls for a reply for up to 200 µs after each send, as the schedulers
    /// of a BEAM do (`erl +sbwt`).
    ///
    /// This is on by default, but the node polls only if the program has a core to spare. Polling
    /// halves the latency of a call, but frequent calls keep one core busy.
    ///
    /// ```
    /// let builder = beamlink::Node::builder("zz_maint_app@host").busy_wait(false);
    /// ```
    pub fn busy_wait(mut self, busy_wait: bool) -> NodeBuilder {
        self.busy_wait = busy_wait;
        self
    }

    /// Sets what this node does if the cluster already has a visible beamlink node, and a second
    /// one would endanger an ExESDB store. By default, it joins as a hidden node and reports
    /// [`Event::Hidden`](cluster::Event::Hidden).
    pub fn at_guest_limit(mut self, choice: AtGuestLimit) -> NodeBuilder {
        self.at_guest_limit = choice;
        self
    }

    /// Adds a peer to connect to, in addition to any that are discovered. Its port is looked up in
    /// the EPMD of its host.
    pub fn peer(mut self, peer: NodeName) -> NodeBuilder {
        self.peers.push((peer, None));
        self
    }

    /// Adds a peer that listens on `port`. The node connects to it without asking EPMD.
    pub fn peer_at(mut self, peer: NodeName, port: u16) -> NodeBuilder {
        self.peers.push((peer, Some(port)));
        self
    }

    /// Adds a peer that is reached at `host` and `port` instead of the host in its name.
    ///
    /// `host` is a host name or an IP address. Use this for a port that a container publishes or a
    /// tunnel forwards.
    pub fn peer_behind(mut self, peer: NodeName, host: &str, port: u16) -> NodeBuilder {
        self.peer_hosts.push((peer.clone(), host.to_owned()));
        self.peer_at(peer, port)
    }

    /// Sets the time after which a silent peer is considered down (`net_ticktime`).
    ///
    /// The node closes a connection on which no complete frame has arrived for 1.25 times `time`.
    /// The default is 60 s, as in a BEAM, and all nodes of a cluster should use the same value. The
    /// node sends its own keep-alive ticks every second, or every quarter of `time` if that is
    /// shorter.
    pub fn net_ticktime(mut self, time: Duration) -> NodeBuilder {
        self.net_ticktime = time;
        self
    }

    /// Sets the time limit for each step of setting up a connection (`net_setuptime`). The default
    /// is 7 s.
    pub fn setup_time(mut self, time: Duration) -> NodeBuilder {
        self.setup_time = time;
        self
    }

    /// Sets whether the first call, message, link or monitor to an unconnected node opens a
    /// connection, as in a BEAM (`dist_auto_connect`). This is off by default, because each
    /// connection of a visible node is a `nodeup` for its peers.
    ///
    /// Concurrent callers of the same node share one connection attempt, and each waits for at most
    /// the [set-up time](NodeBuilder::setup_time). After a connection is lost, the node waits
    /// before it reconnects; see [`MembershipConfig::guard`](cluster::MembershipConfig::guard).
    /// Calls to that peer fail immediately in the meantime, and [`Node::outage`] returns the
    /// reason.
    pub fn connect_on_demand(mut self, connect: bool) -> NodeBuilder {
        self.connects_on_demand = connect;
        self
    }

    /// Sets a directory in which the node records when it was last connected, so that it can detect
    /// a quick restart.
    ///
    /// The record matters only if no peer can be asked whether the node may
    /// [become visible](crate::cluster#before-the-node-becomes-visible). A restarted node then
    /// refuses connections from BEAMs until 10 s ([`guard`](cluster::MembershipConfig::guard)) have
    /// passed since its previous run. The directory must persist across restarts, and be owned by
    /// the user who runs the program.
    pub fn state_folder(mut self, folder: impl Into<PathBuf>) -> NodeBuilder {
        (self.state_folder, self.state_folders_instead) = (Some(folder.into()), None);
        self
    }

    /// Sets the delays and limits that decide when peers are dialled.
    pub fn membership(mut self, config: cluster::MembershipConfig) -> NodeBuilder {
        self.cluster = config;
        self
    }

    /// Uses TLS for all distribution connections (`-proto_dist inet_tls`). The settings must
    /// include a certificate, because other nodes dial this one.
    pub fn tls(mut self, tls: Tls) -> NodeBuilder {
        self.tls = Some(tls);
        self
    }

    /// A hidden node flaps for nobody.
    fn last_life(&self, name: &NodeName) -> Result<Option<LastLife>, StartError> {
        let Some(first) = self.state_folder.as_ref().filter(|_| !self.hidden) else {
            return Ok(None);
        };
        let instead = self.state_folders_instead.as_ref();
        for folder in std::iter::once(first).chain(instead.into_iter().flatten()) {
            let (error, folder) = match LastLife::new(folder, name) {
                Ok(life) => return Ok(Some(life)),
                Err(error) => (error, folder.clone()),
            };
            match (StartError::StateFolder { folder, error }, instead) {
                (error, Some(_)) => log!(info, "{error}"),
                (error, None) => return Err(error),
            }
        }
        log!(
            info,
            "running without a state directory: the time at which this node leaves will not be \
             recorded"
        );
        Ok(None)
    }

    /// Registers the name and opens the gossip socket, for a node that takes connections at `dist_port`.
    async fn make_public(
        &self,
        runtime: &Runtime,
        dist_port: u16,
    ) -> Result<(EpmdKeeper, Option<GossipSocket>), StartError> {
        let epmd = EpmdKeeper::start(EpmdSettings {
            mode: self.epmd_mode,
            port: self.epmd_port,
            addresses: self.epmd_addresses.clone(),
            name: runtime.name().clone(),
            dist_port,
            hidden: self.hidden,
        })
        .await?;
        if self.epmd_mode != EpmdMode::None {
            let other = timeout(ELSEWHERE, other_owner(runtime, self.epmd_port, dist_port)).await;
            // Where it cannot be looked up in time, nobody is found there.
            if let Ok(Some(address)) = other {
                let name = runtime.name().clone();
                return Err(StartError::NameElsewhere { name, address });
            }
        }
        let open = |gossip| GossipSocket::open_with(gossip, &self.gossip_also_at);
        let gossip = self.gossip.as_ref().map(open).transpose()?;
        Ok((epmd, gossip))
    }

    /// Creates what keeps a visible node out of sight at first.
    fn visibility(&self, runtime: &Runtime, last_life: Option<&LastLife>) -> Arc<Visibility> {
        let guard = self.cluster.guard;
        let restart = last_life.map(|life| life.wait(guard));
        let restart = restart.filter(|wait| !wait.is_zero());
        let looks = self.gossip.is_some() || !self.strategies.is_empty();
        let dials = !self.peers.is_empty() || self.parent.is_some();
        let config = VisibilityConfig {
            free_at: after(restart.unwrap_or(guard)),
            is_exempt: self.hidden || guard.is_zero(),
            // A node that is only dialled accepts BEAMs at once, unless it has just restarted.
            seeks: looks || dials || restart.is_some(),
            reappears: self.at_guest_limit != AtGuestLimit::Hide,
        };
        // Where the port is fixed, a firewall may keep BEAMs from any other, and each dial of the
        // hidden node would hold them up for seconds.
        let is_reached = self.dist_port == 0 && self.epmd_mode != EpmdMode::None;
        let listen_at = (is_reached && self.gossip.is_some()).then_some(ListenAt {
            epmd_port: self.epmd_port,
            address: self.dist_address,
        });
        Visibility::new(runtime, ExEsdb::new(self.at_guest_limit), config, listen_at)
    }

    /// Starts the node. This must be called inside a tokio runtime.
    ///
    /// The node opens its port and registers its name before it announces itself to other nodes. A
    /// [supervised](NodeBuilder::from_stdin) node also connects to its parent and to the parent's
    /// cluster. If the node has servers or functions, use [`NodeBuilder::prepare`] instead.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start(self) -> Result<Node, StartError> {
        self.starting(true).await
    }

    /// Starts the node, but keeps it out of the cluster until [`Unjoined::join`]. Start your
    /// servers and export your functions in between, so that a peer can call them on `nodeup`.
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), beamlink::Error> {
    /// let node = beamlink::Node::from_env()?.prepare().await?;
    /// node.export("Elixir.Metrics", "add", |(one, other): (i64, i64)| Ok(one + other));
    /// let node = node.join();
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn prepare(self) -> Result<Unjoined, StartError> {
        self.starting(false).await.map(Unjoined)
    }

    /// In a box, so that the code is not compiled again in the caller's crate.
    fn starting(self, joins: bool) -> BoxFuture<'static, Result<Node, StartError>> {
        Box::pin(self.start_parts(joins))
    }

    async fn start_parts(self, joins: bool) -> Result<Node, StartError> {
        let mut name = NodeName::new(&self.name)?;
        let cookie = self.cookie.clone().ok_or_else(|| {
            let why = self.cookie_error.clone();
            why.map_or(StartError::NoCookie, StartError::Settings)
        })?;
        if let Some(HostFinder(find)) = &self.host_finder
            && let Some(host) = find(self.clone()).await
        {
            name = NodeName::new(&format!("{}@{host}", name.name()))?;
        }
        // A supervised node dials its parent, so nobody has to know its port.
        if self.epmd_mode == EpmdMode::None && self.dist_port == 0 && self.parent.is_none() {
            return Err(StartError::NoPort);
        }
        #[cfg(feature = "tls")]
        if self.tls.as_ref().is_some_and(|tls| !tls.can_serve()) {
            return Err(StartError::NoCertificate);
        }
        let last_life = self.last_life(&name)?;
        let listener = Listener::bind(self.dist_address, self.dist_port)
            .map_err(|(address, error)| StartError::Listen { address, error })?;
        let dist_port = listener.port();
        let (runtime, peer_events) = Runtime::start(RuntimeSettings {
            name,
            cookie,
            creation: rand::random_range(4..=u32::MAX),
            hidden: self.hidden,
            net_ticktime: self.net_ticktime,
            setup_time: self.setup_time,
        });
        if !self.busy_wait {
            runtime.forbid_busy_wait();
        }
        if let Some(tls) = &self.tls {
            runtime.use_tls(tls.clone());
        }
        for (peer, host) in &self.peer_hosts {
            runtime.look_at(peer, host);
        }
        for (peer, cookie) in &self.peer_cookies {
            runtime.set_peer_cookie(peer, cookie.clone());
        }
        let functions = otp::Functions::default();
        if let Err(error) = otp::install(&runtime, &functions) {
            unreachable!("a new runtime has no names yet: {error}");
        }
        if self.parent.is_some() {
            runtime.set_phase(Phase::Starting);
            runtime.tick_while_blocked();
            // A new runtime does not have this name yet.
            let _ = otp::direct::start(&runtime, &functions);
        }
        let visibility = self.visibility(&runtime, last_life.as_ref());
        let gate = visibility.clone();
        let epmd_address = PeerAddress::Epmd(self.epmd_port);
        let address = self.peer_port.map_or(epmd_address, PeerAddress::Port);
        let named = self.peers.clone();
        // The parent of a supervised node holds its calls back until the program serves them.
        let joined = watch::Sender::new(joins || self.parent.is_some());
        let has_joined = joined.subscribe();
        runtime.admit_beams_if(move |peer| {
            let port = named.iter().find(|(node, _)| *node == peer);
            let port = port.and_then(|(_, port)| port.map(PeerAddress::Port));
            let (gate, has_joined) = (gate.clone(), *has_joined.borrow());
            Box::pin(
                async move { has_joined && gate.accepts(&peer, port.unwrap_or(address)).await },
            )
        });
        let (alive, ended) = watch::channel(());
        listener.serve(runtime.clone(), ended.clone());
        let public = self.make_public(&runtime, dist_port).await;
        // A peer that has connected meanwhile must not keep a node alive that does not start.
        let (epmd, gossip) = public.inspect_err(|_| runtime.stop())?;
        let hidden_events = visibility.start_hidden_node(&runtime).await;
        let (shared, requests) = Shared::new(self.hidden);
        let heartbeats = gossip
            .zip(self.gossip)
            .map(|(socket, settings)| Heartbeats {
                socket,
                settings,
                also_at: self.gossip_also_at.clone(),
                traffic: shared.traffic().clone(),
            });
        let strategies = heartbeats.map(Prepared::new).into_iter();
        let strategies = strategies.chain(self.strategies.iter().map(Wanted::prepare));
        let dials = self.cluster.dials;
        let driver = cluster::Driver::new(cluster::DriverSettings {
            runtime: runtime.clone(),
            shared: shared.clone(),
            requests,
            config: self.cluster,
            strategies: strategies.collect(),
            epmd_port: self.epmd_port,
            peer_port: self.peer_port,
            epmd: epmd.state(),
            peers: self.peers,
            visibility: visibility.clone(),
            hidden_events,
            joined: joined.subscribe(),
        });
        if let Some(last_life) = last_life {
            task::spawn(keep_noted(last_life, shared.count(), ended.clone()));
        }
        let on_demand = self.connects_on_demand;
        runtime.connect_by(Demand::new(&shared, &visibility, &ended, on_demand, dials));
        let handle = NodeHandle {
            runtime,
            shared,
            visibility,
            address,
            joined,
            ended: ended.clone(),
        };
        let node = Node {
            driver: task::spawn(driver.run(peer_events, ended)),
            handle,
            functions,
            epmd,
            dist_port,
            parent: self.parent,
            _alive: alive,
        };
        if let Some(parent) = &node.parent {
            parent.connect(&node.handle).await?;
        }
        Ok(node)
    }
}

/// Where another node than ours has our name, if the host in it leads there. The EPMD of this host knows nothing of others,
/// and a peer that has the real owner of the name connected would cut that off for us (docs/PROTOCOL.md, 2.2).
async fn other_owner(runtime: &Runtime, epmd_port: u16, dist_port: u16) -> Option<SocketAddr> {
    let name = runtime.name();
    let found = runtime.look_up(name, PeerAddress::Epmd(epmd_port)).await;
    let address = *found.ok()?.first()?;
    // Elsewhere the same port may be fixed for all nodes of this name.
    if address.port() == dist_port && is_here(address.ip()) {
        return None;
    }
    // EPMD knows what stands before the `@`: that may be `zz_maint_beamlink` on many hosts, and one of them is there.
    let settings = VisitSettings {
        cookie: runtime.cookie(),
        host: name.host().to_owned(),
        setup_time: ELSEWHERE,
    };
    let visit = runtime
        .visit_beside(name, PeerAddress::Port(address.port()), &settings)
        .await;
    let is_there = match visit {
        Ok((visitor, _)) => {
            // A port that a host forwards may lead back to us.
            let ours = runtime.settings().creation;
            let is_other = visitor.peers().iter().any(|peer| peer.creation != ours);
            visitor.stop();
            is_other
        }
        Err(DialError::Handshake(failure)) => matches!(
            failure.error,
            HandshakeError::CookieDiffers | HandshakeError::CookieRefused
        ),
        Err(_) => false,
    };
    is_there.then_some(address)
}

/// Renews the note for as long as a real node lists us, and once more when we leave.
async fn keep_noted(
    last_life: LastLife,
    mut count: watch::Receiver<usize>,
    mut ended: watch::Receiver<()>,
) {
    let mut timer = tokio::time::interval(RENEWAL);
    loop {
        let before = *count.borrow_and_update();
        tokio::select! {
            _ = timer.tick() => {}
            Ok(()) = count.changed() => {}
            _ = ended.changed() => {
                if before > 0 {
                    last_life.renew();
                }
                return;
            }
        }
        // The loss of the last one counts as ours of the cluster.
        if before > 0 || *count.borrow() > 0 {
            last_life.renew();
        }
    }
}
