//! All that a node is asked about ExESDB.

pub(super) mod first_events;
pub(super) mod gateway;
pub(super) mod logs;
pub(super) mod losses;
pub(super) mod stores;
pub(super) mod stream_gaps;
pub(super) mod swarm;
pub(super) mod workers;
