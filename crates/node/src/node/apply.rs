//! A call of a function, from a node or from a visitor.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;

use crate::NodeName;
use crate::otp::IntoArguments;
use crate::otp::erpc::{Request, Rpc, RpcError};
use crate::otp::logger::LogEvent;
use crate::term::{Atom, SerializeError, Term};

/// A call of a function on a peer. Await it to get the result as a `T`.
///
/// [`Node::apply`](crate::Node::apply) and [`Visitor::apply`](crate::Visitor::apply) return it.
#[must_use = "the call does nothing unless it is awaited"]
pub struct Apply<'a, T> {
    rpc: Rpc<'a>,
    result: PhantomData<fn() -> T>,
}

impl<'a, T> Apply<'a, T> {
    pub(super) fn new(rpc: Rpc<'a>) -> Apply<'a, T> {
        let result = PhantomData;
        Apply { rpc, result }
    }

    /// Sets how long to wait for the result. The default is 5 seconds, or the visitor's limit.
    pub fn timeout(self, limit: Duration) -> Self {
        Apply::new(self.rpc.timeout(limit))
    }

    /// Passes what the function prints to `print` as it arrives, and not to the log.
    pub fn output(self, print: impl FnMut(&str) + Send + 'static) -> Self {
        Apply::new(self.rpc.output(print))
    }

    /// Passes what the function prints as bytes; see [`Rpc::output_bytes`].
    pub fn output_bytes(self, print: impl FnMut(&[u8]) + Send + 'static) -> Self {
        Apply::new(self.rpc.output_bytes(print))
    }

    /// Passes the function's log events to `log` as they arrive; see [`Rpc::log`].
    pub fn log(self, log: impl FnMut(&LogEvent) + Send + 'static) -> Self {
        Apply::new(self.rpc.log(log))
    }

    /// Supplies the function's standard input; see [`Rpc::input`].
    pub fn input(self, read: impl FnMut() -> Option<String> + Send + 'static) -> Self {
        Apply::new(self.rpc.input(read))
    }

    /// Supplies the function's standard input as bytes; see [`Rpc::input_bytes`].
    pub fn input_bytes(self, read: impl FnMut() -> Option<Vec<u8>> + Send + 'static) -> Self {
        Apply::new(self.rpc.input_bytes(read))
    }

    /// Makes the peer stop the function if the call is given up; see [`Rpc::ends_with_call`].
    pub fn ends_with_call(self) -> Self {
        Apply::new(self.rpc.ends_with_call())
    }
}

impl<'a> Apply<'a, Term> {
    /// Makes the call, and returns the term without the copy that a conversion takes.
    #[doc(hidden)]
    pub fn run(self) -> BoxFuture<'a, Result<Term, RpcError>> {
        self.rpc.into_future()
    }
}

impl<'a, T: DeserializeOwned> IntoFuture for Apply<'a, T> {
    type Output = Result<T, RpcError>;
    type IntoFuture = BoxFuture<'a, Result<T, RpcError>>;

    fn into_future(self) -> Self::IntoFuture {
        let running = self.rpc.into_future();
        Box::pin(async { running.await?.into_answer().map_err(RpcError::Answer) })
    }
}

impl<T> fmt::Debug for Apply<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Apply").field(&self.rpc).finish()
    }
}

pub(super) fn request(
    peer: &NodeName,
    module: &str,
    function: &str,
    arguments: impl IntoArguments,
) -> Result<Request, SerializeError> {
    let (module, function, arguments) = encoded(module, function, arguments)?;
    Ok(Request::new(peer, &module, &function, arguments))
}

pub(super) fn encoded(
    module: &str,
    function: &str,
    arguments: impl IntoArguments,
) -> Result<(Atom, Atom, Vec<Term>), SerializeError> {
    let arguments = arguments.into_arguments()?;
    Ok((Atom::new(module)?, Atom::new(function)?, arguments))
}
