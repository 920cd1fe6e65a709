//! I/O: lets one node try the way to another, without connecting the two.

use std::net::SocketAddr;
use std::time::Duration;

use super::node::Examined;
use super::peer::Peer;
use super::reach::Obstacle;
use super::terms::{address, text};
use crate::NodeName;
use crate::dist::HandshakeError;
use crate::otp::script;
use crate::term::Term;
use crate::tls::TlsError;

const PROBE: &str = include_str!("probe/probe.erl");
/// A little more than the time limit of the script.
const LIMIT: Duration = Duration::from_secs(7);
/// How many of the nodes that it is not connected to each node tries.
const MOST_TARGETS: usize = 4;

/// The attempt of one node to reach another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Probe {
    pub(crate) from: NodeName,
    pub(crate) to: NodeName,
    /// Whether the two are connected, whatever a new connection would meet.
    pub(crate) is_connected: bool,
    pub(crate) outcome: ProbeOutcome,
}

/// How far a node got. Reasons are those of `inet`, such as `econnrefused`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ProbeOutcome {
    Passed,
    /// The host has no address. It may have one of the family that the node does not use.
    Unresolved {
        has_other_family: bool,
    },
    Epmd(SocketAddr, String),
    /// The EPMD at this address did not return a port.
    Unregistered(SocketAddr),
    Port(SocketAddr, String),
    /// The name of the alert, such as `unknown_ca`, and OTP's description.
    Tls {
        alert: String,
        description: String,
    },
}

impl Probe {
    /// Lets `peer`, which is `from`, try `to`. Returns `None` if the result says nothing.
    pub(super) async fn run(peer: Peer<'_>, from: &Examined, to: &NodeName) -> Option<Probe> {
        let mut arguments = peer.parse(PROBE).await?;
        let host = to.host().trim_matches(['[', ']']);
        let (name, host) = (Term::charlist(to.name()), Term::charlist(host));
        *arguments.last_mut()? = script::bindings([("Name", name), ("Host", host)]);
        let answer = peer
            .with_limit(LIMIT)
            .get("erl_eval", "exprs", arguments)
            .await?;
        Some(Probe {
            from: from.node.clone(),
            to: to.clone(),
            is_connected: from.lists(to),
            outcome: ProbeOutcome::read(script::value(&answer).as_list()?.first()?)?,
        })
    }
}

impl ProbeOutcome {
    fn read(term: &Term) -> Option<ProbeOutcome> {
        if term.as_atom() == Some("passed") {
            return Some(ProbeOutcome::Passed);
        }
        let socket = |ip: &Term, port: &Term| {
            Some(SocketAddr::new(
                address(ip)?,
                port.as_int()?.try_into().ok()?,
            ))
        };
        let (step, rest) = term.as_tuple()?.split_first()?;
        Some(match (step.as_atom()?, rest) {
            ("unresolved", [families]) => ProbeOutcome::Unresolved {
                has_other_family: !families.as_list()?.is_empty(),
            },
            ("epmd", [ip, port, reason]) => ProbeOutcome::Epmd(socket(ip, port)?, text(reason)?),
            ("unregistered", [ip, port]) => ProbeOutcome::Unregistered(socket(ip, port)?),
            ("port", [ip, port, reason]) => ProbeOutcome::Port(socket(ip, port)?, text(reason)?),
            ("tls", [alert, description]) => ProbeOutcome::Tls {
                alert: text(alert)?,
                description: Vec::from_iter(text(description)?.split_whitespace()).join(" "),
            },
            _ => return None,
        })
    }
}

/// Returns the nodes that `from` should try: some of those that it is not connected to. With
/// `over_tls` it also tries the next node, so that each certificate is verified once, and the
/// nodes whose handshake with us has failed.
pub(super) fn targets<'a>(
    from: &Examined,
    all: &[&'a Examined],
    over_tls: bool,
) -> Vec<&'a NodeName> {
    if !is_member(from) || from.facts.is_none() {
        return Vec::new();
    }
    let is_target = |to: &&&Examined| is_member(to) && to.node.is_long() == from.node.is_long();
    let after = all.iter().filter(|to| to.node > from.node);
    let before = all.iter().filter(|to| to.node < from.node);
    let others = after.chain(before).filter(is_target).enumerate();
    let is_wanted = |(at, to): &(usize, &&Examined)| {
        !from.lists(&to.node) || over_tls && (*at == 0 || to.stopped().is_some())
    };
    let wanted = others.filter(is_wanted).take(MOST_TARGETS);
    wanted.map(|(_, to)| &to.node).collect()
}

/// Returns whether it is a visible BEAM, or may be one and has not agreed on TLS with us.
fn is_member(node: &Examined) -> bool {
    let runs = match (&node.facts, node.stopped()) {
        (Some(facts), _) => facts.is_beam() && !facts.hidden,
        (None, Some((_, Obstacle::Handshake(HandshakeError::NoTls(error))))) => {
            !matches!(error, TlsError::Plain | TlsError::Silent(_))
        }
        _ => false,
    };
    runs && node.node.is_of_member()
}
