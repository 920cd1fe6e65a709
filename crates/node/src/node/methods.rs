//! Methods that are the same for the owner of a node, its handles and its observers.

use futures_util::future::BoxFuture;

use super::{Node, NodeHandle, Observer};
use crate::NodeName;
use crate::cluster::Events;
use crate::runtime::{DialError, Runtime};

/// Writes the same methods for several types. Each of these types has a function `inner` that returns a [`NodeHandle`].
macro_rules! methods_of {
    ($($type:ident),+ => $methods:tt) => {
        $(impl $type $methods)+
    };
}
pub(super) use methods_of;

methods_of! { Node, NodeHandle, Observer => {
    /// Returns the full name of the node.
    pub fn name(&self) -> &NodeName {
        self.inner().runtime.name()
    }

    /// Returns the visible nodes that are connected now, as `Node.list()` does.
    pub fn nodes(&self) -> Vec<NodeName> {
        self.inner().shared.nodes()
    }
} }

methods_of! { NodeHandle, Observer => {
    /// Returns what happens from now on. The stream begins with one [`Event::Up`](crate::cluster::Event::Up) for each connected
    /// node. It takes nothing away from [`Node::events`].
    pub fn events(&self) -> Events {
        self.inner().shared.events_from_now()
    }
} }

methods_of! { Node, NodeHandle => {
    /// Returns the processes and connections of the node.
    pub fn runtime(&self) -> &Runtime {
        &self.inner().runtime
    }

    /// Connects to `peer`, whose port is looked up in the EPMD of its host, and returns once the connection stands, whoever
    /// made it: the peer may dial at the same time. Beside ExESDB, the first connection may have to
    /// wait for some seconds, or [be a hidden one](crate::cluster::AtGuestLimit). If the connection
    /// to a visible peer is lost, this node looks for the peer for an hour; for a peer that the
    /// [builder](super::NodeBuilder::peer) was given, as long as it runs.
    ///
    /// # Errors
    /// See [`DialError`].
    pub async fn connect(&self, peer: &NodeName) -> Result<(), DialError> {
        self.inner().connecting(peer).await
    }
} }

impl NodeHandle {
    /// In a box, so that the code is not compiled again in the caller's crate.
    fn connecting<'a>(&'a self, peer: &'a NodeName) -> BoxFuture<'a, Result<(), DialError>> {
        let mut ended = self.ended.clone();
        let connected = async {
            self.visibility.permit(peer, self.address).await?;
            self.runtime.connect(peer, self.address).await
        };
        Box::pin(async move {
            tokio::select! {
                biased;
                _ = ended.changed() => Err(DialError::Stopped { peer: peer.clone() }),
                connected = connected => connected,
            }
        })
    }
}
