//! What a node says about the gateway of ExESDB, which each of its nodes runs.

use crate::NodeName;
use crate::cluster::exesdb;
use crate::otp::erpc::Script;
use crate::survey::facts::Facts;
use crate::survey::peer::Peer;
use crate::term::Atom;

/// What a node says about the gateway of ExESDB.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Gateway {
    /// Its version of ExESDB. A node that is only a gateway has none.
    pub(crate) version: Option<String>,
    /// The stores for which it has a gateway worker.
    pub(crate) workers: Vec<String>,
    /// Whether its `ClusterMonitor` crashes at each `nodeup` and `nodedown`.
    pub(crate) has_defect: bool,
    /// The guests that are connected to it as hidden nodes because of that defect.
    pub(crate) hidden_guests: Vec<NodeName>,
    /// The directory of its stores and the KiB that are free there, if it can tell.
    pub(crate) disk: Option<(String, u64)>,
    /// The stores that it may still join. If it is a member already, that replaces its replica.
    pub(crate) joining: Vec<String>,
}

impl Gateway {
    /// Asks a node. Returns `None` if it does not run ExESDB, or does not answer.
    pub(in crate::survey) async fn ask(peer: Peer<'_>, facts: &Facts) -> Option<Gateway> {
        if !facts.runs_exesdb() {
            return None;
        }
        let (runtime, node) = (peer.runtime(), peer.node());
        let script = Script::new(include_bytes!("gateway_workers.etf"));
        let script = script.import("StoreIds", exesdb::Replicas::store_ids());
        let (workers, has_defect) = tokio::join!(
            peer.run::<(Option<String>, Vec<Atom>, Option<_>, Vec<Atom>)>(script),
            exesdb::has_defect(runtime, node),
        );
        let ((version, workers, disk, joining), has_defect) = (workers.ok()?, has_defect.ok()?);
        Some(Gateway {
            version,
            workers: workers.iter().map(|id| id.as_str().to_owned()).collect(),
            has_defect,
            disk,
            joining: joining.iter().map(|id| id.as_str().to_owned()).collect(),
            hidden_guests: match has_defect {
                true => exesdb::hidden_guests(runtime, node).await.ok()?,
                false => Vec::new(),
            },
        })
    }
}
