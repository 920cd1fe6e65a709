//! Calls whose function the peer ends if the caller goes away, killed or disconnected.
//!
//! Nothing is installed on the peer: it evaluates two short pieces of Erlang. One runs the function. The other runs in a process
//! beside it and monitors the group leader, which is on our node and ends with the call.

use bytes::Bytes;

use super::execute::{execute_plainly, leader, raised};
use super::request::{Request, RpcError};
use crate::runtime::Caller;
use crate::term::{Atom, Term, decode};

/// `attended/run.erl` and `attended/watch.erl` as the peer's parser returns them, in the External Term Format. To parse them would
/// take longer than anything else, here and there. `scripts/parse-erlang.escript` generates them.
const RUN: &[u8] = include_bytes!("attended/run.etf");
const WATCH: &[u8] = include_bytes!("attended/watch.etf");

/// Functions of OTP and Elixir that many short commands call. They end at once and start and log nothing, so nothing needs to
/// attend to them.
const BRIEF: &[(&str, &[&str])] = &[
    (
        "erlang",
        &[
            "get_cookie",
            "memory",
            "node",
            "nodes",
            "process_info",
            "processes",
            "registered",
            "statistics",
            "system_info",
            "system_time",
            "whereis",
        ],
    ),
    ("Elixir.Kernel", &["node", "self"]),
    ("Elixir.Node", &["get_cookie", "list", "self"]),
];

/// Whether `module:function` is one of these.
pub(in crate::otp) fn is_brief(module: &Atom, function: &Atom) -> bool {
    let mut known = BRIEF.iter().filter(|(name, _)| *name == module.as_str());
    known.any(|(_, functions)| functions.contains(&function.as_str()))
}

/// Calls the function of `request` in this way. A peer that cannot evaluate Erlang, such as another beamlink, is called as usual.
pub(super) async fn call(caller: &impl Caller, request: Request) -> Result<Term, RpcError> {
    if is_brief(&request.module, &request.function) {
        return execute_plainly(caller, request).await;
    }
    let (erl_eval, exprs) = (Atom::from_static("erl_eval"), Atom::from_static("exprs"));
    let leader = leader(caller, request.group_leader.clone());
    // In the order of their names, as `erl_eval` wants them.
    let variables = [
        ("Arguments", Term::list(request.arguments.iter().cloned())),
        ("Function", Term::Atom(request.function.clone())),
        ("Leader", Term::Pid(leader)),
        ("Module", Term::Atom(request.module.clone())),
        ("Watch", forms(WATCH)),
    ];
    let variables = variables.map(|(name, value)| Term::tuple([Term::atom(name), value]));
    let arguments = vec![forms(RUN), Term::list(variables)];
    let evaluation = request.instead(&erl_eval, &exprs, arguments);
    let answer = match execute_plainly(caller, evaluation).await {
        // Nothing has run: what the function raises comes as a value.
        Err(RpcError::Undefined { .. }) => return execute_plainly(caller, request).await,
        answer => answer?,
    };
    let called = (&request.module, &request.function, request.arguments.len());
    match evaluated(answer).map(parts) {
        Some(Ok([_ok, value])) => Ok(value),
        Some(Err(answer)) => match parts(answer) {
            Ok([class, reason, stack]) => Err(match class.as_atom() {
                Some("throw") => RpcError::Throw(reason),
                Some("exit") => RpcError::Exit(reason),
                _ => raised(reason, stack, called),
            }),
            Err(answer) => Err(RpcError::Signal(answer)),
        },
        None => Err(RpcError::Signal(Term::nil())),
    }
}

/// Reads constant forms.
pub(in crate::otp) fn forms(encoded: &'static [u8]) -> Term {
    // The tests read them all.
    decode(Bytes::from_static(encoded)).unwrap_or_else(|_| Term::nil())
}

/// Returns the value of the only element in `{value, [Value], Bindings}`, which `erl_eval:exprs/2` makes of a comprehension.
fn evaluated(answer: Term) -> Option<Term> {
    let [_value, list, _bindings] = parts(answer).ok()?;
    match list {
        Term::List(only) => only.into_vec().pop(),
        _ => None,
    }
}

/// The elements of a tuple of `N`, or the term itself if it is something else. The terms are moved: they may be large.
pub(in crate::otp) fn parts<const N: usize>(term: Term) -> Result<[Term; N], Term> {
    match term {
        Term::Tuple(tuple) if tuple.len() == N => {
            <[Term; N]>::try_from(tuple.into_vec()).map_err(Term::tuple)
        }
        other => Err(other),
    }
}
