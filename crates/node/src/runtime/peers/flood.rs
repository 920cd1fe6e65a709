//! Recognizes a peer that floods us with small messages.
//!
//! A BEAM writes each message separately, and each write wakes the reader, which costs far more
//! than the message. During a flood the reader therefore pauses, and takes several at once.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// How long the reader's thread sleeps. Linux adds up to 50 µs.
pub(super) const PAUSE: Duration = Duration::from_micros(50);
/// The longest time between two reads of a flood, without the pause. A thread that has other work
/// takes longer, and so does not pause.
const GAP: Duration = Duration::from_micros(40);
/// A read of this many bytes is worth waking for.
const LARGE: usize = 4 * 1024;
/// How many reads in a row are a flood.
const READS: u8 = 16;

/// Shows each flooded reader of a runtime whether any connection has sent something.
///
/// The number is odd after a write, until a reader has seen it. Only the first write changes it,
/// because a store for each call would move it between the caches of all cores.
#[derive(Debug, Default)]
pub(in crate::runtime) struct Writes(AtomicU64);

impl Writes {
    pub(super) fn note(&self) {
        if self.0.load(Ordering::Relaxed).is_multiple_of(2) {
            self.0.fetch_or(1, Ordering::Relaxed);
        }
    }

    /// Returns a number that is greater than the last one if there was a write in between.
    fn generation(&self) -> u64 {
        let even = self.0.load(Ordering::Relaxed).next_multiple_of(2);
        self.0.fetch_max(even, Ordering::Relaxed);
        even
    }
}

/// Counts small reads in quick succession.
#[derive(Debug, Default)]
pub(super) struct Flood {
    last: Option<Instant>,
    reads: u8,
    /// The last [`Writes::generation`] that this reader has seen.
    generation: u64,
}

impl Flood {
    /// Notes a read of `length` bytes.
    pub(super) fn note_read(&mut self, length: usize, now: Instant) {
        let is_quick = self.last.replace(now).is_some_and(|last| now - last < GAP);
        self.reads = if is_quick && length < LARGE {
            self.reads.saturating_add(1)
        } else {
            0
        };
    }

    /// Notes a pause, which does not count as time between two reads.
    pub(super) fn note_pause(&mut self, length: Duration) {
        self.last = self.last.map(|last| last + length);
    }

    /// Returns whether to pause now. A write on any connection restarts the count of reads, because
    /// its reply may follow.
    pub(super) fn should_pause(&mut self, writes: &Writes) -> bool {
        if self.reads < READS {
            return false;
        }
        let generation = writes.generation();
        if std::mem::replace(&mut self.generation, generation) != generation {
            self.reads = 0;
        }
        self.reads >= READS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many of 1,000 reads of `length` bytes, `micros` apart, are followed by a pause.
    fn pauses(length: usize, micros: u64) -> usize {
        let (mut flood, mut now) = (Flood::default(), Instant::now());
        let mut pauses = 0;
        for _ in 0..1000 {
            now += Duration::from_micros(micros);
            flood.note_read(length, now);
            if flood.should_pause(&Writes::default()) {
                now += 2 * PAUSE;
                flood.note_pause(2 * PAUSE);
                pauses += 1;
            }
        }
        pauses
    }

    #[test]
    fn only_small_and_quick_reads_are_a_flood() {
        assert_eq!(pauses(60, 10), 1000 - usize::from(READS));
        assert_eq!(pauses(60, 50), 0);
        assert_eq!(pauses(LARGE, 10), 0);
    }

    #[test]
    fn one_slow_read_stops_the_pauses() {
        let (mut flood, now) = (Flood::default(), Instant::now());
        (0..100).for_each(|_| flood.note_read(60, now));
        assert!(flood.should_pause(&Writes::default()));
        flood.note_pause(PAUSE);
        flood.note_read(60, now + PAUSE + GAP);
        assert!(!flood.should_pause(&Writes::default()));
    }

    #[test]
    fn a_write_interrupts_the_pauses_of_each_flooded_reader() {
        let (writes, now) = (Writes::default(), Instant::now());
        let mut floods = [Flood::default(), Flood::default()];
        for _ in 0..3 {
            for flood in &mut floods {
                (0..100).for_each(|_| flood.note_read(60, now));
                assert!(flood.should_pause(&writes));
            }
            writes.note();
            for flood in &mut floods {
                assert!(!flood.should_pause(&writes));
            }
        }
    }
}
