//! The answers of all nodes of a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use super::difference::Difference;
use super::facts::Facts;
use super::gossip::{Authenticated, Strategy};
use super::losses::Loss;
use super::matrix::Matrix;
use super::node::Examined;
use super::probe::Probe;
use super::services::Services;
use super::traffic::NodeTraffic;
use crate::NodeName;
use crate::cluster::{Refusal, RefusalKind};
use crate::gossip::Gossip;
use crate::heartbeats::{ListenError, Table};

/// A snapshot of the data collected about a cluster. Pass it to [`findings`](crate::findings) to
/// find the problems.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Survey {
    /// The nodes that belong to the cluster, by name, each with its answers.
    pub nodes: Vec<Examined>,
    /// The state of distributed services, such as Mnesia, on each node that answered.
    pub services: BTreeMap<NodeName, Services>,
    /// The failed connection attempts of the running node that took the survey. A `Doctor` records
    /// each of its failures as an [`Obstacle`](super::Obstacle) instead.
    pub refused: Vec<Refused>,
    /// The nodes that the user has named, or that the user's sources list.
    pub(crate) named: Vec<NodeName>,
    /// The nodes of `named`, and those that were connected before: to the doctor in an earlier
    /// round, or to the running node that takes the survey.
    pub(crate) expected: Vec<NodeName>,
    /// The nodes of `expected` that no connection, configuration or store has linked to a certain
    /// member so far.
    pub(crate) untied: Vec<NodeName>,
    /// Whether the nodes were asked for their discovery strategies (`Services::wishes`).
    pub(crate) has_wishes: bool,
    /// For each node that the EPMD of its host does not know, the names that this EPMD lists
    /// instead. Remote shells and guests are left out.
    pub(crate) registered_instead: BTreeMap<NodeName, Vec<String>>,
    /// Nodes of other clusters on the same network.
    pub(crate) other_clusters: Vec<(Examined, Difference)>,
    /// The members of earlier rounds that have stopped, and that no other node lists or dials.
    pub(crate) departed: Vec<NodeName>,
    /// The attempts of nodes to reach each other.
    pub(crate) probes: Vec<Probe>,
    /// Nodes whose host has no address here, and that were visited at the one that peers use.
    pub(crate) resolved_by_peers: Vec<NodeName>,
    /// Nodes that answer small calls, but not large ones.
    pub(crate) behind_small_mtu: Vec<NodeName>,
    /// The nodes that the far end of a command has not reached.
    pub(crate) via_errors: BTreeMap<NodeName, crate::node::ViaError>,
    /// The gossip settings of this host, if we listened for heartbeats.
    pub(crate) settings: Option<Gossip>,
    /// Whether this host is configured for AuthenticatedGossip instead of Gossip.
    pub(crate) is_gossip_authenticated: bool,
    /// The addresses at which this host is configured to gossip, besides the one in `settings`.
    pub(crate) gossip_also_at: Vec<Ipv4Addr>,
    /// The name of the host from which we look.
    pub(crate) host_name: String,
    /// Its addresses.
    pub(crate) own_addresses: Vec<IpAddr>,
    /// The heartbeats and other datagrams that arrived.
    pub(crate) heartbeats: Table,
    /// The id of the Docker network of each source of heartbeats that is a container of this host.
    pub(crate) docker_networks: BTreeMap<IpAddr, String>,
    /// Whether a running node made it. Such a node does not visit the senders of heartbeats that it ignores: those under
    /// another secret, and plain ones if it has a secret.
    pub(crate) is_from_inside: bool,
    /// Whether the settings of the running node or the doctor that takes the survey indicate that
    /// the cluster runs ExESDB.
    pub(crate) expects_exesdb: bool,
    /// The nodes that do not answer the running node that takes the survey, and whose host does not
    /// answer its EPMD lookup either.
    pub(crate) on_silent_hosts: Vec<NodeName>,
    /// The named nodes whose host part is only a guess, because the user has not written one.
    pub(crate) guessed: Vec<NodeName>,
    /// The addresses on which we could not listen for heartbeats.
    pub(crate) not_listening: Vec<ListenError>,
    /// What the gossip sockets of the nodes sent and received while we listened.
    pub(crate) traffic: Vec<NodeTraffic>,
    /// What each guest knows of the stores that have lost events.
    pub(crate) losses: BTreeMap<NodeName, Vec<Loss>>,
}

impl Survey {
    /// Returns a function that says whether a name is that of a guest or a visitor.
    pub(crate) fn guests(&self) -> impl Fn(&NodeName) -> bool {
        let guests = Vec::from_iter(self.nodes.iter().filter(|node| node.is_guest()));
        move |name| !name.is_of_member() || guests.iter().any(|guest| guest.node == *name)
    }

    /// Returns the nodes that have answered, without guests.
    pub(crate) fn answering_members(&self) -> impl Iterator<Item = &Examined> {
        let nodes = self.nodes.iter();
        nodes.filter(|node| node.facts.is_some() && !node.is_guest())
    }

    /// Returns the words for the program that has taken the survey.
    pub(crate) fn asker(&self) -> &'static str {
        match self.is_from_inside {
            true => "this node",
            false => "this command",
        }
    }

    /// Returns the name of the running node that has taken the survey, or `None` if a `Doctor` has
    /// taken it. That node is the only one in `nodes` without an address, because it needs no
    /// connection to ask itself.
    pub(crate) fn own_node(&self) -> Option<&NodeName> {
        let mut nodes = self.nodes.iter().filter(|_| self.is_from_inside);
        Some(&nodes.find(|node| node.reach.address.is_none())?.node)
    }

    /// Returns whether a BEAM that is not a guest has answered.
    #[doc(hidden)]
    pub fn has_answering_member(&self) -> bool {
        self.nodes.iter().any(Examined::is_answering_beam)
    }

    /// Returns the nodes that run ExESDB's gateway, if all members have answered and none of them
    /// has a store. Otherwise it returns no node.
    #[doc(hidden)]
    pub fn gateways_without_store(&self) -> Vec<NodeName> {
        let has_no_store = |node: &&Examined| {
            !node.facts.iter().any(Facts::runs_a_store) && !node.has_exesdb(&self.services)
        };
        let storeless = Vec::from_iter(self.answering_members().filter(has_no_store));
        let peers = self.nodes.iter().filter(|node| node.is_silent());
        let mut members = self
            .members()
            .into_iter()
            .chain(peers.map(|peer| &peer.node));
        if !members.all(|member| storeless.iter().any(|node| node.node == *member)) {
            return Vec::new();
        }
        let is_gateway = |node: &&Examined| node.facts.iter().any(Facts::runs_exesdb);
        let gateways = storeless.into_iter().filter(is_gateway);
        gateways.map(|node| node.node.clone()).collect()
    }

    /// Adds what the running node that has taken the survey knows of lost events.
    #[doc(hidden)]
    #[must_use]
    pub fn with_own_losses(mut self, losses: Vec<Loss>) -> Survey {
        let own = self.own_node().cloned();
        self.losses.extend(own.map(|own| (own, losses)));
        self
    }

    /// Returns the members that have answered, and those that they list or have in their stores.
    #[doc(hidden)]
    pub fn members(&self) -> BTreeSet<&NodeName> {
        let is_guest = self.guests();
        let known = self.answering_members().flat_map(|node| {
            let listed = node.listed().unwrap_or_default().iter();
            listed.chain(node.store_members()).chain([&node.node])
        });
        known.filter(|node| !is_guest(node)).collect()
    }

    /// Returns whether the only member is connected to no other.
    #[doc(hidden)]
    pub fn has_lone_member(&self) -> bool {
        self.members().len() == 1
    }

    /// Returns how many members have answered that they list `node`.
    #[doc(hidden)]
    pub fn members_that_list(&self, node: &NodeName) -> usize {
        let members = self.answering_members();
        members.filter(|member| member.lists(node)).count()
    }

    /// Returns the pairs of answering members that are not connected, or do not hear each other.
    #[doc(hidden)]
    pub fn missing_connections(&self) -> Vec<(NodeName, NodeName)> {
        let matrix = Matrix::working(&self.nodes, &self.services);
        let missing = matrix.missing().into_iter();
        Vec::from_iter(missing.map(|(one, other)| (one.clone(), other.clone())))
    }

    /// Returns the process of `node` that runs AuthenticatedGossip.
    pub(crate) fn authenticated(&self, node: &Examined) -> Option<&Authenticated> {
        self.services.get(&node.node)?.authenticated.as_ref()
    }

    /// Returns the settings of the AuthenticatedGossip strategy of `node` if `is_authenticated`,
    /// and otherwise those of its Gossip strategy. A node may run both.
    pub(crate) fn gossip<'a>(
        &'a self,
        node: &'a Examined,
        is_authenticated: bool,
    ) -> Option<&'a Strategy> {
        let authenticated = self.authenticated(node).map(|process| &process.settings);
        let first = node.facts.as_ref()?.gossip.as_ref();
        match is_authenticated {
            true => authenticated,
            false => first.filter(|_| first != authenticated),
        }
    }

    /// Returns whether the members may have a gossip secret that the doctor does not know: one has
    /// left its settings unknown, and none has told them or has sent a readable heartbeat.
    /// Heartbeats that cannot be decrypted are then no proof that their sender differs from the
    /// members. Returns false if the survey is that of a beamlink node in the cluster, because its
    /// own settings have the secret.
    pub(crate) fn is_secret_unknown(&self) -> bool {
        let shows_secret = |node: &Examined| {
            let has_told = node.facts.iter().any(|facts| facts.gossip.is_some());
            has_told || self.heartbeats.node(&node.node).is_some()
        };
        !self.is_from_inside
            && self.answering_members().any(Examined::is_gossip_unknown)
            && !self.answering_members().any(shows_secret)
    }

    /// Returns whether `node` refuses our cookie, and its other cookie also explains why we cannot
    /// decrypt its heartbeats. AuthenticatedGossip derives its key from the cookie if it has no
    /// secret.
    pub(crate) fn has_key_of_other_cookie(&self, node: &Examined) -> bool {
        let mut members = self.nodes.iter().filter_map(|node| self.gossip(node, true));
        node.refuses_cookie()
            && node
                .reach
                .address
                .is_some_and(|ip| self.heartbeats.has_unknown_key(ip))
            && (!self.has_peer() || members.any(|gossip| gossip.secret.is_none()))
    }

    /// Returns the nodes that refuse our cookie.
    pub(crate) fn refusing(&self) -> Vec<&NodeName> {
        let visited = self.nodes.iter().filter(|node| node.refuses_cookie());
        let dialled = self.refused.iter();
        let dialled = dialled.filter(|refused| refused.refusal.kind == RefusalKind::Cookie);
        let visited = visited.map(|node| &node.node);
        visited
            .chain(dialled.map(|refused| &refused.node))
            .collect()
    }

    /// Returns whether any node other than a guest accepts our cookie. A guest often has the same
    /// settings as we have, so it does not show that they are right.
    pub(crate) fn has_peer(&self) -> bool {
        let mut nodes = self.nodes.iter().filter(|node| !node.is_guest());
        nodes.any(|node| {
            node.is_connected() && (node.reach.address.is_some() || node.is_behind_via())
        })
    }
}

/// A failed connection attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Refused {
    /// The other node.
    pub node: NodeName,
    /// The reason.
    pub refusal: Refusal,
    /// How long ago it was tried.
    pub ago: Duration,
}
