//! The settings that decide what the end of a child causes.

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

/// What a supervisor does when it must start a child again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum Strategy {
    /// Starts only this child again.
    #[default]
    OneForOne,
    /// Ends all other children, the youngest first, and starts all again.
    OneForAll,
    /// Ends the children that were started after this one, the youngest first, and starts this one and those again.
    RestForOne,
    /// As `OneForOne`, for any number of children that come and go, as with Elixir's `DynamicSupervisor`. Their ids need not differ:
    /// each child is found by its pid. A child that is not started again is forgotten, and all end at the same time when the
    /// supervisor does.
    SimpleOneForOne,
}

/// Whether the supervisor ends when its [significant](super::ChildSpec::significant) children have ended and are not started
/// again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum AutoShutdown {
    /// It does not.
    #[default]
    Never,
    /// It ends with the first of them.
    AnySignificant,
    /// It ends with the last of them.
    AllSignificant,
}

/// The restarts of the last while.
#[derive(Debug)]
pub(super) struct Intensity {
    most: usize,
    period: Duration,
    restarts: VecDeque<Duration>,
}

impl Intensity {
    pub(super) fn new(most: usize, period: Duration) -> Intensity {
        Intensity {
            most,
            period,
            restarts: VecDeque::new(),
        }
    }

    /// Notes a restart. Returns whether it is one too many.
    pub(super) fn exceeds(&mut self, now: Duration) -> bool {
        let first = now.saturating_sub(self.period);
        self.restarts.retain(|at| *at >= first);
        self.restarts.push_back(now);
        self.restarts.len() > self.most
    }
}

impl fmt::Display for Intensity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "more than {} restarts within {:?}",
            self.most, self.period
        )
    }
}
