//! What keeps us from reaching a node: its host, its EPMD, its port, or the node itself.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};

use beamlink_wire::host::peer::is_loopback;

use beamlink_wire::shell::quoted;

use super::majority::subject;
use super::{cookies, host_names, names, tls};
use crate::NodeName;
use crate::cluster::RefusalKind;
use crate::code::Code;
use crate::dist::HandshakeError;
use crate::epmd::{AskError, LookupError};
use crate::finding::{Finding, Subject};
use crate::node::ViaError;
use crate::remedy::{connects, joins, restarts};
use crate::survey::{Examined, Obstacle, ProbeOutcome, Refused, Stage, Survey};
use crate::tls::TlsError;

pub(super) fn findings(survey: &Survey) -> Vec<Finding> {
    let nodes = &survey.nodes;
    // Do not report that `--via` failed to reach a node if an examined node has failed to reach it
    // too. That node's attempt says more about the cause, and gets its own finding.
    let is_probed = |node: &Examined| {
        let mut probes = survey.probes.iter();
        probes.any(|it| it.to == node.node && it.outcome != ProbeOutcome::Passed)
    };
    let stopped = |node: &Examined| match survey.via_errors.get(&node.node) {
        Some(_) if is_probed(node) => None,
        Some(error) => Some(of_via(&node.node, error)),
        None => of_visit(node, survey),
    };
    let mut found: Vec<Finding> = nodes.iter().filter_map(stopped).collect();
    found.extend(survey.refused.iter().filter_map(of_refusal));
    if !survey.has_peer() {
        found = cookies::blame_own(found, survey);
    }
    if let Some(cut_off) = own_host_cut_off(survey) {
        let is_silent = |node: &NodeName| survey.on_silent_hosts.contains(node);
        found.retain(|finding| !finding.subject.nodes().iter().any(is_silent));
        found.push(cut_off);
    }
    one_for_a_host(found)
}

/// Finds that the host of the running node which took the survey is cut off: no member answers it,
/// and at least two other hosts are silent. One fault on this host is likelier than one on each of
/// those.
fn own_host_cut_off(survey: &Survey) -> Option<Finding> {
    let silent = &survey.on_silent_hosts;
    let hosts = BTreeSet::from_iter(silent.iter().map(NodeName::host)).len();
    // Leave out the running node itself. Its own entry in the survey has no address.
    let mut peers = survey
        .nodes
        .iter()
        .filter(|node| node.reach.address.is_some());
    if hosts < 2 || peers.any(|peer| peer.facts.is_some() && peer.node.is_of_member()) {
        return None;
    }
    let seen = format!("beamlink's own host seems to be cut off: {hosts} other hosts are silent");
    let finding = Finding::new(Code::HostSilent, subject(silent.clone()), seen)
        .means("this host has lost its network, or all of those hosts are down")
        .advise(connects(
            "check this host's link, routes and firewall. If they work, check the other hosts. \
             Restart no node: the cluster may be running",
        ));
    Some(finding)
}

fn of_via(node: &NodeName, error: &ViaError) -> Finding {
    let code = match error {
        ViaError::UnknownName { .. } => Code::NodeUnknown,
        _ => Code::ViaFailed,
    };
    Finding::new(code, Subject::Node(node.clone()), error.to_string())
}

/// Finds out why a visit came to nothing.
fn of_visit(node: &Examined, survey: &Survey) -> Option<Finding> {
    let (all, home) = (&survey.nodes, &survey.own_addresses);
    let (stage, obstacle) = node.stopped()?;
    if let Some(finding) = host_names::number_for_host(&node.node) {
        return Some(with_stages(finding, node));
    }
    if let Some(finding) = host_names::resolves_elsewhere(node, survey) {
        return Some(finding);
    }
    let (name, at) = (&node.node, place(node));
    if stage == Stage::Epmd
        && let Some(port) = peer_port(all)
    {
        return Some(with_stages(needs_no_epmd(name, port), node));
    }
    let subject = Subject::Node(name.clone());
    let finding = match obstacle {
        Obstacle::Handshake(error) if tls::is_found_elsewhere(error) => return None,
        Obstacle::Unresolved(error) => {
            let seen = format!("the host of {name} does not resolve here: {error}");
            host_names::unresolved(name, seen)
        }
        Obstacle::Epmd(error) => {
            let uses_epmd = survey.answering_members().next().is_some();
            let mut finding = of_lookup(name, error, home, uses_epmd);
            if let Some(names @ [_, ..]) = survey.registered_instead.get(name).map(Vec::as_slice) {
                finding.seen += &format!(", but {}", names.join(", "));
                let rename = restarts(format!(
                    ". If it runs under another name, start it as {name} (RELEASE_NODE), or \
                     correct the name where it is configured"
                ));
                finding = finding.advise(joins("start the node if it is down") + rename);
                // If long names are involved, warn that renaming the node may change its name from
                // short to long, or back. Its present form is unknown, but a release has a short
                // name by default.
                if name.is_long() || survey.answering_members().any(|other| other.node.is_long()) {
                    finding.append(restarts(names::new_form(name.is_long())));
                }
            }
            finding
        }
        Obstacle::Tcp(_) if stage == Stage::Epmd => epmd_on_loopback(name, &at),
        Obstacle::Tcp(None) => {
            let seen = format!("the connection attempt to {at} got no response");
            Finding::new(Code::PortFiltered, subject, seen)
        }
        Obstacle::Tcp(Some(kind)) => {
            let given = node.reach.given_port;
            let source = if given { "" } else { ", which EPMD returned" };
            let seen = format!("no connection to {at}{source}: {kind}");
            match (of_tcp(*kind, given), node.reach.address) {
                (Code::StalePort, Some(IpAddr::V6(_))) => {
                    Finding::new(Code::PortClosed, subject, seen).advise(restarts(LISTEN_ON_IPV6))
                }
                (code, _) => Finding::new(code, subject, seen),
            }
        }
        // The name has a loopback host, but peers are connected to this node on another host, so
        // blame that name. The local node that has answered in its place is healthy, and must not
        // be told to change its own name.
        Obstacle::Handshake(HandshakeError::WrongName { .. })
            if is_loopback(name.host())
                && node
                    .addresses_by_peers(&survey.nodes)
                    .iter()
                    .any(|(ip, _)| !ip.is_loopback() && !home.contains(ip)) =>
        {
            host_names::only_for_its_host(name)
        }
        Obstacle::Handshake(HandshakeError::WrongName { got, .. })
            if got.split('@').next() == Some(name.name()) =>
        {
            let seen = format!("the node at {at} is called {got}");
            Finding::new(Code::NodeUnknown, subject, seen)
                .means(
                    "a node answers only to its own name, with the host spelled exactly the same",
                )
                .advise(restarts(format!(
                    "if you mean {got}, use the name {got}, or start that node as {name}. {}{}",
                    host_names::otherwise_dns(),
                    names::if_new_form(&node.real_name().unwrap_or(name.clone()), name.is_long())
                )))
        }
        Obstacle::Handshake(error @ HandshakeError::Closed(crate::dist::Stage::Status)) => {
            let seen = format!("the handshake at {at} failed: {error}");
            Finding::new(Code::HandshakeFailed, subject, seen)
                .means("a program accepted the connection, and closed it without an answer")
                .advise(connects(
                    "if the port is forwarded, compare its target with `epmd -names` on the \
                     node's host: the port can change at each start. Otherwise read the node's log",
                ))
        }
        Obstacle::Handshake(error) => match of_handshake(error) {
            Some(code) => {
                let seen = format!("the handshake at {at} failed: {error}");
                Finding::new(code, subject, seen)
            }
            None => cookies::refused_visit(name, &at, survey),
        },
        Obstacle::Silent if survey.behind_small_mtu.contains(name) => {
            let seen = format!("connected at {at}: it answers a small call, but not one of 10 kB");
            Finding::new(Code::RpcFailed, subject, seen)
                .means("the node works, but the network between it and here drops large packets")
                .advise(connects(
                    "lower the MTU of this host's interface or tunnel (ip link set DEVICE mtu \
                     1280), or let ICMP \"fragmentation needed\" through",
                ))
        }
        Obstacle::Silent => {
            let seen = format!("connected at {at}, but the {} got no answer", stage.name());
            Finding::new(Code::RpcFailed, subject, seen)
        }
    };
    let witness = all.iter().find(|it| it.hears(name, &survey.services));
    let finding = match witness.filter(|_| obstacle.is_of_silent_host()) {
        Some(witness) => finding.means(format!(
            "{} is connected to {name}, so its host is up. A firewall or a route drops the packets \
             from here to that port, or the program at it hangs",
            witness.node
        )),
        None => finding,
    };
    Some(with_stages(finding, node))
}

/// The remedy for a node that refuses connections over IPv6, although its EPMD, which listens on
/// IPv4 and IPv6, has returned its port.
const LISTEN_ON_IPV6: &str = "start it with -proto_dist inet6_tcp (ERL_AFLAGS; inet6_tls for TLS), \
    because a node listens only on IPv4 by default. If it has that, check where it listens (ss \
    -ltnp), and the firewall";

/// Whose port another node has tried.
#[derive(Clone, Copy)]
pub(super) enum Port {
    Epmd,
    Node,
}

/// Returns the finding that an examined node has failed to connect to `port` of another node or of
/// its EPMD. `reason` is the error of `gen_tcp:connect/4`. `has_same_flags` says that both nodes
/// are known to have the same `-proto_dist` and `-erl_epmd_port`.
pub(super) fn from_other_node(
    subject: Subject,
    seen: String,
    port: u16,
    whose: Port,
    reason: &str,
    has_same_flags: bool,
) -> Finding {
    let code = match (whose, reason == "econnrefused") {
        (Port::Epmd, true) => Code::EpmdDown,
        (Port::Epmd, false) => Code::EpmdSilent,
        (Port::Node, true) => Code::PortClosed,
        (Port::Node, false) => Code::PortFiltered,
    };
    let ports = match whose {
        Port::Epmd => format!("TCP {port} and the ports of the nodes"),
        Port::Node => format!("TCP {port}"),
    };
    let firewall = connects(format!(
        "look for a firewall between the two hosts, and allow {ports}"
    ));
    let remedy = match code {
        Code::EpmdDown => restarts(format!(
            "give all nodes the same ERL_EPMD_PORT or -erl_epmd_port. If they have it, and EPMD \
             listens on loopback only, {LISTEN_EVERYWHERE}. {OR_FIREWALL}"
        )),
        Code::PortClosed if has_same_flags => {
            restarts(
                "make the node listen on all interfaces (inet_dist_use_interface). If it does, ",
            ) + firewall
        }
        Code::PortClosed => {
            restarts(
                "give all nodes the same -proto_dist and -erl_epmd_port, and make them listen on \
                 all interfaces (inet_dist_use_interface). Otherwise ",
            ) + firewall
        }
        _ => firewall,
    };
    let finding = Finding::new(code, subject, seen).advise(remedy);
    finding.means("the node runs and this command reaches it, but the other node cannot dial it")
}

/// The EPMD that another node has asked does not know a node that runs. `has_listed` says that it
/// has listed other nodes, which rules out that something else has answered in its place.
pub(super) fn unregistered(subject: Subject, seen: String, has_listed: bool) -> Finding {
    let mut remedy = "give all nodes the same ERL_EPMD_PORT, or the same -erl_epmd_port".to_owned();
    if !has_listed {
        remedy += &format!(". {OR_FIREWALL}");
    }
    Finding::new(Code::NodeUnknown, subject, seen)
        .means("the node runs, but it uses another EPMD or none")
        .advise(restarts(remedy))
}

/// Returns the port at which the nodes dial each other, if they use no EPMD.
fn peer_port(all: &[Examined]) -> Option<u16> {
    let mut answers = all.iter().filter_map(|node| node.facts.as_ref());
    answers.find_map(|facts| facts.environment.peer_port())
}

/// The nodes of the cluster listen on `port`, and only the doctor has asked EPMD.
fn needs_no_epmd(name: &NodeName, port: u16) -> Finding {
    let seen = format!("no EPMD returns the port of {name}");
    Finding::new(Code::EpmdDown, Subject::Host(name.host().to_owned()), seen)
        .means(format!(
            "that is fine: all nodes of this cluster listen on port {port}, and need no EPMD. But {name} was not examined"
        ))
        .advise(connects(format!("specify its port: {name}={port}")))
        .hint()
}

/// Returns the finding for a node whose port EPMD did not return. `uses_epmd` says that other nodes
/// of the cluster use EPMD, so that the remedy need not cover clusters without it.
fn of_lookup(name: &NodeName, error: &LookupError, home: &[IpAddr], uses_epmd: bool) -> Finding {
    let host = Subject::Host(name.host().to_owned());
    let error = match error {
        LookupError::Ask(error) => error,
        LookupError::UnknownName { epmd, .. } => {
            let seen = format!("the EPMD at {epmd} lists no node {:?}", name.name());
            return Finding::new(Code::NodeUnknown, Subject::Node(name.clone()), seen);
        }
        error => {
            let subject = Subject::Node(name.clone());
            return Finding::new(Code::NodeUnknown, subject, error.to_string());
        }
    };
    let finding = Finding::new(of_epmd(error), host, error.to_string());
    let without_epmd = match uses_epmd {
        true => String::new(),
        false => {
            format!(". If the cluster uses no EPMD, give the port: {name}=PORT, or ERL_DIST_PORT")
        }
    };
    match (finding.code, error) {
        (Code::EpmdDown, AskError::Unreachable { epmd, .. }) => {
            let start = "start it on that host: epmd -daemon (or beamlink epmd)";
            // Advise starting EPMD only if the address belongs to this host. Only here is it
            // certain that no EPMD is listening.
            if epmd.ip().is_loopback() || home.contains(&epmd.ip()) {
                return finding.advise(connects(format!("{start}{without_epmd}")));
            }
            // For another host, advise checking the node and its EPMD settings instead. Each node
            // starts an EPMD itself, so starting one by hand hardly ever helps.
            let remedy = match epmd.port() {
                4369 => connects(
                    "run `beamlink doctor` on that host, which tells whether the node runs, and \
                     whether ERL_EPMD_PORT or ERL_EPMD_ADDRESS hides its EPMD",
                ),
                port => restarts(format!(
                    "if a node runs on that host, give it the ERL_EPMD_PORT of the others, which \
                     is {port} here, and no ERL_EPMD_ADDRESS"
                )),
            };
            finding
                .means(
                    "no EPMD runs at that port of the host, or it listens on loopback only. Other \
                     hosts cannot look up the ports of its nodes, so new connections fail",
                )
                .advise(remedy + connects(format!(". {OR_FIREWALL}{without_epmd}")))
        }
        (Code::EpmdDown, AskError::Closed { .. } | AskError::Malformed { .. }) => {
            let remedy = finding.code.steps() + connects(format!(". {OR_FIREWALL}"));
            finding.advise(remedy)
        }
        (Code::EpmdSilent, _) => {
            let remedy = finding.code.steps() + connects(without_epmd);
            finding.advise(remedy)
        }
        _ => finding,
    }
}

/// Ends a remedy for a connection to EPMD that was refused or closed. A device on the way can do
/// that in place of the host, and the doctor cannot tell the two apart.
const OR_FIREWALL: &str =
    "If EPMD is fine, look for a firewall or a proxy that refuses or closes connections to it";

/// What keeps EPMD on loopback, and how to change that.
const LISTEN_EVERYWHERE: &str = "start it without ERL_EPMD_ADDRESS and -address; if systemd starts it, correct ListenStream \
    (systemctl edit epmd.socket)";

/// The EPMD of this host does not listen at the address to which the name of the host leads.
fn epmd_on_loopback(name: &NodeName, address: &str) -> Finding {
    let seen = format!("its EPMD runs and listens on loopback only, not at {address}");
    Finding::new(Code::EpmdDown, Subject::Host(name.host().to_owned()), seen)
        .means(
            "ERL_EPMD_ADDRESS or systemd's epmd.socket keeps EPMD on loopback: nodes on other \
             hosts cannot look up the nodes on this host",
        )
        .advise(connects(LISTEN_EVERYWHERE))
}

fn place(node: &Examined) -> String {
    match (node.reach.address, node.reach.port) {
        (Some(ip), Some(port)) => SocketAddr::new(ip, port).to_string(),
        (Some(ip), None) => ip.to_string(),
        (None, Some(port)) => format!("port {port}"),
        (None, None) => "an unknown address".to_owned(),
    }
}

/// Adds the stages that succeeded as evidence.
fn with_stages(mut finding: Finding, node: &Examined) -> Finding {
    finding = finding.evidence("node", &node.node);
    if let Some(address) = node.reach.address {
        finding = finding.evidence("address", address);
    }
    for (stage, took) in &node.reach.passed {
        let millis = took.as_secs_f64() * 1000.0;
        finding = finding.evidence(stage.name(), format!("{millis:.1} ms"));
    }
    finding
}

fn of_epmd(error: &AskError) -> Code {
    match error {
        AskError::Unreachable {
            kind: ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable,
            ..
        } => Code::HostSilent,
        AskError::Silent { .. } => Code::EpmdSilent,
        AskError::Unreachable { .. } | AskError::Closed { .. } | AskError::Malformed { .. } => {
            Code::EpmdDown
        }
    }
}

fn of_tcp(kind: ErrorKind, given_port: bool) -> Code {
    match (kind, given_port) {
        (ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable, true) => Code::HostSilent,
        // The port came from EPMD, which has just answered on that host. So the host is up, and a
        // firewall has sent the "unreachable" error.
        (ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable, false) => Code::PortFiltered,
        (_, true) => Code::PortClosed,
        (_, false) => Code::StalePort,
    }
}

/// Returns the code for a handshake whose error does not say what is wrong.
pub(super) fn failed_handshake() -> Code {
    Code::HandshakeFailed
}

/// Returns `None` if the cookies differ.
fn of_handshake(error: &HandshakeError) -> Option<Code> {
    Some(match error {
        HandshakeError::CookieDiffers | HandshakeError::CookieRefused => return None,
        HandshakeError::FlagsMissing(_) => Code::FlagsRejected,
        HandshakeError::NotAllowed => Code::NotAllowed,
        HandshakeError::WrongName { .. } => Code::StalePort,
        HandshakeError::Garbage(_) => Code::NotErlang,
        HandshakeError::Silent { .. } | HandshakeError::NoTls(TlsError::Silent(_)) => {
            Code::NodeFrozen
        }
        HandshakeError::NoTls(error) => tls::code_of(error).unwrap_or_else(failed_handshake),
        _ => failed_handshake(),
    })
}

/// Finds out why a running node has no connection. It remembers less of an attempt than a visit does, so some causes cannot
/// be distinguished.
fn of_refusal(refused: &Refused) -> Option<Finding> {
    let node = &refused.node;
    if let Some(finding) = host_names::number_for_host(node) {
        return Some(with_age(finding, refused));
    }
    let seen = match (refused.refusal.kind, refused.refusal.address) {
        // Use a shorter text for this refusal. Its own text repeats the name and the address, and
        // guesses at the cause.
        (RefusalKind::EpmdUnreachable, Some(epmd)) => {
            format!("no connection: no EPMD answers at {epmd}")
        }
        _ => format!("no connection: {}", refused.refusal),
    };
    let code = match refused.refusal.kind {
        RefusalKind::Cookie => return Some(with_age(cookies::refused(node, seen), refused)),
        RefusalKind::NameForm => return Some(with_age(names::other_form(node, seen), refused)),
        RefusalKind::NameTaken => {
            return Some(with_age(names::own_name_taken(node, seen), refused));
        }
        RefusalKind::Unresolvable => {
            return Some(with_age(host_names::unresolved(node, seen), refused));
        }
        RefusalKind::EpmdUnreachable => Code::EpmdDown,
        RefusalKind::NameUnknown => Code::NodeUnknown,
        RefusalKind::PortClosed => Code::PortClosed,
        RefusalKind::Silent => Code::PortFiltered,
        RefusalKind::Flags => Code::FlagsRejected,
        RefusalKind::NotAllowed => Code::NotAllowed,
        RefusalKind::Garbage => Code::NotErlang,
        RefusalKind::Tls => tls::code_in(&refused.refusal.detail).unwrap_or(Code::HandshakeFailed),
        // Report nothing if the dial failed only because the nodes have another connection.
        RefusalKind::AlreadyConnected => return None,
        _ => Code::HandshakeFailed,
    };
    let finding = Finding::new(code, Subject::Node(node.clone()), seen);
    let causes = match code {
        Code::EpmdDown => Some(
            "its host is down, this host is cut off from it, it has no EPMD, or a firewall or a \
             proxy refuses the connection",
        ),
        Code::PortFiltered => Some("it hangs, or a firewall drops the packets to its port"),
        Code::NotErlang => Some("another node or program uses its port, or it requires TLS"),
        _ => None,
    };
    let finding = match causes {
        Some(causes) => {
            let doctor = format!("beamlink doctor {}", quoted(node.as_str()));
            let steps = connects("run ").command(doctor).text(" to find out which");
            finding.means(causes).advise(steps)
        }
        None => finding,
    };
    Some(with_age(finding, refused))
}

fn with_age(finding: Finding, refused: &Refused) -> Finding {
    finding.evidence("seconds ago", refused.ago.as_secs())
}

/// Reports a fault of a host once, however many nodes it has.
fn one_for_a_host(found: Vec<Finding>) -> Vec<Finding> {
    let mut kept: Vec<Finding> = Vec::new();
    for finding in found {
        let is_same = |known: &&mut Finding| {
            matches!(finding.subject, Subject::Host(_))
                && (known.code, &known.subject) == (finding.code, &finding.subject)
        };
        match kept.iter_mut().find(is_same) {
            Some(known) => {
                let nodes = finding.evidence.into_iter();
                known
                    .evidence
                    .extend(nodes.filter(|(name, _)| name == "node"));
            }
            None => kept.push(finding),
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Refusal;
    use crate::severity::Severity;
    use crate::survey::{Environment, Facts, Reach};

    /// A node that was reached, and what came of the handshake.
    fn node(name: &str, handshake: Result<(), HandshakeError>) -> Examined {
        let mut passed = vec![(Stage::Tcp, std::time::Duration::ZERO)];
        passed.extend(
            handshake
                .is_ok()
                .then_some((Stage::Handshake, std::time::Duration::ZERO)),
        );
        let stopped = handshake.err().map(Obstacle::Handshake);
        Examined {
            node: format!("{name}@h").parse().unwrap(),
            reach: Reach {
                address: Some([10, 0, 0, 1].into()),
                port: Some(9_000),
                passed,
                stopped: stopped.map(|obstacle| (Stage::Handshake, obstacle)),
                ..Reach::default()
            },
            facts: None,
            stores: None,
            others: Vec::new(),
        }
    }

    fn found(all: &[Examined]) -> Vec<String> {
        shown(&Survey {
            nodes: all.to_vec(),
            ..Survey::default()
        })
    }

    fn shown(survey: &Survey) -> Vec<String> {
        crate::findings::variations::check(survey, &|_| true);
        let shown = |finding: &Finding| {
            let severity = finding.severity;
            format!(
                "{severity:?} {} {}: {}",
                finding.code, finding.subject, finding.seen
            )
        };
        findings(survey).iter().map(shown).collect()
    }

    #[test]
    fn what_all_refuse_is_our_own_fault() {
        let refuses = |name| node(name, Err(HandshakeError::CookieRefused));
        assert_eq!(
            found(&[refuses("a")]),
            ["Fault cookie-mismatch host here: a@h refuses the cookie of this command"]
        );
        assert_eq!(
            found(&[refuses("a"), refuses("b")]),
            ["Fault cookie-mismatch host here: all 2 nodes refuse the cookie of this command"]
        );
        let one = found(&[refuses("a"), node("b", Ok(()))]);
        assert!(one[0].starts_with("Fault cookie-mismatch a@h: "), "{one:?}");
    }

    #[test]
    fn a_running_node_remembers_why_it_has_no_connection() {
        let refused = |name: &str, kind| Refused {
            node: format!("{name}@h").parse().unwrap(),
            refusal: Refusal {
                kind,
                address: None,
                detail: String::new(),
            },
            ago: std::time::Duration::from_secs(3),
        };
        let cookie = refused("a", RefusalKind::Cookie);
        let mut survey = Survey {
            refused: vec![cookie, refused("b", RefusalKind::AlreadyConnected)],
            ..Survey::default()
        };
        let own = "Fault cookie-mismatch host here: a@h refuses the cookie of this command";
        assert_eq!(shown(&survey), [own]);
        survey.nodes = vec![node("c", Ok(()))];
        let found = shown(&survey);
        assert!(
            found[0].starts_with("Fault cookie-mismatch a@h: "),
            "{found:?}"
        );
        survey.refused = vec![refused("a", RefusalKind::EpmdUnreachable)];
        let finding = &findings(&survey)[0];
        assert_eq!(finding.code, Code::EpmdDown);
        assert_eq!(
            finding.remedy,
            "run `beamlink doctor a@h` to find out which"
        );
        assert_eq!(
            finding.evidence,
            [("seconds ago".to_owned(), "3".to_owned())]
        );
    }

    #[test]
    fn a_running_node_that_reaches_no_host_suspects_its_own() {
        let names = ["a@one", "a@two"].map(|name| name.parse::<NodeName>().unwrap());
        let refused = |node: &NodeName| Refused {
            node: node.clone(),
            refusal: Refusal {
                kind: RefusalKind::EpmdUnreachable,
                address: None,
                detail: String::new(),
            },
            ago: std::time::Duration::ZERO,
        };
        let mut survey = Survey {
            refused: names.iter().map(refused).collect(),
            on_silent_hosts: names.to_vec(),
            ..Survey::default()
        };
        let [cut_off] = &shown(&survey)[..] else {
            panic!("{:?}", shown(&survey));
        };
        assert!(
            cut_off.contains("own host seems to be cut off"),
            "{cut_off}"
        );
        survey.nodes = vec![node("c", Ok(()))];
        survey.nodes[0].facts = Some(Facts::default());
        assert!(
            findings(&survey)
                .iter()
                .all(|finding| finding.code == Code::EpmdDown)
        );
    }

    /// A node whose port was not found, because EPMD refused the connection.
    fn without_port(name: &str, obstacle: Obstacle) -> Examined {
        let mut node = node(name, Ok(()));
        node.reach.passed.clear();
        node.reach.stopped = Some((Stage::Epmd, obstacle));
        node
    }

    fn refused_by_epmd() -> Obstacle {
        Obstacle::Epmd(LookupError::Ask(AskError::Unreachable {
            epmd: ([10, 0, 0, 1], 4369).into(),
            kind: ErrorKind::ConnectionRefused,
        }))
    }

    fn first(survey: &Survey) -> Finding {
        findings(survey).remove(0)
    }

    #[test]
    fn the_cause_of_a_silent_epmd_depends_on_where_we_are() {
        let mut survey = Survey {
            nodes: vec![without_port("a", refused_by_epmd())],
            ..Survey::default()
        };
        let elsewhere = first(&survey);
        assert!(elsewhere.means.contains("listens on loopback only"));
        assert!(elsewhere.remedy.contains("a@h=PORT"), "{elsewhere}");
        survey.own_addresses = vec![[10, 0, 0, 1].into()];
        let here = first(&survey);
        assert!(!here.to_string().contains("loopback"), "{here}");
        let on_loopback = Obstacle::Tcp(Some(ErrorKind::ConnectionRefused));
        survey.nodes = vec![without_port("a", on_loopback)];
        let known = first(&survey);
        assert_eq!(
            (known.code, known.severity),
            (Code::EpmdDown, Severity::Fault)
        );
        assert!(known.seen.contains("listens on loopback only"), "{known}");
    }

    #[test]
    fn a_cluster_without_epmd_has_no_fault() {
        let mut answers = node("a", Ok(()));
        answers.facts = Some(Facts {
            environment: Environment::of_flags(None, Some(6789)),
            ..Facts::default()
        });
        let found = first(&Survey {
            nodes: vec![answers, without_port("b", refused_by_epmd())],
            ..Survey::default()
        });
        assert_eq!(
            (found.code, found.severity),
            (Code::EpmdDown, Severity::Hint)
        );
        assert!(found.remedy.ends_with("b@h=6789"), "{found}");
    }
}
