//! A [`Load`] as lines and tables, for the screen and for a pipe. All names are escaped here.

use std::cmp::Reverse;

use super::load::{Load, Peer, Process, Usage};
use crate::cli::foreign;
use crate::cli::top::style::{amount, time};
use crate::cli::visit::aligned;

/// How many processes a pipe gets for each order.
const PRINTED: usize = 10;

/// The column by which processes are sorted, the greatest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sort {
    Reductions,
    Memory,
    Messages,
}

impl Sort {
    pub(super) const ALL: [Sort; 3] = [Sort::Reductions, Sort::Memory, Sort::Messages];

    fn value(self, process: &Process) -> u64 {
        match self {
            Sort::Reductions => process.reductions_per_second,
            Sort::Memory => process.memory,
            Sort::Messages => process.message_queue_len,
        }
    }
}

/// The cells of a table. The first row is its head.
pub(super) type Rows = Vec<Vec<String>>;

/// Returns everything as plain text.
pub(super) fn report(load: &Load) -> String {
    let leading = Sort::ALL.map(|sort| {
        let mut rows = processes(load, sort);
        rows.truncate(1 + PRINTED);
        rows
    });
    let tables = leading.into_iter().chain([peers(load), suspended(load)]);
    let tables = tables
        .filter(|rows| rows.len() > 1)
        .map(|rows| aligned(&rows).trim_end().to_owned());
    let parts: Vec<String> = [summary(load).join("\n")]
        .into_iter()
        .chain(tables)
        .collect();
    parts.join("\n\n")
}

/// Returns the lines about the node as a whole. They fit into 80 columns.
pub(super) fn summary(load: &Load) -> [String; 6] {
    let usage = |Usage { count, limit }| {
        format!(
            "{count} ({:.0}%)",
            100.0 * count as f64 / limit.max(1) as f64
        )
    };
    let memory = load.memory.map_or(unknown(), |memory| {
        let [total, processes, binary, ets, code] = [
            memory.total,
            memory.processes,
            memory.binary,
            memory.ets,
            memory.code,
        ]
        .map(bytes);
        format!("{total}: processes {processes}, binaries {binary}, ETS {ets}, code {code}")
    });
    let queues = &load.run_queues;
    let (node, otp) = (shown(&load.node), shown(&load.otp));
    let (uptime, interval) = (time(load.uptime_seconds), time(load.interval_seconds));
    let [processes, ports, atoms] =
        [load.process_table, load.port_table, load.atom_table].map(usage);
    [
        format!("{node}  OTP {otp}  up for {uptime}  measured over {interval}"),
        format!("Schedulers  {}", schedulers(&load.schedulers)),
        format!(
            "Run queues  {} (longest {}), dirty CPU {}, dirty I/O {}",
            sum(queues.normal.iter().copied()),
            queues.normal.iter().max().unwrap_or(&0),
            queues.dirty_cpu,
            queues.dirty_io
        ),
        format!("Memory      {memory}"),
        format!("Processes   {processes}, ports {ports}, atoms {atoms}"),
        format!("Peers       {}", distribution(load)),
    ]
}

/// Returns the average, and a bar for each scheduler.
fn schedulers(shares: &[f64]) -> String {
    const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    let bars: String = shares
        .iter()
        .map(|share| BARS[((share * 8.0) as usize).min(7)])
        .collect();
    let average = shares.iter().sum::<f64>() / shares.len().max(1) as f64;
    format!("{:.0}% of {}  {bars}", 100.0 * average.abs(), shares.len())
}

fn distribution(load: &Load) -> String {
    let total = |count: fn(&Peer) -> Option<u64>| bytes(sum(load.peers.iter().filter_map(count)));
    let suspended = load.processes.iter().filter(|one| one.was_suspended());
    format!(
        "{}: in {}/s, out {}/s, waiting {}, {} suspended",
        load.peers.len(),
        total(|peer| peer.received_bytes_per_second),
        total(|peer| peer.sent_bytes_per_second),
        total(|peer| peer.waiting_bytes),
        suspended.count()
    )
}

pub(super) fn processes(load: &Load, sort: Sort) -> Rows {
    let mut sorted: Vec<&Process> = load.processes.iter().collect();
    sorted.sort_by_key(|process| Reverse((sort.value(process), process.memory)));
    let rows = sorted.into_iter().map(|process| {
        [
            process.pid.clone(),
            shown(&process.name),
            process.reductions_per_second.to_string(),
            bytes(process.memory),
            process.message_queue_len.to_string(),
            shown(&process.current_function),
        ]
    });
    let mut rows = table(
        ["PID", "NAME", "REDS/s", "MEMORY", "MSGQ", "FUNCTION"],
        rows,
    );
    rows[0][2 + sort as usize].push('▼');
    rows
}

/// Returns the peers. The one for which most bytes wait comes first.
pub(super) fn peers(load: &Load) -> Rows {
    let mut sorted: Vec<&Peer> = load.peers.iter().collect();
    sorted.sort_by_key(|peer| (Reverse(peer.waiting_bytes), &peer.node));
    let not_counted = || "monitor in use".to_owned();
    let rows = sorted.into_iter().map(|peer| {
        [
            shown(&peer.node),
            peer.received_bytes_per_second.map_or_else(unknown, bytes),
            peer.sent_bytes_per_second.map_or_else(unknown, bytes),
            peer.waiting_bytes.map_or_else(unknown, bytes),
            peer.suspensions
                .map_or_else(not_counted, |count| count.to_string()),
        ]
    });
    table(["PEER", "IN/s", "OUT/s", "WAITING", "BUSY_DIST_PORT"], rows)
}

pub(super) fn suspended(load: &Load) -> Rows {
    let suspended = load.processes.iter().filter(|one| one.was_suspended());
    let rows = suspended.map(|process| {
        [
            process.pid.clone(),
            shown(&process.name),
            process.waited_for.as_deref().map_or_else(unknown, shown),
            shown(&process.status),
        ]
    });
    table(["SUSPENDED", "NAME", "WAITED FOR", "NOW"], rows)
}

fn table<const N: usize>(head: [&str; N], rows: impl Iterator<Item = [String; N]>) -> Rows {
    let head = head.map(str::to_owned);
    [head].into_iter().chain(rows).map(Vec::from).collect()
}

fn sum(counts: impl Iterator<Item = u64>) -> u64 {
    counts.fold(0, u64::saturating_add)
}

fn bytes(count: u64) -> String {
    amount(count as f64)
}

fn shown(name: &str) -> String {
    foreign::line(name).into_owned()
}

fn unknown() -> String {
    "–".to_owned()
}
