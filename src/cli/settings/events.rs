//! The settings of `beamlink events`.

use beamlink_wire::shell::quoted;

use super::Flags;
use super::error::SettingsError;
use super::origin::Origin;
use super::resolve::{self, Resolver};
use super::search::Search;
use super::source::Surroundings;
use super::table;
use super::visit::{Visit, VisitFlags};

/// The checked settings of `beamlink events`.
#[derive(Debug)]
pub(crate) struct Events {
    /// The visit to the node that is given, or else to `ex_esdb` on this host.
    pub(crate) visit: Visit,
    pub(crate) store: Option<String>,
    /// The search and the settings for the nodes that it finds, or `None` if a node is given. An
    /// error is reported only if `ex_esdb` on this host is not used.
    pub(crate) search: Option<Result<(Search, Visit), SettingsError>>,
    /// Whether `restore` protects the nodes. The other commands ignore an error.
    pub(crate) protects_exesdb: Result<bool, SettingsError>,
    /// The given flags that a printed command needs to reach the same node.
    pub(crate) command_flags: String,
    /// The result of [`cookie_for_command`].
    pub(crate) cookie_flag: &'static str,
}

impl Events {
    /// Finds the effective settings. `node` and `store` are the values of the flags.
    ///
    /// # Errors
    /// The first value that cannot be used, with its source.
    pub(crate) fn resolve(
        node: Option<&str>,
        store: Option<&str>,
        flags: &VisitFlags,
        surroundings: &Surroundings,
    ) -> Result<Events, SettingsError> {
        let flags = flags.flags.clone().with(&table::EVENTS_NODE, node);
        let flags = flags.with(&table::EVENTS_STORE, store);
        let mut from = Resolver::new(&flags, surroundings)?;
        let store = from.optional(&table::EVENTS_STORE, resolve::parsed)?;
        let (visit, search) = match from.find(&table::EVENTS_NODE)? {
            Some(found) => (
                Visit::to(found.text(), found.origin.clone(), &mut from)?,
                None,
            ),
            // With `--via`, use the only node of the remote host, and do not search. The heartbeats
            // that arrive on this host say nothing about that one.
            None if from.find(&table::VIA)?.is_some() => {
                (Visit::to(".", Origin::Default, &mut from)?, None)
            }
            None => {
                let mut visit = Visit::to("ex_esdb", Origin::Default, &mut from)?;
                (visit.is_found, visit.peers) = (true, from.peers()?);
                let base = match visit.peers.is_empty() {
                    true => Ok(visit.clone()),
                    false => visit.elsewhere(&mut from),
                };
                let search = Search::read(&mut from, &visit.warnings);
                if let Ok(search) = &search {
                    visit.secrets = search.secrets.clone();
                }
                (visit, Some(search.and_then(|search| Ok((search, base?)))))
            }
        };
        let no_protection = from.with_default(&table::NO_PROTECT_EXESDB, resolve::switch);
        let node = node.map(|node| format!(" --node {}", quoted(node)));
        let cookie_flag = cookie_for_command(&flags);
        let command_flags = from.command_flags(&flags) + cookie_flag;
        Ok(Events {
            protects_exesdb: no_protection.map(|is_off| !is_off),
            command_flags: node.unwrap_or_default() + &command_flags,
            cookie_flag,
            visit,
            store,
            search,
        })
    }

    /// Marks the command as one that writes to the store; see [`Visit::act`].
    pub(crate) fn act(&mut self) {
        self.visit.act();
        if let Some(Ok((_, base))) = &mut self.search {
            base.acts = true;
        }
    }
}

/// Returns the word that stands for `--cookie` in a printed command, if that flag was given. The
/// shell refuses the command unless the user has set the variable.
pub(crate) fn cookie_for_command(flags: &Flags) -> &'static str {
    match flags.get(&table::COOKIE) {
        Some(_) => r#" --cookie="${RELEASE_COOKIE:?set it to the cookie}""#,
        None => "",
    }
}
