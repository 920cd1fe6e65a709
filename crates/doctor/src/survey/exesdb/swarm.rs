//! What a node says about Swarm, through which ExESDB finds its gateway workers.
//!
//! The state of Swarm's tracker grows with the cluster. So the node evaluates a short expression,
//! and returns only what is needed.

use std::time::Duration;

use crate::NodeName;
use crate::otp::erpc::{RpcError, Script};
use crate::survey::facts::Facts;
use crate::survey::peer::{Peer, Unknown};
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
    /// Asks `peer` for the state of its Swarm tracker. Returns `None` if no tracker runs there.
    pub(crate) async fn ask(peer: Peer<'_>, facts: &Facts) -> Result<Option<Swarm>, Unknown> {
        if !facts.runs("swarm") {
            return Ok(None);
        }
        let tracker = vec![Term::atom("Elixir.Swarm.Tracker")];
        let tracker = peer.get("erlang", "whereis", tracker).await;
        if tracker.ok_or(Unknown)?.as_pid().is_none() {
            return Ok(None);
        }
        let mut swarm = tracker_state(peer).await?;
        if swarm.state.as_ref().is_some_and(|it| it != "tracking") {
            tokio::time::sleep(AGAIN).await;
            swarm = tracker_state(peer).await?;
        }
        Ok(Some(swarm))
    }
}

async fn tracker_state(peer: Peer<'_>) -> Result<Swarm, Unknown> {
    let script = Script::new(include_bytes!("swarm/state.etf"));
    let (state, waits_for) = match peer.run::<(Atom, Option<NodeName>)>(script).await {
        Ok((state, waits_for)) => (Some(state.as_str().to_owned()), waits_for),
        // The node has answered, but its `sys:get_state/2` call to the tracker has exited, as after
        // a timeout. Report that as a tracker without a state.
        Err(RpcError::Exit(_)) => (None, None),
        Err(_) => return Err(Unknown),
    };
    Ok(Swarm { state, waits_for })
}
