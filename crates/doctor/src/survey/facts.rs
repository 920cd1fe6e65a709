//! What a node says about itself.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Serialize, Serializer};

use super::cookie_source::CookieSource;
use super::environment::Environment;
use super::gossip::Strategy;
use crate::cluster::exesdb::store::STARTING;
use crate::{Cookie, NodeName};

/// What a node says about itself. A field is empty if the node has no such value, or did not answer
/// the question in time. In the second case the doctor reports `node-unexamined`.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Facts {
    /// The node's visible peers, from `Node.list()`.
    pub nodes: Vec<NodeName>,
    /// Its connections, with the address of the other side.
    pub connections: Vec<(NodeName, IpAddr)>,
    /// Its OTP release.
    pub otp: Option<String>,
    /// Its version of Elixir.
    pub elixir: Option<String>,
    /// `net_ticktime`, in seconds.
    pub net_ticktime: Option<i64>,
    /// The kernel parameter `prevent_overlapping_partitions`, if it is set.
    pub prevent_overlapping_partitions: Option<String>,
    /// The kernel parameter `connect_all`, if it is set.
    pub connect_all: Option<String>,
    /// `-proto_dist`, if it was given.
    pub proto_dist: Option<String>,
    /// The names of the running OTP applications.
    pub applications: Vec<String>,
    /// The node's resource usage and limits.
    pub limits: Limits,
    /// The time since its start; in JSON a number of seconds.
    #[serde(serialize_with = "as_seconds")]
    pub uptime: Option<Duration>,
    /// The kind of its runtime: `BEAM` or `beamlink`.
    pub machine: Option<String>,
    /// Whether the node was started with `-hidden`, which keeps it out of every `Node.list()`.
    pub hidden: bool,
    /// Whether one of its processes runs Gossip or AuthenticatedGossip; `None` if it did not say.
    pub gossips: Option<bool>,
    /// The gossip settings that are in use, or those that are configured.
    pub gossip: Option<Strategy>,
    /// The environment variables from which ExESDB takes its gossip settings.
    pub environment: Environment,
    /// Its interfaces.
    pub interfaces: Vec<Interface>,
    /// The cookie file in the home directory of the node's user, if any. Its content is not read.
    pub cookie_file: Option<CookieSource>,
    /// Its own cookie. It may use another one for a peer.
    #[serde(skip)]
    pub cookie: Option<Cookie>,
}

fn as_seconds<S: Serializer>(time: &Option<Duration>, serializer: S) -> Result<S::Ok, S::Error> {
    time.map(|time| time.as_secs_f64()).serialize(serializer)
}

/// A node's resource usage and limits. A field is `None` if the node did not report it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Limits {
    /// The number of atoms.
    pub atoms: Option<i64>,
    /// The maximum number of atoms.
    pub atom_limit: Option<i64>,
    /// The number of processes.
    pub processes: Option<i64>,
    /// The maximum number of processes.
    pub process_limit: Option<i64>,
    /// The number of open Erlang ports, such as sockets.
    pub ports: Option<i64>,
    /// The maximum number of Erlang ports.
    pub port_limit: Option<i64>,
    /// The number of processes that are waiting for a scheduler.
    pub run_queue: Option<i64>,
    /// The number of scheduler threads.
    pub schedulers: Option<i64>,
    /// Memory in bytes.
    pub memory: Option<i64>,
}

/// A network interface of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Interface {
    /// Its name.
    pub name: String,
    /// The interface's flags, such as `up`, `broadcast`, `loopback` and `multicast`.
    pub flags: Vec<String>,
    /// Its addresses.
    pub addresses: Vec<IpAddr>,
    /// The network masks, in the same order.
    pub netmasks: Vec<IpAddr>,
    /// Its broadcast addresses.
    pub broadcasts: Vec<IpAddr>,
}

impl Facts {
    /// Returns whether the node has a visible or hidden connection to `peer`.
    pub(crate) fn is_connected_to(&self, peer: &NodeName) -> bool {
        self.nodes.contains(peer) || self.connections.iter().any(|(other, _)| other == peer)
    }

    /// Returns whether it is a BEAM. Nodes of other kinds, such as beamlink, name another runtime or none.
    pub fn is_beam(&self) -> bool {
        self.machine.as_deref() == Some("BEAM")
    }

    /// Returns whether the node has started so recently that its stores and its Swarm cannot be
    /// judged yet.
    pub(crate) fn is_starting(&self) -> bool {
        self.uptime.is_some_and(|uptime| uptime < STARTING)
    }

    /// Returns whether the node gossips or may gossip, but its settings are unknown. A Gossip that
    /// is stuck in a dial does not tell them, and its topology need not be stored anywhere else.
    pub(crate) fn is_gossip_unknown(&self) -> bool {
        self.gossip.is_none() && self.gossips != Some(false)
    }

    /// Returns whether it runs an application that holds a store.
    pub(crate) fn runs_a_store(&self) -> bool {
        ["ex_esdb", "reg_gh", "khepri"]
            .iter()
            .any(|name| self.runs(name))
    }

    /// Returns whether it runs ExESDB or its gateway.
    pub(crate) fn runs_exesdb(&self) -> bool {
        crate::cluster::exesdb::is_among(&self.applications)
    }

    /// Returns whether the node runs the OTP application with this name.
    pub fn runs(&self, application: &str) -> bool {
        self.applications.iter().any(|known| known == application)
    }
}
