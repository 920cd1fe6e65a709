//! libcluster's Gossip protocol, in which nodes discover each other through UDP heartbeats.
//!
//! Most programs need only the settings in [`Gossip`]. The other items are low-level.
//!
//! A heartbeat is the text `heartbeat::` and the term `#{node => Name}`, plain or encrypted with
//! AES-256-CBC under the SHA-256 of a shared secret (libcluster 1.0 to 3.6).
//! [`Codec`] encodes and decodes datagrams, [`Schedule`] says when to send, [`Heard`] counts what arrived from each address, and
//! [`GossipSocket`] sends and receives.

#[doc(hidden)]
pub mod authenticated;
mod body;
mod group;
mod heard;
mod joining;
mod notice;
mod pace;
mod packet;
mod reckon;
mod schedule;
mod settings;
mod socket;
#[cfg(test)]
mod tests;

pub use body::{Malformed, NameFault};
pub use heard::{Heard, Source, Tally};
#[doc(hidden)]
pub use joining::{Groups, Joining};
pub use notice::{GossipError, Notice, SendError};
pub use packet::{Codec, MAX_PACKET, Verdict, VerdictKind};
#[doc(hidden)]
pub use reckon::is_of_reckon_db;
pub use schedule::{MAX_PAUSE, Schedule, Turn};
#[doc(hidden)]
pub use settings::Destination;
pub use settings::{EXESDB_GROUP, Gossip};
pub use socket::{GossipSocket, Received};
