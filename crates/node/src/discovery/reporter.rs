//! The way from a strategy to its node.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use tokio::sync::{mpsc, watch};

use super::{Access, Presence};
use crate::NodeName;
use crate::gossip::VerdictKind;
use crate::runtime::Runtime;

/// The handle through which a [`Strategy`](super::Strategy) reports its results, and gets
/// information about the local node.
///
/// The reporting methods wait if the node is still busy with earlier reports.
#[derive(Debug)]
pub struct Reporter {
    strategy: usize,
    reports: mpsc::Sender<(usize, Report)>,
    presence: watch::Receiver<Presence>,
    surroundings: Arc<Surroundings>,
}

/// What a strategy may need to know about the node that runs it.
#[derive(Debug)]
pub(crate) struct Surroundings {
    pub(crate) own: NodeName,
    pub(crate) access: Access,
    /// `None` if strategies run without a node.
    pub(crate) runtime: Option<Runtime>,
}

impl Surroundings {
    pub(super) fn is_connected(&self, node: &NodeName) -> bool {
        let runtime = self.runtime.as_ref();
        runtime.is_some_and(|runtime| runtime.is_connected(node))
    }
}

/// What a strategy reports.
#[derive(Debug)]
pub(crate) enum Report {
    Listed(Vec<NodeName>),
    Heard(NodeName, SocketAddr),
    Failed(String),
    Rejected {
        reason: Rejection,
        /// `None` for many addresses together.
        address: Option<IpAddr>,
        /// `None` when more of the same are counted.
        detail: Option<String>,
        count: u64,
    },
}

/// Why something that arrived is not a sign of another node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Rejection {
    Datagram(VerdictKind),
    Mismatch(Mismatch),
    /// It came under our own name, from another host.
    OurName,
}

/// The reasons to reject a libcluster heartbeat for which `VerdictKind` has no variant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, thiserror::Error)]
pub(crate) enum Mismatch {
    #[error(
        "it uses libcluster's AuthenticatedGossip; if that node does not connect, add \
         --authenticated-gossip (BEAMLINK_AUTHENTICATED_GOSSIP=true), or name it with --peer"
    )]
    Authenticated,
    #[error(
        "it uses libcluster's Gossip, and this node AuthenticatedGossip; if that node does not \
         connect, remove --authenticated-gossip (BEAMLINK_AUTHENTICATED_GOSSIP), or name it with \
         --peer"
    )]
    Classic,
    #[error(
        "AuthenticatedGossip needs clocks within 30 s of each other: correct them (timedatectl), \
         unless the heartbeat was delayed or replayed"
    )]
    Clock,
}

impl Mismatch {
    /// The `VerdictKind` under which every mismatch is counted. That enum is public and exhaustive,
    /// so it cannot get a new variant.
    pub(crate) const KIND: VerdictKind = VerdictKind::Malformed;
}

/// The current results of a discovery strategy.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct StrategyView {
    /// Its [name](super::Strategy::name).
    pub name: String,
    /// The nodes that it lists now.
    pub nodes: Vec<NodeName>,
    /// Why its last attempt failed. `None` if it did not fail.
    pub problem: Option<String>,
}

impl Reporter {
    pub(crate) fn new(
        strategy: usize,
        reports: mpsc::Sender<(usize, Report)>,
        presence: watch::Receiver<Presence>,
        surroundings: Arc<Surroundings>,
    ) -> Reporter {
        Reporter {
            strategy,
            reports,
            presence,
            surroundings,
        }
    }

    /// Returns the name of the node that runs the strategy.
    pub fn own_name(&self) -> &NodeName {
        &self.surroundings.own
    }

    /// Returns the port on which EPMD listens on all hosts.
    pub fn epmd_port(&self) -> u16 {
        self.surroundings.access.epmd_port
    }

    pub(super) fn surroundings(&self) -> &Surroundings {
        &self.surroundings
    }

    /// Watches when and under which name this node may be announced. Only strategies that send
    /// announcements need this.
    pub fn presence(&self) -> watch::Receiver<Presence> {
        self.presence.clone()
    }

    /// Reports the complete list of nodes from a trusted source, replacing the previous list.
    ///
    /// A node that is no longer listed is not dialled any more, but an existing connection to it
    /// stays open. The local node's own name is ignored. All strategies together can list at most
    /// 1,024 nodes, and further ones are ignored.
    ///
    /// If the source does not answer, call [`failed`](Reporter::failed) instead, which keeps the
    /// previous list.
    pub async fn listed(&self, nodes: impl IntoIterator<Item = NodeName>) {
        let nodes = nodes.into_iter().collect();
        self.report(Report::Listed(nodes)).await;
    }

    /// Reports that a packet that claims to come from `node` arrived from the address `from`. It
    /// counts as an untrusted sign of life, because anybody can forge it.
    pub async fn heard(&self, node: NodeName, from: SocketAddr) {
        self.report(Report::Heard(node, from)).await;
    }

    /// Reports why the strategy could not look for nodes. The same problem is logged once.
    pub async fn failed(&self, problem: impl fmt::Display) {
        self.report(Report::Failed(problem.to_string())).await;
    }

    pub(crate) async fn report(&self, report: Report) {
        // Sending fails only if the node has stopped. Ignore that: the node needs no more reports,
        // and drops the strategy.
        let _ = self.reports.send((self.strategy, report)).await;
    }
}
