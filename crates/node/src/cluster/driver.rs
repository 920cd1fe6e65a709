//! Drives the [`Membership`]: reports to it what strategies find and which connections exist, and carries out the dials and
//! look-ups that it orders.

mod appearing;
mod discovering;
mod reporting;

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use rand::seq::IndexedRandom;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::{Semaphore, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};

use self::discovering::Discovering;
use super::libraries::{self, LibrariesInUse, LibrariesOfPeers, Library};
use super::notice::{Notice, Wording};
use super::visibility::{Visibility, is_hidden_node};
use super::{
    Action, Direction, DownReason, Event, Membership, MembershipConfig, Overview, Refusal,
    RefusalKind, Request, Shared, SourceView, mesh,
};
use crate::NodeName;
use crate::discovery::Prepared;
use crate::dist::HandshakeError;
use crate::epmd::{EpmdError, EpmdState, RegisterError};
use crate::gossip::Gossip;
use crate::log;
use crate::runtime::{PeerAddress, PeerEvent, PeerInfo, Runtime};
use crate::tally::Tally;
use crate::task;
use crate::timer::until;

/// What a driver is made of.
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
    /// What happens to the connections of its hidden node.
    pub(crate) hidden_events: Option<UnboundedReceiver<PeerEvent>>,
    /// Whether the node may meet the cluster.
    pub(crate) joined: watch::Receiver<bool>,
    pub(crate) dist_port: u16,
    pub(crate) gossip: Option<Gossip>,
    pub(crate) wording: Wording,
    pub(crate) is_supervised: bool,
}

/// How long a caller waits before it asks again whether it may dial, while another node has our name.
const DISPLACED: Duration = Duration::from_secs(1);

/// The result of an order.
enum Outcome {
    Dialled {
        node: NodeName,
        result: Result<(), Refusal>,
        /// Whether our cookie or certificate has changed since the dial began.
        is_outdated: bool,
    },
    Looked(NodeName, Result<(), Refusal>),
    Mesh(NodeName, Vec<NodeName>),
    /// What a peer runs, and what users should hear of it.
    Surveyed(NodeName, LibrariesInUse, Option<Event>),
    /// What happens to the connections of a new hidden node.
    HiddenNode(UnboundedReceiver<PeerEvent>),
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
    named: Vec<NodeName>,
    started: Instant,
    work: JoinSet<Outcome>,
    /// The dials under way. If the peer connects to us meanwhile, our dial is ended.
    dials: HashMap<NodeName, AbortHandle>,
    /// Connections that anyone can cause. They are counted, so that a flood does not fill the log.
    strangers: Tally<RefusalKind>,
    /// What the peers run.
    surveys: LibrariesOfPeers,
    /// How many more peers may be asked for their libraries now.
    questions: Arc<Semaphore>,
    visibility: Arc<Visibility>,
    hidden_events: Option<UnboundedReceiver<PeerEvent>>,
    /// The peers whose hidden connections were closed so that they become visible ones.
    reconnecting: HashSet<NodeName>,
    /// Whether another node has our name at EPMD. Until we have it back we dial nobody: a peer that is connected to that
    /// node would drop its connection for ours (docs/PROTOCOL.md, 2.2).
    displaced: bool,
    /// `None` once the node has joined.
    joined: Option<watch::Receiver<bool>>,
    dist_port: u16,
    gossip: Option<Gossip>,
    wording: Wording,
    is_supervised: bool,
    is_defect_logged: bool,
    /// When to check that discovery has found somebody.
    silence_ends: Option<Instant>,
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
            visibility: settings.visibility,
            hidden_events: settings.hidden_events,
            reconnecting: HashSet::new(),
            displaced: false,
            joined: Some(settings.joined),
            dist_port: settings.dist_port,
            gossip: settings.gossip,
            wording: settings.wording,
            is_supervised: settings.is_supervised,
            is_defect_logged: false,
            silence_ends: None,
        }
    }

    fn now(&self) -> Duration {
        self.started.elapsed()
    }

    /// When it will be `at`; `None` for what is too far off for a clock, and so never comes.
    fn moment(&self, at: Duration) -> Option<Instant> {
        self.started.checked_add(at)
    }

    /// Runs until `ended` is dropped at its other end; then all connections and processes end.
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
        self.runtime.stop();
        self.visibility.stop_hidden_node();
        self.shared.end();
        self.discovering.ended().await;
    }

    async fn drive(&mut self, peers: &mut UnboundedReceiver<PeerEvent>) {
        let mut mesh = tokio::time::interval(mesh::INTERVAL);
        let mut credentials = self.runtime.credential_changes();
        loop {
            if self.joined.take_if(|joined| *joined.borrow()).is_some() {
                self.begin_to_look();
            }
            let visibility_changed = self.visibility.changed();
            self.follow_visibility();
            self.carry_out_actions();
            let wakeup = self.membership.next_wakeup();
            let wakeup = wakeup.filter(|_| !self.displaced && self.joined.is_none());
            let wakeup = wakeup.and_then(|at| self.moment(at));
            self.update_presence();
            let counted = self.strangers.next_due().map(Instant::from_std);
            tokio::select! {
                Some(event) = peers.recv() => self.peer_event(event),
                Some(outcome) = self.work.join_next() => {
                    if let Ok(outcome) = outcome {
                        self.outcome(outcome);
                    }
                }
                reports = self.discovering.next() => self.discovered(reports),
                () = until(wakeup) => {}
                () = until(counted) => self.tell_counted(),
                () = until(self.silence_ends) => {
                    self.silence_ends = None;
                    self.warn_of_silence();
                }
                Ok(()) = credentials.changed() => self.credentials_changed(),
                _ = mesh.tick() => {
                    self.ask_someone();
                    self.ask_while_hidden();
                }
                Some(request) = self.requests.recv() => self.answer(request),
                Ok(()) = self.epmd.changed() => self.registration(),
                () = visibility_changed => {}
                Some(()) = async { self.joined.as_mut()?.changed().await.ok() } => {}
                Some(event) = async { self.hidden_events.as_mut()?.recv().await } => {
                    self.hidden_node_event(event);
                }
            }
        }
    }
}

impl Driver {
    /// Starts the strategies, and dials the configured peers.
    fn begin_to_look(&mut self) {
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

    /// Tries the peers again that have refused our former cookie or certificate.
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
            let runtime = self.runtime.clone();
            match action {
                Action::Dial(node) => {
                    let address = self.address(&node);
                    let peer = node.clone();
                    let visibility = self.visibility.clone();
                    let credentials = runtime.credential_changes();
                    let dial = task::spawn_in(&mut self.work, async move {
                        let result = match visibility.permit(&peer, address).await {
                            Ok(()) => runtime.dial(&peer, address).await,
                            Err(error) => Err(error),
                        };
                        Outcome::Dialled {
                            node: peer,
                            result: result.map_err(|error| Refusal::from(&error)),
                            is_outdated: credentials.has_changed().unwrap_or(false),
                        }
                    });
                    self.dials.insert(node, dial);
                }
                Action::Look(node) => {
                    let address = self.address(&node);
                    task::spawn_in(&mut self.work, async move {
                        let result = runtime.look_up(&node, address).await;
                        Outcome::Looked(
                            node,
                            result.map(drop).map_err(|error| Refusal::from(&error)),
                        )
                    });
                }
            }
        }
        while let Some(event) = self.membership.next_event() {
            self.tell(event);
        }
    }

    /// Where `node` is to be looked for.
    fn address(&self, node: &NodeName) -> PeerAddress {
        match self.ports.get(node).copied().or(self.peer_port) {
            Some(port) => PeerAddress::Port(port),
            None if *self.epmd.borrow() == EpmdState::Off => PeerAddress::Unknown,
            None => PeerAddress::Epmd(self.epmd_port),
        }
    }

    fn peer_event(&mut self, event: PeerEvent) {
        let now = self.now();
        match event {
            PeerEvent::Up(info) | PeerEvent::Down { info, .. }
                if info.hidden && is_hidden_node(&info.name) => {}
            PeerEvent::Up(info) => {
                // Users must hear that this node is hidden before they hear of its connections.
                self.follow_visibility();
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
                // To a hidden node every peer is hidden.
                if !info.hidden || self.runtime.is_hidden() {
                    self.survey(&info);
                }
                if !info.hidden {
                    self.ask(info.name);
                }
            }
            PeerEvent::Down { info, reason } => {
                let reason = match self.reconnecting.remove(&info.name) {
                    true => DownReason::BecomesVisible,
                    false => (&reason).into(),
                };
                self.membership.disconnected(now, &info.name, reason);
                if !info.hidden {
                    self.visibility.connection_lost(&self.runtime);
                }
            }
            // The hidden node of a guest stops as soon as that may be seen.
            PeerEvent::Refused(failure)
                if matches!(failure.error, HandshakeError::Closed(_))
                    && failure.peer.as_ref().is_some_and(is_hidden_node) => {}
            PeerEvent::Refused(failure) => {
                let refusal = Refusal::from(&failure);
                self.shared.count_refused(refusal.kind);
                match &failure.peer {
                    Some(peer) => self.membership.refused(now, peer, refusal),
                    None => self.count(failure.address.ip(), refusal),
                }
            }
        }
    }

    /// The peer was faster. A dial that goes on could make a connection later, right after the loss of this one.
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

    fn outcome(&mut self, outcome: Outcome) {
        let now = self.now();
        match outcome {
            Outcome::Dialled {
                node,
                result,
                is_outdated,
            } => {
                let awaited = self.dials.remove(&node).is_some();
                // The membership hears of a success by PeerEvent::Up.
                if let (true, Err(refusal)) = (awaited, result) {
                    self.shared.count_refused(refusal.kind);
                    self.membership.dial_failed(now, &node, refusal);
                    if is_outdated {
                        self.credentials_changed();
                    }
                }
            }
            Outcome::Looked(node, Ok(())) => self.membership.found(now, &node),
            Outcome::Looked(node, Err(refusal)) => self.membership.dial_failed(now, &node, refusal),
            Outcome::Done => {}
            Outcome::Mesh(by, nodes) => {
                for node in nodes {
                    self.membership.known(now, &node, &by);
                }
            }
            Outcome::HiddenNode(events) => self.hidden_events = Some(events),
            Outcome::Surveyed(node, survey, news) => {
                self.surveyed(&node, survey);
                news.into_iter().for_each(|event| self.tell(event));
            }
        }
    }

    fn survey(&mut self, peer: &PeerInfo) {
        for moment in libraries::moments(peer) {
            let (runtime, peer) = (self.runtime.clone(), peer.clone());
            let (questions, visibility) = (self.questions.clone(), self.visibility.clone());
            task::spawn_in(&mut self.work, async move {
                sleep(*moment).await;
                let _question = questions.acquire_owned().await;
                let restrict = |applications: &[&str]| visibility.is_restricted_by(applications);
                // In a box: otherwise each of a thousand peers would take 12 KiB while the task waits.
                let Some(survey) = Box::pin(libraries::ask(&runtime, &peer.name, restrict)).await
                else {
                    return Outcome::Done;
                };
                let news = match survey.restricts_guests {
                    true => visibility.meet(&runtime, &peer).await,
                    false => None,
                };
                Outcome::Surveyed(peer.name, survey, news)
            });
        }
    }

    /// Warns of each library that would count this node as one of its own.
    fn surveyed(&mut self, node: &NodeName, survey: LibrariesInUse) {
        // Swarm must not meet a guest while it starts.
        let robust = !survey.restricts_guests && !survey.libraries.contains(&Library::Swarm);
        self.membership.surveyed(self.now(), node, robust);
        let (own, hidden) = (self.runtime.name().clone(), self.runtime.is_hidden());
        for library in self.surveys.note(node, survey) {
            if !library.ignores(&own, hidden) {
                let node = node.clone();
                self.tell(Event::CountsGuests { node, library });
            }
        }
        log!(debug, %node, robust, "surveyed");
        // Only a BEAM answers a survey.
        let peers = self.runtime.peers().into_iter().map(|peer| peer.name);
        let beams = Vec::from_iter(peers.filter(|peer| self.surveys.has_answered(peer)));
        self.visibility.met(&own, &beams);
    }

    /// Reports a connection that anybody can cause: the first one at once, the others by their number.
    fn count(&mut self, from: IpAddr, refusal: Refusal) {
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

    fn tell_counted(&mut self) {
        for counted in self.strangers.due(Instant::now().into_std()) {
            self.tell(Event::Stranger {
                address: counted.source,
                kind: counted.reason,
                detail: None,
                count: counted.count,
            });
        }
    }

    fn registration(&mut self) {
        let state = self.epmd.borrow().clone();
        match &state {
            EpmdState::Lost(error) => {
                self.visibility.unregistered();
                if matches!(error, EpmdError::Register(RegisterError::NameTaken { .. })) {
                    self.displaced = true;
                    let under_way: Vec<NodeName> = self.dials.keys().cloned().collect();
                    under_way.iter().for_each(|node| self.abandon_dial(node));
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
            // The caller may have gone.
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

    /// One peer, by chance: in time each is asked, and what it knows stays fresh.
    fn ask_someone(&mut self) {
        let members: Vec<&NodeName> = self.membership.members().collect();
        if let Some(peer) = members.choose(&mut rand::rng()) {
            let peer = NodeName::clone(peer);
            self.ask(peer);
        }
    }

    fn ask(&mut self, peer: NodeName) {
        let runtime = self.runtime.clone();
        task::spawn_in(&mut self.work, async move {
            let nodes = mesh::nodes_of(&runtime, &peer).await;
            Outcome::Mesh(peer, nodes)
        });
    }
}
