//! The loop of the services that every node has, such as `rex` and `net_kernel`: they answer calls, and no tool can suspend them.

use super::message::{Call, Message};
use super::sys::{System, tell_state, unknown};
use crate::runtime::{Body, Process, Received};
use crate::term::{DecodeError, Term};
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

/// The same, with the number of bytes for which the message counts.
pub(crate) async fn next_sized(process: &mut Process) -> (Asked, usize) {
    loop {
        let Received::Message(body) = process.receive().await else {
            continue;
        };
        let size = process.runtime().size_of(&body);
        match asked(process, body) {
            Some(Ok(asked)) => return (asked, size),
            Some(Err(error)) => {
                log_throttled!(warn, %error, "a message that is not a term was dropped");
            }
            None => {}
        }
    }
}

/// Answers `body` if it is a system message, and otherwise drops it.
pub(crate) fn answer_system(process: &Process, body: Body) {
    asked(process, body);
}

/// Decodes a message. Returns `None` for a system message, which is answered here.
fn asked(process: &Process, body: Body) -> Option<Result<Asked, DecodeError>> {
    let (call, request) = match Message::of(body) {
        Message::Call(call, request) => {
            return Some(request.term().map(|it| Asked::Call(call, it)));
        }
        Message::Cast(request) => return Some(request.term().map(Asked::Cast)),
        Message::Info(message) => return Some(message.term().map(Asked::Info)),
        Message::System(call, request) => (call, request.term().ok()?),
    };
    let undefined = Term::atom("undefined");
    // Answer only the requests that inspect the service. Refuse all others, so that no tool can
    // suspend, trace or terminate it.
    match request.as_atom() {
        Some("get_state") => tell_state(process, call, undefined),
        Some("get_status") => {
            let system = System::new("a beamlink service", None);
            call.answer(process, &system.status(process, &undefined));
        }
        _ => call.answer(process, &unknown(&request)),
    }
    None
}
