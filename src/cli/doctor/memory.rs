//! The members that `--watch` has seen.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use beamlink::NodeName;
use beamlink::doctor::{Report, Sources};

/// How long a member is missed. A deployment replaces nodes, and their names do not return.
const KEPT: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) struct Memory {
    /// Each member with its port, if EPMD does not know it, and the time of its last answer.
    members: BTreeMap<NodeName, (Option<u16>, Instant)>,
    /// Those that may belong to another cluster.
    untied: Vec<NodeName>,
}

impl Memory {
    pub(super) fn note(&mut self, report: &Report) {
        self.untied = report.untied().to_vec();
        self.members
            .retain(|_, (_, answered)| answered.elapsed() < KEPT);
        for node in report.nodes.iter().filter(|it| it.node.is_of_member()) {
            let is_beam = node.facts.as_ref().is_some_and(|facts| facts.is_beam());
            if is_beam && report.matrix.nodes.contains(&node.node) {
                let port = node.reach.port.filter(|_| node.reach.given_port);
                self.members
                    .insert(node.node.clone(), (port, Instant::now()));
            }
        }
    }

    pub(super) fn add_to(&self, sources: &Sources) -> Sources {
        let members = self.members.iter();
        let sources = sources.clone().untied(self.untied.clone());
        members.fold(sources, |all, (node, (port, _))| {
            all.remember(node.clone(), *port)
        })
    }
}
