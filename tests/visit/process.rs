//! `beamlink inspect NODE PROCESS`, `--tree`, and the same from Rust.

use beamlink::probe::{Probe, ProbeError, WaitKind};
use beamlink::term::Term;
use serde_json::Value;

use crate::visit::ground::{LIMIT, PEER, Said, Target, with_each};

fn value(ground: &Target, words: &[&str]) -> Value {
    let said = ground.command(&[&["inspect", PEER, "--json"], words].concat(), "");
    assert_eq!(said.status, Some(0), "{said:?}");
    serde_json::from_str::<Value>(&said.stdout).unwrap()["value"].take()
}

#[test]
fn state_and_messages_are_copied_only_on_request_and_if_small() {
    with_each(|ground| {
        let beam = &mut ground.beam;
        beam.value("Agent.start(fn -> %Fixture.Account{password: \"hunter2\"} end, name: :small)");
        beam.value("Agent.start(Enum, :to_list, [1..1_000_000], name: :large)");
        beam.value("Process.register(spawn(Process, :sleep, [:infinity]), :deaf)");
        beam.value("Enum.each(1..30, &send(:deaf, &1))");
        let deaf = value(ground, &["deaf"]);
        assert_eq!(
            (&deaf["message_queue_len"], deaf.get("messages")),
            (&30.into(), None)
        );
        let pid = deaf["process"]["pid"].as_str().unwrap();
        let messages = value(ground, &[pid, "--messages"])["messages"].take();
        assert_eq!(messages, Value::from_iter(1..=20));

        let small = ground.command(&["inspect", PEER, "small", "--state"], "");
        assert!(
            small.stdout.contains("state:\n#Fixture.Account<"),
            "{small:?}"
        );
        assert!(!small.stdout.contains("hunter2"), "{small:?}");
        ground
            .beam
            .value("Agent.start(fn -> [self() | :improper] end, name: :own)");
        let own = ground.command(&["inspect", PEER, "own", "--state"], "");
        assert!(own.stdout.contains("state:\n[#PID<0."), "{own:?}");
        // To measure all its 2^60 references would block a scheduler for ever.
        let doubled = "fn -> Enum.reduce(1..60, [], fn _, term -> {term, term} end) end";
        ground
            .beam
            .value(&format!("Agent.start({doubled}, name: :doubled)"));
        ground.beam.value("Fixture.Incident.fragile()");
        let large = ["large", "sharer", "doubled"].map(|name| (name, "too many to copy"));
        let others = ["deaf", "sleeper", "receiver"].map(|name| (name, "only a GenServer"));
        ground.beam.value(
            "Agent.start(Tuple, :duplicate, [0, 200_000], name: :capped, \
                 spawn_opt: [max_heap_size: 1_250_000])",
        );
        let capped = [("capped", "max_heap_size")];
        let refused = large.into_iter().chain(others).chain(capped);
        for (name, why) in refused {
            let said = ground.command(&["inspect", PEER, name, "--state"], "");
            assert_eq!(said.status, Some(17), "{said:?}");
            assert!(
                said.stdout.contains("Reductions") && said.stderr.contains(why),
                "{said:?}"
            );
        }
        assert_eq!(value(ground, &["deaf"])["message_queue_len"], 30);
        assert_eq!(ground.beam.log(), "[]");
        ground.expect_failure(&["inspect", PEER, "nobody"], 17, &["noproc"]);
        ground.expect_failure(&["inspect", PEER, "<0.30000.0>"], 17, &["noproc"]);
    });
}

#[test]
fn a_tree_is_read_while_its_supervisor_is_stuck() {
    with_each(|ground| {
        ground.beam.value(
            "{:ok, pid} = DynamicSupervisor.start_link(strategy: :one_for_one, name: :boss); \
             Process.unlink(pid); \
             start = &DynamicSupervisor.start_child(:boss, {Agent, &1}); \
             Enum.each(1..120, fn _ -> start.(&self/0) end); \
             parent = self(); \
             spawn(fn -> start.(fn -> send(parent, :ready); Process.sleep(:infinity) end) end); \
             receive do: (:ready -> :ok); \
             spawn(fn -> Process.link(pid); Process.sleep(:infinity) end)",
        );
        let text = ground.command(&["inspect", PEER, "--tree"], "").stdout;
        assert!(
            text.contains("\nkernel_sup (kernel) ") && text.contains("\n  rex "),
            "{text}"
        );
        let boss = text.lines().find(|line| line.starts_with("boss")).unwrap();
        assert!(boss.ends_with(" 121, 100 listed"), "{boss}");
        assert_eq!(
            value(ground, &["boss", "--tree"]).as_array().unwrap().len(),
            101
        );

        let (node, peer) = (
            ground.node("remsh_probe@localhost", true),
            PEER.parse().unwrap(),
        );
        ground.connect(&node, "app");
        ground.run(async {
            let mut probe = Probe::start(node.runtime(), &peer).await.unwrap();
            let waits = probe.waits().await.unwrap();
            let boss = waits
                .iter()
                .find(|wait| wait.caller.name == "boss")
                .unwrap();
            assert_eq!(boss.kind, WaitKind::Start);
            let child = probe
                .process(boss.callee.as_ref().unwrap().pid.as_str())
                .await;
            assert!(child.unwrap().stack[0].starts_with("Process.sleep/1"));
            let state = probe.state(Term::atom("boss")).await;
            assert!(matches!(state, Err(ProbeError::Busy)), "{state:?}");
            let boss = probe.process(Term::atom("boss")).await.unwrap();
            assert_eq!(boss.message_queue_len, 0);
        });
    });
}

#[test]
fn data_in_an_exit_reason_stays_on_the_node() {
    with_each(|ground| {
        ground.beam.value(
            "crash = fn -> [] = Enum.to_list([{:alice, \"hunter2\", \"secret\", []}]) end; \
             spawn(fn -> for _ <- Stream.interval(100), do: :proc_lib.spawn(crash) end)",
        );
        let words = ["inspect", PEER, "--json", "--interval", "1s"];
        let said = ground.command(&words, "");
        assert_eq!(said.status, Some(1), "{said:?}");
        assert!(!said.stdout.contains("hunter2"), "{said:?}");
        ground
            .beam
            .value(":logger.set_primary_config(:level, :critical)");
        let said = ground.command(&words, "");
        assert!(said.stdout.contains("is above error"), "{said:?}");
    });
}

#[test]
fn a_killed_probe_is_called_our_own_process() {
    // No other process of the fixture has a heap limit.
    const PROBES: &str = "for(pid <- Process.list(), \
        {_, %{size: size}} when size > 0 <- [Process.info(pid, :max_heap_size)], do: pid)";
    with_each(|ground| {
        let kill = format!("Enum.count({PROBES}, &Process.exit(&1, :kill)) > 0");
        for [command, pause] in [["inspect", "--interval"], ["top", "--delay"]] {
            let child = ground.start(&[command, PEER, pause, "3s"]);
            ground.beam.wait_until(&kill, "true", LIMIT);
            let said = Said::of(&child.wait_with_output().unwrap());
            assert_eq!(said.status, Some(17), "{said:?}");
            assert!(said.stderr.contains("beamlink's own process"), "{said:?}");
        }
        let words = ["rpc", PEER, "Process.exit(self(), :kill)"];
        ground.expect_failure(&words, 17, &["the process that ran the code was killed"]);
    });
}
