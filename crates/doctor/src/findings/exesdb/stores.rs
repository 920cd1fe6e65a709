//! The stores of ExESDB. The node's crate judges each store, and this file turns its faults into
//! findings with remedies.

use std::collections::{BTreeMap, BTreeSet};

use beamlink_wire::shell::quoted;

use crate::NodeName;
use crate::cluster::exesdb::store::{Judgement, Replica, STARTING, Side, StoreFault, View, listed};
use crate::code::Code;
use crate::dist::HandshakeError;
use crate::finding::{Finding, Subject};
use crate::findings::majority::{answered, subject};
use crate::is_of_guest;
use crate::survey::{Examined, Facts, Matrix, Obstacle, Services, Stage, Store};

/// Returns whether a node has started a moment ago, so that its stores and its Swarm cannot be
/// judged yet.
pub(crate) fn is_starting(node: &Examined) -> bool {
    let uptime = node.facts.as_ref().and_then(|facts| facts.uptime);
    uptime.is_some_and(|uptime| uptime < STARTING)
}

/// Judges each store that a node runs, or for which it has a gateway worker.
pub fn judgements<'a>(
    all: &'a [Examined],
    services: &'a BTreeMap<NodeName, Services>,
) -> BTreeMap<&'a str, Judgement> {
    let running = all.iter().flat_map(replicas).map(|store| &store.id);
    let served = services.values().flat_map(Services::workers);
    let ids: BTreeSet<&str> = running.chain(served).map(String::as_str).collect();
    let judged = |id| (id, Judgement::of(&views(id, all, services)));
    ids.into_iter().map(judged).collect()
}

fn replicas(node: &Examined) -> impl Iterator<Item = &Store> {
    node.stores.iter().flat_map(|stores| &stores.stores)
}

fn views(
    id: &str,
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> BTreeMap<NodeName, View> {
    let replica_of = |node| replicas(node).find(|store| store.id == id);
    let unknown = View {
        replica: Replica::Unknown,
        has_worker: false,
        is_starting: false,
    };
    // A node that does not answer us is up if others are connected to it, unless it is frozen.
    let listed = all
        .iter()
        .flat_map(|node| node.listed().unwrap_or_default());
    let listed = listed.filter(|node| !is_frozen(node, all));
    let mut views: BTreeMap<_, _> = listed.map(|it| (it.clone(), unknown.clone())).collect();
    // A part that is cut off still names the members and the leader that it had before. The finding
    // about the partition explains that. If it names other members, it is a store of its own.
    let parts = Matrix::of_those(all, Facts::is_beam).parts();
    let replicas_in = |part: &Vec<NodeName>| {
        let nodes = all.iter().filter(|node| part.contains(&node.node));
        Vec::from_iter(nodes.filter_map(replica_of))
    };
    let largest = parts.iter().rev().max_by_key(|it| replicas_in(it).len());
    let is_cut_off = |node: &NodeName, own: &Store| {
        largest.is_some_and(|part| {
            !part.contains(node) && replicas_in(part).iter().any(|it| it.members == own.members)
        })
    };
    for node in all.iter().filter(|node| node.facts.is_some()) {
        let replica = match replica_of(node) {
            Some(own) if is_cut_off(&node.node, own) => Replica::Unknown,
            Some(own) => Replica::Running {
                leader: own.leader.clone(),
                members: own.members.iter().flatten().cloned().collect(),
            },
            None if withheld_stores(node) => Replica::Unknown,
            None => Replica::Stopped,
        };
        let workers = services.get(&node.node).map(Services::workers);
        let view = View {
            replica,
            has_worker: workers.is_some_and(|workers| workers.iter().any(|store| store == id)),
            is_starting: is_starting(node),
        };
        views.insert(node.node.clone(), view);
    }
    views
}

/// Returns whether the node accepts connections and does not answer.
fn is_frozen(node: &NodeName, all: &[Examined]) -> bool {
    let node = all.iter().find(|one| one.node == *node);
    matches!(
        node.and_then(Examined::stopped),
        Some((
            Stage::Handshake,
            Obstacle::Handshake(HandshakeError::Silent { .. })
        )) | Some((Stage::Ping, _))
    )
}

/// Returns whether the node may run stores, and has not said which.
fn withheld_stores(node: &Examined) -> bool {
    let may_run =
        |facts: &Facts| facts.runs("khepri") || facts.is_beam() && facts.applications.is_empty();
    node.stores.is_none() && node.facts.as_ref().is_some_and(may_run)
}

/// Returns the findings about stores.
pub(crate) fn findings(all: &[Examined], services: &BTreeMap<NodeName, Services>) -> Vec<Finding> {
    let judgements = judgements(all, services);
    let mut found: Vec<Finding> = Vec::new();
    for (store, judgement) in &judgements {
        let faults = judgement.faults.iter();
        for new in faults.filter_map(|fault| finding(store, fault, judgement, all)) {
            // A node that is down is one finding, however many stores it has.
            let is_same = |old: &&mut Finding| (old.code, &old.subject) == (new.code, &new.subject);
            match found.iter_mut().find(is_same) {
                Some(old) => {
                    old.seen = format!("{}; {}", old.seen, new.seen);
                    old.evidence.extend(new.evidence);
                }
                None => found.push(new),
            }
        }
    }
    let mut add = |code, seen: &str, applies: &dyn Fn(&Examined, &Facts) -> bool| {
        let applies = |node: &&Examined| node.facts.iter().any(|facts| applies(node, facts));
        let nodes = Vec::from_iter(all.iter().filter(applies).map(|node| node.node.clone()));
        found.extend((!nodes.is_empty()).then(|| Finding::new(code, subject(nodes), seen)));
    };
    add(
        Code::StoreStarting,
        "started less than 30 s ago, and the store does not run there or has no other member",
        &|node, facts| {
            let has_none = node.stores.as_ref().is_some_and(|it| it.stores.is_empty());
            let needs_one = is_starting(node) && facts.runs("khepri") && facts.runs("ex_esdb");
            let mut stores = judgements.values();
            needs_one && has_none || stores.any(|store| store.starting.contains(&node.node))
        },
    );
    add(
        Code::StoreUnexamined,
        "a question about its stores, its gateway workers or ExESDB's defect got no answer in time",
        &|node, facts| {
            let no_gateway = services
                .get(&node.node)
                .is_some_and(|it| it.gateway.is_none());
            let has_store = facts.runs("khepri") || !judgements.is_empty();
            facts.runs_exesdb() && no_gateway || has_store && withheld_stores(node)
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
    found.extend(guests_first(all));
    found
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
        Finding::new(Code::StoreUnexamined, subject, "it did not answer")
            .remedy("run the doctor with the section `nodes`, which tells why")
    };
    new.map(finding).collect()
}

fn finding(
    store: &str,
    fault: &StoreFault,
    judgement: &Judgement,
    all: &[Examined],
) -> Option<Finding> {
    let new = |code, nodes: &[NodeName]| {
        Finding::new(code, subject(nodes.to_vec()), format!("{store}: {fault}"))
    };
    let one = std::slice::from_ref;
    Some(match fault {
        StoreFault::Split(sides) => {
            let others = sides.iter().skip(1).flat_map(|side| side.nodes.clone());
            let mut finding = new(Code::SplitBrain, &Vec::from_iter(others));
            for side in sides {
                if let Some(leader) = &side.leader {
                    finding = finding.evidence(&format!("side of {leader}"), listed(&side.nodes));
                }
            }
            with_rescue(finding, store, sides)
        }
        StoreFault::Outside(nodes) => {
            let mut sides = judgement.sides.clone();
            let first = sides.first()?.clone();
            sides.retain(|side| *side == first || side.nodes == *nodes);
            let finding = new(Code::MembersDiffer, nodes)
                .means(
                    "it was removed from the store, or the others were reset. Writes through it \
                     are not stored, and it may have events that the others lack",
                )
                .remedy(
                    "run the export commands below. Then stop it, move its data directory away, \
                     and start it again. When the wait command succeeds, run the import commands",
                );
            with_rescue(finding, store, &sides)
        }
        StoreFault::NoQuorum { absent, .. } => {
            let with_state = |finding: Finding, member: &NodeName| {
                let state = match answered(all).any(|(node, _)| node == member) {
                    true => "store stopped",
                    false if is_frozen(member, all) => "frozen",
                    false => "down",
                };
                finding.evidence(state, member)
            };
            absent.iter().fold(new(Code::NoQuorum, absent), with_state)
        }
        StoreFault::NoLeader(nodes) if judgement.sides.first()?.leader.is_some() => {
            new(Code::NoLeader, nodes)
                .means("it has lost the leader that the others follow: writes through it may fail")
                .remedy("check that it is connected to the leader; then restart it")
        }
        StoreFault::NoLeader(nodes) => new(Code::NoLeader, nodes),
        StoreFault::MembersDiffer(nodes) => new(Code::MembersDiffer, nodes),
        StoreFault::MemberDown(node) => new(Code::MemberDown, one(node)),
        StoreFault::Stopped(node) => new(Code::StoreStopped, one(node)),
        StoreFault::WorkerWithoutStore(node) => new(Code::StoreStopped, one(node))
            .means("clients that reach its gateway worker read empty streams, and cannot append"),
        // `cluster_monitor.rs` counts the guests, also where no store runs.
        _ => return None,
    })
}

/// Adds the commands that save the events of all sides in the store of the first one.
fn with_rescue(mut finding: Finding, store: &str, sides: &[Side]) -> Finding {
    let Some(kept) = sides.first().and_then(|side| side.nodes.first()) else {
        return finding;
    };
    let (kept, id) = (quoted(kept.as_str()), quoted(store));
    // Without a leader, nobody knows which replica of a side is the most complete.
    let sources = sides.iter().flat_map(|side| match &side.leader {
        Some(leader) => std::slice::from_ref(leader),
        None => &side.nodes,
    });
    let sources = sources.map(|node| (quoted(&format!("split-{store}-{node}.events")), node));
    let sources = Vec::from_iter(sources);
    for (file, node) in &sources {
        let node = quoted(node.as_str());
        let export = format!("beamlink events export {file} --store {id} --node {node} --replica");
        finding = finding.evidence("export", export);
    }
    // All stop first, because one that still runs would join at the start of another.
    let others = sides[1..].iter().flat_map(|side| &side.nodes);
    finding = others
        .clone()
        .fold(finding, |it, node| it.evidence("stop", node));
    for (count, node) in (sides[0].nodes.len() + 1..).zip(others) {
        let wait = format!("beamlink validate {kept} --replicas {count} --wait 120");
        finding = finding.evidence("start", node).evidence("wait", wait);
    }
    // The first side is imported too, because a restarted node can take its place.
    for (file, _) in &sources {
        let import =
            format!("beamlink events import {file} --store {id} --node {kept} --keep-both");
        finding = finding.evidence("import", import);
    }
    finding
}

/// Finds guests that ExESDB would choose as its coordinator, because their names come first.
fn guests_first(all: &[Examined]) -> Vec<Finding> {
    let stores: Vec<(&NodeName, &Facts)> = answered(all)
        .filter(|(_, facts)| facts.runs_a_store())
        .collect();
    let Some(lowest) = stores.iter().map(|(node, _)| node.as_str()).min() else {
        return Vec::new();
    };
    let mut guests: Vec<&NodeName> = stores.iter().flat_map(|(_, facts)| &facts.nodes).collect();
    guests.retain(|node| node.as_str() < lowest);
    guests.sort();
    guests.dedup();
    let finding = |node: &NodeName| {
        let seen =
            format!("it is in Node.list() and sorts before {lowest}, the first node with a store");
        Finding::new(Code::SortsFirst, Subject::Node(node.clone()), seen)
    };
    guests.into_iter().map(finding).collect()
}

#[cfg(test)]
mod tests;
