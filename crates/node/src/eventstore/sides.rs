//! Decides whether a store may have events outside of the side that was exported. It does no I/O.

use std::fmt;

use super::health::Health;
use super::known::StoreViews;
use crate::NodeName;
use crate::cluster::exesdb::store::{Side, listed};

/// Why an export of one side may lack events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum OtherSide {
    /// These nodes run another side, which is not known to be empty.
    Split(Vec<NodeName>),
    /// These nodes run such a side, too, but all of them have just started.
    Starting(Vec<NodeName>),
    /// These nodes do not answer, and are not members of the exported side.
    Silent(Vec<NodeName>),
    /// No node of the exported side has answered.
    Unknown,
}

impl OtherSide {
    /// Returns why an export may lack events, or `None` if it is complete. `survey` was taken after
    /// the export, and `health` is its result. `used` is the exported side in the previous survey.
    pub(super) fn find(
        used: Option<&Side>,
        survey: &StoreViews,
        health: &Health,
    ) -> Option<OtherSide> {
        let leader = used.and_then(|side| side.leader.as_ref());
        let has_leader = |side: &&Side| leader.is_some_and(|node| side.nodes.contains(node));
        let was_used = |node: &NodeName| used.is_none_or(|side| side.members.contains(node));
        let exported = health.sides.iter().find(has_leader);
        let mut sides = health.sides.iter();
        let exported = exported.or_else(|| sides.find(|side| side.nodes.iter().any(was_used)));
        let Some(exported) = exported else {
            return Some(OtherSide::Unknown);
        };
        let is_member = |node: &NodeName| exported.members.contains(node);
        let is_copying = |node: &NodeName| health.starting.contains(node) && is_member(node);
        let may_have_events = |side: &&Side| match side.leader {
            Some(_) => !side.nodes.iter().all(|node| survey.empty.contains(node)),
            // Do not trust the number of streams without a leader, because the events may be only
            // in the log. Skip a new member, which looks like such a side while it copies ours.
            None => !side.nodes.iter().all(is_copying),
        };
        let others = health.sides.iter().filter(|side| *side != exported);
        let others = others.filter(may_have_events).flat_map(|side| &side.nodes);
        let others = Vec::from_iter(others.cloned());
        // Count the nodes that no member lists, too, because a side that an earlier survey found
        // may have been cut off since. Skip a former member, which has left the store and stopped.
        let has_left = |node| used.is_some() && was_used(node) && !survey.suspects.contains(node);
        let silent = survey.asked.union(&survey.suspects);
        let silent = silent.filter(|node| !has_left(*node));
        let silent = silent.filter(|node| !survey.views.contains_key(node));
        let silent = Vec::from_iter(silent.filter(|node| !is_member(node)).cloned());
        let is_new = |node: &NodeName| survey.views[node].is_starting == Some(true);
        match (others.is_empty(), silent.is_empty()) {
            (true, true) => None,
            (true, false) => Some(OtherSide::Silent(silent)),
            (false, true) if others.iter().all(is_new) => Some(OtherSide::Starting(others)),
            (false, _) => Some(OtherSide::Split(others)),
        }
    }
}

impl fmt::Display for OtherSide {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OtherSide::Split(nodes) => write!(
                f,
                "the store is split, and another side runs on {}",
                listed(nodes)
            ),
            OtherSide::Starting(nodes) => write!(
                f,
                "another side of the store has just started on {}",
                listed(nodes)
            ),
            OtherSide::Silent(nodes) => write!(
                f,
                "there is no answer from {}, where another side of the store may run, so repeat \
                 the export once all nodes answer",
                listed(nodes)
            ),
            OtherSide::Unknown => {
                f.write_str("no member answered afterwards, so the store may have another side")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::OtherSide::{Silent, Split, Starting, Unknown};
    use super::*;
    use crate::cluster::exesdb::store::{ReplicaState, View};

    fn node(letter: char) -> NodeName {
        format!("{letter}@h").parse().unwrap()
    }

    /// `a:abc:b` says that a names the members a, b and c, and the leader b. `0` says that it has
    /// no streams, `?` that it did not count them, and `*` that it has just started. `a` is listed
    /// and does not answer, and `a-` is known only from an earlier survey.
    fn survey(words: &str) -> StoreViews {
        let mut survey = StoreViews::default();
        for word in words.split_whitespace() {
            let own = node(word.chars().next().unwrap());
            match Vec::from_iter(word.trim_end_matches(['0', '?', '*']).split(':'))[..] {
                [_, members, leader] => {
                    let view = View {
                        replica: ReplicaState::Running {
                            leader: leader.chars().next().map(node),
                            members: members.chars().map(node).collect(),
                        },
                        is_starting: Some(word.contains('*')),
                        has_events: !word.contains(['0', '?']),
                        ..View::UNKNOWN
                    };
                    survey.views.insert(own.clone(), view);
                    survey.empty.extend(word.contains('0').then(|| own.clone()));
                    survey.asked.extend(members.chars().map(node));
                }
                _ if word.ends_with('-') => drop(survey.asked.insert(own)),
                _ => drop(survey.suspects.insert(own)),
            }
        }
        survey
    }

    #[test]
    fn an_export_is_whole_only_if_no_other_side_may_have_events() {
        let nodes = |letters: &str| Vec::from_iter(letters.chars().map(node));
        let used = Side {
            nodes: nodes("abm"),
            members: nodes("abm"),
            leader: Some(node('a')),
        };
        for (words, expected) in [
            ("a:abc:a b:abc:a c:abc:a", None),
            // A member is down or frozen, or an election has begun.
            ("a:abc:a b:abc:a", None),
            ("a:abc:a b:abc:a c", None),
            ("b:abc: c:abc:", None),
            // A member has left the store and stopped.
            ("a:ab:a b:ab:a m-", None),
            ("a:ab:a b:ab:a m", Some(Silent(nodes("m")))),
            ("a:ab: b:ab: c:c:c0", None),
            // The other side is empty, or is a new member that copies the store.
            ("a:ab:a b:ab:a c:c:c0", None),
            ("a:ab:a b:ab:a c:c:c0*", None),
            ("a:abc:a b:abc:a c:c:a?*", None),
            ("a:abc:a b:abc:a c:c:?*", None),
            ("a:ab:a b:ab:a c:c:c", Some(Split(nodes("c")))),
            ("a:ab:a b:ab:a c:c:c?", Some(Split(nodes("c")))),
            ("a:abc:a b:abc:a c:c:c", Some(Split(nodes("c")))),
            ("a:ab:a b:ab:a c:abc:0", Some(Split(nodes("c")))),
            ("a:ab:a b:ab:a c:c:c* d:d:d", Some(Split(nodes("cd")))),
            ("a:ab:a b:ab:a c:c:c*", Some(Starting(nodes("c")))),
            ("a:abc:a b:abc:a c:c:c?*", Some(Starting(nodes("c")))),
            ("a:ab:a b:ab:a c", Some(Silent(nodes("c")))),
            ("a:ab:a b:ab:a c-", Some(Silent(nodes("c")))),
            ("a- b- c:c:c", Some(Unknown)),
            ("a- b-", Some(Unknown)),
        ] {
            let survey = survey(words);
            let health = Health::of(&survey.views, &survey.asked);
            let found = OtherSide::find(Some(&used), &survey, &health);
            assert_eq!(found, expected, "{words}");
        }
    }
}
