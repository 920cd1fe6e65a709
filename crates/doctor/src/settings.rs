//! Checks whether the settings of a node agree with each other and with its host.

use std::path::Path;

use super::finding::{Finding, Subject, ranked};
use super::findings;
use super::interfaces::ipv4_addresses;
use crate::gossip::Gossip;
use crate::{Cookie, NodeName};

/// The settings of a node, to be checked.
#[derive(Debug, Clone, Copy)]
pub struct Checked<'a> {
    /// Its name.
    pub name: &'a NodeName,
    /// Whether releases on this host have long names, if that is known.
    pub long_names: Option<bool>,
    /// Its cookie.
    pub cookie: &'a Cookie,
    /// Its gossip settings, if it gossips.
    pub gossip: Option<&'a Gossip>,
    /// The files from which its secrets were read, with their modes.
    pub files: &'a [(&'a Path, u32)],
}

impl Checked<'_> {
    /// Returns what is wrong with them on this host, the worst first.
    pub fn findings(&self) -> Vec<Finding> {
        let host = Subject::Host(self.name.host().to_owned());
        let secret = self.gossip.and_then(|gossip| gossip.secret.as_ref());
        let mut found = findings::weak_secrets(self.cookie, secret, &host);
        if let Some(gossip) = self.gossip {
            found.extend(findings::of_gossip_address(
                gossip,
                &ipv4_addresses(),
                &host,
            ));
        }
        found.extend(findings::on_loopback(self.name, self.gossip.is_some()));
        found.extend(findings::differs_from_releases(self.name, self.long_names));
        found.extend(findings::open_files(self.files, &host));
        ranked(found)
    }
}
