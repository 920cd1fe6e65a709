//! Receives the heartbeats of libcluster's Gossip, and says which nodes sent them or why they cannot be read.

mod listening;
mod reach;
mod recording;
mod secrets;
mod sockets;
mod table;

pub use listening::Listening;
pub use reach::{PortState, Reach, Registered, Resolves};
pub use secrets::{Candidate, Candidates, Key, Reading, Reason};
pub use sockets::{Datagram, GossipSockets, KNOWN_GROUPS, LeftOut, ListenError};
pub use table::{Destination, HeardNode, News, Table, Times, Unreadable};

pub(super) use recording::Recording;
