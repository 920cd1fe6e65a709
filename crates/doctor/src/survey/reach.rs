//! I/O: connects to one node in stages, to find out which one fails and how long each takes.
//!
//! The *far end* is the host or container that the command of `--via` reaches.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use serde::Serialize;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::peer::Peer;
use crate::Cookie;
use crate::dist::{Flags, HandshakeError, Initiator};
use crate::epmd::{AskError, LookupError};
use crate::interfaces::own_addresses;
use crate::node::{ViaError, Visitor};
use crate::otp::erpc::RpcError;
use crate::otp::gen_server;
use crate::proc_net::{self, LISTEN, SocketLine};
use crate::runtime::{DialError, Item, PeerAddress, Route, ask_epmd, connect_tcp, host_addresses};
use crate::term::Term;
use crate::tls::TlsError;

/// The time limit of each stage.
const STAGE_LIMIT: Duration = Duration::from_secs(4);

/// A stage of connecting to a node and querying it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// Resolving the host name to an address.
    Resolve,
    /// Looking up the node's port in EPMD.
    Epmd,
    /// Opening a TCP connection to that port.
    Tcp,
    /// Performing the distribution handshake, which checks the cookie.
    Handshake,
    /// Pinging the node's `net_kernel` process.
    Ping,
    /// Calling a function on the node.
    Rpc,
}

impl Stage {
    /// All stages, in the order in which they run.
    pub const ALL: [Stage; 6] = [
        Stage::Resolve,
        Stage::Epmd,
        Stage::Tcp,
        Stage::Handshake,
        Stage::Ping,
        Stage::Rpc,
    ];

    /// Returns the stage's name for display.
    pub fn name(self) -> &'static str {
        match self {
            Stage::Resolve => "resolve",
            Stage::Epmd => "EPMD",
            Stage::Tcp => "TCP",
            Stage::Handshake => "handshake",
            Stage::Ping => "ping",
            Stage::Rpc => "rpc",
        }
    }
}

/// The reason why a stage failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// The host name could not be resolved. Contains the resolver's error message.
    Unresolved(String),
    /// EPMD did not return the port.
    Epmd(LookupError),
    /// The TCP connection failed. Contains the operating system's error, or `None` if there was no
    /// response. At the stage [`Epmd`](Stage::Epmd), it means that this host's EPMD listens only on
    /// loopback.
    Tcp(Option<ErrorKind>),
    /// The handshake failed.
    Handshake(HandshakeError),
    /// The node did not answer.
    Silent,
}

impl Obstacle {
    /// Returns whether nothing came back from the host, not even a refusal.
    pub(crate) fn is_of_silent_host(&self) -> bool {
        use ErrorKind::{HostUnreachable, NetworkUnreachable};
        match self {
            Obstacle::Epmd(LookupError::Ask(AskError::Silent { .. })) | Obstacle::Tcp(None) => true,
            Obstacle::Epmd(LookupError::Ask(AskError::Unreachable { kind, .. }))
            | Obstacle::Tcp(Some(kind)) => matches!(kind, HostUnreachable | NetworkUnreachable),
            _ => false,
        }
    }
}

/// The result of each stage of connecting to a node.
#[derive(Debug, Clone, Default)]
pub struct Reach {
    /// The address of its host, once it is resolved.
    pub address: Option<IpAddr>,
    /// Its port, once it is known.
    pub port: Option<u16>,
    /// Whether its port was given, so that EPMD was not asked.
    pub given_port: bool,
    /// The stages that succeeded, and how long each took.
    pub passed: Vec<(Stage, Duration)>,
    /// The stage that failed, and the reason.
    pub stopped: Option<(Stage, Obstacle)>,
}

/// Follows a route stage by stage.
#[derive(Debug, Clone)]
pub(crate) struct Way {
    pub(super) route: Route,
}

impl Way {
    pub(super) fn new(mut route: Route) -> Way {
        route.setup_time = STAGE_LIMIT;
        Way { route }
    }

    /// Runs the stages in order, up to an answer to a ping.
    pub(crate) async fn walk(&self) -> (Reach, Option<Visitor>, Option<ViaError>) {
        let (mut steps, mut via_error) = (Steps::new(self.route.port), None);
        let mut visitor = match self.route.via {
            None => self.steps(&mut steps).await,
            // With `--via`, the far end resolves the host, asks EPMD and connects in one step. So
            // report any failure before the handshake as one of the TCP stage.
            Some(_) => match self.route.connect().await {
                Ok(visitor) => steps.take(Stage::Handshake, Ok(visitor)),
                Err(DialError::Handshake(failure)) => {
                    steps.reach.port = Some(failure.address.port());
                    steps.take(Stage::Handshake, Err(Obstacle::Handshake(failure.error)))
                }
                Err(error) => {
                    if let DialError::Via { error, .. } = error {
                        via_error = Some(error);
                    }
                    steps.take(Stage::Tcp, Err(Obstacle::Tcp(None)))
                }
            },
        };
        if let Some(connected) = &visitor {
            let answered = ping(connected).await.ok_or(Obstacle::Silent);
            visitor = steps.take(Stage::Ping, answered).and(visitor);
        }
        (steps.reach, visitor, via_error)
    }

    /// Returns whether the node echoes a few bytes, but not several packets. This takes a new
    /// connection, because nothing arrives after a packet that is always dropped.
    pub(super) async fn drops_large_packets(&self) -> bool {
        let (_, Some(visitor), _) = self.walk().await else {
            return false;
        };
        let peer = Peer::visited(&visitor).with_limit(STAGE_LIMIT / 2);
        let echo = |bytes| {
            let binary = Term::Binary(vec![0; bytes].into());
            peer.call("erlang", "iolist_to_binary", vec![binary])
        };
        echo(1).await.is_ok() && matches!(echo(10_000).await, Err(RpcError::Timeout(_)))
    }

    async fn steps(&self, steps: &mut Steps) -> Option<Visitor> {
        let (PeerAddress::Epmd(asked) | PeerAddress::Port(asked)) = self.route.ports else {
            return None;
        };
        let asked = self.route.port.unwrap_or(asked);
        let resolved = host_addresses(self.route.host(), asked, STAGE_LIMIT).await;
        let resolved = resolved.map_err(Obstacle::Unresolved);
        let addresses = steps.take(Stage::Resolve, resolved)?;
        steps.reach.address = addresses.first().map(SocketAddr::ip);
        let addresses = match self.route.port {
            Some(_) => addresses,
            None => {
                let found = ask_epmd(&addresses, self.route.node.name(), STAGE_LIMIT).await;
                steps.take(Stage::Epmd, found.map_err(epmd_obstacle))?
            }
        };
        steps.reach.port = addresses.first().map(SocketAddr::port);
        let connected = connect_tcp(&addresses, STAGE_LIMIT)
            .await
            .map_err(|failure| {
                let kind = failure.map(|(_, error)| error.kind());
                Obstacle::Tcp(kind.filter(|kind| *kind != ErrorKind::TimedOut))
            });
        let (stream, address) = steps.take(Stage::Tcp, connected)?;
        steps.reach.address = Some(address.ip());
        let visit =
            Visitor::to(&self.route.node, self.route.cookie.clone()).setup_time(STAGE_LIMIT);
        let visit = visit.maybe_tls(self.route.tls.as_ref());
        let visited = visit.over(stream, address).await;
        let visited = match visited {
            Ok(visitor) => Ok(visitor),
            Err(DialError::Handshake(failure)) => {
                Err(Obstacle::Handshake(match failure.error {
                    HandshakeError::NoTls(
                        TlsError::Plain | TlsError::Silent(_) | TlsError::Closed,
                    ) if self.is_plain(address).await => HandshakeError::NoTls(TlsError::Plain),
                    // The other side speaks neither TLS nor plain distribution, so report that it
                    // is not an Erlang node.
                    HandshakeError::NoTls(TlsError::Plain) => HandshakeError::garbage(b""),
                    error => error,
                }))
            }
            Err(_) => Err(Obstacle::Silent),
        };
        steps.take(Stage::Handshake, visited)
    }

    /// Returns whether a node that did not answer to TLS takes part in plain distribution. It is asked for its status, which comes
    /// before any proof of the cookie.
    async fn is_plain(&self, address: SocketAddr) -> bool {
        let (node, cookie) = (self.route.node.clone(), Cookie::new(""));
        let (_, name) =
            Initiator::nameless(node.host(), Flags::OFFERED_HIDDEN, cookie, node.clone(), 0);
        let status = async {
            let mut stream = TcpStream::connect(address).await?;
            stream
                .write_u16(u16::try_from(name.len()).unwrap_or(0))
                .await?;
            stream.write_all(&name).await?;
            let _length = stream.read_u16().await?;
            stream.read_u8().await
        };
        matches!(timeout(STAGE_LIMIT, status).await, Ok(Ok(b's')))
    }
}

fn epmd_obstacle((address, error): (SocketAddr, LookupError)) -> Obstacle {
    match error {
        LookupError::Ask(AskError::Unreachable { kind, .. })
            if kind == ErrorKind::ConnectionRefused && is_epmd_on_loopback(address) =>
        {
            Obstacle::Tcp(Some(kind))
        }
        error => Obstacle::Epmd(error),
    }
}

/// Returns whether `refused`, where no EPMD listens, is an address of this host, whose EPMD listens on loopback alone.
fn is_epmd_on_loopback(refused: SocketAddr) -> bool {
    let own = own_addresses().unwrap_or_default();
    let is_here = refused.ip().is_loopback() || own.contains(&refused.ip());
    is_here && listens_on_loopback(&proc_net::sockets("tcp"), refused.port())
}

/// Returns whether loopback has the only socket that listens on this port.
fn listens_on_loopback(sockets: &[SocketLine], port: u16) -> bool {
    let listens = |line: &&SocketLine| line.state == LISTEN && line.local.port() == port;
    let mut listening = sockets.iter().filter(listens).peekable();
    listening.peek().is_some() && listening.all(|line| line.local.ip().is_loopback())
}

/// Asks as `net_adm:ping/1` does. Any answer will do.
async fn ping(visitor: &Visitor) -> Option<()> {
    let own = Term::Atom(visitor.name().atom().clone());
    let question = Term::tuple([Term::atom("is_auth"), own]);
    let server = Item::from(("net_kernel", visitor.peer()));
    let answer = gen_server::call(visitor.runtime(), server, &question, STAGE_LIMIT).await;
    answer.ok().map(|_| ())
}

/// The stages so far.
struct Steps {
    reach: Reach,
    begun: Instant,
}

impl Steps {
    fn new(port: Option<u16>) -> Steps {
        Steps {
            reach: Reach {
                address: None,
                port,
                given_port: port.is_some(),
                passed: Vec::new(),
                stopped: None,
            },
            begun: Instant::now(),
        }
    }

    /// Records how a stage ended. It began when the previous one ended.
    fn take<T>(&mut self, stage: Stage, outcome: Result<T, Obstacle>) -> Option<T> {
        let took = self.begun.elapsed();
        self.begun = Instant::now();
        match outcome {
            Ok(value) => {
                self.reach.passed.push((stage, took));
                Some(value)
            }
            Err(obstacle) => {
                self.reach.stopped = Some((stage, obstacle));
                None
            }
        }
    }
}

impl Reach {
    /// Returns how long a stage took, if it succeeded.
    pub fn took(&self, stage: Stage) -> Option<Duration> {
        let passed = self.passed.iter().find(|(passed, _)| *passed == stage);
        passed.map(|(_, took)| *took)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_epmd_on_loopback_alone_is_recognised_by_its_sockets() {
        let line = |local: &str, state| SocketLine {
            local: local.parse().unwrap(),
            remote: "0.0.0.0:0".parse().unwrap(),
            state,
            uid: 0,
            inode: 0,
        };
        let own = line("127.0.0.1:4369", LISTEN);
        let other_port = line("0.0.0.0:4370", LISTEN);
        let connected = line("172.20.0.2:4369", proc_net::ESTABLISHED);
        assert!(listens_on_loopback(&[own, other_port, connected], 4369));
        assert!(!listens_on_loopback(&[other_port, connected], 4369));
        for open in ["172.20.0.2:4369", "0.0.0.0:4369", "[::]:4369"] {
            assert!(
                !listens_on_loopback(&[own, line(open, LISTEN)], 4369),
                "{open}"
            );
        }
    }
}
