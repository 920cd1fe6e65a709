//! Looks for the [signs](Signs) of libraries, before a connection and while its node boots.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use super::state::AskAs;
use super::{Visibility, pause};
use crate::NodeName;
use crate::cluster::Library;
use crate::cluster::libraries::{AGAIN, Signs};
use crate::runtime::{PeerAddress, Runtime};

/// The time between two checks of a connected node.
const INTERVAL: Duration = Duration::from_secs(1);
/// A node that has been connected for this long has started its applications.
const BOOT: Duration = Duration::from_secs(120);
/// The least time between a `nodeup` and the `nodedown` that this node causes. A library may still
/// be handling the `nodeup`, but ecron survives a visible guest for only about 2 s.
const SHORTEST_CONNECTION: Duration = Duration::from_secs(1);

impl Visibility {
    pub(in crate::cluster) fn avoids_libraries(&self) -> bool {
        self.config.avoids_libraries
    }

    /// Lets `peer`, to which `over` is connected, ask `nodes` for their signs, and applies them to
    /// the guest `node`. Returns whether the signs forbid a visible connection to all of them, or
    /// `peer` must first finish its boot.
    pub(in crate::cluster) async fn check_libraries(
        &self,
        node: &Runtime,
        over: &Runtime,
        peer: &NodeName,
        nodes: &[NodeName],
    ) -> bool {
        if !self.config.avoids_libraries {
            return false;
        }
        let all = Signs::of_all(over, peer, nodes, node.name()).await;
        self.decide(node, |state, now| {
            state.examined(now, (node.name(), peer), nodes, all)
        })
    }

    /// Checks `peer`, which has just connected, until it has run for two minutes. An application
    /// can load or start seconds after its node has begun to answer.
    pub(in crate::cluster) async fn watch_libraries(&self, node: &Runtime, peer: &NodeName) {
        let (connected, mut known_doubts) = (Instant::now(), Vec::new());
        while connected.elapsed() < BOOT {
            let asked = Instant::now();
            // Wait for a late answer instead of asking again, because each unanswered question may
            // leave a process there. Box the future, because there is a task for each peer.
            let Ok(signs) = Box::pin(Signs::of(node, peer, None, node.name(), BOOT)).await else {
                return;
            };
            // Leave the state alone if nothing was found, because each change wakes tasks.
            if signs.has_any() || !signs.unreadable.is_empty() {
                self.decide(node, |state, now| state.note_signs(now, peer, &signs));
            }
            let doubts = signs.doubts(node.name());
            if doubts != known_doubts {
                self.update(|state, _| state.warn(peer, doubts.clone()));
                known_doubts = doubts;
            }
            if signs.is_booted && signs.is_complete && connected.elapsed() >= AGAIN {
                return;
            }
            sleep_until(asked + INTERVAL).await;
        }
    }

    /// Waits until the visible connection to `peer`, which came up at `connected`, can be closed
    /// without harm.
    pub(in crate::cluster) async fn wait_to_close(
        &self,
        node: &Runtime,
        peer: &NodeName,
        connected: Instant,
    ) {
        sleep_until(connected + SHORTEST_CONNECTION).await;
        let peers = std::slice::from_ref(peer);
        while self.state.borrow().restricts(peer)
            && self
                .admission
                .objection_to_leaving(node, peers)
                .await
                .is_some()
        {
            pause().await;
        }
    }

    /// Returns whether a hash ring on `peer` accepts our name.
    pub(in crate::cluster) fn avoids(&self, peer: &NodeName) -> bool {
        self.state.borrow().avoids(peer)
    }

    /// Notes that `caller`, a BEAM with this `creation`, dials us.
    pub(crate) fn note_caller(&self, caller: &NodeName, creation: u32) {
        self.update(|state, _| state.note_creation(caller, creation));
    }

    /// Asks the avoided `peer`, which is at `address`, for its signs again. If the hidden node
    /// would get keys there, only a member is asked until `peer` has restarted.
    pub(in crate::cluster) async fn ask_about_ring(
        self: &Arc<Self>,
        peer: &NodeName,
        address: PeerAddress,
    ) {
        let name = self.state.borrow().ask_as(peer);
        // Read the creation only if the peer accepts unknown names. Any other peer would log that
        // handshake as an error, so it is asked below, under our own name.
        if name == AskAs::HiddenNode
            && self.state.borrow().has_ring_for_hidden_node(peer)
            && let Some(node) = self.node.upgrade()
            && let Some(creation) = node.creation_of(peer, address).await
        {
            self.update(|state, _| state.note_creation(peer, creation));
            if self.avoids(peer) {
                return self.ask_second_hand(peer).await;
            }
        }
        // Ignore a failure, because the question is repeated in a minute.
        let _ = self.dial_and_ask(peer, address, name, false).await;
    }

    /// Returns why the guest `own` stays away from nodes: for a hash ring, and for a boot.
    pub(crate) fn why_staying_away(&self, own: &NodeName) -> Vec<String> {
        let (state, now) = (self.state.borrow(), Instant::now());
        let reasons = [state.explain_ring(own), state.explain_boot(now)];
        reasons.into_iter().flatten().collect()
    }

    /// Waits until this node should be renamed because a hash ring may accept its name, and
    /// returns the ring's node and library. This node makes no new connections from then on.
    pub(crate) async fn ring_to_leave(&self) -> Option<(NodeName, Library)> {
        self.wait_for(|state| state.renames_for().is_some()).await;
        // Wait if a peer sees us, because it may still be handling our `nodeup`.
        if self.node.upgrade()?.peers().iter().any(|peer| !peer.hidden) {
            sleep(SHORTEST_CONNECTION).await;
        }
        self.state.borrow().renames_for().cloned()
    }
}
