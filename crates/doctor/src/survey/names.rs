//! I/O: finds the full names of the nodes on a host.

use std::net::IpAddr;

use futures_util::future::join_all;

use super::node::Examined;
use super::reach::{Obstacle, Reach, Stage};
use crate::NodeName;
use crate::dist::HandshakeError;
use crate::runtime::DialError;
use beamlink_node::discovery::Access;

/// Returns the nodes on `host`. EPMD does not know the hosts in their names, so each is asked. One
/// that does not agree on TLS with us is returned as an error, under the address of its host.
pub(super) async fn names_at(host: IpAddr, access: &Access) -> Vec<Result<NodeName, Examined>> {
    let names = access.names_at(&host.to_string()).await;
    let names = names.map(|(_, names)| names).unwrap_or_default();
    let full = names.iter().map(|name| async move {
        let guess = NodeName::new(&format!("{name}@{host}")).ok()?;
        let failure = match access.ask_name(&guess).await {
            Ok((node, _)) => return Some(Ok(node)),
            Err(DialError::Handshake(failure)) => failure,
            Err(_) => return None,
        };
        let is_tls = matches!(
            failure.error,
            HandshakeError::Tls | HandshakeError::NoTls(_)
        );
        is_tls.then_some(Err(Examined {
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
