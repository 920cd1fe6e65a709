//! The committed corpus of the fuzzers, through the same checks.

use std::fs;
use std::path::Path;

mod checks;
mod export;
mod private;

fn run(target: &str, check: fn(&[u8])) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("fuzz/corpus")
        .join(target);
    let mut files: Vec<_> = fs::read_dir(&folder)
        .unwrap()
        .map(|file| file.unwrap().path())
        .collect();
    files.sort();
    assert!(!files.is_empty(), "{} is empty", folder.display());
    for file in files {
        println!("{}", file.display());
        check(&fs::read(file).unwrap());
    }
}

#[test]
fn terms() {
    run("term_decode", checks::term_decode);
}

#[test]
fn texts() {
    run("term_text", checks::term_text);
}

#[test]
fn typed_values() {
    run("typed", checks::typed);
    run("term_decode", checks::typed);
}

#[test]
fn gossip_packets() {
    run("gossip_packet", checks::gossip_packet);
    run("authenticated_gossip", checks::authenticated_gossip);
}

#[test]
fn reckon_packets() {
    run("reckon_packet", checks::reckon_packet);
}

#[test]
fn distribution_frames() {
    run("dist_frame", checks::dist_frame);
}

#[test]
fn environment_files() {
    run("env_file", private::env_file);
}

#[test]
fn calls_without_a_compiler() {
    run("plain_call", private::plain_call);
}

#[test]
fn exports_of_a_store() {
    run("event_export", export::event_export);
}
