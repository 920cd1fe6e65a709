//! Finds the secret with which a datagram was encrypted, or the reason why it cannot be read.

use std::fmt;

use crate::gossip::authenticated::{self, secret_or_cookie};
use crate::gossip::{Codec, MAX_PACKET, Malformed, Verdict};
use crate::{Cookie, GossipSecret, NodeName};
use beamlink_node::discovery::{Reckon, ReckonDatagram};

/// A gossip secret to try on received heartbeats, with a label for its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The source of the secret, for display, such as `env EX_ESDB_CLUSTER_SECRET`.
    pub label: String,
    /// The secret.
    pub secret: GossipSecret,
}

/// How a heartbeat was encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Key {
    /// Its sender has no secret. Gossip then does not encrypt, and AuthenticatedGossip uses the
    /// cookie.
    Plain,
    /// The heartbeat was encrypted with the secret at this index in [`Candidates::all`].
    Secret(usize),
}

/// The result of decoding a datagram with all candidate secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reading {
    /// A heartbeat from the named node, and how it was encrypted.
    Heartbeat(NodeName, Key),
    /// The datagram could not be decoded.
    Unreadable(Reason),
}

/// The most likely reason why a datagram cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Reason {
    /// The datagram looks encrypted, but no candidate secret decrypts it.
    #[error("encrypted with another secret")]
    OtherSecret,
    /// The datagram looks encrypted, but no secret was given.
    #[error("encrypted, and no secret was given to decrypt it")]
    NoSecret,
    /// The datagram begins like a heartbeat when read with this key, but is truncated.
    #[error("truncated: it starts like a heartbeat, but is too short")]
    Truncated(Key),
    /// It is not a heartbeat, or not one that libcluster accepts.
    #[error("{0}")]
    Malformed(Malformed),
}

impl Reason {
    /// Returns a machine-readable name, such as `other_secret`.
    pub fn as_str(self) -> &'static str {
        match self {
            Reason::OtherSecret => "other_secret",
            Reason::NoSecret => "no_secret",
            Reason::Truncated(_) => "truncated",
            Reason::Malformed(Malformed::NotGossip { .. } | Malformed::TooLong { .. }) => {
                "not_gossip"
            }
            Reason::Malformed(Malformed::NotAlive) => "not_alive",
            Reason::Malformed(_) => "malformed",
        }
    }
}

/// The gossip secrets to try on received heartbeats, starting with the configured one.
pub struct Candidates {
    labels: Vec<Candidate>,
    plain: Codec,
    codecs: Vec<Codec>,
    cookie: Option<GossipSecret>,
}

impl Candidates {
    /// Creates a list of secrets that are tried in the given order. Duplicates are removed.
    pub fn new(candidates: impl IntoIterator<Item = Candidate>) -> Candidates {
        let mut labels: Vec<Candidate> = Vec::new();
        for candidate in candidates {
            if labels.iter().all(|known| known.secret != candidate.secret) {
                labels.push(candidate);
            }
        }
        let codecs = labels.iter().map(|one| codec(Some(&one.secret))).collect();
        Candidates {
            labels,
            plain: codec(None),
            codecs,
            cookie: None,
        }
    }

    /// Also tries `cookie` on the heartbeats of AuthenticatedGossip, as [`Key::Plain`].
    ///
    /// ```
    /// let candidates = beamlink::doctor::discovery::Candidates::new([]).cookie(&"clique".into());
    /// ```
    #[must_use]
    pub fn cookie(mut self, cookie: &Cookie) -> Candidates {
        self.cookie = Some(secret_or_cookie(None, cookie));
        self
    }

    /// Decodes a heartbeat of AuthenticatedGossip, trying each secret and then the cookie. It
    /// ignores the heartbeat's timestamp, so that a node with a wrong clock is still listed.
    fn read_authenticated(&self, packet: &[u8]) -> Reading {
        let secrets = self.labels.iter().map(|candidate| &candidate.secret);
        let cookie = self.cookie.as_ref().map(|cookie| (cookie, Key::Plain));
        let mut keys = secrets.zip((0..).map(Key::Secret)).chain(cookie);
        match keys.find_map(|(secret, key)| Some((authenticated::decode(secret, packet)?.0, key))) {
            Some((Ok(node), key)) => Reading::Heartbeat(node, key),
            Some((Err(malformed), _)) => Reading::Unreadable(Reason::Malformed(malformed)),
            None if self.labels.is_empty() => Reading::Unreadable(Reason::NoSecret),
            None => Reading::Unreadable(Reason::OtherSecret),
        }
    }

    /// Adds the secret of ReckonDB's gossip, if there is one.
    pub(crate) fn and_reckon(self, reckon: Option<&Reckon>) -> Candidates {
        let Some(reckon) = reckon else { return self };
        let candidate = Candidate {
            label: "that of ReckonDB".to_owned(),
            secret: reckon.secret().clone(),
        };
        Candidates {
            cookie: self.cookie,
            ..Candidates::new(self.labels.into_iter().chain([candidate]))
        }
    }

    /// Returns the node that a datagram of ReckonDB announces, if one of the secrets fits.
    pub(super) fn read_reckon(&self, packet: &[u8]) -> Option<(NodeName, Key)> {
        let datagram = ReckonDatagram::read(packet)?;
        self.labels.iter().enumerate().find_map(|(at, candidate)| {
            let node = datagram.node_with(&candidate.secret)?;
            Some((node.clone(), Key::Secret(at)))
        })
    }

    /// Returns the secrets in their order.
    pub fn all(&self) -> &[Candidate] {
        &self.labels
    }

    /// Returns a label for `key` to show to the user: `plain`, or the source of the secret.
    pub fn label(&self, key: Key) -> &str {
        match key {
            Key::Plain => "plain",
            Key::Secret(at) => self.labels.get(at).map_or("?", |one| &one.label),
        }
    }

    /// Decodes `packet`, trying each secret. The caller may truncate longer datagrams to
    /// [`MAX_PACKET`] + 1 bytes.
    pub fn read(&self, packet: &[u8]) -> Reading {
        if authenticated::has_format(packet) {
            return self.read_authenticated(packet);
        }
        let keyed = self
            .codecs
            .iter()
            .enumerate()
            .find(|(_, codec)| codec.fits(packet))
            .map(|(at, codec)| (Key::Secret(at), codec));
        let (key, codec) = keyed.unwrap_or((Key::Plain, &self.plain));
        let reason = match codec.decode(packet) {
            Verdict::Heartbeat(node) | Verdict::PlainButSecret(node) => {
                return Reading::Heartbeat(node, key);
            }
            Verdict::OwnEcho => return Reading::Heartbeat(no_node(), key),
            Verdict::Malformed(Malformed::Truncated { .. }) => Reason::Truncated(key),
            Verdict::Malformed(Malformed::NotGossip { .. }) if key != Key::Plain => {
                Reason::Truncated(key)
            }
            Verdict::Malformed(fault) => Reason::Malformed(fault),
            Verdict::Undecryptable { .. } => Reason::Truncated(key),
            Verdict::EncryptedButNoSecret { .. } if self.codecs.is_empty() => Reason::NoSecret,
            Verdict::EncryptedButNoSecret { .. } => Reason::OtherSecret,
        };
        Reading::Unreadable(reason)
    }
}

impl fmt::Debug for Candidates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(&self.labels).finish()
    }
}

/// The number of bytes of a datagram that are read.
pub(super) const READ_LENGTH: usize = MAX_PACKET + 1;

/// A codec needs a name for its own node. No node has this one.
fn no_node() -> NodeName {
    match NodeName::new("nobody@nowhere") {
        Ok(name) => name,
        Err(error) => unreachable!("{error}"),
    }
}

fn codec(secret: Option<&GossipSecret>) -> Codec {
    Codec::new(&no_node(), secret)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn candidates(secrets: &[&str]) -> Candidates {
        Candidates::new(secrets.iter().map(|secret| Candidate {
            label: format!("--secret {}", secret.len()),
            secret: GossipSecret::new(*secret),
        }))
    }

    fn packet(secret: Option<&str>) -> Vec<u8> {
        let secret = secret.map(GossipSecret::new);
        Codec::new(&"a@host".parse().unwrap(), secret.as_ref()).encode([9; 16])
    }

    fn heartbeat(key: Key) -> Reading {
        Reading::Heartbeat("a@host".parse().unwrap(), key)
    }

    #[test]
    fn the_candidate_that_fits_is_found() {
        let two = candidates(&["one", "second"]);
        assert_eq!(two.read(&packet(None)), heartbeat(Key::Plain));
        assert_eq!(two.read(&packet(Some("one"))), heartbeat(Key::Secret(0)));
        assert_eq!(two.read(&packet(Some("second"))), heartbeat(Key::Secret(1)));
        assert_eq!(two.label(Key::Secret(1)), "--secret 6");
        assert_eq!(candidates(&["a", "a"]).all().len(), 1);
    }

    #[test]
    fn what_cannot_be_read_has_a_reason() {
        let reason = |secrets: &[&str], packet: &[u8]| match candidates(secrets).read(packet) {
            Reading::Unreadable(reason) => reason.as_str(),
            reading => panic!("{reading:?}"),
        };
        let third = packet(Some("third"));
        assert_eq!(reason(&["one", "second"], &third), "other_secret");
        assert_eq!(reason(&[], &third), "no_secret");
        assert_eq!(reason(&["third"], &third[..32]), "truncated");
        assert_eq!(reason(&["third"], &third[..40]), "truncated");
        assert_eq!(reason(&["one"], &packet(None)[..30]), "truncated");
        assert_eq!(reason(&["one"], b"GET / HTTP/1.1"), "not_gossip");
        assert_eq!(reason(&[], &[0xff; READ_LENGTH]), "not_gossip");
        assert_eq!(reason(&[], b"heartbeat::{\"node\":\"a@b\"}"), "malformed");
        let mut nonode = b"heartbeat::\x83t\0\0\0\x01w\x04nodew\x0d".to_vec();
        nonode.extend(b"nonode@nohost");
        assert_eq!(reason(&[], &nonode), "not_alive");
    }
}
