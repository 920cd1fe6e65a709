//! Reaches any node of the cluster: directly if it is connected, and otherwise through a node that is.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::error::StoreError;
use crate::NodeName;
use crate::dist::Flags;
use crate::lock::Lock;
use crate::otp::erpc::{self, Request, RpcError};
use crate::runtime::Runtime;
use crate::term::Term;

/// A module and one of its functions.
pub(super) type Function = (&'static str, &'static str);

#[derive(Debug, Clone)]
pub(super) struct Link {
    runtime: Runtime,
    /// The peers that know the store, and so can pass requests on to its members.
    relays: Arc<Mutex<Vec<NodeName>>>,
}

impl Link {
    pub(super) fn new(runtime: &Runtime) -> Link {
        Link {
            runtime: runtime.clone(),
            relays: Arc::default(),
        }
    }

    pub(super) fn runtime(&self) -> &Runtime {
        &self.runtime
    }

    /// Returns the connected nodes that may run ExESDB.
    pub(super) fn peers(&self) -> Vec<NodeName> {
        let peers = self.runtime.peers().into_iter();
        let beams =
            peers.filter(|peer| peer.flags.contains(Flags::SPAWN) && !peer.name.is_visitor());
        beams.map(|peer| peer.name).collect()
    }

    /// Returns whether this node will get no more connections.
    pub(super) fn is_final(&self) -> bool {
        self.runtime.is_stopped() || !self.runtime.can_seek()
    }

    pub(super) fn relays(&self) -> Vec<NodeName> {
        self.relays.lock().unpoisoned().clone()
    }

    pub(super) fn set_relays(&self, relays: Vec<NodeName>) {
        *self.relays.lock().unpoisoned() = relays;
    }

    /// Starts connecting to `node` in the background, subject to the node's rules for dialling. A
    /// `Visitor` connects only to the peer that it visits.
    pub(super) fn seek(&self, node: &NodeName) {
        let (runtime, node) = (self.runtime.clone(), node.clone());
        tokio::spawn(async move { runtime.seek(&node).await });
    }

    /// Returns the peer through which `node` is reached, if it is not connected itself.
    fn relay(&self, node: &NodeName) -> Option<NodeName> {
        let is_connected = |node: &NodeName| self.runtime.line_to(node.atom()).is_some();
        if is_connected(node) {
            return None;
        }
        let relays = self.relays.lock().unpoisoned();
        relays.iter().find(|relay| is_connected(relay)).cloned()
    }

    /// Finds the way to `node`. Nothing is sent to it yet.
    pub(super) async fn route(
        &self,
        node: &NodeName,
        limit: Duration,
    ) -> Result<Route<'_>, StoreError> {
        let relay = self.relay(node);
        let is_connected = match &relay {
            // Check first that the relay is connected to `node`. Otherwise a call through the relay
            // would make it dial that node.
            Some(relay) => {
                let nodes = Request::of(relay, ("erlang", "nodes"), vec![]).timeout(limit);
                let nodes = erpc::call(&self.runtime, nodes).await;
                let nodes = nodes.map_err(|error| StoreError::failed(node, error))?;
                NodeName::all_in(&nodes).contains(node)
            }
            None => self.runtime.line_to(node.atom()).is_some(),
        };
        if !is_connected {
            return Err(StoreError::failed(
                node,
                RpcError::NoConnection(node.clone()),
            ));
        }
        let (runtime, node) = (&self.runtime, node.clone());
        Ok(Route {
            runtime,
            node,
            relay,
            limit,
        })
    }

    /// Calls a function on any node.
    pub(super) async fn rpc(
        &self,
        node: &NodeName,
        function: Function,
        arguments: Vec<Term>,
        limit: Duration,
    ) -> Result<Term, StoreError> {
        let route = self.route(node, limit).await?;
        route.call(Request::of(node, function, arguments)).await
    }
}

/// The way to a node that was connected a moment ago.
pub(super) struct Route<'a> {
    runtime: &'a Runtime,
    node: NodeName,
    relay: Option<NodeName>,
    limit: Duration,
}

impl Route<'_> {
    pub(super) async fn call(&self, request: Request) -> Result<Term, StoreError> {
        let request = match &self.relay {
            Some(relay) => request.via(relay),
            None => request,
        };
        // Without the box, the futures of callers nest deeper than the compiler allows.
        let answer = Box::pin(erpc::call(self.runtime, request.timeout(self.limit))).await;
        answer.map_err(|error| StoreError::failed(&self.node, error))
    }
}

/// Returns the other elements of a tuple that begins with the atom `tag`.
pub(super) fn tagged<'a>(term: &'a Term, tag: &str) -> Option<&'a [Term]> {
    let (first, rest) = term.as_tuple()?.split_first()?;
    (first.as_atom() == Some(tag)).then_some(rest)
}

/// Converts a time to a timeout of Erlang.
pub(super) fn millis(time: Duration) -> Term {
    Term::Int(u32::try_from(time.as_millis()).unwrap_or(u32::MAX).into())
}
