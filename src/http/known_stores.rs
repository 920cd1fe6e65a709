//! Combines the members that this node remembers of each store with the directory of its backup.

use std::collections::{BTreeMap, BTreeSet};

use beamlink::NodeName;
use beamlink::doctor::KnownStore;
use beamlink::eventstore::BackupDirectory;

/// Returns each store that has `members`, or that the `backup` follows.
pub(super) fn known_stores<'a>(
    backup: Option<&BackupDirectory>,
    members: impl IntoIterator<Item = (&'a String, &'a BTreeSet<NodeName>)>,
) -> Vec<KnownStore> {
    let mut stores = BTreeMap::<String, KnownStore>::new();
    for (store, members) in members {
        stores.entry(store.clone()).or_default().members = members.iter().cloned().collect();
    }
    if let Some(backup) = backup {
        let directory = backup.path().to_string_lossy();
        for status in backup.status() {
            stores.entry(status.store).or_default().directory = Some(directory.to_string());
        }
    }
    let named = |(store, known)| KnownStore { store, ..known };
    stores.into_iter().map(named).collect()
}
