//! Missing connections between the members, according to the nodes that each of them lists.
//!
//! Guests such as beamlink do not count. They are connected to both parts of a partition, and would hide it. And they may rightly be
//! in nobody's list: they join one after the other, and return to a node 10 s after they have lost it.

use std::io::ErrorKind;

use super::majority::subject;
use crate::NodeName;
use crate::cluster::RefusalKind;
use crate::code::Code;
use crate::epmd::{AskError, LookupError};
use crate::finding::{Finding, Subject};
use crate::survey::{Examined, Facts, Matrix, Obstacle, ProbeOutcome, Stage, Survey};

/// The remedy if nodes that are not connected reach each other.
const REACHABLE: &str = "the nodes resolve each other and reach each other's ports. Fix the \
    findings above. If there are none, nothing tells them to connect: call Node.connect/1 on one \
    of them, and check how they discover each other";

pub(super) fn findings(survey: &Survey) -> Vec<Finding> {
    let matrix = Matrix::of_those(&survey.nodes, Facts::is_beam);
    let mut found = of_matrix(&matrix);
    let mut probes = survey
        .probes
        .iter()
        .filter(|probe| !probe.is_connected)
        .peekable();
    if probes.peek().is_some() && probes.all(|probe| probe.outcome == ProbeOutcome::Passed) {
        for finding in &mut found {
            finding.remedy = REACHABLE.to_owned();
        }
    }
    found.extend(cut_off(survey, &matrix));
    found
}

/// Finds a part of the cluster from which nothing comes back to us, and to which no node is connected that answers. A single node is
/// reported by the reason why it is not reached.
fn cut_off(survey: &Survey, answered: &Matrix) -> Option<Finding> {
    let visited = survey
        .nodes
        .iter()
        .filter(|node| is_silent(node, survey.is_from_inside));
    let refused = survey.refused.iter().filter(|refused| {
        matches!(
            refused.refusal.kind,
            RefusalKind::EpmdUnreachable | RefusalKind::Silent
        )
    });
    let silent = visited
        .map(|node| &node.node)
        .chain(refused.map(|refused| &refused.node));
    let is_listed = |node: &NodeName| {
        let mut others = survey.nodes.iter();
        others.any(|other| answered.nodes.contains(&other.node) && other.lists(node))
    };
    let mut part: Vec<NodeName> = silent.filter(|node| !is_listed(node)).cloned().collect();
    part.sort();
    part.dedup();
    if part.len() < 2 || answered.nodes.is_empty() {
        return None;
    }
    let seen = match answered.nodes.as_slice() {
        [one] => format!("they do not respond, and {one} is not connected to them"),
        many => format!(
            "they do not respond, and none of the {} nodes that answer is connected to them",
            many.len()
        ),
    };
    let finding = Finding::new(Code::Partitioned, Subject::Nodes(part), seen)
        .means("the network separates them from the nodes that answer, or their hosts are down")
        .remedy(
            "check that their hosts are up. If they are, look for a firewall or a broken link \
             between them and the others",
        );
    Some(finding)
}

/// Returns whether nothing came back from the host of the node. Over a connection that exists, that is an answer that is missing.
fn is_silent(node: &Examined, is_connected: bool) -> bool {
    use ErrorKind::{HostUnreachable, NetworkUnreachable};
    match node.stopped() {
        Some((_, Obstacle::Epmd(LookupError::Ask(error)))) => matches!(
            error,
            AskError::Silent { .. }
                | AskError::Unreachable {
                    kind: HostUnreachable | NetworkUnreachable,
                    ..
                }
        ),
        Some((_, Obstacle::Tcp(kind))) => {
            matches!(kind, None | Some(HostUnreachable | NetworkUnreachable))
        }
        Some((Stage::Rpc, Obstacle::Silent)) => is_connected,
        _ => false,
    }
}

fn of_matrix(matrix: &Matrix) -> Vec<Finding> {
    let parts = matrix.parts();
    if let [largest, rest @ ..] = parts.as_slice()
        && !rest.is_empty()
    {
        return rest.iter().map(|part| partitioned(part, largest)).collect();
    }
    match matrix.missing().as_slice() {
        [] => Vec::new(),
        [(one, other)] => vec![missing_edge(matrix, one, other)],
        missing => vec![overlapping_partition(matrix, missing)],
    }
}

fn partitioned(part: &[NodeName], largest: &[NodeName]) -> Finding {
    let names: Vec<&str> = largest.iter().map(NodeName::as_str).collect();
    let seen = format!("not connected to {}", names.join(", "));
    Finding::new(Code::Partitioned, subject(part.to_vec()), seen)
}

fn missing_edge(matrix: &Matrix, one: &NodeName, other: &NodeName) -> Finding {
    let seen = match (matrix.lists(one, other), matrix.lists(other, one)) {
        (true, _) => format!("{one} lists {other}, which does not list it"),
        (_, true) => format!("{other} lists {one}, which does not list it"),
        _ => "neither lists the other, and both answer".to_owned(),
    };
    let nodes = vec![one.clone(), other.clone()];
    Finding::new(Code::MissingEdge, Subject::Nodes(nodes), seen)
}

fn overlapping_partition(matrix: &Matrix, missing: &[(&NodeName, &NodeName)]) -> Finding {
    let mut apart: Vec<NodeName> = missing
        .iter()
        .flat_map(|(one, other)| [(*one).clone(), (*other).clone()])
        .collect();
    apart.sort();
    apart.dedup();
    let between = matrix.nodes.iter().filter(|node| !apart.contains(node));
    let between: Vec<&str> = between.map(NodeName::as_str).collect();
    let count = missing.len();
    let seen = match between.as_slice() {
        [] => {
            format!("{count} pairs are not connected, although all nodes are linked through others")
        }
        [one] => format!("{count} pairs are not connected, and {one} is connected to all of them"),
        many => format!(
            "{count} pairs are not connected, and {} are connected to all of them",
            many.join(", ")
        ),
    };
    let finding = Finding::new(Code::OverlappingPartition, Subject::Nodes(apart), seen);
    missing.iter().fold(finding, |finding, (one, other)| {
        finding.evidence("not connected", format!("{one} {other}"))
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::cluster::Refusal;
    use crate::survey::{Reach, Refused};

    fn name(text: &str) -> NodeName {
        format!("{text}@h").parse().unwrap()
    }

    /// `a>b` is that a lists b, `a-b` that both do. A node with a capital letter is a guest.
    fn survey(nodes: &str, edges: &str) -> Survey {
        let lists = |one: char| {
            let edge = move |edge: &str| {
                let (from, way, to) = (edge.chars().next(), &edge[1..2], edge.chars().nth(2));
                match () {
                    () if from == Some(one) => to,
                    () if to == Some(one) && way == "-" => from,
                    () => None,
                }
            };
            let listed = edges.split_whitespace().filter_map(edge);
            listed.map(|other| name(&other.to_string())).collect()
        };
        let machine = |own: char| {
            if own.is_uppercase() {
                "beamlink"
            } else {
                "BEAM"
            }
        };
        let node = |own: char| Examined {
            node: name(&own.to_string()),
            reach: Reach::default(),
            facts: Some(Facts {
                nodes: lists(own),
                machine: Some(machine(own).to_owned()),
                ..Facts::default()
            }),
            stores: None,
            others: Vec::new(),
        };
        Survey {
            nodes: nodes.chars().map(node).collect(),
            ..Survey::default()
        }
    }

    fn shown(survey: &Survey) -> Vec<String> {
        let shown = |finding: &Finding| format!("{} {}", finding.code, finding.subject);
        findings(survey).iter().map(shown).collect()
    }

    fn found(nodes: &str, edges: &str) -> Vec<String> {
        shown(&survey(nodes, edges))
    }

    #[test]
    fn each_kind_of_missing_connection() {
        assert!(found("abc", "a-b b-c a-c").is_empty());
        assert_eq!(found("abc", "a-b b-c"), ["missing-edge a@h, c@h"]);
        assert_eq!(found("abc", "a-b b-c a>c"), ["missing-edge a@h, c@h"]);
        assert_eq!(found("abc", "a-b"), ["partitioned c@h"]);
        assert_eq!(found("abcd", "a-b c-d"), ["partitioned c@h, d@h"]);
        let overlap = found("abcde", "a-b c-d a-e b-e c-e d-e");
        assert_eq!(overlap, ["overlapping-partition a@h, b@h, c@h, d@h"]);
    }

    #[test]
    fn guests_neither_hide_a_partition_nor_cause_one() {
        assert_eq!(found("abG", "a-G b-G"), ["partitioned b@h"]);
        assert_eq!(found("abG", "a-b a-G"), [""; 0]);
        assert_eq!(found("abGH", "a-b"), [""; 0]);
    }

    #[test]
    fn a_part_that_is_cut_off_from_us_is_one_finding() {
        let refused = |node: &str, kind| Refused {
            node: name(node),
            refusal: Refusal {
                kind,
                address: None,
                detail: String::new(),
            },
            ago: Duration::ZERO,
        };
        let mut survey = survey("abG", "a-b a-G b-G");
        survey.refused = vec![refused("d", RefusalKind::Silent)];
        assert_eq!(shown(&survey), [""; 0], "its own finding says why");
        survey
            .refused
            .push(refused("c", RefusalKind::EpmdUnreachable));
        survey.refused.push(refused("e", RefusalKind::Cookie));
        assert_eq!(shown(&survey), ["partitioned c@h, d@h"]);
        // Others are connected to it, so only we cannot reach it.
        let facts = survey.nodes[0].facts.as_mut().unwrap();
        facts.nodes.push(name("d"));
        assert_eq!(shown(&survey), [""; 0]);
    }
}
