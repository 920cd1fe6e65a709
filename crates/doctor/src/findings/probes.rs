//! What keeps one node from reaching another, according to its own attempt. `certificates.rs` has
//! the attempts that failed at TLS.
//!
//! A *probe* (`Probe`) is one such attempt. It is not the code that `inspect` sends to a node.

use std::collections::BTreeMap;

use super::majority::subject;
use super::{host_names, reach};
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::remedy::passive;
use crate::survey::{Examined, Facts, Matrix, Probe, ProbeOutcome, Survey, Wants};

/// Returns one finding for each kind of failure. `known` are the other findings.
pub(super) fn findings(survey: &Survey, known: &[Finding]) -> Vec<Finding> {
    let mut by_code: BTreeMap<Code, Vec<(&Probe, Finding)>> = BTreeMap::new();
    // Skip an attempt that failed because the node resolves its target to a wrong address. `known`
    // already has a finding about that.
    let misled = |probe: &Probe| known.iter().any(|it| host_names::misleads(it, probe));
    let matrix = Matrix::of_those(&survey.nodes, Facts::is_beam);
    let matrix = matrix.with_topology(&survey.nodes, &survey.services);
    let is_whole = matrix.parts().len() == 1;
    let matters = |it: &&Probe| !(misled(it) || is_whole && matrix.is_optional(&it.from, &it.to));
    let (own, others): (Vec<_>, Vec<_>) = survey
        .probes
        .iter()
        .partition(|probe| probe.from == probe.to);
    for probe in others
        .into_iter()
        .filter(matters)
        .filter(|probe| !is_of_wrong_name(probe, survey))
    {
        if let Some(mut finding) = of_probe(probe, &survey.nodes) {
            if survey.via_errors.contains_key(&probe.to) {
                // `--via` has not reached the target either, so go back to the code's default
                // meaning and remedy. The texts from `reach.rs` assume that the target is known to
                // run.
                if finding.subject == Subject::Node(probe.to.clone()) {
                    finding = Finding::new(finding.code, finding.subject, finding.seen);
                }
                finding = finding.evidence("node", &probe.to);
            }
            by_code
                .entry(finding.code)
                .or_default()
                .push((probe, finding));
        }
    }
    let own = own
        .into_iter()
        .filter_map(|probe| of_own_name(probe, &survey.nodes));
    own.chain(by_code.values().filter_map(|all| merged(all)))
        .collect()
}

/// Returns whether `probe` failed because the target's host name does not resolve, although the
/// node's strategy dials that target by its IP address. Such a failure needs no finding: the target
/// must be renamed to its address, and then no node needs the host name.
fn is_of_wrong_name(probe: &Probe, survey: &Survey) -> bool {
    let examined = |name: &NodeName| survey.nodes.iter().find(|node| node.node == *name);
    let is_peer = |name| examined(name).and_then(Examined::real_name).as_ref() == Some(&probe.to);
    let from = examined(&probe.from).filter(|from| !from.gossips());
    let mut wishes = from
        .into_iter()
        .flat_map(|from| from.wishes(&survey.services));
    matches!(probe.outcome, ProbeOutcome::Unresolved { .. })
        && wishes.any(|wish| match &wish.wants {
            Wants::Addresses(names) => wish.runs && names.iter().any(is_peer),
            _ => false,
        })
}

/// Returns a finding if a node has failed to reach itself by its own name.
fn of_own_name(probe: &Probe, all: &[Examined]) -> Option<Finding> {
    let node = all.iter().find(|node| node.node == probe.to)?;
    let finding = host_names::leads_elsewhere(node, &probe.outcome).or(of_probe(probe, all))?;
    // Report a fault only if the node has no peer and no node refuses our cookie. Many kinds of NAT
    // let other hosts through but not the node itself, and a wrong cookie would explain better why
    // the node is alone.
    Some(
        match node.is_alone() && !all.iter().any(Examined::refuses_cookie) {
            true => finding,
            false => finding
                .means("nodes on its own host cannot dial it, but others may")
                .advise(passive("nothing, unless another node runs on its host"))
                .hint(),
        },
    )
}

fn of_probe(probe: &Probe, all: &[Examined]) -> Option<Finding> {
    let Probe { from, to, .. } = probe;
    let subject = Subject::Node(to.clone());
    let flags = |name: &NodeName| {
        let facts = all.iter().find(|node| node.node == *name)?.facts.as_ref()?;
        Some((&facts.proto_dist, facts.environment.peer_port()))
    };
    let is_same = flags(to).is_some() && flags(to) == flags(from);
    Some(match &probe.outcome {
        ProbeOutcome::Passed | ProbeOutcome::Tls { .. } => return None,
        ProbeOutcome::Unresolved { has_other_family } => {
            let facts = all.iter().find(|it| it.node == *from)?.facts.as_ref()?;
            host_names::unresolved_by(from, to, has_other_family.then(|| facts.uses_ipv6()))
        }
        ProbeOutcome::Epmd(address, reason) => {
            let seen = format!("{from} cannot reach the EPMD of {to} at {address}: {reason}");
            reach::from_other_node(
                subject,
                seen,
                address.port(),
                reach::Port::Epmd,
                reason,
                is_same,
            )
        }
        ProbeOutcome::Port(address, reason) => {
            let seen = format!("{from} cannot reach the port of {to} at {address}: {reason}");
            reach::from_other_node(
                subject,
                seen,
                address.port(),
                reach::Port::Node,
                reason,
                is_same,
            )
        }
        ProbeOutcome::Unregistered(epmd, names) => {
            let mut seen = format!("{from} queried the EPMD at {epmd}, which does not list {to}");
            if !names.is_empty() {
                seen += &format!(", but {}", names.join(", "));
            }
            reach::unregistered(subject, seen, !names.is_empty())
        }
    })
}

/// Merges failures of one kind into a finding about the nodes that most of them involve.
fn merged(all: &[(&Probe, Finding)]) -> Option<Finding> {
    // Base the finding on a failure between nodes that are not connected, if there is one. A
    // failure between connected nodes is only a hint.
    let (probe, first) = all.iter().min_by_key(|(probe, _)| probe.is_connected)?;
    let mut finding = first.clone();
    if all.len() > 1 {
        let mut counts: BTreeMap<&NodeName, usize> = BTreeMap::new();
        for node in all.iter().flat_map(|(probe, _)| [&probe.from, &probe.to]) {
            *counts.entry(node).or_default() += 1;
        }
        let most = counts.values().max().copied()?;
        let odd = counts.into_iter().filter(|(_, count)| *count == most);
        finding.subject = subject(odd.map(|(node, _)| node.clone()).collect());
    }
    for (_, other) in all.iter().filter(|(_, other)| other != first) {
        finding = finding.evidence("also", &other.seen);
    }
    if probe.is_connected {
        let means =
            "the two are connected, but this node could not reconnect if the connection were lost";
        return Some(finding.means(means).hint());
    }
    Some(finding)
}
