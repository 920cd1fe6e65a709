//! Starts a node: opens its port, registers its name with EPMD, opens the gossip socket, and spawns
//! the driver, which then finds the cluster.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::watch;
use tokio::time::timeout;

use super::{HostFinder, NodeBuilder};
use crate::cluster::{
    self, AtGuestLimit, Demand, Joining, ListenAt, Shared, Visibility, VisibilityConfig,
    exesdb::ExEsdb,
};
use crate::discovery::{EMPTY_SECRET, Heartbeats, Origins, Prepared, Wanted, is_here};
use crate::dist::HandshakeError;
use crate::epmd::{EpmdKeeper, EpmdMode, EpmdSettings};
use crate::gossip::GossipSocket;
use crate::node::last_life::LastLife;
use crate::node::start_error::StartError;
use crate::node::{Node, NodeHandle};
use crate::runtime::{
    DialError, Listener, PeerAddress, PeerEvent, Phase, Runtime, RuntimeSettings, VisitSettings,
};
use crate::timer::after;
use crate::{Cookie, NodeName, log, otp, task};

/// How long to search for another node with our name.
const ELSEWHERE: Duration = Duration::from_secs(1);

impl NodeBuilder {
    /// Returns the file that records when this node was last in a cluster. A hidden node gets none:
    /// its peers see no `nodeup` for it, so a quick restart does no harm.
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

    /// Returns whether this node or all its peers listen on EPMD's port, so that the cluster cannot
    /// have an EPMD.
    fn nodes_use_epmd_port(&self) -> bool {
        let port = Some(self.epmd_port);
        let of_each_peer = !self.peers.is_empty() && self.peers.iter().all(|peer| peer.1 == port);
        self.epmd_port != 0
            && (self.dist_port == self.epmd_port || self.peer_port == port || of_each_peer)
    }

    /// Registers our name and `dist_port` with EPMD, and opens the gossip socket.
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
            // A slow resolver must not prevent the start, so a timeout counts as no other node.
            if let Ok(Some(address)) = other {
                let name = runtime.name().clone();
                return Err(StartError::NameElsewhere { name, address });
            }
        }
        let open = |gossip| GossipSocket::open_with(gossip, &self.gossip_also_at);
        let gossip = self.gossip.as_ref().map(open).transpose()?;
        Ok((epmd, gossip))
    }

    /// Creates the [`Visibility`], which delays the first visible connection until that is safe.
    fn visibility(&self, runtime: &Runtime, last_life: Option<&LastLife>) -> Arc<Visibility> {
        let guard = self.cluster.guard;
        let restart = last_life.map(|life| life.wait(guard));
        let restart = restart.filter(|wait| !wait.is_zero());
        let looks = self.gossip.is_some() || !self.strategies.is_empty();
        let dials = !self.peers.is_empty() || self.parent.is_some();
        let is_exempt = self.hidden || guard.is_zero();
        let is_forced = self.at_guest_limit == AtGuestLimit::StayVisible;
        let config = VisibilityConfig {
            free_at: after(restart.unwrap_or(guard)),
            is_exempt,
            // Hold BEAMs back until we have asked a peer only if the node looks for peers, dials
            // some, or has just restarted. A node that is only dialled accepts BEAMs at once.
            seeks: looks || dials || restart.is_some(),
            reappears: self.at_guest_limit != AtGuestLimit::Hide,
            is_name_open: self.is_name_open,
            protects: self.protects_exesdb,
            avoids_libraries: !is_exempt && !self.visible && !is_forced && self.parent.is_none(),
            renames_for_rings: self.renames_for_rings,
            waits_for_boots: self.waits_for_boots,
        };
        // Let the temporary hidden node listen for dials only if we use a random port and EPMD. A
        // fixed port suggests a firewall. That would block the random port of the hidden node, and
        // each BEAM that dials it would stall for seconds.
        let is_reached = self.dist_port == 0 && self.epmd_mode != EpmdMode::None;
        let listen_at = (is_reached && self.gossip.is_some()).then_some(ListenAt {
            epmd_port: self.epmd_port,
            address: self.dist_address,
        });
        let rules = ExEsdb::new(self.at_guest_limit, self.protects_exesdb);
        Visibility::new(runtime, rules, config, listen_at)
    }

    /// Starts the runtime, which owns the node's connections and processes.
    fn start_runtime(
        &self,
        name: NodeName,
        cookie: Cookie,
    ) -> (Runtime, UnboundedReceiver<PeerEvent>) {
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
        // Set no user timeout on the connection to the parent. The parent runs on this host and
        // supervises the program, which would exit if it lost that connection.
        runtime.set_user_timeouts(self.parent.as_ref().map(|parent| parent.node.clone()));
        #[cfg(feature = "tls")]
        if let Some(tls) = &self.tls {
            runtime.use_tls(tls.clone());
        }
        for (peer, host) in &self.peer_hosts {
            runtime.look_at(peer, host);
        }
        for (peer, cookie) in &self.peer_cookies {
            runtime.set_peer_cookie(peer, cookie.clone());
        }
        (runtime, peer_events)
    }

    /// Makes `runtime` refuse a BEAM that dials us until we have joined and may be visible. To find
    /// that out, `visibility` may dial the BEAM at its configured port, or else at `address`.
    fn check_inbound_beams(
        &self,
        runtime: &Runtime,
        visibility: Arc<Visibility>,
        address: PeerAddress,
        has_joined: watch::Receiver<bool>,
    ) {
        let configured = self.peers.clone();
        runtime.admit_beams_if(move |peer, creation| {
            visibility.note_caller(&peer, creation);
            let port = configured.iter().find(|(node, _)| *node == peer);
            let port = port.and_then(|(_, port)| port.map(PeerAddress::Port));
            let address = port.unwrap_or(address);
            let (visibility, has_joined) = (visibility.clone(), *has_joined.borrow());
            Box::pin(async move { has_joined && visibility.accepts(&peer, address).await })
        });
    }

    /// Starts the node. The future is boxed so that the caller's crate does not compile it again.
    pub(super) fn starting(self, joins: bool) -> BoxFuture<'static, Result<Node, StartError>> {
        Box::pin(self.start_parts(joins))
    }

    /// Starts all parts of the node in order. If `joins` is false, the node neither looks for peers
    /// nor accepts BEAMs until `Unjoined::join` is called.
    async fn start_parts(mut self, joins: bool) -> Result<Node, StartError> {
        let mut name = NodeName::new(&self.name)?;
        let cookie = self.cookie.clone().ok_or_else(|| {
            let why = self.cookie_error.clone();
            why.map_or(StartError::NoCookie, StartError::Settings)
        })?;
        if let Some(gossip) = &self.gossip
            && self.is_gossip_authenticated
            && gossip.secrets().any(|secret| secret.expose().is_empty())
        {
            return Err(StartError::Settings(EMPTY_SECRET.to_owned()));
        }
        if let Some(HostFinder(find)) = &self.host_finder
            && let Some(host) = find(self.clone()).await
        {
            name = NodeName::new(&format!("{}@{host}", name.name()))?;
        }
        // Without EPMD, peers can find the node only at a fixed port, so require one. A supervised
        // node is exempt, because it dials its parent itself.
        if self.epmd_mode == EpmdMode::None && self.dist_port == 0 && self.parent.is_none() {
            return Err(StartError::NoPort);
        }
        // Switch EPMD off only after the check above, so that no fixed port is required. A node on
        // this host may already have the cluster's port.
        if self.epmd_mode == EpmdMode::Auto && self.nodes_use_epmd_port() {
            log!(
                info,
                "using no EPMD, because its port {} is set as the port of nodes; if an EPMD does \
                 listen there, correct the port of the peers or of this node",
                self.epmd_port
            );
            self.epmd_mode = EpmdMode::None;
        }
        #[cfg(feature = "tls")]
        if self.tls.as_ref().is_some_and(|tls| !tls.can_serve()) {
            return Err(StartError::NoCertificate);
        }
        let last_life = self.last_life(&name)?;
        let listener = Listener::bind(self.dist_address, self.dist_port)
            .map_err(|(address, error)| StartError::Listen { address, error })?;
        let dist_port = listener.port();
        let (runtime, peer_events) = self.start_runtime(name, cookie);
        let functions = otp::Functions::default();
        if let Err(error) = otp::install(&runtime, &functions) {
            unreachable!("a new runtime has no names yet: {error}");
        }
        if self.parent.is_some() {
            runtime.set_phase(Phase::Starting);
            runtime.tick_while_blocked();
            // Ignore the result. The start fails only if the server's name is already registered,
            // which it is not in a new runtime.
            let _ = otp::direct::start(&runtime, &functions);
        }
        let visibility = self.visibility(&runtime, last_life.as_ref());
        let epmd_address = PeerAddress::Epmd(self.epmd_port);
        let address = self.peer_port.map_or(epmd_address, PeerAddress::Port);
        // A supervised node joins at once, because its parent holds calls back until the program
        // serves them.
        let joined = watch::Sender::new(joins || self.parent.is_some());
        self.check_inbound_beams(&runtime, visibility.clone(), address, joined.subscribe());
        let (alive, ended) = watch::channel(());
        // Peers dial as soon as EPMD has our name, so accept connections before registering.
        listener.serve(runtime.clone(), ended.clone());
        let public = self.make_public(&runtime, dist_port).await;
        // Stop the runtime if that has failed. Otherwise a peer that has connected in the meantime
        // would keep the failed node alive.
        let (epmd, gossip) = public.inspect_err(|_| runtime.stop())?;
        let hidden_events = visibility.start_hidden_node(&runtime).await;
        let (shared, requests) = Shared::new(self.hidden);
        let heartbeats = gossip
            .zip(self.gossip.clone())
            .map(|(socket, settings)| Heartbeats {
                socket,
                settings,
                also_at: self.gossip_also_at.clone(),
                traffic: shared.traffic().clone(),
                is_authenticated: self.is_gossip_authenticated,
                runtime: runtime.clone(),
                origins: Origins {
                    cookie: self.wording.cookie_origin.clone(),
                    secret: self.wording.secret_origin.clone(),
                },
            });
        let strategies = heartbeats.map(Prepared::new).into_iter();
        let strategies = strategies.chain(self.strategies.iter().map(Wanted::prepare));
        let dials = self.cluster.dials;
        let finds_peers =
            self.gossip.is_some() || !self.strategies.is_empty() || !self.peers.is_empty();
        let peers = self.peers.iter().map(|(peer, _)| peer.clone()).collect();
        let joining = Joining::new(&self.cluster, peers, finds_peers, self.hidden);
        // A supervised program follows the list of its parent instead.
        if self.parent.is_none() {
            runtime.join_by(joining.clone());
        }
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
            joining: joining.clone(),
            dist_port,
            gossip: self.gossip,
            wording: cluster::notice::Wording {
                is_gossip_authenticated: self.is_gossip_authenticated,
                ..self.wording.clone()
            },
            is_supervised: self.parent.is_some(),
        });
        let last_life =
            last_life.map(|life| task::spawn(life.keep_renewing(shared.count(), ended.clone())));
        #[cfg(feature = "tls")]
        if let Some(tls) = self.tls {
            crate::node::certificates::start_reloading(tls, runtime.clone(), ended.clone());
        }
        let on_demand = self.connects_on_demand;
        runtime.connect_by(Demand::new(&shared, &visibility, &ended, on_demand, dials));
        let handle = NodeHandle {
            runtime,
            shared,
            visibility,
            address,
            expects_exesdb: self.wording.expects_exesdb,
            joined,
            joining,
            ended: ended.clone(),
        };
        if joins {
            handle.join();
        }
        let node = Node {
            driver: task::spawn(driver.run(peer_events, ended)),
            last_life,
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

/// Returns the address of another node that has our name, on the host that the name denotes.
///
/// Our EPMD cannot notice that if it is another host. A peer that is connected to the other node
/// would close that connection when we dial (docs/PROTOCOL.md, 2.2).
async fn other_owner(runtime: &Runtime, epmd_port: u16, dist_port: u16) -> Option<SocketAddr> {
    let name = runtime.name();
    let found = runtime.look_up(name, PeerAddress::Epmd(epmd_port)).await;
    let address = *found.ok()?.first()?;
    // The entry is our own if it has our port and an address of this host. The port alone is not
    // enough, because nodes on other hosts may have the same one.
    if address.port() == dist_port && is_here(address.ip()) {
        return None;
    }
    // EPMD knows only the part before the `@`, which many hosts may use. A handshake shows whether
    // that node has our full name.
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
            // Compare the creations to check that we have not reached ourselves. A port that a host
            // forwards may lead back to this node.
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
