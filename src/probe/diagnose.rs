//! Derives findings from an observation. [`Problem`] documents the thresholds.

mod waits;

use std::time::Duration;

use super::finding::{Finding, Problem, Resource, rank};
use super::load::{Table, Usage};
use super::name::{Identity, name, opaque, process_ref};
use super::observation::{CrashLoop, Observation, Reading};
use super::{Probe, ProbeError, sample};
use crate::term::Term;

/// How many findings of one kind a node reports. Many processes can share one binary, for example.
const MOST: usize = 5;

impl Probe {
    /// Takes two samples `interval` apart, and returns what is wrong, the gravest first.
    ///
    /// Three seconds are enough for most incidents. If something grows, it watches that for a
    /// second interval. To tell restarts from other starts, it sends a system message to each
    /// supervisor that has worked meanwhile. No other process gets a message.
    ///
    /// # Errors
    /// See [`Probe`].
    pub async fn inspect(&mut self, interval: Duration) -> Result<Vec<Finding>, ProbeError> {
        let mut seen = self.observe(interval).await?;
        // A burst on a busy node can look like steady growth for one interval.
        let is_growth = |finding: &Finding| {
            use Problem::{Binaries, Limit, Mailbox, Table};
            matches!(
                finding.problem,
                Binaries { .. } | Limit { .. } | Mailbox { .. } | Table { .. }
            )
        };
        if diagnose(self.node.as_str(), &seen).iter().any(is_growth) {
            self.prolong(&mut seen, interval).await?;
        }
        Ok(diagnose(self.node.as_str(), &seen))
    }
}

fn diagnose(node: &str, seen: &Observation) -> Vec<Finding> {
    let processes = || seen.after.processes.iter();
    let stuck = seen
        .restarts
        .stuck
        .iter()
        .map(|supervisor| Problem::Blocked {
            process: supervisor.to_ref(),
            stack: supervisor.frames(),
            is_silent: false,
            callers: Vec::new(),
        });
    let mailboxes: Vec<_> = processes().filter_map(|it| mailbox(seen, it)).collect();
    let holders: Vec<_> = processes().filter_map(|it| binaries(seen, it)).collect();
    // The memory of a table leaves out its binaries, so they show only in that of the node.
    let all = Series::of(&seen.readings, |reading| reading.binaries);
    let leaks = all.grows() && all.per_second() >= 1e6 && all.values.last() >= Some(&50_000_000);
    let unexplained =
        (leaks && mailboxes.is_empty() && holders.is_empty()).then(|| all.per_second());
    let kinds: [Vec<Problem>; 8] = [
        waits::deadlocks(&seen.looks),
        waits::chains(&seen.looks)
            .into_iter()
            .chain(stuck)
            .collect(),
        (0..3).filter_map(|at| limit(seen, at)).collect(),
        seen.restarts.crash_loops.iter().map(crash_loop).collect(),
        mailboxes,
        holders,
        seen.after
            .tables
            .iter()
            .filter_map(|it| table(seen, it, unexplained))
            .collect(),
        seen.restarts.unreadable.iter().map(unreadable).collect(),
    ];
    let finding = |problem| {
        let node = match &problem {
            Problem::Deadlock { cycle } => cycle.first().map_or(node, |first| &first.node),
            Problem::Blocked { process, .. } => &process.node,
            _ => node,
        };
        let node = node.to_owned();
        Finding { node, problem }
    };
    let gravest = |kind: Vec<Problem>| rank(kind.into_iter().map(finding).collect());
    let gravest = kinds.map(gravest).into_iter();
    rank(
        gravest
            .flat_map(|kind| kind.into_iter().take(MOST))
            .collect(),
    )
}

/// The values of one gauge, and the time from the first to the last.
#[derive(Debug, Default)]
struct Series {
    values: Vec<u64>,
    seconds: f64,
}

impl Series {
    /// Returns an empty series if a reading lacks the value.
    fn of(readings: &[Reading], value: impl Fn(&Reading) -> Option<u64>) -> Series {
        let uptime = |reading: Option<&Reading>| reading.map_or(0, |reading| reading.uptime);
        let micros = uptime(readings.last()).saturating_sub(uptime(readings.first()));
        let values: Option<_> = readings.iter().map(value).collect();
        Series {
            values: values.unwrap_or_default(),
            seconds: micros as f64 / 1e6,
        }
    }

    fn per_second(&self) -> f64 {
        match self.values[..] {
            [first, .., last] if self.seconds > 0.0 => (last as f64 - first as f64) / self.seconds,
            _ => 0.0,
        }
    }

    /// Returns whether the value grows steadily. The queues and tables of a busy node rise and
    /// fall, so the difference of two values says nothing.
    fn grows(&self) -> bool {
        let values = &self.values[..];
        let &[first, _, .., last] = values else {
            return false;
        };
        let (middle, third) = (values[values.len() / 2], values.len() / 3);
        let never_falls = values.is_sorted() && first < middle && middle < last;
        let early = values.iter().take(third).max();
        let late = values.iter().rev().take(third).min();
        let has_risen = early.zip(late);
        never_falls || has_risen.is_some_and(|(early, late)| *late as f64 > 1.5 * *early as f64)
    }
}

fn limit(seen: &Observation, at: usize) -> Option<Problem> {
    let resource = [Resource::Processes, Resource::Ports, Resource::Atoms][at];
    let (count, limit) = seen.after.counts[at];
    let usage = Usage { count, limit };
    let series = Series::of(&seen.readings, |reading| Some(reading.counts[at].0));
    let per_second = series.per_second();
    let seconds_left = (per_second > 0.0).then(|| limit.saturating_sub(count) as f64 / per_second);
    let is_soon = series.grows() && seconds_left.is_some_and(|seconds| seconds < 600.0);
    let spawner = seen.restarts.spawner.as_ref();
    let spawner = spawner.filter(|_| resource == Resource::Processes && series.grows());
    (usage.share() >= 0.8 || is_soon).then(|| Problem::Limit {
        resource,
        usage,
        per_second,
        seconds_left,
        spawner: spawner.map(Identity::to_ref),
    })
}

fn crash_loop(seen: &CrashLoop) -> Problem {
    Problem::CrashLoop {
        supervisor: seen.supervisor.to_ref(),
        children: seen.children.iter().map(name).collect(),
        restarts: seen.restarts,
        seconds: seen.seconds,
        reason: seen.reason.first().map(opaque),
    }
}

fn unreadable(supervisor: &Identity) -> Problem {
    let supervisor = supervisor.to_ref();
    Problem::Unreadable { supervisor }
}

/// Returns the series of the messages and of the binaries of a process.
fn gauges(seen: &Observation, process: &sample::Process) -> (Series, Series) {
    let at = seen.pids.iter().position(|pid| *pid == process.pid);
    let pair = |reading: &Reading| *reading.processes.get(at?)?;
    (
        Series::of(&seen.readings, |reading| Some(pair(reading)?.0)),
        Series::of(&seen.readings, |reading| Some(pair(reading)?.1)),
    )
}

fn mailbox(seen: &Observation, process: &sample::Process) -> Option<Problem> {
    let (series, messages) = (gauges(seen, process).0, process.message_queue_len);
    let is_long = series.values.iter().min() >= Some(&10_000) && series.per_second() >= 0.0;
    // Flow control allows some hundred messages, but then their number also falls.
    let least = if series.values.is_sorted() { 100 } else { 1000 };
    if !(is_long || series.grows()) || messages < least {
        return None;
    }
    let (id, look) = (Term::Pid(process.pid.clone()), &seen.looks[1]);
    let activity = look.get(&id);
    Some(Problem::Mailbox {
        process: process_ref(&id, Some(&process.name)),
        messages,
        memory: process.memory,
        per_second: series.per_second(),
        stack: activity.map_or_else(|| vec![name(&process.current_function)], |it| it.frames()),
        waits_for: activity.and_then(|it| Some(look.callee(it)?.to_ref())),
    })
}

fn binaries(seen: &Observation, process: &sample::Process) -> Option<Problem> {
    let series = gauges(seen, process).1;
    let memory = seen.after.memory;
    let bytes = process
        .binaries
        .min(memory.map_or(u64::MAX, |it| it.binary));
    // A process that works on a large binary for a moment holds it in only some readings.
    let held = bytes.min(*series.values.iter().min()?);
    let is_large = held >= 50_000_000 && held >= memory.map_or(0, |it| it.total / 5);
    let grows = bytes >= 20_000_000 && series.grows() && series.per_second() >= 1e6;
    (is_large || grows).then(|| Problem::Binaries {
        process: process_ref(&Term::Pid(process.pid.clone()), Some(&process.name)),
        bytes,
        bytes_per_second: series.per_second(),
    })
}

/// `binaries` is the growth of the node's binaries, if no process explains it.
fn table(seen: &Observation, table: &sample::Table, binaries: Option<f64>) -> Option<Problem> {
    // Ra, which RabbitMQ and ExESDB use, fills these tables until it writes a segment.
    if name(&table.owner_call).starts_with("ra_log_") {
        return None;
    }
    let at = seen.tables.iter().position(|id| *id == table.id)?;
    let pair = |reading: &Reading| *reading.tables.get(at)?;
    let objects = Series::of(&seen.readings, |reading| Some(pair(reading)?.0));
    let bytes = Series::of(&seen.readings, |reading| Some(pair(reading)?.1));
    let grows = |series: &Series, least| series.grows() && series.per_second() >= least;
    let is_large = table.objects >= 5000 || table.memory >= 2_000_000;
    let binaries = binaries.filter(|_| objects.grows());
    let leaks = is_large && (grows(&objects, 100.0) || grows(&bytes, 1e5));
    (leaks || binaries.is_some()).then(|| Problem::Table {
        table: Table::of(table),
        objects_per_second: objects.per_second(),
        bytes_per_second: bytes.per_second(),
        binary_bytes_per_second: binaries,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_steady_growth_counts() {
        let grows = |values: &[u64]| {
            let (values, seconds) = (values.to_vec(), 3.0);
            Series { values, seconds }.grows()
        };
        assert!(grows(&[900, 901, 901, 902, 903, 903, 904, 905, 906]));
        assert!(grows(&[10, 30, 25, 60, 55, 90, 80, 120, 110]));
        assert!(!grows(&[10, 400, 0, 300, 0, 350, 20, 0, 400]));
        assert!(!grows(&[300, 310, 290, 320, 305, 330, 340, 335, 345]));
        assert!(!grows(&[500, 500, 500, 500, 500, 500, 500, 900, 900]));
        assert!(!grows(&[7; 9]) && !grows(&[]) && !grows(&[1, 2]));
    }
}
