//! The process that runs a scope.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use tokio::sync::Notify;

use super::scope::{Output, Scope};
use super::watch::Watchers;
use super::wire::Message as PgMessage;
use crate::lock::Lock;
use crate::otp::gen_server::Message;
use crate::otp::kept;
use crate::runtime::{
    Destination, Line, NameError, NodeKinds, Overflow, Process, Received, Runtime,
};
use crate::term::{Atom, Pid, Reference};

/// What the handles of a scope and its process share.
///
/// Handles change the scope themselves, and its messages to other nodes are queued at once. Only the monitors are left to the
/// process, because nobody else can make them.
#[derive(Debug)]
pub(super) struct Core {
    pub(super) runtime: Runtime,
    name: Atom,
    state: Mutex<State>,
    /// Wakes the process.
    changed: Notify,
}

#[derive(Debug)]
pub(super) struct State {
    pub(super) scope: Scope,
    pub(super) watchers: Watchers,
    /// The processes to monitor (`true`) or not to monitor any more.
    monitors: Vec<(Pid, bool)>,
    /// The connection by which each scope of another node has got our members.
    lines: HashMap<Pid, Line>,
    is_closed: bool,
}

impl Core {
    pub(super) fn start(runtime: &Runtime, name: &Atom) -> Result<Arc<Core>, NameError> {
        // Use a placeholder as the pid of the scope, because its process does not exist yet. The
        // real pid replaces it below.
        let none = runtime.new_pid();
        let scope = Scope::new(none.clone(), runtime.is_visit());
        let core = Arc::new(Core {
            runtime: runtime.clone(),
            name: name.clone(),
            state: Mutex::new(State {
                scope,
                watchers: Watchers::default(),
                monitors: Vec::new(),
                lines: HashMap::new(),
                is_closed: false,
            }),
            changed: Notify::new(),
        });
        let running = core.clone();
        // With `Overflow::End`, a full mailbox makes the process exit, and `kept` restarts it. A
        // scope that has lost a message must start over.
        let pid = kept::start(runtime, name, Overflow::End, move |process| {
            run(process, Ending(running.clone()))
        })?;
        core.update(|state| {
            if *state.scope.own() == none {
                state.scope.restart(pid);
            }
        });
        Ok(core)
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unpoisoned()
    }

    /// Looks at the scope.
    pub(super) fn read<T>(&self, look: impl FnOnce(&Scope) -> T) -> T {
        look(&self.lock().scope)
    }

    /// Changes the scope, and does what follows from that.
    pub(super) fn update<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.lock();
        let result = change(&mut state);
        // Handle all outputs while holding the lock, so that messages and events keep their order.
        // None of these steps blocks.
        for output in state.scope.outputs() {
            match output {
                Output::Ask(node, message) => {
                    let to = Destination::Remote(self.name.clone(), node);
                    self.runtime.answer(state.scope.own(), &to, message);
                }
                Output::Send(scope, message) => {
                    if let Some(line) = self.runtime.line_to(&scope.node) {
                        let own = state.scope.own();
                        self.runtime.answer_by(&line, own, &scope, &message);
                        state.lines.retain(|_, line| !line.is_gone());
                        state.lines.insert(scope, line);
                    }
                }
                Output::Tell(scope, message) => {
                    if let Some(line) = state.lines.get(&scope) {
                        let own = state.scope.own();
                        self.runtime.answer_by(line, own, &scope, &message);
                    }
                }
                Output::Monitor(pid) => state.monitors.push((pid, true)),
                Output::Demonitor(pid) => state.monitors.push((pid, false)),
                Output::Changed(change) => state.watchers.tell(&change),
            }
        }
        let wakes = !state.monitors.is_empty() || state.is_closed;
        drop(state);
        if wakes {
            self.changed.notify_one();
        }
        result
    }

    /// Ends the process. The scopes of other nodes then forget our members.
    pub(super) fn close(&self) {
        self.update(|state| {
            state.is_closed = true;
            state.watchers.close();
        });
        // Unregister the name here, so that another scope of this name can be started before the
        // process has exited.
        let own = self.read(|scope| scope.own().clone());
        self.runtime
            .drop_names(std::slice::from_ref(&self.name), &own);
    }
}

/// Ends the streams of events if the process ends together with its node.
struct Ending(Arc<Core>);

impl Drop for Ending {
    fn drop(&mut self) {
        if self.0.runtime.is_stopped() {
            self.0.update(|state| state.watchers.close());
        }
    }
}

async fn run(mut process: Process, ending: Ending) {
    let core = &*ending.0;
    if core.lock().is_closed {
        return;
    }
    process.monitor_nodes(Some(NodeKinds::All));
    // Send `discover` only to visible nodes, as `pg` does: a hidden node must ask first. If this
    // node is hidden, all its peers count as hidden, so it asks all of them.
    let asks = |hidden: bool| !hidden || core.runtime.is_hidden();
    core.update(|state| {
        state.monitors.clear();
        state.scope.restart(process.pid().clone());
        let peers = core.runtime.peers();
        for peer in peers.iter().filter(|peer| asks(peer.hidden)) {
            state.scope.node_up(peer.name.atom(), Instant::now());
        }
    });
    let mut monitors = Monitors::default();
    let mut connecting = std::pin::pin!(core.runtime.stay_connected());
    loop {
        let (due, changes, is_closed) = {
            let mut state = core.lock();
            let changes = std::mem::take(&mut state.monitors);
            (state.scope.due(), changes, state.is_closed)
        };
        if is_closed {
            return;
        }
        monitors.apply(&process, changes);
        let tick = async {
            match due {
                Some(due) => tokio::time::sleep_until(due.into()).await,
                None => std::future::pending().await,
            }
        };
        let received = tokio::select! {
            received = process.receive() => received,
            () = core.changed.notified() => continue,
            () = &mut connecting => return,
            () = tick => {
                core.update(|state| state.scope.tick(Instant::now()));
                continue;
            }
        };
        match received {
            Received::NodeUp { node, hidden } if asks(hidden) => {
                core.update(|state| state.scope.node_up(&node, Instant::now()));
            }
            received => handle(&process, core, &mut monitors, received),
        }
    }
}

fn handle(process: &Process, core: &Core, monitors: &mut Monitors, received: Received) {
    match received {
        Received::Message(body) => match Message::of(body.clone()) {
            Message::System(call, request) => kept::answer_system(process, call, request),
            _ => {
                let message = body.term().ok();
                if let Some(message) = message.as_ref().and_then(PgMessage::of) {
                    core.update(|state| state.scope.receive(message, Instant::now()));
                }
            }
        },
        Received::Down { reference, .. } => {
            if let Some(pid) = monitors.fired(&reference) {
                core.update(|state| state.scope.ended(&pid, Instant::now()));
            }
        }
        Received::NodeDown { node, .. } => core.update(|state| state.scope.node_down(&node)),
        _ => {}
    }
}

/// The monitors of the process.
#[derive(Debug, Default)]
struct Monitors {
    by_pid: HashMap<Pid, Reference>,
    by_reference: HashMap<Reference, Pid>,
}

impl Monitors {
    fn apply(&mut self, process: &Process, changes: Vec<(Pid, bool)>) {
        for (pid, is_wanted) in changes {
            if let Some(reference) = self.by_pid.remove(&pid) {
                self.by_reference.remove(&reference);
                process.demonitor(&reference);
            }
            if is_wanted {
                let reference = process.monitor((&pid).into());
                self.by_pid.insert(pid.clone(), reference.clone());
                self.by_reference.insert(reference, pid);
            }
        }
    }

    /// Returns the process that has ended. `None` if it is not monitored any more.
    fn fired(&mut self, reference: &Reference) -> Option<Pid> {
        let pid = self.by_reference.remove(reference)?;
        self.by_pid.remove(&pid);
        Some(pid)
    }
}
