//! Applies the [signs](Signs) that a library would give work to this node.
//!
//! | the library counts | this node | until |
//! |---|---|---|
//! | visible nodes | hides from all new connections | it stops |
//! | all nodes, in a hash ring | *avoids* its node: it does not connect | an answer has no ring |
//!
//! In both cases it closes its connection to a node that has the sign. Beside a ring, a `join` with
//! the default name starts again under another one.

use std::time::Duration;

use tokio::time::Instant;

use super::{Action, MOST_RESTRICTING, Phase, State};
use crate::NodeName;
use crate::cluster::libraries::{Ring, Signs, Warning};
use crate::cluster::{Event, Library};
use crate::runtime::DialError;

/// The time between two questions to an avoided node.
const RING_QUESTIONS: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct Avoided {
    ring: Ring,
    /// When an answer last had the ring.
    confirmed: Instant,
    next_question: Instant,
    /// How many questions have begun since the node last showed that it runs.
    unanswered: u32,
    /// Whether a ring of the node accepts the hidden node, so that each question takes keys.
    accepts_hidden_node: bool,
}

impl Avoided {
    /// Returns whether the node has answered, dialled us or sent a heartbeat in the last minutes.
    fn is_running(&self) -> bool {
        self.unanswered < 2
    }
}

impl State {
    pub(in crate::cluster::visibility) fn avoids(&self, peer: &NodeName) -> bool {
        self.avoided.contains_key(peer)
    }

    /// Returns whether an answer after `since` has shown the ring of `peer`.
    pub(in crate::cluster::visibility) fn is_ring_confirmed(
        &self,
        since: Instant,
        peer: &NodeName,
    ) -> bool {
        (self.avoided.get(peer)).is_some_and(|avoided| avoided.confirmed > since)
    }

    /// Returns whether a running node would give keys to the hidden node if it heard that name.
    pub(super) fn avoids_ring_for_hidden_node(&self) -> bool {
        (self.avoided.values()).any(|avoided| avoided.accepts_hidden_node && avoided.is_running())
    }

    /// Returns whether `peer` has a ring that would give keys to the hidden node during a question.
    pub(in crate::cluster::visibility) fn has_ring_for_hidden_node(&self, peer: &NodeName) -> bool {
        (self.avoided.get(peer)).is_some_and(|avoided| avoided.accepts_hidden_node)
    }

    /// Returns why the guest `own` stays away from the first node with a ring. It leaves out nodes
    /// that seem to have stopped.
    pub(in crate::cluster::visibility) fn explain_ring(&self, own: &NodeName) -> Option<String> {
        let running = self.avoided.iter();
        let running = running.filter(|(_, avoided)| avoided.is_running());
        let (node, avoided) = running.min_by_key(|(node, _)| *node)?;
        Some(format!(
            "staying away from {node}: {}",
            avoided.ring.explain(own)
        ))
    }

    pub(in crate::cluster::visibility) fn renames_for(&self) -> Option<&(NodeName, Library)> {
        self.renames_for.as_ref()
    }

    /// Fails if this node, whose name is `own`, must not dial `peer` whatever any answer says.
    pub(in crate::cluster::visibility) fn check_dial(
        &self,
        own: &NodeName,
        peer: &NodeName,
    ) -> Result<(), DialError> {
        let (avoided, peer) = (self.avoided.get(peer), peer.clone());
        match avoided.map(|avoided| avoided.ring.explain(own)) {
            _ if self.is_leaving => Err(DialError::Stopped { peer }),
            Some(reason) => Err(DialError::Ring { peer, reason }),
            None => Ok(()),
        }
    }

    /// Returns whether no answer can make this node visible to `peer` or to one of the `nodes` that
    /// it lists. The question then ends, so that it takes no turn for nothing.
    fn is_overruled(&self, peer: &NodeName, nodes: &[NodeName]) -> bool {
        let mut members = nodes.iter().filter(|node| node.is_of_member());
        let avoids_all = self.avoids(peer) && members.all(|node| self.avoids(node));
        avoids_all || self.stays_hidden() || self.renames_for.is_some()
    }

    /// Applies the signs in `all`, which `peer` has collected from the `nodes` that it lists, for
    /// the guest `own`. Returns whether the question ends here, with the answer `Overruled`.
    pub(in crate::cluster::visibility) fn examined(
        &mut self,
        now: Instant,
        (own, peer): (&NodeName, &NodeName),
        nodes: &[NodeName],
        all: Vec<(NodeName, Signs)>,
    ) -> bool {
        for (node, signs) in &all {
            self.note_boot(now, node, signs.boots_with);
        }
        // If we are undecided and wait for `peer` to boot, ignore the libraries of booting releases
        // that would make us hide. A hidden guest connects at once, and a ring that starts later
        // would give keys to it.
        let can_wait = !self.is_decided() && self.is_booting(now, peer);
        for (node, mut signs) in all {
            if can_wait && self.is_booting(now, &node) {
                signs.hides.clear();
            }
            self.note_signs(now, &node, &signs);
            self.warn(&node, signs.doubts(own));
        }
        self.dial_beside(peer, nodes);
        self.is_overruled(peer, nodes) || self.is_booting(now, peer)
    }

    /// Queues the `warnings` about `node`, unless they concern a name that is about to change.
    pub(in crate::cluster::visibility) fn warn(&mut self, node: &NodeName, warnings: Vec<Warning>) {
        if !warnings.is_empty() && self.renames_for.is_none() {
            self.actions.push_back(Action::Warn(node.clone(), warnings));
        }
    }

    /// Applies the `signs` of `node`.
    pub(in crate::cluster::visibility) fn note_signs(
        &mut self,
        now: Instant,
        node: &NodeName,
        signs: &Signs,
    ) {
        self.is_hidden_node_in_ring |= signs.has_ring_for_hidden_node;
        match signs.rings.first() {
            Some(ring) => self.avoid(now, node, *ring, signs.has_ring_for_hidden_node),
            None if signs.is_complete => self.stop_avoiding(node),
            None => {}
        }
        // Rename this node also for a ring that cannot be read. It most likely has the default
        // lists, which accept our name and ignore the new one.
        let rings = signs.rings.iter().map(|ring| ring.library);
        if self.config.renames_for_rings
            && let Some(library) = rings.chain(signs.unreadable.iter().copied()).next()
        {
            self.renames_for = Some((node.clone(), library));
            self.leave();
        }
        let is_explained = matches!(self.why_hidden(), Some(Event::HiddenByLibrary { .. }));
        if let Some(&library) = signs.hides.first().filter(|_| !is_explained) {
            let node = node.clone();
            self.enter(now, Phase::Hidden(Event::HiddenByLibrary { node, library }));
        }
        if signs.has_any() && !signs.forbids_closing() {
            self.actions.push_back(Action::Close(node.clone()));
        }
    }

    fn avoid(&mut self, now: Instant, node: &NodeName, ring: Ring, accepts_hidden_node: bool) {
        if self.avoided.len() > MOST_RESTRICTING {
            self.avoided.clear();
        }
        let avoided = Avoided {
            ring,
            confirmed: now,
            next_question: now + RING_QUESTIONS,
            unanswered: 0,
            accepts_hidden_node,
        };
        self.avoided.insert(node.clone(), avoided);
    }

    /// Notes that a handshake has shown the `creation` of `node`. Forgets its ring if it has
    /// restarted since the ring was seen, because a node behind a firewall cannot be asked.
    pub(in crate::cluster::visibility) fn note_creation(&mut self, node: &NodeName, creation: u32) {
        match self.avoided.get_mut(node) {
            Some(avoided) if avoided.ring.creation == creation => avoided.unanswered = 0,
            Some(_) => {
                self.stop_avoiding(node);
                self.lost(node);
            }
            None => {}
        }
    }

    /// Notes that a heartbeat of `node` has arrived, which shows that its ring may still exist.
    pub(super) fn ring_heard(&mut self, node: &NodeName) {
        if let Some(avoided) = self.avoided.get_mut(node) {
            avoided.unanswered = 0;
        }
    }

    fn stop_avoiding(&mut self, node: &NodeName) {
        if self.avoided.remove(node).is_some() {
            self.actions.push_back(Action::EndRefusal(node.clone()));
        }
    }

    /// Queues a dial to each of the `nodes` that the avoided `peer` lists and that has no ring. We
    /// have no connection to `peer`, so we may hear of them in no other way.
    fn dial_beside(&mut self, peer: &NodeName, nodes: &[NodeName]) {
        for node in nodes.iter().filter(|node| node.is_of_member()) {
            if self.avoids(peer) && !self.avoids(node) {
                self.call_back(node);
            }
        }
    }

    pub(super) fn next_ring_question(&self) -> Option<Instant> {
        self.avoided
            .values()
            .map(|avoided| avoided.next_question)
            .min()
    }

    /// Queues one of the questions that are due, and postpones the others by a second. The answer
    /// also covers the nodes that the asked one lists, so they then need no question.
    pub(super) fn queue_ring_questions(&mut self, now: Instant) {
        let mut due = self
            .avoided
            .iter_mut()
            .filter(|(_, avoided)| avoided.next_question <= now);
        if let Some((node, avoided)) = due.next() {
            avoided.next_question = now + RING_QUESTIONS;
            avoided.unanswered = avoided.unanswered.saturating_add(1);
            self.actions.push_back(Action::AskAboutRing(node.clone()));
        }
        for (_, avoided) in due {
            avoided.next_question = now + Duration::from_secs(1);
        }
    }
}
