//! Judges where the CPU time goes, and what fails.

use std::cmp::Reverse;

use super::Verdict;
use crate::probe::account::{Errors, Kind};
use crate::probe::finding::Problem;
use crate::probe::load::Load;
use crate::probe::name::{name, opaque};
use crate::probe::observation::{CrashLoop, Observation};

pub(super) fn judge(seen: &Observation, load: &Load) -> Vec<Verdict> {
    let is_starved = |pool: &&str| {
        let readings = seen.readings.iter();
        let delayed = readings.filter(|it| it.delayed.iter().any(|one| one.as_str() == *pool));
        4 * delayed.count() > 3 * seen.readings.len()
    };
    let pools = ["normal", "dirty_cpu", "dirty_io"].into_iter();
    let starved = pools.filter(is_starved);
    let starved = starved.map(|pool| schedulers(load, pool, false));
    let loops = seen.restarts.crash_loops.iter().map(crash_loop);
    let unreadable = seen.restarts.unreadable.iter();
    let unreadable = unreadable.map(|supervisor| Problem::Unreadable {
        supervisor: supervisor.to_ref(),
    });
    let findings = starved.chain(loops).chain(unreadable);
    let findings = findings.chain(partition(seen, load)).map(|it| (it, true));

    let throttled = load.account.throttled.filter(|share| *share >= 0.25);
    let throttled = throttled.map(|share| Problem::Throttled { share });
    let observations = busy(load).into_iter().chain(throttled);
    let failing = load.account.errors.iter().filter_map(|it| errors(load, it));
    let verdicts = findings.chain(observations.map(|it| (it, false)));
    verdicts.chain(failing).collect()
}

fn busiest(load: &Load) -> Vec<&Kind> {
    let mut kinds: Vec<&Kind> = load.account.kinds.iter().collect();
    kinds.sort_by_key(|kind| Reverse(kind.reductions_per_second));
    let most = kinds.first().map_or(0, |kind| kind.reductions_per_second);
    kinds.retain(|kind| kind.reductions_per_second > most / 5);
    kinds
}

pub(super) fn schedulers(load: &Load, pool: &str, is_stuck: bool) -> Problem {
    let queues = &load.run_queues;
    let busiest = busiest(load).into_iter().take(3);
    Problem::Schedulers {
        pool: pool.to_owned(),
        queued: match pool {
            "dirty_cpu" => queues.dirty_cpu,
            "dirty_io" => queues.dirty_io,
            _ => queues.normal.iter().copied().fold(0, u64::saturating_add),
        },
        is_stuck,
        processes: if pool == "normal" && !is_stuck {
            busiest.map(|kind| kind.group.clone()).collect()
        } else {
            load.account.running.clone()
        },
    }
}

/// A process that never waits fills one scheduler, but may move between several.
fn busy(load: &Load) -> Option<Problem> {
    let schedulers: f64 = load.schedulers.iter().sum();
    let kind = busiest(load).into_iter().next();
    let kind = kind.filter(|kind| kind.reductions_per_second >= 10_000);
    let mut processes = load.processes.iter();
    let all = load.account.kinds.iter();
    let all: f64 = all.map(|kind| kind.reductions_per_second as f64).sum();
    let spins = processes.any(|it| it.reductions_per_second as f64 * schedulers >= 0.7 * all);
    let is_full = schedulers >= 0.8 * load.schedulers.len() as f64;
    (schedulers >= 0.7 && (is_full || spins)).then(|| Problem::Busy {
        schedulers,
        processes: kind.cloned(),
    })
}

fn errors(load: &Load, errors: &Errors) -> Option<Verdict> {
    let crashes = errors.crashes_per_second * load.interval_seconds;
    let is_finding = crashes.round() >= 3.0 && errors.crashes_per_second >= 0.5;
    let is_remarkable = crashes > 0.0 || errors.events_per_second >= 1.0;
    let errors = errors.clone();
    is_remarkable.then_some((Problem::Errors { errors }, is_finding))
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

/// A node that is just starting Mnesia is apart for a moment, so it must be so in both samples.
fn partition(seen: &Observation, load: &Load) -> Option<Problem> {
    let earlier = seen.before.mnesia_apart.as_ref()?;
    let mut apart = load.account.mnesia_apart.clone();
    apart.retain(|node| earlier.iter().any(|it| it.as_str() == node));
    (!apart.is_empty()).then_some(Problem::MnesiaPartition { apart })
}
