//! I/O: finds out whether a node still writes the logs of its stores.

use futures_util::future::join_all;

use crate::cluster::exesdb::store::logs::{Log, LogWatch};
use crate::survey::facts::Facts;
use crate::survey::peer::{Known, Peer, Unknown};

async fn logs(peer: Peer<'_>) -> Known<Vec<Log>> {
    Box::pin(peer.run(Log::script())).await.or(Err(Unknown))
}

/// Asks a node that runs khepri once for its logs, and adds the answer to `earlier`.
pub(in crate::survey) async fn ask(
    peer: Peer<'_>,
    facts: &Facts,
    earlier: LogWatch,
) -> Known<LogWatch> {
    match facts.runs("khepri") {
        true => earlier.ask(logs(peer)).await,
        false => Ok(LogWatch::default()),
    }
}

/// Asks the `nodes` again until each log has moved or counts as stalled. That takes up to 5 s.
pub(in crate::survey) async fn decide(nodes: Vec<(Peer<'_>, &mut Known<LogWatch>)>) {
    let decisions = nodes.into_iter().map(|(peer, known)| async move {
        if let Ok(watch) = known.clone() {
            *known = watch.decide(|| logs(peer)).await;
        }
    });
    join_all(decisions).await;
}
