//! Remembers which nodes have ExESDB, and finds out whether one of them lists this node.

use std::collections::HashSet;
use std::sync::Mutex;

use futures_util::future::select_ok;

use crate::NodeName;
use crate::cluster::exesdb::call;
use crate::lock::Lock;
use crate::runtime::Runtime;

/// With more names than this, those of nodes that are not connected are forgotten.
const KEPT: usize = 4096;

/// The nodes that have ExESDB, with the defect or without it.
#[derive(Debug, Default)]
pub(super) struct ExEsdbNodes(Mutex<HashSet<NodeName>>);

impl ExEsdbNodes {
    pub(super) fn is_empty(&self) -> bool {
        self.0.lock().unpoisoned().is_empty()
    }

    pub(super) fn add(&self, guest: &Runtime, nodes: &[NodeName]) {
        let mut known = self.0.lock().unpoisoned();
        if known.len() > KEPT {
            known.retain(|node| guest.line_to(node.atom()).is_some());
        }
        known.extend(nodes.iter().cloned());
    }

    /// Returns those to which `guest` has a visible connection.
    pub(super) fn connected_to(&self, guest: &Runtime) -> Vec<NodeName> {
        let (peers, known) = (guest.peers(), self.0.lock().unpoisoned());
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
