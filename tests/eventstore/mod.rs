//! The client for ExESDB, against three nodes on loopback. `interop::EventStore` says how to run the tests on the real ExESDB.
//!
//! A cluster takes seconds to start, so each test runs several checks on one.

mod backup;
mod bank_service;
mod booting;
mod cancelled;
mod catalogue;
mod client;
mod commands;
mod continuous;
mod copies;
mod erasures;
mod faults;
mod foreign;
mod gaps;
pub(crate) mod ground;
mod lone;
mod memory;
mod partition;
#[cfg(target_os = "linux")]
mod pipes;
mod random_faults;
mod remedies;
mod rescue;
mod restarts;
mod restore;
mod search;
pub(crate) mod sides;
pub(crate) mod stalls;
mod streams;
mod versions;
mod waiting;
mod workers;
