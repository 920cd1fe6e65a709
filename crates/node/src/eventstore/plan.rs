//! Decides the next step of an append from what the stream contains. It does no I/O.
//!
//! Each request names the exact version at which its events belong. So a request that arrives twice is written once, and its events
//! can be in one place only.

use std::fmt;
use std::ops::Range;

/// The state in which a stream must be for an append to succeed.
///
/// ```
/// use beamlink::eventstore::Expected;
///
/// // `Store::version` returns such options.
/// assert_eq!(Expected::from(Some(3)), Expected::Version(3));
/// assert_eq!(Expected::from(None), Expected::NoStream);
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Expected {
    /// Any state.
    Any,
    /// The stream has no events.
    NoStream,
    /// The stream has at least one event.
    Exists,
    /// The last event has this version. The first event of a stream has version 0.
    Version(u64),
}

impl From<Option<u64>> for Expected {
    fn from(version: Option<u64>) -> Expected {
        version.map_or(Expected::NoStream, Expected::Version)
    }
}

impl fmt::Display for Expected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Expected::Any => f.write_str("any version"),
            Expected::NoStream => f.write_str("no stream"),
            Expected::Exists => f.write_str("an existing stream"),
            Expected::Version(version) => write!(f, "version {version}"),
        }
    }
}

/// What an append does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Send all events but the first `skip`. The first one that is sent gets the version `at`.
    Send { at: u64, skip: usize },
    /// All events are stored, and the last one has this version.
    Done(u64),
    /// The stream is not as expected, and contains none of the events.
    WrongVersion,
    /// This number of events is stored, and another event follows them.
    Partial(usize),
}

/// The state of one append.
#[derive(Debug)]
pub(super) struct Plan<'a> {
    expected: Expected,
    ids: Vec<&'a str>,
    /// The version of the first event, once it is fixed.
    first: Option<u64>,
    /// Whether a request for this place was sent.
    is_sent: bool,
}

impl<'a> Plan<'a> {
    /// `pending` is the version for which an earlier call has sent the first event, if the outcome
    /// of that call is unknown.
    pub(super) fn new(expected: Expected, ids: Vec<&'a str>, pending: Option<u64>) -> Plan<'a> {
        let first = match expected {
            Expected::NoStream => Some(0),
            Expected::Version(version) => Some(version.saturating_add(1)),
            Expected::Any | Expected::Exists => pending,
        };
        Plan {
            expected,
            ids,
            first,
            is_sent: pending.is_some() && pending == first,
        }
    }

    fn is_exact(&self) -> bool {
        matches!(self.expected, Expected::NoStream | Expected::Version(_))
    }

    /// Returns the versions at which a stream of `length` events may contain the events already.
    pub(super) fn place(&self, length: u64) -> Range<u64> {
        let first = self.first.unwrap_or(length).min(length);
        first..first.saturating_add(self.ids.len() as u64).min(length)
    }

    /// Decides by the ids that were `found` at [`Plan::place`]. A request cannot write any more
    /// once another event has its version, so nothing has to wait for an unanswered one.
    pub(super) fn next(&mut self, length: u64, found: &[&str]) -> Step {
        let first = self.first.unwrap_or(length);
        let pairs = self.ids.iter().zip(found);
        let stored = pairs.take_while(|(own, found)| own == found).count();
        let at = first.saturating_add(stored as u64);
        if stored == self.ids.len() {
            return Step::Done(at.saturating_sub(1));
        }
        if at != length {
            if stored > 0 {
                return Step::Partial(stored);
            }
            if self.is_exact() {
                return Step::WrongVersion;
            }
        }
        if self.expected == Expected::Exists && length == 0 {
            return Step::WrongVersion;
        }
        let first = Some(length - stored as u64);
        // Forget a sent request if the events move to a later version. That request named the old
        // version, which another event has taken, so it can no longer write anything.
        if self.first != first {
            self.is_sent = false;
        }
        self.first = first;
        Step::Send {
            at: length,
            skip: stored,
        }
    }

    /// Notes whether any request for the place of the last [`Step::Send`] may have been written.
    pub(super) fn set_sent(&mut self, is_sent: bool) {
        self.is_sent = is_sent;
    }

    /// Returns the version of the first event, if a request may have stored it or may still do so.
    pub(super) fn pending(&self) -> Option<u64> {
        self.first.filter(|_| self.is_sent)
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    const IDS: [&str; 3] = ["a", "b", "c"];

    /// Runs an append against a store that loses, delays and interrupts requests, while another
    /// client appends. The caller sometimes gives up and repeats it. Returns the last step, and the
    /// stream after all delayed requests have arrived.
    fn run(plan: &mut Plan<'_>, random: &mut StdRng) -> (Step, Vec<&'static str>) {
        let write = |stream: &mut Vec<_>, (at, ids): (u64, &[&'static str])| {
            let fits = stream.len() as u64 == at;
            stream.extend(ids.iter().copied().filter(|_| fits));
            fits
        };
        let mut stream = vec!["other"; random.random_range(0..3)];
        let mut delayed = Vec::new();
        let last = loop {
            let length = stream.len() as u64;
            let found: Vec<_> = plan.place(length).map(|at| stream[at as usize]).collect();
            let step = plan.next(length, &found);
            let Step::Send { at, skip } = step else {
                break step;
            };
            plan.set_sent(true);
            match random.random_range(0..8) {
                0 => break step,
                1 | 2 => stream.push("other"),
                3 => _ = delayed.pop().map(|request| write(&mut stream, request)),
                _ => {}
            }
            match random.random_range(0..3) {
                0 => delayed.push((at, &IDS[skip..])),
                1 => _ = write(&mut stream, (at, &IDS[skip..random.random_range(skip..=3)])),
                _ if write(&mut stream, (at, &IDS[skip..])) => {
                    break Step::Done(stream.len() as u64 - 1);
                }
                _ => {}
            }
            if random.random_ratio(1, 4) {
                *plan = Plan::new(plan.expected, IDS.to_vec(), plan.pending());
            }
        };
        for request in delayed {
            write(&mut stream, request);
        }
        (last, stream)
    }

    #[test]
    fn every_outcome_is_true_and_no_event_is_stored_twice() {
        let mut outcomes = std::collections::HashSet::new();
        for seed in 0..20_000 {
            let all = [
                Expected::Any,
                Expected::Exists,
                Expected::NoStream,
                Expected::Version(0),
            ];
            let expected = all[seed as usize % 4];
            let mut plan = Plan::new(expected, IDS.to_vec(), None);
            let (step, stream) = run(&mut plan, &mut StdRng::seed_from_u64(seed));
            outcomes.insert(std::mem::discriminant(&step));
            let count = stream.iter().filter(|id| **id != "other").count();
            let Some(first) = stream.iter().position(|id| *id != "other") else {
                assert!(!matches!(step, Step::Done(_) | Step::Partial(_)), "{seed}");
                continue;
            };
            assert!(IDS.starts_with(&stream[first..first + count]), "{seed}");
            let before = Expected::from((first as u64).checked_sub(1));
            match expected {
                Expected::Any => {}
                Expected::Exists => assert!(first > 0, "{seed}"),
                exact => assert_eq!(before, exact, "{seed}"),
            }
            match step {
                Step::Done(last) => assert_eq!((count, last), (3, first as u64 + 2), "{seed}"),
                Step::Partial(stored) => assert_eq!(stored, count, "{seed}"),
                Step::WrongVersion => panic!("{seed}: {stream:?}"),
                Step::Send { .. } => assert_eq!(plan.pending(), Some(first as u64), "{seed}"),
            }
        }
        assert_eq!(outcomes.len(), 4);
    }

    #[test]
    fn the_greatest_version_is_wrong() {
        let mut plan = Plan::new(Expected::Version(u64::MAX), IDS.to_vec(), None);
        assert!(plan.place(2).is_empty());
        assert_eq!(plan.next(2, &[]), Step::WrongVersion);
    }
}
