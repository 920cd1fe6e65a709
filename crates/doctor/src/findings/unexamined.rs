//! Nodes that answer, but have left some questions open.

use std::collections::{BTreeMap, BTreeSet};

use super::majority::subject;
use crate::NodeName;
use crate::code::Code;
use crate::finding::Finding;
use crate::remedy::{passive, restarts};
use crate::survey::{Cause, Examined, Services, Topic};

/// Returns one finding for each cause that has left a question unanswered, with all nodes that it
/// concerns. Questions about stores and Swarm are left to `exesdb/stores.rs`.
pub(super) fn findings(all: &[Examined], services: &BTreeMap<NodeName, Services>) -> Vec<Finding> {
    let mut by_cause: BTreeMap<Cause, (BTreeSet<NodeName>, BTreeSet<String>)> = BTreeMap::new();
    for node in all {
        let Some(services) = services.get(&node.node) else {
            continue;
        };
        // Ignore an unanswered question about Mnesia if one of the node's peers does not answer.
        // Mnesia asks its other members before it replies, and the silent peer has its own finding.
        let mut listed = node.listed().unwrap_or_default().iter();
        let waits_for_peer = listed.any(|peer| services.misses(peer));
        for topic in &services.unknown() {
            if *topic != Topic::Swarm && !(*topic == Topic::Mnesia && waits_for_peer) {
                let (nodes, topics) = by_cause.entry(services.cause(*topic)).or_default();
                nodes.insert(node.node.clone());
                topics.insert(topic.to_string());
            }
        }
    }
    let found = by_cause.into_iter().map(|(cause, (nodes, topics))| {
        let topics = Vec::from_iter(topics).join(" or ");
        let seen = format!("a question about {topics} {cause}");
        let finding = Finding::new(Code::NodeUnexamined, subject(Vec::from_iter(nodes)), seen);
        match cause {
            Cause::NoAnswer => finding,
            Cause::NoScript | Cause::Failed => {
                finding.advise(passive("compare these values on the nodes themselves"))
            }
            Cause::NoCrypto => finding.advise(passive(
                "compare these values on the nodes themselves. To let the doctor do that, include \
                 the application crypto and the OpenSSL library in their next release",
            )),
            Cause::NoAtoms => finding.advise(restarts(
                "compare these values on the nodes themselves. To let the doctor do that, give \
                 them a higher limit of atoms (+t) for their next start",
            )),
            Cause::NoCookie => finding.advise(passive(
                "compare these values on the nodes themselves. To let the doctor do that, give the \
                 cluster a secret cookie, as docs/OPERATIONS.md describes",
            )),
            Cause::OtherKey => {
                finding.advise(passive("run the doctor again, with the current cookie"))
            }
        }
    });
    found.collect()
}
