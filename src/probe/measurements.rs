//! Collects what `diagnose.rs` judges.
//!
//! An inspection takes two samples, and several *readings* between them. A reading fetches a few
//! cheap figures, the *gauges*, of the node and of selected processes and tables.
//!
//! A *look* is a snapshot of what processes are doing. `Reading::look` has the processes that are
//! at work, and `Measurements::looks` has which processes wait for which.

use std::time::Duration;

use serde::Deserialize;
use tokio::time::Instant;

use super::activity::{Activities, Activity};
use super::finding::Problem;
use super::inventory::Names;
use super::name::Identity;
use super::sample::{Sample, Skipped, Vitals};
use super::work::Sighting;
use super::{Probe, ProbeError, request};
use crate::term::{Atom, Term};

/// The number of readings that the probe takes during one interval.
const READINGS: u32 = 8;

/// The minimum number of readings per interval. The probe takes this many even if a distant or slow
/// node needs longer than the interval for them.
const FEWEST_READINGS: u32 = 5;

/// Limits how often the probe takes a snapshot of the working processes, which reads the status of
/// every process. On a node with n times this many processes, only every nth reading takes one.
const PROCESSES_FOR_A_LOOK: u64 = 20_000;

/// The upper limit of `look_step`. Even on a very large node, one in this many readings takes a
/// snapshot of the working processes.
const RAREST_LOOK: u64 = 4;

/// How long `total_rate` counts the reductions of the whole node. It is long enough to span many
/// time slices.
const COUNTING: Duration = Duration::from_millis(500);

/// The maximum reductions per second that the probe itself causes while `total_rate` counts. They
/// are subtracted from the total.
const OWN_REDUCTIONS: f64 = 100_000.0;

/// All data that the probe has collected from a node during one inspection.
#[derive(Debug, Default)]
pub(super) struct Measurements {
    pub(super) before: Sample,
    pub(super) after: Sample,
    /// The processes that each reading measures, in the order of `Reading::processes`. `tables` and
    /// `callers` likewise give the order of the fields of `Reading` with those names.
    pub(super) pids: Vec<Term>,
    pub(super) tables: Vec<Term>,
    pub(super) callers: Vec<Term>,
    pub(super) readings: Vec<Reading>,
    /// One in this many readings includes a snapshot of the working processes. If it is 0, none
    /// does.
    pub(super) look_step: u64,
    /// The longest time that the node took for a reading.
    pub(super) slowest: Duration,
    /// Three snapshots of which processes wait for which: at the start of the interval, at its end,
    /// and right after the end.
    pub(super) looks: [Activities; 3],
    pub(super) restarts: Restarts,
    pub(super) spikes: Vec<Problem>,
    /// The NIF or driver that has allocated the most memory, and a lower bound of its bytes. The
    /// probe requests it only if much memory is unexplained.
    pub(super) largest_origin: Option<(Atom, u64)>,
    /// The reductions per second of the whole node. The probe measures them only if it is about to
    /// name a process or a kind of process as busy.
    pub(super) total_rate: Option<f64>,
}

/// A few cheap figures at one moment. `None` stands for a process or a table that is gone.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Reading {
    pub(super) vitals: Vitals,
    pub(super) processes: Vec<Option<Gauges>>,
    /// The number of objects and the size in bytes of each table.
    pub(super) tables: Vec<Option<(u64, u64)>>,
    /// The reductions of each caller, or `None` if it does not wait.
    pub(super) callers: Vec<Option<u64>>,
    /// The types of scheduler (`normal`, `dirty_cpu`, `dirty_io`) for which new work had to wait
    /// 100 ms or more.
    pub(super) delayed: Vec<Atom>,
    /// A snapshot of the processes that are at work, if this reading requested one.
    pub(super) look: Option<Vec<Sighting>>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
pub(super) struct Gauges {
    pub(super) messages: u64,
    pub(super) reductions: u64,
    /// The bytes of the binaries that the process refers to.
    pub(super) binaries: u64,
    /// Whether the process is running or waiting for a scheduler.
    pub(super) is_ready: bool,
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct Restarts {
    /// The parent of most new processes.
    pub(super) spawner: Option<Identity>,
    pub(super) crash_loops: Vec<CrashLoop>,
    /// Supervisors whose state has an unknown layout.
    pub(super) unreadable: Vec<Identity>,
    /// Supervisors that have not answered.
    pub(super) stuck: Vec<Activity>,
    /// The names of what runs on the node. They are unrelated to restarts, but come in the same
    /// answer to save a round trip.
    pub(super) inventory: Names,
    /// What the scripts have skipped since the last sample.
    pub(super) skipped: Vec<Skipped>,
}

#[derive(Debug, Deserialize)]
pub(super) struct CrashLoop {
    pub(super) supervisor: Identity,
    pub(super) restarts: u64,
    pub(super) seconds: u64,
    pub(super) children: Vec<Term>,
    /// The exit reasons of the child, of which only the first is reported. The list is empty if no
    /// exit was seen, or if the reason is too large.
    pub(super) reason: Vec<Term>,
    /// The server that the child called, if the child exited because that call timed out.
    pub(super) callee: Option<Term>,
    /// The kinds of the supervisor and of its restarted children.
    #[serde(default)]
    pub(super) kinds: Vec<Term>,
}

impl Probe {
    pub(super) async fn observe(&mut self, interval: Duration) -> Result<Measurements, ProbeError> {
        let begin = Instant::now();
        self.spikes.take();
        let before = self.sample(true).await?;
        self.note_first(&before);
        let holders = before.processes.iter().filter(|it| it.binaries > 0);
        let holders = holders.map(|process| Term::Pid(process.pid.clone()));
        let workers = before.kinds.iter().filter(|it| !it.is_platform);
        let workers = workers.flat_map(|it| it.busiest.iter().cloned());
        let queues = || before.queues.iter();
        let borrowers = queues().filter_map(|queue| queue.leases.first().cloned());
        let mut pids: Vec<Term> = Vec::new();
        for pid in suspects(&before)
            .chain(holders)
            .chain(borrowers)
            .chain(workers)
        {
            if !pids.contains(&pid) {
                pids.push(pid);
            }
        }
        let mut seen = Measurements {
            pids,
            tables: before.tables.iter().map(|it| it.id.clone()).collect(),
            callers: queues().flat_map(|it| it.watched.clone()).collect(),
            look_step: (before.vitals.counts[0].0 / PROCESSES_FOR_A_LOOK).clamp(1, RAREST_LOOK),
            ..Measurements::default()
        };
        let first = self.ask(request("waits", Term::list(suspects(&before))));
        let first: Activities = first.await?;
        seen.readings.push(self.ask(seen.gauges()).await?);
        // Wait briefly, and then also watch the tables that have grown since the sample. A leaking
        // table may not be among the largest yet.
        self.pause(interval / READINGS).await?;
        let growing: Vec<Term> = self.ask(Term::atom("growing_tables")).await?;
        seen.tables.extend(growing);
        seen.readings.push(self.ask(seen.gauges()).await?);
        self.prolong(&mut seen, interval).await?;

        let is_watching = self
            .updates
            .as_ref()
            .is_some_and(|it| it.strong_count() > 0);
        (seen.before, seen.after) = (before, self.sample(is_watching).await?);
        self.note_both(&seen);
        let wanted = Term::list(callers(&first).chain(suspects(&seen.after)));
        let second: Activities = self.ask(request("waits", wanted)).await?;
        let wanted = Term::list(callers(&second).chain(suspects(&seen.after)));
        let third = self.ask(request("follow", wanted)).await?;
        let seconds = i64::try_from(begin.elapsed().as_secs()).unwrap_or_default();
        let restarts = self.ask(request("restarts", Term::Int(seconds + 1)));
        Ok(Measurements {
            restarts: restarts.await?,
            looks: [first, second, third],
            look_step: 0,
            spikes: self.spikes.take(),
            ..seen
        })
    }

    /// Measures the reductions per second of the whole node. This resets the node's count of
    /// reductions "since the last call", which other tools may read.
    ///
    /// The measurement takes place after the samples, so the load may have risen since. If the busy
    /// processes of `sample` work faster than they did during its `interval` (in seconds), the
    /// result is scaled down by the same ratio.
    pub(super) async fn total_rate(
        &mut self,
        sample: &Sample,
        interval: f64,
    ) -> Result<f64, ProbeError> {
        type Counts = (u64, Vec<Option<u64>>, i64);
        let busy = || sample.processes.iter().filter(|it| it.reductions > 0);
        let pids = || Term::list(busy().map(|it| Term::Pid(it.pid.clone())));
        let (first, earlier, begin): Counts = self.ask(request("reductions", pids())).await?;
        self.pause(COUNTING).await?;
        let (last, later, end): Counts = self.ask(request("reductions", pids())).await?;
        let seconds = end.saturating_sub(begin).max(1) as f64 / 1e6;
        let (mut usual, mut now) = (1.0, 1.0);
        for (process, pair) in busy().zip(earlier.into_iter().zip(later)) {
            if let (Some(earlier), Some(later)) = pair {
                usual += process.reductions as f64 / interval;
                now += later.saturating_sub(earlier) as f64 / seconds;
            }
        }
        let total = last.saturating_sub(first) as f64 / seconds - OWN_REDUCTIONS;
        Ok(total.max(0.0) * f64::min(usual / now, 1.0))
    }

    /// Takes readings for one more `interval`, and appends them to `seen`.
    pub(super) async fn prolong(
        &mut self,
        seen: &mut Measurements,
        interval: Duration,
    ) -> Result<(), ProbeError> {
        let begin = Instant::now();
        for number in 1..=READINGS {
            let due = (interval / READINGS).saturating_mul(number);
            self.pause(due.saturating_sub(begin.elapsed())).await?;
            let asked = Instant::now();
            let reading: Reading = self.ask(seen.gauges()).await?;
            // `slowest` is used to detect a frozen node. Leave out the readings that take a
            // snapshot of the processes of a large node, because those are slow even if the node is
            // healthy.
            if reading.look.is_none() || seen.look_step == 1 {
                seen.slowest = seen.slowest.max(asked.elapsed());
            }
            seen.readings.push(reading);
            if number >= FEWEST_READINGS && begin.elapsed() >= interval {
                break;
            }
        }
        Ok(())
    }
}

impl Measurements {
    fn gauges(&self) -> Term {
        let [pids, tables, callers] =
            [&self.pids, &self.tables, &self.callers].map(|ids| Term::list(ids.iter().cloned()));
        let number = self.readings.len() as u64;
        let look = match number.checked_rem(self.look_step) {
            Some(0) if number == 0 => "first",
            Some(0) => "later",
            _ => "none",
        };
        Term::tuple([
            Term::atom("gauges"),
            pids,
            tables,
            callers,
            Term::atom(look),
        ])
    }
}

/// Returns the processes that have unread messages or several waiting callers.
fn suspects(sample: &Sample) -> impl Iterator<Item = Term> {
    let servers = sample.queues.iter().filter_map(|it| it.server.as_ref());
    let with_messages = sample.processes.iter();
    let with_messages = with_messages.filter(|it| it.message_queue_len > 0);
    let with_messages = with_messages.map(|process| Term::Pid(process.pid.clone()));
    servers.map(|server| server.id.clone()).chain(with_messages)
}

fn callers(look: &Activities) -> impl Iterator<Item = Term> {
    let waiting = look.0.iter().filter(|activity| activity.wait.is_some());
    waiting.map(|activity| activity.id.clone())
}
