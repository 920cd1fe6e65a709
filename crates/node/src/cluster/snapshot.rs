//! What the membership knows of a node at one moment.

use std::net::SocketAddr;
use std::time::Duration;

use super::event::{Direction, Refusal};
use super::record::Record;
use crate::NodeName;

/// A snapshot of the state of one known node.
///
/// Times are measured from the start of the local node, on the clock of its
/// [`Membership`](super::Membership).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeView {
    /// The node.
    pub node: NodeName,
    /// The state of our connection to it.
    pub state: NodeState,
    /// Whether the node was explicitly configured as a peer.
    pub named: bool,
    /// When its heartbeat was last heard, and from where.
    pub heard: Option<(Duration, SocketAddr)>,
    /// The time and cause of the last failed connection attempt. A successful connection clears it.
    pub refusal: Option<(Duration, Refusal)>,
}

/// The state of our connection to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeState {
    /// The node is connected.
    Up {
        /// The time at which the connection was established.
        since: Duration,
        /// Whether it is a hidden node, listed in `nodes(hidden)` only.
        hidden: bool,
        /// The side that opened the connection.
        direction: Direction,
    },
    /// A dial is under way.
    Dialling {
        /// The time at which the dial started.
        since: Duration,
    },
    /// The node is being looked up in the EPMD of its host.
    Looking {
        /// The time at which the lookup started.
        since: Duration,
    },
    /// The next attempt is delayed, because the connection was lost or an attempt failed.
    BackingOff {
        /// The earliest time of the next attempt.
        until: Duration,
    },
    /// The node is known, but has not been dialled yet. It may connect on its own first.
    Candidate,
}

impl NodeView {
    pub(super) fn new(now: Duration, node: &NodeName, record: &Record) -> NodeView {
        let state = match (record.link(), &record.attempt) {
            (Some(link), _) => NodeState::Up {
                since: link.since,
                hidden: link.hidden,
                direction: link.direction,
            },
            (None, Some(attempt)) if attempt.is_look_up => NodeState::Looking {
                since: attempt.since,
            },
            (None, Some(attempt)) => NodeState::Dialling {
                since: attempt.since,
            },
            (None, None) if record.not_before > now => NodeState::BackingOff {
                until: record.not_before,
            },
            (None, None) => NodeState::Candidate,
        };
        NodeView {
            node: node.clone(),
            state,
            named: record.named,
            heard: record.heard,
            refusal: record.refusal.clone(),
        }
    }
}
