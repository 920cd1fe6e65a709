//! I/O: visits all nodes of a cluster, each in a task of its own, while it listens for heartbeats.

mod other_addresses;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::task::JoinSet;

use super::belonging::separate;
use super::changes::Changes;
use super::cluster::Survey;
use super::delivery;
use super::disagreement::confirm_disagreement;
use super::libraries;
use super::logs;
use super::losses::{KnownStore, Loss};
use super::names::names_at;
use super::node::Examined;
use super::peer::{Known, Peer};
use super::probe::{self, Probe, ProbeOutcome};
use super::questions::views_of_others;
use super::reach::{Obstacle, Way};
use super::tls::TlsUse;
use super::traffic::NodeTraffic;
use super::visit::{Visit, members, visit};
use super::workers;
use crate::dist::HandshakeError;
use crate::gossip::Gossip;
use crate::heartbeats::{Candidate, Candidates, Reason, Recording, Table};
use crate::interfaces::own_addresses;
use crate::node::Via;
use crate::runtime::{PeerAddress, Route};
use crate::{Cookie, NodeName};
use beamlink_node::discovery::{Access, Reckon};
use beamlink_wire::host::{is_own_address, peer::is_loopback};

/// The longest time for which missing heartbeats are awaited. Each node sends two or more in it.
const PATIENCE: Duration = Duration::from_secs(12);
/// With more nodes than this, their cookies and addresses are not compared pair by pair.
const MOST_PAIRED: usize = 32;
/// The highest number of nodes in a survey.
pub(crate) const MOST_NODES: usize = 256;
/// How long a node may take to close its end of a visit.
const CLOSING: Duration = Duration::from_millis(500);

/// What the survey covers, and what it needs for that.
#[derive(Debug, Clone)]
pub(crate) struct Scope {
    /// The nodes to begin with, each with its port if EPMD shall not be asked.
    pub(crate) nodes: Vec<(NodeName, Option<u16>)>,
    /// The members of earlier rounds, which are visited too. Unlike `nodes`, they do not turn off
    /// the search for nodes in the local EPMD.
    pub(crate) remembered: Vec<(NodeName, Option<u16>)>,
    /// See [`Survey::untied`].
    pub(crate) untied: Vec<NodeName>,
    /// The hosts of the nodes that are not at the host in their name.
    pub(crate) hosts: BTreeMap<NodeName, String>,
    pub(crate) via: Option<Via>,
    pub(crate) cookie: Cookie,
    pub(crate) access: Access,
    pub(crate) gossip: Gossip,
    /// Set if the nodes use the gossip of ReckonDB.
    pub(crate) reckon: Option<Reckon>,
    /// How long to listen for heartbeats; `None` to open no socket for them.
    pub(crate) listen: Option<Duration>,
    /// Whether to visit nodes that were not given: those that others list, and those whose heartbeats arrive.
    pub(crate) follows: bool,
    /// Whether to ask for stores.
    pub(crate) stores: bool,
    /// Whether to look for lost events: to ask the guests, and to check the streams for gaps.
    pub(crate) losses: bool,
    /// Whether to ask each node about the others: which nodes its discovery strategies dial, which
    /// cookie it uses for each, and whether it can reach them.
    pub(crate) pairs: bool,
}

/// The result of one task.
enum Outcome {
    Visit(Box<Visit>),
    /// The nodes that the EPMD of a host lists.
    Names(IpAddr, Vec<Result<NodeName, Examined>>),
}

/// All visits of a survey.
pub(crate) struct Visits {
    scope: Scope,
    running: JoinSet<Outcome>,
    /// The time until which the tasks in `watching` watch the connections of the nodes; `None` if
    /// no further task is to be started.
    watched_until: Option<Instant>,
    watching: JoinSet<(NodeName, Known<Changes>)>,
    /// The nodes and hosts for which a task was started.
    nodes: BTreeSet<NodeName>,
    hosts: BTreeSet<IpAddr>,
    done: BTreeMap<NodeName, Visit>,
    /// Nodes of this host that did not say their names: they are frozen, or we disagree on TLS.
    unnamed: Vec<Examined>,
    /// See [`Survey::resolved_by_peers`].
    resolved_by_peers: Vec<NodeName>,
    /// The nodes that may run on this host, and have not been tried at loopback yet.
    maybe_local: BTreeSet<NodeName>,
    /// The nodes that were reached at loopback instead of at the host in their name.
    at_loopback: BTreeSet<NodeName>,
}

impl Visits {
    /// Makes all visits. Returns the survey, the recorded heartbeats, and the secrets that can decrypt them.
    pub(crate) async fn survey(
        scope: Scope,
        begun: Instant,
    ) -> (Survey, Option<Recording>, Candidates) {
        let listen = scope.listen;
        let mut recording = listen.map(|_| Recording::start(&scope.gossip, scope.reckon.as_ref()));
        let is_watching = scope.pairs && recording.as_ref().is_some_and(Recording::is_listening);
        let mut visits = Visits {
            watched_until: listen.filter(|_| is_watching).map(|time| begun + time),
            watching: JoinSet::new(),
            maybe_local: BTreeSet::from_iter(scope.nodes.iter().map(|(node, _)| node.clone())),
            at_loopback: BTreeSet::new(),
            scope,
            running: JoinSet::new(),
            nodes: BTreeSet::new(),
            hosts: BTreeSet::new(),
            done: BTreeMap::new(),
            unnamed: Vec::new(),
            resolved_by_peers: Vec::new(),
        };
        for (node, port) in visits.scope.nodes.clone() {
            visits.visit(node, port);
        }
        for (node, port) in visits.scope.remembered.clone() {
            visits.visit(node, port);
        }
        if visits.scope.nodes.is_empty() && visits.scope.follows {
            visits.ask_epmd([127, 0, 0, 1].into());
        }
        match (&recording, listen) {
            (Some(recording), Some(listen)) => {
                visits.run_while_listening(recording, begun + listen).await;
            }
            _ => {
                visits.run().await;
                visits.visit_unresolved().await;
                visits.ask_about_others().await;
            }
        }
        visits.take_changes().await;
        let (probes, by_others, guests) =
            tokio::join!(visits.probe(), visits.ask_by_others(), visits.ask_guests());
        let mut losses = BTreeMap::new();
        for (node, (stores, lost)) in guests {
            if let Some(visit) = visits.done.get_mut(&node) {
                visit.services.known_stores = stores;
            }
            losses.insert(node, lost);
        }
        for (node, tls) in by_others {
            if let Some(visit) = visits.done.get_mut(&node) {
                visit.services.tls = Ok(tls);
            }
        }
        let own_addresses = match visits.scope.via {
            Some(_) => Vec::new(),
            None => own_addresses().unwrap_or_default(),
        };
        let mut survey = Survey {
            probes,
            losses,
            has_wishes: visits.scope.pairs,
            ..Survey::default()
        };
        for probe in &survey.probes {
            if let ProbeOutcome::Unregistered(_, names) = &probe.outcome {
                let members = members(names.clone()).map(|it| (probe.to.clone(), it));
                survey.registered_instead.extend(members);
            }
        }
        let mut secrets = Candidates::new([]);
        if let Some(recording) = &mut recording {
            survey.traffic = visits.traffic(recording, &own_addresses).await;
            let end = begun + listen.unwrap_or_default().saturating_mul(3).min(PATIENCE);
            while survey.traffic.iter().any(NodeTraffic::is_in_doubt) && Instant::now() < end {
                tokio::time::sleep(Duration::from_millis(400)).await;
                survey.traffic = visits.traffic(recording, &own_addresses).await;
            }
            secrets = visits.secrets();
            survey.heartbeats = recording.table(&secrets);
            survey.docker_networks = survey.heartbeats.docker_networks();
            survey.not_listening = recording.take_errors();
            survey.settings = Some(visits.scope.gossip.clone());
        }
        let answered = visits.done.values_mut().filter_map(|visit| {
            let (peer, own) = (Peer::visited(visit.visitor.as_ref()?), &mut visit.services);
            Some(((peer, &mut own.logs), (peer, &mut own.workers)))
        });
        let (of_logs, of_workers) = answered.unzip();
        tokio::join!(logs::decide(of_logs), workers::decide(of_workers));
        let answered = visits.done.values_mut().filter_map(|visit| {
            let peer = Peer::visited(visit.visitor.as_ref()?);
            Some((peer, &mut visit.examined.stores, &mut visit.services))
        });
        confirm_disagreement(answered.collect()).await;
        if visits.scope.losses {
            let answered = visits.done.values_mut().filter_map(|visit| {
                Some((Peer::visited(visit.visitor.as_ref()?), &mut visit.services))
            });
            super::stream_gaps::ask(answered.collect()).await;
        }
        let names = |nodes: &[(NodeName, _)]| Vec::from_iter(nodes.iter().map(|it| it.0.clone()));
        survey.named = names(&visits.scope.nodes);
        visits.ask_for_libraries(&survey.named).await;
        visits.close().await;
        survey.expected = [&survey.named[..], &names(&visits.scope.remembered)].concat();
        survey.untied = visits.scope.untied;
        let mut examined = Vec::new();
        for (node, visit) in visits.done {
            examined.push(visit.examined);
            if visit.drops_large_packets {
                survey.behind_small_mtu.push(node.clone());
            }
            survey
                .via_errors
                .extend(visit.via_error.map(|error| (node.clone(), error)));
            let instead = visit.registered_instead.map(|it| (node.clone(), it));
            survey.registered_instead.extend(instead);
            survey.services.insert(node, visit.services);
        }
        // Add the local nodes that did not tell us their names. If other nodes were examined, add
        // only the frozen ones that are not among those already. A node with other TLS settings
        // than the cluster that we found belongs to another application.
        let is_known = |node: &Examined| {
            let mut here = examined
                .iter()
                .filter(|it| it.is_reached_at(&own_addresses));
            here.any(|it| it.reach.port == node.reach.port)
        };
        let mut unnamed = visits.unnamed;
        unnamed.retain(|it| examined.is_empty() || it.is_frozen() && !is_known(it));
        examined.extend(unnamed);
        examined.sort_by(|one, other| one.node.cmp(&other.node));
        survey.resolved_by_peers = visits.resolved_by_peers;
        survey.nodes = examined;
        survey.host_name = beamlink_wire::host::name();
        survey.own_addresses = own_addresses;
        separate(&mut survey);
        (survey, recording, secrets)
    }

    /// Asks each BEAM what its libraries do to the guests. `named` are the nodes that were given.
    async fn ask_for_libraries(&mut self, named: &[NodeName]) {
        let all = Vec::from_iter(self.done.values().map(|visit| &visit.examined));
        let guests = &libraries::guests(&all, named);
        let questions = self.done.values_mut().filter_map(|visit| {
            let is_asked = visit.examined.facts.as_ref()?.is_beam() && !guests.is_empty();
            let (peer, found) = (
                Peer::visited(visit.visitor.as_ref()?),
                &mut visit.services.libraries,
            );
            is_asked.then_some(async move { *found = libraries::ask(peer, guests).await })
        });
        join_all(questions).await;
    }

    /// Asks each guest that has answered for its stores and their losses. A BEAM is not asked,
    /// because the question would add atoms there.
    async fn ask_guests(&self) -> BTreeMap<NodeName, (Vec<KnownStore>, Vec<Loss>)> {
        let questions = self.done.iter().filter_map(|(node, visit)| {
            let is_guest = visit.examined.is_guest() && !visit.examined.facts.as_ref()?.is_beam();
            let guest = Peer::visited(visit.visitor.as_ref()?);
            (is_guest && self.scope.losses).then_some(async move {
                let answers = tokio::join!(KnownStore::ask(guest), Loss::ask(guest));
                (node.clone(), answers)
            })
        });
        join_all(questions).await.into_iter().collect()
    }

    /// Closes the visits of the nodes that have answered. The others may be frozen.
    async fn close(&self) {
        let answered = self.done.values().filter(|it| it.examined.facts.is_some());
        let visitors = answered.filter_map(|visit| visit.visitor.as_ref());
        join_all(visitors.map(|visitor| visitor.runtime().drain(CLOSING))).await;
    }

    /// Starts to visit a node, unless that has been done or is under way.
    fn visit(&mut self, node: NodeName, port: Option<u16>) {
        if self.nodes.len() >= MOST_NODES || !self.nodes.insert(node.clone()) {
            return;
        }
        let visit = self.visit_at(node, None, port);
        self.running
            .spawn(async { Outcome::Visit(Box::new(visit.await)) });
    }

    fn visit_at(
        &self,
        node: NodeName,
        address: Option<IpAddr>,
        port: Option<u16>,
    ) -> impl Future<Output = Visit> + use<> {
        let scope = &self.scope;
        let mut route = Route::new(node, scope.cookie.clone());
        let host = scope.hosts.get(&route.node).cloned();
        route.host = address.map(|address| address.to_string()).or(host);
        route.port = port;
        route.ports = PeerAddress::Epmd(scope.access.epmd_port);
        route.tls = scope.access.tls.clone();
        route.via = scope.via.clone();
        visit(Way::new(route), scope.stores, scope.pairs)
    }

    /// Starts to ask the EPMD of a host for its nodes.
    fn ask_epmd(&mut self, host: IpAddr) {
        if self.hosts.len() < MOST_NODES && self.hosts.insert(host) {
            let access = self.scope.access.clone();
            self.running
                .spawn(async move { Outcome::Names(host, names_at(host, &access).await) });
        }
    }

    /// Waits for all visits, including those to nodes that others list.
    async fn run(&mut self) {
        while let Some(outcome) = self.running.join_next().await {
            self.take(outcome.ok());
        }
    }

    fn take(&mut self, outcome: Option<Outcome>) {
        match outcome {
            Some(Outcome::Names(host, names)) => {
                let local = names.iter().flatten().filter(|_| host.is_loopback());
                self.maybe_local.extend(local.cloned());
                for name in names {
                    match name {
                        Ok(name) => self.visit(name, self.scope.access.peer_port),
                        Err(node) if node.is_reached_at(&[]) => self.unnamed.push(node),
                        Err(_) => {}
                    }
                }
            }
            Some(Outcome::Visit(visit)) => {
                if self.scope.follows {
                    // Also visit the members that Mnesia and ra know. Unlike `Node.list()`, they
                    // include the nodes that are down.
                    let mnesia = visit
                        .services
                        .mnesia
                        .iter()
                        .flat_map(|mnesia| &mnesia.members);
                    let ra = visit.examined.store_members();
                    let listed = visit.examined.listed().unwrap_or_default().iter();
                    // If this node has a fixed port for its peers, dial them at that port. In a
                    // cluster without EPMD, all nodes listen on the same port.
                    let facts = visit.examined.facts.as_ref();
                    let port = facts.and_then(|facts| facts.environment.peer_port());
                    let port = port.or(self.scope.access.peer_port);
                    let wanted = visit.wanted();
                    // If this node is on another host and lists a peer with a loopback name, dial
                    // that peer at this node's address. The peer runs on that host, not on ours.
                    let address = visit
                        .examined
                        .reach
                        .address
                        .filter(|it| !is_own_address(*it));
                    for node in listed.clone().filter(|it| is_loopback(it.host())) {
                        let host = address.map(|it| (node.clone(), it.to_string()));
                        self.scope
                            .hosts
                            .extend(host.filter(|_| !self.nodes.contains(node)));
                    }
                    for node in listed.chain(mnesia).chain(ra).chain(wanted) {
                        self.visit(node.clone(), port);
                    }
                }
                self.visit_under_real_name(&visit.examined);
                self.watch(&visit);
                self.done.insert(visit.examined.node.clone(), *visit);
            }
            None => {}
        }
    }

    /// Visits a node again under its real name, if the user gave it with another name for its host.
    /// `rpc` would reach it in the same way. The given name is still reported as a finding, because
    /// no BEAM can connect by it.
    fn visit_under_real_name(&mut self, given: &Examined) {
        let is_given = self.scope.nodes.iter().any(|(node, _)| *node == given.node);
        let Some(real) = given.real_name().filter(|_| is_given) else {
            return;
        };
        // Do not follow a loopback name, such as app@127.0.0.1, on another host. It does not
        // identify one node, because each host can have a node of that name.
        let is_unique = !is_loopback(real.host()) || given.reach.address.is_none_or(is_own_address);
        if real.name() == given.node.name() && is_unique && !self.nodes.contains(&real) {
            let host = self.scope.hosts.get(&given.node).cloned();
            let host = host.unwrap_or_else(|| given.node.host().to_owned());
            self.scope.hosts.insert(real.clone(), host);
            self.visit(real, given.reach.port.filter(|_| given.reach.given_port));
        }
    }

    /// Starts to watch the connections of a member.
    fn watch(&mut self, visit: &Visit) {
        let facts = visit.examined.facts.as_ref();
        let is_member = facts.is_some_and(|facts| facts.is_beam() && !facts.hidden);
        if let (true, Some(end), Some(visitor)) = (is_member, self.watched_until, &visit.visitor) {
            let (runtime, node) = (visitor.runtime().clone(), visit.examined.node.clone());
            self.watching.spawn(async move {
                let changes = Changes::until(Peer::over(&runtime, &node), end).await;
                (node, changes)
            });
        }
    }

    /// Waits for the tasks that watch the nodes' connections. Records the peers that each node
    /// lost, and adds the connections between known nodes that were made during the watch.
    async fn take_changes(&mut self) {
        let mut arrived = BTreeSet::new();
        for (node, changes) in std::mem::take(&mut self.watching).join_all().await {
            let Some(visit) = self.done.get_mut(&node) else {
                continue;
            };
            if let (Ok(changes), Some(facts)) = (&changes, &mut visit.examined.facts) {
                let known = changes.nodes.iter().filter(|it| self.nodes.contains(*it));
                let new = Vec::from_iter(known.filter(|it| !facts.nodes.contains(it)).cloned());
                if let Ok(Some(answering)) = &mut visit.services.answering {
                    answering.extend(new.clone());
                }
                arrived.extend(new.clone());
                facts.nodes.extend(new);
                facts.nodes.sort();
            }
            visit.services.losses = changes.map(|changes| changes.losses);
        }
        // Visit the newly connected nodes again if we could not connect to them before: they were
        // still booting then. The watch is over, so do not start one for them.
        self.watched_until = None;
        for node in arrived {
            let known = self.done.get(&node).map(|visit| &visit.examined);
            if let Some(known) = known.filter(|it| !it.is_connected() && !it.is_frozen()) {
                let port = known.reach.port.filter(|_| known.reach.given_port);
                self.nodes.remove(&node);
                self.visit(node, port);
            }
        }
        self.run().await;
    }

    /// Waits for visits until `end`, and also visits the nodes whose heartbeats arrive. Nodes that
    /// are found early are asked about each other before the end.
    async fn run_while_listening(&mut self, recording: &Recording, end: Instant) {
        let mut look = tokio::time::interval(Duration::from_millis(100));
        let mut compared = 0;
        loop {
            tokio::select! {
                outcome = self.running.join_next(), if !self.running.is_empty() => {
                    self.take(outcome.and_then(Result::ok));
                }
                _ = look.tick() => {}
            }
            if self.scope.follows {
                self.visit_senders(&recording.table(&self.secrets()));
            }
            if !self.running.is_empty() {
                continue;
            }
            if compared != self.done.len() {
                self.visit_unresolved().await;
                compared = self.done.len();
                self.ask_about_others().await;
            } else if Instant::now() >= end || !recording.is_listening() {
                return;
            }
        }
    }

    /// Visits the senders of heartbeats. If a heartbeat cannot be decrypted, EPMD is asked who may have sent it.
    fn visit_senders(&mut self, heartbeats: &Table) {
        for row in heartbeats.nodes() {
            self.visit(row.node.clone(), self.scope.access.peer_port);
        }
        let is_encrypted = |reason| matches!(reason, Reason::OtherSecret | Reason::NoSecret);
        let unreadable = heartbeats.unreadable().iter();
        for row in unreadable.filter(|row| is_encrypted(row.reason)) {
            self.ask_epmd(row.source);
        }
    }

    /// Returns the gossip secrets that are known by now: the configured one, and those of the nodes.
    fn secrets(&self) -> Candidates {
        let configured = self.scope.gossip.secret.iter().map(|secret| Candidate {
            label: "the configured one".to_owned(),
            secret: secret.clone(),
        });
        let found = self.done.iter().flat_map(|(node, visit)| {
            let first = visit.examined.facts.iter().flat_map(|facts| &facts.gossip);
            let second = visit.services.authenticated.iter();
            let strategies = first.chain(second.map(|process| &process.settings));
            let secrets = strategies.filter_map(|strategy| strategy.secret.clone());
            secrets.map(move |secret| Candidate {
                label: format!("that of {node}"),
                secret,
            })
        });
        let secrets = Candidates::new(configured.chain(found)).cookie(&self.scope.cookie);
        secrets.and_reckon(self.scope.reckon.as_ref())
    }

    /// Asks each node for the cookie and the address that it uses for each other node.
    async fn ask_about_others(&mut self) {
        if !self.scope.pairs || self.done.len() > MOST_PAIRED {
            return;
        }
        let names: Vec<NodeName> = self.done.keys().cloned().collect();
        let views = self.done.values_mut().filter_map(|visit| {
            let visitor = visit.visitor.as_ref()?;
            let is_beam = visit.examined.facts.as_ref()?.is_beam();
            let (others, gaps) = (&mut visit.examined.others, &mut visit.services.gaps);
            is_beam.then_some(async {
                *others = views_of_others(Peer::visited(visitor), &names, gaps).await;
            })
        });
        join_all(views).await;
    }

    /// Lets the nodes try the way to each other.
    async fn probe(&self) -> Vec<Probe> {
        let all: Vec<&Examined> = self.done.values().map(|visit| &visit.examined).collect();
        let mut probes = Vec::new();
        for visit in self.done.values().filter(|_| self.scope.pairs) {
            let Some(peer) = visit.visitor.as_ref().map(Peer::visited) else {
                continue;
            };
            let mut targets =
                probe::targets(&visit.examined, &all, self.scope.access.tls.is_some());
            // Also let this node try the nodes that it wants to dial and that we could not reach
            // through `--via`. The command at the other end does not say why a connection failed,
            // but the node's own attempt does.
            let is_unreached = |node: &&NodeName| {
                let has_failed = self
                    .done
                    .get(*node)
                    .is_some_and(|it| it.via_error.is_some());
                has_failed && !visit.examined.lists(node)
            };
            targets.extend(
                visit
                    .wanted()
                    .filter(is_unreached)
                    .take(probe::MOST_TARGETS),
            );
            probes.extend(
                targets
                    .into_iter()
                    .map(|to| Probe::run(peer, &visit.examined, to)),
            );
        }
        // Let each node that we reached at loopback try to reach its own name. We bypassed the host
        // in that name, so our success does not show that a peer can connect by it.
        for Visit {
            examined, visitor, ..
        } in self.done.values()
        {
            let host = self.scope.hosts.get(&examined.node);
            let is_diverted =
                host.is_some_and(|host| is_loopback(host)) && !examined.reach.given_port;
            if let Some(visitor) = visitor
                && (is_diverted || self.at_loopback.contains(&examined.node))
                && examined.facts.as_ref().is_some_and(|facts| facts.is_beam())
            {
                probes.push(Probe::run(Peer::visited(visitor), examined, &examined.node));
            }
        }
        join_all(probes).await.into_iter().flatten().collect()
    }

    async fn traffic(&self, recording: &Recording, home: &[IpAddr]) -> Vec<NodeTraffic> {
        delivery::compare(self.done.values(), recording, &self.secrets(), home).await
    }

    /// Lets other nodes ask those that have a connection to them but did not agree on TLS with us.
    async fn ask_by_others(&self) -> Vec<(NodeName, Option<TlsUse>)> {
        let refused = self.done.values().filter(|visit| {
            let stopped = visit.examined.stopped();
            stopped.is_some_and(|(_, obstacle)| {
                matches!(obstacle, Obstacle::Handshake(HandshakeError::NoTls(_)))
            })
        });
        let asked = refused.filter_map(|refused| {
            let node = &refused.examined.node;
            let mut others = self.done.values();
            let other = others.find(|other| other.examined.lists(node))?;
            let peer = Peer::visited(other.visitor.as_ref()?);
            Some(async move { (node.clone(), TlsUse::ask_by(peer, node).await) })
        });
        join_all(asked.collect::<Vec<_>>()).await
    }
}
