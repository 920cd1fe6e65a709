//! The task that keeps a node in its cluster. It does the I/O for the [`Membership`].
//!
//! It tells that state machine which nodes the strategies find and which connections come and go.
//! It runs the dials and look-ups that the machine orders, and passes its events on to the user.

mod appearing;
mod avoiding;
mod collisions;
mod discovering;
mod joining;
mod reporting;
mod surveying;
mod unresolved;

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use beamlink_wire::is_hidden_node;
use rand::seq::IndexedRandom;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::{Semaphore, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use self::avoiding::Watch;
use self::collisions::Collisions;
use self::discovering::Discovering;
use self::joining::Rejections;
use self::unresolved::Unresolved;
use super::joining::Joining;
use super::libraries::{self, LibrariesOfPeers, PeerLibraries, Warning};
use super::notice::{Notice, Wording};
use super::visibility::Visibility;
use super::{
    Action, Direction, DownReason, Event, Membership, MembershipConfig, Overview, Refusal,
    RefusalKind, Request, Shared, SourceView, mesh,
};
use crate::NodeName;
use crate::discovery::Prepared;
use crate::dist::HandshakeError;
use crate::epmd::{EpmdError, EpmdState, RegisterError};
use crate::gossip::Gossip;
use crate::runtime::{DialError, PeerAddress, PeerEvent, PeerInfo, Runtime};
use crate::tally::Tally;
use crate::task;
use crate::timer::until;

/// The arguments of [`Driver::new`].
pub(crate) struct DriverSettings {
    pub(crate) runtime: Runtime,
    pub(crate) shared: Arc<Shared>,
    pub(crate) requests: UnboundedReceiver<Request>,
    pub(crate) config: MembershipConfig,
    pub(crate) strategies: Vec<Prepared>,
    pub(crate) epmd_port: u16,
    /// The port on which all peers listen that have none in `peers`.
    pub(crate) peer_port: Option<u16>,
    pub(crate) epmd: watch::Receiver<EpmdState>,
    pub(crate) peers: Vec<(NodeName, Option<u16>)>,
    pub(crate) visibility: Arc<Visibility>,
    /// The connection events of the temporary hidden node.
    pub(crate) hidden_events: Option<UnboundedReceiver<PeerEvent>>,
    /// Becomes true when the node may look for peers and dial them.
    pub(crate) joined: watch::Receiver<bool>,
    pub(crate) joining: Arc<Joining>,
    pub(crate) dist_port: u16,
    pub(crate) gossip: Option<Gossip>,
    pub(crate) wording: Wording,
    pub(crate) is_supervised: bool,
}

/// How long a caller that wants to dial must wait before it asks again, while another node has our
/// name at EPMD.
const DISPLACED: Duration = Duration::from_secs(1);

/// The result of a task that the driver has spawned.
enum Outcome {
    Dialled {
        node: NodeName,
        result: Result<(), DialError>,
        /// Whether our cookie or certificate has changed since the dial began.
        is_outdated: bool,
    },
    Looked(NodeName, Result<(), Refusal>),
    /// A peer, and the nodes that it lists.
    Mesh(NodeName, Vec<NodeName>),
    /// A peer, the libraries that it runs, and perhaps a warning about it.
    Surveyed(PeerInfo, PeerLibraries, Option<Event>),
    /// A peer, and the warnings that follow from its signs.
    Warnings(NodeName, Vec<Warning>),
    /// The connection events of a new temporary hidden node.
    HiddenNode(UnboundedReceiver<PeerEvent>),
    /// A peer whose connection may be closed now, because of a library.
    Closable(NodeName),
    /// Something that users should hear of.
    Event(Event),
    Done,
}

pub(crate) struct Driver {
    runtime: Runtime,
    shared: Arc<Shared>,
    requests: UnboundedReceiver<Request>,
    membership: Membership,
    discovering: Discovering,
    ports: HashMap<NodeName, u16>,
    epmd_port: u16,
    peer_port: Option<u16>,
    epmd: watch::Receiver<EpmdState>,
    /// The configured peers, until they are passed to the membership.
    named: Vec<NodeName>,
    /// Whether any peer is configured.
    has_named: bool,
    started: Instant,
    work: JoinSet<Outcome>,
    /// The dials under way. If the peer connects to us meanwhile, our dial is ended.
    dials: HashMap<NodeName, AbortHandle>,
    /// Counts the failed connections of unknown nodes, so that a flood of them cannot fill the log.
    strangers: Tally<RefusalKind>,
    /// What the peers run.
    surveys: LibrariesOfPeers,
    /// How many more peers may be asked for their libraries now.
    questions: Arc<Semaphore>,
    /// How many more peers may be asked for the nodes that they list now.
    mesh_questions: Arc<Semaphore>,
    visibility: Arc<Visibility>,
    hidden_events: Option<UnboundedReceiver<PeerEvent>>,
    /// The peers whose connections were closed so that they become visible or hidden ones, and why.
    reconnecting: HashMap<NodeName, DownReason>,
    /// The connected peers that are checked for libraries.
    watches: HashMap<NodeName, Watch>,
    /// Whether another node has our name at EPMD. We then dial nobody, because a peer that is
    /// connected to that node would drop its connection for ours (docs/PROTOCOL.md, 2.2).
    displaced: bool,
    /// `None` once the node has joined.
    joined: Option<watch::Receiver<bool>>,
    joining: Arc<Joining>,
    rejections: Rejections,
    dist_port: u16,
    gossip: Option<Gossip>,
    wording: Wording,
    is_supervised: bool,
    is_defect_logged: bool,
    /// When to warn if discovery has still found no node.
    silence_ends: Option<Instant>,
    unresolved: Unresolved,
    collisions: Collisions,
    /// The number of 3 s rounds that remain before this node warns that it hears a member but
    /// cannot reach it. Zero once it has warned or joined.
    rounds_to_warning: u8,
}

impl Driver {
    pub(crate) fn new(settings: DriverSettings) -> Driver {
        let own = settings.runtime.name().clone();
        let started = Instant::now();
        Driver {
            membership: Membership::new(settings.config, own, rand::random()),
            runtime: settings.runtime,
            shared: settings.shared,
            requests: settings.requests,
            discovering: Discovering::new(settings.strategies),
            has_named: !settings.peers.is_empty(),
            named: settings
                .peers
                .iter()
                .map(|(node, _)| node.clone())
                .collect(),
            ports: settings
                .peers
                .into_iter()
                .filter_map(|(node, port)| Some((node, port?)))
                .collect(),
            epmd_port: settings.epmd_port,
            peer_port: settings.peer_port,
            epmd: settings.epmd,
            started,
            work: JoinSet::new(),
            dials: HashMap::new(),
            strangers: Tally::new(),
            surveys: LibrariesOfPeers::default(),
            questions: Arc::new(Semaphore::new(libraries::AT_ONCE)),
            mesh_questions: Arc::new(Semaphore::new(mesh::AT_ONCE)),
            visibility: settings.visibility,
            hidden_events: settings.hidden_events,
            reconnecting: HashMap::new(),
            watches: HashMap::new(),
            displaced: false,
            joined: Some(settings.joined),
            joining: settings.joining,
            rejections: Rejections::default(),
            dist_port: settings.dist_port,
            gossip: settings.gossip,
            wording: settings.wording,
            is_supervised: settings.is_supervised,
            is_defect_logged: false,
            silence_ends: None,
            unresolved: Unresolved::default(),
            collisions: Collisions::default(),
            rounds_to_warning: reporting::ROUNDS_KEPT_OUT,
        }
    }

    fn now(&self) -> Duration {
        self.started.elapsed()
    }

    /// Converts a time of the membership, which counts from the driver's start, to an `Instant`.
    /// Returns `None` if it is too far in the future.
    fn instant_at(&self, at: Duration) -> Option<Instant> {
        self.started.checked_add(at)
    }

    /// Runs until the sender of `ended` is dropped, and then stops all connections and processes.
    pub(crate) async fn run(
        mut self,
        mut peers: UnboundedReceiver<PeerEvent>,
        mut ended: watch::Receiver<()>,
    ) {
        tokio::select! {
            _ = ended.changed() => {}
            () = self.drive(&mut peers) => {}
        }
        self.discovering.abort();
        self.joining.stop();
        self.runtime.stop();
        self.visibility.stop_hidden_node();
        self.shared.end();
        self.discovering.ended().await;
    }

    /// Carries out what is due, waits for the next input, and repeats that forever.
    async fn drive(&mut self, peers: &mut UnboundedReceiver<PeerEvent>) {
        let mut mesh = tokio::time::interval(mesh::INTERVAL);
        let mut credentials = self.runtime.credential_changes();
        loop {
            if self.joined.take_if(|joined| *joined.borrow()).is_some() {
                self.start_discovery();
            }
            // Subscribe first, so that a change during this turn wakes the `select!` below.
            let visibility_changed = self.visibility.changed();
            self.follow_visibility();
            self.carry_out_actions();
            self.report_members();
            let wakeup = self.membership.next_wakeup();
            let wakeup = wakeup.filter(|_| !self.displaced && self.joined.is_none());
            let wakeup = wakeup.and_then(|at| self.instant_at(at));
            self.update_presence();
            let counted = self.strangers.next_due().map(Instant::from_std);
            tokio::select! {
                // The first three branches are the steps of a join: discovery finds a node, a task
                // dials it, and its connection comes up.
                reports = self.discovering.next() => self.discovered(reports),
                Some(outcome) = self.work.join_next() => {
                    if let Ok(outcome) = outcome {
                        self.task_finished(outcome);
                    }
                }
                Some(event) = peers.recv() => self.peer_event(event),
                // Regularly ask a member which nodes it lists, because no BEAM connects us to the
                // rest of its cluster.
                _ = mesh.tick() => {
                    self.ask_random_member();
                    self.ask_while_hidden();
                    self.follow_list();
                    self.shared.set_refusing(self.membership.refusing(self.now()));
                    self.warn_if_kept_out();
                    self.forget_advice();
                }
                Some(event) = async { self.hidden_events.as_mut()?.recv().await } => {
                    self.hidden_node_event(event);
                }
                Some(request) = self.requests.recv() => self.answer(request),
                Ok(()) = credentials.changed() => self.credentials_changed(),
                Ok(()) = self.epmd.changed() => self.registration_changed(),
                () = until(counted) => self.report_counted_strangers(),
                () = until(self.silence_ends) => {
                    self.silence_ends = None;
                    self.warn_of_silence();
                }
                () = until(self.unresolved.due) => self.warn_of_unresolved(),
                // The last three branches only wake the loop. The code at its top does their work.
                () = until(wakeup) => {}
                () = visibility_changed => {}
                Some(()) = async { self.joined.as_mut()?.changed().await.ok() } => {}
            }
        }
    }
}

impl Driver {
    /// Starts the strategies, and dials the configured peers.
    fn start_discovery(&mut self) {
        if !self.is_supervised {
            let (node, dist_port) = (self.runtime.name().to_string(), self.dist_port);
            reporting::write(&Notice::Ready { node, dist_port });
        }
        for node in std::mem::take(&mut self.named) {
            self.membership.named(self.now(), &node);
        }
        self.start_strategies();
        self.silence_ends = Some(Instant::now() + reporting::SILENCE);
    }

    /// Lets the node retry the peers that have refused our previous cookie or certificate.
    fn credentials_changed(&mut self) {
        self.visibility.credentials_changed();
        self.membership.credentials_changed();
    }

    /// Carries out the orders of the membership, and reports its events.
    fn carry_out_actions(&mut self) {
        while !self.displaced
            && self.joined.is_none()
            && let Some(action) = self.membership.poll(self.now())
        {
            match action {
                Action::Dial(node) => self.start_dial(node),
                Action::Look(node) => self.start_look_up(node),
            }
        }
        while let Some(event) = self.membership.next_event() {
            if let Event::Refused { refusal, .. } = &event
                && refusal.kind == RefusalKind::Unresolvable
            {
                self.unresolved.note();
            }
            match event {
                Event::SortsBefore { node } => self.warn_of_order(node),
                event => self.tell(event),
            }
        }
    }

    /// Spawns a task that dials `node` as soon as `Visibility` permits that.
    fn start_dial(&mut self, node: NodeName) {
        let (runtime, visibility) = (self.runtime.clone(), self.visibility.clone());
        let (peer, address) = (node.clone(), self.address(&node));
        let credentials = runtime.credential_changes();
        let dial = task::spawn_in(&mut self.work, async move {
            let result = match visibility.permit_without_limit(&peer, address).await {
                Ok(()) => runtime.dial(&peer, address).await,
                Err(error) => Err(error),
            };
            Outcome::Dialled {
                node: peer,
                result,
                is_outdated: credentials.has_changed().unwrap_or(false),
            }
        });
        self.dials.insert(node, dial);
    }

    /// Spawns a task that checks whether `node` is registered with its EPMD.
    fn start_look_up(&mut self, node: NodeName) {
        let (runtime, address) = (self.runtime.clone(), self.address(&node));
        task::spawn_in(&mut self.work, async move {
            let result = runtime.look_up(&node, address).await;
            let result = result.map(drop).map_err(|error| Refusal::from(&error));
            Outcome::Looked(node, result)
        });
    }

    /// Returns how to find the port of `node`.
    fn address(&self, node: &NodeName) -> PeerAddress {
        match self.ports.get(node).copied().or(self.peer_port) {
            Some(port) => PeerAddress::Port(port),
            None if *self.epmd.borrow() == EpmdState::Off => PeerAddress::Unknown,
            None => PeerAddress::Epmd(self.epmd_port),
        }
    }

    /// Tells the membership that a connection has come up, has closed, or was refused.
    fn peer_event(&mut self, event: PeerEvent) {
        let now = self.now();
        match event {
            // The temporary hidden node of another guest only asks a question, so ignore it.
            PeerEvent::Up(info) | PeerEvent::Down { info, .. }
                if info.hidden && is_hidden_node(&info.name) => {}
            PeerEvent::Up(info) => {
                // Run the pending visibility actions first, so that users get the event that this
                // node is hidden before the events of its connections.
                self.follow_visibility();
                self.collisions.forget(&info.name);
                let direction = if info.dialled {
                    Direction::Outbound
                } else {
                    Direction::Inbound
                };
                self.membership
                    .connected(now, &info.name, info.hidden, direction);
                if direction == Direction::Inbound {
                    self.abandon_dial(&info.name);
                }
                // Ask visible peers which libraries they run. If this node is hidden, ask hidden
                // peers too, because its connections to members are then hidden.
                if !info.hidden || self.runtime.is_hidden() {
                    self.survey(&info);
                    self.watch(&info);
                }
                if !info.hidden {
                    self.visibility.connected(&info.name);
                    self.ask_for_nodes(info.name);
                }
            }
            PeerEvent::Down { info, reason } => {
                self.watches.remove(&info.name);
                let renewal = self.reconnecting.remove(&info.name);
                let reason = renewal.unwrap_or_else(|| (&reason).into());
                self.membership.disconnected(now, &info.name, reason);
                if !info.hidden {
                    self.visibility.connection_lost(&self.runtime, &info.name);
                }
            }
            // Ignore a handshake that the temporary hidden node of another guest has closed. That
            // guest stops its hidden node once it may be visible, even during a handshake.
            PeerEvent::Refused(failure)
                if matches!(failure.error, HandshakeError::Closed(_))
                    && failure.peer.as_ref().is_some_and(is_hidden_node) => {}
            PeerEvent::Refused(failure) => {
                let refusal = Refusal::from(&failure);
                self.shared.count_refused(refusal.kind);
                match &failure.peer {
                    Some(peer) => self.membership.refused(now, peer, refusal),
                    None => self.report_stranger(failure.address.ip(), refusal),
                }
            }
        }
    }

    /// Cancels our dial of `node`. If that went on after the peer has connected, it could succeed
    /// just after this connection is lost, and cause another `nodeup` too soon.
    fn abandon_dial(&mut self, node: &NodeName) {
        if let Some(dial) = self.dials.remove(node) {
            dial.abort();
            let refusal = Refusal {
                kind: RefusalKind::AlreadyConnected,
                address: None,
                detail: String::new(),
            };
            self.membership.dial_failed(self.now(), node, refusal);
        }
    }

    fn abandon_dials(&mut self) {
        let under_way: Vec<NodeName> = self.dials.keys().cloned().collect();
        under_way.iter().for_each(|node| self.abandon_dial(node));
    }

    fn task_finished(&mut self, outcome: Outcome) {
        let now = self.now();
        match outcome {
            Outcome::Dialled {
                node,
                result,
                is_outdated,
            } => {
                let awaited = self.dials.remove(&node).is_some();
                // Report only failures here. The membership learns of a success from
                // `PeerEvent::Up`.
                if awaited && let Err(error) = result {
                    self.warn_of_collisions(&node, &error);
                    let refusal = Refusal::from(&error);
                    self.shared.count_refused(refusal.kind);
                    self.membership.dial_failed(now, &node, refusal);
                    // If our cookie or certificate has changed during the dial, cancel the wait
                    // that this failure has started. The peer has seen only the old one.
                    if is_outdated {
                        self.credentials_changed();
                    }
                }
            }
            Outcome::Looked(node, Ok(())) => match self.address(&node) {
                PeerAddress::Port(_) => self.membership.found_without_epmd(now, &node),
                _ => self.membership.found(now, &node),
            },
            Outcome::Looked(node, Err(refusal)) => self.membership.dial_failed(now, &node, refusal),
            Outcome::Done => {}
            Outcome::Closable(node) => self.reconnect(node, DownReason::AvoidsLibrary),
            Outcome::Event(event) => self.tell(event),
            Outcome::Mesh(by, nodes) => {
                self.visibility.listed_together(&by, &nodes);
                for node in nodes {
                    self.membership.known(now, &node, &by);
                }
            }
            Outcome::HiddenNode(events) => self.hidden_events = Some(events),
            Outcome::Surveyed(peer, survey, news) => {
                self.surveyed(peer, survey);
                news.into_iter().for_each(|event| self.tell(event));
            }
            Outcome::Warnings(node, warnings) => self.warn_of_libraries(&node, warnings),
        }
    }

    /// Reports the first failed connection from an address at once, and counts further ones.
    fn report_stranger(&mut self, from: IpAddr, refusal: Refusal) {
        let now = Instant::now().into_std();
        if self.strangers.note(Some(from), refusal.kind, now) {
            self.tell(Event::Stranger {
                address: Some(from),
                kind: refusal.kind,
                detail: Some(refusal.detail),
                count: 1,
            });
        }
    }

    fn report_counted_strangers(&mut self) {
        for counted in self.strangers.due(Instant::now().into_std()) {
            self.tell(Event::Stranger {
                address: counted.source,
                kind: counted.reason,
                detail: None,
                count: counted.count,
            });
        }
    }

    /// Handles a change of our registration with EPMD. While another node has our name there, this
    /// node does not dial.
    fn registration_changed(&mut self) {
        let state = self.epmd.borrow().clone();
        match &state {
            EpmdState::Lost(error) => {
                self.visibility.unregistered();
                if matches!(error, EpmdError::Register(RegisterError::NameTaken { .. })) {
                    self.displaced = true;
                    self.abandon_dials();
                }
            }
            _ => {
                self.displaced = false;
                let visibility = self.visibility.clone();
                self.spawn(async move { visibility.register_again().await });
            }
        }
    }

    fn answer(&mut self, request: Request) {
        match request {
            // Ignore a failed send, because the caller may have stopped waiting.
            Request::Look(asker) => drop(asker.send(self.overview())),
            Request::Outage(node, asker) => {
                let outage = self.membership.outage(self.now(), &node);
                drop(asker.send(outage));
            }
            Request::MayDial(node, asker) => {
                let wait = if self.displaced {
                    DISPLACED
                } else {
                    self.membership.guarded_for(self.now(), &node)
                };
                let answer = if wait.is_zero() {
                    Ok(self.address(&node))
                } else {
                    Err(wait)
                };
                let _ = asker.send(answer);
            }
            Request::Strategies(asker) => drop(asker.send(self.discovering.views())),
        }
    }

    fn overview(&self) -> Overview {
        let (sources, unlisted) = self.shared.traffic().sources();
        let sources = sources.into_iter().map(|(address, source)| SourceView {
            address,
            tally: source.tally,
            last: source.last,
            ago: source.at.elapsed(),
        });
        Overview {
            now: self.now(),
            nodes: self.membership.snapshot(self.now()),
            sources: sources.collect(),
            unlisted,
            counters: self.membership.counters(),
        }
    }

    /// Asks one member which nodes it lists. The choice is random, so that each member is asked
    /// eventually.
    fn ask_random_member(&mut self) {
        let members: Vec<&NodeName> = self.membership.members().collect();
        if let Some(peer) = members.choose(&mut rand::rng()) {
            let peer = NodeName::clone(peer);
            self.ask_for_nodes(peer);
        }
    }

    fn ask_for_nodes(&mut self, peer: NodeName) {
        let (runtime, questions) = (self.runtime.clone(), self.mesh_questions.clone());
        task::spawn_in(&mut self.work, async move {
            let _question = questions.acquire_owned().await;
            // Box the future, so that a task takes little memory while it waits for its turn.
            let nodes = Box::pin(mesh::nodes_of(&runtime, &peer)).await;
            Outcome::Mesh(peer, nodes)
        });
    }
}
