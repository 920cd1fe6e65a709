//! A [`Load`] as lines and tables, for the screen and for a pipe. All names are escaped here.

use std::cmp::Reverse;

use beamlink::probe::{Load, Peer, Process, Usage};

use crate::cli::foreign;
use crate::cli::inspect::account_text;
use crate::cli::units::{amount, time};
use crate::cli::visit::aligned;

/// How many processes a pipe gets for each order, and how many ETS tables.
const PRINTED: usize = 10;

/// How many processes for each sort order, and how many ETS tables, the last report about a lost
/// node shows.
const LEADING: usize = 3;

/// The column by which processes are sorted, the greatest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sort {
    Reductions,
    Memory,
    Binaries,
    Messages,
}

impl Sort {
    pub(super) const ALL: [Sort; 4] = [
        Sort::Reductions,
        Sort::Memory,
        Sort::Binaries,
        Sort::Messages,
    ];

    fn value(self, process: &Process) -> u64 {
        match self {
            Sort::Reductions => process.reductions_per_second,
            Sort::Memory => process.memory,
            Sort::Binaries => process.binaries,
            Sort::Messages => process.message_queue_len,
        }
    }
}

/// A table about one or more nodes.
pub(super) struct Listing {
    pub(super) head: Vec<String>,
    pub(super) rows: Vec<Row>,
}

pub(super) struct Row {
    pub(super) node: String,
    /// The process that the row is about.
    pub(super) pid: Option<String>,
    pub(super) cells: Vec<String>,
}

impl Listing {
    /// Lists what `items` returns for each node, in the order of `key`. `row` returns the pid and
    /// the cells.
    fn new<'a, T, K: Ord, const N: usize>(
        head: [&str; N],
        loads: &[&'a Load],
        items: fn(&'a Load) -> &'a [T],
        key: impl Fn(&'a T) -> K,
        row: impl Fn(&'a T) -> Option<(Option<&'a str>, [String; N])>,
    ) -> Listing {
        let of_node = |load: &&'a Load| items(load).iter().zip(std::iter::repeat(&load.node));
        let mut all: Vec<_> = loads.iter().flat_map(of_node).collect();
        all.sort_by_key(|(item, _)| key(item));
        let rows = all.into_iter().filter_map(|(item, node)| {
            let (pid, cells) = row(item)?;
            Some(Row {
                node: node.clone(),
                pid: pid.map(str::to_owned),
                cells: cells.into(),
            })
        });
        Listing {
            head: head.map(str::to_owned).into(),
            rows: rows.collect(),
        }
    }

    /// Returns the head and the first `count` rows.
    pub(super) fn cells(self, count: usize) -> Vec<Vec<String>> {
        let rows = self.rows.into_iter().take(count).map(|row| row.cells);
        [self.head].into_iter().chain(rows).collect()
    }
}

/// Returns everything as plain text.
pub(super) fn report(load: &Load) -> String {
    let loads = &[load];
    let leading = Sort::ALL.map(|sort| processes(loads, sort)).into_iter();
    let leading = leading.chain([tables(loads)]).map(|it| it.cells(PRINTED));
    let whole = [peers(loads), suspended(loads)].map(|it| it.cells(usize::MAX));
    let tables = leading
        .chain(whole)
        .filter(|rows| rows.len() > 1)
        .map(|rows| aligned(&rows).trim_end().to_owned());
    let parts: Vec<String> = [summary(load).join("\n"), account_text(load)]
        .into_iter()
        .chain(tables)
        .collect();
    parts.join("\n\n")
}

/// Returns the report that stays in the terminal after the node is lost. The summary and the top
/// processes of each sort order come last, so that both stay visible on a small screen.
pub(super) fn last_report(load: &Load) -> String {
    let leading = Sort::ALL.map(|sort| processes(&[load], sort).rows);
    let leading = leading.iter().flat_map(|rows| rows.iter().take(LEADING));
    let pids: Vec<_> = leading.map(|row| &row.pid).collect();
    let mut listing = processes(&[load], Sort::Memory);
    listing.rows.retain(|row| pids.contains(&&row.pid));
    let parts = [
        account_text(load),
        aligned(&tables(&[load]).cells(LEADING)),
        summary(load).join("\n"),
        aligned(&listing.cells(usize::MAX)),
    ];
    parts.each_ref().map(|part| part.trim_end()).join("\n\n")
}

/// Returns whether native code holds the schedulers, so that the node has listed no process.
pub(super) fn is_stalled(load: &Load) -> bool {
    load.processes.is_empty() && load.account.gaps.iter().any(|gap| gap.has_failed)
}

/// Shortens a name to `width` characters. Names differ most at their end, so more of that stays.
pub(super) fn shortened(name: String, width: usize) -> String {
    let length = name.chars().count();
    if length <= width {
        return name;
    }
    let head = width / 4;
    let tail = name.chars().skip(length + 1 + head - width.max(1));
    name.chars().take(head).chain(['…']).chain(tail).collect()
}

pub(super) fn in_one_line(load: &Load) -> String {
    if is_stalled(load) {
        return format!("schedulers {}", schedulers(load));
    }
    format!(
        "schedulers {:.0}%, run queue {}, memory {}, {} processes",
        percent(&load.schedulers),
        sum(load.run_queues.normal.iter().copied()),
        load.memory
            .map_or_else(unknown, |memory| bytes(memory.total)),
        load.process_table.count
    )
}

/// Returns the lines about the node as a whole. They fit into 80 columns.
pub(super) fn summary(load: &Load) -> [String; 6] {
    let usage = |usage: Usage| format!("{} ({:.0}%)", usage.count, 100.0 * usage.share());
    let memory = load.memory.map_or(unknown(), |memory| {
        let [total, processes, binary, ets, code] = [
            memory.total,
            memory.processes,
            memory.binary,
            memory.ets,
            memory.code,
        ]
        .map(bytes);
        let resident = load.account.resident.map(|it| format!("RSS {}", bytes(it)));
        let last = resident.unwrap_or(format!("code {code}"));
        format!("{total}: processes {processes}, binaries {binary}, ETS {ets}; {last}")
    });
    let queues = &load.run_queues;
    let (node, otp) = (shown(&load.node), shown(&load.otp));
    let (uptime, interval) = (time(load.uptime_seconds), time(load.interval_seconds));
    let [processes, ports, atoms] =
        [load.process_table, load.port_table, load.atom_table].map(usage);
    let descriptors = load.account.descriptors;
    let descriptors = descriptors.map_or(String::new(), |it| format!(", files {}", usage(it)));
    [
        format!("{node}  OTP {otp}  up for {uptime}  measured over {interval}"),
        format!("Schedulers  {}", schedulers(load)),
        format!(
            "Run queues  {} (longest {}), dirty CPU {}, dirty I/O {}",
            sum(queues.normal.iter().copied()),
            queues.normal.iter().max().unwrap_or(&0),
            queues.dirty_cpu,
            queues.dirty_io
        ),
        format!("Memory      {memory}"),
        format!("Processes   {processes}, ports {ports}, atoms {atoms}{descriptors}"),
        format!("Peers       {}", distribution(load)),
    ]
}

/// Returns the average, and a bar for each scheduler.
fn schedulers(load: &Load) -> String {
    const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    let shares = &load.schedulers;
    if is_stalled(load) {
        let holder = load.account.running.first();
        let holder = holder.map(|it| format!(": {} in {}", it.example, it.name));
        return shown(&format!("stuck{}", holder.unwrap_or_default()));
    }
    let bars: String = shares
        .iter()
        .map(|share| BARS[((share * 8.0) as usize).min(7)])
        .collect();
    format!("{:.0}% of {}  {bars}", percent(shares), shares.len())
}

/// Returns the average of shares.
fn percent(shares: &[f64]) -> f64 {
    100.0 * shares.iter().sum::<f64>().abs() / shares.len().max(1) as f64
}

fn distribution(load: &Load) -> String {
    if is_stalled(load) {
        return unknown();
    }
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

pub(super) fn processes(loads: &[&Load], sort: Sort) -> Listing {
    let mut listing = Listing::new(
        [
            "PID", "NAME", "REDS/s", "MEMORY", "BINARY", "MSGQ", "FUNCTION",
        ],
        loads,
        |load| &load.processes,
        |process| Reverse((sort.value(process), process.memory)),
        |process| {
            let cells = [
                process.pid.clone(),
                shown(&process.name),
                short(process.reductions_per_second),
                bytes(process.memory),
                bytes(process.binaries),
                short(process.message_queue_len),
                shown(&process.current_function),
            ];
            Some((Some(&process.pid), cells))
        },
    );
    listing.head[2 + sort as usize].push('▼');
    listing
}

pub(super) fn tables(loads: &[&Load]) -> Listing {
    Listing::new(
        ["ETS TABLE", "OBJECTS", "MEMORY▼", "BINARY", "OWNER"],
        loads,
        |load| &load.tables,
        |table| Reverse(table.bytes()),
        |table| {
            let cells = [
                shown(&table.name),
                table.objects.to_string(),
                bytes(table.memory),
                table.binaries.map_or_else(unknown, bytes),
                shown(&table.owner.to_string()),
            ];
            Some((Some(&table.owner.pid), cells))
        },
    )
}

/// Returns the peers. The one for which most bytes wait comes first.
pub(super) fn peers(loads: &[&Load]) -> Listing {
    let not_counted = || "monitor in use".to_owned();
    Listing::new(
        ["PEER", "IN/s", "OUT/s", "WAITING", "BUSY_DIST_PORT"],
        loads,
        |load| &load.peers,
        |peer| (Reverse(peer.waiting_bytes), &peer.node),
        |peer| {
            let cells = [
                shown(&peer.node),
                peer.received_bytes_per_second.map_or_else(unknown, bytes),
                peer.sent_bytes_per_second.map_or_else(unknown, bytes),
                peer.waiting_bytes.map_or_else(unknown, bytes),
                peer.suspensions
                    .map_or_else(not_counted, |count| count.to_string()),
            ];
            Some((None, cells))
        },
    )
}

pub(super) fn suspended(loads: &[&Load]) -> Listing {
    Listing::new(
        ["SUSPENDED", "NAME", "WAITED FOR", "NOW"],
        loads,
        |load| &load.processes,
        |_| (),
        |process| {
            let cells = [
                process.pid.clone(),
                shown(&process.name),
                process.waited_for.as_deref().map_or_else(unknown, shown),
                shown(&process.status),
            ];
            process.was_suspended().then_some((None, cells))
        },
    )
}

fn sum(counts: impl Iterator<Item = u64>) -> u64 {
    counts.fold(0, u64::saturating_add)
}

/// Writes a number in at most five characters, up to billions.
fn short(count: u64) -> String {
    match count {
        ..100_000 => count.to_string(),
        100_000..10_000_000 => format!("{}k", count / 1000),
        _ => format!("{}M", count / 1_000_000),
    }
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
