//! What a node did between two samples. `--json` writes these types as they are.

use beamlink::term::{StructTexts, Term};
use serde::Serialize;

use super::sample::{self, Memory, Sample, Socket};

#[derive(Debug, Serialize)]
pub(super) struct Load {
    pub(super) node: String,
    pub(super) otp: String,
    pub(super) uptime_seconds: f64,
    pub(super) interval_seconds: f64,
    pub(super) process_table: Usage,
    pub(super) port_table: Usage,
    pub(super) atom_table: Usage,
    pub(super) memory: Option<Memory>,
    /// The share of the time in which each scheduler worked, from 0 to 1.
    pub(super) schedulers: Vec<f64>,
    pub(super) run_queues: RunQueues,
    /// Whether suspensions are counted. They are not if another process is the system monitor.
    pub(super) counts_suspensions: bool,
    pub(super) processes: Vec<Process>,
    pub(super) peers: Vec<Peer>,
}

#[derive(Debug, Clone, Copy, Serialize)]
pub(super) struct Usage {
    pub(super) count: u64,
    pub(super) limit: u64,
}

/// How many processes and ports are ready to run.
#[derive(Debug, Default, Serialize)]
pub(super) struct RunQueues {
    pub(super) normal: Vec<u64>,
    pub(super) dirty_cpu: u64,
    pub(super) dirty_io: u64,
}

#[derive(Debug, Serialize)]
pub(super) struct Process {
    /// As the node itself shows it.
    pub(super) pid: String,
    pub(super) name: String,
    pub(super) current_function: String,
    pub(super) status: String,
    pub(super) memory: u64,
    pub(super) reductions_per_second: u64,
    pub(super) message_queue_len: u64,
    /// The peer whose full connection has suspended the process.
    pub(super) waited_for: Option<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct Peer {
    pub(super) node: String,
    pub(super) received_bytes_per_second: Option<u64>,
    pub(super) sent_bytes_per_second: Option<u64>,
    /// The bytes that the node has not handed to its kernel yet.
    pub(super) waiting_bytes: Option<u64>,
    pub(super) suspensions: Option<u64>,
}

impl Load {
    pub(super) fn between(node: &str, before: &Sample, now: &Sample) -> Load {
        let seconds = now.uptime.saturating_sub(before.uptime).max(1) as f64 / 1e6;
        let [process_table, port_table, atom_table] =
            now.counts.map(|(count, limit)| Usage { count, limit });
        let processes = now.processes.iter().map(|one| process(one, now, seconds));
        let peers = now
            .peers
            .iter()
            .map(|one| peer(one, before, seconds, now.has_monitor));
        Load {
            node: node.to_owned(),
            otp: now.otp.clone(),
            uptime_seconds: now.uptime as f64 / 1e6,
            interval_seconds: seconds,
            process_table,
            port_table,
            atom_table,
            memory: now.memory,
            schedulers: schedulers(before, now),
            run_queues: match now.run_queues[..] {
                [ref normal @ .., dirty_cpu, dirty_io] => RunQueues {
                    normal: normal.to_vec(),
                    dirty_cpu,
                    dirty_io,
                },
                _ => RunQueues::default(),
            },
            counts_suspensions: now.has_monitor,
            processes: processes.collect(),
            peers: peers.collect(),
        }
    }
}

impl Process {
    /// Returns whether the process is suspended, or was since the previous sample.
    pub(super) fn was_suspended(&self) -> bool {
        self.waited_for.is_some() || self.status == "suspended"
    }
}

fn schedulers(before: &Sample, now: &Sample) -> Vec<f64> {
    let [before, now] = [&before.schedulers_after, &now.schedulers].map(|it| it.iter().flatten());
    let shares = before
        .zip(now)
        .map(|(&(_, was_active, was_total), &(_, active, total))| {
            let total = total.saturating_sub(was_total).max(1);
            active.saturating_sub(was_active).min(total) as f64 / total as f64
        });
    shares.collect()
}

fn process(process: &sample::Process, now: &Sample, seconds: f64) -> Process {
    let waited_for = now
        .peers
        .iter()
        .find(|peer| peer.controller == process.waited_for);
    Process {
        pid: format!("<0.{}.{}>", process.pid.id, process.pid.serial),
        name: name(&process.name),
        current_function: name(&process.current_function),
        status: process.status.as_str().to_owned(),
        memory: process.memory,
        reductions_per_second: (process.reductions as f64 / seconds) as u64,
        message_queue_len: process.message_queue_len,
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

/// Writes a registered name, a `[Label]` or a function as its own language does.
fn name(term: &Term) -> String {
    const ELIXIR: &str = "Elixir.";
    if let Some(name) = term.as_atom() {
        return name.strip_prefix(ELIXIR).unwrap_or(name).to_owned();
    }
    if let Some([Term::Atom(module), Term::Atom(function), Term::Int(arity)]) = term.as_tuple() {
        let (module, function) = (module.as_str(), function.as_str());
        return match module.strip_prefix(ELIXIR) {
            Some(module) => format!("{module}.{function}/{arity}"),
            None => format!("{module}:{function}/{arity}"),
        };
    }
    let label = term.as_list().and_then(<[Term]>::first);
    let label = label.unwrap_or(term);
    let structs = StructTexts::opaque(std::slice::from_ref(label));
    label.to_elixir().with(&structs).to_string()
}
