//! Decides from the restart budgets of all nodes whether a guest may become visible. It does no
//! I/O.
//!
//! A node with ExESDB's defect survives three events within 6 s, and the restart of a real node
//! takes two of them. So only one guest may be visible, and it arrives and leaves only if no node
//! has come or gone for 6 s. A guest that is killed cannot wait for that.

use super::{Budget, LocalReplica, Place, Replicas};
use crate::NodeName;
use crate::cluster::config::AtGuestLimit;

/// What the budgets allow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Decision {
    /// The guest may become visible, once it has taken the turn on all nodes with the defect.
    Enter,
    /// A node came or went a moment ago.
    Wait,
    /// This other guest is visible.
    Full(NodeName),
    /// This node would delete its side of a split store at our arrival.
    Split(NodeName),
}

/// Returns an objection if a node is the only member of a store that another node runs, too. A node
/// that has just started is about to join the others by itself.
pub(super) fn split(replicas: &[(NodeName, Replicas)]) -> Option<Decision> {
    let is_shared = |own: &LocalReplica| {
        let hosts = replicas.iter().filter_map(|it| it.1.get(own.id.as_str()));
        hosts.count() > 1
    };
    // A node that follows another one is a member, and is still copying the store.
    let is_alone = |(node, own): &(&NodeName, &LocalReplica)| {
        let follows = own.leader.as_ref().is_some_and(|leader| leader != *node);
        own.members.iter().eq([*node]) && !follows && is_shared(own)
    };
    let all = replicas.iter();
    let all = all.flat_map(|(node, it)| it.stores.iter().map(move |own| (node, own)));
    let alone = Vec::from_iter(all.filter(is_alone));
    match alone.iter().find(|(_, own)| own.is_starting != Some(true)) {
        Some((node, _)) => Some(Decision::Split((*node).clone())),
        None => alone.first().map(|_| Decision::Wait),
    }
}

/// Returns whether no node has had an event for 6 s. `is_steady` says whether the guest itself has
/// seen the same nodes for that long, which decides for a node that cannot tell.
pub(super) fn is_quiet(budgets: &[(NodeName, Budget)], is_steady: bool) -> bool {
    let mut budgets = budgets.iter();
    budgets.all(|(_, budget)| budget.is_quiet.unwrap_or(is_steady))
}

/// Decides for the guest `own`. `is_steady` is as for [`is_quiet`].
pub(super) fn decide(
    budgets: &[(NodeName, Budget)],
    is_steady: bool,
    own: &NodeName,
    at_limit: AtGuestLimit,
) -> Decision {
    let mut decision = match is_quiet(budgets, is_steady) {
        true => Decision::Enter,
        false => Decision::Wait,
    };
    for (_, budget) in budgets {
        let must_wait = match &budget.place {
            Place::Free => false,
            Place::Reserved => true,
            // The node has not noticed yet that our last connection is gone.
            Place::Visible(guest) if guest == own => true,
            Place::Visible(_) if at_limit == AtGuestLimit::StayVisible => false,
            Place::Visible(guest) => return Decision::Full(guest.clone()),
        };
        if must_wait || budget.is_turn_taken {
            decision = Decision::Wait;
        }
    }
    decision
}

#[cfg(test)]
mod tests;
