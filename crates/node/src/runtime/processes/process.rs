//! Runs a Rust future as an Erlang process, and is its interface to the runtime.

use std::fmt;
use std::future::{Future, poll_fn};
use std::mem;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::task::{AbortHandle, JoinHandle};

use super::entry::{Entry, Link};
use super::handles::AliasMode;
use super::mailbox::{MailboxLimit, Priority};
use super::message::{Item, NodeKinds, Received, SendError};
use super::names::NameError;
use crate::NodeName;
use crate::runtime::Runtime;
use crate::term::{Atom, ExitReason, Pid, Reference, Term};

/// The exit reason of a process, which is sent to all processes that link to it or monitor it.
#[derive(Debug, Clone, PartialEq)]
pub struct Exit(Term);

impl Exit {
    /// Returns the reason `normal`.
    pub fn normal() -> Exit {
        Exit(Term::atom("normal"))
    }

    /// Creates an exit reason from a term.
    pub fn with(reason: Term) -> Exit {
        Exit(reason)
    }

    /// Returns the reason.
    pub fn reason(&self) -> &Term {
        &self.0
    }
}

pub(crate) fn is_orderly(reason: &Term) -> bool {
    match reason.as_tuple() {
        Some([head, _]) => head.as_atom() == Some("shutdown"),
        _ => matches!(reason.as_atom(), Some("normal" | "shutdown")),
    }
}

impl From<()> for Exit {
    fn from((): ()) -> Exit {
        Exit::normal()
    }
}

/// The body of a process may use `?`: an error becomes the exit reason.
impl<E: Into<Exit>> From<Result<(), E>> for Exit {
    fn from(ended: Result<(), E>) -> Exit {
        ended.map_or_else(E::into, Exit::from)
    }
}

/// Writes the reason as Elixir does (`Exception.format_exit/1`), in one line and without the stack.
impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        ExitReason(&self.0).fmt(f)
    }
}

/// The receiver of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Destination {
    /// A process of this node or of a peer.
    Pid(Pid),
    /// The local process that is registered under this name.
    Name(Atom),
    /// A registered process on any node. The fields are the process name and the node name.
    Remote(Atom, Atom),
    /// The process that has this alias.
    Alias(Reference),
}

impl From<Pid> for Destination {
    fn from(pid: Pid) -> Destination {
        Destination::Pid(pid)
    }
}

impl From<&Pid> for Destination {
    fn from(pid: &Pid) -> Destination {
        Destination::Pid(pid.clone())
    }
}

impl From<Item> for Destination {
    fn from(item: Item) -> Destination {
        match item {
            Item::Pid(pid) => Destination::Pid(pid),
            Item::Name(name, node) => Destination::Remote(name, node),
        }
    }
}

impl From<(&str, &NodeName)> for Destination {
    fn from(named: (&str, &NodeName)) -> Destination {
        Item::from(named).into()
    }
}

impl From<(&String, &NodeName)> for Destination {
    fn from(named: (&String, &NodeName)) -> Destination {
        Item::from(named).into()
    }
}

impl From<(&Atom, &NodeName)> for Destination {
    fn from(name: (&Atom, &NodeName)) -> Destination {
        Item::from(name).into()
    }
}

impl From<Reference> for Destination {
    fn from(alias: Reference) -> Destination {
        Destination::Alias(alias)
    }
}

/// The options of a new process.
#[derive(Debug, Clone, Copy, Default)]
pub struct SpawnOptions {
    /// The limit of its mailbox.
    pub mailbox: MailboxLimit,
    /// Whether exit signals become messages from the start (`process_flag(trap_exit, true)`).
    pub trap_exit: bool,
}

/// The handle through which a process receives and sends messages, and manages links and monitors.
///
/// [`Runtime::spawn`] passes it to the body of the process.
#[derive(Debug)]
pub struct Process {
    pub(in crate::runtime) entry: Arc<Entry>,
    pub(in crate::runtime) runtime: Runtime,
}

impl Process {
    pub(in crate::runtime) fn of(entry: Arc<Entry>, runtime: Runtime) -> Process {
        Process { entry, runtime }
    }

    /// Returns the pid of this process.
    pub fn pid(&self) -> &Pid {
        &self.entry.pid
    }

    /// Returns the runtime that runs this process.
    pub fn runtime(&self) -> &Runtime {
        &self.runtime
    }

    /// Waits for the next message. Priority messages come first.
    pub async fn receive(&mut self) -> Received {
        self.entry.mailbox.take().await
    }

    /// Returns the next message, if there is one.
    pub fn try_receive(&mut self) -> Option<Received> {
        self.entry.mailbox.try_take()
    }

    /// Waits for the first message for which `wanted` returns `true`. Other messages stay in the
    /// mailbox.
    pub async fn receive_where(&mut self, wanted: impl Fn(&Received) -> bool) -> Received {
        self.entry.mailbox.take_where(wanted).await
    }

    /// Sends `message` after `delay` (`Process.send_after/4`).
    pub fn send_after(&self, delay: Duration, to: impl Into<Destination>, message: Term) -> Timer {
        let (runtime, from, to) = (self.runtime.clone(), self.pid().clone(), to.into());
        let task = tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            // Ignore a failure to send. As with any message, the sender does not learn whether it
            // arrives.
            let _ = runtime.send(&from, &to, message).await;
        });
        Timer(task.abort_handle())
    }

    /// Returns how many messages wait in the mailbox.
    pub fn waiting(&self) -> usize {
        self.entry.mailbox.len()
    }

    /// Returns how many messages were dropped because the mailbox was full (`Overflow::DropNewest`).
    pub fn dropped(&self) -> u64 {
        self.entry.mailbox.dropped()
    }

    /// Sends `message` to a process.
    ///
    /// For backpressure, this method waits while 256 KiB or more are queued for the peer. As in
    /// Erlang, a missing receiver is not an error, and messages to one receiver arrive in the order
    /// in which they were sent.
    ///
    /// # Errors
    /// Fails if the node is not connected, or if a part of the message is larger than 4 GiB.
    pub async fn send(&self, to: impl Into<Destination>, message: Term) -> Result<(), SendError> {
        self.runtime.send(self.pid(), &to.into(), message).await
    }

    /// Registers this process under `name`.
    ///
    /// # Errors
    /// Fails if another process has the name.
    pub fn register(&self, name: &Atom) -> Result<(), NameError> {
        self.runtime.register(name, self.pid())
    }

    /// Sets whether this process traps exits, and returns the previous setting.
    ///
    /// A process that traps exits receives exit signals as [`Received::Exit`] messages, instead of
    /// exiting.
    pub fn trap_exit(&self, trap: bool) -> bool {
        std::mem::replace(&mut self.entry.lock().trap_exit, trap)
    }

    /// Links this process to `other`: when one of them ends, the other one gets an exit signal. If `other` does not exist, this
    /// process gets one at once, with the reason `noproc`, or `noconnection` if the node is not connected.
    pub fn link(&self, other: &Pid) {
        self.link_with(other, false);
    }

    pub(in crate::runtime) fn link_with(&self, other: &Pid, priority: bool) {
        let Some(mut state) = self.entry.alive() else {
            return;
        };
        let ties = state.tie();
        let before = ties.links.insert(other.clone(), Link::Active);
        if priority {
            let preferred = ties.priority.get_or_insert_default();
            preferred.links.insert(other.clone());
        } else if let Some(preferred) = &mut ties.priority {
            preferred.links.remove(other);
        }
        drop(state);
        if *other == self.entry.pid || before == Some(Link::Active) {
            return;
        }
        self.runtime.link(&self.entry, other);
    }

    /// Removes the link to `other`. The link delivers no exit signal after this call.
    pub fn unlink(&self, other: &Pid) {
        self.runtime.unlink(&self.entry, other);
    }

    /// Monitors a process. A [`Received::Down`] arrives when it ends, or at once if it does not exist.
    pub fn monitor(&self, item: Item) -> Reference {
        self.runtime.monitor(&self.entry, item, None, false)
    }

    /// Like [`Process::monitor`], but the returned reference is also an [alias](Process::alias) of
    /// this process. `mode` determines when the alias is deactivated.
    pub fn monitor_with_alias(&self, item: Item, mode: AliasMode) -> Reference {
        self.runtime.monitor(&self.entry, item, Some(mode), false)
    }

    /// Creates an alias: a reference that works as a temporary address of this process.
    ///
    /// Messages to it ([`Destination::Alias`]) are delivered until [`Process::unalias`] is called.
    /// With [`AliasMode::Reply`], only the first message is delivered.
    pub fn alias(&self, mode: AliasMode) -> Reference {
        let reference = self.new_reference();
        self.runtime.alias(&self.entry, &reference, mode, false);
        reference
    }

    /// Deactivates an alias, so that later messages to it are dropped. Returns `false` if it was
    /// not active.
    pub fn unalias(&self, alias: &Reference) -> bool {
        self.runtime.unalias(&self.entry, alias)
    }

    /// Monitors the connection to `node`, like `erlang:monitor_node(Node, true)`.
    ///
    /// This process receives a [`Received::NodeDown`] when the node disconnects, or immediately if
    /// it is not connected. Each call creates a separate monitor, which delivers one message.
    pub fn monitor_node(&self, node: &NodeName) {
        let Some(mut state) = self.entry.alive() else {
            return;
        };
        let nodes = &mut state.tie().nodes;
        *nodes.entry(node.atom().clone()).or_default() += 1;
        drop(state);
        // If the node is not connected, deliver `NodeDown` at once, but only if this call can still
        // remove the monitor. Otherwise the code that handles the lost connection has removed it
        // first, and delivers the message itself.
        if self.runtime.connection(node.atom()).is_none() && self.demonitor_node(node) {
            let (node, hidden) = (node.atom().clone(), false);
            let down = Received::NodeDown { node, hidden };
            self.entry.notify(Priority::Ordinary, 1, down);
        }
    }

    /// Undoes one call of [`Process::monitor_node`]. Returns false if there is none.
    pub fn demonitor_node(&self, node: &NodeName) -> bool {
        let mut state = self.entry.lock();
        let Some(ties) = state.untie() else {
            return false;
        };
        match ties.nodes.remove(node.atom()) {
            Some(count) if count > 1 => {
                ties.nodes.insert(node.atom().clone(), count - 1);
                true
            }
            known => known.is_some(),
        }
    }

    /// Subscribes to connection changes, like `net_kernel:monitor_nodes/2`.
    ///
    /// This process receives a [`Received::NodeUp`] or [`Received::NodeDown`] whenever a node of
    /// the given kinds connects or disconnects. Pass `None` to unsubscribe.
    pub fn monitor_nodes(&self, kinds: Option<NodeKinds>) {
        if let Some(mut state) = self.entry.alive() {
            state.tie().node_kinds = kinds;
        }
    }

    /// Returns the group leader of this process, which is the process that handles its output.
    ///
    /// The default is the local process named `user`. A process that another node has spawned gets
    /// its group leader from that node.
    pub fn group_leader(&self) -> Option<Pid> {
        let own = self.entry.lock().ties().group_leader.clone();
        own.or_else(|| self.runtime.whereis(&Atom::from_static("user")))
    }

    /// Sets the group leader of this process. `None` selects the local process named `user`.
    pub fn set_group_leader(&self, leader: Option<Pid>) {
        if let Some(mut state) = self.entry.alive() {
            state.tie().group_leader = leader;
        }
    }

    /// Sets the group leader of `other`, a process of this node or of a peer (`erlang:group_leader/2`).
    pub fn set_group_leader_of(&self, other: &Pid, leader: &Pid) {
        self.runtime.set_group_leader(other, leader);
    }

    /// Removes a monitor. A [`Received::Down`] that has arrived stays in the mailbox.
    pub fn demonitor(&self, reference: &Reference) {
        self.runtime.demonitor(&self.entry, reference);
    }

    /// Creates a unique reference, like Erlang's `make_ref/0`.
    pub fn new_reference(&self) -> Reference {
        self.runtime.new_reference()
    }

    /// Sends an exit signal to `other`, like Erlang's `exit/2`.
    ///
    /// The other process exits with `reason`, unless it traps exits or the reason is `normal`. The
    /// reason `kill` cannot be trapped, and makes the process exit with `killed`.
    pub fn exit(&self, other: &Pid, reason: Term) {
        self.runtime.exit(self.pid(), other, reason);
    }
}

impl Runtime {
    /// Spawns a process that runs `body`, and returns its pid.
    ///
    /// The output of the future becomes the exit reason. If the future panics, the reason is
    /// `{panic, Text}`. An exit signal that stops the process drops the future the next time it
    /// yields at an `.await`.
    ///
    /// ```no_run
    /// # use beamlink::runtime::{Received, Runtime, SpawnOptions};
    /// # fn example(runtime: &Runtime) {
    /// let pid = runtime.spawn(SpawnOptions::default(), async |mut process| {
    ///     if let Received::Message(body) = process.receive().await {
    ///         println!("{:?}", body.term());
    ///     }
    /// });
    /// # }
    /// ```
    pub fn spawn<B, F, E>(&self, options: SpawnOptions, body: B) -> Pid
    where
        B: FnOnce(Process) -> F,
        F: Future<Output = E> + Send + 'static,
        E: Into<Exit>,
    {
        self.spawn_handle(options, body).pid
    }

    /// Like [`Runtime::spawn`], but returns a handle to stop the process or wait for its exit.
    pub fn spawn_handle<B, F, E>(&self, options: SpawnOptions, body: B) -> ProcessHandle
    where
        B: FnOnce(Process) -> F,
        F: Future<Output = E> + Send + 'static,
        E: Into<Exit>,
    {
        let entry = self.prepare(options);
        let future = body(Process {
            entry: entry.clone(),
            runtime: self.clone(),
        });
        ProcessHandle {
            pid: entry.pid.clone(),
            runtime: self.clone(),
            ended: self.run(entry, future),
        }
    }

    /// Makes the entry of a process that does not run yet.
    pub(in crate::runtime) fn prepare(&self, options: SpawnOptions) -> Arc<Entry> {
        let entry = Arc::new(Entry::new(self.new_pid(), options.mailbox));
        entry.lock().trap_exit = options.trap_exit;
        self.add(&entry);
        entry
    }

    /// Starts the process of `entry`, which runs `future`.
    pub(in crate::runtime) fn run<E: Into<Exit>>(
        &self,
        entry: Arc<Entry>,
        future: impl Future<Output = E> + Send + 'static,
    ) -> JoinHandle<Term> {
        let runtime = self.clone();
        // Box the future, because inside an `async` block it may take twice its size.
        let future = Box::pin(future.map(|end| end.into().0));
        tokio::spawn(async move {
            let reason = until_its_end(&entry, future).await;
            Box::pin(runtime.process_ended(&entry, &reason)).await;
            reason
        })
    }
}

/// A handle to a message scheduled by [`Process::send_after`]. Dropping the handle does not cancel
/// the message.
#[derive(Debug)]
pub struct Timer(AbortHandle);

impl Timer {
    /// Cancels the message. Returns false if it was sent already.
    pub fn cancel(self) -> bool {
        let in_time = !self.0.is_finished();
        self.0.abort();
        in_time
    }
}

/// A handle to stop a process or wait for its exit. Dropping the handle leaves the process running.
#[derive(Debug)]
pub struct ProcessHandle {
    pid: Pid,
    runtime: Runtime,
    ended: JoinHandle<Term>,
}

impl ProcessHandle {
    /// Returns the pid of the process.
    pub fn pid(&self) -> &Pid {
        &self.pid
    }

    /// Sends an exit signal with `reason` to the process, as `exit/2` does.
    pub fn exit(&self, reason: Term) {
        let from = self.runtime.caller().pid.clone();
        self.runtime.exit(&from, &self.pid, reason);
    }

    /// Waits until the process has ended, and returns its exit reason.
    pub async fn ended(self) -> Exit {
        // Fall back to `killed` if the task has no result. That happens only if the tokio runtime
        // shuts down before the process exits.
        Exit(self.ended.await.unwrap_or_else(|_| Term::atom("killed")))
    }
}

/// Runs `future` until it ends or panics, or an exit signal ends the process. Returns the exit reason.
async fn until_its_end(entry: &Entry, future: Pin<Box<impl Future<Output = Term>>>) -> Term {
    let mut future = pin!(catch_panic(future));
    let mut is_known = false;
    poll_fn(|context| {
        // Store the waker only at the first poll, because the waker of a task never changes.
        if !mem::replace(&mut is_known, true) {
            entry.lock().task = Some(context.waker().clone());
        }
        if let Some(reason) = entry.ending() {
            return Poll::Ready(reason);
        }
        future
            .as_mut()
            .poll(context)
            .map(|ended| ended.unwrap_or_else(|panic| panic))
    })
    .await
}

/// Runs `future` to its end. If it panics, returns the error `{panic, Text}`.
pub(crate) async fn catch_panic<T>(future: impl Future<Output = T>) -> Result<T, Term> {
    let mut future = pin!(future);
    poll_fn(
        |context| match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(context))) {
            Ok(poll) => poll.map(Ok),
            Err(panic) => Poll::Ready(Err(panic_reason(&*panic))),
        },
    )
    .await
}

/// Returns the exit reason of a process that panicked.
fn panic_reason(panic: &(dyn std::any::Any + Send)) -> Term {
    let text = panic
        .downcast_ref::<&str>()
        .map(|text| (*text).to_owned())
        .or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "a value that is not a string".to_owned());
    Term::tuple([Term::atom("panic"), Term::from(text)])
}
