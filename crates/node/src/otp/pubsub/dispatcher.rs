//! Finds out which module dispatches a channel's broadcast on a peer. A worker of the PubSub
//! crashes if a broadcast names a module that has no `dispatch/3`.

use std::convert::Infallible;
use std::time::Duration;

use tokio::sync::SetOnce;
use tokio::time::{Instant, timeout_at};

use super::forward::{CHANNELS, PLAIN};
use crate::NodeName;
use crate::otp::erpc::{self, Request};
use crate::runtime::{Runtime, Shareable};
use crate::task;
use crate::term::{Atom, Term};

/// How long broadcasts wait for the answer of a peer, from the first one on a connection.
const WAIT: Duration = Duration::from_secs(1);

/// The question to one peer. It is kept until the connection closes.
struct Question {
    deadline: Instant,
    answer: SetOnce<Option<&'static str>>,
}

impl Shareable for Question {
    fn close(&self) {}
}

/// Returns the dispatcher for `node`, or `None` if its Phoenix has none that we know.
///
/// Assumes Phoenix's dispatcher while the node has not answered, so that a frozen node neither
/// holds the caller up nor misses events.
pub(super) async fn of(runtime: &Runtime, node: &Atom) -> Option<&'static str> {
    let Some(connection) = runtime.connection(node) else {
        return Some(CHANNELS);
    };
    let mut is_new = false;
    let Ok(question) = runtime.share(node, || {
        is_new = true;
        let (deadline, answer) = (Instant::now() + WAIT, SetOnce::new());
        Ok::<_, Infallible>(Question { deadline, answer })
    });
    if is_new && let Some(question) = runtime.shared::<Question>(node) {
        let runtime = runtime.clone();
        task::spawn(async move {
            let answer = ask(&runtime, &connection.info().name).await;
            let _ = question.answer.set(answer);
            connection.closed().await;
        });
    }
    let answer = timeout_at(question.deadline, question.answer.wait()).await;
    answer.copied().unwrap_or(Some(CHANNELS))
}

async fn ask(runtime: &Runtime, node: &NodeName) -> Option<&'static str> {
    let call = |module, function, arguments| {
        let [module, function] = [module, function].map(Atom::from_static);
        let request = Request::new(node, &module, &function, arguments);
        erpc::call(runtime, request.timeout(Duration::MAX))
    };
    let module = Term::atom(CHANNELS);
    match call("code", "ensure_loaded", vec![module.clone()]).await {
        Ok(loaded) if loaded == Term::tuple([Term::atom("module"), module.clone()]) => {}
        Ok(_) => return Some(PLAIN),
        // If the call fails, any dispatcher will do. Either the node has disconnected, or it is not
        // a BEAM and ignores the dispatcher.
        Err(_) => return Some(CHANNELS),
    }
    let dispatch = vec![module, Term::atom("dispatch"), Term::from(3)];
    let exported = call("erlang", "function_exported", dispatch).await;
    (exported.ok() != Some(Term::from(false))).then_some(CHANNELS)
}
