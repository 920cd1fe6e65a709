//! Recognizes a peer that floods us with small messages.
//!
//! A BEAM writes each message separately, and each write wakes the reader, which costs far more
//! than the message. During a flood the reader therefore pauses, and takes several at once.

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

/// Counts small reads in quick succession.
#[derive(Debug, Default)]
pub(super) struct Flood {
    last: Option<Instant>,
    reads: u8,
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

    pub(super) fn is_on(&self) -> bool {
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
            if flood.is_on() {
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
        assert!(flood.is_on());
        flood.note_pause(PAUSE);
        flood.note_read(60, now + PAUSE + GAP);
        assert!(!flood.is_on());
    }
}
