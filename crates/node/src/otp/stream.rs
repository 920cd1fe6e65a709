//! Sends the items of a stream to Elixir, one batch for each request (see `direct.rs`).

use std::pin::{Pin, pin};
use std::time::Duration;

use futures_util::{FutureExt as _, Stream, StreamExt as _};
use tokio::time::Instant;

use super::direct::Invocation;
use super::functions::Raised;
use crate::runtime::{Process, Received, catch_panic};
use crate::term::Term;
use crate::timer::until;

/// The most items in one batch.
const BATCH: usize = 64;
/// A batch gets no further item after this time.
const BATCH_TIME: Duration = Duration::from_millis(5);
/// How long after the consumer's time limit its first request may arrive.
const LATE: Duration = Duration::from_secs(5);

/// Sends `items` to the caller of `process`. Returns when they end, or nobody wants more.
///
/// # Errors
/// Returns the first error among the items, after all items before it were consumed.
pub(crate) async fn send(
    mut process: Process,
    items: impl Stream<Item = Result<Term, Raised>>,
) -> Result<Term, Raised> {
    let Some(call) = Invocation::current() else {
        let text = Term::from("this function returns a stream: declare it with defstream");
        return Err(Raised::Error(Term::tuple([Term::atom("rust_error"), text])));
    };
    process.monitor((&call.caller).into());
    let mut items = pin!(items);
    // Send an empty batch to tell the consumer our pid, and wait for its first `next`. It sends
    // that at once, unless its call has timed out, so give up soon after its deadline.
    send_batch(&process, &call, Vec::new()).await?;
    let mut is_wanted = tokio::select! {
        biased;
        request = process.receive() => is_next(request),
        () = until(call.deadline.and_then(|end| end.checked_add(LATE))) => false,
    };
    while is_wanted {
        let first = tokio::select! {
            first = items.next() => first,
            // Stop at any message: it means that the consumer has exited or halted. The consumer
            // sends no further `next` until it has received a batch.
            _ = process.receive() => break,
        };
        let (batch, end) = fill(first, items.as_mut());
        if !batch.is_empty() {
            send_batch(&process, &call, batch).await?;
        }
        if let Some(end) = end {
            return end.map(|()| Term::atom("done"));
        }
        is_wanted = is_next(process.receive().await);
    }
    Err(Raised::Exit(Term::atom("cancelled")))
}

async fn send_batch(process: &Process, call: &Invocation, batch: Vec<Term>) -> Result<(), Raised> {
    let (tag, own) = (Term::Ref(call.alias.clone()), process.pid().clone());
    let message = Term::tuple([tag, Term::atom("items"), own.into(), Term::list(batch)]);
    Ok(process.send(call.alias.clone(), message).await?)
}

fn is_next(request: Received) -> bool {
    match request {
        Received::Message(body) => body.term().is_ok_and(|term| term.as_atom() == Some("next")),
        _ => false,
    }
}

/// Returns `first` with the items that are ready now, and how the stream has ended, if it has.
fn fill(
    first: Option<Result<Term, Raised>>,
    mut items: Pin<&mut impl Stream<Item = Result<Term, Raised>>>,
) -> (Vec<Term>, Option<Result<(), Raised>>) {
    let (begin, mut batch, mut next) = (Instant::now(), Vec::new(), Some(first));
    while let Some(item) = next {
        match item {
            Some(Ok(item)) => batch.push(item),
            Some(Err(raised)) => return (batch, Some(Err(raised))),
            None => return (batch, Some(Ok(()))),
        }
        let has_room = batch.len() < BATCH && begin.elapsed() < BATCH_TIME;
        // Catch a panic and treat it as an error of the stream, so that the items already in the
        // batch are still sent.
        let ready = || catch_panic(items.next()).now_or_never();
        let raised = |panic| Some(Err(Raised::Error(panic)));
        next = has_room
            .then(ready)
            .flatten()
            .map(|it| it.unwrap_or_else(raised));
    }
    (batch, None)
}
