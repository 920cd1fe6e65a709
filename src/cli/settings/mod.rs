//! The effective settings of a command. For each setting, the first of these sources is used: its flag, `BEAMLINK_*`, the
//! variables of an Elixir release and of OTP, those of ExESDB, `--config`, the default. A variable that is not set in the
//! environment is looked up in `--env-file`.

mod config;
mod cookie_sources;
mod doctor;
mod events;
mod flags;
mod gossip;
mod otlp;
mod release;
mod report;
mod resolve;
mod route;
mod route_report;
mod search;
#[cfg(test)]
mod tests;
mod visit;

use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::ops::Deref;
use std::path::PathBuf;
use std::time::Duration;

use beamlink_node::settings::{NodeSettings, discover, error, exesdb, host, origin, source, table};
use beamlink_wire::host::{file, peer, processes, secret_file};

use super::output::LogFormat;

pub(crate) use cookie_sources::cookie_sources;
pub(crate) use discover::{Discover, Way};
pub(crate) use doctor::{DoctorFlags, Examine};
pub(crate) use error::SettingsError;
pub(crate) use events::{Events, cookie_for_command};
pub(crate) use flags::{
    Flags, Joining, JoiningOrVisiting, Only, with_dashed_secrets, without_secrets,
};
pub(crate) use gossip::{Heartbeat, HeartbeatFlags, Listen, ListenFlags};
pub(crate) use peer::Peer;
pub(crate) use release::long_names;
pub(crate) use report::Report;
pub(crate) use resolve::{http_address, time};
pub(crate) use route_report::{RouteReport, route_report};
pub(crate) use search::{Search, Start};
pub(crate) use source::Surroundings;
pub(crate) use visit::{AskEpmd, AskFlags, ServeEpmd, ServeFlags, Visit, VisitFlags};

/// The checked settings of `beamlink join`.
#[derive(Debug)]
pub(crate) struct Settings {
    pub(crate) node: NodeSettings,
    /// The directory of the continuous backup; `None` for no backup.
    pub(crate) backup: Option<PathBuf>,
    /// The store that the backup copies; `None` for all.
    pub(crate) store: Option<String>,
    /// `None` for no HTTP server.
    pub(crate) http: Option<SocketAddr>,
    /// The node is ready if so many peers are up.
    pub(crate) ready_when: usize,
    /// `None` to export nothing.
    #[cfg(feature = "otel")]
    pub(crate) otlp: Option<crate::otel::Endpoint>,
    pub(crate) exit_when: Option<usize>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) json: bool,
    pub(crate) log: String,
    pub(crate) log_format: LogFormat,
    /// All settings with their origins, for the user.
    pub(crate) report: Report,
    /// Warnings for the user.
    pub(crate) warnings: Vec<String>,
}

impl Deref for Settings {
    type Target = NodeSettings;

    fn deref(&self) -> &NodeSettings {
        &self.node
    }
}

impl Settings {
    /// Returns the files from which secrets were read, with their modes.
    pub(crate) fn secret_files(&self) -> Vec<(PathBuf, u32)> {
        let origins = [&table::COOKIE, &table::SECRET].map(|setting| self.report.origin(setting));
        let files = origins
            .into_iter()
            .flatten()
            .filter_map(|origin| match origin {
                origin::Origin::File { path, .. } => Some(path),
                _ => None,
            });
        files
            .filter_map(|path| Some((path.to_path_buf(), file::mode(&path).ok()?)))
            .collect()
    }

    /// Finds the effective value of every setting.
    ///
    /// # Errors
    /// The first value that cannot be used, with its source.
    pub(crate) fn resolve(
        flags: &Flags,
        surroundings: &Surroundings,
    ) -> Result<Settings, SettingsError> {
        match Settings::even_without_cookie(flags, surroundings)? {
            (settings, None) => Ok(settings),
            (_, Some(error)) => Err(error),
        }
    }

    /// The same for commands that show the settings. If there is no cookie, it is empty, and the reason is returned as well.
    ///
    /// # Errors
    /// The first value that cannot be used, except for the cookie, with its source.
    pub(crate) fn even_without_cookie(
        flags: &Flags,
        surroundings: &Surroundings,
    ) -> Result<(Settings, Option<SettingsError>), SettingsError> {
        let mut from = resolve::Resolver::new(flags, surroundings)?;
        let (node, no_cookie) = NodeSettings::read(&mut from)?;
        let backup = from.optional(&table::BACKUP, |text| {
            (!text.is_empty()).then(|| PathBuf::from(text))
        })?;
        let store = from.optional(&table::EVENTS_STORE, resolve::parsed)?;
        let http = from.optional(&table::HTTP, resolve::http_address)?;
        let ready_when = from.with_default(&table::READY_WHEN, resolve::parsed)?;
        #[cfg(feature = "otel")]
        let otlp = from.otlp()?;
        #[cfg(not(feature = "otel"))]
        from.no_otlp()?;
        let exit_when = from
            .optional(&table::EXIT_WHEN, resolve::parsed)?
            .map(NonZeroUsize::get);
        let timeout = from
            .optional(&table::TIMEOUT, resolve::seconds)?
            .map(Duration::from_secs_f64);
        let json = from.with_default(&table::JSON, resolve::switch)?;
        let log = from.log()?;
        let log_format = from.with_default(&table::LOG_FORMAT, resolve::log_format)?;
        let settings = Settings {
            node,
            backup,
            store,
            http,
            ready_when,
            #[cfg(feature = "otel")]
            otlp,
            exit_when,
            timeout,
            json,
            log,
            log_format,
            report: Report(from.0.report),
            warnings: from.0.warnings,
        };
        Ok((settings, no_cookie))
    }
}
