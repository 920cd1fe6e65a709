//! Tells the [joiner](crate::cluster::joining) what the membership and the visibility know, and
//! passes on the nodes that a hidden node follows.

use std::time::Duration;

use super::{Driver, Outcome};
use crate::cluster::joining::Members;
use crate::gossip::VerdictKind;
use crate::runtime::{Joiner as _, NotJoined};
use crate::{NodeName, task};

/// For how long a heartbeat with another secret counts as that of a running member. libcluster
/// sends one at least every 5 s, but none during a dial, which can take 7 s.
const REJECTION_LIFETIME: Duration = Duration::from_secs(30);

/// The heartbeats that have arrived with another secret.
#[derive(Debug, Default)]
pub(super) struct Rejections {
    count: u64,
    /// When `count` last grew, since the driver's start.
    last: Option<Duration>,
}

impl Rejections {
    /// Notes the total `count`, and returns whether it has grown recently.
    fn are_recent(&mut self, count: u64, now: Duration) -> bool {
        if count > self.count {
            (self.count, self.last) = (count, Some(now));
        }
        self.last
            .is_some_and(|last| now < last + REJECTION_LIFETIME)
    }
}

impl Driver {
    pub(super) fn report_members(&mut self) {
        if self.joining.has_joined() {
            return;
        }
        let unread = self.unread_member();
        let members = if self.joined.is_some() {
            Members::Unknown
        } else if self.membership.members().any(NodeName::is_of_member) {
            Members::Connected
        } else {
            let missing = self.missing_member().or(unread);
            missing.map_or(Members::NoneMissing, Members::Missing)
        };
        let dials_peer = self.dials.keys().any(|node| self.membership.is_named(node));
        self.joining.note(members, dials_peer);
    }

    /// Assumes a missing member while heartbeats arrive that need another secret. Two instances
    /// with the same wrong secret would otherwise take each other for the cluster.
    fn unread_member(&mut self) -> Option<NotJoined> {
        use VerdictKind::{EncryptedButNoSecret, PlainButSecret, Undecryptable};

        let (heard, now) = (self.shared.traffic().datagrams(), self.now());
        let counts =
            [Undecryptable, EncryptedButNoSecret, PlainButSecret].map(|kind| heard.of(kind));
        let are_recent = self.rejections.are_recent(counts.iter().sum(), now);
        are_recent.then_some(NotJoined::HeartbeatsRejected)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejected_heartbeat_is_forgotten_unless_another_one_follows() {
        let mut rejections = Rejections::default();
        let turns = [
            (0, 0),
            (1, 3),
            (1, 32),
            (1, 33),
            (2, 90),
            (3, 110),
            (3, 139),
            (3, 140),
        ];
        let recent =
            turns.map(|(count, now)| rejections.are_recent(count, Duration::from_secs(now)));
        assert_eq!(recent, [false, true, true, false, true, true, true, false]);
    }
}
