//! I/O: the name and the network interfaces of this host.

use std::io;
use std::net::{IpAddr, Ipv4Addr};

use if_addrs::{IfAddr, Ifv4Addr};

/// Returns the addresses of this host.
///
/// # Errors
/// Fails if the operating system cannot list the network interfaces.
pub fn own_addresses() -> io::Result<Vec<IpAddr>> {
    let interfaces = if_addrs::get_if_addrs()?.into_iter();
    Ok(interfaces.map(|interface| interface.ip()).collect())
}

/// Returns the interface whose network contains `source`: a datagram from there arrived on it, unless it was routed.
pub fn interface_towards(source: IpAddr) -> Option<String> {
    crate::cluster::unresolved::interface_towards(source)
}

/// Returns the IPv4 addresses of this host, with their networks.
pub(super) fn ipv4_addresses() -> Vec<Ifv4Addr> {
    let all = if_addrs::get_if_addrs().unwrap_or_default().into_iter();
    all.filter_map(|interface| match interface.addr {
        IfAddr::V4(address) => Some(Ifv4Addr {
            broadcast: configured_broadcast(&address),
            ..address
        }),
        IfAddr::V6(_) => None,
    })
    .collect()
}

/// Returns the broadcast address that the interface was given. If there is none, `getifaddrs` returns the address itself.
pub(super) fn configured_broadcast(address: &Ifv4Addr) -> Option<Ipv4Addr> {
    address.broadcast.filter(|to| *to != address.ip)
}

/// Returns the broadcast addresses of the networks of this host.
pub(super) fn broadcast_addresses() -> Vec<Ipv4Addr> {
    let addresses = ipv4_addresses().into_iter();
    let networks = addresses.filter(|address| !address.is_loopback() && address.prefixlen < 31);
    networks
        .map(|address| address.ip | !address.netmask)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_not_its_own_broadcast_address() {
        let ip = Ipv4Addr::new(10, 0, 0, 5);
        let address = |broadcast: [u8; 4]| Ifv4Addr {
            ip,
            netmask: [255, 255, 255, 0].into(),
            prefixlen: 24,
            broadcast: Some(broadcast.into()),
        };
        let last = [10, 0, 0, 255];
        assert_eq!(configured_broadcast(&address(last)), Some(last.into()));
        assert_eq!(configured_broadcast(&address([10, 0, 0, 5])), None);
    }
}
