//! I/O: finds out whether nodes really disagree about the members of a store.

use std::time::Duration;

use futures_util::future::join_all;

use super::peer::Peer;
use super::services::Services;
use super::stores::{Stores, stores, streams};

/// The pause before the nodes are asked again. It is longer than a node needs to leave a store, or
/// to be added to one.
const CHANGE: Duration = Duration::from_millis(700);

/// Asks the nodes again while they disagree about the members of a store, until they say the same
/// twice. Answers from before and after a change of the members would look like a split store.
pub(super) async fn confirm_disagreement(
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
            **known = known
                .take()
                .zip(stores)
                .map(|(known, stores)| Stores { stores, ..known });
            services.replicas = replicas.unwrap_or_default();
            services.streams = streams(&services.replicas);
        });
        join_all(questions).await;
    }
}
