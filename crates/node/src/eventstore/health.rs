//! The state of a store as programs see it. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::error::StoreError;
use crate::NodeName;
use crate::cluster::exesdb::store::workers::hanging;
use crate::cluster::exesdb::store::{Judgement, Side, StoreFault, View};

/// The state of a store, as [`Store::health`](super::Store::health) found it.
///
/// ```no_run
/// # async fn example(store: beamlink::eventstore::Store) {
/// let health = store.health().await;
/// for fault in &health.faults {
///     eprintln!("{}: {fault}", store.name());
/// }
/// let is_well = health.writable().is_ok() && health.faults.is_empty();
/// # }
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Health {
    /// The running member that a majority of all members follows. Reads and appends go to it.
    pub leader: Option<NodeName>,
    /// The members of all sides, sorted by name.
    pub members: Vec<Member>,
    /// The groups of nodes that replicate the same data. If there is a `leader`, it belongs to the
    /// first group.
    pub sides: Vec<Side>,
    /// The nodes that have just started and have not joined the store yet, or are still copying it.
    pub starting: Vec<NodeName>,
    /// The other visible nodes that did not answer. Any of them may run another side.
    pub silent: Vec<NodeName>,
    /// The problems that were found. `beamlink doctor` reports the same ones, and how to fix them.
    pub faults: Vec<StoreFault>,
    /// The nodes that are the only member of their store, and delete it when they meet another
    /// node. ExESDB does so unless its `db_type` is `single`.
    #[serde(skip)]
    pub lone: Vec<NodeName>,
    /// Why a write would fail although a majority follows one node.
    #[serde(skip)]
    pub(super) refusal: Option<StoreError>,
}

/// A member of a store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Member {
    /// Its node.
    pub node: NodeName,
    /// Whether it answered. If it did not, it is unknown whether it runs the store or has a worker.
    pub answered: bool,
    /// Whether it answered and runs the store.
    pub running: bool,
    /// Whether it answered and has a gateway worker.
    pub has_worker: bool,
}

impl Health {
    /// If no node runs the store, the nodes that were `asked` count as its members.
    pub(super) fn of(views: &BTreeMap<NodeName, View>, asked: &BTreeSet<NodeName>) -> Health {
        let judgement = Judgement::of(views);
        let mut nodes = judgement.members();
        if nodes.is_empty() {
            nodes.extend(asked);
        }
        let members = nodes.iter().map(|&node| Member {
            node: node.clone(),
            answered: views.contains_key(node),
            running: judgement.sides.iter().any(|side| side.nodes.contains(node)),
            has_worker: views.get(node).and_then(|view| view.has_worker) == Some(true),
        });
        let lone = views.iter().filter(|(_, view)| view.may_join);
        Health {
            lone: lone.map(|(node, _)| node.clone()).collect(),
            leader: judgement.leader().cloned(),
            members: members.collect(),
            sides: judgement.sides,
            starting: judgement.starting,
            silent: Vec::new(),
            faults: judgement.faults,
            refusal: None,
        }
    }

    /// Adds whether each running node is stalled. `None` stands for a node that has stopped
    /// answering since the survey.
    pub(super) fn note_logs(&mut self, logs: Vec<(NodeName, Option<bool>)>) {
        let mut lacking = Vec::new();
        for (node, is_stalled) in logs {
            match is_stalled {
                Some(false) => continue,
                Some(true) => self.faults.push(StoreFault::Stalled(node.clone())),
                None => {
                    self.faults.push(StoreFault::MemberDown(node.clone()));
                    for member in self.members.iter_mut().filter(|member| member.node == node) {
                        (member.answered, member.running, member.has_worker) = Default::default();
                    }
                }
            }
            lacking.push(node);
        }
        // Keep the error of a store that has no majority anyway, because it names the larger cause.
        let first = self.sides.first();
        let Some(side) = first.filter(|side| side.nodes.len() * 2 > side.members.len()) else {
            return;
        };
        let writing = side.nodes.iter().filter(|node| !lacking.contains(node));
        let (running, members) = (writing.count(), side.members.len());
        if running * 2 <= members {
            lacking.retain(|node| self.faults.contains(&StoreFault::Stalled(node.clone())));
            self.refusal = Some(match lacking.is_empty() {
                true => StoreError::NoQuorum { running, members },
                false => StoreError::Stalled(lacking),
            });
        }
    }

    /// Adds the fault for the nodes whose gateway workers are `overdue`, unless the store itself
    /// takes no writes. Call it after the confirmation of the leader, and after `note_logs`.
    pub(super) fn note_workers(&mut self, overdue: Vec<NodeName>) {
        if self.leader.is_some() && self.refusal.is_none() {
            let fault = hanging(overdue, &self.starting, &self.faults);
            self.faults.extend(fault);
        }
    }

    /// Returns the leader, or why there is none.
    pub(super) fn led_by(&self) -> Result<&NodeName, StoreError> {
        let running = self.members.iter().filter(|member| member.running).count();
        let members = self.members.len();
        if let ([only], [node]) = (&self.members[..], &self.starting[..])
            && only.node == *node
        {
            return Err(StoreError::Starting(node.clone()));
        }
        match (&self.leader, self.faults.first()) {
            (Some(leader), _) => Ok(leader),
            (None, Some(StoreFault::Split(sides))) => Err(StoreError::Split(sides.clone())),
            _ if running * 2 > members => Err(self.refusal.clone().unwrap_or(StoreError::NoLeader)),
            _ => Err(StoreError::NoQuorum { running, members }),
        }
    }

    /// Checks that the store can take appends and snapshots. It may have [`faults`](Health::faults)
    /// nevertheless.
    ///
    /// # Errors
    /// Returns [`StoreError::NoQuorum`], [`StoreError::NoLeader`], [`StoreError::Split`],
    /// [`StoreError::Starting`], [`StoreError::Alone`], [`StoreError::Stalled`],
    /// [`StoreError::NoWorker`] or [`StoreError::Incompatible`], or the error with which the leader
    /// failed to answer.
    pub fn writable(&self) -> Result<(), StoreError> {
        self.refusal.clone().map_or(Ok(()), Err)?;
        let leader = self.led_by()?;
        let mut members = self.members.iter();
        let has_worker = members.any(|member| member.node == *leader && member.has_worker);
        let hangs = |fault: &StoreFault| match fault {
            StoreFault::WorkersHang(nodes) => nodes.contains(leader),
            _ => false,
        };
        if has_worker && !self.faults.iter().any(hangs) {
            Ok(())
        } else {
            Err(StoreError::NoWorker(leader.clone()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::exesdb::store::ReplicaState;

    fn node(letter: char) -> NodeName {
        format!("{letter}@host").parse().unwrap()
    }

    /// Each word is a view: the node, its leader, and its members. Only `c` has no worker.
    fn health(views: &str) -> Health {
        let views = views.split_whitespace().map(|word| {
            let nodes: Vec<_> = word.chars().map(node).collect();
            let view = View {
                replica: ReplicaState::Running {
                    leader: Some(nodes[1].clone()),
                    members: nodes[2..].iter().cloned().collect(),
                },
                has_worker: Some(!word.starts_with('c')),
                ..View::UNKNOWN
            };
            (nodes[0].clone(), view)
        });
        Health::of(&views.collect(), &"abc".chars().map(node).collect())
    }

    #[test]
    fn a_write_needs_a_majority_that_answers_and_is_not_stalled() {
        let stalled = |nodes: &str| Err(StoreError::Stalled(nodes.chars().map(node).collect()));
        let no_quorum = Err(StoreError::NoQuorum {
            running: 1,
            members: 3,
        });
        // Each character stands for a node: `!` is stalled, and `?` has stopped answering.
        for (views, logs, writable) in [
            ("aaabc baabc caabc", "...", Ok(())),
            ("aaabc baabc caabc", "!..", Ok(())),
            ("aaabc baabc caabc", "..?", Ok(())),
            ("aaabc baabc caabc", ".!!", stalled("bc")),
            ("aaabc baabc caabc", ".!?", stalled("b")),
            ("aaabc baabc caabc", ".??", no_quorum.clone()),
            ("aaabc baabc", ".!", stalled("b")),
            ("aaabc", "!", no_quorum),
            ("aaa", "!", stalled("a")),
        ] {
            let mut health = health(views);
            let expected = health.faults.len() + logs.matches(['!', '?']).count();
            let answers = logs.chars().map(|log| (log != '?').then_some(log == '!'));
            health.note_logs("abc".chars().map(node).zip(answers).collect());
            assert_eq!(health.writable(), writable, "{views}: {logs}");
            assert_eq!(health.faults.len(), expected, "{views}: {logs}");
        }
    }

    #[test]
    fn workers_hang_only_under_a_confirmed_leader() {
        let hang = StoreFault::WorkersHang(vec![node('b')]);
        for (views, refusal, hangs) in [
            ("aaabc baabc caabc", None, true),
            ("aaabc baabc", None, true),
            ("aaabc baabc caabc", Some(StoreError::NoLeader), false),
            ("baabc caabc", None, false),
        ] {
            let mut health = health(views);
            health.refusal = refusal;
            health.note_workers(vec![node('b')]);
            assert_eq!(health.faults.contains(&hang), hangs, "{views}");
        }
    }

    #[test]
    fn a_leader_runs_and_has_a_majority_of_all_members() {
        let no_quorum = |running| {
            Err(StoreError::NoQuorum {
                running,
                members: 3,
            })
        };
        let split = Err(StoreError::Split(health("aaa bbb").sides));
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
            ("aaa bbb", None, split),
            ("aaabc", None, no_quorum(1)),
            ("", None, no_quorum(0)),
        ] {
            let health = health(views);
            assert_eq!(health.writable(), writable, "{views}");
            assert_eq!(health.leader, leader.map(node), "{views}");
        }
    }
}
