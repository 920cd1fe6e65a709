//! Calls in both directions between a beamlink node in this process and a real BEAM of each release.

mod connecting;
mod eval;
mod exits;
mod faults;
mod foreign;
mod frozen;
mod ground;
mod handle;
mod joining;
mod large;
mod load;
mod nodedown;
mod ordinary;
mod priority;
mod processes;
mod refusals;
mod registry;
mod returns;
mod rpc;
mod servers;
mod services;
mod spawns;
mod strangers;
mod supervisors;
mod verbs;
mod worker;
