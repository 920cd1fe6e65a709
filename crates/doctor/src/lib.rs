//! Finds out why a cluster does not form: what was seen, what it means, what to do.
//!
//! - [`Code`] is the table of all findings, ordered by how likely they are the cause of the trouble;
//! - a [`Finding`] is one of them at a certain node or host, with its evidence;
//! - a [`Survey`] has the answers of all nodes. [`findings`] derives from it what is wrong, and asks nothing itself;
//! - a [`Doctor`] makes a survey by visits, and [`ConnectedPeers`] over the connections of a running node.

mod code;
pub mod discovery;
mod error;
mod finding;
mod findings;
mod heartbeats;
pub mod host;
mod interfaces;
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

pub use code::{Code, Section};
pub use finding::{Finding, Subject, ranked};
pub use findings::findings;
#[doc(hidden)]
pub use findings::judgements;
pub use round::{Doctor, Report};
pub use settings::Checked;
pub use severity::Severity;
pub use sources::Sources;
pub use survey::{
    ConnectedPeers, Environment, Examined, Facts, Interface, Limits, Matrix, Mnesia, Obstacle,
    Origin, Other, PeerAnswers, Reach, Refused, Services, Stage, Store, Stores, Strategy, Survey,
};
pub use troubleshooting::troubleshooting;
