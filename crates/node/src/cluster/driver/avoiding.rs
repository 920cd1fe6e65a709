//! Runs the tasks that check a connected peer for libraries, and that leave a peer which has one.

use tokio::task::AbortHandle;
use tokio::time::Instant;

use super::{Driver, Outcome};
use crate::cluster::libraries::is_ring_safe_name;
use crate::cluster::{Event, exesdb};
use crate::dist::Flags;
use crate::runtime::PeerInfo;
use crate::{NodeName, task};

/// The task for one connection. It is aborted when this is dropped.
pub(super) struct Watch {
    connected: Instant,
    is_hidden: bool,
    is_closing: bool,
    task: AbortHandle,
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Driver {
    /// Spawns the task that checks `peer`, which has just connected.
    pub(super) fn watch(&mut self, peer: &PeerInfo) {
        if !self.visibility.avoids_libraries() || !peer.flags.contains(Flags::SPAWN) {
            return;
        }
        let (visibility, runtime) = (self.visibility.clone(), self.runtime.clone());
        let name = peer.name.clone();
        let task = task::spawn_in(&mut self.work, async move {
            visibility.watch_libraries(&runtime, &name).await;
            Outcome::Done
        });
        let watch = Watch {
            connected: Instant::now(),
            is_hidden: peer.hidden,
            is_closing: false,
            task,
        };
        self.watches.insert(peer.name.clone(), watch);
    }

    /// Closes the connection to `peer` as soon as that is safe. A hidden connection is closed only
    /// for a hash ring, because the other libraries ignore it.
    pub(super) fn close_when_safe(&mut self, peer: NodeName) {
        let Some(watch) = self
            .watches
            .get_mut(&peer)
            .filter(|watch| !watch.is_closing)
        else {
            return;
        };
        let (connected, is_hidden) = (watch.connected, watch.is_hidden);
        if is_hidden && !self.visibility.avoids(&peer) {
            return;
        }
        let (visibility, runtime) = (self.visibility.clone(), self.runtime.clone());
        watch.task.abort();
        watch.is_closing = true;
        watch.task = task::spawn_in(&mut self.work, async move {
            if !is_hidden {
                visibility.wait_to_close(&runtime, &peer, connected).await;
            }
            Outcome::Closable(peer)
        });
    }

    /// Warns that our name sorts before that of `peer`. A name that rings ignore cannot sort last,
    /// so that one gets the warning only where the order matters.
    pub(super) fn warn_of_order(&mut self, peer: NodeName) {
        if !is_ring_safe_name(self.runtime.name()) {
            return self.tell(Event::SortsBefore { node: peer });
        }
        let runtime = self.runtime.clone();
        task::spawn_in(&mut self.work, async move {
            match exesdb::elects_lowest_name(&runtime, &peer).await {
                true => Outcome::Event(Event::SortsBefore { node: peer }),
                false => Outcome::Done,
            }
        });
    }
}
