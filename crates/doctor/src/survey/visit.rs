//! I/O: connects to one node, and asks it all that the survey needs.

use std::time::{Duration, Instant};

use beamlink_node::discovery::is_tool;

use super::facts::Facts;
use super::node::Examined;
use super::peer::Peer;
use super::questions::all_facts;
use super::reach::{Obstacle, Stage, Way};
use super::services::Services;
use super::stores::{Stores, stores, streams};
use super::traffic::Traffic;
use super::wishes::Wish;
use crate::node::{ViaError, Visitor};
use crate::runtime::PeerAddress;
use crate::{NodeName, epmd};

/// The time limit for finding out why a node does not answer.
const PROBE_LIMIT: Duration = Duration::from_secs(5);
/// The time limit for fetching the list of names from an EPMD that has just answered a lookup.
const NAMES_LIMIT: Duration = Duration::from_millis(500);

/// The visit to one node.
pub(super) struct Visit {
    pub(super) examined: Examined,
    pub(super) services: Services,
    pub(super) visitor: Option<Visitor>,
    pub(super) drops_large_packets: bool,
    pub(super) via_error: Option<ViaError>,
    /// See `Survey::registered_instead`.
    pub(super) registered_instead: Option<Vec<String>>,
    /// When the counters of the node's gossip socket were first read, and their values at that
    /// time.
    pub(super) socket: Option<(Instant, Traffic)>,
}

impl Visit {
    /// Returns the names that the node dials.
    pub(super) fn wanted(&self) -> impl Iterator<Item = &NodeName> {
        let wishes = self.services.wishes.iter().flatten();
        let wishes = wishes.filter(|wish| wish.runs || self.examined.is_alone());
        wishes.flat_map(Wish::nodes)
    }
}

pub(super) async fn visit(way: Way, with_stores: bool, with_wishes: bool) -> Visit {
    let (reach, visitor, via_error) = way.walk().await;
    let mut visit = Visit {
        examined: Examined {
            node: way.route.node.clone(),
            reach,
            facts: None,
            stores: None,
            others: Vec::new(),
        },
        services: Services::default(),
        visitor: None,
        drops_large_packets: false,
        via_error,
        registered_instead: None,
        socket: None,
    };
    if visit.examined.is_down() {
        visit.registered_instead = registered(&visit.examined, &way).await;
    }
    let Some(visitor) = visitor else {
        return visit;
    };
    let asked = Instant::now();
    let reach = &mut visit.examined.reach;
    match answers(Peer::visited(&visitor), with_stores, with_wishes).await {
        Some(answers) => {
            reach.passed.push((Stage::Rpc, asked.elapsed()));
            visit.examined.facts = Some(answers.facts);
            visit.examined.stores = answers.stores;
            visit.services = answers.services;
            visit.socket = answers.socket;
        }
        None => {
            reach.stopped = Some((Stage::Rpc, Obstacle::Silent));
            let probed = tokio::time::timeout(PROBE_LIMIT, way.drops_large_packets());
            visit.drops_large_packets = probed.await == Ok(true);
        }
    }
    visit.visitor = Some(visitor);
    visit
}

/// Returns the names that the EPMD on the host of `node` lists, without remote shells and guests.
/// Returns `None` if that EPMD lists no name at all, or cannot be asked.
async fn registered(node: &Examined, way: &Way) -> Option<Vec<String>> {
    let PeerAddress::Epmd(port) = way.route.ports else {
        return None;
    };
    let names = epmd::names((node.reach.address?, port).into(), NAMES_LIMIT).await;
    members(names.ok()?.into_iter().map(|(name, _)| name).collect())
}

/// Returns the names without those of shells and guests; `None` if there is no name at all.
pub(super) fn members(mut names: Vec<String>) -> Option<Vec<String>> {
    names.first()?;
    names.retain(|name| !is_tool(name));
    Some(names)
}

/// All answers of one node.
struct Answers {
    facts: Facts,
    stores: Option<Stores>,
    services: Services,
    /// See [`Visit::socket`].
    socket: Option<(Instant, Traffic)>,
}

async fn answers(peer: Peer<'_>, with_stores: bool, with_wishes: bool) -> Option<Answers> {
    let (facts, gaps, authenticated) = all_facts(peer).await.ok()?;
    // Ask an ExESDB node about its store also when only its discovery is examined. Whether the node
    // should have peers, and how they may be named, depends on the store.
    let asks_store = with_stores || with_wishes && facts.runs("ex_esdb");
    let stores = async {
        // Always read the stores of an ExESDB node, whichever sections were requested. Any section
        // can suggest a remedy that would erase a store whose only member is this node, and the
        // report must warn of that.
        if (asks_store || facts.runs("ex_esdb")) && facts.runs("khepri") {
            stores(peer, facts.runs("ex_esdb")).await
        } else {
            None
        }
    };
    let socket = async {
        let socket = facts.gossip.as_ref()?.socket.as_ref()?;
        let traffic = Traffic::ask(peer, socket).await?;
        Some((Instant::now(), traffic))
    };
    let services = Services::ask(peer, &facts, gaps, asks_store);
    let wishes = async {
        match with_wishes {
            true => Box::pin(Wish::ask(peer, &facts)).await,
            false => Ok(Vec::new()),
        }
    };
    let (stores, mut services, socket, wishes) = tokio::join!(stores, services, socket, wishes);
    (services.wishes, services.authenticated) = (wishes, authenticated);
    let (stores, replicas) = stores.unzip();
    services.replicas = replicas.unwrap_or_default();
    services.streams = streams(&services.replicas);
    let stores = Stores::of(&facts, stores, services.swarm_answers()).filter(|_| with_stores);
    Some(Answers {
        facts,
        stores,
        services,
        socket,
    })
}
