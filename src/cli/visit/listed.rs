//! Finds a node that another one lists. Its name means what it means on that other node's host.
//!
//! On our host, the same name may lead to a different node.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use beamlink::NodeName;
use beamlink::node::Visitor;
use beamlink::otp::erpc::RpcError;
use beamlink::runtime::host_addresses;
use beamlink::term::{Atom, Term, from_term};
use beamlink_wire::host::is_own_address;
use beamlink_wire::host::peer::is_loopback;

use super::Failure;
use crate::cli::exit::Exit;
use crate::cli::settings::Visit;

/// The time limit for each lookup and call in this module. A timeout is not reported here, because
/// the later connection to the node reports what is wrong.
const LIMIT: Duration = Duration::from_secs(2);

/// The host at which to dial a node. `Ok(None)` means the host in the node's name.
pub(super) type Host = Result<Option<String>, Failure>;

/// Returns where to dial `node`. `first` is our connection to the node that lists it, and
/// `settings` are those of that connection.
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
        // With `--via`, dial the name as it is. The remote host resolves names as the cluster does,
        // and we could not compare its results with those of the first node.
        false if route.via.is_some() => return Ok(None),
        false => match address_on(first, host).await {
            Some(address) if address.is_loopback() => route.host().to_owned(),
            Some(address) => address.to_string(),
            None if is_same_node(node, first).await == Some(false) => {
                return Err(ambiguous_name(first));
            }
            None => return Ok(None),
        },
    };
    // If we reach the first node at a given port of our own host, assume that the port is
    // forwarded. We then have no address of its real host, and cannot dial other nodes there.
    let is_forwarded = is_near && there == route.host();
    if !is_forwarded && (there == host || route.via.is_none() && lead_together(host, &there).await)
    {
        return Ok(None);
    }
    // The name may lead to a different machine here than on the first node's host. Test it before
    // using `there` instead, because behind NAT the name may still be the only way to reach the
    // node.
    match (is_same_node(node, first).await, is_forwarded) {
        (Some(true), _) | (None, true) => Ok(None),
        (Some(false), true) => Err(ambiguous_name(first)),
        (_, false) => Ok(Some(there)),
    }
}

fn ambiguous_name(first: &Visitor) -> Failure {
    let peer = first.peer();
    let why = format!("here, this name may lead to another node than on the host of {peer}");
    Failure::new(Exit::Refused, why + "; use --via")
}

/// Returns the IP address of `host`, as the node that `first` is connected to resolves it.
async fn address_on(first: &Visitor, host: &str) -> Option<IpAddr> {
    if let Ok(address) = host.parse() {
        return Some(address);
    }
    let arguments = vec![Term::charlist(host), Term::atom("inet")];
    let answer = call(first, ("inet", "getaddr"), arguments).await?;
    let (a, b, c, d) = from_term::<Result<_, Atom>>(&answer).ok()?.ok()?;
    Some(IpAddr::from([a, b, c, d] as [u8; 4]))
}

/// Returns whether the two host names resolve to a common address on this machine.
async fn lead_together(one: &str, other: &str) -> bool {
    let resolve = async |host| host_addresses(host, 0, LIMIT).await.unwrap_or_default();
    let (ones, others): (Vec<SocketAddr>, _) = tokio::join!(resolve(one), resolve(other));
    ones.iter().any(|address| others.contains(address))
}

/// Dials `node` by its name, and returns whether that is proven to be the node that `first` lists.
/// Returns `None` if no node answers.
async fn is_same_node(node: &NodeName, first: &Visitor) -> Option<bool> {
    let mut route = first.route().to(node.clone());
    route.setup_time = LIMIT;
    let visitor = route.connect().await.ok()?;
    let creation = visitor.runtime().peers().first()?.creation;
    let offset = visitor.apply::<i64>("erlang", "time_offset", Vec::<Term>::new());
    let offset = offset.timeout(LIMIT).await;
    visitor.runtime().drain(LIMIT).await;
    let (function, arguments, expected) = match offset {
        // Compare BEAMs by their time offsets, which differ unless they started in the same
        // nanosecond. EPMD can give equal creations to nodes that start in the same second.
        Ok(offset) => ("time_offset", Term::nil(), offset),
        // Compare beamlink nodes by their random creations, because they have no `time_offset/0`.
        Err(RpcError::Undefined { .. }) => {
            let item = Term::list([Term::atom("creation")]);
            ("system_info", item, creation.into())
        }
        Err(_) => return Some(false),
    };
    let (name, module) = (Term::Atom(node.atom().clone()), Term::atom("erlang"));
    let arguments = vec![name, module, Term::atom(function), arguments];
    let listed = call(first, ("erpc", "call"), arguments).await;
    Some(listed.and_then(|answer| answer.as_int()) == Some(expected))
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
