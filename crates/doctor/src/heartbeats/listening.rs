//! I/O: receives datagrams, decrypts them, and records them in a table.

use std::time::{Duration, Instant};

use super::secrets::Candidates;
use super::sockets::{GossipSockets, LeftOut, ListenError};
use super::table::{Destination, News, Table};
use crate::gossip::Gossip;
use beamlink_node::discovery::Reckon;

/// A passive listener that records gossip heartbeats in a [`Table`]. It sends nothing.
///
/// ```no_run
/// use std::time::Duration;
/// use beamlink::doctor::discovery::{Candidates, Listening};
/// use beamlink::gossip::Gossip;
///
/// # async fn example() {
/// let mut listening = Listening::begin(&Gossip::default(), Candidates::new([]));
/// listening.listen(Duration::from_secs(6), |_| false).await;
/// for heard in listening.table().nodes() {
///     println!("{} from {}", heard.node, heard.source);
/// }
/// # }
/// ```
#[derive(Debug)]
pub struct Listening {
    sockets: GossipSockets,
    candidates: Candidates,
    table: Table,
}

impl Listening {
    /// Listens on all addresses that nodes are known to use, and on the configured one.
    ///
    /// # Panics
    /// Panics if called outside a Tokio runtime that has I/O and time enabled.
    pub fn begin(configured: &Gossip, candidates: Candidates) -> Listening {
        Listening::begin_with(configured, candidates, None)
    }

    /// Like [`begin`](Listening::begin), and also listens for the ReckonDB nodes of `reckon`.
    ///
    /// # Panics
    /// Panics if called outside a Tokio runtime that has I/O and time enabled.
    pub fn begin_with(
        configured: &Gossip,
        candidates: Candidates,
        reckon: Option<&Reckon>,
    ) -> Listening {
        Listening {
            sockets: GossipSockets::open_with(configured, reckon),
            candidates: candidates.and_reckon(reckon),
            table: Table::default(),
        }
    }

    /// Waits for the next datagram that adds something new to the table. Returns `None` if no
    /// socket is open. This method is cancel safe.
    pub async fn next(&mut self) -> Option<News> {
        loop {
            let datagram = self.sockets.next().await?;
            let news = self.table.note(
                &self.candidates,
                datagram.from,
                datagram.to,
                &datagram.bytes,
                Instant::now(),
            );
            if news.is_some() {
                return news;
            }
        }
    }

    /// Listens for `time`, or until `enough` returns true. libcluster sends a heartbeat at least every 5 s.
    pub async fn listen(&mut self, time: Duration, enough: impl Fn(&Table) -> bool) {
        let all = async {
            while !enough(&self.table) {
                if self.next().await.is_none() {
                    // No socket is open. Wait until the timeout anyway, because other tasks use
                    // this time to examine nodes.
                    std::future::pending::<()>().await;
                }
            }
        };
        let _ = tokio::time::timeout(time, all).await;
    }

    /// Returns the table of the datagrams received so far.
    pub fn table(&self) -> &Table {
        &self.table
    }

    /// Returns the secrets with which the listener tries to decrypt heartbeats.
    pub fn candidates(&self) -> &Candidates {
        &self.candidates
    }

    /// Returns the addresses that are listened on.
    pub fn listening(&self) -> &[Destination] {
        self.sockets.listening()
    }

    /// Returns the multicast groups that were skipped to avoid affecting nodes on this host.
    pub fn left_out(&self) -> &LeftOut {
        self.sockets.left_out()
    }

    /// Returns the errors of the addresses that could not be listened on.
    pub fn errors(&self) -> &[ListenError] {
        self.sockets.errors()
    }
}
