//! Decides the route to a node, from what the user gave and what runs on the host. It does no I/O.
//! docs/CONNECTING.md begins with the rule that it follows. The *far end* is the host to which
//! `--via` leads.

use super::Beam;
use super::peer::{self, Peer};
use super::survey::{Lead, LocateError, Running, Survey};
use crate::epmd::DEFAULT_PORT;
use crate::name_match::{first_label, is_same};
use crate::shell::quoted;
use crate::{NameMatch, NodeName};

const LOOPBACK: &str = "127.0.0.1";

/// What the user has said, in an argument, a variable or a file.
#[derive(Debug, Clone, Copy, Default)]
pub struct Given<'a> {
    /// The node, or `.` for the only node of the host.
    pub node: &'a str,
    /// The running node whose settings apply instead of those of `node`.
    pub settings_of: Option<&'a str>,
    /// The port of EPMD. Only the nodes of that EPMD count.
    pub epmd_port: Option<u16>,
    /// Whether EPMD is to be asked even if the running node uses none.
    pub asks_epmd: bool,
    /// The port of all nodes of a cluster without EPMD.
    pub peer_port: Option<u16>,
    /// Whether there is a cookie.
    pub has_cookie: bool,
}

/// The machine on which the node is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Machine {
    /// This host, or the far end of a command: the user wrote its name, or no host.
    This,
    /// The host after the `@`.
    Written,
    /// The same, but this host if that name leads nowhere, because a node here has exactly it.
    WrittenOrThis,
    /// This host, once that name was seen to lead to no other node. It stays so while we wait.
    ThisInstead,
    /// The host after the `=`.
    At(String),
}

/// A route before its files are read.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The node as the user wrote it, with the name by which it was started in place of `.`.
    pub text: String,
    /// The same, parsed.
    pub peer: Peer,
    /// Where the node is.
    pub machine: Machine,
    /// The port of EPMD.
    pub epmd_port: u16,
    /// The port of all nodes, if EPMD is not to be asked.
    pub peer_port: Option<u16>,
    /// The node itself, if it runs on the host.
    pub local: Option<Running>,
    /// The running node whose ports and certificates apply.
    pub model: Option<Running>,
    /// Whether the cookie of `model` may be used.
    pub takes_cookie: bool,
    /// What runs on the host, if that may explain a failure.
    pub hint: Option<String>,
    /// The name that the node must have before a command runs code on it or sends to it. It is set
    /// if `peer_port` is copied from a running node, because any node may have that port.
    pub required_name: Option<NodeName>,
    /// Whether the port is copied from a running node that has the same name before the `@`, but is
    /// not the node that is meant. That node must then be refused if it answers.
    pub(super) has_borrowed_port: bool,
    /// The name of a node of the host that has the same name before the `@`, but is not the node
    /// that is meant.
    pub(super) other_namesake: Option<String>,
}

impl Plan {
    /// Returns the name to dial, which is that of `local` if it is known.
    pub fn node(&self) -> NodeName {
        let own = self.local.as_ref().and_then(Running::full_name);
        own.unwrap_or_else(|| self.peer.node.clone())
    }

    /// Returns where to look for the node, and where to look if it cannot be reached there. A node
    /// of this host may listen only on loopback, or only on the address in its name.
    pub fn hosts(&self) -> (String, Option<String>) {
        let (own, written) = (
            self.node().host().to_owned(),
            self.peer.node.host().to_owned(),
        );
        match &self.machine {
            Machine::This if peer::is_loopback(&own) => (own, None),
            Machine::This | Machine::ThisInstead => (LOOPBACK.to_owned(), Some(own)),
            Machine::At(host) => (host.clone(), None),
            _ => (written, self.local.as_ref().map(|_| LOOPBACK.to_owned())),
        }
    }

    /// Returns which nodes may answer.
    pub fn name_match(&self) -> NameMatch {
        // Require the host in the name to match if the port may lead to another node with the same
        // name before the `@`: a given port may be forwarded, and a copied one is another node's.
        match self.local.is_some() && self.peer.port.is_some() || self.has_borrowed_port {
            true => NameMatch::Fitting,
            false if self.text.contains('@') => self.peer.name_match(),
            false => NameMatch::AnyHost,
        }
    }

    /// Returns the process of `model`.
    pub fn model_beam(&self) -> Option<&Beam> {
        self.model.as_ref()?.beam.as_ref()
    }

    /// Returns whether the settings are copied from the node itself, and not from another one.
    pub fn is_own_model(&self) -> bool {
        self.local.is_some() && self.local == self.model
    }

    /// Returns whether the node's certificate may be for any host, because the user has not named
    /// the one in the node's name.
    pub fn takes_any_certificate(&self) -> bool {
        self.peer.host.is_none() && (!self.text.contains('@') || self.node() != self.peer.node)
    }
}

/// Which EPMD's nodes a search considers: those of only one port, or those of any.
#[derive(Clone, Copy)]
enum Epmd {
    Only(u16),
    Any { preferred: Option<u16> },
}

impl Survey {
    /// Decides which node is meant, where to dial it, and whose settings apply.
    ///
    /// # Errors
    /// See [`LocateError`].
    pub fn resolve(&self, given: &Given<'_>) -> Result<Plan, LocateError> {
        // First, parse what the user wrote. `.` and `--settings-of` each select a running node of
        // this host, here called `dot` and `lender`.
        let dot = (given.node == ".").then(|| self.only(given)).transpose()?;
        let text = dot.map_or(given.node, |node| &node.name);
        let peer = peer::parse(text, &self.name)?;
        let lender = given.settings_of.map(|name| self.chosen(name, given));
        let lender = lender.transpose()?;

        // Second, decide which machine is meant, and find the node if it runs on this host.
        let searched_port = given
            .epmd_port
            .or(lender.or(dot).map(|node| node.epmd_port))
            .or(self.unusual_port(&peer, given))
            .unwrap_or(DEFAULT_PORT);
        // For a node without EPMD, the name before the `@` is not enough: a host can run both
        // `shop@blue` and `shop@green`, whereas one EPMD has only one `shop`. So if the user gave
        // no port, treat such a node as a different one when its host differs from the written
        // host.
        let is_another = |node: &Running| {
            let needs_port = peer.port.or(given.peer_port).is_none() && !given.asks_epmd;
            let is_namesake = node.fixed_port().is_some() && node.alive_name() == peer.node.name();
            needs_port && is_namesake && self.names_another(peer.node.host(), node)
        };
        let (namesake, other_namesake) = match dot {
            Some(node) => (Some(node), None),
            None => match self.namesake(&peer, searched_port, given)? {
                Some(node) if is_another(node) => (None, Some(node.name.clone())),
                node => (node, None),
            },
        };
        let local = namesake.filter(|node| is_dialled(node, &peer, given));
        let (machine, local) = match (self.machine(&peer, local, given), self.has_clone) {
            (Machine::WrittenOrThis, Some(true)) => (Machine::Written, None),
            (Machine::WrittenOrThis, Some(false)) => (Machine::ThisInstead, local),
            (machine, _) => (machine, local),
        };

        // Third, choose the model: the running node that supplies the settings which the user has
        // not given.
        let model = lender.or_else(|| self.model(namesake, &peer, searched_port, given));
        let epmd_port = given.epmd_port.or(model.map(|it| it.epmd_port));
        let fixed_port = model.and_then(Running::fixed_port);
        let may_lend_cookie = self.is_far_end || lender.is_some() || local.is_some();
        let has_cookie_to_lend = may_lend_cookie && model.is_some_and(Running::is_readable);
        let copied_port = fixed_port.filter(|_| !given.asks_epmd);
        let copies_port = copied_port.is_some() && peer.port.or(given.peer_port).is_none();
        let names_host = given.node.contains('@') && !self.stands_for_host(&peer, local);
        Ok(Plan {
            text: text.to_owned(),
            machine,
            epmd_port: epmd_port.unwrap_or(searched_port),
            peer_port: given.peer_port.or(copied_port),
            required_name: (copies_port && names_host).then(|| peer.node.clone()),
            local: local.cloned(),
            model: model.cloned(),
            takes_cookie: !given.has_cookie && has_cookie_to_lend,
            hint: match self.has_clone {
                Some(true) => Some(format!(
                    "{} leads to another machine; write {} for the node of this host",
                    peer.node.host(),
                    peer.node.name()
                )),
                _ => self.hint(&peer, lender.or(local), given.epmd_port),
            },
            has_borrowed_port: local.is_none()
                && !self.is_other_machine
                && model.is_some_and(is_another),
            other_namesake,
            peer,
        })
    }

    /// Returns whether the host in `peer` only says "this host", and so nothing about the node's
    /// name. A domain is ignored only for a `local` node: `web1.staging` need not be our `web1`.
    fn stands_for_host(&self, peer: &Peer, local: Option<&Running>) -> bool {
        let host = peer.node.host();
        self.is_own_host(host)
            || host == LOOPBACK
            || local.is_some() && self.is_own_host(first_label(host))
    }

    /// Decides on which machine to look for `peer`. That is normally the host that the user wrote.
    /// If `local`, a node of this host, has that name, this host is the fallback for a name that
    /// leads nowhere (the first exception in docs/CONNECTING.md).
    fn machine(&self, peer: &Peer, local: Option<&Running>, given: &Given<'_>) -> Machine {
        // Stay on this host if `--settings-of` names this same local node without a host. The
        // commands that beamlink prints have the node's full name, which on a cloned VM leads to
        // the original machine.
        let is_own_lender = given.settings_of.is_some_and(|name| {
            !name.contains(['@', '=']) && local.is_some() && self.chosen(name, given).ok() == local
        });
        // Treat a name such as `db@localhost=9000` as a tunnel if it is not a local node, and dial
        // exactly the address that was written.
        let is_tunnel = peer.port.is_some() && local.is_none() && given.node.contains('@');
        match &peer.host {
            Some(host) => Machine::At(host.clone()),
            None if given.node == "." || is_own_lender => Machine::This,
            None if self.is_own_host(peer.node.host()) && !is_tunnel => Machine::This,
            None if local.is_some() && self.lead != Lead::Here => Machine::WrittenOrThis,
            None => Machine::Written,
        }
    }

    /// Returns the running node from which missing settings are copied. That is `namesake`, the
    /// node with the requested name, if we can read its files. Otherwise, with `--via`, it is the
    /// node that `entrance` chooses on the remote host. If there is none, it is `namesake` anyway.
    fn model<'a>(
        &'a self,
        namesake: Option<&'a Running>,
        peer: &Peer,
        epmd_port: u16,
        given: &Given<'_>,
    ) -> Option<&'a Running> {
        match namesake {
            Some(node) if node.is_readable() => Some(node),
            _ => self.entrance(peer, epmd_port, given).or(namesake),
        }
    }

    /// Returns the EPMD port of the running node that `peer` most likely means, for use instead of
    /// the default port. Returns `None` if an EPMD answers on the default port, or if a node with
    /// that name uses it.
    fn unusual_port(&self, peer: &Peer, given: &Given<'_>) -> Option<u16> {
        let is_meant = |node: &&Running| node.alive_name() == peer.node.name();
        if self.has_usual_epmd || self.at(Some(DEFAULT_PORT)).any(|node| is_meant(&node)) {
            return None;
        }
        let only = self.only(given).ok();
        let node = match self.is_far_end {
            true => {
                let namesakes = self.at(None).filter(is_meant).collect();
                self.one_of(namesakes, None).ok()?.or(only)
            }
            false => only.filter(|node| is_meant(node) && self.leads_here(peer)),
        };
        Some(node?.epmd_port)
    }

    /// Returns the running node of the host that has the name of `peer`, if there is one.
    fn namesake(
        &self,
        peer: &Peer,
        epmd_port: u16,
        given: &Given<'_>,
    ) -> Result<Option<&Running>, LocateError> {
        let (leads_here, preferred) = (self.leads_here(peer), Some(epmd_port));
        match peer.port.or(given.peer_port) {
            None if peer.host.is_some() => Ok(None),
            None => self.best(peer, leads_here, Epmd::Only(epmd_port)),
            // With a given port, EPMD is not asked, so consider the nodes of every EPMD. Several
            // matches are not an error, because the port decides which node is reached.
            Some(_) => Ok(self
                .best(peer, leads_here, Epmd::Any { preferred })
                .unwrap_or(None)),
        }
    }

    /// Returns the node at the far end of `--via` whose settings are used to reach `peer`: the only
    /// node there, or else the one with the name of `peer`. The user has chosen that host as the
    /// way into the cluster. Returns `None` without `--via`.
    fn entrance(&self, peer: &Peer, epmd_port: u16, given: &Given<'_>) -> Option<&Running> {
        if !self.is_far_end {
            return None;
        }
        let has_port = peer.port.or(given.peer_port).is_some();
        let only = self.only(given).ok();
        let only = only.filter(|node| has_port || node.epmd_port == epmd_port);
        let namesake = || self.best(peer, true, Epmd::Only(epmd_port)).ok().flatten();
        only.or_else(namesake)
    }

    /// Returns the running node that `text`, the argument of `--settings-of`, names.
    fn chosen(&self, text: &str, given: &Given<'_>) -> Result<&Running, LocateError> {
        if text == "." {
            return self.only(given);
        }
        let peer = peer::parse(text, &self.name)?;
        let is_here = self.is_own_host(peer.node.host());
        let (port, preferred) = (given.epmd_port.unwrap_or(DEFAULT_PORT), given.epmd_port);
        let node = match self.best(&peer, is_here, Epmd::Only(port)) {
            Ok(Some(node)) if !text.contains('@') => Some(node),
            _ => self.best(&peer, is_here, Epmd::Any { preferred })?,
        };
        node.ok_or_else(|| LocateError::NotRunning(self.describe(given.epmd_port), text.to_owned()))
    }

    /// Returns the running node that matches `peer` best. If `leads_here` is false, the written
    /// host is not this one, and only a node with exactly that name matches. Among several matches,
    /// it prefers the exact name, then the preferred EPMD, then a node whose files we can read.
    fn best(
        &self,
        peer: &Peer,
        leads_here: bool,
        epmd: Epmd,
    ) -> Result<Option<&Running>, LocateError> {
        let (required, preferred) = match epmd {
            Epmd::Only(port) => (Some(port), None),
            Epmd::Any { preferred } => (None, preferred),
        };
        let is_exact = |node: &Running| {
            node.is_called(&peer.node)
                || node.host.is_none() && is_same(peer.node.host(), &self.name)
        };
        let fits = |node: &&Running| {
            let is_here = leads_here && node.has_domain_of(peer.node.host());
            node.alive_name() == peer.node.name() && (is_here || is_exact(node))
        };
        let distance = |node: &&Running| {
            let is_elsewhere = |port: Option<u16>| port != Some(node.epmd_port);
            let (other, unusual) = (is_elsewhere(preferred), is_elsewhere(Some(DEFAULT_PORT)));
            (!is_exact(node), other, !node.is_readable(), unusual)
        };
        let mut nodes: Vec<_> = self.at(required).filter(fits).collect();
        let least = nodes.iter().map(distance).min();
        nodes.retain(|node| Some(distance(node)) == least);
        self.one_of(nodes, required)
    }

    /// Returns the only node of the host, for which `.` stands. Nodes whose cookie we cannot read
    /// count only if there are no others and the user has given a cookie.
    pub(super) fn only(&self, given: &Given<'_>) -> Result<&Running, LocateError> {
        let nodes = self.at(given.epmd_port).filter(|node| node.is_listed);
        let (own, others): (Vec<_>, _) = nodes.partition(|node| node.is_readable());
        let nodes = if own.is_empty() && given.has_cookie {
            others
        } else {
            own
        };
        let missing = || LocateError::NoNode(self.describe(given.epmd_port));
        self.one_of(nodes, given.epmd_port)?.ok_or_else(missing)
    }

    /// Returns the flags that a printed command needs to take the route of `plan`, and to reach
    /// the rest of its cluster. `has_its_files` says that the model's cookie or certificates apply.
    pub fn flags(&self, plan: &Plan, given: &Given<'_>, has_its_files: bool) -> Vec<String> {
        let Some(model) = &plan.model else {
            return Vec::new();
        };
        let mut flags = Vec::new();
        let is_short = !given.node.contains(['@', '=']) && plan.hosts().1.is_some();
        let short = is_short && self.chosen(given.node, given).ok() == Some(model);
        let is_needed = has_its_files || plan.peer_port != given.peer_port;
        let lender = short.then_some(given.node).or(given.settings_of);
        let lender = lender.map(str::to_owned);
        let lender = lender.or(is_needed.then(|| self.exact_name(model)));
        // Add `--epmd-port` also for the default port if another EPMD has a node with the model's
        // name. Otherwise the printed command would use that node while the model is down.
        let mut others = self.at(None).filter(|it| it.epmd_port != plan.epmd_port);
        let has_namesake = others.any(|it| it.alive_name() == model.alive_name());
        let is_open = given.epmd_port.is_none() && plan.peer_port.is_none();
        if is_open && (plan.epmd_port != DEFAULT_PORT || has_namesake && lender.is_some()) {
            flags.push(format!("--epmd-port={}", plan.epmd_port));
        }
        flags.extend(lender.map(|name| format!("--settings-of={}", quoted(&name))));
        flags
    }
}

/// Returns whether dialling `peer` reaches `namesake`, the local node of that name. It may reach
/// another node if `peer` has a host after the `=`. The same holds for a port after the `=`, which
/// may be forwarded, if the user has given a cookie and not the local node's exact name.
fn is_dialled(namesake: &Running, peer: &Peer, given: &Given<'_>) -> bool {
    let is_exact = given.node.contains('@') && namesake.is_called(&peer.node);
    let may_be_forwarded = peer.port.is_some() && given.has_cookie && !is_exact;
    peer.host.is_none() && !may_be_forwarded
}

#[cfg(test)]
mod tests;
