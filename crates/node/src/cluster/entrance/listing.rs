//! Remembers which nodes have ExESDB, and finds out whether one of them lists this node.

use std::collections::HashSet;
use std::sync::Mutex;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use futures_util::future::select_ok;
use tokio::time::Instant;

use crate::NodeName;
use crate::cluster::exesdb::call;
use crate::lock::Lock;
use crate::runtime::Runtime;

/// With more names than this, those of nodes that are not connected are forgotten.
const KEPT: usize = 4096;

/// The supervisor of ExESDB's monitor remembers an event for up to this time.
const REMEMBERED: Duration = Duration::from_secs(6);

#[derive(Debug, Default)]
pub(super) struct ExEsdbNodes {
    /// The nodes that have ExESDB, with the defect or without it.
    nodes: Mutex<HashSet<NodeName>>,
    /// Whether one of them was ever found to have the defect.
    pub(super) had_defect: AtomicBool,
    /// The visible nodes of their cluster, and since when every answer has named exactly these.
    cluster: Mutex<Option<(Vec<NodeName>, Instant)>>,
}

impl ExEsdbNodes {
    /// Notes the visible nodes of the cluster, and returns whether they were the same for 6 s.
    pub(super) fn is_steady(&self, nodes: &[NodeName]) -> bool {
        let mut cluster = self.cluster.lock().unpoisoned();
        cluster.take_if(|(known, _)| known != nodes);
        let (_, since) = cluster.get_or_insert_with(|| (nodes.to_vec(), Instant::now()));
        since.elapsed() >= REMEMBERED
    }

    pub(super) fn is_empty(&self) -> bool {
        self.nodes.lock().unpoisoned().is_empty()
    }

    pub(super) fn add(&self, guest: &Runtime, nodes: &[NodeName]) {
        let mut known = self.nodes.lock().unpoisoned();
        if known.len() > KEPT {
            known.retain(|node| guest.line_to(node.atom()).is_some());
        }
        known.extend(nodes.iter().cloned());
    }

    /// Returns those to which `guest` has a visible connection.
    pub(super) fn connected_to(&self, guest: &Runtime) -> Vec<NodeName> {
        let (peers, known) = (guest.peers(), self.nodes.lock().unpoisoned());
        let visible = peers.into_iter().filter(|peer| !peer.hidden);
        let names = visible.map(|peer| peer.name);
        names.filter(|name| known.contains(name)).collect()
    }

    /// Returns whether one of these connections works now. A guest that was frozen or cut off still
    /// has connections that its peers gave up long ago.
    pub(super) async fn list(&self, guest: &Runtime) -> bool {
        let nodes = self.connected_to(guest);
        let ping = |node| Box::pin(call(guest, node, ("erlang", "node"), Vec::new()));
        !nodes.is_empty() && select_ok(nodes.iter().map(ping)).await.is_ok()
    }
}
