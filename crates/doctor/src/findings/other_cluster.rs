//! Another cluster on the same network.

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::Examined;

/// Returns the finding that another cluster is there.
pub(super) fn finding(nodes: &[Examined]) -> Option<Finding> {
    let seen = match nodes {
        [] => return None,
        [one] => format!(
            "{} has neither our gossip secret nor our cookie, and no node lists it",
            one.node
        ),
        many => format!(
            "{} nodes have neither our gossip secret nor our cookie, and no node here lists them",
            many.len()
        ),
    };
    let names = nodes.iter().map(|node| node.node.clone()).collect();
    let finding = Finding::new(Code::OtherCluster, Subject::Nodes(names), seen);
    let addresses = nodes.iter().filter_map(|node| node.reach.address);
    Some(addresses.fold(finding, |finding, ip| finding.evidence("address", ip)))
}
