//! What a node says about the gateway of ExESDB, which each of its nodes runs.

use crate::NodeName;
use crate::cluster::exesdb::{self, Defect};
use crate::otp::erpc::Script;
use crate::survey::facts::Facts;
use crate::survey::peer::Peer;
use crate::term::Atom;

/// What a node says about the gateway of ExESDB.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Gateway {
    /// The node's version of ExESDB. `None` if the node runs only the gateway.
    pub(crate) version: Option<String>,
    /// The stores for which it has a gateway worker.
    pub(crate) workers: Vec<String>,
    /// The state of its `ClusterMonitor`, if that has ExESDB's defect.
    pub(crate) defect: Option<Defect>,
    /// The guests that are connected to it as hidden nodes because of that defect.
    pub(crate) hidden_guests: Vec<NodeName>,
    /// The data directory of the node's stores and the KiB that are free there, if known.
    pub(crate) disk: Option<(String, u64)>,
    /// The stores for which the node's first attempt to join the other nodes may still be due. If
    /// the node is a member already, that join replaces its replica.
    pub(crate) joining: Vec<String>,
    /// The stores whose `StoreCluster` process is suspended. The doctor's commands for a split
    /// store suspend it until they have deleted the replica.
    pub(crate) suspended: Vec<String>,
    /// The stores whose replica the doctor's commands for a split store have exported on this node,
    /// and whose exported files have not been imported yet.
    pub(crate) in_rescue: Vec<String>,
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
        let (answer, defect) = tokio::join!(peer.run(script), exesdb::defect(runtime, node));
        let (version, workers, disk, joining, suspended, in_rescue) = answer.ok()?;
        let defect = defect.ok()?;
        let names = |ids: Vec<Atom>| Vec::from_iter(ids.iter().map(|id| id.as_str().to_owned()));
        Some(Gateway {
            version,
            workers: names(workers),
            defect,
            disk,
            joining: names(joining),
            suspended: names(suspended),
            in_rescue: names(in_rescue),
            hidden_guests: match defect {
                Some(_) => exesdb::hidden_guests(runtime, node).await.ok()?,
                None => Vec::new(),
            },
        })
    }
}
