//! Receives and sends the heartbeats of the Gossip strategy, at one group or at several.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Mutex;
use std::time::Instant;

use futures_util::future::select_all;

use super::group::{GroupSocket, Reach};
use super::joining::Watch;
use super::notice::{GossipError, Notice, SendError};
use super::pace::{Pace, REST};
use super::reckon::is_of_reckon_db;
use super::{Codec, Gossip, MAX_PACKET, Verdict};
use crate::lock::Lock;

/// The most datagrams that [`GossipSocket::try_next`] passes over, so that a flood of them does
/// not hold up its caller.
const PASSED_OVER: usize = 64;

/// A received and decoded datagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Received {
    /// The sender's address.
    pub from: SocketAddr,
    /// The result of decoding the datagram.
    pub verdict: Verdict,
}

/// Receives and sends heartbeats.
#[derive(Debug)]
pub struct GossipSocket {
    first: GroupSocket,
    /// The sockets of further groups, on the same port.
    others: Vec<GroupSocket>,
    /// Watches whether other sockets of the host hear the groups, if there are several groups.
    watch: Mutex<Watch>,
    pace: Mutex<Pace>,
}

impl GossipSocket {
    /// Opens the socket and joins the multicast group in the same way as libcluster.
    ///
    /// The network may still be down: a later [`GossipSocket::refresh`] joins the group when the
    /// interface appears. With port 0, the operating system picks a port.
    pub fn open(settings: &Gossip) -> Result<GossipSocket, GossipError> {
        let socket = GroupSocket::open(settings, Reach::Libcluster)?;
        Ok(GossipSocket::of(socket, Vec::new()))
    }

    /// Like [`GossipSocket::open`], but also sends and receives at each address in `also`. Use it
    /// if the cluster may use any of these addresses.
    ///
    /// No group is joined if a BEAM on this host uses the port. Otherwise Linux would deliver the
    /// heartbeats of other clusters to that BEAM, which would dial their senders. The socket still
    /// receives from the groups that the BEAMs have joined.
    pub fn open_with(settings: &Gossip, also: &[Ipv4Addr]) -> Result<GossipSocket, GossipError> {
        let others = also.iter().filter(|to| **to != settings.multicast_addr);
        let others: Vec<Ipv4Addr> = others.copied().collect();
        if others.is_empty() {
            return GossipSocket::open(settings);
        }
        let mut watch = Watch::default();
        let groups = watch.look(settings.port);
        let open = |settings: &Gossip| {
            let joining = groups.joining(settings.multicast_addr);
            GroupSocket::open(settings, Reach::Careful(joining))
        };
        let first = open(settings)?;
        let settings = settings.clone().port(first.port());
        let others = others.into_iter();
        let others = others.map(|to| open(&settings.clone().multicast_addr(to)));
        let others = others.collect::<Result<_, _>>()?;
        Ok(GossipSocket {
            watch: Mutex::new(watch),
            ..GossipSocket::of(first, others)
        })
    }

    /// Like [`GossipSocket::open`], but joins the group on every interface. Use it only if no BEAM
    /// on this host uses the port, because that BEAM would receive the same heartbeats.
    pub fn open_everywhere(settings: &Gossip) -> Result<GossipSocket, GossipError> {
        let socket = GroupSocket::open(settings, Reach::Everywhere)?;
        Ok(GossipSocket::of(socket, Vec::new()))
    }

    fn of(first: GroupSocket, others: Vec<GroupSocket>) -> GossipSocket {
        GossipSocket {
            first,
            others,
            watch: Mutex::default(),
            pace: Mutex::new(Pace::new(Instant::now())),
        }
    }

    fn groups(&self) -> impl Iterator<Item = &GroupSocket> {
        std::iter::once(&self.first).chain(&self.others)
    }

    /// Returns the UDP port that the socket listens on and sends to.
    pub fn port(&self) -> u16 {
        self.first.port()
    }

    /// Sends a heartbeat to each group or broadcast address. Fails only if all sends fail.
    pub fn send(&self, packet: &[u8]) -> Result<(), SendError> {
        let first = self.first.send(packet);
        let others = self.others.iter().map(|group| group.send(packet));
        others.fold(first, |sent, other| {
            sent.or_else(|error| other.map_err(|_| error))
        })
    }

    /// Receives the next datagram into `buffer`, and returns its length and sender. A datagram that
    /// does not fit is truncated. This method is cancel safe.
    ///
    /// When hundreds of datagrams arrive, they are read in batches, 20 ms apart. The kernel buffers
    /// about 250 in between and drops the rest, which the protocol tolerates.
    ///
    /// # Panics
    /// Panics if called outside a Tokio runtime that has I/O and time enabled.
    pub async fn receive(&self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        // Yield to the runtime from time to time, so that a flood of datagrams does not keep the
        // calling task from its other work.
        tokio::task::coop::consume_budget().await;
        loop {
            if let Some(done) = self.try_receive(buffer) {
                return done;
            }
            let rest = self.with_pace(|pace| pace.is_to_rest(Instant::now()));
            if rest {
                tokio::time::sleep(REST).await;
            } else {
                self.wait().await?;
            }
        }
    }

    /// Receives a datagram that has already arrived at any of the sockets.
    fn try_receive(&self, buffer: &mut [u8]) -> Option<io::Result<(usize, SocketAddr)>> {
        for socket in self.groups().flat_map(GroupSocket::receivers) {
            match socket.recv_from(buffer) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                done => {
                    self.with_pace(Pace::read);
                    return Some(done);
                }
            }
        }
        None
    }

    /// Waits until a datagram has arrived. The sockets are registered with tokio only during this
    /// call, through clones, because a registered socket would wake tokio for each datagram.
    async fn wait(&self) -> io::Result<()> {
        let watched = |socket: &UdpSocket| tokio::net::UdpSocket::from_std(socket.try_clone()?);
        let receivers = self.groups().flat_map(GroupSocket::receivers).map(watched);
        let receivers = receivers.collect::<io::Result<Vec<_>>>()?;
        let (done, ..) = select_all(
            receivers
                .iter()
                .map(|receiver| Box::pin(receiver.readable())),
        )
        .await;
        done
    }

    fn with_pace<T>(&self, work: impl FnOnce(&mut Pace) -> T) -> T {
        work(&mut self.pace.lock().unpoisoned())
    }

    /// Waits for the next datagram and decodes it. This method is cancel safe. The socket stays
    /// usable after an error: wait a little and call it again.
    ///
    /// Skips the datagrams of ReckonDB, which runs its own gossip protocol on the same port. Also
    /// skips empty datagrams, which the doctor sends to test whether its host receives gossip.
    pub async fn next(&self, codec: &Codec) -> io::Result<Received> {
        Ok(decode(codec, self.next_packet().await?))
    }

    /// Like [`GossipSocket::next`], but returns the sender and the bytes.
    #[doc(hidden)]
    pub async fn next_packet(&self) -> io::Result<(SocketAddr, Vec<u8>)> {
        let mut buffer = [0; MAX_PACKET + 1];
        loop {
            let (length, from) = self.receive(&mut buffer).await?;
            if !is_skipped(&buffer[..length]) {
                return Ok((from, buffer[..length].to_vec()));
            }
        }
    }

    /// Like [`GossipSocket::next`], but returns `None` instead of waiting. It also returns `None`
    /// after skipping 64 datagrams.
    pub fn try_next(&self, codec: &Codec) -> Option<io::Result<Received>> {
        Some(self.try_next_packet()?.map(|packet| decode(codec, packet)))
    }

    /// Like [`GossipSocket::try_next`], but returns the sender and the bytes.
    #[doc(hidden)]
    pub fn try_next_packet(&self) -> Option<io::Result<(SocketAddr, Vec<u8>)>> {
        let mut buffer = [0; MAX_PACKET + 1];
        for _ in 0..PASSED_OVER {
            match self.try_receive(&mut buffer)? {
                Ok((length, _)) if is_skipped(&buffer[..length]) => {}
                Ok((length, from)) => return Some(Ok((from, buffer[..length].to_vec()))),
                Err(error) => return Some(Err(error)),
            }
        }
        None
    }

    /// Joins the group on new network interfaces, and leaves it on those that have disappeared.
    ///
    /// Call it after [`GossipSocket::open`] and then every few seconds. It returns each change
    /// once.
    pub fn refresh(&self) -> Vec<Notice> {
        if !self.others.is_empty() {
            let mut watch = self.watch.lock().unpoisoned();
            let groups = watch.look(self.port());
            for group in self.groups() {
                group.join_if(groups.joining(group.address()));
            }
        }
        let mut notices = self.first.refresh();
        for notice in self.others.iter().flat_map(GroupSocket::refresh) {
            if !notices.contains(&notice) {
                notices.push(notice);
            }
        }
        notices
    }
}

fn is_skipped(packet: &[u8]) -> bool {
    packet.is_empty() || is_of_reckon_db(packet)
}

fn decode(codec: &Codec, (from, packet): (SocketAddr, Vec<u8>)) -> Received {
    let verdict = codec.decode(&packet);
    Received { from, verdict }
}
