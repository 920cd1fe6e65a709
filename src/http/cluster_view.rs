//! The JSON of `/api/cluster`, which the page, `beamlink top` and programs read.

use std::collections::BTreeMap;

use beamlink::NodeName;
use serde::{Deserialize, Serialize};

use super::backup::Backup;
use super::history::Entry;
use super::verdict::Verdict;

/// The cluster at one moment. Times are in seconds before that moment.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ClusterView {
    /// The node that answers.
    pub(crate) node: String,
    /// Its version of beamlink.
    pub(crate) version: String,
    /// Milliseconds since 1970.
    pub(crate) at: u64,
    pub(crate) uptime: f64,
    pub(crate) verdict: Verdict,
    /// Whether the cookie came from `--cookie`, so that the commands of the remedies lack it.
    pub(crate) commands_need_cookie: bool,
    pub(crate) ready: bool,
    /// The number of peers that it needs to be ready.
    pub(crate) wanted: usize,
    /// Why it is not ready.
    pub(crate) reasons: Vec<String>,
    /// As in `/readyz`.
    pub(crate) warnings: Vec<String>,
    pub(crate) nodes: Vec<Node>,
    pub(crate) edges: Vec<Edge>,
    pub(crate) stores: Vec<Store>,
    /// The backup of each store. Empty without `--backup`.
    pub(crate) backups: Vec<Backup>,
    pub(crate) gossip: Gossip,
    pub(crate) calls: Calls,
    /// What is wrong, the likeliest cause first: [`beamlink::doctor::Finding`], with the `title` of
    /// its code, and its remedy in parts as `steps`.
    pub(crate) findings: Vec<serde_json::Value>,
    /// What happened in the last hour, the oldest first.
    pub(crate) history: Vec<Entry>,
}

/// One node. The node that answers is among them.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Node {
    pub(crate) name: String,
    pub(crate) state: State,
    /// Whether it is the node that answers.
    pub(crate) own: bool,
    pub(crate) hidden: bool,
    /// Whether it was given by `--peer`.
    pub(crate) named: bool,
    /// How long it has been connected.
    pub(crate) connected: Option<f64>,
    /// The side that dialled: `inbound` or `outbound`.
    pub(crate) direction: Option<String>,
    pub(crate) address: Option<String>,
    /// Its OTP release, or the name of another runtime, such as `beamlink`.
    pub(crate) otp: Option<String>,
    pub(crate) uptime: Option<f64>,
    /// When its last heartbeat arrived, and from which address.
    pub(crate) heartbeat: Option<f64>,
    pub(crate) heartbeat_from: Option<String>,
    /// When its last frame arrived.
    pub(crate) silent: Option<f64>,
    /// Bytes that came from it and went to it, and those that wait to be written.
    pub(crate) received: u64,
    pub(crate) sent: u64,
    pub(crate) outbox: u64,
    /// The nodes that it lists; `None` if it does not answer.
    pub(crate) lists: Option<Vec<String>>,
    /// Why it is not connected.
    pub(crate) refused: Option<String>,
    /// Whether it is connected, but has not answered our last question within a second.
    pub(crate) unresponsive: bool,
    /// Whether a finding says that a partition separates it from the others.
    pub(crate) cut_off: bool,
    /// Since when it has had no connection, in milliseconds since 1970.
    pub(crate) absent_since: Option<u64>,
    /// Its memory in bytes, and the number of processes that wait for a scheduler.
    pub(crate) memory: Option<i64>,
    pub(crate) run_queue: Option<i64>,
    /// The limit of which it uses the greatest share.
    pub(crate) nearest_limit: Option<Limit>,
}

/// How much of a limit a node uses.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Limit {
    /// `processes`, `ports` or `atoms`.
    pub(super) resource: String,
    pub(super) count: i64,
    pub(super) limit: i64,
}

/// The state of our connection to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum State {
    Up,
    Connecting,
    Down,
    /// There is none, and we have not tried: only other nodes list it.
    #[serde(rename = "told_of")]
    OnlyListed,
}

/// Two visible nodes that should be connected.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Edge {
    pub(crate) from: String,
    pub(crate) to: String,
    /// Whether the connection works. It does not if a side does not list the other, if two
    /// answering nodes do not hear each other, or if a partition cuts off one that does not answer.
    pub(crate) up: bool,
    /// Whether `from` lists `to`; `None` if it does not answer.
    pub(crate) from_lists: Option<bool>,
    /// Whether `to` lists `from`; `None` if it does not answer.
    pub(crate) to_lists: Option<bool>,
}

/// A store of ExESDB.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Store {
    pub(crate) name: String,
    pub(crate) members: Vec<String>,
    /// The members that a fault names as down, or as not running the store.
    pub(crate) absent: Vec<String>,
    /// The leader of each side that has one. A store that is split has several.
    pub(crate) leaders: Vec<String>,
    /// The highest number of streams that a member reports; `None` if none does.
    pub(crate) streams: Option<u64>,
}

/// The heartbeats of this node, and the datagrams that arrived at its gossip port, by kind.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Gossip {
    pub(crate) received: BTreeMap<String, u64>,
    pub(crate) sent: u64,
    pub(crate) not_sent: u64,
}

/// The functions of peers that this node called, and its own functions that peers called.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Calls {
    pub(crate) made: u64,
    pub(crate) made_failed: u64,
    pub(crate) served: u64,
    pub(crate) served_failed: u64,
}

impl Node {
    pub(super) fn new(name: &str, state: State) -> Node {
        Node {
            name: name.to_owned(),
            state,
            own: false,
            hidden: false,
            named: false,
            connected: None,
            direction: None,
            address: None,
            otp: None,
            uptime: None,
            heartbeat: None,
            heartbeat_from: None,
            silent: None,
            received: 0,
            sent: 0,
            outbox: 0,
            lists: None,
            refused: None,
            unresponsive: false,
            cut_off: false,
            absent_since: None,
            memory: None,
            run_queue: None,
            nearest_limit: None,
        }
    }
}

impl Edge {
    pub(super) fn new(
        from: &NodeName,
        to: &NodeName,
        there: Option<bool>,
        back: Option<bool>,
    ) -> Edge {
        Edge {
            from: from.to_string(),
            to: to.to_string(),
            up: there != Some(false) && back != Some(false),
            from_lists: there,
            to_lists: back,
        }
    }
}
