//! The loop of the services that every node has, such as `rex` and `net_kernel`: they answer calls, and no tool can suspend them.

use super::message::{Call, Message};
use super::sys::{System, tell_state, unknown};
use crate::runtime::{Process, Received};
use crate::term::Term;
use crate::throttle::log_throttled;

/// What a service of this node is asked, decoded.
pub(crate) enum Asked {
    Call(Call, Term),
    Cast(Term),
    Info(Term),
}

/// Returns the next message of a service. Exits and `DOWN` are dropped, and system messages are answered here, because a
/// tool that examines all registered processes must not wait for one of them.
pub(crate) async fn next(process: &mut Process) -> Asked {
    next_sized(process).await.0
}

/// The same, with the size in bytes that the message had when it came from a peer.
pub(crate) async fn next_sized(process: &mut Process) -> (Asked, usize) {
    loop {
        let Received::Message(body) = process.receive().await else {
            continue;
        };
        let size = body.size();
        let asked = match Message::of(body) {
            Message::Call(call, request) => {
                request.term().map(|request| Asked::Call(call, request))
            }
            Message::Cast(request) => request.term().map(Asked::Cast),
            Message::Info(message) => message.term().map(Asked::Info),
            Message::System(call, request) => {
                let undefined = Term::atom("undefined");
                let Ok(request) = request.term() else {
                    continue;
                };
                // It can be looked at, but not suspended, traced or ended from outside.
                match request.as_atom() {
                    Some("get_state") => tell_state(process, call, undefined),
                    Some("get_status") => {
                        let system = System::new("a beamlink service", None);
                        call.answer(process, &system.status(process, &undefined));
                    }
                    _ => call.answer(process, &unknown(&request)),
                }
                continue;
            }
        };
        match asked {
            Ok(asked) => return (asked, size),
            Err(error) => log_throttled!(warn, %error, "a message that is not a term was dropped"),
        }
    }
}
