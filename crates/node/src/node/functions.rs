//! Functions: those of peers that a node calls, and its own that peers may call.

use std::any::type_name_of_val;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::apply::{Apply, encoded, request};
use super::methods::methods_of;
use super::{Node, NodeHandle, Observer};
use crate::NodeName;
use crate::otp::blocking::{CORES, Pooled};
use crate::otp::erpc::{self, Request, Rpc, RpcError};
use crate::otp::eval::{Eval, EvalError};
use crate::otp::registry::Registry;
use crate::otp::{Failure, FromArguments, IntoArguments, Raised};
use crate::runtime::{Process, SendError};
use crate::term::{Atom, Term, to_term};

methods_of! { Node, NodeHandle, Observer => {
    /// Calls a function of `peer` with a tuple of arguments, as `:erpc.call/5` does. The name of an
    /// Elixir module begins with `Elixir.`.
    ///
    /// The peer must be connected, for example through discovery,
    /// [`NodeBuilder::peer`](super::NodeBuilder::peer) or [`Node::connect`].
    ///
    /// ```no_run
    /// # async fn example(node: beamlink::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// let peer = "app@host".parse()?;
    /// let sum: i64 = node.apply(&peer, "Elixir.Enum", "sum", (vec![1, 2, 3],)).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Awaiting the call fails with an [`RpcError`].
    pub fn apply<T>(
        &self,
        peer: &NodeName,
        module: &str,
        function: &str,
        arguments: impl IntoArguments,
    ) -> Apply<'_, T> {
        let request = request(peer, module, function, arguments);
        Apply::new(Rpc::new(self.runtime(), request))
    }
} }

methods_of! { Node, NodeHandle => {
    /// Returns the registry of cluster-wide process names (`{:global, name}` in Elixir). Use it to
    /// find and call processes, and to register processes of this node.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(node: beamlink::Node) -> Result<(), beamlink::Error> {
    /// let count: i64 = node.global().call("counter", &("add", 2), Duration::from_secs(5)).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn global(&self) -> Registry<'_> {
        Registry::global(self.runtime())
    }

    /// Returns the process registry that `module` implements on `peer` (`{:via, module, name}` in
    /// Elixir). Use it to find and call processes by name.
    pub fn via(&self, peer: &NodeName, module: &str) -> Registry<'_> {
        Registry::via(self.runtime(), peer, module)
    }

    /// Evaluates Elixir code on `peer`, and returns its value. Use [`Term`] for any value.
    ///
    /// # Errors
    /// Fails as [`Node::apply`] does, or if the code does not compile.
    pub async fn eval<T: DeserializeOwned>(
        &self,
        peer: &NodeName,
        code: &str,
    ) -> Result<T, EvalError> {
        self.eval_elixir(peer, code).value().await
    }

    /// Prepares [`Node::eval`] with more options, and with the value as the node prints it.
    ///
    /// ```no_run
    /// # async fn example(node: beamlink::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// let peer = "app@host".parse()?;
    /// let evaluated = node.eval_elixir(&peer, "DateTime.utc_now()").run().await?;
    /// println!("{}", evaluated.shown); // ~U[2026-11-23 16:10:17.000000Z]
    /// # Ok(())
    /// # }
    /// ```
    pub fn eval_elixir(&self, peer: &NodeName, source: &str) -> Eval<'_> {
        Eval::elixir(self.runtime(), peer, source)
    }

    /// Evaluates Erlang expressions on `peer`.
    pub fn eval_erlang(&self, peer: &NodeName, source: &str) -> Eval<'_> {
        Eval::erlang(self.runtime(), peer, source)
    }

    /// Calls the same function on all `peers` concurrently. Returns the results in the order of
    /// `peers`. If you take those from [`members`](Self::members), wait until the node has
    /// [joined](Self::joined) first.
    pub async fn multicall(
        &self,
        peers: &[NodeName],
        module: &str,
        function: &str,
        arguments: impl IntoArguments,
        timeout: Duration,
    ) -> Vec<Result<Term, RpcError>> {
        let (module, function, arguments) = match encoded(module, function, arguments) {
            Ok(call) => call,
            Err(error) => {
                return peers
                    .iter()
                    .map(|_| Err(RpcError::Arguments(error.clone())))
                    .collect();
            }
        };
        let request = |peer: &NodeName| {
            Request::new(peer, &module, &function, arguments.clone()).timeout(timeout)
        };
        erpc::multicall(self.runtime(), peers, request).await
    }

    /// Starts a function on `peer` without waiting for its result (`:erpc.cast/4`).
    ///
    /// # Errors
    /// Fails if the peer is not connected, or the arguments cannot be converted to terms.
    pub async fn rpc_cast(
        &self,
        peer: &NodeName,
        module: &str,
        function: &str,
        arguments: impl IntoArguments,
    ) -> Result<(), SendError> {
        let (module, function, arguments) = encoded(module, function, arguments)?;
        erpc::cast(
            self.runtime(),
            Request::new(peer, &module, &function, arguments),
        )
        .await
    }
} }

impl Node {
    /// Exports `body` as `module:function/arity`, so that peers can call it.
    ///
    /// Peers can use `:rpc.call`, `:erpc.call`, `Node.spawn/4` or any function built on them. The
    /// arity is the length of the tuple that `body` takes. If `body` returns an error or panics,
    /// the caller gets an exception whose stack trace points to this call of `export`.
    ///
    /// An argument of the wrong type raises `badarg`. The stack trace then contains a `message`
    /// that names the argument and the field.
    ///
    /// Each call runs on tokio's blocking pool, so `body` may block. At most one call of the
    /// function per core runs at a time, and further ones wait; [`Node::export_with_limit`] sets
    /// another number. Switching threads costs about 30 µs; use
    /// [`Node::export_async`] to avoid that for a function that never blocks. For long-running
    /// work, use [`Node::export_blocking`], which supports cancellation.
    ///
    /// ```no_run
    /// # fn example(node: &beamlink::Node) {
    /// node.export("Elixir.Metrics", "add", |(one, other): (i64, i64)| Ok(one + other));
    /// # }
    /// ```
    ///
    /// # Panics
    /// Panics if `module` or `function` has more than 255 characters.
    #[track_caller]
    pub fn export<A: FromArguments, R: Serialize>(
        &self,
        module: &str,
        function: &str,
        body: impl Fn(A) -> Result<R, Raised> + Send + Sync + 'static,
    ) {
        self.export_with_limit(module, function, *CORES, body);
    }

    /// Exports a function as [`Node::export`] does, and runs up to `limit` of its calls at a time.
    /// Raise it for a function that mostly waits. A limit of 0 counts as 1, and tokio's blocking
    /// pool has 512 threads by default.
    ///
    /// # Panics
    /// Panics if `module` or `function` has more than 255 characters.
    #[track_caller]
    pub fn export_with_limit<A: FromArguments, R: Serialize>(
        &self,
        module: &str,
        function: &str,
        limit: usize,
        body: impl Fn(A) -> Result<R, Raised> + Send + Sync + 'static,
    ) {
        let rust = type_name_of_val(&body);
        let pooled = Pooled::new(limit, move |given| returned(&body(taken::<A>(&given)?)?));
        self.export_pooled([module, function], A::ARITY, rust, pooled);
    }

    /// Has no type parameters, so that it is not compiled again in the caller's crate.
    #[track_caller]
    fn export_pooled(&self, key: [&str; 2], arity: usize, rust: &'static str, pooled: Arc<Pooled>) {
        self.runtime().tick_while_blocked();
        self.functions()
            .export_as(key.map(Atom::named), arity, rust, move |_, given| {
                pooled.clone().call(given)
            });
    }

    /// Exports an async function, like [`Node::export`]. The function is given the process in which
    /// it runs, so it can call other processes, receive messages and find its group leader.
    ///
    /// # Panics
    /// Panics if `module` or `function` has more than 255 characters.
    #[track_caller]
    pub fn export_async<A, R, F>(
        &self,
        module: &str,
        function: &str,
        body: impl Fn(Process, A) -> F + Send + Sync + 'static,
    ) where
        A: FromArguments,
        R: Serialize,
        F: Future<Output = Result<R, Raised>> + Send + 'static,
    {
        let key = [module, function].map(Atom::named);
        let rust = type_name_of_val(&body);
        self.runtime().tick_while_blocked();
        self.functions()
            .export_as(key, A::ARITY, rust, move |process, given: Vec<Term>| {
                let running = taken::<A>(&given).map(|taken| body(process, taken));
                async move { returned(&running?.await?) }
            });
    }
}

/// Arguments of the right number that are not what the function takes are a `badarg`, as they would be for a BIF.
pub(super) fn taken<A: FromArguments>(given: &[Term]) -> Result<A, Failure> {
    A::from_arguments(given).map_err(Failure::Argument)
}

pub(super) fn returned(value: &impl Serialize) -> Result<Term, Failure> {
    Ok(to_term(value).map_err(Raised::from)?)
}
