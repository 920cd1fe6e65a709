//! `beamlink inspect`: each incident is the first finding or observation, and healthy work is none.

use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::time::Duration;

use beamlink::probe::Probe;
use interop::{BeamNode, Otp, SpawnGuarded as _};
use serde_json::{Value, json};

use crate::harness::on_ground;
use crate::visit::ground::{COOKIE, LIMIT, PEER, Said, Target, beamlink, with_each};

/// Returns the status and the value of `--json`.
pub(super) fn report(ground: &Target, words: &[&str]) -> (Option<i32>, Value) {
    let (said, value) = said_and_report(ground, words);
    (said.status, value)
}

/// Returns all that the command has said, and the value of `--json`.
fn said_and_report(ground: &Target, words: &[&str]) -> (Said, Value) {
    let said = ground.command(
        &[&["inspect", "--json", "--interval", "1s"], words].concat(),
        "",
    );
    // With --all, the error of a frozen node may come first.
    let first = said
        .stdout
        .lines()
        .find(|line| line.contains("\"findings\""));
    let first = first.unwrap_or_default();
    let told: Value = serde_json::from_str(first).unwrap_or_else(|_| panic!("{said:?}"));
    assert!(told["value"]["findings"].is_array(), "{said:?}");
    (said, told["value"].clone())
}

/// Returns the status and the findings.
fn inspect(ground: &Target, words: &[&str]) -> (Option<i32>, Vec<Value>) {
    let (status, value) = report(ground, words);
    (status, value["findings"].as_array().unwrap().clone())
}

pub(super) fn assert_values(value: &Value, kind: &str, values: Values) {
    assert_eq!(value["kind"], kind, "{value}");
    for (pointer, begin) in values {
        let found = value.pointer(pointer).map(Value::to_string);
        let is_right = found.is_some_and(|it| it.trim_matches('"').starts_with(begin));
        assert!(is_right, "{pointer} of {value}");
    }
}

/// JSON pointers, and how their values begin.
type Values = &'static [(&'static str, &'static str)];

/// What is planted on `b`, the kind of its finding, and values in that finding.
const INCIDENTS: &[(&str, &str, Values)] = &[
    (
        ":mailbox",
        "mailbox",
        &[
            ("/process/name", "overrun"),
            ("/stack/0", "Process.sleep/1"),
        ],
    ),
    (
        ":crash_loop",
        "crash_loop",
        &[
            ("/supervisor/name", "boss"),
            ("/children/0", "flaky"),
            ("/reason", "{:shutdown, :no_"),
        ],
    ),
    (
        ":dynamic_crash_loop",
        "crash_loop",
        &[("/supervisor/name", "boss")],
    ),
    (
        ":slow_crash_loop",
        "crash_loop",
        &[("/children/0", "flaky")],
    ),
    (":task_deadlock", "deadlock", &[("/cycle/1/node", "b@")]),
    (
        "{:deadlock, :c@localhost}",
        "deadlock",
        &[
            ("/cycle/0/name", "first"),
            ("/cycle/1/name", "second"),
            ("/cycle/1/node", "c@"),
        ],
    ),
    (
        "{:chain, :c@localhost}",
        "blocked",
        &[
            ("/process/name", "last"),
            ("/node", "c@"),
            ("/callers/1/name", "first"),
        ],
    ),
    (
        ":ports",
        "limit",
        &[("/resource", "ports"), ("/usage/limit", "1024")],
    ),
    (
        ":processes",
        "limit",
        &[("/resource", "processes"), ("/spawner/name", "leaker")],
    ),
    (":atoms", "limit", &[("/resource", "atoms"), ("/seen", "")]),
];

/// The same for what waits or crashes.
const VICTIMS: &[(&str, &str, Values)] = &[
    (
        ":pool",
        "queue",
        &[
            ("/queue/server/name", "lender"),
            ("/queue/count", "20"),
            ("/queue/holders/0/name", "Fixture.Incident.hold/0"),
            ("/queue/holders/0/count", "3"),
        ],
    ),
    (
        ":task_crashes",
        "errors",
        &[
            ("/errors/name", "Fixture.Incident.echo/1"),
            ("/errors/reason", "ArgumentError"),
        ],
    ),
    (
        ":stuck_server",
        "blocked",
        &[("/process/name", "stuck"), ("/is_stuck", "true")],
    ),
    (
        ":backlog",
        "backlog",
        &[("/backlog/count", "8"), ("/backlog/owner/name", "listener")],
    ),
    (
        ":stuck_output",
        "blocked",
        &[
            ("/process/name", "device"),
            ("/queue/callers/0/name", "fun in Fixture.Incident.print/1"),
        ],
    ),
    (":stuck_receiver", "mailbox", &[("/is_stuck", "true")]),
    (
        ":lent_tables",
        "queue",
        &[("/queue/holders/0/name", "Fixture.Incident.hold/0")],
    ),
    (
        ":crashes",
        "errors",
        &[("/errors/function", "Fixture.Incident.echo/1")],
    ),
    (
        ":global_lock",
        "queue",
        &[
            ("/queue/lock", "global"),
            ("/queue/holders/0/example/name", "lock_holder"),
        ],
    ),
    (
        ":mnesia_lock",
        "queue",
        &[
            ("/queue/lock", "mnesia"),
            ("/queue/count", "5"),
            ("/queue/holders/0/example/name", "lock_holder"),
        ],
    ),
    (
        ":dirty_queue",
        "schedulers",
        &[
            ("/pool", "dirty_cpu"),
            ("/processes/0/stack/0", "Fixture.Incident."),
        ],
    ),
];

/// The same for what has no victim. Its observation leaves the status at 0.
const OBSERVED: &[(&str, &str, Values)] = &[
    (
        ":binaries",
        "binaries",
        &[("/process/name", "hoarder"), ("/seen", "hoarder")],
    ),
    (
        ":table",
        "table",
        &[
            ("/table/name", "sessions"),
            ("/table/owner/name", "collector"),
        ],
    ),
    (":table_of_binaries", "table", &[("/table/name", "uploads")]),
    (":slices", "table", &[("/table/name", "slices")]),
    (
        ":heap",
        "memory",
        &[
            ("/processes/example/name", "gatherer"),
            ("/processes/count", "1"),
        ],
    ),
    (
        ":children",
        "memory",
        &[("/processes/name", "Fixture.Incident.hold/0")],
    ),
    (
        ":socket_buffers",
        "other_memory",
        &[
            ("/port_owner/name", "client_pool"),
            ("/remedy", "look for sockets"),
        ],
    ),
    (
        ":timers",
        "other_memory",
        &[("/remedy", "look for needless timers")],
    ),
    (":long_poll", "queue", &[("/queue/server/name", "news")]),
    (":long_call", "blocked", &[("/process/name", "importer")]),
    (
        ":short_tasks",
        "busy",
        &[
            ("/processes", "null"),
            ("/work/0/function", "Fixture.Incident.crunch/0"),
        ],
    ),
    (
        ":spinner",
        "busy",
        &[("/processes/name", "Fixture.Incident.spin/1")],
    ),
];

#[test]
#[ignore = "long"]
fn each_incident_among_innocents_is_the_first_finding() {
    for otp in Otp::each() {
        let ground = otp.and_then(|otp| Target::of(&otp, PEER));
        on_ground(ground, |mut ground| {
            let small = ground
                .beam_options("b@localhost")
                .erl("+P 16384 +Q 1024 +t 65536");
            let options = vec![small, ground.beam_options("c@localhost")];
            let mut others = BeamNode::start_all(options).unwrap();
            for node in others.iter_mut().chain([&mut ground.beam]) {
                node.value("Enum.each([:b@localhost, :c@localhost], &Node.connect/1)");
                node.value("Fixture.Incident.innocents(10_000)");
            }
            assert_eq!(inspect(&ground, &[PEER, "--all"]), (Some(0), vec![]));
            for (incident, kind, values) in VICTIMS.iter().chain(INCIDENTS) {
                others[0].value(&format!("Fixture.Incident.plant({incident})"));
                let (status, findings) = inspect(&ground, &[PEER, "--all"]);
                // A child may be in its `init` for a whole interval, which is a second finding.
                let most = if incident.contains("slow") { 3 } else { 1 };
                assert!(
                    status == Some(1) && findings.len() <= most,
                    "{incident}: {findings:?}"
                );
                let first = &findings[0];
                assert_values(first, kind, values);
                let rates = ["per_second", "objects_per_second", "seconds_left"];
                let mut rates = rates.iter().filter_map(|rate| first.get(rate));
                let grows = rates.all(|rate| rate.as_f64() > Some(0.0));
                // On a busy host, the leak can use up all ports before the inspection ends.
                assert!(grows || first["usage"]["count"] == 1024, "{first}");
                others[0].value("Fixture.Incident.clear()");
            }
        });
    }
}

#[test]
#[ignore = "long, alone"]
fn what_has_no_victim_is_only_observed() {
    for otp in Otp::each() {
        let ground = otp.and_then(|otp| Target::of(&otp, PEER));
        on_ground(ground, |mut ground| {
            for (incident, kind, values) in OBSERVED {
                ground
                    .beam
                    .value(&format!("Fixture.Incident.plant({incident})"));
                let (status, value) = report(&ground, &[PEER]);
                assert_eq!(status, Some(0), "{incident}: {}", value["findings"]);
                assert_values(&value["observations"][0], kind, values);
                ground.beam.value("Fixture.Incident.clear()");
            }
        });
    }
}

#[test]
fn pools_crashes_and_stuck_servers_are_findings() {
    with_each(|ground| {
        let filters = ground.beam.value(":logger.get_primary_config()");
        for (incident, ..) in &VICTIMS[..3] {
            ground
                .beam
                .value(&format!("Fixture.Incident.plant({incident})"));
        }
        let (status, findings) = inspect(ground, &[PEER]);
        assert_eq!((status, findings.len()), (Some(1), 3), "{findings:?}");
        for (_, kind, values) in &VICTIMS[..3] {
            let finding = findings.iter().find(|it| it["kind"] == *kind);
            let finding = finding.unwrap_or_else(|| panic!("{kind}: {findings:?}"));
            assert_values(finding, kind, values);
        }
        let pool = findings.iter().find(|it| it["kind"] == "queue").unwrap();
        let holder = ground.command(&command_in(pool), "").stdout;
        assert!(holder.contains("Fixture.Incident.hold/0"), "{holder}");
        ground
            .beam
            .wait_until(":logger.get_primary_config()", &filters, LIMIT);
    });
}

#[test]
fn listeners_devices_and_receivers_that_are_stuck_are_findings() {
    with_each(|ground| {
        for incident in VICTIMS[3..6].iter().map(|it| it.0).chain([":large_bag"]) {
            ground
                .beam
                .value(&format!("Fixture.Incident.plant({incident})"));
        }
        let (_, value) = report(ground, &[PEER]);
        let findings = value["findings"].as_array().unwrap();
        for (_, kind, values) in &VICTIMS[3..6] {
            let finding = findings.iter().find(|it| it["kind"] == *kind);
            let finding = finding.unwrap_or_else(|| panic!("{kind}: {findings:?}"));
            assert_values(finding, kind, values);
        }
        // To copy from this table would block a scheduler.
        let bag = &value["loads"][0]["tables"][0];
        assert!(
            bag["name"] == "measurements" && bag["binaries"].is_null(),
            "{bag}"
        );
    });
}

#[test]
fn leaks_are_findings_for_the_library_and_on_request() {
    with_each(|ground| {
        for incident in [":binaries", ":small_table"] {
            ground
                .beam
                .value(&format!("Fixture.Incident.plant({incident})"));
        }
        let kinds = |findings: &[Value]| -> Vec<Value> {
            findings.iter().map(|it| it["kind"].clone()).collect()
        };
        assert_eq!(inspect(ground, &[PEER]), (Some(0), vec![]));
        let (status, findings) = inspect(ground, &[PEER, "--fail-on", "leak,throttled"]);
        assert_eq!(status, Some(1));
        assert_eq!(kinds(&findings), ["binaries", "table"]);
        ground.expect_failure(&["inspect", PEER, "--fail-on", "tables"], 2, &["table"]);

        let findings = tokio::runtime::Runtime::new().unwrap().block_on(async {
            let visitor = beamlink::connect(PEER)
                .cookie(COOKIE)
                .epmd_port(ground.epmd.port());
            let visitor = visitor.await.unwrap();
            let mut probe = Probe::start(visitor.runtime(), visitor.peer())
                .await
                .unwrap();
            probe.inspect(Duration::from_secs(1)).await.unwrap()
        });
        assert_eq!(
            kinds(json!(findings).as_array().unwrap()),
            ["binaries", "table"]
        );
    });
}

#[test]
fn a_baseline_shows_what_has_grown() {
    with_each(|ground| {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("earlier.json");
        let words = [PEER, "--baseline", file.to_str().unwrap()];
        std::fs::write(&file, "{}").unwrap();
        ground.expect_failure(&[&["inspect"], &words[..]].concat(), 2, &["no account"]);
        let earlier = ground.command(&["top", PEER, "--json", "--delay", "200ms"], "");
        std::fs::write(&file, earlier.stdout).unwrap();
        ground
            .beam
            .value("for _ <- 1..900, do: spawn(Fixture.Incident, :hold, [])");
        let (status, value) = report(ground, &words);
        let grown = json!({
            "what": "processes Fixture.Incident.hold/0", "unit": "count", "before": null, "now": 900
        });
        let all = value["baseline"][0]["grown"].as_array().unwrap();
        assert!(status == Some(0) && all.contains(&grown), "{all:?}");
    });
}

#[test]
#[ignore = "system"]
fn a_nif_that_holds_all_dirty_schedulers_is_named() {
    for otp in Otp::each() {
        let one = |otp| Target::with(&otp, PEER, |options| options.erl("+SDcpu 1:1"));
        on_ground(otp.and_then(one), |mut ground| {
            // So many processes need a dirty scheduler to collect the list of them.
            ground
                .beam
                .value("Enum.each(1..70_000, fn _ -> spawn(Process, :sleep, [:infinity]) end)");
            ground.beam.value(":erlang.garbage_collect()");
            ground.beam.value(
                "Process.register(spawn(:erts_debug, :dirty_cpu, [:wait, 600_000]), :hasher)",
            );
            let (status, findings) = inspect(&ground, &[PEER]);
            assert_eq!(status, Some(1));
            let values = &[
                ("/is_stuck", "true"),
                ("/processes/0/example/name", "hasher"),
            ];
            assert_values(&findings[0], "schedulers", values);
            let top = ground.command(&["top", PEER], "").stdout;
            assert!(
                top.contains("stuck: hasher") && top.contains("Not examined"),
                "{top}"
            );
        });
    }
}

/// Checks that `inspect` names a server for which `count` processes wait, and counts them.
fn names_the_server_of(count: u64) {
    for otp in Otp::each() {
        let large = |otp| Target::with(&otp, PEER, |options| options.erl("+P 2000000"));
        on_ground(otp.and_then(large), |mut ground| {
            ground
                .beam
                .value(&format!("Fixture.Incident.plant({{:crowd, {count}}})"));
            let (status, findings) = inspect(&ground, &[PEER]);
            assert_eq!(status, Some(1));
            assert_values(&findings[0], "mailbox", &[("/process/name", "stuck")]);
            assert_eq!(findings[0]["is_stuck"], true);
            let waiting = findings[0]["waiting"].as_u64().unwrap();
            assert!(waiting.abs_diff(count) < count / 10, "{waiting}");
        });
    }
}

#[test]
#[ignore = "system"]
fn the_server_of_200_000_callers_is_named() {
    names_the_server_of(200_000);
}

#[test]
#[ignore = "long, alone"]
fn the_server_of_a_million_callers_is_named() {
    names_the_server_of(1_000_000);
}

#[test]
#[ignore = "long, alone"]
fn old_lists_of_processes_do_not_add_up_to_the_heap_limit() {
    let large = |otp| Target::with(&otp, PEER, |options| options.erl("+P 2000000"));
    on_ground(Otp::chosen().and_then(large), |mut ground| {
        ground
            .beam
            .value("Fixture.Incident.plant({:crowd, 1_900_000})");
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let app = beamlink::connect(PEER).cookie(COOKIE);
            let app = app.epmd_port(ground.epmd.port()).await.unwrap();
            let mut probe = Probe::start(app.runtime(), app.peer()).await.unwrap();
            for round in 0..3 {
                let findings = probe.inspect(Duration::from_secs(1)).await;
                assert!(findings.is_ok(), "round {round}: {:?}", findings.err());
            }
        });
    });
}

#[test]
#[ignore = "system"]
fn a_node_that_stops_answering_gets_a_note() {
    with_each(|ground| {
        let mut command = beamlink(ground.epmd.port(), &["inspect", PEER, "--interval", "5s"]);
        let command = command.stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = command.spawn_guarded().unwrap();
        ground
            .beam
            .wait_until("Fixture.Witness.jobs() > 0", "true", LIMIT);
        ground.beam.freeze();
        let note = BufReader::new(child.stderr.take().unwrap()).lines().next();
        ground.beam.thaw();
        child.wait().unwrap();
        let note = note.unwrap().unwrap();
        assert!(note.contains("does not answer"), "{note}");
    });
}

/// Returns the words of the first command in a remedy.
pub(super) fn command_in(finding: &Value) -> Vec<&str> {
    let command = finding["remedy"]
        .as_str()
        .unwrap()
        .split('`')
        .nth(1)
        .unwrap();
    let (words, quoted) = command.split_once(" '").unwrap();
    words
        .split(' ')
        .skip(1)
        .chain([quoted.trim_end_matches('\'')])
        .collect()
}

#[test]
fn calls_are_followed_to_other_nodes_and_to_a_frozen_one() {
    with_each(|ground| {
        let others = ground.with_two_more();
        ground
            .beam
            .value("Fixture.Incident.plant({:deadlock, :b@localhost})");
        let (status, findings) = inspect(ground, &[PEER]);
        assert_eq!((status, findings.len()), (Some(1), 1), "{findings:?}");
        assert_eq!(findings[0]["cycle"][1]["node"], "b@localhost");
        let text = ground
            .command(&["inspect", PEER, "--interval", "1s"], "")
            .stdout;
        assert!(
            text.contains("\n1. Deadlock on app@localhost\n   first <0."),
            "{text}"
        );
        ground.expect(&command_in(&findings[0]), "true\n");
        assert_eq!(inspect(ground, &[PEER, "--all"]), (Some(0), vec![]));

        others[1].freeze();
        ground
            .beam
            .value("spawn(GenServer, :call, [{:db, :c@localhost}, :get, :infinity])");
        let (said, value) = said_and_report(ground, &[PEER, "--all"]);
        assert_eq!(said.status, Some(16), "{said:?}");
        let findings = &value["findings"];
        let silent = json!({"node": "c@localhost", "name": "db", "pid": "unknown"});
        assert_eq!(findings[0]["process"], silent, "{findings:?}");
        others[1].thaw();
    });
}

#[test]
fn a_supervisor_that_cannot_be_examined_is_a_finding() {
    with_each(|ground| {
        ground.beam.value("Fixture.Incident.plant(:odd_supervisor)");
        let (status, findings) = inspect(ground, &[PEER]);
        assert_eq!((status, findings.len()), (Some(1), 1), "{findings:?}");
        assert_eq!(findings[0]["kind"], "unreadable");
        assert_eq!(findings[0]["supervisor"]["name"], "boss");
        let words = command_in(&findings[0]).into_iter();
        let tree: Vec<_> = words.flat_map(|word| word.split("' ")).collect();
        assert!(ground.command(&tree, "").stdout.contains("boss"));
    });
}

#[test]
fn many_calls_to_another_node_are_followed_in_few_round_trips() {
    with_each(|ground| {
        let _others = ground.with_two_more();
        let beam = &mut ground.beam;
        beam.value("Fixture.Incident.plant({:remote_calls, :b@localhost})");
        beam.value("Fixture.Incident.plant({:deadlock, :b@localhost})");
        beam.value(":erlang.trace_pattern({:erpc, :call, 4}, true, [:call_count])");
        let (_, value) = report(ground, &[PEER]);
        let count = "elem(:erlang.trace_info({:erpc, :call, 4}, :call_count), 1)";
        let count: u32 = ground.beam.value(count).parse().unwrap();
        assert!((1..=25).contains(&count), "{count} round trips");
        assert_eq!(value["findings"][0]["kind"], "deadlock");
        let gaps = &value["loads"][0]["account"]["gaps"];
        assert_eq!(gaps[0]["part"], "some calls", "{gaps}");
    });
}
