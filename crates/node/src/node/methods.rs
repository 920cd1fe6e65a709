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
    /// Returns a stream of the cluster events from now on.
    ///
    /// The stream begins with one [`Event::Up`](crate::cluster::Event::Up) for each connected node.
    /// It is independent of the streams that [`Node::events`] returns.
    pub fn events(&self) -> Events {
        self.inner().shared.events_from_now()
    }
} }

methods_of! { Node, NodeHandle => {
    /// Returns the [`Runtime`] that manages the node's processes and connections.
    pub fn runtime(&self) -> &Runtime {
        &self.inner().runtime
    }

    /// Connects to `peer`. By default, its port is looked up in the EPMD of its host.
    ///
    /// Returns once a connection is established, even if the peer opened it by dialling at the same
    /// time. In a cluster that runs ExESDB, the first connection may be delayed by several seconds,
    /// or [be hidden](crate::cluster::AtGuestLimit).
    ///
    /// If the connection to a visible peer is lost, this node tries to reconnect for an hour. If
    /// the peer was added with [`NodeBuilder::peer`](super::NodeBuilder::peer), it tries for as
    /// long as it runs.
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
