//! Calls of the functions that Elixir's `defrust` and `defstream` generate (docs/PROTOCOL.md).
//!
//! Such a call is one message each way. It needs no monitor across the connection, because the
//! caller monitors the `Beamlink.Server` on its own node.

use std::time::Duration;

use tokio::time::Instant;

use super::erpc::parts;
use super::functions::{Functions, Outcome};
use super::gen_server::{Asked, next_sized, sent};
use super::kept;
use crate::runtime::{Destination, NameError, Overflow, Process, Received, Runtime, SendError};
use crate::term::{Atom, Pid, Reference, Term};

/// The name of the process that receives the calls.
pub(crate) const NAME: &str = "beamlink_calls";
/// The version of the messages.
pub(crate) const VERSION: i64 = 1;

tokio::task_local! {
    static INVOCATION: Invocation;
}

/// One call.
#[derive(Debug, Clone)]
pub(super) struct Invocation {
    pub(super) caller: Pid,
    /// Receives the answers, and is their tag.
    pub(super) alias: Reference,
    /// When the caller stops waiting for the first answer.
    pub(super) deadline: Option<Instant>,
}

impl Invocation {
    /// Returns the call that this task runs. `None` if it came in another way, such as `erpc`.
    pub(super) fn current() -> Option<Invocation> {
        INVOCATION.try_with(Invocation::clone).ok()
    }

    /// Returns whether the caller has timed out, or has exited. `process` must monitor it.
    pub(super) fn is_over(&self, process: &mut Process) -> bool {
        self.deadline.is_some_and(|end| end <= Instant::now())
            || matches!(process.try_receive(), Some(Received::Down { .. }))
    }

    /// Reads `{Caller, Alias, Milliseconds | infinity, Module, Function, Arguments}`.
    fn parse(message: Term) -> Option<(Invocation, [Term; 3])> {
        let [Term::Pid(caller), Term::Ref(alias), limit, function @ ..] =
            parts::<6>(message).ok()?
        else {
            return None;
        };
        let limit = limit.as_int().and_then(|limit| u64::try_from(limit).ok());
        let end = |limit| Instant::now().checked_add(Duration::from_millis(limit));
        let invocation = Invocation {
            caller,
            alias,
            deadline: limit.and_then(end),
        };
        Some((invocation, function))
    }
}

/// Starts the process that receives the calls.
///
/// # Errors
/// Fails if another process has its name.
pub(crate) fn start(runtime: &Runtime, functions: &Functions) -> Result<(), NameError> {
    let functions = functions.clone();
    let body = move |process| run(process, functions.clone());
    kept::start(
        runtime,
        &Atom::from_static(NAME),
        Overflow::DropNewest,
        body,
    )
    .map(drop)
}

async fn run(mut process: Process, functions: Functions) {
    loop {
        let (Asked::Info(message), size) = next_sized(&mut process).await else {
            continue;
        };
        let Some((invocation, function)) = Invocation::parse(message) else {
            continue;
        };
        let (node, alias) = (invocation.caller.node.clone(), invocation.alias.clone());
        let body = |process| serve(process, functions.clone(), invocation, function);
        if !process.runtime().spawn_for_peer(&node, size, body) {
            exit(process.runtime(), process.pid(), alias, "system_limit");
        }
    }
}

fn exit(runtime: &Runtime, from: &Pid, alias: Reference, reason: &'static str) {
    let message = Outcome::Exit(Term::atom(reason)).tagged(alias.clone());
    runtime.answer(from, &alias.into(), message);
}

async fn serve(process: Process, functions: Functions, call: Invocation, function: [Term; 3]) {
    let alias = call.alias.clone();
    let mut owed = Owed {
        runtime: process.runtime().clone(),
        pid: process.pid().clone(),
        alias: Some(alias.clone()),
    };
    let outcome = INVOCATION.scope(call, functions.apply(process, function));
    let mut answer = outcome.await.tagged(alias.clone());
    let to = Destination::Alias(alias.clone());
    if let Err(SendError::Encode(error)) = owed.runtime.reply(&owed.pid, &to, &answer).await {
        let reason = Term::tuple([Term::atom("rust_error"), Term::from(error.to_string())]);
        let stack = Term::nil();
        answer = Outcome::Error { reason, stack }.tagged(alias);
        sent(owed.runtime.reply(&owed.pid, &to, &answer).await);
    }
    owed.alias = None;
}

/// Answers the caller if an exit signal ends the process first.
struct Owed {
    runtime: Runtime,
    pid: Pid,
    alias: Option<Reference>,
}

impl Drop for Owed {
    fn drop(&mut self) {
        if let Some(alias) = self.alias.take() {
            exit(&self.runtime, &self.pid, alias, "killed");
        }
    }
}
