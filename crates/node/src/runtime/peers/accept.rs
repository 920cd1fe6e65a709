//! Accepts the peers that dial us: the listening socket, and our side of the handshake.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};

use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::dial::Attempt;
use super::handshake_io::{HandshakeFailure, Wire, WireError};
use super::stream::Stream;
use super::table::AcceptVerdict;
use crate::dist::{AcceptProgress, Acceptor, Connected, Decision, Flags, HandshakeError};
use crate::runtime::{PeerEvent, Runtime};
use crate::task;
use crate::throttle::log_throttled;
use crate::tls::TlsError;

/// How many handshakes run at once.
const AT_ONCE: usize = 256;
/// The age at which the oldest handshake is aborted to make room, if `AT_ONCE` handshakes are
/// running. A real handshake takes milliseconds, and clients that connect and send nothing must not
/// keep peers out.
const ENOUGH: Duration = Duration::from_secs(1);
/// How many connections the kernel keeps until we accept them.
const BACKLOG: i32 = 1024;
/// The pause after `accept` has failed, for example because too many files are open.
const PAUSE: Duration = Duration::from_millis(100);

/// The socket that accepts the connections of peers.
#[derive(Debug)]
pub struct Listener {
    socket: TcpListener,
    port: u16,
}

impl Listener {
    /// Binds a listener to `address` and `port`.
    ///
    /// If `address` is `None`, it listens on all IPv4 and IPv6 addresses. If `port` is 0, the
    /// operating system chooses a free port.
    ///
    /// # Errors
    /// Returns the address that could not be bound, and the I/O error.
    pub fn bind(
        address: Option<IpAddr>,
        port: u16,
    ) -> Result<Listener, (SocketAddr, std::io::Error)> {
        let everywhere = SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), port);
        let tried = match address {
            Some(address) => SocketAddr::new(address, port),
            None => match open(everywhere) {
                Ok(listener) => return Ok(listener),
                // Assume that the host has no IPv6, and listen on all IPv4 addresses instead.
                Err(_) => SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port),
            },
        };
        open(tried).map_err(|error| (tried, error))
    }

    /// Returns the port on which it listens.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Spawns a task that accepts connections for `runtime`. The task stops when the sender of
    /// `ended` sends a value or is dropped.
    pub fn serve(self, runtime: Runtime, mut ended: watch::Receiver<()>) {
        task::spawn(async move {
            tokio::select! {
                () = accept_all(self.socket, runtime) => {}
                _ = ended.changed() => {}
            }
        });
    }
}

fn open(address: SocketAddr) -> std::io::Result<Listener> {
    let socket = Socket::new(
        Domain::for_address(address),
        Type::STREAM,
        Some(Protocol::TCP),
    )?;
    if address.is_ipv6() && address.ip().is_unspecified() {
        socket.set_only_v6(false)?;
    }
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    let socket = TcpListener::from_std(socket.into())?;
    let port = socket.local_addr()?.port();
    Ok(Listener { socket, port })
}

async fn accept_all(socket: TcpListener, runtime: Runtime) {
    let (mut under_way, mut was_failing) = (VecDeque::new(), false);
    loop {
        make_room(&mut under_way).await;
        let accepted = socket.accept().await;
        let is_repeated = std::mem::replace(&mut was_failing, accepted.is_err());
        match accepted {
            Ok((stream, address)) => {
                let runtime = runtime.clone();
                let task = task::spawn(async move {
                    if let Err(failure) = welcome(&runtime, stream, canonical(address)).await {
                        runtime.report(PeerEvent::Refused(failure));
                    }
                });
                under_way.push_back((Instant::now(), task.abort_handle()));
            }
            Err(error) => {
                if !is_repeated {
                    log_throttled!(warn, %error, "cannot accept a connection");
                }
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

/// Waits until another handshake may begin. Meanwhile, new connections wait in the kernel's queue.
async fn make_room(under_way: &mut VecDeque<(Instant, AbortHandle)>) {
    while under_way.len() >= AT_ONCE {
        under_way.retain(|(_, task)| !task.is_finished());
        if under_way.len() < AT_ONCE {
            return;
        }
        let is_enough = |(begun, _): &mut (Instant, AbortHandle)| begun.elapsed() >= ENOUGH;
        match under_way.pop_front_if(is_enough) {
            Some((_, oldest)) => oldest.abort(),
            None => tokio::time::sleep(PAUSE / 10).await,
        }
    }
}

/// Returns an IPv4 address as such. A socket for both families reports it as an IPv6 address.
fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// Begins TLS with a peer that dialled us, if this node uses it, and then runs the handshake.
async fn welcome(
    runtime: &Runtime,
    socket: TcpStream,
    address: SocketAddr,
) -> Result<(), HandshakeFailure> {
    let (tls, limit) = (runtime.tls(), runtime.settings().setup_time);
    match Stream::accepted(socket, tls.as_ref(), limit).await {
        Ok(stream) => handshake(runtime, stream, address).await,
        // Do not report a client that closes the socket before TLS is set up. It is a health check,
        // or a peer that has given up its attempt.
        Err(HandshakeError::NoTls(TlsError::Closed)) => Ok(()),
        Err(error) => Err(HandshakeFailure {
            address,
            peer: None,
            error,
        }),
    }
}

/// Runs the handshake with a peer that dialled us, and hands its stream to the runtime.
async fn handshake(
    runtime: &Runtime,
    stream: Stream,
    address: SocketAddr,
) -> Result<(), HandshakeFailure> {
    let mut wire = Wire::new(stream, runtime.settings().setup_time);
    let challenge = runtime.0.common.challenges.pose();
    let local = runtime.local();
    let offered = local.flags;
    let mut machine = Acceptor::new(local, challenge.number());
    // Prepare a name for a client that asks us to assign one. The name is random, because the
    // client may connect to other nodes under it, so it must be unique in the cluster.
    let assigned = format!("remsh_{:016x}", rand::random::<u64>());
    machine.assign(assigned, rand::random_range(4..=u32::MAX));
    let mut attempt = None;
    let result = accept(runtime, offered, &mut wire, &mut machine, &mut attempt).await;
    // Do not report a name that we have assigned, because it says nothing about who the peer is.
    let peer = machine.peer().filter(|_| !machine.is_nameless()).cloned();
    let error = match result {
        Ok(connected) => {
            let (stream, rest) = wire.into_parts();
            if let Some(attempt) = attempt {
                let id = attempt.succeeds();
                runtime.connected(id, connected, stream, rest, address, false);
            }
            return Ok(());
        }
        Err(error) => error,
    };
    drop(attempt);
    let is_harmless = match (&peer, &error) {
        // A close is harmless if the peer is connected or we are dialling it. Both sides have then
        // dialled, and the peer has dropped this attempt in favour of the other one.
        (Some(peer), HandshakeError::Closed(_)) => runtime.table().is_up_or_dialled(peer),
        // A close is also harmless if the client has no name and has left no partial message. It is
        // a health check, a peer that has given up, or one that only asks for our name.
        (None, HandshakeError::Closed(_)) => wire.is_empty(),
        _ => false,
    };
    if is_harmless {
        return Ok(());
    }
    if let Some(farewell) = Acceptor::farewell(&error) {
        // Ignore a failure to tell the peer why it is refused. It is refused either way.
        let _ = wire.send(&farewell).await;
    }
    if error == HandshakeError::NotAllowed {
        // Do not report this refusal as a failure. This node is not visible yet, and the peer will
        // find it later.
        return Ok(());
    }
    Err(HandshakeFailure {
        address,
        peer,
        error,
    })
}

/// Passes messages between `wire` and `machine` until the handshake has finished. Sets `attempt`
/// once the peer has said its name.
async fn accept<'a>(
    runtime: &'a Runtime,
    offered: Flags,
    wire: &mut Wire,
    machine: &mut Acceptor,
    attempt: &mut Option<Attempt<'a>>,
) -> Result<Connected, HandshakeError> {
    let mut peer_flags = Flags::default();
    loop {
        let failed = |error| match error {
            WireError::Closed => HandshakeError::Closed(machine.stage()),
            WireError::Silent => runtime.silent(machine.stage()),
            WireError::Garbage(bytes) => HandshakeError::garbage(&bytes),
            WireError::Tls(error) => HandshakeError::NoTls(error),
        };
        let message = wire.receive().await.map_err(failed)?;
        let replies = match machine.receive(&message)? {
            AcceptProgress::Decide(hello) => {
                peer_flags = hello.flags;
                // Forget the peer's `nok` although it has not proven the cookie yet. Its dial has
                // arrived, so it no longer stalls, and a forged name only restores our usual rate.
                runtime.forget_nok(&hello.name);
                machine.set_cookie(runtime.cookie_for(&hello.name));
                let verdict = runtime.table().accept(&hello.name);
                let (decision, id) = match verdict {
                    AcceptVerdict::Ok(id) => (Decision::Ok, Some(id)),
                    AcceptVerdict::OkSimultaneous(id) => (Decision::OkSimultaneous, Some(id)),
                    AcceptVerdict::Nok => (Decision::Nok, None),
                    AcceptVerdict::Alive(id) => (Decision::Alive, Some(id)),
                };
                *attempt = id.map(|id| Attempt::new(runtime, &hello.name, id));
                machine.decide(decision)?
            }
            AcceptProgress::Send(reply) => vec![reply],
            AcceptProgress::Done(ack, connected) => {
                // This is the last chance to refuse the peer: it has proven the cookie, and lists
                // this node as soon as it gets `ack`. Refuse it if it is not admitted, or if this
                // node has become hidden or visible since it offered its flags.
                let is_admitted = runtime.admits(&connected.peer, connected.creation, peer_flags);
                if !is_admitted.await || offered != runtime.flags() {
                    return Err(HandshakeError::NotAllowed);
                }
                let has_precedence = attempt.as_ref().is_some_and(Attempt::is_authenticated);
                if !has_precedence {
                    return Err(HandshakeError::Nok);
                }
                let failed = |_| HandshakeError::Closed(machine.stage());
                wire.send(&ack).await.map_err(failed)?;
                return Ok(connected);
            }
        };
        for reply in replies {
            let failed = |_| HandshakeError::Closed(machine.stage());
            wire.send(&reply).await.map_err(failed)?;
        }
    }
}
