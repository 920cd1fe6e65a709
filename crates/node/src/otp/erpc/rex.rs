//! Functions of a peer that does not know SPAWN_REQUEST, and so is not a BEAM. Some such nodes run functions by a server named
//! `rex`, as BEAMs did before `erpc` (`lib/kernel/src/rpc.erl`); others run no code at all.

use std::time::Duration;

use super::execute::raised;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::execute::execute_plainly;
use super::request::{Request, RpcError};
use crate::NodeName;
use crate::dist::Flags;
use crate::otp::gen_server::{self, CallError};
use crate::runtime::{Caller, Item, SendError};
use crate::term::{Pid, Term, from_term};

/// How long `rex` may take to show that it is there. Such a peer has no monitors that would say it is not.
const THERE: Duration = Duration::from_secs(5);

/// Whether functions on the peer of `request` are called by its `rex`.
pub(super) fn is_needed(caller: &impl Caller, request: &Request) -> bool {
    !caller.runtime().peer_can(request.peer.atom(), Flags::SPAWN)
}

/// Calls the function, once `rex` has answered a question that every node can answer.
pub(super) async fn call(
    caller: &impl Caller,
    request: Request,
    leader: &Pid,
) -> Result<Term, RpcError> {
    let rex = Item::from(("rex", &request.peer));
    let question = asked(
        "call",
        Term::atom("erlang"),
        Term::atom("node"),
        vec![],
        leader,
    );
    let soon = THERE.min(request.limit / 2);
    let failed = |error| match error {
        CallError::NodeDown(_) => RpcError::NoConnection(request.peer.clone()),
        CallError::Request(error) => RpcError::Arguments(error),
        CallError::Answer(error) => RpcError::Answer(error),
        CallError::Exit(reason) => RpcError::Signal(reason),
        _ => RpcError::RunsNoCode(request.peer.clone()),
    };
    gen_server::call(caller, rex.clone(), &question, soon)
        .await
        .map_err(failed)?;
    let (module, function) = (request.module.clone(), request.function.clone());
    let arity = request.arguments.len();
    let question = asked(
        "call",
        Term::Atom(module.clone()),
        Term::Atom(function.clone()),
        request.arguments.clone(),
        leader,
    );
    let answer = gen_server::call(caller, rex, &question, request.limit).await;
    let answer = answer.map_err(|error| match error {
        CallError::Timeout(limit) => RpcError::Timeout(limit),
        error => failed(error),
    })?;
    let answer = answer
        .term()
        .map_err(|error| RpcError::Answer(error.into()))?;
    match value_or_error(answer) {
        Err(RpcError::Error { reason, stack }) => {
            Err(raised(reason, stack, (&module, &function, arity)))
        }
        outcome => outcome,
    }
}

/// Starts the function, whatever comes of it.
///
/// # Errors
/// When the peer is not connected, or the arguments cannot be expressed.
pub(super) async fn cast(
    caller: &impl Caller,
    request: Request,
    leader: &Pid,
) -> Result<(), SendError> {
    let rex = Item::from(("rex", &request.peer));
    let (module, function) = (Term::Atom(request.module), Term::Atom(request.function));
    let question = asked("cast", module, function, request.arguments, leader);
    gen_server::cast(caller, rex, &question).await
}

/// `{call, Module, Function, Arguments, GroupLeader}`
fn asked(
    kind: &'static str,
    module: Term,
    function: Term,
    arguments: Vec<Term>,
    leader: &Pid,
) -> Term {
    let leader = Term::Pid(leader.clone());
    Term::tuple([
        Term::atom(kind),
        module,
        function,
        Term::list(arguments),
        leader,
    ])
}

/// An exception comes as `{badrpc, {'EXIT', Reason}}`, and a thrown term as a value.
fn value_or_error(answer: Term) -> Result<Term, RpcError> {
    let Some([head, reason]) = answer.as_tuple() else {
        return Ok(answer);
    };
    if head.as_atom() != Some("badrpc") {
        return Ok(answer);
    }
    Err(match reason.as_tuple() {
        Some([exit, reason]) if exit.as_atom() == Some("EXIT") => match reason.as_tuple() {
            Some([reason, stack @ Term::List(_)]) => RpcError::Error {
                reason: reason.clone(),
                stack: stack.clone(),
            },
            _ => RpcError::Exit(reason.clone()),
        },
        _ => RpcError::Signal(reason.clone()),
    })
}

/// Lets `relay` call the `rex` of the request's peer. Unlike `erpc`, `rex` lets the caller name the
/// group leader. With ours, the peer would dial us when the function logs.
pub(super) async fn relay(
    caller: &impl Caller,
    relay: &NodeName,
    request: Request,
) -> Result<Term, RpcError> {
    let (peer, limit) = (request.peer, request.limit);
    let [rex, call, user] = ["rex", "call", "user"].map(Term::atom);
    let (module, function) = (Term::Atom(request.module), Term::Atom(request.function));
    let arguments = vec![
        Term::tuple([rex, Term::Atom(peer.atom().clone())]),
        Term::tuple([call, module, function, Term::list(request.arguments), user]),
        Term::from(u32::try_from(limit.as_millis()).unwrap_or(u32::MAX)),
    ];
    let answer = execute_plainly(
        caller,
        Request::of(relay, ("gen_server", "call"), arguments),
    );
    let answer = answer.await.map_err(|error| match &error {
        RpcError::Exit(reason) => match from_term(reason) {
            Ok((Lost::Timeout, IgnoredAny)) => RpcError::Timeout(limit),
            Ok((Lost::Nodedown(IgnoredAny), _)) => RpcError::NoConnection(peer),
            Err(_) => error,
        },
        _ => error,
    })?;
    match answer.as_tuple() {
        Some([tag, reason]) if tag.as_atom() == Some("badrpc") => {
            Err(RpcError::Exit(reason.clone()))
        }
        _ => Ok(answer),
    }
}

/// Why `gen_server:call/3` got no answer.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Lost {
    Timeout,
    Nodedown(IgnoredAny),
}
