//! The entrance: keeps a visible node out of sight until its coming harms nobody.
//!
//! Every connection of a visible node is a `nodeup` at a real node and every loss a `nodedown`.
//! Four of them within six seconds make an ExESDB node with [the defect](super::exesdb) reset its
//! store. So a node sends no heartbeat under its own name, and dials no BEAM, before it has
//! [asked one](admission) over a hidden connection.
//!
//! Until then a BEAM that dials us by our name is refused: after a quick restart, Swarm does so for
//! ten seconds. If no peer can be asked, BEAMs may find this node once these ten seconds are over,
//! and it still asks those that it finds itself. Guests connect to each other at any time, and so
//! do nodes in C and Java.

mod admission;
mod budget;
mod decision;
mod listing;
mod refusals;
mod scout;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rand::seq::IteratorRandom as _;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use self::admission::Admission;
pub use self::budget::AtGuestLimit;
use self::budget::Verdict;
use self::decision::Situation;
pub(super) use self::decision::Standing;
use self::listing::ExEsdbNodes;
use self::refusals::{Refusal, Refusals};
use self::scout::Scout;
pub(crate) use self::scout::{ScoutAddress, is_scout};
use super::Event;
use crate::NodeName;
use crate::lock::Lock;
use crate::log;
use crate::otp::erpc::RpcError;
use crate::runtime::{DialError, PeerAddress, PeerEvent, Runtime, WeakRuntime};

/// The time between two questions whether our turn has come, and between two connections to a
/// peer, in milliseconds.
const PAUSE: std::ops::Range<u64> = 300..600;
/// How long a guest waits for its turn before it joins as a hidden node. Some forty guests that
/// [stay visible](AtGuestLimit::StayVisible) can be before it.
const PATIENCE: Duration = Duration::from_secs(300);

/// How long this node may take to connect after it was let in. The nodes keep its place for 10 s.
const ARRIVAL: Duration = Duration::from_secs(7);

/// How long a BEAM that dials us waits until we have asked a peer. Usually that takes milliseconds.
const FIRST_ANSWER: Duration = Duration::from_secs(2);

/// How often the scout connects to a peer that ends its connections, before this node does without an answer.
const ATTEMPTS: usize = 5;

/// What an entrance is made of.
pub(crate) struct EntranceSettings {
    /// From then on our last run is so long ago that nobody takes our coming for a flap.
    pub(crate) free_at: Instant,
    /// Whether nobody is asked, as for a hidden node.
    pub(crate) is_open: bool,
    /// Whether this node looks for peers, so that there will be somebody to ask.
    pub(crate) seeks: bool,
    pub(crate) at_limit: AtGuestLimit,
    /// Where BEAMs can dial the scout, if they can.
    pub(crate) door: Option<ScoutAddress>,
}

/// Whether this node may be seen. Everything that makes it visible asks here first.
pub(crate) struct Entrance {
    node: WeakRuntime,
    settings: EntranceSettings,
    begun: Instant,
    standing: watch::Sender<Standing>,
    /// Whether a peer was found that the scout cannot connect to.
    has_failed: AtomicBool,
    refusals: Refusals,
    /// Peers that are being asked, or whose answer makes us wait.
    asking: AtomicUsize,
    /// Whether the user knows why we wait.
    is_reported: AtomicBool,
    /// Whether this node waits for a quiet moment to stop.
    is_leaving: AtomicBool,
    exesdb: ExEsdbNodes,
    /// When this node was last let in.
    opened_at: Mutex<Instant>,
    /// The event that tells why this node is hidden.
    hidden: Mutex<Event>,
    /// Held by the one task that asks for our turn: another would take it for that of another guest.
    turn: tokio::sync::Mutex<()>,
    /// Held by the one task that asks a BEAM which has dialled us.
    dialled: tokio::sync::Mutex<()>,
    scout: watch::Sender<Option<Arc<Scout>>>,
    door: Mutex<Access>,
}

/// Whether BEAMs can come to be asked.
enum Access {
    /// They may dial this node, the scout, instead of us.
    Door(NodeName),
    /// They have not been able to since then.
    NoneSince(Instant),
}

impl Entrance {
    pub(crate) fn new(node: &Runtime, settings: EntranceSettings) -> Entrance {
        let standing = if settings.is_open {
            Standing::Open
        } else {
            Standing::Closed
        };
        Entrance {
            node: node.downgrade(),
            settings,
            begun: Instant::now(),
            standing: watch::Sender::new(standing),
            has_failed: AtomicBool::new(false),
            refusals: Refusals::default(),
            asking: AtomicUsize::new(0),
            is_reported: AtomicBool::new(false),
            is_leaving: AtomicBool::new(false),
            exesdb: ExEsdbNodes::default(),
            opened_at: Mutex::new(Instant::now()),
            hidden: Mutex::new(Event::Hidden { guest: None }),
            turn: tokio::sync::Mutex::default(),
            dialled: tokio::sync::Mutex::default(),
            scout: watch::Sender::new(None),
            door: Mutex::new(Access::NoneSince(Instant::now())),
        }
    }

    /// Starts the scout of `node`, unless the entrance is open or has one. Returns what happens to
    /// its connections.
    pub(crate) async fn send_scout(&self, node: &Runtime) -> Option<UnboundedReceiver<PeerEvent>> {
        if self.is_open() || self.scout().is_some() {
            return None;
        }
        let (scout, events, is_callable) = Scout::start(node, self.settings.door).await;
        if is_callable {
            *self.door.lock().unpoisoned() = Access::Door(scout.runtime().name().clone());
        }
        self.scout.send_replace(Some(Arc::new(scout)));
        Some(events)
    }

    /// Registers the scout with EPMD again, after [`lose_door`](Entrance::lose_door).
    pub(super) async fn regain_door(&self) {
        if let Some(scout) = self.scout()
            && scout.register_again().await
        {
            *self.door.lock().unpoisoned() = Access::Door(scout.runtime().name().clone());
        }
    }

    /// Returns whether this node may connect to BEAMs, as a visible or as a hidden node.
    pub(crate) fn is_open(&self) -> bool {
        self.standing.borrow().is_decided()
    }

    /// Returns once it is open.
    pub(super) async fn opened(&self) {
        let mut standing = self.standing.subscribe();
        // The sender lives as long as this does.
        let _ = standing.wait_for(|standing| standing.is_decided()).await;
    }

    /// Whether the BEAM `peer`, which dials us, may connect. It waits for the answer of the first
    /// peer. If there is none, the scout tries to ask `peer` itself, at `address`.
    pub(crate) async fn admits(self: &Arc<Self>, peer: &NodeName, address: PeerAddress) -> bool {
        let mut standing = self.standing.subscribe();
        let answered = standing.wait_for(|standing| *standing != Standing::Closed);
        let patience = if self.settings.seeks {
            self.begun + FIRST_ANSWER
        } else {
            self.begun
        };
        let _ = tokio::time::timeout_at(patience, answered).await;
        self.check_place().await;
        let admits = || {
            let is_free = Instant::now() >= self.settings.free_at;
            self.situation().admits(is_free) && !self.is_leaving.load(Ordering::Relaxed)
        };
        if self.is_open() || !self.settings.seeks || !admits() {
            return admits();
        }
        // Anybody can dial us under any name, so the scout follows only one of them at a time.
        let mut asked = std::pin::pin!(async {
            let _one = self.dialled.lock().await;
            if !self.refusals.contains(peer) {
                self.ask_heard(peer, address).await;
            }
        });
        let _ = tokio::time::timeout(FIRST_ANSWER, &mut asked).await;
        admits()
    }

    fn situation(&self) -> Situation {
        Situation {
            standing: *self.standing.borrow(),
            is_asking: self.asking.load(Ordering::Relaxed) > 0,
            seeks: self.settings.seeks,
            has_door: self.door().is_some(),
            has_met_exesdb: !self.exesdb.is_empty(),
        }
    }

    /// Returns how far this node has come, now and later.
    pub(super) fn standing(&self) -> watch::Receiver<Standing> {
        self.standing.subscribe()
    }

    /// When to call [`show`](Entrance::show), if nothing happens before.
    pub(super) fn overdue_at(&self) -> Option<Instant> {
        let Access::NoneSince(since) = *self.door.lock().unpoisoned() else {
            return None;
        };
        let has_failed = self.has_failed.load(Ordering::Relaxed);
        self.situation()
            .overdue_at(self.settings.free_at, since, has_failed)
    }

    /// Lets BEAMs find this node although nobody was asked.
    pub(super) fn show(&self) {
        self.moves(Standing::Unasked);
    }

    /// Whether heartbeats name this node. If not, they name the [door](Entrance::door), if there is one.
    pub(super) fn is_named(&self) -> bool {
        self.situation().is_named()
    }

    /// Returns the node that BEAMs may dial instead of this one, if there is one.
    pub(super) fn door(&self) -> Option<NodeName> {
        match &*self.door.lock().unpoisoned() {
            Access::Door(scout) => Some(scout.clone()),
            Access::NoneSince(_) => None,
        }
    }

    /// EPMD has lost our names: nobody can dial the scout any more.
    pub(super) fn lose_door(&self) {
        let mut door = self.door.lock().unpoisoned();
        if let Access::Door(_) = *door {
            *door = Access::NoneSince(Instant::now());
        }
    }

    /// Ends the scout.
    pub(super) fn dismiss(&self) {
        self.lose_door();
        self.scout.send_replace(None);
    }

    fn scout(&self) -> Option<Arc<Scout>> {
        self.scout.borrow().clone()
    }

    /// Waits until this node may dial `peer`, which is at `address`: at once if that is a guest too.
    ///
    /// # Errors
    /// Those of the hidden connection, which this node's own would have as well.
    pub(crate) async fn permit(
        self: &Arc<Self>,
        peer: &NodeName,
        address: PeerAddress,
    ) -> Result<(), DialError> {
        if self.is_leaving.load(Ordering::Relaxed) {
            return Err(DialError::Stopped { peer: peer.clone() });
        }
        self.check_place().await;
        tokio::select! {
            biased;
            () = self.opened() => Ok(()),
            permitted = self.ask_or_fail(peer, address) => permitted,
        }
    }

    async fn ask_or_fail(
        self: &Arc<Self>,
        peer: &NodeName,
        address: PeerAddress,
    ) -> Result<(), DialError> {
        let refusal = match self.refusals.take(peer) {
            Some(refusal) => refusal,
            None => match self.visit(peer, address).await {
                Ok(()) => return Ok(()),
                Err(error) => Refusal::of(error)?,
            },
        };
        match refusal {
            Refusal::Cookie(error) => {
                self.refusals.note(peer, Refusal::OwnAttempt);
                Err(error)
            }
            // If the peer takes this node, that is a nodeup there.
            Refusal::OwnAttempt => {
                sleep_until(self.settings.free_at).await;
                Ok(())
            }
        }
    }

    /// Asks `peer`, which was heard. If it refuses the scout, the next [`permit`](Entrance::permit) says so.
    pub(super) async fn ask_heard(self: &Arc<Self>, peer: &NodeName, address: PeerAddress) {
        let visited = tokio::select! {
            biased;
            () = self.opened() => Ok(()),
            visited = self.visit(peer, address) => visited,
        };
        // The membership dials it, too, and tells why it cannot be reached.
        if let Err(Ok(refusal)) = visited.map_err(Refusal::of) {
            self.refusals.note(peer, refusal);
        }
    }

    /// Asks `peer` over a connection of the scout. Returns once this node may dial it.
    async fn visit(
        self: &Arc<Self>,
        peer: &NodeName,
        address: PeerAddress,
    ) -> Result<(), DialError> {
        // An entrance that was closed again is without a scout for a moment.
        let mut scout = self.scout.subscribe();
        let scout = scout.wait_for(Option::is_some).await.map(|it| it.clone());
        let Ok(Some(scout)) = scout else {
            return Ok(());
        };
        let (entrance, peer) = (self.clone(), peer.clone());
        // The caller may stop polling this future while it has our turn. So a task does the work, which ends with the future.
        let mut visit = JoinSet::new();
        visit.spawn(async move { entrance.visit_by(&scout, &peer, address).await });
        let visited = visit.join_next().await;
        // It has a result unless Tokio ends.
        visited.and_then(Result::ok).unwrap_or(Ok(()))
    }

    async fn visit_by(
        &self,
        scout: &Scout,
        peer: &NodeName,
        address: PeerAddress,
    ) -> Result<(), DialError> {
        let mut asking = None;
        for _ in 0..ATTEMPTS {
            let connected = scout.runtime().connect(peer, address).await;
            connected.inspect_err(|_| self.has_failed.store(true, Ordering::Relaxed))?;
            asking.get_or_insert_with(|| Asking::new(&self.asking));
            if self.asked(scout.runtime(), peer).await.is_ok() {
                if !self.is_open() {
                    // A guest is asked once.
                    scout.runtime().disconnect(peer);
                }
                return Ok(());
            }
            // The connection was lost. That says nothing of the peer's memory, nor of our turn.
            pause().await;
        }
        sleep_until(self.settings.free_at).await;
        Ok(())
    }

    /// Asks `peer`, which has dialled the scout.
    pub(super) async fn ask_by_scout(&self, peer: &NodeName) {
        if let Some(scout) = self.scout() {
            // If it is lost, it comes again with our next heartbeat.
            let _ = self.asked(scout.runtime(), peer).await;
        }
    }

    /// Asks `peer`, which `runtime` is connected to, and opens as soon as its answers allow that. Returns then, and at once
    /// if the peer is a guest.
    ///
    /// # Errors
    /// The connection to the peer was lost.
    async fn asked(&self, runtime: &Runtime, peer: &NodeName) -> Result<(), RpcError> {
        let _asking = Asking::new(&self.asking);
        tokio::select! {
            biased;
            () = self.opened() => Ok(()),
            answered = self.find_out(runtime, peer) => answered,
        }
    }

    async fn find_out(&self, runtime: &Runtime, peer: &NodeName) -> Result<(), RpcError> {
        let begun = Instant::now();
        loop {
            let turn = self.turn.lock().await;
            match self.admission(runtime, peer).await {
                Ok(Admission::NoBeam) => return Ok(()),
                Ok(Admission::NoExEsdb | Admission::ExEsdb(Verdict::Enter)) => break,
                Ok(Admission::ExEsdb(Verdict::Full(guest))) => {
                    self.hide(Event::Hidden { guest: Some(guest) });
                    return Ok(());
                }
                Ok(Admission::ExEsdb(Verdict::Split(node))) => {
                    self.hide(Event::HiddenBySplit { node });
                    return Ok(());
                }
                Ok(Admission::ExEsdb(Verdict::Wait)) => self.tell_wait(),
                Err(error @ RpcError::NoConnection(_)) => return Err(error),
                Err(error @ RpcError::Timeout(_)) => {
                    log!(debug, %peer, %error, "repeating the visibility check");
                }
                Err(error) => {
                    log!(debug, %peer, %error, "the peer refused the visibility check");
                    if self.exesdb.is_empty() {
                        self.moves(Standing::Waits);
                        drop(turn);
                        sleep_until(self.settings.free_at).await;
                        break;
                    }
                }
            }
            if begun.elapsed() >= PATIENCE {
                self.hide(Event::Hidden { guest: None });
                return Ok(());
            }
            self.moves(Standing::Waits);
            pause().await;
        }
        self.moves(Standing::Open);
        Ok(())
    }

    async fn admission(&self, runtime: &Runtime, peer: &NodeName) -> Result<Admission, RpcError> {
        let node = self.node.upgrade();
        let node = node.ok_or_else(|| RpcError::NoConnection(peer.clone()))?;
        admission::ask(runtime, peer, &node, self.settings.at_limit, &self.exesdb).await
    }

    /// Goes on to `next`, unless it is decided already how this node connects.
    fn moves(&self, next: Standing) {
        self.standing.send_if_modified(|standing| {
            let is_news = !standing.is_decided() && *standing != next;
            if is_news {
                if let (Standing::Hidden, Some(node)) = (next, self.node.upgrade()) {
                    node.set_hidden(Some(self.why_hidden().to_string()));
                }
                *self.opened_at.lock().unpoisoned() = Instant::now();
                *standing = next;
            }
            is_news
        });
    }

    fn hide(&self, reason: Event) {
        *self.hidden.lock().unpoisoned() = reason;
        self.moves(Standing::Hidden);
    }

    fn tell_wait(&self) {
        if !self.is_reported.swap(true, Ordering::Relaxed) {
            log!(
                info,
                "waiting, so that ExESDB keeps its store: a node joined or left in the last 10 s, \
                 has not joined the store yet, or does not answer"
            );
        }
    }

    /// Returns the event that tells why this node is hidden, if it is.
    pub(super) fn why_hidden(&self) -> Event {
        self.hidden.lock().unpoisoned().clone()
    }

    /// Notes that `peer` runs ExESDB. A node that has never been able to ask must stay reachable.
    pub(super) fn meet_exesdb(&self, node: &Runtime, peer: &NodeName) {
        if self.is_open() && !self.settings.is_open {
            self.exesdb.add(node, std::slice::from_ref(peer));
        }
    }

    /// Returns whether this node is visible beside ExESDB. It has this right only as long as a node
    /// with ExESDB lists it, because another guest may get its place afterwards.
    fn has_place(&self) -> bool {
        *self.standing.borrow() == Standing::Open && !self.exesdb.is_empty()
    }

    /// Notes that a peer has the defect.
    pub(super) fn meet_defect(&self) {
        self.exesdb.had_defect.store(true, Ordering::Relaxed);
    }

    /// Waits until the visible `node` can leave without harm: until no node with the defect has had
    /// an event for 6 s. From now on it makes and accepts no new connections.
    pub(crate) async fn wait_to_leave(&self, node: &Runtime) {
        self.is_leaving.store(true, Ordering::Relaxed);
        let any_peer = || (self.exesdb.connected_to(node).into_iter()).choose(&mut rand::rng());
        let mut is_reported = false;
        // A question also fails if a node goes down at that moment.
        while self.exesdb.had_defect.load(Ordering::Relaxed)
            && let Some(peer) = any_peer()
            && admission::may_leave(node, &peer, &self.exesdb).await != Ok(true)
        {
            if !std::mem::replace(&mut is_reported, true) {
                log!(
                    info,
                    "staying for a few seconds, so that ExESDB stays within its restart limit: a \
                     node joined or left in the last 6 s, or does not answer"
                );
            }
            pause().await;
        }
    }

    /// Closes the entrance if `node` has lost its last connection to ExESDB.
    pub(super) fn lose_connection(&self, node: &Runtime) {
        if self.has_place() && self.exesdb.connected_to(node).is_empty() {
            self.close();
        }
    }

    /// Closes the entrance unless this node provably has its place still.
    async fn check_place(&self) {
        let opened_at = *self.opened_at.lock().unpoisoned();
        if self.has_place()
            && opened_at.elapsed() > ARRIVAL
            && let Some(node) = self.node.upgrade()
            && !self.exesdb.list(&node).await
            && opened_at == *self.opened_at.lock().unpoisoned()
        {
            self.close();
        }
    }

    fn close(&self) {
        self.is_reported.store(false, Ordering::Relaxed);
        self.standing.send_replace(Standing::Closed);
    }

    /// Returns whether this node is hidden, and wants to become visible when there is room.
    fn waits_for_room(&self) -> bool {
        self.settings.at_limit != AtGuestLimit::Hide && *self.standing.borrow() == Standing::Hidden
    }

    /// Asks `peer`, which the hidden `node` is connected to, and opens if there is room now.
    pub(super) async fn ask_for_room(&self, node: &Runtime, peer: &NodeName) {
        let Ok(_turn) = self.turn.try_lock() else {
            return;
        };
        // A peer without ExESDB may only have lost the nodes that have it.
        if self.waits_for_room()
            && let Ok(admission) = self.admission(node, peer).await
            && (admission == Admission::ExEsdb(Verdict::Enter)
                || admission == Admission::NoExEsdb && self.exesdb.is_empty())
        {
            *self.opened_at.lock().unpoisoned() = Instant::now();
            node.set_hidden(None);
            self.standing.send_replace(Standing::Open);
        }
    }
}

impl fmt::Debug for Entrance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Entrance")
            .field("open", &self.is_open())
            .finish_non_exhaustive()
    }
}

/// Counts a peer that is being asked.
struct Asking<'a>(&'a AtomicUsize);

impl Asking<'_> {
    fn new(count: &AtomicUsize) -> Asking<'_> {
        count.fetch_add(1, Ordering::Relaxed);
        Asking(count)
    }
}

impl Drop for Asking<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

async fn pause() {
    sleep(Duration::from_millis(rand::random_range(PAUSE))).await;
}
