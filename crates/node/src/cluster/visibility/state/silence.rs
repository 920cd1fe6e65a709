//! What follows from a time-out.
//!
//! A node that does not answer may run ExESDB, so this node does not become visible to it. But a
//! time-out proves nothing, so it takes nothing from the other peers.
//!
//! | a node is | if | until |
//! |---|---|---|
//! | silent | we ask it in vain, and have met no ExESDB | it answers, or we stop asking it |
//! | suspected | it answers, but its code server does not | any answer covers it in full |

use std::time::Duration;

use tokio::time::Instant;

use super::{Action, MOST_RESTRICTING, Next, Phase, State};
use crate::NodeName;

/// The longest pause between two questions to a silent peer. The pauses grow, because each
/// unanswered question may leave a process on the peer.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

impl State {
    pub(in crate::cluster::visibility) fn is_silent(&self, peer: &NodeName) -> bool {
        self.silent.contains(peer)
    }

    /// Returns whether we are asking a peer that is likely to answer. Silent peers do not count.
    /// Nor do suspected ones while no node is known to run ExESDB, because they are likely to
    /// become silent.
    pub(super) fn expects_answer(&self) -> bool {
        let may_hang = |peer| self.restricting.is_empty() && self.suspected.contains(peer);
        (self.asking.iter()).any(|peer| !self.is_silent(peer) && !may_hang(peer))
    }

    /// Returns whether no open question should delay the decision about the BEAM `caller`: we are
    /// not asking `caller`, and expect no answer from another peer.
    pub(super) fn is_idle_for(&self, caller: &NodeName) -> bool {
        !self.expects_answer() && !self.asking.contains(caller)
    }

    /// Marks the `suspected` nodes, which have answered only a part of a question. Removes that
    /// mark from the `answered` nodes, which have answered all of it.
    pub(in crate::cluster::visibility) fn suspect(
        &mut self,
        suspected: &[NodeName],
        answered: &[NodeName],
    ) {
        if self.suspected.len() > MOST_RESTRICTING {
            self.suspected.clear();
        }
        self.suspected.retain(|node| !answered.contains(node));
        self.suspected.extend(suspected.iter().cloned());
    }

    /// Marks `peer` as silent, and frees the slot of its dial. Returns the pause before the next
    /// question: a quarter of the time since the first one at `begun`, up to `LONGEST_PAUSE`.
    pub(super) fn bear_silence(&mut self, now: Instant, begun: Instant, peer: &NodeName) -> Next {
        self.silent.insert(peer.clone());
        self.actions.push_back(Action::FreeSlot(peer.clone()));
        // Leave the phase `Undecided`, in which this node would soon accept the peer's own dial
        // without an answer.
        if self.phase == Phase::Undecided {
            self.enter(now, Phase::Waiting);
        }
        Next::Pause((now.duration_since(begun) / 4).min(LONGEST_PAUSE))
    }
}
