//! All that the doctor concludes about ExESDB: its stores, its gateways, and the remedies.

pub(super) mod cluster_monitor;
mod commands;
pub(super) mod erased;
pub(super) mod faults;
pub(super) mod foreign;
mod joins;
mod members;
pub(super) mod precautions;
mod rescue;
mod restarts;
mod stalls;
pub(super) mod stores;
pub(super) mod stream_gaps;
pub(super) mod swarm;
pub(super) mod version;
