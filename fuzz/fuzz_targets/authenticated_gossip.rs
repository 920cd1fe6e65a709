//! A heartbeat of AuthenticatedGossip that decodes encodes to the same bytes.
#![no_main]

use libfuzzer_sys::fuzz_target;

#[path = "../../tests/corpus/checks.rs"]
mod checks;

fuzz_target!(|packet: &[u8]| checks::authenticated_gossip(packet));
