//! Calls, casts and messages of a process, typed by serde.

use std::future::Future;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{CallError, Context, GenServer, call, cast};
use crate::runtime::{Caller, Destination, Item, Process, SendError, When};
use crate::term::{Encode, Typed};

/// Calls `server` as [`call`] does, and returns the answer as a Rust value.
pub(crate) async fn call_typed<R: DeserializeOwned>(
    caller: &impl Caller,
    server: Item,
    request: &dyn Encode,
    limit: Duration,
) -> Result<R, CallError> {
    let answer = call(caller, server, request, limit).await?;
    answer.answer().map_err(CallError::Answer)
}

impl Process {
    /// Calls a GenServer, here or on a peer, as `GenServer.call/3` does. The messages of this process stay in its mailbox
    /// meanwhile.
    ///
    /// ```no_run
    /// use std::time::Duration;
    ///
    /// use beamlink::{NodeName, otp::gen_server::CallError, runtime::Process};
    ///
    /// async fn count(process: &Process, peer: &NodeName) -> Result<i64, CallError> {
    ///     process.call(("counter", peer), &("add", 2), Duration::from_secs(5)).await
    /// }
    /// ```
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn call<R: DeserializeOwned>(
        &self,
        server: impl Into<Item>,
        request: &(impl Serialize + Sync),
        timeout: Duration,
    ) -> Result<R, CallError> {
        call_typed(self, server.into(), &Typed(request), timeout).await
    }

    /// Casts to a GenServer, as `GenServer.cast/2` does.
    ///
    /// # Errors
    /// Fails if the node is not connected, or if the request cannot be expressed as a term.
    pub async fn cast(
        &self,
        server: impl Into<Item>,
        request: &(impl Serialize + Sync),
    ) -> Result<(), SendError> {
        cast(self, server.into(), &Typed(request)).await
    }

    /// Sends a Rust value, as [`Process::send`] sends a term.
    ///
    /// # Errors
    /// Fails if the node is not connected, or if the message cannot be expressed as a term.
    pub async fn send_typed(
        &self,
        to: impl Into<Destination>,
        message: &(impl Serialize + Sync),
    ) -> Result<(), SendError> {
        let (runtime, to, message) = (self.runtime(), to.into(), Typed(message));
        runtime
            .send_encoded(self.pid(), &to, &message, When::Soon)
            .await
    }
}

/// Methods for sending requests and messages to other processes. Their futures are `Send` even if
/// [`GenServer::Continue`] is not `Sync`.
impl<S: GenServer> Context<'_, S> {
    /// Calls another GenServer, here or on a peer, as `GenServer.call/3` does. This server receives nothing meanwhile, so two
    /// servers that call each other wait until one of the calls times out.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use beamlink::{NodeName, otp::gen_server::{CallError, Context, GenServer}};
    /// # async fn example<S: GenServer>(context: &Context<'_, S>, peer: &NodeName) -> Result<(), CallError> {
    /// let count: i64 = context.call(("counter", peer), &("add", 2), Duration::from_secs(5)).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`CallError`].
    pub fn call<R: DeserializeOwned>(
        &self,
        server: impl Into<Item> + Send,
        request: &(impl Serialize + Sync),
        timeout: Duration,
    ) -> impl Future<Output = Result<R, CallError>> + Send {
        let process: &Process = self.process;
        process.call(server.into(), request, timeout)
    }

    /// Casts to another GenServer, as `GenServer.cast/2` does.
    ///
    /// # Errors
    /// Fails if the node is not connected, or if the request cannot be expressed as a term.
    pub fn cast(
        &self,
        server: impl Into<Item> + Send,
        request: &(impl Serialize + Sync),
    ) -> impl Future<Output = Result<(), SendError>> + Send {
        let process: &Process = self.process;
        process.cast(server.into(), request)
    }

    /// Sends `message` to a process, a registered name, or an alias, here or on a peer.
    ///
    /// # Errors
    /// Fails if the node is not connected, or if the message cannot be expressed as a term.
    pub fn send(
        &self,
        to: impl Into<Destination> + Send,
        message: &(impl Serialize + Sync),
    ) -> impl Future<Output = Result<(), SendError>> + Send {
        let process: &Process = self.process;
        process.send_typed(to.into(), message)
    }
}
