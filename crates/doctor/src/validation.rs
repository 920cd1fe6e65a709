//! The checks of `beamlink validate`.
//!
//! They evaluate the data in a [`Report`](crate::Report), and do no I/O.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::code::Code;
use super::finding::Finding;
use super::findings::{
    judgements, of_defect, of_mnesia, of_stores, of_swarm, of_version, starting_swarm,
};
use super::severity::Severity;
use super::survey::{Examined, Services, Topic};
use crate::NodeName;

/// The result of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// Everything is as it should be.
    Passed,
    /// Something is wrong.
    Failed,
    /// There is nothing to check, the check does not apply to this version of ExESDB, or it is too
    /// early for it.
    Absent,
}

/// A completed check, with its outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Check {
    /// What was checked.
    pub name: &'static str,
    /// The result.
    pub outcome: Outcome,
    /// A description of what the check observed.
    pub seen: String,
}

impl Check {
    /// Creates a check that has passed if `faults` is empty, with `passed` as its description.
    /// Otherwise the check has failed, and its description lists the faults.
    pub fn new(name: &'static str, faults: &[String], passed: impl Into<String>) -> Check {
        match faults {
            [] => Check {
                name,
                outcome: Outcome::Passed,
                seen: passed.into(),
            },
            _ => Check {
                name,
                outcome: Outcome::Failed,
                seen: faults.join("; "),
            },
        }
    }

    /// Creates a check with the outcome [`Outcome::Absent`].
    pub fn absent(name: &'static str, seen: impl Into<String>) -> Check {
        Check {
            name,
            outcome: Outcome::Absent,
            seen: seen.into(),
        }
    }
}

/// Returns the members among `nodes`: BEAMs that are not hidden. Guests such as beamlink and remote shells do not count.
pub fn members(nodes: &[Examined]) -> Vec<&Examined> {
    let is_member = |node: &&Examined| {
        let facts = node.facts.as_ref();
        facts.is_some_and(|facts| facts.is_beam() && !facts.hidden)
    };
    nodes.iter().filter(is_member).collect()
}

/// Checks that the cluster has exactly `expected` members, and that each node was reached that is
/// in `named`, in a member's `Node.list()`, or in a member's store.
///
/// Any other node, such as one known only from its heartbeats, may belong to another cluster. It is
/// reported as unreachable only if members are missing.
pub fn members_check(nodes: &[Examined], named: &[NodeName], expected: usize) -> Check {
    let members = members(nodes);
    let belongs = |node: &NodeName| {
        let knows = |member: &&Examined| {
            member.lists(node) || member.store_members().any(|name| name == node)
        };
        named.contains(node) || members.iter().any(knows)
    };
    let names: Vec<&str> = members.iter().map(|node| node.node.as_str()).collect();
    let names = names.join(" ");
    let mut faults = Vec::new();
    if members.len() != expected {
        let found = members.len();
        faults.push(match found {
            0 => format!("{expected} expected, none found"),
            _ => format!("{expected} expected, {found} found: {names}"),
        });
    }
    let missing = members.len() < expected;
    for node in nodes.iter().filter(|node| missing || belongs(&node.node)) {
        if let Some((stage, _)) = node.stopped() {
            faults.push(format!(
                "{} is unreachable: {} failed",
                node.node,
                stage.name()
            ));
        }
    }
    Check::new(
        "members",
        &faults,
        format!("{expected} of {expected}: {names}"),
    )
}

/// Checks that each member has all other members in its `Node.list()`. The outcome is
/// [`Outcome::Absent`] if there is no member.
pub fn lists_check(members: &[&Examined]) -> Check {
    connections_check(members, &BTreeMap::new())
}

/// Like [`lists_check`], but also fails for members that list each other and get no answer from
/// each other, as in the first minute of a partition.
pub fn connections_check(members: &[&Examined], services: &BTreeMap<NodeName, Services>) -> Check {
    if members.is_empty() {
        return Check::absent("lists", "no member was examined");
    }
    let mut faults = Vec::new();
    for node in members {
        let others = members.iter().filter(|other| other.node != node.node);
        let (listed, missing): (Vec<&Examined>, _) = others.partition(|it| node.lists(&it.node));
        let silent = listed.into_iter().filter(|other| {
            !node.hears(&other.node, services) && !other.hears(&node.node, services)
        });
        for (fault, others) in [
            ("does not list", missing),
            ("gets no answer from", silent.collect()),
        ] {
            let names = Vec::from_iter(others.iter().map(|it| it.node.as_str())).join(", ");
            faults.extend((!others.is_empty()).then(|| format!("{} {fault} {names}", node.node)));
        }
    }
    Check::new("lists", &faults, "each lists all others")
}

/// Checks that each member has a gossip socket open on the port `wanted`, which defaults to the one
/// that most members use. The outcome is [`Outcome::Absent`] if no member uses gossip. A
/// member without a store or gossip settings is exempt if it is connected to one that gossips.
pub fn gossip_check(members: &[&Examined], wanted: Option<u16>) -> Check {
    let mut ports: BTreeMap<u16, usize> = BTreeMap::new();
    for node in members {
        let gossip = node.facts.as_ref().and_then(|facts| facts.gossip.as_ref());
        if let Some(gossip) = gossip {
            *ports.entry(gossip.port).or_default() += 1;
        }
    }
    let most = ports.into_iter().max_by_key(|(_, count)| *count);
    let has_told = |node: &&&Examined| {
        let has_answered = node.facts.iter().any(|facts| facts.gossips.is_some());
        has_answered && !node.is_gossip_unknown()
    };
    let Some((port, _)) = most else {
        return match members.iter().all(|node| has_told(&node)) {
            true => Check::absent("gossip", "no node gossips"),
            false if members.iter().any(|node| node.gossips()) => {
                Check::absent("gossip", "no node has told its gossip port")
            }
            false => Check::absent("gossip", "no node has said that it gossips"),
        };
    };
    let port = wanted.unwrap_or(port);
    let fault = |node: &&Examined| {
        let facts = node.facts.as_ref()?;
        let is_peer = |other: &&Examined| other.gossips() && node.lists(&other.node);
        let is_exempt = !facts.runs_a_store() && members.iter().any(is_peer);
        let node = &node.node;
        match &facts.gossip {
            None if is_exempt => None,
            None => Some(format!("{node} does not gossip")),
            Some(gossip) if gossip.socket.is_none() => Some(format!(
                "{node} is configured to gossip, but has no gossip socket open"
            )),
            Some(gossip) if gossip.port != port => {
                Some(format!("{node} has port {} open, not {port}", gossip.port))
            }
            Some(_) => None,
        }
    };
    let faults: Vec<String> = members.iter().filter(has_told).filter_map(fault).collect();
    let is_open = |node: &&&Examined| node.facts.iter().any(|facts| facts.gossip.is_some());
    let open = members.iter().filter(has_told).filter(is_open).count();
    let (told, count) = (members.iter().filter(has_told).count(), members.len());
    let rest = if told < count {
        "; the others did not say"
    } else {
        ""
    };
    let passed = format!("UDP {port} is open on {open} of {count}{rest}");
    Check::new("gossip", &faults, passed)
}

/// Returns a sentence for each node whose gossip settings are unknown, with the cause.
#[doc(hidden)]
pub fn unknown_gossip(nodes: &[Examined], services: &BTreeMap<NodeName, Services>) -> Vec<String> {
    let sentence = |node: &Examined| {
        let (name, services) = (&node.node, services.get(&node.node)?);
        let is_busy = node.gossips() && node.is_gossip_unknown();
        let cause = services.cause(Topic::Gossip);
        (is_busy || services.unknown().contains(&Topic::Gossip))
            .then(|| format!("{name}: a question about {} {cause}", Topic::Gossip))
    };
    nodes.iter().filter_map(sentence).collect()
}

/// Returns a sentence that says so, if the stores and Swarm were not examined because a node has
/// an unsupported version of ExESDB.
pub fn unsupported_version(services: &BTreeMap<NodeName, Services>) -> Option<String> {
    of_version(services).map(|finding| finding.seen)
}

/// Checks that each store has one leader, and that there are no other findings about the stores.
/// The check is named `leader`.
pub fn store_check(nodes: &[Examined], services: &BTreeMap<NodeName, Services>) -> Check {
    let found = of_stores(nodes, services);
    let found = found
        .iter()
        .filter(|it| it.code != Code::VersionUnsupported);
    let faults: Vec<String> = found.map(shown).collect();
    if let (Some(unsupported), []) = (unsupported_version(services), faults.as_slice()) {
        return Check::absent("leader", unsupported);
    }
    let stores = judgements(nodes, services);
    if stores.is_empty() && faults.is_empty() {
        return Check::absent("leader", "no node runs a store");
    }
    let leaders = stores.iter();
    let leaders = leaders.filter_map(|(store, it)| Some(format!("{store}: {}", it.leader()?)));
    Check::new("leader", &faults, Vec::from_iter(leaders).join("; "))
}

/// Checks that at most one guest, such as a beamlink node, is visible to ExESDB nodes whose
/// `ClusterMonitor` has the defect, protected or not. More guests put the store at risk. The
/// outcome is [`Outcome::Absent`] if no node has this defect.
pub fn guests_check(nodes: &[Examined], services: &BTreeMap<NodeName, Services>) -> Check {
    let Some(defect) = of_defect(nodes, services) else {
        return Check::absent("guests", "no node has the ExESDB defect that limits them");
    };
    let fault = (defect.severity == Severity::Fault).then(|| shown(&defect));
    let passed = "at most one is visible, as ExESDB's defect requires";
    Check::new("guests", fault.as_slice(), passed)
}

/// Checks that there is a store, and that each store has `expected` members which all run it and
/// all know each other as members. An ExESDB node must also have run for 30 s: after a crash it is
/// a member at once, but deletes its replica and joins again some seconds later.
pub fn replicas_check(members: &[&Examined], expected: usize) -> Check {
    let mut views: BTreeMap<&str, BTreeMap<&NodeName, &[NodeName]>> = BTreeMap::new();
    for node in members {
        for store in node.replicas() {
            let known = store.members.as_deref().unwrap_or_default();
            views
                .entry(&store.id)
                .or_default()
                .insert(&node.node, known);
        }
    }
    let mut faults = Vec::new();
    if views.is_empty() {
        faults.push("no node runs a store".to_owned());
    }
    for (store, views) in &views {
        let mut silent: BTreeSet<&NodeName> = views.values().copied().flatten().collect();
        silent.retain(|node| members.iter().all(|member| member.node != **node));
        if views.len() != expected && !silent.is_empty() {
            let silent = Vec::from_iter(silent.into_iter().map(NodeName::as_str)).join(", ");
            faults.push(format!("{store}: no answer from {silent}"));
            continue;
        }
        if views.len() != expected {
            faults.push(format!(
                "{store} runs on {} nodes, not on {expected}",
                views.len()
            ));
            continue;
        }
        for (node, known) in views {
            if !known.iter().eq(views.keys().copied()) {
                let known: Vec<&str> = known.iter().map(NodeName::as_str).collect();
                faults.push(format!(
                    "{store}: {node} reports the members [{}]",
                    known.join(" ")
                ));
            }
        }
    }
    if faults.is_empty() {
        let may_rejoin = |node: &&&Examined| {
            let runs = |name| node.facts.as_ref().is_some_and(|facts| facts.runs(name));
            node.is_starting() && runs("ex_esdb") && runs("ex_esdb_gater")
        };
        let new = members.iter().filter(may_rejoin);
        faults.extend(new.map(|node| format!("{} started less than 30 s ago", node.node)));
    }
    Check::new("replicas", &faults, format!("{expected} of {expected}"))
}

/// Returns a sentence that says so, if Swarm cannot be judged yet, because one of its nodes has
/// run for less than 30 s.
pub fn swarm_too_young(
    nodes: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Option<String> {
    let young = starting_swarm(nodes, services).filter(|_| of_version(services).is_none())?;
    Some(format!(
        "whether Swarm works is unknown, because {} started less than 30 s ago",
        young.node
    ))
}

/// Checks that the Swarm process registry works, and that each node with a store has an ExESDB
/// gateway worker. The outcome is [`Outcome::Absent`] while [Swarm is too young](swarm_too_young),
/// unless a tracker does not answer.
pub fn swarm_check(nodes: &[Examined], services: &BTreeMap<NodeName, Services>) -> Check {
    if let Some(unsupported) = unsupported_version(services) {
        return Check::absent("swarm", unsupported);
    }
    let mut faults = unknown(services, Topic::Swarm);
    let (mut tracking, mut count) = (0, 0);
    for (node, swarm) in services
        .iter()
        .filter_map(|(node, it)| Some((node, it.swarm.as_ref().ok()?.as_ref()?)))
    {
        match swarm.state.as_deref() {
            None => faults.push(format!("{node}: its tracker does not answer")),
            Some(state) => tracking += usize::from(state == "tracking"),
        }
        count += 1;
    }
    if count == 0 && faults.is_empty() {
        return Check::absent("swarm", "no node runs Swarm");
    }
    if let (Some(young), []) = (swarm_too_young(nodes, services), faults.as_slice()) {
        return Check::absent("swarm", young);
    }
    faults.extend(of_swarm(nodes, services).iter().map(shown));
    Check::new("swarm", &faults, format!("works on {tracking} of {count}"))
}

/// Returns a fault for each node that has not answered the questions about `topic`.
fn unknown(services: &BTreeMap<NodeName, Services>, topic: Topic) -> Vec<String> {
    let nodes = services
        .iter()
        .filter(|(_, it)| it.unknown().contains(&topic));
    let fault = |(node, _)| format!("{node}: a question about {topic} got no answer");
    nodes.map(fault).collect()
}

fn shown(finding: &Finding) -> String {
    format!("{}: {}", finding.subject, finding.seen)
}

/// Checks that Mnesia runs on all of its members, and that each of them exchanges changes with all others.
pub fn mnesia_check(nodes: &[Examined], services: &BTreeMap<NodeName, Services>) -> Check {
    let mnesia = services
        .values()
        .filter_map(|services| services.mnesia.as_ref());
    let members: BTreeSet<&NodeName> = mnesia
        .filter(|mnesia| mnesia.members.len() > 1)
        .flat_map(|mnesia| &mnesia.members)
        .collect();
    let mut faults = unknown(services, Topic::Mnesia);
    if members.is_empty() && faults.is_empty() {
        return Check::absent("mnesia", "no nodes share a Mnesia database");
    }
    faults.extend(of_mnesia(nodes, services).iter().map(shown));
    let runs = |node: &&&NodeName| {
        let mnesia = services.get(**node).and_then(|it| it.mnesia.as_ref());
        mnesia.is_some_and(|mnesia| mnesia.is_running)
    };
    let (running, count) = (members.iter().filter(runs).count(), members.len());
    let passed = format!("runs on {running} of {count} members");
    Check::new("mnesia", &faults, passed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::{Facts, Obstacle, Origin, Reach, Stage, Store, Stores, Strategy};
    use crate::term::Port;

    fn name(text: &str) -> NodeName {
        format!("{text}@h").parse().unwrap()
    }

    /// A member that lists these others.
    fn node(own: &str, lists: &str) -> Examined {
        let facts = Facts {
            nodes: lists.split_whitespace().map(name).collect(),
            machine: Some("BEAM".to_owned()),
            applications: vec!["kernel".to_owned()],
            gossips: Some(false),
            ..Facts::default()
        };
        Examined {
            node: name(own),
            reach: Reach::default(),
            facts: Some(facts),
            stores: None,
            others: Vec::new(),
        }
    }

    fn led_by(own: &str, leader: Option<&str>) -> Examined {
        with_members(own, leader, None)
    }

    fn with_members(own: &str, leader: Option<&str>, members: Option<&str>) -> Examined {
        let store = Store {
            id: "reg_gh".to_owned(),
            members: members.map(|names| names.split_whitespace().map(name).collect()),
            leader: leader.map(name),
        };
        Examined {
            stores: Some(Stores {
                stores: vec![store],
                swarm: None,
            }),
            ..node(own, "a b c")
        }
    }

    #[test]
    fn guests_and_those_who_are_not_reached_are_no_members() {
        let mut guest = node("zz", "a b");
        guest.facts.as_mut().unwrap().machine = Some("beamlink".to_owned());
        let mut shell = node("remsh", "");
        shell.facts.as_mut().unwrap().hidden = true;
        let mut all = vec![node("a", "b zz"), node("b", "a zz"), guest, shell];
        let check = |all: &[Examined], expected| members_check(all, &[], expected);
        assert_eq!(check(&all, 2).seen, "2 of 2: a@h b@h");
        assert_eq!(check(&all, 3).seen, "3 expected, 2 found: a@h b@h");
        all[1].reach.stopped = Some((Stage::Tcp, Obstacle::Tcp(None)));
        all[1].facts = None;
        let found = "b@h is unreachable: TCP failed";
        assert_eq!(
            check(&all, 2).seen,
            format!("2 expected, 1 found: a@h; {found}")
        );
        // A node that answers lists it.
        assert_eq!(
            (check(&all, 1).outcome, &*check(&all, 1).seen),
            (Outcome::Failed, found)
        );
        assert_eq!(check(&[], 2).seen, "2 expected, none found");
    }

    #[test]
    fn who_was_only_heard_is_of_another_cluster() {
        let mut other = node("x", "");
        other.reach.stopped = Some((Stage::Handshake, Obstacle::Silent));
        other.facts = None;
        let all = [node("a", "b"), node("b", "a"), other];
        assert_eq!(members_check(&all, &[], 2).outcome, Outcome::Passed);
        let found = "x@h is unreachable: handshake failed";
        assert_eq!(members_check(&all, &[name("x")], 2).seen, found);
        let short = format!("3 expected, 2 found: a@h b@h; {found}");
        assert_eq!(members_check(&all, &[], 3).seen, short);
    }

    #[test]
    fn an_edge_that_is_missing_is_named() {
        let whole = [node("a", "b c"), node("b", "a c"), node("c", "a b")];
        assert_eq!(lists_check(&members(&whole)).outcome, Outcome::Passed);
        let cut = [node("a", "b c"), node("b", "a"), node("c", "a b")];
        assert_eq!(lists_check(&members(&cut)).seen, "b@h does not list c@h");
        assert_eq!(lists_check(&[]).outcome, Outcome::Absent);
    }

    #[test]
    fn the_port_must_be_the_one() {
        let (mut one, other) = (node("a", ""), node("b", ""));
        // It may be found by Kubernetes, DNS or EPMD.
        let check = gossip_check(&[&one, &other], None);
        assert_eq!(check, Check::absent("gossip", "no node gossips"));
        one.facts.as_mut().unwrap().gossip = Some(Strategy {
            origin: Origin::Application,
            secret: None,
            port: 45900,
            multicast_addr: [239, 255, 0, 1].into(),
            if_addr: [0; 4].into(),
            broadcast_only: false,
            socket: None,
        });
        let seen = gossip_check(&[&one, &other], None).seen;
        let expected =
            "a@h is configured to gossip, but has no gossip socket open; b@h does not gossip";
        assert_eq!(seen, expected);
        one.facts.as_mut().unwrap().gossip.as_mut().unwrap().socket = Some(Port {
            node: one.node.atom().clone(),
            id: 1,
            creation: 1,
        });
        let (two, mut three) = (one.clone(), one.clone());
        assert_eq!(gossip_check(&[&one, &two], None).outcome, Outcome::Passed);
        assert_eq!(gossip_check(&[&one], Some(1)).outcome, Outcome::Failed);
        three.facts.as_mut().unwrap().gossip.as_mut().unwrap().port = 45892;
        let seen = gossip_check(&[&one, &two, &three], None).seen;
        assert_eq!(seen, "a@h has port 45892 open, not 45900");

        // Unknown settings are no fault, whichever nodes have them.
        for (gossips, mask) in (1..8).flat_map(|mask| [(Some(true), mask), (None, mask)]) {
            let nodes = [0, 1, 2].map(|bit| {
                let mut node = one.clone();
                let facts = node.facts.as_mut().unwrap();
                if mask & (1 << bit) != 0 {
                    (facts.gossips, facts.gossip) = (gossips, None);
                }
                node
            });
            let check = gossip_check(&nodes.each_ref(), None);
            assert_ne!(check.outcome, Outcome::Failed, "{check:?}");
            assert_ne!(check.seen, "no node gossips");
        }
    }

    #[test]
    fn a_replica_is_a_member_that_runs_the_store() {
        let seen = |nodes: &[Examined]| replicas_check(&members(nodes), 2).seen;
        let with = |own, known| with_members(own, Some("a"), Some(known));
        assert_eq!(
            seen(&[with("a", "a b"), with("b", "a b"), node("c", "")]),
            "2 of 2"
        );
        assert_eq!(seen(&[node("a", "")]), "no node runs a store");
        let booting = [with("a", "a b"), node("b", "")];
        assert_eq!(seen(&booting), "reg_gh runs on 1 nodes, not on 2");
        let joining = [with("a", "a b"), with("b", "b")];
        assert_eq!(seen(&joining), "reg_gh: b@h reports the members [b@h]");
        let mut crashed = [with("a", "a b"), with("b", "a b")];
        let facts = crashed[1].facts.as_mut().unwrap();
        facts.applications = vec!["ex_esdb".to_owned(), "ex_esdb_gater".to_owned()];
        facts.uptime = Some(std::time::Duration::from_secs(8));
        assert_eq!(seen(&crashed), "b@h started less than 30 s ago");
        let one_down = [with("a", "a b c"), with("b", "a b c")];
        assert!(seen(&one_down).starts_with("reg_gh: a@h reports the members [a@h b@h c@h]"));
    }

    #[test]
    fn a_store_has_one_leader() {
        let check = |nodes: &[Examined]| store_check(nodes, &BTreeMap::new());
        assert_eq!(check(&[node("a", "")]).outcome, Outcome::Absent);
        let agreed = [led_by("a", Some("b")), led_by("b", Some("b"))];
        assert_eq!(check(&agreed).seen, "reg_gh: b@h");
        let two = ["a", "b"].map(|own| with_members(own, Some(own), Some(own)));
        let seen = "b@h: reg_gh: the store is split: a@h leads a@h; b@h leads b@h";
        assert_eq!(
            (check(&two).outcome, &*check(&two).seen),
            (Outcome::Failed, seen)
        );
        let members = [
            with_members("a", Some("a"), Some("a b c")),
            with_members("b", Some("a"), Some("a b c")),
            with_members("c", Some("a"), Some("c")),
        ];
        assert_eq!(check(&members).outcome, Outcome::Failed);
        assert_eq!(check(&[led_by("a", None)]).outcome, Outcome::Failed);
    }
}
