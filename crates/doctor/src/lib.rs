//! Diagnoses why a cluster does not form, and suggests fixes. `beamlink doctor` uses this module.
//!
//! - [`Code`] lists the kinds of problems, the likeliest root cause first.
//! - A [`Finding`] is one such problem on a particular node or host, with its evidence.
//! - A [`Survey`] holds the data collected from all nodes. [`findings`] analyses it without
//!   contacting any node.
//! - A [`Doctor`] collects that data over temporary hidden connections. [`ConnectedPeers`] uses the
//!   existing connections of a running node instead.

mod brief;
mod code;
mod conclusion;
pub mod discovery;
mod error;
mod finding;
mod findings;
mod heartbeats;
pub mod host;
mod interfaces;
mod remedy;
mod round;
mod settings;
mod severity;
mod sources;
mod survey;
mod troubleshooting;
pub mod validation;

use beamlink_node::{cluster, node, otp, runtime};
use beamlink_term as term;
use beamlink_wire::{
    Cookie, GossipSecret, NodeName, dist, epmd, gossip, is_of_guest, lock, proc_net, tls,
};

#[doc(hidden)]
pub use brief::brief;
pub use code::{Code, Section};
#[doc(hidden)]
pub use conclusion::{Conclusion, worst_fault};
pub use finding::{Finding, Subject, ranked};
pub use findings::findings;
#[doc(hidden)]
pub use findings::{erased_stores, judgements};
#[doc(hidden)]
pub use remedy::{Outline, without_precaution};
pub use round::{Doctor, Report};
pub use settings::Checked;
pub use severity::Severity;
pub use sources::Sources;
pub use survey::{
    ConnectedPeers, Environment, Examined, Facts, Interface, Limits, Matrix, Mnesia, Obstacle,
    Origin, Other, PeerAnswers, Reach, Refused, Services, Stage, Store, Stores, Strategy, Survey,
};
#[doc(hidden)]
pub use survey::{KnownStore, Loss, gossip_secrets_of};
pub use troubleshooting::troubleshooting;
