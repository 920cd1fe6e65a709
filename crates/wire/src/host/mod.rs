//! I/O: finds the nodes that run on a host, and their cookies. The command and `connect` share it.
//!
//! This module and its submodules use these words:
//!
//! - The *far end* is the host or container that the command of `--via` reaches.
//! - The *written* host or name is the one that the user gave for the node to reach.
//! - A *namesake* is a running node with the same name before the `@` as the written one.
//! - The *model* is the running node from which the settings that the user has not given are
//!   copied: ports, certificates and perhaps the cookie. It *lends* them.
//! - The *lender* is a model that the user has chosen with `--settings-of`.
//! - The *entrance* is the node at the far end that serves as the model if no namesake does.
//! - A *clone* is another machine with a node of the same full name, such as a copied VM.
//! - A *foreign* BEAM belongs to a user whom we do not trust.

mod beam;
pub mod file;
pub mod flags;
pub mod peer;
pub mod processes;
mod resolve;
pub mod secret_file;
mod survey;

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};

pub use beam::{Beam, Ports, path_of};
pub use resolve::{Given, Machine, Plan};
pub use survey::{LocateError, Running, Survey};

use crate::epmd::{self, NamesReply, Request};
use crate::name_match::{address, first_label};
use crate::via::{Via, ViaError};
use crate::{Cookie, NodeName};
use secret_file::SecretFileError;
use survey::Lead;

/// The variables with a cookie, of which the first that is set counts.
pub const COOKIE_VARIABLES: &[&str] = &["BEAMLINK_COOKIE", "RELEASE_COOKIE", "EX_ESDB_COOKIE"];
/// The variables with the path of a cookie file.
pub const COOKIE_FILE_VARIABLES: &[&str] = &["BEAMLINK_COOKIE_FILE"];
/// The variables with the port of EPMD.
pub const EPMD_PORT_VARIABLES: &[&str] = &["BEAMLINK_EPMD_PORT", "ERL_EPMD_PORT"];
/// The variables with the port of all nodes of a cluster without EPMD.
pub const PEER_PORT_VARIABLES: &[&str] = &["BEAMLINK_PEER_PORT", "ERL_DIST_PORT"];

/// This host, or the far end of a command.
pub struct Host {
    /// The command, if there is one.
    pub via: Option<Via>,
    /// Its BEAMs.
    pub beams: Vec<Beam>,
    survey: Survey,
}

/// Where a cookie was found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CookiePlace {
    /// The running node of this name has it.
    Node(String),
    /// A BEAM of our user would read this file.
    File(PathBuf),
    /// The running node has the cookie that is also in this file.
    Both(PathBuf),
}

type Found = (Cookie, CookiePlace);

/// What a plan needs from the network. Both functions block.
pub trait Network {
    /// Returns the addresses of `host`.
    fn addresses(host: &str) -> Vec<IpAddr>;
    /// Asks the node at the end of a plan who it is, without a cookie.
    fn ask(plan: &Plan, via: Option<&Via>) -> Option<Answer>;
}

/// What a node tells before it needs a cookie.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// Its name.
    pub name: NodeName,
    /// Its creation, if it has the name that was dialled.
    pub creation: Option<u32>,
    /// Where it has answered.
    pub address: SocketAddr,
}

/// Checks where the name of a local node leads. Returns `Some(true)` if it leads to another
/// machine, as on a cloned VM, and `Some(false)` if it leads to no other node. Returns `None` if
/// the node that answers there may be the local one, reached through NAT.
fn has_clone<N: Network>(mut plan: Plan) -> Option<bool> {
    let Some(written) = N::ask(&plan, None) else {
        // No node has answered. Still count the host as another machine if the node's port or that
        // of EPMD accepts a connection there, as the ports of a frozen node do.
        let ports = [plan.peer.port.or(plan.peer_port), Some(plan.epmd_port)];
        let is_open = |address: IpAddr| {
            let open = |port| TcpStream::connect_timeout(&(address, port).into(), epmd::TIME_LIMIT);
            ports.into_iter().flatten().any(|port| open(port).is_ok())
        };
        return Some(N::addresses(plan.peer.node.host()).into_iter().any(is_open));
    };
    plan.machine = Machine::This;
    is_clone(&written, N::ask(&plan, None).as_ref())
}

/// Compares `written`, the answer to the name that the user wrote, with the answer of the `local`
/// node. Returns `Some(true)` if they are different nodes. Equal answers prove the same node only
/// if `written` came from loopback, and otherwise the result is `None`: nodes that start in the
/// same second have the same creation, and may have the same port.
fn is_clone(written: &Answer, local: Option<&Answer>) -> Option<bool> {
    let identity = |node: &Answer| (node.name.clone(), node.creation, node.address.port());
    match local.map(identity) == Some(identity(written)) {
        true => written.address.ip().is_loopback().then_some(false),
        false => Some(true),
    }
}

impl Host {
    /// Lists the BEAMs at the far end of `via`, or else those of this host, which is `hostname`.
    pub fn new(via: Option<Via>, hostname: &str) -> Host {
        let (name, beams) = match &via {
            Some(via) => (via.far_end().hostname.as_str(), Beam::at_far_end(via)),
            None => (hostname, Beam::running(Path::new("/proc"))),
        };
        let mut survey = Survey {
            name: first_label(name).to_owned(),
            is_far_end: via.is_some(),
            command: via.as_ref().map_or(Some(""), Via::shown).map(str::to_owned),
            ..Survey::default()
        };
        for beam in beams.iter().cloned() {
            let (name, port) = (beam.flags.name().map(str::to_owned), beam.flags.epmd_port());
            match name {
                Some(name) => survey.nodes.push(Running::new(&name, Some(beam), port)),
                None if beam.is_shell => {}
                None => survey.nameless.push(beam),
            }
        }
        Host { via, beams, survey }
    }

    /// Finds out what the command lines leave open about the nodes in `given`, and then calls
    /// [`Survey::resolve`].
    ///
    /// # Errors
    /// See [`LocateError`].
    pub fn plan<N: Network>(&mut self, given: &Given<'_>) -> Result<Plan, LocateError> {
        let texts = [Some(given.node), given.settings_of].into_iter().flatten();
        let peers: Vec<_> = texts
            .map(|it| peer::parse(it, &self.survey.name).ok())
            .collect();
        self.add_late_nodes(&peers, given.epmd_port);
        let is_unusual = |node: &Running| node.epmd_port != epmd::DEFAULT_PORT;
        let needs_epmd = given.epmd_port.is_none() && self.survey.nodes.iter().any(is_unusual);
        self.survey.has_usual_epmd = needs_epmd && self.registered(epmd::DEFAULT_PORT).is_some();
        let written = peers.first().and_then(Option::as_ref);
        self.survey.lead = written.map_or(Lead::Elsewhere, |peer| self.lead::<N>(peer, given));
        for peer in peers.iter().flatten() {
            self.ask_names::<N>(peer, given);
        }
        let plan = self.survey.resolve(given)?;
        if plan.has_borrowed_port && self.leads_to_other_machine::<N>(&plan) {
            let mut survey = self.survey.clone();
            survey.is_other_machine = true;
            return survey.resolve(given);
        }
        let is_own_cookie = plan.takes_cookie && given.settings_of.is_none() && self.via.is_none();
        if !is_own_cookie || plan.machine != Machine::WrittenOrThis {
            return Ok(plan);
        }
        let mut survey = self.survey.clone();
        survey.has_clone = has_clone::<N>(plan);
        survey.resolve(given)
    }

    /// Returns whether the host that the user wrote is known to be another machine. That needs an
    /// answer from a node there whose name no node of this host has. A remote address alone proves
    /// nothing, because it may lead back here through NAT.
    fn leads_to_other_machine<N: Network>(&self, plan: &Plan) -> bool {
        if self.via.is_none()
            && N::addresses(plan.peer.node.host())
                .into_iter()
                .any(is_own_address)
        {
            return false;
        }
        let is_here = |name: &NodeName| self.survey.at(None).any(|node| node.is_called(name));
        N::ask(plan, self.via.as_ref()).is_some_and(|answer| !is_here(&answer.name))
    }

    /// Returns the flags that a printed command needs; see [`Survey::flags`].
    pub fn flags(&self, plan: &Plan, given: &Given<'_>, has_its_files: bool) -> Vec<String> {
        self.survey.flags(plan, given, has_its_files)
    }

    /// Returns the cookie of the node that has taken the place of `old`.
    pub fn cookie_after(&mut self, old: &Running) -> Option<Cookie> {
        self.add_late_nodes(&[None], Some(old.epmd_port));
        let nodes = self.survey.at(Some(old.epmd_port));
        let mut nodes = nodes.filter(|it| it.alive_name() == old.alive_name() && it.is_readable());
        let node = nodes.find(|it| it.fixed_port() == old.fixed_port())?;
        node.beam.as_ref()?.cookie(self.via.as_ref())
    }

    fn lead<N: Network>(&self, peer: &peer::Peer, given: &Given<'_>) -> Lead {
        let (name, host) = (peer.node.name(), peer.node.host());
        let has_namesake = self.survey.at(None).any(|it| it.alive_name() == name);
        // If the user has given a cookie and a loopback host, do not assume that the local node is
        // meant. The cookie may be for another node, whose port is forwarded to loopback.
        let may_be_forwarded = given.has_cookie && peer::is_loopback(host);
        let is_open = self.via.is_none() && peer.host.is_none() && !self.survey.is_own_host(host);
        if !has_namesake || !is_open || may_be_forwarded {
            return Lead::Elsewhere;
        }
        match &N::addresses(host)[..] {
            [] => Lead::Nowhere,
            all if all.iter().copied().all(is_own_address) => Lead::Here,
            _ => Lead::Elsewhere,
        }
    }

    /// Adds the nodes that have no name on their command line, by asking EPMD. Does nothing if all
    /// `peers` are already known.
    fn add_late_nodes(&mut self, peers: &[Option<peer::Peer>], epmd_port: Option<u16>) {
        let usual = epmd_port.unwrap_or(epmd::DEFAULT_PORT);
        let is_known = |peer: &peer::Peer| {
            let mut nodes = self.survey.at(Some(usual));
            nodes.any(|node| node.alive_name() == peer.node.name())
        };
        if peers.iter().all(|peer| peer.as_ref().is_some_and(is_known)) {
            return;
        }
        let own = self.survey.nameless.iter();
        let own = own.filter(|it| it.other_user.is_none() && epmd_port.is_none());
        let ports = own.map(|beam| beam.flags.epmd_port()).chain([usual]);
        for port in BTreeSet::from_iter(ports) {
            self.add_registered(port);
        }
    }

    /// Returns the cookies to try if the user has given none: that of the running node, and
    /// `default`. A node can change its cookie after its start.
    ///
    /// # Errors
    /// Fails if there is neither.
    pub fn cookies(
        &self,
        plan: &Plan,
        default: Result<(Cookie, PathBuf), SecretFileError>,
    ) -> Result<(Found, Option<Found>), LocateError> {
        let model = plan.model.as_ref().filter(|_| plan.takes_cookie);
        let found = model.and_then(|node| {
            let cookie = node.beam.as_ref()?.cookie(self.via.as_ref())?;
            Some((cookie, CookiePlace::Node(node.name.clone())))
        });
        match (found, default) {
            (None, Ok((cookie, path))) => Ok(((cookie, CookiePlace::File(path)), None)),
            (Some(found), Err(_)) => Ok((found, None)),
            (Some(found), Ok((cookie, path))) => Ok(match found.0 == cookie {
                true => ((cookie, CookiePlace::Both(path)), None),
                false => (found, Some((cookie, CookiePlace::File(path)))),
            }),
            (None, Err(error)) => {
                if let Some(other) = &plan.other_namesake {
                    return Err(LocateError::NoCookie(format!(
                        "found no node {} on this host, only {other}, which is another node: \
                         write that name if you mean it",
                        plan.text
                    )));
                }
                let unread = model.map(|it| format!("cannot read the cookie file of {}", it.name));
                Err(LocateError::NoCookie(
                    error.with_hint(unread.or(plan.hint.clone())),
                ))
            }
        }
    }

    /// Adds the nodes whose names only the EPMD at `epmd_port` knows. The command lines do not show
    /// all names: RabbitMQ becomes a node after its start, and macOS has no `/proc`.
    fn add_registered(&mut self, epmd_port: u16) {
        let mut nameless = self.survey.nameless.clone();
        nameless.retain(|beam| beam.flags.epmd_port() == epmd_port);
        if nameless.is_empty() && cfg!(target_os = "linux") {
            return;
        }
        let mut names = self.registered(epmd_port).unwrap_or_default();
        names.retain(|(name, _)| {
            self.survey
                .at(Some(epmd_port))
                .all(|it| it.alive_name() != name)
        });
        if names.is_empty() {
            return;
        }
        let ports: Vec<_> = nameless
            .iter()
            .map(|it| it.ports(self.via.as_ref()))
            .collect();
        for (name, port) in names {
            let mut possible: Vec<_> = nameless.iter().zip(&ports).collect();
            possible.retain(|(_, it)| it.as_ref().is_none_or(|it| it.numbers.contains(&port)));
            let mut certain = possible.clone();
            certain.retain(|(_, it)| it.as_ref().is_some_and(|it| it.are_certain));
            let beam = match (&certain[..], &possible[..]) {
                ([(beam, _)], _) | (_, [(beam, _)]) => Some((*beam).clone()),
                // Skip the name if none of the unnamed BEAMs listens on its port. The node is then
                // not a BEAM of this host.
                (_, []) if !nameless.is_empty() => continue,
                _ => None,
            };
            self.survey.nameless.retain(|it| Some(it) != beam.as_ref());
            self.survey.nodes.push(Running::new(&name, beam, epmd_port));
        }
    }

    /// Finds out the full names of the local nodes that may be `peer`, by connecting to them. It
    /// asks only nodes whose host is unknown and could change the choice of the node.
    fn ask_names<N: Network>(&mut self, peer: &peer::Peer, given: &Given<'_>) {
        if peer.host.is_some() || peer.port.is_none() && self.survey.is_own_host(peer.node.host()) {
            return;
        }
        let via = self.via.as_ref();
        for at in 0..self.survey.nodes.len() {
            let node = &self.survey.nodes[at];
            let counts = given.epmd_port.is_none_or(|port| port == node.epmd_port);
            let is_open = node.host.is_none() && node.alive_name() == peer.node.name();
            if !counts || !is_open || !self.may_be(node, peer, given) {
                continue;
            }
            // Use a port that the user has given only if this BEAM listens on it. Any other port
            // may be forwarded to another node.
            let ports = || node.beam.as_ref()?.ports(via);
            let is_own = |port: &u16| ports().is_some_and(|ports| ports.numbers.contains(port));
            let plan = self.survey.resolve(&Given {
                node: &node.name,
                epmd_port: Some(node.epmd_port),
                peer_port: peer.port.or(given.peer_port).filter(is_own),
                ..Given::default()
            });
            let answer = plan.ok().and_then(|plan| N::ask(&plan, via));
            let answer = answer.filter(|answer| answer.name.name() == peer.node.name());
            self.survey.nodes[at].host = answer.map(|answer| answer.name.host().to_owned());
        }
    }

    /// Returns whether `node` must be asked for its full name to tell if it is `peer`. This avoids
    /// asking where possible, because that costs a connection.
    fn may_be(&self, node: &Running, peer: &peer::Peer, given: &Given<'_>) -> bool {
        let Some(beam) = &node.beam else { return false };
        let (host, lead) = (peer.node.host(), self.survey.lead);
        // Ask if the command line does not show the host in the node's name. A name that was set at
        // run time can have any host, and `-name app` adds a domain to this host's name.
        let is_near = lead == Lead::Here || self.survey.is_own_host(first_label(host));
        if beam.flags.name().is_none() || is_near && (!node.has_short_name() || peer.port.is_some())
        {
            return true;
        }
        // Otherwise `erl` has normally completed the node's name with this host's name. But in a
        // container, or after the host was renamed, the name may have another host. So also ask the
        // node for its name if `host` is not an IP address, and has the same form (short or long).
        address(host).is_none()
            && node.has_short_name() != host.contains('.')
            && match &self.via {
                // Do not ask if the far end has only one node and can reach the EPMD of the written
                // host. That node's settings are then used, whatever its name is.
                Some(via) => {
                    self.survey.only(given).is_err() || via.names(host, node.epmd_port).is_err()
                }
                None => !given.has_cookie || lead == Lead::Nowhere,
            }
    }

    /// Returns the names and ports that an EPMD of the host knows, or `None` if none answers.
    fn registered(&mut self, epmd_port: u16) -> Option<Vec<(String, u16)>> {
        match self
            .via
            .as_ref()
            .map(|via| via.names("127.0.0.1", epmd_port))
        {
            Some(Err(ViaError::NoEpmd { .. })) => return None,
            Some(names) => {
                return Some(
                    names
                        .map_err(|it| self.survey.via_error = Some(it))
                        .unwrap_or_default(),
                );
            }
            None => {}
        }
        let address = (Ipv4Addr::LOCALHOST, epmd_port).into();
        let mut socket = TcpStream::connect_timeout(&address, epmd::TIME_LIMIT).ok()?;
        let mut names = || {
            socket.set_read_timeout(Some(epmd::TIME_LIMIT)).ok()?;
            socket.write_all(&Request::Names.encode().ok()?).ok()?;
            let mut reply = Vec::new();
            (&socket).take(1 << 20).read_to_end(&mut reply).ok()?;
            Some(NamesReply::decode(&reply).ok()?.nodes)
        };
        Some(names().unwrap_or_default())
    }
}

/// Returns the name of this host, or nothing if the system does not tell.
pub fn name() -> String {
    let name = hostname::get().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

/// Returns whether `address` belongs to this host.
pub fn is_own_address(address: IpAddr) -> bool {
    let interfaces = || if_addrs::get_if_addrs().unwrap_or_default();
    address.is_loopback() || interfaces().iter().any(|it| it.ip() == address)
}
