//! The addresses of this host.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

/// Whether `address` is one of this host.
#[doc(hidden)]
pub fn is_here(address: IpAddr) -> bool {
    let bound = UdpSocket::bind((address, 0));
    // Other errors, such as too many open files, say nothing of the address.
    !bound.is_err_and(|error| error.kind() == io::ErrorKind::AddrNotAvailable)
}

/// Returns the address from which this host sends to `peer`, and under which `peer` reaches it: for the name of a node whose
/// peers are named by their addresses. `None`: there is no route to `peer`. Nothing is sent.
///
/// ```
/// let loopback = "127.0.0.1".parse()?;
/// assert_eq!(beamlink::discovery::own_address(loopback), Some(loopback));
/// # Ok::<(), std::net::AddrParseError>(())
/// ```
pub fn own_address(peer: IpAddr) -> Option<IpAddr> {
    let any = match peer {
        IpAddr::V4(_) => IpAddr::from(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::from(Ipv6Addr::UNSPECIFIED),
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    // This only chooses a route, so any port will do.
    socket.connect((peer, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}
