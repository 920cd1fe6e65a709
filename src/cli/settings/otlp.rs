//! `--otlp`: the collector for metrics and traces.

use super::error::SettingsError;
#[cfg(not(feature = "otel"))]
use super::origin::Origin;
use super::resolve::Resolver;
#[cfg(feature = "otel")]
use super::source::Found;
use super::table;

impl Resolver<'_> {
    /// Returns the collector, if one is given. A text that is not an address is not repeated in the error, because it may
    /// contain a password.
    #[cfg(feature = "otel")]
    pub(super) fn otlp(&mut self) -> Result<Option<crate::otel::Endpoint>, SettingsError> {
        let setting = &table::OTLP;
        let parse = |found: &Found| {
            let endpoint = found.text().parse::<crate::otel::Endpoint>();
            endpoint.map_err(|error| super::error::Problem::Endpoint(error.to_string()))
        };
        let Some((endpoint, found)) = self.first(setting, parse)? else {
            self.report.unset(setting);
            return Ok(None);
        };
        self.report
            .note(setting, &endpoint.to_string(), found.origin);
        Ok(Some(endpoint))
    }

    /// Refuses `--otlp`, which this build cannot do. The variable only leads to a warning, because other programs read it,
    /// too.
    #[cfg(not(feature = "otel"))]
    pub(super) fn no_otlp(&mut self) -> Result<(), SettingsError> {
        self.report.unset(&table::OTLP);
        let Some(found) = self.find(&table::OTLP)? else {
            return Ok(());
        };
        let error = SettingsError::NoOtel {
            origin: found.origin,
        };
        match &error {
            SettingsError::NoOtel {
                origin: Origin::Env(name) | Origin::EnvFile { name, .. },
            } if name.starts_with("OTEL_") => {
                self.warnings.push(error.to_string());
                Ok(())
            }
            _ => Err(error),
        }
    }
}
