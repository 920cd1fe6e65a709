//! Errors of the gossip socket, and notices for the operator about interfaces and settings.

use std::fmt;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};

/// Why the gossip socket could not be opened. Nothing is left open, and a later attempt may succeed.
#[derive(Debug, thiserror::Error)]
pub enum GossipError {
    /// Another program has bound the port exclusively. libcluster and beamlink both share it.
    #[error(
        "UDP port {0} is held by a program that does not share it: stop it (ss -lunp shows it), or use another gossip port on all nodes"
    )]
    PortTaken(u16),
    /// The host has no such address now.
    #[error("{0} is not an address of this host: check if_addr, or wait for the interface")]
    NoSuchAddress(Ipv4Addr),
    /// The system refused for another reason.
    #[error("cannot open the gossip socket on {at}: {source}")]
    Refused {
        /// Where it should have been bound.
        at: SocketAddrV4,
        /// The error from the operating system.
        source: io::Error,
    },
}

/// Why a heartbeat did not go out. The socket stays usable: try again with the next heartbeat.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// The network is down, or no route leads there.
    #[error(
        "no route to {0}: if_addr (for a group, also multicast_if) can select the interface to use"
    )]
    NoRoute(SocketAddrV4),
    /// The operating system forbids sending to this address, for example because of a firewall.
    #[error("the system forbids sending to {0}: check its firewall")]
    Refused(SocketAddrV4),
    /// The operating system reported another error.
    #[error("sending to {to} failed: {}", io::Error::from_raw_os_error(*code))]
    Failed {
        /// The destination of the heartbeat.
        to: SocketAddrV4,
        /// The system's error number.
        code: i32,
    },
}

/// What [`GossipSocket::refresh`](super::GossipSocket::refresh) reports, once for each change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The multicast group was joined on the interface with this address.
    Joined(Ipv4Addr),
    /// The interface with this address is gone.
    Left(Ipv4Addr),
    /// The group cannot be joined on this interface; it is tried again with each refresh.
    JoinFailed {
        /// The address of the interface.
        interface: Ipv4Addr,
        /// The system's error number.
        code: i32,
    },
    /// No interface has the address that `multicast_if` or `if_addr` names.
    NoSuchInterface(Ipv4Addr),
    /// `multicast_addr` is a broadcast address, so no group is joined although `broadcast_only` is
    /// false. This is harmless. (libcluster tries to join, gets `EINVAL`, and still works.)
    BroadcastAddress(Ipv4Addr),
    /// `multicast_addr` is a multicast group, but `broadcast_only` prevents joining it. Heartbeats
    /// from other hosts are not received.
    GroupNotJoined(Ipv4Addr),
    /// `multicast_addr` is neither a multicast group nor a broadcast address of this host. At most
    /// one host receives this node's heartbeats.
    UnicastAddress(Ipv4Addr),
    /// `if_addr` is a specific address. With this setting, a libcluster node receives no multicast
    /// or broadcast, because Linux delivers those only to sockets bound to 0.0.0.0 or to the
    /// destination. beamlink still receives them, on a second socket.
    BoundToOneAddress(Ipv4Addr),
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Notice::Joined(interface) => write!(f, "joined the gossip group on {interface}"),
            Notice::Left(interface) => write!(f, "the interface {interface} is gone"),
            Notice::JoinFailed { interface, code } => {
                let error = io::Error::from_raw_os_error(*code);
                write!(f, "cannot join the gossip group on {interface}: {error}")
            }
            Notice::NoSuchInterface(address) => {
                write!(
                    f,
                    "no interface has the address {address} (multicast_if, if_addr)"
                )
            }
            Notice::BroadcastAddress(to) => write!(
                f,
                "{to} is a broadcast address: no group is joined, although broadcast_only is false"
            ),
            Notice::GroupNotJoined(to) => write!(
                f,
                "{to} is a multicast group, but broadcast_only prevents joining it: heartbeats \
                 from other hosts are not received"
            ),
            Notice::UnicastAddress(to) => write!(
                f,
                "{to} is neither a multicast group nor a broadcast address of this host: at most \
                 one host receives our heartbeats"
            ),
            Notice::BoundToOneAddress(address) => write!(
                f,
                "if_addr is {address}: this node still receives broadcast and multicast, but \
                 libcluster nodes with such an if_addr do not"
            ),
        }
    }
}
