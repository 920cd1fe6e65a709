//! The datagrams of ReckonDB's gossip, as bytes and as values.
//!
//! From reckon-db 5.1 on, a datagram is the external term `{gossip_v2, Node, Time, Mac}`: the name as a binary, the time in
//! milliseconds since 1970, and the HMAC-SHA256 of both under the cluster's secret. Before, it was
//! `{gossip, Node, Secret, Time}`.

use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

use crate::gossip::is_of_reckon_db;
use crate::term::{Decoder, Term};
use crate::{GossipSecret, NodeName};

/// Milliseconds since 1970.
pub(crate) type Millis = i64;

/// A datagram that ReckonDB, or somebody who imitates it, has sent.
#[derive(Debug)]
pub enum Datagram {
    Signed(Signed),
    /// That of reckon-db 5.0 and before.
    InClear {
        node: NodeName,
        secret: GossipSecret,
    },
}

/// The name and time of a node, with their signature.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Signed {
    pub time: Millis,
    pub node: NodeName,
    mac: [u8; 32],
}

impl Datagram {
    /// Returns `None` if it is not ReckonDB's, or names no node.
    pub fn read(packet: &[u8]) -> Option<Datagram> {
        if !is_of_reckon_db(packet) {
            return None;
        }
        let term = Decoder::new(Bytes::copy_from_slice(packet)).versioned();
        match term.ok()?.as_tuple()? {
            [_, Term::Binary(node), time, Term::Binary(mac)] => Some(Datagram::Signed(Signed {
                time: time.as_int()?,
                node: node_name(std::str::from_utf8(node).ok()?)?,
                mac: mac.as_ref().try_into().ok()?,
            })),
            [_, Term::Atom(node), Term::Binary(secret), _] => Some(Datagram::InClear {
                node: node_name(node.as_str())?,
                secret: GossipSecret::new(secret.to_vec()),
            }),
            _ => None,
        }
    }

    /// Returns the node that it announces, if it was made with this secret.
    pub fn node_with(&self, secret: &GossipSecret) -> Option<&NodeName> {
        match self {
            Datagram::Signed(signed) => signed.fits(secret).then_some(&signed.node),
            Datagram::InClear { node, secret: sent } => (sent == secret).then_some(node),
        }
    }
}

fn node_name(text: &str) -> Option<NodeName> {
    NodeName::new(text).ok()
}

impl Signed {
    pub(crate) fn new(node: &NodeName, time: Millis, secret: &GossipSecret) -> Signed {
        let mac = hmac(node, time, secret).finalize().into_bytes();
        Signed {
            time,
            node: node.clone(),
            mac: mac.into(),
        }
    }

    /// Whether it was signed with this secret.
    pub fn fits(&self, secret: &GossipSecret) -> bool {
        // `verify_slice` compares the signatures in constant time.
        let verified = hmac(&self.node, self.time, secret).verify_slice(&self.mac);
        verified.is_ok()
    }

    pub(crate) fn to_bytes(&self) -> Bytes {
        let term = Term::tuple([
            Term::atom("gossip_v2"),
            Term::from(self.node.as_str()),
            Term::from(self.time),
            Term::from(Bytes::copy_from_slice(&self.mac)),
        ]);
        match term.to_external() {
            Ok(bytes) => bytes,
            Err(error) => unreachable!("all its parts are short: {error}"),
        }
    }
}

fn hmac(node: &NodeName, time: Millis, secret: &GossipSecret) -> Hmac<Sha256> {
    let mut hmac = match Hmac::<Sha256>::new_from_slice(secret.expose()) {
        Ok(hmac) => hmac,
        Err(error) => unreachable!("a key may have any length: {error}"),
    };
    hmac.update(&time.to_be_bytes());
    hmac.update(node.as_str().as_bytes());
    hmac
}

pub fn millis(time: SystemTime) -> Millis {
    let limited = |millis: u128| Millis::try_from(millis).unwrap_or(Millis::MAX);
    match time.duration_since(UNIX_EPOCH) {
        Ok(since) => limited(since.as_millis()),
        Err(before) => -limited(before.duration().as_millis()),
    }
}
