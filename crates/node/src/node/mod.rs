//! Types for starting a node, and for connecting to a single peer.
//!
//! [`Node::builder`] configures a [`Node`] that joins a cluster. A [`Visitor`] is a connection to
//! one node, for programs that only make calls.

mod apply;
mod builder;
#[cfg(feature = "tls")]
mod certificates;
mod connect;
mod error;
mod follow;
mod functions;
mod groups;
mod handle;
mod last_life;
mod long_calls;
mod methods;
mod observer;
mod parent;
mod parent_error;
mod retry;
mod serve;
mod servers;
mod start_error;
mod start_packet;
mod stop;
#[cfg(feature = "eventstore")]
mod stores;
mod substitute;
mod supervised;
mod unjoined;
mod visitor;
mod visitor_calls;

use tokio::sync::watch;
use tokio::task::JoinHandle;

#[doc(inline)]
pub use crate::runtime::connect_error::ConnectError;
#[doc(inline)]
pub use crate::runtime::joining::NotJoined;
pub use apply::Apply;
#[doc(inline)]
pub use beamlink_wire::via::{Via, ViaError};
pub(crate) use builder::HostFinder;
pub use builder::NodeBuilder;
pub use connect::{Connect, connect};
pub use error::Error;
pub use handle::NodeHandle;
pub use observer::Observer;
pub use parent_error::ParentError;
pub use serve::serve;
pub use servers::{MultiAnswer, ServerBuilder};
pub use start_error::StartError;
#[doc(hidden)]
pub use substitute::refuse_substitute;
pub use unjoined::Unjoined;
pub use visitor::{VisitBuilder, Visitor};
pub use visitor_calls::Recipient;

use crate::cluster::{Events, Visibility};
use crate::discovery::Secrets;
use crate::epmd::EpmdKeeper;
use crate::gossip::Tally;
use crate::otp::Functions;
use crate::{Cookie, GossipSecret, NodeName};

/// A running node, which finds the peers of a BEAM cluster, connects to them and answers them.
///
/// ```no_run
/// use beamlink::{Cookie, Node, gossip::Gossip};
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let node = Node::builder("zz_maint_rust@host")
///     .cookie(Cookie::new("reg_greenhouse_clique"))
///     .gossip(Gossip::default())
///     .start()
///     .await?;
/// let mut events = node.events();
/// while let Some(event) = events.recv().await {
///     println!("{event}; now {:?}", node.nodes());
/// }
/// node.stop().await;
/// # Ok(())
/// # }
/// ```
///
/// Dropping a node without calling [`Node::stop`] aborts running calls and leaves the cluster
/// immediately.
#[derive(Debug)]
pub struct Node {
    handle: NodeHandle,
    functions: Functions,
    pub(crate) epmd: EpmdKeeper,
    dist_port: u16,
    parent: Option<parent::Parent>,
    /// Dropping it ends all tasks of the node.
    _alive: watch::Sender<()>,
    driver: JoinHandle<()>,
    /// The task that keeps the state file up to date, if the node has one.
    last_life: Option<JoinHandle<()>>,
}

impl Node {
    /// Returns a builder for a node named `name`, which has the form `name@host`.
    pub fn builder(name: &str) -> NodeBuilder {
        NodeBuilder::new(name)
    }

    /// Returns the port on which the node listens for peers.
    pub fn dist_port(&self) -> u16 {
        self.dist_port
    }

    fn inner(&self) -> &NodeHandle {
        &self.handle
    }

    pub(crate) fn visibility(&self) -> &Visibility {
        &self.handle.visibility
    }

    /// Returns a handle for using the node from other parts of the program. The handle does not
    /// keep the node alive.
    pub fn handle(&self) -> NodeHandle {
        self.handle.clone()
    }

    /// Returns a stream of all events, also of refusals, visitors and other hidden nodes. To act on
    /// the nodes of the cluster, use [`Node::member_events`].
    ///
    /// The first stream has all events since the node started.
    /// A later one begins with one [`Event::Up`](crate::cluster::Event::Up) for each node that is
    /// already connected. So does the first one if more than 1,024 events have happened; it then
    /// reports [`Event::Missed`](crate::cluster::Event::Missed).
    pub fn events(&self) -> Events {
        self.handle.shared.events()
    }

    /// Returns how many datagrams of each kind the gossip port has received since the node started.
    pub fn datagrams(&self) -> Tally {
        self.handle.shared.traffic().datagrams()
    }

    /// Returns a view of the node's state for other parts of the program, such as a health check.
    pub fn observer(&self) -> Observer {
        Observer::new(&self.handle, self.epmd.state())
    }

    /// Returns the exported functions, which peers can call.
    pub fn functions(&self) -> &Functions {
        &self.functions
    }

    /// Uses `cookie` for new handshakes, and dials the peers again that have refused the old one.
    /// Existing connections stay.
    pub fn set_cookie(&self, cookie: Cookie) {
        self.handle.runtime.set_cookie(cookie);
    }

    /// Uses `cookie` for new handshakes with `peer`, whichever side dials (`erlang:set_cookie/2`).
    pub fn set_peer_cookie(&self, peer: &NodeName, cookie: Cookie) {
        self.handle.runtime.set_peer_cookie(peer, cookie);
    }

    /// Uses `secret` to encrypt and decrypt heartbeats from now on. If `old` is given, heartbeats
    /// are sent and accepted with that secret too. With AuthenticatedGossip, an empty secret
    /// changes nothing, and is logged.
    pub fn set_gossip_secret(&self, secret: Option<GossipSecret>, old: Option<GossipSecret>) {
        let secrets = Secrets {
            current: secret,
            old,
        };
        self.handle.shared.traffic().set_secrets(secrets);
    }
}
