//! Plans the *rescue* of a split store: the shell commands that export the replicas of all sides,
//! let all nodes join one side, and import the exported events there.
//!
//! A plan can stop after any command, so it leaves two things on the nodes for the next one. Each
//! export leaves a note, which only a successful comparison erases. And a replica that was made a
//! leader keeps ExESDB's `StoreCluster` suspended, often with khepri's lock, until it is deleted.

use std::collections::{BTreeMap, BTreeSet};

use super::commands;
use crate::NodeName;
use crate::cluster::exesdb::store::Side;
use crate::remedy::{CommandLine, Purpose};
use crate::survey::{Gateway, Services};

/// The purpose and the command line of each step, in their order.
pub(super) type Steps = Vec<(Purpose, CommandLine)>;

/// The state that earlier, unfinished rescues of one store have left on the nodes.
pub(super) struct Rescue<'a> {
    store: &'a str,
    /// The nodes that have a note that their replica was exported, and that the file has yet to be
    /// imported.
    pub(super) noted: BTreeSet<&'a NodeName>,
    suspended: BTreeSet<&'a NodeName>,
}

impl<'a> Rescue<'a> {
    pub(super) fn of(store: &'a str, services: &'a BTreeMap<NodeName, Services>) -> Rescue<'a> {
        let nodes = |stores: fn(&Gateway) -> &Vec<String>| {
            let nodes = services.iter().filter(|(_, services)| {
                let gateways = services.gateway.iter().flatten();
                gateways.flat_map(stores).any(|id| id == store)
            });
            nodes.map(|(node, _)| node).collect()
        };
        Rescue {
            store,
            noted: nodes(|gateway| &gateway.in_rescue),
            suspended: nodes(|gateway| &gateway.suspended),
        }
    }

    /// Returns the nodes of `side` on which an earlier rescue has suspended ExESDB's `StoreCluster`
    /// process.
    pub(super) fn suspended_in<'b>(&self, side: &'b Side) -> Vec<&'b NodeName> {
        Vec::from_iter(
            side.nodes
                .iter()
                .filter(|node| self.suspended.contains(node)),
        )
    }

    /// Returns `sides` with the side whose store is to be kept at the front. That is the first side
    /// that has a leader and is not suspended on all its nodes. An earlier rescue was about to
    /// delete a suspended side: it has a leader and the events, but no node can join it.
    pub(super) fn kept_first(&self, sides: &[Side]) -> Vec<Side> {
        let can_stay =
            |side: &Side| side.leader.is_some() && self.suspended_in(side).len() < side.nodes.len();
        let mut sides = sides.to_vec();
        if let Some(kept) = sides.iter().position(can_stay) {
            sides[..=kept].rotate_right(1);
        }
        sides
    }

    /// Returns the steps that export the replicas of all `sides`, and then resume ExESDB's
    /// `StoreCluster` wherever it is suspended in the first side.
    pub(super) fn save(&self, sides: &[Side]) -> Steps {
        let all = sides.iter().flat_map(|side| &side.nodes);
        let mut steps = self.each(Purpose::Export, all, commands::save);
        let suspended = sides
            .iter()
            .take(1)
            .flat_map(|side| self.suspended_in(side));
        steps.extend(self.each(Purpose::Resume, suspended, commands::resume));
        steps
    }

    /// Returns the steps that bring the events of all `sides` into the store of the first one.
    pub(super) fn merge(&self, sides: &[Side]) -> Steps {
        let Some(kept) = sides.first().and_then(|side| side.nodes.first()) else {
            return Vec::new();
        };
        let mut steps = self.save(sides);
        // Delete the replicas of all other sides before any node joins. A leader that still ran
        // there would send its log to a newly started replica.
        for side in &sides[1..] {
            let delete = |store: &str, node: &NodeName| commands::delete(store, node, kept, side);
            steps.extend(self.each(Purpose::Delete, &side.nodes, delete));
        }
        let others = sides[1..].iter().flat_map(|side| &side.nodes);
        let join = |store: &str, node: &NodeName| commands::join(store, node, kept);
        steps.extend(self.each(Purpose::Join, others.clone(), join));
        steps.extend(self.each(Purpose::Wait, others, commands::wait_for_copy));
        // Import the file of `kept` before the others, so that its streams keep their names in a
        // conflict. This matters if `kept` is the only member of its store, because it can then
        // delete that store at any time.
        steps.extend(self.each(Purpose::Import, [kept], commands::import_own));
        steps.extend(self.import(kept, sides.iter().flat_map(|side| &side.nodes)));
        steps
    }

    /// Returns the remaining steps of a rescue whose sides have already been merged: wait for the
    /// nodes that are `copying` the store, and then import, compare and archive the files.
    pub(super) fn finish(&self, leader: &NodeName, copying: &[NodeName]) -> Steps {
        let mut steps = self.each(Purpose::Wait, copying, commands::wait_for_copy);
        steps.extend(self.import(leader, []));
        steps
    }

    fn import<'b>(
        &'b self,
        kept: &NodeName,
        exported: impl IntoIterator<Item = &'b NodeName>,
    ) -> Steps {
        let noted = BTreeSet::from_iter(self.noted.iter().copied().chain(exported));
        let compare = commands::compare(self.store, kept, &noted);
        let archive = commands::archive(self.store, kept, &noted);
        vec![
            (
                Purpose::Import,
                commands::import_all(self.store, kept).into(),
            ),
            (Purpose::Compare, compare),
            (Purpose::Archive, archive),
        ]
    }

    fn each<'b, Line: Into<CommandLine>>(
        &self,
        purpose: Purpose,
        nodes: impl IntoIterator<Item = &'b NodeName>,
        command: impl Fn(&str, &NodeName) -> Line,
    ) -> Steps {
        let step = |node| (purpose, command(self.store, node).into());
        nodes.into_iter().map(step).collect()
    }
}
