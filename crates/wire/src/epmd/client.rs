//! The client of an EPMD: asks for the port of a node or for all nodes, and registers a node.
//!
//! The client of `erl_dist` 0.8 does not suffice. It has no time limits, its errors do not tell a
//! dead EPMD from a silent one, and it reads replies of any size. It would also bring a second
//! `eetf` and a second MD5 into every build.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::codec::{CodecError, CodecFault, MAX_NAME, NodeEntry, Request};
use super::reply::{AliveReply, NamesReply, PortReply};
use super::server::MAX_NODES;

/// A recommended timeout for EPMD requests.
///
/// A working EPMD answers within a millisecond. A BEAM allows 7 s for a whole connection attempt.
pub const TIME_LIMIT: Duration = Duration::from_secs(5);

/// The longest NAMES reply that is read. An [`EpmdServer`](super::EpmdServer) sends this much if it
/// has the most nodes with the longest names.
const MAX_NAMES_REPLY: usize = 4 + MAX_NODES * (4 * MAX_NAME + "name  at port 65535\n".len());

/// The longest PORT2_RESP or ALIVE2_RESP that is read; none that decodes is longer.
const MAX_REPLY: usize = 4096;

/// The error returned when a request to EPMD gets no usable reply.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AskError {
    /// The connection to EPMD failed. [`ErrorKind::ConnectionRefused`] means that no EPMD is
    /// running there. The next BEAM node to start on that host normally starts one.
    #[error("EPMD at {epmd} cannot be reached: {kind}; is one running there?")]
    Unreachable {
        /// The address of the EPMD.
        epmd: SocketAddr,
        /// The error from the operating system.
        kind: ErrorKind,
    },
    /// EPMD did not reply in time. Possible causes are a firewall, a suspended process, or another
    /// program on that port.
    #[error("EPMD at {epmd} did not answer within {limit:?}")]
    Silent {
        /// The address of the EPMD.
        epmd: SocketAddr,
        /// How long we waited.
        limit: Duration,
    },
    /// EPMD closed the connection without replying, as it does for requests that it does not allow.
    #[error("EPMD at {epmd} closed the connection without an answer")]
    Closed {
        /// The address of the EPMD.
        epmd: SocketAddr,
    },
    /// The program that answered is not an EPMD.
    #[error("the program that answers at {epmd} is not an EPMD: {error}")]
    Malformed {
        /// The address of the EPMD.
        epmd: SocketAddr,
        /// What is wrong with its answer, and at which byte.
        error: CodecError,
    },
}

/// Why a node's port could not be found.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LookupError {
    /// EPMD gave no answer.
    #[error("{error}{way}", error = .0, way = way_without_epmd(.0))]
    Ask(#[from] AskError),
    /// EPMD knows no such node: it is down, not distributed, or registered at another EPMD.
    #[error("EPMD at {epmd} knows no node {name:?}")]
    UnknownName {
        /// The name asked for.
        name: String,
        /// The address of the EPMD.
        epmd: SocketAddr,
    },
    /// No node can have this name; EPMD was not asked.
    #[error("invalid node name {name:?}: {error}")]
    BadName {
        /// The name asked for.
        name: String,
        /// What is wrong with it.
        error: CodecError,
    },
}

/// Says how to name a node of a cluster without EPMD, if there may be none at that address.
fn way_without_epmd(error: &AskError) -> &'static str {
    match error {
        AskError::Unreachable { .. } | AskError::Silent { .. } => {
            " (in a cluster without EPMD, give the port: name@host=PORT)"
        }
        AskError::Closed { .. } | AskError::Malformed { .. } => "",
    }
}

/// Why a node was not registered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RegisterError {
    /// EPMD gave no answer.
    #[error(transparent)]
    Ask(#[from] AskError),
    /// A live node on this host has the name.
    #[error(
        "EPMD at {epmd} has another node with the name {name:?}: stop it, or choose another name"
    )]
    NameTaken {
        /// The name that is taken.
        name: String,
        /// The address of the EPMD.
        epmd: SocketAddr,
    },
    /// The entry is invalid, so no request was sent.
    #[error("cannot register the node {name:?} with EPMD: {error}")]
    BadEntry {
        /// The name of the entry.
        name: String,
        /// What is wrong with it.
        error: CodecError,
    },
}

/// A node's registration with EPMD. It lasts until this value is dropped or EPMD exits.
#[derive(Debug)]
pub struct Registration {
    creation: u32,
    epmd: SocketAddr,
    stream: TcpStream,
}

impl Registration {
    /// Returns the creation that EPMD assigned. It distinguishes this run of the node from others.
    pub fn creation(&self) -> u32 {
        self.creation
    }

    /// Returns the address of the EPMD that holds the registration.
    pub fn epmd(&self) -> SocketAddr {
        self.epmd
    }

    /// Waits until the connection to EPMD closes, which happens when EPMD exits.
    pub async fn lost(&mut self) {
        let mut ignored = [0; 16];
        while matches!(self.stream.read(&mut ignored).await, Ok(1..)) {}
    }
}

/// Looks up a node in the EPMD at `epmd` (PORT_PLEASE2), waiting at most `limit`. `name` is the
/// part of the node's name before the `@`.
///
/// ```no_run
/// # async fn example() -> Result<(), beamlink::epmd::LookupError> {
/// use beamlink::epmd::{TIME_LIMIT, lookup};
/// let entry = lookup(([127, 0, 0, 1], 4369).into(), "ex_esdb", TIME_LIMIT).await?;
/// println!("listens on port {}", entry.port);
/// # Ok(())
/// # }
/// ```
pub async fn lookup(
    epmd: SocketAddr,
    name: &str,
    limit: Duration,
) -> Result<NodeEntry, LookupError> {
    let request = Request::PortPlease2(name.into()).encode();
    let request = request.map_err(|error| LookupError::BadName {
        name: name.into(),
        error,
    })?;
    let reply = |bytes: &[u8], ended| unless_partial(PortReply::decode(bytes), ended);
    match ask(epmd, &request, limit, MAX_REPLY, reply).await? {
        (PortReply::Found(entry), _) => Ok(entry),
        (PortReply::Unknown(_), _) => Err(LookupError::UnknownName {
            name: name.into(),
            epmd,
        }),
    }
}

/// Lists the names and ports of all nodes in the EPMD at `epmd` (NAMES), waiting at most `limit`.
/// The nodes are in the order of EPMD's reply.
pub async fn names(epmd: SocketAddr, limit: Duration) -> Result<Vec<(String, u16)>, AskError> {
    const REQUEST: [u8; 3] = [0, 1, b'n'];
    let reply = |bytes: &[u8], ended: bool| ended.then(|| NamesReply::decode(bytes));
    let (reply, _) = ask(epmd, &REQUEST, limit, MAX_NAMES_REPLY, reply).await?;
    Ok(reply.nodes)
}

/// Registers a node with the EPMD at `epmd` (ALIVE2), waiting at most `limit`. The EPMD must be on
/// this host.
pub async fn register(
    epmd: SocketAddr,
    entry: NodeEntry,
    limit: Duration,
) -> Result<Registration, RegisterError> {
    let name = entry.name.clone();
    let request = match Request::Alive2(entry).encode() {
        Ok(request) => request,
        Err(error) => return Err(RegisterError::BadEntry { name, error }),
    };
    let reply = |bytes: &[u8], ended| unless_partial(AliveReply::decode(bytes), ended);
    let (reply, stream) = ask(epmd, &request, limit, MAX_REPLY, reply).await?;
    match reply.result {
        0 => Ok(Registration {
            creation: reply.creation,
            epmd,
            stream,
        }),
        _ => Err(RegisterError::NameTaken { name, epmd }),
    }
}

/// Sends one request, and reads until `reply` can decode what has arrived. Its second argument says
/// whether EPMD has closed the connection.
async fn ask<T>(
    epmd: SocketAddr,
    request: &[u8],
    limit: Duration,
    max: usize,
    reply: impl Fn(&[u8], bool) -> Option<Result<T, CodecError>>,
) -> Result<(T, TcpStream), AskError> {
    let malformed = |error| AskError::Malformed { epmd, error };
    let exchange = async {
        let mut stream = connect(epmd)
            .await
            .map_err(|kind| AskError::Unreachable { epmd, kind })?;
        let mut bytes = Vec::with_capacity(256);
        // Read even if the write fails, because EPMD may have sent a refusal before it closed.
        let mut ended = stream.write_all(request).await.is_err();
        loop {
            ended |= !matches!(stream.read_buf(&mut bytes).await, Ok(1..));
            if ended && bytes.is_empty() {
                return Err(AskError::Closed { epmd });
            }
            if let Some(reply) = reply(&bytes, ended) {
                return Ok((reply.map_err(malformed)?, stream));
            }
            if bytes.len() > max {
                return Err(malformed(CodecFault::Length(bytes.len()).at(0)));
            }
        }
    };
    match timeout(limit, exchange).await {
        Ok(outcome) => outcome,
        Err(_) => Err(AskError::Silent { epmd, limit }),
    }
}

async fn connect(epmd: SocketAddr) -> Result<TcpStream, ErrorKind> {
    let stream = TcpStream::connect(epmd)
        .await
        .map_err(|error| error.kind())?;
    // Treat a connection to our own socket as refused. If nobody listens on a local port in the
    // ephemeral range, Linux may choose it as our source port and connect us to ourselves.
    if stream.local_addr().is_ok_and(|own| own == epmd) {
        return Err(ErrorKind::ConnectionRefused);
    }
    stream.set_nodelay(true).map_err(|error| error.kind())?;
    Ok(stream)
}

/// Returns `None` if the reply is incomplete and more bytes can still arrive.
fn unless_partial<T>(decoded: Result<T, CodecError>, ended: bool) -> Option<Result<T, CodecError>> {
    match &decoded {
        Err(error) if error.fault == CodecFault::Truncated && !ended => None,
        _ => Some(decoded),
    }
}

#[cfg(test)]
mod tests;
