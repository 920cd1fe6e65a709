//! The messages of the events that ExESDB causes.

use std::fmt;

use super::{FIX, fix_command};
use crate::NodeName;
use crate::cluster::Event;

/// Returns the warning about ExESDB's defect. It ends with `way`, which tells the user how to fix
/// the running nodes.
pub(in crate::cluster) fn defect_warning(way: &str) -> String {
    format!(
        "set {FIX} in the environment of every ExESDB node and gateway: without it, four nodes \
         that join or leave within 6 s can erase the store, and only one guest can be visible. \
         A visible guest protects each node once it has reached it, by setting :phoenix_pubsub, \
         :name (--no-protect-exesdb turns this off). Restart a node only by section 6 of \
         docs/EXESDB.md. To fix the running nodes until they restart, {way}"
    )
}

/// Returns the line that `nodes` log when `guest` protects them.
pub(super) fn protection(guest: &NodeName, nodes: &str) -> String {
    format!(
        "the beamlink guest {guest} sets :phoenix_pubsub, :name to :ex_esdb_diagnostics on \
         {nodes}, because ExESDB's ClusterMonitor needs that key to survive nodes that join or \
         leave. The setting lasts until the node restarts; the lasting fix is {FIX}. The guest's \
         flag --no-protect-exesdb turns this off"
    )
}

/// The line that a guest logs when it first protects a node. [`defect_warning`] has the rest.
pub(super) const PROTECTING: &str =
    "protecting ExESDB: setting :phoenix_pubsub, :name to :ex_esdb_diagnostics where it is unset";

impl Event {
    /// Writes the message of such an event, and nothing for any other.
    pub(in crate::cluster) fn explain(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::ExEsdbDefect { node } => {
                f.write_str(&defect_warning(&format!("run: {}", fix_command(node))))
            }
            Event::Hidden { guest } => {
                f.write_str("joining as a hidden node: ")?;
                match guest {
                    Some(guest) => write!(f, "{guest} is already visible")?,
                    None => f.write_str("this node did not get its turn to become visible")?,
                }
                write!(
                    f,
                    ", and a second visible guest could make ExESDB erase its store; {} in the \
                     environment of its nodes lifts this limit",
                    FIX
                )
            }
            Event::HiddenBySplit { node } => write!(
                f,
                "joining as a hidden node: a store of ExESDB is split, and {node} would delete its \
                 replica at the arrival of a visible node; `beamlink doctor` tells how to save it"
            ),
            _ => Ok(()),
        }
    }
}
