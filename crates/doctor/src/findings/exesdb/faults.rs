//! Turns the faults of a store, and the full disks that cause some, into findings with remedies.

use std::collections::BTreeMap;

use super::commands;
use super::foreign::is_foreign;
use super::members;
use super::rescue::Rescue;
use super::stalls::{has_writing_majority, is_stalled};
use crate::NodeName;
use crate::cluster::exesdb::store::{Judgement, Side, StoreFault, listed};
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::findings::majority::subject;
use crate::remedy::{Purpose, Role, connects, joins};
use crate::survey::{Examined, Services, Survey};

/// Returns the findings about the faults of `stores`.
pub(super) fn of_stores(
    stores: &BTreeMap<&str, Judgement>,
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<Finding> {
    let mut found: Vec<Finding> = Vec::new();
    for (store, judgement) in stores {
        for mut new in of_store(store, judgement, all, &Rescue::of(store, services)) {
            if new.code == Code::SplitBrain && merges(&new) {
                name_single_nodes(&mut new, store, services);
            }
            // Merge findings with the same code and subject, so that a node that is down gets one
            // finding, however many stores it has.
            let is_same = |old: &&mut Finding| (old.code, &old.subject) == (new.code, &new.subject);
            match found.iter_mut().find(is_same) {
                Some(old) => old.absorb(new),
                None => found.push(new),
            }
        }
    }
    found
}

/// Returns a finding for each of the `stores` that had several members, and has one left. Only a
/// running node reports that. Members that stop gracefully leave the store, so a visit cannot tell
/// it from a store that is meant to have one member.
pub(super) fn of_last_members(stores: &BTreeMap<&str, Judgement>, survey: &Survey) -> Vec<Finding> {
    let known = members::known(&survey.nodes, &survey.services).filter(|_| survey.is_from_inside);
    let found = known.filter_map(|(_, known)| {
        let store = known.store.as_str();
        let members = Vec::from_iter(stores.get(store)?.members());
        let [last] = members[..] else { return None };
        if known.members.len() < 2 || is_foreign(store, &survey.services) {
            return None;
        }
        let left = known.members.iter().filter(|node| *node != last);
        let seen = format!("{store}: all members but {last} have left the store");
        let removal = connects(". Only if the store is meant to have one member, restart `join`");
        let steps = joins("start the members that have left") + removal.role(Role::Removal);
        let finding = Finding::new(Code::MemberDown, subject(left.cloned().collect()), seen);
        let means = "the last replica is on that node, so one more stop erases the store";
        Some(finding.means(means).advise(steps))
    });
    found.collect()
}

/// Adds to the finding about a `split` store which nodes are `single`, and how to change that.
fn name_single_nodes(split: &mut Finding, store: &str, services: &BTreeMap<NodeName, Services>) {
    let single = services
        .iter()
        .filter(|(_, services)| services.replicas.is_single(store));
    let single = Vec::from_iter(single.map(|(node, _)| node.clone()));
    if single.is_empty() {
        return;
    }
    split.seen += &format!(
        ". ExESDB's db_type is `single` on {}, and such a node never joins another",
        listed(&single)
    );
    split.append(connects(
        ". Only after this rescue, set EX_ESDB_DB_TYPE=cluster on all nodes with the store. That \
         needs a restart, which deletes the replica, so follow docs/guides/operate-exesdb.md",
    ));
}

/// Returns whether `finding` has the commands that merge the sides of a store.
pub(crate) fn merges(finding: &Finding) -> bool {
    finding.plan().has_command(Purpose::Delete)
}

/// Returns whether the advice of `finding` is only to start members, and to wait for them.
pub(super) fn only_starts_members(finding: &Finding) -> bool {
    matches!(finding.code, Code::MemberDown | Code::NoQuorum)
}

/// Returns whether `finding` has the commands that export each side of a store.
pub(super) fn has_exports(finding: &Finding) -> bool {
    finding.plan().has_command(Purpose::Export)
}

fn of_store(
    store: &str,
    judgement: &Judgement,
    all: &[Examined],
    rescue: &Rescue<'_>,
) -> Vec<Finding> {
    let faults = judgement.faults.iter();
    let found = faults.filter_map(|fault| finding(store, fault, judgement, all, rescue));
    let mut found = Vec::from_iter(found);
    if !found.iter().any(merges) {
        found.extend(unfinished(store, judgement, rescue));
        return found;
    }
    // Drop `StoreStopped` for the nodes that an earlier rescue has exported. If that rescue has
    // deleted their replica, it cannot start while another replica holds khepri's lock.
    found.retain(|finding| match (finding.code, &finding.subject) {
        (Code::StoreStopped, Subject::Node(node)) => !rescue.noted.contains(node),
        _ => true,
    });
    found
}

/// Finds a rescue that was interrupted and has steps left, although no sides remain to be merged.
fn unfinished(store: &str, judgement: &Judgement, rescue: &Rescue<'_>) -> Option<Finding> {
    let side = judgement
        .sides
        .first()
        .filter(|side| side.leader.is_some())?;
    let new = |nodes: Vec<&NodeName>, seen: &str, commands| {
        let subject = subject(nodes.into_iter().cloned().collect());
        let seen = format!("{store}: a rescue has not finished: {seen}");
        let mut finding = Finding::new(Code::SplitBrain, subject, seen);
        finding.add_commands(commands);
        finding
    };
    let suspended = rescue.suspended_in(side);
    if !suspended.is_empty() {
        let seen = "ExESDB's StoreCluster is still suspended";
        let means = "it may hold khepri's lock, so that no node can start or join the store";
        return Some(new(suspended, seen, rescue.save(&judgement.sides)).means(means));
    }
    // Advise the import only if the store has no fault other than a member that is down. Otherwise
    // a node that has yet to join could still replace the store, and the imported events would be
    // lost.
    let is_harmless = |fault: &StoreFault| matches!(fault, StoreFault::MemberDown(_));
    if rescue.noted.is_empty() || !judgement.faults.iter().all(is_harmless) {
        return None;
    }
    let seen = "the replicas were exported, and the files have not been imported since";
    let steps = rescue.finish(judgement.leader()?, &judgement.starting);
    let finding = new(Vec::from_iter(rescue.noted.iter().copied()), seen, steps)
        .means("the store is whole again, but some events may be only in those files")
        .advise(connects(
            "if a node of another cluster, such as staging, was exported too, move its file away: \
             the import takes all. Run the commands that the doctor prints in the directory with \
             those files. Only if the files are gone for good, run just the `rpc` of the command \
             `compare`, which ends this finding",
        ));
    Some(finding)
}

fn finding(
    store: &str,
    fault: &StoreFault,
    judgement: &Judgement,
    all: &[Examined],
    rescue: &Rescue<'_>,
) -> Option<Finding> {
    let new = |code, nodes: &[NodeName]| {
        Finding::new(code, subject(nodes.to_vec()), format!("{store}: {fault}"))
    };
    let stopped = |node: &NodeName| {
        let finding = new(Code::StoreStopped, std::slice::from_ref(node));
        finding.command(Purpose::Fix, commands::start(store, node))
    };
    Some(match fault {
        StoreFault::Split(sides) => {
            let sides = &rescue.kept_first(sides);
            let others = sides.iter().skip(1).flat_map(|side| side.nodes.clone());
            let mut finding = new(Code::SplitBrain, &Vec::from_iter(others));
            for side in sides {
                if let Some(leader) = &side.leader {
                    finding = finding.evidence(&format!("side of {leader}"), listed(&side.nodes));
                }
            }
            with_rescue(finding, rescue, sides, all)
        }
        // Print no rescue commands while the main side has no leader. No node can join a store
        // without a leader, and a change of its members may still be pending.
        StoreFault::Outside(nodes) if judgement.sides.first()?.leader.is_none() => {
            new(Code::MembersDiffer, nodes).advise(connects(
                "stop no node. Fix the other findings first, so that the store has a leader, and \
                 run the doctor again",
            ))
        }
        StoreFault::Outside(nodes) => {
            let is_outside = |side: &&Side| {
                let fault = StoreFault::Outside(side.nodes.clone());
                judgement.faults.contains(&fault)
            };
            let (first, others) = judgement.sides.split_first()?;
            let outside = Vec::from_iter(others.iter().filter(is_outside).cloned());
            // Return a finding only for the first outside side, and include the others in it. They
            // need one common rescue, because a side that is left out can block the joins.
            if outside.first()?.nodes != *nodes {
                return None;
            }
            let nodes = Vec::from_iter(outside.iter().flat_map(|side| side.nodes.clone()));
            let seen = format!("{store}: {}", StoreFault::Outside(nodes.clone()));
            let sides = [vec![first.clone()], outside].concat();
            let finding = Finding::new(Code::MembersDiffer, subject(nodes), seen)
                .means(
                    "it was removed from the store, or the others were reset. Writes through it \
                     are not stored, and it may have events that the others lack",
                )
                .advise(Code::SplitBrain.steps());
            with_rescue(finding, rescue, &sides, all)
        }
        StoreFault::NoQuorum { absent, .. } => {
            let with_state = |finding: Finding, member: &NodeName| match all
                .iter()
                .find(|node| node.node == *member)
            {
                Some(node) if node.replicas().any(|it| it.id == store) => {
                    finding.evidence("in another store", member)
                }
                Some(node) if node.facts.is_some() => {
                    let finding = finding.evidence("store stopped", member);
                    finding.command(Purpose::Fix, commands::start(store, member))
                }
                Some(node) if node.is_frozen() => finding.evidence("frozen", member),
                Some(node) if node.is_down() => finding.evidence("down", member),
                _ => finding.evidence("no answer", member),
            };
            absent.iter().fold(new(Code::NoQuorum, absent), with_state)
        }
        StoreFault::NoLeader(nodes) if judgement.sides.first()?.leader.is_some() => {
            new(Code::NoLeader, nodes)
                .means("it has lost the leader that the others follow: writes through it may fail")
        }
        StoreFault::NoLeader(nodes) => new(Code::NoLeader, nodes),
        StoreFault::MembersDiffer(nodes) => new(Code::MembersDiffer, nodes),
        StoreFault::MemberDown(node) => {
            let running = judgement.sides.first()?.nodes.first()?;
            new(Code::MemberDown, std::slice::from_ref(node))
                .command(Purpose::Remove, commands::remove(store, running, node))
        }
        StoreFault::Stalled(node) => {
            let mut finding = new(Code::MemberStalled, std::slice::from_ref(node));
            finding.costs_quorum = !has_writing_majority(judgement);
            finding
        }
        StoreFault::WorkersHang(nodes) => {
            let mut finding = new(Code::WorkerHangs, nodes);
            let repair = |node| (Purpose::Fix, commands::release_workers(store, node).into());
            finding.add_commands(nodes.iter().map(repair));
            finding
        }
        StoreFault::Stopped(node) => stopped(node),
        StoreFault::WorkerWithoutStore(node) => stopped(node)
            .means("clients that reach its gateway worker read empty streams, and cannot append"),
        // Skip `TooManyGuests`. `cluster_monitor.rs` reports that, also if no store runs.
        _ => return None,
    })
}

/// Adds the commands that merge the events of all `sides` into the store of the first side.
fn with_rescue(
    mut finding: Finding,
    rescue: &Rescue<'_>,
    sides: &[Side],
    all: &[Examined],
) -> Finding {
    let nodes = Vec::from_iter(sides.iter().flat_map(|side| &side.nodes));
    let kept = all.iter().find(|node| nodes.first() == Some(&&node.node));
    if kept.is_some_and(|kept| nodes.iter().skip(1).any(|node| !kept.lists(node))) {
        finding.append(connects(
            ". The sides are not connected: repair that after the exports",
        ));
    }
    finding.add_commands(rescue.merge(sides));
    finding
}

/// Returns a finding for each node whose disk is full.
pub(super) fn of_full_disks(
    services: &BTreeMap<NodeName, Services>,
) -> impl Iterator<Item = Finding> {
    services.keys().filter_map(|node| {
        let (directory, free) = full_disk(node, services)?;
        let seen = format!("{free} KiB are free in {directory}");
        Some(Finding::new(
            Code::DiskFull,
            Subject::Node(node.clone()),
            seen,
        ))
    })
}

/// Returns the data directory of `node` and the KiB that are free there, if its disk is full.
fn full_disk<'a>(
    node: &NodeName,
    services: &'a BTreeMap<NodeName, Services>,
) -> Option<&'a (String, u64)> {
    const FULL_KIB: u64 = 1024;
    let gateway = services.get(node)?.gateway.as_ref().ok()?.as_ref()?;
    gateway.disk.as_ref().filter(|(_, free)| *free < FULL_KIB)
}

/// Adds commands that replace the replicas of a node with a full disk or a stopped store, because
/// ra can lose entries of its log on a full disk. A store gets such a command only if a majority of
/// its members run it on other nodes whose disks are not full.
pub(super) fn add_replacement(
    finding: &mut Finding,
    judgements: &BTreeMap<&str, Judgement>,
    services: &BTreeMap<NodeName, Services>,
) {
    let (Code::DiskFull | Code::StoreStopped, Subject::Node(node)) =
        (finding.code, &finding.subject)
    else {
        return;
    };
    let node = &node.clone();
    for (store, side) in judgements
        .iter()
        .filter_map(|(id, it)| Some((id, it.sides.first()?)))
    {
        let is_sound = |other: &&NodeName| *other != node && full_disk(other, services).is_none();
        let mut sound = Vec::from_iter(side.nodes.iter().filter(is_sound));
        sound.retain(|other| !is_stalled(other, store, services));
        let is_possible = side.members.contains(node) && sound.len() * 2 > side.members.len();
        if let Some(kept) = sound.first().filter(|_| is_possible) {
            let command = commands::replace(store, node, kept);
            finding.add_commands([(Purpose::Replace, command.into())]);
        }
    }
}
