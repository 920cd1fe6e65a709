//! The wire protocols of beamlink: Erlang distribution, its TLS, EPMD, and libcluster's Gossip.
//!
//! Programs depend on the crate `beamlink`, which re-exports these modules. Items that the
//! documentation hides serve beamlink's other crates, and may change in any release.

pub mod dist;
pub mod epmd;
pub mod gossip;
mod name;
mod secret;
pub mod throttle;
pub mod tls;

#[doc(hidden)]
pub mod encoding;
#[doc(hidden)]
pub mod lock;
#[doc(hidden)]
pub mod log;
#[doc(hidden)]
pub mod proc_net;
#[doc(hidden)]
pub mod shell;

use beamlink_term as term;

pub use name::{NodeName, NodeNameError};
#[doc(hidden)]
pub use name::{is_of_guest, is_of_visitor};
pub use secret::{Cookie, GossipSecret};
