//! `beamlink top NODE`: its figures, a connection that is full, and the one system monitor of a node.

use interop::{BeamNode, BeamOptions};
use serde_json::Value;

use crate::visit::ground::{COOKIE, LIMIT, PEER, Target, signal, with_each};
use crate::visit::tmux::{Tmux, with_tmux};

const MONITOR: &str = ":erlang.system_monitor()";

fn load(ground: &Target) -> Value {
    let said = ground.command(&["top", PEER, "--json", "--delay", "500ms"], "");
    assert_eq!(said.status, Some(0), "{said:?}");
    serde_json::from_str::<Value>(&said.stdout).unwrap()["value"].take()
}

fn spawn(ground: &mut Target, name: &str, body: &str) {
    ground.beam.value(&format!(
        "Process.register(spawn(fn -> {body} end), {name})"
    ));
}

#[test]
fn the_greatest_of_many_processes_are_found() {
    with_each(|ground| {
        spawn(ground, "App.Deaf", "Process.sleep(:infinity)");
        ground.beam.value("Enum.each(1..777, &send(App.Deaf, &1))");
        ground
            .beam
            .value("Enum.each(1..5000, fn _ -> spawn(Process, :sleep, [:infinity]) end)");
        ground
            .beam
            .value("Agent.start(Enum, :to_list, [1..1_000_000], name: :large)");
        // Its children end while the processes are measured.
        spawn(
            ground,
            ":busy",
            "Enum.each(Stream.cycle([1]), fn _ -> spawn(:lists, :seq, [1, 9]) end)",
        );
        let load = load(ground);
        let greatest = |column: &str| {
            let processes = load["processes"].as_array().unwrap().iter();
            processes.max_by_key(|one| one[column].as_u64()).unwrap()
        };
        assert_eq!(greatest("memory")["name"], "large");
        assert_eq!(greatest("reductions_per_second")["name"], "busy");
        let deaf = greatest("message_queue_len");
        assert_eq!(deaf["name"], "App.Deaf");
        assert_eq!(deaf["message_queue_len"], 777);
        assert_eq!(deaf["current_function"], "Process.sleep/1");
        let pid = ground.beam.value("Process.whereis(App.Deaf)");
        assert_eq!(deaf["pid"], pid.trim_start_matches("#PID"));
        assert!(load["process_table"]["count"].as_u64() > Some(5000));
        assert!(load["memory"]["processes"].as_u64() > Some(16_000_000));
        let schedulers = load["schedulers"].as_array().unwrap().iter();
        assert!(schedulers.filter_map(Value::as_f64).sum::<f64>() > 0.1);
        assert_eq!(ground.beam.log(), "[]");
    });
}

#[test]
#[ignore = "system"]
fn a_full_connection_is_shown_with_the_processes_that_wait_for_it() {
    with_tmux(|ground| {
        let slow = BeamOptions::new(&ground.otp, "slow@localhost", COOKIE, ground.epmd.port());
        let slow = BeamNode::start(slow).unwrap();
        assert_eq!(ground.beam.value("Node.connect(:slow@localhost)"), "true");
        let sends = "Enum.each(Stream.interval(5), fn _ -> send({:nobody, :slow@localhost}, <<0::400_000>>) end)";
        spawn(ground, ":sender", sends);
        let peer = load(ground)["peers"][0].take();
        let sent = peer["sent_bytes_per_second"].as_u64().unwrap();
        assert!((50_000..100_000_000).contains(&sent), "{peer}");
        ground.beam.wait_until(MONITOR, ":undefined", LIMIT);

        let tmux = Tmux::beamlink(ground, &["top", PEER, "--delay", "200ms"]);
        tmux.types("Quit", "", "F5");
        slow.freeze();
        let is_sender = |line: &str| {
            let words = line.split_whitespace().skip(1);
            words.eq(["sender", "slow@localhost", "suspended"])
        };
        tmux.wait(|screen| screen.lines().any(is_sender));
        let peer = load(ground)["peers"][0].take();
        assert!(peer["waiting_bytes"].as_u64() > Some(50_000), "{peer}");
        slow.thaw();
        tmux.wait(|screen| screen.contains(" 0 suspended"));
        tmux.press("q");
        tmux.wait_ended();
    });
}

#[test]
#[ignore = "system"]
fn the_system_monitor_stays_with_its_owner() {
    with_tmux(|ground| {
        spawn(ground, ":owner", "Process.sleep(:infinity)");
        let take =
            format!(":erlang.system_monitor(Process.whereis(:owner), [:busy_port]); {MONITOR}");
        let mut monitor = ":undefined".to_owned();
        for is_taken_meanwhile in [false, true] {
            ground.leaving_no_process(|ground| {
                let tmux = Tmux::beamlink(ground, &["top", PEER]);
                tmux.wait(|screen| screen.contains("REDS/s▼"));
                assert!(ground.beam.value(MONITOR).contains("busy_dist_port"));
                if is_taken_meanwhile {
                    monitor = ground.beam.value(&take);
                }
                signal(tmux.pid(), "KILL");
            });
            ground.beam.wait_until(MONITOR, &monitor, LIMIT);
        }
        ground.leaving_no_process(|ground| assert_eq!(load(ground)["counts_suspensions"], false));
        assert_eq!(ground.beam.value(MONITOR), monitor);
        ground.beam.wait_until(
            ":erlang.statistics(:scheduler_wall_time)",
            ":undefined",
            LIMIT,
        );
        assert_eq!(ground.beam.log(), "[]");
    });
}

#[test]
#[ignore = "system"]
fn a_process_of_any_node_is_opened_beside_a_frozen_node() {
    with_tmux(|ground| {
        let mut others = ground.with_two_more();
        others[0].value("Fixture.Incident.plant(:binaries); Fixture.Incident.plant(:table)");
        let tmux = Tmux::beamlink(ground, &["top", PEER, "--all", "--delay", "200ms"]);
        let has = |screen: &str, words: &[&str]| {
            let has_all = |line: &str| words.iter().all(|word| line.contains(word));
            screen.lines().any(has_all)
        };
        tmux.wait(|screen| screen.matches("schedulers").count() == 3);
        others[1].freeze();
        tmux.press("b");
        tmux.wait(|screen| has(screen, &["b@localhost", "hoarder", "100 MB"]));
        tmux.press("Enter");
        tmux.wait(|screen| has(screen, &["Process", "hoarder", "on b@localhost"]));
        tmux.press("e");
        tmux.wait(|screen| has(screen, &["b@localhost", "sessions", "collector"]));
        tmux.wait(|screen| has(screen, &["c@localhost", "does not answer"]));
        others[1].thaw();
        tmux.press("q");
        tmux.wait_ended();
    });
}

#[test]
#[ignore = "system, alone"]
fn an_idle_node_is_shown_as_idle() {
    with_each(|ground| {
        ground
            .beam
            .value("Enum.each(1..50_000, fn _ -> spawn(Process, :sleep, [:infinity]) end)");
        let load = load(ground);
        let schedulers = load["schedulers"].as_array().unwrap().iter();
        let busy: f64 = schedulers.filter_map(Value::as_f64).sum();
        assert!(busy < 0.15, "{busy}");
    });
}
