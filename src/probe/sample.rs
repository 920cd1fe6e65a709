//! What `script/sample.erl` sends: the counters of a node at one moment.

use serde::{Deserialize, Serialize};

use super::name::Identity;
use crate::term::{Atom, Pid, Term};

#[derive(Debug, Deserialize)]
pub(super) struct Sample {
    /// In microseconds.
    pub(super) uptime: u64,
    pub(super) otp: String,
    /// The number and the limit of processes, ports and atoms.
    pub(super) counts: [(u64, u64); 3],
    /// `None` if the node runs without its own allocators.
    pub(super) memory: Option<Memory>,
    /// The number, the active time and the total time of each scheduler that is online.
    pub(super) schedulers: Option<Vec<(u64, u64, u64)>>,
    /// The same once the sample is taken. The time until then is our own work.
    pub(super) schedulers_after: Option<Vec<(u64, u64, u64)>>,
    /// The length of each scheduler's queue, then those of the queues for dirty CPU and dirty I/O jobs.
    pub(super) run_queues: Vec<u64>,
    /// Whether the sampler is the system monitor of the node.
    pub(super) has_monitor: bool,
    /// The processes that lead by heap, binaries, reductions or messages, and the suspended ones.
    pub(super) processes: Vec<Process>,
    /// The tables that lead by memory, objects or new objects.
    pub(super) tables: Vec<Table>,
    pub(super) peers: Vec<Peer>,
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

#[derive(Debug, Deserialize)]
pub(super) struct Table {
    pub(super) id: Term,
    pub(super) name: Term,
    pub(super) owner: Identity,
    /// The initial call of the owner.
    pub(super) owner_call: Term,
    pub(super) objects: u64,
    pub(super) memory: u64,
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
