//! What a node says about itself.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Serialize, Serializer};

use super::cookie_source::CookieSource;
use super::environment::Environment;
use super::gossip::Strategy;
use crate::{Cookie, NodeName};

/// What a node says about itself. Answers that are missing leave their field empty.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Facts {
    /// The nodes that it lists: `Node.list()`.
    pub nodes: Vec<NodeName>,
    /// Its connections, with the address of the other side.
    pub connections: Vec<(NodeName, IpAddr)>,
    /// Its OTP release.
    pub otp: Option<String>,
    /// Its version of Elixir.
    pub elixir: Option<String>,
    /// `net_ticktime`, in seconds.
    pub net_ticktime: Option<i64>,
    /// `prevent_overlapping_partitions`, if it was set.
    pub prevent_overlapping_partitions: Option<String>,
    /// `connect_all`, if it was set.
    pub connect_all: Option<String>,
    /// `-proto_dist`, if it was given.
    pub proto_dist: Option<String>,
    /// The applications that run.
    pub applications: Vec<String>,
    /// How much of its limits it uses.
    pub limits: Limits,
    /// The time since its start; in JSON a number of seconds.
    #[serde(serialize_with = "as_seconds")]
    pub uptime: Option<Duration>,
    /// The kind of its runtime: `BEAM` or `beamlink`.
    pub machine: Option<String>,
    /// Whether it was started as a hidden node (`-hidden`). Then nobody lists it.
    pub hidden: bool,
    /// Whether one of its processes runs libcluster's Gossip; `None` if it did not say.
    pub gossips: Option<bool>,
    /// The gossip settings that are in use, or those that are configured.
    pub gossip: Option<Strategy>,
    /// The environment variables from which ExESDB takes its gossip settings.
    pub environment: Environment,
    /// Its interfaces.
    pub interfaces: Vec<Interface>,
    /// The cookie file in the home of its user, if there is one. It was not read.
    pub cookie_file: Option<CookieSource>,
    /// Its own cookie. It may use another one for a peer.
    #[serde(skip)]
    pub cookie: Option<Cookie>,
}

fn as_seconds<S: Serializer>(time: &Option<Duration>, serializer: S) -> Result<S::Ok, S::Error> {
    time.map(|time| time.as_secs_f64()).serialize(serializer)
}

/// How much of its limits a node uses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Limits {
    /// Atoms.
    pub atoms: Option<i64>,
    /// The limit of atoms.
    pub atom_limit: Option<i64>,
    /// Processes.
    pub processes: Option<i64>,
    /// The limit of processes.
    pub process_limit: Option<i64>,
    /// Ports.
    pub ports: Option<i64>,
    /// The limit of ports.
    pub port_limit: Option<i64>,
    /// Processes that wait for a scheduler.
    pub run_queue: Option<i64>,
    /// Schedulers.
    pub schedulers: Option<i64>,
    /// Memory in bytes.
    pub memory: Option<i64>,
}

/// A network interface of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Interface {
    /// Its name.
    pub name: String,
    /// `up`, `broadcast`, `loopback`, `multicast`, ….
    pub flags: Vec<String>,
    /// Its addresses.
    pub addresses: Vec<IpAddr>,
    /// The network masks, in the same order.
    pub netmasks: Vec<IpAddr>,
    /// Its broadcast addresses.
    pub broadcasts: Vec<IpAddr>,
}

impl Facts {
    /// Returns whether it is a BEAM. Nodes of other kinds, such as beamlink, name another runtime or none.
    pub fn is_beam(&self) -> bool {
        self.machine.as_deref() == Some("BEAM")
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

    /// Returns whether that application runs there.
    pub fn runs(&self, application: &str) -> bool {
        self.applications.iter().any(|known| known == application)
    }
}
