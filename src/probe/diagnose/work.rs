//! Judges where the CPU time goes, and what fails.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{Judged, REDUCTIONS_OF_A_READING};
use crate::probe::account::{Errors, Kind};
use crate::probe::activity::Activity;
use crate::probe::finding::Problem;
use crate::probe::group::Group;
use crate::probe::load::Load;
use crate::probe::measurements::{CrashLoop, Measurements, Reading};
use crate::probe::name::{ProcessRef, name, opaque, process_ref, sleeps};
use crate::probe::rank::NOTABLE_COLLECTION;
use crate::probe::work::{Work, WorkState};
use crate::term::Term;

/// Schedulers are overloaded if new work had to wait for them in more than this share of the
/// readings. A burst or a pause of the host affects fewer readings.
const MOSTLY_DELAYED: f64 = 0.75;

/// The average utilization from which the schedulers count as full. At this level, processes begin
/// to queue for them.
const FULL: f64 = 0.8;

/// The share of one scheduler from which work is reported as busy. A process that never waits uses
/// at least this much, even on a shared host.
const SPINNING: f64 = 0.7;

/// The minimum share of the node's work that a kind of process must do to be named as busy.
const BUSY_SHARE: f64 = 0.2;

/// The minimum reductions per second for which a kind of process is named as busy. With fewer, it
/// cannot fill a scheduler, except in native code.
const BUSY_REDUCTIONS: u64 = 10_000;

/// The minimum share of the node's work that a single process must do to be reported as busy.
const MOST_OF_THE_WORK: f64 = 0.6;

/// The minimum load, as a number of busy schedulers, at which a process is reported for computing a
/// lot. A lower load delays no other process.
const LITTLE_WORK: f64 = 0.1;

/// The minimum reductions per second at which a process is reported for computing a lot.
/// `LITTLE_WORK` alone is not enough, because the probe itself can take a tenth of a scheduler.
const MANY_REDUCTIONS: u64 = 1_000_000;

/// The size of a process, in bytes, from which the VM collects its garbage on a dirty CPU
/// scheduler.
const DIRTY_COLLECTION: u64 = 1 << 20;

/// The number of separate bursts of work from which a process counts as working steadily. It also
/// counts if it works in each quarter of the inspection.
const STEADY: usize = 3;

/// A process that uses at least this share of one scheduler counts as slow because of its own work,
/// and not because other processes take its CPU time.
const STARVED_SHARE: f64 = 0.25;

/// The number of queued processes per scheduler from which the run queues count as long. The
/// receiver of each message must then wait for all of them before it runs.
const LONG_RUN_QUEUE: u64 = 20;

/// The share of scheduling periods with CPU throttling from which a container is reported. At this
/// level, throttling delays most requests.
const OFTEN_THROTTLED: f64 = 0.25;

/// The minimum number of crashes in one inspection for a finding. Fewer crashes may come from
/// isolated bad requests.
const MANY_CRASHES: f64 = 3.0;

/// The minimum number of crashes per second for a finding. A lower rate is normal for a public
/// server.
pub(super) const FREQUENT_CRASHES: f64 = 0.5;

/// The minimum number of logged errors per second that is worth reporting. Many healthy
/// applications log errors at a lower rate.
pub(super) const FREQUENT_EVENTS: f64 = 1.0;

pub(super) fn judge(seen: &Measurements, load: &Load) -> Vec<Judged> {
    let is_starved = |pool: &&str| is_delayed(seen, pool);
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

    let throttled = load
        .account
        .throttled
        .filter(|share| *share >= OFTEN_THROTTLED);
    let throttled = throttled.map(|share| Problem::Throttled { share });
    let waits = load.account.work.iter().filter_map(long_wait);
    let busy = busy(seen, load).or_else(|| busy_process(seen, load));
    let observations = busy.into_iter().chain(throttled).chain(waits);
    let failing = load.account.errors.iter().filter_map(|it| errors(load, it));
    let judged = findings.chain(observations.map(|it| (it, false)));
    judged.chain(failing).collect()
}

fn is_delayed(seen: &Measurements, pool: &str) -> bool {
    let readings = seen.readings.iter();
    let delayed = readings.filter(|it| it.delayed.iter().any(|one| one.as_str() == pool));
    delayed.count() as f64 > MOSTLY_DELAYED * seen.readings.len() as f64
}

fn is_full(load: &Load) -> bool {
    let all = &load.schedulers;
    !all.is_empty() && all.iter().sum::<f64>() >= FULL * all.len() as f64
}

/// Returns whether the normal schedulers are full, and their run queues were long in most readings.
/// Even a server that mostly waits is then slow, because each process that it depends on must first
/// wait for a scheduler.
pub(super) fn is_congested(seen: &Measurements, load: &Load) -> bool {
    let count = load.schedulers.len();
    let is_long = |reading: &&Reading| {
        let queues = reading.vitals.run_queues.iter().take(count);
        queues.copied().fold(0, u64::saturating_add) >= LONG_RUN_QUEUE * count as u64
    };
    is_full(load) && 2 * seen.readings.iter().filter(is_long).count() > seen.readings.len()
}

/// Returns the entries of the account's `work` whose processes wait for a socket, a port or another
/// node.
pub(super) fn waiting(load: &Load) -> impl Iterator<Item = &Work> {
    let all = load.account.work.iter();
    all.filter(|it| it.state != WorkState::Running)
}

/// Returns whether a process may be waiting for something other than a scheduler, such as a reply,
/// a timer or a socket. More CPU time would not help such a process.
fn waits_for_other(seen: &Measurements, load: &Load, activity: &Activity) -> bool {
    let is_in_own_receive = activity.own_frame.as_ref() == activity.stack.first();
    let frame = activity.application_frame();
    let is_outside = waiting(load).any(|it| {
        it.processes.example.is_same(&activity.to_ref())
            || frame.is_some() && it.processes.application_frame == frame
    });
    seen.is_stuck(&activity.id)
        || activity.wait.is_some()
        || sleeps(&activity.stack)
        || is_in_own_receive
        || is_outside
}

/// Returns the type of scheduler (`normal`, `dirty_cpu` or `dirty_io`) that process `id` has to
/// wait for because other work fills those schedulers. Returns `None` if it is not delayed that
/// way.
pub(super) fn lacked_scheduler(seen: &Measurements, load: &Load, id: &Term) -> Option<String> {
    let activities = || seen.looks.iter().filter_map(|look| look.get(id));
    let mut readiness = seen.gauge(id, |it| it.is_ready.into()).values;
    readiness.extend(activities().map(|it| u64::from(it.is_ready())));
    let is_ready = 2 * readiness.iter().sum::<u64>() > readiness.len() as u64;
    let activity = seen.looks[1].get(id)?;
    // If the process was mostly waiting rather than runnable, blame the schedulers only if it runs
    // no application code or the run queues are long. Application code may wait for anything.
    let may_be_delayed = activity.own_frame.is_none() || is_congested(seen, load);
    if !is_ready && (!may_be_delayed || waits_for_other(seen, load, activity)) {
        return None;
    }
    // To tell whether the process needs a dirty scheduler, look for its top function among the
    // running processes. Also compare their top stack frames, because the stack of a process in a
    // dirty NIF may begin with the caller of that NIF.
    let top = &activity.stack.first()?.0;
    let mut running = seen.after.running.iter();
    let is_there =
        running.any(|it| it.name == *top || it.stack.first().is_some_and(|it| it.0 == *top));
    let dirty = ["dirty_cpu", "dirty_io"].into_iter();
    if let Some(pool) = dirty.filter(|_| is_there).find(|it| is_delayed(seen, it)) {
        return Some(pool.to_owned());
    }
    let reductions = seen.gauge(id, |it| it.reductions).per_second() as u64;
    let is_starved = is_full(load) || is_delayed(seen, "normal");
    (is_starved && !is_slow_by_itself(load, reductions)).then(|| "normal".to_owned())
}

pub(super) fn is_slow_by_itself(load: &Load, reductions_per_second: u64) -> bool {
    let share = load.account.share_of_work(reductions_per_second);
    share * load.schedulers.iter().sum::<f64>() >= STARVED_SHARE
}

fn running(load: &Load) -> impl Iterator<Item = &Work> {
    let all = load.account.work.iter();
    all.filter(|it| it.state == WorkState::Running)
}

/// Returns the functions that have a large share of the work, the largest first.
///
/// On full schedulers, a process that has only been woken is seen as runnable as often as one that
/// computes. The reductions therefore decide which processes count: those of the busiest kind, or
/// short-lived tasks if processes that have exited did more of the work.
fn hot_functions(load: &Load) -> Vec<Work> {
    let (account, leader) = (&load.account, busiest(load).into_iter().next());
    let exited = account.exited_share.unwrap_or(0.0);
    let leader = leader.filter(|it| account.share_of_work(it.reductions_per_second) > exited);
    let works = |work: &Work| {
        let mut kinds = account.kinds.iter();
        let kind = kinds.find(|it| it.group.name == work.processes.name);
        kind.is_none_or(|it| account.share_of_work(it.reductions_per_second) >= BUSY_SHARE / 2.0)
    };
    let weight = |work: &Work| match &leader {
        Some(kind) if kind.group.name != work.processes.name => 0.0,
        None if exited >= BUSY_SHARE => work.new_reductions,
        None if !works(work) => 0.0,
        _ => work.average,
    };
    let least = BUSY_SHARE * running(load).map(weight).sum::<f64>();
    let hot = running(load).filter(|it| weight(it) > least);
    let mut hot: Vec<Work> = hot.cloned().collect();
    hot.sort_by(|a, b| weight(b).total_cmp(&weight(a)));
    hot
}

/// Returns the kinds of process that do much of the node's work, the busiest first. The example of
/// each kind is a process that was seen running, if there is one.
fn busiest(load: &Load) -> Vec<Kind> {
    let is_busy = |kind: &&Kind| {
        let rate = kind.reductions_per_second;
        rate >= BUSY_REDUCTIONS && load.account.share_of_work(rate) >= BUSY_SHARE
    };
    let at_work = |kind: &Kind| {
        let mut all = running(load).map(|it| &it.processes);
        let seen = all.find(|it| it.name == kind.group.name);
        load.narrowed(&Kind {
            group: Group {
                count: kind.group.count,
                ..seen.unwrap_or(&kind.group).clone()
            },
            ..kind.clone()
        })
    };
    let mut kinds: Vec<Kind> = load
        .account
        .kinds
        .iter()
        .filter(is_busy)
        .map(at_work)
        .collect();
    kinds.sort_by_key(|kind| Reverse(kind.reductions_per_second));
    kinds
}

/// Returns whether the diagnosis may name a kind of process, or one process, as the cause of busy
/// schedulers.
pub(super) fn blames_a_kind(seen: &Measurements, load: &Load) -> bool {
    load.schedulers.iter().sum::<f64>() >= SPINNING && !busiest(load).is_empty()
        || busy_process(seen, load).is_some()
}

/// Returns the kinds of process that worked steadily during the inspection. Each kind maps to the
/// names of its processes that did so.
pub(super) fn steady(seen: &Measurements) -> BTreeMap<String, BTreeSet<String>> {
    let is_steady = |id: &&Term| {
        let values = seen.gauge(id, |it| it.reductions).values;
        let works = |pair: &[u64]| pair[1].saturating_sub(pair[0]) > 2 * REDUCTIONS_OF_A_READING;
        let busy: Vec<bool> = values.windows(2).map(works).collect();
        let has_work =
            |at: usize| busy[at * busy.len() / 4..(at + 1) * busy.len() / 4].contains(&true);
        let bursts = busy.split(|it| !it).filter(|it| !it.is_empty());
        (0..4).all(has_work) || bursts.count() >= STEADY
    };
    let kinds = seen.after.kinds.iter().filter_map(|kind| {
        let name_of = |id: &Term| {
            let mut all = seen.after.processes.iter();
            let process = all.find(|it| matches!(id, Term::Pid(pid) if *pid == it.pid));
            name(process.map_or(&kind.group.name, |it| &it.name))
        };
        let names: BTreeSet<_> = kind.busiest.iter().filter(is_steady).map(name_of).collect();
        (!names.is_empty()).then(|| (name(&kind.group.name), names))
    });
    kinds.collect()
}

/// Returns a problem if a process waited in the same function of the application whenever the probe
/// checked.
///
/// Running processes are skipped, because `busy` reports them. Processes without application code
/// are skipped too, because an idle library may wait on its socket.
fn long_wait(work: &Work) -> Option<Problem> {
    let is_own = work.processes.application_frame.is_some();
    let waits = work.is_lasting && is_own && work.state != WorkState::Running;
    waits.then(|| Problem::LongWait { work: work.clone() })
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
            busiest.map(|kind| kind.group).collect()
        } else {
            load.account.running.clone()
        },
        work: match pool {
            "normal" => hot_functions(load),
            _ => Vec::new(),
        },
    }
}

/// A process that never waits fills one scheduler, but may move between several.
fn busy(seen: &Measurements, load: &Load) -> Option<Problem> {
    let schedulers: f64 = load.schedulers.iter().sum();
    let (account, kind) = (&load.account, busiest(load).into_iter().next());
    let mut shares = load
        .processes
        .iter()
        .map(|it| account.share_of_work(it.reductions_per_second));
    // Treat the processes that have exited like one process. A series of short tasks keeps a
    // scheduler as busy as a single process that never waits.
    let spins = shares.any(|it| it * schedulers >= SPINNING)
        || account
            .exited_share
            .is_some_and(|it| it * schedulers >= SPINNING);
    let cpu_times = [&seen.before, &seen.after].map(|sample| sample.system.value()?.cpu_time);
    let cpu_millis = cpu_times[1].zip(cpu_times[0]);
    let cpu_millis = cpu_millis.and_then(|(after, before)| after.checked_sub(before));
    (schedulers >= SPINNING && (is_full(load) || spins)).then(|| Problem::Busy {
        schedulers,
        cores: cpu_millis.map(|millis| millis as f64 / 1000.0 / load.interval_seconds),
        share: account.share_of_work(kind.as_ref().map_or(0, |it| it.reductions_per_second)),
        processes: kind,
        exited_share: account.exited_share,
        work: hot_functions(load),
        is_delaying: false,
    })
}

fn busy_process(seen: &Measurements, load: &Load) -> Option<Problem> {
    let leader = load
        .processes
        .iter()
        .max_by_key(|it| it.reductions_per_second)?;
    let (rate, schedulers) = (leader.reductions_per_second, load.schedulers.iter().sum());
    let share = load.account.share_of_work(rate);
    let dirty_schedulers: f64 = seen.after.utilization_since(&seen.before)[1].iter().sum();
    let computes = rate >= MANY_REDUCTIONS && schedulers >= LITTLE_WORK;
    let collects = rate >= BUSY_REDUCTIONS
        && leader.memory >= DIRTY_COLLECTION
        && dirty_schedulers >= NOTABLE_COLLECTION;
    let work = running(load).find(|it| it.processes.example.has_pid(&load.node, &leader.pid));
    let is_probe = leader.name == "beamlink_probe";
    (share >= MOST_OF_THE_WORK && (computes || collects) && !is_probe).then(|| {
        Problem::BusyProcess {
            process: ProcessRef {
                node: load.node.clone(),
                pid: leader.pid.clone(),
                name: leader.name.clone(),
            },
            share,
            memory: leader.memory,
            schedulers,
            dirty_schedulers,
            function: work.map(|it| it.function.clone()),
        }
    })
}

fn errors(load: &Load, errors: &Errors) -> Option<Judged> {
    let crashes = errors.crashes_per_second * load.interval_seconds;
    let is_finding =
        crashes.round() >= MANY_CRASHES && errors.crashes_per_second >= FREQUENT_CRASHES;
    let is_remarkable = crashes > 0.0 || errors.events_per_second >= FREQUENT_EVENTS;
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
        callee: seen.callee.as_ref().map(|it| process_ref(it, None)),
        kinds: seen.kinds.iter().map(name).collect(),
    }
}

/// A node that is just starting Mnesia is apart for a moment, so it must be so in both samples.
fn partition(seen: &Measurements, load: &Load) -> Option<Problem> {
    let earlier = seen.before.mnesia_apart.as_ref()?;
    let mut apart = load.account.mnesia_apart.clone();
    apart.retain(|node| earlier.iter().any(|it| it.as_str() == node));
    (!apart.is_empty()).then_some(Problem::MnesiaPartition { apart })
}
