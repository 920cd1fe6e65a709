//! Versions of ExESDB about whose stores the doctor can say nothing.

use std::collections::{BTreeMap, BTreeSet};

use crate::NodeName;
use crate::cluster::exesdb::is_unsupported;
use crate::code::Code;
use crate::finding::Finding;
use crate::findings::majority::subject;
use crate::survey::Services;

/// Says why a remedy has no command that exports the store of such a version.
pub(super) const CANNOT_EXPORT: &str = "beamlink cannot export the store of this version";

/// Returns a finding if any node runs an unsupported version of ExESDB. That finding replaces all
/// findings about stores and Swarm, because a store cannot be judged from only some of its members.
pub(crate) fn finding(services: &BTreeMap<NodeName, Services>) -> Option<Finding> {
    let unsupported = services.iter().filter_map(|(node, services)| {
        let version = services
            .gateway
            .as_ref()
            .ok()?
            .as_ref()?
            .version
            .as_deref()?;
        is_unsupported(version).then(|| (node.clone(), version))
    });
    let (nodes, versions): (Vec<NodeName>, BTreeSet<&str>) = unsupported.unzip();
    let versions = Vec::from_iter(versions).join(" and ");
    let seen = format!("the stores and Swarm were not examined: this is ExESDB {versions}");
    (!nodes.is_empty()).then(|| Finding::new(Code::VersionUnsupported, subject(nodes), seen))
}
