//! What the client knows about a store, and which node it takes for the leader. It does no I/O.
//!
//! A *survey* asks each node that may run the store for its own view of it. A *suspect* is a
//! visible node of the cluster that has not ruled out that it runs the store.

use std::collections::{BTreeMap, BTreeSet};

use super::error::StoreError;
use super::health::Health;
use crate::NodeName;
use crate::cluster::exesdb::store::View;
use crate::term::Term;

/// The replica to which requests go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Leader {
    pub(super) node: NodeName,
    /// The pid of its ra server.
    pub(super) server: Term,
    /// The number of the members of its store.
    pub(super) members: usize,
}

/// What the nodes answered in one survey of the store.
#[derive(Debug, Default)]
pub(super) struct StoreViews {
    pub(super) views: BTreeMap<NodeName, View>,
    /// The pid of the ra server on each node that runs the store.
    pub(super) servers: BTreeMap<NodeName, Term>,
    /// The nodes that have counted the streams of their replica, and found none.
    pub(super) empty: BTreeSet<NodeName>,
    /// The nodes that seemed to run the store, and were asked for their views.
    pub(super) asked: BTreeSet<NodeName>,
    /// The visible nodes of the cluster, except guests and those that answered that they do not run
    /// the store.
    pub(super) suspects: BTreeSet<NodeName>,
}

#[derive(Debug, Default)]
pub(super) struct Known {
    /// The members when the store last had a leader, and those that were seen since.
    pub(super) members: BTreeSet<NodeName>,
    /// The pids of the ra servers that ran the store when it last had a leader.
    trusted: Vec<Term>,
    /// Whether the store had only one member when it last had a leader, and no survey has found
    /// more members since.
    had_one_member: bool,
    last: StoreViews,
}

impl Known {
    /// Replaces the last survey, and returns the health of the store.
    pub(super) fn update(&mut self, survey: StoreViews) -> Health {
        self.last = survey;
        let health = self.health();
        if let (Some(_), Some(side)) = (&health.leader, health.sides.first()) {
            let servers = side.nodes.iter().filter_map(|node| self.server(node));
            self.trusted = servers.collect();
            self.members.clear();
            self.had_one_member = true;
        }
        self.had_one_member &= health.members.len() <= 1;
        self.members
            .extend(health.members.iter().map(|it| it.node.clone()));
        health
    }

    pub(super) fn last_survey(&self) -> &StoreViews {
        &self.last
    }

    pub(super) fn server(&self, node: &NodeName) -> Option<Term> {
        self.last.servers.get(node).cloned()
    }

    pub(super) fn health(&self) -> Health {
        let StoreViews {
            views, suspects, ..
        } = &self.last;
        let mut health = Health::of(views, &self.last.asked);
        let is_member = |node: &NodeName| health.members.iter().any(|it| it.node == *node);
        let silent = suspects
            .iter()
            .filter(|node| !views.contains_key(node) && !is_member(node));
        health.silent = silent.cloned().collect();
        // Refuse a leader that is the only member of its store while other nodes may have the real
        // store. It may have restarted with an empty store, and be unable to reach them. A store
        // that has merely shrunk to one member is accepted, because it still has a trusted server.
        //
        // A suspect that did not answer counts as such another node only if no replica has events.
        // Otherwise a frozen application node would block a working store.
        let is_empty = !views.values().any(|view| view.has_events);
        let suspects = suspects
            .iter()
            .filter(|node| is_empty || views.contains_key(node));
        // Stop counting a former member that is no longer listed, if it was the only one and the
        // present store has events. Replacing the container of a single node replaces that node. A
        // member that restarts behind a partition is not mistaken for that, because it has no
        // events.
        let is_replaced = self.had_one_member && !is_empty;
        let is_missed = |node: &&NodeName| !is_replaced || self.last.suspects.contains(node);
        let others = BTreeSet::from_iter(suspects.chain(self.members.iter().filter(is_missed)));
        let others = Vec::from_iter(others.into_iter().filter(|it| !is_member(it)).cloned());
        let is_doubtful = |node: &mut NodeName| {
            let is_trusted = self
                .server(node)
                .is_some_and(|it| self.trusted.contains(&it));
            views.get(node).is_some_and(|it| it.may_join) && !is_trusted && !others.is_empty()
        };
        if let Some(node) = health.leader.take_if(is_doubtful) {
            health.refusal = Some(StoreError::Alone { node, others });
        }
        health
    }

    /// Returns the leader, or why there is none.
    pub(super) fn leader(&self) -> Result<Leader, StoreError> {
        let health = self.health();
        let node = health.led_by()?.clone();
        Ok(Leader {
            server: self.server(&node).ok_or(StoreError::NoLeader)?,
            members: health.sides.first().map_or(0, |side| side.members.len()),
            node,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::exesdb::store::ReplicaState;

    fn node(letter: char) -> NodeName {
        format!("{letter}@h").parse().unwrap()
    }

    /// `a1abc` says that a has the server 1, and the members a, b and c, of which the first leads.
    /// `a` is listed and does not answer, and `a-` has stopped the store. `!` adds events.
    fn survey(words: &str) -> StoreViews {
        let mut survey = StoreViews::default();
        for word in words.split_whitespace() {
            let letters = Vec::from_iter(word.trim_end_matches('!').chars());
            let own = node(letters[0]);
            let replica = match letters[1..] {
                [] => None,
                [_] => Some(ReplicaState::Stopped),
                [server, leader, ..] => {
                    survey
                        .servers
                        .insert(own.clone(), format!("{own}{server}").into());
                    let members = letters[2..].iter().copied().map(node).collect();
                    let leader = Some(node(leader));
                    Some(ReplicaState::Running { leader, members })
                }
            };
            let view = |replica| View {
                replica,
                may_join: letters.len() == 3,
                is_starting: Some(false),
                has_events: word.ends_with('!'),
                ..View::UNKNOWN
            };
            survey
                .views
                .extend(replica.map(|it| (own.clone(), view(it))));
            survey.suspects.insert(own);
        }
        survey
    }

    #[test]
    fn a_store_of_one_member_is_used_only_if_no_other_node_may_have_the_real_one() {
        for (surveys, expected) in [
            (&["a1a"][..], Ok('a')),
            (&["a1a b"], Err("b")),
            (&["a1a! b"], Ok('a')),
            (&["a1a! b- c-"], Err("bc")),
            // A gateway freezes beside a store that is in use.
            (&["a1a", "a1a b"], Ok('a')),
            // The other member has left for good, and then the only one restarts.
            (&["a1ab b1ab", "a1a"], Ok('a')),
            (&["a1ab b1ab", "a1a", "a2a"], Ok('a')),
            // The only node is replaced by one with another name, which then gets the events.
            (&["a1a!", "", "b1b"], Err("a")),
            (&["a1a!", "", "b1b", "b1b!"], Ok('b')),
            (&["a1a!", "a b1b!"], Err("a")),
            (&["a1a!", "a1abc", "c2c!"], Err("ab")),
            // A member restarts behind a partition.
            (&["a1abc b1abc c1abc", "c2c", "c2c!"], Err("ab")),
            (&["a1abc b1abc c1abc", "c2c", "a1ab b1ab c2c"], Ok('a')),
        ] {
            let mut known = Known::default();
            for words in surveys {
                known.update(survey(words));
            }
            let leader = match known.leader() {
                Ok(leader) => Ok(leader.node),
                Err(StoreError::Alone { others, .. }) => Err(others),
                Err(error) => panic!("{surveys:?}: {error}"),
            };
            let expected = expected.map(node);
            let expected = expected.map_err(|others| Vec::from_iter(others.chars().map(node)));
            assert_eq!(leader, expected, "{surveys:?}");
        }
    }
}
