//! What a strategy may tell other nodes of this one.

use tokio::time::Instant;

use crate::NodeName;

/// What a [`Strategy`](super::Strategy) that announces this node, as Gossip does, may tell others at the moment.
///
/// BEAMs dial the name that is announced, and a visible node that comes and goes can harm a cluster. So the node is announced
/// under another name until a peer has said that it may be seen, and not at all soon after a short connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Presence {
    /// The name that BEAMs may dial now: that of this node, or of a hidden node that asks them whether this one may be
    /// seen. `None`: nobody may dial us.
    pub name: Option<NodeName>,
    /// Nothing is to be announced before this time. `None`: not until the presence changes.
    pub silent_until: Option<Instant>,
}
