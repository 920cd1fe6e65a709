//! Asks a peer whether a guest may become visible or leave.
//!
//! Each node with the defect reports its *budget*: whether it is quiet, and who has these two.
//!
//! | word | right | process on the node | lasts |
//! |---|---|---|---|
//! | turn | to be the one guest that arrives | `beamlink_turn` | 7 s |
//! | place | to be the one visible guest | `beamlink_guest` | until 10 s after it has left |
//!
//! | caller | when | does on those nodes |
//! |---|---|---|
//! | `ask` | before a visible connection | looks, and takes turn and place if the guest may enter |
//! | `meet` | after a `nodeup` | takes the place, because a restarted node has forgotten it |
//! | `objection_to_leaving` | before the guest stops | looks |
//!
//! `ask` protects the nodes in its first look, and so also while the guest waits or is hidden.
//! `meet` protects when it takes the place. The user can turn both off.
//!
//! # Example
//! | time | what happens | answer |
//! |---|---|---|
//! | 0 s | guests A and B look, and find turn and place free | |
//! | 0.1 s | A takes both on the first node, and then on the others | admitted |
//! | 0.1 s | B finds the turn taken on the first node | wait |
//! | 0.6 s | B looks again, and A is visible | hide |
//! | 60 s | A leaves, and its place stays reserved | wait |
//! | 70 s | the place is free, and B takes it | admitted |

use std::collections::HashSet;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::BoxFuture;
use rand::seq::IndexedRandom as _;
use tokio::time::Instant;

use super::decision::{Decision, decide, is_quiet, split};
use super::store::listed;
use super::{Action, Budget, Gateways, Guest, LIMIT, ask_one, call, explanation};
use crate::cluster::Event;
use crate::cluster::config::AtGuestLimit;
use crate::cluster::visibility::{self, Admission, Visibility};
use crate::lock::Lock;
use crate::otp::erpc::RpcError;
use crate::runtime::{PeerInfo, Runtime};
use crate::{NodeName, is_of_guest, log};

/// After so many seconds, a node has booted and met the others of its cluster even on a busy host.
const SETTLED: u64 = 60;
/// The supervisor of ExESDB's monitor remembers an event for up to this time.
const REMEMBERED: Duration = Duration::from_secs(6);

const WAITING: &str = "waiting, so that ExESDB keeps its store";
const STAYING: &str = "staying for a few seconds, so that ExESDB stays within its restart limit: a \
    node joined or left in the last 6 s, or does not answer";

/// The rules for guests in a cluster with ExESDB.
pub(crate) struct ExEsdb {
    at_limit: AtGuestLimit,
    protects: bool,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    /// Whether a node was ever found to have the defect.
    had_defect: bool,
    /// The nodes whose defect was reported.
    reported: HashSet<NodeName>,
    is_protection_logged: bool,
    /// The visible nodes of the cluster, and since when every answer has named exactly these.
    cluster: Option<(Vec<NodeName>, Instant)>,
}

impl Admission for ExEsdb {
    fn restricts(&self, applications: &[&str]) -> bool {
        super::is_among(applications)
    }

    fn ask<'a>(
        &'a self,
        visibility: &'a Visibility,
        node: &'a Runtime,
        over: &'a Runtime,
        peer: &'a NodeName,
    ) -> BoxFuture<'a, Result<visibility::PeerAnswer, RpcError>> {
        use visibility::PeerAnswer::{Admitted, Hide, Overruled, Unrestricted, Wait};

        Box::pin(async move {
            let nodes = cluster(over, peer).await?;
            let (gateways, is_overruled) = tokio::join!(
                Gateways::find(over, peer, nodes.clone()),
                visibility.check_libraries(node, over, peer, &nodes),
            );
            if is_overruled {
                return Ok(Overruled);
            }
            let gateways = gateways?;
            // Count a node that has answered only in part (`suspected`) neither as free of ExESDB
            // nor as proof of it. It may run ExESDB, or its code server may just be busy.
            let (mut answered, mut proven) = (nodes.clone(), gateways.nodes.clone());
            answered.retain(|node| !gateways.silent.contains(node));
            answered.retain(|node| !gateways.suspected.contains(node));
            proven.retain(|node| !gateways.suspected.contains(node));
            visibility.suspect(&gateways.suspected, &answered);
            if proven.is_empty() {
                return match answered.contains(peer) {
                    true => Ok(Unrestricted(answered)),
                    false => Err(RpcError::Timeout(LIMIT)),
                };
            }
            visibility.restrict(node, &proven);
            // Start the clock of `is_steady` only here, once a node is known to run ExESDB. Before
            // that, a busy code server may have stalled the boot of a node, so that time must not
            // count.
            let (is_alone, is_steady) = (nodes.len() == 1, self.is_steady(&nodes));
            // Leave the silent nodes out of an admission. Such a node may be down, and would then
            // return with a permission although nobody has protected it.
            let mut admitted = nodes;
            admitted.retain(|node| !gateways.silent.contains(node));
            // Admit the guest at once if one of these nodes already lists it as visible. A BEAM may
            // have dialled the guest while no node could be asked, and then it is too late to hide.
            if visibility.is_listed(node, &gateways.nodes).await {
                if self.protects {
                    // Protect new and restarted nodes before they see the guest. Ignore a failure,
                    // because `meet` tries again.
                    let action = Action::TakePlace(self.guest(node));
                    let budgets = gateways.ask(&gateways.nodes, action).await;
                    self.log_protection(&budgets.unwrap_or_default());
                }
                return Ok(Admitted(admitted));
            }
            Ok(
                match self.take_turn(&gateways, node, is_alone, is_steady).await? {
                    Decision::Enter => Admitted(admitted),
                    Decision::Wait => Wait(match gateways.silent.as_slice() {
                        [] => format!(
                            "{WAITING}: a node joined or left in the last 10 s, or has not joined \
                             the store yet"
                        ),
                        silent => format!("{WAITING}: no answer from {}", listed(silent)),
                    }),
                    Decision::Pending(node) => Wait(format!(
                        "{WAITING}: the application controller of {node} is busy, so that node is \
                         not protected yet"
                    )),
                    Decision::Full(guest) => Hide(Event::Hidden { guest: Some(guest) }),
                    Decision::Split(node) => Hide(Event::HiddenBySplit { node }),
                },
            )
        })
    }

    fn meet<'a>(&'a self, node: &'a Runtime, peer: &'a PeerInfo) -> BoxFuture<'a, Option<Event>> {
        // Unless the connection is hidden, take the place of the visible guest on the peer. A node
        // that has started after us does not know yet that this guest is visible.
        let action = match peer.hidden {
            true => Action::Look,
            false => Action::TakePlace(self.guest(node)),
        };
        Box::pin(async move {
            let budgets = ask_one(node, &peer.name, action).await.unwrap_or_default();
            if !peer.hidden {
                self.log_protection(&budgets);
            }
            let has_defect = budgets.iter().any(|(_, budget)| budget.defect().is_some());
            let (mut seen, node) = (self.seen.lock().unpoisoned(), peer.name.clone());
            seen.had_defect |= has_defect;
            let is_news = has_defect && seen.reported.insert(node.clone());
            is_news.then_some(Event::ExEsdbDefect { node })
        })
    }

    /// A guest stays until no node with the defect has had an event for 6 s.
    fn objection_to_leaving<'a>(
        &'a self,
        node: &'a Runtime,
        peers: &'a [NodeName],
    ) -> BoxFuture<'a, Option<&'static str>> {
        let had_defect = self.seen.lock().unpoisoned().had_defect;
        let peer = peers.choose(&mut rand::rng()).filter(|_| had_defect);
        // Stay unless the peer confirms that the cluster is quiet. A failed question is a reason to
        // stay too, because it may have failed when a node went down just now.
        Box::pin(async move { (self.is_quiet(node, peer?).await != Ok(true)).then_some(STAYING) })
    }
}

impl ExEsdb {
    /// Creates the rules. `protects` says whether the guest protects the nodes with the defect.
    pub(crate) fn new(at_limit: AtGuestLimit, protects: bool) -> ExEsdb {
        let seen = Mutex::default();
        ExEsdb {
            at_limit,
            protects,
            seen,
        }
    }

    fn guest<'a>(&self, node: &'a Runtime) -> Guest<'a> {
        let (name, protects) = (node.name(), self.protects);
        Guest { name, protects }
    }

    /// Logs once that this guest protects nodes, if one of the `budgets` shows that.
    fn log_protection(&self, budgets: &[(NodeName, Budget)]) {
        let mut budgets = budgets.iter();
        if self.protects
            && budgets.any(|(_, budget)| budget.is_protected || budget.pending_for.is_some())
            && !std::mem::replace(
                &mut self.seen.lock().unpoisoned().is_protection_logged,
                true,
            )
        {
            log!(info, "{}", explanation::PROTECTING);
        }
    }

    /// Decides whether the guest `node` may become visible. Before it returns `Enter`, it takes the
    /// turn for `node` on all `gateways` that have the defect.
    async fn take_turn(
        &self,
        gateways: &Gateways<'_>,
        node: &Runtime,
        is_alone: bool,
        is_steady: bool,
    ) -> Result<Decision, RpcError> {
        let guest = self.guest(node);
        // Ask the nodes for their budgets and their replicas. Only nodes with the defect have a
        // budget, which says whether they can survive another arrival or departure. Protect them at
        // once, because the events for which the guest may have to wait can erase the store.
        let (budgets, replicas) = tokio::try_join!(
            gateways.ask(&gateways.nodes, Action::Protect(guest)),
            gateways.replicas(),
        )?;
        self.log_protection(&budgets);
        self.seen.lock().unpoisoned().had_defect |= !budgets.is_empty();
        // The guest must wait if the peer has just started and is still alone. Such a node is about
        // to meet the other nodes, and with them any guest that they already list.
        let is_new =
            is_alone && !is_steady && replicas.iter().any(|(_, node)| node.uptime < SETTLED);
        let mut silent = gateways.silent.iter();
        let is_incomplete = silent.any(|node| !budgets.is_empty() || !is_of_guest(node.name()));
        let mut result = match decide(&budgets, is_steady, guest.name, self.at_limit) {
            Decision::Pending(node) => Decision::Pending(node),
            _ if is_new && !budgets.is_empty() => Decision::Wait,
            // Do not enter while a node is silent. If it is frozen, it will handle all the events
            // that it has missed within a moment, and it may be one side of a split store.
            Decision::Enter if is_incomplete => split(&replicas).unwrap_or(Decision::Wait),
            Decision::Enter => split(&replicas).unwrap_or(Decision::Enter),
            decision => decision,
        };
        // Take the turn on the first node alone, and only then on the rest. All guests ask the same
        // node first, so only one of them goes on to the others.
        let defective: Vec<NodeName> = budgets.into_iter().map(|(node, _)| node).collect();
        let (first, rest) = defective.split_at(defective.len().min(1));
        for nodes in [first, rest] {
            if result == Decision::Enter && !nodes.is_empty() {
                let budgets = gateways.ask(nodes, Action::TakeTurn(guest)).await?;
                result = decide(&budgets, is_steady, guest.name, self.at_limit);
            }
        }
        Ok(result)
    }

    async fn is_quiet(&self, node: &Runtime, peer: &NodeName) -> Result<bool, RpcError> {
        let nodes = cluster(node, peer).await?;
        let is_steady = self.is_steady(&nodes);
        let gateways = Gateways::find(node, peer, nodes).await?;
        if gateways.nodes.is_empty() {
            return Ok(true);
        }
        let budgets = gateways.ask(&gateways.nodes, Action::Look).await?;
        Ok(is_quiet(&budgets, is_steady))
    }

    /// Notes the visible nodes of the cluster, and returns whether they were the same for 6 s.
    fn is_steady(&self, nodes: &[NodeName]) -> bool {
        let cluster = &mut self.seen.lock().unpoisoned().cluster;
        cluster.take_if(|(known, _)| known != nodes);
        let (_, since) = cluster.get_or_insert_with(|| (nodes.to_vec(), Instant::now()));
        since.elapsed() >= REMEMBERED
    }
}

/// Returns `peer` and the nodes that it lists, sorted.
pub(super) async fn cluster(runtime: &Runtime, peer: &NodeName) -> Result<Vec<NodeName>, RpcError> {
    // `all_in` skips names that are not valid for us, so that one such name does not keep us from
    // asking the other nodes.
    let mut nodes = NodeName::all_in(&call(runtime, peer, ("erlang", "nodes"), vec![]).await?);
    nodes.push(peer.clone());
    nodes.sort();
    Ok(nodes)
}
