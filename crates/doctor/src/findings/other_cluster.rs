//! Another cluster on the same network, or another application on the same host.

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::{Difference, Examined};

/// Returns the finding that another cluster is there.
pub(super) fn finding(strangers: &[(Examined, Difference)]) -> Option<Finding> {
    let nodes = Vec::from_iter(strangers.iter().map(|(node, _)| node));
    let refusing = nodes.iter().filter(|node| node.facts.is_none());
    let seen = match Vec::from_iter(refusing.map(|node| node.node.as_str())).as_slice() {
        _ if nodes.is_empty() => return None,
        [] => "no member lists or wants these nodes".to_owned(),
        some => format!(
            "no member lists these nodes; our cookie is refused by {}",
            some.join(", ")
        ),
    };
    let names = nodes.iter().map(|node| node.node.clone()).collect();
    let mut finding = Finding::new(Code::OtherCluster, Subject::Nodes(names), seen);
    for (node, difference) in strangers {
        finding = finding.evidence("reason", format!("{} {difference}", node.node));
    }
    let addresses = nodes.iter().filter_map(|node| node.reach.address);
    Some(addresses.fold(finding, |finding, ip| finding.evidence("address", ip)))
}
