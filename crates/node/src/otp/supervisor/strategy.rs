//! The settings that decide what the end of a child causes.

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

/// Determines which children a supervisor restarts when one of them needs a restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum Strategy {
    /// Restarts only the child that exited.
    #[default]
    OneForOne,
    /// Stops all other children in reverse start order, and then restarts all children except
    /// temporary ones.
    OneForAll,
    /// Stops the children that were added after the one that exited, in reverse order. Then
    /// restarts that child and the stopped children, except temporary ones.
    RestForOne,
    /// Like `OneForOne`, but for children that are added and removed at run time, as with Elixir's
    /// `DynamicSupervisor`.
    ///
    /// Children are identified by pid, so their ids need not be unique. A child that is not
    /// restarted is removed. When the supervisor stops, it stops all children concurrently.
    SimpleOneForOne,
}

/// Determines whether a supervisor stops when its [significant](super::ChildSpec::significant)
/// children exit without being restarted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum AutoShutdown {
    /// The supervisor keeps running. It cannot have significant children.
    #[default]
    Never,
    /// The supervisor stops when any significant child has exited.
    AnySignificant,
    /// The supervisor stops when all significant children have exited.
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
