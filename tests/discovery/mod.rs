//! Discovery beyond Gossip, with real nodes.

mod control_plane;
mod differential;
mod dns;
mod generated;
mod ground;
mod hosts;
mod kubernetes;
mod loopback;
mod real_kubernetes;
mod reckon;
mod static_binary;
