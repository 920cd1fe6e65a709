//! Nodes that belong to the cluster of a supervised program and are not connected yet. Signals to
//! them wait, as they do while a BEAM connects.

use foldhash::HashMap;
use tokio::sync::watch;

use crate::runtime::{Runtime, memory};
use crate::term::Atom;

/// The state of a node that should be connected, and is not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Expectation {
    /// Whether it is in the parent's `Node.list()`. Otherwise it is another supervised program.
    pub(crate) is_member: bool,
    /// Whether connecting has taken so long that nothing waits for it any more.
    pub(crate) is_overdue: bool,
}

/// Each such node, with the number of bytes that are queued for it.
#[derive(Default)]
pub(super) struct Expected(watch::Sender<HashMap<Atom, (Expectation, usize)>>);

impl Expected {
    /// Returns whether signals to `node` wait.
    pub(super) fn has(&self, node: &Atom) -> bool {
        let nodes = self.0.borrow();
        nodes.get(node).is_some_and(|(state, _)| !state.is_overdue)
    }

    /// Returns whether `node` is a member of the cluster, and has been missing for long.
    pub(super) fn is_unreachable(&self, node: &Atom) -> bool {
        let nodes = self.0.borrow();
        nodes
            .get(node)
            .is_some_and(|(state, _)| state.is_member && state.is_overdue)
    }

    /// Waits while signals to `node` do.
    pub(super) async fn resolved(&self, node: &Atom) {
        let mut changes = self.0.subscribe();
        while self.has(node) && changes.changed().await.is_ok() {}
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
    /// Replaces the expected nodes.
    pub(crate) fn expect(&self, nodes: impl Iterator<Item = (Atom, Expectation)>) {
        let mut before = HashMap::default();
        self.0.demand.expected.0.send_modify(|known| {
            let queued = |node: &Atom| known.get(node).map_or(0, |(_, bytes)| *bytes);
            let nodes = nodes.map(|(node, state)| (node.clone(), (state, queued(&node))));
            let nodes = nodes.collect();
            before = std::mem::replace(known, nodes);
        });
        // No task waits for an overdue node.
        for (node, _) in before.iter().filter(|(_, (state, _))| state.is_overdue) {
            self.send_waiting(node);
        }
    }

    /// Returns whether `node` is in the parent's cluster, and has not been reachable for long.
    pub(crate) fn is_unreachable(&self, node: &Atom) -> bool {
        self.0.demand.expected.is_unreachable(node)
    }

    /// Returns the expected nodes. Some may have been connected a moment ago.
    pub(crate) fn expected(&self) -> Vec<(Atom, Expectation)> {
        let nodes = self.0.demand.expected.0.borrow();
        let nodes = nodes.iter();
        nodes
            .map(|(node, (state, _))| (node.clone(), *state))
            .collect()
    }

    /// Waits until `node` is connected, overdue, or no longer expected.
    pub(crate) async fn await_expected(&self, node: &Atom) {
        self.0.demand.expected.resolved(node).await;
    }
}
