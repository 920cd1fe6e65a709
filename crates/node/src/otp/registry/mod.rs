//! Finds, calls and registers processes by `{:global, name}` and `{:via, module, name}`.
//!
//! `global` is OTP's cluster-wide registry of process names. A `:via` name is looked up by another
//! module, such as Elixir's `Registry`.
//!
//! ```no_run
//! # use std::time::Duration;
//! # async fn example(node: beamlink::Node) -> Result<(), beamlink::Error> {
//! // GenServer.call({:global, :counter}, :get)
//! let count: i64 = node.global().call("counter", &beamlink::term::Atom::from_static("get"), Duration::from_secs(5)).await?;
//! // Now GenServer.call({:global, :printer}, …) reaches our process from every node.
//! let printer = node.spawn(async |_process| std::future::pending::<()>().await);
//! node.global().register("printer", printer.pid()).await?;
//! # Ok(())
//! # }
//! ```
//!
//! The nodes that maintain the `global` registry are its *members*. This node is not one, because a
//! frozen member blocks all registrations in the cluster. It sends its requests to the members
//! instead. A node that has just begun to join waits for the first one, as
//! [`Node::joined`](crate::Node::joined) does. It waits for the others only to reach a process on
//! a node that is not connected.

mod keeper;
mod lookup;
mod register;

use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::erpc::{self, Request, RpcError};
use super::gen_server::{CallError, call_typed, cast};
use crate::NodeName;
use crate::runtime::{Caller, Destination, Need, Process, Runtime, SendError, When};
use crate::term::{Atom, AtomError, Pid, Reference, Term, Typed};

/// The time limit for each question.
const LIMIT: Duration = Duration::from_secs(10);

/// The error returned by the methods of [`Registry`].
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum RegistryError {
    /// No process is registered under this name (`noproc`).
    #[error("noproc: no process is registered as {}", .0.to_elixir())]
    NotRegistered(Term),
    /// Another process has this name.
    #[error("{} is already registered", .0.to_elixir())]
    Taken(Term),
    /// `global` refused the process, although the name is free. A process can have only one global name.
    #[error("{} was not registered: its process may have another global name, and can have only one", .0.to_elixir())]
    Refused(Term),
    /// No connected node runs the `global` registry. [`Node::joined`](crate::Node::joined) says
    /// why.
    #[error("no member of global is connected")]
    NoMember,
    /// The request to the registry failed.
    #[error(transparent)]
    Rpc(#[from] RpcError),
    /// The process was found, but the call failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The process was found, but the message could not be sent.
    #[error(transparent)]
    Send(#[from] SendError),
}

/// The name of a process in a registry. It can be any term; a string is converted to an atom.
#[derive(Debug, Clone, PartialEq)]
pub struct ServerName(Result<Term, AtomError>);

impl ServerName {
    fn term(self) -> Result<Term, RpcError> {
        self.0.map_err(|error| RpcError::Arguments(error.into()))
    }
}

impl From<&str> for ServerName {
    fn from(name: &str) -> ServerName {
        ServerName(Atom::new(name).map(Term::Atom))
    }
}

impl From<&String> for ServerName {
    fn from(name: &String) -> ServerName {
        name.as_str().into()
    }
}

impl From<Atom> for ServerName {
    fn from(name: Atom) -> ServerName {
        ServerName(Ok(Term::Atom(name)))
    }
}

impl From<Term> for ServerName {
    fn from(name: Term) -> ServerName {
        ServerName(Ok(name))
    }
}

/// Converts the pair to an atom and a binary, such as `{MyApp.Registry, "room 1"}`. Elixir's
/// `Registry` uses names of this form.
impl From<(&str, &str)> for ServerName {
    fn from((registry, key): (&str, &str)) -> ServerName {
        let pair = |registry| Term::tuple([Term::Atom(registry), Term::from(key)]);
        ServerName(Atom::new(registry).map(pair))
    }
}

/// A client for a registry of process names: `global`, or the module in `{:via, module, name}`.
#[derive(Debug, Clone)]
pub struct Registry<'a> {
    from: Asker<'a>,
    /// An error here is returned by each call.
    module: Result<Atom, AtomError>,
    /// The node that is asked. Without it, any member of `global` is.
    peer: Option<NodeName>,
}

/// What a node says about a name that one of our processes should have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Known {
    /// It knows the name, or asking again would not help.
    Settled,
    /// Another process has the name there.
    Taken,
    NoAnswer,
}

/// The process that asks and calls.
#[derive(Debug, Clone)]
struct Asker<'a> {
    runtime: &'a Runtime,
    pid: Pid,
}

impl Caller for Asker<'_> {
    fn runtime(&self) -> &Runtime {
        self.runtime
    }

    fn pid(&self) -> &Pid {
        &self.pid
    }
}

impl Process {
    /// Returns a client for the cluster-wide `global` registry, with this process as the caller.
    pub fn global(&self) -> Registry<'_> {
        Registry::global(self)
    }

    /// Returns a client for the registry `module` on `peer`, with this process as the caller. Names
    /// resolve as `{:via, module, name}` does on that peer.
    pub fn via(&self, peer: &NodeName, module: &str) -> Registry<'_> {
        Registry::via(self, peer, module)
    }
}

impl<'a> Registry<'a> {
    /// Creates a client for the `global` registry, which sends its requests from `caller`.
    pub fn global(caller: &'a impl Caller) -> Registry<'a> {
        Registry::new(caller, None, "global")
    }

    /// Creates a client for the registry `module` on `peer`, which sends its requests from
    /// `caller`.
    ///
    /// For Elixir's `Registry`, pass `Elixir.Registry`, and use names such as
    /// `{MyApp.Registry, key}`.
    pub fn via(caller: &'a impl Caller, peer: &NodeName, module: &str) -> Registry<'a> {
        Registry::new(caller, Some(peer.clone()), module)
    }

    fn new(caller: &'a impl Caller, peer: Option<NodeName>, module: &str) -> Registry<'a> {
        let from = Asker {
            runtime: caller.runtime(),
            pid: caller.pid().clone(),
        };
        Registry {
            from,
            module: Atom::new(module),
            peer,
        }
    }

    /// Returns the process that is registered under `name`.
    ///
    /// # Errors
    /// Fails if no node answers.
    pub async fn whereis(&self, name: impl Into<ServerName>) -> Result<Option<Pid>, RegistryError> {
        self.find(&name.into().term()?).await
    }

    /// Calls a GenServer, as `GenServer.call({:global, name}, request, timeout)` does. The time limit includes the search.
    ///
    /// # Errors
    /// See [`RegistryError`].
    pub async fn call<R: DeserializeOwned>(
        &self,
        name: impl Into<ServerName>,
        request: &(impl Serialize + Sync),
        timeout: Duration,
    ) -> Result<R, RegistryError> {
        let name = name.into().term()?;
        let called = async {
            let server = self.server(name).await?.into();
            Ok(call_typed(&self.from, server, &Typed(request), timeout).await?)
        };
        let in_time = tokio::time::timeout(timeout, called).await;
        in_time.unwrap_or(Err(CallError::Timeout(timeout).into()))
    }

    /// Casts to a GenServer, as `GenServer.cast({:global, name}, request)` does.
    ///
    /// # Errors
    /// Fails if there is no such server, or if its node is not connected.
    pub async fn cast(
        &self,
        name: impl Into<ServerName>,
        request: &(impl Serialize + Sync),
    ) -> Result<(), RegistryError> {
        let server = self.server(name.into().term()?).await?.into();
        Ok(cast(&self.from, server, &Typed(request)).await?)
    }

    /// Sends `message` to a process, as `:global.send(name, message)` does.
    ///
    /// # Errors
    /// Fails if there is no such process, or if its node is not connected.
    pub async fn send(
        &self,
        name: impl Into<ServerName>,
        message: &(impl Serialize + Sync),
    ) -> Result<(), RegistryError> {
        let (runtime, message) = (self.from.runtime, Typed(message));
        let to = Destination::Pid(self.server(name.into().term()?).await?);
        let sent = runtime.send_encoded(&self.from.pid, &to, &message, When::Soon);
        Ok(sent.await?)
    }

    /// Makes `process` monitor the process that is currently registered as `name`. See
    /// [`Process::monitor`].
    ///
    /// # Errors
    /// Fails if there is no such process.
    pub async fn monitor(
        &self,
        process: &Process,
        name: impl Into<ServerName>,
    ) -> Result<Reference, RegistryError> {
        let server = self.server(name.into().term()?).await?;
        Ok(process.monitor(server.into()))
    }

    async fn server(&self, name: Term) -> Result<Pid, RegistryError> {
        let (runtime, found) = (self.from.runtime, self.find(&name).await?);
        if self.peer.is_none()
            && let Some(Pid { node, .. }) = &found
            && node != runtime.name().atom()
            && runtime.line_to(node).is_none()
        {
            // Ignore a failure, because the message to the process then reports its node.
            let _ = runtime.joined(Need::Cluster).await;
        }
        found.ok_or_else(|| RegistryError::NotRegistered(self.whole(name)))
    }

    /// Returns `{:global, name}` or `{:via, module, name}`.
    fn whole(&self, name: Term) -> Term {
        match (&self.peer, self.module.clone()) {
            (Some(_), Ok(module)) => Term::tuple([Term::atom("via"), Term::Atom(module), name]),
            _ => Term::tuple([Term::atom("global"), name]),
        }
    }

    async fn find(&self, name: &Term) -> Result<Option<Pid>, RegistryError> {
        if let Some(peer) = &self.peer {
            return Ok(self.at(peer, name).await?);
        }
        self.await_member().await;
        let holder = self.holder(self.members(), name).await?;
        Ok(holder.map(|(_, pid)| pid))
    }

    /// Waits for the first member of a node that has just begun to join.
    async fn await_member(&self) {
        // Ignore a failure, because the caller then finds no member to ask, and reports that.
        let _ = self.from.runtime.joined(Need::Member).await;
    }

    /// Returns the process that has this name on `peer`.
    async fn at(&self, peer: &NodeName, name: &Term) -> Result<Option<Pid>, RpcError> {
        let found = self.ask(peer, "whereis_name", vec![name.clone()]).await?;
        Ok(found.as_pid().cloned())
    }

    async fn ask(
        &self,
        peer: &NodeName,
        function: &'static str,
        arguments: Vec<Term>,
    ) -> Result<Term, RpcError> {
        let function = Atom::from_static(function);
        let module = self.module.clone();
        let module = module.map_err(|error| RpcError::Arguments(error.into()))?;
        let request = Request::new(peer, &module, &function, arguments).timeout(LIMIT);
        erpc::call(&self.from, request).await
    }
}

/// Returns whether this is the answer of a guest, or the connection was lost.
fn is_no_member(error: &RpcError) -> bool {
    matches!(
        error,
        RpcError::Undefined { .. } | RpcError::NoConnection(_) | RpcError::NotStarted(_)
    )
}
