//! What a node says about Swarm, through which ExESDB finds its gateway workers.
//!
//! The state of Swarm's tracker grows with the cluster, and so does its registry. So the node evaluates two short expressions,
//! and returns only what is needed.

use std::time::Duration;

use super::facts::Facts;
use super::peer::Peer;
use crate::NodeName;
use crate::otp::erpc::RpcError;
use crate::otp::script;
use crate::term::Term;

const STATE: &str = include_str!("swarm/state.erl");
const GATEWAY_WORKERS: &str = include_str!("swarm/gateway_workers.erl");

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
                evaluate(peer, GATEWAY_WORKERS).await?.ok()?.as_int()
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
    match evaluate(peer, STATE).await? {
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

/// Returns the value of a script. `None`: the node did not parse it, so Swarm was not asked.
async fn evaluate(peer: Peer<'_>, source: &str) -> Option<Result<Term, RpcError>> {
    let arguments = peer.parse(source).await?;
    let answer = peer.call("erl_eval", "exprs", arguments).await;
    Some(answer.map(|answer| script::value(&answer)))
}
