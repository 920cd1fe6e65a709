//! Asks one node by rpc.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use serde::de::DeserializeOwned;

use super::terms::{ok, text};
use crate::NodeName;
use crate::node::{Observer, Visitor};
use crate::otp::erpc::{self, Request, RpcError, Script};
use crate::runtime::Runtime;
use crate::term::{Atom, Export, Term, from_term};

/// A node that is asked, and the runtime that is connected to it. Questions contain only atoms that OTP or the node itself
/// has, so none is added there.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Peer<'a> {
    runtime: &'a Runtime,
    node: &'a NodeName,
    /// The time limit for an answer that a healthy node gives at once.
    limit: Duration,
    /// The flag of the `Questions` group that this peer belongs to, if any. It is set when a
    /// question gets no answer.
    missed: Option<&'a AtomicBool>,
}

/// The error for a question that got no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Unknown;

/// A node's answer, or `Unknown` if it gave none. The type forces each rule that derives a finding
/// to handle a missing answer.
pub(crate) type Known<T> = Result<T, Unknown>;

/// The time limit for a whole group of `Questions`, which may be asked one after another.
const GROUP_LIMIT: Duration = Duration::from_secs(8);

/// A group of questions to one node whose answers are used together.
///
/// [`Peer::get`] returns `None` both if the node lacks the function and if the call times out. Only
/// the first means that there is no such value. So every result of such questions must pass through
/// [`Questions::result`], which returns `Unknown` after a timeout.
#[derive(Debug, Default)]
pub(super) struct Questions {
    missed: AtomicBool,
}

impl Questions {
    /// Returns a copy of `peer` that belongs to this group. If a question to the copy gets no
    /// answer, `Questions::result` returns `Unknown`.
    pub(super) fn to<'a>(&'a self, peer: Peer<'a>) -> Peer<'a> {
        let missed = Some(&self.missed);
        Peer { missed, ..peer }
    }

    /// Returns the output of `asking`. Returns `Unknown` instead if a question of this group got no
    /// answer, or if `asking` takes longer than `GROUP_LIMIT`.
    pub(super) fn result<T>(
        &self,
        asking: impl Future<Output = T>,
    ) -> impl Future<Output = Known<T>> {
        // Box the future. Otherwise the futures of a visit overflow the stack in a debug build.
        let asking = tokio::time::timeout(GROUP_LIMIT, Box::pin(asking));
        asking.map(|value| match self.missed.load(Ordering::Relaxed) {
            true => Err(Unknown),
            false => value.or(Err(Unknown)),
        })
    }
}

impl<'a> Peer<'a> {
    /// Asks over the connection of a visit.
    pub(crate) fn visited(visitor: &'a Visitor) -> Peer<'a> {
        Peer::over(visitor.runtime(), visitor.peer())
    }

    /// Does the same as `visited`, but takes the visitor's runtime and the name of its peer.
    pub(super) fn over(runtime: &'a Runtime, node: &'a NodeName) -> Peer<'a> {
        Peer {
            runtime,
            node,
            limit: Duration::from_secs(4),
            missed: None,
        }
    }

    /// Asks over a connection that a running node has.
    pub(super) fn connected(observer: &'a Observer, node: &'a NodeName) -> Peer<'a> {
        Peer {
            runtime: observer.runtime(),
            node,
            limit: Duration::from_secs(1),
            missed: None,
        }
    }

    /// Returns the same node with another time limit.
    pub(super) fn with_limit(self, limit: Duration) -> Peer<'a> {
        Peer { limit, ..self }
    }

    /// Returns the time limit for an answer.
    pub(super) fn limit(self) -> Duration {
        self.limit
    }

    fn noted<T>(self, result: Result<T, RpcError>) -> Result<T, RpcError> {
        if let (Err(RpcError::Timeout(_) | RpcError::NoConnection(_)), Some(missed)) =
            (&result, self.missed)
        {
            missed.store(true, Ordering::Relaxed);
        }
        result
    }

    /// Returns its name.
    pub(super) fn node(self) -> &'a NodeName {
        self.node
    }

    /// Returns the result of the function; `None` if it fails for any reason.
    pub(super) async fn get(
        self,
        module: &'static str,
        function: &'static str,
        arguments: Vec<Term>,
    ) -> Option<Term> {
        self.call(module, function, arguments).await.ok()
    }

    pub(super) async fn call(
        self,
        module: &'static str,
        function: &'static str,
        arguments: Vec<Term>,
    ) -> Result<Term, RpcError> {
        let request = Request::of(self.node, (module, function), arguments);
        self.noted(erpc::call(self.runtime, request.timeout(self.limit)).await)
    }

    /// Returns the result of the function as a `T`; `None` if it fails or has another type.
    pub(super) async fn value<T: DeserializeOwned>(
        self,
        module: &'static str,
        function: &'static str,
        arguments: Vec<Term>,
    ) -> Option<T> {
        from_term(&self.get(module, function, arguments).await?).ok()
    }

    pub(super) async fn run<T: DeserializeOwned>(self, script: Script) -> Result<T, RpcError> {
        let script = script.checking_atoms();
        self.noted(script.run(self.runtime, self.node, self.limit).await)
    }

    /// Returns the runtime that is connected to it.
    pub(super) fn runtime(self) -> &'a Runtime {
        self.runtime
    }

    /// Returns a number of `erlang:system_info/1`.
    pub(super) async fn system_info(self, item: &'static str) -> Option<i64> {
        self.value("erlang", "system_info", vec![Term::atom(item)])
            .await
    }

    /// Returns how long the node has been up.
    pub(super) async fn uptime(self) -> Option<Duration> {
        if let Some(uptime) = erpc::uptime(self.runtime, self.node, self.limit).await {
            return Some(uptime);
        }
        // Fall back to `system_info(uptime)` for a beamlink node. Unlike a BEAM, it does not let
        // other nodes read a monotonic clock.
        let seconds = self.system_info("uptime").await?;
        Some(Duration::from_secs(seconds.try_into().ok()?))
    }

    /// Returns a text of `erlang:system_info/1`.
    pub(super) async fn system_text(self, item: &'static str) -> Option<String> {
        let info = self.get("erlang", "system_info", vec![Term::atom(item)]);
        text(&info.await?)
    }

    /// Returns a configuration parameter of the application kernel.
    pub(super) async fn kernel(self, parameter: &'static str) -> Option<Term> {
        let arguments = vec![Term::atom("kernel"), Term::atom(parameter)];
        ok(self.get("application", "get_env", arguments).await?)
    }

    /// Returns the value of a flag with which the node was started.
    pub(super) async fn flag(self, flag: &'static str) -> Option<String> {
        let found = self.get("init", "get_argument", vec![Term::atom(flag)]);
        let values = ok(found.await?)?;
        // The answer has a list of values for each use of the flag, such as `[["value"]]`. Take the
        // last value of the last use.
        let last = values.as_list()?.last()?.as_list()?.last()?;
        text(last)
    }

    /// Calls `lists:map(fun Module:Function/1, List)`, which asks for many values in one call.
    pub(super) async fn map(
        self,
        (module, function): (&'static str, &'static str),
        list: Vec<Term>,
    ) -> Option<Vec<Term>> {
        let fun = Term::Export(Box::new(Export {
            module: Atom::from_static(module),
            function: Atom::from_static(function),
            arity: 1,
        }));
        let mapped = self
            .get("lists", "map", vec![fun, Term::list(list)])
            .await?;
        mapped.as_list().map(<[Term]>::to_vec)
    }
}
