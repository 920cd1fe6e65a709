//! What a strategy may tell other nodes of this one.

use tokio::time::Instant;

use crate::NodeName;

/// Tells a [`Strategy`](super::Strategy) that announces this node, as Gossip does, which name it
/// may announce and when.
///
/// BEAMs dial the announced name, and a visible node that joins and leaves repeatedly can
/// [harm a cluster](crate::cluster). A different name is therefore announced until a peer has
/// confirmed that this node may become visible. Announcements also pause after a short-lived
/// connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Presence {
    /// The name to announce, or `None` if no BEAM may dial this node now. It belongs to this node,
    /// or to the temporary hidden node that asks peers whether this node may become visible.
    pub name: Option<NodeName>,
    /// The earliest time for an announcement. If it is `None`, announce nothing until the presence
    /// changes.
    pub silent_until: Option<Instant>,
}
