//! Takes settings from the BEAMs of this host, where beamlink has none of its own.

use std::path::Path;

use beamlink::NodeName;

use super::beam_flags::BeamFlags;
use super::error::SettingsError;
use super::resolve::{self, Resolver};
use super::{Peer, host, table};

impl Resolver<'_> {
    /// Returns the flags that a BEAM would get in our environment.
    pub(super) fn configured_beam(&mut self) -> &BeamFlags {
        let read = || BeamFlags::configured(&self.sources, self.surroundings, &mut self.warnings);
        self.beams.configured.get_or_insert_with(read)
    }

    /// Returns the flags of `node` if it runs on this host, or those of all nodes without `node`.
    /// Nodes that use another EPMD are left out.
    pub(super) fn running_beams(
        &mut self,
        node: Option<&NodeName>,
    ) -> Result<Vec<&BeamFlags>, SettingsError> {
        let epmd_port = self.with_default(&table::EPMD_PORT, resolve::port)?;
        let host = host::short(&self.surroundings.hostname);
        let knows_port = self.beams.knows_port;
        let read = || BeamFlags::running(Path::new("/proc"));
        let all = self.beams.running.get_or_insert_with(read).iter();
        let named = all.filter(|beam| node.is_none_or(|node| beam.is_of(node, host)));
        let (ours, others): (Vec<_>, _) = named.partition(|beam| beam.epmd_port() == epmd_port);
        Ok(if ours.is_empty() && knows_port {
            others
        } else {
            ours
        })
    }

    /// Returns the port on which all nodes listen, if the cluster uses no EPMD. `peer` is the node
    /// to visit.
    pub(super) fn peer_port(&mut self, peer: Option<&Peer>) -> Result<Option<u16>, SettingsError> {
        let mut port = self.optional(&table::PEER_PORT, resolve::port)?;
        self.with_default(&table::EPMD_PORT, resolve::port)?;
        // `--epmd-port` asks for EPMD.
        if port.is_none() && self.origin(&table::EPMD_PORT).rank() > 0 {
            let mut found = self.configured_beam().peer_port();
            if let (None, Some(peer)) = (&found, peer) {
                let mut beams = self.running_beams(Some(&peer.node))?.into_iter();
                found = beams
                    .find(|beam| !beam.starts_epmd())
                    .and_then(BeamFlags::peer_port);
            }
            if let Some((found, origin)) = found {
                self.report.note(&table::PEER_PORT, &found, origin);
                port = Some(found);
            }
        }
        self.beams.knows_port = peer.is_some_and(|peer| peer.port.or(port).is_some());
        Ok(port)
    }
}
