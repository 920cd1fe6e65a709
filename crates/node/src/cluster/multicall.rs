//! Lets one peer ask several nodes for us, so that we need no connection to them.

use std::iter::repeat_with;
use std::time::Duration;

use serde::de::{DeserializeOwned, IgnoredAny};

use crate::NodeName;
use crate::otp::erpc::{Request, Rpc, RpcError};
use crate::runtime::Runtime;
use crate::term::{Atom, Term, from_term};

/// How long a node may take to answer the peer that asks it for us, in milliseconds.
const SECOND_HAND_MS: i64 = 1_000;
/// How long a peer may take to answer.
pub(super) const LIMIT: Duration = Duration::from_secs(2);

/// The result of a call on one node.
pub(super) enum Answer {
    Value(Term),
    /// The node did not answer in time, or was lost.
    Timeout,
    Failure(Term),
}

/// Lets `peer` call a function on all `nodes` at once, and returns their answers in that order.
pub(super) async fn multicall(
    runtime: &Runtime,
    peer: &NodeName,
    nodes: &[NodeName],
    (module, function): (&'static str, &'static str),
    arguments: Vec<Term>,
) -> Result<Vec<Answer>, RpcError> {
    let arguments = vec![
        Term::list(nodes.iter().map(|node| Term::Atom(node.atom().clone()))),
        Term::atom(module),
        Term::atom(function),
        Term::list(arguments),
        Term::from(SECOND_HAND_MS),
    ];
    let answers: Vec<(Atom, Term)> = call(runtime, peer, ("erpc", "multicall"), arguments).await?;
    let answer = |(class, value): (Atom, Term)| match from_term::<(Atom, IgnoredAny)>(&value) {
        _ if class.as_str() == "ok" => Answer::Value(value),
        Ok((source, _)) if source.as_str() == "erpc" => Answer::Timeout,
        _ => Answer::Failure(value),
    };
    // If the peer has returned fewer answers than there are nodes, treat the missing ones as
    // timeouts.
    let answers = answers
        .into_iter()
        .map(answer)
        .chain(repeat_with(|| Answer::Timeout));
    Ok(answers.take(nodes.len()).collect())
}

/// Calls a function on `peer`, within [`LIMIT`].
pub(super) async fn call<T: DeserializeOwned>(
    runtime: &Runtime,
    peer: &NodeName,
    function: (&'static str, &'static str),
    arguments: Vec<Term>,
) -> Result<T, RpcError> {
    let request = Request::of(peer, function, arguments).timeout(LIMIT);
    Rpc::new(runtime, Ok(request)).value().await
}
