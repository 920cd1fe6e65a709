//! The handshake, version 6, as state machines that are consumed into [`Connected`]
//! ("Distribution Handshake" in the Erlang Distribution Protocol; `lib/kernel/src/dist_util.erl`).
//!
//! The [`Initiator`] sends its name and flags. The [`Acceptor`] answers with a status, and with its
//! own name, flags and a random challenge. The initiator proves the cookie by a digest of it and
//! that challenge, and sends a challenge of its own, which the acceptor answers in the same way.
//!
//! Messages come without their two bytes of length. The owner of the socket sends what a machine
//! returns, passes it each message that arrives, and limits the time of each [`Stage`].

mod acceptor;
mod error;
mod initiator;
mod message;
#[cfg(test)]
mod tests;

pub use acceptor::{AcceptProgress, Acceptor, Decision, Hello};
pub use error::{HandshakeError, Stage};
pub use initiator::{InitiateProgress, Initiator};

use md5::{Digest, Md5};
use subtle::ConstantTimeEq;

use super::Flags;
use crate::{Cookie, NodeName};

/// The identity and cookie that this node uses in a handshake.
#[derive(Debug, Clone)]
pub struct Local {
    /// This node's full name.
    pub name: NodeName,
    /// Distinguishes this run of the node from earlier ones. It must match the node's pids.
    pub creation: u32,
    /// The capabilities that this node offers.
    pub flags: Flags,
    /// The cookie, which the peer must know too.
    pub cookie: Cookie,
}

/// The result of a successful handshake: both sides have proven that they know the cookie.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Connected {
    /// The peer's full name.
    pub peer: NodeName,
    /// The peer's creation.
    pub creation: u32,
    /// The capabilities that both sides support.
    pub flags: Flags,
}

impl Connected {
    fn new(own: Flags, peer: NodeName, creation: u32, flags: Flags) -> Connected {
        Connected {
            peer,
            creation,
            flags: own.expanded() & flags.expanded(),
        }
    }

    /// Returns whether either side is a hidden node. If so, neither has the other in `Node.list()`.
    pub fn hidden(&self) -> bool {
        !self.flags.contains(Flags::PUBLISHED)
    }
}

/// Returns the digest that proves knowledge of the cookie: the MD5 hash of the cookie, followed by
/// the challenge in decimal.
fn digest(cookie: &Cookie, challenge: u32) -> [u8; 16] {
    let mut md5 = Md5::new();
    md5.update(cookie.expose());
    md5.update(challenge.to_string());
    md5.finalize().into()
}

fn digest_is_right(cookie: &Cookie, challenge: u32, given: &[u8; 16]) -> bool {
    digest(cookie, challenge).ct_eq(given).into()
}
