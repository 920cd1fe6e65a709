//! Builds measurements for the tests of each judge, and tests what the judges share.

mod memory;
mod waits;
mod work;

use super::*;
use crate::probe::sample::{Part, Sample, Skipped, Vitals};
use crate::term::from_term;

/// An observation of three seconds in which nothing happens. Tests add to it.
fn quiet() -> Measurements {
    let vitals = |uptime| Vitals {
        uptime,
        counts: [(100, 10_000); 3],
        memory: Some(read(
            "%{total: 100000000, processes: 90000000, binary: 0, ets: 0, code: 0, atom: 0}",
        )),
        run_queues: vec![0; 3],
        ..Vitals::default()
    };
    let sample = |uptime| Sample {
        vitals: vitals(uptime),
        failures: Part::Value(Vec::new()),
        saw_spikes: true,
        heaps: 90_000_000,
        ..Sample::default()
    };
    let reading = |at: u64| Reading {
        vitals: vitals(at * 375_000),
        ..Reading::default()
    };
    Measurements {
        before: sample(0),
        after: sample(3_000_000),
        readings: (0..9).map(reading).collect(),
        ..Measurements::default()
    }
}

/// Reads Elixir's syntax, in which `@7` is a pid.
fn read<T: serde::de::DeserializeOwned>(text: &str) -> T {
    let text = (0..10).fold(text.to_owned(), |text, id| {
        text.replace(&format!("@{id}"), &format!("#Pid<'a@h',{id},0,1>"))
    });
    from_term(&Term::parse_elixir(&text).unwrap()).unwrap()
}

/// Returns the kinds of the findings and of the observations. A `+` precedes each consequence, and
/// a `=` stands for a similar one.
fn verdict(seen: &Measurements) -> [String; 2] {
    let kind = |finding: &Finding| {
        let kind = serde_json::json!(finding)["kind"].take();
        kind.as_str().unwrap().to_owned()
    };
    let all = |finding: &Finding| {
        let below = finding.consequences.iter();
        let all = below.fold(kind(finding), |text, it| text + "+" + &kind(it));
        all + &"=".repeat(finding.similar.len())
    };
    let inspection = diagnose("a@h", seen);
    [inspection.findings, inspection.observations]
        .map(|findings| findings.iter().map(all).collect::<Vec<_>>().join(" "))
}

/// Adds 20 callers of `server`, each of which makes `step` reductions between two readings.
fn add_queue(seen: &mut Measurements, server: &str, leases: &str, step: u64) {
    let queue = format!(
        "%{{server: %{{id: @1, name: {server}}}, leases: {leases}, count: 20, watched: [@8, @9],
           holders: [], remote_holders: [],
           callers: [%{{name: :request, count: 20, example: %{{id: @8}}, stack: []}}]}}"
    );
    seen.before.queues.push(read(&queue));
    seen.after.queues.push(read(&queue));
    seen.callers = read("[@8, @9]");
    for (at, reading) in (0..).zip(&mut seen.readings) {
        reading.callers = vec![Some(at * step); 2];
    }
}

/// Adds an occupied server, whose mailbox and reductions change by these steps.
fn add_server(seen: &mut Measurements, id: u8, wait: &str, messages: [i64; 2], reductions: u64) {
    let length = |at: i64| (messages[0] + at * messages[1]).unsigned_abs();
    let last = length(8);
    seen.after.processes.push(read(&format!(
        "%{{pid: @{id}, name: :server, current_function: :f, status: :waiting, memory: 0,
           binaries: 0, reductions: 0, message_queue_len: {last}, waited_for: nil}}"
    )));
    let activity = format!(
        "%{{id: @{id}, status: :waiting, message_queue_len: {last}, reductions: 0, wait: {wait},
           stack: [{{:work, 1}}, {{{{:gen_server, :loop, 7}}, 1}}]}}"
    );
    for look in &mut seen.looks {
        look.0.push(read(&activity));
    }
    seen.pids.push(read(&format!("@{id}")));
    for (at, reading) in (0..).zip(&mut seen.readings) {
        reading.processes.push(Some(Gauges {
            messages: length(at),
            reductions: reductions * at.unsigned_abs(),
            binaries: 0,
            is_ready: false,
        }));
    }
}

fn add_crashes(seen: &mut Measurements, kind: &str, reason: &str, count: u32) {
    let report =
        |report| format!("%{{kind: {kind}, report: {report}, reason: {reason}, count: {count}.0}}");
    let reports = [":proc_lib", ":task"].map(|it| read(&report(it)));
    seen.after.failures = Part::Value(reports.into());
}

fn judged(change: impl FnOnce(&mut Measurements)) -> [String; 2] {
    let mut seen = quiet();
    change(&mut seen);
    verdict(&seen)
}

const CALLS_1: &str = "%{kind: :call, callee: @1}";

/// Adds a pool with two holders, of which `waiting` wait for a socket at each look.
fn add_pool(seen: &mut Measurements, waiting: f64) {
    add_queue(seen, ":pool", "[@6, @7]", 0);
    let holders = "%{name: :request, count: 2, example: %{id: @6}, stack: []}";
    for sample in [&mut seen.before, &mut seen.after] {
        sample.queues[0].holders.push(read(holders));
    }
    for reading in &mut seen.readings {
        reading.look = read(&format!(
            "[%{{function: :query, state: :socket, weight: {waiting:?}, group: {holders}}}]"
        ));
    }
}

#[test]
fn only_steady_growth_counts() {
    let grows = |values: &[u64]| {
        let (values, seconds) = (values.to_vec(), 3.0);
        Series { values, seconds }.grows()
    };
    assert!(grows(&[900, 901, 901, 902, 903, 903, 904, 905, 906]));
    assert!(grows(&[10, 30, 25, 60, 55, 90, 80, 120, 110]));
    assert!(!grows(&[10, 400, 0, 300, 0, 350, 20, 0, 400]));
    assert!(!grows(&[300, 310, 290, 320, 305, 330, 340, 335, 345]));
    assert!(!grows(&[500, 500, 500, 500, 500, 500, 500, 900, 900]));
    assert!(!grows(&[7; 9]) && !grows(&[]) && !grows(&[1, 2]));
}

#[test]
fn one_cause_is_one_finding_and_equal_ones_are_summed() {
    let upstream = judged(|seen| {
        add_server(seen, 1, "nil", [0, 0], 0);
        add_server(seen, 2, CALLS_1, [1000, 50], 0);
        add_crashes(seen, ":request", ":timeout, callee: @2", 30);
    });
    assert_eq!(upstream, ["blocked+mailbox+errors", ""]);
    let stuck = judged(|seen| add_server(seen, 1, "nil", [1000, 50], 0));
    assert_eq!(stuck, ["mailbox+blocked", ""]);
    let three = judged(|seen| (1..=3).for_each(|id| add_server(seen, id, "nil", [1000, 50], 9999)));
    assert_eq!(three, ["mailbox==", ""]);
}

#[test]
fn a_node_that_froze_meanwhile_is_not_well() {
    let slowest = |seconds| judged(|seen| seen.slowest = Duration::from_secs(seconds));
    assert_eq!(slowest(1), ["", ""]);
    assert_eq!(slowest(5), ["not_examined", ""]);
}

#[test]
fn a_part_that_has_failed_is_a_finding() {
    assert_eq!(
        judged(|it| it.after.failures = Part::Silent),
        ["not_examined", ""]
    );
    assert_eq!(
        judged(|it| it.after.system = Part::Silent),
        ["not_examined", ""]
    );
}

#[test]
fn what_the_node_has_left_out_is_one_gap() {
    let mut seen = quiet();
    seen.after.skipped = vec![Skipped::Failed];
    seen.restarts.skipped = vec![Skipped::Failed, Skipped::LargeSupervisors];
    assert_eq!(verdict(&seen), ["not_examined", ""]);
    let gaps = diagnose("a@h", &seen).load.account.gaps;
    assert!(gaps.iter().any(|it| it.part.contains("supervisors")));
}
