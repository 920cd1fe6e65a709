//! Adds what only the command has to the library's resolver: the TOML file, and the log.

use std::ops::{Deref, DerefMut};

use beamlink_node::settings::origin::Origin;
pub(crate) use beamlink_node::settings::resolve::{
    http_address, parsed, port, seconds, switch, time,
};
use beamlink_node::settings::{resolve, table};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

use super::error::SettingsError;
use super::flags::Flags;
use super::source::{Sources, Surroundings};
use super::{LogFormat, config};

pub(super) struct Resolver<'a>(pub(super) resolve::Resolver<'a>);

impl<'a> Resolver<'a> {
    pub(super) fn new(
        flags: &'a Flags,
        surroundings: &'a Surroundings,
    ) -> Result<Resolver<'a>, SettingsError> {
        let sources = sources(flags, surroundings)?;
        Ok(Resolver(resolve::Resolver::new(sources)))
    }

    /// Returns the log filter of `join` and `epmd`.
    ///
    /// A `RUST_LOG` without a general level gets `info,` before it. It is often meant for
    /// another program, and would turn off all our messages.
    pub(super) fn log(&mut self) -> Result<String, SettingsError> {
        let mut filter = self.with_default(&table::LOG, log_filter)?;
        // Exclude an empty directive, which `LevelFilter` would take for `error`.
        let is_level = |part: &str| !part.is_empty() && part.parse::<LevelFilter>().is_ok();
        if let Some(
            origin @ (Origin::Env("RUST_LOG")
            | Origin::EnvFile {
                name: "RUST_LOG", ..
            }),
        ) = self.report.origin(&table::LOG)
            && !filter.split(',').any(is_level)
        {
            filter.insert_str(0, "info,");
            self.report.note(&table::LOG, &filter, origin);
        }
        Ok(filter)
    }
}

impl<'a> Deref for Resolver<'a> {
    type Target = resolve::Resolver<'a>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Resolver<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

/// Reads the env file and the TOML file, if they are given.
pub(super) fn sources<'a>(
    flags: &'a Flags,
    surroundings: &'a Surroundings,
) -> Result<Sources<'a>, SettingsError> {
    let mut sources = Sources::read(flags, surroundings)?;
    if let Some(path) = surroundings.path(&flags.config, "BEAMLINK_CONFIG") {
        sources.config = Some((path.clone(), config::read(&path)?));
    }
    Ok(sources)
}

pub(super) fn log_filter(text: &str) -> Option<String> {
    EnvFilter::builder()
        .parse(text)
        .ok()
        .map(|_| text.to_owned())
}

pub(super) fn log_format(text: &str) -> Option<LogFormat> {
    match text {
        "text" => Some(LogFormat::Text),
        "json" => Some(LogFormat::Json),
        _ => None,
    }
}
