//! I/O: finds the full names of the nodes on a host.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures_util::future::join_all;

use super::node::Examined;
use super::reach::{Obstacle, Reach, Stage};
use crate::dist::HandshakeError;
use crate::interfaces::own_addresses;
use crate::proc_net::{self, LISTEN};
use crate::runtime::DialError;
use crate::{NodeName, epmd};
use beamlink_node::discovery::{Access, is_tool};

/// The time limit for an EPMD that has just answered.
const EPMD_LIMIT: Duration = Duration::from_secs(2);

/// Returns the full names of the nodes on `host`. EPMD knows only the part before the `@`, so each
/// node is asked for its name. A node that stays silent, or whose TLS settings do not match ours,
/// is returned as an `Err`, with the address `host` after the `@` of its name.
pub(super) async fn names_at(host: IpAddr, access: &Access) -> Vec<Result<NodeName, Examined>> {
    let names = access.names_at(&host.to_string()).await;
    let names = names.map(|(_, names)| names).unwrap_or_default();
    let full = names.iter().map(|name| async move {
        let guess = NodeName::new(&format!("{name}@{host}")).ok()?;
        let mut answer = access.ask_name(&guess).await;
        // Ask a silent node once more. It may only be busy, and the two attempts together give it
        // as much time as one stage of a visit.
        if matches!(&answer, Err(DialError::Handshake(it)) if is_silent(&it.error)) {
            answer = access.ask_name(&guess).await;
        }
        if host.is_loopback() && !matches!(answer, Ok(_) | Err(DialError::Handshake(_))) {
            answer = ask_at_bound_address(name, host, access)
                .await
                .unwrap_or(answer);
        }
        let failure = match answer {
            Ok((node, _)) => return Some(Ok(node)),
            Err(DialError::Handshake(failure)) => failure,
            Err(_) => return None,
        };
        let is_tls = matches!(
            failure.error,
            HandshakeError::Tls | HandshakeError::NoTls(_)
        );
        (is_tls || is_silent(&failure.error) && !is_tool(name)).then_some(Err(Examined {
            node: guess,
            reach: Reach {
                address: Some(host),
                port: Some(failure.address.port()),
                stopped: Some((Stage::Handshake, Obstacle::Handshake(failure.error))),
                ..Reach::default()
            },
            facts: None,
            stores: None,
            others: Vec::new(),
        }))
    });
    join_all(full).await.into_iter().flatten().collect()
}

/// Asks a node of this host that does not listen on loopback (`inet_dist_use_interface`).
async fn ask_at_bound_address(
    name: &str,
    loopback: IpAddr,
    access: &Access,
) -> Option<Result<(NodeName, SocketAddr), DialError>> {
    let entry = epmd::lookup((loopback, access.epmd_port).into(), name, EPMD_LIMIT).await;
    let (port, sockets) = (entry.ok()?.port, proc_net::sockets("tcp"));
    let listening = sockets
        .iter()
        .filter(|line| line.state == LISTEN && line.local.port() == port);
    // If there is no list of sockets, which only Linux provides, try all addresses of this host.
    let addresses = match sockets.is_empty() {
        true => own_addresses().ok()?,
        false => Vec::from_iter(listening.map(|line| line.local.ip())),
    };
    let access = Access {
        peer_port: Some(port),
        ..access.clone()
    };
    for address in addresses {
        let guess = NodeName::new(&format!("{name}@{address}")).ok()?;
        match access.ask_name(&guess).await {
            Ok((other, _)) if other.name() != name => {}
            answer @ (Ok(_) | Err(DialError::Handshake(_))) => return Some(answer),
            Err(_) => {}
        }
    }
    None
}

fn is_silent(error: &HandshakeError) -> bool {
    matches!(error, HandshakeError::Silent { .. })
}
