//! Visits: a visit is a hidden node that has one connection, and no listener.
//!
//! Most visits end with that connection. Only the handshake decides their name, so their runtime
//! is started afterwards. A *lasting* visit has a name of its own, and can connect again.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use tokio::sync::mpsc::UnboundedReceiver;

use super::challenges::Challenges;
use super::dial::{DialError, IfAlive, PeerAddress, shake};
use super::handshake_io::{HandshakeFailure, Wire};
use super::route::Route;
use super::stream::Stream;
use super::table::DialVerdict;
use super::visit_name::{self, Claim};
use crate::dist::{Connected, Flags, HandshakeError, Initiator, Local};
use crate::runtime::{PeerEvent, Runtime, RuntimeSettings};
use crate::{Cookie, NodeName, NodeNameError};

/// The pause before another attempt to connect, after the peer has temporarily refused our name.
const PAUSE: Duration = Duration::from_millis(50);

/// The settings for [`Runtime::visit`], which connects to one peer as a hidden node.
#[derive(Debug, Clone)]
pub struct VisitSettings {
    /// The cookie of the peer.
    pub cookie: Cookie,
    /// The host part of this node's name.
    ///
    /// If it is empty, the peer's host is used. If it has no dot and the peer has a long name, the
    /// local IP address of the connection is used.
    pub host: String,
    /// The time limit of each step until the peer is connected.
    pub setup_time: Duration,
}

impl VisitSettings {
    fn route(&self, peer: &NodeName, ports: PeerAddress) -> Route {
        Route {
            ports,
            setup_time: self.setup_time,
            ..Route::new(peer.clone(), self.cookie.clone())
        }
    }
}

impl Runtime {
    /// Connects to `peer` as a hidden node without a listener, and returns the runtime of that node and the events of
    /// its connection.
    ///
    /// The node is called `remsh0` to `remsh15`, or up to `remsh255` if these are taken.
    ///
    /// # Errors
    /// See [`DialError`].
    pub async fn visit(
        peer: &NodeName,
        address: PeerAddress,
        settings: &VisitSettings,
    ) -> Result<(Runtime, UnboundedReceiver<PeerEvent>), DialError> {
        let route = settings.route(peer, address);
        Runtime::visit_by(&route, route.open().await?, &settings.host, None).await
    }

    /// Visits `peer` while this runtime accepts connections. The visit answers no challenge of this runtime. Otherwise the peer
    /// could use that answer to connect to this runtime without knowing the cookie.
    pub(crate) async fn visit_beside(
        &self,
        peer: &NodeName,
        address: PeerAddress,
        settings: &VisitSettings,
    ) -> Result<(Runtime, UnboundedReceiver<PeerEvent>), DialError> {
        let route = Route {
            tls: self.tls(),
            ..settings.route(peer, address)
        };
        Runtime::visit_by(&route, route.open().await?, &settings.host, Some(self)).await
    }

    /// Shakes hands on a stream to the node of `route`. `own_host` is [`VisitSettings::host`].
    pub(crate) async fn visit_by(
        route: &Route,
        (stream, address): (Stream, SocketAddr),
        own_host: &str,
        beside: Option<&Runtime>,
    ) -> Result<(Runtime, UnboundedReceiver<PeerEvent>), DialError> {
        let port = stream
            .write
            .local_addr()
            .map_or_else(|_| rand::random(), |local| local.port());
        let wire = Wire::new(stream, route.setup_time);
        let host = match own_host {
            "" => route.node.host().to_owned(),
            host => host_for(&route.node, host, wire.local_ip()),
        };
        let own = Challenges::default();
        let visit = Visit {
            route,
            address,
            host,
            challenges: beside.map_or(&own, |runtime| &runtime.0.common.challenges),
        };
        let established = visit.establish(wire, port).await?;
        let (name, creation) = (established.name, established.creation);
        let (runtime, events) = Runtime::start_visit(route, name, creation, established.claim);
        runtime.adopt(established.connected, established.wire, address);
        Ok((runtime, events))
    }

    /// Starts the runtime of a lasting visit (one that reconnects) to the node of `route`, without
    /// connecting yet. The visit is named `remsh{number}@{host}`.
    pub(crate) fn start_lasting_visit(
        route: &Route,
        host: &str,
        (number, claim): (u64, Claim),
    ) -> Result<(Runtime, UnboundedReceiver<PeerEvent>), NodeNameError> {
        let name = NodeName::new(&format!("remsh{number}@{host}"))?;
        Ok(Runtime::start_visit(route, name, new_creation(), claim))
    }

    /// Connects a lasting visit (one that reconnects) to the node of `route`. Returns the name of
    /// that node, and `route` with the cookie that the node has accepted.
    pub(crate) async fn visit_again(
        &self,
        route: Route,
        if_alive: IfAlive,
    ) -> Result<(NodeName, Route), DialError> {
        let connect = |route: Route| async move {
            let begin = Instant::now();
            loop {
                match self.dial_visited(&route, if_alive).await {
                    // Retry after a short pause. The peer answers `nok` while it is dialling us,
                    // which it does when one of its processes sends to one of ours. Its dial fails
                    // soon, because the host in our name is the peer's own loopback address.
                    Err(DialError::Handshake(failure))
                        if failure.error == HandshakeError::Nok
                            && begin.elapsed() < route.setup_time =>
                    {
                        tokio::time::sleep(rand::random_range(Duration::ZERO..PAUSE)).await;
                    }
                    result => return result.map(|peer| (peer, route)),
                }
            }
        };
        route.with_either_cookie(connect).await
    }

    async fn dial_visited(&self, route: &Route, if_alive: IfAlive) -> Result<NodeName, DialError> {
        let (stream, address) = route.open().await?;
        let visit = Visit {
            route,
            address,
            host: self.name().host().to_owned(),
            challenges: &self.0.common.challenges,
        };
        let wire = Wire::new(stream, route.setup_time);
        let (name, creation) = (self.name().clone(), self.settings().creation);
        let shaken = visit.shake_hands_as(name, creation, wire, if_alive).await;
        let (connected, wire) = shaken.map_err(|error| visit.failed(error))?;
        let peer = connected.peer.clone();
        // `adopt` fails if the program has dialled the peer itself meanwhile. Count that as success
        // if the peer is connected.
        match self.adopt(connected, wire, address) || self.is_connected(&peer) {
            true => Ok(peer),
            false => Err(DialError::Stopped { peer }),
        }
    }

    fn start_visit(
        route: &Route,
        name: NodeName,
        creation: u32,
        claim: Claim,
    ) -> (Runtime, UnboundedReceiver<PeerEvent>) {
        let (runtime, events) = Runtime::start(RuntimeSettings {
            name,
            cookie: route.cookie.clone(),
            creation,
            hidden: true,
            net_ticktime: Duration::from_secs(60),
            setup_time: route.setup_time,
        });
        #[cfg(feature = "tls")]
        if let Some(tls) = &route.tls {
            runtime.use_tls(tls.for_other_nodes());
        }
        // Turn off busy waiting. A visit often waits for a single answer, and then it costs more
        // than it gains.
        runtime.forbid_busy_wait();
        runtime.set_user_timeouts(None);
        let _ = runtime.0.claim.set(claim);
        (runtime, events)
    }

    /// Turns an authenticated stream into the connection to its peer. Returns false if the runtime
    /// was stopped, or if the peer is already connected or being dialled.
    fn adopt(&self, connected: Connected, wire: Wire, address: SocketAddr) -> bool {
        let DialVerdict::Go(id) = self.table().dial(&connected.peer) else {
            return false;
        };
        let (stream, rest) = wire.into_parts();
        self.connected(id, connected, stream, rest, address, true)
    }
}

/// Returns the host part of our name. It must have the same form as that of `peer`, short or long. Otherwise any host will
/// do, because no node dials a visit.
fn host_for(peer: &NodeName, host: &str, local: Option<IpAddr>) -> String {
    let short = host.split('.').next().unwrap_or_default();
    let plain = |host: &str| {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        !host.is_empty() && host.len() < 200 && host.chars().all(is_plain)
    };
    match (peer.is_long(), local) {
        (false, _) if plain(short) => short.to_owned(),
        (false, _) => "localhost".to_owned(),
        (true, _) if host.contains('.') && plain(host) => host.to_owned(),
        (true, Some(ip)) => ip.to_string(),
        (true, None) => "127.0.0.1".to_owned(),
    }
}

/// Returns the host part for the name of a lasting visit: the loopback host, in the same form
/// (short, long or IPv6) as the host of `peer`.
///
/// While the visit is disconnected, the peer dials that host whenever it has a message for us, and
/// may refuse our own dial meanwhile. A dial to loopback fails quickly. Behind NAT, a dial to the
/// peer's own host name would fail only after 7 s.
pub(crate) fn lasting_host(peer: &NodeName) -> &'static str {
    match peer.host() {
        host if host.contains(':') => "::1",
        _ if peer.is_long() => "127.0.0.1",
        _ => "localhost",
    }
}

/// Returns a number that distinguishes a visit from earlier ones with the same name.
fn new_creation() -> u32 {
    rand::random_range(4..=u32::MAX)
}

struct Visit<'a> {
    route: &'a Route,
    address: SocketAddr,
    host: String,
    /// The challenges of this visit. A runtime beside it shares them.
    challenges: &'a Challenges,
}

impl Visit<'_> {
    fn failed(&self, error: HandshakeError) -> DialError {
        DialError::Handshake(HandshakeFailure {
            address: self.address,
            peer: Some(self.route.node.clone()),
            error,
        })
    }

    /// Connects under a free name. `port` is that of our end of `wire`.
    async fn establish(&self, wire: Wire, port: u16) -> Result<Established, DialError> {
        let begin = Instant::now();
        let mut established = self.try_names(Some(wire), port).await;
        // While all names are taken, pause and try them again, because another visit may finish.
        // Give up after the setup time.
        while begin.elapsed() < self.route.setup_time
            && let Err(DialError::Handshake(failure)) = &established
            && failure.error == HandshakeError::Alive
        {
            tokio::time::sleep(PAUSE).await;
            established = self.try_names(None, port).await;
        }
        established
    }

    /// Tries our names one after the other.
    async fn try_names(&self, mut wire: Option<Wire>, port: u16) -> Result<Established, DialError> {
        let mut refusal = HandshakeError::Alive;
        let mut was_closed = false;
        let mut numbers = visit_name::numbers(port);
        while let Some(number) = numbers.next() {
            // Skip a name that is invalid or is the peer's own. It is invalid if the host has
            // almost 255 characters, which makes it too long for an atom.
            let name = NodeName::new(&format!("remsh{number}@{}", self.host));
            let Some(name) = name.ok().filter(|name| name != &self.route.node) else {
                continue;
            };
            let Some(claim) = Claim::take(&self.route.node, number) else {
                continue;
            };
            let wire = match wire.take() {
                Some(wire) => wire,
                None => Wire::new(
                    self.route.reopen(self.address).await?,
                    self.route.setup_time,
                ),
            };
            let creation = new_creation();
            let shaken = self.shake_hands_as(name.clone(), creation, wire, IfAlive::GiveUp);
            refusal = match shaken.await {
                Ok((connected, wire)) => {
                    return Ok(Established {
                        name,
                        creation,
                        connected,
                        wire,
                        claim,
                    });
                }
                Err(error) => error,
            };
            match refusal {
                // Another visit has this name, so try the next one.
                HandshakeError::Alive | HandshakeError::Nok => {}
                // A BEAM closes the connection if the cookie is wrong, but also if another node
                // shakes hands under the same name. One more attempt shows which of the two it was.
                HandshakeError::Closed(_) | HandshakeError::CookieRefused if !was_closed => {
                    was_closed = true;
                    // Skip a random number of names, so that two visits that have collided do not
                    // choose the same name again.
                    numbers.nth(rand::random_range(0..8));
                }
                _ => break,
            }
        }
        Err(self.failed(refusal))
    }

    /// Runs the handshake. The error `Alive` means that another node has `name`.
    async fn shake_hands_as(
        &self,
        name: NodeName,
        creation: u32,
        mut wire: Wire,
        if_alive: IfAlive,
    ) -> Result<(Connected, Wire), HandshakeError> {
        let local = Local {
            name,
            creation,
            flags: Flags::OFFERED_HIDDEN,
            cookie: self.route.cookie.clone(),
        };
        let challenge = self.challenges.pose();
        let (mut machine, first) =
            Initiator::new(local, self.route.node.clone(), challenge.number());
        machine.accept(self.route.name_match);
        if self.route.any_host {
            machine.accept_any_host();
        }
        let is_ours = |challenge| self.challenges.contains(challenge);
        let replaces = || if_alive == IfAlive::Replace;
        let connected = shake(&mut machine, &first, &mut wire, replaces, is_ours).await?;
        Ok((connected.ok_or(HandshakeError::Alive)?, wire))
    }
}

/// An authenticated stream to the peer, and the name that we have on it.
struct Established {
    name: NodeName,
    creation: u32,
    connected: Connected,
    wire: Wire,
    /// Keeps other visits of this machine from using the name.
    claim: Claim,
}
