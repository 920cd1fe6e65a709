//! What a node says about the distributed systems that run on it.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::Facts;
use super::first_events::Holdings;
use super::gaps::{Cause, Gaps, Topic};
use super::gateway::Gateway;
use super::gossip::Authenticated;
use super::libraries::Libraries;
use super::logs;
use super::losses::KnownStore;
use super::mnesia::Mnesia;
use super::node::Examined;
use super::peer::{Known, Peer, Questions, Unknown};
use super::questions::answering_nodes;
use super::swarm::Swarm;
use super::tls::TlsUse;
use super::wishes::Wish;
use super::workers;
use crate::NodeName;
use crate::cluster::exesdb::Replicas;
use crate::cluster::exesdb::store::logs::LogWatch;
use crate::cluster::exesdb::store::workers::WorkerWatch;
use crate::term::Term;

/// The state of the distributed services on a node, such as Mnesia and ExESDB. A field is empty if
/// the node did not report it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Services {
    /// Mnesia, running or stopped.
    pub mnesia: Option<Mnesia>,
    /// The number of streams in each ExESDB store on the node.
    /// [`ConnectedPeers`](crate::ConnectedPeers) collects it only every 20 seconds.
    pub streams: BTreeMap<String, u64>,
    /// The node's own view of each store that it runs.
    pub(crate) replicas: Replicas,
    /// The logs of its stores that have unwritten entries.
    pub(crate) logs: Known<LogWatch>,
    /// Its gateway workers that wait for ra.
    pub(crate) workers: Known<WorkerWatch>,
    /// Whether it still has the events that were seen in its stores. Only a running node asks for
    /// them, because a visit has seen none before.
    pub(crate) first_events: Holdings,
    /// The stores that the node remembers, if it is a guest.
    pub(crate) known_stores: Vec<KnownStore>,
    /// The streams of each store that lack a version before their last one. Only a visit asks for
    /// them, and only one replica of each side.
    pub(crate) streams_with_gap: BTreeMap<String, Vec<Term>>,
    /// Swarm, if it runs there.
    pub(crate) swarm: Known<Option<Swarm>>,
    /// The gateway of ExESDB, if it runs there.
    pub(crate) gateway: Known<Option<Gateway>>,
    /// Libraries that give work to guests. Only a visit asks for them, and only if there is a
    /// guest. A running node warns of them itself.
    pub(crate) libraries: Known<Libraries>,
    /// How it uses TLS, if it does. Only a visit asks for it.
    pub(crate) tls: Known<Option<TlsUse>>,
    /// The peers that answered the node's ping; `None` if it has pinged none.
    pub(crate) answering: Known<Option<Vec<NodeName>>>,
    /// Its strategies for discovery. Only a visit asks for them.
    pub(crate) wishes: Known<Vec<Wish>>,
    /// Its AuthenticatedGossip, if that runs. Only a visit asks for it.
    pub(crate) authenticated: Option<Authenticated>,
    /// The peers that it lost while the doctor listened, each with the reason.
    pub(crate) losses: Known<Vec<(NodeName, String)>>,
    /// The topics that the node left unanswered, so that their public fields in this type and in
    /// [`Facts`] are empty. The types of public fields cannot be changed to express that. No
    /// finding may be derived from such an empty field.
    pub(crate) gaps: Gaps,
}

impl Default for Services {
    fn default() -> Services {
        Services {
            mnesia: None,
            streams: BTreeMap::new(),
            replicas: Replicas::default(),
            logs: Ok(LogWatch::default()),
            workers: Ok(WorkerWatch::default()),
            first_events: Holdings::new(),
            known_stores: Vec::new(),
            streams_with_gap: BTreeMap::new(),
            swarm: Ok(None),
            gateway: Ok(None),
            libraries: Ok(Libraries::default()),
            tls: Ok(None),
            answering: Ok(None),
            wishes: Ok(Vec::new()),
            authenticated: None,
            losses: Ok(Vec::new()),
            gaps: Gaps::default(),
        }
    }
}

impl Examined {
    /// Returns whether the node has answered, and has no peers other than guests and visitors.
    pub(crate) fn is_alone(&self) -> bool {
        self.listed()
            .is_some_and(|it| !it.iter().any(NodeName::is_of_member))
    }

    /// Returns the node's known discovery strategies. A strategy that is configured but does not
    /// run is included only if the node is alone, because it may be meant for another environment.
    pub(crate) fn wishes<'a>(
        &self,
        services: &'a BTreeMap<NodeName, Services>,
    ) -> impl Iterator<Item = &'a Wish> + use<'a> {
        let is_alone = self.is_alone();
        let wishes = services
            .get(&self.node)
            .and_then(|it| it.wishes.as_ref().ok());
        wishes
            .into_iter()
            .flatten()
            .filter(move |it| it.runs || is_alone)
    }

    /// Returns whether one of its strategies dials `node`.
    pub(crate) fn wants(&self, node: &NodeName, services: &BTreeMap<NodeName, Services>) -> bool {
        self.wishes(services).any(|it| it.nodes().contains(node))
    }

    /// Returns whether the node has started the application `ex_esdb`, or runs a store and has
    /// loaded it. An application can include ExESDB without starting it as an application.
    pub(crate) fn has_exesdb(&self, services: &BTreeMap<NodeName, Services>) -> bool {
        let replicas = services.get(&self.node).map(|services| &services.replicas);
        self.facts.iter().any(|facts| facts.runs("ex_esdb"))
            || replicas.is_some_and(|replicas| replicas.has_exesdb && !replicas.stores.is_empty())
    }

    pub(crate) fn gossips(&self) -> bool {
        self.facts
            .as_ref()
            .is_some_and(|it| it.gossips == Some(true))
    }

    /// Returns whether the node has answered, but has left its gossip settings unknown.
    pub(crate) fn is_gossip_unknown(&self) -> bool {
        self.facts.as_ref().is_some_and(Facts::is_gossip_unknown)
    }

    /// Returns whether the node is a BEAM that lists `node`. Returns false if it has pinged its
    /// peers and `node` did not answer.
    pub(crate) fn hears(&self, node: &NodeName, services: &BTreeMap<NodeName, Services>) -> bool {
        let misses = services.get(&self.node).is_some_and(|it| it.misses(node));
        self.facts.as_ref().is_some_and(Facts::is_beam) && self.lists(node) && !misses
    }
}

impl Services {
    /// Returns the node's strategies for discovery and what they yield, for `--json`. Returns
    /// `None` if none is known.
    #[doc(hidden)]
    pub fn strategies(&self) -> Option<impl serde::Serialize> {
        self.wishes.as_ref().ok().filter(|it| !it.is_empty())
    }

    /// Returns whether the node has a gateway worker for `store`; `None` if it did not say.
    pub(crate) fn has_worker(&self, store: &str) -> Option<bool> {
        let workers = &self.gateway.as_ref().ok()?.as_ref()?.workers;
        Some(workers.iter().any(|id| id == store))
    }

    /// Returns whether Swarm's tracker answers; `None` if there is none, or the node did not say.
    pub(super) fn swarm_answers(&self) -> Option<bool> {
        Some(self.swarm.as_ref().ok()?.as_ref()?.state.is_some())
    }

    /// Returns whether the node has pinged `peer`, and got no answer.
    pub(crate) fn misses(&self, peer: &NodeName) -> bool {
        matches!(&self.answering, Ok(Some(nodes)) if !nodes.contains(peer))
    }

    /// Returns the topics about which the node was asked but gave no usable answer. Its stores are
    /// not among the topics.
    pub(crate) fn unknown(&self) -> BTreeSet<Topic> {
        let topics = [
            (Topic::Peers, self.answering.is_err()),
            (Topic::Libraries, self.libraries.is_err()),
            (Topic::Discovery, self.wishes.is_err()),
            (Topic::Connections, self.losses.is_err()),
            (Topic::Tls, self.tls.is_err()),
            (Topic::Swarm, self.swarm.is_err()),
        ];
        let unknown = topics.into_iter().filter(|(_, is_unknown)| *is_unknown);
        let unknown = unknown.map(|(topic, _)| topic);
        unknown.chain(self.gaps.0.keys().copied()).collect()
    }

    /// Returns why `topic`, which is one of [`Services::unknown`], is unknown.
    pub(crate) fn cause(&self, topic: Topic) -> Cause {
        self.gaps.0.get(&topic).copied().unwrap_or(Cause::NoAnswer)
    }

    /// Asks a node that is visited, for Swarm only if the stores of ExESDB are of interest.
    pub(super) async fn ask(
        peer: Peer<'_>,
        facts: &Facts,
        mut gaps: Gaps,
        with_stores: bool,
    ) -> Services {
        let of_stores = async {
            let logs = logs::ask(peer, facts, LogWatch::default());
            let workers = workers::ask(peer, facts, WorkerWatch::default());
            match with_stores {
                true => tokio::join!(Swarm::ask(peer, facts), gateway(peer, facts), logs, workers),
                false => (
                    Ok(None),
                    Ok(None),
                    Ok(LogWatch::default()),
                    Ok(WorkerWatch::default()),
                ),
            }
        };
        let [of_peers, of_mnesia, of_tls]: [Questions; 3] = Default::default();
        let (answering, mnesia, (swarm, gateway, logs, workers), tls) = tokio::join!(
            of_peers.result(answering_nodes(of_peers.to(peer), facts)),
            of_mnesia.result(Mnesia::ask(of_mnesia.to(peer), facts)),
            of_stores,
            of_tls.result(TlsUse::ask(of_tls.to(peer), facts)),
        );
        Services {
            mnesia: gaps.fill(Topic::Mnesia, mnesia),
            logs,
            workers,
            swarm,
            gateway,
            tls,
            answering,
            gaps,
            ..Services::default()
        }
    }

    /// Asks a connected peer, again and again: only for what may change at any time, and takes little to answer.
    pub(super) async fn ask_again(peer: Peer<'_>, facts: &Facts, mut gaps: Gaps) -> Services {
        let [of_peers, of_mnesia]: [Questions; 2] = Default::default();
        let (answering, mnesia) = tokio::join!(
            of_peers.result(answering_nodes(of_peers.to(peer), facts)),
            of_mnesia.result(Mnesia::ask_running(of_mnesia.to(peer), facts)),
        );
        Services {
            mnesia: gaps.fill(Topic::Mnesia, mnesia),
            answering,
            gaps,
            ..Services::default()
        }
    }
}

/// Asks for the gateway of ExESDB, if the node runs one.
pub(super) async fn gateway(peer: Peer<'_>, facts: &Facts) -> Known<Option<Gateway>> {
    match facts.runs_exesdb() {
        true => Gateway::ask(peer, facts).await.map(Some).ok_or(Unknown),
        false => Ok(None),
    }
}
