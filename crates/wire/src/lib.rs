//! The wire protocols of beamlink: Erlang distribution, its TLS, EPMD, and libcluster's Gossip.
//!
//! Programs depend on the crate `beamlink` or `beamlink-node`, which re-export the protocols. The
//! other modules serve beamlink's own crates. They, and the items that the documentation hides, may
//! change in any release.

pub mod dist;
pub mod epmd;
pub mod gossip;
mod name;
mod name_match;
mod secret;
pub mod throttle;
pub mod tls;

pub mod encoding;
pub mod host;
pub mod lock;
pub mod log;
pub mod proc_net;
#[doc(hidden)]
pub mod sealed;
pub mod shell;
#[doc(hidden)]
pub mod signal;
pub mod via;

use beamlink_term as term;

pub use name::{HIDDEN_NODE_NUMBERS, RING_SAFE_PREFIX, is_hidden_node, is_of_guest, is_of_visitor};
pub use name::{NodeName, NodeNameError};
pub use name_match::NameMatch;
pub use secret::{Cookie, GossipSecret};
