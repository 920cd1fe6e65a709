//! The checks for libraries. The methods have the names of those that they stand in for.

use super::asking::Purpose;
use super::{Guest, Timer};
use crate::cluster::visibility::histories::history::{CLUSTERS, Millis};
use crate::cluster::visibility::state::AskAs;

impl Guest<'_> {
    /// Applies the signs of the nodes that the peer `at` lists. Returns whether the question ends.
    pub(super) fn check_libraries(&mut self, at: usize) -> bool {
        let (listed, mut all) = (self.world.listed_by(at), Vec::new());
        for node in listed
            .iter()
            .copied()
            .filter(|node| !self.world.is_deaf(*node))
        {
            let name = &self.peer(node).name;
            self.witness
                .read_signs(&self.world, node, self.state.permits(name));
            all.push((name.clone(), self.world.signs(node)));
        }
        let (names, nodes) = ((&self.own, &self.peer(at).name), self.world.names(&listed));
        self.state.examined(self.instant(), names, &nodes, all)
    }

    pub(super) fn watch_libraries(&mut self, at: usize) {
        if self.world.now < self.world.booted_at(at) {
            self.set(1_000, Timer::Watch(at));
        } else if self.world.sign(at).is_some() {
            self.witness.read_signs(&self.world, at, true);
            let signs = self.world.signs(at);
            self.state
                .note_signs(self.instant(), &self.peer(at).name, &signs);
        }
    }

    pub(super) fn close_when_safe(&mut self, at: usize) {
        match self.world.links[at] {
            Some(link) if !link.is_hidden => {
                let wait = (link.since + 1_000).saturating_sub(self.world.now);
                self.set(wait, Timer::Close(at));
            }
            Some(_) if self.state.avoids(&self.peer(at).name) => self.set(0, Timer::Close(at)),
            _ => {}
        }
    }

    /// Returns whether the guest is about to start again because of a ring.
    pub(in crate::cluster::visibility::histories) fn is_renaming(&self) -> bool {
        self.timers.iter().any(|(_, timer)| *timer == Timer::Rename)
    }

    /// Returns for how long the guest stays before it starts again: a second if a peer sees it, and
    /// up to 7 s more until ExESDB is quiet.
    pub(super) fn time_to_leave(&self) -> Millis {
        let world = &self.world;
        if !(0..world.links.len()).any(|at| world.is_visible_to(at)) {
            return 0;
        }
        let listing = (0..CLUSTERS).filter(|cluster| world.lists_guest(*cluster));
        let quiet_at = listing
            .map(|cluster| world.clusters[cluster].quiet_at)
            .max();
        let wait = quiet_at.unwrap_or(0).saturating_sub(world.now);
        wait.clamp(1_000, 8_000)
    }

    pub(super) fn ask_about_ring(&mut self, at: usize) {
        let peer = self.peer(at);
        if self.state.ask_as(&peer.name) == AskAs::HiddenNode
            && self.state.has_ring_for_hidden_node(&peer.name)
            && let Some(creation) = self.world.creation(at).filter(|_| peer.is_reachable)
        {
            self.state.note_creation(&peer.name, creation);
            if self.state.avoids(&peer.name) {
                return self.ask_member_about(at);
            }
        }
        self.begin(at, Purpose::Ring);
    }
}
