//! Discovery beyond Gossip, with real nodes.

mod dns;
mod ground;
mod hosts;
mod kubernetes;
mod loopback;
mod reckon;
mod static_binary;
