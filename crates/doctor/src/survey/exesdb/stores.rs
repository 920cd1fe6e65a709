//! What a node says about the stores of ExESDB, which khepri and ra keep.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::NodeName;
use crate::cluster::exesdb::Replicas;
use crate::survey::facts::Facts;
use crate::survey::peer::Peer;

/// The ExESDB or ReckonDB event stores on a node, as that node reports them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Stores {
    /// Each store that runs there.
    pub stores: Vec<Store>,
    /// Whether the tracker of the Swarm process registry answered, if the node runs Swarm.
    pub swarm: Option<bool>,
}

/// What a node says about one store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Store {
    /// The store's ID.
    pub id: String,
    /// The store's member nodes, sorted, if the node knows them.
    pub members: Option<Vec<NodeName>>,
    /// The store's leader, if the node knows one.
    pub leader: Option<NodeName>,
}

impl Stores {
    /// Puts the answers of a node together. Returns `None` if it runs neither khepri nor Swarm, or did not return its `stores`.
    pub(in crate::survey) fn of(
        facts: &Facts,
        stores: Option<Vec<Store>>,
        swarm: Option<bool>,
    ) -> Option<Stores> {
        match stores {
            Some(stores) => Some(Stores { stores, swarm }),
            None if facts.runs("khepri") || !facts.runs("swarm") => None,
            None => Some(Stores {
                stores: Vec::new(),
                swarm,
            }),
        }
    }
}

/// Asks a node that runs khepri which stores run there. If `with_streams` is set, it also asks for
/// the number of streams in each. Returns `None` if the node does not answer.
pub(in crate::survey) async fn stores(
    peer: Peer<'_>,
    with_streams: bool,
) -> Option<(Vec<Store>, Replicas)> {
    let replicas: Replicas = peer.run(Replicas::script(with_streams)).await.ok()?;
    let stores = replicas.stores.iter().map(|own| Store {
        id: own.id.as_str().to_owned(),
        members: (!own.members.is_empty()).then(|| own.members.iter().cloned().collect()),
        leader: own.leader.clone(),
    });
    Some((stores.collect(), replicas))
}

/// Returns the number of streams in each store for which it is known.
pub(in crate::survey) fn streams(replicas: &Replicas) -> BTreeMap<String, u64> {
    let stores = replicas.stores.iter();
    let counts = stores.filter_map(|own| Some((own.id.as_str().to_owned(), own.streams?)));
    counts.collect()
}
