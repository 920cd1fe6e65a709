//! The settings of one-shot commands.

use std::net::IpAddr;
use std::time::Duration;

use beamlink::tls::Tls;
use beamlink::{Cookie, NodeName};

use super::error::{Problem, SettingsError};
use super::flags::{Only, Subset};
use super::origin::Origin;
use super::resolve::{self, Resolver};
use super::source::{Sources, Surroundings};
use super::table::{self, Setting};
use super::{Peer, host, peer};

/// The flags of a command that visits a peer.
pub(crate) type VisitFlags = Only<Visiting>;
/// The flags of a command that asks an EPMD.
pub(crate) type AskFlags = Only<Asking>;
/// The flags of an EPMD.
pub(crate) type ServeFlags = Only<Serving>;

pub(crate) struct Visiting;
pub(crate) struct Asking;
pub(crate) struct Serving;

impl Subset for Visiting {
    const SETTINGS: &'static [&'static Setting] = table::VISIT;
}

impl Subset for Asking {
    const SETTINGS: &'static [&'static Setting] = table::ASK_EPMD;
}

impl Subset for Serving {
    const SETTINGS: &'static [&'static Setting] = table::SERVE_EPMD;
}

impl<S> Only<S> {
    /// Returns whether the answer is to be JSON, even if another setting cannot be used: that error is then written as JSON,
    /// too.
    pub(crate) fn want_json(&self, surroundings: &Surroundings) -> bool {
        let flags = &self.flags;
        let sources = Sources::read(flags, surroundings)
            .unwrap_or_else(|_| Sources::without_files(flags, surroundings));
        let found = sources.find(&table::JSON).next();
        found.is_some_and(|found| resolve::switch(found.text()) == Some(true))
    }
}

/// The checked settings of a visit.
#[derive(Debug, Clone)]
pub(crate) struct Visit {
    pub(crate) peer: Peer,
    /// Whether the host of the peer was given. Otherwise it is this one.
    pub(crate) names_host: bool,
    /// Whether another node has listed the peer, which must then answer under exactly this name.
    pub(crate) is_listed: bool,
    /// The flags that a printed command needs to reach the same nodes.
    pub(crate) command_flags: String,
    /// The port of all nodes, if the cluster has no EPMD.
    pub(crate) peer_port: Option<u16>,
    /// The name that stands before each result, if the command runs on several nodes.
    pub(crate) label: Option<NodeName>,
    pub(crate) cookie: Cookie,
    /// Where the cookie came from.
    pub(crate) cookie_origin: Option<Origin>,
    pub(crate) epmd_port: u16,
    /// `None` for plain distribution.
    pub(crate) tls: Option<Tls>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) json: bool,
    pub(crate) log: Option<String>,
    /// Warnings for the user.
    pub(crate) warnings: Vec<String>,
}

impl Visit {
    /// Finds the effective settings of a visit to `node`, which is written as [`peer::parse`] reads it.
    ///
    /// # Errors
    /// The first value that cannot be used, with its source.
    pub(crate) fn resolve(
        node: &str,
        flags: &VisitFlags,
        surroundings: &Surroundings,
    ) -> Result<Visit, SettingsError> {
        let mut from = Resolver::new(&flags.flags, surroundings)?;
        let peer = peer(node, surroundings)?;
        Ok(Visit {
            command_flags: flags.flags.for_command(),
            ..Visit::to(peer, node.contains('@'), &mut from)?
        })
    }

    /// Returns the same settings for another node of the cluster, with its name as the label.
    pub(crate) fn of_listed(&self, node: NodeName) -> Visit {
        Visit {
            label: Some(node.clone()),
            peer: Peer {
                node,
                port: self.peer_port,
                host: None,
            },
            names_host: true,
            is_listed: true,
            ..self.clone()
        }
    }

    /// Reads the settings of a visit to `peer`, and takes the warnings of `from`.
    pub(super) fn to(
        peer: Peer,
        names_host: bool,
        from: &mut Resolver<'_>,
    ) -> Result<Visit, SettingsError> {
        let peer_port = from.peer_port(Some(&peer))?;
        // Without a host, the name is that of a node here. Its certificate may be for the full name of this host, for example.
        let is_here = !names_host && peer.host.is_none();
        let tls = from.tls(Some(&peer.node), is_here)?;
        Ok(Visit {
            peer: peer.or_at(peer_port),
            names_host,
            is_listed: false,
            command_flags: String::new(),
            peer_port,
            label: None,
            epmd_port: from.with_default(&table::EPMD_PORT, resolve::port)?,
            timeout: timeout(from)?,
            json: from.with_default(&table::ANSWER_JSON, resolve::switch)?,
            log: from.optional(&table::QUIET_LOG, resolve::log_filter)?,
            tls,
            // Last, so that a missing cookie file does not hide what else is wrong.
            cookie: from.cookie()?,
            cookie_origin: from.report.origin(&table::COOKIE),
            warnings: std::mem::take(&mut from.warnings),
        })
    }
}

/// The checked settings for asking an EPMD.
#[derive(Debug)]
pub(crate) struct AskEpmd {
    pub(crate) port: u16,
    pub(crate) timeout: Option<Duration>,
    pub(crate) json: bool,
}

impl AskEpmd {
    /// # Errors
    /// As for [`Visit::resolve`].
    pub(crate) fn resolve(
        flags: &AskFlags,
        surroundings: &Surroundings,
    ) -> Result<AskEpmd, SettingsError> {
        let mut from = Resolver::new(&flags.flags, surroundings)?;
        Ok(AskEpmd {
            port: from.with_default(&table::EPMD_PORT, resolve::port)?,
            timeout: timeout(&mut from)?,
            json: from.with_default(&table::ANSWER_JSON, resolve::switch)?,
        })
    }
}

/// The checked settings of an EPMD.
#[derive(Debug)]
pub(crate) struct ServeEpmd {
    pub(crate) port: u16,
    /// All addresses if it is empty.
    pub(crate) addresses: Vec<IpAddr>,
    pub(crate) log: String,
}

impl ServeEpmd {
    /// # Errors
    /// As for [`Visit::resolve`].
    pub(crate) fn resolve(
        flags: &ServeFlags,
        surroundings: &Surroundings,
    ) -> Result<ServeEpmd, SettingsError> {
        let mut from = Resolver::new(&flags.flags, surroundings)?;
        Ok(ServeEpmd {
            port: from.with_default(&table::EPMD_PORT, resolve::port)?,
            addresses: from.epmd_addresses()?,
            log: from.with_default(&table::LOG, resolve::log_filter)?,
        })
    }
}

fn timeout(from: &mut Resolver<'_>) -> Result<Option<Duration>, SettingsError> {
    let seconds = from.optional(&table::TIMEOUT, resolve::seconds)?;
    Ok(seconds.map(Duration::from_secs_f64))
}

/// Reads the node that a command names. See [`peer::parse`].
pub(super) fn peer(text: &str, surroundings: &Surroundings) -> Result<Peer, SettingsError> {
    let peer = peer::parse(text, host::short(&surroundings.hostname));
    peer.map_err(|problem| SettingsError::Value {
        origin: Origin::Argument("NODE"),
        problem: if peer::is_code(text) {
            Problem::Code(text.to_owned())
        } else {
            problem
        },
    })
}
