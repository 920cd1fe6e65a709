//! Mnesia, the database of RabbitMQ, ejabberd and others: whether it runs on all of its members, and whether they exchange
//! their changes.

use std::collections::{BTreeMap, BTreeSet};

use super::majority::subject;
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::remedy::connects;
use crate::survey::{Examined, Matrix, Mnesia, Services, Topic};

/// What the nodes say, by their names.
type Views<'a> = BTreeMap<&'a NodeName, &'a Mnesia>;

pub(crate) fn findings(
    nodes: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<Finding> {
    let views = services
        .iter()
        .filter_map(|(node, services)| Some((node, services.mnesia.as_ref()?)));
    let views: Views<'_> = views.collect();
    let mut found = splits(&views, nodes);
    found.extend(stopped(&views, nodes, services));
    found
}

/// Finds members that run and do not exchange changes. Each part is compared with the largest one of the same database.
fn splits(views: &Views<'_>, nodes: &[Examined]) -> Vec<Finding> {
    let running = views.iter().filter(|(_, mnesia)| mnesia.is_running);
    let matrix = Matrix::of_lists(running.map(|(node, mnesia)| (*node, &mnesia.running)));
    let mut databases: Vec<Vec<Vec<NodeName>>> = Vec::new();
    for part in matrix.parts() {
        let is_same = |known: &&mut Vec<Vec<NodeName>>| {
            known.iter().flatten().any(|node| {
                let names = |one: &NodeName, other| views[one].members.contains(other);
                part.iter()
                    .any(|other| names(node, other) || names(other, node))
            })
        };
        match databases.iter_mut().find(is_same) {
            Some(parts) => parts.push(part),
            None => databases.push(vec![part]),
        }
    }
    databases
        .iter()
        .filter_map(|parts| split(parts, nodes))
        .collect()
}

fn split(parts: &[Vec<NodeName>], nodes: &[Examined]) -> Option<Finding> {
    let [largest, others @ ..] = parts else {
        return None;
    };
    let next = others.first()?;
    // Name the nodes outside of the largest part as the subject. If the two largest parts are
    // equally large, name all nodes, because neither part is the one that has split off.
    let apart = if next.len() == largest.len() {
        parts
    } else {
        others
    };
    let shown = |part: &Vec<NodeName>| {
        let names: Vec<&str> = part.iter().map(NodeName::as_str).collect();
        names.join(", ")
    };
    let seen = format!(
        "{} parts run independently: {}",
        parts.len(),
        parts.iter().map(shown).collect::<Vec<_>>().join("; ")
    );
    let mut finding = Finding::new(Code::MnesiaSplit, subject(apart.concat()), seen);
    let members = parts.concat();
    let lists_all = |node: &Examined| {
        members
            .iter()
            .all(|other| *other == node.node || node.lists(other))
    };
    if !nodes
        .iter()
        .filter(|node| members.contains(&node.node))
        .all(lists_all)
    {
        finding.prepend(connects("connect the nodes, and "));
    }
    Some(finding)
}

/// Finds members on which Mnesia does not run. Why a node is not reached is another finding.
fn stopped(
    views: &Views<'_>,
    nodes: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<Finding> {
    let shared = || views.iter().filter(|(_, mnesia)| mnesia.members.len() > 1);
    let members: BTreeSet<&NodeName> = shared().flat_map(|(_, mnesia)| &mnesia.members).collect();
    let runs = |node: &NodeName| {
        let own = views.get(node).is_some_and(|mnesia| mnesia.is_running);
        own || shared().any(|(_, mnesia)| mnesia.running.contains(node))
    };
    let finding = |node: &NodeName| {
        let examined = nodes.iter().find(|examined| examined.node == *node);
        let is_unknown = |it: &Services| it.unknown().contains(&Topic::Mnesia);
        if examined.is_some_and(|examined| examined.stopped().is_some())
            || services.get(node).is_some_and(is_unknown)
        {
            return None;
        }
        let knowing =
            shared().filter(|(other, mnesia)| **other != node && mnesia.members.contains(node));
        let knowing: Vec<&str> = knowing.map(|(other, _)| other.as_str()).collect();
        let seen = match (examined, knowing.as_slice()) {
            (Some(_), _) => "the node answers, but Mnesia is not running on it".to_owned(),
            (None, others) => format!("no other Mnesia member reaches it: {}", others.join(", ")),
        };
        let finding = Finding::new(Code::MnesiaStopped, Subject::Node(node.clone()), seen);
        Some(finding.evidence("member according to", knowing.join(" ")))
    };
    let missing = members.into_iter().filter(|node| !runs(node));
    missing.filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::{Facts, Obstacle, Reach, Stage};

    fn name(text: &str) -> NodeName {
        format!("{text}@h").parse().unwrap()
    }

    /// `ab:abc` is that the node a, whose members are a, b and c, exchanges changes with a and b. `:abc` is that it is
    /// stopped. The nodes are a, b, c, …; `-` is one that is not reached, `?` one that nobody examined.
    fn cluster(nodes: &str) -> (Vec<Examined>, BTreeMap<NodeName, Services>) {
        let (mut all, mut services) = (Vec::new(), BTreeMap::new());
        for (own, view) in ('a'..).zip(nodes.split_whitespace()) {
            let own = name(&own.to_string());
            let names = |letters: &str| letters.chars().map(|own| name(&own.to_string())).collect();
            if view == "?" {
                continue;
            }
            let mut reach = Reach::default();
            if let Some((running, members)) = view.split_once(':') {
                let mnesia = Mnesia {
                    is_running: !running.is_empty(),
                    members: names(members),
                    running: names(running),
                };
                let mnesia = Some(mnesia);
                let services_of_node = Services {
                    mnesia,
                    ..Services::default()
                };
                services.insert(own.clone(), services_of_node);
            } else {
                reach.stopped = Some((Stage::Tcp, Obstacle::Tcp(None)));
            }
            all.push(Examined {
                node: own,
                facts: reach.stopped.is_none().then(Facts::default),
                reach,
                stores: None,
                others: Vec::new(),
            });
        }
        (all, services)
    }

    fn found(nodes: &str) -> Vec<String> {
        let (all, services) = cluster(nodes);
        let shown = |finding: &Finding| format!("{} {}", finding.code, finding.subject);
        findings(&all, &services).iter().map(shown).collect()
    }

    #[test]
    fn only_nodes_that_are_apart_are_told_to_connect() {
        let (mut all, services) = cluster("a:ab b:ab");
        assert!(findings(&all, &services)[0].remedy.starts_with("connect"));
        for (node, peer) in all.iter_mut().zip(["b", "a"]) {
            node.facts.as_mut().unwrap().nodes = vec![name(peer)];
        }
        assert!(findings(&all, &services)[0].remedy.starts_with("decide"));
    }

    #[test]
    fn a_whole_database_and_single_ones_are_sound() {
        assert_eq!(found("abc:abc abc:abc abc:abc"), [""; 0]);
        assert_eq!(found("a:a b:b :c"), [""; 0]);
    }

    #[test]
    fn parts_that_run_alone_are_a_split() {
        assert_eq!(found("ab:abc ab:abc c:abc"), ["mnesia-split c@h"]);
        assert_eq!(found("a:ab b:ab"), ["mnesia-split a@h, b@h"]);
        // Two databases, one of them split.
        assert_eq!(found("ab:ab ab:ab c:cd d:cd"), ["mnesia-split c@h, d@h"]);
    }

    #[test]
    fn a_member_without_mnesia_is_stopped() {
        assert_eq!(found("ab:abc ab:abc :abc"), ["mnesia-stopped c@h"]);
        assert_eq!(found("ab:abc ab:abc ?"), ["mnesia-stopped c@h"]);
        assert_eq!(
            found("ab:abc ab:abc -"),
            [""; 0],
            "why it is not reached is said elsewhere"
        );
    }
}
