//! Why a name could not be resolved.

use std::net::IpAddr;

pub(super) const CONFIG: &str = "/etc/resolv.conf";

/// Why a name could not be resolved. A name without records is not an error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ResolveError {
    #[error("{query:?} is not a host name: {error}")]
    Name { query: String, error: String },
    #[error("{CONFIG}: {0}")]
    Config(String),
    #[error("{name}: no answer from {}", shown(.servers))]
    Silent { name: String, servers: Vec<IpAddr> },
    #[error("{name}: {} answered {code}", shown(.servers))]
    Refused {
        name: String,
        servers: Vec<IpAddr>,
        code: String,
    },
    #[error("{name}: {}: {error}", shown(.servers))]
    Other {
        name: String,
        servers: Vec<IpAddr>,
        error: String,
    },
}

fn shown(servers: &[IpAddr]) -> String {
    let addresses: Vec<String> = servers.iter().map(IpAddr::to_string).collect();
    let word = if servers.len() == 1 {
        "name server"
    } else {
        "name servers"
    };
    format!("{word} {}", addresses.join(", "))
}
