//! Named groups of processes across the cluster, compatible with Erlang's `pg` module.
//!
//! Each group belongs to a *scope*, an independent namespace that is managed by one process on each
//! node. [`Groups`] runs a scope on this node, and exchanges members with all connected nodes that
//! run the same scope. See OTP's `lib/kernel/src/pg.erl`.
//!
//! ```no_run
//! use beamlink::runtime::{Process, Received};
//! use beamlink::term::Atom;
//!
//! # async fn example(node: beamlink::Node) -> Result<(), Box<dyn std::error::Error>> {
//! let groups = node.groups("my_scope")?; // on other nodes: :pg.start_link(:my_scope)
//! let worker = node.spawn(async |mut process: Process| {
//!     while let Received::Message(body) = process.receive().await {
//!         println!("{:?}", body.term());
//!     }
//! });
//! let workers = Atom::from_static("workers");
//! groups.join(workers.clone(), worker.pid())?;
//! groups.ready().await?; // :pg.get_members(:my_scope, :workers) has it now
//! groups.broadcast(workers, &"hello").await?;
//! # Ok(())
//! # }
//! ```
//!
//! A process can join a group several times, as in `pg`. A member that exits leaves all groups. A
//! node sees only the members on nodes to which it is directly connected.

mod members;
mod process;
mod ready;
mod scope;
#[cfg(test)]
mod tests;
mod watch;
mod wire;

use std::collections::HashMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use futures_util::future::join_all;
use serde::Serialize;
use tokio::time::Instant;

use crate::runtime::{
    Caller as _, Held, Line, NameError, Need, Runtime, SendError, Shareable, When,
};
use crate::term::{Atom, Pid, Term, Typed};
use process::Core;
pub(crate) use ready::all_ready;
pub use watch::{GroupEvent, GroupEvents};

/// Why a process did not join a group.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum JoinError {
    /// The process runs on the given remote node. Only that node can add it to a group.
    #[error("the process runs on {}, and only that node can add it to a group", .0.as_str())]
    NotLocal(Atom),
    /// The group name contains a function, an OTP 29 record, or `-0.0`. OTP releases compare these
    /// terms differently, which can crash the scope process of an OTP 25 or 27 peer.
    #[error(
        "a group name must not contain a function, a record or -0.0, because OTP releases compare \
         these differently; use an atom, a string or a tuple of them"
    )]
    Name,
    /// The given node did not answer in time during [`Groups::ready`].
    #[error("{} has not confirmed the members: it is slow or unreachable", .0.as_str())]
    Unconfirmed(Atom),
}

/// A handle to a `pg` scope on this node, the counterpart of `pg:start_link(Scope)`.
///
/// Clones refer to the same scope. The scope stops when the last handle is dropped, and the other
/// nodes then remove this node's members from their groups.
#[derive(Clone)]
pub struct Groups(Arc<Held<Handle>>);

struct Handle {
    core: Arc<Core>,
    scope: Atom,
    /// The connection over which this scope last exchanged its members with the peer. Only a
    /// visitor that reconnects sets it.
    exchanged: Mutex<Option<Line>>,
    /// When the exchange of members for the first broadcast times out.
    first_exchange_ends: OnceLock<Instant>,
    /// Whether an exchange has ended, even by a timeout, since the node joined its cluster.
    has_exchanged: AtomicBool,
}

impl Shareable for Handle {
    fn close(&self) {
        self.core.close();
    }
}

impl Groups {
    /// Starts the scope, or returns the one that runs already. It must be called inside a tokio runtime.
    ///
    /// # Errors
    /// Fails if another process is registered under the name of the scope.
    pub fn start(runtime: &Runtime, scope: &Atom) -> Result<Groups, NameError> {
        let handle = runtime.share(scope, || {
            Ok(Handle {
                core: Core::start(runtime, scope)?,
                scope: scope.clone(),
                exchanged: Mutex::default(),
                first_exchange_ends: OnceLock::new(),
                has_exchanged: AtomicBool::new(false),
            })
        });
        handle.map(|handle| Groups(Arc::new(handle)))
    }

    /// Returns the name of the scope.
    pub fn scope(&self) -> &Atom {
        &self.0.scope
    }

    /// Adds a local process to a group. The process leaves the group automatically when it exits.
    ///
    /// # Errors
    /// See [`JoinError`].
    pub fn join(&self, group: impl Into<Term>, pid: &Pid) -> Result<(), JoinError> {
        let group = group.into();
        if pid.node != *self.0.core.runtime.name().atom() {
            return Err(JoinError::NotLocal(pid.node.clone()));
        }
        if !is_comparable(&group) {
            return Err(JoinError::Name);
        }
        self.0.core.update(|state| state.scope.join(&group, pid));
        Ok(())
    }

    /// Removes a local process from a group. Returns `false` if it is not a member. A process that
    /// has joined several times must leave as many times.
    pub fn leave(&self, group: impl Into<Term>, pid: &Pid) -> bool {
        let group = group.into();
        self.0.core.update(|state| state.scope.leave(&group, pid))
    }

    /// Returns the members on all nodes (`pg:get_members/2`).
    pub fn members(&self, group: impl Into<Term>) -> Vec<Pid> {
        let group = group.into();
        self.0.core.read(|scope| scope.members(&group))
    }

    /// Returns the members on this node (`pg:get_local_members/2`).
    pub fn local_members(&self, group: impl Into<Term>) -> Vec<Pid> {
        let group = group.into();
        self.0
            .core
            .read(|scope| scope.local_members(&group).to_vec())
    }

    /// Returns the groups that have members (`pg:which_groups/1`).
    pub fn which_groups(&self) -> Vec<Term> {
        let groups = |scope: &scope::Scope| scope.groups().into_keys().cloned().collect();
        self.0.core.read(groups)
    }

    /// Returns a stream of membership changes in this scope, like `pg:monitor_scope/1`. The stream
    /// begins with [`GroupEvent::Joined`] events for the current members.
    pub fn monitor(&self) -> GroupEvents {
        self.0.core.update(|state| {
            let groups = state.scope.groups().into_iter();
            let groups = groups.map(|(group, pids)| (group.clone(), pids));
            state.watchers.add(groups)
        })
    }

    /// Sends a message to all members of a group, and returns the number of messages sent.
    ///
    /// The first broadcast of a scope waits until the node has [joined](crate::Node::joined), and
    /// up to 5 s for the members of each other node. The members on this node get the message
    /// before that. Keep a handle, because a scope that starts again has to wait again.
    ///
    /// This method waits while 256 KiB or more are queued for a member's node. A member that exits
    /// or disconnects in the meantime does not get the message.
    ///
    /// # Errors
    /// Fails if the message cannot be encoded. Fails with [`SendError::NotJoined`] if this node
    /// has not joined although a node of the cluster runs. On a visitor that
    /// [reconnects](crate::node::Connect::reconnect), fails with [`SendError::NotConnected`] and
    /// sends nothing, not even to local members, while the members of its node cannot be known.
    pub async fn broadcast(
        &self,
        group: impl Into<Term>,
        message: &(impl Serialize + Sync),
    ) -> Result<usize, SendError> {
        let group = group.into();
        self.restore().await.map_err(SendError::NotConnected)?;
        if self.0.has_exchanged.load(Ordering::Acquire) {
            return self.send_to(self.members(group), message).await;
        }
        // Box this rare future, so that it does not enlarge that of every broadcast.
        Box::pin(self.first_broadcast(group, message)).await
    }

    async fn first_broadcast(
        &self,
        group: Term,
        message: &(impl Serialize + Sync),
    ) -> Result<usize, SendError> {
        let local = self.local_members(group.clone());
        let local = self.send_to(local, message).await?;
        let runtime = &self.0.core.runtime;
        let joined = runtime.joined(Need::Cluster).await;
        if joined.is_ok() {
            self.learn_members().await;
        }
        let (own, mut remote) = (runtime.name().atom(), self.members(group));
        remote.retain(|pid| pid.node != *own);
        let count = local + self.send_to(remote, message).await?;
        match joined {
            Err(error) if error.fails_broadcast() => Err(SendError::NotJoined(own.clone())),
            _ => Ok(count),
        }
    }

    /// Sends `message` to each of `members`, and returns the number of messages sent.
    async fn send_to(
        &self,
        members: Vec<Pid>,
        message: &(impl Serialize + Sync),
    ) -> Result<usize, SendError> {
        let mut nodes: HashMap<Atom, Vec<Pid>> = HashMap::new();
        for pid in members {
            nodes.entry(pid.node.clone()).or_default().push(pid);
        }
        let runtime = &self.0.core.runtime;
        // Send to all nodes concurrently, so that a node that does not read cannot delay the
        // others.
        let message = Typed(message);
        let sending = nodes.into_values().map(async |members| {
            let mut count = 0;
            for pid in members {
                let to = pid.into();
                let sent = runtime.send_encoded(runtime.pid(), &to, &message, When::Soon);
                match sent.await {
                    Ok(()) => count += 1,
                    // Skip a member whose node has disconnected. The scope is about to remove the
                    // members of that node.
                    Err(SendError::NotConnected(_)) => {}
                    Err(error) => return Err(error),
                }
            }
            Ok(count)
        });
        join_all(sending).await.into_iter().sum()
    }
}

impl fmt::Debug for Groups {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Groups").field(&self.0.scope).finish()
    }
}

/// Whether all releases of OTP agree with us about which terms equal this one.
fn is_comparable(term: &Term) -> bool {
    let mut rest = vec![term];
    while let Some(term) = rest.pop() {
        match term {
            Term::Fun(_) | Term::Record(_) => return false,
            Term::Float(float) if float.get() == 0.0 && float.get().is_sign_negative() => {
                return false;
            }
            Term::Tuple(parts) => rest.extend(parts.iter()),
            Term::List(parts) => rest.extend(parts.iter()),
            Term::Improper(parts) => rest.extend(parts.as_slice()),
            Term::Map(map) => rest.extend(map.iter().flat_map(|(key, value)| [key, value])),
            _ => {}
        }
    }
    true
}
