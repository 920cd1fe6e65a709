//! The UDP sockets for one multicast group or broadcast address. They have the options of libcluster's socket, so that both can
//! share the port.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::sync::{Mutex, MutexGuard};

use if_addrs::{IfAddr, Ifv4Addr};
use socket2::{Domain, InterfaceIndexOrAddress, Protocol, SockRef, Socket, Type};

use super::Gossip;
use super::joining::Joining;
use super::notice::{GossipError, Notice, SendError};
use super::settings::Destination;
use crate::lock::Lock;
use crate::log;

/// Receives and sends heartbeats at `multicast_addr`.
#[derive(Debug)]
pub(super) struct GroupSocket {
    sender: UdpSocket,
    /// Receives what is sent to the group or broadcast address, if `sender` does not.
    receiver: Option<UdpSocket>,
    to: SocketAddrV4,
    reach: Reach,
    joining: Mutex<Joining>,
    /// Without the secret, which the codec has.
    settings: Gossip,
    known: Mutex<Known>,
}

/// Where the group is joined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reach {
    /// Where libcluster joins it.
    Libcluster,
    /// On every interface.
    Everywhere,
    /// Where libcluster joins it, unless a BEAM on this host would then receive heartbeats of other clusters.
    Careful(Joining),
}

/// What the last refresh found.
#[derive(Debug, Default)]
struct Known {
    destination: Option<Destination>,
    /// Interfaces by their index, on which the group is joined.
    joined: BTreeMap<u32, Ipv4Addr>,
    /// What went wrong, so that it is reported once.
    troubles: Vec<Notice>,
}

impl GroupSocket {
    /// Opens the socket, and joins the group as `reach` says.
    pub(super) fn open(settings: &Gossip, reach: Reach) -> Result<GroupSocket, GossipError> {
        let (receiver, joining, port) = match reach {
            // Bind the receiver to the group's address, so that it receives only this group. A
            // socket bound to all addresses would receive every group that others have joined.
            Reach::Careful(now) if settings.multicast_addr.is_multicast() => {
                let receiver = bind(
                    SocketAddrV4::new(settings.multicast_addr, settings.port),
                    true,
                )?;
                // Send from a free port (0). If the sender used the group's port, other guests on
                // this host would mistake it for the socket of a BEAM.
                (Some(receiver), now, 0)
            }
            _ => (None, Joining::Free, settings.port),
        };
        let at = SocketAddrV4::new(settings.if_addr, port);
        let sender = bind(at, receiver.is_none())?;
        let refused = |source| GossipError::Refused { at, source };
        let hearing = receiver.as_ref().unwrap_or(&sender);
        let port = hearing.local_addr().map_err(refused)?.port();
        let to = SocketAddrV4::new(settings.multicast_addr, port);
        let options = SockRef::from(&sender);
        options.set_broadcast(true).map_err(refused)?;
        options
            .set_multicast_ttl_v4(settings.multicast_ttl.into())
            .map_err(refused)?;
        options.set_multicast_loop_v4(true).map_err(refused)?;
        let destination = destination(settings, &interfaces().unwrap_or_default());
        let is_deaf = destination != Destination::Unicast && one_address(settings).is_some();
        let receiver = match receiver {
            None if is_deaf => Some(bind(to, true)?),
            receiver => receiver,
        };
        let socket = GroupSocket {
            receiver,
            sender,
            to,
            reach,
            joining: Mutex::new(Joining::Free),
            settings: Gossip {
                secret: None,
                old_secret: None,
                ..settings.clone()
            },
            known: Mutex::default(),
        };
        if socket.joins_group() {
            // Ignore the groups that other sockets of this host have joined.
            hear_all_joined(&socket.hearing(), false);
        }
        socket.join_if(joining);
        socket.join_as_libcluster();
        Ok(socket)
    }

    /// Returns the port on which it listens and to which it sends.
    pub(super) fn port(&self) -> u16 {
        self.to.port()
    }

    /// Sends a heartbeat to the group or broadcast address.
    pub(super) fn send(&self, packet: &[u8]) -> Result<(), SendError> {
        let to = self.to;
        match self.sender.send_to(packet, to) {
            Ok(_) => Ok(()),
            Err(error) => Err(match error.kind() {
                io::ErrorKind::NetworkUnreachable
                | io::ErrorKind::HostUnreachable
                | io::ErrorKind::NetworkDown
                | io::ErrorKind::AddrNotAvailable => SendError::NoRoute(to),
                io::ErrorKind::PermissionDenied => SendError::Refused(to),
                _ => SendError::Failed {
                    to,
                    code: code(&error),
                },
            }),
        }
    }

    /// Where heartbeats go.
    pub(super) fn address(&self) -> Ipv4Addr {
        *self.to.ip()
    }

    /// Joins the group only if that has no effect on the nodes of this host. Otherwise receives what other sockets of this host
    /// have joined. With [`Reach::Careful`] only.
    pub(super) fn join_if(&self, joining: Joining) {
        let before = std::mem::replace(&mut *self.joining(), joining);
        if before == joining {
            return;
        }
        if joining == Joining::Harmful {
            log!(
                info,
                "not joining the gossip group {}, because the BEAMs on this host would then \
                 receive its heartbeats too: if your cluster uses this group, name it in the \
                 settings",
                self.to
            );
        }
        hear_all_joined(&self.hearing(), joining != Joining::Free);
        if before == Joining::Free {
            self.leave();
        }
    }

    fn joining(&self) -> MutexGuard<'_, Joining> {
        self.joining.lock().unpoisoned()
    }

    fn leave(&self) {
        let mut known = self.known.lock().unpoisoned();
        let group = self.settings.multicast_addr;
        let interface = self.confined_to().unwrap_or(Ipv4Addr::UNSPECIFIED);
        let _ = self.hearing().leave_multicast_v4(&group, &interface);
        for (index, address) in std::mem::take(&mut known.joined) {
            let interface = for_membership(index, address);
            let _ = self.hearing().leave_multicast_v4_n(&group, &interface);
        }
    }

    /// The sockets on which datagrams arrive.
    pub(super) fn receivers(&self) -> impl Iterator<Item = &UdpSocket> {
        self.receiver.iter().chain([&self.sender])
    }

    /// Joins the group on new interfaces of the host, and leaves it on those that are gone. Returns what has changed.
    pub(super) fn refresh(&self) -> Vec<Notice> {
        let Ok(interfaces) = interfaces() else {
            return Vec::new();
        };
        let mut known = self.known.lock().unpoisoned();
        let mut notices = Vec::new();
        let destination = destination(&self.settings, &interfaces);
        if known.destination.replace(destination) != Some(destination) {
            notices.extend(self.describe(destination));
        }
        if self.joins_group() {
            self.join_as_libcluster();
            notices.extend(self.leave_gone(&interfaces, &mut known));
            notices.extend(self.join_new(&interfaces, &mut known));
        }
        notices
    }

    fn describe(&self, destination: Destination) -> Vec<Notice> {
        let to = self.settings.multicast_addr;
        let mut notices = Vec::new();
        match destination {
            Destination::Multicast if self.settings.broadcast_only => {
                notices.push(Notice::GroupNotJoined(to));
            }
            Destination::Multicast => {}
            Destination::LimitedBroadcast | Destination::SubnetBroadcast(_) => {
                if !self.settings.broadcast_only {
                    notices.push(Notice::BroadcastAddress(to));
                }
            }
            Destination::Unicast => notices.push(Notice::UnicastAddress(to)),
        }
        if self.receiver.is_some() && one_address(&self.settings).is_some() {
            notices.push(Notice::BoundToOneAddress(self.settings.if_addr));
        }
        notices
    }

    fn joins_group(&self) -> bool {
        let is_group = self.settings.multicast_addr.is_multicast();
        is_group && !self.settings.broadcast_only && *self.joining() == Joining::Free
    }

    /// Returns the only interface that multicast may use by the settings.
    fn confined_to(&self) -> Option<Ipv4Addr> {
        self.settings.multicast_if.or(one_address(&self.settings))
    }

    fn hearing(&self) -> SockRef<'_> {
        SockRef::from(self.receiver.as_ref().unwrap_or(&self.sender))
    }

    /// Joins the group on the interface that libcluster uses: that of the settings, or that of the kernel's route to the group.
    /// The BEAMs of this host receive every group that any socket has joined on their port (IP_MULTICAST_ALL, ip(7)). If we
    /// joined it on another network, they would dial the cluster there.
    fn join_as_libcluster(&self) {
        if !self.joins_group() {
            return;
        }
        self.speak_on_multicast_if();
        let interface = self.confined_to().unwrap_or(Ipv4Addr::UNSPECIFIED);
        let group = self.settings.multicast_addr;
        let _ = self.hearing().join_multicast_v4(&group, &interface);
    }

    /// Sends on the interface that the settings name. [`GroupSocket::join_new`] reports it if it does not exist.
    fn speak_on_multicast_if(&self) {
        if let Some(address) = self.settings.multicast_if {
            let _ = SockRef::from(&self.sender).set_multicast_if_v4(&address);
        }
    }

    fn leave_gone(&self, interfaces: &Interfaces, known: &mut Known) -> Vec<Notice> {
        let group = self.settings.multicast_addr;
        let is_there = |index: &u32| interfaces.iter().any(|(there, _)| there == index);
        let gone = known.joined.extract_if(.., |index, _| !is_there(index));
        gone.map(|(index, address)| {
            let interface = for_membership(index, address);
            let _ = self.hearing().leave_multicast_v4_n(&group, &interface);
            Notice::Left(address)
        })
        .collect()
    }

    fn join_new(&self, interfaces: &Interfaces, known: &mut Known) -> Vec<Notice> {
        let confined_to = self.confined_to();
        let routed_by = source_towards(self.to).ok();
        // Without a configured interface, join on loopback as well as on the interface of the
        // route. The nodes of this host then hear each other even if there is no route.
        let is_wanted = |ip: Ipv4Addr| match confined_to {
            Some(only) => ip == only,
            None => self.reach == Reach::Everywhere || ip.is_loopback() || routed_by == Some(ip),
        };
        let wanted = interfaces
            .iter()
            .filter(|(_, interface)| is_wanted(interface.ip));
        let mut notices = Vec::new();
        let mut troubles = Vec::new();
        let mut found = false;
        for (index, interface) in wanted {
            found = true;
            if known.joined.contains_key(index) {
                continue;
            }
            match self.join(*index, interface.ip) {
                Ok(()) => {
                    known.joined.insert(*index, interface.ip);
                    notices.push(Notice::Joined(interface.ip));
                }
                Err(error) => troubles.push(Notice::JoinFailed {
                    interface: interface.ip,
                    code: code(&error),
                }),
            }
        }
        if let (Some(address), false) = (confined_to, found) {
            troubles.push(Notice::NoSuchInterface(address));
        }
        let news = troubles
            .iter()
            .filter(|trouble| !known.troubles.contains(trouble));
        notices.extend(news.cloned());
        known.troubles = troubles;
        notices
    }

    fn join(&self, index: u32, address: Ipv4Addr) -> io::Result<()> {
        let group = self.settings.multicast_addr;
        let interface = for_membership(index, address);
        match self.hearing().join_multicast_v4_n(&group, &interface) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => Ok(()),
            done => done,
        }
    }
}

/// Names an interface for joining or leaving a group. The index is better, because it outlives an
/// address, but macOS ignores it (`inp_join_group` in XNU reads an `ip_mreq`).
fn for_membership(index: u32, address: Ipv4Addr) -> InterfaceIndexOrAddress {
    if cfg!(target_vendor = "apple") {
        InterfaceIndexOrAddress::Address(address)
    } else {
        InterfaceIndexOrAddress::Index(index)
    }
}

/// Sets whether the socket receives each group that any socket of this host has joined (IP_MULTICAST_ALL, ip(7)).
fn hear_all_joined(socket: &SockRef<'_>, all: bool) {
    #[cfg(any(target_os = "android", target_os = "linux"))]
    let _ = socket.set_multicast_all_v4(all);
    // Other systems need no such option: they deliver only the groups that the socket has joined
    // itself.
    #[cfg(not(any(target_os = "android", target_os = "linux")))]
    let _ = (socket, all);
}

/// The address from which the kernel would send there.
fn source_towards(to: SocketAddrV4) -> io::Result<Ipv4Addr> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    socket.connect(to)?;
    match socket.local_addr()? {
        SocketAddr::V4(own) => Ok(*own.ip()),
        SocketAddr::V6(_) => Err(io::ErrorKind::AddrNotAvailable.into()),
    }
}

/// The IPv4 addresses of the host, each with the index of its interface, which may have several.
type Interfaces = Vec<(u32, Ifv4Addr)>;

fn interfaces() -> io::Result<Interfaces> {
    let all = if_addrs::get_if_addrs()?.into_iter();
    Ok(all
        .filter_map(|interface| match (interface.index, interface.addr) {
            (Some(index), IfAddr::V4(address)) => Some((index, address)),
            _ => None,
        })
        .collect())
}

fn destination(settings: &Gossip, interfaces: &Interfaces) -> Destination {
    settings.destination(interfaces.iter().map(|(_, address)| address))
}

/// Returns the host's address that `if_addr` names, if there is one.
fn one_address(settings: &Gossip) -> Option<Ipv4Addr> {
    let address = settings.if_addr;
    let any = address.is_unspecified() || address.is_multicast() || address.is_broadcast();
    (!any && address != settings.multicast_addr).then_some(address)
}

/// Opens a socket. If it `shares` its port, it does so with libcluster's sockets.
fn bind(at: SocketAddrV4, shares: bool) -> Result<UdpSocket, GossipError> {
    let bound = || -> io::Result<UdpSocket> {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))?;
        // Set the same options as libcluster, so that we can share the port with it. That is
        // `SO_REUSEADDR` on Linux, and also `SO_REUSEPORT` on macOS and the BSDs.
        socket.set_reuse_address(shares)?;
        #[cfg(any(
            target_os = "macos",
            target_os = "freebsd",
            target_os = "openbsd",
            target_os = "netbsd"
        ))]
        socket.set_reuse_port(shares)?;
        socket.set_nonblocking(true)?;
        socket.bind(&at.into())?;
        Ok(socket.into())
    };
    bound().map_err(|source| match source.kind() {
        io::ErrorKind::AddrInUse => GossipError::PortTaken(at.port()),
        io::ErrorKind::AddrNotAvailable => GossipError::NoSuchAddress(*at.ip()),
        _ => GossipError::Refused { at, source },
    })
}

fn code(error: &io::Error) -> i32 {
    error.raw_os_error().unwrap_or_default()
}
