//! Finds a node that another one lists. Its name means what it means on that other node's host.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use beamlink::NodeName;
use beamlink::node::Visitor;
use beamlink::runtime::host_addresses;
use beamlink::term::{Atom, Term, from_term};
use beamlink_wire::host::is_own_address;
use beamlink_wire::host::peer::is_loopback;

use super::Failure;
use crate::cli::exit::Exit;
use crate::cli::settings::Visit;

/// The time limit of each question. Without an answer, the visit itself says what is wrong.
const LIMIT: Duration = Duration::from_secs(2);

/// Where to dial a node, if not at the host in its name.
pub(super) type Host = Result<Option<String>, Failure>;

/// Returns where to dial `node`, which the peer of `first` lists. `settings` are those of `first`.
pub(super) async fn host_of(node: &NodeName, first: &Visitor, settings: &Visit) -> Host {
    let (route, host) = (first.route(), node.host());
    let is_own = |peer: &beamlink::runtime::PeerInfo| is_own_address(peer.address.ip());
    let is_near = route.via.is_none() && first.runtime().peers().iter().all(is_own);
    let is_local = settings.plan.as_ref().is_some_and(|it| it.local.is_some());
    if is_near && route.port.is_none() || is_local && route.via.is_some() {
        return Ok(None);
    }
    let there = match is_loopback(host) || host == first.peer().host() {
        true => route.host().to_owned(),
        // The far end resolves names as the cluster does, and we could not compare the results.
        false if route.via.is_some() => return Ok(None),
        false => match address_on(first, host).await {
            Some(address) if address.is_loopback() => route.host().to_owned(),
            Some(address) => address.to_string(),
            None if is_same_node(node, first).await == Some(false) => return Err(namesake(first)),
            None => return Ok(None),
        },
    };
    // The first node is behind a forwarded port, so we have no address of its host.
    let is_forwarded = is_near && there == route.host();
    if !is_forwarded && (there == host || route.via.is_none() && lead_together(host, &there).await)
    {
        return Ok(None);
    }
    // The name means something else here. Behind NAT, it may still be the only way to the node.
    match (is_same_node(node, first).await, is_forwarded) {
        (Some(true), _) | (None, true) => Ok(None),
        (Some(false), true) => Err(namesake(first)),
        (_, false) => Ok(Some(there)),
    }
}

fn namesake(first: &Visitor) -> Failure {
    let peer = first.peer();
    let why = format!("here, this name may lead to another node than on the host of {peer}");
    Failure::new(Exit::Refused, why + "; use --via")
}

/// Lets the peer of `first` resolve `host`.
async fn address_on(first: &Visitor, host: &str) -> Option<IpAddr> {
    if let Ok(address) = host.parse() {
        return Some(address);
    }
    let arguments = vec![Term::charlist(host), Term::atom("inet")];
    let answer = call(first, ("inet", "getaddr"), arguments).await?;
    let (a, b, c, d) = from_term::<Result<_, Atom>>(&answer).ok()?.ok()?;
    Some(IpAddr::from([a, b, c, d] as [u8; 4]))
}

/// Returns whether two hosts have an address in common here.
async fn lead_together(one: &str, other: &str) -> bool {
    let resolve = async |host| host_addresses(host, 0, LIMIT).await.unwrap_or_default();
    let (ones, others): (Vec<SocketAddr>, _) = tokio::join!(resolve(one), resolve(other));
    ones.iter().any(|address| others.contains(address))
}

/// Returns whether the name is proven to lead us to the node that `first` lists, or `None` if it
/// leads to no node. Namesakes differ in their creation.
async fn is_same_node(node: &NodeName, first: &Visitor) -> Option<bool> {
    let mut route = first.route().to(node.clone());
    route.setup_time = LIMIT;
    let visitor = route.connect().await.ok()?;
    let creation = visitor.runtime().peers().first()?.creation;
    visitor.runtime().drain(LIMIT).await;
    let (name, item) = (
        Term::Atom(node.atom().clone()),
        Term::list([Term::atom("creation")]),
    );
    let arguments = vec![name, Term::atom("erlang"), Term::atom("system_info"), item];
    let theirs = call(first, ("erpc", "call"), arguments).await;
    Some(theirs.and_then(|it| it.as_int()) == Some(creation.into()))
}

async fn call(
    visitor: &Visitor,
    (module, function): (&'static str, &'static str),
    arguments: Vec<Term>,
) -> Option<Term> {
    visitor
        .apply::<Term>(module, function, arguments)
        .timeout(LIMIT)
        .ends_with_call()
        .await
        .ok()
}
