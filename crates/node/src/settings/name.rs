//! The name of our node, in the form that the other nodes have.

use std::net::IpAddr;

use crate::NodeName;

use super::discover::{Discover, HostForm};
use super::error::SettingsError;
use super::origin::Origin;
use super::peer::Peer;
use super::resolve::{Resolver, switch};
use super::{host, table};

/// It sorts after the names that real clusters use, and Swarm ignores `.+_maint_.+` (docs/EXESDB.md, 2).
const DEFAULT_NAME: &str = "zz_maint_beamlink";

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
        let is_open = peers.is_empty() && wanted_long.is_none() && !text.contains('@');
        let own_hosts = is_open.then(|| OwnHosts {
            short: host::short(hostname).to_owned(),
            long: host::long(hostname, etc),
        });
        // An address is a long name, too.
        let lacks_domain = own_hosts
            .as_ref()
            .is_some_and(|own| long && own.long.is_none());
        let instead = || lacks_domain.then(|| (self.surroundings.own_address)(None))?;
        let text = match own_address.or_else(instead) {
            _ if text.contains('@') => text,
            Some(address) => format!("{text}@{address}"),
            None => format!("{text}@{}", self.host(long)?),
        };
        let name = NodeName::new(&text);
        let name = name.map_err(|error| SettingsError::Value {
            origin: origin.clone(),
            problem: error.into(),
        })?;
        if wanted_long == Some(true) && !name.is_long() {
            return Err(SettingsError::NotLong { origin, name });
        }
        if let Some(peer) = peers
            .iter()
            .find(|peer| peer.node.is_long() != name.is_long())
        {
            return Err(SettingsError::Forms {
                name,
                name_origin: origin,
                peer: peer.node.clone(),
                peer_origin: self.origin(&table::PEER),
            });
        }
        if wanted_long.is_none() {
            self.report
                .note(&table::LONG, &name.is_long(), Origin::Default);
        }
        self.report.note(&table::NAME, &name.as_str(), origin);
        Ok((name, own_hosts))
    }

    fn host(&self, long: bool) -> Result<String, SettingsError> {
        let hostname = &self.surroundings.hostname;
        if long {
            host::long(hostname, &self.surroundings.etc)
                .ok_or_else(|| SettingsError::NoDomain(hostname.clone()))
        } else {
            Ok(host::short(hostname).to_owned())
        }
    }
}
