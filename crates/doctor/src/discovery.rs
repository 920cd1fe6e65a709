//! Discovery: which nodes send heartbeats, which datagrams cannot be read, and why.
//!
//! [`GossipSockets`] receive datagrams, [`Candidates`] decrypt them, and a [`Table`] records them; [`Listening`] combines the
//! three. [`Reach`] says whether a node whose heartbeats arrive can be dialled.

pub use super::heartbeats::{
    Candidate, Candidates, Datagram, Destination, GossipSockets, HeardNode, KNOWN_GROUPS, Key,
    LeftOut, ListenError, Listening, News, PortState, Reach, Reading, Reason, Registered, Resolves,
    Table, Times, Unreadable,
};
pub use super::interfaces::{interface_towards, own_addresses};

use super::finding::Finding;
use super::findings::of_datagrams;

/// Returns the findings about datagrams that are not heartbeats, and about addresses that could not
/// be listened on. Heartbeats encrypted with another secret are not reported, because deciding
/// whose secret is wrong requires querying the nodes.
pub fn findings(table: &Table, errors: &[ListenError]) -> Vec<Finding> {
    of_datagrams(table, errors, &beamlink_wire::host::name())
}
