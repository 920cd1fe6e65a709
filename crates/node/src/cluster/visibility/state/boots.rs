//! Keeps `join` away from a release that boots.
//!
//! Horde and hash rings start in an application's supervision tree, often seconds after libcluster.
//! They have no [sign](super::libraries) before that, and then count the connected nodes at once.

use std::time::Duration;

use tokio::time::Instant;

use super::{Action, Phase, State};
use crate::NodeName;
use crate::cluster::Library;

/// For how long an answer shows that a node boots. A waiting node asks about twice a second.
const RECENT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Boot {
    /// A library that the release has loaded.
    library: Library,
    /// When an answer last showed the boot.
    confirmed: Instant,
}

impl Boot {
    fn is_recent(&self, now: Instant) -> bool {
        now <= self.confirmed + RECENT
    }
}

impl State {
    /// Returns whether this node waits for `node`, because a recent answer has shown its boot.
    pub(in crate::cluster::visibility) fn is_booting(&self, now: Instant, node: &NodeName) -> bool {
        let is_recent = self.boots.get(node).is_some_and(|boot| boot.is_recent(now));
        is_recent && !self.permits(node) && !self.avoids(node)
    }

    /// Returns whether this node waits for `peer`, because an answer after `since` has shown its
    /// boot.
    pub(in crate::cluster::visibility) fn is_boot_confirmed(
        &self,
        since: Instant,
        peer: &NodeName,
    ) -> bool {
        let is_confirmed = (self.boots.get(peer)).is_some_and(|boot| boot.confirmed >= since);
        is_confirmed && self.is_booting(since, peer)
    }

    /// Returns those of `nodes` for which this node does not wait.
    pub(super) fn without_boots(&self, now: Instant, mut nodes: Vec<NodeName>) -> Vec<NodeName> {
        nodes.retain(|node| !self.is_booting(now, node));
        nodes
    }

    /// Notes that `node` boots with this `library`, or that it does not.
    pub(super) fn note_boot(&mut self, now: Instant, node: &NodeName, library: Option<Library>) {
        self.boots.retain(|_, boot| boot.is_recent(now));
        // Let the permission of an avoided node lapse if it boots. It has restarted since it gave
        // that permission, and is about to start its ring again.
        if library.is_some() && self.avoids(node) {
            self.lost(node);
        }
        let waits = self.config.waits_for_boots && !self.phase_permits(node);
        let Some(library) = library.filter(|_| waits) else {
            self.boots.remove(node);
            return;
        };
        if self.boots.is_empty() {
            self.actions
                .push_back(Action::Explain(explain(node, library)));
        }
        if self.phase != Phase::Waiting {
            self.obstacle = None;
        }
        // Forget the node's heartbeats, so that its next one leads to a new question. After a
        // crashed boot, our own dial would fail, and be repeated only 30 s later.
        self.heard.remove(node);
        let confirmed = now;
        self.boots.insert(node.clone(), Boot { library, confirmed });
    }

    /// Returns whether to refuse `caller`, which has just been asked, because it boots. If so,
    /// queues a dial to it. The dial is not held open, because the boot may be waiting for it.
    pub(in crate::cluster::visibility) fn refuses_for_boot(
        &mut self,
        now: Instant,
        caller: &NodeName,
    ) -> bool {
        let is_booting = self.is_booting(now, caller);
        if is_booting {
            self.call_back(caller);
        }
        is_booting
    }

    /// Returns why this node stays away from the first of the releases that boot.
    pub(in crate::cluster::visibility) fn explain_boot(&self, now: Instant) -> Option<String> {
        let boots = self.boots.iter();
        let boots = boots.filter(|(node, _)| self.is_booting(now, node));
        let (node, boot) = boots.min_by_key(|(node, _)| *node)?;
        Some(explain(node, boot.library))
    }
}

fn explain(node: &NodeName, library: Library) -> String {
    format!(
        "staying away from {node} until it has booted, or has run for 30 s: it has loaded \
         {library}, which may be about to give work to every node"
    )
}
