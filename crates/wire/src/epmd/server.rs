//! An EPMD in this process, for hosts without Erlang.

use std::fmt;
use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::task::Poll;
use std::time::Duration;

use rustix::process::{Resource, getrlimit};
use socket2::{Domain, Socket, Type};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::DEFAULT_PORT;
use super::codec::{CodecFault, NodeEntry, Request};
use super::registry::{NameInUse, Registry};
use super::service::{Answer, Asker, Refusal, answer};
use super::slots::{Room, Slot, Slots};
use crate::lock::Lock;
use crate::log;
use crate::throttle::{Throttle, log_throttled};

/// The owner of names that the serving process registers itself; connections count from 1.
const OURSELVES: u64 = 0;

/// How long a registration waits for a taken name, because another task may not have handled the end of its last owner yet.
const TAKEN_PATIENCE: Duration = Duration::from_millis(100);

/// The pause if no connection can be accepted, for example without free files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// How long a connection from another host may last. It sends one request, and cannot register a node.
const REMOTE_LIMIT: Duration = Duration::from_secs(2);

/// The most connections from this host, and so the most nodes, unless the settings say otherwise.
pub(super) const MAX_NODES: usize = 16_384;
/// The most connections from other hosts unless the settings say otherwise.
const MAX_REMOTE: usize = 256;

/// The settings of an [`EpmdServer`].
#[derive(Debug, Clone)]
pub struct ServerSettings {
    /// The port to listen on; 0 takes a free one.
    pub port: u16,
    /// The addresses to listen on besides loopback, as in `ERL_EPMD_ADDRESS`. If empty, the server
    /// listens on all addresses.
    pub addresses: Vec<IpAddr>,
    /// How long a connection may stay open without registering a node. Connections from other hosts
    /// get at most 2 s.
    pub idle_limit: Duration,
    /// The maximum number of open connections from this host, including registrations.
    ///
    /// At the limit, a new connection replaces the oldest one without a registration, or is closed
    /// if there is none. The default of 16,384 is capped at a quarter of the open-file limit.
    pub max_local: usize,
    /// The maximum number of open connections from other hosts.
    ///
    /// At the limit, a new connection replaces the oldest one. The default of 256 is capped at an
    /// eighth of the open-file limit.
    pub max_remote: usize,
}

impl Default for ServerSettings {
    /// Returns settings for port 4369 on all addresses, with an idle limit of 60 s as in OTP's
    /// `epmd`, and up to 16,384 local and 256 remote connections.
    fn default() -> ServerSettings {
        ServerSettings {
            port: DEFAULT_PORT,
            addresses: Vec::new(),
            idle_limit: Duration::from_secs(60),
            max_local: MAX_NODES,
            max_remote: MAX_REMOTE,
        }
    }
}

/// The error returned when an [`EpmdServer`] cannot listen.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ServeError {
    /// Something listens there already, most likely another EPMD.
    #[error("{address} is in use, most likely by another EPMD")]
    PortInUse {
        /// The address that is taken.
        address: SocketAddr,
    },
    /// Listening failed, for example because the address is not local or the port is privileged.
    #[error("cannot listen on {address}: {kind}")]
    Listen {
        /// The address that failed.
        address: SocketAddr,
        /// The error from the operating system.
        kind: io::ErrorKind,
    },
}

/// An EPMD server.
///
/// [`bind`](EpmdServer::bind) opens the port, and [`run`](EpmdServer::run) answers requests.
/// Dropping the server or the future from `run` frees the port and removes all registrations.
///
/// ```no_run
/// # async fn example() -> Result<(), beamlink::epmd::ServeError> {
/// use beamlink::epmd::{EpmdServer, ServerSettings};
/// EpmdServer::bind(ServerSettings::default())?.run().await;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct EpmdServer {
    listeners: Vec<TcpListener>,
    shared: Arc<Shared>,
    max_local: usize,
    max_remote: usize,
}

/// The connections that are served.
#[derive(Default)]
struct Open {
    all: JoinSet<()>,
    local: Slots,
    remote: Slots,
}

/// What all connections share.
#[derive(Debug)]
struct Shared {
    registry: Mutex<Registry>,
    port: u16,
    idle_limit: Duration,
    connections: AtomicU64,
    complaints: Throttle,
    /// Set if KILL may stop this server.
    killed: OnceLock<Notify>,
}

impl EpmdServer {
    /// Opens the listening sockets. On error, none stays open. Must be called in a Tokio runtime.
    pub fn bind(settings: ServerSettings) -> Result<EpmdServer, ServeError> {
        let mut port = settings.port;
        let mut listeners = Vec::new();
        for Place { address, required } in places(&settings.addresses) {
            let address = SocketAddr::new(address, port);
            match listen(address) {
                Ok(listener) => {
                    port = listener.local_addr().map_or(port, |bound| bound.port());
                    listeners.push(listener);
                }
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                    return Err(ServeError::PortInUse { address });
                }
                Err(error) if required => {
                    let kind = error.kind();
                    return Err(ServeError::Listen { address, kind });
                }
                Err(error) => log!(debug, %address, %error, "EPMD cannot listen on this address"),
            }
        }
        let files = most_open_files();
        Ok(EpmdServer {
            listeners,
            shared: Arc::new(Shared {
                registry: Mutex::default(),
                port,
                idle_limit: settings.idle_limit,
                connections: AtomicU64::new(OURSELVES + 1),
                complaints: Throttle::new(),
                killed: OnceLock::new(),
            }),
            max_local: share(settings.max_local, MAX_NODES, files / 4),
            max_remote: share(settings.max_remote, MAX_REMOTE, files / 8),
        })
    }

    /// The port we listen on.
    pub fn port(&self) -> u16 {
        self.shared.port
    }

    /// Registers a node that runs in this process until the server stops, and returns its creation.
    pub fn register(&self, entry: NodeEntry) -> Result<u32, NameInUse> {
        self.shared
            .registry()
            .register(entry, OURSELVES, rand::random())
    }

    /// Returns a function that lists the registered names, also while the server runs.
    pub(super) fn names(&self) -> impl Fn() -> Vec<String> + use<> {
        let shared = Arc::clone(&self.shared);
        move || {
            let nodes = shared.registry().names(shared.port).nodes;
            nodes.into_iter().map(|(name, _)| name).collect()
        }
    }

    /// Serves requests until the returned future is dropped.
    pub async fn run(self) -> ! {
        let (mut open, mut is_failing) = (Open::default(), false);
        loop {
            tokio::select! {
                accepted = accept(&self.listeners) => match accepted {
                    Ok((stream, peer)) => {
                        is_failing = false;
                        self.admit(stream, peer, &mut open);
                    }
                    Err(error) => {
                        if !std::mem::replace(&mut is_failing, true) {
                            log_throttled!(warn, %error, "EPMD cannot accept a connection");
                        }
                        sleep(ACCEPT_PAUSE).await;
                    }
                },
                Some(_) = open.all.join_next() => {}
            }
        }
    }

    /// Answers until a client on this host sends KILL (`epmd -kill`) while no node is registered.
    #[doc(hidden)]
    pub async fn run_until_killed(self) {
        let shared = Arc::clone(&self.shared);
        tokio::select! {
            () = shared.killed.get_or_init(Notify::new).notified() => {}
            never = self.run() => never,
        }
    }

    fn admit(&self, stream: TcpStream, peer: SocketAddr, open: &mut Open) {
        let local = stream
            .local_addr()
            .is_ok_and(|own| same_host(peer.ip(), own.ip()));
        let (slots, most, whose) = if local {
            (&mut open.local, self.max_local, "from this host")
        } else {
            (&mut open.remote, self.max_remote, "from other hosts")
        };
        match slots.make_room(most) {
            Room::Free => {}
            Room::Made => self.shared.complain(
                peer,
                format_args!("closed the oldest idle connection {whose} to accept a new one"),
            ),
            Room::None => {
                return self.shared.complain(
                    peer,
                    format_args!("closed a new connection: too many are open"),
                );
            }
        }
        let connection = self.shared.connections.fetch_add(1, Ordering::Relaxed);
        let asker = Asker { local, connection };
        let slot = Slot::default();
        let served = serve(stream, peer, asker, Arc::clone(&self.shared), slot.clone());
        slots.take(slot, open.all.spawn(served));
    }
}

/// Returns the limit of connections. A default leaves files for other uses; a limit that was chosen holds.
fn share(limit: usize, default: usize, files: usize) -> usize {
    if limit == default {
        limit.min(files)
    } else {
        limit
    }
}

/// Returns the system's limit of open files for this process.
fn most_open_files() -> usize {
    let limit = getrlimit(Resource::Nofile).current;
    limit.map_or(usize::MAX, |limit| limit.try_into().unwrap_or(usize::MAX))
}

impl Shared {
    fn registry(&self) -> MutexGuard<'_, Registry> {
        self.registry.lock().unpoisoned()
    }

    fn complain(&self, peer: SocketAddr, what: fmt::Arguments<'_>) {
        if let Some(withheld) = self.complaints.pass() {
            log!(warn, %peer, withheld, "EPMD {what}");
        }
    }

    fn answer(&self, body: &[u8], asker: Asker) -> Answer {
        answer(&mut self.registry(), body, asker, self.port, rand::random())
    }
}

/// A name that is registered for as long as this lives.
struct Held {
    shared: Arc<Shared>,
    connection: u64,
    name: String,
}

impl Drop for Held {
    fn drop(&mut self) {
        self.shared
            .registry()
            .unregister(&self.name, self.connection);
        log!(debug, name = self.name, "EPMD unregistered a node");
    }
}

async fn serve(
    mut stream: TcpStream,
    peer: SocketAddr,
    asker: Asker,
    shared: Arc<Shared>,
    slot: Slot,
) {
    let limit = if asker.local {
        shared.idle_limit
    } else {
        shared.idle_limit.min(REMOTE_LIMIT)
    };
    // Box the exchange, so that its future and its buffer are freed once it is done. This task
    // lives as long as the registration, which may be months.
    let exchange = Box::pin(converse(&mut stream, asker, &shared, &slot));
    match timeout(limit, exchange).await {
        Ok(Ok(Some(held))) => {
            if sends_more(&mut stream).await {
                let name = &held.name;
                shared.complain(
                    peer,
                    format_args!("unregistered the node {name:?}, which sent unexpected data"),
                );
            }
        }
        Ok(Err(Gone::Refused(refusal))) => {
            shared.complain(peer, format_args!("closed a connection that {refusal}"));
        }
        Ok(Ok(None)) | Ok(Err(Gone::Broken)) => {}
        Err(_) => log!(debug, %peer, "EPMD closed an idle connection"),
    }
}

/// Why a connection ends without an answer.
enum Gone {
    Refused(Refusal),
    /// It ended before a whole request, as a port scan does, or did not take the answer.
    Broken,
}

impl From<io::Error> for Gone {
    fn from(_: io::Error) -> Gone {
        Gone::Broken
    }
}

/// One request and its answer. What is returned keeps the connection open.
async fn converse(
    stream: &mut TcpStream,
    asker: Asker,
    shared: &Arc<Shared>,
    slot: &Slot,
) -> Result<Option<Held>, Gone> {
    stream.set_nodelay(true)?;
    let body = read_request(stream).await?;
    if let Some(killed) = shared.killed.get()
        && asker.local
        && Request::decode(&body) == Ok(Request::Kill)
        && shared.registry().is_empty()
    {
        stream.write_all(b"OK").await?;
        killed.notify_one();
        return Ok(None);
    }
    let mut answer = shared.answer(&body, asker);
    if matches!(answer, Answer::Taken { .. }) {
        sleep(TAKEN_PATIENCE).await;
        answer = shared.answer(&body, asker);
    }
    match answer {
        Answer::Reply(reply) => {
            stream.write_all(&reply).await?;
            stream.shutdown().await?;
            Ok(None)
        }
        Answer::Registered { reply, name } => {
            log!(debug, name, "EPMD registered a node");
            let held = Held {
                shared: Arc::clone(shared),
                connection: asker.connection,
                name,
            };
            if !slot.decide() {
                return Err(Gone::Broken);
            }
            stream.write_all(&reply).await?;
            Ok(Some(held))
        }
        Answer::Taken { reply, name } => {
            log!(debug, name, "EPMD refused a name that is taken");
            stream.write_all(&reply).await?;
            // Wait for the refused client to close the connection, as OTP's epmd does. The caller's
            // timeout limits the wait.
            sends_more(stream).await;
            Ok(None)
        }
        Answer::Refuse(refusal) => Err(Gone::Refused(refusal)),
    }
}

/// Waits until the other side sends a byte that it should not, or ends the connection.
async fn sends_more(stream: &mut TcpStream) -> bool {
    matches!(stream.read(&mut [0]).await, Ok(1..))
}

/// Reads exactly one request. One byte more is a fault, as in `do_read` of `epmd_srv.c`.
async fn read_request(stream: &mut TcpStream) -> Result<Vec<u8>, Gone> {
    let mut bytes = Vec::with_capacity(64);
    loop {
        if stream.read_buf(&mut bytes).await? == 0 {
            return Err(Gone::Broken);
        }
        let Some((header, body)) = bytes.split_first_chunk() else {
            continue;
        };
        let malformed = |error| Gone::Refused(Refusal::Malformed(error));
        let length = Request::length(*header).map_err(malformed)?;
        if body.len() > length {
            return Err(malformed(CodecFault::Length(body.len()).at(length)));
        }
        if body.len() == length {
            return Ok(body.to_vec());
        }
    }
}

/// Whether a connection is from this host: from loopback, or from the very address it came to
/// (`conn_local_peer_check` in `epmd_srv.c`).
fn same_host(peer: IpAddr, own: IpAddr) -> bool {
    let peer = peer.to_canonical();
    peer.is_loopback() || peer == own.to_canonical()
}

async fn accept(listeners: &[TcpListener]) -> io::Result<(TcpStream, SocketAddr)> {
    poll_fn(|context| {
        let mut accepted = listeners
            .iter()
            .map(|listener| listener.poll_accept(context));
        accepted.find(Poll::is_ready).unwrap_or(Poll::Pending)
    })
    .await
}

/// An address to listen on.
#[derive(Debug, PartialEq, Eq)]
struct Place {
    address: IpAddr,
    /// Whether the start fails if this address cannot be bound.
    required: bool,
}

/// Where to listen: everywhere, or at the given addresses and, always, on loopback.
fn places(addresses: &[IpAddr]) -> Vec<Place> {
    let mut places = Vec::new();
    let mut add = |address: IpAddr, required| {
        if !places
            .iter()
            .any(|place: &Place| covers(place.address, address))
        {
            places.push(Place { address, required });
        }
    };
    if addresses.is_empty() {
        add(Ipv4Addr::UNSPECIFIED.into(), true);
        add(Ipv6Addr::UNSPECIFIED.into(), false);
    }
    // Add wildcard addresses first, so that `add` skips the loopback address that a wildcard
    // covers. The two cannot both be bound.
    for address in addresses.iter().filter(|address| address.is_unspecified()) {
        add(*address, true);
    }
    add(Ipv4Addr::LOCALHOST.into(), true);
    add(Ipv6Addr::LOCALHOST.into(), false);
    for address in addresses {
        add(*address, true);
    }
    places
}

fn covers(place: IpAddr, address: IpAddr) -> bool {
    place == address || (place.is_unspecified() && place.is_ipv4() == address.is_ipv4())
}

fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(1024)?;
    TcpListener::from_std(socket.into())
}

#[cfg(test)]
mod tests;
