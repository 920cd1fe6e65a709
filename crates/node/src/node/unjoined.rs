//! A node that runs, but has not met its cluster yet.

use std::ops::Deref;

use super::Node;

/// A node that sends no heartbeats, dials nobody, and refuses the cluster's nodes.
/// [`NodeBuilder::prepare`](super::NodeBuilder::prepare) returns it.
///
/// It has the methods of a [`Node`], so you can start servers and export functions on it.
/// [`Node::connect`] joins the cluster, too.
#[derive(Debug)]
#[must_use = "no peer finds the node until `join` is called"]
pub struct Unjoined(pub(super) Node);

impl Unjoined {
    /// Begins to look for the cluster, and to accept its nodes. It waits for no connection;
    /// [`Node::joined`] does.
    #[must_use = "a node that is dropped leaves the cluster"]
    pub fn join(self) -> Node {
        self.0.handle.join();
        self.0
    }
}

impl Deref for Unjoined {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.0
    }
}
