//! Finds free ports for tests. They are below those that the kernel uses for connections, and none is returned twice.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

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
        // For UDP, allow reuse only after the bind. Two UDP sockets that both allow reuse can share
        // a port, so the bind could succeed although the port is in use.
        socket.set_reuse_address(kind == Type::STREAM)?;
        socket.bind(&address.into())?;
        socket.set_reuse_address(true)
    };
    probe().is_ok()
}

fn is_free_for_tcp(port: u16) -> bool {
    let (v4, v6) = (Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into());
    let binds = |address, port| can_bind(address, port, Type::STREAM);
    let no_ipv6 = !binds(v6, 0);
    binds(v4, port) && (no_ipv6 || binds(v6, port))
}

fn is_free_for_udp(port: u16) -> bool {
    can_bind(Ipv4Addr::UNSPECIFIED.into(), port, Type::DGRAM)
}

/// A TCP port that is free on all addresses.
pub fn tcp() -> u16 {
    free(is_free_for_tcp)
}

/// A UDP port that is free on all addresses.
pub fn udp() -> u16 {
    free(is_free_for_udp)
}

/// A port that is free on all addresses for both protocols.
pub fn tcp_and_udp() -> u16 {
    free(|port| is_free_for_tcp(port) && is_free_for_udp(port))
}

/// Blocks until a TCP port that the test has closed can be bound again. Panics after 20 s.
///
/// A process that another test starts holds a copy of every socket until its `exec`.
pub fn wait_until_free(port: u16) {
    wait(port, is_free_for_tcp);
}

/// Does the same as [`wait_until_free`] for a UDP port.
pub fn wait_until_udp_free(port: u16) {
    wait(port, is_free_for_udp);
}

fn wait(port: u16, is_free: fn(u16) -> bool) {
    let deadline = Instant::now() + Duration::from_secs(20);
    while !is_free(port) {
        assert!(Instant::now() < deadline, "port {port} is still in use");
        std::thread::sleep(Duration::from_millis(1));
    }
}
