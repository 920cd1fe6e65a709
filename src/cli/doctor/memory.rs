//! The members that `--watch` has seen.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use beamlink::NodeName;
use beamlink::doctor::{Report, Sources};

/// How long a member is remembered after its last answer. Until then, `--watch` reports it as
/// missing. It is forgotten afterwards, because a deployment replaces nodes, and their names do not
/// return.
const KEPT: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) struct Memory {
    /// The members that have answered. Each has the port that was given for it, if it is reached
    /// without EPMD, and the time of its last answer.
    members: BTreeMap<NodeName, (Option<u16>, Instant)>,
    /// The nodes of the last round that may belong to another cluster, because no connection,
    /// configuration or store ties them to the members.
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
