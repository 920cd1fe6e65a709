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

/// A holder is large only with this share of the node's memory, so at most five are.
const LARGE_SHARE: f64 = 0.2;

/// Binaries that grow by this many bytes a second take a gigabyte within 20 minutes.
const BINARY_GROWTH: f64 = 1e6;

/// A process may gather fewer bytes of binaries than this between two garbage collections.
const SIZABLE_BINARIES: u64 = 20_000_000;

/// A mailbox of this length may hold the binaries that no heap refers to.
const MAILBOX_WITH_BINARIES: u64 = 100;

/// A table with fewer objects and fewer bytes than these may only be warming up.
const GROWING_TABLE: (u64, u64) = (5000, 2_000_000);

/// A table that gains this many objects or bytes a second takes about a gigabyte a day, or more.
const TABLE_GROWTH: (f64, f64) = (100.0, 1e5);

/// A table is named for the growth of the node's binaries if it explains this share of it. Its
/// binaries are estimated from ten objects, so it need not explain all.
const SHARE_OF_BINARY_GROWTH: f64 = 0.25;

/// An empty node has about 15 MB outside of processes and tables, and a large one several times
/// that.
const MUCH_OTHER_MEMORY: u64 = 100_000_000;

/// The allocators keep fewer free bytes than this on a healthy node.
const MUCH_UNUSED_MEMORY: u64 = 200_000_000;

pub(super) fn judge(seen: &Measurements, load: &Load) -> Vec<Judged> {
    let processes = || seen.after.processes.iter();
    let sizable = processes().map(|it| it.binaries);
    let sizable = sizable.filter(|it| *it >= SIZABLE_BINARIES);
    // A shared binary counts for each holder, but together they have no more than the tables leave.
    let left = seen.after.binaries_outside_tables().unwrap_or(u64::MAX);
    let together = sizable.fold(0, u64::saturating_add).min(left);
    let holders = processes().filter_map(|it| binaries(seen, it, together));
    let holders: Vec<_> = holders.collect();
    // The memory of a table leaves out its binaries, so they show only in that of the node.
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
    // A table whose binaries cannot be read is a lead only if there is no better one.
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
            // The process may have exited before its kind was described.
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
    // `binaries` judges those of one process, over all readings.
    let bytes = largest.map_or(kind.bytes(), |process| process.memory);
    let total = load.memory.map_or(bytes, |memory| memory.total).max(1);
    let share = (processes.bytes() as f64 / total as f64).min(1.0);
    is_large(seen, bytes).then_some(Problem::Memory { processes, share })
}

/// `together` is the sum of the binaries of all processes that hold a sizable amount.
fn binaries(seen: &Measurements, process: &sample::Process, together: u64) -> Option<Problem> {
    let id = Term::Pid(process.pid.clone());
    let series = seen.gauge(&id, |it| it.binaries);
    let all = seen.after.vitals.memory.map_or(u64::MAX, |it| it.binary);
    let bytes = process.binaries.min(all);
    let grows = bytes >= SIZABLE_BINARIES && series.grows() && series.per_second() >= BINARY_GROWTH;
    // A process that works on a large binary for a moment holds it in only some readings.
    let kept = bytes.min(series.least());
    (kept >= SIZABLE_BINARIES && is_large(seen, kept.max(together)) || grows).then(|| {
        Problem::Binaries {
            process: process_ref(&id, Some(&process.name)),
            bytes,
            bytes_per_second: series.per_second(),
        }
    })
}

/// Returns the series of the objects and of the bytes of a table.
fn table_series(seen: &Measurements, table: &sample::Table) -> [Series; 2] {
    let at = seen.tables.iter().position(|id| *id == table.id);
    // The first reading lacks the tables that were found by their growth.
    let readings = seen.readings.get(1..).unwrap_or_default();
    let pair = |reading: &Reading| *reading.tables.get(at?)?;
    [
        Series::of(readings, |reading| Some(pair(reading)?.0)),
        Series::of(readings, |reading| Some(pair(reading)?.1)),
    ]
}

/// `binaries` is the growth of the node's binaries, if this table may be the cause.
fn table(seen: &Measurements, read: &sample::Table, binaries: Option<f64>) -> Option<Problem> {
    let table = Table::of(read);
    let [objects, bytes] = table_series(seen, read);
    let grows = |series: &Series, least| series.grows() && series.per_second() >= least;
    let binaries = binaries.filter(|_| objects.grows());
    let is_sizable = table.objects >= GROWING_TABLE.0 || table.bytes() >= GROWING_TABLE.1;
    let leaks = is_sizable && (grows(&objects, TABLE_GROWTH.0) || grows(&bytes, TABLE_GROWTH.1));
    // Ra, which RabbitMQ and ExESDB use, fills these tables until it writes a segment.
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

/// Returns whether so many bytes are too many to leave unexplained.
pub(super) fn is_much(bytes: u64, memory: sample::Memory) -> bool {
    bytes >= (memory.total / 3).max(MUCH_OTHER_MEMORY)
}

fn other(seen: &Measurements, load: &Load) -> Option<Problem> {
    let memory = load.memory?;
    // The totals are read before the processes, so one sample misses a holder that exits meanwhile.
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
