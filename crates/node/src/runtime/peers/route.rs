//! How to reach one node.

use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::time::Duration;

use beamlink_wire::NameMatch;
use beamlink_wire::host::{Plan, is_own_address, peer};
use beamlink_wire::via::{Via, ViaError};
use tokio::net::TcpStream;

use super::dial::{DialError, PeerAddress, connect, host_addresses, reach};
use super::handshake_io::HandshakeFailure;
use super::stream::Stream;
use crate::dist::HandshakeError;
use crate::tls::Tls;
use crate::{Cookie, NodeName, epmd};

/// The settings for connecting to one node: its name, address, cookie, certificates and tunnel.
///
/// [`connect`](crate::connect) finds these settings automatically. Use a route to give them
/// explicitly; it reads nothing from the environment.
///
/// ```no_run
/// # async fn example() -> Result<(), beamlink::Error> {
/// use beamlink::{Cookie, runtime::Route};
///
/// let mut route = Route::new("app@10.1.2.3".parse()?, Cookie::new("clique"));
/// (route.host, route.port) = (Some("localhost".into()), Some(9000));
/// let app = route.connect().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Route {
    /// The name of the node.
    pub node: NodeName,
    /// The host name or address at which to look for it, instead of the host in its name.
    pub host: Option<String>,
    /// The port of this one node, which overrides `ports`.
    pub port: Option<u16>,
    /// How the ports of the cluster's nodes are found. The default is EPMD at its usual port.
    pub ports: PeerAddress,
    /// The cookie.
    pub cookie: Cookie,
    /// A cookie to try if the node refuses the first one.
    pub second_cookie: Option<Cookie>,
    /// The certificates, if the node uses TLS.
    pub tls: Option<Tls>,
    /// A command, such as `ssh`, through which to tunnel the connection. Host names are resolved at
    /// the remote end of the tunnel.
    pub via: Option<Via>,
    /// Whether to accept a node whose name has a different host part than `node`. Set this if
    /// `node` contains an alias or an IP address of the host.
    pub any_host: bool,
    /// Which nodes may answer, unless `any_host` is set.
    #[doc(hidden)]
    pub name_match: NameMatch,
    /// Whether the node runs on this host, or on the host at the remote end of `via`. If so, the
    /// loopback address is tried when the node cannot be reached at its host name.
    pub is_local: bool,
    /// Where to look if the node is not at the first host.
    #[doc(hidden)]
    pub second_host: Option<String>,
    /// The time limit for each step of the connection set-up. The default is 7 s.
    pub setup_time: Duration,
}

impl Route {
    /// Creates a route with the defaults of a BEAM: the port comes from the EPMD on the host in the
    /// node's name.
    pub fn new(node: NodeName, cookie: Cookie) -> Route {
        Route {
            node,
            host: None,
            port: None,
            ports: PeerAddress::Epmd(epmd::DEFAULT_PORT),
            cookie,
            second_cookie: None,
            tls: None,
            via: None,
            any_host: false,
            name_match: NameMatch::Exact,
            is_local: false,
            second_host: None,
            setup_time: Duration::from_secs(7),
        }
    }

    /// Creates the route that `plan` describes.
    #[doc(hidden)]
    pub fn planned(plan: &Plan, cookie: Cookie, tls: Option<Tls>, via: Option<Via>) -> Route {
        let (node, (host, second_host)) = (plan.node(), plan.hosts());
        Route {
            host: Some(host).filter(|host| host != node.host()),
            second_host,
            port: plan.peer.port,
            ports: plan
                .peer_port
                .map_or(PeerAddress::Epmd(plan.epmd_port), PeerAddress::Port),
            name_match: plan.name_match(),
            tls,
            via,
            ..Route::new(node, cookie)
        }
    }

    /// Makes the route refuse a node that is not called `written`, apart from letter case and a
    /// missing domain. It still dials the same host.
    #[doc(hidden)]
    pub fn require_name(&mut self, written: &NodeName) {
        if !NameMatch::Fitting.allows(written, &self.node) {
            self.host = Some(self.host().to_owned());
            self.node = written.clone();
        }
        self.name_match = NameMatch::Fitting;
    }

    /// Returns a route to another node of the same cluster.
    ///
    /// It resets `host`, `port`, `any_host` and `is_local`, and keeps the other settings. The node
    /// must identify itself by exactly this name, so two names never reach the same node.
    pub fn to(&self, node: NodeName) -> Route {
        Route {
            #[cfg(feature = "tls")]
            tls: match node == self.node {
                true => self.tls.clone(),
                false => self.tls.as_ref().map(Tls::for_other_nodes),
            },
            node,
            host: None,
            port: None,
            any_host: false,
            name_match: NameMatch::Exact,
            is_local: false,
            second_host: None,
            ..self.clone()
        }
    }

    /// Opens a stream to the node's port, and returns it with its address. With `via`, the IP
    /// address of a host name is unspecified, because only the remote end of the tunnel resolves
    /// the name.
    pub(crate) async fn open(&self) -> Result<(Stream, SocketAddr), DialError> {
        let address = self.port.map_or(self.ports, PeerAddress::Port);
        let opened = self.open_at(self.host(), address).await;
        let second = self.second_host.as_deref();
        match (opened, second.or(self.is_local.then_some("127.0.0.1"))) {
            (Err(error), Some(second)) if self.may_try(second, &error).await => {
                self.open_at(second, address).await.or(Err(error))
            }
            (opened, _) => opened,
        }
    }

    /// Returns whether to try the host `second`, after dialling the first host has failed with
    /// `error`.
    async fn may_try(&self, second: &str, error: &DialError) -> bool {
        if peer::is_loopback(second) {
            return is_closed(error) || is_unreachable(error);
        }
        // Go on from loopback to `second` only for a node that listens on another address of the
        // same host. So the connection to its port must have failed, and all addresses of `second`
        // must be local. With `via`, the addresses are not checked.
        let is_here = async {
            let addresses = host_addresses(second, 0, self.setup_time).await;
            addresses.is_ok_and(|all| all.iter().all(|it| is_own_address(it.ip())))
        };
        is_closed(error) && (self.via.is_some() || is_here.await)
    }

    /// Calls `connect` with this route. If the node refuses the cookie, calls it once more with
    /// the two cookies swapped.
    pub(crate) async fn with_either_cookie<T, F: Future<Output = Result<T, DialError>>>(
        mut self,
        connect: impl Fn(Route) -> F,
    ) -> Result<T, DialError> {
        use HandshakeError::{CookieDiffers, CookieRefused};

        match (connect(self.clone()).await, &mut self.second_cookie) {
            (Err(DialError::Handshake(failure)), Some(second))
                if matches!(failure.error, CookieDiffers | CookieRefused) =>
            {
                std::mem::swap(&mut self.cookie, second);
                connect(self).await
            }
            (result, _) => result,
        }
    }

    /// Opens another stream to an address that [`Route::open`] has returned.
    pub(super) async fn reopen(&self, address: SocketAddr) -> Result<Stream, DialError> {
        let opened = match &self.via {
            Some(_) => self.open().await,
            None => connect(&self.node, &[address], self.setup_time, self.tls.as_ref()).await,
        };
        Ok(opened?.0)
    }

    /// Begins TLS on `socket`, if the node uses it.
    pub(crate) async fn over(
        &self,
        socket: TcpStream,
        address: SocketAddr,
    ) -> Result<(Stream, SocketAddr), DialError> {
        let stream = Stream::dialled(socket, self.tls.as_ref(), self.node.host(), self.setup_time);
        let failure = |error| HandshakeFailure {
            address,
            peer: Some(self.node.clone()),
            error,
        };
        Ok((stream.await.map_err(failure)?, address))
    }

    /// Returns the host at which the node is looked for first.
    #[doc(hidden)]
    pub fn host(&self) -> &str {
        self.host.as_deref().unwrap_or(self.node.host())
    }

    async fn open_at(
        &self,
        host: &str,
        address: PeerAddress,
    ) -> Result<(Stream, SocketAddr), DialError> {
        let peer = self.node.clone();
        let (via, port) = match (self.via.clone(), address) {
            (Some(via), PeerAddress::Epmd(port) | PeerAddress::Port(port)) => (via, port),
            _ => return reach(&peer, host, address, self.setup_time, self.tls.as_ref()).await,
        };
        let ip = host.parse().unwrap_or(Ipv4Addr::UNSPECIFIED.into());
        let (name, host) = (peer.name().to_owned(), host.to_owned());
        let opening = crate::on_thread(move || {
            let (socket, port) = match address {
                PeerAddress::Epmd(_) => via.connect_to_node(&name, &host, port)?,
                _ => (via.connect(&host, port)?, port),
            };
            // Wrap the tunnel's Unix socket in a `TcpStream`, so that connections need no second
            // kind of stream. It is read and written in the same way, and only lacks an address and
            // TCP's options.
            let socket = std::net::TcpStream::from(OwnedFd::from(socket));
            let socket = socket
                .set_nonblocking(true)
                .and_then(|()| TcpStream::from_std(socket));
            Ok((
                socket.map_err(|error| ViaError::Failed(error.to_string()))?,
                port,
            ))
        });
        match opening.await {
            Ok(Ok((socket, port))) => self.over(socket, SocketAddr::new(ip, port)).await,
            Ok(Err(error)) => Err(DialError::Via { peer, error }),
            Err(error) => {
                let error = ViaError::Failed(error.to_string());
                Err(DialError::Via { peer, error })
            }
        }
    }
}

/// Returns whether the connection to the node's port has failed.
fn is_closed(error: &DialError) -> bool {
    match error {
        DialError::Via { error, .. } => matches!(error, ViaError::Unreachable { .. }),
        error => matches!(error, DialError::Connect { silent: false, .. }),
    }
}

/// Returns whether the host or its EPMD was not reached.
fn is_unreachable(error: &DialError) -> bool {
    use epmd::{AskError, LookupError};

    match error {
        DialError::Via { error, .. } => matches!(error, ViaError::NoEpmd { .. }),
        DialError::Epmd { error, .. } => {
            matches!(error, LookupError::Ask(AskError::Unreachable { .. }))
        }
        error => matches!(error, DialError::Unresolvable { .. }),
    }
}
