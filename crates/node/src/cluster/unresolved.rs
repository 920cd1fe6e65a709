//! The cures for nodes whose heartbeats arrive, but whose host names do not resolve. That is how
//! the host of Docker sees its containers. `join` and the doctor print the same ones.
//!
//! Neither dials the source of a heartbeat instead, because anybody can replay a heartbeat.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use if_addrs::IfAddr;

use crate::NodeName;

/// The most hosts in one command, because a flood of heartbeats can name any number.
const MOST: usize = 16;

/// Returns the command that adds the hosts of `heard` to `/etc/hosts`, each with the source of its
/// heartbeats. It omits names that would be more than text in that file or in a shell.
pub fn hosts_command<'a>(heard: impl Iterator<Item = (&'a NodeName, IpAddr)>) -> Option<String> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    let plain = heard.filter(|(node, _)| node.host().bytes().all(is_plain));
    let hosts = BTreeSet::from_iter(plain.map(|(node, source)| (node.host(), source)));
    let lines = hosts.iter().take(MOST);
    let lines = String::from_iter(lines.map(|(host, source)| format!(" '{source} {host}'")));
    (!lines.is_empty()).then(|| format!("printf '%s\\n'{lines} | sudo tee -a /etc/hosts"))
}

/// Returns the command that runs the subcommand `run` in a container of Docker's `network`.
pub fn container_command(network: &str, run: &str) -> String {
    // Only `join` gets a fixed container name, host name and volume. The doctor must be able to run
    // while the guest's container exists, and no node dials the doctor.
    let guest = match run {
        "join" => " --name guest --hostname guest -v guest:/state",
        _ => "",
    };
    format!(
        "docker run --rm -i --network {network}{guest} beamlink {run} \
         --env-file /dev/stdin <.env.cluster"
    )
}

/// Returns the id of the Docker network to which `source` belongs, if this host has its bridge.
pub fn docker_network(source: IpAddr) -> Option<String> {
    network_of_bridge(&interface_towards(source)?).map(str::to_owned)
}

/// Returns the interface whose network contains `source`.
pub fn interface_towards(source: IpAddr) -> Option<String> {
    let interfaces = if_addrs::get_if_addrs().ok()?.into_iter();
    // Skip an interface that is down, such as an unused Docker bridge, unless `source` is its own
    // address. Only this host can send from such an interface.
    let usable = interfaces.filter(|interface| interface.is_oper_up() || interface.ip() == source);
    let networks = usable.filter_map(|interface| match interface.addr {
        IfAddr::V4(own) => Some((interface.name, own.ip, own.netmask)),
        IfAddr::V6(_) => None,
    });
    narrowest_network(networks, source)
}

/// Returns the name of the narrowest network that contains `source`, as the kernel chooses a route.
/// Each network is a name, an address and a netmask.
fn narrowest_network<Name>(
    networks: impl Iterator<Item = (Name, Ipv4Addr, Ipv4Addr)>,
    source: IpAddr,
) -> Option<Name> {
    let IpAddr::V4(source) = source else {
        return None;
    };
    let containing = networks.filter(|(_, address, netmask)| address & netmask == source & netmask);
    Some(containing.min_by_key(|(_, _, netmask)| !netmask)?.0)
}

/// Returns the Docker network id in the interface name `bridge`. Docker names a bridge `br-`
/// followed by the first twelve digits of that id.
fn network_of_bridge(bridge: &str) -> Option<&str> {
    let is_id = |id: &&str| id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    bridge.strip_prefix("br-").filter(is_id)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command(heard: &[(&str, u8)]) -> Option<String> {
        let nodes = heard.iter().filter_map(|(name, last)| {
            Some((
                name.parse::<NodeName>().ok()?,
                IpAddr::from([10, 0, 0, *last]),
            ))
        });
        let nodes = Vec::from_iter(nodes);
        hosts_command(nodes.iter().map(|(node, source)| (node, *source)))
    }

    #[test]
    fn each_host_has_one_line() {
        let expected = r"printf '%s\n' '10.0.0.2 node0' '10.0.0.3 node1' | sudo tee -a /etc/hosts";
        let heard = [("a@node1", 3), ("a@node0", 2), ("b@node0", 2)];
        assert_eq!(command(&heard).as_deref(), Some(expected));
    }

    #[test]
    fn a_name_from_a_heartbeat_cannot_add_a_command_or_an_alias() {
        for name in ["a@h';id;'", "a@h example.org", "a@$(id)", "a@h\nb", "a@h#"] {
            assert_eq!(command(&[(name, 2)]), None, "{name}");
        }
    }

    #[test]
    fn only_the_bridge_of_a_docker_network_names_one() {
        assert_eq!(network_of_bridge("br-0123456789ab"), Some("0123456789ab"));
        for other in ["docker0", "br-lan", "br-0123456789a;", "eth0"] {
            assert_eq!(network_of_bridge(other), None, "{other}");
        }
    }

    #[test]
    fn a_wider_network_does_not_hide_a_bridge() {
        let networks = [
            ("vpn", [172, 16, 0, 2].into(), [255, 240, 0, 0].into()),
            ("bridge", [172, 18, 0, 1].into(), [255, 255, 0, 0].into()),
        ];
        let towards = |source: [u8; 4]| narrowest_network(networks.into_iter(), source.into());
        assert_eq!(towards([172, 18, 0, 5]), Some("bridge"));
        assert_eq!(towards([172, 19, 0, 5]), Some("vpn"));
        assert_eq!(towards([10, 0, 0, 5]), None);
    }
}
