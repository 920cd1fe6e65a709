//! What a node says about the distributed systems that run on it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::facts::Facts;
use super::gateway::Gateway;
use super::libraries;
use super::mnesia::Mnesia;
use super::node::Examined;
use super::peer::{Peer, Questions, Unknown};
use super::questions::answering_nodes;
use super::swarm::Swarm;
use super::tls::TlsUse;
use crate::NodeName;
use crate::cluster::Library;
use crate::cluster::exesdb::Replicas;

/// The state of the distributed services on a node, such as Mnesia and ExESDB. A field is empty if
/// the node did not report it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Services {
    /// Mnesia, running or stopped.
    pub mnesia: Option<Mnesia>,
    /// The number of streams in each ExESDB store on the node.
    /// [`ConnectedPeers`](crate::ConnectedPeers) collects it only every 20 seconds.
    pub streams: BTreeMap<String, u64>,
    /// Its own view of each store that it has named.
    pub(crate) replicas: Replicas,
    /// Swarm, if it runs there.
    pub(crate) swarm: Option<Swarm>,
    /// The gateway of ExESDB, if it runs there and has answered.
    pub(crate) gateway: Option<Gateway>,
    /// Libraries that give work to guests. Only a visit asks for them: a running node warns of them itself.
    pub(crate) libraries: Vec<Library>,
    /// How it uses TLS, if it does. Only a visit asks for it.
    pub(crate) tls: Option<TlsUse>,
    /// Those of the nodes that it lists which answer it; `None` if it did not say.
    pub(crate) answering: Option<Vec<NodeName>>,
    /// What the node was asked about in vain. The field of such a topic is empty, and says nothing.
    pub(crate) unknown: BTreeSet<Topic>,
}

/// Something that a node may fail to tell although it answers other questions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    Peers,
    Mnesia,
    Libraries,
    Tls,
    Swarm,
}

impl fmt::Display for Topic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Topic::Peers => "its peers",
            Topic::Mnesia => "Mnesia",
            Topic::Libraries => "its libraries",
            Topic::Tls => "its TLS options",
            Topic::Swarm => "Swarm",
        })
    }
}

impl Examined {
    /// Returns whether it is a BEAM that lists `node`, and has not pinged it in vain.
    pub(crate) fn hears(&self, node: &NodeName, services: &BTreeMap<NodeName, Services>) -> bool {
        let misses = services.get(&self.node).is_some_and(|it| it.misses(node));
        self.facts.as_ref().is_some_and(Facts::is_beam) && self.lists(node) && !misses
    }
}

impl Services {
    /// Returns whether the node has a gateway worker for `store`; `None` if it did not say.
    pub(crate) fn has_worker(&self, store: &str) -> Option<bool> {
        let workers = &self.gateway.as_ref()?.workers;
        Some(workers.iter().any(|id| id == store))
    }

    /// Returns whether the node has pinged `peer`, and got no answer.
    pub(crate) fn misses(&self, peer: &NodeName) -> bool {
        let answering = self.answering.as_ref();
        answering.is_some_and(|nodes| !nodes.contains(peer))
    }

    /// Returns the answer about `topic`, or notes that it is unknown.
    pub(super) fn known<T: Default>(&mut self, topic: Topic, answer: Result<T, Unknown>) -> T {
        self.unknown.extend(answer.is_err().then_some(topic));
        answer.unwrap_or_default()
    }

    /// Asks a node that is visited, for Swarm only if the stores of ExESDB are of interest.
    pub(super) async fn ask(peer: Peer<'_>, facts: &Facts, with_stores: bool) -> Services {
        let of_stores = async {
            match with_stores {
                true => tokio::join!(Swarm::ask(peer, facts), Gateway::ask(peer, facts)),
                false => (Ok(None), None),
            }
        };
        let [of_peers, of_mnesia, of_libraries, of_tls]: [Questions; 4] = Default::default();
        let (answering, mnesia, (swarm, gateway), libraries, tls) = tokio::join!(
            of_peers.result(answering_nodes(of_peers.to(peer), facts)),
            of_mnesia.result(Mnesia::ask(of_mnesia.to(peer), facts)),
            of_stores,
            of_libraries.result(libraries::ask(of_libraries.to(peer), facts)),
            of_tls.result(TlsUse::ask(of_tls.to(peer), facts)),
        );
        let mut services = Services::default();
        services.answering = services.known(Topic::Peers, answering);
        services.mnesia = services.known(Topic::Mnesia, mnesia);
        services.swarm = services.known(Topic::Swarm, swarm);
        services.libraries = services.known(Topic::Libraries, libraries);
        services.tls = services.known(Topic::Tls, tls);
        services.gateway = gateway;
        services
    }

    /// Asks a connected peer, again and again: only for what may change at any time, and takes little to answer.
    pub(super) async fn ask_again(peer: Peer<'_>, facts: &Facts) -> Services {
        let [of_peers, of_mnesia]: [Questions; 2] = Default::default();
        let (answering, mnesia) = tokio::join!(
            of_peers.result(answering_nodes(of_peers.to(peer), facts)),
            of_mnesia.result(Mnesia::ask_running(of_mnesia.to(peer), facts)),
        );
        let mut services = Services::default();
        services.answering = services.known(Topic::Peers, answering);
        services.mnesia = services.known(Topic::Mnesia, mnesia);
        services
    }
}
