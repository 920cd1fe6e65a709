//! The integration tests, in one binary: it is linked once, and tests that wait run side by side.
//!
//! A test without `#[ignore]` belongs to the first tier. The reason in `#[ignore]` names a later
//! tier, and `scripts/test` selects by it. CONTRIBUTING.md lists the reasons.

mod bad_guests;
mod beam;
mod calls;
mod circles;
mod cli;
mod clients;
mod deploy;
mod discovery;
mod doctor;
mod epmd_beam;
mod eventstore;
mod examples;
mod gossip_socket;
mod groups;
mod harness;
mod http;
mod listen;
mod local;
mod log_targets;
#[cfg(feature = "otel")]
mod otel;
mod pair;
mod readme;
mod release;
mod scenarios;
mod service;
mod simultaneous;
mod stack;
mod strange_peers;
mod surroundings;
mod term;
#[cfg(feature = "testing")]
mod testing;
mod tls;
mod validate;
mod visit;

/// Cargo does not discover the files of this directory, so a forgotten one would never run.
#[test]
fn every_file_in_tests_is_a_module_or_a_target() {
    let (modules, manifest) = (include_str!("main.rs"), include_str!("../Cargo.toml"));
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/tests");
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        let is_rust = path.is_dir() || path.extension().is_some_and(|suffix| suffix == "rs");
        let is_declared = modules.contains(&format!("\nmod {name};"))
            || manifest.contains(&format!("[[test]]\nname = \"{name}\""));
        assert!(
            !is_rust || is_declared || name == "main",
            "add `mod {name};` to tests/main.rs"
        );
    }
}
