//! The harness that starts real BEAM nodes, network namespaces and beamlink itself for `tests/` and `benches/`.
//!
//! Tests ask real nodes over their stdin and stdout, never through beamlink's own protocol code. Each program that is started here
//! is ended by its process id, at the latest when its value is dropped.
//!
//! `beamlink::testing` starts the Elixir nodes on loopback, as it starts those of a user's project.
//! This crate adds what only our tests need: the fixture, the real EPMD, and nodes in namespaces
//! and in the roots of other OTP releases. The kit also asks, freezes and kills those nodes.

mod api_server;
mod beam;
mod beamlink;
mod certificates;
mod child;
mod disk;
mod docker;
mod epmd;
mod eventstore;
mod fixture;
mod foreign;
mod guard;
mod impairment;
mod link;
mod machine;
mod net;
mod otp;
mod ports;
mod postgres;
mod program;
mod scenario;
mod scenarios;
mod skip;

pub use api_server::{ApiServer, ApiState, SERVICE_LABEL};
pub use beam::{AskError, BeamNode, BeamOptions};
pub use beamlink::{Beamlink, BeamlinkOptions};
pub use certificates::{Certificate, Certificates};
pub use child::signal;
pub use disk::Disk;
pub use docker::Docker;
pub use epmd::Epmd;
pub use eventstore::EventStore;
pub use fixture::{chosen_gossip_library, compile_fixture, gossip_library};
pub use foreign::ForeignNode;
pub use guard::{ChildGuard, SpawnGuarded};
pub use impairment::Impairment;
pub use link::{BlackHole, Link};
pub use machine::{allow_open_files, ipv6};
pub use net::{Bridge, Namespace};
pub use otp::{Otp, compose2, gcc_root, kubernetes};
pub use ports::{tcp, tcp_and_udp, udp, wait_until_free, wait_until_udp_free};
pub use postgres::Postgres;
pub use program::Program;
pub use scenario::{
    Change, Comparison, Figure, Guest, Harm, Incident, Kind, Names, Outcome, Peer, Scenario, Step,
    Who,
};
pub use scenarios::scenarios;
pub use skip::{Missing, has_feature, installed, skip, skip_even_in_ci, used};
