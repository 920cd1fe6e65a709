//! What keeps one node from reaching another, according to its own attempt. `certificates.rs` has
//! the attempts that failed at TLS.

use std::collections::BTreeMap;

use super::majority::subject;
use super::{host_names, reach};
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::{Probe, ProbeOutcome, Survey};

/// Returns one finding for each kind of failure. `known` are the other findings.
pub(super) fn findings(survey: &Survey, known: &[Finding]) -> Vec<Finding> {
    let mut by_code: BTreeMap<Code, Vec<(&Probe, Finding)>> = BTreeMap::new();
    // A node that dials a wrong address has its own finding.
    let misled = |probe: &Probe| known.iter().any(|it| host_names::misleads(it, probe));
    for probe in survey.probes.iter().filter(|probe| !misled(probe)) {
        if let Some(finding) = of_probe(probe) {
            by_code
                .entry(finding.code)
                .or_default()
                .push((probe, finding));
        }
    }
    by_code.values().filter_map(|all| merged(all)).collect()
}

fn of_probe(probe: &Probe) -> Option<Finding> {
    let Probe { from, to, .. } = probe;
    let subject = Subject::Node(to.clone());
    Some(match &probe.outcome {
        ProbeOutcome::Passed | ProbeOutcome::Tls { .. } => return None,
        ProbeOutcome::Unresolved { has_other_family } => {
            host_names::unresolved_by(from, to, *has_other_family)
        }
        ProbeOutcome::Epmd(address, reason) => {
            let seen = format!("{from} cannot reach the EPMD of {to} at {address}: {reason}");
            reach::from_other_node(subject, seen, address.port(), reach::Port::Epmd, reason)
        }
        ProbeOutcome::Port(address, reason) => {
            let seen = format!("{from} cannot reach the port of {to} at {address}: {reason}");
            reach::from_other_node(subject, seen, address.port(), reach::Port::Node, reason)
        }
        ProbeOutcome::Unregistered(epmd) => {
            let seen = format!("{from} queried the EPMD at {epmd}, which does not list {to}");
            reach::unregistered(subject, seen)
        }
    })
}

/// Merges failures of one kind into a finding about the nodes that most of them involve.
fn merged(all: &[(&Probe, Finding)]) -> Option<Finding> {
    // A failure between nodes that are not connected says most.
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
