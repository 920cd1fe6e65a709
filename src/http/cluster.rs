//! Builds the answer of `/api/cluster`: the cluster as this node sees it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use beamlink::NodeName;
use beamlink::cluster::{Direction, NodeState, NodeView, Overview};
use beamlink::doctor::{Code, Facts, Finding, Limits, Survey, findings, judgements};
use beamlink::gossip::VerdictKind;
use beamlink::node::Observer;
use beamlink::runtime::PeerUsage;
use beamlink_node::cluster::exesdb::store::StoreFault;

use super::View;
use super::cluster_view::{Calls, ClusterView, Edge, Gossip, Limit, Node, State, Store};
use super::health::Health;
use super::past::{Past, Remaining};
use super::poll::Poll;
use super::verdict::{Evidence, Visibility};

/// The highest number of nodes without a connection. Anybody can make up names.
const NOT_CONNECTED: usize = 64;

/// Everything that a view is made from.
struct Sources<'a> {
    observer: &'a Observer,
    overview: &'a Overview,
    survey: &'a Survey,
    /// What each node said about itself, if it answered.
    facts: HashMap<&'a NodeName, &'a Facts>,
    /// When the peers gave the answers of the survey.
    answered_at: Instant,
    unresponsive: &'a [NodeName],
    usage: Vec<PeerUsage>,
}

/// Returns the cluster as it is now. The peers are asked first if their latest answers are old.
pub(super) async fn look(view: &View, poll: &Poll, past: &Past) -> Option<ClusterView> {
    let answers = poll.answers().await;
    let observer = &view.observer;
    let mut overview = observer.overview().await?;
    past.remove_gone(&mut overview, &answers.peers);
    let survey = past.survey(&answers.peers, &overview);
    let sources = Sources {
        observer,
        overview: &overview,
        survey: &survey,
        facts: survey
            .nodes
            .iter()
            .filter_map(|node| Some((&node.node, node.facts.as_ref()?)))
            .collect(),
        answered_at: answers.at,
        unresponsive: &answers.peers.unresponsive,
        usage: observer.runtime().peer_usage(),
    };
    // If no member answers, the nodes that have left are the reason, so the verdict keeps them.
    let remaining = past.remaining(&overview, &answers.peers);
    let remaining = remaining.filter(|_| survey.has_answering_member());
    Some(sources.cluster(view, past, remaining.as_ref()))
}

impl Sources<'_> {
    fn cluster(&self, view: &View, past: &Past, remaining: Option<&Remaining>) -> ClusterView {
        let (observer, health) = (self.observer, Health::of(view));
        let counters = observer.runtime().counters();
        let datagrams = observer.datagrams();
        let received = VerdictKind::ALL.map(|kind| (kind.as_str().to_owned(), datagrams.of(kind)));
        let [sent, not_sent] = observer.heartbeats();
        let findings = findings(self.survey);
        let mut shown = match remaining {
            Some(remaining) => with_those_of_left(&remaining.findings, &findings),
            None => findings.clone(),
        };
        for finding in &mut shown {
            finding.add_flags(&view.command_flags);
        }
        let mut stores = self.stores();
        let leaders = stores.iter().map(|store| {
            let leaders = store.leaders.iter().cloned().collect();
            (store.name.clone(), leaders)
        });
        let unexamined = past.unexamined(self.overview, self.survey);
        let known = self.survey.has_answering_member().then_some(&*unexamined);
        let history = past.look(&findings, known, leaders.collect());
        let leaders = stores.iter().flat_map(|store| {
            let leaders = store.leaders.iter();
            leaders.map(|leader| (store.name.as_str(), leader.as_str()))
        });
        let evidence = Evidence {
            own: observer.name(),
            visibility: match observer.runtime().why_hidden() {
                Some(why) => Visibility::Hiding(why),
                None if observer.runtime().is_hidden() => Visibility::Hidden,
                None => Visibility::Visible,
            },
            survey: self.survey,
            findings: remaining.map_or(&findings, |remaining| &remaining.findings),
            left: remaining.map_or(&[], |remaining| &remaining.left),
            unexamined: &unexamined,
            silent_stores: past.silent_stores(self.survey),
            knows_members: !past.stores().is_empty(),
            leaders: leaders.collect(),
            waiting: observer.why_waiting(),
            advice: observer.advice(),
            flags: &view.command_flags,
        };
        let verdict = evidence.verdict();
        let absent = self.absent_members();
        add_last_known(&mut stores, past);
        ClusterView {
            node: observer.name().to_string(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            at: since_1970(),
            uptime: observer.runtime().uptime().as_secs_f64(),
            verdict,
            commands_need_cookie: view.has_cookie_flag,
            ready: health.ready,
            wanted: health.wanted,
            reasons: health.reasons,
            warnings: health.warnings,
            nodes: self.nodes(&absent, &findings, past),
            edges: self.edges(&absent, &findings),
            stores,
            backups: health.backups,
            gossip: Gossip {
                received: received.into_iter().collect(),
                sent,
                not_sent,
            },
            calls: Calls {
                made: counters.made.returned() + counters.made.failed(),
                made_failed: counters.made.failed(),
                served: counters.served.returned() + counters.served.failed(),
                served_failed: counters.served.failed(),
            },
            findings: shown.iter().filter_map(with_steps).collect(),
            history,
        }
    }

    /// Returns the visible nodes that are connected.
    fn up(&self) -> impl Iterator<Item = &NodeName> {
        let visible = self.usage.iter().filter(|peer| !peer.info.hidden);
        visible.map(|peer| &peer.info.name)
    }

    /// Returns the nodes that are connected, and some of those that are not: anybody can make up names.
    fn known(&self) -> impl Iterator<Item = &NodeView> {
        let mut others = 0;
        self.overview.nodes.iter().filter(move |view| {
            let up = matches!(view.state, NodeState::Up { .. });
            others += usize::from(!up);
            up || others <= NOT_CONNECTED
        })
    }

    /// Returns the members of stores that neither this node nor a peer's list knows, such as those
    /// that were down when this node started.
    fn absent_members(&self) -> Vec<&NodeName> {
        let mut members = self.survey.members();
        members.retain(|member| {
            self.known().all(|view| view.node != **member)
                && self.facts.values().all(|own| !own.nodes.contains(member))
                && !self.facts.contains_key(member)
        });
        members.into_iter().take(NOT_CONNECTED).collect()
    }

    fn nodes(&self, absent: &[&NodeName], findings: &[Finding], past: &Past) -> Vec<Node> {
        let mut nodes: BTreeMap<String, Node> = BTreeMap::new();
        for view in self.known() {
            nodes.insert(view.node.to_string(), self.node(view));
        }
        let answered = self
            .survey
            .nodes
            .iter()
            .filter_map(|node| node.facts.as_ref());
        for name in answered.flat_map(|facts| &facts.nodes) {
            let node = || Node::new(name.as_str(), State::OnlyListed);
            nodes.entry(name.to_string()).or_insert_with(node);
        }
        for name in absent {
            nodes.insert(name.to_string(), Node::new(name.as_str(), State::Down));
        }
        for node in nodes.values_mut() {
            if let Ok(name) = node.name.parse() {
                node.cut_off = partitions(findings).any(|part| part.contains(&name));
                node.absent_since = (node.state != State::Up).then(|| past.absent_since(&name));
            }
        }
        let own = self.own_node();
        nodes.insert(own.name.clone(), own);
        nodes.into_values().collect()
    }

    fn own_node(&self) -> Node {
        let traffic = |count: fn(&PeerUsage) -> u64| self.usage.iter().map(count).sum();
        let runtime = self.observer.runtime();
        Node {
            own: true,
            hidden: runtime.is_hidden(),
            otp: Some("beamlink".to_owned()),
            uptime: Some(runtime.uptime().as_secs_f64()),
            received: traffic(|peer| peer.received),
            sent: traffic(|peer| peer.sent),
            outbox: traffic(|peer| peer.waiting as u64),
            lists: Some(self.up().map(NodeName::to_string).collect()),
            ..Node::new(self.observer.name().as_str(), State::Up)
        }
    }

    fn node(&self, view: &NodeView) -> Node {
        let ago = |at: Duration| self.overview.now.saturating_sub(at).as_secs_f64();
        let usage = self.usage.iter().find(|peer| peer.info.name == view.node);
        let facts = self.facts.get(&view.node).copied();
        let (state, connected, direction, hidden) = match view.state {
            NodeState::Up {
                since,
                hidden,
                direction,
            } => {
                let direction = match direction {
                    Direction::Inbound => "inbound",
                    Direction::Outbound => "outbound",
                };
                (State::Up, Some(ago(since)), Some(direction), hidden)
            }
            NodeState::Dialling { .. } | NodeState::Looking { .. } => {
                (State::Connecting, None, None, false)
            }
            NodeState::BackingOff { .. } | NodeState::Candidate => (State::Down, None, None, false),
        };
        let refusal = view.refusal.as_ref();
        let refusal = refusal.filter(|_| state != State::Up);
        let uptime = facts.and_then(|facts| facts.uptime);
        Node {
            hidden,
            named: view.named,
            connected,
            direction: direction.map(str::to_owned),
            address: usage.map(|peer| peer.info.address.to_string()),
            otp: facts.and_then(release),
            uptime: uptime.map(|uptime| (uptime + self.answered_at.elapsed()).as_secs_f64()),
            heartbeat: view.heard.map(|(at, _)| ago(at)),
            heartbeat_from: view.heard.map(|(_, from)| from.ip().to_string()),
            silent: usage.map(|peer| peer.silent.as_secs_f64()),
            received: usage.map_or(0, |peer| peer.received),
            sent: usage.map_or(0, |peer| peer.sent),
            outbox: usage.map_or(0, |peer| peer.waiting as u64),
            lists: facts.map(|facts| facts.nodes.iter().map(NodeName::to_string).collect()),
            refused: refusal.map(|(_, refusal)| refusal.to_string()),
            unresponsive: state == State::Up && self.unresponsive.contains(&view.node),
            memory: facts.and_then(|facts| facts.limits.memory),
            run_queue: facts.and_then(|facts| facts.limits.run_queue),
            nearest_limit: facts.and_then(|facts| nearest_limit(&facts.limits)),
            ..Node::new(view.node.as_str(), state)
        }
    }

    /// Returns the connections between visible nodes that are connected to us, and between us and every node that should be.
    fn edges(&self, absent: &[&NodeName], findings: &[Finding]) -> Vec<Edge> {
        let mut up: BTreeSet<&NodeName> = self.up().collect();
        if self.observer.runtime().is_hidden() {
            // This node is hidden, so all its connections are hidden and do not show which peers
            // are visible. Count a peer as visible if it has answered, or if another peer lists it.
            let is_visible = |name: &&NodeName| {
                let mut answers = self.facts.iter();
                answers.any(|(node, facts)| node == name || facts.nodes.contains(name))
            };
            up.extend(
                self.usage
                    .iter()
                    .map(|peer| &peer.info.name)
                    .filter(is_visible),
            );
        }
        let up = Vec::from_iter(up);
        let own = self.observer.name();
        let lists = |one: &NodeName, other: &NodeName| {
            let facts = self.facts.get(one);
            facts.map(|facts| facts.nodes.contains(other))
        };
        // Nodes keep listing a dead connection for a minute, so also ask the findings.
        let missing = BTreeSet::from_iter(self.survey.missing_connections());
        let is_dead = |one: &NodeName, other: &NodeName| {
            let is_across = |part: &[NodeName]| part.contains(one) != part.contains(other);
            let is_answering = |node| self.facts.contains_key(node);
            match is_answering(one) && is_answering(other) {
                true => missing.contains(&(one.min(other).clone(), one.max(other).clone())),
                false => partitions(findings).any(is_across),
            }
        };
        let edge = |from, to, there, back| {
            let edge = Edge::new(from, to, there, back);
            let up = edge.up && !is_dead(from, to);
            Edge { up, ..edge }
        };
        let to_absent = |name: &&NodeName| Edge::new(own, name, Some(false), None);
        let mut edges = Vec::from_iter(absent.iter().map(to_absent));
        for (at, &from) in up.iter().enumerate() {
            // Mark our own connection as listed by both sides without checking the answers.
            // Connected nodes always list each other, except that a hidden node is not in
            // `Node.list()`.
            edges.push(edge(own, from, Some(true), Some(true)));
            for &to in &up[at + 1..] {
                edges.push(edge(from, to, lists(from, to), lists(to, from)));
            }
        }
        for view in self.known() {
            let is_up = matches!(view.state, NodeState::Up { .. });
            let wanted = view.named || view.heard.is_some() || view.refusal.is_some();
            if is_up || !wanted || up.contains(&&view.node) {
                continue;
            }
            edges.push(Edge::new(own, &view.node, Some(false), None));
            // Show an edge from a peer to this disconnected node only if the peer still lists it,
            // or if the node is cut off by a partition. If it has merely stopped, the peers were
            // right to drop it, and no connection is missing.
            let is_cut_off = partitions(findings).any(|part| part.contains(&view.node));
            edges.extend(up.iter().filter_map(|from| {
                let is_listed = lists(from, &view.node)?;
                (is_listed || is_cut_off).then(|| edge(from, &view.node, Some(is_listed), None))
            }));
        }
        edges
    }

    /// Returns each store with the members and leaders of all its sides.
    fn stores(&self) -> Vec<Store> {
        let stores = judgements(&self.survey.nodes, &self.survey.services).into_iter();
        let stores = stores.map(|(name, store)| Store {
            name: name.to_owned(),
            members: store.members().iter().map(|it| it.to_string()).collect(),
            absent: store
                .faults
                .iter()
                .flat_map(absent_in)
                .map(NodeName::to_string)
                .collect(),
            leaders: store
                .sides
                .iter()
                .flat_map(|side| &side.leader)
                .map(NodeName::to_string)
                .collect(),
            streams: self
                .survey
                .services
                .values()
                .filter_map(|node| node.streams.get(name).copied())
                .max(),
        });
        stores.collect()
    }
}

/// Returns `counting`, followed by the other findings of `all` as hints. Those are caused by nodes
/// that have left. The verdict ignores them, so they must not look like faults.
fn with_those_of_left(counting: &[Finding], all: &[Finding]) -> Vec<Finding> {
    let is_new = |finding: &&Finding| {
        let mut known = counting.iter();
        !known.any(|known| (known.code, &known.subject) == (finding.code, &finding.subject))
    };
    let hints = all.iter().filter(is_new).cloned().map(Finding::hint);
    counting.iter().cloned().chain(hints).collect()
}

/// Adds the stores whose members no node can name any more, with their last known members.
fn add_last_known(stores: &mut Vec<Store>, past: &Past) {
    for (name, members) in past.stores() {
        stores.retain(|store| store.name != name || !store.members.is_empty());
        if stores.iter().all(|store| store.name != name) {
            let members = Vec::from_iter(members.iter().map(NodeName::to_string));
            stores.push(Store {
                name,
                absent: members.clone(),
                members,
                leaders: Vec::new(),
                streams: None,
            });
        }
    }
    stores.sort_by(|one, other| one.name.cmp(&other.name));
}

/// Returns the nodes of each part that is separated from the largest one.
fn partitions(findings: &[Finding]) -> impl Iterator<Item = &[NodeName]> {
    let found = findings.iter();
    let found = found.filter(|finding| finding.code == Code::Partitioned);
    found.map(|finding| finding.subject.nodes())
}

/// Returns the members that `fault` names as down, or as not running the store.
fn absent_in(fault: &StoreFault) -> &[NodeName] {
    match fault {
        StoreFault::NoQuorum { absent, .. } => absent,
        StoreFault::MemberDown(node)
        | StoreFault::Stopped(node)
        | StoreFault::WorkerWithoutStore(node) => std::slice::from_ref(node),
        _ => &[],
    }
}

/// Returns a finding as JSON, with the fields that the page needs besides those of the doctor.
fn with_steps(finding: &Finding) -> Option<serde_json::Value> {
    let mut value = serde_json::to_value(finding).ok()?;
    value["title"] = finding.code.title().into();
    value["steps"] = serde_json::to_value(finding.outline()).ok()?;
    Some(value)
}

/// Returns the OTP release of a BEAM, or the name of another runtime, such as `beamlink`.
fn release(facts: &Facts) -> Option<String> {
    match &facts.machine {
        Some(machine) if !facts.is_beam() => Some(machine.clone()),
        _ => facts.otp.clone(),
    }
}

fn nearest_limit(limits: &Limits) -> Option<Limit> {
    let all = [
        ("processes", limits.processes, limits.process_limit),
        ("ports", limits.ports, limits.port_limit),
        ("atoms", limits.atoms, limits.atom_limit),
    ];
    let known = all.into_iter().filter_map(|(resource, count, limit)| {
        Some(Limit {
            resource: resource.to_owned(),
            count: count?,
            limit: limit?,
        })
    });
    let share = |it: &Limit| it.count as f64 / it.limit.max(1) as f64;
    known.max_by(|one, other| share(one).total_cmp(&share(other)))
}

fn since_1970() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    let millis = since.unwrap_or_default().as_millis();
    u64::try_from(millis).unwrap_or(u64::MAX)
}
