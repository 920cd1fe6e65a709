//! The addresses of this host.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

/// Whether `address` is one of this host.
pub fn is_here(address: IpAddr) -> bool {
    let bound = UdpSocket::bind((address, 0));
    // Only `AddrNotAvailable` shows that the address is not local. Other errors, such as too many
    // open files, say nothing about it, so they count as local.
    !bound.is_err_and(|error| error.kind() == io::ErrorKind::AddrNotAvailable)
}

/// Returns the address from which this host sends to `peer`, if there is a route.
pub(crate) fn own_address(peer: IpAddr) -> Option<IpAddr> {
    let any = match peer {
        IpAddr::V4(_) => IpAddr::from(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::from(Ipv6Addr::UNSPECIFIED),
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    // Connecting a UDP socket sends nothing and only chooses a route, so any port will do.
    socket.connect((peer, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}
