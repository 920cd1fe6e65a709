//! The heartbeats of libcluster's AuthenticatedGossip (docs/PROTOCOL.md, 6.4). All times are Unix
//! times in milliseconds.

use std::collections::HashMap;
use std::time::{SystemTime, UNIX_EPOCH};

use aes_gcm::Aes256Gcm;
use aes_gcm::aead::{Aead, Payload};

use super::body::{Malformed, RawAtom};
use crate::sealed::derive_cipher;
use crate::{Cookie, GossipSecret, NodeName};

/// The most milliseconds between the time of an accepted heartbeat and ours, as in libcluster.
pub const MAX_CLOCK_SKEW: u64 = 30_000;

const HEADER: &[u8] = b"LCAG\x01";
/// The possible lengths of a datagram: from that for the name `a@b` to that for a name of 255
/// four-byte characters.
const LENGTHS: std::ops::RangeInclusive<usize> = 44..=1061;
/// The most node names for which the time of the last heartbeat is remembered.
const MAX_NAMES: usize = 16_384;

/// Returns whether `packet` has the header and a length of this format.
pub fn has_format(packet: &[u8]) -> bool {
    packet.starts_with(HEADER) && LENGTHS.contains(&packet.len())
}

/// Returns `time` as a heartbeat has it. A time before 1970 becomes 0.
pub fn unix_millis(time: SystemTime) -> u64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    since.as_millis().try_into().unwrap_or(u64::MAX)
}

/// Returns `secret`, or else the cookie. libcluster takes that in UTF-8, unlike the handshake.
pub fn secret_or_cookie(secret: Option<&GossipSecret>, cookie: &Cookie) -> GossipSecret {
    let utf8 = || String::from_iter(cookie.expose().iter().copied().map(char::from)).into();
    secret.cloned().unwrap_or_else(utf8)
}

/// Returns a heartbeat of `node`. `nonce` must be new, and come from a secure random source.
pub fn encode(secret: &GossipSecret, node: &NodeName, time: u64, nonce: [u8; 12]) -> Vec<u8> {
    let msg = &[&time.to_be_bytes(), node.as_str().as_bytes()].concat();
    // Encryption fails only for messages of many gigabytes, so the default below is never used.
    let encrypted = cipher(secret).encrypt(&nonce.into(), Payload { msg, aad: HEADER });
    [HEADER, &nonce, &encrypted.unwrap_or_default()].concat()
}

/// Returns the name and the time in a heartbeat, or `None` if `secret` does not authenticate it.
pub fn decode(secret: &GossipSecret, packet: &[u8]) -> Option<(Result<NodeName, Malformed>, u64)> {
    let (nonce, msg) = packet.strip_prefix(HEADER)?.split_first_chunk::<12>()?;
    let plain = cipher(secret).decrypt(nonce.into(), Payload { msg, aad: HEADER });
    let (time, bytes) = plain.as_ref().ok()?.split_first_chunk()?;
    let latin1 = false;
    let node = RawAtom { bytes, latin1 }.node_name();
    Some((node, u64::from_be_bytes(*time)))
}

fn cipher(secret: &GossipSecret) -> Aes256Gcm {
    let salt = b"libcluster authenticated gossip v1";
    derive_cipher(salt, secret.expose(), b"aes-256-gcm")
}

/// The time of the last accepted heartbeat of each name, by which replays are recognized.
#[derive(Debug, Default)]
pub struct Accepted {
    times: HashMap<NodeName, u64>,
    swept_at: u64,
}

impl Accepted {
    /// Records a heartbeat whose `time` is within [`MAX_CLOCK_SKEW`] of `now`. Returns `false` if
    /// it is not newer than the last one of `node`, or if there is no room for another name.
    pub fn insert(&mut self, node: &NodeName, time: u64, now: u64) -> bool {
        // Remove expired names at most once a second, so that a flood does not cause a pass over
        // all names for each datagram.
        if now.abs_diff(self.swept_at) >= 1000 {
            self.swept_at = now;
            self.times
                .retain(|_, last| last.abs_diff(now) <= MAX_CLOCK_SKEW);
        }
        let has_room = self.times.len() < MAX_NAMES;
        let is_new = self.times.get(node).map_or(has_room, |last| time > *last);
        if is_new {
            self.times.insert(node.clone(), time);
        }
        is_new
    }
}

#[cfg(test)]
mod tests;
