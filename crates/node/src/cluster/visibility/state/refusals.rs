//! What is remembered of peers that have refused the hidden node, or have hung up on it.

use std::time::Duration;

use tokio::time::Instant;

use super::{AskAs, State};
use crate::NodeName;
use crate::cluster::RefusalKind;
use crate::runtime::DialError;

/// How many peers are remembered that have refused the name of the hidden node.
const MOST_REFUSALS: usize = 256;
/// How long the refusal of a heard peer stands for its first dial, which follows within seconds.
const RECENT: Duration = Duration::from_secs(10);
/// A peer that hangs up so often in a row does it on purpose, and has not merely crashed.
const MOST_HANG_UPS: usize = 3;

impl State {
    pub(in crate::cluster::visibility) fn ask_as(&self, peer: &NodeName) -> AskAs {
        match self.refusing.contains(peer) {
            true => AskAs::OwnName,
            false => AskAs::HiddenNode,
        }
    }

    /// Returns whether a peer that has refused `name` for the reason `kind` is asked again at once,
    /// under our own name. That costs it a second line in its log. A cookie is most often just
    /// wrong, unless another peer has accepted it.
    pub(in crate::cluster::visibility) fn tries_own_name(
        &self,
        name: AskAs,
        kind: RefusalKind,
    ) -> bool {
        let is_of_name = kind == RefusalKind::Cookie && self.is_decided();
        name == AskAs::HiddenNode && (is_of_name || kind == RefusalKind::NotAllowed)
    }

    /// Notes that `peer` has refused the hidden node.
    pub(in crate::cluster::visibility) fn refused(&mut self, peer: &NodeName) {
        if self.refusing.len() < MOST_REFUSALS {
            self.refusing.insert(peer.clone());
        }
    }

    /// Notes that `peer` has ended a question without an answer. Returns whether it does so on
    /// purpose.
    pub(in crate::cluster::visibility) fn hung_up(&mut self, peer: &NodeName) -> bool {
        if self.hang_ups.len() > MOST_REFUSALS {
            self.hang_ups.clear();
        }
        let count = self.hang_ups.entry(peer.clone()).or_default();
        *count += 1;
        *count >= MOST_HANG_UPS
    }

    /// Notes that the dial of `peer` is refused after a longer wait. It did not hang up on purpose
    /// if it did so that late, so it still owes an answer at its next dial.
    pub(in crate::cluster::visibility) fn refuse_late_caller(&mut self, peer: &NodeName) {
        self.hang_ups.remove(peer);
        self.call_back(peer);
    }

    /// Keeps the refusal of a heard `peer` for its first dial.
    pub(in crate::cluster::visibility) fn keep_unreported(
        &mut self,
        now: Instant,
        peer: &NodeName,
        error: DialError,
    ) {
        if self.unreported.len() < MOST_REFUSALS {
            self.unreported.insert(peer.clone(), (now, error));
        }
    }

    /// Returns the refusal of `peer`, unless it is so old that the peer may have restarted.
    pub(in crate::cluster::visibility) fn take_unreported(
        &mut self,
        now: Instant,
        peer: &NodeName,
    ) -> Option<DialError> {
        let (at, error) = self.unreported.remove(peer)?;
        (now <= at + RECENT).then_some(error)
    }

    /// Notes that our cookie or certificate has changed, so that earlier refusals say nothing.
    pub(in crate::cluster::visibility) fn credentials_changed(&mut self) {
        self.refusing.clear();
        self.unreported.clear();
        self.heard.clear();
    }
}
