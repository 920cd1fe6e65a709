//! Observes what holds much memory, and what grows.

use super::{Judged, Series};
use crate::probe::account::{Kind, LARGE_BYTES};
use crate::probe::finding::Problem;
use crate::probe::group::Group;
use crate::probe::load::{Load, Table};
use crate::probe::measurements::{Measurements, Reading};
use crate::probe::name::{ProcessRef, function, process_ref};
use crate::probe::sample::{self, Sample};
use crate::term::Term;

/// The minimum share of the node's memory that a process, a kind of process or a table must hold to
/// be reported as large. At most five can have such a share.
const LARGE_SHARE: f64 = 0.2;

/// The growth of binaries, in bytes per second, from which a leak is suspected. At this rate they
/// take a gigabyte within 20 minutes.
const BINARY_GROWTH: f64 = 1e6;

/// The minimum bytes of binaries for which a process is reported. A healthy process may accumulate
/// smaller amounts between two garbage collections.
const SIZABLE_BINARIES: u64 = 20_000_000;

/// If any mailbox has this many messages, no table is blamed for the growth of the node's binaries.
/// The messages may hold those binaries, which then appear in no process's heap.
const MAILBOX_WITH_BINARIES: u64 = 100;

/// The number of objects or of bytes that a table must reach before its own growth counts as a
/// leak. A smaller table may only be warming up.
const GROWING_TABLE: (u64, u64) = (5000, 2_000_000);

/// The growth of a table, in objects or in bytes per second, from which a leak is suspected. At
/// either rate it takes about a gigabyte a day, or more.
const TABLE_GROWTH: (f64, f64) = (100.0, 1e5);

/// The share of the growth of the node's binaries that a table must explain to be blamed for it. It
/// need not explain all, because its binaries are only estimated from ten objects.
const SHARE_OF_BINARY_GROWTH: f64 = 0.25;

/// The minimum bytes outside of processes and tables that are worth reporting. An empty node has
/// about 15 MB of such memory, and a large one several times that.
const MUCH_OTHER_MEMORY: u64 = 100_000_000;

/// The minimum bytes of resident but unused memory that are worth reporting. On a healthy node, the
/// allocators keep fewer free bytes than this.
const MUCH_UNUSED_MEMORY: u64 = 200_000_000;

pub(super) fn judge(seen: &Measurements, load: &Load) -> Vec<Judged> {
    let processes = || seen.after.processes.iter();
    let sizable = processes().map(|it| it.binaries);
    let sizable = sizable.filter(|it| *it >= SIZABLE_BINARIES);
    // Cap the sum at the node's binaries that no table holds. A shared binary counts once for each
    // process that refers to it, so the plain sum can be too high.
    let left = seen.after.binaries_outside_tables().unwrap_or(u64::MAX);
    let together = sizable.fold(0, u64::saturating_add).min(left);
    let holders = processes().filter_map(|it| binaries(seen, it, together));
    let holders: Vec<_> = holders.collect();
    // To find a table that leaks binaries, check whether the node's total of binaries grows. The
    // memory that ETS reports for a table does not include its binaries.
    let all = Series::of(&seen.readings, |it| Some(it.vitals.memory?.binary));
    let leaks =
        all.grows() && all.per_second() >= BINARY_GROWTH && all.values.last() >= Some(&LARGE_BYTES);
    let has_mailbox = processes().any(|it| it.message_queue_len >= MAILBOX_WITH_BINARIES);
    let unexplained = (leaks && !has_mailbox && holders.is_empty()).then(|| all.per_second());
    let explains = |it: &sample::Table| {
        let least = unexplained? * SHARE_OF_BINARY_GROWTH;
        let bytes_per_object = it.binaries? as f64 / it.objects.max(1) as f64;
        Some(bytes_per_object * table_series(seen, it)[0].per_second() >= least)
    };
    let is_explained = seen
        .after
        .tables
        .iter()
        .any(|it| explains(it) == Some(true));
    // Blame the growth on each table that explains it. Suspect a table whose binaries cannot be
    // read only if no other table explains the growth.
    let share = |it| unexplained.filter(|_| explains(it).unwrap_or(!is_explained));
    let tables = seen.after.tables.iter();
    let tables = tables.filter_map(|it| table(seen, it, share(it)));
    let kinds = load.account.kinds.iter();
    let kinds = kinds.filter_map(|kind| heaps(seen, load, kind));
    let all = holders.into_iter().chain(kinds).chain(tables);
    all.chain(other(seen, load))
        .chain(unused(load))
        .map(|it| (it, false))
        .collect()
}

fn is_large(seen: &Measurements, bytes: u64) -> bool {
    let total = seen.after.vitals.memory.map_or(0, |memory| memory.total);
    bytes >= LARGE_BYTES && bytes as f64 >= LARGE_SHARE * total as f64
}

/// Names one process instead of its kind if that process has most of the kind's memory.
fn heaps(seen: &Measurements, load: &Load, kind: &Kind) -> Option<Problem> {
    let example = &kind.group.example;
    let largest = load.processes.iter().find(|it| it.pid == example.pid);
    let largest = largest.filter(|it| it.memory.saturating_add(it.binaries) > kind.bytes() / 2);
    let processes = largest.map_or(kind.clone(), |process| Kind {
        group: Group {
            count: 1,
            // Take the name from the list of processes. The group's example may lack it, because
            // the process may have exited before the probe described its kind.
            example: ProcessRef {
                name: process.name.clone(),
                ..example.clone()
            },
            ..kind.group.clone()
        },
        memory: process.memory,
        binaries: process.binaries.min(kind.binaries),
        reductions_per_second: process.reductions_per_second,
        messages: process.message_queue_len,
        is_platform: kind.is_platform,
    });
    // For a single process, leave its binaries out of the size check. The function `binaries`
    // checks them separately, using all readings.
    let bytes = largest.map_or(kind.bytes(), |process| process.memory);
    let total = load.memory.map_or(bytes, |memory| memory.total).max(1);
    let share = (processes.bytes() as f64 / total as f64).min(1.0);
    is_large(seen, bytes).then_some(Problem::Memory { processes, share })
}

/// Returns a problem if `process` holds a large or growing amount of binaries. `together` is the
/// sum of the binaries of all processes that hold at least `SIZABLE_BINARIES`.
fn binaries(seen: &Measurements, process: &sample::Process, together: u64) -> Option<Problem> {
    let id = Term::Pid(process.pid.clone());
    let series = seen.gauge(&id, |it| it.binaries);
    let all = seen.after.vitals.memory.map_or(u64::MAX, |it| it.binary);
    let bytes = process.binaries.min(all);
    let grows = bytes >= SIZABLE_BINARIES && series.grows() && series.per_second() >= BINARY_GROWTH;
    // Use the lowest amount of all readings, so that a process is not reported if it holds a large
    // binary only for a moment.
    let kept = bytes.min(series.least());
    (kept >= SIZABLE_BINARIES && is_large(seen, kept.max(together)) || grows).then(|| {
        Problem::Binaries {
            process: process_ref(&id, Some(&process.name)),
            bytes,
            bytes_per_second: series.per_second(),
        }
    })
}

/// Returns two series for a table: its number of objects, and its size in bytes.
fn table_series(seen: &Measurements, table: &sample::Table) -> [Series; 2] {
    let at = seen.tables.iter().position(|id| *id == table.id);
    // Skip the first reading. Tables that the probe selected because they grow were added only
    // after it.
    let readings = seen.readings.get(1..).unwrap_or_default();
    let pair = |reading: &Reading| *reading.tables.get(at?)?;
    [
        Series::of(readings, |reading| Some(pair(reading)?.0)),
        Series::of(readings, |reading| Some(pair(reading)?.1)),
    ]
}

/// Returns a problem if the table is large or growing. `binaries` is the growth of the node's
/// binaries in bytes per second, or `None` unless this table may be its cause.
fn table(seen: &Measurements, read: &sample::Table, binaries: Option<f64>) -> Option<Problem> {
    let table = Table::of(read);
    let [objects, bytes] = table_series(seen, read);
    let grows = |series: &Series, least| series.grows() && series.per_second() >= least;
    let binaries = binaries.filter(|_| objects.grows());
    let is_sizable = table.objects >= GROWING_TABLE.0 || table.bytes() >= GROWING_TABLE.1;
    let leaks = is_sizable && (grows(&objects, TABLE_GROWTH.0) || grows(&bytes, TABLE_GROWTH.1));
    // Do not report the growth of Ra's log tables. Ra, the Raft library of RabbitMQ and ExESDB,
    // fills them on purpose until it writes a segment to disk.
    let is_log = function(&read.owner_call).is_some_and(|(it, _)| it.starts_with("ra_log_"));
    let is_growing = (leaks || binaries.is_some()) && !is_log;
    (is_growing || is_large(seen, table.bytes())).then(|| Problem::Table {
        table,
        objects_per_second: objects.per_second(),
        bytes_per_second: bytes.per_second(),
        binary_bytes_per_second: binaries,
        is_growing,
    })
}

/// Returns whether `bytes` of unexplained memory are worth reporting: at least a third of the
/// node's memory, and at least `MUCH_OTHER_MEMORY`.
pub(super) fn is_much(bytes: u64, memory: sample::Memory) -> bool {
    bytes >= (memory.total / 3).max(MUCH_OTHER_MEMORY)
}

fn other(seen: &Measurements, load: &Load) -> Option<Problem> {
    let memory = load.memory?;
    // Count only memory that is unexplained in both samples. A sample reads the node's totals
    // before its processes, so the memory of a process that exits in between seems to have no
    // owner.
    let in_both = |part: fn(&Sample) -> u64| part(&seen.before).min(part(&seen.after));
    let binaries = in_both(Sample::binaries_without_holder);
    let processes = in_both(Sample::outside_processes);
    let bytes = [binaries, processes].into_iter();
    let bytes = bytes.fold(memory.other(), u64::saturating_add);
    let origin = seen.largest_origin.as_ref();
    let origin = origin.filter(|(_, bytes)| is_large(seen, *bytes));
    is_much(bytes, memory).then(|| Problem::OtherMemory {
        origin: origin.map(|(name, _)| name.as_str().to_owned()),
        origin_bytes: origin.map_or(0, |it| it.1),
        bytes,
        binaries,
        processes,
        port_owner: load.account.port_owners.first().cloned(),
        persistent_terms: load.account.persistent_terms,
        port_limit: load.port_table.limit,
    })
}

fn unused(load: &Load) -> Option<Problem> {
    let (resident, used) = (load.account.resident?, load.memory?.total);
    let is_much = resident.saturating_sub(used) >= used.max(MUCH_UNUSED_MEMORY);
    is_much.then_some(Problem::UnusedMemory { resident, used })
}
