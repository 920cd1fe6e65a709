//! What `script/sample.erl` sends: the counters of a node at one moment.

use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize};

use super::name::{Frame, Identity};
use crate::term::{Atom, Pid, Term, from_term};

/// The number, the active time and the total time of each normal scheduler that is online, of each
/// dirty CPU scheduler, and of each dirty I/O scheduler.
type Times = [Vec<(u64, u64, u64)>; 3];

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, serde(default))]
pub(super) struct Sample {
    pub(super) vitals: Vitals,
    /// Whether only `vitals` and `running` are known.
    #[serde(skip)]
    pub(super) is_stalled: bool,
    pub(super) schedulers: Option<Times>,
    /// The same once the sample is taken. The time until then is our own work.
    pub(super) schedulers_after: Option<Times>,
    /// Whether the sampler is the system monitor of the node.
    pub(super) has_monitor: bool,
    /// Whether the probe was able to receive the VM's reports of spikes when this sample was taken.
    pub(super) saw_spikes: bool,
    /// The processes that lead by heap, binaries, reductions or messages, and the suspended ones.
    pub(super) processes: Vec<Process>,
    pub(super) kinds: Vec<Kind>,
    /// For the kinds, one process in this many was read.
    pub(super) step: u64,
    /// The bytes of the heaps of all processes.
    pub(super) heaps: u64,
    /// The bytes of the binaries that all processes refer to. A shared binary counts once for each
    /// process.
    pub(super) binaries_of_heaps: u64,
    /// In bytes.
    pub(super) persistent_terms: u64,
    pub(super) running: Vec<Group>,
    pub(super) port_owners: Vec<Group>,
    /// The tables that lead by memory, objects or new objects.
    pub(super) tables: Vec<Table>,
    pub(super) peers: Vec<Peer>,
    pub(super) queues: Vec<Queue>,
    pub(super) is_mnesia_silent: bool,
    pub(super) mnesia_apart: Option<Vec<Atom>>,
    pub(super) mnesia_stopped: Option<Vec<Atom>>,
    pub(super) connecting: Vec<Atom>,
    /// The nodes that the node knows, but is not connected to.
    pub(super) unconnected: Vec<Atom>,
    /// Of the processes that the probe saw running since the previous sample, the share that has
    /// exited by this sample.
    pub(super) exited_share: Option<f64>,
    pub(super) system: Part<System>,
    /// Since the previous sample.
    pub(super) failures: Part<Vec<Failure>>,
    /// Since the previous answer that had this field.
    pub(super) skipped: Vec<Skipped>,
}

/// What the scripts have left out.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Skipped {
    Failed,
    LargeSupervisors,
    Callers,
    DistantCalls,
    ShortQueues,
    ManyLinks,
    HugeMailboxes,
    ManySupervisors,
}

impl Sample {
    /// Returns the bytes of the node's binaries that no table is known to keep alive.
    pub(super) fn binaries_outside_tables(&self) -> Option<u64> {
        let in_tables = self.tables.iter().filter_map(|it| it.binaries);
        Some(in_tables.fold(self.vitals.memory?.binary, u64::saturating_sub))
    }

    /// Returns the bytes of `erlang:memory(processes)` that belong to no individual process, such
    /// as those of timers.
    pub(super) fn outside_processes(&self) -> u64 {
        // Take the larger of two sums. `heaps` covers all processes, but only their heaps. The
        // totals per kind may be estimates, but include what large processes hold outside of their
        // heaps.
        let in_kinds = self.kinds.iter().map(|kind| kind.memory);
        let explained = in_kinds.fold(0, u64::saturating_add).max(self.heaps);
        let all = self.vitals.memory.map_or(0, |memory| memory.processes);
        all.saturating_sub(explained)
    }

    /// Returns the bytes of the binaries that no process and no table is known to keep alive.
    pub(super) fn binaries_without_holder(&self) -> u64 {
        let outside_tables = self.binaries_outside_tables().unwrap_or(0);
        outside_tables.saturating_sub(self.binaries_of_heaps)
    }

    /// Returns the share of the time in which each scheduler worked, for each of the three pools.
    pub(super) fn utilization_since(&self, before: &Sample) -> [Vec<f64>; 3] {
        let (Some(before), Some(now)) = (&before.schedulers_after, &self.schedulers) else {
            return Default::default();
        };
        std::array::from_fn(|pool| {
            let times = before[pool].iter().zip(&now[pool]);
            let shares = times.map(|(&(_, was_active, was_total), &(_, active, total))| {
                let total = total.saturating_sub(was_total).max(1);
                active.saturating_sub(was_active).min(total) as f64 / total as f64
            });
            shares.collect()
        })
    }
}

/// A part of a sample that the node may lack, or may not deliver in time.
#[derive(Debug, Default)]
pub(super) enum Part<T> {
    Value(T),
    Silent,
    #[default]
    Absent,
}

impl<T> Part<T> {
    pub(super) fn value(&self) -> Option<&T> {
        match self {
            Part::Value(value) => Some(value),
            _ => None,
        }
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Part<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Part<T>, D::Error> {
        let term = Term::deserialize(deserializer)?;
        match term.as_atom() {
            Some("nil") => Ok(Part::Absent),
            Some(_) => Ok(Part::Silent),
            None => from_term(&term).map(Part::Value).map_err(D::Error::custom),
        }
    }
}

/// What `script/vitals.erl` reads.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct Vitals {
    /// In microseconds.
    pub(super) uptime: u64,
    pub(super) otp: String,
    /// Whether the node has loaded the application `ex_esdb`.
    pub(super) has_exesdb: bool,
    /// The number and the limit of processes, ports and atoms.
    pub(super) counts: [(u64, u64); 3],
    /// `None` if the node runs without its own allocators.
    pub(super) memory: Option<Memory>,
    /// The length of each scheduler's queue, then those for dirty CPU and dirty I/O jobs.
    pub(super) run_queues: Vec<u64>,
}

/// What `script/system.erl` reads. Each pair is an amount and its limit or total.
#[derive(Debug, Deserialize)]
pub(super) struct System {
    pub(super) descriptors: (u64, u64),
    /// The CPU time that the node's operating system process has used, in milliseconds.
    pub(super) cpu_time: Option<u64>,
    pub(super) resident: Option<u64>,
    pub(super) container_memory: Option<(u64, u64)>,
    pub(super) machine_memory: Option<(u64, u64)>,
    /// The periods of the cgroup since it was created.
    pub(super) throttling: Option<(u64, u64)>,
    #[serde(default)]
    pub(super) backlogs: Vec<Backlog>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Backlog {
    pub(super) port: u16,
    pub(super) count: u64,
    pub(super) owner: Identity,
}

#[derive(Debug, Clone, Deserialize)]
pub(super) struct Group {
    pub(super) name: Term,
    pub(super) count: u64,
    pub(super) example: Identity,
    pub(super) stack: Vec<Frame>,
    /// The innermost frame of the application's own code.
    pub(super) own_frame: Option<Frame>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Kind {
    pub(super) group: Group,
    pub(super) memory: u64,
    pub(super) binaries: u64,
    /// Since the previous sample.
    pub(super) reductions: i64,
    pub(super) messages: u64,
    #[serde(default)]
    pub(super) is_platform: bool,
    /// The pids of up to five processes of this kind that have the most reductions.
    #[serde(default)]
    pub(super) busiest: Vec<Term>,
}

/// What `script/queues.erl` says about one server or lock.
#[derive(Debug, Deserialize)]
pub(super) struct Queue {
    pub(super) server: Option<Identity>,
    /// That of a local server.
    pub(super) initial_call: Option<Term>,
    /// Whether the server is the heir of a table, as a pool is that lends tables.
    #[serde(default)]
    pub(super) is_heir: bool,
    pub(super) lock: Option<Term>,
    /// Each is one use of the lock, or the pid of a borrower.
    pub(super) leases: Vec<Term>,
    pub(super) count: u64,
    pub(super) callers: Vec<Group>,
    /// Up to ten of the callers.
    pub(super) watched: Vec<Term>,
    pub(super) holders: Vec<Group>,
    pub(super) remote_holders: Vec<Term>,
}

impl Queue {
    /// Returns whether the server's name, label or initial call suggests that it is a pool. The
    /// code server counts as one. Waiting callers alone do not show that a server is a pool,
    /// because it may defer its replies on purpose, as in long polling.
    pub(super) fn is_named_pool(&self) -> bool {
        let names = self.server.iter().flat_map(|it| &it.name);
        let names = names.chain(&self.initial_call);
        // Extract an atom from each name. A label arrives as a list of one term, which is usually
        // an atom or a tuple that begins with an atom.
        let names = names.map(|it| it.as_list().and_then(<[_]>::first).unwrap_or(it));
        let mut atoms = names.filter_map(|it| {
            let first = it.as_tuple().and_then(|parts| parts.first()?.as_atom());
            first.or(it.as_atom())
        });
        atoms.any(|it| {
            let mut words = it.split(|it: char| !it.is_alphanumeric());
            it == "code_server" || it.contains("Pool") || words.any(|it| it.starts_with("pool"))
        })
    }
}

/// Equal error events, as `script/failures.erl` counts them.
#[derive(Debug, Deserialize)]
pub(super) struct Failure {
    pub(super) kind: Option<Term>,
    /// Who has reported the crash, or `None` for other events.
    pub(super) report: Option<Term>,
    pub(super) reason: Option<Term>,
    pub(super) function: Option<Term>,
    /// The server that was called, if the failure is the timeout of a call.
    pub(super) callee: Option<Term>,
    pub(super) callee_name: Option<Term>,
    pub(super) count: f64,
}

/// The memory of a node in bytes, as `erlang:memory/1` returns it, without that of the probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[non_exhaustive]
pub struct Memory {
    /// All that the node has allocated.
    pub total: u64,
    /// Heaps, stacks and mailboxes.
    pub processes: u64,
    /// Binaries of more than 64 bytes, which processes and tables share.
    pub binary: u64,
    /// ETS tables.
    pub ets: u64,
    /// Loaded modules.
    pub code: u64,
    /// The atom table.
    pub atom: u64,
}

impl Memory {
    /// Returns the bytes that belong to none of the other parts, such as persistent terms, the
    /// buffers of ports, and the memory of NIFs.
    pub fn other(self) -> u64 {
        let parts = [self.processes, self.binary, self.ets, self.code, self.atom];
        parts.into_iter().fold(self.total, u64::saturating_sub)
    }
}

#[derive(Debug, Deserialize)]
pub(super) struct Table {
    pub(super) id: Term,
    pub(super) name: Term,
    pub(super) owner: Identity,
    /// The initial call of the owner.
    pub(super) owner_call: Term,
    pub(super) objects: u64,
    pub(super) memory: u64,
    pub(super) binaries: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Process {
    pub(super) pid: Pid,
    /// The registered name, `[Label]`, or the initial call.
    pub(super) name: Term,
    pub(super) current_function: Term,
    pub(super) status: Atom,
    pub(super) memory: u64,
    pub(super) binaries: u64,
    /// Since the previous sample.
    pub(super) reductions: i64,
    pub(super) message_queue_len: u64,
    /// The controller of the connection that has suspended the process since the previous sample.
    pub(super) waited_for: Term,
}

#[derive(Debug, Deserialize)]
pub(super) struct Peer {
    pub(super) node: Atom,
    /// The port or process that writes to the peer. A new connection has a new one.
    pub(super) controller: Term,
    /// `None` if the connection uses neither TCP nor TLS.
    pub(super) socket: Option<Socket>,
    /// The bytes in the distribution buffer, which `+zdbbl` limits.
    pub(super) buffered: Option<u64>,
    /// How often the connection has suspended a process since the previous sample.
    pub(super) suspensions: u64,
}

/// Bytes, as `inet:getstat/2` returns them.
#[derive(Debug, Clone, Copy, Deserialize)]
pub(super) struct Socket {
    pub(super) recv_oct: u64,
    pub(super) send_oct: u64,
    pub(super) send_pend: u64,
}
