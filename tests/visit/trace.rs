//! `beamlink trace`: what it prints, a hot function, other tracers, and `kill -9`.

use std::io::{BufRead as _, BufReader};
use std::process::Child;

use serde_json::Value;

use crate::visit::ground::{LIMIT, PEER, Said, Target, signal, with_each};

const ECHO: &str = "Fixture.Incident.echo/1";
const WORD: &str = ":erlang.system_info(:trace_control_word)";

/// Runs `test` on each release that has trace sessions. The others must say that they have none.
fn with_sessions(name: &str, mut test: impl FnMut(&mut Target)) {
    with_each(name, |ground| {
        ground.beam.value("Code.ensure_loaded(Fixture.Incident)");
        if ground.beam.value("Code.ensure_loaded?(:trace)") == "true" {
            return test(ground);
        }
        ground.expect_failure(&["trace", PEER, ECHO], 17, &["OTP 27 or later"]);
    });
}

/// Starts the command, and waits until it traces.
fn start(ground: &Target, words: &[&str]) -> Child {
    let mut child = ground.start(&[&["trace", PEER], words].concat());
    let mut line = String::new();
    let mut stderr = BufReader::new(child.stderr.as_mut().unwrap());
    stderr.read_line(&mut line).unwrap();
    assert!(line.contains("tracing up to"), "{line}");
    child
}

fn output(child: Child) -> String {
    let said = Said::of(&child.wait_with_output().unwrap());
    assert_eq!(said.status, Some(0), "{said:?}");
    said.stdout
}

#[test]
fn calls_are_printed_by_two_traces_at_once() {
    with_sessions("calls_are_printed_by_two_traces_at_once", |ground| {
        let plain = start(ground, &[ECHO, "--count", "4", "--json"]);
        let full = start(ground, &[ECHO, "--count", "4", "--args"]);
        ground.beam.value(
            "for term <- [{:sleep, 50}, :raise, %Fixture.Account{password: \"hunter2\"}, \
             Enum.to_list(1..100_000), :unseen], \
             do: (try do Fixture.Incident.echo(term) rescue _ -> :ok end); :ok",
        );
        let (plain, full) = (output(plain), output(full));
        let calls = plain
            .lines()
            .map(|line| serde_json::from_str(line).unwrap());
        let calls: Vec<Value> = calls.collect();
        assert!(
            calls.len() == 4 && calls[0]["microseconds"].as_u64() >= Some(50_000),
            "{plain}"
        );
        assert!(
            calls[0]["function"] == ECHO && calls[0]["caller"].is_string(),
            "{plain}"
        );
        let parts = [
            "({:sleep, 50}) from",
            "** (error) %ArgumentError{",
            "=> #Fix",
            "(#TooLarge<",
        ];
        assert_eq!(full.lines().count(), 4, "{full}");
        assert!(
            full.lines()
                .zip(parts)
                .all(|(line, part)| line.contains(part)),
            "{full}"
        );
        assert!(!full.contains("hunter2"), "{full}");

        assert_eq!(
            output(start(ground, &["erl_eval:expr", "--duration", "1s"])),
            ""
        );
        let timed = start(ground, &[ECHO, "--duration", "3s"]);
        ground
            .beam
            .value("spawn(Fixture.Incident, :echo, [{:sleep, :infinity}])");
        assert!(output(timed).ends_with(": still running\n"));
        ground.expect_failure(
            &["trace", PEER, "Fixture.Incident._"],
            17,
            &["no such function"],
        );
        ground.expect_failure(&["trace", PEER, "Nowhere.f"], 17, &["has not loaded"]);
        ground.beam.wait_until(WORD, "0", LIMIT);
        ground
            .beam
            .value(":erlang.system_flag(:trace_control_word, 7)");
        ground.expect_failure(&["trace", PEER, ECHO], 17, &["another tracer"]);
        assert_eq!(ground.beam.value(WORD), "7");
    });
}

#[test]
#[ignore = "long"]
fn a_hot_function_costs_little_memory_and_nothing_is_left() {
    with_sessions(
        "a_hot_function_costs_little_memory_and_nothing_is_left",
        |ground| {
            ground.beam.value(
                "Fixture.Witness.start(:traced); \
             :erlang.trace_pattern({Fixture.Incident, :echo, 1}, true, [:call_count])",
            );
            let spin = "for _ <- 1..8, do: spawn(Fixture.Incident, :spin, [Enum.to_list(1..100)])";
            ground
                .beam
                .value(&format!(":persistent_term.put(:hot, ({spin}))"));
            let peak = "Enum.max(for _ <- 1..100, do: (Process.sleep(10); :erlang.memory(:total)))";
            let before: u64 = ground.beam.value(peak).parse().unwrap();
            assert_eq!(output(start(ground, &[ECHO])).lines().count(), 10);
            let many = [ECHO, "--args", "--count", "99999999"];
            // Nobody reads the first, and the second is frozen, so only the node can stop it.
            let mut children = [
                start(ground, &many),
                start(ground, &[ECHO, "-c", "9999", "-d", "3s"]),
            ];
            signal(children[1].id(), "STOP");
            let during: u64 = ground.beam.value(peak).parse().unwrap();
            assert!(during < before + 10_000_000, "{before} to {during}");
            children[0].kill().unwrap();
            ground.beam.wait_until("Fixture.Witness.jobs()", "0", LIMIT);
            for child in &mut children {
                child.kill().unwrap();
                child.wait().unwrap();
            }
            let count = ":erlang.trace_info({Fixture.Incident, :echo, 1}, :call_count)";
            assert_eq!(
                ground.beam.value(&format!("elem({count}, 1) > 1_000_000")),
                "true"
            );
            ground
                .beam
                .value("Enum.each(:persistent_term.get(:hot), &Process.exit(&1, :kill))");
            assert_eq!(ground.beam.value("Fixture.Witness.changes()"), "[]");
        },
    );
}
