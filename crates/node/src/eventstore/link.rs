//! Reaches any node of the cluster: directly if it is connected, and otherwise through a node that is.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::error::StoreError;
use crate::NodeName;
use crate::dist::Flags;
use crate::lock::Lock;
use crate::otp::erpc::{self, Request, RpcError};
use crate::otp::script;
use crate::runtime::Runtime;
use crate::term::{Atom, Term};

/// A module and one of its functions.
pub(super) type Function = (&'static str, &'static str);

/// The free variables of a script. The values travel as terms, so they are never parsed as code.
pub(super) type Variables = Vec<(&'static str, Term)>;

/// Unlike `exprs/2`, `expr/5` neither runs the linter nor sends the bindings back.
const EVALUATE: Function = ("erl_eval", "expr");

#[derive(Clone)]
pub(super) struct Link {
    runtime: Runtime,
    /// The peers that know the store, and so can pass requests on to its members.
    relays: Arc<Mutex<Vec<NodeName>>>,
    /// The syntax tree of each script that a node has parsed, by its source.
    scripts: Arc<Mutex<HashMap<&'static str, Term>>>,
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Link")
            .field("runtime", &self.runtime)
            .field("relays", &self.relays)
            .finish_non_exhaustive()
    }
}

impl Link {
    pub(super) fn new(runtime: &Runtime) -> Link {
        Link {
            runtime: runtime.clone(),
            relays: Arc::default(),
            scripts: Arc::default(),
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

    pub(super) fn set_relays(&self, relays: Vec<NodeName>) {
        *self.relays.lock().unpoisoned() = relays;
    }

    /// Begins to connect to `node`, within the limits that protect the cluster. A visitor does nothing.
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

    /// Calls a function on a connected node.
    pub(super) async fn direct(
        &self,
        node: &NodeName,
        (module, function): Function,
        arguments: Vec<Term>,
        limit: Duration,
    ) -> Result<Term, RpcError> {
        let (module, function) = (Atom::from_static(module), Atom::from_static(function));
        let request = Request::new(node, &module, &function, arguments);
        erpc::call(&self.runtime, request.timeout(limit)).await
    }

    /// Finds the way to `node`. Nothing is sent to it yet.
    async fn route(&self, node: &NodeName, limit: Duration) -> Result<Route<'_>, StoreError> {
        let relay = self.relay(node);
        let is_connected = match &relay {
            // A call must not make the relay dial a node.
            Some(relay) => {
                let nodes = self.direct(relay, ("erlang", "nodes"), vec![], limit).await;
                let nodes = nodes.map_err(|error| StoreError::failed(node, error))?;
                NodeName::all_in(&nodes).contains(node)
            }
            None => self.runtime.line_to(node.atom()).is_some(),
        };
        let node = node.clone();
        if !is_connected {
            let error = RpcError::NoConnection(node.clone());
            return Err(StoreError::failed(&node, error));
        }
        Ok(Route {
            link: self,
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
        route.call(function, arguments).await
    }

    /// Does everything that comes before the evaluation of Erlang expressions on any node. If it
    /// fails or is dropped, they have not run.
    pub(super) async fn prepare(
        &self,
        node: &NodeName,
        script: &'static str,
        limit: Duration,
    ) -> Result<Prepared<'_>, StoreError> {
        let route = self.route(node, limit).await?;
        let parser = route.relay.as_ref().unwrap_or(node);
        let block = self.parse(parser, script, limit).await;
        let block = block.map_err(|error| StoreError::failed(parser, error))?;
        Ok(Prepared { route, block })
    }

    /// Lets a connected node evaluate Erlang expressions, and returns the value of the last one.
    pub(super) async fn evaluate_direct(
        &self,
        node: &NodeName,
        script: &'static str,
        limit: Duration,
    ) -> Result<Term, RpcError> {
        let arguments = evaluation(self.parse(node, script, limit).await?, Vec::new());
        self.direct(node, EVALUATE, arguments, limit).await
    }

    /// Returns a script as one expression. Only the first call asks the connected `node` to parse it.
    async fn parse(
        &self,
        node: &NodeName,
        script: &'static str,
        limit: Duration,
    ) -> Result<Term, RpcError> {
        if let Some(block) = self.scripts.lock().unpoisoned().get(script) {
            return Ok(block.clone());
        }
        let term = script::parse(&self.runtime, node, script, limit).await?;
        let block = script::block(term);
        let mut scripts = self.scripts.lock().unpoisoned();
        Ok(scripts.entry(script).or_insert(block).clone())
    }
}

/// The way to a node that was connected a moment ago.
struct Route<'a> {
    link: &'a Link,
    node: NodeName,
    relay: Option<NodeName>,
    limit: Duration,
}

impl Route<'_> {
    async fn call(&self, function: Function, arguments: Vec<Term>) -> Result<Term, StoreError> {
        let (link, node, limit) = (self.link, &self.node, self.limit);
        let failed = |error| StoreError::failed(node, error);
        let Some(relay) = &self.relay else {
            let answer = link.direct(node, function, arguments, limit).await;
            return answer.map_err(failed);
        };
        // Unlike `erpc`, `rex` lets the caller name the group leader. With ours, the node would
        // dial us when the function logs.
        let [rex, call, module, function, user] =
            ["rex", "call", function.0, function.1, "user"].map(Term::atom);
        let rex = Term::tuple([rex, Term::Atom(node.atom().clone())]);
        let request = Term::tuple([call, module, function, Term::list(arguments), user]);
        let arguments = vec![rex, request, millis(limit)];
        let answer = link.direct(relay, ("gen_server", "call"), arguments, limit);
        let answer = answer.await.map_err(failed)?;
        match tagged(&answer, "badrpc") {
            Some(_) => Err(StoreError::failed(node, answer.to_elixir())),
            None => Ok(answer),
        }
    }
}

/// A script that is ready to be sent to a node.
pub(super) struct Prepared<'a> {
    route: Route<'a>,
    block: Term,
}

impl Prepared<'_> {
    /// Runs the script, and returns the value of its last expression.
    pub(super) async fn run(self, variables: Variables) -> Result<Term, StoreError> {
        let arguments = evaluation(self.block, variables);
        self.route.call(EVALUATE, arguments).await
    }
}

/// Returns the arguments of [`EVALUATE`].
fn evaluation(block: Term, variables: Variables) -> Vec<Term> {
    let bindings = script::bindings(variables);
    let options = ["none", "none", "value"].map(Term::atom);
    [block, bindings].into_iter().chain(options).collect()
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
