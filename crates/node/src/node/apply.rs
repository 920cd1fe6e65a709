//! A call of a function, from a node or from a visitor.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;

use super::visitor::{LIMIT, Visitor};
use crate::NodeName;
use crate::otp::IntoArguments;
use crate::otp::erpc::{Request, Rpc, RpcError};
use crate::otp::logger::LogEvent;
use crate::otp::user::Streams;
use crate::runtime::Runtime;
use crate::term::{Atom, SerializeError, Term};

/// The peer, and the runtime that is connected to it.
pub(super) enum Peer<'a> {
    Connected(Runtime, NodeName),
    /// A visitor that may have to reconnect first.
    OfVisitor(&'a Visitor),
}

/// A call of a function on a peer. Await it to get the result as a `T`.
///
/// [`Node::apply`](crate::Node::apply) and [`Visitor::apply`](crate::Visitor::apply) return it.
#[must_use = "the call does nothing unless it is awaited"]
pub struct Apply<'a, T> {
    peer: Peer<'a>,
    function: Result<(Atom, Atom, Vec<Term>), SerializeError>,
    limit: Duration,
    streams: Streams,
    is_attended: bool,
    result: PhantomData<fn() -> T>,
}

impl<'a, T> Apply<'a, T> {
    pub(super) fn new(
        peer: Peer<'a>,
        function: Result<(Atom, Atom, Vec<Term>), SerializeError>,
    ) -> Apply<'a, T> {
        Apply {
            peer,
            function,
            limit: LIMIT,
            streams: Streams::default(),
            is_attended: false,
            result: PhantomData,
        }
    }

    /// Sets how long to wait for the result. The default is 5 seconds, or the visitor's limit.
    pub fn timeout(self, limit: Duration) -> Self {
        Apply { limit, ..self }
    }

    /// Passes what the function prints to `print` as it arrives, and not to the log.
    pub fn output(mut self, print: impl FnMut(&str) + Send + 'static) -> Self {
        self.streams.output = Some(Box::new(print));
        self
    }

    /// Passes the function's log events to `log` as they arrive; see [`Rpc::log`].
    pub fn log(mut self, log: impl FnMut(&LogEvent) + Send + 'static) -> Self {
        self.streams.log = Some(Box::new(log));
        self
    }

    /// Supplies the function's standard input; see [`Rpc::input`].
    pub fn input(mut self, read: impl FnMut() -> Option<String> + Send + 'static) -> Self {
        self.streams.input = Some(Box::new(read));
        self
    }

    /// Makes the peer stop the function if the call is given up; see [`Rpc::ends_with_call`].
    pub fn ends_with_call(mut self) -> Self {
        self.is_attended = true;
        self
    }
}

impl<'a> Apply<'a, Term> {
    /// Makes the call, and returns the term without the copy that a conversion takes.
    #[doc(hidden)]
    pub fn run(self) -> BoxFuture<'a, Result<Term, RpcError>> {
        Box::pin(async move {
            let (module, function, arguments) = self.function.map_err(RpcError::Arguments)?;
            let ((runtime, peer), left) = match self.peer {
                Peer::Connected(runtime, peer) => ((runtime, peer), self.limit),
                Peer::OfVisitor(visitor) => {
                    let current = visitor.connected_within(self.limit, RpcError::NotSent);
                    let current = current.await?;
                    (
                        (current.runtime().clone(), current.peer().clone()),
                        current.limit,
                    )
                }
            };
            let request = Request::new(&peer, &module, &function, arguments);
            let mut rpc = Rpc::new(&runtime, Ok(request.timeout(left)));
            (rpc.streams, rpc.is_attended) = (self.streams, self.is_attended);
            rpc.await.map_err(|error| match error {
                RpcError::Timeout(_) => RpcError::Timeout(self.limit),
                error => error,
            })
        })
    }
}

impl<'a, T: DeserializeOwned> IntoFuture for Apply<'a, T> {
    type Output = Result<T, RpcError>;
    type IntoFuture = BoxFuture<'a, Result<T, RpcError>>;

    fn into_future(self) -> Self::IntoFuture {
        let untyped = Apply {
            limit: self.limit,
            streams: self.streams,
            is_attended: self.is_attended,
            ..Apply::new(self.peer, self.function)
        };
        let running = untyped.run();
        Box::pin(async { running.await?.into_answer().map_err(RpcError::Answer) })
    }
}

impl<T> fmt::Debug for Apply<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Apply").field(&self.function).finish()
    }
}

pub(super) fn encoded(
    module: &str,
    function: &str,
    arguments: impl IntoArguments,
) -> Result<(Atom, Atom, Vec<Term>), SerializeError> {
    let arguments = arguments.into_arguments()?;
    Ok((Atom::new(module)?, Atom::new(function)?, arguments))
}
