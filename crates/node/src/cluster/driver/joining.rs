//! Tells the [joiner](crate::cluster::joining) what the membership and the visibility know, and
//! passes on the nodes that a hidden node follows.

use super::{Driver, Outcome};
use crate::cluster::joining::Members;
use crate::gossip::VerdictKind;
use crate::runtime::{Joiner as _, NotJoined};
use crate::{NodeName, task};

impl Driver {
    pub(super) fn report_members(&self) {
        if self.joining.has_joined() {
            return;
        }
        let members = if self.joined.is_some() {
            Members::Unknown
        } else if self.membership.members().any(NodeName::is_of_member) {
            Members::Connected
        } else {
            let missing = self.missing_member().or_else(|| self.unread_member());
            missing.map_or(Members::NoneMissing, Members::Missing)
        };
        let dials_peer = self.dials.keys().any(|node| self.membership.is_named(node));
        self.joining.note(members, dials_peer);
    }

    /// Assumes a missing member if heartbeats have arrived that need another secret. Two instances
    /// with the same wrong secret would otherwise take each other for the cluster.
    fn unread_member(&self) -> Option<NotJoined> {
        use VerdictKind::{EncryptedButNoSecret, PlainButSecret, Undecryptable};

        let heard = self.shared.traffic().datagrams();
        let mut kinds = [Undecryptable, EncryptedButNoSecret, PlainButSecret].into_iter();
        (kinds.any(|kind| heard.of(kind) > 0)).then_some(NotJoined::HeartbeatsRejected)
    }

    /// Returns why a known member is not connected. It prefers a member that runs.
    fn missing_member(&self) -> Option<NotJoined> {
        let pending = |member| {
            let mut staying_away = self.visibility.why_staying_away(self.runtime.name());
            let reason = staying_away.pop().or_else(|| self.visibility.why_waiting());
            let reason = reason.unwrap_or_else(|| "it has not been dialled yet".to_owned());
            NotJoined::Pending { member, reason }
        };
        // A member that has dialled the temporary hidden node may have no record yet.
        if let Some(member) = self.visibility.asked_member() {
            return Some(pending(member));
        }
        let missing = || self.membership.missing_members(self.now());
        let running = missing().find(|(_, _, is_running)| *is_running);
        let (member, refusal, _) = running.or_else(|| missing().next())?;
        let member = member.clone();
        Some(
            match refusal.map(|refusal| (refusal.kind, refusal.to_string())) {
                Some((kind, reason)) if kind.wants_quiet() => NotJoined::Refused { member, reason },
                Some((_, reason)) if running.is_some() => NotJoined::Pending { member, reason },
                Some((_, reason)) => NotJoined::Unreachable { member, reason },
                None if running.is_some() => pending(member),
                None => {
                    let reason = "it has not answered".to_owned();
                    NotJoined::Unreachable { member, reason }
                }
            },
        )
    }

    /// Asks a peer which nodes it lists, if this is a hidden node that has joined its cluster.
    pub(super) fn follow_list(&mut self) {
        if self.joining.follows_list() {
            let (joining, runtime) = (self.joining.clone(), self.runtime.clone());
            task::spawn_in(&mut self.work, async move {
                let listed = joining.nodes_to_follow(&runtime).await;
                listed.map_or(Outcome::Done, |(peer, nodes)| Outcome::Mesh(peer, nodes))
            });
        }
    }
}
