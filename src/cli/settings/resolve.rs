//! Adds what only the command has to the library's resolver: the TOML file, and the log.

use std::ops::{Deref, DerefMut};

use beamlink_node::settings::resolve;
pub(crate) use beamlink_node::settings::resolve::{
    http_address, parsed, port, seconds, switch, time,
};
use tracing_subscriber::EnvFilter;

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
