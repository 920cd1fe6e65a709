//! Asks a peer whether this node may become visible or leave, and claims its turn where that is
//! needed.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::budget::{AtGuestLimit, Verdict, is_quiet, split, verdict};
use super::listing::ExEsdbNodes;
use crate::NodeName;
use crate::cluster::exesdb::{Action, Gateways, LIMIT, call};
use crate::dist::Flags;
use crate::otp::erpc::{self, RpcError};
use crate::runtime::Runtime;
use crate::term::Term;

/// A node has booted, and has met the other nodes of its cluster, after this time even on a busy
/// host.
const SETTLED: Duration = Duration::from_secs(60);

/// What a peer says about its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Admission {
    /// The peer is a guest, or is made of `ei` or JInterface. It knows nothing about the cluster.
    NoBeam,
    /// No node has the code of ExESDB.
    NoExEsdb,
    /// The verdict of the nodes that have it. With [`Verdict::Enter`], the turn is ours.
    ExEsdb(Verdict),
}

/// Asks `peer`, which `runtime` is connected to, on behalf of `guest`. Adds the nodes that
/// have ExESDB to `known`.
pub(super) async fn ask(
    runtime: &Runtime,
    peer: &NodeName,
    guest: &Runtime,
    at_limit: AtGuestLimit,
    known: &ExEsdbNodes,
) -> Result<Admission, RpcError> {
    // Every BEAM runs functions for others.
    if !runtime.peer_can(peer.atom(), Flags::SPAWN) {
        return Ok(Admission::NoBeam);
    }
    let machine = vec![Term::atom("machine")];
    let (machine, nodes) = tokio::try_join!(
        call(runtime, peer, ("erlang", "system_info"), machine),
        cluster(runtime, peer),
    )?;
    if machine == Term::charlist("beamlink") {
        return Ok(Admission::NoBeam);
    }
    let (is_alone, is_steady) = (nodes.len() == 1, known.is_steady(&nodes));
    let Some(gateways) = Gateways::find(runtime, peer, nodes).await? else {
        return Ok(Admission::NoExEsdb);
    };
    known.add(guest, &gateways.nodes);
    // A BEAM may have dialled the guest while nobody could be asked. It is too late to hide then.
    if known.list(guest).await {
        return Ok(Admission::ExEsdb(Verdict::Enter));
    }
    let own = guest.name();
    let (budgets, replicas) = tokio::try_join!(
        gateways.ask(&gateways.nodes, Action::Look),
        gateways.replicas(),
    )?;
    (known.had_defect).fetch_or(!budgets.is_empty(), Ordering::Relaxed);
    let mut result = match verdict(&budgets, is_steady, own, at_limit) {
        Verdict::Enter => split(&replicas).unwrap_or(Verdict::Enter),
        verdict => verdict,
    };
    // A frozen node handles all events that it has missed within a moment.
    if gateways.is_incomplete && !budgets.is_empty() && result == Verdict::Enter {
        result = Verdict::Wait;
    }
    // A node that has just started is about to meet the others, and a guest that they list.
    if is_alone && !is_steady && !budgets.is_empty() {
        let uptime = erpc::uptime(runtime, peer, LIMIT).await;
        if uptime.is_none_or(|uptime| uptime < SETTLED) {
            result = Verdict::Wait;
        }
    }
    // All guests ask the same node first, so that only one of them goes on to the others.
    let defective: Vec<NodeName> = budgets.into_iter().map(|(node, _)| node).collect();
    let (first, rest) = defective.split_at(defective.len().min(1));
    for nodes in [first, rest] {
        if result == Verdict::Enter && !nodes.is_empty() {
            let budgets = gateways.ask(nodes, Action::Claim(own)).await?;
            result = verdict(&budgets, is_steady, own, at_limit);
        }
    }
    Ok(Admission::ExEsdb(result))
}

/// Asks `peer` whether the visible `guest` can leave without using up the restart budget.
pub(super) async fn may_leave(
    guest: &Runtime,
    peer: &NodeName,
    known: &ExEsdbNodes,
) -> Result<bool, RpcError> {
    let nodes = cluster(guest, peer).await?;
    let is_steady = known.is_steady(&nodes);
    let Some(gateways) = Gateways::find(guest, peer, nodes).await? else {
        return Ok(true);
    };
    let budgets = gateways.ask(&gateways.nodes, Action::Look).await?;
    Ok(is_quiet(&budgets, is_steady))
}

/// Returns `peer` and the nodes that it lists, sorted.
async fn cluster(runtime: &Runtime, peer: &NodeName) -> Result<Vec<NodeName>, RpcError> {
    let listed = call(runtime, peer, ("erlang", "nodes"), vec![]).await?;
    let mut nodes = NodeName::all_in(&listed);
    nodes.push(peer.clone());
    nodes.sort();
    Ok(nodes)
}
