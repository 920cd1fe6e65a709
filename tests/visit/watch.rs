//! `beamlink inspect --watch`: what begins and ends, spikes, and a node that restarts.

use std::io::{BufRead, BufReader};
use std::sync::mpsc::{Receiver, channel};

use interop::{BeamNode, ChildGuard};
use serde_json::Value;

use crate::visit::ground::{LIMIT, PEER, Target, signal, with_each, with_one};
use crate::visit::incidents::report;

/// A running `inspect --watch`.
struct Watch {
    child: ChildGuard,
    lines: Receiver<String>,
}

impl Watch {
    fn start(ground: &Target, words: &[&str]) -> Watch {
        let mut child =
            ground.start(&[&["inspect", PEER, "--watch", "--interval", "1s"], words].concat());
        let stdout = BufReader::new(child.stdout.take().unwrap());
        let (sender, lines) = channel();
        // A failure shows the lines, because an exit status alone does not name the finding.
        let mut printed = (stdout.lines().map(Result::unwrap)).inspect(|line| println!("{line}"));
        std::thread::spawn(move || printed.try_for_each(|line| sender.send(line)));
        Watch { child, lines }
    }

    /// Returns the next line that has all `parts`.
    #[track_caller]
    fn until(&self, parts: &[&str]) -> String {
        let mut others = Vec::new();
        while let Ok(line) = self.lines.recv_timeout(LIMIT) {
            if parts.iter().all(|it| line.contains(it)) {
                return line;
            }
            others.push(line);
        }
        panic!("no line has {parts:?}: {others:#?}");
    }

    fn stop(mut self) -> Option<i32> {
        signal(self.child.id(), "INT");
        self.child.wait().unwrap().code()
    }
}

#[test]
fn problems_begin_and_end_and_spikes_are_named() {
    with_each(|ground| {
        let watch = Watch::start(ground, &["--json"]);
        watch.until(&[r#""event":"watching""#]);
        for _ in 0..3 {
            let pid = ground.beam.value("spawn(Fixture.Incident, :export, [])");
            let line = watch.until(&[r#""event":"spike""#, "large_heap", &pid["#PID".len()..]]);
            let spike: Value = serde_json::from_str(&line).unwrap();
            assert_eq!(
                spike["value"]["process"]["name"],
                "Fixture.Incident.export/0"
            );
            assert!(spike["node"] == PEER && spike["time"].is_string());
        }
        ground.beam.value("Fixture.Incident.plant(:stuck_server)");
        watch.until(&[r#""event":"begin""#, r#""class":"finding""#, "stuck <0."]);
        ground.beam.value("Fixture.Incident.clear()");
        watch.until(&[r#""event":"end""#, r#""class":"finding""#, "stuck <0."]);
        assert_eq!(watch.stop(), Some(1));
        ground
            .beam
            .wait_until(":erlang.system_monitor()", ":undefined", LIMIT);
    });
}

#[test]
#[ignore = "system"]
fn the_holder_of_a_spike_of_binaries_is_named() {
    with_each(|ground| {
        let mut spike_of = |name: &str, megabytes: u32| {
            let watch = Watch::start(ground, &[]);
            watch.until(&["watching"]);
            let parts = format!("for _ <- 1..{megabytes}, do: :binary.copy(<<0::8000>>, 1000)");
            let start = format!("Agent.start(fn -> {parts} end, name: :{name})");
            ground.beam.value(&start);
            watch.until(&["spike", "binaries", "rose by"])
        };
        let first = spike_of("upload", 200);
        assert!(first.contains("upload <0."), "{first}");
        // The first process still holds most, but has not grown.
        let second = spike_of("download", 190);
        assert!(!second.contains("upload"), "{second}");
    });
}

#[test]
#[ignore = "system"]
fn a_watch_leaves_the_last_account_and_survives_a_restart() {
    with_each(|ground| {
        let mut others = ground.with_two_more();
        let watch = Watch::start(ground, &["--all", "--via", "/usr/bin/env"]);
        for _ in 0..3 {
            watch.until(&["watching"]);
        }
        others[1].value("Process.unregister(:echo)");
        watch.until(&["c@localhost", "begin", "no process has the name echo"]);
        drop(others.remove(0));
        watch.until(&["b@localhost", "down"]);
        watch.until(&["Last account of b@localhost, at 20"]);
        watch.until(&["b@localhost", "Memory"]);
        watch.until(&[PEER, "begin", "the node b@localhost is not connected"]);
        let mut again = BeamNode::start(ground.beam_options("b@localhost")).unwrap();
        watch.until(&["watching", "b@localhost, OTP"]);
        again.value("Node.connect(:app@localhost)");
        watch.until(&[PEER, "end", "the node b@localhost is not connected"]);
        assert_eq!(watch.stop(), Some(0));
    });
}

#[test]
#[ignore = "system"]
fn one_inspection_names_spikes_and_leaves_the_system_monitor_to_its_owner() {
    with_each(|ground| {
        ground.beam.value("Fixture.Incident.plant(:spikes)");
        let names_export = |ground: &Target| {
            let said = ground.command(&["inspect", PEER, "--json"], "").stdout;
            let is_named =
                said.contains("Fixture.Incident.export/0 <0.") && said.contains("large_heap");
            assert_ne!(is_named, said.contains("short spikes"), "{said}");
            is_named
        };
        assert!(names_export(ground));
        ground
            .beam
            .wait_until(":erlang.system_monitor()", ":undefined", LIMIT);
        ground
            .beam
            .value(":erlang.system_monitor(spawn(Fixture.Incident, :hold, []), [:busy_port])");
        let monitor = ground.beam.value(":erlang.system_monitor()");
        let has_sessions = ground
            .beam
            .has_feature(28, "system monitors in trace sessions");
        assert_eq!(names_export(ground), has_sessions);
        assert_eq!(ground.beam.value(":erlang.system_monitor()"), monitor);
    });
}

#[test]
#[ignore = "system"]
fn a_watch_that_ends_beside_a_frozen_node_fails() {
    with_one(|ground| {
        let mut watch = Watch::start(ground, &[]);
        watch.until(&["watching"]);
        ground.beam.freeze();
        let mut warnings = BufReader::new(watch.child.stderr.take().unwrap()).lines();
        assert!(warnings.any(|it| it.unwrap().contains("does not answer")));
        assert_eq!(watch.stop(), Some(16));
        ground.beam.thaw();
    });
}

/// Each garbage collection of a large heap causes an event.
#[test]
#[ignore = "system"]
fn a_flood_of_events_does_not_fill_a_mailbox() {
    with_each(|ground| {
        let watch = Watch::start(ground, &[]);
        watch.until(&["watching"]);
        let longest = ground.beam.value("Fixture.Incident.collect_often(100_000)");
        assert!(longest.parse::<u32>().unwrap() < 5000, "{longest} messages");
        watch.until(&["spike", "reached a heap"]);
    });
}

#[test]
fn a_baseline_shows_a_child_that_was_not_restarted() {
    with_each(|ground| {
        ground.beam.value(
            "child = Supervisor.child_spec({Fixture.Incident, name: :consumer}, \
             restart: :temporary); \
             {:ok, pid} = Supervisor.start_link([child], strategy: :one_for_one, name: :boss); \
             Process.unlink(pid)",
        );
        let file = tempfile::NamedTempFile::new().unwrap();
        let earlier = ground.command(&["inspect", PEER, "--json", "--interval", "1s"], "");
        std::fs::write(&file, earlier.stdout).unwrap();
        ground.beam.value("GenServer.stop(:consumer)");
        let (status, value) = report(ground, &[PEER, "--baseline", file.path().to_str().unwrap()]);
        let stopped = serde_json::json!([
            {"what": "process", "name": "consumer"},
            {"what": "child", "name": "Fixture.Incident.init/1", "supervisor": "boss"},
        ]);
        assert_eq!(
            (status, &value["baseline"][0]["stopped"]),
            (Some(0), &stopped)
        );
    });
}
