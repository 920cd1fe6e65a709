//! Calls of the functions that Elixir's `defrust` and `defstream` generate.
//!
//! Such a call is one message each way. It needs no monitor across the connection, because the
//! caller monitors the `Beamlink.Server` on its own node.
//!
//! # The messages (version 1)
//!
//! A supervised program registers `beamlink_calls`, and sends `{beamlink_calls, 1}` to its
//! `Beamlink.Server` before `beamlink_ready`. Without that message, the server refuses the program.
//!
//! - A call is `{Caller, Alias, Milliseconds | infinity, Module, Function, Arguments}`, sent to
//!   that name.
//! - The answer goes to the alias: `{Alias, return | throw | exit, Term}` or
//!   `{Alias, error, Reason, Stack}`. The exit reason `{shutdown, not_started}` means that the
//!   program is stopping and the function did not run, so Elixir repeats the call after a restart.
//! - A stream first answers `{Alias, items, Pid, []}`. `Pid` answers each message `next` with
//!   `{Alias, items, Pid, Items}` with 1 to 64 items, the final answer, or both. Any other message,
//!   or the caller's exit, drops the stream.

use std::time::Duration;

use tokio::time::Instant;

use super::erpc::parts;
use super::functions::{Functions, Outcome};
use super::gen_server::{answer_system, sent};
use super::kept;
use crate::runtime::{
    Body, Destination, NameError, Overflow, Process, Received, Runtime, SendError,
};
use crate::term::{Atom, Fields, Pid, Reference, Term};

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
    let name = Atom::from_static(NAME);
    runtime.on_refusal(name.clone(), |runtime, pid, call| {
        refuse(runtime, pid, call, "system_limit");
    });
    kept::start(runtime, &name, Overflow::DropNewest, body).map(drop)
}

/// Answers a call with an exit. It reads only the head, because the rest may be huge or invalid.
fn refuse(runtime: &Runtime, from: &Pid, call: &Body, reason: &'static str) {
    let Body::Encoded(call) = call else {
        return;
    };
    let bytes = call.bytes();
    let mut fields = Fields::new(&bytes);
    if let (Some(6), Some(_), Some(alias)) = (fields.tuple(), fields.pid(), fields.reference()) {
        exit(runtime, from, alias, reason);
    }
}

async fn run(mut process: Process, functions: Functions) {
    loop {
        let Received::Message(call) = process.receive().await else {
            continue;
        };
        let size = process.runtime().size_of(&call);
        let Some((invocation, function)) = call.clone().term().ok().and_then(Invocation::parse)
        else {
            refuse(process.runtime(), process.pid(), &call, "badarg");
            answer_system(&process, call);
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::{AliasMode, SpawnOptions, When};

    #[tokio::test]
    async fn a_call_that_does_not_fit_into_the_mailbox_is_answered() {
        let runtime = crate::otp::tests::runtime();
        start(&runtime, &Functions::default()).unwrap();
        let (tell, told) = tokio::sync::oneshot::channel();
        runtime.spawn(SpawnOptions::default(), async |mut process: Process| {
            let (own, to) = (
                process.pid().clone(),
                Destination::Name(Atom::from_static(NAME)),
            );
            let large = Term::list([Term::Binary(vec![0; 40 << 20].into())]);
            for _ in 0..2 {
                let alias = process.alias(AliasMode::Reply).into();
                let [limit, name] = ["infinity", "missing"].map(Term::atom);
                let call = [
                    own.clone().into(),
                    alias,
                    limit,
                    name.clone(),
                    name,
                    large.clone(),
                ];
                let call = Term::tuple(call);
                let sent = process.runtime().send_encoded(&own, &to, &call, When::Now);
                sent.await.unwrap();
            }
            tell.send(process.receive().await).unwrap();
        });
        let Ok(Received::Message(first)) = told.await else {
            panic!("no answer");
        };
        let first = first.term().unwrap().to_erlang().to_string();
        assert!(first.ends_with(",exit,system_limit}"), "{first:.200}");
    }
}
