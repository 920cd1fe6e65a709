//! Findings in words: what was seen, and what to do. They are not escaped yet.

mod limits;
mod memory;
mod waits;
mod work;

use std::collections::BTreeMap;

use beamlink::probe::{EXESDB_RESTART, Finding, Group, Problem, ProblemKind, ProcessRef};
use beamlink_wire::shell::quoted;

/// How many stack frames a finding shows.
const FRAMES: usize = 4;

/// What to do about a problem, by what that does to the node.
enum Remedy {
    /// The node keeps running.
    Live(String),
    /// The node must start again, or may halt. An ExESDB node then deletes its replica.
    Restart(String),
}

fn live(text: impl Into<String>) -> Remedy {
    Remedy::Live(text.into())
}

fn restart(text: impl Into<String>) -> Remedy {
    Remedy::Restart(text.into())
}

pub(super) struct Words {
    pub(super) title: &'static str,
    /// The first line must make sense alone, because a consequence shows only that.
    pub(super) seen: Vec<String>,
    pub(super) remedy: String,
}

/// What a printed command needs to reach the nodes in the way that this one has.
#[derive(Debug, Default)]
pub(super) struct Targets {
    /// The argument with the port, by the name of each node that was reached at one.
    pub(super) with_port: BTreeMap<String, String>,
    /// Shell words, with a space before each.
    pub(super) flags: String,
}

pub(super) fn words(finding: &Finding, targets: &Targets) -> Words {
    use ProblemKind as K;
    let (here, problem) = (Here(&finding.node, targets), &finding.problem);
    let found = match problem.into() {
        K::Deadlock => here.deadlock(problem),
        K::Limit => here.limit(problem),
        K::CrashLoop => here.crash_loop(problem),
        K::Mailbox => here.mailbox(problem),
        K::Blocked => here.blocked(problem),
        K::Binaries => here.binaries(problem),
        K::Table => here.table(problem),
        K::Unreadable => here.unreadable(problem),
        K::Queue => here.queue(problem),
        K::Schedulers => here.schedulers(problem),
        K::Connection => here.connection(problem),
        K::Backlog => here.backlog(problem),
        K::Descriptors => here.descriptors(problem),
        K::MemoryLimit => here.memory_limit(problem),
        K::Errors => here.errors(problem),
        K::MnesiaPartition => here.mnesia_partition(problem),
        K::Busy => here.busy(problem),
        K::BusyProcess => here.busy_process(problem),
        K::LongWait => here.long_wait(problem),
        K::Throttled => here.throttled(problem),
        K::Memory => here.memory(problem),
        K::OtherMemory => here.other_memory(problem),
        K::UnusedMemory => here.unused_memory(problem),
        K::Spike => here.spike(problem),
        K::NotExamined => here.not_examined(problem),
    };
    debug_assert!(
        found
            .iter()
            .all(|it| super::titles(problem.into()).contains(&it.0))
    );
    let unknown = || ("Problem", vec![format!("{problem:?}")], live("see --json"));
    let (title, seen, remedy) = found.unwrap_or_else(unknown);
    // Also look at the similar findings on other nodes, because the text shows only this remedy for
    // all of them.
    let has_exesdb = finding.has_exesdb || finding.similar.iter().any(|other| other.has_exesdb);
    let remedy = match remedy {
        Remedy::Restart(text) if has_exesdb => format!("{text}. {EXESDB_RESTART}"),
        Remedy::Restart(text) | Remedy::Live(text) => text,
    };
    Words {
        title,
        seen,
        remedy,
    }
}

/// Returns a few words for a finding, such as `Long mailbox (Shop.Prices)`.
pub(super) fn briefly(finding: &Finding, targets: &Targets) -> String {
    let title = words(finding, targets).title;
    match topic(&finding.problem) {
        topic if topic.is_empty() => title.to_owned(),
        topic => format!("{title} ({topic})"),
    }
}

/// Returns what a problem is about, which may be empty.
pub(super) fn topic(problem: &Problem) -> String {
    match problem {
        Problem::Spike { process, .. } if process.count == 0 => "binaries".to_owned(),
        Problem::Spike { process, .. } => process.example.name.clone(),
        Problem::Memory { processes, .. } if processes.group.count == 1 => {
            processes.group.example.name.clone()
        }
        Problem::Deadlock { cycle, .. } => cycle.iter().take(1).map(|it| &*it.name).collect(),
        Problem::Limit { .. } => problem.topic().to_lowercase(),
        _ => problem.topic(),
    }
}

/// The title, the lines of what was seen, and the remedy.
type Parts = (&'static str, Vec<String>, Remedy);

/// Returns a line that says that `node` lacks a connection, and recommends `beamlink doctor`.
pub(super) fn see_doctor(node: &str, targets: &Targets) -> String {
    let doctor = Here(node, targets).command("doctor", "");
    format!("{node} is not connected to a node that it knows. If it should be, run {doctor}.")
}

/// The node of a finding.
struct Here<'a>(&'a str, &'a Targets);

/// Returns `head`, followed by a line for each of the top stack frames. If `application_frame` is
/// not among them, it replaces the last one.
fn with_stack(head: String, stack: &[String], application_frame: &Option<String>) -> Vec<String> {
    let top = &stack[..stack.len().min(FRAMES)];
    let deeper = application_frame.as_ref().filter(|it| !top.contains(it));
    let top = top.iter().take(FRAMES - usize::from(deeper.is_some()));
    let frames = top.map(|it| format!("  in {it}"));
    let deeper = deeper.map(|it| format!("  called from {it}"));
    [head].into_iter().chain(frames).chain(deeper).collect()
}

/// Returns `head`, followed by the top stack frames of the group's example process. The frames are
/// left out for an idle server, because they would show only its receive loop.
fn with_example(head: String, group: &Group) -> Vec<String> {
    if group.is_idle || group.stack.is_empty() {
        return vec![head];
    }
    let head = match group.count {
        1 => head,
        _ => format!("{head}, such as {}", group.example.pid),
    };
    with_stack(head, &group.stack, &group.application_frame)
}

impl Here<'_> {
    fn shown(&self, process: &ProcessRef) -> String {
        super::process::shown(process, self.0)
    }

    fn command(&self, name: &str, rest: &str) -> String {
        let Targets { with_port, flags } = self.1;
        let target = quoted(with_port.get(self.0).map_or(self.0, String::as_str));
        format!("`beamlink {name} {target}{flags}{rest}`")
    }

    fn inspect(&self, process: &ProcessRef, flags: &str) -> String {
        if process.pid == "unknown" {
            return Here(&process.node, self.1).command("inspect", "");
        }
        Here(&process.node, self.1).command("inspect", &format!(" '{}'{flags}", process.pid))
    }

    fn apply(&self, function: &str, process: &ProcessRef, more: &str) -> String {
        let code = format!("{function}(list_to_pid(\"{}\"){more})", process.pid);
        Here(&process.node, self.1).command("rpc", &format!(" --erlang '{code}'"))
    }

    /// Returns the command that shows one of the first group, or else `top`.
    fn look_at(&self, groups: &[Group]) -> String {
        let first = groups.first().map(|it| self.inspect(&it.example, ""));
        first.unwrap_or_else(|| self.command("top", ""))
    }
}
