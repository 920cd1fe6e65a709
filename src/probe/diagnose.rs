//! Derives findings and observations from what a node has said. [`Problem`] has the thresholds.
//!
//! A *judge* is a function that turns the measurements into problems, and says of each whether it
//! is a finding or only an observation. The module `measurements` defines *reading*, *gauge* and
//! *look*.

mod limits;
mod memory;
#[cfg(test)]
mod tests;
mod waits;
mod work;

use std::time::Duration;

use super::finding::{Finding, Inspection, Problem};
use super::inventory::Inventory;
use super::load::Load;
use super::measurements::{Gauges, Measurements, Reading};
use super::name::sleeps;
use super::rank::{explain, lacked_scheduler, rank, subject, with_all};
use super::sample::Sample;
use super::stall::Stall;
use super::{Gap, Probe, ProbeError};
use crate::term::Term;

/// A node counts as frozen if it takes this many seconds to answer the request for one reading. It
/// normally takes milliseconds.
const FROZEN_SECONDS: u64 = 4;

/// The maximum number of reductions that the probe's own queries cost a waiting process in one
/// reading.
const REDUCTIONS_OF_A_READING: u64 = 8;

/// The maximum number of reductions that a new message costs a process that waits in a selective
/// receive.
const REDUCTIONS_OF_A_MESSAGE: f64 = 10.0;

/// The factor by which a fluctuating series must rise to count as growing. The lowest value of its
/// last third must exceed the highest value of its first third by this factor.
const CLEAR_RISE: f64 = 1.5;

impl Probe {
    /// Takes two samples `interval` apart, and returns the measurements and the problems found.
    ///
    /// Three seconds are enough for most incidents. If something is growing, the probe watches it
    /// for a second interval. To distinguish restarts from other starts, it sends a system message
    /// to up to 1,000 supervisors that were active during the interval. If native code blocks the
    /// schedulers, this method returns after about eight seconds with only that finding.
    ///
    /// # Errors
    /// See [`Probe`].
    pub async fn examine(&mut self, interval: Duration) -> Result<Inspection, ProbeError> {
        let inspection = self.observe_and_judge(interval).await;
        match &self.stall {
            Some(stall) => Ok(stalled(self.node.as_str(), stall)),
            None => inspection,
        }
    }

    /// Returns the findings of [`Probe::examine`], followed by those of its observations that
    /// [may be leaks](Problem::may_leak).
    ///
    /// # Errors
    /// See [`Probe`].
    pub async fn inspect(&mut self, interval: Duration) -> Result<Vec<Finding>, ProbeError> {
        let mut inspection = self.examine(interval).await?;
        inspection.promote(Problem::may_leak);
        Ok(inspection.findings)
    }

    async fn observe_and_judge(&mut self, interval: Duration) -> Result<Inspection, ProbeError> {
        let mut seen = self.observe(interval).await?;
        let totals = seen.after.vitals.memory;
        if totals.is_some_and(|totals| memory::is_much(totals.other(), totals)) {
            seen.largest_origin = self.ask(Term::atom("largest_origin")).await?;
        }
        let load = Load::between(self.node.as_str(), &seen.before, &seen.after);
        if work::blames_a_kind(&seen, &load) {
            seen.total_rate = Some(self.total_rate(&seen.after, load.interval_seconds).await?);
        }
        // If anything seems to grow, measure for a second interval and diagnose again. A burst on a
        // busy node can look like steady growth for one interval.
        let is_growth = |finding: &Finding| match finding.problem {
            Problem::Binaries {
                bytes_per_second, ..
            } => bytes_per_second > 0.0,
            Problem::Table { is_growing, .. } => is_growing,
            Problem::Limit { .. } | Problem::Mailbox { .. } | Problem::MemoryLimit { .. } => true,
            _ => false,
        };
        let first = diagnose(self.node.as_str(), &seen);
        let all = first.findings.iter().chain(&first.observations);
        if !all.flat_map(with_all).any(is_growth) {
            return Ok(first);
        }
        self.prolong(&mut seen, interval).await?;
        Ok(diagnose(self.node.as_str(), &seen))
    }
}

/// A problem, and whether it is a finding rather than an observation.
type Judged = (Problem, bool);

pub(super) fn diagnose(node: &str, seen: &Measurements) -> Inspection {
    let mut load = Load::between(node, &seen.before, &seen.after);
    let looks: Vec<_> = seen
        .readings
        .iter()
        .filter_map(|it| it.look.as_deref())
        .collect();
    // If the node's total rate of reductions was measured, attribute the part that living processes
    // do not explain to processes that have exited. This replaces the estimate from the snapshots
    // of running processes, which miss tasks that exit within milliseconds.
    if let Some(total) = seen.total_rate {
        let rates = load.account.kinds.iter().map(|it| it.reductions_per_second);
        let living: f64 = rates.map(|it| it as f64).sum();
        load.account.exited_share = Some((1.0 - living / total.max(1.0)).max(0.0));
    }
    load.account.looks = looks.len() as u64;
    load.account.work = super::work::sum(&looks);
    load.account.inventory = Some(Inventory::of(&seen.restarts.inventory, work::steady(seen)));
    if !seen.after.saw_spikes {
        load.account.gaps.push(Gap {
            part: "short spikes".to_owned(),
            reason: "another beamlink command or another tool has the node's system monitor, or \
                     the probe could not start its own"
                .to_owned(),
            has_failed: false,
        });
    }
    let seconds = seen.slowest.as_secs();
    if seconds >= FROZEN_SECONDS {
        load.account.gaps.push(Gap {
            part: "a part of the interval".to_owned(),
            reason: format!("the node did not answer for {seconds} s"),
            has_failed: true,
        });
    }
    for gap in seen.restarts.skipped.iter().copied().map(Gap::of) {
        if !load.account.gaps.contains(&gap) {
            load.account.gaps.push(gap);
        }
    }
    let failed = load.account.gaps.iter().filter(|gap| gap.has_failed);
    let failed = failed.map(|gap| (Problem::NotExamined { gap: gap.clone() }, true));
    let spikes = seen.spikes.iter().map(|it| (it.clone(), false));
    let judges = [waits::judge, limits::judge, work::judge, memory::judge];
    let judged = judges.iter().flat_map(|judge| judge(seen, &load));
    let judged: Vec<Judged> = judged.chain(spikes).chain(failed).collect();
    let is_congested = work::is_congested(seen, &load);
    let starves = judged
        .iter()
        .any(|(it, is_finding)| *is_finding && is_delayed(it, &load, is_congested));
    let (mut findings, mut observations) = (Vec::new(), Vec::new());
    for (mut problem, mut is_finding) in judged {
        match &mut problem {
            // A busy node is a finding only if it delays a process that has a finding. This
            // overrides the verdict of `work::judge`.
            Problem::Busy { is_delaying, .. } => (*is_delaying, is_finding) = (starves, starves),
            Problem::Blocked { is_delaying, .. } => *is_delaying = is_finding,
            _ => {}
        }
        let list = if is_finding {
            &mut findings
        } else {
            &mut observations
        };
        list.push(finding_on(node, &seen.after, problem));
    }
    let mut findings = rank(findings);
    let observations = rank(explain(&mut findings, observations));
    Inspection {
        findings,
        observations,
        load,
    }
}

/// Returns whether the process that `problem` is about is delayed because other processes occupy
/// the normal schedulers.
///
/// If the run queues are long (`is_congested`), this holds for any mailbox, blocked process or
/// queue, unless that process uses much CPU time itself. Long run queues delay it even if it is
/// stuck for another reason.
fn is_delayed(problem: &Problem, load: &Load, is_congested: bool) -> bool {
    use Problem as P;
    let is_about_waiting = matches!(
        problem,
        P::Mailbox { .. } | P::Blocked { .. } | P::Queue { .. }
    );
    let mut all = load.processes.iter();
    let server =
        all.find(|it| subject(problem).is_some_and(|one| one.has_pid(&load.node, &it.pid)));
    let is_slow = server.is_some_and(|it| work::is_slow_by_itself(load, it.reductions_per_second));
    lacked_scheduler(problem) == Some("normal") || is_congested && is_about_waiting && !is_slow
}

fn stalled(node: &str, stall: &Stall) -> Inspection {
    let sample = stall.to_sample();
    let load = Load::between(node, &sample, &sample);
    let pool = if stall.is_dirty {
        "dirty_cpu"
    } else {
        "normal"
    };
    Inspection {
        findings: vec![finding_on(
            node,
            &sample,
            work::schedulers(&load, pool, true),
        )],
        observations: Vec::new(),
        load,
    }
}

pub(super) fn finding(inspected: &str, problem: Problem) -> Finding {
    let node = match &problem {
        Problem::Deadlock { cycle, .. } => cycle.first().map_or(inspected, |first| &first.node),
        Problem::Blocked { process, .. } => &process.node,
        _ => inspected,
    };
    Finding {
        node: node.to_owned(),
        problem,
        consequences: Vec::new(),
        similar: Vec::new(),
        has_exesdb: false,
    }
}

/// Like [`finding`], but also notes whether the finding's node has loaded ExESDB. `sample` tells
/// that only for the `inspected` node.
fn finding_on(inspected: &str, sample: &Sample, problem: Problem) -> Finding {
    let mut finding = finding(inspected, problem);
    finding.has_exesdb = sample.vitals.has_exesdb && finding.node == inspected;
    finding
}

impl Measurements {
    /// Returns the series of one gauge of a process.
    fn gauge(&self, id: &Term, value: fn(Gauges) -> u64) -> Series {
        let at = self.pids.iter().position(|pid| pid == id);
        Series::of(&self.readings, |reading| {
            reading.processes.get(at?)?.map(value)
        })
    }

    /// Returns whether a process has done almost no work, and its mailbox has never shrunk. A few
    /// reductions are allowed, because each reading and each new message costs a waiting process
    /// some.
    fn is_stuck(&self, id: &Term) -> bool {
        let reductions = self.gauge(id, |it| it.reductions);
        let messages = self.gauge(id, |it| it.messages);
        // Allow fewer reductions per new message if the process sleeps. A message wakes a process
        // that waits in a selective receive, but not one that sleeps.
        let sleeps = self.looks[1].get(id).is_some_and(|it| sleeps(&it.stack));
        let for_message = if sleeps { 1.0 } else { REDUCTIONS_OF_A_MESSAGE };
        let for_readings = REDUCTIONS_OF_A_READING * self.readings.len() as u64;
        let allowance = for_message * messages.growth() + for_readings as f64;
        !messages.values.is_empty()
            && messages.values.is_sorted()
            && reductions.growth() < allowance
    }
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
        let uptime = |reading: Option<&Reading>| reading.map_or(0, |reading| reading.vitals.uptime);
        let micros = uptime(readings.last()).saturating_sub(uptime(readings.first()));
        let values: Option<_> = readings.iter().map(value).collect();
        Series {
            values: values.unwrap_or_default(),
            seconds: micros as f64 / 1e6,
        }
    }

    fn growth(&self) -> f64 {
        match self.values[..] {
            [first, .., last] => last as f64 - first as f64,
            _ => 0.0,
        }
    }

    fn per_second(&self) -> f64 {
        self.growth() / self.seconds.max(1e-6)
    }

    /// Returns the least value, or 0 for an empty series.
    fn least(&self) -> u64 {
        self.values.iter().copied().min().unwrap_or(0)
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
        never_falls
            || has_risen.is_some_and(|(early, late)| *late as f64 > CLEAR_RISE * *early as f64)
    }
}
