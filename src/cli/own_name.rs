//! Chooses the host in the name of our node, so that the nodes of the cluster can dial it.

use std::net::IpAddr;
use std::time::Duration;

use beamlink::discovery::{Access, first_lists, own_address};
use beamlink_node::resolve::lookup_host;
use tokio::time::timeout;

use super::settings::{Discover, OwnHosts, Settings, Way};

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
    let host = match (peer, by_dns) {
        (Some(peer), _) if !peer.is_long() => Some(own.short.clone()),
        (Some(peer), _) => long_host(own, peer.host()).await,
        (None, Some(address)) => Some(address.to_string()),
        (None, None) => None,
    };
    host.map_or_else(
        || name.to_string(),
        |host| format!("{}@{host}", name.name()),
    )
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
