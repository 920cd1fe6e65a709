//! Chooses the host in the name of our node, so that the nodes of the cluster can dial it.

use std::net::IpAddr;
use std::time::Duration;

use beamlink::cluster::{NodeState, NodeView, RefusalKind};
use beamlink::discovery::{Access, first_lists, own_address};
use beamlink::runtime::{PeerAddress, Route};
use beamlink::{Node, NodeName};
use beamlink_node::resolve::lookup_host;
use beamlink_wire::shell::quoted;
use tokio::time::{sleep, timeout};

use super::settings::{Discover, OwnHosts, Settings, Way};

/// Every node sends a heartbeat in this time, and every list is read.
const ROUND: Duration = Duration::from_millis(5_200);
/// The longest pause between two visits that fail. A node logs each one with a wrong cookie.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// The time limit for resolving one name.
const LIMIT: Duration = Duration::from_secs(2);

/// Returns the name of the node. Unless its host was given, that has the form of the nodes that
/// are discovered: short, long, or an address of their family.
pub(super) async fn choose(settings: &Settings) -> String {
    let name = &settings.name;
    let strategies: Vec<_> = settings
        .discover
        .iter()
        .filter_map(Discover::strategy)
        .collect();
    let Some(own) = settings
        .own_hosts
        .as_ref()
        .filter(|_| !strategies.is_empty())
    else {
        return name.to_string();
    };
    let access = Access {
        epmd_port: settings.epmd_port,
        peer_port: settings.peer_port,
        tls: settings.tls.clone(),
    };
    let found = first_lists(&strategies, name, access);
    let (nodes, by_dns) = tokio::join!(found, address_by_dns(&settings.discover));
    // If the nodes have both forms, ours stays.
    let peer = nodes
        .iter()
        .min_by_key(|node| node.is_long() != name.is_long());
    let host = match peer {
        Some(peer) => host_like(own, peer).await,
        None => by_dns.map(|address| address.to_string()),
    };
    host.map_or_else(
        || name.to_string(),
        |host| format!("{}@{host}", name.name()),
    )
}

/// Returns another name for `node` once it is known that the cluster's names have the other form.
/// Never returns if the user has chosen the name, or once a member has been connected.
///
/// Heartbeats arrive only after the start, and waiting for them would delay every other cluster.
/// Anybody can send them, so a node counts only if it proves that it has our cookie.
pub(super) async fn corrected(node: &Node, settings: &Settings, command_flags: &str) -> String {
    let (mut pause, mut visits) = (ROUND, 0_usize);
    while let Some(own) = &settings.own_hosts {
        sleep(pause).await;
        let known = members(node).await;
        if known.iter().any(is_up) {
            break;
        }
        let others = of_other_form(node.name(), &known);
        let Some(peer) = visits.checked_rem(others.len()).map(|at| others[at]) else {
            continue;
        };
        visits += 1;
        let mut route = Route::new(peer.clone(), node.runtime().cookie());
        let epmd = PeerAddress::Epmd(settings.epmd_port);
        route.ports = settings.peer_port.map_or(epmd, PeerAddress::Port);
        route.tls = settings.tls.clone();
        match route.connect().await {
            Ok(visitor) => {
                visitor.runtime().drain(LIMIT).await;
                if let Some(host) = host_like(own, peer).await {
                    // A member may have connected meanwhile, and must not see us leave.
                    if members(node).await.iter().any(is_up) {
                        break;
                    }
                    return format!("{}@{host}", node.name().name());
                }
            }
            Err(error) => tracing::warn!(
                "keeping the name {}: {error}; `beamlink doctor {}{command_flags}` shows what to do",
                node.name(),
                quoted(peer.as_str())
            ),
        }
        pause = (ROUND * u32::try_from(visits / others.len() + 1).unwrap_or(1)).min(LONGEST_PAUSE);
    }
    std::future::pending().await
}

async fn members(node: &Node) -> Vec<NodeView> {
    let known = node.observer().overview().await.map(|it| it.nodes);
    let mut known = known.unwrap_or_default();
    known.retain(|view| view.node.is_of_member());
    known
}

fn is_up(view: &NodeView) -> bool {
    matches!(view.state, NodeState::Up { .. })
}

/// Returns the nodes whose names have another form than `own`, unless one with the same form may
/// still accept us.
fn of_other_form<'a>(own: &NodeName, known: &'a [NodeView]) -> Vec<&'a NodeName> {
    let (same, other): (Vec<_>, Vec<_>) = known
        .iter()
        .partition(|view| view.node.is_long() == own.is_long());
    let is_stranger = |view: &&NodeView| {
        let refusal = view.refusal.as_ref();
        refusal.is_some_and(|(_, refusal)| refusal.kind == RefusalKind::Cookie)
    };
    match same.iter().all(is_stranger) {
        true => other.into_iter().map(|view| &view.node).collect(),
        false => Vec::new(),
    }
}

/// Explains why `own` cannot connect to `peer`, whose name has the other form. `is_open` says that
/// the user has not chosen the name.
pub(super) fn mismatch(own: &NodeName, peer: &NodeName, is_open: bool) -> String {
    let address = peer.host().parse().ok().and_then(own_address);
    let (theirs, ours, host) = match (peer.is_long(), address) {
        (true, Some(address)) => ("long", "short", address.to_string()),
        (true, None) => ("long", "short", "HOST.DOMAIN".to_owned()),
        (false, _) => ("short", "long", "HOST".to_owned()),
    };
    let flag = format!("--name {}@{host}", own.name());
    let remedy = match is_open {
        true => {
            format!("it will change its name if it finds no {ours} ones; {flag} saves the wait")
        }
        false => format!("start it with {flag}"),
    };
    format!("{peer} has a {theirs} name, and this node ({own}) a {ours} one: {remedy}")
}

/// Returns our host in the form of that of `peer`.
async fn host_like(own: &OwnHosts, peer: &NodeName) -> Option<String> {
    match peer.is_long() {
        true => long_host(own, peer.host()).await,
        false => Some(own.short.clone()),
    }
}

/// Returns our host for a peer with a long name. That is our address if the peer is named by one,
/// or if our long name does not resolve, as in most pods.
async fn long_host(own: &OwnHosts, peer: &str) -> Option<String> {
    if let (Err(_), Some(long)) = (peer.parse::<IpAddr>(), &own.long)
        && !addresses(long).await.is_empty()
    {
        return Some(long.clone());
    }
    let address = addresses(peer).await.into_iter().find_map(own_address)?;
    Some(address.to_string())
}

/// Returns the addresses of `host`, IPv4 first.
async fn addresses(host: &str) -> Vec<IpAddr> {
    let found = timeout(LIMIT, lookup_host(host, 0)).await;
    let mut found: Vec<_> = found
        .into_iter()
        .flatten()
        .flatten()
        .map(|it| it.ip())
        .collect();
    found.sort_by_key(IpAddr::is_ipv6);
    found
}

/// Returns our address towards the hosts behind a DNS name, whose nodes may not run yet.
async fn address_by_dns(discover: &[Discover]) -> Option<IpAddr> {
    for discover in discover {
        if let Way::Dns(dns) = &discover.way
            && let Some(address) = dns.own_address().await
        {
            return Some(address);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warning_names_a_flag_of_the_other_form() {
        let [short, long, address] =
            ["a@h", "b@h.lan", "c@127.0.0.1"].map(|it| it.parse::<NodeName>().unwrap());
        assert!(mismatch(&short, &address, false).ends_with("--name a@127.0.0.1"));
        assert!(mismatch(&short, &long, false).ends_with("--name a@HOST.DOMAIN"));
        assert!(mismatch(&long, &short, true).ends_with("--name b@HOST saves the wait"));
    }
}
