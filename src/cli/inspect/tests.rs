use beamlink::probe::Inspection;
use serde_json::{Value, json};

use super::baseline::{self, Baseline};
use super::changes::Tracker;
use super::findings;
use super::words::Targets;
use crate::cli::exit::Exit;

/// Returns an inspection in which every list has `count` entries, with a control code in each name.
fn inspection(count: u64, gaps: Value) -> Inspection {
    let name = |at| format!("name\x1b[2J{at}");
    let process = |at| json!({"node": "a@h", "pid": "<0.1.0>", "name": name(at)});
    let group =
        |at| json!({"name": name(at), "count": 7, "example": process(at), "stack": [name(at)]});
    let list = |one: &dyn Fn(u64) -> Value| (0..count).map(one).collect::<Value>();
    let kind = |at| {
        json!({
            "name": name(at), "count": 7, "example": process(at), "stack": [], "binaries": 0,
            "memory": count * 1_000_000, "reductions_per_second": 9_000_000, "messages": 0,
        })
    };
    let usage = json!({"count": 1, "limit": 100});
    let errors =
        |at| json!({"name": name(at), "crashes_per_second": 1.0, "events_per_second": 0.0});
    let queue =
        |at| json!({"server": process(at), "count": 9, "callers": [], "holders": [group(at)]});
    serde_json::from_value(json!({
        "findings": [],
        "observations": list(&|at| json!({"node": "a@h", "kind": "errors", "errors": errors(at)})),
        "load": {
            "node": "a@h", "otp": "27", "uptime_seconds": 3.0, "interval_seconds": 2.0,
            "process_table": usage, "port_table": usage, "atom_table": usage,
            "memory": {
                "total": 90_000_000, "processes": 0, "binary": 0, "ets": 0, "code": 0, "atom": 0,
            },
            "schedulers": [1.0], "counts_suspensions": true, "processes": [], "peers": [],
            "run_queues": {"normal": [3], "dirty_cpu": 1, "dirty_io": 2},
            "tables": list(&|at| {
                json!({"name": name(at), "owner": process(at), "objects": 7, "memory": 9_000_000})
            }),
            "account": {
                "kinds": list(&kind), "queues": list(&queue), "errors": list(&errors), "gaps": gaps,
                "descriptors": usage, "container_memory": usage, "throttled": 0.5,
            },
        },
    }))
    .unwrap()
}

fn describe(inspections: Vec<Inspection>, baseline: Option<&Baseline>) -> (String, Value, Exit) {
    findings::describe(inspections, baseline, &Targets::default())
}

#[test]
fn a_printed_command_has_the_address_and_the_flags() {
    let targets = Targets {
        with_port: [("a@h".to_owned(), "a@h=there:9000".to_owned())].into(),
        flags: " --tls-ca=ca.pem".to_owned(),
    };
    let (text, ..) = findings::describe(vec![inspection(1, json!([]))], None, &targets);
    let command = text.replace('\'', "");
    assert!(
        command.contains(" a@h=there:9000 --tls-ca=ca.pem"),
        "{text}"
    );
}

#[test]
fn names_stay_text_and_the_last_line_names_the_first_observation() {
    let (text, _, status) = describe(vec![inspection(9, json!([]))], None);
    assert!(!text.contains('\x1b') && status == Exit::Done);
    let last = "No findings, 9 observations, chiefly: Crashes (name\\u{1b}[2J0). Inspected: a@h";
    assert!(text.ends_with(last), "{text}");
}

#[test]
fn a_gap_leaves_no_plain_verdict() {
    let gaps = json!([{"part": "files", "reason": "no /proc", "has_failed": false}]);
    let (text, ..) = describe(vec![inspection(0, gaps)], None);
    assert!(text.contains("Not examined  files: no /proc"), "{text}");
    assert!(text.ends_with("No findings in what was examined. Inspected: a@h"));
}

#[test]
fn a_baseline_is_the_json_of_an_earlier_run() {
    let (_, value, _) = describe(vec![inspection(1, json!([]))], None);
    let file = format!("{{\"ok\": false}}\n{:#}", json!({"value": value}));
    let mut earlier = baseline::parse(&file).unwrap();
    let text = |count, earlier: &_| describe(vec![inspection(count, json!([]))], Some(earlier)).0;
    assert!(text(1, &earlier).contains("Nothing has grown"));
    let grown = text(7, &earlier);
    assert!(
        grown.contains("from little to 9 MB") && !grown.contains('\x1b'),
        "{grown}"
    );
    earlier.loads[0].node = "b@h".to_owned();
    assert!(text(7, &earlier).contains("the baseline lacks a@h"));
    assert!(baseline::parse("{\"value\": 1}").is_err() && baseline::parse("text").is_err());
}

/// A debug build needs seconds to zeroize what it has read, and reading has a time limit.
#[test]
#[ignore = "system, alone"]
fn an_endless_baseline_is_refused() {
    let message = baseline::read("/dev/zero".as_ref()).unwrap_err().message;
    assert!(message.contains("the limit of 64 MiB"), "{message}");
}

#[test]
fn each_problem_is_told_once_and_the_first_comes_last() {
    let (text, ..) = describe(vec![inspection(9, json!([]))], None);
    let crashes = |at| format!("crashes a second of name\\u{{1b}}[2J{at}");
    assert!(
        (0..5).all(|at| text.matches(&crashes(at)).count() == 1),
        "{text}"
    );
    assert!(
        text.rsplit("\n\n").nth(1).unwrap().contains(&crashes(0)),
        "{text}"
    );
    assert!(text.contains("[2J8)"), "what is cut is named: {text}");
}

#[test]
fn servers_are_alike_by_the_frame_of_the_application_and_stay_named() {
    let mailbox = |(name, frame): (&str, &str)| {
        json!({
            "node": "a@h", "kind": "mailbox", "messages": 5000, "memory": 0, "per_second": 9.0,
            "process": {"node": "a@h", "pid": name, "name": name}, "application_frame": frame,
            "stack": ["gen:do_call/4", "GenServer.call/3"],
        })
    };
    let mut value = json!(inspection(0, json!([])));
    let servers = [
        ("mail1", "Mail.send/1"),
        ("mail2", "Mail.send/1"),
        ("pay", "Pay.charge/1"),
    ];
    value["findings"] = json!(servers.map(mailbox));
    let (text, value, _) = describe(vec![serde_json::from_value(value).unwrap()], None);
    assert_eq!(value["findings"].as_array().unwrap().len(), 2);
    assert!(text.contains("including mail2"), "{text}");
}

/// Returns an inspection of a node on which a consumer runs and works, or is gone.
fn with_consumer(runs: bool, reductions: u64) -> Inspection {
    let mut value = json!(inspection(1, json!([])));
    let names = |name| if runs { json!([name]) } else { json!([]) };
    let children = if runs {
        json!({"Consumer.init/1": true})
    } else {
        json!({})
    };
    let account = &mut value["load"]["account"];
    account["inventory"] = json!({
        "applications": names("shop"), "registered": names("consumer"),
        "children": {"Shop": children},
    });
    account["nodes"] = json!({"connected": names("b@h")});
    account["kinds"][0]["name"] = json!("Consumer.init/1");
    account["kinds"][0]["reductions_per_second"] = json!(reductions);
    value["observations"] = json!([]);
    serde_json::from_value(value).unwrap()
}

fn baseline_of(inspection: Inspection) -> Baseline {
    let (_, value, _) = describe(vec![inspection], None);
    baseline::parse(&json!({"value": value}).to_string()).unwrap()
}

#[test]
fn a_baseline_shows_what_has_stopped() {
    let earlier = baseline_of(with_consumer(true, 9000));
    let stopped = |now| {
        let (text, value, status) = describe(vec![now], Some(&earlier));
        assert!(status == Exit::Done && value["not_compared"] == json!([]));
        let all = value["baseline"][0]["stopped"].as_array().unwrap().iter();
        let all: Vec<_> = all.map(|it| it["what"].as_str().unwrap()).collect();
        assert_eq!(text.contains("Stopped since then"), !all.is_empty());
        all.join(" ")
    };
    assert_eq!(stopped(with_consumer(true, 2000)), "");
    assert_eq!(stopped(with_consumer(true, 20)), "work");
    assert_eq!(
        stopped(with_consumer(false, 0)),
        "peer application process child work"
    );
}

#[test]
fn the_json_says_what_was_not_compared() {
    let not_compared = |earlier: &Baseline| {
        let (text, value, _) = describe(vec![with_consumer(true, 0)], Some(earlier));
        let what = value["not_compared"][0]["what"]
            .as_str()
            .unwrap()
            .to_owned();
        assert!(text.contains(&format!("Not compared: {what}.")), "{text}");
        what
    };
    let mut first = baseline::parse(include_str!("baseline-1.json")).unwrap();
    assert_eq!(first.loads[0].account.version, 1);
    assert_eq!(not_compared(&first), "the baseline lacks a@h");
    first.loads[0].node = "a@h".to_owned();
    assert!(not_compared(&first).starts_with("what has stopped"));

    let later = json!({"value": {"node": "a@h", "account": {"version": 99}}}).to_string();
    assert!(
        baseline::parse(&later)
            .unwrap_err()
            .contains("has version 99")
    );
    let both = baseline::parse(&(later + include_str!("baseline-1.json"))).unwrap();
    assert!(not_compared(&both).contains("has version 99"));
}

/// Returns the changes after each inspection, with `+` before one that begins and `-` otherwise.
fn changes(inspections: Vec<Inspection>) -> Vec<String> {
    let mut tracker = Tracker::new(None);
    let update = |inspection| {
        let changes = tracker.update(&inspection, &Targets::default()).into_iter();
        let sign = |begins| if begins { "+" } else { "-" };
        let changes = changes.map(|(begins, it)| format!("{}{:?}", sign(begins), it.class));
        changes.collect::<String>()
    };
    inspections.into_iter().map(update).collect()
}

#[test]
fn a_problem_begins_once_and_ends_after_two_inspections() {
    let with = |has_errors| {
        let mut now = with_consumer(true, 9000);
        if has_errors {
            now.observations = inspection(1, json!([])).observations;
        }
        now
    };
    let all = [false, true, true, false, true, false, false].map(with);
    assert_eq!(
        changes(all.into()),
        ["", "+Observation", "", "", "", "", "-Observation"]
    );
}

#[test]
fn a_problem_that_gets_worse_does_not_end() {
    let with = |list: &str| {
        let mut value = json!(with_consumer(true, 9000));
        value[list] = json!(inspection(1, json!([])).observations);
        serde_json::from_value(value).unwrap()
    };
    let all = [
        "observations",
        "findings",
        "findings",
        "findings",
        "none",
        "none",
    ]
    .map(with);
    assert_eq!(
        changes(all.into()),
        [
            "+Observation",
            "+Finding",
            "",
            "",
            "",
            "-Finding-Observation"
        ]
    );
}

#[test]
fn only_steady_work_can_stop() {
    let rates = |rates: &[u64]| changes(rates.iter().map(|it| with_consumer(true, *it)).collect());
    assert_eq!(rates(&[9000, 0, 0, 0, 9000, 0, 0, 0]).concat(), "");
    let stalled = rates(&[9000, 9000, 9000, 0, 0, 0, 9000, 9000]);
    assert_eq!(stalled, ["", "", "", "", "", "+Stopped", "", "-Stopped"]);
}

#[test]
fn calls_are_advised_only_if_nobody_waits_in_one() {
    let advises_calls = |waiting: u64| {
        let mut value = json!(inspection(0, json!([])));
        value["findings"] = json!([{
            "node": "a@h", "kind": "mailbox", "messages": 50_000, "waiting": waiting, "memory": 0,
            "process": {"node": "a@h", "pid": "<0.1.0>", "name": "shard"},
            "per_second": 9.0, "stack": [],
        }]);
        let (text, ..) = describe(vec![serde_json::from_value(value).unwrap()], None);
        text.contains("calls instead of casts")
    };
    assert_eq!([0, 3, 1432].map(advises_calls), [true, false, false]);
}

#[test]
fn a_lost_peer_leads_to_the_doctor() {
    let text = |lost: &[&str]| {
        let mut value = json!(inspection(0, json!([])));
        value["load"]["account"]["nodes"] = json!({"lost": lost});
        describe(vec![serde_json::from_value(value).unwrap()], None).0
    };
    assert!(text(&["b@h"]).contains("`beamlink doctor a@h`"));
    assert!(!text(&[]).contains("doctor"));
}

#[test]
fn the_account_tells_a_process_from_its_kind() {
    let text = |reductions: u64| {
        let mut value = json!(inspection(1, json!([])));
        value["load"]["account"]["kinds"][0]["name"] = json!("Job");
        value["load"]["account"]["kinds"][0]["memory"] = json!(40_000_000);
        value["load"]["account"]["kinds"][0]["example"]["name"] = json!("Jobs");
        value["load"]["processes"] = json!([{
            "pid": "<0.1.0>", "name": "Jobs", "current_function": "f/0", "status": "waiting",
            "memory": 30_000_000, "binaries": 0, "message_queue_len": 0,
            "reductions_per_second": reductions,
        }]);
        describe(vec![serde_json::from_value(value).unwrap()], None).0
    };
    assert!(text(2_000_000).contains("work  7 × Job\n"));
    let text = text(8_100_000);
    assert!(
        text.contains("90% of the living processes' work  Jobs <0.1.0>"),
        "{text}"
    );
    assert!(
        text.contains("30 MB  Jobs <0.1.0>, one of the 7\n"),
        "{text}"
    );
}
