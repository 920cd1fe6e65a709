//! Ticks, and when a peer is taken for dead (docs/PROTOCOL.md, 3.2; `dist_util.erl`, `con_loop`).

use std::time::Duration;

/// Longer than this we are never silent: a peer does not tell its `net_ticktime`, and with one of 4 s it gives up
/// after 3 s of silence.
const LONGEST_SILENCE: Duration = Duration::from_secs(1);
/// `net_tickintensity`: how often within `net_ticktime` a node makes itself heard.
const INTENSITY: u32 = 4;

/// The result of checking a connection with [`LivenessClock::judge`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Liveness {
    /// No action is needed.
    Quiet,
    /// This node has sent nothing for a tick interval, and must send a tick.
    TickDue,
    /// The peer was silent for too long.
    Dead,
}

/// Decides when to send a tick and when to consider a peer dead, based on `net_ticktime`.
#[derive(Debug, Clone, Copy)]
pub struct LivenessClock {
    tick: Duration,
    dead: Duration,
}

impl LivenessClock {
    /// Creates a clock whose tick interval is a quarter of `net_ticktime`, but at most one second.
    /// A peer counts as dead after a silence of 1.25 times `net_ticktime`.
    pub fn new(net_ticktime: Duration) -> LivenessClock {
        LivenessClock {
            tick: (net_ticktime / INTENSITY).min(LONGEST_SILENCE),
            dead: net_ticktime + net_ticktime / INTENSITY,
        }
    }

    /// Returns the state of a connection at the time `now`.
    ///
    /// `heard` is when the last complete frame arrived, and `written` is when this node last wrote.
    /// All three times must be measured from the same starting point.
    ///
    /// ```
    /// use std::time::Duration;
    /// use beamlink::dist::{Liveness, LivenessClock};
    /// let clock = LivenessClock::new(Duration::from_secs(60));
    /// let at = Duration::from_secs;
    /// assert_eq!(clock.judge(at(3), at(0), at(3)), Liveness::Quiet);
    /// assert_eq!(clock.judge(at(3), at(0), at(2)), Liveness::TickDue);
    /// assert_eq!(clock.judge(at(76), at(0), at(75)), Liveness::Dead);
    /// ```
    pub fn judge(&self, now: Duration, heard: Duration, written: Duration) -> Liveness {
        if now.saturating_sub(heard) > self.dead {
            Liveness::Dead
        } else if now.saturating_sub(written) >= self.tick {
            Liveness::TickDue
        } else {
            Liveness::Quiet
        }
    }
}
