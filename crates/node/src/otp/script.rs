//! Erlang expressions that a peer parses and evaluates, so that no module has to be loaded there.

use std::time::Duration;

use super::erpc::{self, Request, RpcError};
use crate::NodeName;
use crate::runtime::Runtime;
use crate::term::{Atom, Term};

/// Lets `peer` parse `source`, and returns the first argument of `erl_eval:exprs/2`.
///
/// # Errors
/// Fails for a syntax error, and if one of the two calls fails or takes longer than `limit`.
pub async fn parse(
    runtime: &Runtime,
    peer: &NodeName,
    source: &str,
    limit: Duration,
) -> Result<Term, RpcError> {
    let mut term = Term::charlist(source);
    for (module, function) in [("erl_scan", "string"), ("erl_parse", "parse_exprs")] {
        let (module, function) = (Atom::from_static(module), Atom::from_static(function));
        let request = Request::new(peer, &module, &function, vec![term]).timeout(limit);
        let answer = erpc::call(runtime, request).await?;
        term = match answer.as_tuple() {
            Some([tag, result, ..]) if tag.as_atom() == Some("ok") => result.clone(),
            _ => return Err(RpcError::Exit(answer)),
        };
    }
    Ok(term)
}

/// Joins parsed expressions into the one that `erl_eval:expr/5` takes.
pub(crate) fn block(expressions: Term) -> Term {
    Term::tuple([Term::atom("block"), Term::Int(0), expressions])
}

/// Returns the second argument of `erl_eval:exprs/2`. The values are never parsed as code.
pub fn bindings(variables: impl IntoIterator<Item = (&'static str, Term)>) -> Term {
    let mut variables: Vec<_> = variables.into_iter().collect();
    // `erl_eval` takes an `orddict`.
    variables.sort_by_key(|(name, _)| *name);
    let binding = |(name, value)| Term::tuple([Term::atom(name), value]);
    Term::list(variables.into_iter().map(binding))
}

/// Returns the value in the result of `erl_eval:exprs/2`, `{value, Value, Bindings}`.
pub fn value(answer: &Term) -> Term {
    let second = answer.as_tuple().and_then(|parts| parts.get(1));
    second.cloned().unwrap_or_else(Term::nil)
}
