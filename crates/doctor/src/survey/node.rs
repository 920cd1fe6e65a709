//! The result of examining one node.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::facts::Facts;
use super::reach::{Obstacle, Reach, Stage};
use super::stores::{Store, Stores};
use crate::dist::HandshakeError;
use crate::epmd::LookupError;
use crate::{Cookie, NodeName};

/// The result of examining one node.
#[derive(Debug, Clone)]
pub struct Examined {
    /// The node.
    pub node: NodeName,
    /// The result of each stage of connecting to the node.
    pub reach: Reach,
    /// What it said about itself, if it was reached.
    pub facts: Option<Facts>,
    /// What it said about the stores of ExESDB, if it has any.
    pub stores: Option<Stores>,
    /// What it said about the other nodes.
    pub others: Vec<Other>,
}

/// What one node says about another.
#[derive(Debug, Clone)]
pub struct Other {
    /// The other node.
    pub node: NodeName,
    /// The address to which the reporting node resolves the other node's host.
    pub address: Option<IpAddr>,
    /// The cookie that the reporting node uses for the other node.
    pub cookie: Option<Cookie>,
}

impl Examined {
    /// Returns the nodes that it lists, if it answered.
    pub(crate) fn listed(&self) -> Option<&[NodeName]> {
        self.facts.as_ref().map(|facts| facts.nodes.as_slice())
    }

    /// Returns whether it is a guest or a visitor, by its name or by its own answer.
    #[doc(hidden)]
    pub fn is_guest(&self) -> bool {
        let machine = self
            .facts
            .as_ref()
            .and_then(|facts| facts.machine.as_deref());
        !self.node.is_of_member() || machine == Some("beamlink")
    }

    /// Returns whether it is a BEAM that has answered, and is not a guest or a visitor.
    pub(crate) fn is_answering_beam(&self) -> bool {
        !self.is_guest() && self.facts.as_ref().is_some_and(Facts::is_beam)
    }

    /// Returns whether it has not answered, and is not a guest or a visitor.
    pub(crate) fn is_silent(&self) -> bool {
        self.facts.is_none() && !self.is_guest()
    }

    /// Returns whether it lists `node`.
    pub(crate) fn lists(&self, node: &NodeName) -> bool {
        self.listed().is_some_and(|listed| listed.contains(node))
    }

    /// Returns the stores that the node is known to run.
    pub(crate) fn replicas(&self) -> impl Iterator<Item = &Store> {
        self.stores.iter().flat_map(|stores| &stores.stores)
    }

    /// Returns the members of the node's stores, including the members that are down.
    pub(crate) fn store_members(&self) -> impl Iterator<Item = &NodeName> {
        self.replicas()
            .flat_map(|store| store.members.iter().flatten())
    }

    /// Returns whether it is known to have started a moment ago.
    pub(crate) fn is_starting(&self) -> bool {
        self.facts.as_ref().is_some_and(Facts::is_starting)
    }

    /// Returns the addresses of its host, if it answered.
    pub(crate) fn own_addresses(&self) -> Vec<IpAddr> {
        let interfaces = self.facts.iter().flat_map(|facts| &facts.interfaces);
        interfaces
            .flat_map(|interface| interface.addresses.clone())
            .collect()
    }

    /// Returns whether `ip` leads to it. That is an address of its host, or the one at which it was reached: behind NAT and
    /// published container ports, the host does not know that one.
    pub(crate) fn is_at(&self, ip: IpAddr) -> bool {
        self.reach.address == Some(ip) || self.own_addresses().contains(&ip)
    }

    /// Returns whether it was reached at one of these addresses of a host, or at loopback. It is not enough if its host has
    /// one of them: docker0 is 172.17.0.1 everywhere.
    pub(crate) fn is_reached_at(&self, host: &[IpAddr]) -> bool {
        let at = self.reach.address;
        at.is_some_and(|ip| ip.is_loopback() || host.contains(&ip))
    }

    /// Returns whether it was reached from the far end of a command, which alone knows its address.
    pub(crate) fn is_behind_via(&self) -> bool {
        self.reach.address.is_none() && self.reach.took(Stage::Handshake).is_some()
    }

    /// Returns whether both run on one host.
    pub(crate) fn shares_host_with(&self, other: &Examined) -> bool {
        if self.is_behind_via() {
            return self.own_addresses() == other.own_addresses();
        }
        self.is_reached_at(&other.own_addresses()) && other.is_reached_at(&self.own_addresses())
    }

    /// Returns whether the connection was made: both sides know the cookie.
    pub(crate) fn is_connected(&self) -> bool {
        let stopped = self.reach.stopped.as_ref();
        stopped.is_none_or(|(stage, _)| *stage > Stage::Handshake)
    }

    /// Returns the addresses at which peers are connected to it, with the number of peers, the most frequent one first.
    pub(crate) fn addresses_by_peers(&self, all: &[Examined]) -> Vec<(IpAddr, usize)> {
        let mut counts: BTreeMap<IpAddr, usize> = BTreeMap::new();
        let connections = all.iter().filter_map(|other| other.facts.as_ref());
        for (peer, address) in connections.flat_map(|facts| &facts.connections) {
            if *peer == self.node && !address.is_loopback() {
                *counts.entry(*address).or_default() += 1;
            }
        }
        let mut counts: Vec<(IpAddr, usize)> = counts.into_iter().collect();
        counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        counts
    }

    /// Returns whether the node accepts TCP connections, but does not answer the handshake or the
    /// ping.
    pub(crate) fn is_frozen(&self) -> bool {
        let silent = |obstacle| {
            matches!(
                obstacle,
                &Obstacle::Handshake(HandshakeError::Silent { .. })
            )
        };
        self.stopped()
            .is_some_and(|(stage, obstacle)| stage == Stage::Ping || silent(obstacle))
    }

    /// Returns whether it has another cookie than we have.
    pub(crate) fn refuses_cookie(&self) -> bool {
        use HandshakeError::{CookieDiffers, CookieRefused};
        let obstacle = self.stopped().map(|(_, obstacle)| obstacle);
        matches!(
            obstacle,
            Some(Obstacle::Handshake(CookieDiffers | CookieRefused))
        )
    }

    /// Returns whether the EPMD of its host answers, and does not know it.
    pub(crate) fn is_down(&self) -> bool {
        let obstacle = self.stopped().map(|(_, obstacle)| obstacle);
        matches!(
            obstacle,
            Some(Obstacle::Epmd(LookupError::UnknownName { .. }))
        )
    }

    /// Returns the name of the node that answered our dial, if the handshake failed because that
    /// name was not the expected one.
    pub(crate) fn real_name(&self) -> Option<NodeName> {
        match self.stopped()? {
            (_, Obstacle::Handshake(HandshakeError::WrongName { got, .. })) => got.parse().ok(),
            _ => None,
        }
    }

    /// Returns the stage that failed, and the reason.
    pub(crate) fn stopped(&self) -> Option<(Stage, &Obstacle)> {
        let (stage, obstacle) = self.reach.stopped.as_ref()?;
        Some((*stage, obstacle))
    }
}
