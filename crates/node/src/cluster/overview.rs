//! Everything that the driver of a cluster knows at one moment, and the requests that it takes.

use std::net::IpAddr;
use std::time::Duration;

use super::{Counters, NodeView, Outage};
use crate::NodeName;
use crate::discovery::StrategyView;
use crate::gossip::{Tally, Verdict};
use crate::runtime::PeerAddress;

/// A snapshot of all known nodes and gossip senders, returned by
/// [`Observer::overview`](crate::node::Observer::overview).
///
/// Points in time, such as [`Overview::now`], are measured from the start of the node.
#[derive(Debug, Clone)]
pub struct Overview {
    /// The time at which this overview was taken.
    pub now: Duration,
    /// All known nodes, sorted by name.
    pub nodes: Vec<NodeView>,
    /// The gossip traffic from each sender, for at most 1,024 addresses.
    pub sources: Vec<SourceView>,
    /// The number of datagrams from addresses that are not in `sources`.
    pub unlisted: u64,
    /// How often the limits on remembered nodes and on events were reached.
    pub counters: Counters,
}

/// The datagrams that the gossip port has received from one address.
#[derive(Debug, Clone)]
pub struct SourceView {
    /// The sender's address.
    pub address: IpAddr,
    /// The number of datagrams of each kind.
    pub tally: Tally,
    /// How the most recent datagram was classified.
    pub last: Verdict,
    /// The time since the most recent datagram arrived.
    pub ago: Duration,
}

/// A request to the driver.
#[derive(Debug)]
pub(crate) enum Request {
    Look(tokio::sync::oneshot::Sender<Overview>),
    /// Asks why a node is not dialled now.
    Outage(NodeName, tokio::sync::oneshot::Sender<Option<Outage>>),
    /// Asks where a node may be dialled now, or how long it must not be.
    MayDial(
        NodeName,
        tokio::sync::oneshot::Sender<Result<PeerAddress, Duration>>,
    ),
    /// Asks what each strategy has found.
    Strategies(tokio::sync::oneshot::Sender<Vec<StrategyView>>),
}
