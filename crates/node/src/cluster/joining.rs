//! Connects a node to its whole cluster before the program first acts on all nodes.
//!
//! The driver alone needs about 4 s from the first connection to the last, because it gives each
//! listed node the whole grace period. This module instead asks how long each node has run, and
//! dials most of them at once. It dials through the [`Demand`](super::Demand), so the guard times
//! and the visibility apply as to any other dial.
//!
//! An *informant* is a connected peer whose list counts as the cluster.
//!
//! | stage | a caller | the next stage |
//! |---|---|---|
//! | `Idle` | waits for an informant, until [`PATIENCE`] ends | `Dialling` |
//! | `Dialling` | waits for the lists and the dials | `Joined`, `Unanswered` or `Idle` |
//! | `Unanswered` | fails at once | `Dialling`, when an informant answers |
//!
//! One task does the asking and the dialling, so a caller that is cancelled loses no progress.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use rand::seq::IndexedRandom as _;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::{MembershipConfig, Signs, mesh};
use crate::dist::Flags;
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
/// For how long the check of a listed node's hash rings stays valid.
const RING_CHECK: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, PartialEq)]
enum Stage {
    Idle,
    Dialling,
    /// No informant has answered in time. This is one of them.
    Unanswered(NodeName),
    Joined,
    Stopped,
}

/// What the driver knows of the cluster's members.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Members {
    /// The driver has not started discovery yet.
    Unknown,
    /// A member has a visible connection.
    Connected,
    /// No member has a visible connection, and at least one is missing for this reason.
    Missing(NotJoined),
    /// No member has a visible connection, and none is missing: none is known, or this node is
    /// hidden and connected to all of them.
    NoneMissing,
}

/// What a hidden node has found out about the hash rings of a listed node.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Rings {
    /// A ring would give keys to this node.
    Accepting,
    /// The node has not answered in time, or is a release whose boot may start a ring.
    Unknown,
    /// No ring accepts this node so far, but the node has run for less than two minutes.
    HarmlessSoFar,
    Harmless,
}

impl Rings {
    fn allow_dial(self) -> bool {
        matches!(self, Rings::HarmlessSoFar | Rings::Harmless)
    }
}

/// The last check of a node's rings.
#[derive(Debug, Clone, Copy)]
struct Check {
    at: Instant,
    rings: Rings,
    /// Whether this or an earlier check has allowed a dial. If a ring appears later, we disconnect
    /// only if this is set, because otherwise the program or discovery has made the connection.
    was_allowed: bool,
}

#[derive(Debug)]
struct State {
    stage: Stage,
    /// When the node began to join.
    begun: Option<Instant>,
    members: Members,
    /// When `members` last changed.
    since: Instant,
    /// Whether the driver is dialling a configured peer.
    dials_peer: bool,
}

/// The joiner of a node.
pub(crate) struct Joining {
    /// The configured peers.
    peers: Vec<NodeName>,
    /// Whether the node has discovery or peers, and so connects by itself.
    finds_peers: bool,
    /// Whether the node was started as a hidden one. The driver then asks no peer for its list.
    started_hidden: bool,
    /// How long a member must have run before it is dialled.
    boot: Duration,
    /// Whether the stage is `Joined`. Each broadcast reads that, so it must need no lock.
    has_joined: AtomicBool,
    state: watch::Sender<State>,
    /// The last check of each listed node that is not connected, or may still start a ring.
    rings: Mutex<HashMap<NodeName, Check>>,
}

/// Returns how long a listed member must have run before it is dialled. Swarm gives work to the
/// nodes that are connected while it starts.
pub(super) fn boot_time(config: &MembershipConfig) -> Duration {
    config.grace.saturating_add(STARTUP)
}

impl Joining {
    pub(crate) fn new(
        config: &MembershipConfig,
        peers: Vec<NodeName>,
        finds_peers: bool,
        started_hidden: bool,
    ) -> Arc<Joining> {
        Arc::new(Joining {
            peers,
            finds_peers,
            started_hidden,
            boot: boot_time(config),
            has_joined: AtomicBool::new(false),
            state: watch::Sender::new(State {
                stage: Stage::Idle,
                begun: None,
                members: Members::Unknown,
                since: Instant::now(),
                dials_peer: false,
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
    pub(super) fn note(&self, members: Members, dials_peer: bool) {
        self.update(|state| {
            state.dials_peer = dials_peer;
            if state.members != members {
                (state.members, state.since) = (members, Instant::now());
            }
            // Count a node that has long been visible as joined, because the driver has dialled
            // each listed node by then. An unreachable one would only stall the first broadcast.
            let is_settled =
                state.members == Members::Connected && state.since.elapsed() > PATIENCE;
            if is_settled && state.stage == Stage::Idle {
                state.stage = Stage::Joined;
            }
        });
    }

    /// Returns the connected members. Returns the other peers only if no member is known, because a
    /// guest may be as far from the cluster as this node is.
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
                Stage::Dialling | Stage::Unanswered(_) if need == Need::Member => return Ok(()),
                Stage::Unanswered(informant) => return Err(NotJoined::Unanswered(informant)),
                Stage::Dialling => None,
                Stage::Idle => match self.informants(runtime).pop() {
                    Some(_) if need == Need::Member => return Ok(()),
                    Some(_) => {
                        self.start_dialling(runtime);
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
            _ => NotJoined::NotFound,
        }
    }

    /// Spawns the task that dials the listed nodes, unless another caller has just done so.
    fn start_dialling(self: &Arc<Self>, runtime: &Runtime) {
        // A hidden node without peers or discovery connects only where the program tells it to.
        if self.started_hidden && !self.finds_peers {
            return self.enter(Stage::Joined);
        }
        let mut is_first = false;
        self.update(|state| {
            is_first = state.stage == Stage::Idle;
            if is_first {
                state.stage = Stage::Dialling;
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

    /// Dials the nodes that the informants list, and returns the next stage. It also asks each
    /// informant that connects meanwhile, because the first one may be alone after a restart.
    async fn dial_cluster(&self, runtime: &Runtime) -> Stage {
        let (mut asked, mut dialled) = (HashSet::new(), HashSet::new());
        let (mut changes, end) = (self.state.subscribe(), after(runtime.settings().setup_time));
        loop {
            let dials_peer = changes.borrow_and_update().dials_peer;
            let mut informants = self.informants(runtime);
            informants.retain(|peer| !asked.contains(&peer.name));
            let Some(first) = informants.first() else {
                // Wait for the configured peers, too, because they may be missing from all lists.
                match dials_peer && timeout_at(end, changes.changed()).await.is_ok() {
                    true => continue,
                    false => break,
                }
            };
            let lists = join_all(
                informants
                    .iter()
                    .map(|peer| unconnected_nodes(runtime, peer)),
            );
            let lists = lists.await;
            if asked.is_empty() && lists.iter().all(Option::is_none) {
                if runtime.is_connected(&first.name) {
                    self.enter(Stage::Unanswered(first.name.clone()));
                }
                sleep(PAUSE).await;
                continue;
            }
            self.enter(Stage::Dialling);
            let mut dials = Vec::new();
            for (peer, nodes) in informants.iter().zip(lists) {
                asked.insert(peer.name.clone());
                let nodes = nodes.into_iter().flatten();
                let new = nodes.filter(|node| dialled.insert(node.clone()));
                dials.extend(new.map(|node| self.dial(runtime, &peer.name, node)));
            }
            join_all(dials).await;
        }
        // Begin again if the informants have left, or are guests that have listed a member which is
        // still not connected.
        if asked.is_empty() || self.informants(runtime).is_empty() {
            return Stage::Idle;
        }
        dialled.extend(
            self.peers
                .iter()
                .filter(|peer| *peer != runtime.name())
                .cloned(),
        );
        for node in dialled.iter().filter(|node| !runtime.is_connected(node)) {
            log!(
                warn,
                "joined the cluster without {node}, which gets no broadcasts for now"
            );
        }
        Stage::Joined
    }

    /// Dials `node`, which `informant` lists, as soon as that is safe. Returns early if the node
    /// connects by itself, as libcluster does at a heartbeat.
    async fn dial(&self, runtime: &Runtime, informant: &NodeName, node: NodeName) {
        let mut changes = self.state.subscribe();
        let dial = async {
            if self.has_booted(runtime, informant, &node).await
                && self.rings(runtime, informant, &node).await.allow_dial()
            {
                runtime.seek(&node).await;
            }
        };
        tokio::select! {
            () = dial => {}
            _ = changes.wait_for(|_| runtime.is_connected(&node)) => {}
        }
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

    /// Checks the hash rings of `node` through `informant`, if this node is hidden. For a visible
    /// node, the visibility does that before each dial. A configured peer is dialled in any case.
    async fn rings(&self, runtime: &Runtime, informant: &NodeName, node: &NodeName) -> Rings {
        if !runtime.is_hidden() || is_of_guest(node.name()) || self.peers.contains(node) {
            return Rings::Harmless;
        }
        let known = self.rings.lock().unpoisoned().get(node).copied();
        if let Some(Check { at, rings, .. }) = known
            && rings != Rings::HarmlessSoFar
            && at.elapsed() < RING_CHECK
        {
            return rings;
        }
        let own = runtime.name();
        let rings = match Signs::of(runtime, node, Some(informant), own, ANSWER).await {
            Ok(signs) if let Some(ring) = signs.ring_for(own) => {
                if known.is_none_or(|check| check.rings != Rings::Accepting) {
                    log!(warn, "staying away from {node}: {}", ring.explain(own));
                }
                Rings::Accepting
            }
            Ok(signs) if signs.may_have_ring_for(own) => return Rings::Unknown,
            Ok(signs) if !signs.is_booted => Rings::HarmlessSoFar,
            Ok(_) => Rings::Harmless,
            Err(RpcError::Timeout(_) | RpcError::NoConnection(_)) => return Rings::Unknown,
            // The node or the informant is not a BEAM, so keep what another informant has found.
            Err(_) => return known.map_or(Rings::Harmless, |check| check.rings),
        };
        let check = Check {
            at: Instant::now(),
            rings,
            was_allowed: rings.allow_dial() || known.is_some_and(|check| check.was_allowed),
        };
        self.rings.lock().unpoisoned().insert(node.clone(), check);
        rings
    }

    /// Returns whether the driver must call [`Joining::nodes_to_follow`] regularly.
    pub(super) fn follows_list(&self) -> bool {
        self.started_hidden && self.finds_peers && self.has_joined()
    }

    /// Returns an informant, and the nodes of its list that this hidden node should connect to. It
    /// also leaves a node that has started a ring since it was dialled.
    pub(super) async fn nodes_to_follow(
        &self,
        runtime: &Runtime,
    ) -> Option<(NodeName, Vec<NodeName>)> {
        let informant = self.informants(runtime).choose(&mut rand::rng())?.clone();
        let mut nodes = unconnected_nodes(runtime, &informant).await?;
        // Forget the answer of a node that has left the list, because it may return with a ring.
        self.rings.lock().unpoisoned().retain(|node, check| {
            let is_watched =
                check.was_allowed && check.rings != Rings::Harmless && runtime.is_connected(node);
            nodes.extend(is_watched.then(|| node.clone()));
            nodes.contains(node)
        });
        let checks = nodes.into_iter().map(async |node| {
            let was_connected = runtime.is_connected(&node);
            let rings = self.rings(runtime, &informant.name, &node).await;
            if rings == Rings::Accepting && was_connected {
                // Leave only once. If discovery connects the node again, each further departure
                // would move the ring's keys again.
                self.rings.lock().unpoisoned().remove(&node);
                runtime.disconnect(&node);
            }
            rings.allow_dial().then_some(node)
        });
        let nodes = join_all(checks).await.into_iter().flatten().collect();
        Some((informant.name, nodes))
    }
}

/// Returns the nodes that `informant` lists and that are not connected, or `None` if it does not
/// answer.
async fn unconnected_nodes(runtime: &Runtime, informant: &PeerInfo) -> Option<Vec<NodeName>> {
    if !informant.flags.contains(Flags::SPAWN) {
        return Some(Vec::new());
    }
    let mut nodes = match mesh::ask(runtime, &informant.name).await {
        Err(RpcError::Timeout(_) | RpcError::NoConnection(_)) => return None,
        // Count any other error as an empty list, because another question would not help.
        answer => answer.unwrap_or_default(),
    };
    nodes.retain(|node| node != runtime.name() && !runtime.is_connected(node));
    Some(nodes)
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
