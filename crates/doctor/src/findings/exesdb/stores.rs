//! The stores of ExESDB. The node's crate judges each store, and this file turns its faults into
//! findings with remedies.

use std::collections::{BTreeMap, BTreeSet};

use super::foreign::{is_foreign, without_repairs};
use super::rescue::Rescue;
use super::stalls::{has_writing_majority, is_stalled, with_stalls};
use super::{cluster_monitor, commands, erased, members, version};
use crate::NodeName;
use crate::cluster::exesdb::store::{Judgement, ReplicaState, Side, StoreFault, View, listed};
use crate::cluster::exesdb::{LocalReplica, Replicas};
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::findings::majority::{answered, subject};
use crate::is_of_guest;
use crate::remedy::{Purpose, Role, Steps, connects, passive};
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
    found.extend(services.keys().filter_map(|node| {
        let (directory, free) = full_disk(node, services)?;
        let seen = format!("{free} KiB are free in {directory}");
        Some(Finding::new(
            Code::DiskFull,
            Subject::Node(node.clone()),
            seen,
        ))
    }));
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

/// Returns the findings about the faults of `stores`.
fn of_stores(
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
         needs a restart, which deletes the replica, so follow section 6 of docs/EXESDB.md",
    ));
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

/// Returns whether `finding` has the commands that merge the sides of a store.
pub(crate) fn merges(finding: &Finding) -> bool {
    finding.plan().has_command(Purpose::Delete)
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
            // Report all sides that are outside of the store in one finding, that of the first
            // side. One rescue must cover them all, because a remaining side can block the joins of
            // the others.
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
fn add_replacement(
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
