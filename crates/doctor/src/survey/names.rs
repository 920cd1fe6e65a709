//! I/O: finds the full names of the nodes on a host.

use std::net::IpAddr;

use futures_util::future::join_all;

use super::node::Examined;
use super::reach::{Obstacle, Reach, Stage};
use crate::NodeName;
use crate::dist::HandshakeError;
use crate::runtime::DialError;
use beamlink_node::discovery::{Access, is_tool};

/// Returns the nodes on `host`. EPMD does not know the hosts in their names, so each is asked. One
/// that stays silent, or does not agree on TLS with us, is an error under the address of its host.
pub(super) async fn names_at(host: IpAddr, access: &Access) -> Vec<Result<NodeName, Examined>> {
    let names = access.names_at(&host.to_string()).await;
    let names = names.map(|(_, names)| names).unwrap_or_default();
    let full = names.iter().map(|name| async move {
        let guess = NodeName::new(&format!("{name}@{host}")).ok()?;
        let mut answer = access.ask_name(&guess).await;
        // A busy node gets as much time as each stage of a visit.
        if matches!(&answer, Err(DialError::Handshake(it)) if is_silent(&it.error)) {
            answer = access.ask_name(&guess).await;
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

fn is_silent(error: &HandshakeError) -> bool {
    matches!(error, HandshakeError::Silent { .. })
}
