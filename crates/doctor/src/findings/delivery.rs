//! Chooses the remedy for heartbeats that do not arrive, by the settings that the nodes have.

use std::net::IpAddr;

use crate::gossip::Gossip;
use crate::survey::{Examined, Survey};

const BROADCAST: &str = "the network drops multicast, as many do: set broadcast_only: true and \
    multicast_addr: \"255.255.255.255\" on all nodes. Clouds drop broadcast, too: use DNSPoll or \
    Epmd there";

const NO_GOSSIP: &str = "the network drops broadcast, as those of clouds do, or a router lies \
    between the nodes: use DNSPoll or Epmd instead of Gossip";

const NO_GROUP: &str = "the heartbeats go to a multicast group, which a node with broadcast_only \
    does not join: set multicast_addr: \"255.255.255.255\" on all nodes";

/// Returns the remedy for heartbeats that are known to get lost.
pub(super) fn remedy_for_loss(survey: &Survey) -> String {
    let mut settings = survey.answering_members().flat_map(|node| &node.facts);
    let port = settings.find_map(|facts| Some(facts.gossip.as_ref()?.port));
    format!(
        "allow UDP {} (iptables, nft, security groups). If it is allowed, {}",
        port.unwrap_or(Gossip::default().port),
        remedy(survey)
    )
}

/// Returns the likeliest reason why heartbeats get lost although the firewall allows UDP, and what
/// to do about it.
pub(super) fn remedy(survey: &Survey) -> String {
    let gossiping = Vec::from_iter(survey.answering_members().filter(|node| node.gossips()));
    let mut settings = gossiping
        .iter()
        .filter_map(|node| node.facts.as_ref()?.gossip.as_ref());
    if settings.any(|gossip| gossip.broadcast_only && gossip.multicast_addr.is_multicast()) {
        return NO_GROUP.to_owned();
    }
    let broadcasts = |node: &&Examined| {
        let gossip = node.facts.as_ref().and_then(|facts| facts.gossip.as_ref());
        gossip.is_some_and(|gossip| !gossip.multicast_addr.is_multicast())
    };
    let is_broadcast = !gossiping.is_empty() && gossiping.iter().all(broadcasts);
    let mut astray = gossiping.iter();
    match astray.find_map(|node| Some((&node.node, other_interface(node, survey)?))) {
        Some((node, own)) if is_broadcast => format!(
            "heartbeats may leave by another interface than that of {own}, the address of {node}: \
             set multicast_addr to the broadcast address of that network. If it is that already, \
             {NO_GOSSIP}"
        ),
        Some((node, own)) => format!(
            "heartbeats may leave by another interface than that of the node's name: set \
             multicast_if on each node to its own address ({own} for {node}). If they have that, \
             {BROADCAST}"
        ),
        None if is_broadcast => NO_GOSSIP.to_owned(),
        None => BROADCAST.to_owned(),
    }
}

/// Returns the address at which other nodes dial `node`, if its heartbeats seem to leave from
/// another of its addresses. If no heartbeat has arrived, they are assumed to leave from the first
/// interface, which most likely has the default route.
fn other_interface(node: &Examined, survey: &Survey) -> Option<IpAddr> {
    let mut addresses = node.own_addresses();
    addresses.retain(|ip| ip.is_ipv4() && !ip.is_loopback());
    let own = node.node.host().parse().ok().or(node.reach.address)?;
    let heard = survey.heartbeats.node(&node.node);
    let source = heard.map_or(*addresses.first()?, |row| row.source.ip());
    (source != own && addresses.contains(&own) && addresses.contains(&source)).then_some(own)
}
