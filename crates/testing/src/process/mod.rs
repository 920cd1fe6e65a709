//! Child processes and BEAMs. beamlink's own tests start theirs with these items, too.

mod child;
mod launch;
mod lines;
mod watchdog;

pub use child::Child;
pub use launch::Launch;
pub use lines::Lines;
pub use watchdog::Watchdog;
