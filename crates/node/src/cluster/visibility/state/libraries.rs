//! What follows from the [signs](Signs) that a library would give work to this node.
//!
//! | the library counts | this node | until |
//! |---|---|---|
//! | visible nodes | hides from all new connections | it stops |
//! | all nodes, in a hash ring | *avoids* its node: it does not connect | an answer has no ring |
//!
//! In both cases it closes its connection to a node that has the sign.

use std::time::Duration;

use tokio::time::Instant;

use super::{Action, MOST_RESTRICTING, Phase, State};
use crate::NodeName;
use crate::cluster::libraries::{Ring, Signs};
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
    /// Whether the node has dialled us since the last question, and so is still there.
    has_dialled: bool,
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
    pub(in crate::cluster::visibility) fn is_overruled(
        &self,
        peer: &NodeName,
        nodes: &[NodeName],
    ) -> bool {
        let mut members = nodes.iter().filter(|node| node.is_of_member());
        let avoids_all = self.avoids(peer) && members.all(|node| self.avoids(node));
        avoids_all || self.stays_hidden() || self.renames_for.is_some()
    }

    /// Applies the `signs` of `node`.
    pub(in crate::cluster::visibility) fn note_signs(
        &mut self,
        now: Instant,
        node: &NodeName,
        signs: &Signs,
    ) {
        self.is_hidden_node_in_ring |= signs.has_ring_for_hidden_node;
        match signs.ring {
            Some(ring) => self.avoid(now, node, ring),
            None if signs.is_complete => self.stop_avoiding(node),
            None => {}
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

    fn avoid(&mut self, now: Instant, node: &NodeName, ring: Ring) {
        if self.avoided.len() > MOST_RESTRICTING {
            self.avoided.clear();
        }
        let avoided = Avoided {
            ring,
            confirmed: now,
            next_question: now + RING_QUESTIONS,
            has_dialled: false,
        };
        self.avoided.insert(node.clone(), avoided);
        if self.config.renames_for_rings {
            self.renames_for = Some((node.clone(), ring.library));
            self.leave();
        }
    }

    /// Notes that `caller`, a BEAM with this `creation`, dials us. Forgets its ring if it has
    /// restarted since the ring was seen, because a node behind a firewall cannot be asked.
    pub(in crate::cluster::visibility) fn note_caller(&mut self, caller: &NodeName, creation: u32) {
        if let Some(avoided) = self.avoided.get_mut(caller) {
            avoided.has_dialled = true;
            if avoided.ring.creation != creation {
                self.avoided.remove(caller);
                self.lost(caller);
            }
        }
    }

    /// Forgets the ring of `node`, which could not be asked, unless that node keeps dialling us.
    /// Its permission lapses, so that it is asked before any connection.
    pub(in crate::cluster::visibility) fn forget_ring(&mut self, node: &NodeName) {
        let avoided = self.avoided.get_mut(node);
        if avoided.is_some_and(|avoided| !std::mem::take(&mut avoided.has_dialled)) {
            self.avoided.remove(node);
            self.lost(node);
        }
    }

    fn stop_avoiding(&mut self, node: &NodeName) {
        if self.avoided.remove(node).is_some() {
            self.actions.push_back(Action::EndRefusal(node.clone()));
        }
    }

    /// Queues a dial to each of the `nodes` that the avoided `peer` lists and that has no ring. We
    /// have no connection to `peer`, so we may hear of them in no other way.
    pub(in crate::cluster::visibility) fn dial_beside(
        &mut self,
        peer: &NodeName,
        nodes: &[NodeName],
    ) {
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
            .filter(|it| it.1.next_question <= now);
        if let Some((node, avoided)) = due.next() {
            avoided.next_question = now + RING_QUESTIONS;
            self.actions.push_back(Action::AskAboutRing(node.clone()));
        }
        for (_, avoided) in due {
            avoided.next_question = now + Duration::from_secs(1);
        }
    }
}
