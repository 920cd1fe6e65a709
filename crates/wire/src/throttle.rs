//! Limits how many log lines a peer can cause: a faulty or hostile one must not fill a disk.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use crate::lock::Lock;

/// The period to which the limit of a [`Throttle`] applies.
pub const WINDOW: Duration = Duration::from_secs(10);

/// Enough for every neighbour of a small cluster that is set up wrongly.
const MOST: u32 = 10;

/// A rate limiter for log lines. It allows a fixed number per [`WINDOW`], and counts the rest. Use
/// one throttle for each kind of line.
///
/// ```
/// use beamlink::throttle::Throttle;
///
/// static REFUSED: Throttle = Throttle::new();
/// if let Some(withheld) = REFUSED.pass() {
///     tracing::warn!(withheld, "a request was refused");
/// }
/// ```
#[derive(Debug)]
pub struct Throttle {
    most: u32,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    window_began: Option<Instant>,
    passed: u32,
    withheld: u64,
}

impl Throttle {
    /// Returns a throttle that lets 10 lines pass in every [`WINDOW`].
    pub const fn new() -> Throttle {
        Throttle::with_most(MOST)
    }

    /// Returns a throttle that lets `most` lines pass in every [`WINDOW`].
    pub const fn with_most(most: u32) -> Throttle {
        Throttle {
            most,
            state: Mutex::new(State {
                window_began: None,
                passed: 0,
                withheld: 0,
            }),
        }
    }

    /// Decides whether a line may be logged now, and returns `None` if not.
    ///
    /// Otherwise returns `Some(Some(n))` if `n` lines were suppressed since the last allowed one,
    /// and `Some(None)` if none were. The inner value suits a `tracing` field, which omits `None`.
    pub fn pass(&self) -> Option<Option<u64>> {
        self.pass_at(Instant::now())
    }

    fn pass_at(&self, now: Instant) -> Option<Option<u64>> {
        let mut state = self.state.lock().unpoisoned();
        let began = *state.window_began.get_or_insert(now);
        if now.saturating_duration_since(began) >= WINDOW {
            state.window_began = Some(now);
            state.passed = 0;
        }
        if state.passed >= self.most {
            state.withheld += 1;
            return None;
        }
        state.passed += 1;
        let withheld = std::mem::take(&mut state.withheld);
        Some((withheld > 0).then_some(withheld))
    }
}

impl Default for Throttle {
    fn default() -> Throttle {
        Throttle::new()
    }
}

/// `log_throttled!(warn, …)` is `tracing::warn!(…)` for a line that a peer can cause. Each place in the source has a [`Throttle`]
/// of its own.
#[doc(hidden)]
#[macro_export]
macro_rules! log_throttled {
    ($level:ident, $($line:tt)+) => {{
        static THROTTLE: $crate::throttle::Throttle = $crate::throttle::Throttle::new();
        if let Some(withheld) = THROTTLE.pass() {
            $crate::log!($level, withheld, $($line)+);
        }
    }};
}

#[doc(hidden)]
pub use log_throttled;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_is_told_in_part_and_counted_in_whole() {
        let start = Instant::now();
        let throttle = Throttle::new();
        let passed = |now, lines| (0..lines).filter_map(|_| throttle.pass_at(now)).count();
        assert_eq!(throttle.pass_at(start), Some(None));
        assert_eq!(passed(start, 999), MOST as usize - 1);
        let just_before = start + WINDOW - Duration::from_nanos(1);
        assert_eq!(throttle.pass_at(just_before), None);
        let next = start + WINDOW;
        let withheld = 1001 - u64::from(MOST);
        assert_eq!(throttle.pass_at(next), Some(Some(withheld)));
        assert_eq!(throttle.pass_at(next), Some(None));
        assert_eq!(passed(next, 1000), MOST as usize - 2);
    }
}
