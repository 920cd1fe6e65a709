//! **beamlink** is an Erlang distribution node. A program with this library joins a cluster of
//! Elixir and Erlang nodes, calls them, and is called by them. It runs on tokio, and needs no
//! Erlang on its host.
//!
//! The default features bring the whole command, with over 250 crates, so turn them off. A service
//! or a client needs only the package `beamlink-node`.
//!
//! ```toml
//! [dependencies]
//! beamlink = { path = "../beamlink", default-features = false }
//! ```
//!
// `beamlink-node` includes the same overview. The file is a symbolic link, which `cargo package`
// replaces with a copy.
#![doc = include_str!("overview.rustdoc")]
//!
//! # What `beamlink-node` lacks
//!
//! | task | begin with | you will also need |
//! |---|---|---|
//! | test against a mix project | `testing::Mix` | the feature `testing` |
//! | find the process that makes a node slow | [`Probe`](probe::Probe) | [`Trace`](probe::Trace) |
//! | find out why a cluster does not form | [`Doctor`](doctor::Doctor) | [`Report`](doctor::Report), [`Finding`](doctor::Finding) |
//!
#![doc = concat!("[The guide]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/docs/LIBRARY.md")]
#![doc = concat!("[whole programs]: ", env!("CARGO_PKG_REPOSITORY"), "/tree/HEAD/examples")]

pub mod probe;

#[doc(inline)]
pub use beamlink_doctor as doctor;
#[cfg(feature = "eventstore")]
#[doc(inline)]
pub use beamlink_node::eventstore;
#[doc(inline)]
pub use beamlink_node::node::{connect, serve};
#[doc(inline)]
pub use beamlink_node::{Error, Node, cluster, discovery, node, otp, protocols, runtime};
#[doc(inline)]
pub use beamlink_term as term;
#[cfg(feature = "testing")]
#[doc(inline)]
pub use beamlink_testing as testing;
#[doc(inline)]
pub use beamlink_wire::{Cookie, GossipSecret, NodeName, NodeNameError, gossip, tls};
#[doc(hidden)]
pub use beamlink_wire::{dist, epmd, throttle};

/// Compiles the examples of the README and of the pages that have some.
#[cfg(doctest)]
#[cfg_attr(feature = "testing", doc = include_str!("../README.md"))]
#[doc = include_str!("../docs/ELIXIR.md")]
#[doc = include_str!("../docs/LIBRARY.md")]
#[cfg_attr(feature = "dns", doc = include_str!("../docs/DISCOVERY.md"))]
#[cfg_attr(feature = "tls", doc = include_str!("../docs/TLS.md"))]
#[cfg_attr(feature = "eventstore", doc = include_str!("../docs/EVENTSTORE.md"))]
#[cfg_attr(feature = "testing", doc = include_str!("../docs/TESTING.md"))]
#[cfg_attr(feature = "testing", doc = include_str!("../docs/guides/test-a-mix-project.md"))]
struct Examples;

/// The connection to one node that [`connect`] returns.
pub type Visitor = node::Visitor;
