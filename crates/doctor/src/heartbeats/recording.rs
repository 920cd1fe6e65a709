//! I/O: records datagrams while the nodes are asked. They are kept as they came, so that a secret that is learnt later can
//! still decrypt them.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use super::secrets::{Candidates, Reading};
use super::sockets::{Datagram, GossipSockets, LeftOut, ListenError};
use super::table::{Destination, Table};
use crate::NodeName;
use crate::gossip::Gossip;
use crate::lock::Lock;
use beamlink_node::discovery::Reckon;

/// The highest number of datagrams that are kept: one minute of 100 nodes.
const MAX_DATAGRAMS: usize = 4096;

/// Each datagram with the moment at which it arrived.
type Datagrams = Vec<(Instant, Datagram)>;

/// Sockets that listen, and the datagrams that have arrived so far. Dropping it closes the sockets.
#[derive(Debug)]
pub(crate) struct Recording {
    datagrams: Arc<Mutex<Datagrams>>,
    errors: Vec<ListenError>,
    open: Vec<Destination>,
    left_out: LeftOut,
    task: tokio::task::JoinHandle<()>,
}

impl Drop for Recording {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Recording {
    pub(crate) fn start(configured: &Gossip, reckon: Option<&Reckon>) -> Recording {
        let mut sockets = GossipSockets::open_with(configured, reckon);
        let datagrams = Arc::new(Mutex::new(Datagrams::new()));
        let to = Arc::clone(&datagrams);
        let open = sockets.listening().to_vec();
        let left_out = sockets.left_out().clone();
        let errors = sockets.take_errors();
        let task = tokio::spawn(async move {
            while let Some(datagram) = sockets.next().await {
                let mut datagrams = to.lock().unpoisoned();
                if datagrams.len() < MAX_DATAGRAMS {
                    datagrams.push((Instant::now(), datagram));
                }
            }
        });
        Recording {
            datagrams,
            errors,
            open,
            left_out,
            task,
        }
    }

    fn datagrams(&self) -> MutexGuard<'_, Datagrams> {
        let datagrams = self.datagrams.lock();
        datagrams.unpoisoned()
    }

    /// Takes the errors of the addresses that could not be listened on.
    pub(crate) fn take_errors(&mut self) -> Vec<ListenError> {
        std::mem::take(&mut self.errors)
    }

    /// Returns the groups that are not listened to, because nodes of this host would receive their heartbeats too.
    pub(crate) fn left_out(&self) -> &LeftOut {
        &self.left_out
    }

    /// Returns whether any socket is open.
    pub(crate) fn is_listening(&self) -> bool {
        !self.open.is_empty()
    }

    /// Returns whether heartbeats to this address and port are received, if they reach this host.
    pub(crate) fn listens_to(&self, address: IpAddr, port: u16) -> bool {
        self.open
            .iter()
            .any(|(group, known)| IpAddr::V4(*group) == address && *known == port)
    }

    /// Returns all datagrams, decrypted with these secrets.
    pub(crate) fn table(&self, secrets: &Candidates) -> Table {
        let mut table = Table::default();
        for (at, datagram) in self.datagrams().iter() {
            table.note(secrets, datagram.from, datagram.to, &datagram.bytes, *at);
        }
        table
    }

    /// Returns the nodes whose heartbeats arrived in that time and can be decrypted with one of the secrets.
    pub(crate) fn nodes(
        &self,
        secrets: &Candidates,
        when: impl RangeBounds<Instant>,
    ) -> BTreeSet<NodeName> {
        let datagrams = self.datagrams();
        let then = datagrams.iter().filter(|(at, _)| when.contains(at));
        let node = |(_, datagram): &(Instant, Datagram)| match secrets.read(&datagram.bytes) {
            Reading::Heartbeat(node, _) => Some(node),
            Reading::Unreadable(_) => None,
        };
        then.filter_map(node).collect()
    }
}
