//! The other nodes that a node is connected to, or knows of.

use beamlink_wire::is_of_visitor;
use serde::{Deserialize, Serialize};

use super::sample::Sample;
use crate::term::Atom;

/// The other nodes that a node knows of, each list sorted. Shells and one-shot commands are left
/// out if they have the usual names of beamlink, OTP, Elixir's releases, relx or RabbitMQ.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Nodes {
    /// The connected nodes, also hidden ones.
    pub connected: Vec<String>,
    /// The nodes with which a connection is being set up.
    pub connecting: Vec<String>,
    /// The nodes that are known but not connected. A node remembers a lost peer for a minute or
    /// more, and for as long as it has a pid of it. It also knows a node whose pid it was only
    /// sent.
    pub lost: Vec<String>,
    /// The members of Mnesia's cluster with which this node does not replicate.
    pub mnesia_stopped: Vec<String>,
}

impl Nodes {
    pub(super) fn of(sample: &Sample) -> Nodes {
        let is_lost = |node: &&Atom| !sample.connecting.contains(node);
        Nodes {
            connected: names(sample.peers.iter().map(|peer| &peer.node)),
            connecting: names(sample.connecting.iter()),
            lost: names(sample.unconnected.iter().filter(is_lost)),
            mnesia_stopped: names(sample.mnesia_stopped.iter().flatten()),
        }
    }
}

fn names<'a>(nodes: impl Iterator<Item = &'a Atom>) -> Vec<String> {
    let peers = nodes.map(Atom::as_str).filter(|it| !is_visitor(it));
    let mut names: Vec<String> = peers.map(str::to_owned).collect();
    names.sort_unstable();
    names.dedup();
    names
}

fn is_visitor(node: &str) -> bool {
    const OTHERS: [&str; 3] = ["maint_", "rabbitmqcli-", "nonode@"];
    // Recognize the random names that OTP assigns to `erl -remsh` and `erl_call`. They are 64
    // random bits in base 36, so expect 11 to 13 digits and capital letters.
    let name = node.split('@').next().unwrap_or_default();
    let is_digit = |it: u8| it.is_ascii_digit() || it.is_ascii_uppercase();
    let is_assigned = (11..=13).contains(&name.len()) && name.bytes().all(is_digit);
    is_of_visitor(name) || is_assigned || OTHERS.iter().any(|it| node.starts_with(it))
}
