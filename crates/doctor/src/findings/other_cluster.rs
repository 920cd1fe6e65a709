//! Another cluster on the same network, or another application on the same host.

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::Examined;

/// Returns the finding that another cluster is there.
pub(super) fn finding(nodes: &[Examined]) -> Option<Finding> {
    let seen = match nodes {
        [] => return None,
        [one] => format!(
            "{} differs from the members, and none of them lists it",
            one.node
        ),
        many => format!(
            "{} nodes differ from the members, and no member lists them",
            many.len()
        ),
    };
    let names = nodes.iter().map(|node| node.node.clone()).collect();
    let finding = Finding::new(Code::OtherCluster, Subject::Nodes(names), seen);
    let addresses = nodes.iter().filter_map(|node| node.reach.address);
    Some(addresses.fold(finding, |finding, ip| finding.evidence("address", ip)))
}
