//! Strategies for finding the nodes of a cluster.
//!
//! A [`Strategy`] looks for nodes in one place, such as the records of a DNS name. Add one with
//! [`NodeBuilder::discover`](crate::node::NodeBuilder::discover). A node runs any number of
//! strategies concurrently, and each passes its results to a [`Reporter`] in one of two ways:
//!
//! - [`Reporter::listed`] reports the nodes that a trusted source lists. Each is looked up in EPMD,
//!   and dialled once it has been registered there for a few seconds.
//! - [`Reporter::heard`] reports a packet that claims to come from a node. Anybody can forge such a
//!   packet, so the node is dialled later, and cannot displace trusted nodes.
//!
//! Strategies only report nodes. The [membership rules](crate::cluster) decide when and how often
//! they are dialled, so the same guarantees hold for every strategy.
//!
//! # A strategy of your own
//! This one reads node names from a file, one on each line:
//!
//! ```no_run
//! use std::time::Duration;
//! use beamlink::discovery::{Reporter, Strategy};
//! use beamlink::{Cookie, Node, NodeName};
//!
//! #[derive(Clone)]
//! struct NodesFile(&'static str);
//!
//! impl Strategy for NodesFile {
//!     fn name(&self) -> String {
//!         format!("file {}", self.0)
//!     }
//!
//!     async fn run(self, reporter: Reporter) {
//!         loop {
//!             match std::fs::read_to_string(self.0) {
//!                 // The whole list each time: a node that is missing has left.
//!                 Ok(text) => {
//!                     let nodes = text.lines().filter_map(|line| line.parse::<NodeName>().ok());
//!                     reporter.listed(nodes).await;
//!                 }
//!                 // The last list stays valid.
//!                 Err(error) => reporter.failed(error).await,
//!             }
//!             tokio::time::sleep(Duration::from_secs(5)).await;
//!         }
//!     }
//! }
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let node = Node::builder("zz_maint_rust@localhost")
//!     .cookie(Cookie::new("clique"))
//!     .discover(NodesFile("/etc/app/nodes"))
//!     .start()
//!     .await?;
//! # node.stop().await;
//! # Ok(())
//! # }
//! ```

#[doc(hidden)]
mod access;
#[cfg(feature = "dns")]
mod dns;
mod gossip;
mod guesses;
mod hosts;
#[cfg(feature = "kubernetes")]
mod kubernetes;
mod lists;
mod once;
mod presence;
mod reckon;
mod reporter;
mod strategy;

#[doc(hidden)]
pub use crate::resolve::is_here;
#[doc(hidden)]
pub use access::{Access, is_tool};
#[cfg(feature = "dns")]
pub use dns::{Dns, Srv};
pub(crate) use gossip::{Decoded, EMPTY_SECRET, Format, Heartbeats, Origins, Secrets, Traffic};
pub use hosts::Hosts;
#[cfg(feature = "kubernetes")]
pub use kubernetes::{Kubernetes, KubernetesMode, UnknownKubernetesMode};
#[cfg(feature = "kubernetes")]
#[doc(hidden)]
pub mod kubernetes_api {
    pub use super::kubernetes::{ApiError, Endpoint, Hosts, Object, Resource, State, usable};
}
pub(crate) use lists::{Change, Lists};
#[doc(hidden)]
pub use once::first_lists;
pub use presence::Presence;
#[doc(hidden)]
pub use reckon::{RECKON_TOLERANCE, ReckonDatagram, millis};
pub use reckon::{Reckon, ReckonCodec, ReckonVerdict};
pub(crate) use reporter::{Mismatch, Rejection, Report, Surroundings};
pub use reporter::{Reporter, StrategyView};
pub use strategy::Strategy;
#[doc(hidden)]
pub use strategy::{Prepared, Wanted};

/// Returns the address from which this host sends to `peer`, or `None` if there is no route.
/// Nothing is sent. Use it in the name of a node whose peers are named by their addresses.
///
/// ```
/// let loopback = "127.0.0.1".parse()?;
/// assert_eq!(beamlink::discovery::own_address(loopback), Some(loopback));
/// # Ok::<(), std::net::AddrParseError>(())
/// ```
pub fn own_address(peer: std::net::IpAddr) -> Option<std::net::IpAddr> {
    crate::resolve::own_address(peer)
}
