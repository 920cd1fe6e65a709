//! Asks one replica of each side of a store for the streams that lack a version before their last
//! one. That lists all versions, so only a visit does it, and a running node does not.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;

use super::gaps::{Cause, Topic};
use super::peer::Peer;
use super::services::Services;
use crate::otp::erpc::{RpcError, Script};
use crate::term::{Atom, Term};

/// The time limit for an answer. A replica needs seconds to list millions of versions.
const LIMIT: Duration = Duration::from_secs(30);

/// Asks some of the `nodes`, and adds the answers to their services.
pub(super) async fn ask(mut nodes: Vec<(Peer<'_>, &mut Services)>) {
    let mut chosen = BTreeMap::new();
    for (index, (peer, services)) in nodes.iter().enumerate() {
        let replicas = services.replicas.stores.iter();
        for replica in replicas.filter(|_| services.replicas.has_exesdb) {
            let Some(leader) = &replica.leader else {
                continue;
            };
            // Prefer a follower that is not starting, because a leader commits nothing meanwhile.
            let rank = (replica.is_starting == Some(true), leader == peer.node());
            let best = chosen.entry((replica.id.clone(), leader.clone()));
            let best = best.or_insert((rank, index));
            *best = (rank, index).min(*best);
        }
    }
    let questions = chosen.into_iter().map(|((store, _), (_, index))| {
        let peer = nodes[index].0.with_limit(LIMIT);
        async move { (index, streams(peer, &store).await, store) }
    });
    for (index, streams, store) in join_all(Vec::from_iter(questions)).await {
        let services = &mut nodes[index].1;
        let streams = services.gaps.fill(Topic::Streams, streams);
        let store = store.as_str().to_owned();
        services.streams_with_gap.insert(store, streams);
    }
}

async fn streams(peer: Peer<'_>, store: &Atom) -> Result<Vec<Term>, Cause> {
    let script = Script::new(include_bytes!("stream_gaps.etf"))
        .bind("Store", Term::Atom(store.clone()))
        .bind("Timeout", Term::integer(peer.limit().as_millis().into()));
    peer.run(script).await.map_err(|error| match error {
        RpcError::Error { .. } => Cause::Failed,
        _ => Cause::NoAnswer,
    })
}
