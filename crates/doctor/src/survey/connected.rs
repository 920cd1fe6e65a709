//! Asks the nodes to which a running node is connected, over these connections.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use futures_util::future::join_all;

use super::cluster::{Refused, Survey};
use super::facts::{Facts, Limits};
use super::gateway::Gateway;
use super::node::Examined;
use super::peer::Peer;
use super::questions::{identity, visible_nodes};
use super::reach::{Obstacle, Reach, Stage};
use super::services::Services;
use super::stores::{Stores, stores, streams};
use super::swarm::Swarm;
use crate::NodeName;
use crate::cluster::{NodeState, Overview};
use crate::dist::Flags;
use crate::heartbeats::Table;
use crate::node::Observer;
use crate::runtime::PeerInfo;

/// How often a peer is asked for what hardly changes.
const IDENTITY_PERIOD: Duration = Duration::from_secs(20);
/// Heartbeats that arrived longer ago are not reported.
const RECENT: Duration = Duration::from_secs(60);
/// The highest number of nodes without a connection in a survey. Anybody can make up names.
const MOST_REFUSED: usize = 64;

/// Polls the peers of a running node over its existing connections, for example for a dashboard.
///
/// Each poll makes ten calls to each BEAM for its peers and limits, one more if it runs Mnesia, and
/// three more if it runs stores. Every 20 seconds, ten further calls fetch data that rarely
/// changes, such as its applications, and a few more fetch the state of Swarm, ExESDB's gateway and
/// the number of streams. Each call times out after two seconds.
///
/// ```no_run
/// use beamlink::doctor::{ConnectedPeers, Survey, findings};
///
/// # async fn example(node: beamlink::Node) -> Option<()> {
/// let observer = node.observer();
/// let mut peers = ConnectedPeers::new(observer.clone());
/// let answers = peers.ask().await;
/// let survey = Survey::from_inside(&observer, &answers, &observer.overview().await?);
/// for finding in findings(&survey) {
///     println!("{finding}");
/// }
/// # Some(())
/// # }
/// ```
#[derive(Debug)]
pub struct ConnectedPeers {
    observer: Observer,
    known: HashMap<NodeName, Identity>,
}

/// The answers of all peers at one moment.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct PeerAnswers {
    /// The peers.
    pub nodes: Vec<Examined>,
    /// The state of distributed services, such as Mnesia, on each peer.
    pub services: BTreeMap<NodeName, Services>,
    /// The peers that support remote calls, but did not answer in time.
    pub unresponsive: Vec<NodeName>,
}

/// What hardly changes while a peer runs.
#[derive(Debug)]
struct Identity {
    /// The creation of the peer. After a restart it has another one.
    creation: u32,
    /// See [`identity`].
    facts: Facts,
    /// The answer takes the peer some work.
    swarm: Option<Swarm>,
    gateway: Option<Gateway>,
    /// The number of streams in each store.
    streams: BTreeMap<String, u64>,
    at: Instant,
}

impl ConnectedPeers {
    /// Creates a poller for the peers of the node that `observer` belongs to.
    pub fn new(observer: Observer) -> ConnectedPeers {
        ConnectedPeers {
            observer,
            known: HashMap::new(),
        }
    }

    /// Queries all visible peers concurrently. A hidden node queries the peers for which
    /// [`NodeName::is_of_member`] is true. Must be called in a Tokio runtime.
    pub async fn ask(&mut self) -> PeerAnswers {
        let peers = self.observer.runtime().peers().into_iter();
        // Nodes in C and Java never answer.
        let can_spawn = peers
            .clone()
            .filter(|peer| peer.flags.contains(Flags::SPAWN));
        let can_spawn: Vec<NodeName> = can_spawn.map(|peer| peer.name).collect();
        let asked = peers
            .filter(|peer| is_member(&self.observer, peer))
            .map(|info| {
                let known = self.known.remove(&info.name);
                let known = known.filter(|known| known.is_valid(&info));
                ask(&self.observer, info, known)
            });
        let answers = join_all(asked.collect::<Vec<_>>()).await;
        self.known.clear();
        let mut all = PeerAnswers::default();
        for (identity, node, services) in answers {
            self.known
                .extend(identity.map(|identity| (node.node.clone(), identity)));
            if node.facts.is_none() && can_spawn.contains(&node.node) {
                all.unresponsive.push(node.node.clone());
            }
            all.services.insert(node.node.clone(), services);
            all.nodes.push(node);
        }
        all
    }
}

/// Returns whether a peer is asked. To a hidden node every peer is hidden, so the name decides.
fn is_member(observer: &Observer, peer: &PeerInfo) -> bool {
    !peer.hidden || (observer.runtime().is_hidden() && peer.name.is_of_member())
}

impl Identity {
    fn is_valid(&self, info: &PeerInfo) -> bool {
        let is_complete = self.facts.machine.is_some();
        is_complete && self.creation == info.creation && self.at.elapsed() < IDENTITY_PERIOD
    }
}

async fn ask(
    observer: &Observer,
    info: PeerInfo,
    known: Option<Identity>,
) -> (Option<Identity>, Examined, Services) {
    let peer = Peer::connected(observer, &info.name);
    let mut examined = Examined::connected(&info);
    let Ok(nodes) = visible_nodes(peer).await else {
        examined.reach.stopped = Some((Stage::Rpc, Obstacle::Silent));
        return (known, examined, Services::default());
    };
    let is_new = known.is_none();
    let mut known = match known {
        Some(known) => known,
        None => Identity {
            creation: info.creation,
            facts: identity(peer).await,
            swarm: None,
            gateway: None,
            streams: BTreeMap::new(),
            at: Instant::now(),
        },
    };
    let stores = async {
        if !known.facts.runs("khepri") {
            return None;
        }
        // Here a tracker has less time than a visit gives it, so this does not say whether it answers.
        Stores::of(&known.facts, stores(peer).await, None)
    };
    let swarm = async {
        if is_new {
            Swarm::ask(peer, &known.facts).await
        } else {
            known.swarm.clone()
        }
    };
    let services = Services::ask_again(peer, &known.facts);
    let gateway = async {
        match known.gateway.clone() {
            None => Gateway::ask(peer, &known.facts).await,
            gateway => gateway,
        }
    };
    let limits = async {
        if !known.facts.is_beam() {
            return Limits::default();
        }
        Limits::ask(peer).await
    };
    let (stores, swarm, gateway, mut services, limits) =
        tokio::join!(stores, swarm, gateway, services, limits);
    known.gateway.clone_from(&gateway);
    services.gateway = gateway;
    if let Some(stores) = &stores
        && is_new
        && known.facts.runs("ex_esdb")
    {
        known.streams = streams(peer, stores).await;
    }
    services.streams.clone_from(&known.streams);
    examined.stores = stores;
    known.swarm.clone_from(&swarm);
    services.swarm = swarm;
    let uptime = known.facts.uptime;
    examined.facts = Some(Facts {
        nodes,
        limits,
        uptime: uptime.map(|uptime| uptime + known.at.elapsed()),
        ..known.facts.clone()
    });
    (Some(known), examined, services)
}

impl Examined {
    /// A peer that has not been asked yet.
    fn connected(info: &PeerInfo) -> Examined {
        Examined {
            node: info.name.clone(),
            reach: Reach {
                address: Some(info.address.ip()),
                ..Reach::default()
            },
            facts: None,
            stores: None,
            others: Vec::new(),
        }
    }
}

impl Survey {
    /// Builds a survey from the viewpoint of a running node. It combines the latest result of
    /// [`ConnectedPeers::ask`] with the node's own discovery and membership state in `overview`.
    pub fn from_inside(observer: &Observer, answers: &PeerAnswers, overview: &Overview) -> Survey {
        let peers = observer.runtime().peers();
        let visible = peers.iter().filter(|peer| !peer.hidden);
        let settings = observer.runtime().settings();
        let answer = |info: &PeerInfo| {
            let answer = answers.nodes.iter().find(|answer| answer.node == info.name);
            answer.cloned().unwrap_or_else(|| Examined::connected(info))
        };
        let members = peers.iter().filter(|peer| is_member(observer, peer));
        let mut nodes: Vec<Examined> = members.map(answer).collect();
        nodes.push(Examined {
            node: observer.name().clone(),
            reach: Reach::default(),
            facts: Some(Facts {
                nodes: visible.map(|peer| peer.name.clone()).collect(),
                machine: Some("beamlink".to_owned()),
                hidden: observer.runtime().is_hidden(),
                net_ticktime: i64::try_from(settings.net_ticktime.as_secs()).ok(),
                uptime: Some(observer.runtime().uptime()),
                ..Facts::default()
            }),
            stores: None,
            others: Vec::new(),
        });
        nodes.sort_by(|one, other| one.node.cmp(&other.node));
        let refused = overview.nodes.iter().filter_map(|view| {
            let (at, refusal) = view.refusal.as_ref()?;
            let is_up = matches!(view.state, NodeState::Up { .. });
            (!is_up).then(|| Refused {
                node: view.node.clone(),
                refusal: refusal.clone(),
                ago: overview.now.saturating_sub(*at),
            })
        });
        let recent = overview.sources.iter();
        Survey {
            nodes,
            services: answers.services.clone(),
            refused: refused.take(MOST_REFUSED).collect(),
            heartbeats: Table::of_sources(recent.filter(|source| source.ago <= RECENT)),
            is_from_inside: true,
            ..Survey::default()
        }
    }
}
