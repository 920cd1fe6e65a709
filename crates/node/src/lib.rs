//! An Erlang distribution node. A program with this library joins a cluster of Elixir and Erlang
//! nodes, calls them, and is called by them. It runs on tokio, and needs no Erlang on its host.
//!
//! This is the library `beamlink` without its doctor, its probe and its test kit, so it builds much
//! faster. It has the same paths, and they are as stable. Give it that name, and all examples here
//! and in the manual apply as they are:
//!
//! ```toml
//! [dependencies]
//! beamlink = { package = "beamlink-node", path = "../beamlink/crates/node" }
//! ```
//!
#![doc = include_str!("overview.rustdoc")]
//!
//! # Features
//!
//! The features are `tls`, `dns`, `kubernetes` and `eventstore`, and for conversions `chrono`,
//! `rust_decimal` and `eetf`. Items that the documentation hides serve beamlink's other crates, and
//! may change in any release.
//!
#![doc = concat!("[The guide]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/docs/LIBRARY.md")]
#![doc = concat!("[whole programs]: ", env!("CARGO_PKG_REPOSITORY"), "/tree/HEAD/examples")]
// Keep the overview's explicit link to `Visitor`. The crate `beamlink` shows the same text, and has
// only a type alias under that name.
#![allow(rustdoc::redundant_explicit_links)]

mod block_on;
pub mod cluster;
pub mod discovery;
#[cfg(feature = "eventstore")]
pub mod eventstore;
#[cfg(feature = "http-client")]
#[doc(hidden)]
pub mod http_client;
pub mod node;
pub mod otp;
mod request;
#[doc(hidden)]
pub mod resolve;
pub mod runtime;
#[doc(hidden)]
pub mod settings;
mod stderr_log;
mod stream;
mod tally;
mod task;
mod timer;

use beamlink_wire::{is_of_guest, is_of_visitor, lock, log};

#[doc(inline)]
pub use beamlink_term as term;
#[doc(inline)]
pub use beamlink_wire::{Cookie, GossipSecret, NodeName, NodeNameError, gossip, tls};
#[doc(hidden)]
pub use beamlink_wire::{dist, epmd, throttle};
#[doc(hidden)]
pub use block_on::{block_on, on_thread};
pub use node::{Error, Node, Visitor, connect, serve};

/// Distribution and EPMD, for programs that implement them without a [`Node`]. [`gossip`] has the
/// third protocol. Both modules are also at the root of the crate.
///
/// Their encoders, decoders and state machines perform no I/O. Decoders treat all input as
/// untrusted: they do not recurse, they allocate only in proportion to the input, and their errors
/// include the byte offset.
pub mod protocols {
    #[doc(inline)]
    pub use beamlink_wire::{dist, epmd};
}
