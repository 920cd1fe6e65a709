//! `beamlink logs`: what it shows, that no process waits for it, and that its filter always goes.

use std::io::{BufRead as _, BufReader};

use interop::{BeamNode, SpawnGuarded as _};
use serde_json::{Value, json};

use crate::visit::beside::bare;
use crate::visit::ground::{LIMIT, PEER, Target, signal, with_each, with_one};
use crate::visit::listening::Listening;

const FILTERS: &str = "length(Fixture.Handler.followed())";

/// Counts the commands that the hub serves. It also monitors `code_server` while it loads a module.
const WATCHERS: &str = "Process.whereis(:beamlink_logs_v1) |> Process.info(:monitors) \
    |> elem(1) |> Enum.count(fn {_, to} -> is_pid(to) and to != Process.whereis(:code_server) end)";

pub(super) fn logs(ground: &mut Target, options: &[&str]) -> Listening {
    Listening::start(ground, &[&["logs", PEER], options].concat(), FILTERS)
}

pub(super) fn object(listening: &mut Listening) -> Value {
    serde_json::from_str(&listening.line()).unwrap()
}

#[test]
fn events_are_shown_from_their_level_up() {
    with_each(|ground| {
        let text = logs(ground, &["--level", "WARN", "--count", "3"]);
        ground.beam.value(
            "require Logger; Logger.info(\"too low\"); Logger.warning(\"grüße\\e[2J\\nmore\"); \
             :logger.error(\"~p of Erlang\", [{1}]); :logger.critical(%{disk: :full})",
        );
        let (status, stdout, stderr) = text.end();
        assert_eq!((status, &*stderr), (Some(0), ""));
        let is_time = |letter: char| letter.is_ascii_digit() || ":.".contains(letter);
        let lines: Vec<_> = stdout
            .lines()
            .map(|line| line.trim_start_matches(is_time))
            .collect();
        let expected = [
            " [warning] grüße\\u{1b}[2J",
            "    more",
            " [error] {1} of Erlang",
            " [critical]     disk: full",
        ];
        assert_eq!(lines, expected);
        ground.beam.wait_until(FILTERS, "0", LIMIT);

        let mut objects = logs(ground, &["--json"]);
        ground
            .beam
            .value(":logger.info(String.duplicate(\"x\", 1_000_000))");
        let long = object(&mut objects)["message"].as_str().unwrap().len();
        assert!((8000..17_000).contains(&long), "{long}");
        let pid = ground.beam.value("{:ok, pid} = Agent.start(fn -> 1 end); Agent.cast(pid, fn _ -> raise \"on purpose\" end); pid");
        let crash = object(&mut objects);
        assert_eq!(crash["level"], "error");
        assert_eq!(crash["pid"], pid.trim_start_matches("#PID"));
        assert!(
            crash["message"].to_string().contains("on purpose"),
            "{crash}"
        );
        objects.signal("TERM");
        assert_eq!(objects.end().0, Some(0));
    });
}

#[test]
fn the_translators_of_the_node_apply() {
    with_each(|ground| {
        let mut events = logs(ground, &["--json"]);
        ground.beam.value(
            "defmodule Quiet do def translate(_, _, :report, {:logger, %{login: _}}), \
             do: {:ok, \"a login\"}; def translate(_, _, _, _), do: :none end",
        );
        // Before Elixir 1.15, translators belong to Elixir's own handler.
        let logged = "if Version.match?(System.version(), \">= 1.15.0\"), \
            do: :logger.error(%{login: URI.parse(\"//ada:hunter2@db\")}), \
            else: :logger.error(%{elixir_translation: \"a login\", login: %URI{}})";
        // The first event may be missed, because adding a translator reorders the filters.
        ground.beam.value(&format!(
            "if Version.match?(System.version(), \">= 1.15.0\"), \
             do: Logger.add_translator({{Quiet, :translate}}); {logged}"
        ));
        let last = "elem(List.last(:logger.get_primary_config().filters), 0)";
        ground.beam.wait_until(last, ":beamlink_logs", LIMIT);
        ground.beam.value(logged);
        assert_eq!(object(&mut events)["message"], "a login");
    });
}

#[test]
fn a_report_of_elixir_is_shown_as_the_node_logs_it() {
    with_each(|ground| {
        let mut events = logs(ground, &["--json"]);
        ground
            .beam
            .value("require Logger; Logger.error(kw: 1, b: 2); Logger.error(%{a: 1})");
        assert_eq!(object(&mut events)["message"], "[kw: 1, b: 2]");
        assert_eq!(object(&mut events)["message"], "[a: 1]");
    });
}

#[test]
fn the_filter_goes_however_the_command_ends() {
    with_one(|ground| {
        ground
            .beam
            .value(":logger.set_primary_config(:level, :info)");
        let config = ground.beam.value(":logger.get_config()");
        ground.leaving_no_process(|ground| {
            for signal in ["INT", "TERM", "KILL", "TSTP"] {
                let mut listening = logs(ground, &["--level", "debug"]);
                ground.beam.value(":logger.info(\"one\")");
                assert!(listening.line().ends_with(" [info] one\n"));
                listening.signal(signal);
                ground.beam.wait_until(FILTERS, "0", LIMIT);
                listening.signal("KILL");
                let (.., stderr) = listening.end();
                assert!(stderr.contains("is info, so it discards debug"), "{stderr}");
            }
        });
        assert_eq!(ground.beam.value(":logger.get_config()"), config);
        assert_eq!(ground.beam.log(), "[]");
    });
}

#[test]
fn events_that_a_stopped_command_cannot_take_are_counted() {
    with_one(|ground| {
        const EVENTS: u64 = 20_000;
        let mut listening = logs(ground, &["--json"]);
        listening.signal("STOP");
        listening.wait_stopped();
        ground.beam.value(&format!("text = String.duplicate(\"x\", 1000); Enum.each(1..{EVENTS}, &:logger.info(\"#{{&1}} #{{text}}\"))"));
        listening.signal("CONT");
        let (mut shown, mut missed, mut last) = (0, 0, 0);
        while shown + missed < EVENTS {
            let object = object(&mut listening);
            missed += object["missed"].as_u64().unwrap_or(0);
            if let Some(message) = object["message"].as_str() {
                shown += 1;
                // A count can be reported one batch late.
                let number: u64 = message.split_once(" x").unwrap().0.parse().unwrap();
                assert!(number > std::mem::replace(&mut last, number));
            }
        }
        assert_eq!(shown + missed, EVENTS);
        // 1 MiB is on its way, and at most as much waits to be formatted.
        assert!((500..2200).contains(&shown), "{shown}");
        ground.beam.value(":logger.info(\"again\")");
        assert_eq!(object(&mut listening)["message"], "again");
        listening.signal("TERM");
        assert_eq!(listening.end().0, Some(0));
        assert_eq!(ground.beam.log(), "[]");
    });
}

#[test]
fn the_filters_of_the_node_apply_and_metadata_is_shown() {
    with_each(|ground| {
        let mask = "fn event, _ -> %{event | msg: {:string, \"masked\"}} end";
        ground.beam.value(&format!(
            ":logger.add_primary_filter(:mask, {{{mask}, []}})"
        ));
        let mut listening = logs(ground, &["--json", "--unfiltered"]);
        ground
            .beam
            .value(":logger.info(\"secret\", %{request_id: \"F1\", conn: %{a: 1}})");
        let event = object(&mut listening);
        assert_eq!(event["message"], "masked");
        assert_eq!(event["metadata"], json!({"request_id": "F1"}));
        listening.signal("TERM");
        assert_eq!(listening.end().0, Some(0));
    });
}

/// A persistent term takes none of the heap that the limit is meant for.
#[test]
fn a_process_with_a_heap_limit_survives_logging_a_large_map() {
    with_each(|ground| {
        let mut listening = logs(ground, &[]);
        let reason = ground.beam.value(
            "table = Map.new(1..5000, &{&1, &1}); :persistent_term.put(:table, table); \
             arguments = [\"beside a table\", [], %{table: :persistent_term.get(:table)}]; \
             limit = {:max_heap_size, %{size: 10_000, error_logger: false}}; \
             {_, ref} = :erlang.spawn_opt(:logger, :error, arguments, [:monitor, limit]); \
             receive do: ({:DOWN, ^ref, _, _, reason} -> reason)",
        );
        assert_eq!(reason, ":normal");
        assert!(listening.line().ends_with("[error] beside a table\n"));
        listening.signal("TERM");
        assert_eq!(listening.end().0, Some(0));
    });
}

/// The stack counts towards the limit, too.
#[test]
fn a_process_with_a_heap_limit_survives_logging_a_deep_term_and_many_maps() {
    with_each(|ground| {
        ground.beam.value(
            "maps = Enum.reduce(1..30, [], fn _, inner -> Map.new(1..90, &{&1, &1}) |> \
             Map.put(1, inner) end); \
             :persistent_term.put(:deep, {maps, Enum.reduce(1..5000, [], &[&2, &1])})",
        );
        let log = |ground: &mut Target| {
            ground.beam.value(
                "arguments = [\"beside a tree\", [], %{tree: :persistent_term.get(:deep)}]; \
                 limit = {:max_heap_size, %{size: 10_000, error_logger: false}}; \
                 {_, ref} = :erlang.spawn_opt(:logger, :error, arguments, [:monitor, limit]); \
                 receive do: ({:DOWN, ^ref, _, _, reason} -> reason)",
            )
        };
        assert_eq!(log(ground), ":normal");
        let mut listening = logs(ground, &[]);
        assert_eq!(log(ground), ":normal");
        assert!(listening.line().ends_with("[error] beside a tree\n"));
    });
}

/// The event has 10 entries for each row, and fewer than 10 of its own. The limit allows 2,000.
#[test]
fn under_a_heap_limit_an_event_is_missed_only_if_its_maps_have_too_many_entries_together() {
    const SHAPES: [&str; 4] = [
        "Enum.map(ids, fn _ -> map.(10) end)",
        "List.to_tuple(Enum.map(ids, &{:ok, [map.(10), &1]}))",
        "Map.new(ids, &{&1, %{inner: map.(8)}})",
        "Enum.map(ids, fn _ -> Access.key(map.(10)) end)",
    ];
    with_each(|ground| {
        // A formatter with its own `report_cb` may need the rows, so they are not dropped.
        ground.beam.value(
            "Fixture.Handler.add(:default, {:logger_formatter, \
             %{template: [:msg], report_cb: &:logger.format_report/1}})",
        );
        let mut listening = logs(ground, &["--json"]);
        for shape in SHAPES {
            let mut log = |rows: u32, words: u32, times: u64| {
                ground.beam.value(&format!(
                    "ids = 1..{rows}; map = &Map.from_keys(Enum.to_list(1..&1), 0); \
                     arguments = [\"rows\", %{{rows: {shape}, text: List.duplicate(?x, 5000)}}]; \
                     limit = {{:max_heap_size, %{{size: {words}, error_logger: false}}}}; \
                     for _ <- 1..{times} do \
                     {{_, ref}} = Process.spawn(:logger, :error, arguments, [:monitor, limit]); \
                     receive do: ({{:DOWN, ^ref, _, _, reason}} -> :normal = reason) end; \
                     :logger.error(\"plain\")"
                ));
                let (mut shown, mut missed) = (Vec::new(), 0);
                while shown.len() as u64 + missed <= times {
                    let object = object(&mut listening);
                    missed += object["missed"].as_u64().unwrap_or(0);
                    shown.extend(object["message"].as_str().map(str::to_owned));
                }
                shown
            };
            assert_eq!(log(199, 200_000, 1), ["rows", "plain"], "{shape}");
            assert_eq!(log(201, 0, 1), ["rows", "plain"], "{shape}");
            // So many missed events must not take the place of the next one.
            assert_eq!(log(201, 200_000, 40), ["plain"], "{shape}");
        }
        listening.signal("TERM");
        assert_eq!(listening.end().0, Some(0));
    });
}

/// Reductions count work, so this does not depend on the speed of the machine.
#[test]
fn five_commands_cost_a_caller_what_one_does() {
    with_each(|ground| {
        let cost = |ground: &mut Target| -> u32 {
            ground
                .beam
                .value("Fixture.Witness.log_cost()")
                .parse()
                .unwrap()
        };
        let alone = cost(ground);
        let mut all = vec![logs(ground, &["--level", "error"])];
        let one = cost(ground);
        all.extend((0..4).map(|_| logs(ground, &["--level", "error"])));
        ground.beam.wait_until(WATCHERS, "5", LIMIT);
        let five = cost(ground);
        assert!(
            one < alone + 40 && five < one + 25,
            "{alone}, {one}, {five}"
        );
        ground.beam.value(":logger.error(\"for all\")");
        for mut listening in all {
            assert!(listening.line().ends_with("[error] for all\n"));
            listening.signal("TERM");
            assert_eq!(listening.end().0, Some(0));
        }
        ground.beam.wait_until(FILTERS, "0", LIMIT);
    });
}

#[test]
fn a_killed_hub_leaves_no_filter_and_fails_the_command() {
    with_one(|ground| {
        let listening = logs(ground, &[]);
        ground
            .beam
            .value("Process.exit(Process.whereis(:beamlink_logs_v1), :kill)");
        assert_eq!(listening.end().0, Some(17));
        assert_eq!(ground.beam.value(FILTERS), "0");
    });
}

/// The hub of an older version would call the filters of the application.
#[test]
fn the_hub_of_an_older_version_is_refused() {
    with_one(|ground| {
        ground.beam.value(
            "hub = fn -> :ets.insert(:ets.new(:beamlink_logs_v1, [:named_table]), {:shorten, 1}); \
             :persistent_term.put(:has_table, true); Process.sleep(:infinity) end; \
             Process.register(spawn(hub), :beamlink_logs_v1)",
        );
        let has_table = ":persistent_term.get(:has_table, false)";
        ground.beam.wait_until(has_table, "true", LIMIT);
        ground.expect_failure(&["logs", PEER, "--timeout", "20s"], 17, &["older version"]);
        assert_eq!(ground.beam.value(FILTERS), "0");
    });
}

#[test]
fn the_command_waits_for_a_node_that_restarts() {
    with_one(|ground| {
        let name = "later@localhost";
        let mut listening = Listening::of(ground.start(&["logs", name, "--wait", "-l", "alert"]));
        let mut beam = None;
        for run in ["first", "second"] {
            drop(beam.take());
            let beam = beam.insert(BeamNode::start(ground.beam_options(name)).unwrap());
            beam.wait_until(FILTERS, "1", LIMIT);
            beam.value(&format!(":logger.alert({run:?})"));
            assert!(listening.line().ends_with(&format!("[alert] {run}\n")));
        }
        listening.signal("TERM");
        let (status, _, stderr) = listening.end();
        assert_eq!(status, Some(0));
        assert!(
            stderr.contains("is down; its events are missed"),
            "{stderr}"
        );
    });
}

#[test]
fn a_node_that_has_exited_is_not_called_running() {
    with_one(|ground| {
        for via in [&[][..], &["--via", "env"]] {
            let name = format!("gone{}@localhost", via.len());
            let mut beam = BeamNode::start(ground.beam_options(&name)).unwrap();
            let mut command = bare(ground, &[&["logs", &name, "--wait"], via].concat());
            let mut child = command.spawn_guarded().unwrap();
            beam.wait_until(FILTERS, "1", LIMIT);
            // The command tries again only when the node has left EPMD.
            signal(child.id(), "STOP");
            drop(beam);
            let registered = "length(elem(:erl_epmd.names({127, 0, 0, 1}), 1))";
            ground.beam.wait_until(registered, "1", LIMIT);
            signal(child.id(), "CONT");
            let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
            let waiting = lines.find(|line| line.as_ref().unwrap().contains("waiting for the"));
            child.kill().unwrap();
            child.wait().unwrap();
            let waiting = waiting.unwrap().unwrap();
            assert!(
                waiting.contains("knows no node") && !waiting.contains("running"),
                "{waiting}"
            );
        }
    });
}

#[test]
fn a_removed_filter_is_reported_and_added_again() {
    with_one(|ground| {
        let mut listening = logs(ground, &[]);
        ground
            .beam
            .value(":logger.remove_primary_filter(:beamlink_logs)");
        ground.beam.wait_until(FILTERS, "1", LIMIT);
        ground.beam.value(":logger.info(\"again\")");
        assert!(listening.line().ends_with("[info] again\n"));
        listening.signal("TERM");
        assert!(listening.end().2.contains("events may be missing"));
    });
}

/// Each event takes 160 kB on a heap, and a sixteenth of that encoded.
#[test]
#[ignore = "system, alone"]
fn a_storm_of_large_events_takes_bounded_memory() {
    with_each(|ground| {
        let listening = logs(ground, &[]);
        let storm = "list = List.duplicate(?a, 10_000); before = :erlang.memory(:total); \
            log = fn _ -> :logger.info(\"x\", %{list: list}) end; \
            all = for _ <- 1..10, do: spawn(fn -> Enum.each(Stream.cycle([1]), log) end); \
            peak = Enum.max(for _ <- 1..50, do: (Process.sleep(20); :erlang.memory(:total))); \
            Enum.each(all, &Process.exit(&1, :kill)); div(peak - before, 1_000_000)";
        let grown: u32 = ground.beam.value(storm).parse().unwrap();
        assert!(grown < 250, "{grown} MB");
        listening.signal("KILL");
        listening.end();
    });
}

#[test]
#[ignore = "system"]
fn a_frozen_node_does_not_pass_for_a_quiet_one() {
    with_one(|ground| {
        let listening = logs(ground, &["--timeout", "12s"]);
        ground.beam.freeze();
        let (status, _, stderr) = listening.end();
        assert_eq!(status, Some(16), "{stderr}");
        assert!(stderr.contains("its events are delayed"), "{stderr}");
    });
}
