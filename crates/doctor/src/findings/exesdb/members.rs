//! The members and the backup of each store, and the command that waits until all members run it.

use std::collections::{BTreeMap, BTreeSet};

use super::commands::{self, Count};
use crate::NodeName;
use crate::remedy::{Steps, passive};
use crate::survey::{Examined, KnownStore, Services, Survey};

/// The nodes of one store.
#[derive(Default)]
pub(super) struct Members<'a> {
    /// The nodes that have said that they run the store.
    pub(super) running: BTreeSet<&'a NodeName>,
    /// Those nodes, and all that they name as members.
    pub(super) all: BTreeSet<&'a NodeName>,
}

/// Returns the members of each store by its id. This also works without the section `exesdb`.
pub(super) fn of_stores<'a>(
    all: &'a [Examined],
    services: &'a BTreeMap<NodeName, Services>,
) -> BTreeMap<&'a str, Members<'a>> {
    let mut stores: BTreeMap<&str, Members<'_>> = BTreeMap::new();
    for node in all {
        let mut add = |id, members: Vec<&'a NodeName>| {
            let store = stores.entry(id).or_default();
            store.running.insert(&node.node);
            store.all.extend(members.into_iter().chain([&node.node]));
        };
        for store in node.replicas() {
            add(&store.id, store.members.iter().flatten().collect());
        }
        let services = services.get(&node.node).into_iter();
        for replica in services.flat_map(|services| &services.replicas.stores) {
            add(replica.id.as_str(), replica.members.iter().collect());
        }
    }
    stores
}

impl Survey {
    /// Adds the stores that the running node which has taken the survey remembers.
    #[doc(hidden)]
    #[must_use]
    pub fn with_own_stores(mut self, stores: Vec<KnownStore>) -> Survey {
        if let Some(own) = self.own_node().cloned().filter(|_| !stores.is_empty()) {
            self.services.entry(own).or_default().known_stores = stores;
        }
        self
    }
}

/// Returns each store that a guest remembers, with that guest. If BEAMs have answered, the guest
/// must be connected to one of them, because it may otherwise know the store of another cluster.
pub(super) fn known<'a>(
    all: &'a [Examined],
    services: &'a BTreeMap<NodeName, Services>,
) -> impl Iterator<Item = (&'a NodeName, &'a KnownStore)> {
    let beams = || all.iter().filter(|node| node.is_answering_beam());
    let guests = services.iter().filter(move |(guest, own)| {
        let mut facts = beams().flat_map(|beam| &beam.facts);
        !own.known_stores.is_empty()
            && (beams().next().is_none() || facts.any(|facts| facts.is_connected_to(guest)))
    });
    guests.flat_map(|(guest, own)| own.known_stores.iter().map(move |store| (guest, store)))
}

/// Returns a guest that keeps a continuous backup of `store`, and its directory. A guest that has
/// not found a store yet has its backup under an empty name.
pub(super) fn backup_of<'a>(
    store: &str,
    all: &'a [Examined],
    services: &'a BTreeMap<NodeName, Services>,
) -> Option<(&'a NodeName, &'a str)> {
    let mut stores = known(all, services).filter(|(_, known)| known.store == store);
    stores.find_map(|(guest, known)| Some((guest, known.directory.as_deref()?)))
}

/// Returns the members that each store should have. A guest adds the stores of which no member
/// runs, and the members that have only just left a store.
pub(super) fn expected<'a>(
    all: &'a [Examined],
    services: &'a BTreeMap<NodeName, Services>,
) -> BTreeMap<&'a str, Members<'a>> {
    let mut stores = of_stores(all, services);
    for (_, known) in known(all, services).filter(|(_, known)| !known.store.is_empty()) {
        let members = stores.entry(&known.store).or_default();
        if members.all.iter().all(|node| known.members.contains(node)) {
            members.all.extend(&known.members);
        }
    }
    stores
}

/// Returns the rest of a sentence such as "wait until …". Its command waits until each store runs
/// on all of its present members.
pub(super) fn wait<'a>(
    nodes: impl IntoIterator<Item = &'a NodeName>,
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Steps {
    wait_for(&of_stores(all, services), nodes, all, services)
}

/// Like [`wait`], for the members of `stores`. The command names `nodes` and the number of members,
/// or all members if no single number is known to fit all stores.
pub(super) fn wait_for<'a>(
    stores: &BTreeMap<&str, Members<'_>>,
    nodes: impl IntoIterator<Item = &'a NodeName>,
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Steps {
    let sizes = BTreeSet::from_iter(stores.values().map(|store| store.all.len()));
    let members = BTreeSet::from_iter(stores.values().flat_map(|store| &store.all).copied());
    // A booting node that is not a member makes the number uncertain: it may join a store, or have
    // ExESDB only as a dependency.
    let may_join = |node: &&Examined| {
        node.is_starting() && node.has_exesdb(services) && !members.contains(&node.node)
    };
    let booting = Vec::from_iter(all.iter().filter(may_join).map(|node| &node.node));
    match sizes.first() {
        Some(size) if sizes.len() == 1 && booting.is_empty() => passive("")
            .command(commands::wait(nodes, Count::Replicas(*size)))
            .text(" succeeds"),
        // Name the nodes instead of counting them. `--replicas` demands one number of all stores,
        // and `--expect` would also count the writers, which the user stops. Also ask for the
        // doctor, because this command does not notice that a node has yet to start its store.
        _ => {
            let nodes = Vec::from_iter(members.into_iter().chain(booting));
            passive("")
                .command(commands::wait(nodes.iter().copied(), Count::Any))
                .text(" succeeds, and ")
                .command(commands::show_stores(nodes))
                .text(" shows each store on all nodes that should run it")
        }
    }
}
