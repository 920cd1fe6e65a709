//! What a node did between two samples.

use serde::{Deserialize, Serialize};

use super::account::{Account, Kind, Usage};
use super::name::{ProcessRef, local_pid, name};
use super::sample::{self, Memory, Sample, Socket};

/// What a node did during an interval, and its state at the end. See [`Probe::load`].
///
/// [`Probe::load`]: super::Probe::load
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Load {
    /// The name of the node.
    pub node: String,
    /// Its OTP release.
    pub otp: String,
    /// The time since it started.
    pub uptime_seconds: f64,
    /// The time between the two samples.
    pub interval_seconds: f64,
    /// The number of processes, and its limit.
    pub process_table: Usage,
    /// The number of Erlang ports, such as sockets, and its limit.
    pub port_table: Usage,
    /// The number of atoms, and its limit.
    pub atom_table: Usage,
    /// The memory of the whole node, or `None` if its allocators are turned off (`+Mea min`).
    pub memory: Option<Memory>,
    /// The share of the time in which each scheduler worked, from 0 to 1.
    pub schedulers: Vec<f64>,
    /// The work that waits for a scheduler.
    pub run_queues: RunQueues,
    /// Whether [`Peer::suspensions`] is available. Counting needs the node's only system monitor
    /// (`erlang:system_monitor/2`), so this is `false` if another process uses that.
    pub counts_suspensions: bool,
    /// The top 50 processes by each of heap size, binaries, reductions and mailbox length, and up
    /// to 100 suspended processes. The list is not sorted.
    pub processes: Vec<Process>,
    /// The top 50 ETS tables by each of memory, object count and growth, the largest first.
    pub tables: Vec<Table>,
    /// Its connections, except that of the probe.
    pub peers: Vec<Peer>,
    /// A breakdown of these figures by kind of process, with queues, errors and system limits.
    #[serde(default)]
    pub account: Account,
}

/// How many processes and ports are ready to run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RunQueues {
    /// The length of the run queue of each normal scheduler.
    pub normal: Vec<u64>,
    /// The length of the run queue of the dirty CPU schedulers.
    pub dirty_cpu: u64,
    /// The length of the run queue of the dirty I/O schedulers.
    pub dirty_io: u64,
}

/// One of the largest or busiest processes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Process {
    /// Its pid, as its own node prints it: `<0.85.0>`.
    pub pid: String,
    /// Its registered name, its label or its initial call.
    pub name: String,
    /// The function that it runs.
    pub current_function: String,
    /// Its status according to `process_info/2`, such as `waiting` or `running`.
    pub status: String,
    /// The bytes of its heap, stack and mailbox.
    pub memory: u64,
    /// The bytes of the binaries that it refers to, which other processes may share. With a heap of
    /// more than 2 MB, a binary counts once for each reference.
    pub binaries: u64,
    /// Its reductions, averaged over the interval.
    pub reductions_per_second: u64,
    /// The number of messages in its mailbox.
    pub message_queue_len: u64,
    /// The growth of its mailbox, which is negative if it shrinks. It is `None` if the process was
    /// not among those of the previous sample.
    pub messages_per_second: Option<i64>,
    /// The peer that the process was sending to when a full send buffer suspended it.
    pub waited_for: Option<String>,
}

/// A table in ETS, the BEAM's in-memory key-value store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Table {
    /// Its name. Several tables can have the same name.
    pub name: String,
    /// The process that owns it.
    pub owner: ProcessRef,
    /// The number of objects.
    pub objects: u64,
    /// Its size in bytes, without binaries of more than 64 bytes.
    pub memory: u64,
    /// The bytes of the binaries that it keeps alive, estimated from ten objects. It is 0 if the
    /// node has less than 20 MB of binaries, and `None` if no objects could be read.
    pub binaries: Option<u64>,
}

/// A connection to another node. Its figures are `None` if the node cannot tell them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Peer {
    /// The other node.
    pub node: String,
    /// The traffic from the other node, averaged over the interval.
    pub received_bytes_per_second: Option<u64>,
    /// The traffic to the other node, averaged over the interval.
    pub sent_bytes_per_second: Option<u64>,
    /// The bytes that the node has not handed to its kernel yet.
    pub waiting_bytes: Option<u64>,
    /// How often a process was suspended during the interval because the send buffer was full.
    pub suspensions: Option<u64>,
}

impl Load {
    /// Returns `kind`, or only its example if that one process does three quarters of its work.
    #[doc(hidden)]
    pub fn narrowed(&self, kind: &Kind) -> Kind {
        let (mut kind, mut all) = (kind.clone(), self.processes.iter());
        let example = all.find(|it| kind.group.example.has_pid(&self.node, &it.pid));
        if let Some(one) = example
            && one.reductions_per_second / 3 > kind.reductions_per_second / 4
        {
            (kind.group.count, kind.reductions_per_second) = (1, one.reductions_per_second);
            (kind.memory, kind.binaries) = (one.memory, one.binaries);
            kind.messages = one.message_queue_len;
        }
        kind
    }

    pub(super) fn between(node: &str, before: &Sample, now: &Sample) -> Load {
        let vitals = &now.vitals;
        let [schedulers, ..] = now.utilization_since(before);
        let seconds = vitals.uptime.saturating_sub(before.vitals.uptime).max(1) as f64 / 1e6;
        let [process_table, port_table, atom_table] =
            vitals.counts.map(|(count, limit)| Usage { count, limit });
        let processes = now
            .processes
            .iter()
            .map(|one| process(one, before, now, seconds));
        let peers = now
            .peers
            .iter()
            .map(|one| peer(one, before, seconds, now.has_monitor));
        let mut tables: Vec<Table> = now.tables.iter().map(Table::of).collect();
        tables.sort_by_key(|table| std::cmp::Reverse(table.memory));
        Load {
            node: node.to_owned(),
            otp: vitals.otp.clone(),
            uptime_seconds: vitals.uptime as f64 / 1e6,
            interval_seconds: seconds,
            process_table,
            port_table,
            atom_table,
            memory: vitals.memory,
            schedulers,
            run_queues: match vitals.run_queues[..] {
                [ref normal @ .., dirty_cpu, dirty_io] => RunQueues {
                    normal: normal.to_vec(),
                    dirty_cpu,
                    dirty_io,
                },
                _ => RunQueues::default(),
            },
            counts_suspensions: now.has_monitor,
            processes: processes.collect(),
            tables,
            peers: peers.collect(),
            account: Account::between(before, now, seconds),
        }
    }
}

impl Process {
    /// Returns whether the process is suspended, or was since the previous sample.
    pub fn was_suspended(&self) -> bool {
        self.waited_for.is_some() || self.status == "suspended"
    }
}

impl Usage {
    /// Returns the share that is used, from 0 to 1.
    pub fn share(self) -> f64 {
        self.count as f64 / self.limit.max(1) as f64
    }
}

impl Table {
    /// Returns the bytes of the table and of the binaries that it keeps alive.
    pub fn bytes(&self) -> u64 {
        self.memory.saturating_add(self.binaries.unwrap_or(0))
    }

    pub(super) fn of(table: &sample::Table) -> Table {
        Table {
            name: name(&table.name),
            owner: table.owner.to_ref(),
            objects: table.objects,
            memory: table.memory,
            binaries: table.binaries,
        }
    }
}

fn process(process: &sample::Process, before: &Sample, now: &Sample, seconds: f64) -> Process {
    let earlier = before.processes.iter().find(|it| it.pid == process.pid);
    let more = earlier.map(|it| process.message_queue_len as f64 - it.message_queue_len as f64);
    let waited_for = now
        .peers
        .iter()
        .find(|peer| peer.controller == process.waited_for);
    Process {
        pid: local_pid(&process.pid),
        name: name(&process.name),
        current_function: name(&process.current_function),
        status: process.status.as_str().to_owned(),
        memory: process.memory,
        binaries: process.binaries,
        reductions_per_second: (process.reductions as f64 / seconds) as u64,
        message_queue_len: process.message_queue_len,
        messages_per_second: more.map(|more| (more / seconds).round() as i64),
        waited_for: waited_for.map(|peer| peer.node.as_str().to_owned()),
    }
}

fn peer(peer: &sample::Peer, before: &Sample, seconds: f64, has_monitor: bool) -> Peer {
    let earlier = before
        .peers
        .iter()
        .find(|earlier| earlier.controller == peer.controller);
    let rate = |count: fn(Socket) -> u64| {
        let more = count(peer.socket?).checked_sub(count(earlier?.socket?))?;
        Some((more as f64 / seconds) as u64)
    };
    let waiting = [peer.buffered, peer.socket.map(|socket| socket.send_pend)];
    Peer {
        node: peer.node.as_str().to_owned(),
        received_bytes_per_second: rate(|socket| socket.recv_oct),
        sent_bytes_per_second: rate(|socket| socket.send_oct),
        waiting_bytes: waiting.into_iter().flatten().reduce(u64::saturating_add),
        suspensions: has_monitor.then_some(peer.suspensions),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::term::{Term, from_term};

    /// Returns a sample in which all counters have grown evenly for `seconds`. The peer `new@h` has
    /// connected again each time.
    fn sample(seconds: u64) -> Sample {
        let socket = format!(
            "socket: %{{recv_oct: {seconds}000, send_oct: {seconds}000000, send_pend: 1000}}"
        );
        let schedulers = format!("{{[{{1, {seconds}, {seconds}}}, {{2, 0, {seconds}}}], [], []}}");
        let text = format!(
            "%{{vitals: %{{uptime: {seconds}000000, otp: \"27\", memory: nil, has_exesdb: false,
             counts: {{{{5, 10}}, {{1, 10}}, {{9, 10}}}}, run_queues: [3, 4, 1, 2]}},
             schedulers: {schedulers}, schedulers_after: {schedulers}, has_monitor: true, peers: [
             %{{node: :\"new@h\", controller: {seconds}, {socket}, buffered: nil, suspensions: 0}},
             %{{node: :\"slow@h\", controller: :port, {socket}, buffered: 4000, suspensions: 7}}]}}"
        );
        let term = |text: &str| Term::parse_elixir(text).unwrap();
        let process = sample::Process {
            pid: crate::probe::name::tests::pid("a@h", 3),
            name: term("[{:room, 1}]"),
            current_function: term("{App.Large, :init, 1}"),
            status: crate::term::Atom::from_static("waiting"),
            memory: 20,
            binaries: 0,
            reductions: 600,
            message_queue_len: 80,
            waited_for: term(":port"),
        };
        Sample {
            processes: vec![process],
            ..from_term(&term(&text)).unwrap()
        }
    }

    #[test]
    fn rates_are_the_differences_of_two_samples() {
        let load = Load::between("a@h", &sample(1), &sample(3));
        assert_eq!(
            (load.interval_seconds, &*load.schedulers),
            (2.0, &[1.0, 0.0][..])
        );
        let queues = &load.run_queues;
        assert_eq!(
            (&*queues.normal, queues.dirty_cpu, queues.dirty_io),
            (&[3, 4][..], 1, 2)
        );
        let figures = |peer: &Peer| {
            [
                peer.received_bytes_per_second,
                peer.sent_bytes_per_second,
                peer.waiting_bytes,
            ]
        };
        assert_eq!(figures(&load.peers[0]), [None, None, Some(1000)]);
        assert_eq!(figures(&load.peers[1]), [1000, 1_000_000, 5000].map(Some));
        let process = &load.processes[0];
        assert_eq!(
            [&process.pid, &process.name, &process.current_function],
            ["<0.3.0>", "{:room, 1}", "App.Large.init/1"]
        );
        assert_eq!(process.reductions_per_second, 300);
        assert_eq!(process.waited_for.as_deref(), Some("slow@h"));
    }
}
