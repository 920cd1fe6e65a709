//! I/O: watches the connections of a node while the doctor waits for heartbeats.

use std::time::{Duration, Instant};

use super::peer::{Known, Peer, Unknown};
use crate::NodeName;
use crate::otp::erpc::Script;
use crate::term::Atom;

/// The longest time for which one call watches the node. A longer watch is split into several
/// calls, so that no script keeps running on the node for long if the doctor is stopped.
const LONGEST: Duration = Duration::from_secs(5);

/// What happened to the connections of a node.
#[derive(Debug)]
pub(super) struct Changes {
    /// Each loss of a peer, with the `nodedown_reason`.
    pub(super) losses: Vec<(NodeName, String)>,
    /// The node's peers when the watch ended.
    pub(super) nodes: Vec<NodeName>,
}

impl Changes {
    pub(super) async fn until(peer: Peer<'_>, end: Instant) -> Known<Changes> {
        let mut losses = Vec::new();
        loop {
            let time = end.saturating_duration_since(Instant::now()).min(LONGEST);
            let script = Script::new(include_bytes!("changes.etf"));
            let script = script.bind("Limit", i64::try_from(time.as_millis()).unwrap_or(0));
            let watched = peer.with_limit(time + peer.limit()).run(script).await;
            let (lost, nodes): (Vec<(NodeName, Atom)>, _) = watched.or(Err(Unknown))?;
            losses.extend(
                lost.into_iter()
                    .map(|(it, why)| (it, why.as_str().to_owned())),
            );
            if time < LONGEST {
                return Ok(Changes { losses, nodes });
            }
        }
    }
}
