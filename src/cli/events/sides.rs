//! Keeps a command from using one side of a split store without saying so.

use beamlink::NodeName;
use beamlink::eventstore::Store;

use crate::cli::visit::Failure;
use crate::cli::{console, foreign};

/// Fails if the user has named `peer`, and that node runs another store than the majority does.
/// Otherwise it warns of each fault that endangers events.
pub(super) fn check(store: &Store, peer: &NodeName, is_named: bool) -> Result<(), Failure> {
    let (name, health) = (store.name(), store.last_health());
    // Without a leader, the command fails with the reason.
    let (Some(leader), Some((used, others))) = (&health.leader, health.sides.split_first()) else {
        return Ok(());
    };
    if let Some(own) = others
        .iter()
        .find(|side| is_named && side.nodes.contains(peer))
    {
        return Err(Failure::remote(format!(
            "{peer} is outside the store {name} that most nodes run ({used}); it has just started, \
             or the store is split ({own}). Use --node {leader} for the larger side, or `events \
             export --replica` to save the events of {peer}"
        )));
    }
    for fault in health.faults.iter().filter(|it| it.endangers_events()) {
        let warning = format!("{name}: {fault}; this command uses the store that {leader} leads");
        console::warning(foreign::line(&warning));
    }
    Ok(())
}
