//! What a node says about Swarm, through which ExESDB finds its gateway workers.
//!
//! The state of Swarm's tracker grows with the cluster, and so does its registry. So the node evaluates two short expressions,
//! and returns only what is needed.

use std::time::Duration;

use super::facts::Facts;
use super::peer::Peer;
use crate::NodeName;
use crate::otp::erpc::RpcError;
use crate::term::Term;

/// `S = sys:get_state('Elixir.Swarm.Tracker', 3000), {element(1, S), catch maps:get(sync_node, element(2, S))}`, as Erlang's parser
/// returns it.
const STATE: &str = "[{match,1,{var,1,'S'},{call,1,{remote,1,{atom,1,sys},{atom,1,get_state}},\
    [{atom,1,'Elixir.Swarm.Tracker'},{integer,1,3000}]}},\
    {tuple,1,[{call,1,{atom,1,element},[{integer,1,1},{var,1,'S'}]},\
    {'catch',1,{call,1,{remote,1,{atom,1,maps},{atom,1,get}},\
    [{atom,1,sync_node},{call,1,{atom,1,element},[{integer,1,2},{var,1,'S'}]}]}}]}]";

/// `length([N || {{gateway_worker, _, N, _}, _} <- 'Elixir.Swarm':registered(), N =:= node()])`.
const GATEWAY_WORKERS: &str = "[{call,1,{atom,1,length},[{lc,1,{var,1,'N'},[{generate,1,\
    {tuple,1,[{tuple,1,[{atom,1,gateway_worker},{var,1,'_'},{var,1,'N'},{var,1,'_'}]},{var,1,'_'}]},\
    {call,1,{remote,1,{atom,1,'Elixir.Swarm'},{atom,1,registered}},[]}},\
    {op,1,'=:=',{var,1,'N'},{call,1,{atom,1,node},[]}}]}]}]";

/// A healthy tracker leaves the state `tracking` for milliseconds, when it compares its registry with that of another node.
const AGAIN: Duration = Duration::from_millis(300);

/// What a node says about Swarm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Swarm {
    /// The state of its tracker; `None` if the tracker did not answer.
    pub(crate) state: Option<String>,
    /// The node whose tracker it waits for, if it does.
    pub(crate) waits_for: Option<NodeName>,
    /// How many gateway workers of ExESDB are registered on the node; `None` if it does not run ExESDB, or did not say.
    pub(crate) gateway_workers: Option<i64>,
}

impl Swarm {
    /// Asks a node. Returns `None` if no tracker runs there, or if that is not known.
    pub(crate) async fn ask(peer: Peer<'_>, facts: &Facts) -> Option<Swarm> {
        if !facts.runs("swarm") {
            return None;
        }
        let tracker = vec![Term::atom("Elixir.Swarm.Tracker")];
        peer.get("erlang", "whereis", tracker).await?.as_pid()?;
        // Only ExESDB has the atom `gateway_worker`.
        let workers = async {
            if facts.runs("ex_esdb") {
                evaluate(peer, GATEWAY_WORKERS).await.ok()?.as_int()
            } else {
                None
            }
        };
        let state = async {
            match tracker_state(peer).await {
                Some(Some((state, _))) if state != "tracking" => {
                    tokio::time::sleep(AGAIN).await;
                    tracker_state(peer).await
                }
                state => state,
            }
        };
        let (state, gateway_workers) = tokio::join!(state, workers);
        let (state, waits_for) = state?.unzip();
        Some(Swarm {
            state,
            waits_for: waits_for.flatten(),
            gateway_workers,
        })
    }
}

/// Returns the state of the tracker and the node that it waits for; `Some(None)` if the tracker does not answer, and `None` if that
/// is not known.
async fn tracker_state(peer: Peer<'_>) -> Option<Option<(String, Option<NodeName>)>> {
    match evaluate(peer, STATE).await {
        Ok(answer) => {
            let [state, waits_for] = answer.as_tuple()? else {
                return None;
            };
            let waits_for = waits_for.as_atom().and_then(|node| node.parse().ok());
            Some(Some((state.as_atom()?.to_owned(), waits_for)))
        }
        Err(RpcError::Exit(_) | RpcError::Timeout(_)) => Some(None),
        Err(_) => None,
    }
}

/// Returns the value of `expressions`: Erlang's `{value, Value, Bindings}`.
async fn evaluate(peer: Peer<'_>, expressions: &str) -> Result<Term, RpcError> {
    // The tests read both.
    let expressions = Term::parse_erlang(expressions).unwrap_or_else(|_| Term::nil());
    let arguments = vec![expressions, Term::nil()];
    let answer = peer.call("erl_eval", "exprs", arguments).await?;
    let value = answer.as_tuple().and_then(|answer| answer.get(1));
    Ok(value.cloned().unwrap_or_else(Term::nil))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_expressions_are_terms() {
        for (expressions, count) in [(STATE, 2), (GATEWAY_WORKERS, 1)] {
            let parsed = Term::parse_erlang(expressions).unwrap();
            assert_eq!(parsed.as_list().map(<[Term]>::len), Some(count));
        }
    }
}
