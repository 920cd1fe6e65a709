//! Methods that are the same for the owner of a node, its handles and its observers.

use futures_util::future::BoxFuture;

use super::{Node, NodeHandle, Observer};
use crate::NodeName;
use crate::cluster::{Events, MemberEvents};
use crate::runtime::{DialError, Need, NotJoined, Runtime};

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

    /// Returns the members of the cluster that are connected now, also if this node is hidden.
    ///
    /// Visitors, remote shells and other hidden nodes are not members. Neither are guests such as
    /// `zz_maint_beamlink`, which run no Elixir code. While this node is hidden itself, it cannot
    /// see that a peer is hidden, and knows such tools only by their usual names.
    ///
    /// The list is a snapshot, so wait until the node has [joined](Node::joined) first.
    pub fn members(&self) -> Vec<NodeName> {
        self.inner().shared.members()
    }

    /// Returns a stream of the [members](Node::members) that come and go, like
    /// `:net_kernel.monitor_nodes(true)`. It begins with those that are already connected.
    ///
    /// ```no_run
    /// use beamlink::cluster::MemberEvent;
    ///
    /// # async fn example(node: beamlink::Node) {
    /// let mut members = node.member_events();
    /// while let Some(event) = members.recv().await {
    ///     if let MemberEvent::Up(member) = event {
    ///         println!("{member} is up");
    ///     }
    /// }
    /// # }
    /// ```
    pub fn member_events(&self) -> MemberEvents {
        self.inner().shared.member_events()
    }

    /// Returns the visible nodes that are connected now, as `Node.list()` does. That list is empty
    /// on a hidden node; see [`Node::members`]. It is a snapshot, so wait until the node has
    /// [joined](Node::joined) first.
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

    /// Waits until this node is connected to its whole cluster.
    ///
    /// It waits for a [member](Node::members), until 15 s after joining began. Another guest counts
    /// only if no member is known. It then dials each node that this peer lists, and returns when
    /// these dials have succeeded or failed. A member is dialled only once it has run for 4 s, and
    /// a frozen one delays the result by about 12 s. All this happens once, even if the call is
    /// cancelled. Broadcasts and the methods `ready` wait for it by themselves.
    ///
    /// Afterwards, a hidden node also connects to the nodes that join later. It skips each listed
    /// node whose hash ring would give keys to it. A hidden node without peers or discovery dials
    /// nobody, and for a supervised program this returns at once.
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), beamlink::Error> {
    /// let node = beamlink::Node::from_env()?.start().await?;
    /// node.joined().await?;
    /// println!("the cluster has {:?}", node.members());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`NotJoined`] says why no member has come. The node keeps looking, and a call succeeds once
    /// a member has connected. The call does not wait before [`join`](super::Unjoined::join), or if
    /// the node has neither peers nor discovery.
    pub async fn joined(&self) -> Result<(), NotJoined> {
        let NodeHandle {
            runtime, shared, ..
        } = self.inner();
        runtime.joined(Need::Cluster).await?;
        shared.await_reports(runtime).await;
        Ok(())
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
        self.join();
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
