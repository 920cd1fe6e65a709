//! What the driver and the users of a node share: the connected nodes, the events, and requests to the driver.

mod events;
mod late;
mod members;

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::sync::broadcast;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{oneshot, watch};

pub use events::Events;
pub use members::{MemberEvent, MemberEvents};

use super::outage::Refusing;
use super::{Event, Outage, Overview, RefusalKind, Request};
use crate::NodeName;
use crate::discovery::{StrategyView, Traffic};
use crate::lock::Lock;
use crate::request::reply;
use crate::runtime::{PeerAddress, Runtime};

/// Events that a slow user may fall behind.
const KEPT: usize = 1024;

/// How many refusing members a health check names.
const MOST_REFUSING: usize = 3;

/// What the log has advised because no member is connected.
#[derive(Debug, Clone)]
pub struct Advice {
    /// The reason and the next step.
    pub text: String,
    /// The command with which the text ends.
    pub command: Option<String>,
    /// Whether the reason is that discovery has found no node.
    pub(super) is_of_silence: bool,
}

/// The members and the stream of events.
#[derive(Debug)]
pub(crate) struct Shared {
    members: Mutex<Members>,
    /// How many nodes are up that count.
    count: watch::Sender<usize>,
    traffic: Arc<Traffic>,
    /// Connections that were not made, by the kind of refusal.
    refused: Mutex<HashMap<RefusalKind, u64>>,
    /// The first few members that refuse this node.
    refusing: Mutex<Vec<Refusing>>,
    advice: Mutex<Option<Advice>>,
    driver: UnboundedSender<Request>,
}

#[derive(Debug)]
struct Members {
    up: BTreeMap<(NodeName, bool), Event>,
    /// Whether this node is hidden: then all others are so for it.
    hidden: bool,
    /// Whether it was started as a visible node, and has had to hide.
    has_had_to_hide: bool,
    /// `None` once the driver has ended.
    events: Option<broadcast::Sender<Event>>,
    /// Keeps the events from before the first call of `events`, because a refusal is reported only once.
    unheard: Option<broadcast::Receiver<Event>>,
    of_cluster: members::OfCluster,
}

impl Shared {
    /// Creates the shared state. Also returns the receiver of the requests to the driver.
    pub(crate) fn new(hidden: bool) -> (Arc<Shared>, UnboundedReceiver<Request>) {
        let (events, unheard) = broadcast::channel(KEPT);
        let members = Members {
            up: BTreeMap::new(),
            hidden,
            has_had_to_hide: false,
            events: Some(events),
            unheard: Some(unheard),
            of_cluster: Default::default(),
        };
        let (driver, requests) = unbounded_channel();
        let shared = Shared {
            members: Mutex::new(members),
            count: watch::Sender::new(0),
            traffic: Arc::default(),
            advice: Mutex::default(),
            refused: Default::default(),
            refusing: Mutex::default(),
            driver,
        };
        (Arc::new(shared), requests)
    }

    fn lock(&self) -> MutexGuard<'_, Members> {
        self.members.lock().unpoisoned()
    }

    /// The heartbeats of the node.
    pub(crate) fn traffic(&self) -> &Arc<Traffic> {
        &self.traffic
    }

    /// Sends a request to the driver, and returns its answer, or `None` once it has ended.
    async fn ask<T>(&self, request: impl FnOnce(oneshot::Sender<T>) -> Request) -> Option<T> {
        let (sender, answer) = oneshot::channel();
        self.driver.send(request(sender)).ok()?;
        reply(&self.driver, answer).await
    }

    /// What the driver knows now; `None` once it has ended.
    pub(crate) async fn overview(&self) -> Option<Overview> {
        self.ask(Request::Look).await
    }

    /// What each strategy has found; `None` once the driver has ended.
    pub(crate) async fn strategies(&self) -> Option<Vec<StrategyView>> {
        self.ask(Request::Strategies).await
    }

    /// Why `node` was lost and is not dialled again yet; `None` if it was not lost, or may be dialled now.
    pub(crate) async fn outage(&self, node: &NodeName) -> Option<Outage> {
        let request = |sender| Request::Outage(node.clone(), sender);
        self.ask(request).await?
    }

    /// Returns where `node` may be dialled now.
    ///
    /// # Errors
    /// Returns how long it must not be dialled. Once the driver has ended, that time is zero.
    pub(crate) async fn may_dial(&self, node: &NodeName) -> Result<PeerAddress, Duration> {
        let request = |sender| Request::MayDial(node.clone(), sender);
        self.ask(request).await.unwrap_or(Err(Duration::ZERO))
    }

    pub(crate) fn count_refused(&self, kind: RefusalKind) {
        *self.refused.lock().unpoisoned().entry(kind).or_default() += 1;
    }

    /// How many connections were not made for this reason.
    pub(crate) fn refused(&self, kind: RefusalKind) -> u64 {
        let refused = self.refused.lock().unpoisoned();
        refused.get(&kind).copied().unwrap_or(0)
    }

    pub(super) fn set_advice(&self, advice: Option<Advice>) {
        *self.advice.lock().unpoisoned() = advice;
    }

    pub(crate) fn advice(&self) -> Option<Advice> {
        self.advice.lock().unpoisoned().clone()
    }

    pub(super) fn set_refusing(&self, refusing: impl Iterator<Item = Refusing>) {
        *self.refusing.lock().unpoisoned() = refusing.take(MOST_REFUSING).collect();
    }

    pub(crate) fn refusing(&self) -> Vec<String> {
        let refusing = self.refusing.lock().unpoisoned();
        refusing.iter().map(Refusing::to_string).collect()
    }

    /// The visible nodes that are up, in the order of their names.
    pub(crate) fn nodes(&self) -> Vec<NodeName> {
        let members = self.lock();
        let visible = members.up.keys().filter(|(_, hidden)| !hidden);
        visible.map(|(node, _)| node.clone()).collect()
    }

    /// Waits until the driver has reported the members and the visible nodes that `runtime` is
    /// connected to now. Until then, the lists of this type lack them.
    pub(crate) async fn await_reports(&self, runtime: &Runtime) {
        let (mut reports, mut peers) = (self.count.subscribe(), runtime.peers());
        peers.retain(|peer| peer.name.is_of_member() || !peer.hidden);
        for peer in peers {
            let is_reported = |hidden| self.lock().up.contains_key(&(peer.name.clone(), hidden));
            while !is_reported(false) && !is_reported(true) && runtime.is_connected(&peer.name) {
                // Ignore the error. It occurs only if the sender is dropped, which `self` owns.
                let _ = reports.changed().await;
            }
        }
    }

    /// Returns the number of connected visible nodes as it changes. For a hidden node, all connected nodes count.
    pub(crate) fn count(&self) -> watch::Receiver<usize> {
        self.count.subscribe()
    }

    /// Tells everybody of `event`.
    pub(crate) fn tell(&self, event: Event) {
        let mut members = self.lock();
        match &event {
            Event::Up { node, hidden, .. } => {
                members.up.insert((node.clone(), *hidden), event.clone());
            }
            Event::Down { node, hidden, .. } => {
                members.up.remove(&(node.clone(), *hidden));
            }
            Event::Hidden { .. } | Event::HiddenBySplit { .. } | Event::HiddenByLibrary { .. } => {
                members.has_had_to_hide = true;
            }
            Event::Visible => members.has_had_to_hide = false,
            _ => {}
        }
        let counts = |(node, hidden): &&(NodeName, bool)| {
            !hidden || members.hidden || members.has_had_to_hide && node.is_of_member()
        };
        let count = members.up.keys().filter(counts).count();
        self.count.send_replace(count);
        let hides_all = members.hidden || members.has_had_to_hide;
        members.of_cluster.note(&event, hides_all);
        if let Some(events) = &members.events {
            // Ignore the error, which only means that there is no receiver.
            let _ = events.send(event);
        }
    }

    /// The node has stopped: nobody is up, and nothing happens any more.
    pub(crate) fn end(&self) {
        let mut members = self.lock();
        members.up.clear();
        members.events = None;
        members.of_cluster = Default::default();
        self.count.send_replace(0);
    }

    /// Returns the events. The first caller gets everything since the start. For later ones, the stream begins with the
    /// connected nodes.
    pub(crate) fn events(&self) -> Events {
        let mut members = self.lock();
        let mut missed = 0;
        if let Some(rest) = members.unheard.take() {
            if rest.len() <= KEPT {
                return Events::new(Vec::new(), Some(rest));
            }
            // The buffer has overflowed, and the lost events may include `Up` events. So start with
            // the connected nodes instead, and report how many events were missed.
            missed = rest.len() as u64;
        }
        let missed = (missed > 0).then_some(Event::Missed { count: missed });
        let rest = members.events.as_ref().map(broadcast::Sender::subscribe);
        Events::new(members.up.values().cloned().chain(missed).collect(), rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Direction;

    fn up(hidden: bool) -> Event {
        Event::Up {
            node: "a@h".parse().unwrap(),
            hidden,
            direction: Direction::Inbound,
        }
    }

    #[test]
    fn refusals_of_every_kind_are_counted() {
        let (shared, _words) = Shared::new(false);
        for kind in RefusalKind::all() {
            shared.count_refused(kind);
            assert_eq!(shared.refused(kind), 1, "{kind}");
        }
    }

    #[test]
    fn for_a_hidden_node_all_count() {
        for (own, expected) in [(false, 0), (true, 1)] {
            let (shared, _words) = Shared::new(own);
            shared.tell(up(true));
            assert_eq!(*shared.count().borrow(), expected);
        }
    }

    #[test]
    fn beyond_the_limit_of_guests_only_members_count() {
        let (shared, _words) = Shared::new(false);
        shared.tell(Event::Hidden { guest: None });
        for node in ["a@h", "zz_maint_b@h", "remsh0@h"] {
            shared.tell(Event::Up {
                node: node.parse().unwrap(),
                hidden: true,
                direction: Direction::Inbound,
            });
        }
        assert_eq!(*shared.count().borrow(), 1);
    }

    #[tokio::test]
    async fn who_asks_late_still_hears_who_is_up() {
        let (shared, _words) = Shared::new(false);
        shared.tell(up(false));
        let order = Event::SortsBefore {
            node: "a@h".parse().unwrap(),
        };
        for _ in 0..2 * KEPT {
            shared.tell(order.clone());
        }
        let mut events = shared.events();
        assert_eq!(events.recv().await, Some(up(false)));
        let count = 2 * KEPT as u64 + 1;
        assert_eq!(events.recv().await, Some(Event::Missed { count }));
    }

    #[tokio::test]
    async fn after_the_end_nobody_is_up_and_nothing_happens() {
        let (shared, _words) = Shared::new(false);
        shared.tell(up(false));
        let mut first = shared.events();
        shared.end();
        assert_eq!(first.recv().await, Some(up(false)));
        assert_eq!(first.recv().await, None);
        assert_eq!(shared.events().recv().await, None);
        assert_eq!((shared.nodes(), *shared.count().borrow()), (Vec::new(), 0));
    }
}
