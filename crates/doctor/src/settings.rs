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
    /// The node's name.
    pub name: &'a NodeName,
    /// Whether the Elixir releases on this host use long node names, if known.
    pub long_names: Option<bool>,
    /// The node's cookie.
    pub cookie: &'a Cookie,
    /// Its gossip settings, if it gossips.
    pub gossip: Option<&'a Gossip>,
    /// The files from which the node's secrets were read, with their Unix permission bits.
    pub files: &'a [(&'a Path, u32)],
}

impl Checked<'_> {
    /// Returns the problems with these settings on this host, the most serious first.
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
