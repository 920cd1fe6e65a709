//! Processes that must run as long as somebody needs them, although a peer can end any process of this node by `exit/2`.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;

use super::gen_server::{Call, CallError, System, labelled, tell_state};
use crate::runtime::{
    Body, Item, MailboxLimit, NameError, Overflow, Process, ProcessHandle, Runtime, SpawnOptions,
};
use crate::task;
use crate::term::{Atom, Pid, Term};
use crate::throttle::log_throttled;

/// The time until a process is started again, so that a peer that ends it again and again costs little.
const PAUSE: Duration = Duration::from_millis(100);

/// How long [`await_turn`] waits.
pub(super) const TURN_LIMIT: Duration = Duration::from_secs(5);

/// Starts a process that is registered as `name` and runs `body`. If it ends before `body` returns, it is started again. `overflow`
/// says what happens when its mailbox is full.
///
/// # Errors
/// Fails if another process has the name.
pub(super) fn start<F>(
    runtime: &Runtime,
    name: &Atom,
    overflow: Overflow,
    body: impl Fn(Process) -> F + Send + Sync + 'static,
) -> Result<Pid, NameError>
where
    F: Future<Output = ()> + Send + 'static,
{
    let body = Arc::new(body);
    let (process, ended) = spawn(runtime, overflow, &*body);
    let pid = process.pid().clone();
    if let Err(error) = runtime.register(name, &pid) {
        process.exit(Term::atom("kill"));
        return Err(error);
    }
    if runtime.is_stopped() {
        process.exit(Term::atom("kill"));
    }
    task::spawn(keep(runtime.clone(), name.clone(), overflow, body, ended));
    Ok(pid)
}

async fn keep<F>(
    runtime: Runtime,
    name: Atom,
    overflow: Overflow,
    body: Arc<impl Fn(Process) -> F>,
    mut ended: oneshot::Receiver<()>,
) where
    F: Future<Output = ()> + Send + 'static,
{
    while ended.await.is_err() && !runtime.is_stopped() {
        log_throttled!(warn, process = ?name, "a process exited; restarting it");
        tokio::time::sleep(PAUSE).await;
        let process;
        (process, ended) = spawn(&runtime, overflow, &*body);
        // Ignore a failure to register. Another process can have taken the name only if this
        // process is not needed any more, and `body` notices that by itself.
        let _ = runtime.register(&name, process.pid());
        // Kill the new process if the node has stopped. The node may have stopped before the
        // process existed, and then it has not killed it.
        if runtime.is_stopped() {
            process.exit(Term::atom("kill"));
        }
    }
}

/// Starts the process. The receiver gets a value when `body` returns, and an error if the process ends before.
fn spawn<F>(
    runtime: &Runtime,
    overflow: Overflow,
    body: &impl Fn(Process) -> F,
) -> (ProcessHandle, oneshot::Receiver<()>)
where
    F: Future<Output = ()> + Send + 'static,
{
    let (done, ended) = oneshot::channel();
    let options = SpawnOptions {
        trap_exit: true,
        mailbox: MailboxLimit {
            overflow,
            ..MailboxLimit::default()
        },
    };
    let process = runtime.spawn_handle(options, |process| {
        let running = body(process);
        async move {
            running.await;
            // Ignore a failure to send: `start` has dropped the receiver if the name was already
            // taken.
            let _ = done.send(());
        }
    });
    runtime.mark_as_internal(process.pid());
    (process, ended)
}

/// Waits until the process `name` on `node` has handled all that this node has sent it, or does not
/// exist. The system message that is used for this changes nothing.
///
/// # Errors
/// Returns `node` if the process does not answer in time.
pub(super) async fn await_turn(runtime: &Runtime, name: &Atom, node: &Atom) -> Result<(), Atom> {
    let statistics = Term::tuple(["statistics", "get"].map(Term::atom));
    let request = Term::tuple([Term::atom("debug"), statistics]);
    let process = Item::Name(name.clone(), node.clone());
    match labelled(runtime, "system", process, &request, TURN_LIMIT).await {
        Err(CallError::Timeout(_)) => Err(node.clone()),
        _ => Ok(()),
    }
}

/// Answers a system message. A tool that looks at all registered processes must not wait for this one. It cannot be suspended.
pub(super) fn answer_system(process: &Process, call: Call, request: Body) {
    let undefined = Term::atom("undefined");
    let Ok(request) = request.term() else {
        return;
    };
    match request.as_atom() {
        Some("get_state") => tell_state(process, call, undefined),
        Some("get_status") => {
            let mut system = System::new("a beamlink process", None);
            let (status, _) = system.answer(process, &request, &undefined);
            call.answer(process, &status);
        }
        _ => {
            let reason = Term::tuple([Term::atom("unknown_system_msg"), request]);
            call.answer(process, &Term::tuple([Term::atom("error"), reason]));
        }
    }
}
