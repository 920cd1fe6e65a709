//! Another cluster on the same network, or another application on the same host.

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::Examined;

/// Returns the finding that another cluster is there.
pub(super) fn finding(nodes: &[Examined]) -> Option<Finding> {
    let refusing = nodes.iter().filter(|it| it.facts.is_none());
    let seen = match Vec::from_iter(refusing.map(|it| it.node.as_str())).as_slice() {
        _ if nodes.is_empty() => return None,
        [] => "no member lists or wants these nodes".to_owned(),
        some => format!(
            "no member lists these nodes; our cookie is refused by {}",
            some.join(", ")
        ),
    };
    let names = nodes.iter().map(|node| node.node.clone()).collect();
    let finding = Finding::new(Code::OtherCluster, Subject::Nodes(names), seen);
    let addresses = nodes.iter().filter_map(|node| node.reach.address);
    Some(addresses.fold(finding, |finding, ip| finding.evidence("address", ip)))
}
