//! What a node says about Swarm, through which ExESDB finds its gateway workers.
//!
//! The state of Swarm's tracker grows with the cluster. So the node evaluates a short expression,
//! and returns only what is needed.

use std::time::Duration;

use crate::NodeName;
use crate::otp::erpc::{RpcError, Script};
use crate::survey::facts::Facts;
use crate::survey::peer::Peer;
use crate::term::{Atom, Term};

/// A healthy tracker leaves the state `tracking` for milliseconds, when it compares its registry with that of another node.
const AGAIN: Duration = Duration::from_millis(300);

/// What a node says about Swarm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Swarm {
    /// The state of its tracker; `None` if the tracker did not answer.
    pub(crate) state: Option<String>,
    /// The node whose tracker it waits for, if it does.
    pub(crate) waits_for: Option<NodeName>,
}

impl Swarm {
    /// Asks a node. Returns `None` if no tracker runs there, or if that is not known.
    pub(crate) async fn ask(peer: Peer<'_>, facts: &Facts) -> Option<Swarm> {
        if !facts.runs("swarm") {
            return None;
        }
        let tracker = vec![Term::atom("Elixir.Swarm.Tracker")];
        peer.get("erlang", "whereis", tracker).await?.as_pid()?;
        let state = match tracker_state(peer).await {
            Some(Some((state, _))) if state != "tracking" => {
                tokio::time::sleep(AGAIN).await;
                tracker_state(peer).await
            }
            state => state,
        };
        let (state, waits_for) = state?.unzip();
        Some(Swarm {
            state,
            waits_for: waits_for.flatten(),
        })
    }
}

/// Returns the state of the tracker and the node that it waits for; `Some(None)` if the tracker does not answer, and `None` if that
/// is not known.
async fn tracker_state(peer: Peer<'_>) -> Option<Option<(String, Option<NodeName>)>> {
    let script = Script::new(include_bytes!("swarm/state.etf"));
    match peer.run::<(Atom, Option<NodeName>)>(script).await {
        Ok((state, waits_for)) => Some(Some((state.as_str().to_owned(), waits_for))),
        Err(RpcError::Exit(_) | RpcError::Timeout(_)) => Some(None),
        Err(_) => None,
    }
}
