//! Where a node's memory and CPU time go, who waits for whom, what runs out, and what fails.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use super::group::Group;
use super::inventory::Inventory;
use super::name::{ProcessRef, name, process_ref};
use super::nodes::Nodes;
use super::sample::{self, Part, Sample, Skipped};
use super::work::Work;
use crate::term::Term;

/// The minimum number of bytes that counts as large on any node. An empty node uses about this much
/// in total.
pub(super) const LARGE_BYTES: u64 = 50_000_000;

/// The minimum number of objects for which a table is suspected of holding unexplained binaries. A
/// smaller table, such as the registry of a library, is unlikely to hold much memory.
const MANY_OBJECTS: u64 = 100;

/// Where a node's memory and CPU time go, who waits for whom, what runs out, and what fails. It is
/// a part of each [`Load`](super::Load).
///
/// An empty list or `None` means that there is nothing, unless [`Account::gaps`] names that part.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Account {
    /// The version of the format in which serde writes a `Load`. It is [`Account::VERSION`], or 1
    /// if it was read from JSON that has none.
    #[serde(default = "first_version")]
    pub version: u32,
    /// The time of the sample, in seconds since 1970 by the clock of this host.
    pub measured_at: u64,
    /// Totals for each [`Kind`] of process that is among the top 20 by number of processes, memory,
    /// binaries or reductions. The kind with the most [bytes](Kind::bytes) comes first.
    pub kinds: Vec<Kind>,
    /// Whether `kinds` is estimated from a subset of the processes, because there are over 4,000.
    pub is_estimated: bool,
    /// The resident memory of the node, in bytes.
    pub resident: Option<u64>,
    /// The memory used by `persistent_term`, OTP's store for global constants, in bytes.
    pub persistent_terms: u64,
    /// The share of the time in which the dirty CPU schedulers worked, from 0 to 1.
    pub dirty_cpu: Option<f64>,
    /// The share of the time in which the dirty I/O schedulers worked, from 0 to 1.
    pub dirty_io: Option<f64>,
    /// The processes that run or are ready to, by their current function. It is filled only while
    /// work waits for a dirty scheduler, or a scheduler is stuck.
    pub running: Vec<Group>,
    /// The number of times that the probe has looked for `work`. It is 0 for [`Probe::load`].
    ///
    /// [`Probe::load`]: super::Probe::load
    pub looks: u64,
    /// The functions in which processes were at work. The application's own come first, and then
    /// the most frequent.
    pub work: Vec<Work>,
    /// The share of the node's work, from 0 to 1, that was done by processes which have exited, and
    /// are therefore in no kind. It is measured if a kind would otherwise be named as busy. Else it
    /// is estimated from the looks, and `None` if they saw too little.
    pub exited_share: Option<f64>,
    /// The other nodes.
    pub nodes: Nodes,
    /// The names of what runs. It is `None` for [`Probe::load`](super::Probe::load).
    pub inventory: Option<Inventory>,
    /// The locks that processes wait for, and the servers with most waiting callers.
    pub queues: Vec<Queue>,
    /// The listening sockets at which connections wait. Only the node's 1,000 oldest ports are
    /// read, and no sockets of the `socket` module.
    pub backlogs: Vec<Backlog>,
    /// The number of open file descriptors, and their limit (`ulimit -n`).
    pub descriptors: Option<Usage>,
    /// The kinds of process that own the most Erlang ports, such as sockets, if the node has over
    /// 50 ports. Here [`Group::count`] is the number of ports.
    pub port_owners: Vec<Group>,
    /// The bytes that count against the tightest memory limit of the node's cgroups, if there is
    /// one. The caches that the kernel takes back are left out.
    pub container_memory: Option<Usage>,
    /// The same for the whole machine, with its swap.
    pub machine_memory: Option<Usage>,
    /// The fraction of scheduling periods in which the node's cgroup used up its CPU quota, if it
    /// has one.
    pub throttled: Option<f64>,
    /// Crashes and other error events by kind of process, the most frequent first.
    pub errors: Vec<Errors>,
    /// The nodes that are partitioned from this node in Mnesia, OTP's database. They are connected
    /// and run Mnesia in the same cluster, but do not replicate with this node.
    pub mnesia_apart: Vec<String>,
    /// What was not examined.
    pub gaps: Vec<Gap>,
}

/// How much of a limit is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    /// The number in use.
    pub count: u64,
    /// The greatest possible number.
    pub limit: u64,
}

/// Totals for all processes that started with the same function, their *initial call*, and
/// have the same names in their label.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Kind {
    /// The processes of this kind. Its example is the busiest process if the kind is busy, and
    /// otherwise the largest.
    #[serde(flatten)]
    pub group: Group,
    /// The bytes of their heaps, stacks and mailboxes.
    pub memory: u64,
    /// The bytes of the binaries that they refer to. A shared binary counts for each of them.
    pub binaries: u64,
    /// Their reductions, averaged over the interval. Processes that have exited are missing.
    pub reductions_per_second: u64,
    /// The number of messages in their mailboxes.
    pub messages: u64,
    /// Whether these processes belong to OTP or Elixir, rather than to the application or a
    /// library.
    #[serde(default)]
    pub is_platform: bool,
}

/// The processes that wait for one server or for a lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Queue {
    /// The process that they have called, or `None` if they wait for a lock.
    pub server: Option<ProcessRef>,
    /// The type of the lock, `global` or `mnesia`. It is `None` if the processes wait for a server.
    pub lock: Option<String>,
    /// The number of waiting processes. It is an estimate if over 20,000 wait on the node.
    pub count: u64,
    /// The three most numerous kinds among the waiting processes.
    pub callers: Vec<Group>,
    /// The most numerous kinds among the processes that hold the lock, or have borrowed something
    /// from the server, such as a connection of a pool.
    pub holders: Vec<Group>,
    /// Whether the server has the name of a pool, or has lent something to several processes.
    #[serde(default)]
    pub is_pool: bool,
}

/// The TCP connections that the kernel has established, but the node has not accepted yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Backlog {
    /// The TCP port on which the node listens.
    pub port: u16,
    /// The number of waiting connections: the lower of two readings that are 100 ms apart.
    pub count: u64,
    /// The process that owns the listening socket.
    pub owner: ProcessRef,
}

/// The crashes and the other error events of one kind of process.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Errors {
    /// The initial call of the processes.
    pub name: String,
    /// The rate of crashes, averaged over the interval.
    pub crashes_per_second: f64,
    /// The rate of log events at level `error` or above, excluding crash reports.
    pub events_per_second: f64,
    /// The exception or the first atom of the most frequent exit reason.
    pub reason: Option<String>,
    /// The function that raised `reason`, or that logged the most events.
    pub function: Option<String>,
    /// The server that was called, if the reason is the timeout of a call.
    #[serde(default)]
    pub callee: Option<ProcessRef>,
    /// Whether some of them had another reason or function.
    #[serde(default)]
    pub is_mixed: bool,
}

/// A part of the node that was not examined.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Gap {
    /// What is missing.
    pub part: String,
    /// Why it is missing.
    pub reason: String,
    /// Whether the probe has tried and failed, which is also a finding. Otherwise the node does
    /// not offer that part, or reading it would cost too much.
    pub has_failed: bool,
}

fn first_version() -> u32 {
    1
}

impl Account {
    /// The current [version](Account::version) of the format.
    pub const VERSION: u32 = 2;

    pub(super) fn between(before: &Sample, now: &Sample, seconds: f64) -> Account {
        let system = now.system.value();
        let usage = |(count, limit)| Usage { count, limit };
        let all_binaries = now.vitals.memory.map_or(u64::MAX, |memory| memory.binary);
        let kind = |kind: &sample::Kind| Kind {
            group: Group::of(&kind.group),
            memory: kind.memory,
            binaries: kind.binaries.min(all_binaries),
            reductions_per_second: (kind.reductions as f64 / seconds) as u64,
            messages: kind.messages,
            is_platform: kind.is_platform,
        };
        let mut kinds: Vec<Kind> = now.kinds.iter().map(kind).collect();
        kinds.sort_by_key(|kind| Reverse(kind.bytes()));
        let [_, dirty_cpu, dirty_io] = now.utilization_since(before).map(|shares| {
            (!shares.is_empty()).then(|| shares.iter().sum::<f64>() / shares.len() as f64)
        });
        // Treat a huge limit as no limit, because cgroups v1 report nearly 2^63 if none is set.
        let container_memory = system.and_then(|it| it.container_memory);
        let container_memory = container_memory.filter(|(_, limit)| *limit < 1 << 60);
        let apart = now.mnesia_apart.iter().flatten();
        let since_1970 = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        Account {
            version: Account::VERSION,
            inventory: None,
            measured_at: since_1970.as_secs(),
            kinds,
            is_estimated: now.step > 1,
            resident: system.and_then(|it| it.resident),
            persistent_terms: now.persistent_terms,
            dirty_cpu,
            dirty_io,
            running: groups(&now.running),
            looks: 0,
            work: Vec::new(),
            exited_share: now.exited_share,
            nodes: Nodes::of(now),
            queues: now.queues.iter().map(Queue::of).collect(),
            backlogs: backlogs(now),
            descriptors: system.map(|it| usage(it.descriptors)),
            port_owners: groups(&now.port_owners),
            container_memory: container_memory.map(usage),
            machine_memory: system.and_then(|it| it.machine_memory).map(usage),
            throttled: throttled(before, now),
            errors: errors(now.failures.value().map_or(&[], Vec::as_slice), seconds),
            mnesia_apart: apart.map(|node| node.as_str().to_owned()).collect(),
            gaps: gaps(now),
        }
    }

    /// Returns the share of the node's work, from 0 to 1, that this many reductions a second are.
    /// It allows for [`Account::exited_share`], if that is known.
    pub fn share_of_work(&self, reductions_per_second: u64) -> f64 {
        let rates = self.kinds.iter().map(|it| it.reductions_per_second as f64);
        let of_living = reductions_per_second as f64 / rates.sum::<f64>().max(1.0);
        of_living.min(1.0) * (1.0 - self.exited_share.unwrap_or(0.0))
    }
}

impl Kind {
    /// Returns the bytes of the processes and of their binaries.
    pub fn bytes(&self) -> u64 {
        self.memory.saturating_add(self.binaries)
    }
}

impl Queue {
    /// Returns whether waiting in this queue can be the cause of `errors`. The failing processes
    /// must be of the same kind as some of the callers.
    ///
    /// If their call timed out at a known server, that must be this queue's server. Otherwise a
    /// pool or a lock can explain any error, because it refuses callers in many ways, but an
    /// ordinary server explains only timeouts. Without that rule, crashing requests that flood the
    /// logger would be blamed on the queue at the logger.
    pub(super) fn may_cause(&self, errors: &Errors) -> bool {
        let fits = match &errors.callee {
            Some(callee) => self.server.as_ref().is_some_and(|it| it.is_same(callee)),
            None => {
                let lends = self.is_pool || self.lock.is_some() || !self.holders.is_empty();
                lends || errors.reason.as_deref() == Some("timeout")
            }
        };
        fits && self.callers.iter().any(|it| it.name == errors.name)
    }

    pub(super) fn of(queue: &sample::Queue) -> Queue {
        let remote = queue.remote_holders.iter().map(|pid| Group {
            name: "a process on another node".to_owned(),
            count: 1,
            example: process_ref(pid, None),
            stack: Vec::new(),
            application_frame: None,
            is_idle: false,
        });
        Queue {
            is_pool: queue.is_named_pool() || queue.leases.len() > 1,
            server: queue.server.as_ref().map(|server| server.to_ref()),
            lock: queue.lock.as_ref().map(name),
            count: queue.count,
            callers: groups(&queue.callers),
            holders: groups(&queue.holders).into_iter().chain(remote).collect(),
        }
    }
}

impl Gap {
    pub(super) fn of(skipped: Skipped) -> Gap {
        let (part, reason) = match skipped {
            Skipped::Failed => ("some processes or tables", "the probe failed to read them"),
            Skipped::Callers => (
                "some calls",
                "only the calls to 100 servers are followed, through 600 processes",
            ),
            Skipped::DistantCalls => (
                "some calls to other nodes",
                "they take too many round trips to follow, so inspect those nodes too",
            ),
            Skipped::ShortQueues => (
                "short queues",
                "over 20,000 processes wait, so the queues are estimated from a part of them",
            ),
            Skipped::ManyLinks => (
                "the calls of some processes, or the holders of a pool",
                "their links and monitors are too many to copy",
            ),
            Skipped::HugeMailboxes => (
                "the memory and binaries of a process with over a million messages",
                "counting would hold a scheduler, so 100 bytes are assumed for each",
            ),
            Skipped::ManySupervisors => (
                "the restarts of some supervisors",
                "only the 1,000 busiest are asked, and only for six seconds",
            ),
            Skipped::LargeSupervisors => (
                "the restarts of some supervisors",
                "a process with over 64 MB is not asked",
            ),
        };
        Gap {
            part: part.to_owned(),
            reason: reason.to_owned(),
            has_failed: matches!(skipped, Skipped::Failed),
        }
    }
}

fn groups(groups: &[sample::Group]) -> Vec<Group> {
    groups.iter().map(Group::of).collect()
}

pub(super) fn backlogs(sample: &Sample) -> Vec<Backlog> {
    let backlog = |read: &sample::Backlog| Backlog {
        port: read.port,
        count: read.count,
        owner: read.owner.to_ref(),
    };
    let system = sample.system.value().into_iter();
    system.flat_map(|it| &it.backlogs).map(backlog).collect()
}

fn throttled(before: &Sample, now: &Sample) -> Option<f64> {
    let read = |sample: &Sample| sample.system.value()?.throttling;
    let ((was_throttled, were), (throttled, periods)) = (read(before)?, read(now)?);
    let periods = periods.checked_sub(were).filter(|periods| *periods > 0)?;
    Some(throttled.saturating_sub(was_throttled) as f64 / periods as f64)
}

/// One crash can have several reports, so the most frequent type of report gives the number.
fn errors(failures: &[sample::Failure], seconds: f64) -> Vec<Errors> {
    let mut kinds: BTreeMap<String, Vec<&sample::Failure>> = BTreeMap::new();
    for failure in failures {
        let kind = failure.kind.as_ref().map_or("unknown".to_owned(), name);
        kinds.entry(kind).or_default().push(failure);
    }
    let sum = |(kind, failures): (String, Vec<&sample::Failure>)| {
        let rate = |report: Option<&Term>| {
            let same = failures.iter().filter(|it| it.report.as_ref() == report);
            same.fold(0.0, |sum, it| sum + it.count) / seconds
        };
        let reports = failures.iter().filter_map(|it| it.report.as_ref());
        let count = |one: &sample::Failure| {
            let same = failures.iter().filter(|it| {
                (&it.report, &it.reason, &it.function) == (&one.report, &one.reason, &one.function)
            });
            same.map(|it| it.count as u64).sum::<u64>()
        };
        let chief = failures.iter();
        let chief = chief.max_by_key(|it| (it.report.is_some(), count(it), it.count as u64));
        let differs = |chief: &&sample::Failure| {
            let mut same_report = failures.iter().filter(|it| it.report == chief.report);
            same_report.any(|it| (&it.reason, &it.function) != (&chief.reason, &chief.function))
        };
        Errors {
            name: kind,
            is_mixed: chief.is_some_and(differs),
            crashes_per_second: reports.map(|it| rate(Some(it))).fold(0.0, f64::max),
            events_per_second: rate(None),
            reason: chief.and_then(|it| it.reason.as_ref()).map(name),
            function: chief.and_then(|it| it.function.as_ref()).map(name),
            callee: chief
                .and_then(|it| Some(process_ref(it.callee.as_ref()?, it.callee_name.as_ref()))),
        }
    };
    let mut errors: Vec<Errors> = kinds.into_iter().map(sum).collect();
    errors.sort_by(|a, b| {
        let rates = |it: &Errors| [it.crashes_per_second, it.events_per_second];
        rates(b)
            .partial_cmp(&rates(a))
            .unwrap_or(std::cmp::Ordering::Equal)
    });
    errors
}

fn gaps(now: &Sample) -> Vec<Gap> {
    const SYSTEM: &str = "file descriptors, listeners, resident memory and the container's limits";
    const ERRORS: &str = "crashes and error events";
    let gap = |part: &str, reason: &str, has_failed| Gap {
        part: part.to_owned(),
        reason: reason.to_owned(),
        has_failed,
    };
    if now.is_stalled {
        let reason = "the node cannot run the probe while its schedulers are stuck";
        return vec![gap("processes, tables, peers and errors", reason, true)];
    }
    let gaps = [
        matches!(now.system, Part::Silent)
            .then(|| gap(SYSTEM, "the node did not read /proc within 2 s", true)),
        matches!(now.system, Part::Absent)
            .then(|| gap(SYSTEM, "the node cannot read /proc", false)),
        matches!(now.failures, Part::Silent)
            .then(|| gap(ERRORS, "the node's logger process did not answer", true)),
        matches!(now.failures, Part::Absent).then(|| {
            gap(
                ERRORS,
                "the level of the node's logger is above error",
                false,
            )
        }),
        now.is_mnesia_silent.then(|| {
            let reason = "Mnesia holds over 20,000 of them, or did not answer within 2 s";
            gap("Mnesia's locks", reason, true)
        }),
        now.vitals.memory.is_none().then(|| {
            let reason = "the node runs without its own allocators";
            gap("the shares of memory", reason, false)
        }),
        unread_tables(now),
    ];
    let skipped = now.skipped.iter().copied().map(Gap::of);
    gaps.into_iter().flatten().chain(skipped).collect()
}

/// Returns a `Gap` that names up to three tables whose binaries the probe could not read.
///
/// Returns `None` unless those tables could hide much memory: the binaries that no process and no
/// other table accounts for must exceed both `LARGE_BYTES` and a quarter of the node's memory.
fn unread_tables(now: &Sample) -> Option<Gap> {
    let memory = now.vitals.memory?;
    let in_processes = now.kinds.iter().map(|it| it.binaries);
    let unexplained = in_processes.fold(now.binaries_outside_tables()?, u64::saturating_sub);
    let mut unread: Vec<_> = now
        .tables
        .iter()
        .filter(|it| it.binaries.is_none() && it.objects >= MANY_OBJECTS)
        .collect();
    unread.sort_by_key(|it| Reverse(it.objects));
    let names: Vec<String> = unread.iter().take(3).map(|it| name(&it.name)).collect();
    (unexplained > LARGE_BYTES.max(memory.total / 4) && !names.is_empty()).then(|| Gap {
        part: "the binaries in some ETS tables".to_owned(),
        reason: format!(
            "tables such as {} are private, or too large to copy from",
            names.join(", ")
        ),
        has_failed: false,
    })
}
