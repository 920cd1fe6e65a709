//! Encodes and decodes a node's heartbeats as Gossip or as AuthenticatedGossip does.

use std::time::SystemTime;

use beamlink_wire::is_hidden_node;

use crate::discovery::Mismatch;
use crate::gossip::authenticated::{self, Accepted, MAX_CLOCK_SKEW, secret_or_cookie, unix_millis};
use crate::gossip::{Codec, Gossip, Verdict};
use crate::{Cookie, GossipSecret, NodeName};

/// The result of decoding a received datagram.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Decoded {
    Verdict(Verdict),
    OtherStrategy(Mismatch),
    /// The heartbeat's timestamp is too far from our clock, by this many seconds.
    Stale(u64),
    /// The heartbeat repeats an earlier one, or announces a temporary hidden node, which may be our
    /// own.
    Ignored,
}

/// The secrets with which a node sends and accepts heartbeats.
#[derive(Debug, Clone)]
pub(crate) struct Secrets {
    pub(crate) current: Option<GossipSecret>,
    /// The previous secret, while the cluster changes its secret.
    pub(crate) old: Option<GossipSecret>,
}

/// The format of a node's heartbeats, with its secrets.
pub(crate) struct Format {
    own: NodeName,
    codec: Codec,
    pub(super) secrets: Secrets,
    pub(super) is_authenticated: bool,
    accepted: Accepted,
}

impl Format {
    pub(crate) fn new(own: &NodeName, settings: &Gossip, is_authenticated: bool) -> Format {
        Format {
            own: own.clone(),
            codec: codec(own, settings.secrets()),
            secrets: Secrets {
                current: settings.secret.clone(),
                old: settings.old_secret.clone(),
            },
            is_authenticated,
            accepted: Accepted::default(),
        }
    }

    /// Changes the secrets. Returns `false` instead if the format refuses them.
    pub(super) fn set_secrets(&mut self, secrets: &Secrets) -> bool {
        let given = || secrets.current.iter().chain(&secrets.old);
        if self.is_authenticated && given().any(|secret| secret.expose().is_empty()) {
            return false;
        }
        (self.codec, self.secrets) = (codec(&self.own, given()), secrets.clone());
        true
    }

    /// Returns the datagrams of one heartbeat. They make BEAMs dial `name`, or no node if it is
    /// `None`.
    pub(super) fn encode(
        &mut self,
        name: Option<&NodeName>,
        cookie: &Cookie,
        now: SystemTime,
    ) -> Vec<Vec<u8>> {
        // Nonces and IVs must be unpredictable. `rand::random` is good enough for them, because its
        // generator is cryptographically secure (ChaCha, seeded by the system).
        if self.is_authenticated {
            let time = unix_millis(now);
            let encode = |key| Some(authenticated::encode(&key, name?, time, rand::random()));
            return self.keys(cookie).filter_map(encode).collect();
        }
        let mut packets = Vec::new();
        if let Some(name) = name {
            self.codec.announce(name);
            packets = self.codec.encode_all(rand::random);
        }
        // While we do not announce our own name, send it in a separate heartbeat that only other
        // beamlink nodes read. One heartbeat cannot carry both names, because libcluster 3.6.1
        // drops a map with a second key.
        if name != Some(&self.own) {
            self.codec.hide(None);
            packets.extend(self.codec.encode_all(rand::random));
        }
        packets
    }

    pub(crate) fn decode(&mut self, packet: &[u8], cookie: &Cookie, now: SystemTime) -> Decoded {
        if authenticated::has_format(packet) {
            return self.authenticate(packet, cookie, unix_millis(now));
        }
        match self.codec.decode(packet) {
            Verdict::Heartbeat(node) | Verdict::PlainButSecret(node) if is_hidden_node(&node) => {
                Decoded::Ignored
            }
            verdict @ Verdict::Malformed(_) => Decoded::Verdict(verdict),
            _ if self.is_authenticated => Decoded::OtherStrategy(Mismatch::Classic),
            verdict => Decoded::Verdict(verdict),
        }
    }

    fn authenticate(&mut self, packet: &[u8], cookie: &Cookie, now: u64) -> Decoded {
        if !self.is_authenticated {
            return Decoded::OtherStrategy(Mismatch::Authenticated);
        }
        let (decode, length) = (|key| authenticated::decode(&key, packet), packet.len());
        Decoded::Verdict(match self.keys(cookie).find_map(decode) {
            None => Verdict::Undecryptable { length },
            Some((Err(malformed), _)) => Verdict::Malformed(malformed),
            Some((Ok(node), _)) if is_hidden_node(&node) => return Decoded::Ignored,
            Some((_, time)) if time.abs_diff(now) > MAX_CLOCK_SKEW => {
                return Decoded::Stale(time.abs_diff(now).div_ceil(1000));
            }
            // Drop replays before the name is compared with ours. Otherwise a replay of our own
            // heartbeat would look like another node with our name.
            Some((Ok(node), time)) if !self.accepted.insert(&node, time, now) => {
                return Decoded::Ignored;
            }
            Some((Ok(node), _)) if node == self.own => Verdict::OwnEcho,
            Some((Ok(node), _)) => Verdict::Heartbeat(node),
        })
    }

    fn keys(&self, cookie: &Cookie) -> impl Iterator<Item = GossipSecret> + use<> {
        let Secrets { current, old } = &self.secrets;
        std::iter::once(secret_or_cookie(current.as_ref(), cookie)).chain(old.clone())
    }
}

/// Creates the codec for these secrets. The first one is our own.
fn codec<'a>(own: &NodeName, mut secrets: impl Iterator<Item = &'a GossipSecret>) -> Codec {
    let codec = Codec::new(own, secrets.next());
    secrets.fold(codec, Codec::also).in_either_form()
}

#[cfg(test)]
mod tests;
