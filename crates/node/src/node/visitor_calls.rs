//! The calls and messages of a visitor. They are those of a node, without the name of the peer.

use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::apply::{Apply, Peer, encoded};
use super::visitor::Visitor;
use crate::NodeName;
use crate::otp::IntoArguments;
use crate::otp::erpc::{Request, Rpc, RpcError};
use crate::otp::eval::{Eval, EvalError};
use crate::otp::gen_server::{self, CallError, call_typed};
use crate::runtime::{Caller as _, Item, SendError, When};
use crate::term::{Atom, Term, Typed};

/// A process of a visitor's peer. It converts from a registered name, from `(name, &node)`,
/// and from a [`Pid`](crate::term::Pid).
#[derive(Debug, Clone)]
pub struct Recipient(Address);

#[derive(Debug, Clone)]
enum Address {
    OnPeer(String),
    Whole(Item),
}

impl From<&str> for Recipient {
    fn from(name: &str) -> Recipient {
        Recipient(Address::OnPeer(name.to_owned()))
    }
}

impl From<&String> for Recipient {
    fn from(name: &String) -> Recipient {
        name.as_str().into()
    }
}

impl<T: Into<Item>> From<T> for Recipient {
    fn from(process: T) -> Recipient {
        Recipient(Address::Whole(process.into()))
    }
}

impl Recipient {
    fn on(self, peer: &NodeName) -> Item {
        match self.0 {
            Address::OnPeer(name) => (&name, peer).into(),
            Address::Whole(item) => item,
        }
    }
}

impl Visitor {
    /// Calls a function of the peer with a tuple of arguments, as `:erpc.call/5` does. The name of
    /// an Elixir module begins with `Elixir.`.
    ///
    /// # Errors
    /// Awaiting the call fails if the function raises an exception or
    /// [times out](Visitor::timeout), if its result does not fit `T`, or if the connection is lost.
    pub fn apply<T>(
        &self,
        module: &str,
        function: &str,
        arguments: impl IntoArguments,
    ) -> Apply<'_, T> {
        let peer = Peer::OfVisitor(self);
        Apply::new(peer, encoded(module, function, arguments)).timeout(self.limit)
    }

    /// Evaluates Elixir code on the peer, and returns its value. Use [`Term`] for any value.
    ///
    /// # Errors
    /// Fails as [`Visitor::apply`] does, or if the code does not compile.
    pub async fn eval<T: DeserializeOwned>(&self, code: &str) -> Result<T, EvalError> {
        let current = self.connected_within(self.limit, RpcError::NotSent).await?;
        let value = current.eval_elixir(code).value().await;
        value.map_err(|error| match error {
            EvalError::Rpc(RpcError::Timeout(_)) => RpcError::Timeout(self.limit).into(),
            error => error,
        })
    }

    /// Calls a GenServer, as `GenServer.call/3` does.
    ///
    /// ```no_run
    /// # async fn example(app: beamlink::Visitor) -> Result<(), beamlink::Error> {
    /// let limit = std::time::Duration::from_secs(5);
    /// let count: i64 = app.call_server("counter", &("add", 2), limit).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn call_server<R: DeserializeOwned>(
        &self,
        server: impl Into<Recipient>,
        request: &(impl Serialize + Sync),
        timeout: Duration,
    ) -> Result<R, CallError> {
        let current = self.connected_within(timeout, CallError::NotSent).await?;
        let server = server.into().on(current.peer());
        let answer = call_typed(current.runtime(), server, &Typed(request), current.limit).await;
        answer.map_err(|error| match error {
            CallError::Timeout(_) => CallError::Timeout(timeout),
            error => error,
        })
    }

    /// Sends `request` to a GenServer without waiting for a reply, as `GenServer.cast/2` does.
    ///
    /// # Errors
    /// Fails if the connection is lost, or the request cannot be converted to a term.
    pub async fn cast(
        &self,
        server: impl Into<Recipient>,
        request: &(impl Serialize + Sync),
    ) -> Result<(), SendError> {
        let current = self.current().await;
        let server = server.into().on(current.peer());
        gen_server::cast(current.runtime(), server, &Typed(request)).await
    }

    /// Sends `message` to a process. As in Erlang, success does not mean that it was received.
    ///
    /// # Errors
    /// Fails if the connection is lost, or the message cannot be converted to a term.
    pub async fn send(
        &self,
        to: impl Into<Recipient>,
        message: &(impl Serialize + Sync),
    ) -> Result<(), SendError> {
        let current = self.current().await;
        let (runtime, to) = (current.runtime(), to.into().on(current.peer()).into());
        runtime
            .send_encoded(runtime.pid(), &to, &Typed(message), When::Soon)
            .await
    }

    /// Prepares [`Visitor::eval`] with more options, and with the value as the node prints it. A
    /// visitor that reconnects needs [`Visitor::current`] first.
    pub fn eval_elixir(&self, source: &str) -> Eval<'_> {
        Eval::elixir(self.runtime(), self.peer(), source).timeout(self.limit)
    }

    /// Does the same for Erlang expressions.
    pub fn eval_erlang(&self, source: &str) -> Eval<'_> {
        Eval::erlang(self.runtime(), self.peer(), source).timeout(self.limit)
    }

    /// The former name of [`Visitor::apply`].
    ///
    /// # Errors
    /// See [`RpcError`].
    #[deprecated = "use `apply`, which a `Node` has too"]
    pub async fn call<T: DeserializeOwned>(
        &self,
        module: &str,
        function: &str,
        arguments: impl IntoArguments,
    ) -> Result<T, RpcError> {
        self.apply(module, function, arguments).await
    }

    /// The former way of [`Visitor::apply`].
    #[deprecated = "use `apply`, which a `Node` has too"]
    pub fn rpc(&self, module: &Atom, function: &Atom, arguments: Vec<Term>) -> Rpc<'_> {
        let request = Request::new(self.peer(), module, function, arguments);
        Rpc::new(self.runtime(), Ok(request)).timeout(self.limit)
    }
}
