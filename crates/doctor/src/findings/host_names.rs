//! Host names that lead nowhere, or to another host.

use beamlink_wire::shell::quoted;

use super::names::{if_new_form, new_form};
use crate::NodeName;
use crate::cluster::unresolved::{container_command, hosts_command};
use crate::code::Code;
use crate::dist::HandshakeError;
use crate::finding::{Finding, Subject};
use crate::remedy::{connects, restarts};
use crate::survey::host;
use crate::survey::{Examined, Obstacle, Probe, ProbeOutcome, Survey};

/// Finds nodes that resolve the host of another one to an address that cannot be right.
pub(super) fn findings(all: &[Examined]) -> Vec<Finding> {
    let mut found = Vec::new();
    for one in all {
        for view in &one.others {
            let Some(other) = all.iter().find(|other| other.node == view.node) else {
                continue;
            };
            let (own, Some(there)) = (other.own_addresses(), view.address) else {
                continue;
            };
            let same_host = one.shares_host_with(other);
            let mut connected = one.facts.iter().flat_map(|facts| &facts.connections);
            let is_connected = connected.any(|(node, ip)| *node == other.node && *ip == there);
            let is_right = if there.is_loopback() {
                same_host
            } else {
                // Also accept the address if it is itself the host in the node's name, because
                // nothing was resolved then. `leads_elsewhere` reports such an address if it is
                // wrong.
                other.is_at(there) || other.node.host().parse() == Ok(there)
            };
            if own.is_empty() || is_right || is_connected {
                continue;
            }
            let host = other.node.host();
            if there.is_loopback() && (host == "localhost" || host.parse() == Ok(there)) {
                found.push(only_for_its_host(&other.node));
                continue;
            }
            let shown: Vec<String> = own
                .iter()
                .filter(|ip| !ip.is_loopback() && ip.is_ipv4())
                .map(ToString::to_string)
                .collect();
            let seen = format!(
                "on its host, {host} resolves to {there}, but {} is at {}",
                other.node,
                shown.join(", ")
            );
            let subject = Subject::Node(one.node.clone());
            let finding = Finding::new(Code::HostResolvesElsewhere, subject, seen);
            found.push(finding.evidence("name", host).evidence("there", there));
        }
    }
    found
}

/// Returns the finding for a node that has a loopback host in its name, although nodes on other
/// hosts list it.
pub(super) fn only_for_its_host(node: &NodeName) -> Finding {
    let seen = format!(
        "on other hosts, {} is not the host of this node",
        node.host()
    );
    Finding::new(
        Code::HostResolvesElsewhere,
        Subject::Node(node.clone()),
        seen,
    )
    .means("those nodes cannot dial it, and `global` then disconnects members from each other")
    .advise(restarts(format!(
        "if it is a tool, such as a shell or Livebook, start it with -hidden. If it is a \
         member, name it by an address that the other hosts reach{}",
        if_new_form(node, true)
    )))
    .evidence("name", node.host())
}

/// The host of a node has no address here.
pub(super) fn unresolved(node: &NodeName, seen: String) -> Finding {
    let host = Subject::Host(node.host().to_owned());
    Finding::new(Code::HostUnresolved, host, seen)
}

/// Adds commands to the findings about hosts that do not resolve here, but whose heartbeats arrive.
/// One command adds the heartbeats' source addresses to `/etc/hosts`. For a Docker container, two
/// more run beamlink in that container's network.
pub(super) fn add_cures(survey: &Survey, found: &mut [Finding]) {
    let is_about = |finding: &Finding, node: &NodeName| {
        finding.code == Code::HostUnresolved
            && number_for_host(node).is_none()
            && matches!(&finding.subject, Subject::Host(host) if host == node.host())
    };
    let heard = survey.heartbeats.nodes().iter();
    let heard = heard.map(|row| (&row.node, row.source.ip()));
    let heard = heard.filter(|(node, _)| found.iter().any(|finding| is_about(finding, node)));
    let heard = Vec::from_iter(heard);
    let Some(hosts) = hosts_command(heard.iter().copied()) else {
        return;
    };
    for finding in found {
        let Some((_, source)) = heard.iter().find(|(node, _)| is_about(finding, node)) else {
            continue;
        };
        let add = "add the host to /etc/hosts: check the addresses of the heartbeats in the \
                   command `hosts`, and run it";
        let mut steps = connects(add);
        if let Some(network) = survey.docker_networks.get(source) {
            steps = connects(format!(
                "it runs in Docker, so run `docker build -t beamlink .` in a checkout of beamlink, \
                 and use the commands `doctor` and `join` below with your env file. To work from \
                 this host instead, {add}"
            ));
            let commands = ["doctor", "join"].map(|run| (run, container_command(network, run)));
            let commands = commands.map(|(run, command)| (run.to_owned(), command));
            finding.evidence.extend(commands);
        }
        finding.revise(|remedy| remedy.steps = steps);
        finding.evidence.push(("hosts".to_owned(), hosts.clone()));
    }
}

/// Returns the finding that the node `from` cannot resolve the host of `to`. `uses_ipv6` is `Some`
/// if the host only has an address of the family that `from` does not use. It then says whether
/// `from` uses IPv6.
pub(super) fn unresolved_by(from: &NodeName, to: &NodeName, uses_ipv6: Option<bool>) -> Finding {
    let host = to.host();
    let seen = format!("{from} cannot resolve {host}, the host of {to}");
    let finding = Finding::new(Code::HostUnresolved, Subject::Node(from.clone()), seen);
    if let Some(uses_ipv6) = uses_ipv6 {
        let (own, other, change) = match uses_ipv6 {
            true => (
                "IPv6",
                "IPv4",
                "without -proto_dist inet6_tcp (inet_tls for TLS)",
            ),
            false => (
                "IPv4",
                "IPv6",
                "with -proto_dist inet6_tcp (inet6_tls for TLS)",
            ),
        };
        return finding
            .means(format!(
                "the node uses only {own}, and the host has only an {other} address"
            ))
            .advise(restarts(format!(
                "start all nodes {change}, or give them names with {own} addresses{}",
                if_new_form(to, true)
            )));
    }
    finding.advise(restarts(format!(
        "add {host} to DNS, or to /etc/hosts on the host of {from}. If it is already there, \
         correct the file that ERL_INETRC names for {from}"
    )))
}

/// Only this host cannot resolve the host of a node.
pub(super) fn resolved_by_peers(node: &NodeName) -> Finding {
    let seen = format!("the host of {node} does not resolve here");
    let means = "the doctor has examined it at the address that its peers use. A node on this \
                 host could not dial it";
    unresolved(node, seen)
        .means(means)
        .evidence("node", node)
        .hint()
}

/// Returns whether `finding` says that the node of `probe` has a wrong address for its target.
pub(super) fn misleads(finding: &Finding, probe: &Probe) -> bool {
    finding.code == Code::HostResolvesElsewhere
        && [&probe.from, &probe.to]
            .iter()
            .any(|it| finding.subject == Subject::Node((*it).clone()))
        && finding
            .evidence
            .iter()
            .any(|(_, value)| value == probe.to.host())
}

/// Finds a node like `a@192`: it was started with a short name on a host that is called `192.168.0.1`. Resolvers take a number
/// for an address, here 0.0.0.192.
pub(super) fn number_for_host(node: &NodeName) -> Option<Finding> {
    node.host().parse::<u32>().ok()?;
    let (name, host) = (node.name(), node.host());
    let seen =
        format!("the host in the name of {node} is a number, which is not a usable host name");
    let finding = unresolved(node, seen).means(format!(
        "{host} is most likely the beginning of an IP address: a short name ends at the first dot of its host"
    ));
    Some(finding.advise(restarts(format!(
        "start it with a long name that contains the whole address: --name {name}@ADDRESS \
         (RELEASE_NODE={name}@ADDRESS){}",
        new_form(true)
    ))))
}

/// Finds a node whose host name resolves to a wrong address on this host. The doctor did not reach
/// the node at that address, and either its peers are connected to it at another one, or a node of
/// another host answers there.
pub(super) fn resolves_elsewhere(node: &Examined, survey: &Survey) -> Option<Finding> {
    let (all, home) = (&survey.nodes, &survey.own_addresses);
    let here = node.reach.address?;
    let host = node.node.host();
    if host.parse() == Ok(here) {
        // The host is an IP address, so name resolution cannot be at fault.
        return None;
    }
    let seen = |there: &str| format!("on this host, {host} resolves to {here}; {there}");
    let subject = Subject::Host(host.to_owned());
    let known = node.addresses_by_peers(all);
    // Compare our address for the node with that of its peers, unless the node runs on this host.
    // On its own host, a node may have another address than for the others, such as 127.0.1.1 or
    // the address inside a container. If the name resolves to loopback, also require that the peers
    // use one of our addresses: the name of another host must not lead here.
    let lives_here = !here.is_loopback() || known.iter().any(|(ip, _)| home.contains(ip));
    if !(lives_here && node.is_reached_at(home))
        && let Some((there, peers)) = known.first()
        && !known.iter().any(|(address, _)| *address == here)
    {
        let seen = seen(&format!(
            "its peers are connected to {} at {there}",
            node.node
        ));
        let finding = Finding::new(Code::HostResolvesElsewhere, subject, seen);
        return Some(
            finding
                .evidence("here", here)
                .evidence("peers", peers)
                .evidence("there", there),
        );
    }
    let (_, Obstacle::Handshake(HandshakeError::WrongName { got, .. })) = node.stopped()? else {
        return None;
    };
    let got_host = got.split_once('@')?.1;
    let is_other_host = |other: &&Examined| {
        other.node.host() == got_host && got_host != host && other.reach.address == Some(here)
    };
    all.iter().find(is_other_host)?;
    if is_alias(node, survey) {
        return None;
    }
    let seen = seen(&format!("{got} answers there"));
    let remedy = format!("if you mean {got}, use the name {got}. {}", otherwise_dns());
    let finding = Finding::new(Code::HostResolvesElsewhere, subject, seen);
    Some(finding.advise(restarts(remedy)).evidence("here", here))
}

/// Returns the sentence that advises correcting the name resolution. It ends each remedy for a name
/// under which another node answers, because the doctor cannot tell an intended alias from a wrong
/// DNS record.
pub(super) fn otherwise_dns() -> String {
    format!("Otherwise {}", Code::HostResolvesElsewhere.remedy())
}

/// Returns whether the name of `node` is probably the user's alias for the node that answered in
/// its place. That is so if the user gave the name, and the doctor has found the answering node in
/// no other way. Nothing suggests then that the two names belong to two hosts.
fn is_alias(node: &Examined, survey: &Survey) -> bool {
    let is_known =
        |name: &NodeName| survey.named.contains(name) || survey.heartbeats.node(name).is_some();
    let is_known_otherwise = |real: NodeName| {
        let names_it = |other: &Examined| match other.wants(&real, &survey.services) {
            true => is_known(&other.node) || other.wants(&node.node, &survey.services),
            false => is_known(&other.node) && other.lists(&real),
        };
        is_known(&real) || survey.nodes.iter().any(names_it)
    };
    survey.named.contains(&node.node) && !node.real_name().is_some_and(is_known_otherwise)
}

/// Finds a node whose name resolves to the address of another host, which does not forward
/// connections to the node. `outcome` is the result of the node's attempt to dial its own name.
pub(super) fn leads_elsewhere(node: &Examined, outcome: &ProbeOutcome) -> Option<Finding> {
    let (address, reason) = match outcome {
        ProbeOutcome::Epmd(address, reason) | ProbeOutcome::Port(address, reason) => {
            (address, reason.as_str())
        }
        ProbeOutcome::Unregistered(address, _) => (address, "another EPMD answers"),
        _ => return None,
    };
    let (ip, port, own) = (address.ip(), address.port(), node.own_addresses());
    if ip.is_loopback() || own.is_empty() || own.contains(&ip) {
        return None;
    }
    let own = own
        .iter()
        .find(|own| !own.is_loopback() && own.is_ipv4() == ip.is_ipv4());
    let own = own.map_or("ADDRESS".to_owned(), ToString::to_string);
    let rename = format!(
        "name it by an address of its own host (RELEASE_NODE={}@{own}), also in each list \
         of nodes",
        quoted(node.node.name())
    );
    let ports = match outcome {
        ProbeOutcome::Port(..) => "-p PORT:PORT".to_owned(),
        _ => format!("-p {port}:{port} -p PORT:PORT"),
    };
    let publish = format!(
        "give it a fixed port (-kernel inet_dist_listen_min PORT inet_dist_listen_max PORT), and \
         publish it at {ip} (docker run {ports})"
    );
    // Put the likelier remedy first. A refused connection suggests a machine that does not publish
    // the port, so advise publishing it. Otherwise advise renaming the node: a cloud drops the
    // packets that its rules do not allow.
    let remedy = match reason {
        "econnrefused" => format!("{publish}. If the other nodes are on its network, {rename}"),
        _ => format!("{rename}. If the other nodes cannot reach that, {publish}"),
    } + &if_new_form(&node.node, true);
    let remedy = match node.node.host() {
        host if host.parse() == Ok(ip) || host.parse::<u32>().is_ok() => remedy,
        host => format!(
            "if that address is wrong, let {host} resolve to {own} on all hosts (/etc/hosts, DNS). \
             Otherwise {remedy}"
        ),
    };
    let seen = format!(
        "its name leads to {ip}, which is not an address of its host, and port {port} there does \
         not lead back to it: {reason}"
    );
    let subject = Subject::Node(node.node.clone());
    Some(Finding::new(Code::HostResolvesElsewhere, subject, seen).advise(restarts(remedy)))
}

/// The configured name must lead to this host. Nobody needs to know its other names.
pub(super) fn of_own_name(facts: &host::Facts, name: &NodeName) -> Option<Finding> {
    let found = facts.name_resolves.as_ref()?;
    if found.iter().any(|address| facts.is_here(address)) {
        return None;
    }
    let seen = match found.as_slice() {
        [] => format!("{} has no address on this host", name.host()),
        [first, ..] => format!(
            "{} resolves to {first}, which is not an address of this host",
            name.host()
        ),
    };
    let subject = Subject::Node(name.clone());
    let finding = Finding::new(Code::OwnNameElsewhere, subject, seen);
    Some(match number_for_host(name) {
        Some(number) => finding
            .advise(number.plan().steps.clone())
            .means(number.means),
        None => finding,
    })
}

/// Finds a name that leads every host to itself, if the node is to be found by others.
pub(crate) fn on_loopback(name: &NodeName, gossips: bool) -> Option<Finding> {
    let loopback = ["localhost", "127.0.0.1", "::1", "localhost.localdomain"];
    if !gossips || !loopback.contains(&name.host()) {
        return None;
    }
    let seen = "the host in its name resolves to loopback on every machine";
    let subject = Subject::Node(name.clone());
    Some(Finding::new(Code::LoopbackName, subject, seen))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_that_is_a_number_needs_a_long_name() {
        let of = |text: &str| number_for_host(&text.parse().unwrap());
        let finding = of("a@192").unwrap();
        assert_eq!(finding.code, Code::HostUnresolved);
        assert!(finding.remedy.contains("--name a@ADDRESS"), "{finding}");
        for name in ["a@node0", "a@192.168.0.1", "a@192x"] {
            assert_eq!(of(name), None, "{name}");
        }
    }

    #[test]
    fn each_address_that_replaces_a_short_name_comes_with_the_variable_and_the_warning() {
        let [number, short] = ["a@50", "a@localhost"].map(|name| name.parse().unwrap());
        for finding in [
            number_for_host(&number).unwrap(),
            only_for_its_host(&short),
            unresolved_by(&number, &short, Some(false)),
        ] {
            assert!(finding.remedy.ends_with(&new_form(true)), "{finding}");
        }
    }

    #[test]
    fn a_name_on_loopback_is_for_no_other_host() {
        let of = |text: &str, gossips| {
            on_loopback(&text.parse().unwrap(), gossips).map(|found| found.code)
        };
        assert_eq!(of("a@localhost", true), Some(Code::LoopbackName));
        assert_eq!(of("a@localhost", false), None);
        assert_eq!(of("a@node0", true), None);
    }
}
