//! A handle of a node, for the parts of a program that do not own the node.

use std::fmt;
use std::sync::Arc;

use tokio::sync::watch;

use crate::cluster::{Joining, Shared, Visibility};
use crate::runtime::{PeerAddress, Runtime};

/// A handle for using a [`Node`](super::Node) from a web handler, a task or a
/// [`GenServer`](crate::otp::gen_server::GenServer). All clones refer to the same node.
///
/// A handle does not keep the node alive. Once the node has stopped, or was dropped, calls and
/// messages to other nodes fail as if these nodes were not connected, and
/// [`connect`](NodeHandle::connect) fails with
/// [`DialError::Stopped`](crate::runtime::DialError::Stopped).
///
/// ```no_run
/// use beamlink::{Error, Node, node::NodeHandle};
///
/// async fn report(node: NodeHandle) -> Result<(), Error> {
///     let peer = "app@host".parse()?;
///     let sum: i64 = node.apply(&peer, "Elixir.Enum", "sum", (vec![1, 2, 3],)).await?;
///     println!("{sum}");
///     Ok(())
/// }
///
/// # fn example(node: Node) {
/// tokio::spawn(report(node.handle()));
/// # }
/// ```
#[derive(Clone)]
pub struct NodeHandle {
    pub(super) runtime: Runtime,
    pub(super) shared: Arc<Shared>,
    pub(super) visibility: Arc<Visibility>,
    /// Where the port of a peer is asked for, or the port itself.
    pub(super) address: PeerAddress,
    /// Whether the node's settings indicate that the cluster runs ExESDB.
    pub(super) expects_exesdb: bool,
    /// Whether the node may look for peers and accept BEAMs. After `NodeBuilder::prepare`, it is
    /// false until `Unjoined::join`, unless the node is supervised.
    pub(super) joined: watch::Sender<bool>,
    pub(super) joining: Arc<Joining>,
    /// Its sender is dropped when the node stops.
    pub(super) ended: watch::Receiver<()>,
}

impl NodeHandle {
    pub(super) fn inner(&self) -> &NodeHandle {
        self
    }

    /// Lets the node look for its cluster, and accept its nodes.
    pub(super) fn join(&self) {
        self.joined.send_replace(true);
        self.joining.begin();
    }
}

impl fmt::Debug for NodeHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("NodeHandle").field(self.name()).finish()
    }
}
