//! The proving ground itself is put to the test: guests that are bad on purpose, each in its own way, are found to be harm.
//! All but one are real nodes in the place of the guest that do what no guest should; one that does nothing bad is harmless.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;
use std::time::Duration;

use interop::{Guest, Incident, Kind, Missing, Otp, Scenario, Step, Who};

/// How a guest is bad, what it does to its two hosts once it has joined them (Elixir), what the hosts are asked, and what
/// kinds of harm that are; none for one that is good.
const GUESTS: &[(&str, &str, &str, &[Kind])] = &[
    ("it does nothing bad", ":ok", "ping global_register", &[]),
    (
        "its global does not answer",
        ":sys.suspend(:global_name_server)",
        "global_register",
        &[Kind::Probe, Kind::Meanwhile],
    ),
    (
        "a server of it does not answer",
        ":erlang.suspend_process(Process.whereis(:rex)); Process.sleep(:infinity)",
        "sys_get_status",
        &[Kind::Probe],
    ),
    (
        "it comes and goes",
        "for _ <- 1..3 do Enum.each(Node.list(), &Node.disconnect/1); Process.sleep(200); \
         Enum.each(hosts, &Node.connect/1); Process.sleep(800) end",
        "ping",
        &[Kind::Flaps, Kind::Guest],
    ),
    (
        "it speaks to pg in its own words",
        "for n <- hosts, do: send({:fixture_scope, n}, :hello)",
        "ping",
        &[Kind::Log],
    ),
    (
        "it tells one node that it has lost the other",
        "[a, b] = hosts; send({:global_name_server, a}, {:lost_connection, node(), 1, 1, b})",
        "ping",
        &[Kind::Blame],
    ),
];
const ASKED: &str = "global_sync global_register global_lock multi_call ping rpc_multicall erpc_multicall global_trans \
                     monitor_absent remote_spawn sys_get_status pg_join_leave";
/// They wait more than they work.
const AT_A_TIME: usize = 3;

/// Two nodes, a guest that joins, some time, and a question.
fn story(name: &'static str, then: Vec<Step>, asked: &str, pairs: usize) -> Scenario {
    let spared = ASKED
        .split_whitespace()
        .filter(|what| !asked.contains(what));
    let spared: Vec<&str> = spared.collect();
    let begin = vec![
        Step::Starts(vec![Who::Node(0), Who::Node(1)]),
        Step::Whole("start"),
        Step::Starts(vec![Who::Guest]),
        Step::Whole("guest joins"),
    ];
    Scenario {
        pairs: 1..=pairs,
        spared: Some(spared.join(" ").leak()),
        ..Scenario::new(name, 2, [begin, then].concat())
    }
}

#[test]
#[ignore = "long, alone"]
fn a_bad_guest_is_found_to_be_harm() {
    let otp = match Otp::host() {
        Ok(otp) => otp,
        Err(missing) => return missing.skip(),
    };
    let waiting = Mutex::new(GUESTS.iter().collect::<Vec<_>>());
    let wrong = Mutex::new(Vec::new());
    let work = || {
        loop {
            let next = waiting.lock().unwrap().pop();
            let Some((how, deed, asked, kinds)) = next else {
                break;
            };
            // To be seen in one pair of runs is enough; that there is nothing to see may need more.
            let pairs = if kinds.is_empty() { 5 } else { 1 };
            let then = vec![
                Step::Passes(Duration::from_secs(5)),
                Step::Asked("in the middle of it"),
                Step::Kept,
            ];
            let story = story(how, then, asked, pairs);
            let deeds = format!(
                "spawn(fn -> Enum.find(Stream.repeatedly(fn -> Process.sleep(50); length(Node.list()) end), &(&1 == 2)); \
                 Process.sleep(500); hosts = Enum.sort(Node.list()); _ = hosts; {deed} end)"
            );
            let found = match story.compare(std::slice::from_ref(&otp), Guest::Beam(&deeds)) {
                Ok(found) => found.harm,
                Err(missing) => return missing.skip(),
            };
            let has = |kind: &Kind| found.iter().any(|harm| harm.kind == *kind);
            let is_right = kinds.iter().all(has) && (!kinds.is_empty() || found.is_empty());
            eprintln!("{how}: {found:?}");
            if !is_right {
                wrong.lock().unwrap().push(format!("{how}: {found:?}"));
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..AT_A_TIME {
            scope.spawn(work);
        }
    });
    let wrong = wrong.into_inner().unwrap();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// The real guest, without which the others could all be found by what a BEAM is.
#[test]
#[ignore = "long, alone"]
fn a_guest_that_starves_is_found_to_be_harm() {
    let otp = match Otp::host() {
        Ok(otp) => otp,
        Err(missing) => return missing.skip(),
    };
    // Several questions: five calls in a row may all fall into the time that it has.
    let asked = "ping monitor_absent remote_spawn rpc_multicall sys_get_status";
    let story = story("it starves", vec![Step::Starves(Who::Guest)], asked, 1);
    let guest = Guest::Beamlink(Path::new(env!("CARGO_BIN_EXE_beamlink")));
    match story.compare(std::slice::from_ref(&otp), guest) {
        Ok(found) => {
            let mut kinds = found.harm.iter().map(|harm| harm.kind);
            let slow = kinds.any(|kind| matches!(kind, Kind::Probe | Kind::Together));
            assert!(slow, "{:?}", found.harm);
        }
        Err(missing) => missing.skip(),
    }
}

/// Starts `$REAL`. In its runs 2, 5 and 8 it first makes two real nodes lose each other twice,
/// which resets their stores.
const UNRELIABLE: &str = r#"#!/bin/sh
echo >>"$0.runs"
if [ $(($(wc -l <"$0.runs") % 3)) = 2 ]; then
    env -u BEAMLINK_NAME "$REAL" rpc ex_esdb@node0 >&2 '
        for _ <- 1..2, change <- [&Node.disconnect/1, &Node.connect/1] do
          change.(:ex_esdb@node1)
          Process.sleep(200)
        end'
fi
exec "$REAL" "$@"
"#;

#[test]
#[ignore = "long, alone"]
fn the_conformance_run_fails_for_a_guest_that_does_harm_in_three_of_ten_runs() {
    let beamlink = Path::new(env!("CARGO_BIN_EXE_beamlink"));
    let directory = tempfile::tempdir().unwrap();
    let guest = directory.path().join("guest");
    fs::write(&guest, UNRELIABLE).unwrap();
    fs::set_permissions(&guest, fs::Permissions::from_mode(0o755)).unwrap();
    let output = Command::new(beamlink.with_file_name("report"))
        .arg(&guest)
        .env("REAL", beamlink)
        .envs([("SCENARIO", "the guest starts last"), ("OTP", "25")])
        .envs([("RUNS", "10"), ("DELAY_MS", "200")])
        .output()
        .expect("no report: run cargo build --package interop --bin report");
    let report = String::from_utf8(output.stdout).unwrap();
    if let Some((_, reason)) = report.split_once("not run: ") {
        let reason = reason.split(" |").next().unwrap().to_owned();
        return Missing(reason).skip();
    }
    assert_eq!(output.status.code(), Some(1), "{report}");
    assert!(report.contains("all 10 runs with beamlink"), "{report}");
    for harm in ["lost ex_esdb@node1", "reset its store"] {
        let line = |run| format!("run {run} with a guest: ex_esdb@node0 {harm}");
        let runs: Vec<usize> = (1..=10)
            .filter(|run| report.contains(&line(*run)))
            .collect();
        assert_eq!(runs, [2, 5, 8], "{report}");
    }
    assert!(!report.contains("without a guest"), "{report}");
}

#[test]
#[ignore = "long, alone"]
fn a_loss_counts_in_a_run_that_is_given_up() {
    let steps = vec![
        Step::Starts(vec![Who::Node(0), Who::Node(1)]),
        Step::Whole("start"),
        Step::Does(Who::Node(0), "Node.disconnect(:ex_esdb@node1)"),
        Step::Passes(Duration::from_secs(1)),
        Step::Freezes(Who::Node(1)),
        // Only the run with a guest executes this step.
        Step::Sees(Who::Node(0), "raise \"give up\"", ""),
    ];
    let scenario = Scenario::new("a step fails", 2, steps);
    let found = match Otp::host().and_then(|otp| scenario.compare(&[otp], Guest::Beam(":ok"))) {
        Ok(found) => found,
        Err(missing) => return missing.skip(),
    };
    assert!(found.pairs[0][0].given_up.is_some());
    assert_eq!(found.counts()[&Incident::UntracedLoss], [2, 2]);
    assert!(found.harm.iter().any(|harm| harm.kind == Kind::Losses));
}
