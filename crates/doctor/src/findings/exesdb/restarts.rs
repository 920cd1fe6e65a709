//! Adds the procedure for restarts to each remedy that needs one of a running ExESDB node.
//!
//! These remedies change a setting that takes effect only at the node's next start. A node deletes
//! its replica when it stops, so a restart can erase the store. A node that boots also acknowledges
//! appends, and then deletes them.

mod procedure;

use std::collections::BTreeMap;

pub(super) use self::procedure::procedure;
use self::procedure::with_unknown_replicas;
use super::faults::has_exports;
use super::foreign::{is_foreign, is_of_foreign_store};
use super::members;
use super::stores::{judgements, nonempty_replicas};
use super::version::{self, CANNOT_EXPORT};
use crate::NodeName;
use crate::cluster::exesdb::store::Judgement;
use crate::cluster::exesdb::store::StoreFault::{NoQuorum, Outside, Split};
use crate::code::Code;
use crate::finding::Finding;
use crate::remedy::{Restart, Role, Steps, passive};
use crate::survey::{Examined, Services};

/// A node with a lone replica, and the id of its store if that is known.
pub(super) type Lone<'a> = (&'a NodeName, Option<&'a str>);

/// Adds the advice on restarts to each remedy in `found` that needs one. The replicas `lone` get
/// steps of their own from `precautions.rs`.
pub(super) fn add_advice(
    found: &mut [Finding],
    all: &[Examined],
    lone: &[Lone<'_>],
    services: &BTreeMap<NodeName, Services>,
) {
    let needs_restart = |finding: &Finding| finding.plan().needs_restart();
    if !found.iter().any(needs_restart) {
        return;
    }
    let Some(advice) = advice(found, all, lone, services) else {
        return;
    };
    for finding in found.iter_mut().filter(|finding| needs_restart(finding)) {
        finding.revise(|remedy| remedy.restart = advice.clone());
    }
}

/// Returns whether the advice is needed beside the steps for the replicas `lone`. Those save only
/// their own events, so it is if another replica may have some.
pub(super) fn is_needed_beside(
    lone: &[Lone<'_>],
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> bool {
    let may_have_events = |node: &Examined, store: &str| match services.get(&node.node) {
        Some(services) if services.replicas.get(store).is_some() => {
            nonempty_replicas(node, services).any(|replica| replica.id.as_str() == store)
        }
        _ => true,
    };
    let mut stores = members::of_stores(all, services).into_iter();
    let has_other_events = stores.any(|(store, members)| {
        let is_other = |node: &&Examined| {
            members.running.contains(&node.node) && !lone.contains(&(&node.node, Some(store)))
        };
        let mut others = all.iter().filter(is_other);
        !is_foreign(store, services) && others.any(|node| may_have_events(node, store))
    });
    lone.is_empty() || has_other_events || !with_unknown_replicas(all, lone, services).is_empty()
}

/// Returns the warning and the steps, or `None` if no examined node has a replica that needs them.
fn advice(
    found: &[Finding],
    all: &[Examined],
    lone: &[Lone<'_>],
    services: &BTreeMap<NodeName, Services>,
) -> Option<Restart> {
    let has_exesdb = all.iter().any(|node| node.has_exesdb(services));
    if !has_exesdb || !is_needed_beside(lone, all, services) {
        return None;
    }
    let mut advice = Restart::default();
    let rest = obstacle(found, &exesdb_stores(all, services), services).unwrap_or_else(|| {
        // Print the steps only if a replica is known to run. Otherwise they would have no export,
        // although the node that must restart may have events.
        let mut stores = members::of_stores(all, services).into_keys();
        if stores.any(|store| !is_foreign(store, services)) {
            advice.procedure = procedure(&[], all, lone, services);
        }
        match advice.procedure.is_empty() {
            true => passive("so restart one only as docs/guides/operate-exesdb.md says"),
            false => {
                passive("so restart one only by ") + passive("these steps").role(Role::Reference)
            }
        }
    });
    advice.warning = passive("An ExESDB node deletes its replica when it stops, ") + rest;
    Some(advice)
}

/// Returns the state of each store that is not foreign.
fn exesdb_stores(all: &[Examined], services: &BTreeMap<NodeName, Services>) -> Vec<Judgement> {
    let mut stores = judgements(all, services);
    stores.retain(|store, _| !is_foreign(store, services));
    stores.into_values().collect()
}

/// Returns the second half of the warning if no node may restart now, or beamlink cannot save the
/// events.
fn obstacle(
    found: &[Finding],
    stores: &[Judgement],
    services: &BTreeMap<NodeName, Services>,
) -> Option<Steps> {
    if version::finding(services).is_some() {
        return Some(passive(format!("and {CANNOT_EXPORT}")));
    }
    // Look at the faults of the stores, not only at the findings. A report about a partition has no
    // separate finding `no-quorum`.
    let faults = || stores.iter().flat_map(|store| &store.faults);
    let is_split = |fault| matches!(fault, &Split(_) | &Outside(_));
    let is_rescue = |finding: &Finding| {
        finding.code == Code::SplitBrain && !is_of_foreign_store(finding) || has_exports(finding)
    };
    let condition = if faults().any(is_split) || found.iter().any(is_rescue) {
        "the split store is repaired"
    } else if faults().any(|fault| matches!(fault, NoQuorum { .. })) {
        "the store has a quorum again"
    } else {
        return None;
    };
    Some(passive(format!("so restart no node until {condition}")).role(Role::NoRestart))
}

#[cfg(test)]
mod tests;
