//! The stores of ExESDB. This file has the node's crate judge each store by what the nodes have
//! answered, and collects all findings about stores.

use std::collections::{BTreeMap, BTreeSet};

use super::faults::{add_replacement, of_full_disks, of_last_members, of_stores};
use super::foreign::{is_foreign, without_repairs};
use super::stalls::with_stalls;
use super::{cluster_monitor, erased, members, version};
use crate::NodeName;
use crate::cluster::exesdb::store::{Judgement, ReplicaState, View};
use crate::cluster::exesdb::{LocalReplica, Replicas};
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::findings::majority::{answered, subject};
use crate::is_of_guest;
use crate::remedy::{Role, Steps, passive};
use crate::survey::{Examined, Facts, Matrix, Services, Store, Survey};

/// What the doctor has seen of a node that is still joining its store.
const JOINING: &str = "the store does not run there yet, has no other member there, or is still \
    being copied or replaced";

/// Judges each store that a node runs, or for which it has a gateway worker.
pub fn judgements<'a>(
    all: &'a [Examined],
    services: &'a BTreeMap<NodeName, Services>,
) -> BTreeMap<&'a str, Judgement> {
    let running = all.iter().flat_map(Examined::replicas).map(|it| &it.id);
    let gateways = services.values().flat_map(|it| it.gateway.iter().flatten());
    let served = gateways.flat_map(|gateway| &gateway.workers);
    let ids: BTreeSet<&str> = running.chain(served).map(String::as_str).collect();
    let judged = |id| with_stalls(Judgement::of(&views(id, all, services)), id, services);
    ids.into_iter().map(|id| (id, judged(id))).collect()
}

/// Returns the replicas of the store `id` on the nodes of `part`.
fn replicas_in<'a>(part: &[NodeName], id: &str, all: &'a [Examined]) -> Vec<&'a Store> {
    let nodes = all.iter().filter(|node| part.contains(&node.node));
    Vec::from_iter(nodes.flat_map(Examined::replicas).filter(|it| it.id == id))
}

fn views(
    id: &str,
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> BTreeMap<NodeName, View> {
    // Count a node as up, with an unknown replica, if it answers other nodes or if no attempt to
    // reach it has failed. The latter covers a peer that has only just connected, and has not been
    // asked yet. The loop below replaces the views of the nodes that have answered.
    let heard = all.iter().flat_map(|node| {
        let listed = node.listed().unwrap_or_default().iter();
        listed.filter(|other| node.hears(other, services))
    });
    let unasked = all.iter().filter(|node| node.stopped().is_none());
    let up = heard.chain(unasked.map(|node| &node.node));
    let mut views: BTreeMap<_, _> = up.map(|it| (it.clone(), View::UNKNOWN)).collect();
    // Ignore a replica outside of the largest part of a partition if it names the same members as a
    // replica inside. It is only cut off and still reports its old leader, which the finding about
    // the partition explains. A replica that names other members is a separate store.
    let parts = Matrix::working(all, services).parts();
    let largest = parts
        .iter()
        .rev()
        .max_by_key(|it| replicas_in(it, id, all).len());
    let is_cut_off = |node: &NodeName, own: &Store| {
        largest.is_some_and(|part| {
            let mut others = replicas_in(part, id, all).into_iter();
            !part.contains(node) && others.any(|it| it.members == own.members)
        })
    };
    for node in all.iter().filter(|node| node.facts.is_some()) {
        let replica = match node.replicas().find(|store| store.id == id) {
            Some(own) if is_cut_off(&node.node, own) => ReplicaState::Unknown,
            Some(own) => ReplicaState::Running {
                leader: own.leader.clone(),
                members: own.members.iter().flatten().cloned().collect(),
            },
            None if withheld_stores(node) => ReplicaState::Unknown,
            None => ReplicaState::Stopped,
        };
        let services = services.get(&node.node);
        let own = services.and_then(|it| it.replicas.get(id));
        let view = View {
            replica,
            has_worker: services.and_then(|it| it.has_worker(id)),
            is_starting: own.map_or(Some(node.is_starting()), |it| it.is_starting),
            may_join: own.is_some_and(|it| it.may_join),
            has_events: services.and_then(|it| it.streams.get(id)) > Some(&0),
        };
        views.insert(node.node.clone(), view);
    }
    views
}

/// Returns a sentence for each store and each part of a partition, which says whether the store has
/// a quorum in that part.
pub(crate) fn quorums(all: &[Examined], services: &BTreeMap<NodeName, Services>) -> String {
    let parts = Matrix::working(all, services).parts();
    let mut text = String::new();
    for id in judgements(all, services).keys() {
        for part in &parts {
            let replicas = replicas_in(part, id, all);
            let members = replicas.iter().flat_map(|it| it.members.iter().flatten());
            let members = BTreeSet::from_iter(members);
            // Also count the members whose replica is unknown, because they may run the store in
            // this part: those that did not name their stores, and those that only answer other
            // nodes of the part.
            let on_side = || all.iter().filter(|node| part.contains(&node.node));
            let may_run = |member: &&&NodeName| match on_side().find(|it| it.node == ***member) {
                Some(node) => withheld_stores(node),
                None => on_side().any(|node| node.hears(member, services)),
            };
            let unknown = members.iter().filter(may_run).count();
            let (running, members) = (replicas.len(), members.len());
            let has = match (running * 2 > members, (running + unknown) * 2 > members) {
                (true, _) => "has a",
                (false, true) => "may have a",
                (false, false) => "has no",
            };
            if let (Some(node), 1..) = (part.first(), members) {
                text += &format!(
                    ". The store {id} {has} quorum on the side of {node}, where {running} of its \
                     {members} members can be seen to run it"
                );
            }
        }
    }
    text
}

/// Returns whether the node may run stores, and has not said which.
pub(super) fn withheld_stores(node: &Examined) -> bool {
    node.stores.is_none() && node.facts.as_ref().is_some_and(|it| it.runs("khepri"))
}

/// Returns whether `node` may have replicas that its `services` do not show.
pub(super) fn has_unknown_replicas(node: &Examined, services: &Services) -> bool {
    withheld_stores(node) && services.replicas == Replicas::default()
}

/// Returns the replicas in the `services` of `node` that have events, or may have some.
pub(super) fn nonempty_replicas<'a>(
    node: &'a Examined,
    services: &'a Services,
) -> impl Iterator<Item = &'a LocalReplica> {
    let replicas = services.replicas.stores.iter();
    replicas.filter(|replica| match services.streams.get(replica.id.as_str()) {
        Some(streams) => *streams > 0,
        // If the number of streams is unknown, assume that there are events, unless the store is
        // starting on a node that has peers. Such a node has restarted, and is often too busy to
        // count the streams of its new, empty store.
        None => replica.is_starting != Some(true) || node.is_alone(),
    })
}

/// Returns the findings about stores, without what guests know.
pub(crate) fn findings(all: &[Examined], services: &BTreeMap<NodeName, Services>) -> Vec<Finding> {
    with_losses(all, services, &[])
}

/// Returns the findings about stores, with the losses that guests know of.
pub(crate) fn of_survey(survey: &Survey) -> Vec<Finding> {
    let judgements = judgements(&survey.nodes, &survey.services);
    let losses = survey.nodes.iter().flat_map(|guest| {
        let losses = survey.losses.get(&guest.node).into_iter().flatten();
        losses.map(|loss| (&guest.node, loss))
    });
    let (ours, foreign): (Vec<_>, Vec<_>) = losses.partition(|(guest, loss)| {
        erased::is_in_cluster(guest, judgements.get(loss.store.as_str()), survey)
    });
    let mut found = with_losses(&survey.nodes, &survey.services, &ours);
    found.extend(foreign.into_iter().map(erased::of_unconnected));
    found.extend(of_last_members(&judgements, survey));
    found
}

fn with_losses(
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
    losses: &[erased::Report<'_>],
) -> Vec<Finding> {
    if let Some(unsupported) = version::finding(services) {
        // Look for guests whose names sort first only if the version is unsupported. ExESDB 0.11
        // never asks its coordinator, so the order of names matters only to other versions.
        return [guests_first(all), vec![unsupported]].concat();
    }
    let mut found = Vec::new();
    let (foreign, judgements): (BTreeMap<_, _>, BTreeMap<_, _>) = judgements(all, services)
        .into_iter()
        .partition(|(store, _)| is_foreign(store, services));
    found.extend(of_full_disks(services));
    found.extend(of_stores(&judgements, all, services));
    found.extend(erased::findings(&judgements, services, losses));
    let mut add = |code, seen: &str, applies: &dyn Fn(&Examined, &Facts) -> bool| {
        let applies = |node: &&Examined| node.facts.iter().any(|facts| applies(node, facts));
        let nodes = Vec::from_iter(all.iter().filter(applies).map(|node| node.node.clone()));
        found.extend((!nodes.is_empty()).then(|| Finding::new(code, subject(nodes), seen)));
    };
    add(Code::StoreStarting, JOINING, &|node, facts| {
        let has_none = node.stores.as_ref().is_some_and(|it| it.stores.is_empty());
        let needs_one = facts.is_starting() && facts.runs("khepri") && facts.runs("ex_esdb");
        let mut stores = judgements.values();
        needs_one && has_none
            || stores.any(|store| store.starting.contains(&node.node))
            || will_replace_replica(&node.node, &judgements, services)
    });
    add(
        Code::StoreUnexamined,
        "a question about its stores, Swarm or ExESDB's gateway got no answer in time",
        &|node, _| {
            let is_unknown = |own: &Services| {
                let is_unwatched = own.logs.is_err() || own.workers.is_err();
                let is_unchecked = erased::is_unknown(own, services);
                own.gateway.is_err() || own.swarm.is_err() || is_unwatched || is_unchecked
            };
            services.get(&node.node).is_some_and(is_unknown) || withheld_stores(node)
        },
    );
    let silent = all.iter().filter(|node| {
        let stores = node.stores.as_ref();
        stores.is_some_and(|stores| stores.swarm == Some(false))
    });
    found.extend(silent.map(|node| {
        let seen = "its Swarm.Tracker did not answer sys:get_state/2 within 3 s";
        Finding::new(Code::SwarmSilent, Subject::Node(node.node.clone()), seen)
    }));
    for finding in &mut found {
        add_replacement(finding, &judgements, services);
        if finding.plan().steps.has(Role::StopWrites) {
            let steps = Steps::sentences(cluster_monitor::stop_writes(all, services));
            finding.revise(|remedy| remedy.steps.fill(Role::StopWrites, &steps));
        }
    }
    let settled = Vec::from_iter(judgements.values().filter_map(settled_node));
    if !settled.is_empty() {
        let wait = members::wait(settled, all, services);
        for finding in &mut found {
            finding.revise(|remedy| remedy.steps.fill(Role::Wait, &wait));
        }
    }
    found.extend(of_foreign_stores(&foreign, all, services));
    found
}

/// Returns the findings about `stores`, which belong to applications other than ExESDB.
fn of_foreign_stores(
    stores: &BTreeMap<&str, Judgement>,
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<Finding> {
    let mut found = of_stores(stores, all, services);
    let starting = BTreeSet::from_iter(stores.values().flat_map(|store| store.starting.clone()));
    if !starting.is_empty() {
        let subject = subject(Vec::from_iter(starting));
        found.push(Finding::new(Code::StoreStarting, subject, JOINING));
    }
    found.into_iter().map(without_repairs).collect()
}

/// Returns whether `node` is about to replace its replica, because it has come back from a crash as
/// a member and has not rejoined yet. Stores with faults are ignored, because ExESDB is then often
/// too busy to say whether it will rejoin.
fn will_replace_replica(
    node: &NodeName,
    judgements: &BTreeMap<&str, Judgement>,
    services: &BTreeMap<NodeName, Services>,
) -> bool {
    let gateways = services.get(node).into_iter();
    let gateways = gateways.flat_map(|services| services.gateway.iter().flatten());
    let joining = gateways.flat_map(|gateway| &gateway.joining);
    let mut stores = joining.filter_map(|id| judgements.get(id.as_str()));
    stores.any(|store| store.faults.is_empty() && store.members().len() > 1)
}

/// Returns a node that runs `store` and is not starting. One that is starting may not have met the
/// other members yet, and so cannot tell their number.
fn settled_node(store: &Judgement) -> Option<&NodeName> {
    let mut nodes = store.sides.iter().flat_map(|side| &side.nodes);
    nodes.find(|node| !store.starting.contains(node))
}

/// Returns a finding for each node that others list and that did not answer us, unless `found` has
/// one about it. It may run another side of a store.
pub(crate) fn unasked(all: &[Examined], found: &[Finding]) -> Vec<Finding> {
    let stores = answered(all).filter(|(_, facts)| facts.runs_exesdb());
    let listed: BTreeSet<&NodeName> = stores.flat_map(|(_, facts)| &facts.nodes).collect();
    let silent = all.iter().filter(|node| {
        node.facts.is_none() && listed.contains(&node.node) && !is_of_guest(node.node.name())
    });
    let subjects = silent.map(|node| Subject::Node(node.node.clone()));
    let new = subjects.filter(|subject| found.iter().all(|old| old.subject != *subject));
    let finding = |subject| {
        Finding::new(Code::StoreUnexamined, subject, "it did not answer").advise(passive(
            "run the doctor with the section `nodes`, which tells why",
        ))
    };
    new.map(finding).collect()
}

/// Finds guests that ExESDB would choose as its coordinator, because their names come first.
fn guests_first(all: &[Examined]) -> Vec<Finding> {
    let stores = || answered(all).filter(|(_, facts)| facts.runs_a_store());
    let members = all.iter().flat_map(Examined::store_members);
    let Some(lowest) = stores().map(|(node, _)| node).chain(members).min() else {
        return Vec::new();
    };
    // A node that does not answer, or still boots, may be one with a store.
    let is_guest = |node: &NodeName| {
        let is_settled = |facts: &Facts| !facts.is_beam() || !facts.is_starting();
        is_of_guest(node.name()) || answered(all).any(|(it, facts)| it == node && is_settled(facts))
    };
    let listed: BTreeSet<&NodeName> = stores().flat_map(|(_, facts)| &facts.nodes).collect();
    let guests = listed.into_iter().filter(|it| *it < lowest && is_guest(it));
    let finding = |node: &NodeName| {
        let seen =
            format!("it is in Node.list() and sorts before {lowest}, the first node with a store");
        Finding::new(Code::SortsFirst, Subject::Node(node.clone()), seen)
    };
    guests.map(finding).collect()
}

#[cfg(test)]
pub(in crate::findings) mod tests;
