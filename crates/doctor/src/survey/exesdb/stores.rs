//! What a node says about the stores of ExESDB, which khepri and ra keep.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use serde::Serialize;

use crate::NodeName;
use crate::cluster::exesdb::Replicas;
use crate::survey::facts::Facts;
use crate::survey::peer::Peer;
use crate::survey::services::Services;

/// A node needs less than this to leave a store, or to be added to it.
const CHANGE: Duration = Duration::from_millis(700);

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

/// Asks a node that runs khepri for the stores that run there, and `with_streams` for the number of
/// streams in each. Returns `None` if it does not answer.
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

/// Asks the nodes again while they disagree about the members of a store, until they say the same
/// twice. Answers from before and after a change of the members would look like a split store.
pub(in crate::survey) async fn confirm_disagreement(
    mut nodes: Vec<(Peer<'_>, &mut Option<Stores>, &mut Services)>,
) {
    nodes.retain(|(.., services)| !services.replicas.stores.is_empty());
    let mut before = Vec::new();
    for _ in 0..3 {
        let all = nodes.iter().flat_map(|(_, stores, _)| stores.iter());
        let all = all.flat_map(|it| &it.stores);
        let now = Vec::from_iter(all.map(|it| (it.id.clone(), it.members.clone())));
        let differs = |(id, members): &_| now.iter().any(|it| it.0 == *id && it.1 != *members);
        if now == before || !now.iter().any(differs) {
            return;
        }
        before = now;
        tokio::time::sleep(CHANGE).await;
        let questions = nodes.iter_mut().map(async |(peer, known, services)| {
            let (stores, replicas) = stores(*peer, !services.streams.is_empty()).await.unzip();
            **known = (known.take().zip(stores)).map(|(known, stores)| Stores { stores, ..known });
            services.replicas = replicas.unwrap_or_default();
            services.streams = streams(&services.replicas);
        });
        join_all(questions).await;
    }
}
