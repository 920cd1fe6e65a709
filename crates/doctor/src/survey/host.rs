//! I/O: the properties of the host on which the doctor runs, as far as gossip and distribution depend on them.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use beamlink_node::resolve::lookup_host;
use if_addrs::{IfAddr, Ifv4Addr};
use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::cookie_source::CookieSource;
use crate::dist::HandshakeError;
use crate::epmd::{self, AskError};
use crate::gossip::{Gossip, GossipError, GossipSocket, Groups, Joining, Notice};
use crate::interfaces::configured_broadcast;
use crate::node::Visitor;
use crate::proc_net::{self, LISTEN};
use crate::runtime::DialError;
use crate::{Cookie, NodeName};

/// The time limit for each question. A program that answers does so within milliseconds.
const LIMIT: Duration = Duration::from_secs(2);
/// How many test datagrams are sent, and how long each is waited for.
const ECHOES: (u32, Duration) = (3, Duration::from_millis(150));

/// The settings against which the local host is checked.
#[derive(Debug, Clone)]
pub struct Question<'a> {
    /// The gossip settings; `None` to leave gossip out.
    pub gossip: Option<&'a Gossip>,
    /// The configured name of a node on this host, if there is one.
    pub name: Option<&'a NodeName>,
    /// Where nodes of this host may take their cookie from: the place in use first, then in the order in which OTP looks.
    pub cookies: &'a [CookieSource],
    /// The port of EPMD.
    pub epmd_port: u16,
}

/// The properties of this host.
#[derive(Debug, Clone, Serialize)]
pub struct Facts {
    /// The addresses of its interfaces.
    pub interfaces: Vec<Interface>,
    /// The groups that its sockets have joined, with the interface.
    pub memberships: Vec<(String, Ipv4Addr)>,
    /// The results of the gossip checks, or `None` if no gossip settings were given.
    pub gossip: Option<GossipFacts>,
    /// Its host name.
    pub hostname: String,
    /// The addresses to which it resolves its own name.
    pub hostname_resolves: Vec<IpAddr>,
    /// The addresses to which it resolves the host of the configured node name, if there is one.
    pub name_resolves: Option<Vec<IpAddr>>,
    /// Where nodes of this host may take their cookie from: the place in use first, then in the order in which OTP looks.
    pub cookies: Vec<CookieSource>,
    /// What answers at EPMD's port.
    pub epmd: Epmd,
    /// The host's current time, in seconds since the Unix epoch.
    pub clock: u64,
}

/// An address of an interface.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Interface {
    /// The name of the interface.
    pub name: String,
    /// The address.
    pub address: IpAddr,
    /// The length of the network prefix, in bits.
    pub prefix: u8,
    /// Its broadcast address.
    pub broadcast: Option<IpAddr>,
    /// Whether it is up.
    pub up: Option<bool>,
    /// Whether it can broadcast.
    pub can_broadcast: Option<bool>,
    /// Whether it can do multicast.
    pub can_multicast: Option<bool>,
}

/// Whether gossip works on this host.
#[derive(Debug, Clone, Serialize)]
pub struct GossipFacts {
    /// The address from which a heartbeat would be sent, or the reason why none can be.
    #[serde(serialize_with = "as_route")]
    pub route: Result<Ipv4Addr, String>,
    /// The interfaces on which the group cannot be joined, with the reason.
    pub not_joined: Vec<(Ipv4Addr, String)>,
    /// The reason why the port cannot be shared, if it cannot.
    pub port_refused: Option<String>,
    /// The other programs that use the port: process id and program, or only the user if nothing else can be seen.
    pub port_holders: Vec<String>,
    /// Whether this host receives its own datagrams; `None` if that could not be tried.
    pub echo: Option<bool>,
}

/// Writes `{"from": "172.20.0.3"}` or `{"error": "…"}`.
fn as_route<S: Serializer>(
    route: &Result<Ipv4Addr, String>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut map = serializer.serialize_map(Some(1))?;
    match route {
        Ok(from) => map.serialize_entry("from", from)?,
        Err(error) => map.serialize_entry("error", error)?,
    }
    map.end()
}

/// What answers at EPMD's port on this host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Epmd {
    /// No program listens on the port, or a node does. A cluster without EPMD may use its port.
    None,
    /// An EPMD.
    Running {
        /// Its process id and program, if they can be seen.
        holders: Vec<String>,
        /// The nodes that it lists.
        nodes: Vec<(String, u16)>,
    },
    /// Another program, or one that does not answer.
    Other {
        /// Its process id and program, if they can be seen.
        holders: Vec<String>,
        /// What went wrong.
        error: String,
    },
}

impl Facts {
    /// Examines everything at the same time.
    pub(crate) async fn look(question: &Question<'_>) -> Facts {
        let hostname = beamlink_wire::host::name();
        // Read the multicast memberships first. The gossip check below may join a group, which
        // would then appear among them.
        let memberships = proc_net::memberships();
        let gossip = async {
            match question.gossip {
                Some(gossip) => Some(GossipFacts::look(gossip).await),
                None => None,
            }
        };
        let name = async {
            match question.name {
                Some(name) => Some(resolve(name.host()).await),
                None => None,
            }
        };
        let (gossip, hostname_resolves, name_resolves, epmd) = tokio::join!(
            gossip,
            resolve(&hostname),
            name,
            Epmd::look(question.epmd_port)
        );
        let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH);
        Facts {
            interfaces: interfaces(),
            memberships,
            gossip,
            hostname,
            hostname_resolves,
            name_resolves,
            cookies: question.cookies.to_vec(),
            epmd,
            clock: since_1970.unwrap_or_default().as_secs(),
        }
    }

    /// Returns its IPv4 addresses with their networks.
    pub(crate) fn ipv4_addresses(&self) -> Vec<Ifv4Addr> {
        let address = |interface: &Interface| {
            let IpAddr::V4(ip) = interface.address else {
                return None;
            };
            let host_bits = u32::MAX.checked_shr(interface.prefix.into()).unwrap_or(0);
            Some(Ifv4Addr {
                ip,
                netmask: Ipv4Addr::from(!host_bits),
                prefixlen: interface.prefix,
                broadcast: match interface.broadcast {
                    Some(IpAddr::V4(broadcast)) => Some(broadcast),
                    _ => None,
                },
            })
        };
        self.interfaces.iter().filter_map(address).collect()
    }

    /// Returns whether `address` belongs to this host.
    pub(crate) fn is_here(&self, address: &IpAddr) -> bool {
        address.is_loopback() || self.interfaces.iter().any(|one| one.address == *address)
    }
}

async fn resolve(host: &str) -> Vec<IpAddr> {
    match timeout(LIMIT, lookup_host(host, 0)).await {
        Ok(Ok(found)) => {
            let found: BTreeSet<IpAddr> = found.iter().map(|address| address.ip()).collect();
            found.into_iter().collect()
        }
        _ => Vec::new(),
    }
}

fn interfaces() -> Vec<Interface> {
    let all = if_addrs::get_if_addrs().unwrap_or_default().into_iter();
    let interface = |found: if_addrs::Interface| {
        let flags = flags(&found.name);
        let flag = |bit: u32| flags.map(|flags| flags & bit != 0);
        let (prefix, broadcast) = match &found.addr {
            IfAddr::V4(address) => {
                let broadcast = configured_broadcast(address).map(IpAddr::V4);
                (address.prefixlen, broadcast)
            }
            IfAddr::V6(address) => (address.prefixlen, None),
        };
        Interface {
            address: found.ip(),
            name: found.name,
            prefix,
            broadcast,
            // IFF_UP, IFF_BROADCAST and IFF_MULTICAST of Linux's if.h.
            up: flag(0x1),
            can_broadcast: flag(0x2),
            can_multicast: flag(0x1000),
        }
    };
    all.map(interface).collect()
}

fn flags(interface: &str) -> Option<u32> {
    let text = fs::read_to_string(format!("/sys/class/net/{interface}/flags")).ok()?;
    u32::from_str_radix(text.trim().strip_prefix("0x")?, 16).ok()
}

fn interface_of(address: Ipv4Addr) -> Option<String> {
    let mut all = interfaces().into_iter();
    all.find(|interface| interface.address == address)
        .map(|interface| interface.name)
}

impl GossipFacts {
    async fn look(gossip: &Gossip) -> GossipFacts {
        let to = SocketAddr::from((gossip.multicast_addr, gossip.port));
        let mut facts = GossipFacts {
            route: route(gossip, to).map_err(|error| error.to_string()),
            not_joined: Vec::new(),
            port_refused: None,
            port_holders: port_holders(gossip.port),
            echo: None,
        };
        let group = gossip.multicast_addr;
        let here = Groups::look(&[gossip.port, Gossip::default().port]);
        let joining = here.joining(group);
        // Bind the receiving socket to the gossip address itself (`if_addr: group`), so that it
        // takes no datagram away from other programs that use the port.
        let one_address = !gossip.if_addr.is_unspecified() && !gossip.if_addr.is_multicast();
        let receiving = Gossip {
            // If the settings name no interface but bind to one address, use the interface of that
            // address. Datagrams that are sent from the address leave by that interface.
            multicast_if: gossip
                .multicast_if
                .or(one_address.then_some(gossip.if_addr)),
            if_addr: group,
            broadcast_only: gossip.broadcast_only || joining != Joining::Free,
            ..gossip.clone()
        };
        // Run the echo test only if we were free to join the group, or if it is already joined on
        // the sending interface. Otherwise the test datagram could not come back.
        let comes_back = |from: &Ipv4Addr| {
            joining == Joining::Free
                || interface_of(*from).is_some_and(|name| here.is_joined_on(&name, group))
        };
        match GossipSocket::open(&receiving) {
            Ok(socket) => {
                for notice in socket.refresh() {
                    if let Notice::JoinFailed { interface, code } = notice {
                        let error = io::Error::from_raw_os_error(code);
                        facts.not_joined.push((interface, error.to_string()));
                    }
                }
                if facts.route.as_ref().is_ok_and(comes_back) {
                    facts.echo = echo(gossip, to, &socket).await;
                }
            }
            Err(GossipError::NoSuchAddress(_)) => {}
            Err(error) => facts.port_refused = Some(error.to_string()),
        }
        facts
    }
}

/// Opens a socket that sends as the settings say, with a port of its own.
fn sending_socket(gossip: &Gossip) -> io::Result<UdpSocket> {
    let socket = UdpSocket::bind((gossip.if_addr, 0))?;
    socket.set_broadcast(true)?;
    if let Some(interface) = gossip.multicast_if {
        socket2::SockRef::from(&socket).set_multicast_if_v4(&interface)?;
    }
    Ok(socket)
}

/// Returns the address from which the kernel would send.
fn route(gossip: &Gossip, to: SocketAddr) -> io::Result<Ipv4Addr> {
    let socket = sending_socket(gossip)?;
    socket.connect(to)?;
    match (gossip.multicast_if, socket.local_addr()?.ip()) {
        (Some(interface), _) if gossip.multicast_addr.is_multicast() => Ok(interface),
        (_, IpAddr::V4(address)) => Ok(address),
        (_, IpAddr::V6(_)) => Ok(Ipv4Addr::UNSPECIFIED),
    }
}

/// Returns whether an empty datagram comes back. libcluster nodes ignore it. To a group it does not leave this host.
async fn echo(gossip: &Gossip, to: SocketAddr, receiver: &GossipSocket) -> Option<bool> {
    let sender = sending_socket(gossip).ok()?;
    sender.set_multicast_ttl_v4(0).ok()?;
    let own_port = sender.local_addr().ok()?.port();
    let (times, wait) = ECHOES;
    for _ in 0..times {
        match sender.send_to(&[], to) {
            Ok(_) => {}
            // Report that the echo failed, not that it could not be tried. A packet filter that
            // drops outgoing datagrams causes this error.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Some(false),
            Err(_) => return None,
        }
        let returned = async {
            let mut buffer = [0; 1];
            loop {
                match receiver.receive(&mut buffer).await {
                    Ok((0, from)) if from.port() == own_port => return true,
                    Ok(_) => {}
                    Err(_) => return false,
                }
            }
        };
        if let Ok(returned) = timeout(wait, returned).await {
            return Some(returned);
        }
    }
    Some(false)
}

fn port_holders(port: u16) -> Vec<String> {
    let here = |line: &proc_net::SocketLine| line.local.port() == port;
    described(proc_net::sockets("udp").into_iter().filter(here).collect())
}

fn described(lines: Vec<proc_net::SocketLine>) -> Vec<String> {
    let inodes: Vec<u64> = lines.iter().map(|line| line.inode).collect();
    let holders = proc_net::holders(&inodes);
    if holders.is_empty() {
        let users: BTreeSet<u32> = lines.iter().map(|line| line.uid).collect();
        return users.iter().map(|uid| format!("user {uid}")).collect();
    }
    let holder = |holder: &proc_net::Holder| format!("{} (pid {})", holder.program, holder.pid);
    holders.iter().map(holder).collect()
}

impl Epmd {
    async fn look(port: u16) -> Epmd {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let answer = epmd::names(address, LIMIT).await;
        let holders = || {
            let listens =
                |line: &proc_net::SocketLine| line.state == LISTEN && line.local.port() == port;
            described(
                proc_net::sockets("tcp")
                    .into_iter()
                    .filter(listens)
                    .collect(),
            )
        };
        match answer {
            Ok(nodes) => Epmd::Running {
                holders: holders(),
                nodes,
            },
            Err(AskError::Unreachable { .. }) => Epmd::None,
            Err(_) if timeout(LIMIT, is_node(address)).await == Ok(Some(true)) => Epmd::None,
            Err(error) => Epmd::Other {
                holders: holders(),
                error: error.to_string(),
            },
        }
    }
}

/// Returns whether a node listens at `address`. This dials a name that no node has, so the
/// handshake ends when the node tells its own, before a cookie is checked or a line is logged.
async fn is_node(address: SocketAddr) -> Option<bool> {
    let stream = TcpStream::connect(address).await.ok()?;
    let visitor = Visitor::to(&"unknown@unknown".parse().ok()?, Cookie::new("unknown"));
    let error = visitor.over(stream, address).await.err()?;
    let DialError::Handshake(failure) = error else {
        return None;
    };
    Some(matches!(
        failure.error,
        HandshakeError::WrongName { .. } | HandshakeError::Tls
    ))
}
