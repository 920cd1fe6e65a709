//! I/O: listens to all groups that libcluster nodes are known to use at the same time, beside the nodes that use the port.
//!
//! Each socket is bound to the group or broadcast address itself, not to all addresses of this host. So it takes no unicast
//! datagram from the nodes that run here, because only one socket on an address receives it, and it knows to which address
//! each datagram was sent.

use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::JoinSet;

use super::secrets::READ_LENGTH;
use super::table::Destination;
use crate::gossip::{EXESDB_GROUP, Gossip, GossipError, GossipSocket, Groups, Joining};
use crate::interfaces::broadcast_addresses;
use beamlink_node::discovery::Reckon;

/// The usual destinations of heartbeats: ExESDB's multicast group, libcluster's default group, its
/// default before version 3.3.0, and the broadcast address.
pub const KNOWN_GROUPS: [Ipv4Addr; 4] = [
    EXESDB_GROUP,
    Ipv4Addr::new(233, 252, 1, 32),
    Ipv4Addr::new(230, 1, 1, 251),
    Ipv4Addr::BROADCAST,
];

/// The pause before a socket that failed is used again.
const AGAIN: Duration = Duration::from_millis(100);
/// How often group memberships are adapted to the interfaces.
const REFRESH: Duration = Duration::from_secs(2);

/// A received datagram.
#[derive(Clone, Debug)]
pub struct Datagram {
    /// Where it came from.
    pub from: SocketAddr,
    /// Where it was sent to.
    pub to: Destination,
    /// The contents, truncated to 1,473 bytes, which is longer than any heartbeat.
    pub bytes: Vec<u8>,
}

/// Why an address cannot be listened on.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen for heartbeats to {}:{}: {error}", to.0, to.1)]
pub struct ListenError {
    /// The address that should be listened on.
    pub to: Destination,
    /// The reason.
    pub error: GossipError,
}

/// Multicast groups that the doctor deliberately does not listen to.
///
/// Joining a group would deliver its heartbeats to the nodes on this host too, which would then
/// dial the senders.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeftOut(pub Vec<Destination>);

impl fmt::Display for LeftOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let groups = self.0.iter().map(|(group, port)| format!("{group}:{port}"));
        let groups = groups.collect::<Vec<_>>().join(", ");
        write!(
            f,
            "not listening to these groups, because nodes on this host would then dial other \
             clusters: {groups}"
        )
    }
}

/// Sockets that listen on groups, broadcast addresses and ports. Dropping it closes them.
#[derive(Debug)]
pub struct GossipSockets {
    datagrams: Receiver<Datagram>,
    open: Vec<Destination>,
    left_out: LeftOut,
    errors: Vec<ListenError>,
    _tasks: JoinSet<()>,
}

impl GossipSockets {
    /// Listens on the configured address, the [known](KNOWN_GROUPS) groups and this host's
    /// broadcast addresses, on both the configured port and libcluster's default port.
    ///
    /// No group is joined if a node on this host uses gossip. The sockets still receive from the
    /// groups that this node has joined; the others are [left out](GossipSockets::left_out).
    ///
    /// # Panics
    /// Panics if called outside a Tokio runtime that has I/O and time enabled.
    pub fn open(configured: &Gossip) -> GossipSockets {
        GossipSockets::open_with(configured, None)
    }

    /// Also listens on the group and the port of ReckonDB's gossip.
    pub(super) fn open_with(configured: &Gossip, reckon: Option<&Reckon>) -> GossipSockets {
        let reckon = reckon.map(Reckon::group);
        let wanted = || std::iter::once(configured).chain(&reckon);
        let ports = wanted().map(|gossip| gossip.port);
        let ports = unique(ports.chain([Gossip::default().port]));
        let groups = unique(
            wanted()
                .map(|gossip| gossip.multicast_addr)
                .chain(KNOWN_GROUPS)
                .chain(broadcast_addresses()),
        );
        let (sender, datagrams) = channel(256);
        let mut sockets = GossipSockets {
            datagrams,
            open: Vec::new(),
            left_out: LeftOut::default(),
            errors: Vec::new(),
            _tasks: JoinSet::new(),
        };
        // Read which groups are joined on this host before opening any socket. Otherwise our own
        // memberships would be taken for those of local nodes.
        let here = Groups::look(&ports);
        for port in &ports {
            for group in &groups {
                let mut settings = Gossip::default()
                    .port(*port)
                    .if_addr(*group)
                    .multicast_addr(*group);
                settings.multicast_if = configured.multicast_if;
                let task = Listener {
                    settings,
                    ports: ports.clone(),
                    sender: sender.clone(),
                };
                sockets.add(task, here.joining(*group));
            }
        }
        sockets
    }

    fn add(&mut self, mut listener: Listener, joining: Joining) {
        let to = listener.to();
        let (group, _) = to;
        listener.settings.broadcast_only = joining != Joining::Free;
        match GossipSocket::open_everywhere(&listener.settings) {
            Ok(_) if joining == Joining::Harmful => self.left_out.0.push(to),
            Ok(socket) => {
                socket.refresh();
                self.open.push(to);
                self._tasks.spawn(listener.run(socket));
            }
            // Ignore this error for an address that is neither a multicast group nor one of this
            // host. No socket here can listen on such an address, so no heartbeat is missed.
            Err(GossipError::NoSuchAddress(_)) if !group.is_multicast() => {}
            Err(error) => self.errors.push(ListenError { to, error }),
        }
    }

    /// Returns the addresses that are listened on.
    pub fn listening(&self) -> &[Destination] {
        &self.open
    }

    /// Returns the multicast groups that were skipped to avoid affecting nodes on this host.
    pub fn left_out(&self) -> &LeftOut {
        &self.left_out
    }

    /// Returns the errors of the addresses that could not be listened on.
    pub fn errors(&self) -> &[ListenError] {
        &self.errors
    }

    /// Takes the errors of the addresses that could not be listened on, to keep them longer than the sockets.
    pub fn take_errors(&mut self) -> Vec<ListenError> {
        std::mem::take(&mut self.errors)
    }

    /// Waits for the next datagram. Returns `None` if no socket is open. This method is cancel
    /// safe.
    pub async fn next(&mut self) -> Option<Datagram> {
        self.datagrams.recv().await
    }
}

/// The task that listens on one address.
struct Listener {
    settings: Gossip,
    /// The ports on which nodes of this host gossip.
    ports: Vec<u16>,
    sender: Sender<Datagram>,
}

impl Listener {
    fn to(&self) -> Destination {
        (self.settings.multicast_addr, self.settings.port)
    }

    async fn run(mut self, mut socket: GossipSocket) {
        let mut refresh = tokio::time::interval(REFRESH);
        let mut buffer = [0; READ_LENGTH];
        loop {
            tokio::select! {
                _ = refresh.tick() => {
                    if self.must_reopen() {
                        let Ok(opened) = GossipSocket::open_everywhere(&self.settings) else {
                            return;
                        };
                        socket = opened;
                    }
                    socket.refresh();
                }
                received = socket.receive(&mut buffer) => match received {
                    Ok((length, from)) => {
                        let (to, bytes) = (self.to(), buffer[..length].to_vec());
                        if self.sender.send(Datagram { from, to, bytes }).await.is_err() {
                            return;
                        }
                    }
                    Err(_) => tokio::time::sleep(AGAIN).await,
                },
            }
        }
    }

    /// Returns whether a node has started on this host, so that we must leave the group, or whether the last one has ended.
    fn must_reopen(&mut self) -> bool {
        let (group, _) = self.to();
        if !group.is_multicast() {
            return false;
        }
        let without = Groups::look(&self.ports).joining(group) != Joining::Free;
        std::mem::replace(&mut self.settings.broadcast_only, without) != without
    }
}

fn unique<T: PartialEq>(all: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut kept = Vec::new();
    for one in all {
        if !kept.contains(&one) {
            kept.push(one);
        }
    }
    kept
}
