//! I/O: compares what the nodes' gossip sockets count with the heartbeats that arrive here.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use futures_util::future::join_all;

use super::gossip::Strategy;
use super::node::Examined;
use super::peer::Peer;
use super::traffic::{NodeTraffic, Traffic};
use super::visit::Visit;
use crate::heartbeats::{Candidates, Recording};
use crate::interfaces::interface_towards;

/// How long a heartbeat needs at most to reach the sockets of all nodes.
const SETTLE: Duration = Duration::from_millis(50);

/// Reads the counters of the nodes' gossip sockets a second time, to see which heartbeats got
/// through. `home` has the addresses of this host.
pub(super) async fn compare(
    visits: impl Iterator<Item = &Visit>,
    recording: &Recording,
    secrets: &Candidates,
    home: &[IpAddr],
) -> Vec<NodeTraffic> {
    // Compare only the heartbeats that have arrived here by now, and give them time to reach the
    // nodes. A later one may reach a node after we have read the counters of its socket.
    let until = Instant::now();
    tokio::time::sleep(SETTLE).await;
    let readings = visits.filter_map(|visit| {
        let (since, before) = visit.socket?;
        let strategy = visit.examined.facts.as_ref()?.gossip.as_ref()?;
        let socket = strategy.socket.as_ref()?;
        let peer = Peer::visited(visit.visitor.as_ref()?);
        if !recording.listens_to(strategy.multicast_addr, strategy.port) {
            return None;
        }
        Some(async move {
            let after = Traffic::ask(peer, socket).await?;
            let traffic = Traffic {
                received: after.received - before.received,
                sent: after.sent - before.sent,
            };
            Some((&visit.examined, strategy, since, traffic))
        })
    });
    let readings: Vec<_> = join_all(readings).await.into_iter().flatten().collect();
    // Wait for the heartbeats that the nodes have just sent.
    tokio::time::sleep(SETTLE).await;
    let arrived = recording.nodes(secrets, ..);
    let gossip_together = |one: &Strategy, other: &Strategy| {
        (one.multicast_addr, one.port) == (other.multicast_addr, other.port)
    };
    let of_node = |(examined, strategy, since, traffic): &(&Examined, &Strategy, _, _)| {
        let meanwhile = recording.nodes(secrets, *since..until);
        let others = readings.iter().filter(|(other, theirs, _, _)| {
            other.node != examined.node
                && gossip_together(strategy, theirs)
                && meanwhile.contains(&other.node)
        });
        NodeTraffic {
            node: examined.node.clone(),
            traffic: *traffic,
            arrived: arrived.contains(&examined.node),
            others_arrived: others.count(),
            is_here: examined.is_reached_at(home),
            is_distant: is_distant(examined, home),
            bound: Some(strategy.if_addr).filter(|ip| !ip.is_unspecified()),
        }
    };
    readings.iter().map(of_node).collect()
}

/// Returns whether `node` is outside of the networks of this host, whose addresses are `home`.
fn is_distant(node: &Examined, home: &[IpAddr]) -> bool {
    let mut addresses = node.own_addresses();
    // Judge by the address that we dialled, and only otherwise by the node's own addresses. Those
    // can mislead, because all hosts with Docker have one network in common. Do not use the dialled
    // address if it belongs to this host: it may be the local end of a tunnel.
    addresses.retain(|ip| ip.is_ipv4() && !ip.is_loopback());
    match node.reach.address {
        Some(ip) if ip.is_ipv4() && !node.is_reached_at(home) => interface_towards(ip).is_none(),
        _ => {
            !addresses.is_empty()
                && addresses
                    .into_iter()
                    .all(|ip| interface_towards(ip).is_none())
        }
    }
}
