//! Large heaps, long mailboxes, long runs and rises of binaries, which fall between two samples.

use serde::Deserialize;

use super::finding::{Problem, SpikeKind};
use super::group::Group;
use super::sample::{self, Sample};
use crate::term::{Term, from_term};

/// How many spikes one inspection keeps.
const MOST: usize = 50;

/// What `script/spikes.erl` sends.
#[derive(Deserialize)]
struct Event {
    event: SpikeKind,
    amount: u64,
    group: sample::Group,
}

/// Collects spikes, and filters out the events about processes that are large all the time.
#[derive(Debug, Default)]
pub(super) struct Spikes {
    /// For each of the last two samples, the pid, the bytes and the mailbox length of each process
    /// that the sample lists.
    samples: Vec<Vec<(Term, u64, u64)>>,
    /// The pid and the name of each process that the last sample lists. The name is used if a
    /// process exits before the probe can describe its spike.
    names: Vec<(Term, Term)>,
    /// The spikes that `take` has not returned yet.
    kept: Vec<Problem>,
}

impl Spikes {
    pub(super) fn remember(&mut self, sample: &Sample) {
        let sizes = sample.processes.iter();
        let sizes = sizes.map(|it| (Term::Pid(it.pid.clone()), it.memory, it.message_queue_len));
        self.samples.insert(0, sizes.collect());
        self.samples.truncate(2);
        let names = sample.processes.iter();
        let names = names.map(|it| (Term::Pid(it.pid.clone()), it.name.clone()));
        self.names = names.collect();
    }

    /// Converts an event from the node into a problem. Returns `None` if the process already had at
    /// least half of the reported heap size or mailbox length in the last two samples, because then
    /// it is not a spike.
    pub(super) fn read(&self, term: &Term) -> Option<Problem> {
        let Event {
            event,
            amount,
            mut group,
        } = from_term(term).ok()?;
        let known = self.names.iter().find(|it| it.0 == group.example.id);
        group.example.name = group.example.name.or(known.map(|it| it.1.clone()));
        let was_large = |sample: &Vec<(Term, u64, u64)>| {
            let its = sample.iter().find(|it| it.0 == group.example.id);
            its.is_some_and(|(_, bytes, messages)| match event {
                SpikeKind::LargeHeap => *bytes >= amount / 2,
                SpikeKind::LongMessageQueue => *messages >= amount / 2,
                SpikeKind::LongSchedule | SpikeKind::Binaries => false,
            })
        };
        let is_steady = !self.samples.is_empty() && self.samples.iter().all(was_large);
        (!is_steady).then(|| Problem::Spike {
            event,
            amount,
            process: Group::of(&group),
        })
    }

    /// Stores a spike. It replaces an earlier spike of the same process and type.
    pub(super) fn keep(&mut self, spike: Problem) {
        let key = |it: &Problem| match it {
            Problem::Spike { event, process, .. } => Some((*event, process.example.pid.clone())),
            _ => None,
        };
        // Keep the earlier spike if the new one has no stack. The event for a process's last
        // garbage collection may arrive after it has exited, when the probe cannot describe it.
        let is_gone = matches!(&spike, Problem::Spike { process, .. } if process.stack.is_empty());
        match self.kept.iter().position(|it| key(it) == key(&spike)) {
            Some(at) if !is_gone => self.kept[at] = spike,
            None if self.kept.len() < MOST => self.kept.push(spike),
            _ => {}
        }
    }

    pub(super) fn take(&mut self) -> Vec<Problem> {
        std::mem::take(&mut self.kept)
    }
}
