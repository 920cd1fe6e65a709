//! The settings of the commands that listen for heartbeats, and that send one.

use std::net::Ipv4Addr;
use std::path::Path;

use beamlink::discovery::Reckon;
use beamlink::doctor::discovery::Candidate;
use beamlink::gossip::Gossip;
use beamlink::gossip::authenticated::secret_or_cookie;
use beamlink::{Cookie, GossipSecret};

use super::error::SettingsError;
use super::flags::{Only, Subset};
use super::origin::Origin;
use super::resolve::{self, Resolver};
use super::secret_file;
use super::source::Surroundings;
use super::table::{self, Setting};

/// The flags of a command that listens for heartbeats.
pub(crate) type ListenFlags = Only<Listening>;
/// The flags of a command that sends one.
pub(crate) type HeartbeatFlags = Only<Sending>;

pub(crate) struct Listening;
pub(crate) struct Sending;

impl Subset for Listening {
    const SETTINGS: table::Groups = table::LISTEN;
    const COMMON: &'static [&'static Setting] = table::COMMON_OF_GOSSIP;
}

impl Subset for Sending {
    const SETTINGS: table::Groups = table::HEARTBEAT;
    const COMMON: &'static [&'static Setting] = table::COMMON_OF_GOSSIP;
}

/// The checked settings for listening.
#[derive(Debug)]
pub(crate) struct Listen {
    pub(crate) gossip: Gossip,
    /// The configured secret, then those of the flags.
    pub(crate) candidates: Vec<Candidate>,
    /// The cookie, from which the key of AuthenticatedGossip is derived if there is no secret.
    pub(crate) cookie: Option<Cookie>,
    /// `None` without a secret of ReckonDB.
    pub(crate) reckon: Option<Reckon>,
    pub(crate) epmd_port: u16,
    pub(crate) json: bool,
    /// Warnings for the user.
    pub(crate) warnings: Vec<String>,
}

impl Listen {
    /// Finds the effective settings.
    ///
    /// # Errors
    /// The first value that cannot be used, with its source.
    pub(crate) fn resolve(
        flags: &ListenFlags,
        surroundings: &Surroundings,
    ) -> Result<Listen, SettingsError> {
        let to_try = &flags.flags;
        let configured = to_try.without(&[&table::SECRET, &table::SECRET_FILE]);
        let mut from = Resolver::new(&configured, surroundings)?;
        let gossip = from.gossip()?;
        let mut candidates = Vec::new();
        if let Some(secret) = &gossip.secret {
            candidates.push(Candidate {
                label: from.origin(&table::SECRET).to_string(),
                secret: secret.clone(),
            });
        }
        if let Some(secret) = &gossip.old_secret {
            candidates.push(Candidate {
                label: from.origin(&table::OLD_SECRET_FILE).to_string(),
                secret: secret.clone(),
            });
        }
        for (at, text) in (1..).zip(to_try.get(&table::SECRET).unwrap_or_default()) {
            candidates.push(Candidate {
                label: format!("flag --secret {at}"),
                secret: GossipSecret::new(text.as_bytes()),
            });
        }
        for path in to_try.get(&table::SECRET_FILE).unwrap_or_default() {
            candidates.push(in_file(Path::new(path.as_str()))?);
        }
        // Report errors and warnings about the cookie only if it was given by a flag. Otherwise
        // drop them, because listening usually needs no cookie.
        let warnings = from.warnings.len();
        let cookie = match to_try
            .get(&table::COOKIE)
            .or(to_try.get(&table::COOKIE_FILE))
        {
            Some(_) => Some(from.cookie()?),
            None => {
                let cookie = from.cookie().ok();
                from.warnings.truncate(warnings);
                cookie
            }
        };
        Ok(Listen {
            cookie,
            gossip,
            candidates,
            reckon: from.reckon(false)?,
            epmd_port: from.with_default(&table::EPMD_PORT, resolve::port)?,
            json: from.with_default(&table::LISTEN_JSON, resolve::switch)?,
            warnings: from.0.warnings,
        })
    }
}

fn in_file(path: &Path) -> Result<Candidate, SettingsError> {
    match secret_file::gossip_secret(path) {
        Ok((secret, _)) => Ok(Candidate {
            label: format!("file {}", path.display()),
            secret,
        }),
        Err(error) => Err(SettingsError::NamedFile {
            origin: Origin::Flag(table::SECRET_FILE.flag),
            error,
        }),
    }
}

/// The checked settings for sending a heartbeat.
#[derive(Debug)]
pub(crate) struct Heartbeat {
    pub(crate) gossip: Gossip,
    /// The key for a heartbeat of AuthenticatedGossip: the secret, or else the cookie. `None` for
    /// plain Gossip.
    pub(crate) authenticated_by: Option<GossipSecret>,
    /// Further addresses to which it is sent, besides the one in `gossip`.
    pub(crate) also_at: Vec<Ipv4Addr>,
    pub(crate) json: bool,
    /// Warnings for the user.
    pub(crate) warnings: Vec<String>,
}

impl Heartbeat {
    /// Finds the effective settings.
    ///
    /// # Errors
    /// The first value that cannot be used, with its source.
    pub(crate) fn resolve(
        flags: &HeartbeatFlags,
        surroundings: &Surroundings,
    ) -> Result<Heartbeat, SettingsError> {
        let mut from = Resolver::new(&flags.flags, surroundings)?;
        let gossip = from.gossip()?;
        let authenticated_by = match (from.is_gossip_authenticated(&gossip)?, &gossip.secret) {
            (false, _) => None,
            (true, None) => Some(secret_or_cookie(None, &from.cookie()?)),
            (true, secret) => secret.clone(),
        };
        Ok(Heartbeat {
            gossip,
            authenticated_by,
            also_at: from.gossip_also_at.clone(),
            json: from.with_default(&table::ANSWER_JSON, resolve::switch)?,
            warnings: from.0.warnings,
        })
    }
}
