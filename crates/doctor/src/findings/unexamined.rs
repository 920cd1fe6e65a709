//! Nodes that answer, but have left some questions open.

use std::collections::{BTreeMap, BTreeSet};

use super::majority::subject;
use crate::NodeName;
use crate::code::Code;
use crate::finding::Finding;
use crate::survey::{Examined, Services, Topic};

/// Returns one finding for all of them. `exesdb/stores.rs` has the one for stores and Swarm.
pub(super) fn finding(
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Option<Finding> {
    let (mut nodes, mut topics) = (BTreeSet::new(), BTreeSet::new());
    for node in all {
        let Some(services) = services.get(&node.node) else {
            continue;
        };
        // Mnesia asks its other members before it answers, and a silent one has its own finding.
        let mut listed = node.listed().unwrap_or_default().iter();
        let waits_for_peer = listed.any(|peer| services.misses(peer));
        for topic in &services.unknown() {
            if *topic != Topic::Swarm && !(*topic == Topic::Mnesia && waits_for_peer) {
                nodes.insert(node.node.clone());
                topics.insert(topic.to_string());
            }
        }
    }
    let topics = Vec::from_iter(topics).join(" or ");
    let seen = format!("a question about {topics} got no answer in time");
    let nodes = Vec::from_iter(nodes);
    (!nodes.is_empty()).then(|| Finding::new(Code::NodeUnexamined, subject(nodes), seen))
}
