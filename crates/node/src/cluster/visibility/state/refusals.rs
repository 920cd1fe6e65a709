//! What is remembered of peers that have refused the hidden node, or have hung up on it.

use std::time::Duration;

use tokio::time::Instant;

use super::{AskAs, State};
use crate::NodeName;
use crate::cluster::RefusalKind;
use crate::runtime::DialError;

/// How many peers are remembered that have refused the name of the hidden node.
const MOST_REFUSALS: usize = 256;
/// How long a stored refusal is returned instead of dialling the peer. The first dial of a
/// discovered peer follows within seconds.
const RECENT: Duration = Duration::from_secs(10);
/// After this many closed connections in a row, we assume that the peer closes them on purpose and
/// has not merely crashed.
const MOST_HANG_UPS: usize = 3;

impl State {
    pub(in crate::cluster::visibility) fn ask_as(&self, peer: &NodeName) -> AskAs {
        match self.refusing.contains_key(peer) {
            true => AskAs::OwnName,
            false => AskAs::HiddenNode,
        }
    }

    /// Returns whether to ask again at once under our own name, after a peer has refused `name` for
    /// the reason `kind`. A second refusal adds a second line to the peer's log. So a refused
    /// cookie is retried only if this node is already visible or hidden: unless another peer has
    /// accepted the cookie, it is most often just wrong.
    pub(in crate::cluster::visibility) fn tries_own_name(
        &self,
        name: AskAs,
        kind: RefusalKind,
    ) -> bool {
        let is_of_name = kind == RefusalKind::Cookie && self.is_decided();
        name == AskAs::HiddenNode && (is_of_name || kind == RefusalKind::NotAllowed)
    }

    /// Notes that `peer` has refused a hidden connection under `name`.
    pub(in crate::cluster::visibility) fn refused(&mut self, peer: &NodeName, name: AskAs) {
        if self.refusing.len() < MOST_REFUSALS || self.refusing.contains_key(peer) {
            self.refusing.insert(peer.clone(), name);
        }
    }

    /// Returns whether `peer` refuses the name of the hidden node. A peer that has then refused our
    /// own name does not count, because it probably just had another cookie.
    pub(super) fn refuses_hidden_name(&self, peer: &NodeName) -> bool {
        self.refusing.get(peer) == Some(&AskAs::HiddenNode)
    }

    /// Counts that `peer` has ended a question without an answer. Returns whether it has done that
    /// often enough in a row to be doing it on purpose.
    pub(in crate::cluster::visibility) fn hung_up(&mut self, peer: &NodeName) -> bool {
        if self.hang_ups.len() > MOST_REFUSALS {
            self.hang_ups.clear();
        }
        *self.hang_ups.entry(peer.clone()).or_default() += 1;
        let is_on_purpose = self.hangs_up(peer);
        // Ask again at the next heartbeat, because the peer may have crashed. Its next run needs
        // the protection at once.
        if !is_on_purpose {
            self.heard.remove(peer);
        }
        is_on_purpose
    }

    pub(super) fn hangs_up(&self, peer: &NodeName) -> bool {
        (self.hang_ups.get(peer)).is_some_and(|count| *count >= MOST_HANG_UPS)
    }

    /// Queues a dial to `peer`, whose own dial we have refused after the extended wait for its
    /// answer. Also forgets its hang-ups: a peer that closes the connection that late does not do
    /// it on purpose, so it still owes an answer at its next dial.
    pub(in crate::cluster::visibility) fn refuse_late_caller(&mut self, peer: &NodeName) {
        self.hang_ups.remove(peer);
        self.call_back(peer);
    }

    /// Stores the error with which the discovered `peer` has refused the hidden node, so that the
    /// first dial of `peer` can return it without connecting again.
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

    /// Removes and returns the stored refusal of `peer`. Returns `None` if the refusal is so old
    /// that the peer may have restarted since.
    pub(in crate::cluster::visibility) fn take_unreported(
        &mut self,
        now: Instant,
        peer: &NodeName,
    ) -> Option<DialError> {
        let (at, error) = self.unreported.remove(peer)?;
        (now <= at + RECENT).then_some(error)
    }

    /// Forgets all refusals, and which discovered peers were asked, because our cookie or
    /// certificate has changed.
    pub(in crate::cluster::visibility) fn credentials_changed(&mut self) {
        self.refusing.clear();
        self.unreported.clear();
        self.heard.clear();
    }
}
