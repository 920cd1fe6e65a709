//! Derives the state of a store from what its members say. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::error::StoreError;
use crate::NodeName;

/// What a node that runs the store says about it. It also names members and a leader that are down.
#[derive(Debug, Clone)]
pub(super) struct View {
    pub(super) leader: Option<NodeName>,
    pub(super) members: Vec<NodeName>,
    pub(super) has_worker: bool,
}

/// The state of a store, as [`Store::health`](super::Store::health) found it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Health {
    /// The running member that a majority of all members follows.
    pub leader: Option<NodeName>,
    /// All members, sorted by name.
    pub members: Vec<Member>,
}

/// A member of a store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Member {
    /// Its node.
    pub node: NodeName,
    /// Whether it answered and runs the store.
    pub running: bool,
    /// Whether it has a gateway worker.
    pub has_worker: bool,
}

impl Health {
    /// Counts every node as a member that any view names. A node that has just started leads a store of its own, and drops that
    /// store when it joins the others: it must not have a majority.
    pub(super) fn of(views: &BTreeMap<NodeName, View>, asked: &BTreeSet<NodeName>) -> Health {
        let named = views.values().flat_map(|view| &view.members);
        let mut nodes: BTreeSet<&NodeName> = named.chain(views.keys()).collect();
        if nodes.is_empty() {
            nodes.extend(asked);
        }
        let leader = views.iter().find(|(node, own)| {
            let follows = |view: &&View| view.leader.as_ref() == Some(node);
            follows(own) && views.values().filter(follows).count() * 2 > nodes.len()
        });
        let members = nodes.iter().map(|&node| Member {
            node: node.clone(),
            running: views.contains_key(node),
            has_worker: views.get(node).is_some_and(|view| view.has_worker),
        });
        Health {
            leader: leader.map(|(node, _)| node.clone()),
            members: members.collect(),
        }
    }

    /// Returns the leader, or why there is none.
    pub(super) fn led_by(&self) -> Result<&NodeName, StoreError> {
        let running = self.members.iter().filter(|member| member.running).count();
        let members = self.members.len();
        self.leader.as_ref().ok_or(if running * 2 > members {
            StoreError::NoLeader
        } else {
            StoreError::NoQuorum { running, members }
        })
    }

    /// Checks that the store can take appends and snapshots.
    ///
    /// # Errors
    /// Returns [`StoreError::NoQuorum`], [`StoreError::NoLeader`] or [`StoreError::NoWorker`].
    pub fn writable(&self) -> Result<(), StoreError> {
        let leader = self.led_by()?;
        let mut members = self.members.iter();
        if members.any(|member| member.node == *leader && member.has_worker) {
            Ok(())
        } else {
            Err(StoreError::NoWorker(leader.clone()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(letter: char) -> NodeName {
        format!("{letter}@host").parse().unwrap()
    }

    /// Each word is a view: the node, its leader, and its members. Only `c` has no worker.
    fn health(views: &str) -> Health {
        let views = views.split_whitespace().map(|word| {
            let nodes: Vec<_> = word.chars().map(node).collect();
            let view = View {
                leader: Some(nodes[1].clone()),
                members: nodes[2..].to_vec(),
                has_worker: !word.starts_with('c'),
            };
            (nodes[0].clone(), view)
        });
        Health::of(&views.collect(), &"abc".chars().map(node).collect())
    }

    #[test]
    fn a_leader_runs_and_has_a_majority_of_all_members() {
        let no_quorum = |running| {
            Err(StoreError::NoQuorum {
                running,
                members: 3,
            })
        };
        for (views, leader, writable) in [
            ("aaa", Some('a'), Ok(())),
            ("aaabc baabc", Some('a'), Ok(())),
            ("aaabc bbabc cbabc", Some('b'), Ok(())),
            ("aaa bbbc cbbc", Some('b'), Ok(())),
            (
                "bcabc ccabc",
                Some('c'),
                Err(StoreError::NoWorker(node('c'))),
            ),
            ("baabc caabc", None, Err(StoreError::NoLeader)),
            ("aaa bbb", None, Err(StoreError::NoLeader)),
            ("aaabc", None, no_quorum(1)),
            ("", None, no_quorum(0)),
        ] {
            let health = health(views);
            assert_eq!(health.writable(), writable, "{views}");
            assert_eq!(health.leader, leader.map(node), "{views}");
        }
    }
}
