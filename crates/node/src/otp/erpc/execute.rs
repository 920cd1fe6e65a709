//! One call by `erpc:execute_call/4`: the peer starts a process for it, whose exit reason has the result.

use std::time::Duration;

use super::request::{Request, RpcError};
use crate::runtime::{CallEnd, Caller, SendError};
use crate::term::{Atom, Pid, Reference, Term};

/// How long a visit stays after the peer has failed to spawn. The peer sends its log event about
/// that to our node. If we were gone, it would dial us, and stop for lack of a process.
const LINGER: Duration = Duration::from_millis(500);

/// Calls the function by itself.
pub(super) async fn execute_plainly(
    caller: &impl Caller,
    request: Request,
) -> Result<Term, RpcError> {
    let Request {
        peer,
        module,
        function,
        arguments,
        group_leader,
        ..
    } = request;
    let runtime = caller.runtime();
    let leader = leader(caller, group_leader);
    let arity = arguments.len();
    let mut tag = None;
    let execute_call = (
        &Atom::from_static("erpc"),
        &Atom::from_static("execute_call"),
    );
    let open = runtime.open_spawn(caller, &peer, execute_call, &leader, |reference| {
        tag = Some(reference.clone());
        vec![
            Term::Ref(reference.clone()),
            Term::Atom(module.clone()),
            Term::Atom(function.clone()),
            Term::list(arguments),
        ]
    });
    let open = open.await.map_err(|error| match error {
        SendError::Encode(error) => RpcError::Arguments(error),
        _ => RpcError::NoConnection(peer.clone()),
    })?;
    let reason = match open.end().await {
        CallEnd::Down(reason) | CallEnd::Answer(reason) => reason
            .term()
            .map_err(|error| RpcError::Answer(error.into()))?,
        CallEnd::NotSpawned(error) => {
            if error.as_str() == "system_limit" && runtime.is_visit() {
                tokio::time::sleep(LINGER).await;
            }
            return Err(RpcError::NotStarted(error));
        }
        CallEnd::NoConnection => return Err(RpcError::NoConnection(peer)),
    };
    match outcome(tag.as_ref(), reason) {
        Err(RpcError::Error { reason, stack }) => {
            Err(raised(reason, stack, (&module, &function, arity)))
        }
        outcome => outcome,
    }
}

/// What a call of `module:function/arity` raised. It is [`RpcError::Undefined`] only if nothing ran.
pub(in crate::otp) fn raised(
    reason: Term,
    stack: Term,
    (module, function, arity): (&Atom, &Atom, usize),
) -> RpcError {
    if reason.as_atom() == Some("undef") && is_absent(&stack, module, function, arity) {
        return RpcError::Undefined {
            module: module.clone(),
            function: function.clone(),
            arity,
        };
    }
    RpcError::Error { reason, stack }
}

pub(super) fn leader(caller: &impl Caller, wished: Option<Pid>) -> Pid {
    let default = || caller.runtime().default_leader();
    wished
        .or_else(default)
        .unwrap_or_else(|| caller.pid().clone())
}

/// What the exit reason of `erpc:execute_call/4` says.
fn outcome(tag: Option<&Reference>, reason: Term) -> Result<Term, RpcError> {
    let Term::Tuple(parts) = reason else {
        return Err(RpcError::Signal(reason));
    };
    match <[Term; 3]>::try_from(parts.into_vec()) {
        Ok([Term::Ref(own), how, value]) if Some(&own) == tag => match how.as_atom() {
            Some("return") => Ok(value),
            Some("throw") => Err(RpcError::Throw(value)),
            Some("exit") => Err(RpcError::Exit(value)),
            Some("error") => Err(RpcError::Error {
                reason: value,
                stack: Term::nil(),
            }),
            _ => Err(RpcError::Signal(Term::tuple([Term::Ref(own), how, value]))),
        },
        Ok(other) => Err(RpcError::Signal(Term::tuple(other))),
        Err(parts) => match <[Term; 4]>::try_from(parts) {
            Ok([Term::Ref(own), how, reason, stack])
                if Some(&own) == tag && how.as_atom() == Some("error") =>
            {
                Err(RpcError::Error { reason, stack })
            }
            Ok(other) => Err(RpcError::Signal(Term::tuple(other))),
            Err(parts) => Err(RpcError::Signal(Term::tuple(parts))),
        },
    }
}

/// Whether `stack` says that the function does not exist. Its first entry then has the arguments and no location. A function
/// that raises `undef` itself has its arity there, or a location.
fn is_absent(stack: &Term, module: &Atom, function: &Atom, arity: usize) -> bool {
    let top = stack.as_list().and_then(<[Term]>::first);
    match top.and_then(Term::as_tuple) {
        Some([Term::Atom(m), Term::Atom(f), arguments, location]) => {
            let given = arguments.as_list().map(<[Term]>::len);
            m == module && f == function && given == Some(arity) && *location == Term::nil()
        }
        _ => false,
    }
}
