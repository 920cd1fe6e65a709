//! Delays the first visible connection until it cannot harm the cluster.
//!
//! A BEAM gets a `nodeup` for each connection of a visible node, and a `nodedown` for each loss.
//! ExESDB survives only a few of them in a row. So this node neither announces its name nor dials a
//! BEAM before it has asked one through a [temporary hidden node](hidden_node). The [`Admission`]
//! knows what to ask, [`State`] decides what follows from the answers, and the rest does the I/O.
//! In a cluster without ExESDB, the first answer makes the node visible, unless a node there has
//! one of the [libraries] that would give work to it.
//!
//! Until then, a BEAM that dials our name is refused. After this node has restarted, Swarm on the
//! BEAMs keeps dialling that name for ten seconds. If no peer can be asked, BEAMs may connect once
//! these ten seconds are over, and this node still asks those that it finds itself. A node that is
//! visible already does not wait for that. Guests, and nodes in C and Java, may always connect.
//!
//! # Terms
//! - To *ask* a peer is to call it to find out whether this node may become visible. Its answer
//!   *covers* the peer and the nodes that it lists.
//! - A node *restricts* guests if it runs ExESDB or its gateway, which limits when a guest may
//!   connect or leave.
//! - An *admission* is the answer of such a cluster that this node may become visible now.
//! - A peer is *permitted* if this node may connect to it without another question. A permission
//!   *lapses* if the peer may have restarted since its answer.
//! - This node is *decided* while it is visible or has had to hide.
//! - This node *seeks* if it expects a peer that it can ask: it has discovery, configured peers or
//!   a parent, or it has just restarted.
//! - A *caller* is a BEAM that dials this node or its hidden node.
//! - The *form* of a node name is short or long.
//!
//! # Who asks
//! | when | method | over which connection | for how long |
//! |---|---|---|---|
//! | we want to dial a node | `permit` | a hidden one that we open | until the answer is final |
//! | a BEAM dials our name | `accepts` | the same | 2 s, or 5 s once that has connected |
//! | it was last seen without ExESDB | `accepts` | the same | 300 ms, or 5 s as above |
//! | we hear a member while undecided | `ask_discovered` | the same | until the answer is final |
//! | we hear a new or lost one beside ExESDB | `ask_discovered` | the same | until it is final |
//! | a BEAM dials the hidden node | `ask_caller` | the one that it has opened | the same |
//! | we hide, every 3 s | `ask_again` | our own | one question |
//!
//! The first five rows call `dial_and_ask`, which first tries a member that lists the node.
//! All rows lead to `ask`, and stop as soon as any answer covers their node. `ask` holds the lock
//! `question` once the peer has said that it is a BEAM, so only one is asked about ExESDB at a
//! time. A silent peer is asked without that lock. A connection under our own name, for a peer that
//! has refused the hidden node, first takes that peer's lock in `own_name`.
//!
//! # Example
//! The peers `app` and `store` are given, and belong to different clusters.
//!
//! | time | what happens |
//! |---|---|
//! | 0 s | `permit` dials both under the name `remsh16` |
//! | 0.1 s | `app` knows of no ExESDB, so our own dial of it begins |
//! | 0.2 s | a node beside `store` has just restarted, so `ask` repeats its question |
//! | 6 s | `store` admits us, so we dial it, and accept the nodes that it lists |
//! | 7.1 s | the hidden node stops |

mod asking;
mod hidden_node;
#[cfg(test)]
mod histories;
mod libraries;
mod state;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, select_ok};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use self::hidden_node::HiddenNode;
pub(crate) use self::hidden_node::ListenAt;
pub(super) use self::state::Action;
use self::state::{AskAs, PATIENCE, State};
pub(crate) use self::state::{Config, PeerAnswer};
use super::{Event, Refusal, RefusalKind};
use crate::otp::erpc::{self, Request, RpcError};
use crate::runtime::{DialError, Hiding, PeerAddress, PeerEvent, PeerInfo, Runtime, WeakRuntime};
use crate::timer::until;
use crate::{NodeName, log};

/// How long a peer may take to answer. Usually that takes milliseconds.
const ANSWER: Duration = Duration::from_secs(2);
/// How long a returning BEAM without ExESDB waits for our question to begin. Behind a firewall or a
/// slow link it then connects unchecked, because its libcluster connects no other node meanwhile.
const REACH: Duration = Duration::from_millis(300);
/// How long a BEAM that dials us waits in total for our decision while we are asking it. The BEAM
/// itself gives up after its `net_setuptime`, 7 s.
const LATE_ANSWER: Duration = Duration::from_secs(5);
/// How often the hidden node dials a peer that closes its connections.
const ATTEMPTS: usize = 5;

/// Knows whether the arrival or the departure of `node` would harm a cluster.
pub(crate) trait Admission: Send + Sync {
    /// Returns whether a node with these applications restricts guests.
    fn restricts(&self, applications: &[&str]) -> bool;

    /// Asks the BEAM `peer` whether `node` may become visible, and takes the turn for `node` if
    /// that is needed. `node` is the guest. `over` is the node whose connection to `peer` is used,
    /// usually the guest's temporary hidden node. As soon as it finds nodes that
    /// [restrict](Visibility::restrict) guests, it reports them to `visibility`.
    fn ask<'a>(
        &'a self,
        visibility: &'a Visibility,
        node: &'a Runtime,
        over: &'a Runtime,
        peer: &'a NodeName,
    ) -> BoxFuture<'a, Result<PeerAnswer, RpcError>>;

    /// Examines a connected peer that restricts guests. Returns an event if there is news.
    fn meet<'a>(&'a self, node: &'a Runtime, peer: &'a PeerInfo) -> BoxFuture<'a, Option<Event>>;

    /// Returns why `node` should not leave now. `peers` are connected, and restrict guests.
    fn objection_to_leaving<'a>(
        &'a self,
        node: &'a Runtime,
        peers: &'a [NodeName],
    ) -> BoxFuture<'a, Option<&'static str>>;
}

/// Decides whether this node may be visible. The node consults it before it dials, accepts a
/// connection, or announces a name in a heartbeat.
pub(crate) struct Visibility {
    node: WeakRuntime,
    admission: Box<dyn Admission>,
    config: Config,
    begun: Instant,
    /// Where BEAMs can dial the hidden node, if they can.
    listen_at: Option<ListenAt>,
    state: watch::Sender<State>,
    hidden_node: watch::Sender<Option<Arc<HiddenNode>>>,
    /// Held by the task that asks a peer about ExESDB, so that only one task asks at a time. A
    /// second task would mistake the turn that the first has taken for another guest's, and wait.
    question: Mutex<()>,
    /// One lock for each peer, held by the task that asks that peer under our own name. A second
    /// connection under the same name would make the peer drop the first.
    own_name: std::sync::Mutex<HashMap<NodeName, Arc<Mutex<()>>>>,
}

impl Visibility {
    pub(crate) fn new(
        node: &Runtime,
        admission: impl Admission + 'static,
        config: Config,
        listen_at: Option<ListenAt>,
    ) -> Arc<Visibility> {
        let begun = Instant::now();
        Arc::new(Visibility {
            node: node.downgrade(),
            admission: Box::new(admission),
            config,
            begun,
            listen_at,
            state: watch::Sender::new(State::new(begun, config)),
            hidden_node: watch::Sender::new(None),
            question: Mutex::default(),
            own_name: std::sync::Mutex::default(),
        })
    }

    /// Changes the state, and wakes the tasks that wait for it.
    fn update<T: Default>(&self, change: impl FnOnce(&mut State, Instant) -> T) -> T {
        let mut result = T::default();
        self.state
            .send_modify(|state| result = change(state, Instant::now()));
        result
    }

    /// Changes the state like [`Visibility::update`], and then makes `node` hidden or visible. It
    /// does so under the same lock, before a waiting task can dial.
    fn decide<T: Default>(
        &self,
        node: &Runtime,
        change: impl FnOnce(&mut State, Instant) -> T,
    ) -> T {
        self.update(|state, now| {
            let result = change(state, now);
            node.set_hidden(state.why_hidden().map(|reason| Hiding {
                reason: reason.to_string(),
                is_for_exesdb: !matches!(reason, Event::HiddenByLibrary { .. }),
            }));
            result
        })
    }

    async fn wait_for(&self, holds: impl FnMut(&State) -> bool) {
        // Ignore the error. It occurs only if the sender is dropped, and `self` owns the sender.
        let _ = self.state.subscribe().wait_for(holds).await;
    }

    /// Runs `work`, but cancels it and returns `Ok` as soon as this node may connect to `peer`.
    async fn unless_permitted<E>(
        &self,
        peer: &NodeName,
        work: impl Future<Output = Result<(), E>>,
    ) -> Result<(), E> {
        tokio::select! {
            biased;
            () = self.wait_for(|state| state.permits(peer)) => Ok(()),
            result = work => result,
        }
    }

    /// Waits like [`Visibility::permit_without_limit`], but fails if `peer` still does not answer
    /// after [`PATIENCE`]. It is for a dial whose result the program is waiting for.
    pub(crate) async fn permit(
        self: &Arc<Self>,
        peer: &NodeName,
        address: PeerAddress,
    ) -> Result<(), DialError> {
        let stays_silent = async {
            sleep(PATIENCE).await;
            self.wait_for(|state| state.is_silent(peer)).await;
        };
        tokio::select! {
            permitted = self.permit_without_limit(peer, address) => return permitted,
            () = stays_silent => {}
        }
        let addresses = self.running_node(peer)?.look_up(peer, address).await?;
        Err(DialError::Connect {
            peer: peer.clone(),
            address: *addresses.first().unwrap_or(&([0, 0, 0, 0], 0).into()),
            error: "it does not answer calls".to_owned(),
            silent: true,
        })
    }

    /// Waits until this node may dial `peer`, which is at `address`.
    ///
    /// This node gets the permission if `peer`, or a BEAM that lists it, has answered our question,
    /// or if `peer` or its EPMD has shown that `peer` cannot answer. If `peer` refuses the hidden
    /// node, this node asks under its own name. A returning peer that had no ExESDB is also
    /// permitted after a timeout, and without a question if it refuses or closes hidden connections.
    ///
    /// # Errors
    /// Returns the error of the hidden connection, because a visible one would fail the same way.
    pub(super) async fn permit_without_limit(
        self: &Arc<Self>,
        peer: &NodeName,
        address: PeerAddress,
    ) -> Result<(), DialError> {
        let own = self.running_node(peer)?.name().clone();
        self.state.borrow().check_dial(&own, peer)?;
        self.confirm_admission().await;
        if !self.running_node(peer)?.is_connected(peer) {
            self.update(|state, now| state.connecting(now, peer));
        }
        let asking = async {
            if let Some(error) = self.update(|state, now| state.take_unreported(now, peer)) {
                return Err(error);
            }
            let name = self.state.borrow().ask_as(peer);
            // Ask EPMD first whether the peer is a BEAM only if this node is already visible or
            // hidden. Before that, the extra look-up would delay each join, so `ask` makes it only
            // if the peer does not answer.
            let is_decided = self.state.borrow().is_decided();
            let asked = self.ask_until_booted(peer, address, name, is_decided).await;
            match asked.as_ref().map_err(kind_of) {
                Err(kind) if self.state.borrow().tries_own_name(name, kind) => {
                    self.ask_until_booted(peer, address, AskAs::OwnName, false)
                        .await
                }
                _ => asked,
            }
        };
        self.unless_permitted(peer, asking).await?;
        self.state.borrow().check_dial(&own, peer)
    }

    /// Returns whether the BEAM `peer`, which has dialled us and proven the cookie, may connect. If
    /// this node has just started, it first waits briefly for an answer from any peer. If no answer
    /// covers `peer`, the hidden node tries to ask `peer` itself, at `address`.
    pub(crate) async fn accepts(self: &Arc<Self>, peer: &NodeName, address: PeerAddress) -> bool {
        if self.avoids(peer) {
            return false;
        }
        let deadline = Instant::now() + LATE_ANSWER;
        // Wait until `LATE_ANSWER` only if no question to this peer was open before this dial. A
        // peer that never answers dials again at each heartbeat, and each long wait would block its
        // libcluster process.
        let may_be_late = !self.state.borrow().owes_answer(peer);
        if self.config.seeks {
            let is_known =
                |state: &State| state.has_answer() || state.is_booting(Instant::now(), peer);
            let _ = timeout_at(self.begun + ANSWER, self.wait_for(is_known)).await;
        }
        self.update(|state, now| state.connecting(now, peer));
        self.confirm_admission().await;
        if !self.state.borrow().asks_caller(Instant::now(), peer) {
            // The peer itself is not asked. Before refusing it, ask a connected member that lists
            // it: even an undecided node may still have visible connections. If we cannot dial the
            // peer, and it does not hear our heartbeats, only a member can ever answer for it.
            if !self.state.borrow().accepts(Instant::now(), peer) {
                self.ask_second_hand(peer).await;
                self.wait_for_member(peer, deadline).await;
            }
            return self.state.borrow().accepts(Instant::now(), peer);
        }
        // Ask through the hidden node. A dial under our own name would collide with the peer's
        // dial, which is waiting for this decision.
        let asked = self.dial_and_ask(peer, address, AskAs::HiddenNode, false);
        let mut asked = std::pin::pin!(self.unless_permitted(peer, asked));
        // Only borrow the future, so that the question stays open after the timeout. The decision
        // below depends on whether the peer still owes an answer.
        let asked_in_time = tokio::select! {
            biased;
            asked = timeout(ANSWER, &mut asked) => asked,
            true = self.is_out_of_reach(peer) => return true,
        };
        let mut has_answered = matches!(asked_in_time, Ok(Ok(())));
        // Extend the wait to `LATE_ANSWER` only if the hidden node has connected and is already
        // asking the peer. If connecting got more time too, the question to a more distant peer
        // would start late, and we would refuse that peer in the middle of its answer.
        if asked_in_time.is_err() && may_be_late && self.state.borrow().owes_answer(peer) {
            has_answered = matches!(timeout_at(deadline, &mut asked).await, Ok(Ok(())));
            // Refuse the peer and dial it back if it has not answered, or if this node must hide.
            // In the second case, the waiting handshake has offered the flags of a visible node.
            if !has_answered || self.is_hiding() {
                self.update(|state, _| state.refuse_late_caller(peer));
                return false;
            }
        }
        if has_answered && self.update(|state, now| state.refuses_for_boot(now, peer)) {
            return false;
        }
        self.wait_for_member(peer, deadline).await;
        // If the peer has refused the hidden node, reject its dial and dial back, because we can
        // ask it under our own name only after its dial has ended. Skip this if we are already
        // visible or hidden: a BEAM that calls `Node.connect/1` only once would see that call fail.
        if matches!(asked_in_time, Ok(Err(error)) if is_refusal(&error))
            && !self.state.borrow().is_decided()
        {
            self.update(|state, _| state.call_back(peer));
            return false;
        }
        // Wait until the peer is permitted, for at most `ANSWER` after our start. An answer from
        // another cluster may have ended the first wait above early, and this peer must still get
        // its full time to dial the hidden node.
        if self.config.seeks {
            let is_permitted = self.wait_for(|state| state.permits(peer));
            let _ = timeout_at(self.begun + ANSWER, is_permitted).await;
        }
        self.update(|state, now| state.decide_on_caller(now, peer, self.listen_at.is_some()))
    }

    /// Waits for [`REACH`], and returns whether `caller` may then connect without a question.
    async fn is_out_of_reach(&self, caller: &NodeName) -> bool {
        sleep(REACH).await;
        self.state.borrow().accepts_unasked(Instant::now(), caller)
    }

    /// Waits until `deadline` for a member that is still being asked about `caller`, unless
    /// `caller` may connect without its answer.
    async fn wait_for_member(&self, caller: &NodeName, deadline: Instant) {
        let is_over =
            |state: &State| !state.is_asking_about(caller) || state.accepts(Instant::now(), caller);
        let _ = timeout_at(deadline, self.wait_for(is_over)).await;
    }

    /// Records the connected `beams`, which have proven the cookie. Their names decide whether ours
    /// has the right form, short or long.
    pub(super) fn met(&self, own: &NodeName, beams: &[NodeName]) {
        self.update(|state, _| state.met(own, beams));
    }

    /// Waits until this node should be renamed because a BEAM has the other form of name, short or
    /// long, and returns that BEAM's name. This node then does not become visible under its current
    /// name unless [`Visibility::keep_name`] is called.
    pub(crate) async fn wanted_form(&self) -> Option<NodeName> {
        self.wait_for(|state| state.renames_like().is_some()).await;
        self.state.borrow().renames_like().cloned()
    }

    pub(crate) fn keep_name(&self) {
        self.update(|state, _| state.keep_name());
    }

    /// Returns why this node has not joined yet, if it has tried to.
    pub(crate) fn why_waiting(&self) -> Option<String> {
        self.state.borrow().why_waiting().map(str::to_owned)
    }

    pub(super) fn is_restricted_by(&self, applications: &[&str]) -> bool {
        self.admission.restricts(applications)
    }

    /// Notes that `nodes` restrict guests.
    pub(super) fn restrict(&self, node: &Runtime, nodes: &[NodeName]) {
        self.update(|state, _| state.restrict(nodes, |peer| node.is_connected(peer)));
    }

    /// Marks the `suspected` nodes, which have answered only a part of a question, as possibly
    /// running ExESDB. Removes that mark from the `answered` nodes, which have answered all of it.
    pub(super) fn suspect(&self, suspected: &[NodeName], answered: &[NodeName]) {
        self.update(|state, _| state.suspect(suspected, answered));
    }

    /// Notes that the connected `peer` restricts guests. Returns what users should hear of it.
    pub(super) async fn meet(&self, node: &Runtime, peer: &PeerInfo) -> Option<Event> {
        // Record the restriction only if this node is already visible or hidden. A node that has
        // never been able to ask would otherwise refuse all BEAMs, and become unreachable.
        if self.state.borrow().is_decided() {
            self.restrict(node, std::slice::from_ref(&peer.name));
        }
        self.admission.meet(node, peer).await
    }

    /// Returns the nodes that restrict guests, and to which `node` has a visible connection.
    fn restricting_peers(&self, node: &Runtime) -> Vec<NodeName> {
        let (peers, state) = (node.peers().into_iter(), self.state.borrow());
        let restricting = peers.filter(|peer| !peer.hidden && state.restricts(&peer.name));
        restricting.map(|peer| peer.name).collect()
    }

    /// Returns whether `node` may have to [wait](Visibility::wait_to_leave) before it leaves.
    pub(crate) fn is_restricted(&self, node: &Runtime) -> bool {
        !self.restricting_peers(node).is_empty()
    }

    /// Returns whether one of `nodes`, which restrict guests, still lists this node. It checks that
    /// with a call over the visible connection, because a guest that was frozen or cut off still
    /// has connections that its peers closed long ago.
    pub(super) async fn is_listed(&self, node: &Runtime, nodes: &[NodeName]) -> bool {
        let mut peers = self.restricting_peers(node);
        peers.retain(|peer| nodes.contains(peer));
        let ping = |peer| {
            let request = Request::of(peer, ("erlang", "node"), Vec::new());
            Box::pin(erpc::call(node, request.timeout(ANSWER)))
        };
        !peers.is_empty() && select_ok(peers.iter().map(ping)).await.is_ok()
    }

    /// Checks each admission that is older than `ARRIVAL`, and discards it if no ExESDB node of
    /// that cluster lists us any more. Another guest may have become the visible one there.
    async fn confirm_admission(&self) {
        let admissions = self.state.borrow().doubtful_admissions(Instant::now());
        for (admitted, nodes) in admissions {
            if let Some(node) = self.node.upgrade()
                && !self.is_listed(&node, &nodes).await
            {
                self.update(|state, now| state.unlisted(now, admitted));
            }
        }
    }

    /// Notes that `node` has lost its visible connection to `peer`.
    pub(super) fn connection_lost(&self, node: &Runtime, peer: &NodeName) {
        self.update(|state, _| state.lost(peer));
        let (peers, admissions) = (
            self.restricting_peers(node),
            self.state.borrow().admissions(),
        );
        for (admitted, nodes) in admissions {
            if !nodes.iter().any(|node| peers.contains(node)) {
                self.update(|state, now| state.unlisted(now, admitted));
            }
        }
    }

    /// Waits until this node can leave without harm. It makes and accepts no new connections.
    pub(crate) async fn wait_to_leave(&self, node: &Runtime) {
        self.update(|state, _| state.leave());
        let mut is_explained = false;
        loop {
            let peers = self.restricting_peers(node);
            let Some(objection) = self.admission.objection_to_leaving(node, &peers).await else {
                return;
            };
            if !std::mem::replace(&mut is_explained, true) {
                log!(info, "{objection}");
            }
            pause().await;
        }
    }
}

/// The methods that the driver calls.
impl Visibility {
    /// Returns the next order.
    pub(super) fn poll(&self) -> Option<Action> {
        let mut action = None;
        self.state.send_if_modified(|state| {
            action = state.poll(Instant::now());
            false
        });
        action
    }

    /// Returns a future that waits until the state changes after this call, or has work to do.
    pub(super) fn changed(&self) -> impl Future<Output = ()> + use<> {
        let mut state = self.state.subscribe();
        async move {
            let wakeup = state.borrow().next_wakeup();
            tokio::select! {
                _ = state.changed() => {}
                () = until(wakeup) => {}
            }
        }
    }

    /// Returns the name that our heartbeats may contain.
    pub(super) fn announced(&self, own: &NodeName) -> Option<NodeName> {
        self.state.borrow().announced(own).cloned()
    }

    pub(super) fn is_asking(&self) -> bool {
        self.state.borrow().is_asking()
    }

    /// Returns a member that is connected to the temporary hidden node, but not to this node.
    pub(super) fn asked_member(&self) -> Option<NodeName> {
        let (node, hidden) = (self.node.upgrade()?, self.hidden_node.borrow().clone()?);
        let mut peers = hidden.runtime().peers().into_iter().map(|peer| peer.name);
        peers.find(|peer| peer.is_of_member() && !node.is_connected(peer))
    }

    pub(super) fn is_hiding(&self) -> bool {
        self.state.borrow().why_hidden().is_some()
    }

    /// Records that discovery has found `node`. Returns whether it must be
    /// [asked](Visibility::ask_discovered).
    pub(super) fn heard(&self, node: &NodeName) -> bool {
        self.update(|state, now| state.heard(now, node))
    }

    /// Notes that a visible connection to `peer` has come up.
    pub(super) fn connected(&self, peer: &NodeName) {
        self.update(|state, now| state.connected(now, peer));
    }

    /// Notes that the connected `peer` lists `nodes`.
    pub(super) fn listed_together(&self, peer: &NodeName, nodes: &[NodeName]) {
        self.update(|state, _| state.listed_together(peer, nodes));
    }

    pub(super) fn credentials_changed(&self) {
        self.update(|state, _| state.credentials_changed());
    }

    /// Starts the hidden node, if one is needed. Returns what happens to its connections.
    pub(crate) async fn start_hidden_node(
        &self,
        node: &Runtime,
    ) -> Option<UnboundedReceiver<PeerEvent>> {
        if self.state.borrow().is_decided() || self.hidden_node.borrow().is_some() {
            return None;
        }
        let (hidden, events) = HiddenNode::start(node, self.listen_at).await;
        self.update(|state, now| state.registered(now, hidden.registered_name()));
        self.hidden_node.send_replace(Some(Arc::new(hidden)));
        Some(events)
    }

    pub(super) fn stop_hidden_node(&self) {
        let Some(hidden) = self.hidden_node.send_replace(None) else {
            return;
        };
        // Close the hidden node's connections to the peers that need no more questions. A task that
        // still asks a silent peer keeps the hidden node running, and the other peers should not
        // list it for that long.
        for peer in hidden.runtime().peers() {
            if self.state.borrow().permits(&peer.name) {
                hidden.runtime().disconnect(&peer.name);
            }
        }
    }

    /// Notes that EPMD has lost our names.
    pub(super) fn unregistered(&self) {
        self.update(|state, now| state.registered(now, None));
    }

    /// Registers the hidden node with the EPMD that has taken the place of the lost one.
    pub(super) async fn register_again(&self) {
        let hidden = self.hidden_node.borrow().clone();
        if let Some(hidden) = hidden.filter(|_| !self.state.borrow().is_decided()) {
            hidden.register_again().await;
            self.update(|state, now| state.registered(now, hidden.registered_name()));
        }
    }
}

/// Returns whether the peer was reached, and did not accept the name that dialled.
fn is_refusal(error: &DialError) -> bool {
    matches!(
        kind_of(error),
        RefusalKind::Cookie | RefusalKind::NotAllowed
    )
}

fn kind_of(error: &DialError) -> RefusalKind {
    Refusal::from(error).kind
}

/// Waits between two questions or connections, so that guests do not stay in step.
async fn pause() {
    sleep(Duration::from_millis(rand::random_range(300..600))).await;
}
