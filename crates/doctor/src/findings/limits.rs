//! Nodes that are near a limit of the BEAM, and clusters beyond the limit of the doctor.

use std::collections::BTreeSet;

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::{Examined, MOST_NODES, Survey};

/// The share of a limit from which on it is reported.
const NEAR: f64 = 0.8;

pub(super) fn findings(node: &Examined) -> Vec<Finding> {
    let Some(facts) = &node.facts else {
        return Vec::new();
    };
    let limits = &facts.limits;
    let near = |what: &str, used: Option<i64>, limit: Option<i64>| {
        let (used, limit) = (used?, limit?);
        if limit <= 0 || (used as f64) < NEAR * limit as f64 {
            return None;
        }
        let seen = format!("{used} of {limit} {what} are used");
        let subject = Subject::Node(node.node.clone());
        Some(Finding::new(Code::NearLimit, subject, seen))
    };
    let found = [
        near("atoms", limits.atoms, limits.atom_limit),
        near("processes", limits.processes, limits.process_limit),
        near("ports", limits.ports, limits.port_limit),
    ];
    found.into_iter().flatten().collect()
}

/// Returns a finding if nodes list others that were not visited, because there were too many.
pub(super) fn unvisited(survey: &Survey) -> Option<Finding> {
    let strangers = survey.other_clusters.iter().map(|(node, _)| node);
    let visited = survey.nodes.iter().chain(strangers);
    let visited: BTreeSet<_> = visited.map(|node| &node.node).collect();
    let listed = survey.nodes.iter().filter_map(Examined::listed).flatten();
    let left: BTreeSet<_> = listed.filter(|node| !visited.contains(node)).collect();
    let first = left.first().filter(|_| visited.len() >= MOST_NODES)?;
    let seen = format!("it is one of {} nodes that were not visited", left.len());
    Some(Finding::new(
        Code::TooManyNodes,
        Subject::Node((*first).clone()),
        seen,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::{Facts, Reach};

    #[test]
    fn nodes_beyond_the_limit_are_counted() {
        let name = |number| format!("n{number}@host").parse().unwrap();
        let node = |number| Examined {
            node: name(number),
            reach: Reach::default(),
            facts: Some(Facts {
                nodes: (0..260).map(name).collect(),
                ..Facts::default()
            }),
            stores: None,
            others: Vec::new(),
        };
        let survey = |count| Survey {
            nodes: (0..count).map(node).collect(),
            ..Survey::default()
        };
        assert!(
            unvisited(&survey(MOST_NODES))
                .unwrap()
                .seen
                .contains("one of 4 nodes")
        );
        assert!(unvisited(&survey(260)).is_none());
    }
}
