//! What an inspection finds, and which finding is the gravest.

use std::cmp::Reverse;
use std::collections::HashSet;

use serde::{Deserialize, Serialize};

use super::load::{Table, Usage};
use super::name::ProcessRef;

/// Something that is wrong on a node. See [`Probe::inspect`](super::Probe::inspect).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// The node of the culprit. A call can lead there from the inspected node.
    pub node: String,
    /// What is wrong.
    #[serde(flatten)]
    pub problem: Problem,
}

/// What is wrong, and which process is to blame.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Problem {
    /// Processes wait for each other.
    #[non_exhaustive]
    Deadlock {
        /// Each waits for the next, and the last for the first.
        cycle: Vec<ProcessRef>,
    },
    /// At least 80% of a limit are used, or steady growth reaches it within ten minutes.
    #[non_exhaustive]
    Limit {
        /// Which limit it is.
        resource: Resource,
        /// How much of it is used.
        usage: Usage,
        /// The growth, which is negative if the number falls.
        per_second: f64,
        /// The time until the limit is reached at this rate.
        seconds_left: Option<f64>,
        /// The parent of most new processes.
        spawner: Option<ProcessRef>,
    },
    /// A supervisor restarts a child again and again.
    #[non_exhaustive]
    CrashLoop {
        /// The supervisor.
        supervisor: ProcessRef,
        /// The name or id of the child that exited first. If no exit was seen, those of the
        /// children that were restarted.
        children: Vec<String>,
        /// The number of restarts.
        restarts: u64,
        /// The time in which they happened.
        seconds: u64,
        /// The exit reason, if one was seen and is short.
        reason: Option<String>,
    },
    /// A mailbox grows beyond 1,000 messages, or beyond 100 without ever falling, or has 10,000 and
    /// does not shrink.
    #[non_exhaustive]
    Mailbox {
        /// Its process.
        process: ProcessRef,
        /// Its length.
        messages: u64,
        /// The bytes of the process, with its mailbox.
        memory: u64,
        /// Its growth.
        per_second: f64,
        /// The innermost functions of the process.
        stack: Vec<String>,
        /// The process that it waits for.
        waits_for: Option<ProcessRef>,
    },
    /// A call has waited for an occupied server during the whole inspection, or a supervisor has
    /// not answered for six seconds.
    #[non_exhaustive]
    Blocked {
        /// The process at the end of the chain.
        process: ProcessRef,
        /// Its innermost functions.
        stack: Vec<String>,
        /// Whether its node does not answer.
        is_silent: bool,
        /// The longest chain of callers. Each waits for the next, and the last for `process`.
        callers: Vec<ProcessRef>,
    },
    /// A process holds 50 MB of binaries and a fifth of the node's memory, or 20 MB that grow
    /// steadily by 1 MB a second.
    #[non_exhaustive]
    Binaries {
        /// The holder.
        process: ProcessRef,
        /// The size of its binaries.
        bytes: u64,
        /// Their growth.
        bytes_per_second: f64,
    },
    /// An ETS table of 5,000 objects or 2 MB grows steadily by 100 objects or 100 kB a second, or
    /// any table grows together with the node's binaries.
    #[non_exhaustive]
    Table {
        /// The table and its owner.
        table: Table,
        /// Its growth.
        objects_per_second: f64,
        /// Its growth.
        bytes_per_second: f64,
        /// The growth of the node's binaries, if no process explains it.
        binary_bytes_per_second: Option<f64>,
    },
    /// The state of an active supervisor has an unknown layout, so a crash loop would go unnoticed.
    #[non_exhaustive]
    Unreadable {
        /// The supervisor.
        supervisor: ProcessRef,
    },
}

/// What a node has a limit for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Resource {
    /// `+P`
    Processes,
    /// `+Q`
    Ports,
    /// `+t`
    Atoms,
}

/// Sorts the findings of several nodes, the gravest first, and removes those that a second node
/// has found, too.
pub fn rank(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.sort_by_key(|finding| gravity(&finding.problem));
    let mut seen = HashSet::new();
    findings.retain(|finding| match &finding.problem {
        Problem::Deadlock { cycle } => seen.insert(cycle.first().cloned()),
        Problem::Blocked { process, .. } => seen.insert(Some(process.clone())),
        _ => true,
    });
    findings
}

/// Returns a key that is the least for the gravest problem: its kind, and then its size.
fn gravity(problem: &Problem) -> (u8, Reverse<u64>) {
    let (kind, size) = match problem {
        Problem::Deadlock { cycle } => (0, cycle.len() as u64),
        Problem::Limit {
            seconds_left: Some(seconds),
            ..
        } if *seconds < 3600.0 => (1, (3600.0 - seconds) as u64),
        Problem::CrashLoop { restarts, .. } => (2, *restarts),
        Problem::Mailbox { messages, .. } => (3, *messages),
        Problem::Blocked { callers, .. } => (4, callers.len() as u64),
        Problem::Binaries { bytes, .. } => (5, *bytes),
        Problem::Table { table, .. } => (6, table.memory),
        Problem::Limit { usage, .. } => (7, (usage.share() * 1e6) as u64),
        Problem::Unreadable { .. } => (8, 0),
    };
    (kind, Reverse(size))
}
