//! Processes and GenServers of a node, and calls to those of others.

use std::future::Future;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::methods::methods_of;
use super::{Node, NodeHandle};
use crate::NodeName;
use crate::cluster::Outage;
use crate::otp::gen_server::{self, CallError, GenServer, ServerOptions, StartError, call_typed};
use crate::runtime::{
    Body, Caller, Destination, Exit, Item, MailboxLimit, NameError, Process, ProcessHandle,
    SendError, SpawnOptions, When,
};
use crate::term::{Atom, Pid, Typed, to_term};
use crate::throttle::log_throttled;

impl Node {
    /// Starts a process that runs `body`. Like an Erlang process, it has a pid, a mailbox, links
    /// and monitors. The future's output becomes its exit reason, and a panic becomes `{panic,
    /// Text}`. Annotate a body that never returns with `-> ()`.
    ///
    /// ```no_run
    /// use beamlink::runtime::{Process, Received};
    ///
    /// # async fn example(node: beamlink::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// let handle = node.spawn(async |mut process: Process| {
    ///     while let Received::Message(body) = process.receive().await {
    ///         println!("{:?}", body.term());
    ///     }
    /// });
    /// node.register("printer", handle.pid())?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn spawn<B, F, E>(&self, body: B) -> ProcessHandle
    where
        B: FnOnce(Process) -> F,
        F: Future<Output = E> + Send + 'static,
        E: Into<Exit>,
    {
        self.runtime().spawn_handle(SpawnOptions::default(), body)
    }

    /// Registers the process `pid` under `name`: peers reach it as `{name, Node}`.
    ///
    /// # Errors
    /// Fails if the name is already registered, or the process is not alive.
    ///
    /// # Panics
    /// Panics if `name` has more than 255 characters.
    pub fn register(&self, name: &str, pid: &Pid) -> Result<(), NameError> {
        self.runtime().register(&Atom::named(name), pid)
    }

    /// Returns a builder that configures and starts a [`GenServer`].
    pub fn start_server<S: GenServer>(&self, server: S) -> ServerBuilder<'_, S> {
        ServerBuilder {
            node: self,
            server,
            options: ServerOptions::default(),
        }
    }
}

methods_of! { Node, NodeHandle => {
    /// Sends `message` to a pid, a registered name or a process alias, on this node or on a peer.
    ///
    /// Waits while the send queue for the peer is full. As in Erlang, success does not mean that a
    /// process received the message.
    ///
    /// # Errors
    /// Fails if the node is not connected, or the message cannot be converted to a term.
    pub async fn send(
        &self,
        to: impl Into<Destination>,
        message: &(impl Serialize + Sync),
    ) -> Result<(), SendError> {
        let runtime = self.runtime();
        let message = Typed(message);
        runtime
            .send_encoded(runtime.pid(), &to.into(), &message, When::Soon)
            .await
    }

    /// Calls a GenServer on this node or on a peer, as `GenServer.call/3` does.
    ///
    /// The peer must be connected, for example through discovery,
    /// [`NodeBuilder::peer`](super::NodeBuilder::peer) or [`Node::connect`].
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(node: beamlink::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// let peer = "app@host".parse()?;
    /// let limit = Duration::from_secs(5);
    /// let count: i64 = node.call_server(("counter", &peer), &("add", 2), limit).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn call_server<R: DeserializeOwned>(
        &self,
        server: impl Into<Item>,
        request: &(impl Serialize + Sync),
        timeout: Duration,
    ) -> Result<R, CallError> {
        let request = Typed(request);
        let called = call_typed(self.runtime(), server.into(), &request, timeout).await;
        if let Err(error) = &called {
            self.explain(error).await;
        }
        called
    }

    /// Logs why the peer of a failed call is not connected, if this node waits before it dials the peer again.
    async fn explain(&self, error: &CallError) {
        let CallError::NodeDown(node) = error else {
            return;
        };
        let Ok(node) = NodeName::new(node.as_str()) else {
            return;
        };
        if let Some(outage) = self.outage(&node).await {
            log_throttled!(warn, "a call to {node} failed: {outage}");
        }
    }

    /// Returns why the connection to `peer` was lost, and how long this node will wait before it
    /// reconnects. Returns `None` if no connection was lost, or if the node is not waiting to
    /// reconnect.
    pub async fn outage(&self, peer: &NodeName) -> Option<Outage> {
        self.inner().shared.outage(peer).await
    }

    /// Sends `request` to a GenServer without waiting for a reply, as `GenServer.cast/2` does.
    ///
    /// # Errors
    /// Fails if the node is not connected, or the request cannot be converted to a term.
    pub async fn cast(
        &self,
        server: impl Into<Item>,
        request: &(impl Serialize + Sync),
    ) -> Result<(), SendError> {
        gen_server::cast(self.runtime(), server.into(), &Typed(request)).await
    }

    /// Calls the GenServer registered as `name` on all `nodes` concurrently, as
    /// `GenServer.multi_call/4` does. Returns the replies, and an error for each node whose call
    /// failed. If you take the nodes from [`members`](Self::members), wait until the node has
    /// [joined](Self::joined) first.
    ///
    /// # Errors
    /// Fails if the request cannot be converted to a term.
    pub async fn multi_call<R: DeserializeOwned>(
        &self,
        nodes: &[NodeName],
        name: &Atom,
        request: &(impl Serialize + Sync),
        timeout: Duration,
    ) -> Result<MultiAnswer<R>, CallError> {
        let request = to_term(request).map_err(CallError::Request)?;
        let (bodies, mut failures) =
            gen_server::multi_call(self.runtime(), nodes, name, request, timeout).await;
        for (_, error) in &failures {
            self.explain(error).await;
        }
        let mut answers = Vec::new();
        for (node, body) in bodies {
            match Body::answer(body) {
                Ok(answer) => answers.push((node, answer)),
                Err(error) => failures.push((node, CallError::Answer(error))),
            }
        }
        Ok((answers, failures))
    }
} }

/// The result of [`Node::multi_call`]: the replies and the errors, each paired with its node.
pub type MultiAnswer<R> = (Vec<(NodeName, R)>, Vec<(NodeName, CallError)>);

/// Configures and starts a [`GenServer`]. [`Node::start_server`] returns it.
#[derive(Debug)]
#[must_use]
pub struct ServerBuilder<'a, S> {
    node: &'a Node,
    server: S,
    options: ServerOptions,
}

impl<S: GenServer> ServerBuilder<'_, S> {
    /// Sets the name under which the server is registered.
    ///
    /// # Panics
    /// Panics if `name` has more than 255 characters.
    pub fn name(mut self, name: &str) -> Self {
        self.options.name = Some(Atom::named(name));
        self
    }

    /// Links the server to the process `parent`, whose exit then stops the server.
    pub fn parent(mut self, parent: &Pid) -> Self {
        self.options.parent = Some(parent.clone());
        self
    }

    /// Sets the size limit of the server's mailbox, and what happens when it is full.
    pub fn mailbox(mut self, limit: MailboxLimit) -> Self {
        self.options.mailbox = limit;
        self
    }

    /// Makes the server trap exits: exit signals are delivered to [`GenServer::handle_info`].
    pub fn trap_exit(mut self) -> Self {
        self.options.trap_exit = true;
        self
    }

    /// Starts the server, and waits until its `init` has returned.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start(self) -> Result<ProcessHandle, StartError> {
        gen_server::start(self.node.runtime(), self.server, self.options).await
    }
}
