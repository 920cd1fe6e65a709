//! Judges a store of ExESDB from each node's own view of it. It does no I/O.
//!
//! The client, the doctor, `validate` and the page all use this judgement. They ask each node
//! separately, because khepri and ra also name members that are down, and because the nodes of a
//! split store each give a correct answer about a different store.

pub mod logs;
pub mod workers;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use serde::{Serialize, Serializer};

use crate::NodeName;

/// A node may take this long after its start to join the store of the others. ExESDB waits 5 s for
/// Swarm, and joins 5 to 10 s later.
pub const STARTING: Duration = Duration::from_secs(30);

/// What is known about the part that one node has in a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct View {
    /// The node's copy of the store.
    pub replica: ReplicaState,
    /// Whether the node has a gateway worker for the store; `None` if that is unknown.
    pub has_worker: Option<bool>,
    /// Whether the node has run for less than [`STARTING`], or has not tried yet to join the store
    /// of others; `None` if that is unknown.
    pub is_starting: Option<bool>,
    /// Whether it is the only member of its store, and would delete that store to join another one.
    /// ExESDB does so unless its `db_type` is `single`.
    pub may_join: bool,
    /// Whether its copy is known to have events.
    pub has_events: bool,
}

impl View {
    /// The view of a node that runs, and has not told us anything.
    pub const UNKNOWN: View = View {
        replica: ReplicaState::Unknown,
        has_worker: None,
        is_starting: None,
        may_join: false,
        has_events: false,
    };

    fn is_new(&self) -> bool {
        self.is_starting == Some(true)
    }
}

/// The state of a node's copy of a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplicaState {
    /// The node runs the store.
    Running {
        /// The leader that it names, which may be down.
        leader: Option<NodeName>,
        /// The members that it names. The list is empty until ra has noted one.
        members: BTreeSet<NodeName>,
    },
    /// The node answers, and does not run the store.
    Stopped,
    /// The node did not tell us, but it answers other nodes.
    Unknown,
}

/// A group of nodes that replicate the same data. A healthy store has one side, and a split store
/// has several.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Side {
    /// The nodes that run the store on this side, sorted by name.
    pub nodes: Vec<NodeName>,
    /// The members according to these nodes, including members that are down, sorted by name.
    pub members: Vec<NodeName>,
    /// The member that a majority of these members follows.
    pub leader: Option<NodeName>,
}

/// Something that is wrong with a store. It is serialized as its message.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum StoreFault {
    /// Groups of nodes accept writes to separate stores with the same name. The first side is the
    /// largest one that has a leader.
    Split(Vec<Side>),
    /// These nodes have a replica, but the nodes that they regard as members run another store.
    Outside(Vec<NodeName>),
    /// Half of the members or more do not answer, or do not run the store. Those that do not answer
    /// may still run it, and have a quorum, behind a partition.
    NoQuorum {
        /// The members that do not answer, or do not run it.
        absent: Vec<NodeName>,
        /// The number of all members.
        members: usize,
    },
    /// These nodes follow no leader that has a majority.
    NoLeader(Vec<NodeName>),
    /// These nodes have a different list of members than the leader.
    MembersDiffer(Vec<NodeName>),
    /// This member does not answer. It may be down, frozen, or behind a partition.
    MemberDown(NodeName),
    /// This member answers, but does not run the store.
    Stopped(NodeName),
    /// This node answers gateway requests without running the store, so it tells clients that
    /// streams are empty.
    WorkerWithoutStore(NodeName),
    /// These beamlink nodes are all visible to a node with [the ExESDB defect](crate::cluster),
    /// which tolerates only one. They can erase the store when they stop.
    TooManyGuests(Vec<NodeName>),
    /// The log of this member has entries that are not on its disk, and it has written none for
    /// 5 s. The member does not count towards a quorum. A stall shows only after a write.
    Stalled(NodeName),
    /// The gateway workers of these nodes have waited 5 s for an answer of ra, although the store
    /// works. Requests of Elixir's clients that reach them time out.
    WorkersHang(Vec<NodeName>),
}

impl StoreFault {
    /// Returns whether events may get lost or clients get wrong answers, even while the store
    /// accepts appends. The other faults only reduce its availability.
    pub fn endangers_events(&self) -> bool {
        use StoreFault::*;
        matches!(
            self,
            Split(_) | Outside(_) | WorkerWithoutStore(_) | TooManyGuests(_)
        )
    }
}

/// Returns a fault if `guests`, which nodes with the defect list, are more than it allows.
pub fn too_many_guests<'a>(guests: impl IntoIterator<Item = &'a NodeName>) -> Option<StoreFault> {
    let guests: BTreeSet<NodeName> = guests.into_iter().cloned().collect();
    (guests.len() > 1).then(|| StoreFault::TooManyGuests(Vec::from_iter(guests)))
}

/// The state of a store.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Judgement {
    /// The sides: those with a leader first, then the larger ones, then those with events, and
    /// those of `starting` last.
    pub sides: Vec<Side>,
    /// The nodes that have just started and have not joined the store of the others yet, and those
    /// that are still copying it.
    pub starting: Vec<NodeName>,
    /// What is wrong, each cause before its consequences.
    pub faults: Vec<StoreFault>,
}

impl Judgement {
    /// Judges a store. A member without a view counts as one that does not answer.
    pub fn of(views: &BTreeMap<NodeName, View>) -> Judgement {
        let views = Views(views);
        let mut sides = views.sides();
        let starting = views.starting(&sides);
        let is_new = |side: &Side| side.nodes.iter().all(|node| starting.contains(node));
        sides.sort_by_key(|side| {
            let size = Reverse(side.nodes.len());
            let is_empty = !side.nodes.iter().any(|node| views.0[node].has_events);
            (is_new(side), side.leader.is_none(), size, is_empty)
        });
        let settled = &sides[..sides.partition_point(|side| !is_new(side))];
        let mut faults = Vec::new();
        if let Some((first, others)) = settled.split_first() {
            if others.iter().any(|side| side.leader.is_some()) {
                faults.push(StoreFault::Split(settled.to_vec()));
            } else {
                let outside = others.iter().map(|side| side.nodes.clone());
                faults.extend(outside.map(StoreFault::Outside));
            }
            faults.extend(views.faults_of(first, &starting));
        }
        let misleading = views.0.iter().filter(|(_, view)| {
            view.has_worker == Some(true) && view.replica == ReplicaState::Stopped && !view.is_new()
        });
        faults.extend(misleading.map(|(node, _)| StoreFault::WorkerWithoutStore(node.clone())));
        Judgement {
            sides,
            starting,
            faults,
        }
    }

    /// Returns the nodes that any side names as members.
    pub fn members(&self) -> BTreeSet<&NodeName> {
        self.sides.iter().flat_map(|side| &side.members).collect()
    }

    /// Returns the leader of the side that has a majority of all [members](Judgement::members). A
    /// smaller side may be dropped at any time, and so may that of a node which is starting.
    pub fn leader(&self) -> Option<&NodeName> {
        let side = self.sides.first()?;
        let has_majority = side.nodes.len() * 2 > self.members().len();
        let leader = side.leader.as_ref().filter(|_| has_majority);
        leader.filter(|leader| !self.starting.contains(leader))
    }
}

#[derive(Clone, Copy)]
struct Views<'a>(&'a BTreeMap<NodeName, View>);

impl<'a> Views<'a> {
    fn replica(self, node: &NodeName) -> Option<&'a ReplicaState> {
        Some(&self.0.get(node)?.replica)
    }

    /// Returns the members that `node` names, or `None` if it does not run the store.
    fn members(self, node: &NodeName) -> Option<&'a BTreeSet<NodeName>> {
        match self.replica(node)? {
            ReplicaState::Running { members, .. } => Some(members),
            _ => None,
        }
    }

    fn leader(self, node: &NodeName) -> Option<&'a NodeName> {
        match self.replica(node)? {
            ReplicaState::Running { leader, .. } => leader.as_ref(),
            _ => None,
        }
    }

    /// Groups the nodes that name each other as members. One direction is not enough: a node that
    /// was reset is still named by its former peers, and one that was removed still names them.
    fn sides(self) -> Vec<Side> {
        let names = |one, other| {
            let members = self.members(one);
            // Ignore a member list that lacks the node itself, because it is from the time before
            // the node joined. An empty list is not known yet, so it counts as naming every node.
            members.is_some_and(|it| it.is_empty() || it.contains(one) && it.contains(other))
        };
        let mut groups: Vec<BTreeSet<&NodeName>> = Vec::new();
        for node in self.0.keys().filter(|node| self.members(node).is_some()) {
            let is_linked = |other: &&'a NodeName| names(node, other) && names(other, node);
            let linked = groups.extract_if(.., |group| group.iter().any(is_linked));
            let group = linked.flatten().chain([node]).collect();
            groups.push(group);
        }
        groups.sort();
        groups.iter().map(|nodes| self.side(nodes)).collect()
    }

    fn side(self, nodes: &BTreeSet<&'a NodeName>) -> Side {
        let named = nodes.iter().filter_map(|node| self.members(node)).flatten();
        let members: BTreeSet<&NodeName> = named.chain(nodes.iter().copied()).collect();
        let leads = |leader: &&NodeName| {
            let follows = |member: &NodeName| match self.replica(member) {
                Some(ReplicaState::Unknown) => true,
                _ => nodes.contains(member) && self.leader(member) == Some(leader),
            };
            let followers = members.iter().filter(|member| follows(member));
            follows(leader) && followers.count() * 2 > members.len()
        };
        let mut leaders = nodes.iter().filter_map(|node| self.leader(node));
        Side {
            leader: leaders.find(leads).cloned(),
            nodes: nodes.iter().copied().cloned().collect(),
            members: members.into_iter().cloned().collect(),
        }
    }

    /// Returns the nodes that are still on their way into the store. A node begins without a store,
    /// then leads an empty one until it joins the others, and then copies theirs. If it leads a
    /// store that has events, joining would delete them, so it counts as a side of a split instead.
    fn starting(self, sides: &[Side]) -> Vec<NodeName> {
        let is_pending = |node: &NodeName, view: &View| match &view.replica {
            ReplicaState::Running { members, leader } => {
                let has_own_events = view.has_events && leader.as_ref() == Some(node);
                sides.len() > 1 && members.iter().eq([node]) && !has_own_events
            }
            ReplicaState::Stopped => {
                view.has_worker == Some(true)
                    || sides.iter().any(|side| side.members.contains(node))
            }
            ReplicaState::Unknown => false,
        };
        let starting = self.0.iter().filter(|(node, view)| {
            // A new node that is the only one with the store counts as starting, too, because it
            // may not have met the other nodes yet.
            let may_still_join =
                sides.len() == 1 && view.may_join && view.is_starting != Some(false);
            let is_new_and_pending = || view.is_new() && is_pending(node, view);
            let is_copying = || sides.iter().any(|side| self.is_copying(node, side));
            may_still_join || is_new_and_pending() || is_copying()
        });
        starting.map(|(node, _)| node.clone()).collect()
    }

    /// Returns whether `node` has joined `side`, and is still copying its store. Such a node does
    /// not look like a part of `side` yet: it learns of the leader with the first data, and of the
    /// other members only as it copies the rest. A member that starts after a crash is in the same
    /// state, because it has the leader remove it and add it again.
    fn is_copying(self, node: &NodeName, side: &Side) -> bool {
        let (Some(members), Some(view)) = (self.members(node), self.0.get(node)) else {
            return false;
        };
        let leader = match self.leader(node) {
            None if members.iter().eq([node]) => side.leader.as_ref(),
            leader => leader,
        };
        !side.nodes.contains(node)
            && leader.is_some_and(|leader| {
                let names_it = self.members(leader).is_some_and(|it| it.contains(node));
                side.nodes.contains(leader) && (names_it || view.is_new())
            })
    }

    /// Returns what is wrong within one side.
    fn faults_of(self, side: &Side, starting: &[NodeName]) -> Vec<StoreFault> {
        let is_absent = |member: &&NodeName| {
            !side.nodes.contains(member)
                && !starting.contains(member)
                && self.replica(member) != Some(&ReplicaState::Unknown)
        };
        let absent: Vec<NodeName> = side.members.iter().filter(is_absent).cloned().collect();
        let members = side.members.len();
        if absent.len() * 2 >= members {
            // Report only the missing quorum. It is the cause if the nodes know no leader, or
            // different ones.
            return vec![StoreFault::NoQuorum { absent, members }];
        }
        let absence = |member: NodeName| match self.0.get(&member) {
            None => Some(StoreFault::MemberDown(member)),
            Some(view)
                if view.replica == ReplicaState::Stopped && view.has_worker != Some(true) =>
            {
                Some(StoreFault::Stopped(member))
            }
            // Report nothing here for a member that has a worker without a store, or belongs to
            // another side. The caller reports both as separate faults.
            Some(_) => None,
        };
        let mut faults: Vec<StoreFault> = absent.into_iter().filter_map(absence).collect();
        let mut add = |fault: fn(_) -> StoreFault, differs: &dyn Fn(&NodeName) -> bool| {
            let nodes = Vec::from_iter(side.nodes.iter().filter(|node| differs(node)).cloned());
            faults.extend((!nodes.is_empty()).then(|| fault(nodes)));
        };
        match &side.leader {
            Some(leader) => {
                add(StoreFault::NoLeader, &|node| {
                    self.leader(node) != Some(leader)
                });
                let known = |node: &NodeName| self.members(node).filter(|list| !list.is_empty());
                add(StoreFault::MembersDiffer, &|node| {
                    known(node)
                        .zip(known(leader))
                        .is_some_and(|(own, led)| own != led)
                });
            }
            // Do not report the missing leader while a member is starting. That member may soon
            // complete the majority.
            None if side.members.iter().any(|node| starting.contains(node)) => {}
            None => add(StoreFault::NoLeader, &|_| true),
        }
        faults
    }
}

/// Joins the names of nodes by commas.
pub fn listed(nodes: &[NodeName]) -> String {
    Vec::from_iter(nodes.iter().map(NodeName::as_str)).join(", ")
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.leader {
            Some(leader) => write!(f, "{leader} leads {}", listed(&self.nodes)),
            None => write!(f, "nobody leads {}", listed(&self.nodes)),
        }
    }
}

impl fmt::Display for StoreFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StoreFault::Split(sides) => {
                let sides = Vec::from_iter(sides.iter().map(Side::to_string));
                write!(f, "the store is split: {}", sides.join("; "))
            }
            StoreFault::Outside(nodes) => write!(
                f,
                "the replica on {} is outside the store that the other nodes run",
                listed(nodes)
            ),
            StoreFault::NoQuorum { absent, members } => write!(
                f,
                "{} of its {members} members can be reached and run the store, but a quorum is {}",
                members.saturating_sub(absent.len()),
                members / 2 + 1
            ),
            StoreFault::NoLeader(nodes) => {
                write!(f, "no leader with a majority is known on {}", listed(nodes))
            }
            StoreFault::MembersDiffer(nodes) => write!(
                f,
                "the list of members on {} differs from that of the leader",
                listed(nodes)
            ),
            StoreFault::MemberDown(node) => write!(f, "the member {node} does not answer"),
            StoreFault::Stopped(node) => {
                write!(f, "the member {node} answers, but does not run the store")
            }
            StoreFault::WorkerWithoutStore(node) => write!(
                f,
                "{node} answers gateway requests without running the store, so it tells clients \
                 that streams are empty"
            ),
            StoreFault::TooManyGuests(guests) => write!(
                f,
                "{} guests are visible ({}), and ExESDB's defect can erase the store when they \
                 stop",
                guests.len(),
                listed(guests)
            ),
            StoreFault::Stalled(node) => write!(
                f,
                "the member {node} is stalled: it has not written its log for {} s although \
                 entries wait, so its disk may hang",
                logs::STALLED.as_secs()
            ),
            StoreFault::WorkersHang(nodes) => write!(
                f,
                "the gateway worker hangs on {}: it has waited {} s for an answer of ra, although \
                 the store has a leader",
                listed(nodes),
                workers::HANGING.as_secs()
            ),
        }
    }
}

impl Serialize for StoreFault {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests;
