//! Checks what must not change a verdict, on each survey that a test builds or takes.
//!
//! A debug build of the command does so only if `BEAMLINK_CHECK_VERDICTS` is set when it is
//! compiled, as `scripts/test --all` does.

use std::mem::take;
use std::net::IpAddr;

use super::consequences::explains_separation;
use crate::NodeName;
use crate::code::{Code, Section};
use crate::finding::Finding;
use crate::severity::Severity;
use crate::survey::{Examined, Facts, Survey, Wants, Wish};

/// The highest number of nodes in a survey that is checked. The tests with larger surveys measure
/// time, which the check would distort.
const MOST_NODES: usize = 16;

/// The codes of findings that are about guests, even if their subject is a member's name.
const OF_GUESTS: [Code; 2] = [Code::ClusterMonitorCrashes, Code::SortsFirst];

/// Panics if an irrelevant change to `survey`, such as an added guest or another order of the
/// nodes, changes the first fault or its remedy.
pub(super) fn check(survey: &Survey, is_wanted: &dyn Fn(Section) -> bool) {
    if survey.nodes.len() > MOST_NODES {
        return;
    }
    let faults_with = |vary: fn(&mut Survey)| {
        let mut varied = copy(survey);
        vary(&mut varied);
        let mut found = super::detect(&varied, is_wanted);
        found.retain(|it| it.severity == Severity::Fault && !is_about_guests(it, &varied));
        found
    };
    let before = faults_with(|_| ());
    compare("a guest", &before, &faults_with(add_guest));
    compare("another order", &before, &faults_with(reverse));
    if !has_tied_sides(survey) {
        // Compare two renamed copies with each other, and not with `before`. Names inside strings
        // and certificates are not renamed, and this way they are equally outdated in both.
        let forwards = faults_with(|it| rename(it, |name| with_sort_key(name, 0)));
        let backwards = faults_with(|it| rename(it, |name| with_sort_key(name, 0x7f)));
        compare("other names", &forwards, &backwards);
    }

    let after = faults_with(add_unused_library);
    let is_explained = before.iter().any(|it| explains_separation(it, survey));
    let is_blamed = after.first().map(|it| it.code) == Some(Code::StrategyNotRunning);
    if before.is_empty() || is_explained || !is_blamed {
        compare("an unused dns_cluster", &before, &after);
    }
}

fn is_about_guests(finding: &Finding, survey: &Survey) -> bool {
    let nodes = finding.subject.nodes();
    OF_GUESTS.contains(&finding.code) || !nodes.is_empty() && nodes.iter().all(survey.guests())
}

/// Returns whether a store has no leader and two largest sides of equal size. The order of the node
/// names may then decide which side comes first, so renaming could change the findings.
fn has_tied_sides(survey: &Survey) -> bool {
    let stores = super::judgements(&survey.nodes, &survey.services);
    stores.values().any(|store| match store.sides.as_slice() {
        [first, next, ..] => first.leader.is_none() && first.nodes.len() == next.nodes.len(),
        _ => false,
    })
}

/// Panics unless `before` and `after` begin with the same fault and the same remedy. If `before`
/// has several faults with that code, any of them may match, because their order means nothing.
fn compare(variation: &str, before: &[Finding], after: &[Finding]) {
    let is_same = match (before.first(), after.first()) {
        (Some(old), Some(new)) if old.code == new.code => {
            let mut tied = before.iter().filter(|it| it.code == new.code);
            tied.any(|it| remedy_without_names(it) == remedy_without_names(new))
        }
        (old, new) => old.is_none() && new.is_none(),
    };
    assert!(
        is_same,
        "{variation} changed the verdict from {before:#?} to {after:#?}"
    );
}

/// Returns the words of the remedy, without node names, hosts and numbers.
fn remedy_without_names(finding: &Finding) -> Vec<&str> {
    let is_name = |word: &str| word.contains(|it: char| it == '@' || it.is_ascii_digit());
    let is_host = |word: &str| finding.seen.ends_with(&format!("@{word}"));
    let words = finding.remedy.split(' ');
    words
        .filter(|word| !is_name(word) && !is_host(word))
        .collect()
}

/// Returns whether `node` is a BEAM that is neither hidden nor a guest. The doctor asks only such
/// nodes for their strategies.
fn is_visible_member(node: &Examined) -> bool {
    let facts = node.facts.as_ref();
    !node.is_guest() && facts.is_some_and(|facts| facts.is_beam() && !facts.hidden)
}

/// Connects a guest to the first member and its peers.
fn add_guest(survey: &mut Survey) {
    let member = survey.nodes.iter().find(|it| is_visible_member(it));
    let Some(member) = member.cloned() else {
        return;
    };
    let guest = NodeName::new(&format!("zz_maint_added@{}", member.node.host())).unwrap();
    let mut peers = Vec::new();
    for node in &mut survey.nodes {
        if node.node != member.node && !node.lists(&member.node) {
            continue;
        }
        peers.push(node.node.clone());
        node.facts.as_mut().unwrap().nodes.push(guest.clone());
        let services = survey.services.get_mut(&node.node);
        if let Some(Ok(Some(answering))) = services.map(|it| &mut it.answering) {
            answering.push(guest.clone());
        }
    }
    let of_member = member.facts.unwrap();
    survey.nodes.push(Examined {
        node: guest,
        reach: member.reach,
        facts: Some(Facts {
            nodes: peers,
            machine: Some("beamlink".to_owned()),
            net_ticktime: of_member.net_ticktime,
            proto_dist: of_member.proto_dist,
            interfaces: of_member.interfaces,
            ..Facts::default()
        }),
        stores: None,
        others: Vec::new(),
    });
}

/// Reverses the order of the nodes, of their connection attempts, and of the heartbeats.
fn reverse(survey: &mut Survey) {
    survey.nodes.reverse();
    survey.refused.reverse();
    survey.probes.reverse();
    survey.traffic.reverse();
    survey.heartbeats.nodes_mut().reverse();
}

/// Adds an unused dns_cluster (`query: :ignore`) to each member that has no strategy. Members with
/// a strategy are skipped, because a real one would not report the unused library.
fn add_unused_library(survey: &mut Survey) {
    for node in survey.nodes.iter().filter(|it| is_visible_member(it)) {
        let services = survey.services.get_mut(&node.node);
        if let Some(Ok(wishes)) = services.map(|it| &mut it.wishes)
            && wishes.is_empty()
        {
            wishes.push(Wish {
                topology: "dns_cluster".to_owned(),
                strategy: "DNSCluster".to_owned(),
                runs: false,
                retries: true,
                is_outdated: false,
                wants: Wants::Nobody,
            });
        }
    }
}

/// Returns `name` with a sort key before its basename and before its host. The key is the bytes of
/// that part in hexadecimal, XORed with `mask`: 0 keeps the order of the names, and 0x7f reverses
/// it. Equal parts get equal keys. Addresses and the basenames of guests get no key.
fn with_sort_key(name: &NodeName, mask: u8) -> NodeName {
    let part = |text: &str, stays: bool| {
        let bytes = text.bytes().filter(|_| !stays);
        String::from_iter(bytes.map(|byte| format!("{:02x}", byte ^ mask))) + text
    };
    let basename = part(name.name(), !name.is_of_member());
    let is_number = name.host().parse::<u32>().is_ok();
    let host = part(
        name.host(),
        is_number || name.host().parse::<IpAddr>().is_ok(),
    );
    // Keep the old name if the new one is too long for an atom.
    NodeName::new(&format!("{basename}@{host}")).unwrap_or_else(|_| name.clone())
}

/// Replaces each node name in `survey` that the findings depend on by `new(name)`, and sorts the
/// lists of names again.
fn rename(survey: &mut Survey, new: impl Fn(&NodeName) -> NodeName) {
    let one = |name: &mut NodeName| *name = new(name);
    let all = |names: &mut Vec<NodeName>| {
        names.iter_mut().for_each(one);
        names.sort();
    };
    for node in &mut survey.nodes {
        one(&mut node.node);
        node.others.iter_mut().for_each(|it| one(&mut it.node));
        if let Some(facts) = &mut node.facts {
            all(&mut facts.nodes);
            facts.connections.iter_mut().for_each(|it| one(&mut it.0));
        }
        for store in node.stores.iter_mut().flat_map(|it| &mut it.stores) {
            store.members.iter_mut().for_each(all);
            store.leader.iter_mut().for_each(one);
        }
        node.others.sort_by_key(|it| it.node.clone());
    }
    survey.nodes.sort_by_key(|it| it.node.clone());
    for (node, mut services) in take(&mut survey.services) {
        if let Some(mnesia) = &mut services.mnesia {
            all(&mut mnesia.members);
            all(&mut mnesia.running);
        }
        if let Ok(Some(swarm)) = &mut services.swarm {
            swarm.waits_for.iter_mut().for_each(one);
        }
        services.answering.iter_mut().flatten().for_each(all);
        for (peer, _) in services.losses.iter_mut().flatten() {
            one(peer);
        }
        for wish in services.wishes.iter_mut().flatten() {
            if let Wants::Named(it) | Wants::Addresses(it) | Wants::Present(it) = &mut wish.wants {
                all(it);
            }
        }
        survey.services.insert(new(&node), services);
    }
    all(&mut survey.named);
    all(&mut survey.expected);
    all(&mut survey.untied);
    all(&mut survey.guessed);
    all(&mut survey.departed);
    all(&mut survey.resolved_by_peers);
    all(&mut survey.behind_small_mtu);
    all(&mut survey.on_silent_hosts);
    for probe in &mut survey.probes {
        one(&mut probe.from);
        one(&mut probe.to);
    }
    survey.heartbeats.rename(&new);
    survey.refused.iter_mut().for_each(|it| one(&mut it.node));
    survey.traffic.iter_mut().for_each(|it| one(&mut it.node));
    for (node, names) in take(&mut survey.registered_instead) {
        survey.registered_instead.insert(new(&node), names);
    }
    for (node, error) in take(&mut survey.via_errors) {
        survey.via_errors.insert(new(&node), error);
    }
}

/// Returns a copy of `survey` without `not_listening`, whose errors cannot be cloned. The function
/// names every field, so that it fails to compile when `Survey` gets a new one. If the new field
/// contains node names, add it to [`rename`] too.
fn copy(survey: &Survey) -> Survey {
    Survey {
        nodes: survey.nodes.clone(),
        services: survey.services.clone(),
        refused: survey.refused.clone(),
        named: survey.named.clone(),
        expected: survey.expected.clone(),
        untied: survey.untied.clone(),
        guessed: survey.guessed.clone(),
        has_wishes: survey.has_wishes,
        registered_instead: survey.registered_instead.clone(),
        other_clusters: survey.other_clusters.clone(),
        departed: survey.departed.clone(),
        probes: survey.probes.clone(),
        resolved_by_peers: survey.resolved_by_peers.clone(),
        behind_small_mtu: survey.behind_small_mtu.clone(),
        via_errors: survey.via_errors.clone(),
        settings: survey.settings.clone(),
        is_gossip_authenticated: survey.is_gossip_authenticated,
        gossip_also_at: survey.gossip_also_at.clone(),
        host_name: survey.host_name.clone(),
        own_addresses: survey.own_addresses.clone(),
        heartbeats: survey.heartbeats.clone(),
        docker_networks: survey.docker_networks.clone(),
        is_from_inside: survey.is_from_inside,
        expects_exesdb: survey.expects_exesdb,
        on_silent_hosts: survey.on_silent_hosts.clone(),
        not_listening: Vec::new(),
        traffic: survey.traffic.clone(),
        losses: survey.losses.clone(),
    }
}
