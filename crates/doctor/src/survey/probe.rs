//! I/O: lets one node try the way to another, without connecting the two.

use std::net::SocketAddr;
use std::time::Duration;

use serde::Deserialize;

use super::node::Examined;
use super::peer::Peer;
use super::reach::Obstacle;
use super::terms::{address, text};
use crate::NodeName;
use crate::dist::HandshakeError;
use crate::otp::erpc::Script;
use crate::term::Term;
use crate::tls::TlsError;

/// A little more than the time limit of the script.
const LIMIT: Duration = Duration::from_secs(7);
/// How many of the nodes that it is not connected to each node tries.
pub(super) const MOST_TARGETS: usize = 4;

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
    /// The EPMD at this address did not return a port for the node. The list has the names that it
    /// does know.
    Unregistered(SocketAddr, Vec<String>),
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
        let script = Script::new(include_bytes!("probe/probe.etf"))
            .bind("Name", Term::charlist(to.name()))
            .bind("Host", Term::charlist(to.host().trim_matches(['[', ']'])));
        let outcome = peer.with_limit(LIMIT).run(script).await.ok()?;
        Some(Probe {
            from: from.node.clone(),
            to: to.clone(),
            is_connected: from.lists(to),
            outcome: ProbeOutcome::read(outcome)?,
        })
    }
}

/// The result of `probe.erl`.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Step {
    Passed,
    Unresolved(Vec<Term>),
    Epmd(Term, u16, Term),
    Unregistered(Term, u16, Vec<Term>),
    Port(Term, u16, Term),
    Tls(Term, Term),
}

impl ProbeOutcome {
    fn read(step: Step) -> Option<ProbeOutcome> {
        let socket = |ip, port| Some(SocketAddr::new(address(&ip)?, port));
        Some(match step {
            Step::Passed => ProbeOutcome::Passed,
            Step::Unresolved(families) => ProbeOutcome::Unresolved {
                has_other_family: !families.is_empty(),
            },
            Step::Epmd(ip, port, why) => ProbeOutcome::Epmd(socket(ip, port)?, text(&why)?),
            Step::Unregistered(ip, port, names) => ProbeOutcome::Unregistered(
                socket(ip, port)?,
                names.iter().filter_map(text).collect(),
            ),
            Step::Port(ip, port, why) => ProbeOutcome::Port(socket(ip, port)?, text(&why)?),
            Step::Tls(alert, description) => ProbeOutcome::Tls {
                alert: text(&alert)?,
                description: Vec::from_iter(text(&description)?.split_whitespace()).join(" "),
            },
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
