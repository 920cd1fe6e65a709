//! Nodes that are near a limit of the BEAM.

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::Examined;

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
