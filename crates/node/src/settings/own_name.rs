//! Chooses the host in the name of our node, so that the nodes of the cluster can dial it.

use std::collections::HashSet;
use std::net::IpAddr;
use std::time::Duration;

use crate::cluster::{NodeState, NodeView, RefusalKind};
use crate::discovery::{Access, Wanted, first_lists, own_address};
use crate::resolve::lookup_host;
use crate::runtime::{DialError, PeerAddress, Route};
use crate::{Cookie, Node, NodeName};
use beamlink_wire::shell::quoted;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::time::{sleep, timeout};

use super::discover::Discover;
use super::name::OwnHosts;
use super::node::NodeSettings;
use crate::gossip::{Codec, GossipSocket, Verdict};

/// Every node sends a heartbeat in this time, and every list is read.
const ROUND: Duration = Duration::from_millis(5_200);
/// The longest pause between two visits that fail. A node logs each one with a wrong cookie.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// The most senders of heartbeats that are asked whether they have our cookie.
const MOST_VISITS: usize = 32;
/// The time limit for resolving one name.
const LIMIT: Duration = Duration::from_secs(2);

/// Returns a name in the form of the nodes that the strategies list: short, long, or an address of
/// their family. Returns `None` if the host was given, or if they say nothing about the form.
pub async fn by_lists(settings: &NodeSettings) -> Option<String> {
    by_lists_of(&settings.strategies(), settings).await
}

pub(super) async fn by_lists_of(strategies: &[Wanted], settings: &NodeSettings) -> Option<String> {
    let name = &settings.name;
    let own = settings
        .own_hosts
        .as_ref()
        .filter(|_| !strategies.is_empty())?;
    let access = Access {
        epmd_port: settings.epmd_port,
        peer_port: settings.peer_port,
        tls: settings.tls.clone(),
    };
    let found = first_lists(strategies, name, access);
    let (nodes, by_dns) = tokio::join!(found, address_by_dns(&settings.discover));
    // If the nodes have both forms, ours stays.
    let host = match nodes
        .iter()
        .min_by_key(|node| node.is_long() != name.is_long())
    {
        Some(peer) => host_like(own, peer).await?,
        None => by_dns?.to_string(),
    };
    Some(format!("{}@{host}", name.name()))
}

/// Returns a name in the form of the first member whose heartbeat arrives in one round, and which
/// has our cookie. A program waits for that, because its servers cannot move to another node.
pub(super) async fn by_heartbeats(settings: &NodeSettings) -> Option<String> {
    let (own, gossip) = (settings.own_hosts.as_ref()?, settings.gossip.as_ref()?);
    let socket = GossipSocket::open_with(gossip, &settings.gossip_also_at).ok()?;
    let mut secrets = gossip.secrets();
    let codec = Codec::new(&settings.name, secrets.next());
    let codec = secrets.fold(codec, Codec::also).in_either_form();
    let (mut tried, mut visits) = (HashSet::new(), FuturesUnordered::new());
    let first = async {
        loop {
            tokio::select! {
                Some(Ok(peer)) = visits.next() => return Some(peer),
                received = socket.next(&codec) => {
                    if let Verdict::Heartbeat(peer) = received.ok()?.verdict
                        && peer.is_of_member()
                        && tried.len() < MOST_VISITS
                        && tried.insert(peer.clone())
                    {
                        visits.push(visit(peer, settings.cookie.clone(), settings));
                    }
                }
            }
        }
    };
    let peer = timeout(ROUND, first).await.ok()??;
    Some(format!(
        "{}@{}",
        settings.name.name(),
        host_like(own, &peer).await?
    ))
}

/// Returns `peer` once it has proven that it has the cookie.
async fn visit(
    peer: NodeName,
    cookie: Cookie,
    settings: &NodeSettings,
) -> Result<NodeName, DialError> {
    let mut route = Route::new(peer, cookie);
    let epmd = PeerAddress::Epmd(settings.epmd_port);
    route.ports = settings.peer_port.map_or(epmd, PeerAddress::Port);
    route.tls = settings.tls.clone();
    route.connect().await?.runtime().drain(LIMIT).await;
    Ok(route.node)
}

/// Returns another name for `node` once it is known that the cluster's names have the other form.
/// Never returns if the user has chosen the name, or once a member has been connected.
///
/// Heartbeats arrive only after the start, and waiting for them would delay every other cluster.
/// Anybody can send them, so a node counts only if it proves that it has our cookie.
pub async fn corrected(node: &Node, settings: &NodeSettings, command_flags: &str) -> String {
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
        match visit(peer.clone(), node.runtime().cookie(), settings).await {
            Ok(_) => {
                if let Some(host) = host_like(own, peer).await {
                    // A member may have connected meanwhile, and must not see us leave.
                    if members(node).await.iter().any(is_up) {
                        break;
                    }
                    return format!("{}@{host}", node.name().name());
                }
            }
            Err(error) => crate::log!(
                warn,
                "keeping the name {}: {error}; `beamlink doctor {}{command_flags}` shows what \
                 to do",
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
pub fn mismatch(own: &NodeName, peer: &NodeName, is_open: bool) -> String {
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
pub(super) async fn host_like(own: &OwnHosts, peer: &NodeName) -> Option<String> {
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
    #[cfg(not(feature = "dns"))]
    let _ = discover;
    #[cfg(feature = "dns")]
    for discover in discover {
        if let super::discover::Way::Dns(dns) = &discover.way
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
