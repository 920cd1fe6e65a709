//! The survey of a cluster: what is asked of a node, and the types of the answers. Findings are derived from it, and ask
//! nothing themselves.
//!
//! - `visits.rs` asks every node over a hidden connection of its own, for `doctor` and `validate`;
//! - `connected.rs` asks over the connections that a running node has, for its page, `/api/cluster` and `top`.
//!
//! Both ask by the same functions: `questions.rs`, `gossip.rs`, `exesdb/` and `services.rs`.

mod belonging;
mod changes;
mod cluster;
mod connected;
mod cookie_source;
mod delivery;
mod difference;
mod disagreement;
#[cfg(feature = "dns")]
mod dns;
mod environment;
mod exesdb;
mod facts;
mod gaps;
mod gossip;
pub(super) mod host;
#[cfg(feature = "kubernetes")]
mod kubernetes;
mod libraries;
mod matrix;
mod mnesia;
mod names;
mod needless;
mod node;
mod peer;
mod probe;
mod questions;
mod reach;
mod reckon;
mod secrets;
mod services;
mod terms;
mod tls;
mod traffic;
mod visit;
mod visits;
mod wishes;

use exesdb::{first_events, gateway, logs, losses, stores, stream_gaps, swarm, workers};

pub use cluster::{Refused, Survey};
pub use connected::{ConnectedPeers, PeerAnswers};
pub use cookie_source::CookieSource;
#[cfg(feature = "dns")]
pub(crate) use dns::{DnsAnswers, DnsHost};
pub use environment::Environment;
pub use facts::{Facts, Interface, Limits};
pub(crate) use gossip::Authenticated;
pub use gossip::{Origin, Strategy, gossip_secrets_of};
pub use losses::{KnownStore, Loss};
pub use matrix::Matrix;
pub use mnesia::Mnesia;
pub use node::{Examined, Other};
pub use reach::{Obstacle, Reach, Stage};
pub use services::Services;
pub use stores::{Store, Stores};

pub(super) use belonging::{Belonging, Tie, judge, untied};
pub(super) use difference::Difference;
pub(super) use gaps::{Cause, Topic};
pub(super) use gateway::Gateway;
#[cfg(feature = "kubernetes")]
pub(super) use kubernetes::KubernetesAnswers;
pub(super) use probe::{Probe, ProbeOutcome};
pub(super) use reckon::{ReckonAnswers, ReckonNode, Says};
#[cfg(feature = "tls")]
pub(super) use tls::{TlsRole, TlsUse};
pub(super) use traffic::{NodeTraffic, Traffic};
pub(super) use visits::{MOST_NODES, Scope, Visits};
pub(super) use wishes::{Wants, Wish};
#[cfg(test)]
pub(super) use {libraries::Libraries, peer::Unknown, swarm::Swarm};
