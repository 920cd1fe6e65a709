//! Connects to one node with the settings that the environment and the running nodes give.
//!
//! A *lasting* visitor is one that reconnects after it has lost its connection.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;
use std::{env, fmt};

use beamlink_wire::host::secret_file::{self, Access};
use beamlink_wire::host::{self, Given, Host, LocateError, Machine, Network, Plan, peer};
use beamlink_wire::via::{LoginPace, Via};
use futures_util::future::{BoxFuture, FutureExt as _};

use super::substitute::refuse_substitute;
use super::visitor::Visitor;
use crate::dist::HandshakeError;
use crate::runtime::{
    Claim, ConnectError, DialError, Route, Runtime, Target, ask_name_by, host_addresses,
    lasting_host,
};
use crate::tls::Tls;
use crate::{Cookie, NodeName};

/// The time limit of each step while a node of the host is asked for its name.
const ASK_LIMIT: Duration = Duration::from_secs(3);

/// Connects to one node, to call it or to probe it.
///
/// ```no_run
/// # async fn example() -> Result<(), beamlink::Error> {
/// let app = beamlink::connect("app@host").await?;
/// let sum: i64 = app.apply("Elixir.Enum", "sum", (vec![1, 2],)).await?;
/// # Ok(())
/// # }
/// ```
///
/// `node` is a long or a short `name@host`, the `name` of a node on this host, or `.` for the only
/// node of this host. The host decides the machine, and the part before the `@` the node there.
/// `name@host=port` and `name@host=address:port` bypass EPMD, and `name@host=address` asks the EPMD
/// at that address. If the node at that address has another name and is itself connected to
/// `name@host`, the address is stale, and `connect` fails.
///
/// The cookie comes from the first of these that is set: [`Connect::cookie`], or the environment
/// variables `BEAMLINK_COOKIE`, `BEAMLINK_COOKIE_FILE` (the path of a file), `RELEASE_COOKIE` and
/// `EX_ESDB_COOKIE`.
///
/// If none is set, `connect` tries the cookie with which the node was started, and
/// `~/.erlang.cookie`. It can read the node's cookie only if the node runs on this host as the same
/// user. If such a node uses TLS, `connect` also uses its certificates.
///
/// The program opens no port and does not join the cluster, and many copies can run at once.
///
/// # Errors
/// Awaiting the result fails with a [`ConnectError`].
pub fn connect(node: &str) -> Connect {
    Connect {
        node: node.to_owned(),
        cookie: None,
        epmd_port: None,
        tls: None,
        via: None,
        reconnects: false,
        allows_down: false,
    }
}

/// A connection that is opened once it is awaited. [`connect`] returns it.
#[derive(Clone)]
#[must_use = "nothing is connected unless it is awaited"]
pub struct Connect {
    node: String,
    cookie: Option<Cookie>,
    epmd_port: Option<u16>,
    tls: Option<Tls>,
    via: Option<String>,
    reconnects: bool,
    allows_down: bool,
}

impl Connect {
    /// Uses this cookie, and no other.
    pub fn cookie(mut self, cookie: impl Into<Cookie>) -> Connect {
        self.cookie = Some(cookie.into());
        self
    }

    /// Sets the port of EPMD. The default is the environment variable `BEAMLINK_EPMD_PORT`, then
    /// `ERL_EPMD_PORT`, then 4369.
    pub fn epmd_port(mut self, port: u16) -> Connect {
        self.epmd_port = Some(port);
        self
    }

    /// Connects over TLS with these certificates.
    pub fn tls(mut self, tls: Tls) -> Connect {
        self.tls = Some(tls);
        self
    }

    /// Tunnels the connection through the stdin and stdout of `command`, such as `ssh host`.
    ///
    /// The node and its cookie are looked up at the far end of the tunnel. A shell interprets
    /// `command`, so do not build it from untrusted input.
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), beamlink::Error> {
    /// let shop = beamlink::connect(".").via("kubectl exec -i shop-0 --").await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn via(mut self, command: &str) -> Connect {
        self.via = Some(command.to_owned());
        self
    }

    /// Lets the visitor connect again at its next call after the connection was lost, so that it
    /// can live as long as a web server. It finds the node and its cookie anew each time.
    ///
    /// That holds for its [runtime](Visitor::runtime), too, whose processes live on, and so for a
    /// store that was opened through it. Leave the connection to this node to the visitor, and do
    /// not dial it through the runtime. For dials of other nodes, the runtime gets the cookie of
    /// each new connection, and keeps the certificates of the first.
    ///
    /// No call is repeated. Calls that were under way fail. Those made while the node is down fail
    /// with `NotSent`, which has the error of the last attempt to connect. All callers share one
    /// attempt, and the next begins half a second later at the earliest. Through ssh, each attempt
    /// is a login, so repeat a failed call only every 10 s if the server limits logins.
    ///
    /// While process groups or a PubSub subscription run on its runtime, the visitor reconnects
    /// without a call. Their `broadcast` and `ready` fail while the node is down, and local members
    /// get nothing then.
    ///
    /// If a later deployment adds `net_kernel:allow/1` without loopback, the node refuses the
    /// visitor. Restart the program then, so that it takes the node's host into its name.
    ///
    /// A node that has restarted has forgotten the program's processes, so the visitor logs a
    /// warning if there are any. Each must subscribe again, as this one does at the server `feed`:
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// use beamlink::runtime::{Body, Process, Received};
    /// use beamlink::{Visitor, term::Term};
    ///
    /// async fn follow(app: Visitor, mut process: Process, mut handle: impl FnMut(Body)) {
    ///     let request = (Term::atom("subscribe"), process.pid().clone());
    ///     loop {
    ///         // The monitor comes first, so that no restart of the server goes unnoticed.
    ///         let monitor = process.monitor(("feed", app.peer()).into());
    ///         let subscribed = app.call_server::<Term>("feed", &request, Duration::from_secs(5));
    ///         if subscribed.await.is_ok() {
    ///             loop {
    ///                 match process.receive().await {
    ///                     Received::Message(body) => handle(body),
    ///                     Received::Down { reference, .. } if reference == monitor => break,
    ///                     _ => {}
    ///                 }
    ///             }
    ///         }
    ///         process.demonitor(&monitor);
    ///         tokio::time::sleep(Duration::from_secs(1)).await;
    ///     }
    /// }
    /// ```
    pub fn reconnect(mut self) -> Connect {
        self.reconnects = true;
        self
    }

    /// Lets the visitor [reconnect](Connect::reconnect), and start while its node is down, so that
    /// a service can start before the node.
    ///
    /// The first attempt is awaited. If it fails with a [transient](crate::Error::is_transient)
    /// error, that is logged, and the next call tries again. Other errors, such as a wrong cookie,
    /// are returned.
    ///
    /// Write a long node name in full. Otherwise the visitor's own name is short, and the node logs
    /// an error whenever it sends to the visitor between two connections.
    pub fn allow_down(mut self) -> Connect {
        self.allows_down = true;
        self.reconnect()
    }

    async fn connect_lasting(self) -> Result<Visitor, ConnectError> {
        match self.connect_first().await {
            Err(error) if self.allows_down && error.is_transient() => {
                crate::log!(warn, "cannot connect to {} yet: {error}", self.node);
                // Use a random name with the node's own host, which is the safe choice while the
                // node is down. Only the node could tell us whether a clone of this machine already
                // has our usual name, and whether its `net_kernel:allow/1` admits any other host.
                let route = self.written_route()?;
                self.lasting_visitor(&route, route.node.host(), Claim::random())
            }
            connected => connected,
        }
    }

    /// Makes the first connection of a visitor that reconnects.
    async fn connect_first(&self) -> Result<Visitor, ConnectError> {
        let first = Connect {
            reconnects: false,
            ..self.clone()
        };
        let route = first.find_route().await?;
        let (mut host, mut claim) = (lasting_host(&route.node), Claim::lasting());
        let mut is_random = false;
        loop {
            let visitor = self.lasting_visitor(&route, host, claim)?;
            let Err(error) = visitor.connect_first().await else {
                return self.checked(visitor).await;
            };
            let DialError::Handshake(failure) = &error else {
                return Err(error.into());
            };
            drop(visitor);
            match failure.error {
                // Retry with a random name. The peer has a connection under ours (`Alive`), or is
                // dialling it (`Nok`), because of our previous run or of a clone of this machine.
                HandshakeError::Alive | HandshakeError::Nok if !is_random => is_random = true,
                // The peer's `net_kernel:allow/1` refuses our loopback name. Retry with the peer's
                // own host in our name, which the list may allow.
                HandshakeError::NotAllowed if host != route.node.host() => host = route.node.host(),
                _ => return Err(error.into()),
            }
            claim = match is_random {
                true => Claim::random(),
                false => Claim::lasting(),
            };
        }
    }

    fn lasting_visitor(
        &self,
        route: &Route,
        host: &str,
        claim: (u64, Claim),
    ) -> Result<Visitor, ConnectError> {
        let pace = self.via.as_deref().map(LoginPace::of).unwrap_or_default();
        Visitor::reconnecting(route.clone(), host, claim, Box::new(self.clone()), pace)
    }

    /// Returns `visitor`, unless it has reached another node than the written one.
    async fn checked(&self, visitor: Visitor) -> Result<Visitor, ConnectError> {
        self.check(visitor.runtime(), visitor.peer()).await?;
        Ok(visitor)
    }

    /// Returns a placeholder route for a node that cannot be reached yet. It has no cookie, and
    /// only the name that the user gave, or `nonode` for `.`.
    fn written_route(&self) -> Result<Route, ConnectError> {
        let name = if self.node == "." {
            "nonode"
        } else {
            &self.node
        };
        let peer = peer::parse(name, "localhost").map_err(invalid)?;
        Ok(Route::new(peer.node, Cookie::new("")))
    }

    async fn find_route(self) -> Result<Route, ConnectError> {
        let route = tokio::task::spawn_blocking(|| self.plan_route()).await;
        route.map_err(invalid)?
    }

    fn plan_route(self) -> Result<Route, ConnectError> {
        let via = self
            .via
            .map(|command| Via::open(&command, None))
            .transpose()?;
        let mut host = Host::new(via, &host::name());
        let cookie = self.cookie.map(Ok).or_else(given_cookie).transpose()?;
        let (epmd_port, peer_port) = match self.epmd_port {
            Some(port) => (Some(port), None),
            None => (
                port_in(host::EPMD_PORT_VARIABLES)?,
                port_in(host::PEER_PORT_VARIABLES)?,
            ),
        };
        let given = Given {
            node: &self.node,
            settings_of: None,
            epmd_port,
            asks_epmd: self.epmd_port.is_some(),
            peer_port,
            has_cookie: cookie.is_some(),
        };
        let plan = host.plan::<Route>(&given).map_err(|error| match error {
            LocateError::NoNode(host) => ConnectError::NoNode(host),
            error => invalid(error),
        })?;
        let (cookie, second_cookie) = match cookie {
            Some(cookie) => (cookie, None),
            None => {
                let [home, config] = ["HOME", "XDG_CONFIG_HOME"]
                    .map(|name| variable(&[name]).map(|(_, path)| PathBuf::from(path)));
                let default = secret_file::default_cookie(home.as_deref(), config.as_deref());
                let is_here = plan.machine == Machine::This || host.via.is_some();
                let is_awaited = self.reconnects || self.allows_down && is_here;
                let (first, second) = match host.cookies(&plan, default) {
                    // No cookie was found, and the node from which we would read it is not running.
                    // Return the transient error `NoNode`, so that the visitor tries again: the
                    // cookie can be read once the node runs.
                    Err(_) if is_awaited && plan.model.is_none() => {
                        let host = plan.peer.node.host();
                        let place = format!("{host}: without one, a cookie must be set");
                        return Err(ConnectError::NoNode(place));
                    }
                    cookies => cookies.map_err(invalid)?,
                };
                (first.0, second.map(|(cookie, _)| cookie))
            }
        };
        // Use the certificates of the running node only if no separate address was given, or with
        // `via`. A node at another address may merely have the same name as the local one.
        let tls = match self.tls {
            None if plan.peer.host.is_none() || host.via.is_some() => {
                tls_of(&plan, host.via.as_ref(), plan.is_own_model())?
            }
            tls => tls,
        };
        let mut route = Route {
            second_cookie,
            ..Route::planned(&plan, cookie, tls, host.via)
        };
        // Treat each program as one that runs code, because every visitor can.
        if let Some(name) = &plan.required_name {
            route.require_name(name);
        }
        Ok(route)
    }
}

impl Target for Connect {
    fn route(&self) -> BoxFuture<'_, Result<Route, ConnectError>> {
        self.clone().find_route().boxed()
    }

    fn check<'a>(
        &'a self,
        runtime: &'a Runtime,
        found: &'a NodeName,
    ) -> BoxFuture<'a, Result<(), DialError>> {
        Box::pin(async move {
            match self.written_route() {
                Ok(written) if self.node.contains('@') => {
                    refuse_substitute(runtime, found, &written.node, written.setup_time).await
                }
                _ => Ok(()),
            }
        })
    }
}

#[doc(hidden)]
impl Network for Route {
    fn addresses(host: &str) -> Vec<IpAddr> {
        let found = block_on(host_addresses(host, 0, ASK_LIMIT)).and_then(Result::ok);
        found.iter().flatten().map(SocketAddr::ip).collect()
    }

    fn ask(plan: &Plan, via: Option<&Via>) -> Option<host::Answer> {
        // Ask despite `crl_check`, because this handshake verifies nothing and carries no secret.
        let tls = tls_of(plan, via, true).ok()?;
        let mut route = Route::planned(plan, Cookie::new(""), tls, via.cloned());
        route.setup_time = ASK_LIMIT;
        let (name, address, creation) = block_on(ask_name_by(route))?.ok()?;
        Some(host::Answer {
            name,
            creation,
            address,
        })
    }
}

impl Route {
    /// Asks the node that this route leads to for its name, by a handshake that is not completed.
    /// Returns the name and the address that has answered, or `None` if no node does.
    #[doc(hidden)]
    pub async fn ask_name(&self) -> Option<(NodeName, SocketAddr)> {
        let mut route = self.clone();
        route.setup_time = ASK_LIMIT;
        let (name, address, _) = ask_name_by(route).await.ok()?;
        Some((name, address))
    }
}

fn block_on<T>(future: impl Future<Output = T>) -> Option<T> {
    crate::block_on(&mut tokio::runtime::Builder::new_current_thread(), future).ok()
}

/// Leaves out the command, which may contain a token.
impl fmt::Debug for Connect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Connect").field(&self.node).finish()
    }
}

impl IntoFuture for Connect {
    type Output = Result<Visitor, ConnectError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            if self.reconnects {
                return self.connect_lasting().await;
            }
            let visitor = self.clone().find_route().await?.connect().await?;
            self.checked(visitor).await
        })
    }
}

/// Returns the first of these variables that is not empty, with its value.
fn variable(names: &[&'static str]) -> Option<(&'static str, String)> {
    let value = |name| Some(env::var_os(name)?.to_string_lossy().into_owned());
    names
        .iter()
        .find_map(|name| Some((*name, value(name).filter(|it| !it.is_empty())?)))
}

fn port_in(names: &[&'static str]) -> Result<Option<u16>, ConnectError> {
    let parse = |(name, text): (_, String)| {
        peer::port(text.trim()).ok_or_else(|| invalid(format!("{name}: {text:?} is not a port")))
    };
    variable(names).map(parse).transpose()
}

fn given_cookie() -> Option<Result<Cookie, ConnectError>> {
    let (own, others) = host::COOKIE_VARIABLES.split_at(1);
    let (name, text) = variable(&[own, host::COOKIE_FILE_VARIABLES, others].concat())?;
    let cookie = if host::COOKIE_FILE_VARIABLES.contains(&name) {
        let read = secret_file::cookie(text.as_ref(), Access::Any);
        read.map(|(cookie, _)| cookie)
            .map_err(|error| error.to_string())
    } else {
        let rule = || "a cookie must have 1 to 255 characters, all of them Latin-1".to_owned();
        secret_file::latin1(&text).map(Cookie::new).ok_or_else(rule)
    };
    Some(cookie.map_err(|why| invalid(format!("{name}: {why}"))))
}

/// Reads the certificates of the running node from which `plan` copies missing settings (its
/// `model`). Returns `None` if there is no such node, or if it does not use TLS. Its
/// `crl_check` is refused, unless `is_for_model` says that the certificates are for that node.
#[cfg(feature = "tls")]
fn tls_of(plan: &Plan, via: Option<&Via>, is_for_model: bool) -> Result<Option<Tls>, ConnectError> {
    let Some((beam, Ok(Some(flags)))) = plan.model_beam().map(|it| (it, it.flags.tls())) else {
        return Ok(None);
    };
    let options = flags.read(via, |path| host::path_of(&beam.process, path, via));
    let mut options = options.map_err(invalid)?.only_dials();
    if is_for_model {
        options = options.for_their_node();
    }
    if plan.takes_any_certificate() {
        options = options.default_server_name(crate::tls::ServerName::Disabled);
    }
    let tls = options.load().map_err(invalid)?;
    for warning in tls.warnings() {
        crate::log!(warn, "{warning}");
    }
    Ok(Some(tls))
}

#[cfg(not(feature = "tls"))]
fn tls_of(plan: &Plan, _: Option<&Via>, _: bool) -> Result<Option<Tls>, ConnectError> {
    match plan.model_beam().map(|beam| beam.flags.tls()) {
        Some(Ok(Some(_))) => Err(invalid(
            "the node uses TLS: turn on beamlink's feature `tls`",
        )),
        _ => Ok(None),
    }
}

fn invalid(why: impl ToString) -> ConnectError {
    ConnectError::Settings(why.to_string())
}
