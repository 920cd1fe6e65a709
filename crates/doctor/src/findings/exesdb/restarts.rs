//! Adds a warning to each remedy that needs the restart of a running ExESDB node.
//!
//! These remedies change a setting that takes effect only at the node's next start. A node deletes
//! its replica when it stops, so restarts that overlap erase the store. With one or two members, a
//! single restart can do that.

use std::collections::{BTreeMap, BTreeSet};

use beamlink_wire::shell::quoted;

use super::foreign::{is_foreign, is_of_foreign_store};
use super::stores::{has_exports, has_unknown_replicas, judgements, nonempty_replicas};
use super::version::{self, CANNOT_EXPORT};
use super::{cluster_monitor, commands};
use crate::NodeName;
use crate::cluster::exesdb::store::Judgement;
use crate::cluster::exesdb::store::StoreFault::{NoQuorum, Outside, Split, Stalled};
use crate::code::Code;
use crate::finding::Finding;
use crate::remedy::{Role, Steps, passive};
use crate::survey::{Examined, Services};

/// Appends the warning to each remedy in `found` that needs a restart. The nodes `lone` get steps
/// of their own from `precautions.rs`.
pub(super) fn add_warnings(
    found: &mut [Finding],
    all: &[Examined],
    lone: &[&NodeName],
    services: &BTreeMap<NodeName, Services>,
) {
    if !found.iter().any(needs_restart) {
        return;
    }
    let Some(advice) = advice(found, all, lone, services) else {
        return;
    };
    for finding in found.iter_mut().filter(|finding| needs_restart(finding)) {
        let reason = passive("An ExESDB node deletes its replica when it stops, ");
        finding.revise(|remedy| remedy.restart = reason + advice.clone());
    }
}

fn needs_restart(finding: &Finding) -> bool {
    finding.plan().needs_restart()
}

/// Returns the second half of the warning, which says what to do. Returns `None` if no examined
/// node has a replica that needs the warning.
fn advice(
    found: &[Finding],
    all: &[Examined],
    lone: &[&NodeName],
    services: &BTreeMap<NodeName, Services>,
) -> Option<Steps> {
    let others = Vec::from_iter(all.iter().filter(|node| !lone.contains(&&node.node)));
    let nodes = others.iter().filter(|node| node.has_exesdb(services));
    let mut members = BTreeSet::from_iter(nodes.clone().map(|node| &node.node));
    let node = *members.first()?;
    let has_events = |node: &&NodeName| {
        let streams = services.get(*node).map(|services| &services.streams);
        streams.is_some_and(|streams| streams.values().any(|count| *count > 0))
    };
    let may_have_events = |node: &&&Examined| {
        services.get(&node.node).is_none_or(|services| {
            has_unknown_replicas(node, services)
                || nonempty_replicas(node, services).next().is_some()
        })
    };
    // Prefer a node with known events as the source of the export. Beside the steps for a lone
    // node, give advice only if another node may have events, because those steps do not save them.
    let source = members.iter().copied().find(has_events);
    let source = source.or(lone.is_empty().then_some(node));
    let source = source.or_else(|| Some(&nodes.clone().find(may_have_events)?.node))?;
    if version::finding(services).is_some() {
        return Some(passive(format!("and {CANNOT_EXPORT}")));
    }
    // Advise no export beside a split store or a lost quorum, because an ordinary one would fail or
    // save only one side. Look at the faults of the stores, not only at the findings. A report
    // about a partition has no separate finding `no-quorum`.
    let mut stores = judgements(all, services);
    stores.retain(|store, _| !is_foreign(store, services));
    let faults = || stores.values().flat_map(|store| &store.faults);
    let is_split = |fault| matches!(fault, &Split(_) | &Outside(_));
    let is_rescue = |finding: &Finding| {
        finding.code == Code::SplitBrain && !is_of_foreign_store(finding) || has_exports(finding)
    };
    if faults().any(is_split) || found.iter().any(is_rescue) {
        return Some(
            passive("so restart no node until the split store is repaired").role(Role::NoRestart),
        );
    }
    if faults().any(|fault| matches!(fault, NoQuorum { .. })) {
        return Some(
            passive("so restart no node until the store has a quorum again").role(Role::NoRestart),
        );
    }
    members.extend(nodes.flat_map(|node| node.store_members()));
    let sizes = stores.values().map(|store| store.members().len());
    let first = match sizes.min().unwrap_or(members.len()) {
        // With so few members, one restart can erase the store, so the export must have every
        // event.
        ..=2 => (passive("so ") + Steps::sentences(cluster_monitor::stop_writes(all, services)))
            .text(". Keep the writes off across the restart. Before the restart, export"),
        _ => passive("so export first"),
    };
    // While a member is down, stopped, stalled or cut off, even one restart can cost the quorum.
    let lacks_member = |store: &Judgement| {
        let main = store.sides.first();
        main.is_some_and(|side| side.nodes.len() < store.members().len())
            || store.faults.iter().any(|fault| matches!(fault, Stalled(_)))
    };
    let before = match stores.values().any(lacks_member) {
        true => ". Stop no working member until all members work. Then restart one node",
        false => "",
    };
    let (wait, source) = (commands::wait(node, members.len()), quoted(source.as_str()));
    Some(
        first
            .text(" (")
            .command(format!("beamlink events export FILE --node {source}"))
            .text(format!("){before}, and stop no other node until "))
            .command(wait)
            .text(" succeeds. Afterwards run ")
            .command(format!("beamlink events compare FILE --node {source}"))
            .text(", and if events are missing, ")
            .command(format!(
                "beamlink events import FILE --keep-both --node {source}"
            )),
    )
}
