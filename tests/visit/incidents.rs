//! `beamlink inspect`: each incident is the first finding, and healthy work is none.

use interop::{BeamNode, Otp};
use serde_json::{Value, json};

use crate::harness::on_ground;
use crate::visit::ground::{PEER, Target, with_each};

/// Returns the status and the findings.
fn inspect(ground: &Target, words: &[&str]) -> (Option<i32>, Vec<Value>) {
    let said = ground.command(
        &[&["inspect", "--json", "--interval", "1s"], words].concat(),
        "",
    );
    let first = said.stdout.lines().next().unwrap_or_default();
    let told: Value = serde_json::from_str(first).unwrap_or_else(|_| panic!("{said:?}"));
    let findings = told["value"]["findings"].as_array();
    (
        said.status,
        findings.unwrap_or_else(|| panic!("{said:?}")).clone(),
    )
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
    (":table_of_binaries", "table", &[("/table/name", "uploads")]),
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

#[test]
#[ignore = "long"]
fn each_incident_among_innocents_is_the_first_finding() {
    for otp in Otp::each() {
        let ground = otp.and_then(|otp| Target::of(&otp, PEER));
        on_ground(
            "each_incident_among_innocents_is_the_first_finding",
            ground,
            |mut ground| {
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
                for (incident, kind, values) in INCIDENTS {
                    others[0].value(&format!("Fixture.Incident.plant({incident})"));
                    let (status, findings) = inspect(&ground, &[PEER, "--all"]);
                    // A child may be in its `init` for a whole interval, which is a second finding.
                    let most = if incident.contains("slow") { 3 } else { 1 };
                    assert!(
                        status == Some(1) && findings.len() <= most,
                        "{incident}: {findings:?}"
                    );
                    let first = &findings[0];
                    assert_eq!(first["kind"], *kind, "{first}");
                    for (pointer, begin) in *values {
                        let value = first.pointer(pointer).map(Value::to_string);
                        let is_right =
                            value.is_some_and(|it| it.trim_matches('"').starts_with(begin));
                        assert!(is_right, "{pointer} of {first}");
                    }
                    let rates = ["per_second", "objects_per_second", "seconds_left"];
                    let mut rates = rates.iter().filter_map(|rate| first.get(rate));
                    assert!(rates.all(|rate| rate.as_f64() > Some(0.0)), "{first}");
                    others[0].value("Fixture.Incident.clear()");
                }
            },
        );
    }
}

/// Returns the words of the first command in a remedy.
fn command_in(finding: &Value) -> Vec<&str> {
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
    with_each(
        "calls_are_followed_to_other_nodes_and_to_a_frozen_one",
        |ground| {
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
                text.starts_with("1. Deadlock on app@localhost\n   first <0."),
                "{text}"
            );
            ground.expect(&command_in(&findings[0]), "true\n");
            assert_eq!(inspect(ground, &[PEER, "--all"]), (Some(0), vec![]));

            others[1].freeze();
            ground
                .beam
                .value("spawn(GenServer, :call, [{:db, :c@localhost}, :get, :infinity])");
            let (status, findings) = inspect(ground, &[PEER, "--all"]);
            assert_eq!(status, Some(16));
            let silent = json!({"node": "c@localhost", "name": "db", "pid": "unknown"});
            assert_eq!(findings[0]["process"], silent, "{findings:?}");
            others[1].thaw();
        },
    );
}

#[test]
fn a_supervisor_that_cannot_be_examined_is_a_finding() {
    with_each(
        "a_supervisor_that_cannot_be_examined_is_a_finding",
        |ground| {
            ground.beam.value("Fixture.Incident.plant(:odd_supervisor)");
            let (status, findings) = inspect(ground, &[PEER]);
            assert_eq!((status, findings.len()), (Some(1), 1), "{findings:?}");
            assert_eq!(findings[0]["kind"], "unreadable");
            assert_eq!(findings[0]["supervisor"]["name"], "boss");
            let words = command_in(&findings[0]).into_iter();
            let tree: Vec<_> = words.flat_map(|word| word.split("' ")).collect();
            assert!(ground.command(&tree, "").stdout.contains("boss"));
        },
    );
}
