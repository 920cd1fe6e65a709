//! Finds out which nodes run on a host, and what they are called.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::time::timeout;

use crate::resolve::lookup_host;
use crate::runtime::{DialError, PeerAddress, ask_name};
use crate::tls::Tls;
use crate::{NodeName, epmd, is_of_guest, is_of_visitor};

/// The time limit of each step. A live host answers within milliseconds.
const LIMIT: Duration = Duration::from_secs(2);

/// How the nodes of a cluster are reached.
#[derive(Debug, Clone)]
pub struct Access {
    pub epmd_port: u16,
    /// The port of all nodes, if the cluster uses no EPMD.
    pub peer_port: Option<u16>,
    pub tls: Option<Tls>,
}

impl Access {
    /// Returns the name of the node that answers for `guess`, and its address.
    ///
    /// # Errors
    /// See [`DialError`].
    pub async fn ask_name(&self, guess: &NodeName) -> Result<(NodeName, SocketAddr), DialError> {
        let address = self
            .peer_port
            .map_or(PeerAddress::Epmd(self.epmd_port), PeerAddress::Port);
        ask_name(guess, address, LIMIT, self.tls.as_ref()).await
    }

    /// Returns the name of the node at [`Access::peer_port`] of `host`, and its address.
    ///
    /// # Errors
    /// Returns a message for the user.
    pub async fn ask_port(&self, host: &str) -> Result<(NodeName, SocketAddr), String> {
        let guess = NodeName::new(&format!("unknown@{host}")).map_err(|error| error.to_string())?;
        let answer = self.ask_name(&guess).await;
        answer.map_err(|error| error.to_string().replacen("unknown@", "", 1))
    }

    /// Returns the address of `host` that answered, and the names before the `@` of its nodes.
    ///
    /// # Errors
    /// Returns a message for the user.
    pub async fn names_at(&self, host: &str) -> Result<(IpAddr, Vec<String>), String> {
        if self.peer_port.is_some() {
            let (node, address) = self.ask_port(host).await?;
            return Ok((address.ip(), vec![node.name().to_owned()]));
        }
        let resolved = timeout(LIMIT, lookup_host(host, self.epmd_port)).await;
        let mut failure = None;
        for address in resolved.into_iter().flatten().flatten() {
            match epmd::names(address, LIMIT).await {
                Ok(nodes) => {
                    let mut names: Vec<String> = nodes.into_iter().map(|(name, _)| name).collect();
                    names.sort_unstable();
                    return Ok((address.ip(), names));
                }
                Err(error) => _ = failure.get_or_insert(error.to_string()),
            }
        }
        Err(failure.unwrap_or_else(|| format!("cannot resolve the host {host}")))
    }
}

/// Returns whether the name before an `@` is that of a remote shell or a guest, which are not
/// members of a cluster.
pub fn is_tool(name: &str) -> bool {
    is_of_visitor(name) || is_of_guest(name)
}
