//! The stores that have lost the events which a running node has seen in them, or has saved.

use std::collections::{BTreeMap, BTreeSet};

use super::commands;
use crate::NodeName;
use crate::cluster::exesdb::store::Judgement;
use crate::code::{Code, restore};
use crate::finding::Finding;
use crate::findings::majority::subject;
use crate::remedy::passive;
use crate::survey::{Examined, Loss, Services, Survey};

/// A guest, and a loss that it knows of.
pub(super) type Report<'a> = (&'a NodeName, &'a Loss);

fn is_found(store: &str, services: &BTreeMap<NodeName, Services>) -> bool {
    let mut nodes = services.values();
    nodes.any(|own| own.first_events.get(store) == Some(&Ok(true)))
}

/// Returns whether the node with the services `own` did not say if it has the remembered events of
/// a store, and no other node has them.
pub(super) fn is_unknown(own: &Services, services: &BTreeMap<NodeName, Services>) -> bool {
    let mut stores = own.first_events.iter();
    stores.any(|(store, has_one)| has_one.is_err() && !is_found(store, services))
}

/// Returns the nodes that have said that they lack the remembered events of `store`.
fn lacking<'a>(store: &str, services: &'a BTreeMap<NodeName, Services>) -> Vec<&'a NodeName> {
    let lacks = |own: &Services| own.first_events.get(store) == Some(&Ok(false));
    let nodes = services.iter().filter(|(_, own)| lacks(own));
    nodes.map(|(node, _)| node).collect()
}

/// Returns whether no node that has answered has one of the remembered events of `store`.
fn is_erased(store: &str, judgement: &Judgement, services: &BTreeMap<NodeName, Services>) -> bool {
    // Believe only a leader that is not starting. After a crash, a replica looks empty until a
    // leader has told it to apply its log.
    let is_settled = |node: &NodeName| {
        let own = services.get(node).and_then(|own| own.replicas.get(store));
        own.is_none_or(|own| own.is_starting != Some(true))
    };
    let lacking = lacking(store, services);
    let mut leaders = judgement.sides.iter().flat_map(|side| &side.leader);
    leaders.any(|leader| lacking.contains(&leader) && is_settled(leader))
        && !is_found(store, services)
}

/// Returns those of the judged `stores` that have lost the events which a running node remembers.
pub fn erased_stores<'a>(
    stores: &BTreeMap<&'a str, Judgement>,
    services: &BTreeMap<NodeName, Services>,
) -> BTreeSet<&'a str> {
    let stores = stores.iter();
    let erased = stores.filter(|(store, judgement)| is_erased(store, judgement, services));
    erased.map(|(store, _)| *store).collect()
}

/// Returns whether the backup of `guest` counts as one of this cluster, and so may be restored into
/// it. The guest must be connected to a BEAM, and to each side of the store if one runs. It needs
/// no connection if the survey is its own, or if no BEAM answers.
pub(super) fn is_in_cluster(guest: &NodeName, store: Option<&Judgement>, survey: &Survey) -> bool {
    // Take the word of the BEAMs, because a hidden guest lists no node.
    let beams = || survey.nodes.iter().filter(|node| node.is_answering_beam());
    let has_guest = |beam: &&Examined| beam.facts.iter().any(|facts| facts.is_connected_to(guest));
    let peers = Vec::from_iter(beams().filter(has_guest).map(|beam| &beam.node));
    let mut sides = store.into_iter().flat_map(|store| &store.sides);
    let is_on_each_side = sides.all(|side| side.nodes.iter().any(|node| peers.contains(&node)));
    survey.is_from_inside || beams().next().is_none() || !peers.is_empty() && is_on_each_side
}

/// Returns the finding for a loss that is reported by a guest which may belong to another cluster.
/// It is a fault, because the guest may only have lost its connections, but advises no restore.
pub(super) fn of_unconnected((guest, loss): Report<'_>) -> Finding {
    let seen = format!(
        "this guest has seen a store {} lose events, but is not connected to all these nodes",
        loss.store
    );
    Finding::new(Code::StoreErased, subject(vec![guest.clone()]), seen)
        .means("the store may be that of another cluster")
        .advise(passive(
            "run the doctor again when the guest is connected. If its cluster no longer exists, \
             stop the guest, and keep its backup",
        ))
}

/// Returns a finding for each store that has lost its remembered events, or is in `reports`.
pub(super) fn findings(
    stores: &BTreeMap<&str, Judgement>,
    services: &BTreeMap<NodeName, Services>,
    reports: &[Report<'_>],
) -> Vec<Finding> {
    let mut erased = erased_stores(stores, services);
    erased.extend(reports.iter().map(|(_, loss)| loss.store.as_str()));
    let finding = |store: &str| {
        // Take the report of the guest whose backup can restore most.
        let reports = reports.iter().filter(|(_, loss)| loss.store == store);
        let best = reports.max_by_key(|(_, loss)| (loss.missing_events, loss.directory.is_some()));
        finding(store, stores.get(store), best.copied())
    };
    erased.into_iter().map(finding).collect()
}

fn finding(store: &str, judgement: Option<&Judgement>, report: Option<Report<'_>>) -> Finding {
    let sides = || judgement.into_iter().flat_map(|judgement| &judgement.sides);
    let mut nodes = Vec::from_iter(sides().flat_map(|side| side.nodes.clone()));
    let leader = sides().find_map(|side| side.leader.as_ref());
    let is_alone = report.is_some_and(|(_, loss)| loss.had_one_member);
    let node = leader.or(nodes.first());
    let remedy = |path, host| {
        let compare = commands::of_saved("compare", Some(path), None, Some(store), node);
        restore(
            commands::restore(path, store, node, is_alone),
            compare,
            host,
        )
    };
    let backup = report.and_then(|(guest, loss)| Some((guest.host(), loss.directory.as_deref()?)));
    let steps = match backup {
        Some((host, directory)) => remedy(directory, Some(host)),
        None => remedy("DIR", None).with_placeholders(),
    };
    let seen = match report {
        Some((
            guest,
            Loss {
                missing_events: count @ 1..,
                ..
            },
        )) => {
            format!("{store} lacks events that the backup of {guest} has saved, {count} in all")
        }
        _ => format!("{store}: no member that answers has the events that were seen there before"),
    };
    if nodes.is_empty() {
        nodes.extend(report.map(|(guest, _)| guest.clone()));
    }
    nodes.sort();
    Finding::new(Code::StoreErased, subject(nodes), seen).advise(steps)
}
