//! What an inspection finds.

// To add a finding (`docs/ARCHITECTURE.md` has the overview):
//
// 1. If it needs a figure that the probe lacks, add it to the map of `TakeSample` in
//    `src/probe/script/sample.erl`, and a field to `Sample` in `src/probe/sample.rs`. Run
//    `./scripts/parse-erlang.escript`. The scripts get variables such as `Most` and `Owner` from
//    their caller, and must not use these names for other values.
// 2. Add a variant to `Problem` below; `beamlink explain` prints its comment. Return the variant
//    from a function in `src/probe/diagnose/`. Make each threshold a constant, with a comment that
//    gives its reason.
// 3. Run `cargo check`. The compiler names the places that must handle the variant: `gravity` and
//    `likeness` in `src/probe/rank.rs`, and then `titles.rs` and `words.rs` in `src/cli/inspect/`.
//    `words.rs` calls one function for the text of each variant. If the probe's data can show that
//    one problem causes the other, add that case to `is_cause`.
// 4. Add a test to `src/probe/diagnose/tests/`, and an incident to
//    `elixir_fixture/lib/fixture/incident.ex` with its row in `tests/visit/incidents.rs`.

use serde::{Deserialize, Serialize};

use super::account::{Backlog, Errors, Gap, Kind, Queue, Usage};
use super::group::Group;
use super::load::{Load, Table};
use super::name::ProcessRef;
use super::work::Work;

/// The measurements and findings that [`Probe::examine`](super::Probe::examine) returns.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Inspection {
    /// The problems that make processes wait or crash, and the limits that are near, the most
    /// serious first. A part of the inspection that has failed is a finding, too.
    pub findings: Vec<Finding>,
    /// Things that are large, busy or growing, but were not seen to cause harm.
    pub observations: Vec<Finding>,
    /// The measurements taken during the inspection.
    pub load: Load,
}

/// Something that is wrong or remarkable on a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// The node on which the cause is. It can differ from the inspected node if the probe has
    /// followed a call to another node.
    pub node: String,
    /// What is wrong.
    #[serde(flatten)]
    pub problem: Problem,
    /// The problems that this one causes, and other findings about the same process.
    #[serde(default)]
    pub consequences: Vec<Finding>,
    /// The same problem in other processes or on other nodes.
    #[serde(default)]
    pub similar: Vec<Finding>,
    /// Whether `node` was inspected, and has loaded ExESDB.
    #[doc(hidden)]
    #[serde(skip)]
    pub has_exesdb: bool,
}

/// What is wrong, and which process is to blame.
// `beamlink explain` prints the doc comment of each variant, which it gets from the derived enum
// `ProblemKind`. That enum is exhaustive, so that the command does not compile until it has a text
// for each new variant.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(
    feature = "cli",
    derive(strum::EnumDiscriminants),
    strum_discriminants(
        name(ProblemKind),
        doc(hidden),
        derive(strum::EnumMessage, strum::IntoStaticStr, strum::VariantArray),
        strum(serialize_all = "snake_case")
    )
)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Problem {
    /// Processes wait for each other.
    ///
    /// Each has called the next one, and the last has called the first. None of them reads its
    /// messages until one of these calls times out, or one of the processes is killed.
    #[non_exhaustive]
    Deadlock {
        /// The deadlocked processes. Each waits for the next, and the last for the first.
        cycle: Vec<ProcessRef>,
        /// The process whose death ends the deadlock with the least harm. Processes that are linked
        /// to it die, and the callers that wait for it exit, too. Too many restarts then stop their
        /// supervisor with all its children, or halt the node. It is `None` if the kill itself
        /// could stop a supervisor or the node, whichever process is chosen.
        to_kill: Option<ProcessRef>,
    },
    /// At least 80% of a limit are used, or 25% are used and steady growth reaches it within ten
    /// minutes. Such growth is an observation if at least 5% are used.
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
        /// The most numerous kinds of process, or those that own most ports.
        #[serde(default)]
        owners: Vec<Group>,
    },
    /// A supervisor restarts a child again and again.
    ///
    /// It has restarted a child during the inspection, and the previous restart was within its
    /// `max_seconds`.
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
        /// The server that the child has called, if it exited because that call timed out.
        #[serde(default)]
        callee: Option<ProcessRef>,
        /// The kinds of the supervisor and of the restarted children.
        #[serde(default)]
        kinds: Vec<String>,
    },
    /// A process does not keep up with its messages. This is a finding if its mailbox:
    ///
    /// - has 1,000 messages and grows, or has 100 and grows without ever shrinking;
    /// - has 10,000 messages, and needs over five minutes to drain; or
    /// - holds the calls of 1,000 waiting processes.
    ///
    /// Any other mailbox that stays above 1,000 messages is an observation.
    #[non_exhaustive]
    Mailbox {
        /// The process that owns the mailbox.
        process: ProcessRef,
        /// The number of unread messages.
        messages: u64,
        /// The bytes of the process, with its mailbox.
        memory: u64,
        /// The growth in messages, which is negative if the mailbox shrinks.
        per_second: f64,
        /// The top stack frames of the process.
        stack: Vec<String>,
        /// The process that it waits for.
        waits_for: Option<ProcessRef>,
        /// Whether the process did almost no work during the inspection.
        #[serde(default)]
        is_stuck: bool,
        /// The number of callers that wait for it.
        #[serde(default)]
        waiting: u64,
        /// The innermost frame of the application's own code. See [`Group::application_frame`].
        #[serde(default)]
        application_frame: Option<String>,
        /// The type of scheduler that it waits for, if those are full and it does not fill them
        /// itself.
        #[serde(default)]
        lacks_scheduler: Option<String>,
    },
    /// A process keeps others waiting.
    ///
    /// This is a finding if a busy server keeps several callers waiting or leaves its messages
    /// unread, if a child's `init` or a node does not answer, or if a supervisor has not answered
    /// for six seconds. A single long call that delays no other process is an observation, and so
    /// is a queue of ten or more callers that has only formed during the inspection.
    ///
    /// The probe follows the calls to at most 100 servers, also on other nodes, and begins with the
    /// callers that have the longest mailboxes. It may give up early on a slow network, and says
    /// so. A node that is still connecting counts as one that does not answer. The target of an RPC
    /// is named only if exactly one node is connecting, and all others answer.
    #[non_exhaustive]
    Blocked {
        /// The process that all the callers are waiting for, directly or indirectly.
        process: ProcessRef,
        /// The top stack frames of the process.
        stack: Vec<String>,
        /// Whether its node does not answer.
        is_silent: bool,
        /// The longest chain of callers. Each waits for the next, and the last for `process`.
        callers: Vec<ProcessRef>,
        /// The process that it was calling at the end, unless that one was idle.
        #[serde(default)]
        waits_for: Option<ProcessRef>,
        /// Whether it is known to delay others, which makes this a finding.
        #[serde(default)]
        is_delaying: bool,
        /// Whether the process did almost no work during the inspection.
        #[serde(default)]
        is_stuck: bool,
        /// The number of its unread messages.
        #[serde(default)]
        messages: u64,
        /// The longest queue of callers along the chain, if there are several.
        #[serde(default)]
        queue: Option<Queue>,
        /// The innermost frame of the application's own code. See [`Group::application_frame`].
        #[serde(default)]
        application_frame: Option<String>,
        /// The type of scheduler that it waits for, if those are full and it does not fill them
        /// itself.
        #[serde(default)]
        lacks_scheduler: Option<String>,
    },
    /// An observation: a process holds a large or growing amount of binaries.
    ///
    /// They take at least 20 MB. Either they grow steadily by 1 MB per second or more, or all such
    /// processes together hold at least 50 MB and at least 20% of the node's memory.
    #[non_exhaustive]
    Binaries {
        /// The process that holds the binaries.
        process: ProcessRef,
        /// The bytes of its binaries.
        bytes: u64,
        /// The growth of that size.
        bytes_per_second: f64,
    },
    /// An observation: an ETS table is large or growing.
    ///
    /// A table is large if it takes at least 50 MB and at least 20% of the node's memory. It is
    /// growing if it has 5,000 objects or 2 MB and steadily gains 100 objects or 100 kB per second,
    /// or if its new objects explain a quarter of the growth of the node's binaries.
    ///
    /// The binaries of a table are estimated from ten objects. The probe copies nothing from
    /// private tables, from tables with large objects, or from bags of over 2 MB.
    #[non_exhaustive]
    Table {
        /// The table and its owner.
        table: Table,
        /// The growth of the number of objects.
        objects_per_second: f64,
        /// The growth of the table's memory.
        bytes_per_second: f64,
        /// The growth of the node's binaries, if no process explains it.
        binary_bytes_per_second: Option<f64>,
        /// Whether the table is growing, rather than only large.
        #[serde(default)]
        is_growing: bool,
    },
    /// The state of an active supervisor has an unknown layout, so a crash loop would go unnoticed.
    #[non_exhaustive]
    Unreadable {
        /// The supervisor.
        supervisor: ProcessRef,
    },
    /// Several processes wait a long time for a lock or a pool, or fail while they wait.
    ///
    /// This is a finding if they wait for 0.7 s or more, if the holders do not release the
    /// resource, or if the callers of an exhausted pool crash or log errors. Five or more callers
    /// are an observation if they are served quickly or may wait on purpose, as idle workers and
    /// long polls do. Up to four processes that wait for a lock of `global` count as standbys.
    ///
    /// Holders are named if the pool monitors them, as poolboy does, or has lent them an ETS table,
    /// as DBConnection does; hackney 1.x does neither. For `global`, the holders of all locks are
    /// listed. "Also" lists all crashes of the callers' kind except timeouts at another server, so
    /// those can have a cause of their own.
    ///
    /// A process counts as a caller if it waits for an OTP behaviour such as GenServer, the code
    /// server, an I/O device, DBConnection or NimblePool. The probe can miss a queue if:
    ///
    /// - the callers wait in a `receive` of their own or for a socket, as idle processes do;
    /// - they poll for a free connection, as with hackney 2 or later;
    /// - they catch their timeouts and log nothing, so that they seem to have been served;
    /// - over 20,000 processes wait, of which the probe counts only a part; or
    /// - they wait in `gen_server:receive_response/2` on a node with over 10,000 processes.
    #[non_exhaustive]
    Queue {
        /// The waiting processes, and the processes that hold the resource.
        queue: Queue,
        /// The longest wait that was seen. It may have begun earlier.
        waited_seconds: f64,
        /// The type of scheduler that the server or a pool's holders wait for, if those are full.
        #[serde(default)]
        lacks_scheduler: Option<String>,
    },
    /// New work waits 100 ms or more for a scheduler, most of the time.
    #[non_exhaustive]
    Schedulers {
        /// The type of scheduler: `normal`, `dirty_cpu` or `dirty_io`.
        pool: String,
        /// The length of the pool's run queues.
        queued: u64,
        /// Whether native code holds the schedulers for so long that the probe cannot run.
        is_stuck: bool,
        /// The processes that use most of the schedulers' time.
        processes: Vec<Group>,
        /// The functions in which most processes were running, if the schedulers are normal ones.
        #[serde(default)]
        work: Vec<Work>,
    },
    /// The send buffer of a connection is full. Either several senders are suspended, or one is
    /// suspended and no data is being sent.
    ///
    /// It is an observation if one sender is suspended while data flows.
    #[non_exhaustive]
    Connection {
        /// The node that does not read fast enough.
        peer: String,
        /// The bytes that wait to be sent.
        waiting_bytes: u64,
        /// Up to 100 suspended processes.
        senders: Vec<ProcessRef>,
    },
    /// At least five TCP connections wait to be accepted, in both samples.
    ///
    /// They are counted only on Linux, for the listening sockets among the node's 1,000 oldest
    /// ports. Sockets of the module `socket` are not read.
    #[non_exhaustive]
    Backlog {
        /// The listening socket, and how many connections wait there.
        backlog: Backlog,
    },
    /// At least 80% of the file descriptors are open.
    #[non_exhaustive]
    Descriptors {
        /// The number of open file descriptors, and their limit (`ulimit -n`).
        usage: Usage,
        /// The kinds of process that own most ports.
        owners: Vec<Group>,
    },
    /// The container or the machine uses at least 90% of its memory, or uses at least 50% and will
    /// reach the limit within ten minutes at the node's current growth.
    ///
    /// The container's memory is what the kernel counts against the tightest limit of its cgroups,
    /// without the caches that the kernel takes back. It includes the container's other programs,
    /// the files of a tmpfs, and with cgroups v1 the cache of directories. The machine's memory
    /// includes its swap, and the cache of ZFS counts as used.
    #[non_exhaustive]
    MemoryLimit {
        /// The used memory and its limit, in bytes.
        usage: Usage,
        /// The time until the limit is reached, if the node grows steadily.
        seconds_left: Option<f64>,
        /// Whether the limit is that of the machine, rather than of a container.
        #[serde(default)]
        is_machine: bool,
    },
    /// Processes of one kind crash or log errors.
    ///
    /// This is a finding if there were at least three crashes, at a rate of at least one every two
    /// seconds. It is an observation if there were fewer crashes, or at least one other error event
    /// per second.
    #[non_exhaustive]
    Errors {
        /// The kind, and how it fails.
        errors: Errors,
    },
    /// Mnesia runs on connected nodes that no longer replicate to each other.
    #[non_exhaustive]
    MnesiaPartition {
        /// The nodes on the other side.
        apart: Vec<String>,
    },
    /// An observation: the node's work takes at least 70% of one scheduler.
    ///
    /// Either one process or a series of short tasks does that much work, or the schedulers are at
    /// least 80% busy on average. It is a finding if full schedulers delay the process of a
    /// `blocked`, `queue` or `mailbox` finding. That process then uses less than a quarter of a
    /// scheduler itself, and one of these is true:
    ///
    /// - It mostly waits for its turn on a scheduler.
    /// - It runs none of the application's code, makes progress, and waits for nothing else.
    /// - The run queues usually have 20 or more processes for each scheduler.
    ///
    /// Work is measured in reductions, which count function calls, so a NIF or a garbage collection
    /// can take much time and count little. The work of processes that have exited is estimated,
    /// and their kind is named only if it does 20% of all work.
    #[non_exhaustive]
    Busy {
        /// The number of schedulers that this work would fill.
        schedulers: f64,
        /// The number of cores that the operating system has given the node meanwhile. It is known
        /// only on Linux.
        #[serde(default)]
        cores: Option<f64>,
        /// The kind with most reductions. It is `None` if that does under 20% of the work.
        processes: Option<Kind>,
        /// The share of the work that this kind does, from 0 to 1.
        #[serde(default)]
        share: f64,
        /// See [`Account::exited_share`](super::Account::exited_share).
        #[serde(default)]
        exited_share: Option<f64>,
        /// The functions in which most processes were running.
        #[serde(default)]
        work: Vec<Work>,
        /// Whether this delays the processes of another finding. It then comes before that one.
        #[serde(default)]
        is_delaying: bool,
    },
    /// An observation: a process waited in the same function of the application at each look, for a
    /// socket, a port or another node. That is one long wait, or one short wait after the other.
    ///
    /// `--watch` prints it once for each function, and again only if it lasts for 15 inspections.
    ///
    /// "The application" means the OTP applications that no other one depends on, those whose names
    /// begin with the same word, and modules without an application. A process counts under the
    /// innermost function of it, here and in the line "Working".
    ///
    /// That line is an average of up to ten looks, or three on a node with over 80,000 processes.
    /// Each look covers 20 running and 3,000 waiting processes. A stack lacks the functions that
    /// have made a tail call. A handler that waits for its client's next request looks like one
    /// that hangs, and a process that sleeps or waits in a `receive` of its own is not seen.
    #[non_exhaustive]
    LongWait {
        /// The function, and the processes in it.
        work: Work,
    },
    /// An observation: the container used up its CPU quota in at least 25% of the scheduling
    /// periods.
    #[non_exhaustive]
    Throttled {
        /// The share of those periods, from 0 to 1.
        share: f64,
    },
    /// An observation: one process, or all processes of one kind, use at least 50 MB and at least
    /// 20% of the node's memory.
    ///
    /// A kind is the initial call, or the function of a Task. A process that began with a fun has
    /// its registered name, or the outermost function on its stack. From OTP 26.2 on, the kind
    /// includes the atoms of the process's label. Before that, a process with over 20 MB of heap
    /// may appear as `proc_lib:init_p/5`.
    ///
    /// Shares can add up to more than 100%, because a binary counts for each process that refers to
    /// it or to a slice of it, until that process collects its garbage. On a node with over 4,000
    /// processes, the sums come from about 4,000 of them and from the largest ones, so a rare kind
    /// of small processes can be missing.
    #[non_exhaustive]
    Memory {
        /// The processes.
        processes: Kind,
        /// Their share of the node's memory, from 0 to 1.
        share: f64,
    },
    /// An observation: much of the node's memory belongs to no process, table or module that the
    /// probe has read. That part is at least 100 MB and at least a third of the total.
    ///
    /// Socket buffers and timers are such memory. A NIF or driver is named if it has allocated much
    /// of it through the VM, and the node has the module `instrument`.
    #[non_exhaustive]
    OtherMemory {
        /// The sum of [`Memory::other`](super::Memory::other), `binaries` and `processes`.
        bytes: u64,
        /// The bytes of the binaries without a known holder, such as the buffers of sockets.
        #[serde(default)]
        binaries: u64,
        /// The bytes that the node counts for its processes, but that none of them has, such as
        /// timers.
        #[serde(default)]
        processes: u64,
        /// The kind of process that owns most ports, if the node has over 50. Here
        /// [`Group::count`] is the number of ports.
        #[serde(default)]
        port_owner: Option<Group>,
        /// The bytes of the persistent terms among them.
        persistent_terms: u64,
        /// The limit of ports. The node allocates about 16 bytes for each when it starts.
        port_limit: u64,
        /// The NIF or driver that has allocated most of them, if that is a large part.
        #[serde(default)]
        origin: Option<String>,
        /// The least bytes that `origin` has allocated. The node counts them only roughly.
        #[serde(default)]
        origin_bytes: u64,
    },
    /// An observation: the node's resident memory is at least twice the memory that it uses, and
    /// the difference is at least 200 MB.
    ///
    /// Resident memory includes what NIFs allocate by themselves. It also stays high for a while
    /// after a peak, or after the collection of a large heap.
    #[non_exhaustive]
    UnusedMemory {
        /// The bytes that the operating system has given the node.
        resident: u64,
        /// The bytes that `erlang:memory/1` reports.
        used: u64,
    },
    /// An observation: a process was very large or slow for a moment, or the binaries rose quickly.
    ///
    /// The VM reports a heap of 20 MB and 5% of the node's memory, again each time that it doubles.
    /// It also reports a process that holds its scheduler for 0.5 s, and from OTP 27 on a mailbox
    /// of 10,000 messages. Binaries count if they rise within seconds by half, by 50 MB and by 20%
    /// of the memory. Their holder is named if it has gained half of the rise, and the node has up
    /// to 10,000 processes. A spike can be missed in these cases:
    ///
    /// - It is shorter than the pause between two readings of the binaries, which is 50 ms for each
    ///   scheduler, and at least 100 ms.
    /// - Before OTP 28, another tool or command has the node's only system monitor.
    /// - The node has already sent ten spikes in that second. If a large process collects its
    ///   garbage hundreds of times a second, only larger heaps are reported from then on.
    #[non_exhaustive]
    Spike {
        /// What the VM has reported.
        event: SpikeKind,
        /// The bytes of the heap or of the rise, the least number of messages, or the milliseconds
        /// of the run.
        amount: u64,
        /// The process. Its stack is empty if it had exited before the probe could ask. After a
        /// long run, the stack has the places where that ended and began. The count is 0 if no
        /// holder of the binaries was found.
        process: Group,
    },
    /// A part of the inspection has failed, so a problem there would go unnoticed.
    #[non_exhaustive]
    NotExamined {
        /// The part, and the reason.
        gap: Gap,
    },
    /// An observation: one process does at least 60% of the node's work, although the schedulers
    /// are not full.
    ///
    /// Either it makes a million reductions a second and a tenth of a scheduler is busy, or it has
    /// 1 MB and collecting its garbage takes 3% of a dirty scheduler. If requests pass through that
    /// process, they wait for each other there.
    #[non_exhaustive]
    BusyProcess {
        /// The process.
        process: ProcessRef,
        /// Its share of the node's work, from 0 to 1.
        share: f64,
        /// Its bytes, with its mailbox.
        memory: u64,
        /// The number of normal schedulers that the node's work would fill.
        schedulers: f64,
        /// The same for the dirty CPU schedulers, which collect the garbage of large processes.
        dirty_schedulers: f64,
        /// The function in which it was most often seen running, if it was.
        function: Option<String>,
    },
}

impl Problem {
    /// Returns whether this is a process that holds many binaries, or a growing table.
    pub fn may_leak(&self) -> bool {
        match self {
            Problem::Table { is_growing, .. } => *is_growing,
            problem => matches!(problem, Problem::Binaries { .. }),
        }
    }
}

/// The event of a [`Problem::Spike`]. The first three are those of `erlang:system_monitor/2`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SpikeKind {
    /// A heap has reached 20 MB, and 5% of the node's memory.
    LargeHeap,
    /// A mailbox has reached 10,000 messages. This needs OTP 27 or later.
    LongMessageQueue,
    /// A process has held its scheduler for half a second.
    LongSchedule,
    /// The node's binaries have risen within seconds by half, by 50 MB and by 20% of its memory.
    Binaries,
}

/// What a node has a limit for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Resource {
    /// The number of processes, which the flag `+P` of `erl` limits.
    Processes,
    /// The number of ports, such as sockets, which the flag `+Q` limits.
    Ports,
    /// The number of atoms, which the flag `+t` limits. Atoms are never freed.
    Atoms,
}
