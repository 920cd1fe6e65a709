//! Connects us with every node. `global` connects only its own members with each other, and a guest is not one
//! (docs/PROTOCOL.md, 5.2). So we ask each peer for the nodes that it knows.

use std::time::Duration;

use crate::NodeName;
use crate::log;
use crate::otp::erpc::{self, Request};
use crate::runtime::Runtime;
use crate::term::Atom;

/// How often the peers are asked.
pub(super) const INTERVAL: Duration = Duration::from_secs(3);
/// For how long an answer is waited for.
const LIMIT: Duration = Duration::from_secs(5);

/// The visible nodes that `peer` is connected to; none when it does not say.
pub(super) async fn nodes_of(runtime: &Runtime, peer: &NodeName) -> Vec<NodeName> {
    let (module, function) = (Atom::from_static("erlang"), Atom::from_static("nodes"));
    let request = Request::new(peer, &module, &function, Vec::new()).timeout(LIMIT);
    match erpc::call(runtime, request).await {
        Ok(nodes) => NodeName::all_in(&nodes),
        Err(error) => {
            log!(debug, %peer, %error, "the peer did not report its connections");
            Vec::new()
        }
    }
}
