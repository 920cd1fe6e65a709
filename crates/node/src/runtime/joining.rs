//! Lets the clients of `global`, `pg` and PubSub wait until their node has joined its cluster.
//! `cluster/joining.rs` has the mechanism.

use std::sync::Arc;

use futures_util::future::BoxFuture;

use super::Runtime;
use crate::NodeName;

/// Why a node has not [joined](crate::Node::joined) its cluster.
///
/// ```no_run
/// use beamlink::node::NotJoined;
///
/// # async fn example(node: beamlink::Node) {
/// match node.joined().await {
///     Ok(()) => println!("connected to {:?}", node.members()),
///     Err(NotJoined::NotFound) => println!("running alone"),
///     Err(error) => eprintln!("{error}"),
/// }
/// # }
/// ```
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NotJoined {
    /// The node was only [prepared](crate::node::NodeBuilder::prepare).
    #[error("the node does not look for its cluster yet: call `join` first")]
    NotBegun,
    /// The node has no connection, and no way to find a peer.
    #[error(
        "no member is connected, and the node has neither peers nor discovery: give it one of \
         them, or call `connect` first"
    )]
    NoPeers,
    /// Discovery has found no member.
    #[error(
        "no member of the cluster was found: check that one runs, and run `beamlink doctor` with \
         this program's settings"
    )]
    NotFound,
    /// Discovery has found no member, but has received heartbeats that it cannot read.
    #[error(
        "no member of the cluster was found, but heartbeats arrive that this node cannot read: \
         check the gossip secret, or give this cluster its own gossip port"
    )]
    HeartbeatsRejected,
    /// The known members are down, or cannot be reached.
    #[error("no member is connected, and {member} is down or cannot be reached: {reason}")]
    #[non_exhaustive]
    Unreachable {
        /// One of these members.
        member: NodeName,
        /// The result of the last attempt to reach it.
        reason: String,
    },
    /// A member runs, but a setting prevents the connection, such as a wrong cookie.
    #[error("no member is connected, and the connection to {member} was refused: {reason}")]
    #[non_exhaustive]
    Refused {
        /// The member.
        member: NodeName,
        /// Why the connection was refused.
        reason: String,
    },
    /// A member runs, but is not connected yet. This node may be waiting until its arrival is safe.
    #[error("no member is connected yet, although {member} runs: {reason}")]
    #[non_exhaustive]
    Pending {
        /// The member.
        member: NodeName,
        /// What delays the connection.
        reason: String,
    },
    /// This peer is connected, but has not said within 5 s which nodes it lists.
    #[error("{0} does not say which nodes its cluster has: it is frozen or overloaded")]
    Unanswered(NodeName),
    /// The node has stopped.
    #[error("the node has stopped")]
    Stopped,
}

impl NotJoined {
    /// Returns whether a broadcast must fail although it has reached a subscriber: a member is
    /// known to run, or the node has stopped before it could send the message.
    pub(crate) fn fails_broadcast(&self) -> bool {
        use NotJoined::{HeartbeatsRejected, Pending, Refused, Stopped, Unanswered};

        matches!(
            self,
            HeartbeatsRejected | Refused { .. } | Pending { .. } | Unanswered(_) | Stopped
        )
    }
}

/// How far a caller needs its node to have joined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    Member,
    Cluster,
}

/// Connects a node to its cluster.
pub(crate) trait Joiner: Send + Sync {
    fn has_joined(&self) -> bool;

    fn wait(self: Arc<Self>, runtime: &Runtime, need: Need)
    -> BoxFuture<'_, Result<(), NotJoined>>;
}

impl Runtime {
    /// Sets the joiner. Only the first call counts.
    pub(crate) fn join_by(&self, joiner: Arc<dyn Joiner>) {
        let _ = self.0.joiner.set(joiner);
    }

    /// Returns whether [`Runtime::joined`] has nothing left to wait for. That always holds for
    /// visitors and supervised programs, which have no joiner.
    pub(crate) fn has_joined(&self) -> bool {
        self.0.joiner.get().is_none_or(|joiner| joiner.has_joined())
    }

    /// Waits until this node has joined as far as the caller needs, or has waited for too long.
    pub(crate) async fn joined(&self, need: Need) -> Result<(), NotJoined> {
        match self.0.joiner.get() {
            Some(joiner) if !joiner.has_joined() => joiner.clone().wait(self, need).await,
            _ => Ok(()),
        }
    }
}
