//! Spawns processes on this node, for peers (SPAWN_REQUEST) and for its own processes.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use super::router::COPIED;
use crate::NodeName;
use crate::dist::{Control, Payload, Spawn, Spawned};
use crate::runtime::peers::{Connection, When};
use crate::runtime::processes::{Body, Entry, Exit, Item, Link, Process, Share, SpawnOptions};
use crate::runtime::{Caller, Runtime, SendError};
use crate::term::{Atom, Pid, Term};

/// A request to run a function in a new process on this node.
#[derive(Debug, Clone, PartialEq)]
pub struct SpawnRequest {
    /// The process that sent the request.
    pub from: Pid,
    /// The module of the function.
    pub module: Atom,
    /// The name of the function.
    pub function: Atom,
    /// Its arguments.
    pub arguments: Vec<Term>,
}

/// The future of a spawned process. For `erpc`, its exit reason contains the result.
pub type Running = Pin<Box<dyn Future<Output = Exit> + Send>>;

/// Decides which functions other nodes may spawn, and runs them.
pub trait SpawnService: Send + Sync {
    /// Checks whether a function may be spawned.
    ///
    /// # Errors
    /// Returns the reason that the caller gets: `notsup`, `system_limit`, ….
    fn accepts(&self, module: &Atom, function: &Atom, arity: u8) -> Result<(), Atom>;

    /// Runs the function as `process`, which has the group leader of the caller.
    fn run(&self, process: Process, request: SpawnRequest) -> Running;
}

impl Runtime {
    /// Spawns a process for a peer. The reply is sent before the process can end.
    pub(super) fn spawn_for(
        &self,
        connection: &Arc<Connection>,
        asked: Spawn,
        payload: Option<Payload>,
    ) {
        let size = payload.as_ref().map_or(0, |it| self.decoded_size(it));
        let accepted = self.accepts_spawn(&asked).and_then(|()| {
            let share = connection.budget().share(size);
            share.ok_or_else(|| Atom::from_static("system_limit"))
        });
        let entry = accepted.map(|share| self.prepare_spawned(&asked, Some(share)));
        let result = match &entry {
            Ok(entry) => Spawned::Pid(entry.pid.clone()),
            Err(refusal) => Spawned::Error(refusal.clone()),
        };
        let reply = Control::SpawnReply {
            reference: Box::new(asked.reference.clone()),
            to: asked.from.clone(),
            link: asked.link,
            monitor: asked.monitor,
            result,
        };
        connection.signal(&reply, None);
        if let (Ok(entry), Some(payload)) = (entry, payload) {
            let payload = Body::Encoded(payload.compact(COPIED));
            let taker = (asked.monitor || asked.link).then(|| connection.clone());
            self.run_spawned(entry, asked, payload, taker);
        }
    }

    /// Spawns a process for a process of this node. Calls `begun` with its pid before it runs.
    ///
    /// # Errors
    /// Returns the reason for which it is not spawned.
    pub(super) fn spawn_here(
        &self,
        asked: Spawn,
        arguments: Term,
        begun: impl FnOnce(&Pid),
    ) -> Result<(), Atom> {
        self.accepts_spawn(&asked)?;
        let entry = self.prepare_spawned(&asked, None);
        begun(&entry.pid);
        self.run_spawned(entry, asked, Body::Term(arguments), None);
        Ok(())
    }

    fn accepts_spawn(&self, asked: &Spawn) -> Result<(), Atom> {
        match self.0.spawner.get() {
            Some(service) => service.accepts(&asked.module, &asked.function, asked.arity),
            None => Err(Atom::from_static("notsup")),
        }
    }

    fn prepare_spawned(&self, asked: &Spawn, share: Option<Share>) -> Arc<Entry> {
        let entry = self.prepare(SpawnOptions::default());
        let mut state = entry.lock();
        state.was_awaited = asked.link || asked.monitor;
        state.tie().share = share;
        state.tie().group_leader = Some(asked.group_leader.clone());
        if asked.link {
            state.tie().links.insert(asked.from.clone(), Link::Active);
        }
        if asked.monitor {
            let owner = (asked.from.clone(), Item::Pid(entry.pid.clone()));
            state
                .tie()
                .monitored_by
                .insert(asked.reference.clone(), owner);
        }
        drop(state);
        entry
    }

    /// Asks `peer` to spawn a process that runs `module:function(arguments)`, without waiting to
    /// learn whether it started. The process sends its output to `group_leader`.
    ///
    /// # Errors
    /// Fails if the peer is not connected, or if the arguments cannot be encoded.
    pub async fn spawn_and_forget(
        &self,
        caller: &impl Caller,
        peer: &NodeName,
        (module, function): (&Atom, &Atom),
        group_leader: &Pid,
        arguments: Vec<Term>,
    ) -> Result<(), SendError> {
        let spawn = Spawn {
            reference: self.new_reference(),
            from: caller.pid().clone(),
            group_leader: group_leader.clone(),
            module: module.clone(),
            function: function.clone(),
            arity: u8::try_from(arguments.len()).unwrap_or(u8::MAX),
            link: false,
            monitor: false,
        };
        let arguments = Term::list(arguments);
        match self.connection_on_demand(peer.atom()).await? {
            // Ignore a refusal on this node, because the caller does not learn of a peer's refusal
            // either.
            None => drop(self.spawn_here(spawn, arguments, |_| ())),
            Some(connection) => {
                let control = Control::SpawnRequest(Box::new(spawn));
                connection
                    .signal_with_room(&control, Some(&arguments), When::Soon)
                    .await?;
            }
        }
        Ok(())
    }

    /// Starts a process that answers a request of `peer`. It takes a share of the budget of that peer, and runs only once the peer
    /// reads. Returns false if the budget is exhausted.
    pub(crate) fn spawn_for_peer<F>(
        &self,
        peer: &Atom,
        size: usize,
        body: impl FnOnce(Process) -> F,
    ) -> bool
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let connection = self.connection(peer);
        let budget = connection
            .as_ref()
            .map_or(&self.0.budget, |peer| peer.budget());
        let Some(share) = budget.share(size) else {
            return false;
        };
        let entry = self.prepare(SpawnOptions::default());
        entry.lock().tie().share = Some(share);
        let running = body(Process::of(entry.clone(), self.clone()));
        self.run(entry, async move {
            if let Some(peer) = connection {
                peer.until_it_reads().await;
            }
            running.await;
        });
        true
    }

    /// Lets the process of `entry` run the function, once the peer `taker`, which gets the result, reads. The process decodes the
    /// arguments itself, so that the reader of the connection does not have to.
    fn run_spawned(
        &self,
        entry: Arc<Entry>,
        asked: Spawn,
        arguments: Body,
        taker: Option<Arc<Connection>>,
    ) {
        let runtime = self.clone();
        let process = Process::of(entry.clone(), self.clone());
        self.run(entry, async move {
            if let Some(taker) = taker {
                taker.until_it_reads().await;
            }
            let Ok(Term::List(arguments)) = arguments.term() else {
                return Exit::with(Term::atom("badarg"));
            };
            let request = SpawnRequest {
                from: asked.from,
                module: asked.module,
                function: asked.function,
                arguments: arguments.into_vec(),
            };
            match runtime.0.spawner.get().cloned() {
                Some(service) => service.run(process, request).await,
                None => Exit::with(Term::atom("notsup")),
            }
        });
    }
}
