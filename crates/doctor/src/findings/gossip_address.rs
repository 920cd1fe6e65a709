//! Gossip addresses to which a host cannot send, or at which it cannot receive.

use std::net::{IpAddr, Ipv4Addr};

use if_addrs::Ifv4Addr;

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::gossip::{Destination, Gossip};
use crate::remedy::restarts;
use crate::survey::{Examined, Interface};

/// Returns what is wrong with gossip settings on a host that has these addresses.
pub(crate) fn findings(gossip: &Gossip, addresses: &[Ifv4Addr], host: &Subject) -> Vec<Finding> {
    let mut found = Vec::new();
    let mut add = |code, seen: String| found.push(Finding::new(code, host.clone(), seen));
    let to = gossip.multicast_addr;
    match gossip.destination(addresses) {
        Destination::Multicast if gossip.broadcast_only => add(
            Code::GroupNotJoined,
            format!("broadcast_only is true, and {to} is a multicast group"),
        ),
        Destination::Unicast => add(
            Code::AddressIsUnicast,
            format!(
                "no interface of this host broadcasts to {to}, and it is not a multicast group"
            ),
        ),
        _ => {}
    }
    let is_here = |ip| addresses.iter().any(|address| address.ip == ip);
    let named = [
        ("if_addr", Some(gossip.if_addr)),
        ("multicast_if", gossip.multicast_if),
    ];
    for (setting, address) in named {
        let Some(address) = address.filter(|ip| !ip.is_unspecified() && *ip != to) else {
            continue;
        };
        if !is_here(address) {
            add(
                Code::NoSuchInterface,
                format!("{setting} is {address}, and no interface of this host has that address"),
            );
        } else if setting == "if_addr" {
            add(
                Code::DeafIfAddr,
                format!("if_addr is {address}, a single address of this host"),
            );
        }
    }
    found
}

/// Finds a node that broadcasts its heartbeats, and has no interface that can.
pub(super) fn no_broadcast(node: &Examined) -> Option<Finding> {
    let facts = node.facts.as_ref()?;
    let IpAddr::V4(to) = facts.gossip.as_ref()?.multicast_addr else {
        return None;
    };
    let bound = facts.gossip.as_ref()?.if_addr;
    if to.is_multicast() || facts.interfaces.is_empty() {
        return None;
    }
    let leads_there = |interface: &&Interface| {
        let is_bound = bound.is_unspecified() || interface.addresses.contains(&bound);
        let can = ["up", "broadcast"]
            .iter()
            .all(|flag| interface.flags.iter().any(|has| has == flag));
        is_bound && can && (to.is_broadcast() || broadcasts(interface, to))
    };
    if facts
        .interfaces
        .iter()
        .any(|interface| leads_there(&interface))
    {
        return None;
    }
    let seen = format!(
        "it sends heartbeats to {to}, but none of its interfaces can broadcast to that address"
    );
    let mut finding = Finding::new(Code::NoBroadcast, Subject::Node(node.node.clone()), seen)
        .advise(restarts(remedy(&facts.interfaces, to)));
    for interface in &facts.interfaces {
        let addresses: Vec<String> = interface
            .addresses
            .iter()
            .map(ToString::to_string)
            .collect();
        let shown = format!("{} {}", interface.flags.join(","), addresses.join(" "));
        finding = finding.evidence(&interface.name, shown);
    }
    Some(finding)
}

/// Says what lets a node on these interfaces send to `to`.
fn remedy(interfaces: &[Interface], to: Ipv4Addr) -> String {
    let can_broadcast = |interface: &&Interface| {
        let is_set = |flag: &str| interface.flags.iter().any(|set| set == flag);
        is_set("broadcast") && !is_set("loopback")
    };
    let able: Vec<&Interface> = interfaces.iter().filter(can_broadcast).collect();
    let networks = able.iter().flat_map(|interface| last_addresses(interface));
    let networks: Vec<String> = networks.map(|last| last.to_string()).collect();
    match (able.as_slice(), networks.is_empty()) {
        // No interface can broadcast, as with a tunnel. Another address would not help, so advise
        // multicast or another interface.
        ([], _) => "use multicast on all nodes (EX_ESDB_GOSSIP_MULTICAST_ADDR=239.255.0.1), or another interface: this one \
            cannot broadcast"
            .to_owned(),
        ([interface, ..], true) => format!(
            "give the address of {} the prefix of its network instead of /32: ip addr add ADDRESS/PREFIX brd + dev {}",
            interface.name, interface.name
        ),
        (_, false) => format!(
            "send to the broadcast address of its network, {}, if the other nodes are on that \
             network too. {to} belongs to a different network",
            networks.join(" or ")
        ),
    }
}

/// Returns the last address of each network of this interface. The kernel broadcasts to it, whether it is configured as the
/// broadcast address or not (`fib_add_ifaddr`, net/ipv4/fib_frontend.c).
fn last_addresses(interface: &Interface) -> impl Iterator<Item = Ipv4Addr> {
    let pairs = interface.addresses.iter().zip(&interface.netmasks);
    pairs.filter_map(|pair| match pair {
        (IpAddr::V4(ip), IpAddr::V4(mask)) if *mask < Ipv4Addr::from(u32::MAX - 1) => {
            Some(*ip | !*mask)
        }
        _ => None,
    })
}

/// Returns whether `to` is the last address of a network of this interface, or its configured broadcast address. An interface
/// without one has its own address there.
fn broadcasts(interface: &Interface, to: Ipv4Addr) -> bool {
    let is_configured = interface.broadcasts.contains(&IpAddr::V4(to))
        && !interface.addresses.contains(&IpAddr::V4(to))
        && !interface.netmasks.contains(&Ipv4Addr::BROADCAST.into());
    last_addresses(interface).any(|last| last == to) || is_configured
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host() -> Subject {
        Subject::Host("here".to_owned())
    }

    fn codes(gossip: Gossip) -> Vec<&'static str> {
        let addresses = [Ifv4Addr {
            ip: [172, 20, 0, 7].into(),
            netmask: [255, 255, 0, 0].into(),
            prefixlen: 16,
            broadcast: Some([172, 20, 255, 255].into()),
        }];
        let found = findings(&gossip, &addresses, &host());
        found.iter().map(|finding| finding.code.name()).collect()
    }

    fn to(address: [u8; 4]) -> Gossip {
        Gossip::default().multicast_addr(address.into())
    }

    #[test]
    fn the_address_must_suit_the_host_and_broadcast_only() {
        let none: [&str; 0] = [];
        assert_eq!(codes(Gossip::default()), none);
        for address in [[255; 4], [172, 20, 255, 255]] {
            assert_eq!(codes(to(address)), none);
            assert_eq!(codes(to(address).broadcast_only(true)), none);
        }
        assert_eq!(
            codes(to([239, 255, 0, 1]).broadcast_only(true)),
            ["group-not-joined"]
        );
        assert_eq!(codes(to([172, 21, 255, 255])), ["gossip-address-unicast"]);
    }

    #[test]
    fn interfaces_that_are_named_must_be_there() {
        let [here, elsewhere] = [7, 8].map(|last| Ipv4Addr::new(172, 20, 0, last));
        let default = Gossip::default;
        assert_eq!(codes(default().multicast_if(here)), [""; 0]);
        assert_eq!(
            codes(default().multicast_if(elsewhere)),
            ["no-such-interface"]
        );
        assert_eq!(codes(default().if_addr(elsewhere)), ["no-such-interface"]);
        assert_eq!(codes(default().if_addr(here)), ["deaf-if-addr"]);
    }

    #[test]
    fn the_remedy_for_a_broadcast_suits_the_interface() {
        let eth0 = |flags: &[&str], mask: [u8; 4]| Interface {
            name: "eth0".to_owned(),
            flags: flags.iter().map(|flag| (*flag).to_owned()).collect(),
            addresses: vec![IpAddr::from([172, 21, 0, 3])],
            netmasks: vec![IpAddr::from(mask)],
            // What `inet:getifaddrs/0` returns if none is configured.
            broadcasts: vec![IpAddr::from([172, 21, 0, 3])],
        };
        let to = Ipv4Addr::new(172, 20, 255, 255);
        for (interface, expected) in [
            (
                eth0(&["up", "broadcast"], [255, 255, 0, 0]),
                "172.21.255.255, if",
            ),
            (
                eth0(&["up", "broadcast"], [255; 4]),
                "ADDRESS/PREFIX brd + dev eth0",
            ),
            (eth0(&["up", "pointtopoint"], [255; 4]), "use multicast"),
        ] {
            assert!(!broadcasts(&interface, [172, 21, 0, 3].into()));
            let said = remedy(&[interface], to);
            assert!(said.contains(expected), "{said}");
        }
    }
}
