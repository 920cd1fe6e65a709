//! The faults that a test can cause, in a cluster of three nodes.

use std::time::Duration;

use beamlink::term::Term;
use beamlink::testing::{Cluster, Mix, TestError};

use super::{Outcome, shop};

/// Returns how many nodes each of the given ones lists.
async fn peers<const N: usize>(cluster: &Cluster, nodes: [usize; N]) -> [usize; N] {
    let mut counts = nodes;
    for count in &mut counts {
        *count = cluster[*count].eval("length(Node.list())").await.unwrap();
    }
    counts
}

#[tokio::test]
async fn nodes_are_partitioned_frozen_killed_and_restarted() -> Outcome {
    let Some(shop) = shop() else { return Ok(()) };
    // In a task, which needs all futures to be `Send`.
    tokio::spawn(faults(shop)).await.unwrap()
}

async fn faults(shop: Mix) -> Outcome {
    let mut cluster = shop.nodes(3).start().await?;
    assert_eq!(peers(&cluster, [0, 1, 2]).await, [2, 2, 2]);

    cluster.partition(&[2]).await?;
    let connects = "Enum.any?(0..1, &Node.connect(:\"node#{&1}@127.0.0.1\"))";
    assert!(!cluster[2].eval::<bool>(connects).await?);
    assert_eq!(peers(&cluster, [0, 1, 2]).await, [1, 1, 0]);
    let register = ":global.register_name(:stock, Process.whereis(Shop.Stock))";
    cluster[2].eval::<Term>(register).await?;
    assert_eq!(cluster[1].eval::<i64>("Shop.sell(4)").await?, 6);
    cluster[1].wait_for_log("sold 4").await?;
    cluster.restart(1).await?;
    assert_eq!(peers(&cluster, [0, 1, 2]).await, [1, 1, 0]);
    assert_eq!(cluster[1].eval::<i64>("Shop.sell(1)").await?, 9);
    let log = cluster[1].log();
    assert!(log.contains("sold 4") && log.contains("sold 1"), "{log}");

    cluster.heal().await?;
    assert_eq!(peers(&cluster, [0, 1, 2]).await, [2, 2, 2]);
    let knows = "is_pid(:global.whereis_name(:stock))";
    assert!(cluster[0].eval::<bool>(knows).await?);

    cluster.freeze(2);
    let call = cluster
        .node()
        .apply::<Term>(cluster[2].name(), "erlang", "node", ());
    assert!(call.timeout(Duration::from_millis(300)).await.is_err());
    assert!(matches!(cluster.heal().await, Err(TestError::Frozen(_))));
    cluster.restart(1).await?;
    cluster.thaw(2);
    cluster.heal().await?;
    assert_eq!(peers(&cluster, [0, 1, 2]).await, [2, 2, 2]);

    cluster.kill(2);
    cluster[0].wait_until(&format!("not {knows}")).await?;
    cluster[1].wait_until("length(Node.list()) == 1").await?;
    cluster.stop(1).await?;
    cluster[1].wait_for_log("the shop closes").await?;
    Ok(())
}
