//! Heartbeats that are lost on the way. Each node counts what it sent and received while we listened.

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::remedy::{connects, restarts};
use crate::survey::{NodeTraffic, Traffic};

impl NodeTraffic {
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
pub(super) fn findings(nodes: &[NodeTraffic], here: &str, remedy: &str) -> Vec<Finding> {
    let elsewhere: Vec<&NodeTraffic> = nodes.iter().filter(|node| !node.is_here).collect();
    let lost = elsewhere.iter().filter(|node| node.is_lost()).count();
    let is_silent = elsewhere.iter().all(|node| !node.arrived);
    let is_outside = nodes.iter().all(|node| node.is_distant && !node.arrived);
    if is_outside && nodes.iter().any(NodeTraffic::is_lost) {
        let seen = "the nodes send heartbeats, but this host is outside of their network";
        let finding = Finding::new(Code::GossipOutOfReach, Subject::Host(here.to_owned()), seen);
        return vec![finding];
    }
    if lost > 1 && is_silent {
        let seen = format!("{lost} nodes on other hosts send heartbeats, but none arrive here");
        let here = Subject::Host(here.to_owned());
        return vec![Finding::new(Code::GossipBlocked, here, seen).advise(restarts(remedy))];
    }
    nodes
        .iter()
        .filter_map(|node| of_node(node, remedy))
        .collect()
}

fn of_node(node: &NodeTraffic, remedy: &str) -> Option<Finding> {
    let subject = Subject::Node(node.node.clone());
    let finding = Finding::new(Code::GossipBlocked, subject, node.seen()?);
    let finding = match node.bound {
        Some(ip) if node.receives_no_others() && !node.is_lost() => finding
            .means(format!(
                "its gossip socket is bound to {ip} (if_addr): on Linux such a socket receives \
                 neither multicast nor broadcast"
            ))
            .advise(restarts(
                "set if_addr (EX_ESDB_CLUSTER_INTERFACE) to 0.0.0.0, and select the interface \
                 with multicast_if",
            )),
        _ if node.traffic.sent < 2 && (!node.receives_no_others() || node.others_arrived < 2) => {
            finding
                .means("one lost datagram can explain that")
                .advise(connects("listen for longer: --listen 20"))
                .hint()
        }
        _ => finding.advise(restarts(remedy)),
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
            is_distant: false,
            bound: None,
        }
    }

    fn found(nodes: &[NodeTraffic]) -> Vec<String> {
        let shown = |finding: &Finding| finding.subject.to_string();
        findings(nodes, "rust", "").iter().map(shown).collect()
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
    fn one_lost_datagram_is_only_a_hint() {
        let found = findings(&[node("a", 2, 6, true), node("b", 1, 6, false)], "rust", "");
        assert_eq!(found[0].severity, crate::Severity::Hint);
    }

    #[test]
    fn a_router_blocks_gossip_only_between_the_nodes() {
        let distant = |name| NodeTraffic {
            is_distant: true,
            ..node(name, 4, 8, false)
        };
        let codes =
            |nodes: [_; 2]| Vec::from_iter(findings(&nodes, "rust", "").iter().map(|it| it.code));
        assert_eq!(
            codes([distant("a"), distant("b")]),
            [Code::GossipOutOfReach]
        );
        assert_eq!(
            codes([node("a", 2, 6, true), distant("b")]),
            [Code::GossipBlocked]
        );
    }

    #[test]
    fn if_nothing_arrives_here_the_fault_is_here() {
        let nodes = [node("a", 2, 6, false), node("b", 1, 6, false)];
        assert_eq!(found(&nodes), ["host rust"]);
    }
}
