//! Encodes announcements, and says what each received datagram is.

use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, SystemTime};

use bytes::Bytes;

use super::datagram::{Datagram, Millis, Signed, millis};
use crate::{GossipSecret, NodeName};

/// How far a timestamp may be from the clock of the receiver.
pub const TOLERANCE: Millis = 60_000;

/// The most datagrams that are remembered: those of a minute from 1,024 nodes, of which each sends one every five seconds. Only
/// those with the right signature are.
pub(super) const REMEMBERED: usize = 16_384;

/// The name of a BEAM that does not take part in distribution.
const NOT_ALIVE: &str = "nonode@nohost";

/// The classification of a datagram received on ReckonDB's gossip port.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReckonVerdict {
    /// A valid announcement of the given node, signed with our secret.
    Announced(NodeName),
    /// The datagram was encoded by this codec.
    OwnEcho,
    /// The datagram was signed with a different secret. The name may be forged.
    OtherSecret(NodeName),
    /// The timestamp is more than a minute old, according to the local clock.
    Late {
        /// The node that signed it.
        node: NodeName,
        /// Its age.
        by: Duration,
    },
    /// The timestamp is more than a minute in the future, according to the local clock.
    Early {
        /// The node that signed it.
        node: NodeName,
        /// How far the timestamp is ahead of the local clock.
        by: Duration,
    },
    /// The same datagram was already received.
    Replayed(NodeName),
    /// The datagram has the format of reckon-db 5.0 and earlier, which contains the cluster's
    /// secret in clear text. Later releases ignore such datagrams.
    SecretInClear {
        /// The node that sent it. The name may be forged.
        node: NodeName,
        /// Whether the secret is ours.
        is_ours: bool,
    },
    /// The sender is a BEAM that was started without a name, so nobody can connect to it.
    NotAlive,
    /// The datagram is not from ReckonDB. It may be a heartbeat of libcluster, which uses the same
    /// port.
    NotReckonDb,
}

impl fmt::Display for ReckonVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReckonVerdict::Announced(node) => write!(f, "{node} announces itself"),
            ReckonVerdict::OwnEcho => f.write_str("our own datagram"),
            ReckonVerdict::OtherSecret(node) => {
                write!(f, "{node} uses a different ReckonDB secret")
            }
            ReckonVerdict::Late { node, by } => write!(
                f,
                "a datagram from {node} is {} s old: its clock or ours is wrong, or somebody is \
                 replaying old datagrams",
                by.as_secs()
            ),
            ReckonVerdict::Early { node, by } => write!(
                f,
                "a datagram from {node} is {} s ahead of our clock: its clock or ours is wrong",
                by.as_secs()
            ),
            ReckonVerdict::Replayed(node) => {
                write!(f, "the same datagram from {node} arrived several times")
            }
            ReckonVerdict::SecretInClear { node, is_ours } => {
                let whose = if *is_ours { "our" } else { "its" };
                write!(
                    f,
                    "{node} sends {whose} ReckonDB secret in clear text: update it to reckon-db 5.1 or later, then change the secret"
                )
            }
            ReckonVerdict::NotAlive => f.write_str(
                "the sender was started without a node name (nonode@nohost): give it --name or --sname",
            ),
            ReckonVerdict::NotReckonDb => f.write_str("not a ReckonDB datagram"),
        }
    }
}

/// Encodes and decodes ReckonDB's gossip datagrams. It remembers the datagrams of the last minute
/// to detect replays.
///
/// ```
/// use std::time::{Duration, SystemTime};
/// use beamlink::{GossipSecret, NodeName, discovery::{ReckonCodec, ReckonVerdict}};
/// let a: NodeName = "a@host".parse().unwrap();
/// let secret = GossipSecret::new("dev_cluster_secret_2025");
/// let now = SystemTime::now();
/// let packet = ReckonCodec::new(secret.clone()).encode(&a, now);
/// let mut codec = ReckonCodec::new(secret);
/// assert_eq!(codec.decode(&packet, now), ReckonVerdict::Announced(a.clone()));
/// assert_eq!(codec.decode(&packet, now), ReckonVerdict::Replayed(a.clone()));
/// let by = Duration::from_secs(61);
/// assert_eq!(codec.decode(&packet, now + by), ReckonVerdict::Late { node: a, by });
/// ```
#[derive(Debug)]
pub struct ReckonCodec {
    secret: GossipSecret,
    /// The datagrams that may still be repeated, the oldest first, and who sent them.
    seen: BTreeMap<Signed, Sender>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sender {
    Us,
    Peer,
}

impl ReckonCodec {
    /// Creates a codec that signs and verifies datagrams with `secret`.
    pub fn new(secret: GossipSecret) -> ReckonCodec {
        ReckonCodec {
            secret,
            seen: BTreeMap::new(),
        }
    }

    /// Returns a datagram that announces `node`, with the timestamp `now`.
    ///
    /// Do not announce a beamlink node: that can make the members delete their replicas. See
    /// [`Reckon`](super::Reckon).
    pub fn encode(&mut self, node: &NodeName, now: SystemTime) -> Bytes {
        let now = millis(now);
        let signed = Signed::new(node, now, &self.secret);
        let packet = signed.to_bytes();
        self.remember(signed, Sender::Us, now);
        packet
    }

    /// Decodes and classifies a datagram that arrived at the time `now`. It accepts the same
    /// datagrams as ReckonDB, except for replays.
    pub fn decode(&mut self, packet: &[u8], now: SystemTime) -> ReckonVerdict {
        let signed = match Datagram::read(packet) {
            Some(Datagram::Signed(signed)) => signed,
            Some(Datagram::InClear { node, secret }) => {
                let is_ours = secret == self.secret;
                return ReckonVerdict::SecretInClear { node, is_ours };
            }
            None => return ReckonVerdict::NotReckonDb,
        };
        if !signed.fits(&self.secret) {
            return ReckonVerdict::OtherSecret(signed.node);
        }
        let now = millis(now);
        let node = signed.node.clone();
        if now.abs_diff(signed.time) > TOLERANCE.unsigned_abs() {
            let by = Duration::from_millis(now.abs_diff(signed.time));
            return if signed.time < now {
                ReckonVerdict::Late { node, by }
            } else {
                ReckonVerdict::Early { node, by }
            };
        }
        match self.remember(signed, Sender::Peer, now) {
            Some(Sender::Us) => ReckonVerdict::OwnEcho,
            Some(Sender::Peer) => ReckonVerdict::Replayed(node),
            None if node.as_str() == NOT_ALIVE => ReckonVerdict::NotAlive,
            None => ReckonVerdict::Announced(node),
        }
    }

    #[cfg(test)]
    pub(super) fn remembered(&self) -> usize {
        self.seen.len()
    }

    /// Returns who sent this datagram before.
    fn remember(&mut self, signed: Signed, sender: Sender, now: Millis) -> Option<Sender> {
        while let Some(oldest) = self.seen.first_entry()
            && oldest.key().time < now.saturating_sub(TOLERANCE)
        {
            oldest.remove();
        }
        if let Some(before) = self.seen.get(&signed) {
            return Some(*before);
        }
        if self.seen.len() >= REMEMBERED {
            self.seen.pop_first();
        }
        self.seen.insert(signed, sender);
        None
    }
}
