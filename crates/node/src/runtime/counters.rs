//! Counts calls, ticks, bytes and messages, for metrics. Counting one costs an atomic addition or two.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::{PeerInfo, Runtime};

/// The upper bounds of the buckets of [`Calls::within`], in seconds.
pub const LATENCY_BOUNDS: [f64; 10] =
    [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.05, 0.1, 0.5, 1.0, 5.0];

/// Statistics on RPCs and keep-alive ticks since the runtime started.
#[derive(Debug, Default)]
pub struct Counters {
    /// The RPCs that this node has made to peers.
    pub made: Calls,
    /// The RPCs that peers have made to this node.
    pub served: Calls,
    /// See [`Counters::tick_misses`].
    pub(super) tick_misses: AtomicU64,
    /// See [`Counters::tick_timeouts`].
    pub(super) tick_timeouts: AtomicU64,
    /// See [`Counters::longest_tick_gap`]. In microseconds.
    pub(super) longest_gap: AtomicU64,
}

impl Counters {
    /// Returns the number of missed keep-alive ticks, summed over all peers.
    ///
    /// A tick counts as missed for each quarter of `net_ticktime` in which no frame arrives from a
    /// connected peer.
    pub fn tick_misses(&self) -> u64 {
        self.tick_misses.load(Ordering::Relaxed)
    }

    /// Returns how many connections this node has closed because the peer was silent for longer
    /// than `net_ticktime` allows (`net_tick_timeout`).
    pub fn tick_timeouts(&self) -> u64 {
        self.tick_timeouts.load(Ordering::Relaxed)
    }

    /// Returns the longest time between two rounds of the timer that sends ticks. It is a quarter of a second or less, unless the
    /// node is overloaded.
    pub fn longest_tick_gap(&self) -> Duration {
        Duration::from_micros(self.longest_gap.load(Ordering::Relaxed))
    }
}

/// The outcomes and latencies of RPCs.
#[derive(Debug, Default)]
pub struct Calls {
    returned: AtomicU64,
    failed: AtomicU64,
    micros: AtomicU64,
    /// One counter for each bound, and one for calls that took longer.
    within: [AtomicU64; LATENCY_BOUNDS.len() + 1],
}

impl Calls {
    pub(crate) fn note(&self, took: Duration, returned: bool) {
        let add = |counter: &AtomicU64, count| counter.fetch_add(count, Ordering::Relaxed);
        let seconds = took.as_secs_f64();
        let bucket = LATENCY_BOUNDS.iter().position(|bound| seconds <= *bound);
        add(&self.within[bucket.unwrap_or(LATENCY_BOUNDS.len())], 1);
        add(&self.micros, took.as_micros().try_into().unwrap_or(0));
        add(
            if returned {
                &self.returned
            } else {
                &self.failed
            },
            1,
        );
    }

    /// Returns how many calls returned a value.
    pub fn returned(&self) -> u64 {
        self.returned.load(Ordering::Relaxed)
    }

    /// Returns how many calls failed.
    pub fn failed(&self) -> u64 {
        self.failed.load(Ordering::Relaxed)
    }

    /// Returns how long all calls took together.
    pub fn time(&self) -> Duration {
        Duration::from_micros(self.micros.load(Ordering::Relaxed))
    }

    /// Returns a cumulative latency histogram.
    ///
    /// Element `i` counts the calls that took no longer than element `i` of [`LATENCY_BOUNDS`]. The
    /// last element counts all calls.
    pub fn within(&self) -> [u64; LATENCY_BOUNDS.len() + 1] {
        let mut sum = 0;
        self.within.each_ref().map(|count| {
            sum += count.load(Ordering::Relaxed);
            sum
        })
    }
}

/// The traffic of a connection.
#[derive(Debug, Clone)]
pub struct PeerUsage {
    /// The peer.
    pub info: PeerInfo,
    /// How many bytes were received from the peer.
    pub received: u64,
    /// How many bytes were sent to it.
    pub sent: u64,
    /// How many bytes wait to be written.
    pub waiting: usize,
    /// The time since the last complete frame arrived from the peer.
    pub silent: Duration,
}

/// Statistics on the mailboxes of all processes of this node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Mailboxes {
    /// The number of processes.
    pub processes: usize,
    /// The number of messages in all mailboxes.
    pub messages: usize,
    /// The total size of the messages in bytes, as counted for the mailbox limits.
    pub bytes: usize,
    /// How many bytes the fullest mailbox has.
    pub fullest: usize,
    /// The number of messages that were dropped because a mailbox was full. Processes that have
    /// exited are not counted.
    pub dropped: u64,
}

impl Runtime {
    /// Returns statistics on RPCs and keep-alive ticks since the runtime started.
    pub fn counters(&self) -> &Counters {
        &self.0.counters
    }

    /// Returns the traffic of each connection.
    pub fn peer_usage(&self) -> Vec<PeerUsage> {
        let now = self.uptime();
        let connections = self.connections();
        let usage = connections.iter().map(|connection| {
            let (received, sent) = connection.traffic();
            PeerUsage {
                info: connection.info().clone(),
                received,
                sent,
                waiting: connection.waiting(),
                silent: connection.silent(now),
            }
        });
        usage.collect()
    }

    /// Returns statistics on the mailboxes of all processes.
    pub fn mailboxes(&self) -> Mailboxes {
        let mut all = Mailboxes::default();
        for entry in self.entries() {
            let bytes = entry.mailbox.bytes();
            all.processes += 1;
            all.messages += entry.mailbox.len();
            all.bytes += bytes;
            all.fullest = all.fullest.max(bytes);
            all.dropped += entry.mailbox.dropped();
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latencies_add_up() {
        let calls = Calls::default();
        for micros in [100, 500, 501, 4_000, 9_000_000] {
            calls.note(Duration::from_micros(micros), micros != 501);
        }
        assert_eq!(calls.within(), [2, 3, 3, 4, 4, 4, 4, 4, 4, 4, 5]);
        assert_eq!((calls.returned(), calls.failed()), (4, 1));
        assert_eq!(calls.time(), Duration::from_micros(9_005_101));
    }
}
