//! Answers SPAWN_REQUEST: `erpc:execute_call/4` and `execute_cast/3`, and functions that are spawned as they are.

use crate::otp::functions::{Functions, Outcome};
use crate::runtime::{Exit, Process, Running, SpawnRequest, SpawnService};
use crate::term::{Atom, Term};

/// Runs the functions of the table.
#[derive(Debug)]
pub(crate) struct Erpc(pub(crate) Functions);

impl SpawnService for Erpc {
    fn accepts(&self, module: &Atom, function: &Atom, arity: u8) -> Result<(), Atom> {
        // Refuse `spawn(Node, Fun)`, which arrives as `erlang:apply/2`, because the code of the fun
        // exists only on the peer. The peer reports a refusal, whereas nobody would notice if the
        // process was spawned and then failed.
        match (module.as_str(), function.as_str(), arity) {
            ("erlang", "apply", 2) => Err(Atom::from_static("notsup")),
            _ => Ok(()),
        }
    }

    fn run(&self, process: Process, request: SpawnRequest) -> Running {
        let functions = self.0.clone();
        Box::pin(async move {
            let SpawnRequest {
                module,
                function,
                mut arguments,
                ..
            } = request;
            match (module.as_str(), function.as_str(), arguments.first()) {
                ("erpc", "execute_call", Some(Term::Ref(tag))) if arguments.len() == 4 => {
                    let tag = tag.clone();
                    match three(arguments.split_off(1)) {
                        Some(call) => Exit::with(functions.apply(process, call).await.tagged(tag)),
                        None => Exit::normal(),
                    }
                }
                ("erpc", "execute_cast", _) if arguments.len() == 3 => match three(arguments) {
                    Some(call) => death(functions.apply(process, call).await),
                    None => Exit::normal(),
                },
                _ => death(functions.call(process, module, function, arguments).await),
            }
        })
    }
}

fn three(terms: Vec<Term>) -> Option<[Term; 3]> {
    <[Term; 3]>::try_from(terms).ok()
}

/// Returns the exit reason of a process that ran only this function.
fn death(outcome: Outcome) -> Exit {
    match outcome {
        Outcome::Value(_) => Exit::normal(),
        Outcome::Throw(thrown) => {
            let uncaught = Term::tuple([Term::atom("nocatch"), thrown]);
            Exit::with(Term::tuple([uncaught, Term::nil()]))
        }
        Outcome::Exit(reason) => Exit::with(reason),
        Outcome::Error { reason, stack } => Exit::with(Term::tuple([reason, stack])),
    }
}
