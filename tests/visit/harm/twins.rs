//! Two nodes with the same extreme, of which only one is visited, and the checks that compare them.

use std::time::{Duration, Instant};

use interop::{AskError, BeamNode, BeamOptions, Missing, Otp};

use super::commands::Budget;
use super::quota::Quota;
use crate::visit::ground::{LIMIT, PEER, Target};

/// The share of a core, in percent, that a node with the extreme `quota` gets.
const QUOTA: u32 = 15;

/// What `Fixture.Meter.read/0` returns, and the number of log events.
#[derive(Debug, Clone, Copy, Default)]
struct Reading {
    bytes: i64,
    peak_bytes: i64,
    cpu_millis: i64,
    hold_millis: i64,
    events: i64,
}

/// An initial call, the number of its processes, the words of their heaps and of the largest.
type Heaps = (String, i64, i64, i64);

/// A heap may have so many words more than its twin, which is one step of a small heap's growth.
const HEAP_STEP: i64 = 4000;

pub(super) struct Twins {
    _quotas: Vec<Quota>,
    pub(super) visited: Target,
    twin: BeamNode,
    pub(super) extreme: String,
    /// The number of processes and tables.
    pub(super) size: i64,
    /// What the manual adds to the peak of `inspect` and `top` on this node.
    pub(super) copied_bytes: i64,
    last: [Reading; 2],
    /// The heaps of the visited node before its first visit.
    unvisited_heaps: Vec<Heaps>,
    /// The greatest budget for the peak so far. The kernel remembers the peak of the whole run.
    peak_budget: i64,
}

/// Before OTP 26.2, the probe copies one dictionary at a time, of up to this many bytes.
const DICTIONARY: i64 = 64_000_000;

fn settings(options: BeamOptions<'static>) -> BeamOptions<'static> {
    options.erl("+S 2:2")
}

fn read(node: &mut BeamNode) -> Result<Reading, AskError> {
    let figures = node.ask("Fixture.Meter.read() ++ [Fixture.Failing.events()]")?;
    let [bytes, peak_bytes, cpu_millis, hold_millis, events] =
        serde_json::from_str(&figures).unwrap();
    Ok(Reading {
        bytes,
        peak_bytes,
        cpu_millis,
        hold_millis,
        events,
    })
}

fn heaps(node: &mut BeamNode) -> Result<Vec<Heaps>, AskError> {
    Ok(serde_json::from_str(&node.ask("Fixture.Extreme.heaps()")?).unwrap())
}

/// Returns whether a kind's heaps are not clearly larger than on the twin. Equal processes can
/// differ by an old heap, because they collect their garbage at other moments.
fn is_like_twin((.., own_sum, own_largest): &Heaps, (.., sum, largest): &Heaps) -> bool {
    *own_largest <= 2 * largest + HEAP_STEP && *own_sum <= sum + sum / 4 + largest + HEAP_STEP
}

fn has_not_grown((.., own_sum, own_largest): &Heaps, (.., sum, largest): &Heaps) -> bool {
    *own_largest <= largest + HEAP_STEP && *own_sum <= sum + HEAP_STEP
}

/// Describes the kinds of process that have lost members, or have both grown since before the first
/// visit and become larger than on the twin. The twin alone is no measure: a supervisor that has
/// started 20,000 children has between 590,000 and 1,200,000 words, by chance.
fn changed_kinds(own: &[Heaps], unvisited: &[Heaps], twin: &[Heaps]) -> Vec<String> {
    let compare = |expected @ (kind, count, ..): &Heaps| {
        let found = own.iter().find(|heaps| heaps.0 == *kind);
        let before = unvisited.iter().find(|heaps| heaps.0 == *kind);
        let is_same = found.is_some_and(|found @ (_, own_count, ..)| {
            let is_as_before = before.is_some_and(|before| has_not_grown(found, before));
            own_count >= count && (is_as_before || is_like_twin(found, expected))
        });
        (!is_same).then(|| format!("{found:?}, but the twin has {expected:?}"))
    };
    twin.iter().filter_map(compare).collect()
}

impl Twins {
    pub(super) fn start(otp: &Otp, extreme: &str) -> Result<Twins, Missing> {
        let mut visited = Target::with(otp, PEER, settings)?;
        let mut twin = BeamNode::start(settings(visited.beam_options("twin@localhost")))?;
        std::thread::scope(|scope| {
            for node in [&mut visited.beam, &mut twin] {
                scope.spawn(move || node.value(&format!("Fixture.Extreme.start(:{extreme})")));
            }
        });
        // The twin is asked as well, so that both nodes have the same garbage.
        let [unvisited_heaps, _] = [&mut visited.beam, &mut twin].map(|node| heaps(node).unwrap());
        let size = "length(Process.list()) + length(:ets.all())";
        let (mut quotas, mut sizes) = (Vec::new(), Vec::new());
        for node in [&mut visited.beam, &mut twin] {
            sizes.push(node.value(size).parse().unwrap());
            node.value("Fixture.Meter.start()");
            if extreme == "quota" {
                let pid = node.value("String.to_integer(System.pid())");
                quotas.push(Quota::set(pid.parse().unwrap(), QUOTA)?);
            }
        }
        let one_key = "Process.info(self(), {:dictionary, :key})";
        let copies = extreme == "dictionary" && twin.ask(one_key).is_err();
        Ok(Twins {
            copied_bytes: if copies { DICTIONARY } else { 0 },
            _quotas: quotas,
            last: [&mut visited.beam, &mut twin].map(|node| read(node).unwrap()),
            unvisited_heaps,
            extreme: extreme.to_owned(),
            size: sizes[0],
            peak_budget: 0,
            visited,
            twin,
        })
    }

    /// Waits until the node has no visitor, and has had time to clean up.
    pub(super) fn settle(&mut self) -> Result<(), AskError> {
        let begin = Instant::now();
        while self.visited.beam.ask("Node.list(:hidden)")? != "[]" {
            assert!(begin.elapsed() < LIMIT, "the node still has a visitor");
            self.twin.ask("Node.list(:hidden)")?;
            std::thread::sleep(Duration::from_millis(200));
        }
        std::thread::sleep(Duration::from_millis(300));
        Ok(())
    }

    /// Returns what the visited node has used beyond its twin since the previous call, and whether
    /// that is within `budget`. Its times are those of an idle machine, so they grow as much as the
    /// twin has been slowed down meanwhile.
    pub(super) fn compare(&mut self, budget: Budget) -> Result<(String, bool), AskError> {
        let now @ [own, twin] = [read(&mut self.visited.beam)?, read(&mut self.twin)?];
        let [own_before, twin_before] = std::mem::replace(&mut self.last, now);
        let twin_cpu = twin.cpu_millis - twin_before.cpu_millis;
        let cpu = own.cpu_millis - own_before.cpu_millis - twin_cpu;
        let (peak, hold) = (
            own.peak_bytes - twin.peak_bytes,
            own.hold_millis - twin.hold_millis,
        );
        let events = own.events - own_before.events;
        self.peak_budget = self.peak_budget.max(budget.peak_bytes);
        let pace: i64 = self.twin.ask("Fixture.Meter.pace()")?.parse().unwrap();
        let allowed = budget.cpu_millis + events * budget.event_micros / 1000;
        // The same work does not take two nodes the same time, and they are not held at once.
        let cpu_budget = allowed * pace / 100 + twin_cpu / 2;
        let hold_budget = budget.hold_millis * pace / 100 + twin.hold_millis;
        let (peak_mb, budget_mb) = (peak / 1_000_000, self.peak_budget / 1_000_000);
        let text = format!(
            "CPU {cpu} of {cpu_budget} ms, peak {peak_mb} of {budget_mb} MB, hold {hold} of \
             {hold_budget} ms, pace {pace}%, {events} log events"
        );
        let is_within = cpu <= cpu_budget && peak <= self.peak_budget && hold <= hold_budget;
        Ok((text, is_within))
    }

    /// Returns the memory of both nodes, and whether the visited one has at most 10 MB or 5% more,
    /// and the same processes with the same heaps. After a trace session, the VM's own cleaner
    /// keeps its heap for a minute.
    pub(super) fn compare_memory(&mut self) -> Result<(String, bool), AskError> {
        let begin = Instant::now();
        loop {
            let (own, twin) = (
                read(&mut self.visited.beam)?.bytes,
                read(&mut self.twin)?.bytes,
            );
            let (own_heaps, twin_heaps) = (heaps(&mut self.visited.beam)?, heaps(&mut self.twin)?);
            let changed = changed_kinds(&own_heaps, &self.unvisited_heaps, &twin_heaps);
            let is_within = own - twin <= (twin / 20).max(10_000_000) && changed.is_empty();
            if is_within || begin.elapsed() > Duration::from_secs(70) {
                let text = format!("{} MB, the twin {} MB", own / 1_000_000, twin / 1_000_000);
                return Ok(([vec![text], changed].concat().join("; "), is_within));
            }
            std::thread::sleep(Duration::from_millis(500));
        }
    }
}

#[test]
fn a_heap_is_harmed_if_it_has_grown_beyond_its_twin() {
    let (small, large) = (590_619, 1_196_389);
    let supervisor = |words| [("supervisor".to_owned(), 1, words, words)];
    for (before, after, twin, is_harmed) in [
        (small, small, small, false),
        (large, large, small, false),
        (small, large, large, false),
        (small, large, small, true),
        (large, 2 * large, small, true),
    ] {
        let changed = changed_kinds(&supervisor(after), &supervisor(before), &supervisor(twin));
        assert_eq!(!changed.is_empty(), is_harmed, "{before}, {after}, {twin}");
    }
}
