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
use crate::cluster::exesdb::store::StoreFault::{NoQuorum, Outside, Split};
use crate::code::Code;
use crate::finding::Finding;
use crate::phrases::{
    ERL_AFLAGS, GIVE_ALL_NODES, NEXT_START, RELEASE_NODE, RESTART_NO_NODE, START_ALL_NODES,
    START_THAT_NODE_AS,
};
use crate::survey::{Examined, Services};

/// The findings whose remedy changes how a node is started.
const AT_NEXT_START: &[Code] = &[
    Code::NameForm,
    Code::StrategyMalformed,
    Code::StrategyNotRunning,
    Code::StrategyListsNobody,
    Code::StrategyWrongNames,
    Code::SameNameTwice,
    Code::HostResolvesElsewhere,
    Code::EpmdSilent,
    Code::StalePort,
    Code::TlsOnly,
    Code::PlainOnly,
    Code::CertificateAuthority,
    Code::CertificateMissing,
    Code::TlsVersions,
    Code::TlsCiphers,
    Code::PortFiltered,
    Code::PortClosed,
    Code::CookieMismatch,
    Code::FlagsRejected,
    Code::DnsEmpty,
    Code::DnsFamilies,
    Code::MulticastJoin,
    Code::NoBroadcast,
    Code::GossipPortTaken,
    Code::GossipNoRoute,
    Code::NoSuchInterface,
    Code::DeafIfAddr,
    Code::GroupNotJoined,
    Code::AddressIsUnicast,
    Code::EpmdAlien,
    Code::KubernetesNoMatch,
    Code::KubernetesOtherName,
    Code::GossipStrategyDiffers,
    Code::PlainHeartbeats,
    Code::SecretDiffers,
    Code::AddressDiffers,
    Code::PortDiffers,
    Code::GossipBlocked,
    Code::NotGossiping,
    Code::StrategyNeverRetries,
    Code::NodeAlone,
    Code::ClusterMonitorCrashes,
    Code::TlsOptionsDiffer,
    Code::TlsOld,
    Code::KernelDiffers,
    Code::NearLimit,
    Code::HiddenMember,
    Code::LoopbackName,
    Code::WeakSecret,
    Code::WeakCookie,
];

/// Phrases which show that a remedy gives a node a new name or flag, and so needs a restart, even
/// if its code is not in `AT_NEXT_START`.
const OF_NEXT_START: [&str; 6] = [
    RELEASE_NODE,
    START_THAT_NODE_AS,
    ERL_AFLAGS,
    GIVE_ALL_NODES,
    START_ALL_NODES,
    NEXT_START,
];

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
        finding.remedy += &format!(". An ExESDB node deletes its replica when it stops, {advice}");
    }
}

fn needs_restart(finding: &Finding) -> bool {
    let mut phrases = OF_NEXT_START.iter();
    AT_NEXT_START.contains(&finding.code) || phrases.any(|phrase| finding.remedy.contains(phrase))
}

/// Returns the second half of the warning, which says what to do. Returns `None` if no examined
/// node has a replica that needs the warning.
fn advice(
    found: &[Finding],
    all: &[Examined],
    lone: &[&NodeName],
    services: &BTreeMap<NodeName, Services>,
) -> Option<String> {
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
        return Some(format!("and {CANNOT_EXPORT}"));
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
        return Some(format!(
            "so {RESTART_NO_NODE} until the split store is repaired"
        ));
    }
    if faults().any(|fault| matches!(fault, NoQuorum { .. })) {
        return Some(format!(
            "so {RESTART_NO_NODE} until the store has a quorum again"
        ));
    }
    members.extend(nodes.flat_map(|node| node.store_members()));
    let sizes = stores.values().map(|store| store.members().len());
    let first = match sizes.min().unwrap_or(members.len()) {
        // With so few members, one restart can erase the store, so the export must have every
        // event.
        ..=2 => format!(
            "so {}. Keep the writes off across the restart. Before the restart, export",
            cluster_monitor::stop_writes(all, services)
        ),
        _ => "so export first".to_owned(),
    };
    // While a member is down, stopped or cut off, even the first restart can cost the quorum.
    let lacks_member = |store: &Judgement| {
        let main = store.sides.first();
        main.is_some_and(|side| side.nodes.len() < store.members().len())
    };
    let before = match stores.values().any(lacks_member) {
        true => ". Stop no working member until all members work. Then restart one node",
        false => "",
    };
    let (wait, source) = (commands::wait(node, members.len()), quoted(source.as_str()));
    Some(format!(
        "{first} (`beamlink events export FILE --node {source}`){before}, and stop no other node \
         until `{wait}` succeeds. Afterwards run `beamlink events compare FILE --node {source}`, \
         and if events are missing, `beamlink events import FILE --keep-both --node {source}`"
    ))
}
