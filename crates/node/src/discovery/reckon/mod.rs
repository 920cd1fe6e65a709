//! ReckonDB's gossip as a strategy: reports the nodes that announce themselves under the cluster's
//! secret, and sends nothing.

mod codec;
#[doc(hidden)]
mod datagram;
#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, SystemTime};

use tokio::time::{Instant, sleep};

use super::gossip::{OUR_NAME, REFRESH, REST};
use super::{Rejection, Report, Reporter, Strategy, is_here};
use crate::GossipSecret;
use crate::gossip::{EXESDB_GROUP, Gossip, GossipSocket, MAX_PACKET};
use crate::log;
use crate::tally::Tally;
use crate::timer::until;
pub use codec::TOLERANCE as RECKON_TOLERANCE;
pub use codec::{ReckonCodec, ReckonVerdict};
pub use datagram::{Datagram as ReckonDatagram, millis};

/// The pause before another attempt to open the socket.
const REOPEN: Duration = Duration::from_secs(5);

/// Finds ReckonDB nodes by listening to their signed gossip datagrams. ReckonDB is the successor of
/// ExESDB, and this strategy needs reckon-db 5.1 or later.
///
/// The strategy only listens, and this node dials the nodes that it hears. It never announces this
/// node: before reckon-db 5.11, each new name in the gossip makes every member delete its replica
/// and join the store again. This node needs a long name if the members have long names, as they
/// usually do, and otherwise a short one.
///
/// ```no_run
/// use beamlink::discovery::Reckon;
/// use beamlink::{Cookie, GossipSecret, Node};
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let secret = GossipSecret::new(std::env::var("RECKON_DB_CLUSTER_SECRET")?);
/// let node = Node::builder("zz_maint_rust@10.0.0.9")
///     .cookie(Cookie::new("clique"))
///     .discover(Reckon::new(secret))
///     .start()
///     .await?;
/// # node.stop().await;
/// # Ok(())
/// # }
/// ```
///
/// Once this node joins the multicast group, libcluster nodes on the same host and port also
/// receive that group's datagrams. They ignore those of ReckonDB.
#[derive(Clone, Debug)]
pub struct Reckon {
    secret: GossipSecret,
    port: u16,
    multicast_addr: Ipv4Addr,
    multicast_if: Option<Ipv4Addr>,
}

impl Reckon {
    /// Listens at ReckonDB's default address, 239.255.0.1:45892, for the nodes that have this
    /// secret (`RECKON_DB_CLUSTER_SECRET`).
    pub fn new(secret: GossipSecret) -> Reckon {
        Reckon {
            secret,
            port: Gossip::default().port,
            multicast_addr: EXESDB_GROUP,
            multicast_if: None,
        }
    }

    /// Sets the UDP port of the cluster (`RECKON_DB_CLUSTER_PORT`).
    #[must_use]
    pub fn port(mut self, port: u16) -> Reckon {
        self.port = port;
        self
    }

    /// Sets the multicast group of the cluster (`RECKON_DB_CLUSTER_MULTICAST_ADDR`).
    #[must_use]
    pub fn multicast_addr(mut self, group: Ipv4Addr) -> Reckon {
        self.multicast_addr = group;
        self
    }

    /// Sets the address of the interface to use. Without it, the routing table decides.
    #[must_use]
    pub fn multicast_if(mut self, address: Ipv4Addr) -> Reckon {
        self.multicast_if = Some(address);
        self
    }

    /// Returns the secret with which the datagrams are signed.
    pub fn secret(&self) -> &GossipSecret {
        &self.secret
    }

    /// Returns the settings of the socket on which this strategy listens. The socket shares its
    /// port with libcluster's gossip.
    pub fn group(&self) -> Gossip {
        let mut group = Gossip::default()
            .port(self.port)
            .multicast_addr(self.multicast_addr);
        if self.multicast_addr.is_multicast() {
            // Bind to the group's address. The socket then receives only this group, and no
            // datagram that is meant for the other sockets on the same port.
            group.if_addr = self.multicast_addr;
        }
        group.multicast_if = self.multicast_if;
        group
    }
}

impl Strategy for Reckon {
    fn name(&self) -> String {
        format!("reckon {}:{}", self.multicast_addr, self.port)
    }

    async fn run(self, reporter: Reporter) {
        let socket = self.open(&reporter).await;
        let listener = Listener {
            socket,
            codec: ReckonCodec::new(self.secret),
            refused: Tally::new(),
            reporter,
        };
        listener.run().await;
    }
}

impl Reckon {
    async fn open(&self, reporter: &Reporter) -> GossipSocket {
        let mut has_failed = false;
        loop {
            match GossipSocket::open(&self.group()) {
                Ok(socket) => {
                    if has_failed {
                        // Report an empty list to clear the failure that was reported before. It
                        // does not remove the nodes that were reported as heard.
                        reporter.listed([]).await;
                    }
                    return socket;
                }
                Err(error) => {
                    reporter.failed(error).await;
                    has_failed = true;
                    sleep(REOPEN).await;
                }
            }
        }
    }
}

/// Why a datagram is not a sign of a node that we could connect to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Refused {
    OtherSecret,
    Clock,
    Replayed,
    SecretInClear,
    NotAlive,
    OurName,
}

impl Refused {
    fn as_str(self) -> &'static str {
        match self {
            Refused::OtherSecret => "signed with another secret",
            Refused::Clock => "too old, or from the future",
            Refused::Replayed => "repeated",
            Refused::SecretInClear => "with the secret in clear text",
            Refused::NotAlive => "from a node without a name",
            Refused::OurName => "under our name",
        }
    }
}

/// Receives the gossip for a running node.
struct Listener {
    socket: GossipSocket,
    codec: ReckonCodec,
    refused: Tally<Refused>,
    reporter: Reporter,
}

impl Listener {
    async fn run(mut self) {
        let mut refresh = tokio::time::interval(REFRESH);
        let mut buffer = [0; MAX_PACKET + 1];
        loop {
            let counted = self.refused.next_due().map(Instant::from_std);
            tokio::select! {
                received = self.socket.receive(&mut buffer) => match received {
                    Ok((length, from)) => self.received(&buffer[..length], from).await,
                    Err(error) => {
                        log!(debug, %error, "the ReckonDB gossip socket reported an error");
                        sleep(REST).await;
                    }
                },
                () = until(counted) => self.report_counted().await,
                _ = refresh.tick() => {
                    for notice in self.socket.refresh() {
                        log!(info, "{notice}");
                    }
                }
            }
        }
    }

    async fn received(&mut self, packet: &[u8], from: SocketAddr) {
        let verdict = self.codec.decode(packet, SystemTime::now());
        let refused = match &verdict {
            ReckonVerdict::Announced(node) if node != self.reporter.own_name() => {
                return self.reporter.heard(node.clone(), from).await;
            }
            ReckonVerdict::Announced(_) if !is_here(from.ip()) => Refused::OurName,
            ReckonVerdict::Announced(_) | ReckonVerdict::OwnEcho | ReckonVerdict::NotReckonDb => {
                return;
            }
            ReckonVerdict::OtherSecret(_) => Refused::OtherSecret,
            ReckonVerdict::Late { .. } | ReckonVerdict::Early { .. } => Refused::Clock,
            ReckonVerdict::Replayed(_) => Refused::Replayed,
            ReckonVerdict::SecretInClear { .. } => Refused::SecretInClear,
            ReckonVerdict::NotAlive => Refused::NotAlive,
        };
        let now = Instant::now().into_std();
        if !self.refused.note(Some(from.ip()), refused, now) {
            return;
        }
        if refused == Refused::OurName {
            self.our_name(Some(from.ip()), Some(OUR_NAME.to_owned()), 1)
                .await;
        } else {
            log!(warn, from = %from.ip(), "ReckonDB's gossip: {verdict}");
        }
    }

    async fn report_counted(&mut self) {
        for counted in self.refused.due(Instant::now().into_std()) {
            let (count, reason) = (counted.count, counted.reason.as_str());
            match counted.source {
                source if counted.reason == Refused::OurName => {
                    self.our_name(source, None, count).await;
                }
                Some(from) => {
                    log!(warn, %from, "ReckonDB's gossip: {count} more datagrams {reason}");
                }
                None => log!(warn, "ReckonDB's gossip: {count} more datagrams {reason}"),
            }
        }
    }

    async fn our_name(&self, address: Option<IpAddr>, detail: Option<String>, count: u64) {
        let reason = Rejection::OurName;
        let report = Report::Rejected {
            reason,
            address,
            detail,
            count,
        };
        self.reporter.report(report).await;
    }
}
