//! The stores of ExESDB: their members and leaders, and whether the nodes agree about them.

use std::collections::BTreeMap;

use super::majority::{answered, differing, subject};
use super::quorum::{Absent, View, is_starting};
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::{Examined, Facts, Matrix};

/// Returns the findings about stores.
pub(crate) fn findings(all: &[Examined]) -> Vec<Finding> {
    let mut found = Vec::new();
    let mut views: BTreeMap<&str, Vec<View<'_>>> = BTreeMap::new();
    for node in all {
        for store in node.stores.iter().flat_map(|stores| &stores.stores) {
            views
                .entry(&store.id)
                .or_default()
                .push((&node.node, store));
        }
        if node.stores.as_ref().and_then(|stores| stores.swarm) == Some(false) {
            let seen = "its Swarm.Tracker did not answer sys:get_state/2 within 3 s";
            let subject = Subject::Node(node.node.clone());
            found.push(Finding::new(Code::SwarmSilent, subject, seen));
        }
    }
    let parts = Matrix::of_those(all, Facts::is_beam).parts();
    found.extend(starting(all, &views));
    let mut absent = Absent::default();
    for (store, views) in views {
        match absent.note(store, &views, all) {
            // It explains why the nodes know no leader, or different ones.
            Some(no_quorum) => found.push(no_quorum),
            None => {
                let views = without_newcomers(all, without_parts_apart(&parts, views));
                found.extend(of_store(store, &views));
            }
        }
    }
    found.extend(absent.findings());
    found.extend(guests_first(all));
    found
}

/// Finds nodes that have just started, and have not joined the store of the others yet.
fn starting(all: &[Examined], views: &BTreeMap<&str, Vec<View<'_>>>) -> Option<Finding> {
    let is_pending = |node: &&Examined| {
        let (Some(facts), Some(stores)) = (&node.facts, &node.stores) else {
            return false;
        };
        let lacks = |views: &Vec<View<'_>>| match views.iter().find(|view| *view.0 == node.node) {
            Some(own) => stands_alone(own) && views.len() > 1,
            None => {
                let mut members = views
                    .iter()
                    .flat_map(|(_, view)| view.members.iter().flatten());
                members.any(|member| *member == node.node)
            }
        };
        let needs_one = facts.runs("khepri") && facts.runs("ex_esdb");
        (needs_one && stores.stores.is_empty()) || views.values().any(lacks)
    };
    let nodes = all.iter().filter(|node| is_starting(node));
    let nodes: Vec<NodeName> = nodes
        .filter(is_pending)
        .map(|node| node.node.clone())
        .collect();
    let seen =
        "started less than 30 s ago, and the store does not run there or has no other member";
    (!nodes.is_empty()).then(|| Finding::new(Code::StoreStarting, subject(nodes), seen))
}

fn stands_alone((node, view): &View<'_>) -> bool {
    view.members.as_deref() == Some(std::slice::from_ref(*node))
}

/// Leaves out what a partition explains. A part that is cut off still has the members of the whole store, and names the leader that
/// it had before. If it has other members, it is a store of its own.
fn without_parts_apart<'a>(parts: &[Vec<NodeName>], mut views: Vec<View<'a>>) -> Vec<View<'a>> {
    let count = |part: &&Vec<NodeName>| {
        let inside = views.iter().filter(|(node, _)| part.contains(node));
        inside.count()
    };
    // The first of the largest parts.
    let Some(largest) = parts.iter().rev().max_by_key(count) else {
        return views;
    };
    let inside = views.iter().filter(|(node, _)| largest.contains(node));
    let members: Vec<_> = inside.map(|(_, view)| view.members.clone()).collect();
    views.retain(|(node, view)| largest.contains(node) || !members.contains(&view.members));
    views
}

/// Leaves out nodes that have started a moment ago and stand alone. A new node leads a store of its own for some ten seconds, and then
/// joins that of the others.
fn without_newcomers<'a>(all: &[Examined], mut views: Vec<View<'a>>) -> Vec<View<'a>> {
    views.retain(|view| {
        !stands_alone(view)
            || !all
                .iter()
                .any(|one| one.node == *view.0 && is_starting(one))
    });
    views
}

fn of_store(store: &str, views: &[View<'_>]) -> Vec<Finding> {
    if views.is_empty() {
        return Vec::new();
    }
    let mut sides: BTreeMap<&NodeName, Vec<&NodeName>> = BTreeMap::new();
    for (node, view) in views {
        if let Some(leader) = &view.leader {
            sides.entry(leader).or_default().push(node);
        }
    }
    if sides.len() > 1 {
        return vec![split_brain(store, &sides)];
    }
    let all: Vec<NodeName> = views.iter().map(|(node, _)| (*node).clone()).collect();
    if sides.is_empty() {
        let seen = format!("no node reports a leader for the store {store}");
        return vec![Finding::new(Code::NoLeader, Subject::Nodes(all), seen)];
    }
    let of_leader = views.iter().find(|(node, _)| sides.contains_key(node));
    let members = of_leader.and_then(|(_, view)| view.members.as_deref());
    let is_removed = |(node, view): &View<'_>| {
        view.leader.is_none() && members.is_some_and(|members| !members.contains(node))
    };
    let (outside, inside): (Vec<View<'_>>, Vec<View<'_>>) =
        views.iter().partition(|view| is_removed(view));
    let mut found = members_differ(store, &inside);
    found.extend(outside.iter().map(|(node, _)| removed(store, node)));
    let leaderless = inside.iter().filter(|(_, view)| view.leader.is_none());
    found.extend(leaderless.map(|(node, _)| {
        let seen = format!("it reports no leader for the store {store}, but other nodes do");
        Finding::new(Code::NoLeader, Subject::Node((*node).clone()), seen)
            .means(
                "it is outside the store, or has lost its leader: writes through this node are \
                 not stored",
            )
            .remedy("check that it is connected to the leader; then restart it")
    }));
    found
}

/// A node that was removed from its store, and then started with the data that it had before.
fn removed(store: &str, node: &NodeName) -> Finding {
    let seen = format!(
        "the leader does not list it as a member of the store {store}, but it still has a \
         member's data"
    );
    Finding::new(Code::MembersDiffer, Subject::Node(node.clone()), seen)
        .means("it was removed from the store: it waits for a leader, and writes through this \
            node are not stored. A restart does not help")
        .remedy("stop it, move its data directory away, and start it again: it joins the store and gets a copy of its data")
}

fn split_brain(store: &str, sides: &BTreeMap<&NodeName, Vec<&NodeName>>) -> Finding {
    let mut sides: Vec<(&&NodeName, &Vec<&NodeName>)> = sides.iter().collect();
    sides.sort_by_key(|(_, side)| std::cmp::Reverse(side.len()));
    let shown = |side: &[&NodeName]| {
        let names: Vec<&str> = side.iter().map(|node| node.as_str()).collect();
        names.join(", ")
    };
    let leaders: Vec<String> = sides
        .iter()
        .map(|(leader, side)| format!("{leader} leads {}", shown(side)))
        .collect();
    // If two sides are equally large, neither is the smaller one.
    let largest = sides.first().map_or(0, |(_, side)| side.len());
    let is_tie = sides
        .iter()
        .filter(|(_, side)| side.len() == largest)
        .count()
        > 1;
    let smaller = sides.iter().skip(usize::from(!is_tie));
    let smaller = smaller.flat_map(|(_, side)| side.iter());
    let smaller: Vec<NodeName> = smaller.map(|node| (*node).clone()).collect();
    let seen = format!(
        "the store {store} has {} leaders: {}",
        sides.len(),
        leaders.join("; ")
    );
    let mut finding = Finding::new(Code::SplitBrain, subject(smaller), seen);
    if is_tie {
        let decide = "decide which side counts as the smaller one, because both are equally large";
        finding = finding.remedy(format!("{decide}; then {}", Code::SplitBrain.remedy()));
    }
    for (leader, side) in sides {
        finding = finding.evidence(&format!("side of {leader}"), shown(side));
    }
    finding
}

fn members_differ(store: &str, views: &[View<'_>]) -> Vec<Finding> {
    let known: Vec<(NodeName, Vec<NodeName>)> = views
        .iter()
        .filter_map(|(node, view)| Some(((*node).clone(), view.members.clone()?)))
        .collect();
    differing(
        known,
        |_| Code::MembersDiffer,
        &format!("member list of the store {store}"),
        |members| {
            let names: Vec<&str> = members.iter().map(NodeName::as_str).collect();
            names.join(" ")
        },
    )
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
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::survey::{Reach, Store, Stores};

    fn name(text: &str) -> NodeName {
        format!("{text}@h").parse().unwrap()
    }

    /// `a:abc:b` is that a says that the members are a, b and c, and b leads.
    fn found(views: &str) -> Vec<String> {
        let views: Vec<(NodeName, Store)> = views
            .split_whitespace()
            .map(|view| {
                let parts: Vec<&str> = view.split(':').collect();
                let members = parts[1].chars().map(|char| name(&char.to_string()));
                let store = Store {
                    id: "s".to_owned(),
                    members: Some(members.collect()),
                    leader: Some(parts[2]).filter(|leader| !leader.is_empty()).map(name),
                };
                (name(parts[0]), store)
            })
            .collect();
        let views: Vec<(&NodeName, &Store)> =
            views.iter().map(|(node, store)| (node, store)).collect();
        let shown = |finding: &Finding| format!("{} {}", finding.code, finding.subject);
        of_store("s", &views).iter().map(shown).collect()
    }

    #[test]
    fn each_kind_of_disagreement() {
        assert!(found("a:abc:a b:abc:a c:abc:a").is_empty());
        assert_eq!(found("a:abc:a b:abc:a c:abc:c"), ["split-brain c@h"]);
        assert_eq!(
            found("a:ab:a b:ab:a c:cd:c d:cd:c e:ab:a"),
            ["split-brain c@h, d@h"]
        );
        assert_eq!(found("a:abc: b:abc: c:abc:"), ["no-leader a@h, b@h, c@h"]);
        assert_eq!(found("a:abc:a b:abc:a c:abc:"), ["no-leader c@h"]);
        assert_eq!(found("a:abc:a b:abc:a c:c:a"), ["members-differ c@h"]);
        // It was removed, and still has its old data.
        assert_eq!(found("a:ab:a b:ab:a c:abc:"), ["members-differ c@h"]);
        assert!(found("").is_empty());
    }

    #[test]
    fn a_store_may_stand_alone_until_it_has_joined() {
        let node = |own: &str, members: &str, uptime| {
            let members = members.chars().map(|char| name(&char.to_string()));
            let members: Vec<NodeName> = members.collect();
            let store = Store {
                id: "s".to_owned(),
                leader: members.first().cloned(),
                members: Some(members),
            };
            Examined {
                node: name(own),
                reach: Reach::default(),
                facts: Some(Facts {
                    applications: vec!["khepri".to_owned()],
                    uptime: Some(Duration::from_secs(uptime)),
                    ..Facts::default()
                }),
                stores: Some(Stores {
                    stores: vec![store],
                    swarm: None,
                }),
                others: Vec::new(),
            }
        };
        let codes = |uptime| {
            let all = [
                node("a", "ab", 99),
                node("b", "ab", 99),
                node("c", "c", uptime),
            ];
            findings(&all)
                .iter()
                .map(|finding| finding.code)
                .collect::<Vec<_>>()
        };
        assert_eq!(codes(29), [Code::StoreStarting]);
        assert_eq!(codes(30), [Code::SplitBrain]);
    }
}
