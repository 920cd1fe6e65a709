//! Discovery beyond Gossip, with real nodes.

mod dns;
mod ground;
mod hosts;
mod kubernetes;
mod reckon;
mod static_binary;
