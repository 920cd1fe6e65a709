//! The name of our node, in the form that the other nodes have.

use std::net::IpAddr;

use crate::NodeName;

use super::discover::{Discover, HostForm};
use super::error::SettingsError;
use super::origin::Origin;
use super::peer::Peer;
use super::resolve::{Resolver, switch};
use super::{host, table};

/// The default name before the `@`. It sorts after the names that real clusters use, and Swarm
/// ignores nodes that match `.+_maint_.+` (docs/EXESDB.md, 2).
pub(super) const DEFAULT_NAME: &str = "zz_maint_beamlink";

/// The names of this host, for the name of our node.
#[derive(Debug, Clone)]
pub struct OwnHosts {
    pub short: String,
    pub long: Option<String>,
}

impl Resolver<'_> {
    /// Returns the name of the node. Its host has the form that the other nodes have: short,
    /// full, or an address.
    ///
    /// If only discovery can tell that form, the names of this host are returned as well.
    pub fn name(
        &mut self,
        peers: &[Peer],
        discover: &[Discover],
    ) -> Result<(NodeName, Option<OwnHosts>), SettingsError> {
        let wanted_long = self.optional(&table::LONG, switch)?;
        let peer = peers.first().map(|peer| &peer.node);
        let address = peer.and_then(|peer| peer.host().parse::<IpAddr>().ok());
        let form = match peer {
            Some(_) if address.is_some() => Some(HostForm::Address),
            Some(peer) => peer.is_long().then_some(HostForm::FullName),
            None => discover.iter().find_map(Discover::host_form),
        };
        let long = wanted_long.unwrap_or(form.is_some());
        let own_address = match form {
            Some(HostForm::Address) if wanted_long.is_none() => {
                (self.surroundings.own_address)(address)
            }
            _ => None,
        };
        let (text, origin) = match self.find(&table::NAME)? {
            Some(found) => (found.text().to_owned(), found.origin),
            None => (DEFAULT_NAME.to_owned(), Origin::Default),
        };
        let (hostname, etc) = (&self.surroundings.hostname, &self.surroundings.etc);
        let own = OwnHosts {
            short: host::short(hostname).to_owned(),
            long: host::long(hostname, etc),
        };
        let is_guess = wanted_long.is_none() && !text.contains('@');
        // If a long name is needed and this host has no domain, fall back to its IP address, which
        // counts as a long name, too.
        let any_address = || is_guess.then(|| (self.surroundings.own_address)(None))?;
        let host = match (own_address, long) {
            (Some(address), _) => Some(address.to_string()),
            (None, true) => own
                .long
                .clone()
                .or_else(|| Some(any_address()?.to_string())),
            (None, false) => Some(own.short.clone()),
        };
        // Let discovery choose the host later if there is no peer whose name shows the form, or if
        // this host has no name of that form yet.
        let is_open = is_guess && (peers.is_empty() || host.is_none());
        let text = match host {
            _ if text.contains('@') => text,
            Some(host) => format!("{text}@{host}"),
            // This host has neither a long name nor an address. Use the short name for the time
            // being, because the network may come up later.
            None if is_guess => format!("{text}@{}", own.short),
            None => return Err(SettingsError::NoDomain(hostname.clone())),
        };
        let name = NodeName::new(&text);
        let name = name.map_err(|error| SettingsError::Value {
            origin: origin.clone(),
            problem: error.into(),
        })?;
        if wanted_long == Some(true) && !name.is_long() {
            return Err(SettingsError::NotLong { origin, name });
        }
        if wanted_long.is_none() {
            self.report
                .note(&table::LONG, &name.is_long(), Origin::Default);
        }
        self.report.note(&table::NAME, &name.as_str(), origin);
        Ok((name, is_open.then_some(own)))
    }
}
