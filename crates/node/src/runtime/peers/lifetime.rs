//! The beginning and the end of connections, and what the processes of this node notice of them.

use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard};

use bytes::BytesMut;

use super::connection::{Connection, DownReason, PeerInfo};
use super::reader;
use super::stream::Stream;
use super::table::{AttemptId, UpVerdict};
use crate::NodeName;
use crate::dist::Connected;
use crate::lock::Lock;
use crate::runtime::processes::Caller;
use crate::runtime::{PeerEvent, Runtime, Stopped};
use crate::task;
use crate::term::Term;
use crate::throttle::log_throttled;

impl Runtime {
    /// Turns an authenticated stream into the connection to its peer, and starts the tasks that
    /// read and write it. `rest` has the bytes that followed the handshake. Returns false if
    /// another attempt has won, or if the runtime was stopped.
    pub(super) fn connected(
        &self,
        id: AttemptId,
        connected: Connected,
        stream: Stream,
        rest: BytesMut,
        address: SocketAddr,
        dialled: bool,
    ) -> bool {
        let info = PeerInfo {
            hidden: connected.hidden(),
            name: connected.peer,
            creation: connected.creation,
            flags: connected.flags,
            address,
            dialled,
        };
        let stopped = self.changes();
        if *stopped {
            return false;
        }
        let verdict = self.table().up(&info.name, id);
        match verdict {
            UpVerdict::Lost => return false,
            UpVerdict::Up => {}
            UpVerdict::Replaced(old) => {
                if let Some(connection) = self.connection(info.name.atom())
                    && connection.id() == old
                {
                    connection.close(DownReason::Replaced);
                    self.peer_down(&connection, DownReason::Replaced);
                }
            }
        }
        let connection = Arc::new(Connection::new(
            id,
            info,
            stream.write,
            self.settings().net_ticktime,
            self.0.started,
            self.pid().clone(),
        ));
        self.peer_up(&connection);
        drop(stopped);
        self.forget_nok(&connection.info().name);
        self.start_user_timeout(&connection);
        let writer = connection.clone();
        let writer = task::spawn(async move {
            if let Err(error) = writer.write_all().await {
                writer.close(DownReason::Closed(error.to_string()));
            }
        });
        let (runtime, mut read) = (self.clone(), stream.read);
        task::spawn(async move {
            let reason = tokio::select! {
                biased;
                reason = reader::read_all(&runtime, &connection, &mut *read, rest) => reason,
                reason = connection.closed() => reason,
            };
            runtime.reader_ended(&connection, reason);
            let limit = runtime.settings().setup_time;
            drop(runtime);
            connection.drain(&mut *read, limit).await;
            // Abort the writer task, because it may still be waiting for a peer that has stopped
            // reading.
            writer.abort();
        });
        true
    }

    /// Locks the set of connections, so that all processes notice its changes in the same order.
    pub(in crate::runtime) fn changes(&self) -> MutexGuard<'_, Stopped> {
        let changes = self.0.changes.lock();
        changes.unpoisoned()
    }

    fn peer_up(&self, connection: &Arc<Connection>) {
        let info = connection.info();
        let node = info.name.atom();
        let mut peers = self.0.peers.write().unpoisoned();
        peers.insert(node.clone(), connection.clone());
        drop(peers);
        for entry in self.entries() {
            entry.node_up(node, info.hidden);
        }
        self.report(PeerEvent::Up(info.clone()));
    }

    /// Removes the connection, and all links and monitors over it. The caller holds the lock of [`Runtime::changes`].
    ///
    /// This must happen before the peer is connected again: an EXIT to a pid of its earlier
    /// incarnation makes a BEAM drop the new connection (docs/PROTOCOL.md, 3.5).
    fn peer_down(&self, connection: &Arc<Connection>, reason: DownReason) {
        if connection.take_down() {
            return;
        }
        if reason == DownReason::NetTickTimeout {
            let timeouts = &self.counters().tick_timeouts;
            timeouts.fetch_add(1, Ordering::Relaxed);
        }
        self.note_lost(connection);
        let info = connection.info();
        let node = info.name.atom();
        let mut peers = self.0.peers.write().unpoisoned();
        if peers
            .get(node)
            .is_some_and(|known| known.id() == connection.id())
        {
            peers.remove(node);
        }
        drop(peers);
        for entry in self.entries() {
            self.node_lost(&entry, node, info.hidden);
        }
        self.end_calls_of(node);
        self.table().ended(&info.name, connection.id());
        let info = info.clone();
        self.report(PeerEvent::Down { info, reason });
    }

    /// Ends a connection whose reader has ended for `reason`. If the connection was closed before, that reason counts.
    fn reader_ended(&self, connection: &Arc<Connection>, reason: DownReason) {
        connection.close(reason.clone());
        let reason = connection.closing().cloned().unwrap_or(reason);
        if matches!(
            reason,
            DownReason::Protocol(_) | DownReason::MessageTooLarge
        ) {
            let info = connection.info();
            log_throttled!(warn, peer = %info.name, address = %info.address, %reason, "connection dropped");
        }
        let _changes = self.changes();
        self.peer_down(connection, reason);
    }

    fn leave(&self, connection: &Arc<Connection>) {
        connection.close(DownReason::Disconnected);
        let _changes = self.changes();
        self.peer_down(connection, DownReason::Disconnected);
    }

    /// Closes the connection to `peer`. Returns `false` if the peer is not connected.
    pub fn disconnect(&self, peer: &NodeName) -> bool {
        if self.refuses("disconnect") {
            return false;
        }
        let Some(connection) = self.connection(peer.atom()) else {
            return false;
        };
        self.leave(&connection);
        true
    }

    /// Closes all connections, and makes all processes exit with the reason `shutdown`.
    ///
    /// No new connections are established afterwards. Unlike [`Runtime::close`], this method does
    /// not wait for messages in transit.
    pub fn stop(&self) {
        if self.refuses("stop") {
            return;
        }
        *self.changes() = true;
        for connection in self.connections() {
            self.leave(&connection);
        }
        for entry in self.entries() {
            entry.must_end(Term::atom("shutdown"));
        }
        if let Some(caller) = self.0.caller.get() {
            self.forget(&caller.pid);
        }
    }
}
