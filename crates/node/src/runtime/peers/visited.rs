//! What a visit knows of its peer, across all its connections.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, OnceLock};

use tokio::sync::mpsc::UnboundedReceiver;

use super::{DownReason, Route};
use crate::lock::Lock;
use crate::runtime::{PeerEvent, Runtime};
use crate::{NodeName, log, stderr_log};

/// What a visit knows about the node that it visits. This outlives the single connections.
pub(crate) struct Visited {
    pub(crate) peer: Newest<NodeName>,
    pub(crate) route: Newest<Route>,
    connections: AtomicUsize,
    /// The peer's creation at the last call of [`Visited::connected`]. If it changes, the peer has
    /// restarted.
    creation: Mutex<Option<u32>>,
    /// The runtime's connection events, and the reason of the last `Down` event that was read from
    /// them.
    events: Mutex<(UnboundedReceiver<PeerEvent>, Option<DownReason>)>,
}

impl Visited {
    /// Creates the record for the peer of `runtime`, or for the node of `route` if there is no
    /// connection yet.
    pub(crate) fn new(
        runtime: &Runtime,
        events: UnboundedReceiver<PeerEvent>,
        route: Route,
    ) -> Visited {
        let peer = runtime.peers().pop().map(|peer| peer.name);
        Visited {
            connections: AtomicUsize::new(usize::from(peer.is_some())),
            creation: Mutex::default(),
            peer: Newest::new(peer.unwrap_or_else(|| route.node.clone())),
            route: Newest::new(route),
            events: Mutex::new((events, None)),
        }
    }

    /// Notes that `runtime` has connected to `peer` by `route`.
    pub(crate) fn connected(&self, runtime: &Runtime, peer: NodeName, route: Route) {
        self.connections.fetch_add(1, Ordering::Relaxed);
        // Give the runtime the route's cookie and certificates, because the program may use it to
        // dial other nodes of the cluster.
        runtime.set_cookie(route.cookie.clone());
        #[cfg(feature = "tls")]
        if let Some(tls) = &route.tls {
            runtime.use_tls(tls.for_other_nodes());
        }
        if let Some(connection) = runtime.connection(peer.atom()) {
            let now = connection.info().creation;
            let before = self.creation.lock().unpoisoned().replace(now);
            if before.is_some_and(|before| before != now || peer != *self.peer.get()) {
                warn_of_restart(runtime, &peer);
            }
        }
        if peer != *self.peer.get() {
            self.peer.set(peer);
        }
        self.route.set(route);
        // Empty the channel of events. They would otherwise pile up in a program that never calls
        // `take_down_reason`.
        self.read_events();
    }

    /// Returns how many connections there have been.
    pub(crate) fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }

    /// Returns why the most recently closed connection ended, and clears that reason.
    pub(crate) fn take_down_reason(&self) -> Option<DownReason> {
        self.read_events();
        self.events.lock().unpoisoned().1.take()
    }

    fn read_events(&self) {
        let (events, last_reason) = &mut *self.events.lock().unpoisoned();
        while let Ok(event) = events.try_recv() {
            if let PeerEvent::Down { reason, .. } = event {
                *last_reason = Some(reason);
            }
        }
    }
}

/// Warns that `peer` has restarted, if the program has processes of its own. The peer has forgotten
/// their subscriptions, so they would otherwise wait for messages without any sign of a problem.
fn warn_of_restart(runtime: &Runtime, peer: &NodeName) {
    let count = runtime.count_program_processes();
    if count == 0 {
        return;
    }
    let warning = format!(
        "{peer} has restarted, and has forgotten the processes of this program ({count} alive); \
         those that had subscribed there must subscribe again: see Connect::reconnect"
    );
    match stderr_log::is_needed() {
        true => stderr_log::write(&format!("WARN beamlink: {warning}")),
        false => log!(warn, "{warning}"),
    }
}

/// A value that can be replaced while references to earlier values exist. Each value that `get` has
/// returned stays in a linked list until `Newest` is dropped. A value that `get` never returned is
/// dropped when it is replaced.
pub(crate) struct Newest<T> {
    first: Link<T>,
    unborrowed: Mutex<Option<T>>,
}

struct Link<T>(T, OnceLock<Box<Link<T>>>);

impl<T> Newest<T> {
    fn new(value: T) -> Newest<T> {
        Newest {
            first: Link(value, OnceLock::new()),
            unborrowed: Mutex::default(),
        }
    }

    fn set(&self, value: T) {
        *self.unborrowed.lock().unpoisoned() = Some(value);
    }

    pub(crate) fn get(&self) -> &T {
        let mut unborrowed = self.unborrowed.lock().unpoisoned();
        let mut last = &self.first;
        while let Some(next) = last.1.get() {
            last = next;
        }
        if let Some(value) = unborrowed.take() {
            last = last
                .1
                .get_or_init(|| Box::new(Link(value, OnceLock::new())));
        }
        &last.0
    }
}

impl<T> Drop for Newest<T> {
    /// Drops the list in a loop, because the default recursive drop would overflow the stack for a
    /// long list.
    fn drop(&mut self) {
        let mut next = self.first.1.take();
        while let Some(mut link) = next {
            next = link.1.take();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn only_the_values_that_were_borrowed_are_kept() {
        let (newest, unread) = (Newest::new(Arc::new(1)), Arc::new(2));
        let first = newest.get();
        newest.set(unread.clone());
        newest.set(Arc::new(3));
        assert_eq!((**first, **newest.get(), **newest.get()), (1, 3, 3));
        assert_eq!(Arc::strong_count(&unread), 1);
    }
}
