//! `beamlink trace`: what it prints and omits, filters, a hot function, and `kill -9`.

use std::io::Read as _;

use beamlink::probe::Trace;
use beamlink::term::Atom;
use interop::ChildGuard;
use serde_json::Value;

use crate::visit::ground::{COOKIE, LIMIT, PEER, Said, Target, signal, with_each};

const ECHO: &str = "Fixture.Incident.echo/1";
const WORD: &str = ":erlang.system_info(:trace_control_word)";

/// Runs `test` on each release that has trace sessions. The others must say that they have none.
fn with_sessions(mut test: impl FnMut(&mut Target)) {
    with_each(|ground| {
        ground.beam.value("Code.ensure_loaded(Fixture.Incident)");
        if ground.beam.has_feature(27, "trace sessions") {
            return test(ground);
        }
        ground.expect_failure(&["trace", PEER, ECHO], 17, &["OTP 27 or later"]);
    });
}

#[test]
fn the_library_names_a_missing_prefix() {
    with_sessions(|ground| {
        let visit = beamlink::connect(PEER).cookie(COOKIE);
        let visit = visit.epmd_port(ground.epmd.port()).into_future();
        let app = ground.run(visit).unwrap();
        let [module, function] = ["Fixture.Incident", "echo"].map(Atom::from_static);
        let trace = Trace::of(module, function).start(app.runtime(), app.peer());
        let error = ground.run(trace).unwrap_err().to_string();
        assert!(error.ends_with("\"Elixir.Fixture.Incident\""), "{error}");
    });
}

/// Starts the command, and waits until it traces.
fn start(ground: &Target, words: &[&str]) -> ChildGuard {
    let mut child = ground.start(&[&["trace", PEER], words].concat());
    await_note(&mut child);
    child
}

/// Reads the note of one node, and nothing after it.
fn await_note(child: &mut ChildGuard) {
    let (mut line, mut byte) = (String::new(), [0]);
    while !line.ends_with('\n') && child.stderr.as_mut().unwrap().read(&mut byte).unwrap() > 0 {
        line.push(byte[0].into());
    }
    assert!(line.contains("tracing up to"), "{line}");
}

fn finish(child: ChildGuard) -> Said {
    let said = Said::of(&child.wait_with_output().unwrap());
    assert_eq!(said.status, Some(0), "{said:?}");
    said
}

fn output(child: ChildGuard) -> String {
    finish(child).stdout
}

fn interrupt(child: ChildGuard) -> Said {
    signal(child.id(), "INT");
    finish(child)
}

fn objects(text: &str) -> Vec<Value> {
    let lines = text.lines();
    lines.map(|it| serde_json::from_str(it).unwrap()).collect()
}

/// Asserts that `text` has one line for each of `parts`, which contains it.
#[track_caller]
fn assert_lines(text: &str, parts: &[&str]) {
    let is_each_there = text.lines().zip(parts).all(|(it, part)| it.contains(part));
    let is_right = is_each_there && text.lines().count() == parts.len();
    assert!(is_right, "{parts:?} are not the lines of:\n{text}");
}

#[test]
fn a_killed_tracer_is_called_our_own_process() {
    with_sessions(|ground| {
        for words in [&[ECHO][..], &[ECHO, "--args"]] {
            let child = start(ground, words);
            let kill = "Process.exit(Process.whereis(:beamlink_trace_0), :kill)";
            ground.beam.value(kill);
            let said = Said::of(&child.wait_with_output().unwrap());
            assert_eq!(said.status, Some(17), "{said:?}");
            assert!(said.stderr.contains("beamlink's own process"), "{said:?}");
            let has_remedy = said.stderr.contains("--count 1");
            assert_eq!(has_remedy, words.contains(&"--args"), "{said:?}");
        }
    });
}

#[test]
fn calls_are_printed_by_two_traces_at_once() {
    with_sessions(|ground| {
        let plain = start(ground, &[ECHO, "--count", "4", "--json"]);
        let full = start(ground, &[ECHO, "--count", "4", "--args"]);
        ground.beam.value(
            "for term <- [{:sleep, 50}, :raise, %Fixture.Account{password: \"hunter2\"}, \
             Enum.to_list(1..100_000), :unseen], \
             do: (try do Fixture.Incident.echo(term) rescue _ -> :ok end); :ok",
        );
        let (plain, full) = (output(plain), output(full));
        let calls = objects(&plain);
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
        assert_lines(&full, &parts);
        assert!(!full.contains("hunter2"), "{full}");

        let own = finish(start(ground, &["erl_eval:expr", "--duration", "1s"]));
        assert_eq!((&*own.stdout, &*own.stderr), ("", ""));
        let timed = start(ground, &[ECHO, "--duration", "3s"]);
        ground
            .beam
            .value("spawn(Fixture.Incident, :echo, [{:sleep, :infinity}])");
        assert!(output(timed).ends_with(": still running\n"));
        for (function, parts) in [
            ("Fixture.Incident.f", ["Incident.f: ", "no such function"]),
            ("lists:seq/0", ["lists:seq/0: ", "no such function"]),
            ("Nowhere.f", ["Nowhere", "has not loaded"]),
            ("lists:sum(#{_ => 1})", ["lists:sum", "a map key"]),
        ] {
            ground.expect_failure(&["trace", PEER, ECHO, function], 17, &parts);
            ground.expect_failure(&["trace", PEER, function], 17, &parts);
        }
        ground.expect_failure(&["trace", PEER, ECHO, "--process", "no"], 17, &["noproc"]);
        ground.beam.wait_until(WORD, "0", LIMIT);
        ground
            .beam
            .value(":erlang.system_flag(:trace_control_word, 7)");
        ground.expect_failure(&["trace", PEER, ECHO], 17, &["another tracer"]);
        assert_eq!(ground.beam.value(WORD), "7");
    });
}

#[test]
fn a_printed_pid_selects_the_process_and_the_argument() {
    with_sessions(|ground| {
        let pid = ground
            .beam
            .value("elem(Agent.start(fn -> 0 end, name: :it), 1)");
        let call = format!("Fixture.Incident.echo({pid})");
        let child = start(ground, &[&call, "--process", &pid, "--args"]);
        ground.beam.value(
            "it = Process.whereis(:it); Fixture.Incident.echo(it); \
             for term <- [self(), it], do: Agent.get(it, fn _ -> Fixture.Incident.echo(term) end)",
        );
        assert_lines(&interrupt(child).stdout, &[&call]);
    });
}

#[test]
fn each_call_of_a_burst_is_printed_or_counted() {
    with_sessions(|ground| {
        let burst = "Enum.each(List.duplicate(1, 5000), &Fixture.Incident.echo/1)";
        let run = |ground: &mut Target, words: &[&str]| {
            let child = start(ground, words);
            ground.beam.value(burst);
            interrupt(child)
        };
        let said = run(ground, &[ECHO, "--args", "-c", "9999", "--json"]);
        let mut calls = objects(&said.stdout);
        let last = calls.pop().unwrap();
        let missed = 5000 - calls.len();
        assert!(
            last["missed"] == missed && last["may_miss_more"] == false,
            "{last}"
        );
        assert_lines(&said.stderr, &[&format!("left out {missed} calls")]);

        let said = run(ground, &["Fixture.Incident.echo(1)", "-c", "9999"]);
        assert_lines(&said.stderr, &["left out at least"]);
        // Calls after the last wanted one are not missed.
        let child = start(ground, &[ECHO]);
        ground.beam.value(burst);
        assert_eq!(finish(child).stderr, "");
    });
}

#[test]
fn ctrl_c_prints_the_unread_calls() {
    with_sessions(|ground| {
        let child = start(ground, &[ECHO, "--count", "99"]);
        signal(child.id(), "STOP");
        ground
            .beam
            .value("Enum.each(1..50, &Fixture.Incident.echo/1)");
        signal(child.id(), "INT");
        signal(child.id(), "CONT");
        let said = finish(child);
        assert_lines(&said.stdout, &[ECHO; 50]);
        assert!(
            !said.stdout.contains("running") && said.stderr.is_empty(),
            "{said:?}"
        );
    });
}

#[test]
fn filters_select_calls() {
    with_sessions(|ground| {
        ground.beam.value(
            "Process.register(spawn(fn -> receive do: (:go -> Fixture.Incident.echo(:own)) end), \
             :chosen)",
        );
        let patterns = [
            "Fixture.Incident.echo({:sleep, _})",
            "Fixture.Incident.echo(%{id: 7})",
        ];
        let matching = start(ground, &[patterns[0], patterns[1], "--args", "-c", "2"]);
        let chosen = start(ground, &[ECHO, "--args", "--process", "chosen"]);
        ground.beam.value(
            "Enum.each(Enum.to_list(1..5000) ++ [%{id: 8}, %{id: 7, a: 1}, {:sleep, 1}], \
             &Fixture.Incident.echo/1); send(:chosen, :go)",
        );
        let (matching, chosen) = (finish(matching), finish(chosen));
        assert_lines(&matching.stdout, &["id: 7", "({:sleep, 1})"]);
        assert_eq!(matching.stderr, "");
        assert_lines(&chosen.stdout, &["echo(:own)"]);
        assert_lines(&chosen.stderr, &["the process exited"]);

        let raising = start(ground, &[ECHO, "--exceptions", "-c", "1"]);
        let slow = start(ground, &[ECHO, "--slower-than", "300ms", "--args"]);
        ground.beam.value(
            "spawn(Fixture.Incident, :echo, [{:sleep, :infinity}]); \
             for term <- [1, {:sleep, 400}, :raise], \
             do: (try do Fixture.Incident.echo(term) rescue _ -> :ok end)",
        );
        assert_lines(&output(raising), &["** (error) %ArgumentError{"]);
        assert_lines(&interrupt(slow).stdout, &["{:sleep, 400}", "still running"]);
    });
}

#[test]
fn a_module_is_traced_until_it_is_reloaded() {
    with_sessions(|ground| {
        ground.beam.value("Code.ensure_loaded(:calendar)");
        let child = start(ground, &["Fixture.Incident", "calendar:is_leap_year"]);
        ground.beam.value(
            "Fixture.Incident.module_info(); Fixture.Incident.echo(1); :calendar.is_leap_year(1); \
             :code.purge(Fixture.Incident); :code.load_file(Fixture.Incident)",
        );
        let said = finish(child);
        assert_lines(&said.stdout, &[ECHO, "calendar:is_leap_year/1"]);
        assert_lines(&said.stderr, &["Fixture.Incident was reloaded"]);
    });
}

#[test]
fn all_traces_each_node() {
    with_sessions(|ground| {
        let mut others = ground.with_two_more();
        for node in &mut others {
            node.value("Code.ensure_loaded(Fixture.Incident)");
        }
        let mut child = start(ground, &[ECHO, "--all", "--json"]);
        others.iter().for_each(|_| await_note(&mut child));
        others[0].value("Fixture.Incident.echo(1)");
        assert_lines(&interrupt(child).stdout, &[r#""node":"b@localhost""#]);
    });
}

#[test]
#[ignore = "long"]
fn a_hot_function_costs_little_memory_and_nothing_is_left() {
    with_sessions(|ground| {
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
            start(ground, &["Fixture.Incident", "--exceptions"]),
        ];
        signal(children[1].id(), "STOP");
        let during: u64 = ground.beam.value(peak).parse().unwrap();
        assert!(during < before + 10_000_000, "{before} to {during}");
        children[0].kill().unwrap();
        children[2].kill().unwrap();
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
    });
}

#[test]
#[ignore = "long"]
fn large_arguments_do_not_add_up_to_the_heap_limit() {
    with_sessions(|ground| {
        let spin = "spawn(Fixture.Incident, :spin, [Enum.to_list(1..200_000)])";
        ground.beam.value(spin);
        let child = start(ground, &[ECHO, "--args", "-c", "50", "-d", "60s"]);
        assert_lines(&output(child), &["#TooLarge<"; 50]);
    });
}
