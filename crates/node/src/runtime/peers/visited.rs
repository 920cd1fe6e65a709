//! What a visit knows of its peer, across all its connections.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, OnceLock};

use tokio::sync::mpsc::UnboundedReceiver;

use super::{DownReason, Route};
use crate::lock::Lock;
use crate::runtime::{PeerEvent, Runtime};
use crate::{NodeName, log, stderr_log};

/// The node at which a visit is.
pub(crate) struct Visited {
    pub(crate) peer: Newest<NodeName>,
    pub(crate) route: Newest<Route>,
    connections: AtomicUsize,
    /// The run of the peer to which [`Visited::connected`] was last called.
    creation: Mutex<Option<u32>>,
    /// The events of the runtime, and the last reason among those that were read.
    events: Mutex<(UnboundedReceiver<PeerEvent>, Option<DownReason>)>,
}

impl Visited {
    /// Describes the peer of `runtime`, or the node of `route` if there is no connection yet.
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
        // A program may dial other nodes of the cluster with this runtime.
        runtime.set_cookie(route.cookie.clone());
        #[cfg(feature = "tls")]
        if let Some(tls) = &route.tls {
            runtime.use_tls(tls.clone());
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
        // The events would pile up in a program that never asks for a reason.
        self.read_events();
    }

    /// Returns how many connections there have been.
    pub(crate) fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }

    /// Takes the reason why the last connection that has ended did so.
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

/// A process that waits for the messages of a subscription would otherwise wait in silence.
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

/// A value that can be replaced while it is borrowed. Each value that was ever borrowed stays in
/// a list, and the others are dropped.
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
    /// Drops the list in a loop, because a long one would overflow the stack.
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
