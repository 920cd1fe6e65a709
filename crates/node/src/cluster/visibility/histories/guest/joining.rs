//! The dials of a program that calls `Node::joined` at its start, as it does in every other
//! history. The methods have the names of those that they stand in for.

use super::asking::Purpose;
use super::{Guest, Timer};
use crate::cluster::MembershipConfig;
use crate::cluster::joining::boot_time;
use crate::cluster::visibility::histories::history::Millis;

impl Guest<'_> {
    /// Begins to dial the nodes of the first connected peer that tells them.
    pub(super) fn dial_cluster(&mut self) {
        if !self.awaits_member {
            return;
        }
        let mut informants = self.connected().into_iter();
        let Some(informant) = informants.find(|at| !self.world.is_deaf(*at)) else {
            return;
        };
        self.awaits_member = false;
        for peer in self.world.listed_by(informant) {
            self.seek_once_booted(peer, informant, false);
        }
    }

    /// Dials `peer` if it has booted. Otherwise waits for that, unless it `has_waited` already.
    pub(super) fn seek_once_booted(&mut self, peer: usize, informant: usize, has_waited: bool) {
        let is_listed = self.world.listed_by(informant).contains(&peer);
        let Some(run) = self.world.runs[peer].filter(|_| is_listed) else {
            return;
        };
        let boot = boot_time(&MembershipConfig::default()).as_millis() as Millis;
        let rest = match self.world.is_deaf(peer) {
            true if has_waited => 0,
            true => boot,
            false => (run.since + boot).saturating_sub(self.world.now),
        };
        if rest == 0 && self.may_seek(peer) && !self.has_ring(peer) {
            self.permit(peer, Purpose::Seek);
        } else if rest > 0 && !has_waited {
            let timer = Timer::Booted {
                peer,
                informant,
                has_waited: true,
            };
            self.set(rest, timer);
        }
    }

    /// Returns whether `peer` is not connected, and the membership allows a dial on demand.
    pub(super) fn may_seek(&self, peer: usize) -> bool {
        let wait = (self.membership).guarded_for(self.uptime(), &self.peer(peer).name);
        wait.is_zero() && self.world.links[peer].is_none()
    }

    fn has_ring(&self, peer: usize) -> bool {
        let signs = self.world.signs(peer);
        let may_have_ring = self.world.is_deaf(peer) || signs.may_have_ring_for(&self.own);
        self.is_hidden() && may_have_ring
    }
}
