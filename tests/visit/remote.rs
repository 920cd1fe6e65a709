//! Code that `rpc` and `apply` run on a node: how often, for how long, at what cost, and what it reads and logs.

use std::time::Duration;

use interop::Otp;

use crate::harness::on_ground;
use crate::visit::ground::{PEER, Target, signal, with_each, with_one};

const LIMIT: Duration = Duration::from_secs(20);

#[test]
fn code_runs_once_whatever_it_raises() {
    with_each(|ground| {
        ground.beam.value(
            "defmodule Once do \
               def plain, do: (IO.puts(\"once\"); :erlang.error(:undef)); \
               def with_arguments, do: (IO.puts(\"once\"); :erlang.error(:undef, [])); \
               def as_if_absent, do: (IO.puts(\"once\"); :erlang.raise(:error, :undef, [{Once, :as_if_absent, [], []}])); \
             end; :ok",
        );
        for function in ["plain", "with_arguments", "as_if_absent"] {
            let source = format!("Once.{function}()");
            for words in [
                &["rpc", PEER, &source][..],
                &[
                    "rpc",
                    PEER,
                    "--erlang",
                    &format!("'Elixir.Once':{function}()"),
                ],
                &["apply", PEER, "Once", function],
            ] {
                let said = ground.command(words, "");
                assert_eq!(
                    (said.status, &*said.stdout),
                    (Some(17), "once\n"),
                    "{words:?}"
                );
            }
        }
        let said = ground.command(&["apply", PEER, "Once", "plain"], "");
        assert!(said.stderr.contains("Once.plain/0"), "{said:?}");
    });
}

fn ignores_interrupts() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = u64::from_str_radix(ignored.unwrap().trim(), 16).unwrap();
    ignored & (1 << (2 - 1)) != 0
}

/// Also code that ignores exit signals. What it has started on purpose lives on, and logs on its own node.
#[test]
fn code_ends_with_its_command() {
    let code = "Process.flag(:trap_exit, true); Process.register(self(), :code);
        spawn(fn -> Process.register(self(), :started); receive do :log -> :logger.error(\"at home\") end end);
        Process.sleep(:infinity)";
    with_each(|ground| {
        let is_there = "is_pid(Process.whereis(:code)) and is_pid(Process.whereis(:started))";
        for name in ["KILL", "TERM", "INT"] {
            // As in a shell's background job, whose programs ignore it too.
            if name == "INT" && ignores_interrupts() {
                continue;
            }
            let mut child = ground.start(&["rpc", PEER, code]);
            ground.beam.wait_until(is_there, "true", LIMIT);
            signal(child.id(), name);
            child.wait().unwrap();
            ground
                .beam
                .wait_until("Process.whereis(:code)", "nil", LIMIT);
            let leader = "Process.info(Process.whereis(:started), :group_leader) == {:group_leader, Process.whereis(:user)}";
            ground.beam.wait_until(leader, "true", LIMIT);
            ground.beam.value("send(:started, :log)");
            let logged = "Enum.any?(Fixture.Log.entries(), & &1 =~ \"at home\")";
            ground.beam.wait_until(logged, "true", LIMIT);
            ground.beam.value("Fixture.Log.clear()");
        }
        ground.expect_failure(&["rpc", PEER, "--timeout", "1s", code], 16, &["timeout"]);
        ground
            .beam
            .wait_until("Process.whereis(:code)", "nil", LIMIT);
        ground
            .beam
            .value("Process.exit(Process.whereis(:started), :kill)");
        let sleeps = "Process.register(self(), :code); for i <- Stream.cycle([1]), do: IO.puts(i)";
        let mut child = ground.start(&["rpc", PEER, sleeps]);
        ground
            .beam
            .wait_until("is_pid(Process.whereis(:code))", "true", LIMIT);
        drop(child.stdout.take());
        ground
            .beam
            .wait_until("Process.whereis(:code)", "nil", LIMIT);
        child.wait().unwrap();
    });
}

#[test]
fn log_events_of_remote_code_are_written_to_stderr() {
    with_each(|ground| {
        let code =
            "require Logger; Logger.warning(\"of Elixir\"); :logger.error('~s', [\"of Erlang\"]);
            spawn(fn -> raise \"crashed\" end); Fixture.Log.await(\"crashed\")";
        let said = ground.command(&["rpc", PEER, code], "");
        assert_eq!((said.status, &*said.stdout), (Some(0), ":ok\n"), "{said:?}");
        for part in [
            "[warning] of Elixir\n",
            "[error] of Erlang\n",
            "raised an exception",
            "crashed",
        ] {
            assert!(said.stderr.contains(part), "{part}: {said:?}");
        }
        let apply = ["apply", PEER, "logger", "critical", "['of apply']"];
        let said = ground.command(&apply, "");
        assert_eq!(said.stderr, "[critical] of apply\n");
        ground.beam.value("Fixture.Log.clear()");
    });
}

#[test]
fn remote_code_reads_stdin() {
    with_each(|ground| {
        let reads = |words: &[&str], stdin: &str, stdout: &str| {
            let said = ground.command(words, stdin);
            assert_eq!(
                (said.status, &*said.stdout),
                (Some(0), stdout),
                "{words:?}: {said:?}"
            );
        };
        let source = "{IO.gets(\"name? \"), IO.read(:stdio, :line), IO.gets(\"\")}";
        reads(
            &["rpc", PEER, source],
            "Änne\nrest",
            "name? {\"Änne\\n\", \"rest\", :eof}\n",
        );
        let source = "{io:get_line(''), io:get_chars('', 2), io:read('term> '), io:get_line('')}.";
        let shown = "term> {\"a\\n\",\"bc\",{ok,{x,1}},eof}\n";
        reads(&["rpc", PEER, "--erlang", source], "a\nbc{x,\n1}.\n", shown);
        // The code itself was read from there.
        reads(
            &["rpc", PEER],
            "IO.gets(\"name? \")",
            "{:error, :enotsup}\n",
        );
    });
}

#[test]
fn dots_and_comments_at_the_end() {
    with_each(|ground| {
        for (source, shown) in [
            ("?.", "46\n"),
            ("1 + 1. # two", "2\n"),
            ("1 + 1.\n# That is two.", "2\n"),
            ("\"a. # b\"", "\"a. # b\"\n"),
        ] {
            ground.expect(&["rpc", PEER, source], shown);
        }
        ground.expect(&["rpc", PEER, "--erlang", "[$.]."], "\".\"\n");
        ground.expect(&["rpc", PEER, "--erlang", "1 + 1. % two"], "2\n");
        ground.expect(&["rpc", PEER, "--erlang", "$."], "46\n");
    });
}

/// The most memory that the node has had, in MiB.
fn most_memory(ground: &mut Target) -> usize {
    let most = "[_, kib] = Regex.run(~r/VmHWM:\\s+(\\d+)/, File.read!(\"/proc/self/status\")); String.to_integer(kib) |> div(1024)";
    ground.beam.value(most).parse().unwrap()
}

/// The node's own text of these took it 1,300 MiB.
#[test]
#[ignore = "system"]
fn a_large_value_costs_the_node_little() {
    with_each(|ground| {
        let before = most_memory(ground);
        for (source, format) in [
            ("Enum.to_list(1..1_000_000)", "json"),
            ("Enum.to_list(1..1_000_000)", ""),
            ("Enum.reduce(1..20_000, [], fn _, list -> [list] end)", ""),
        ] {
            let format = if format.is_empty() {
                vec![]
            } else {
                vec!["-o", format]
            };
            let words = [&["rpc", PEER, source][..], &format].concat();
            let said = ground.command(&words, "");
            assert_eq!((said.status, &*said.stderr), (Some(0), ""));
            assert!(said.stdout.len() > 40_000, "{}", said.stdout.len());
        }
        let after = most_memory(ground);
        assert!(
            after < before + 300,
            "{before} MiB before, {after} MiB after"
        );
    });
}

#[test]
fn code_can_be_traced_and_keeps_the_flags_of_others() {
    with_each(|ground| {
        ground
            .beam
            .value("Process.register(spawn(Process, :sleep, [:infinity]), :tracer)");
        let trace =
            |whom| format!("erlang:trace({whom}, true, [send, {{tracer, whereis(tracer)}}])");
        ground.expect(&["rpc", PEER, "--erlang", &trace("self()")], "1\n");
        ground.expect(&["rpc", PEER, "--erlang", &trace("new_processes")], "0\n");
        let flags = "spawn(fun() -> ok end), timer:sleep(100), erlang:trace_info(self(), flags)";
        ground.expect(&["rpc", PEER, "--erlang", flags], "{flags,[send]}\n");
        assert_eq!(ground.beam.log(), "[]");
    });
}

#[test]
fn the_node_enforces_the_time_limit_of_a_frozen_command() {
    with_one(|ground| {
        let code = "register(code, self()), timer:sleep(infinity)";
        let mut child = ground.start(&["rpc", PEER, "--timeout", "4s", "--erlang", code]);
        ground
            .beam
            .wait_until("is_pid(Process.whereis(:code))", "true", LIMIT);
        signal(child.id(), "STOP");
        ground
            .beam
            .wait_until("Process.whereis(:code)", "nil", LIMIT);
        signal(child.id(), "CONT");
        assert_eq!(child.wait().unwrap().code(), Some(16));
    });
}

/// Such a node ticks every 150 s, and our own limit is 75 s.
#[test]
#[ignore = "long"]
fn a_long_ticktime_of_the_node_is_adopted() {
    let slow = |otp| Target::with(&otp, PEER, |options| options.net_ticktime(600));
    on_ground(Otp::chosen().and_then(slow), |mut ground| {
        let code = "register(code, self()), timer:sleep(6000), receive go -> done end";
        let child = ground.start(&["rpc", PEER, "--erlang", code]);
        ground
            .beam
            .wait_until("is_pid(Process.whereis(:code))", "true", LIMIT);
        std::thread::sleep(Duration::from_secs(5));
        ground.beam.freeze();
        std::thread::sleep(Duration::from_secs(85));
        ground.beam.thaw();
        ground.beam.value("send(:code, :go)");
        assert_eq!(child.wait_with_output().unwrap().stdout, b"done\n");
    });
}
