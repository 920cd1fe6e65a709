//! Findings in words: what was seen, and what to do.

use beamlink::probe::{Finding, Problem, ProcessRef, Resource};
use beamlink_wire::shell::quoted;
use serde_json::json;

use crate::cli::exit::Exit;
use crate::cli::foreign;
use crate::cli::units::{amount, time};
use crate::cli::visit::Answer;

/// How many stack frames a finding shows.
const FRAMES: usize = 4;

/// Returns the answer for the findings of `nodes`.
pub(super) fn report(nodes: &[String], findings: &[Finding]) -> Answer {
    let (mut paragraphs, mut values) = (Vec::new(), Vec::new());
    for (number, finding) in (1..).zip(findings) {
        let (title, seen, remedy) = words(finding);
        let head = format!("{number}. {title} on {}", finding.node);
        let to_do = format!("To do: {remedy}");
        let lines = [&head].into_iter().chain(&seen).chain([&to_do]);
        let lines: Vec<_> = lines.map(|line| foreign::line(line)).collect();
        paragraphs.push(lines.join("\n   "));
        let mut value = json!(finding);
        (value["seen"], value["remedy"]) = (json!(seen.join("\n")), json!(remedy));
        values.push(value);
    }
    let (count, status) = match findings.len() {
        0 => ("No findings".to_owned(), Exit::Done),
        1 => ("1 finding".to_owned(), Exit::Findings),
        count => (format!("{count} findings"), Exit::Findings),
    };
    paragraphs.push(format!(
        "{count}. Inspected: {}",
        foreign::line(&nodes.join(", "))
    ));
    let value = json!({"nodes": nodes, "findings": values});
    Answer::new(paragraphs.join("\n\n"), value).with_status(status)
}

/// Returns the title, the lines of what was seen, and the remedy.
fn words(finding: &Finding) -> (&'static str, Vec<String>, String) {
    let node = quoted(&finding.node);
    let shown = |process: &ProcessRef| super::process::shown(process, &finding.node);
    let inspect = |process: &ProcessRef| format!("beamlink inspect {node} '{}'", process.pid);
    let with_pid = |process: &ProcessRef, function, more| {
        let pid = &process.pid;
        format!("beamlink rpc {node} --erlang '{function}(list_to_pid(\"{pid}\"){more})'")
    };
    let waits = |chain: Vec<&ProcessRef>| {
        let line =
            |pair: &[&ProcessRef]| format!("{} waits for {}", shown(pair[0]), shown(pair[1]));
        chain.windows(2).map(line).collect::<Vec<_>>()
    };
    let frames = |stack: &[String]| {
        let frames = stack.iter().take(FRAMES);
        frames.map(|frame| format!("  in {frame}")).collect()
    };
    match &finding.problem {
        Problem::Deadlock { cycle, .. } => {
            let kill = cycle.first().map(|first| with_pid(first, "exit", ", kill"));
            let remedy = format!(
                "replace one of these calls with a cast. To recover now, kill a process: `{}`",
                kill.unwrap_or_default()
            );
            let seen = waits(cycle.iter().chain(cycle.first()).collect());
            ("Deadlock", seen, remedy)
        }
        Problem::Limit {
            resource,
            usage,
            per_second,
            seconds_left,
            spawner,
            ..
        } => {
            let (what, remedy) = limit(*resource, &node);
            let (count, limit, percent) = (usage.count, usage.limit, 100.0 * usage.share());
            let mut seen = vec![format!(
                "{count} of {limit} {what} are in use ({percent:.0}%)"
            )];
            seen.push(match seconds_left {
                Some(left) => format!(
                    "growing by {per_second:.1} per second, the limit is reached in {}",
                    time(*left)
                ),
                None => "the number is not growing".to_owned(),
            });
            let spawned = |parent| format!("{} has spawned most of the new ones", shown(parent));
            seen.extend(spawner.as_ref().map(spawned));
            ("Near a limit", seen, remedy)
        }
        Problem::CrashLoop {
            supervisor,
            children,
            restarts,
            seconds,
            reason,
            ..
        } => {
            let child = match &children[..] {
                [] => "a child".to_owned(),
                _ => children.join(", "),
            };
            let supervisor = shown(supervisor);
            let mut seen = vec![format!(
                "{supervisor} has restarted {child}: {restarts} restarts in {seconds} s"
            )];
            seen.extend(reason.iter().map(|it| format!("it exits with {it}")));
            let remedy = format!(
                "fix the cause of the exit. `beamlink logs {node}` shows crashes, but Elixir logs \
                 no {{:shutdown, _}}"
            );
            ("Crash loop", seen, remedy)
        }
        Problem::Mailbox {
            process,
            messages,
            memory,
            per_second,
            stack,
            waits_for,
            ..
        } => {
            let name = shown(process);
            let head =
                format!("{name} has {messages} messages, growing by {per_second:.0} per second");
            let mut seen = [vec![head], frames(stack)].concat();
            seen.extend(
                waits_for
                    .iter()
                    .map(|it| format!("it waits for {}", shown(it))),
            );
            let flag = if *memory < 6_000_000 {
                " --messages"
            } else {
                ""
            };
            let remedy = format!(
                "make it faster, or slow its senders down with calls instead of casts. `{}{flag}` \
                 shows more",
                inspect(process)
            );
            let title = if *per_second > 0.0 {
                "Growing mailbox"
            } else {
                "Long mailbox"
            };
            (title, seen, remedy)
        }
        Problem::Blocked {
            process,
            stack,
            is_silent,
            callers,
            ..
        } => {
            let (state, remedy) = if *is_silent {
                let remedy = format!("check that node: `beamlink doctor {node}`");
                ("runs on a node that does not answer", remedy)
            } else {
                let remedy = format!("find out why it takes so long: `{}`", inspect(process));
                ("keeps its callers waiting", remedy)
            };
            let head = vec![format!("{} {state}", shown(process))];
            let chain = waits(callers.iter().chain([process]).collect());
            (
                "Blocked call",
                [head, frames(stack), chain].concat(),
                remedy,
            )
        }
        Problem::Binaries {
            process,
            bytes,
            bytes_per_second,
            ..
        } => {
            let (size, rate) = (amount(*bytes as f64), amount(bytes_per_second.max(0.0)));
            let seen = format!(
                "{} holds {size} of binaries, growing by {rate} per second",
                shown(process)
            );
            let remedy = format!(
                "collect its garbage: `{}`. If that helps, let it hibernate. If not, it keeps the \
                 binaries, or parts of them that need :binary.copy/1",
                with_pid(process, "garbage_collect", "")
            );
            ("Leaked binaries", vec![seen], remedy)
        }
        Problem::Table {
            table,
            objects_per_second,
            bytes_per_second,
            binary_bytes_per_second,
            ..
        } => {
            let (name, owner, objects) = (&table.name, shown(&table.owner), table.objects);
            let (size, rate) = (
                amount(table.memory as f64),
                amount(bytes_per_second.max(0.0)),
            );
            let mut seen = vec![
                format!("the table {name} of {owner} has {objects} objects and {size}"),
                format!("it grows by {objects_per_second:.0} objects and {rate} per second"),
            ];
            let binaries =
                |rate| format!("the node's binaries grow by {} per second", amount(rate));
            seen.extend(binary_bytes_per_second.map(binaries));
            let remedy = "delete old objects, unless the table is still being populated".to_owned();
            ("Growing ETS table", seen, remedy)
        }
        Problem::Unreadable { supervisor, .. } => {
            let seen = format!("{} has a state with an unknown layout", shown(supervisor));
            let remedy = format!(
                "check for restarts yourself: `{} --tree`",
                inspect(supervisor)
            );
            ("Supervisor not examined", vec![seen], remedy)
        }
        other => (
            "Problem",
            vec![format!("{other:?}")],
            "see --json".to_owned(),
        ),
    }
}

/// Returns the plural of the resource, and the remedy.
fn limit(resource: Resource, node: &str) -> (&'static str, String) {
    match resource {
        Resource::Processes => (
            "processes",
            format!(
                "find the processes that never exit: `beamlink inspect {node} --tree`. \
                 The flag +P raises the limit"
            ),
        ),
        Resource::Ports => (
            "ports",
            "find the sockets that are never closed. The flag +Q raises the limit".to_owned(),
        ),
        Resource::Atoms => (
            "atoms",
            format!(
                "restart the node before it crashes, and find the code that creates atoms: on OTP \
                 27 or later, run `beamlink trace {node} erlang:binary_to_atom`, or trace \
                 list_to_atom. The flag +t raises the limit"
            ),
        ),
    }
}
