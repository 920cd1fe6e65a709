//! Spawns processes on other nodes, with a link and a monitor from their beginning on (`erlang:spawn_opt/5`).

use std::sync::Arc;

use tokio::sync::oneshot;

use super::links::noconnection;
use crate::NodeName;
use crate::dist::{Control, Flags, Spawn};
use crate::runtime::peers::{Connection, When};
use crate::runtime::processes::{Entry, Handle, Item, Link, NotSpawned, Spawning, number};
use crate::runtime::{AliasMode, Process, Runtime, SendError};
use crate::term::{Atom, Pid, Reference, SerializeError, Term};

/// The options for [`Process::spawn_opt`]: whether to link to the new process, or monitor it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SpawnOpt {
    /// Whether to link the caller to the new process. When one exits, the other gets an exit
    /// signal.
    pub link: bool,
    /// Whether the caller receives a [`Received::Down`](crate::runtime::Received::Down) when the
    /// new process exits.
    pub monitor: bool,
    /// If set, the reference of the monitor is also an alias of the caller
    /// (`{monitor, [{alias, Mode}]}`). This has no effect without `monitor`.
    pub alias: Option<AliasMode>,
}

/// A process that was spawned on another node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpawnedProcess {
    /// Its pid.
    pub pid: Pid,
    /// The monitor, if [`SpawnOpt::monitor`] was set.
    pub monitor: Option<Reference>,
}

/// Why no process was spawned.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SpawnError {
    /// The peer refused, for this reason: `notsup`, `system_limit`, ….
    #[error("the peer did not start the process: {}", .0.as_str())]
    NotStarted(Atom),
    /// The peer is not connected, or the connection ended before the answer arrived. In the second case, the process may have been
    /// spawned. If it is linked, it has ended, too.
    #[error("noconnection: {0} is not connected")]
    NoConnection(NodeName),
    /// The arguments cannot be encoded.
    #[error("the process was not spawned: {0}")]
    Arguments(SerializeError),
}

impl Process {
    /// Spawns a process on `peer` that runs `module:function(arguments…)`, and waits for its pid. The link and the monitor exist
    /// before the process runs, so its end is never missed. It has the group leader of this process.
    ///
    /// If the future is dropped, a linked process ends with the reason `abandoned` (`spawn_request_abandon/1`).
    ///
    /// ```no_run
    /// # use beamlink::runtime::{Process, SpawnOpt};
    /// # use beamlink::term::{Atom, Term};
    /// # async fn example(process: &Process, peer: &beamlink::NodeName) -> Result<(), Box<dyn std::error::Error>> {
    /// let sleep = (&Atom::from_static("timer"), &Atom::from_static("sleep"));
    /// let options = SpawnOpt { monitor: true, ..SpawnOpt::default() };
    /// let spawned = process.spawn_opt(peer, sleep, vec![Term::from(1000)], options).await?;
    /// println!("{:?}", spawned.pid);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`SpawnError`].
    pub async fn spawn_opt(
        &self,
        peer: &NodeName,
        (module, function): (&Atom, &Atom),
        arguments: Vec<Term>,
        options: SpawnOpt,
    ) -> Result<SpawnedProcess, SpawnError> {
        let runtime = &self.runtime;
        let reference = runtime.new_reference();
        let spawn = Spawn {
            reference: reference.clone(),
            from: self.pid().clone(),
            group_leader: self.group_leader().unwrap_or_else(|| self.pid().clone()),
            module: module.clone(),
            function: function.clone(),
            arity: u8::try_from(arguments.len()).unwrap_or(u8::MAX),
            link: options.link,
            monitor: options.monitor,
        };
        let arguments = Term::list(arguments);
        let spawned = self.spawned(peer, spawn, arguments, options.alias);
        Ok(SpawnedProcess {
            pid: spawned.await?,
            monitor: options.monitor.then_some(reference),
        })
    }

    async fn spawned(
        &self,
        peer: &NodeName,
        spawn: Spawn,
        arguments: Term,
        alias: Option<AliasMode>,
    ) -> Result<Pid, SpawnError> {
        let runtime = &self.runtime;
        let gone = || SpawnError::NoConnection(peer.clone());
        let connection = runtime.connection_on_demand(peer.atom()).await;
        let connection = connection.map_err(|_| gone())?;
        let (reply, answer) = oneshot::channel();
        let Some(connection) = connection else {
            let (link, monitor) = (spawn.link, spawn.monitor);
            let reference = spawn.reference.clone();
            let begun = |pid: &Pid| {
                runtime.tie(
                    &self.entry,
                    pid,
                    link,
                    monitor.then_some((&reference, alias)),
                );
                // Sending cannot fail, because this function still holds the receiver `answer`.
                let _ = reply.send(Ok(pid.clone()));
            };
            let started = runtime.spawn_here(spawn, arguments, begun);
            started.map_err(SpawnError::NotStarted)?;
            return answered(answer, gone).await;
        };
        if !connection.has(Flags::SPAWN) {
            return Err(SpawnError::NotStarted(Atom::from_static("notsup")));
        }
        let waiting = Spawning {
            entry: self.entry.clone(),
            node: peer.atom().clone(),
            alias,
            reply,
        };
        let number = number(&spawn.reference).unwrap_or_default();
        runtime.0.handles.insert(number, Handle::Spawn(waiting));
        let control = Control::SpawnRequest(Box::new(spawn));
        let mut unsent = Unsent {
            runtime,
            number: Some(number),
        };
        let sent = connection.signal_with_room(&control, Some(&arguments), When::Now);
        sent.await.map_err(|error| match error {
            SendError::NotConnected(_) | SendError::NotJoined(_) => gone(),
            SendError::Encode(error) => SpawnError::Arguments(error),
        })?;
        unsent.number = None;
        // Remove the handle if the connection is down, so that the wait below fails. The connection
        // may have ended before the handle was inserted, and then nothing else would remove it.
        if connection.is_down() {
            runtime.0.handles.take_spawning(number);
        }
        answered(answer, gone).await
    }
}

/// Removes the handle of a spawn request that was not sent, because no answer will come.
struct Unsent<'a> {
    runtime: &'a Runtime,
    /// The number of the handle; `None` once the request is sent.
    number: Option<u64>,
}

impl Drop for Unsent<'_> {
    fn drop(&mut self) {
        if let Some(number) = self.number {
            self.runtime.0.handles.take_spawning(number);
        }
    }
}

async fn answered(
    answer: oneshot::Receiver<Result<Pid, NotSpawned>>,
    gone: impl Fn() -> SpawnError,
) -> Result<Pid, SpawnError> {
    match answer.await {
        Ok(Ok(pid)) => Ok(pid),
        Ok(Err(NotSpawned::Refused(error))) => Err(SpawnError::NotStarted(error)),
        Ok(Err(NotSpawned::NoConnection)) | Err(_) => Err(gone()),
    }
}

impl Runtime {
    /// Notes the link and the monitor between `entry` and the process `pid`, which it has spawned. Returns false if the process of
    /// `entry` has ended.
    fn tie(
        &self,
        entry: &Arc<Entry>,
        pid: &Pid,
        link: bool,
        monitor: Option<(&Reference, Option<AliasMode>)>,
    ) -> bool {
        let Some(mut state) = entry.alive() else {
            return false;
        };
        if link {
            state.tie().links.insert(pid.clone(), Link::Active);
        }
        let Some((reference, alias)) = monitor else {
            return true;
        };
        let item = Item::Pid(pid.clone());
        state.tie().monitors.insert(reference.clone(), item);
        drop(state);
        if let Some(mode) = alias {
            self.alias(entry, reference, mode, false);
        }
        true
    }

    /// Handles the reply of a peer that has spawned `pid` for `from`. Signals of the new process can only arrive later.
    pub(super) fn spawned_there(
        &self,
        connection: &Arc<Connection>,
        reference: &Reference,
        (from, pid): (Pid, Pid),
        link: bool,
        monitor: bool,
    ) {
        let waiting = self.own_number(reference);
        let waiting = waiting.and_then(|number| self.0.handles.take_spawning(number));
        // This closure sends the new process the exit signal of its link. It is used if no process
        // on this node holds the other end of that link.
        let end_by_link = |reason| {
            let (from, to) = (from.clone(), pid.clone());
            let control = Control::PayloadExit { from, to };
            connection.signal(&control, Some(&Term::atom(reason)));
        };
        let Some(waiting) = waiting else {
            // No `spawn_opt` waits for this reply, so stop the new process if it is linked. A
            // process that was spawned for a call has no link, and keeps running.
            if link {
                end_by_link("noproc");
            }
            return;
        };
        let Spawning {
            entry,
            reply,
            alias,
            ..
        } = waiting;
        if !self.tie(&entry, &pid, link, monitor.then_some((reference, alias))) {
            if link {
                end_by_link("noproc");
            }
            return;
        }
        // If the connection has just ended, fire the new link and monitor here. The connection's
        // other links and monitors were removed before these were added.
        if connection.is_down() {
            entry.link_broken(&pid, noconnection());
            self.monitor_fired(&entry, reference, noconnection());
        }
        if reply.send(Ok(pid.clone())).is_err() {
            if monitor {
                self.demonitor(&entry, reference);
            }
            let mut state = entry.lock();
            let linked = state.untie().and_then(|ties| ties.drop_link(&pid));
            drop(state);
            if link && linked.is_some() {
                end_by_link("abandoned");
            }
        }
    }

    /// Handles the reply of a peer that has not spawned a process.
    pub(super) fn not_spawned(&self, reference: &Reference, error: Atom) {
        let waiting = self.own_number(reference);
        match waiting.and_then(|number| self.0.handles.take_spawning(number)) {
            // Ignore a failure to send: the caller may have stopped waiting.
            Some(waiting) => drop(waiting.reply.send(Err(NotSpawned::Refused(error)))),
            None => self.call_not_spawned(reference, error),
        }
    }
}
