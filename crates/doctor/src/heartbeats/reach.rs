//! I/O: finds out whether the sender of a heartbeat can be dialled from here, and whether a node of this host has done so.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use beamlink_node::resolve::lookup_host;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::NodeName;
use crate::epmd::{self, LookupError};
use crate::interfaces::own_addresses;
use crate::proc_net::{ESTABLISHED, sockets};

/// The time limit for each step. A host that answers does so within milliseconds.
const LIMIT: Duration = Duration::from_secs(2);

/// How a node can be reached from this host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reach {
    /// Whether the host in the node's name resolves to the source address of its heartbeats.
    pub resolves: Resolves,
    /// Whether the node is registered with the EPMD at that source address.
    pub epmd: Registered,
    /// The state of its distribution port, if EPMD knows it.
    pub port: Option<PortState>,
    /// Whether the node is connected to a node on this host, according to the host's TCP
    /// connections. `None` if no node runs here, or if the node itself runs here, because its
    /// connections cannot then be told from those of other local nodes.
    pub connected: Option<bool>,
}

/// What the host of a node's name resolves to on this host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resolves {
    /// The address from which its heartbeats arrive.
    ToSource,
    /// A different address, but both it and the source of the heartbeats belong to this host.
    ToThisHost,
    /// Other addresses. A node on this host would dial one of them.
    Elsewhere(Vec<IpAddr>),
    /// The host could not be resolved. Contains the resolver's error message.
    No(String),
}

/// What an EPMD says about a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Registered {
    /// The node is registered with this port.
    Port(u16),
    /// EPMD does not know the name.
    Unknown,
    /// The lookup failed. Contains the error message.
    NoAnswer(String),
}

/// The result of a connection to a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortState {
    /// A program listens there.
    Open,
    /// The connection was refused.
    Closed,
    /// The attempt timed out, or failed for a reason other than a refusal.
    Silent,
}

impl PortState {
    /// Returns `open`, `closed` or `silent`.
    pub fn as_str(self) -> &'static str {
        match self {
            PortState::Open => "open",
            PortState::Closed => "closed",
            PortState::Silent => "silent",
        }
    }
}

impl Reach {
    /// Examines `node`, whose heartbeats arrive from `source`. The connection to its port is closed again at once, and a BEAM logs
    /// nothing about that.
    pub async fn look(node: &NodeName, source: IpAddr, epmd_port: u16) -> Reach {
        let own = own_addresses().unwrap_or_default();
        let (resolves, epmd) = tokio::join!(
            resolve(node.host(), source, &own),
            registered(node, source, epmd_port)
        );
        let mut reach = Reach {
            resolves,
            epmd,
            port: None,
            connected: None,
        };
        if let Registered::Port(port) = reach.epmd {
            // Read this host's TCP connections before `knock` opens one. Otherwise our own
            // connection could be taken for that of a local node.
            reach.connected = connected((source, port).into(), &own, epmd_port).await;
            reach.port = Some(knock((source, port).into()).await);
        }
        reach
    }
}

async fn resolve(host: &str, source: IpAddr, own: &[IpAddr]) -> Resolves {
    let found = match timeout(LIMIT, lookup_host(host, 0)).await {
        Ok(Ok(found)) => found.iter().map(|address| address.ip()).collect::<Vec<_>>(),
        Ok(Err(error)) => return Resolves::No(error.to_string()),
        Err(_) => return Resolves::No("the resolver does not answer".to_owned()),
    };
    let is_here = |ip: &IpAddr| ip.is_loopback() || own.contains(ip);
    match found {
        found if found.is_empty() => Resolves::No("it has no address".to_owned()),
        found if found.contains(&source) => Resolves::ToSource,
        found if is_here(&source) && found.iter().all(is_here) => Resolves::ToThisHost,
        found => Resolves::Elsewhere(found),
    }
}

async fn registered(node: &NodeName, source: IpAddr, epmd_port: u16) -> Registered {
    match epmd::lookup((source, epmd_port).into(), node.name(), LIMIT).await {
        Ok(entry) => Registered::Port(entry.port),
        Err(LookupError::UnknownName { .. }) => Registered::Unknown,
        Err(error) => Registered::NoAnswer(error.to_string()),
    }
}

/// Finds out whether a program listens on a port.
async fn knock(address: SocketAddr) -> PortState {
    match timeout(LIMIT, TcpStream::connect(address)).await {
        Ok(Ok(_)) => PortState::Open,
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => PortState::Closed,
        _ => PortState::Silent,
    }
}

async fn connected(node: SocketAddr, own: &[IpAddr], epmd_port: u16) -> Option<bool> {
    if node.ip().is_loopback() || own.contains(&node.ip()) {
        return None;
    }
    let epmd = (Ipv4Addr::LOCALHOST, epmd_port).into();
    let here = epmd::names(epmd, LIMIT).await.ok()?;
    if here.is_empty() {
        return None;
    }
    let is_here = |port: u16| here.iter().any(|(_, theirs)| *theirs == port);
    let dialled = |remote: SocketAddr| remote == node;
    let was_dialled = |local: u16, remote: SocketAddr| is_here(local) && remote.ip() == node.ip();
    let stands = sockets("tcp").into_iter().any(|line| {
        line.state == ESTABLISHED
            && (dialled(line.remote) || was_dialled(line.local.port(), line.remote))
    });
    Some(stands)
}
