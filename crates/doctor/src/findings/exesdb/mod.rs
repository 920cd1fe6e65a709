//! All that the doctor concludes about ExESDB: its stores, its gateways, and how to restart them.

pub(super) mod cluster_monitor;
pub(super) mod restarts;
pub(super) mod stores;
pub(super) mod swarm;
