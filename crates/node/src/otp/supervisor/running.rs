//! The process of a supervisor: carries out what [`Children`] decides.

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tokio::time::Instant;

use futures_util::future::BoxFuture;

use super::children::{Child, ChildCounts, ChildRef, Children, Key, Reaction, Step};
use super::ending;
use super::error::{ChildError, SupervisorError};
use super::requests::{self, Request};
use super::spec::ChildSpec;
use crate::log;
use crate::otp::gen_server::{Effect, Message, System, asks_for_state, sent, tell_state};
use crate::request::reply;
use crate::runtime::{Caller as _, Exit, Process, Received, Runtime, catch_panic, is_orderly};
use crate::term::{Atom, Pid, Term};
use crate::throttle::log_throttled;

/// Something that the supervisor does when its turn comes.
type Order = Box<dyn for<'a> FnOnce(&'a mut Running) -> BoxFuture<'a, ()> + Send>;

/// The message that tells the supervisor to take its next [`Order`]. Rust functions do not fit into messages. But an order must
/// wait for its turn like a message, also while the supervisor is suspended.
const NEXT_ORDER: &str = "$next_order";

/// Gives orders to a supervisor.
#[derive(Clone)]
pub(super) struct Orders {
    runtime: Runtime,
    pid: Pid,
    queue: UnboundedSender<Order>,
}

impl Orders {
    /// Returns false if the supervisor has ended.
    pub(super) fn give(
        &self,
        order: impl for<'a> FnOnce(&'a mut Running) -> BoxFuture<'a, ()> + Send + 'static,
    ) -> bool {
        let is_taken = self.queue.send(Box::new(order)).is_ok();
        if is_taken {
            let next = Term::atom(NEXT_ORDER);
            self.runtime.answer(&self.pid, &(&self.pid).into(), next);
        }
        is_taken
    }

    /// Waits for the result of an order. Returns `None` if the supervisor ends without running it.
    pub(super) async fn result<T>(&self, result: oneshot::Receiver<T>) -> Option<T> {
        reply(&self.queue, result).await
    }
}

pub(super) struct Running {
    process: Process,
    system: System,
    parent: Option<Pid>,
    children: Children,
    orders: Orders,
    queue: UnboundedReceiver<Order>,
    begin: Instant,
    /// Why the supervisor ends, once it must.
    exit: Option<Exit>,
}

impl Running {
    pub(super) fn new(process: Process, parent: Option<Pid>, children: Children) -> Running {
        let (sender, queue) = unbounded_channel();
        let orders = Orders {
            runtime: process.runtime().clone(),
            pid: process.pid().clone(),
            queue: sender,
        };
        Running {
            process,
            system: System::new("Supervisor", parent.clone()),
            parent,
            children,
            orders,
            queue,
            begin: Instant::now(),
            exit: None,
        }
    }

    pub(super) fn process(&self) -> &Process {
        &self.process
    }

    pub(super) fn orders(&self) -> Orders {
        self.orders.clone()
    }

    /// Starts the children that it was made with. If one does not start, all are ended again.
    pub(super) async fn start(&mut self) -> Result<(), ChildError> {
        let Err((key, reason)) = self.carry_out().await else {
            return Ok(());
        };
        self.end_children().await;
        let child = self.children.spec(key).map(|spec| spec.id.clone());
        let child = child.unwrap_or_else(|| Atom::from_static("undefined"));
        Err(ChildError { child, reason })
    }

    /// Runs until the supervisor gives up or is ended, and then ends the children.
    pub(super) async fn run(&mut self) -> Exit {
        // Stop at an exit signal from the parent or from the runtime's own pid. The supervisor's
        // `ProcessHandle` sends its exit signals under that pid.
        let node = self.process.runtime().pid().clone();
        let parent = self.parent.clone();
        let ended_by = [parent.as_ref(), Some(&node)];
        let exit = loop {
            if let Some(exit) = self.exit.take() {
                break exit;
            }
            let received = self.system.receive(&mut self.process, None, &ended_by);
            match received.await {
                Some(Received::Exit { from, reason }) if ended_by.contains(&Some(&from)) => {
                    break Exit::with(reason);
                }
                Some(Received::Exit { from, reason }) => self.exited(&from, &reason).await,
                Some(Received::Message(body)) => self.message(Message::of(body)).await,
                _ => {}
            }
        };
        self.end_children().await;
        exit
    }

    async fn end_children(&mut self) {
        self.children.end_all();
        // This cannot fail: only starting a child can, and these steps only stop children.
        let _ = self.carry_out().await;
    }

    /// Carries out all steps, up to a child that does not start.
    async fn carry_out(&mut self) -> Result<(), (Key, Term)> {
        while let Some(step) = self.children.next_step() {
            match step {
                Step::Start(key) => {
                    let Some(spec) = self.children.spec(key) else {
                        continue;
                    };
                    let (runtime, own) = (self.process.runtime(), self.process.pid());
                    // The supervisor need not create a link here. The child links itself to the
                    // supervisor before it does anything else.
                    let starting = async { spec.start(runtime.clone(), own.clone()).await };
                    match catch_panic(starting).await {
                        Ok(Ok(pid)) => self.children.started(key, pid),
                        Ok(Err(reason)) | Err(reason) => return Err((key, reason)),
                    }
                }
                Step::End(keys) => {
                    let running = keys.iter().filter_map(|key| self.children.process(*key));
                    ending::end(&self.process, running.collect()).await;
                    for key in keys {
                        self.children.ended(key);
                    }
                }
            }
        }
        Ok(())
    }

    async fn exited(&mut self, pid: &Pid, reason: &Term) {
        let Some(spec) = self.children.child(pid) else {
            // Ignore this exit. Either the supervisor has stopped the child itself, or the process
            // was never its child.
            return log!(debug, ?pid, "a process that is not a child exited");
        };
        let child = spec.id.clone();
        if !is_orderly(reason) {
            let shown = reason.to_elixir().without_captures();
            log_throttled!(warn, child = child.as_str(), reason = %shown, "a child exited");
        }
        let reaction = self.children.exited(self.begin.elapsed(), pid, reason);
        self.follow(child, reaction).await;
    }

    /// Does what the end of `child` causes.
    async fn follow(&mut self, child: Atom, reaction: Reaction) {
        if reaction == Reaction::GiveUp {
            let limit = self.children.intensity();
            log!(
                error,
                child = child.as_str(),
                "the supervisor gives up: {limit}"
            );
            // If this supervisor is a root, report a crash to the runtime explicitly. Its exit
            // reason `shutdown` alone would look like an orderly exit.
            let why = Term::atom("reached_max_restart_intensity");
            let reason = Term::tuple([Term::atom("shutdown"), why]);
            let runtime = self.process.runtime();
            runtime.root_exited(self.process.pid(), Some(reason));
        }
        if reaction != Reaction::GoOn {
            self.exit = Some(Exit::with(Term::atom("shutdown")));
        }
        let Err((key, reason)) = self.carry_out().await else {
            return;
        };
        if let Some(spec) = self.children.spec(key) {
            let child = spec.id.as_str();
            let shown = reason.to_elixir().without_captures();
            log_throttled!(warn, child, reason = %shown, "a child failed to restart");
        }
        self.children.not_started(key);
        // Queue the retry behind the messages in the mailbox, because one of them may stop this
        // child or the supervisor.
        self.orders.give(move |running| running.try_again(key));
    }

    fn try_again(&mut self, key: Key) -> BoxFuture<'_, ()> {
        let child = self.children.spec(key).map(|spec| spec.id.clone());
        let reaction = self.children.try_again(self.begin.elapsed(), key);
        Box::pin(async move {
            if let Some(child) = child {
                self.follow(child, reaction).await;
            }
        })
    }

    async fn message(&mut self, message: Message) {
        if !matches!(message, Message::System(..)) {
            self.system.count_in();
        }
        let (call, reply) = match message {
            Message::System(call, request) => {
                let Ok(request) = request.term() else {
                    return;
                };
                let state = requests::listed(&self.children);
                if asks_for_state(&request) {
                    return tell_state(&self.process, call, state);
                }
                let (reply, effect) = self.system.answer(&self.process, &request, &state);
                if let Effect::Terminate(reason) = effect {
                    self.exit = Some(Exit::with(reason));
                }
                (call, reply)
            }
            Message::Call(call, request) => {
                let Ok(request) = request.term() else {
                    return;
                };
                (call, self.answer(Request::of(&request)).await)
            }
            Message::Info(body) => {
                let is_order = body
                    .term()
                    .is_ok_and(|term| term.as_atom() == Some(NEXT_ORDER));
                if is_order && let Ok(order) = self.queue.try_recv() {
                    order(self).await;
                }
                return;
            }
            Message::Cast(_) => return,
        };
        let (runtime, pid) = (self.process.runtime(), self.process.pid());
        sent(call.reply(runtime, pid, &reply).await);
    }

    async fn answer(&mut self, request: Request) -> Term {
        match request {
            Request::WhichChildren => requests::listed(&self.children),
            Request::CountChildren => requests::counted(&self.children.count()),
            Request::WhichChild(child) => {
                let child = self.children.get(&child);
                requests::found(child.map(|(_, child)| requests::described(&self.children, child)))
            }
            Request::GetChildspec(child) => {
                let child = self.children.get(&child);
                requests::found(child.map(|(spec, _)| requests::specified(spec)))
            }
            Request::TerminateChild(child) => {
                requests::done(self.terminate_child(child).await.map(|()| None))
            }
            Request::RestartChild(child) => {
                requests::done(self.restart_child(child).await.map(Some))
            }
            Request::DeleteChild(child) => requests::done(self.delete_child(child).map(|()| None)),
            Request::Refused(reason) => reason,
        }
    }

    /// Ends after this order.
    pub(super) fn stop(&mut self, reason: Term) {
        self.exit = Some(Exit::with(reason));
    }

    pub(super) fn which_children(&self) -> Vec<Child> {
        self.children.which().collect()
    }

    pub(super) fn count_children(&self) -> ChildCounts {
        self.children.count()
    }

    pub(super) async fn start_child(&mut self, spec: ChildSpec) -> Result<Pid, SupervisorError> {
        let key = self.children.add(spec)?;
        let started = self.started(key).await;
        if started.is_err() {
            self.children.forget(key);
        }
        started
    }

    pub(super) async fn restart_child(&mut self, child: ChildRef) -> Result<Pid, SupervisorError> {
        let key = self.children.start_ended(&child)?;
        self.started(key).await
    }

    async fn started(&mut self, key: Key) -> Result<Pid, SupervisorError> {
        let started = self.carry_out().await;
        started.map_err(|(_, reason)| SupervisorError::NotStarted(reason))?;
        let (pid, _) = self
            .children
            .process(key)
            .ok_or(SupervisorError::NotFound)?;
        Ok(pid)
    }

    pub(super) async fn terminate_child(&mut self, child: ChildRef) -> Result<(), SupervisorError> {
        self.children.terminate(&child)?;
        // This cannot fail: only starting a child can, and this step only stops one.
        let _ = self.carry_out().await;
        Ok(())
    }

    pub(super) fn delete_child(&mut self, child: ChildRef) -> Result<(), SupervisorError> {
        self.children.delete(&child)
    }
}
