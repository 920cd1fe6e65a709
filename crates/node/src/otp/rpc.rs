//! `rpc`: the `rex` server (`lib/kernel/src/rpc.erl`). `rpc:call` itself uses [`erpc`](super::erpc).

use super::functions::{Functions, Outcome};
use super::gen_server::{Asked, Call, next_sized, sent};
use crate::runtime::{Destination, Process};
use crate::term::{Atom, Pid, Term};

/// After so many requests the functions that they started have their turn. A request that waits takes far less memory
/// than a process.
const AT_ONCE: usize = 64;

pub(super) async fn run(mut process: Process, functions: Functions) {
    let mut served = 0_usize;
    loop {
        served = served.wrapping_add(1);
        if served.is_multiple_of(AT_ONCE) {
            tokio::task::yield_now().await;
        }
        let (asked, size) = next_sized(&mut process).await;
        match asked {
            Asked::Call(call, request) => {
                if let Some(applied) = applied(request, &["block_call", "call"], size) {
                    reply_by(&process, &functions, applied, ReplyTo::Call(call));
                }
            }
            Asked::Cast(request) => {
                if let Some(applied) = applied(request, &["cast"], size) {
                    // A cast names no sender, so charge it to the limits of its group leader's
                    // node. That is usually the node of the sender.
                    let own = process.runtime().name().atom();
                    let node = applied.leader.as_ref().map_or(own, |leader| &leader.node);
                    let nobody = ReplyTo::Nobody(node.clone());
                    reply_by(&process, &functions, applied, nobody);
                }
            }
            Asked::Info(message) => plain(&process, &functions, message, size),
        }
    }
}

/// A function that a peer calls.
struct Applied {
    leader: Option<Pid>,
    /// Module, function and arguments.
    function: [Term; 3],
    /// The size of the message that asked for it, nearly all of which are the arguments.
    size: usize,
}

/// Reads `{Kind, M, F, A, GroupLeader}`, if `Kind` is among `kinds`. A `block_call` blocks no other
/// caller here.
fn applied(request: Term, kinds: &[&str], size: usize) -> Option<Applied> {
    let Term::Tuple(parts) = request else {
        return None;
    };
    let [head, module, function, arguments, leader] =
        <[Term; 5]>::try_from(parts.into_vec()).ok()?;
    let is_wanted = head.as_atom().is_some_and(|kind| kinds.contains(&kind));
    let leader = leader.as_pid().cloned();
    is_wanted.then_some(Applied {
        leader,
        function: [module, function, arguments],
        size,
    })
}

/// Rex's plain messages: `{Pid, Request}`.
fn plain(process: &Process, functions: &Functions, message: Term, size: usize) {
    let Term::Tuple(parts) = message else {
        return;
    };
    let Ok([Term::Pid(from), request]) = <[Term; 2]>::try_from(parts.into_vec()) else {
        return;
    };
    if request.as_atom() == Some("features_request") {
        let features = Term::list([Term::atom("erpc")]);
        let own = Term::Atom(process.runtime().name().atom().clone());
        let reply = Term::tuple([Term::atom("features_reply"), own, features]);
        return process.runtime().answer(process.pid(), &from.into(), reply);
    }
    match request.as_tuple() {
        Some([head, name, message]) if head.as_atom() == Some("sbcast") => {
            let reply = broadcast(process, name, message);
            process.runtime().answer(process.pid(), &from.into(), reply);
        }
        // C nodes, `erl_call` and `ei_rpc` call a function with this plain message.
        Some([head, ..]) if head.as_atom() == Some("call") => {
            if let Some(applied) = applied(request, &["call"], size) {
                reply_by(process, functions, applied, ReplyTo::Rex(from));
            }
        }
        _ => {}
    }
}

#[derive(Debug, Clone)]
enum ReplyTo {
    Call(Call),
    Rex(Pid),
    /// A cast, with the node whose limits it counts against.
    Nobody(Atom),
}

impl ReplyTo {
    fn node(&self) -> &Atom {
        match self {
            ReplyTo::Call(call) => &call.from().node,
            ReplyTo::Rex(from) => &from.node,
            ReplyTo::Nobody(node) => node,
        }
    }

    /// Answers at once, from `rex` itself.
    fn refuse(self, rex: &Process, reason: Term) {
        let refusal = value_or_badrpc(Outcome::Exit(reason));
        match self {
            ReplyTo::Nobody(_) => {}
            ReplyTo::Call(call) => call.answer(rex, &refusal),
            ReplyTo::Rex(from) => {
                let reply = Term::tuple([Term::atom("rex"), refusal]);
                rex.runtime().answer(rex.pid(), &from.into(), reply);
            }
        }
    }
}

/// Applies a function in a process of its own, so that rex goes on meanwhile.
fn reply_by(rex: &Process, functions: &Functions, applied: Applied, to: ReplyTo) {
    let Applied {
        leader,
        function,
        size,
    } = applied;
    let (functions, answered) = (functions.clone(), to.clone());
    let body = async move |process: Process| {
        process.set_group_leader(leader);
        let runtime = process.runtime().clone();
        let pid = process.pid().clone();
        let result = value_or_badrpc(functions.apply(process, function).await);
        match answered {
            ReplyTo::Nobody(_) => {}
            ReplyTo::Call(call) => sent(call.reply(&runtime, &pid, &result).await),
            ReplyTo::Rex(from) => {
                let reply = Term::tuple([Term::atom("rex"), result]);
                sent(runtime.reply(&pid, &Destination::Pid(from), &reply).await);
            }
        }
    };
    if !rex.runtime().spawn_for_peer(to.node(), size, body) {
        to.refuse(rex, Term::atom("system_limit"));
    }
}

/// `rpc:sbcast`: delivers `message` to a registered name and says whether there is one.
fn broadcast(process: &Process, name: &Term, message: &Term) -> Term {
    let runtime = process.runtime();
    let own = Term::Atom(runtime.name().atom().clone());
    let registered = match name {
        Term::Atom(name) => runtime.whereis(name),
        _ => None,
    };
    let outcome = match registered {
        Some(pid) => {
            runtime.answer(process.pid(), &pid.into(), message.clone());
            own.clone()
        }
        None => Term::tuple([Term::atom("nonexisting_name"), name.clone()]),
    };
    Term::tuple([Term::atom("rex"), own, outcome])
}

/// What `rpc:call` gives its caller: a thrown term is a value, too.
fn value_or_badrpc(outcome: Outcome) -> Term {
    let exit = match outcome {
        Outcome::Value(value) | Outcome::Throw(value) => return value,
        Outcome::Exit(reason) => reason,
        Outcome::Error { reason, stack } => Term::tuple([reason, stack]),
    };
    let exit = Term::tuple([Term::atom("EXIT"), exit]);
    Term::tuple([Term::atom("badrpc"), exit])
}
