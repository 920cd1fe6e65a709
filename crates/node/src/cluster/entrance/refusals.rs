//! Peers that refuse the scout and may yet take this node: they can make an exception for its name, by `net_kernel:allow/1` or
//! `erlang:set_cookie/2`.
//!
//! Each attempt costs the peer a line in its log. So after a refusal for the cookie the scout does not try again: the refusal is
//! reported once, and the next attempt is this node's own.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard};

use crate::NodeName;
use crate::dist::HandshakeError;
use crate::lock::Lock;
use crate::runtime::DialError;

/// More peers than this are not remembered. They are asked by the scout again.
const KEPT: usize = 256;

/// What follows from a refusal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Refusal {
    /// The cookies differ, which is to be reported.
    Cookie(DialError),
    /// This node dials the peer itself.
    OwnAttempt,
}

impl Refusal {
    /// # Errors
    /// The error itself, if this node would fail as the scout did.
    pub(super) fn of(error: DialError) -> Result<Refusal, DialError> {
        let DialError::Handshake(failure) = &error else {
            return Err(error);
        };
        match failure.error {
            HandshakeError::NotAllowed => Ok(Refusal::OwnAttempt),
            HandshakeError::CookieDiffers | HandshakeError::CookieRefused => {
                Ok(Refusal::Cookie(error))
            }
            _ => Err(error),
        }
    }
}

/// The peers that have refused the scout, each until the next attempt.
#[derive(Debug, Default)]
pub(super) struct Refusals(Mutex<HashMap<NodeName, Refusal>>);

impl Refusals {
    fn lock(&self) -> MutexGuard<'_, HashMap<NodeName, Refusal>> {
        self.0.lock().unpoisoned()
    }

    pub(super) fn note(&self, peer: &NodeName, refusal: Refusal) {
        let mut refusals = self.lock();
        if refusals.len() < KEPT {
            refusals.insert(peer.clone(), refusal);
        }
    }

    pub(super) fn contains(&self, peer: &NodeName) -> bool {
        self.lock().contains_key(peer)
    }

    pub(super) fn take(&self, peer: &NodeName) -> Option<Refusal> {
        self.lock().remove(peer)
    }
}
