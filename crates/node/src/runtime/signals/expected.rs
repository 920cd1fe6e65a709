//! Nodes that belong to the cluster of a supervised program and are not connected yet. Signals to
//! them wait, as they do while a BEAM connects.

use foldhash::HashMap;
use tokio::sync::watch;

use crate::runtime::Runtime;
use crate::term::Atom;

/// How many bytes may be queued for one such node.
const QUEUE: usize = 16 * 1024 * 1024;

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
                fits = !state.is_overdue && *bytes <= QUEUE;
            }
            false
        });
        fits
    }
}

impl Runtime {
    /// Replaces the expected nodes.
    pub(crate) fn expect(&self, nodes: impl Iterator<Item = (Atom, Expectation)>) {
        self.0.demand.expected.0.send_modify(|known| {
            let queued = |node: &Atom| known.get(node).map_or(0, |(_, bytes)| *bytes);
            let nodes = nodes.map(|(node, state)| (node.clone(), (state, queued(&node))));
            *known = nodes.collect();
        });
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
