//! Finds the HTTP server of this host's `beamlink join`, for a command that was given no URL.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use serde::de::DeserializeOwned;

use super::http_get::{Answer, HttpGetError, get_blocking};
use super::settings::http_address;

/// The port of `deploy/systemd/beamlink.service`, which is tried first, and that of the image.
const PORTS: [u16; 2] = [4364, 4000];

/// The answer of a beamlink node.
pub(super) struct Found<T> {
    pub(super) url: String,
    pub(super) answer: Answer,
    pub(super) body: T,
}

/// Gets `path` from the address in `BEAMLINK_HTTP`, or else from the first of [`PORTS`] at which
/// beamlink answers. An answer counts as beamlink's if its body is the JSON of a `T`.
///
/// # Errors
/// Returns what went wrong at each address.
pub(super) fn get<T: DeserializeOwned>(path: &str, limit: Duration) -> Result<Found<T>, String> {
    let given = std::env::var("BEAMLINK_HTTP").ok();
    let addresses = match given.as_deref().and_then(http_address) {
        Some(address) => vec![reachable(address)],
        None => PORTS.map(|port| (Ipv4Addr::LOCALHOST, port).into()).into(),
    };
    first_of(&addresses, path, limit)
}

/// Returns where a client on this host reaches a server that listens on `address`.
fn reachable(address: SocketAddr) -> SocketAddr {
    match address {
        _ if !address.ip().is_unspecified() => address,
        SocketAddr::V4(_) => (Ipv4Addr::LOCALHOST, address.port()).into(),
        SocketAddr::V6(_) => (Ipv6Addr::LOCALHOST, address.port()).into(),
    }
}

fn first_of<T: DeserializeOwned>(
    addresses: &[SocketAddr],
    path: &str,
    limit: Duration,
) -> Result<Found<T>, String> {
    let mut failures = Vec::new();
    for address in addresses {
        let url = format!("http://{address}{path}");
        match get_blocking(&url, limit) {
            Ok(answer) => match serde_json::from_str(&answer.body) {
                Ok(body) => return Ok(Found { url, answer, body }),
                Err(_) => failures.push(format!(
                    "{url} is not a beamlink node, or runs a different version (status {})",
                    answer.status
                )),
            },
            Err(error) => {
                failures.push(error.to_string());
                // Do not try the next port after a timeout. This server may be a frozen beamlink,
                // and another node's answer would hide that.
                if is_timeout(&error) {
                    break;
                }
            }
        }
    }
    Err(failures.join("; "))
}

fn is_timeout(failure: &HttpGetError) -> bool {
    match failure {
        HttpGetError::Connect { error, .. } | HttpGetError::Silent { error, .. } => {
            error.kind() == ErrorKind::TimedOut
        }
        _ => false,
    }
}
