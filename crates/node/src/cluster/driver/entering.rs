//! Drives the [entrance](crate::cluster::entrance): chooses the peers that are asked, and the name in our heartbeats until the
//! node may become visible.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use rand::seq::IndexedRandom;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{Driver, Entrance, Outcome};
use crate::NodeName;
use crate::cluster::entrance::Standing;
use crate::cluster::{DownReason, Event};
use crate::log;
use crate::runtime::PeerEvent;
use crate::timer::until;

/// How long the scout stays after the entrance has opened, for BEAMs that have heard of it and dial late.
const LINGER: Duration = Duration::from_secs(3);
/// How many peers are visited on their first heartbeat. Heartbeats are easily forged.
const VISITED: usize = 8;

/// What is to be done about the entrance.
pub(super) enum Step {
    Scouted(PeerEvent),
    /// The entrance was opened, closed again, or its answer is awaited.
    Moved,
    /// Nobody could be asked.
    Overdue,
    /// The scout has done its work.
    Dismiss,
}

pub(super) struct Entering {
    entrance: Arc<Entrance>,
    standing: watch::Receiver<Standing>,
    scouted: Option<UnboundedReceiver<PeerEvent>>,
    visited: HashSet<NodeName>,
    dismiss_at: Option<Instant>,
    /// The standing on which the driver has acted last.
    followed: Standing,
    /// The peers whose hidden connections were closed so that they become visible ones.
    reconnecting: HashSet<NodeName>,
}

impl Entering {
    pub(super) fn new(
        entrance: Arc<Entrance>,
        scouted: Option<UnboundedReceiver<PeerEvent>>,
    ) -> Entering {
        Entering {
            standing: entrance.standing(),
            entrance,
            scouted,
            visited: HashSet::new(),
            dismiss_at: None,
            followed: Standing::Closed,
            reconnecting: HashSet::new(),
        }
    }

    pub(super) fn entrance(&self) -> &Arc<Entrance> {
        &self.entrance
    }

    pub(super) fn set_scouted(&mut self, events: UnboundedReceiver<PeerEvent>) {
        self.scouted = Some(events);
    }

    /// Returns the reason for a lost connection, if the entrance is that reason.
    pub(super) fn down_reason(&mut self, node: &NodeName) -> Option<DownReason> {
        let is_ours = self.reconnecting.remove(node);
        is_ours.then_some(DownReason::BecomesVisible)
    }

    pub(super) fn end(&self) {
        self.entrance.dismiss();
    }

    pub(super) async fn next(&mut self) -> Step {
        let (overdue_at, dismiss_at) = (self.entrance.overdue_at(), self.dismiss_at);
        let scouted = async {
            match &mut self.scouted {
                Some(events) => events.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            Some(event) = scouted => Step::Scouted(event),
            Ok(()) = self.standing.changed() => Step::Moved,
            () = until(overdue_at) => Step::Overdue,
            () = until(dismiss_at) => Step::Dismiss,
        }
    }
}

impl Driver {
    pub(super) fn enter(&mut self, step: Step) {
        match step {
            Step::Scouted(PeerEvent::Up(info)) if !info.dialled => {
                let entrance = self.entering.entrance.clone();
                self.work.spawn(async move {
                    entrance.ask_by_scout(&info.name).await;
                    Outcome::Entrance
                });
            }
            // Anybody can come to the scout without the cookie. That says nothing of the cluster.
            Step::Scouted(event @ PeerEvent::Refused(_)) => self.peer_event(event),
            Step::Scouted(_) => {}
            Step::Moved => self.follow_entrance(),
            Step::Overdue => {
                log!(
                    debug,
                    "no peer was available to check whether this node may become visible"
                );
                self.entering.visited.clear();
                self.entering.entrance.show();
            }
            Step::Dismiss => {
                self.entering.dismiss_at = None;
                self.entering.scouted = None;
                self.entering.end();
            }
        }
    }

    /// Makes sure that users hear that this node is hidden before they hear of its connections.
    pub(super) fn catch_up_with_entrance(&mut self) {
        if self.entering.standing.has_changed().unwrap_or(false) {
            self.follow_entrance();
        }
    }

    /// Acts on the last decision of the entrance.
    fn follow_entrance(&mut self) {
        let entering = &mut self.entering;
        let standing = *entering.standing.borrow_and_update();
        entering.dismiss_at = standing.is_decided().then(|| Instant::now() + LINGER);
        let before = std::mem::replace(&mut entering.followed, standing);
        if standing == Standing::Hidden && before != standing {
            let event = entering.entrance.why_hidden();
            log!(warn, "{event}");
            self.shared.tell(event);
        }
        if before == Standing::Hidden && before != standing {
            self.shared.tell(Event::Visible);
            for peer in self.runtime.peers() {
                if peer.hidden && !peer.name.is_visitor() && self.runtime.disconnect(&peer.name) {
                    entering.reconnecting.insert(peer.name);
                }
            }
        }
        if before.is_decided() && !standing.is_decided() {
            entering.visited.clear();
            let (entrance, runtime) = (entering.entrance.clone(), self.runtime.clone());
            self.work.spawn(async move {
                let events = entrance.send_scout(&runtime).await;
                events.map_or(Outcome::Entrance, Outcome::Scouted)
            });
        }
    }

    /// Lets a node beyond the limit of guests ask one BEAM which nodes it lists, as a visible node
    /// does, and whether there is room now.
    pub(super) fn ask_while_hidden(&mut self) {
        if self.entering.followed != Standing::Hidden {
            return;
        }
        let (entrance, runtime) = (self.entering.entrance.clone(), self.runtime.clone());
        let mut peers = runtime.peers();
        peers.retain(|peer| self.surveys.runs_exesdb(&peer.name).is_some());
        if let Some(peer) = peers.choose(&mut rand::rng()).cloned() {
            self.ask(peer.name.clone());
            self.work.spawn(async move {
                entrance.ask_for_room(&runtime, &peer.name).await;
                Outcome::Entrance
            });
        }
    }

    /// Asks a node that was heard, where it cannot dial our scout.
    pub(super) fn visit_heard(&mut self, node: NodeName) {
        let entering = &mut self.entering;
        let is_wanted = !entering.entrance.is_open()
            && entering.entrance.door().is_none()
            && entering.visited.len() < VISITED;
        if is_wanted && entering.visited.insert(node.clone()) {
            let entrance = entering.entrance.clone();
            let address = self.address(&node);
            self.work.spawn(async move {
                entrance.ask_heard(&node, address).await;
                Outcome::Entrance
            });
        }
    }

    /// Lets BEAMs dial the scout again.
    pub(super) fn regain_door(&mut self) {
        let entrance = self.entering.entrance.clone();
        if !entrance.is_open() {
            self.work.spawn(async move {
                entrance.regain_door().await;
                Outcome::Entrance
            });
        }
    }
}
