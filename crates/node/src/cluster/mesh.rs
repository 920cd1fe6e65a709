//! Asks a peer which nodes it lists, so that we can connect to all of them.
//!
//! `global` connects only its own members with each other, and a guest is not one
//! (docs/PROTOCOL.md, 5.2).

use std::time::Duration;

use crate::NodeName;
use crate::log;
use crate::otp::erpc::{self, Request, RpcError};
use crate::runtime::Runtime;

/// How often the peers are asked.
pub(super) const INTERVAL: Duration = Duration::from_secs(3);
/// How many peers are asked at the same time. This bounds the memory of the open questions.
pub(super) const AT_ONCE: usize = 64;
/// How long to wait for an answer.
const LIMIT: Duration = Duration::from_secs(5);

/// Returns the visible nodes that `peer` is connected to.
pub(super) async fn ask(runtime: &Runtime, peer: &NodeName) -> Result<Vec<NodeName>, RpcError> {
    let request = Request::of(peer, ("erlang", "nodes"), Vec::new()).timeout(LIMIT);
    Ok(NodeName::all_in(&erpc::call(runtime, request).await?))
}

/// Does the same as [`ask`], but returns no nodes if `peer` does not answer.
pub(super) async fn nodes_of(runtime: &Runtime, peer: &NodeName) -> Vec<NodeName> {
    ask(runtime, peer).await.unwrap_or_else(|error| {
        log!(debug, %peer, %error, "the peer did not report its connections");
        Vec::new()
    })
}
