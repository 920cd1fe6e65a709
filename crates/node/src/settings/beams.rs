//! Takes settings from the flags that a BEAM would get in our environment.

use beamlink_wire::host::Host;

use super::beam_flags::BeamFlags;
use super::error::SettingsError;
use super::resolve::{self, Resolver};
use super::table;

impl Resolver<'_> {
    /// Returns this host, or the far end of `--via`.
    pub fn running_host(&mut self) -> &mut Host {
        let read = || Host::new(self.beams.via.clone(), &self.surroundings.hostname);
        self.beams.host.get_or_insert_with(read)
    }

    /// Returns the flags that a BEAM would get in our environment.
    pub fn configured_beam(&mut self) -> &BeamFlags {
        let read = || BeamFlags::configured(&self.sources, self.surroundings, &mut self.warnings);
        self.beams.configured.get_or_insert_with(read)
    }

    /// Returns the port on which all nodes listen, if the cluster uses no EPMD.
    pub fn peer_port(&mut self) -> Result<Option<u16>, SettingsError> {
        let mut port = self.optional(&table::PEER_PORT, resolve::port)?;
        self.with_default(&table::EPMD_PORT, resolve::port)?;
        // Fall back to the fixed port in the BEAM's flags, unless the flag `--epmd-port` (rank 0)
        // was given. That flag shows that the user wants EPMD.
        if port.is_none()
            && self.origin(&table::EPMD_PORT).rank() > 0
            && let Some((found, origin)) = self.configured_beam().flags.peer_port()
        {
            self.report.note(&table::PEER_PORT, &found, origin);
            port = Some(found);
        }
        Ok(port)
    }
}

/// Without the feature `tls`, any setting that asks for TLS is an error, so that a cluster with TLS
/// is never dialled in plain text.
#[cfg(not(feature = "tls"))]
impl Resolver<'_> {
    pub fn tls(
        &mut self,
        _: Option<&crate::NodeName>,
        _: bool,
    ) -> Result<Option<crate::tls::Tls>, SettingsError> {
        let mut origin = self
            .configured_beam()
            .tls(&mut Vec::new())
            .map(|tls| tls.origin);
        for setting in [
            &table::TLS_OPTFILE,
            &table::TLS_CERT,
            &table::TLS_CA,
            &table::TLS_PIN,
        ] {
            origin = origin.or(self.find(setting)?.map(|found| found.origin));
        }
        let problem = super::error::Problem::Feature("tls");
        origin.map_or(Ok(None), |origin| {
            Err(SettingsError::Value { origin, problem })
        })
    }
}
