//! Finds free ports for tests. They are below those that the kernel uses for connections, and none is returned twice.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicU32, Ordering};

use socket2::{Domain, Socket, Type};

fn free(is_free: impl Fn(u16) -> bool) -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    loop {
        let number = std::process::id() * 61 + NEXT.fetch_add(1, Ordering::Relaxed);
        let port = 20_000 + (number % 10_000) as u16;
        if is_free(port) {
            return port;
        }
    }
}

/// Returns whether a server could bind `address`.
///
/// A process that another thread starts holds a copy of the probe until its `exec`. So the probe
/// never listens, and allows reuse.
fn can_bind(address: IpAddr, port: u16, kind: Type) -> bool {
    let address = SocketAddr::new(address, port);
    let probe = || {
        let socket = Socket::new(Domain::for_address(address), kind, None)?;
        // Two UDP sockets that both allow reuse can share a port, which then is not free.
        socket.set_reuse_address(kind == Type::STREAM)?;
        socket.bind(&address.into())?;
        socket.set_reuse_address(true)
    };
    probe().is_ok()
}

/// A TCP port that is free on all addresses.
pub fn tcp() -> u16 {
    let (v4, v6) = (Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into());
    let binds = |address, port| can_bind(address, port, Type::STREAM);
    let no_ipv6 = !binds(v6, 0);
    free(|port| binds(v4, port) && (no_ipv6 || binds(v6, port)))
}

/// A UDP port that is free on all addresses.
pub fn udp() -> u16 {
    free(|port| can_bind(Ipv4Addr::UNSPECIFIED.into(), port, Type::DGRAM))
}
