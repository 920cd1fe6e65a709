//! Members of a store that do not run it. khepri and ra also name members that are down, and so does each node's own health
//! check. So each member is judged by its own answers, and by the nodes that are connected to it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::majority::subject;
use crate::NodeName;
use crate::code::Code;
use crate::dist::HandshakeError;
use crate::finding::{Finding, Subject};
use crate::survey::{Examined, Obstacle, Stage, Store};

/// A node that runs a store, and what it says about it.
pub(super) type View<'a> = (&'a NodeName, &'a Store);

/// For so long after the start of its node, a store may not run yet, or not have joined those of the other nodes. ExESDB waits 5 s for
/// Swarm, and joins 5 to 10 s later.
const STARTING: Duration = Duration::from_secs(30);

/// Returns whether a node has started a moment ago, so that its stores and its Swarm cannot be judged yet.
pub(crate) fn is_starting(node: &Examined) -> bool {
    let uptime = node.facts.as_ref().and_then(|facts| facts.uptime);
    uptime.is_some_and(|uptime| uptime < STARTING)
}

/// What is known about a member of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    /// It runs the store, has just started, or cannot be judged: it does not answer us, and others are connected to it.
    Up,
    /// The node does not answer, and no node is connected to it.
    Down,
    /// The node accepts connections and does not answer. Another finding says so.
    Frozen,
    /// The node answers, and the store does not run there.
    Stopped,
}

/// Members that do not run their stores, each with these stores.
#[derive(Debug, Default)]
pub(super) struct Absent<'a>(BTreeMap<(&'a NodeName, State), Vec<&'a str>>);

impl<'a> Absent<'a> {
    /// Notes the absent members of a store. If so many are absent that it has no majority, returns one finding about all of them
    /// instead.
    pub(super) fn note(
        &mut self,
        store: &'a str,
        views: &[View<'a>],
        all: &[Examined],
    ) -> Option<Finding> {
        let members = members(views);
        let states = members
            .iter()
            .map(|member| (member, state(member, store, all)));
        let absent = states.filter(|(_, state)| *state != State::Up);
        let absent: Vec<(&NodeName, State)> = absent.collect();
        if !absent.is_empty() && 2 * absent.len() >= members.len() {
            return Some(no_quorum(store, members.len(), &absent));
        }
        for member in absent {
            self.0.entry(member).or_default().push(store);
        }
        None
    }

    /// Returns a finding for each member that was noted.
    pub(super) fn findings(self) -> impl Iterator<Item = Finding> {
        let absent = self.0.into_iter();
        absent.filter_map(|((member, state), stores)| absence(member, state, &stores))
    }
}

/// Returns the list of members that most nodes have, and the longest one if there are several.
fn members<'a>(views: &[View<'a>]) -> &'a [NodeName] {
    let lists = views.iter().filter_map(|(_, view)| view.members.as_deref());
    let count = |list| lists.clone().filter(|other| *other == list).count();
    let most = lists.clone().max_by_key(|list| (count(*list), list.len()));
    most.unwrap_or_default()
}

fn state(member: &NodeName, store: &str, all: &[Examined]) -> State {
    let node = all.iter().find(|node| node.node == *member);
    let Some((node, facts)) = node.and_then(|node| Some((node, node.facts.as_ref()?))) else {
        return match node.and_then(Examined::stopped) {
            Some((Stage::Handshake, Obstacle::Handshake(HandshakeError::Silent { .. })))
            | Some((Stage::Ping, _)) => State::Frozen,
            _ if all.iter().any(|other| other.lists(member)) => State::Up,
            _ => State::Down,
        };
    };
    let runs = match &node.stores {
        Some(stores) => stores.stores.iter().any(|running| running.id == store),
        // It did not say, unless it runs no stores at all.
        None => facts.applications.is_empty() || facts.runs("khepri"),
    };
    if runs || is_starting(node) {
        State::Up
    } else {
        State::Stopped
    }
}

fn no_quorum(store: &str, count: usize, absent: &[(&NodeName, State)]) -> Finding {
    let running = count - absent.len();
    let needed = count / 2 + 1;
    let seen =
        format!("the store {store} runs on {running} of its {count} members, but needs {needed}");
    let nodes = absent.iter().map(|(member, _)| (*member).clone());
    let finding = Finding::new(Code::NoQuorum, subject(nodes.collect()), seen);
    absent.iter().fold(finding, |finding, (member, state)| {
        let state = match state {
            State::Frozen => "frozen",
            State::Stopped => "store stopped",
            State::Down | State::Up => "down",
        };
        finding.evidence(state, member)
    })
}

fn absence(member: &NodeName, state: State, stores: &[&str]) -> Option<Finding> {
    let (stores, count) = (stores.join(", "), stores.len());
    let stores = if count == 1 {
        format!("the store {stores}")
    } else {
        format!("the stores {stores}")
    };
    let (code, seen) = match state {
        State::Down => (
            Code::MemberDown,
            format!(
                "it is a member of {stores}. It does not answer, and no node is connected to it"
            ),
        ),
        State::Stopped => (
            Code::StoreStopped,
            format!(
                "it is a member of {stores}. It answers, but does not run {}",
                if count == 1 { "it" } else { "them" }
            ),
        ),
        State::Frozen | State::Up => return None,
    };
    Some(Finding::new(code, Subject::Node(member.clone()), seen))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::{Facts, Reach, Stores};

    fn name(text: &str) -> NodeName {
        format!("{text}@h").parse().unwrap()
    }

    /// A node that lists these others, and runs stores that have the members a, b, c and d.
    fn node(own: &str, lists: &str, stores: &[&str]) -> Examined {
        let names = |names: &str| names.chars().map(|char| name(&char.to_string())).collect();
        let store = |id: &&str| Store {
            id: (*id).to_owned(),
            members: Some(names("abcd")),
            leader: Some(name("a")),
        };
        Examined {
            node: name(own),
            reach: Reach::default(),
            facts: Some(Facts {
                nodes: names(lists),
                machine: Some("BEAM".to_owned()),
                applications: vec!["khepri".to_owned()],
                uptime: Some(STARTING),
                ..Facts::default()
            }),
            stores: Some(Stores {
                stores: stores.iter().map(store).collect(),
                swarm: None,
            }),
            others: Vec::new(),
        }
    }

    fn found(all: &[Examined]) -> Vec<String> {
        let found = super::super::stores::findings(all);
        let shown = |finding: &Finding| format!("{} {}", finding.code, finding.subject);
        found.iter().map(shown).collect()
    }

    #[test]
    fn members_that_are_down_are_counted_although_all_lists_name_them() {
        let one = |own, lists| node(own, lists, &["s"]);
        let all = [
            one("a", "bcd"),
            one("b", "acd"),
            one("c", "abd"),
            one("d", "abc"),
        ];
        assert_eq!(found(&all), [""; 0]);
        let without_one = [one("a", "bc"), one("b", "ac"), one("c", "ab")];
        assert_eq!(found(&without_one), ["member-down d@h"]);
        let without_two = [one("a", "b"), one("b", "a")];
        assert_eq!(found(&without_two), ["no-quorum c@h, d@h"]);
        let seen = &super::super::stores::findings(&without_two)[0].seen;
        assert_eq!(seen, "the store s runs on 2 of its 4 members, but needs 3");
    }

    #[test]
    fn a_member_that_only_we_cannot_reach_is_not_down() {
        let one = |own, lists| node(own, lists, &["s"]);
        let mut all = vec![one("a", "bcd"), one("b", "acd"), one("c", "abd")];
        assert_eq!(found(&all), [""; 0]);
        let mut frozen = one("d", "");
        frozen.facts = None;
        frozen.stores = None;
        frozen.reach.stopped = Some((Stage::Ping, Obstacle::Silent));
        all.push(frozen.clone());
        assert_eq!(
            found(&all),
            [""; 0],
            "another finding says that it is frozen"
        );
        frozen.node = name("c");
        all[2] = frozen;
        assert_eq!(found(&all), ["no-quorum c@h, d@h"]);
    }

    #[test]
    fn a_store_that_stopped_is_found_once_its_node_has_had_time_to_start() {
        let both = |own, lists| node(own, lists, &["s", "t"]);
        let mut all = [
            both("a", "bcd"),
            both("b", "acd"),
            both("c", "abd"),
            node("d", "abc", &["t"]),
        ];
        assert_eq!(found(&all), ["store-stopped d@h"]);
        all[3].stores.as_mut().unwrap().stores.clear();
        assert_eq!(
            found(&all),
            ["store-stopped d@h"],
            "one finding for both stores"
        );
        all[3].facts.as_mut().unwrap().uptime = Some(STARTING / 2);
        assert_eq!(found(&all), ["store-starting d@h"]);
        // It did not answer the question for its stores.
        all[3].facts.as_mut().unwrap().uptime = Some(STARTING);
        all[3].stores = None;
        assert_eq!(found(&all), [""; 0]);
    }
}
