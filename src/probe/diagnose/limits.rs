//! Finds what is about to run out.

use std::cmp::Reverse;

use super::{Judged, Series};
use crate::probe::account::Usage;
use crate::probe::finding::{Problem, Resource};
use crate::probe::group::Group;
use crate::probe::load::Load;
use crate::probe::measurements::Measurements;
use crate::probe::name::Identity;

/// A limit is near if steady growth reaches it within this many seconds.
const SOON: f64 = 600.0;

/// The share of the process, port, atom or file descriptor limit from which its usage is reported
/// even without growth. One burst could use up the rest.
const NEARLY_FULL: f64 = 0.8;

/// The share of a limit from which fast growth is reported as an observation. Below it, a few
/// seconds of growth predict nothing: a node also grows like that while its clients reconnect.
const GROWTH_IS_NOTABLE: f64 = 0.05;

/// The share of a limit from which fast growth is a finding rather than an observation. At that
/// level, the growth has probably lasted for a while.
const GROWTH_IS_ALARMING: f64 = 0.25;

/// The share of a memory limit from which its usage is reported even without growth. It is higher
/// than `NEARLY_FULL`, because containers are sized so that most of their memory is used.
const MEMORY_NEARLY_FULL: f64 = 0.9;

/// The share of a memory limit from which fast growth is reported. It is this high because a
/// healthy node also grows quickly while it fills its caches.
const MEMORY_GROWTH_IS_ALARMING: f64 = 0.5;

pub(super) fn judge(seen: &Measurements, load: &Load) -> Vec<Judged> {
    let descriptors = load
        .account
        .descriptors
        .filter(|it| it.share() >= NEARLY_FULL);
    let descriptors = descriptors.map(|usage| Problem::Descriptors {
        usage,
        owners: load.account.port_owners.clone(),
    });
    let tables = (0..3).filter_map(|at| table(seen, load, at));
    let others = descriptors.into_iter().chain(memory(seen, load));
    tables.chain(others.map(|it| (it, true))).collect()
}

fn seconds_left(usage: Usage, series: &Series) -> Option<f64> {
    let (left, per_second) = (usage.limit.saturating_sub(usage.count), series.per_second());
    (per_second > 0.0).then(|| left as f64 / per_second)
}

fn table(seen: &Measurements, load: &Load, at: usize) -> Option<Judged> {
    let (resource, usage) = [
        (Resource::Processes, load.process_table),
        (Resource::Ports, load.port_table),
        (Resource::Atoms, load.atom_table),
    ][at];
    let series = Series::of(&seen.readings, |it| Some(it.vitals.counts[at].0));
    let seconds_left = seconds_left(usage, &series);
    let is_soon = series.grows() && seconds_left.is_some_and(|seconds| seconds < SOON);
    let spawner = seen.restarts.spawner.as_ref();
    let spawner = spawner.filter(|_| resource == Resource::Processes && series.grows());
    if usage.share()
        < if is_soon {
            GROWTH_IS_NOTABLE
        } else {
            NEARLY_FULL
        }
    {
        return None;
    }
    let problem = Problem::Limit {
        resource,
        usage,
        per_second: series.per_second(),
        seconds_left,
        spawner: spawner.map(Identity::to_ref),
        owners: match resource {
            Resource::Processes => most_numerous(load),
            Resource::Ports => load.account.port_owners.clone(),
            Resource::Atoms => Vec::new(),
        },
    };
    Some((problem, usage.share() >= GROWTH_IS_ALARMING))
}

fn most_numerous(load: &Load) -> Vec<Group> {
    let kinds = load.account.kinds.iter();
    let mut groups: Vec<Group> = kinds.map(|kind| kind.group.clone()).collect();
    groups.sort_by_key(|group| Reverse(group.count));
    groups.truncate(3);
    groups
}

/// Returns a problem if the container or the machine is about to run out of memory. If both are, it
/// reports the one with less free memory.
fn memory(seen: &Measurements, load: &Load) -> Option<Problem> {
    let series = Series::of(&seen.readings, |it| Some(it.vitals.memory?.total));
    let left = |usage| seconds_left(usage, &series).filter(|_| series.grows());
    let is_near = |usage: &Usage| {
        let is_soon = left(*usage).is_some_and(|seconds| seconds < SOON);
        usage.share() >= MEMORY_NEARLY_FULL || usage.share() >= MEMORY_GROWTH_IS_ALARMING && is_soon
    };
    let account = &load.account;
    let limits = [
        (account.container_memory, false),
        (account.machine_memory, true),
    ];
    let (usage, is_machine) = limits
        .into_iter()
        .filter_map(|(usage, is_machine)| Some((usage.filter(is_near)?, is_machine)))
        .min_by_key(|(usage, _)| usage.limit.saturating_sub(usage.count))?;
    Some(Problem::MemoryLimit {
        usage,
        seconds_left: left(usage),
        is_machine,
    })
}
