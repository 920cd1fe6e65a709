//! What peers pile up here is bounded, and a caller that is refused gets an answer.

use beamlink::runtime::{MailboxLimit, Overflow, Process, SpawnOptions};

use crate::calls::ground::{Pair, with_each, with_one};

/// A process named `idle` that never receives, and takes 1 MiB.
fn idle(ground: &Pair, overflow: Overflow) {
    let _tokio = ground.tokio.enter();
    let options = SpawnOptions {
        mailbox: MailboxLimit {
            bytes: 1024 * 1024,
            overflow,
        },
        trap_exit: true,
    };
    let runtime = ground.node().runtime();
    let idle = runtime.spawn(options, async |_process: Process| {
        std::future::pending::<()>().await;
    });
    ground.node().register("idle", &idle).unwrap();
}

#[test]
fn exit_signals_count_towards_the_limit_of_a_mailbox() {
    with_each(|ground| {
        idle(ground, Overflow::End);
        ground.expect(
            "pid = :rpc.call(rust, :erlang, :whereis, [:idle]); ref = Process.monitor(pid); \
             for _ <- 1..100, do: spawn(fn -> Process.link(pid); exit(:binary.copy(\"x\", 65536)) end); \
             down.(ref)",
            ":mailbox_overflow",
        );
    });
}

#[test]
fn a_call_that_finds_a_full_mailbox_is_refused() {
    with_each(|ground| {
        idle(ground, Overflow::DropNewest);
        ground.expect_match(
            "for _ <- 1..17, do: send({:idle, rust}, :binary.copy(\"x\", 65536)); \
             caught.(fn -> GenServer.call({:idle, rust}, :binary.copy(\"x\", 65536)) end)",
            "{:exit, {:system_limit, {GenServer, :call, _}}}",
        );
    });
}

#[test]
#[ignore = "system"]
fn each_of_many_calls_to_rex_is_answered() {
    with_one(|ground| {
        ground.expect(
            "asked = for _ <- 1..50_000, do: :gen_server.send_request({:rex, rust}, {:call, :erlang, :node, [], self()}); \
             Enum.frequencies_by(asked, fn _ -> \
               receive do {[:alias | _], ^rust} -> :ok; other -> other after 15_000 -> :none end end)",
            "%{ok: 50000}",
        );
    });
}
