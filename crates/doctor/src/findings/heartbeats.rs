//! Heartbeats that are lost on the way. Each node counts what it sent and received while we listened.

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::{NodeTraffic, Traffic};

impl NodeTraffic {
    /// Returns whether it receives no heartbeats but its own, which the kernel returns to it.
    fn receives_no_others(&self) -> bool {
        self.others_arrived > 0 && self.traffic.received <= self.traffic.sent
    }

    /// Returns whether it sent heartbeats, and none arrived here.
    fn is_lost(&self) -> bool {
        !self.arrived && self.traffic.sent > 0
    }

    fn seen(&self) -> Option<String> {
        let Traffic { received, sent } = self.traffic;
        let others = self.others_arrived;
        match (self.is_lost(), self.receives_no_others()) {
            (false, false) => None,
            (true, false) => Some(format!("it sent {sent} heartbeats, but none arrived here")),
            (false, true) => Some(format!(
                "it received only {received} datagrams and sent {sent} itself, although \
                 heartbeats from {others} other nodes arrived here"
            )),
            (true, true) => Some(format!(
                "it sent {sent} heartbeats, but none arrived here; it received only {received} \
                 datagrams, although heartbeats from {others} other nodes arrived here"
            )),
        }
    }
}

/// Returns the findings about heartbeats that do not get through. `here` is the name of this host.
pub(super) fn findings(nodes: &[NodeTraffic], here: &str) -> Vec<Finding> {
    let elsewhere: Vec<&NodeTraffic> = nodes.iter().filter(|node| !node.is_here).collect();
    let lost = elsewhere.iter().filter(|node| node.is_lost()).count();
    if lost > 1 && elsewhere.iter().all(|node| !node.arrived) {
        let seen = format!("{lost} nodes on other hosts send heartbeats, but none arrive here");
        let here = Subject::Host(here.to_owned());
        return vec![Finding::new(Code::GossipBlocked, here, seen)];
    }
    nodes.iter().filter_map(of_node).collect()
}

fn of_node(node: &NodeTraffic) -> Option<Finding> {
    let subject = Subject::Node(node.node.clone());
    let finding = Finding::new(Code::GossipBlocked, subject, node.seen()?);
    let finding = match node.bound {
        Some(ip) if node.receives_no_others() && !node.is_lost() => finding
            .means(format!(
                "its gossip socket is bound to {ip} (if_addr): on Linux such a socket receives \
                 neither multicast nor broadcast"
            ))
            .remedy(
                "set if_addr (EX_ESDB_CLUSTER_INTERFACE) to 0.0.0.0, and select the interface \
                 with multicast_if",
            ),
        _ => finding,
    };
    Some(
        finding
            .evidence("sent", node.traffic.sent)
            .evidence("received", node.traffic.received)
            .evidence("heard here", node.arrived),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, sent: i64, received: i64, arrived: bool) -> NodeTraffic {
        NodeTraffic {
            node: format!("{name}@h").parse().unwrap(),
            traffic: Traffic { received, sent },
            arrived,
            others_arrived: 3,
            is_here: false,
            bound: None,
        }
    }

    fn found(nodes: &[NodeTraffic]) -> Vec<String> {
        let shown = |finding: &Finding| finding.subject.to_string();
        findings(nodes, "rust").iter().map(shown).collect()
    }

    #[test]
    fn each_way_that_is_blocked() {
        let healthy = node("a", 2, 6, true);
        assert!(found(std::slice::from_ref(&healthy)).is_empty());
        for bad in [
            node("b", 2, 6, false),
            node("b", 2, 2, true),
            node("b", 2, 0, false),
        ] {
            assert_eq!(found(&[healthy.clone(), bad]), ["b@h"]);
        }
        // It has not sent any heartbeat yet.
        assert!(found(&[healthy, node("b", 0, 3, false)]).is_empty());
    }

    #[test]
    fn if_nothing_arrives_here_the_fault_is_here() {
        let nodes = [node("a", 2, 6, false), node("b", 1, 6, false)];
        assert_eq!(found(&nodes), ["host rust"]);
    }
}
