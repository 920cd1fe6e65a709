//! What runs on a host, and how messages describe it.

use super::Beam;
use super::peer::{Peer, PeerError};
use crate::epmd::DEFAULT_PORT;
use crate::name_match::{address, domain, first_label, is_same};
use crate::shell::quoted;
use crate::via::ViaError;
use crate::{NodeName, is_of_guest, is_of_visitor};

/// The most nodes that a hint describes.
const MOST_DESCRIBED: usize = 5;

/// Why there is no route to a node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LocateError {
    /// The text is not a node.
    #[error(transparent)]
    Peer(#[from] PeerError),
    /// The host has no node. Contains its name, and what runs there.
    #[error("found no node of this user on {0}")]
    NoNode(String),
    /// This host has all these nodes.
    #[error("{0} has several nodes, so name one of them: {names}", names = .1.join(", "))]
    Several(String, Vec<String>),
    /// The host, described as for `NoNode`, does not have that node.
    #[error("cannot read the settings of {1}: found no such node on {0}")]
    NotRunning(String, String),
    /// No cookie was given or found.
    #[error("{0}")]
    NoCookie(String),
}

/// What was found on this host, or at the far end of a command.
#[derive(Debug, Clone, Default)]
pub struct Survey {
    /// The host name up to its first dot.
    pub(super) name: String,
    pub(super) is_far_end: bool,
    /// The command of `--via`, for use in messages. It is empty for this host, and `None` if it may
    /// contain a secret.
    pub(super) command: Option<String>,
    pub(super) nodes: Vec<Running>,
    /// The BEAMs that are not known to have a name.
    pub(super) nameless: Vec<Beam>,
    /// The error, if the EPMD at the far end could not be asked for the names of the `nameless`
    /// BEAMs.
    pub(super) via_error: Option<ViaError>,
    /// Whether an EPMD answers on the default port. This is checked only if some node uses another
    /// EPMD port.
    pub(super) has_usual_epmd: bool,
    /// Where the host that the user wrote leads. It is resolved only if a node of this host has the
    /// same name before the `@`.
    pub(super) lead: Lead,
    /// Whether the name that the user wrote, although a local node has it, leads to another
    /// machine. This is checked only if the local node's cookie would be used. It is `None` if it
    /// was not checked, or cannot be told.
    pub(super) has_clone: Option<bool>,
    /// Whether the host that the user wrote is known to be another machine. This is checked only if
    /// the port would be copied from a local node that is not the one meant.
    pub(super) is_other_machine: bool,
}

/// What a host name resolves to: this host, nothing, or another machine.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Lead {
    Here,
    Nowhere,
    /// The name resolves to another machine, or it was not resolved here, as with `--via`.
    #[default]
    Elsewhere,
}

/// A node that runs on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Running {
    /// The name by which it was started, or else the one in EPMD. It may lack the host.
    pub name: String,
    /// The host in its name, if that is known.
    pub(super) host: Option<String>,
    /// Its process, if that is known.
    pub beam: Option<Beam>,
    pub(super) epmd_port: u16,
    /// Whether the argument `.`, which means the only node of the host, may select this node. It is
    /// false for remote shells and for beamlink's own nodes.
    pub(super) is_listed: bool,
}

impl Running {
    pub(super) fn new(name: &str, beam: Option<Beam>, epmd_port: u16) -> Running {
        let (alive, host) = name.split_once('@').unwrap_or((name, ""));
        let is_guest = is_of_guest(alive) && beam.is_none();
        let is_shell = beam
            .as_ref()
            .is_some_and(|it| it.is_shell || !it.flags.listens());
        Running {
            name: if host.is_empty() { alive } else { name }.to_owned(),
            host: Some(host.to_owned()).filter(|host| !host.is_empty()),
            is_listed: !is_shell && !is_guest && !is_of_visitor(alive) && alive != "undefined",
            beam,
            epmd_port,
        }
    }

    /// Returns the part of its name before the `@`.
    pub(super) fn alive_name(&self) -> &str {
        self.name.split('@').next().unwrap_or(&self.name)
    }

    /// Returns its name with the host, if that is known.
    pub fn full_name(&self) -> Option<NodeName> {
        NodeName::new(&format!("{}@{}", self.alive_name(), self.host.as_ref()?)).ok()
    }

    pub(super) fn is_called(&self, name: &NodeName) -> bool {
        let own = self.full_name();
        own.is_some_and(|own| own.name() == name.name() && is_same(own.host(), name.host()))
    }

    /// Returns whether the domain of `host` agrees with that in this node's name. It does if either
    /// of them is known to have no domain.
    pub(super) fn has_domain_of(&self, host: &str) -> bool {
        match (domain(host), &self.host) {
            (Some(written), Some(own)) => domain(own).is_none_or(|own| is_same(own, written)),
            (Some(_), None) => self.has_short_name(),
            (None, _) => true,
        }
    }

    pub(super) fn has_short_name(&self) -> bool {
        self.beam
            .as_ref()
            .is_some_and(|beam| beam.flags.has_short_name())
    }

    pub(super) fn is_readable(&self) -> bool {
        self.beam
            .as_ref()
            .is_none_or(|beam| beam.other_user.is_none())
    }

    /// Returns the port on which it listens, if it uses no EPMD.
    pub(super) fn fixed_port(&self) -> Option<u16> {
        let flags = &self.beam.as_ref()?.flags;
        Some(flags.peer_port().filter(|_| !flags.starts_epmd())?.0)
    }

    /// Returns the command-line arguments that select this node. They include `--epmd-port` if the
    /// node's EPMD port differs from `epmd_port`, the one that the user has given, or else from the
    /// default.
    pub(super) fn arguments(&self, epmd_port: Option<u16>) -> String {
        match self.epmd_port {
            port if port == epmd_port.unwrap_or(DEFAULT_PORT) => self.name.clone(),
            port => format!("{} --epmd-port {port}", self.name),
        }
    }
}

impl Survey {
    /// Returns whether `host` is `localhost` or the short name of this host.
    pub(super) fn is_own_host(&self, host: &str) -> bool {
        host.eq_ignore_ascii_case(&self.name) || host.eq_ignore_ascii_case("localhost")
    }

    /// Returns whether the host that the user has `written` means another node than `node`, even if
    /// both hosts lead to one machine. `shop@blue` is not `shop@green`, and two different loopback
    /// addresses mean two nodes in the same way. But an alias or an address may well mean
    /// `shop@web1` on the host `web1`, or `shop@10.0.0.7`.
    pub(super) fn names_another(&self, written: &str, node: &Running) -> bool {
        let Some(own) = node.host.as_deref() else {
            return false;
        };
        let is_alias = |host| !self.is_own_host(first_label(host));
        match (address(written), address(own)) {
            (Some(written), Some(own)) => {
                written != own && written.is_loopback() && own.is_loopback()
            }
            (None, None) => {
                is_alias(written)
                    && is_alias(own)
                    && !is_same(first_label(written), first_label(own))
            }
            _ => false,
        }
    }

    pub(super) fn leads_here(&self, peer: &Peer) -> bool {
        self.lead == Lead::Here || self.is_own_host(peer.node.host())
    }

    /// Returns the full name of `node`. If its host is unknown, it uses this host's short name, as
    /// `-sname` does.
    pub(super) fn exact_name(&self, node: &Running) -> String {
        format!(
            "{}@{}",
            node.alive_name(),
            node.host.as_ref().unwrap_or(&self.name)
        )
    }

    /// Returns the nodes that use the EPMD at `epmd_port`, or all nodes if that is `None`.
    pub(super) fn at(&self, epmd_port: Option<u16>) -> impl Iterator<Item = &Running> {
        let nodes = self.nodes.iter();
        nodes.filter(move |node| epmd_port.is_none_or(|port| port == node.epmd_port))
    }

    /// Returns the only node in `nodes`, or `None` if it is empty. Fails with a list of their names
    /// if there are several. Nodes with the same name and EPMD count as one.
    pub(super) fn one_of<'a>(
        &self,
        nodes: Vec<&'a Running>,
        epmd_port: Option<u16>,
    ) -> Result<Option<&'a Running>, LocateError> {
        let mut names: Vec<_> = nodes.iter().map(|node| node.arguments(epmd_port)).collect();
        names.sort();
        names.dedup();
        match names.len() {
            0 | 1 => Ok(nodes.first().copied()),
            _ => Err(LocateError::Several(self.name.clone(), names)),
        }
    }

    /// Returns the name of the host and a description of what runs there, for an error message.
    pub(super) fn describe(&self, epmd_port: Option<u16>) -> String {
        let usual = "name a node, or run as its user or as root; an application is a node only if \
                     it was started with --sname or --name";
        let all = self.everything(epmd_port, "");
        format!("{}: {}", self.name, all.as_deref().unwrap_or(usual))
    }

    /// Returns a hint for an error message, which describes the nodes that the user may have meant.
    /// There is none if `local`, the node that was found, is one whose files we can read.
    pub(super) fn hint(
        &self,
        peer: &Peer,
        local: Option<&Running>,
        epmd_port: Option<u16>,
    ) -> Option<String> {
        match local {
            Some(node) if node.is_readable() => None,
            Some(node) => Some(self.sentence(node, epmd_port)),
            None if peer.port.is_some() => None,
            None if self.is_own_host(peer.node.host()) => {
                self.everything(epmd_port, peer.node.name())
            }
            // The user wrote another host. Mention a local node that may be meant nevertheless: it
            // may have been missed because it has another domain or EPMD, or has not told us its
            // full name.
            None => {
                let is_near =
                    self.lead != Lead::Elsewhere || self.is_own_host(first_label(peer.node.host()));
                let fits = |node: &&Running| {
                    node.is_called(&peer.node) || is_near && node.alive_name() == peer.node.name()
                };
                Some(self.sentence(self.at(epmd_port).find(fits)?, epmd_port))
            }
        }
    }

    /// Describes the nodes of the host, beginning with those that are called `wanted`.
    fn everything(&self, epmd_port: Option<u16>, wanted: &str) -> Option<String> {
        let mut nodes: Vec<_> = self.nodes.iter().filter(|node| node.is_listed).collect();
        nodes.sort_by_key(|node| node.alive_name() != wanted);
        let nameless = self.nameless.first().map(|beam| {
            if let Some(error) = &self.via_error {
                return format!(
                    "process {} is a BEAM whose name is unknown: {error}",
                    beam.pid()
                );
            }
            let remedy = match beam.flags.value("boot_var") {
                Some("RELEASE_LIB") => "start the release without RELEASE_DISTRIBUTION=none",
                _ => "an application is a node only if it was started with --sname or --name",
            };
            format!(
                "process {} is a BEAM without a node name: {remedy}",
                beam.pid()
            )
        });
        let nodes = nodes.iter().map(|node| self.sentence(node, epmd_port));
        let all: Vec<_> = nodes.take(MOST_DESCRIBED).chain(nameless).collect();
        (!all.is_empty()).then(|| all.join("; "))
    }

    fn sentence(&self, node: &Running, epmd_port: Option<u16>) -> String {
        let Some(user) = node.beam.as_ref().and_then(|beam| beam.other_user.as_ref()) else {
            return format!("{} has the node {}", self.name, node.arguments(epmd_port));
        };
        // Write a numeric user without a space, as in `-u#1000`. A shell would read a separate word
        // that begins with `#` as a comment.
        let space = if user.starts_with('#') { "" } else { " " };
        let sudo = format!("sudo -n -u{space}{user}");
        let remedy = match &self.command {
            Some(command) => format!("use --via {}", quoted(format!("{command} {sudo}").trim())),
            None => format!("append `{sudo}` to the via command"),
        };
        format!("{} runs as the user {user}, so {remedy}", node.name)
    }
}
