//! Connects a node to its whole cluster before the program first acts on all nodes.
//!
//! The driver alone needs about 4 s from the first connection to the last, because it gives each
//! listed node the whole grace period. This module instead asks how long each node has run, and
//! dials most of them at once. It dials through the [`Demand`](super::Demand), so the guard times
//! and the visibility apply as to any other dial.
//!
//! | stage | a caller | the next stage |
//! |---|---|---|
//! | `Idle` | waits for an [informant](Joining::informants), until [`PATIENCE`] ends | `Asking` |
//! | `Asking` | waits for the list, until [`ANSWER`] after the first question | `Dialling` |
//! | `Dialling` | waits for the dials | `Joined`, or `Idle` if no informant is left |
//!
//! One task does the asking and the dialling, so a caller that is cancelled loses no progress.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all, select_ok};
use rand::seq::SliceRandom as _;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

use super::{MembershipConfig, Shared, Signs, mesh};
use crate::dist::Flags;
use crate::gossip::VerdictKind;
use crate::lock::Lock;
use crate::otp::erpc::{self, RpcError};
use crate::runtime::{Joiner, Need, NotJoined, PeerInfo, Runtime};
use crate::timer::{after, until};
use crate::{NodeName, is_of_guest, log, task};

/// How long a node waits for its first member. It exceeds the 10 s for which a visible node stays
/// out after a restart.
const PATIENCE: Duration = Duration::from_secs(15);
/// How long a node may take to answer.
const ANSWER: Duration = Duration::from_secs(5);
/// The pause before the next question, if no informant has answered.
const PAUSE: Duration = Duration::from_millis(100);
/// How long a BEAM may take to open its port, after which the grace period begins.
const STARTUP: Duration = Duration::from_secs(1);
/// How many informants are asked at once, so that a frozen one delays nothing.
const MOST_ASKED: usize = 3;
/// For how long the check of a listed node's hash rings stays valid.
const RING_CHECK: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, PartialEq)]
enum Stage {
    Idle,
    /// Callers wait until the instant for this informant, or for another one.
    Asking(NodeName, Instant),
    Dialling,
    Joined,
    Stopped,
}

/// What the driver knows of the cluster's members.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Members {
    /// The driver has not started discovery yet.
    Unknown,
    /// No member is known, except those with a hidden connection.
    NoneMissing,
    /// No member has a visible connection, and the error names one that has no connection at all.
    Missing(NotJoined),
    /// A member has a visible connection.
    Connected,
}

#[derive(Debug)]
struct State {
    stage: Stage,
    /// When the node began to join.
    begun: Option<Instant>,
    members: Members,
    /// When `members` last changed.
    since: Instant,
}

/// The joiner of a node.
pub(crate) struct Joining {
    shared: Arc<Shared>,
    /// Whether the node has discovery or peers, and so connects by itself.
    finds_peers: bool,
    /// Whether the node was started as a hidden one. The driver then asks no peer for its list.
    is_hidden: bool,
    /// How long a member must have run before it is dialled.
    boot: Duration,
    /// Whether the stage is `Joined`. Each broadcast reads that, so it must need no lock.
    has_joined: AtomicBool,
    state: watch::Sender<State>,
    /// When each unconnected node of the list was checked, and whether it has a ring that would
    /// take this node.
    rings: Mutex<HashMap<NodeName, (Instant, bool)>>,
}

/// Returns how long a listed member must have run before it is dialled. Swarm gives work to the
/// nodes that are connected while it starts.
pub(super) fn boot_time(config: &MembershipConfig) -> Duration {
    config.grace.saturating_add(STARTUP)
}

impl Joining {
    pub(crate) fn new(
        shared: &Arc<Shared>,
        config: &MembershipConfig,
        finds_peers: bool,
        is_hidden: bool,
    ) -> Arc<Joining> {
        Arc::new(Joining {
            shared: shared.clone(),
            finds_peers,
            is_hidden,
            boot: boot_time(config),
            has_joined: AtomicBool::new(false),
            state: watch::Sender::new(State {
                stage: Stage::Idle,
                begun: None,
                members: Members::Unknown,
                since: Instant::now(),
            }),
            rings: Mutex::default(),
        })
    }

    /// Changes the state, and wakes the tasks that wait for it.
    fn update(&self, change: impl FnOnce(&mut State)) {
        self.state.send_modify(|state| {
            change(state);
            let has_joined = state.stage == Stage::Joined;
            self.has_joined.store(has_joined, Ordering::Release);
        });
    }

    /// Enters `stage`, unless the node has joined or stopped.
    fn enter(&self, stage: Stage) {
        self.update(|state| {
            if !matches!(state.stage, Stage::Joined | Stage::Stopped) {
                state.stage = stage;
            }
        });
    }

    /// Notes that the node begins to look for its cluster. Only the first call counts.
    pub(crate) fn begin(&self) {
        self.update(|state| _ = state.begun.get_or_insert_with(Instant::now));
    }

    pub(super) fn stop(&self) {
        self.update(|state| state.stage = Stage::Stopped);
    }

    /// Notes what the driver knows. The driver calls this after each input, which wakes the tasks
    /// that wait for a connection.
    pub(super) fn note(&self, members: Members) {
        self.update(|state| {
            if state.members != members {
                (state.members, state.since) = (members, Instant::now());
            }
            // Count a node that has long been visible as joined, because the driver has dialled
            // each listed node by then. An unreachable one would only stall the first broadcast.
            if state.members == Members::Connected && state.since.elapsed() > PATIENCE {
                state.stage = Stage::Joined;
            }
        });
    }

    /// Returns the connected peers whose list counts as the cluster: the members, or the other
    /// peers if no member is known. A guest may be as far from the cluster as this node is.
    fn informants(&self, runtime: &Runtime) -> Vec<PeerInfo> {
        let has_list = |peer: &PeerInfo| {
            peer.flags.contains(Flags::SPAWN) && (!peer.hidden || runtime.is_hidden())
        };
        let (members, mut others): (Vec<_>, Vec<_>) = (runtime.peers().into_iter())
            .partition(|peer| peer.name.is_of_member() && has_list(peer));
        if !members.is_empty() {
            return members;
        }
        let state = self.state.borrow();
        if self.finds_peers && matches!(state.members, Members::Unknown | Members::Missing(_)) {
            return Vec::new();
        }
        // Leave out the tools that have dialled this node, such as commands and `erl_call`.
        others.retain(|peer| {
            peer.dialled || !peer.hidden || has_list(peer) && !peer.name.is_visitor()
        });
        others
    }

    async fn wait_for(self: Arc<Self>, runtime: &Runtime, need: Need) -> Result<(), NotJoined> {
        let mut changes = self.state.subscribe();
        loop {
            let (stage, begun) = {
                let state = changes.borrow_and_update();
                (state.stage.clone(), state.begun)
            };
            let deadline = match stage {
                Stage::Joined => return Ok(()),
                Stage::Stopped => return Err(NotJoined::Stopped),
                Stage::Asking(..) | Stage::Dialling if need == Need::Member => return Ok(()),
                Stage::Asking(informant, deadline) if deadline <= Instant::now() => {
                    return Err(NotJoined::Unanswered(informant));
                }
                Stage::Asking(_, deadline) => Some(deadline),
                Stage::Dialling => None,
                Stage::Idle => match self.informants(runtime).pop() {
                    Some(_) if need == Need::Member => return Ok(()),
                    Some(informant) => {
                        self.start_dialling(runtime, informant.name);
                        continue;
                    }
                    None => match begun.map(|begun| begun + PATIENCE) {
                        Some(end) if self.finds_peers && Instant::now() < end => Some(end),
                        _ => return Err(self.why_no_member()),
                    },
                },
            };
            tokio::select! {
                _ = changes.changed() => {}
                () = until(deadline) => {}
            }
        }
    }

    fn why_no_member(&self) -> NotJoined {
        let state = self.state.borrow();
        match &state.members {
            _ if state.begun.is_none() => NotJoined::NotBegun,
            Members::Missing(error) => error.clone(),
            _ if !self.finds_peers => NotJoined::NoPeers,
            _ => {
                let heard = self.shared.traffic().datagrams();
                let read = heard.of(VerdictKind::Heartbeat) + heard.of(VerdictKind::OwnEcho);
                match heard.total() > read {
                    true => NotJoined::HeartbeatsRejected,
                    false => NotJoined::NotFound,
                }
            }
        }
    }

    /// Spawns the task that dials the listed nodes, unless another caller has just done so.
    fn start_dialling(self: &Arc<Self>, runtime: &Runtime, informant: NodeName) {
        // A hidden node without peers or discovery connects only where the program tells it to.
        if self.is_hidden && !self.finds_peers {
            return self.enter(Stage::Joined);
        }
        let mut is_first = false;
        self.update(|state| {
            is_first = state.stage == Stage::Idle;
            if is_first {
                state.stage = Stage::Asking(informant, after(ANSWER));
            }
        });
        if is_first {
            let (joining, runtime) = (self.clone(), runtime.clone());
            task::spawn(async move {
                let mut changes = joining.state.subscribe();
                tokio::select! {
                    stage = joining.dial_cluster(&runtime) => joining.enter(stage),
                    _ = changes.wait_for(|state| state.stage == Stage::Stopped) => {}
                }
            });
        }
    }

    /// Dials the nodes that an informant lists, and returns the next stage.
    async fn dial_cluster(&self, runtime: &Runtime) -> Stage {
        let (informant, nodes) = loop {
            match self.ask_for_nodes(runtime).await {
                Some(Ok(answer)) => break answer,
                Some(Err(_)) if !self.has_joined() => sleep(PAUSE).await,
                _ => return Stage::Idle,
            }
        };
        self.enter(Stage::Dialling);
        let dials = nodes.iter().map(async |node| {
            let mut changes = self.state.subscribe();
            let dial = async {
                if self.has_booted(runtime, &informant, node).await
                    && !self.has_ring(runtime, &informant, node).await
                {
                    runtime.seek(node).await;
                }
            };
            // Stop waiting if the node connects by itself, as libcluster does at a heartbeat.
            tokio::select! {
                () = dial => {}
                _ = changes.wait_for(|_| runtime.is_connected(node)) => {}
            }
        });
        join_all(dials).await;
        // Begin again if the informant has left, or is a guest that has listed a member which is
        // still not connected.
        match self.informants(runtime).is_empty() {
            true => Stage::Idle,
            false => Stage::Joined,
        }
    }

    /// Asks a few informants for their nodes. Returns the first that answers, with those of its
    /// nodes that are not connected. Returns `None` if there is no informant.
    async fn ask_for_nodes(
        &self,
        runtime: &Runtime,
    ) -> Option<Result<(NodeName, Vec<NodeName>), RpcError>> {
        let mut informants = self.informants(runtime);
        informants.shuffle(&mut rand::rng());
        let has_list = |peer: &PeerInfo| peer.flags.contains(Flags::SPAWN);
        if !informants.iter().any(has_list) {
            return informants.pop().map(|peer| Ok((peer.name, Vec::new())));
        }
        let asked = informants.into_iter().filter(has_list).take(MOST_ASKED);
        let questions = asked.map(|peer| {
            Box::pin(async move {
                let mut nodes = match mesh::ask(runtime, &peer.name).await {
                    Ok(nodes) => nodes,
                    Err(error @ (RpcError::Timeout(_) | RpcError::NoConnection(_))) => {
                        return Err(error);
                    }
                    // The peer does not run the function, so another question would not help.
                    Err(_) => Vec::new(),
                };
                nodes.retain(|node| node != runtime.name() && !runtime.is_connected(node));
                Ok((peer.name, nodes))
            })
        });
        Some(select_ok(questions).await.map(|(answer, _)| answer))
    }

    /// Waits until `node`, which `informant` lists, has run for long enough to be dialled. Returns
    /// false if it has stopped or restarted meanwhile. The driver then dials it later.
    async fn has_booted(&self, runtime: &Runtime, informant: &NodeName, node: &NodeName) -> bool {
        if is_of_guest(node.name()) {
            return true;
        }
        let uptime = |limit| erpc::uptime_via(runtime, node, Some(informant), limit);
        // If the node does not tell, assume that it started when it was listed.
        let latest = after(self.boot);
        match uptime(self.boot).await {
            Some(uptime) if uptime >= self.boot => return true,
            Some(uptime) => sleep(self.boot - uptime).await,
            None => sleep_until(latest).await,
        }
        mesh::nodes_of(runtime, informant).await.contains(node)
            && (uptime(STARTUP).await).is_none_or(|uptime| uptime >= self.boot)
    }

    /// Returns whether this node is hidden, and must skip `node` because a hash ring there would
    /// or might give keys to it. For a visible node, the visibility checks that before each dial.
    async fn has_ring(&self, runtime: &Runtime, informant: &NodeName, node: &NodeName) -> bool {
        if !runtime.is_hidden() || is_of_guest(node.name()) {
            return false;
        }
        let known = self.rings.lock().unpoisoned().get(node).copied();
        if let Some((checked, has_ring)) = known
            && checked.elapsed() < RING_CHECK
        {
            return has_ring;
        }
        let own = runtime.name();
        let signs = match Signs::of(runtime, node, Some(informant), own, ANSWER).await {
            Ok(signs) => signs,
            Err(RpcError::Timeout(_) | RpcError::NoConnection(_)) => return true,
            // Dial a node that can never be checked, because it or the informant is not a BEAM.
            Err(_) => return false,
        };
        let ring = signs.ring_for(own);
        if let Some(ring) = ring.filter(|_| known.is_none_or(|(_, had_ring)| !had_ring)) {
            log!(warn, "staying away from {node}: {}", ring.explain(own));
        }
        // Ask a young node again each time, because its ring may be about to start.
        if ring.is_some() || signs.is_complete && signs.is_booted {
            let checked = (Instant::now(), ring.is_some());
            self.rings.lock().unpoisoned().insert(node.clone(), checked);
        }
        signs.may_have_ring_for(own)
    }

    /// Returns whether the driver must call [`Joining::nodes_to_follow`] regularly.
    pub(super) fn follows_list(&self) -> bool {
        self.is_hidden && self.finds_peers && self.has_joined()
    }

    /// Returns an informant, and the nodes of its list that this hidden node should connect to.
    pub(super) async fn nodes_to_follow(
        &self,
        runtime: &Runtime,
    ) -> Option<(NodeName, Vec<NodeName>)> {
        let (informant, mut nodes) = self.ask_for_nodes(runtime).await?.ok()?;
        // Forget the nodes that have connected or left, because they may return with a new ring.
        (self.rings.lock().unpoisoned()).retain(|node, _| nodes.contains(node));
        let checks = nodes
            .iter()
            .map(|node| self.has_ring(runtime, &informant, node));
        let mut have_rings = join_all(checks).await.into_iter();
        nodes.retain(|_| have_rings.next() == Some(false));
        Some((informant, nodes))
    }
}

impl Joiner for Joining {
    fn has_joined(&self) -> bool {
        self.has_joined.load(Ordering::Acquire)
    }

    fn wait(
        self: Arc<Self>,
        runtime: &Runtime,
        need: Need,
    ) -> BoxFuture<'_, Result<(), NotJoined>> {
        Box::pin(self.wait_for(runtime, need))
    }
}
