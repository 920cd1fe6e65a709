//! The nodes that belong to the cluster of a supervised program.
//!
//! These nodes are *listed*: the program should be connected to each of them. A listed node is
//! *expected* while it is not connected, and signals to it then wait, as they do while a BEAM
//! connects. It becomes *overdue*, and is not expected any more, when connecting has taken too
//! long.

use foldhash::{HashMap, HashSet};
use tokio::sync::watch;

use crate::runtime::{PeerInfo, Runtime, memory};
use crate::term::Atom;

/// The state of a node that should be connected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Expectation {
    /// Whether it is in the parent's `Node.list()`. Otherwise it is another supervised program.
    pub(crate) is_member: bool,
    /// Whether connecting has taken so long that nothing waits for it any more.
    pub(crate) is_overdue: bool,
}

/// Each such node, with the number of bytes that are queued for it.
#[derive(Default)]
pub(super) struct Listed(watch::Sender<HashMap<Atom, (Expectation, usize)>>);

impl Listed {
    fn get(&self, node: &Atom) -> Option<Expectation> {
        self.0.borrow().get(node).map(|(state, _)| *state)
    }

    /// Counts `size` more bytes for `node`. Returns false if they must not be queued.
    pub(super) fn reserve(&self, node: &Atom, size: usize) -> bool {
        let mut fits = false;
        self.0.send_if_modified(|nodes| {
            if let Some((state, bytes)) = nodes.get_mut(node) {
                *bytes = bytes.saturating_add(size);
                fits = !state.is_overdue && *bytes <= memory::share(32, 16 << 20);
            }
            false
        });
        fits
    }
}

impl Runtime {
    /// Replaces the list of nodes to which this program should be connected. Also call it when one
    /// of them has connected, to wake the tasks that wait for that node.
    pub(crate) fn list(&self, nodes: impl Iterator<Item = (Atom, Expectation)>) {
        let mut before = HashMap::default();
        self.0.demand.listed.0.send_modify(|known| {
            let queued = |node: &Atom| match known.get(node) {
                Some((_, bytes)) if self.connection(node).is_none() => *bytes,
                _ => 0,
            };
            let nodes = nodes.map(|(node, state)| (node.clone(), (state, queued(&node))));
            let nodes = nodes.collect();
            before = std::mem::replace(known, nodes);
        });
        // Retry the queued signals of each node that was overdue, in case it has connected or left
        // the list. No task does that, because tasks stop waiting for a node once it is overdue.
        for (node, _) in before.iter().filter(|(_, (state, _))| state.is_overdue) {
            self.send_waiting(node);
        }
    }

    /// Returns the nodes that should be connected, and are not among `peers`.
    pub(crate) fn listed_except(&self, peers: &[PeerInfo]) -> Vec<(Atom, Expectation)> {
        let nodes = self.0.demand.listed.0.borrow();
        if nodes.is_empty() {
            return Vec::new();
        }
        let peers: HashSet<&Atom> = peers.iter().map(|peer| peer.name.atom()).collect();
        let nodes = nodes.iter().filter(|(node, _)| !peers.contains(node));
        nodes
            .map(|(node, (state, _))| (node.clone(), *state))
            .collect()
    }

    /// Returns the state of `node`, if it should be connected and is not.
    pub(crate) fn expectation(&self, node: &Atom) -> Option<Expectation> {
        let listed = self.0.demand.listed.get(node);
        listed.filter(|_| self.connection(node).is_none())
    }

    /// Returns whether signals to `node` should wait for a connection: the node should be connected
    /// but is not, and connecting has not yet taken too long.
    pub(super) fn is_expected(&self, node: &Atom) -> bool {
        self.expectation(node).is_some_and(|it| !it.is_overdue)
    }

    /// Returns whether `node` is in the parent's cluster, and connecting to it has taken so long
    /// that it is overdue.
    pub(crate) fn is_unreachable(&self, node: &Atom) -> bool {
        self.expectation(node)
            .is_some_and(|it| it.is_member && it.is_overdue)
    }

    /// Waits until `node` is connected, connecting to it has taken too long, or it is removed from
    /// the list of nodes that should be connected.
    pub(crate) async fn await_expected(&self, node: &Atom) {
        let mut changes = self.0.demand.listed.0.subscribe();
        while self.is_expected(node) && changes.changed().await.is_ok() {}
    }
}
