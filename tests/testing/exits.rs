//! A test does not pass if an application has exited.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use beamlink::term::Term;
use beamlink::testing::{Cluster, TestError};

use super::{Outcome, shop};

const CRASH: &str = "{:parent, top} = Process.info(Process.whereis(Shop.Stock), :parent)
    monitor = Process.monitor(:application_controller.get_master(:shop))
    Shop.sell(2); Process.exit(top, :kill)
    receive do: ({:DOWN, ^monitor, _, _, _} -> Logger.flush())";

const SLOW_CRASH: &str = "{:parent, top} = Process.info(Process.whereis(Shop.Stock), :parent)
    deaf = fn -> Process.flag(:trap_exit, true); Process.sleep(:infinity) end
    Supervisor.start_child(top, Supervisor.child_spec({Task, deaf}, shutdown: 2000))
    Process.sleep(100); :sys.terminate(top, :shutdown)";

/// A server that is linked as if `Application.start/2` had started it beside the supervisor.
const SLOW_WORKER: &str = "defmodule Slow do
      def init(starter), do: {:ok, Process.link(starter)}
      def terminate(_, _), do: {Process.sleep(:infinity)}
    end
    {:parent, top} = Process.info(Process.whereis(Shop.Stock), :parent)
    {:parent, starter} = Process.info(top, :parent)
    {:ok, worker} = GenServer.start(Slow, starter); :sys.terminate(worker, :normal)";

#[tokio::test]
async fn an_exit_fails_the_next_step_or_the_drop_unless_it_is_intended() -> Outcome {
    let Some(shop) = shop() else { return Ok(()) };
    let mut cluster = shop.nodes(2).start().await?;
    cluster[0]
        .eval::<Term>(":ok = Application.stop(:shop)")
        .await?;
    cluster[0]
        .eval::<Term>(":ok = Application.start(:shop)")
        .await?;

    cluster[1].eval::<Term>(CRASH).await?;
    let error = cluster[0].eval::<i64>("1").await.unwrap_err().to_string();
    assert!(
        error.starts_with("node1@127.0.0.1: the application shop has exited"),
        "{error}"
    );
    assert!(error.contains("sold 2"), "{error}");
    assert!(matches!(
        cluster.restart(1).await,
        Err(TestError::Exited { .. })
    ));
    cluster.wait_for_exit(1).await?;
    cluster.restart(1).await?;

    let error = cluster[1].eval::<Term>("System.halt()").await.unwrap_err();
    assert!(error.to_string().contains("the node has exited"), "{error}");
    cluster.wait_for_exit(1).await?;

    cluster[0].eval::<Term>(CRASH).await?;
    let panic = catch_unwind(AssertUnwindSafe(|| drop(cluster))).unwrap_err();
    assert!(
        panic
            .downcast::<String>()
            .unwrap()
            .contains("shop has exited")
    );
    Ok(())
}

#[tokio::test]
async fn a_kill_a_freeze_or_a_slow_shutdown_does_not_hide_an_exit() -> Outcome {
    let Some(shop) = shop() else { return Ok(()) };
    let mut cluster = shop.nodes(3).start().await?;
    for (index, fault) in [Cluster::kill, Cluster::freeze].iter().enumerate() {
        cluster[index].eval::<Term>(CRASH).await?;
        fault(&mut cluster, index);
        let next = cluster[2].eval::<i64>("1").await;
        assert!(matches!(next, Err(TestError::Exited { .. })), "{next:?}");
    }

    cluster[2].eval::<Term>(SLOW_CRASH).await?;
    let panic = catch_unwind(AssertUnwindSafe(|| drop(cluster))).unwrap_err();
    let message = panic.downcast::<String>().unwrap();
    assert!(message.starts_with("node2@127.0.0.1: the app"), "{message}");
    Ok(())
}

#[tokio::test]
async fn ending_a_node_during_a_slow_crash_does_not_hide_it() -> Outcome {
    let Some(shop) = shop() else { return Ok(()) };
    let mut cluster = shop.start().await?;
    for step in ["restart", "stop", "check", "kill"] {
        cluster[0].eval::<Term>(SLOW_CRASH).await?;
        let result = match step {
            "restart" => cluster.restart(0).await,
            "stop" => cluster.stop(0).await,
            "check" => cluster.check().await,
            _ => {
                cluster.kill(0);
                cluster.check().await
            }
        };
        assert!(
            matches!(result, Err(TestError::Exited { .. })),
            "{step}: {result:?}"
        );
        cluster.kill(0);
        cluster.restart(0).await?;
    }
    Ok(cluster.check().await?)
}

#[tokio::test]
#[ignore = "system"]
async fn only_a_crash_that_outlasts_the_timeout_fails_the_test() -> Outcome {
    let Some(shop) = shop() else { return Ok(()) };
    let mut cluster = shop.timeout(Duration::from_secs(5)).start().await?;
    let endless_crash = SLOW_CRASH.replace("2000", ":infinity");
    let is_reported = |message: String| assert!(message.contains("still terminating"), "{message}");

    cluster[0].eval::<Term>(SLOW_WORKER).await?;
    cluster.check().await?;

    cluster[0].eval::<Term>(&endless_crash).await?;
    cluster.kill(0);
    is_reported(cluster.check().await.unwrap_err().to_string());

    cluster.restart(0).await?;
    cluster[0].eval::<Term>(&endless_crash).await?;
    let panic = catch_unwind(AssertUnwindSafe(|| drop(cluster))).unwrap_err();
    is_reported(*panic.downcast().unwrap());
    Ok(())
}

#[tokio::test]
#[ignore = "system"]
async fn a_node_that_hangs_fails_the_last_check_unless_it_is_killed() -> Outcome {
    let Some(shop) = shop() else { return Ok(()) };
    let mut cluster = shop.start_timeout(Duration::from_secs(30)).start().await?;
    cluster[0]
        .eval::<Term>(":sys.suspend(:application_controller)")
        .await?;
    let hangs = cluster.check().await;
    assert!(matches!(hangs, Err(TestError::Timeout { .. })), "{hangs:?}");
    cluster.kill(0);
    Ok(cluster.check().await?)
}

#[tokio::test]
async fn waits_survive_exceptions_and_ignore_earlier_runs() -> Outcome {
    let Some(shop) = shop() else { return Ok(()) };
    // The start takes longer than a wait may.
    let shop = shop
        .timeout(Duration::from_secs(4))
        .setup("Process.sleep(4000)");
    let mut cluster = shop.start().await?;
    cluster[0]
        .wait_until("if Shop.sell(1) > 7, do: exit(:early), else: true")
        .await?;
    cluster[0].wait_for_log("sold 1").await?;
    let syntax = cluster[0].wait_until("1 +").await;
    assert!(matches!(syntax, Err(TestError::Call { .. })), "{syntax:?}");

    cluster.restart(0).await?;
    let (old, raising) = tokio::join!(
        cluster[0].wait_for_log("sold 1"),
        cluster[0].wait_until("raise \"boom\"")
    );
    assert!(matches!(old, Err(TestError::Timeout { .. })), "{old:?}");
    let error = raising.unwrap_err().to_string();
    assert!(
        error.contains("last exception was:\n** (RuntimeError) boom"),
        "{error}"
    );
    Ok(())
}
