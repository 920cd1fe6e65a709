//! Finds out whether peers have received what was sent to them, and closes their connections.
//!
//! A flush lets each peer confirm what it was sent. The connections then send their rest, and wait
//! until the peer has closed its end or a deadline has passed. The caller learns whether anything
//! stayed unconfirmed.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use tokio::io;
use tokio::time::{Instant, sleep, timeout_at};

use super::connection::{Connection, DownReason};
use super::stream::ReadHalf;
use crate::dist::Flags;
use crate::lock::Lock;
use crate::log;
use crate::runtime::{CallEnd, Item, Runtime};
use crate::term::{Atom, Term};
use crate::timer::after;

impl Connection {
    /// Discards what arrives on a closed connection until the peer has closed its end, too. It
    /// does so once it has read everything. `limit` applies if nobody waits for that.
    ///
    /// A socket that is dropped while the peer writes resets the connection. That loses what we
    /// have not sent yet, and delays a BEAM's `nodedown` over TLS (docs/PROTOCOL.md, 2.6).
    pub(super) async fn drain(&self, mut read: &mut dyn ReadHalf, limit: Duration) {
        use DownReason::{NetTickTimeout, OutboxOverflow, Replaced};

        let mut is_complete = false;
        if !matches!(
            self.closing(),
            Some(NetTickTimeout | OutboxOverflow | Replaced)
        ) {
            let deadline = self.drain.deadline.get().copied();
            let deadline = deadline.unwrap_or_else(|| after(limit));
            is_complete = match timeout_at(deadline, io::copy(&mut read, &mut io::sink())).await {
                Ok(Ok(_)) => true,
                // Count `UnexpectedEof` as a normal close, because a TLS peer may close without
                // `close_notify`. Any other error, such as a reset, means that the peer has not
                // read everything.
                Ok(Err(error)) => error.kind() == io::ErrorKind::UnexpectedEof,
                Err(_) => false,
            };
        }
        let _ = self.drain.is_complete.set(is_complete && self.is_flushed());
    }

    fn warn_unless(&self, is_confirmed: bool) -> bool {
        if !is_confirmed {
            let peer = &self.info().name;
            log!(
                warn,
                "{peer} has not confirmed that it received the last messages"
            );
        }
        is_confirmed
    }
}

impl Runtime {
    /// Counts a message that was queued on `connection`, for the next flush.
    pub(in crate::runtime) fn note_sent(&self, connection: &Connection) {
        connection.drain.sent.fetch_add(1, Ordering::AcqRel);
        if connection.is_down() {
            self.note_lost(connection);
        }
    }

    /// Lets the next flush fail if `connection`, which is down, has unconfirmed messages.
    pub(super) fn note_lost(&self, connection: &Connection) {
        // Read the counter with `fetch_add(0)`, because a write synchronizes with `note_sent` and a
        // plain load does not. If this misses a message, its sender therefore sees that the
        // connection is down, and calls this function itself.
        let sent = connection.drain.sent.fetch_add(0, Ordering::AcqRel);
        if sent > connection.drain.confirmed.load(Ordering::Acquire) {
            *self.0.unconfirmed.lock().unpoisoned() = Some(connection.info().name.clone());
        }
    }

    /// Waits until all connected peers have received everything that was sent to them so far.
    ///
    /// Returns `false`, and logs the name of the peer, if a peer disconnects during the wait or
    /// takes longer than `limit`.
    ///
    /// If a connection was lost earlier with unconfirmed messages, the next flush on this node also
    /// returns `false`. As with `fsync`, that loss is reported only once. Lost calls and replies
    /// are not reported this way, because their callers get an error.
    ///
    /// C and Java nodes cannot confirm receipt while they are connected. For them, this method only
    /// waits until the operating system has accepted the bytes.
    #[must_use = "false means that messages may not have arrived"]
    pub async fn flush(&self, limit: Duration) -> bool {
        self.flushed()(limit).await
    }

    /// Returns a function that does what [`Runtime::flush`] does. The peers that are connected now
    /// count for it, even if they are lost before it is called.
    pub(crate) fn flushed<'a>(&'a self) -> impl FnOnce(Duration) -> BoxFuture<'a, bool> + use<'a> {
        let mut connections = self.connections();
        move |limit| {
            Box::pin(async move {
                let (deadline, is_queue_empty) = (after(limit), self.flush_queued(limit).await);
                connections.retain(|connection| connection.is_down());
                connections.extend(self.connections());
                let flushes = connections.iter().map(async |connection| {
                    let sent = connection.drain.sent.load(Ordering::Acquire);
                    let is_confirmed = timeout_at(deadline, self.confirm(connection)).await;
                    if is_confirmed == Ok(true) {
                        connection.drain.confirmed.fetch_max(sent, Ordering::AcqRel);
                    }
                    connection.warn_unless(is_confirmed == Ok(true))
                });
                let is_confirmed = !join_all(flushes).await.contains(&false);
                let lost = self.0.unconfirmed.lock().unpoisoned().take();
                if let Some(peer) = &lost {
                    log!(
                        warn,
                        "{peer} was lost before it confirmed the last messages"
                    );
                }
                is_confirmed && is_queue_empty && lost.is_none()
            })
        }
    }

    async fn confirm(&self, connection: &Connection) -> bool {
        if connection.is_down() || !connection.has(Flags::SPAWN) {
            while !connection.is_flushed() && !connection.is_down() {
                sleep(Duration::from_millis(1)).await;
            }
            return !connection.is_down();
        }
        // Monitor the name `undefined`, which no process can have. The peer answers with `DOWN` as
        // soon as it reads the monitor, which proves that it has read everything before it.
        let node = connection.info().name.atom().clone();
        let nobody = Item::Name(Atom::from_static("undefined"), node);
        match self.open_call(self, nobody, |_, _| Term::nil()).await {
            Ok(call) => matches!(call.end().await, CallEnd::Down(_)) && !connection.is_down(),
            Err(_) => false,
        }
    }

    /// [Flushes](Runtime::flush) and [stops](Runtime::stop) the runtime, and waits until each peer
    /// has closed its end. Returns false, and logs the name of the peer, if one has not confirmed
    /// everything within `limit`.
    #[must_use = "false means that messages may not have arrived"]
    pub async fn close(&self, limit: Duration) -> bool {
        // Flush before closing. The end of the stream alone does not prove that the peer has read
        // everything, because it may close for a reason of its own.
        let (begin, is_flushed) = (Instant::now(), self.flush(limit).await);
        self.drain(limit.saturating_sub(begin.elapsed())).await && is_flushed
    }

    /// Like [`Runtime::close`], but skips the flush, which saves a round trip.
    ///
    /// Use this if the program has only made calls, because their replies already confirm that they
    /// arrived.
    pub async fn drain(&self, limit: Duration) -> bool {
        if self.refuses("drain") {
            return false;
        }
        let drained = self.drained(limit);
        self.stop();
        drained.await
    }

    /// Gives the connections `limit` from now to drain. The future waits for that once the runtime
    /// was stopped, and returns whether each peer has closed its end.
    pub(crate) fn drained(&self, limit: Duration) -> BoxFuture<'static, bool> {
        let drains = self.connections().into_iter().map(|connection| {
            let deadline = *connection.drain.deadline.get_or_init(|| after(limit));
            async move {
                let is_complete = timeout_at(deadline, connection.drain.is_complete.wait()).await;
                // Do not warn if the peer has closed the connection itself at the same moment,
                // because it expects no more messages.
                let has_left = matches!(connection.closing(), Some(DownReason::Closed(_)));
                connection.warn_unless(is_complete == Ok(&true) || has_left)
            }
        });
        let drains = join_all(drains);
        Box::pin(async { !drains.await.contains(&false) })
    }
}
