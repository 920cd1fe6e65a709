//! What a node says about the gateway of ExESDB, which each of its nodes runs.

use super::facts::Facts;
use super::peer::Peer;
use crate::NodeName;
use crate::cluster::exesdb;

/// What a node says about the gateway of ExESDB.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Gateway {
    /// The stores for which it has a gateway worker.
    pub(crate) workers: Vec<String>,
    /// Whether its `ClusterMonitor` crashes at each `nodeup` and `nodedown`.
    pub(crate) has_defect: bool,
    /// The guests that are connected to it as hidden nodes because of that defect.
    pub(crate) hidden_guests: Vec<NodeName>,
}

impl Gateway {
    /// Asks a node. Returns `None` if it does not run ExESDB, or does not answer.
    pub(super) async fn ask(peer: Peer<'_>, facts: &Facts) -> Option<Gateway> {
        if !facts.runs_exesdb() {
            return None;
        }
        let (runtime, node) = (peer.runtime(), peer.node());
        let (workers, has_defect) = tokio::join!(
            peer.evaluate(include_str!("gateway_workers.erl")),
            exesdb::has_defect(runtime, node),
        );
        let (workers, has_defect) = (workers?.ok()?, has_defect.ok()?);
        let workers = workers.as_list()?.iter().filter_map(|id| id.as_atom());
        Some(Gateway {
            workers: workers.map(str::to_owned).collect(),
            has_defect,
            hidden_guests: match has_defect {
                true => exesdb::hidden_guests(runtime, node).await.ok()?,
                false => Vec::new(),
            },
        })
    }
}
