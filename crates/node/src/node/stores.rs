//! Lets each kind of node open an event store.

use super::{Node, NodeHandle, Visitor};
use crate::eventstore::LocalNode;
use crate::runtime::Runtime;

impl LocalNode for Node {
    fn runtime(&self) -> &Runtime {
        Node::runtime(self)
    }
}

impl LocalNode for NodeHandle {
    fn runtime(&self) -> &Runtime {
        NodeHandle::runtime(self)
    }
}

impl LocalNode for Visitor {
    fn runtime(&self) -> &Runtime {
        Visitor::runtime(self)
    }
}
