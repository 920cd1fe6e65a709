//! Links that are held, delayed or slow.

use std::time::{Duration, Instant};

use beamlink::term::Term;

use super::{Outcome, shop};

#[tokio::test]
async fn a_silent_partition_makes_two_holders_of_a_global_name() -> Outcome {
    let Some(shop) = shop() else { return Ok(()) };
    let mut cluster = shop.nodes(2).erl("-kernel net_ticktime 4").start().await?;
    cluster.partition_silently(&[1]);
    assert_eq!(cluster[0].eval::<usize>("length(Node.list())").await?, 1);
    let mut leaders = Vec::new();
    for node in cluster.beams() {
        let child =
            "%{id: 1, start: {Agent, :start_link, [fn -> 0 end, [name: {:global, :leader}]]}}";
        leaders.push(node.start_child(child).await?);
    }
    cluster.heal().await?;
    let mut alive = 0;
    for (node, pid) in cluster.beams().iter().zip(leaders) {
        alive += u8::from(
            node.apply::<bool>("erlang", "is_process_alive", (pid,))
                .await?,
        );
    }
    assert_eq!(alive, 1);
    Ok(())
}

#[tokio::test]
async fn a_link_is_held_one_way_delayed_and_limited() -> Outcome {
    let Some(shop) = shop() else { return Ok(()) };
    // No tick may close a held connection, however long a busy machine takes for a restart.
    let nodes = shop.nodes(2).erl("-kernel net_ticktime 7200");
    let mut cluster = nodes.start().await?;
    let sell = ":rpc.call(hd(Node.list()), Shop, :sell, [1], 200) == {:badrpc, :timeout}";
    // The call takes effect, and only its answer is held.
    cluster.link(1, 0).one_way().hold();
    assert!(cluster[0].eval::<bool>(sell).await?);
    cluster[1].wait_until("Shop.sell(0) == 9").await?;
    cluster.link(0, 1).hold();
    assert!(cluster[0].eval::<bool>(sell).await?);
    assert_eq!(cluster[1].eval::<i64>("Shop.sell(0)").await?, 9);
    cluster.link(0, 1).restore();
    cluster[1].wait_until("Shop.sell(0) == 8").await?;

    // A held link also hides that the peer is gone.
    cluster.partition_silently(&[1]);
    cluster.restart(1).await?;
    assert_eq!(cluster[0].eval::<usize>("length(Node.list())").await?, 1);
    assert_eq!(cluster[1].eval::<usize>("length(Node.list())").await?, 0);
    cluster.heal().await?;
    assert_eq!(
        cluster[0]
            .eval::<i64>(":erpc.call(hd(Node.list()), Shop, :sell, [0])")
            .await?,
        10
    );

    let rust = cluster.rust_node("client").await?;
    let echo = async |bytes: usize| {
        let text: String = ('a'..='w').cycle().take(bytes).collect();
        let begin = Instant::now();
        let call = rust.apply::<Term>(cluster[0].name(), "binary", "copy", (&text,));
        assert!(call.await.unwrap() == Term::from(text));
        begin.elapsed().as_millis()
    };
    let link = cluster.link(&rust, 0);
    link.delay(Duration::from_millis(150));
    assert!(echo(1).await >= 300);
    link.restore().limit_rate(100_000);
    assert!(echo(30_000).await >= 580);
    link.restore();
    // With the limit, this would take a minute.
    assert!(echo(3_000_000).await < 30_000);
    Ok(())
}
