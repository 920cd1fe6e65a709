//! The node of beamlink: connections, processes, OTP's services, discovery and membership.
//!
//! Programs depend on the crate `beamlink`, which re-exports these modules. Items that the
//! documentation hides serve beamlink's other crates, and may change in any release.

pub mod cluster;
pub mod discovery;
#[cfg(feature = "eventstore")]
pub mod eventstore;
#[cfg(feature = "http-client")]
#[doc(hidden)]
pub mod http_client;
pub mod node;
pub mod otp;
#[doc(hidden)]
pub mod resolve;
pub mod runtime;
mod stderr_log;
mod stream;
mod tally;
mod timer;

use beamlink_term as term;
use beamlink_wire::{
    Cookie, GossipSecret, NodeName, NodeNameError, dist, epmd, gossip, is_of_guest, is_of_visitor,
    lock, log, throttle, tls,
};

pub use node::{Error, Node};
