//! Large events under a memory limit: each is handled, or is refused with the name of the limit.

use std::io::{Seek as _, Write as _};
use std::process::Command;

use beamlink::eventstore::Expected::Any;
use beamlink::eventstore::{NewEvent, Payload};
use beamlink::term::Term;
use data_encoding::BASE64;
use interop::SpawnGuarded as _;

use crate::eventstore::commands::{BEAMLINK, done, output, prepared};
use crate::eventstore::ground::{OpenStore, on_ground};

/// The most terms of a message with 128 MiB of memory.
const TERMS: usize = 131_072;

#[test]
fn events_work_in_a_small_container() {
    on_ground(&[
        large_events_are_read_followed_and_exported,
        pages_are_sized_in_bytes,
        an_event_that_cannot_fit_is_named,
        an_event_that_is_not_needed_may_be_too_large,
        a_line_is_stored_or_refused,
    ]);
}

/// Runs `beamlink events WORDS` with 128 MiB of data, and returns stdout and stderr.
#[track_caller]
fn limited(ground: &OpenStore, words: &str, input: &str, status: i32) -> String {
    let mut stdin = tempfile::tempfile().unwrap();
    stdin.write_all(input.as_bytes()).unwrap();
    stdin.rewind().unwrap();
    let mut command = Command::new("/bin/sh");
    command.args(["-c", "ulimit -d 131072 && exec \"$@\"", "sh"]);
    command.args([BEAMLINK, "events"]).args(words.split(' '));
    let command = prepared(ground, &mut command).env("BEAMLINK_TIMEOUT", "60");
    output(command.stdin(stdin).spawn_guarded().unwrap(), status)
}

fn append(ground: &OpenStore, stream: &str, data: impl IntoIterator<Item = Payload>) {
    let event = |data| NewEvent::from_payload("t", data);
    let events: Vec<_> = data.into_iter().map(event).collect();
    ground
        .run(ground.store.append(stream, Any, events))
        .unwrap();
}

fn text(bytes: usize) -> Payload {
    Term::from("x".repeat(bytes)).into()
}

/// Returns a list that is encoded with one byte for each term, if it has at most 65,535.
fn integers(terms: usize) -> Payload {
    Payload::new(&vec![1_u32; terms]).unwrap()
}

/// Returns the version in each line of `events read`.
fn versions(lines: &str) -> Vec<u64> {
    let version = |line: &str| line.split("  ").nth(2).unwrap().parse().unwrap();
    lines.lines().map(version).collect()
}

fn large_events_are_read_followed_and_exported(ground: &mut OpenStore) {
    append(ground, "texts", vec![text(100_000); 24]);
    append(ground, "lists", vec![integers(25_000); 6]);
    for (stream, count) in [("texts", 24), ("lists", 6)] {
        let tail = format!("tail {stream} --from-start --count {count}");
        for words in [format!("read {stream}"), tail] {
            let printed = limited(ground, &words, "", 0);
            assert_eq!(versions(&printed), Vec::from_iter(0..count), "{words}");
        }
    }
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("export").display().to_string();
    let said = limited(ground, &format!("export {file}"), "", 0);
    assert!(said.starts_with("exported 30 events"), "{said}");
    limited(ground, &format!("import {file}"), "", 0);
}

fn pages_are_sized_in_bytes(ground: &mut OpenStore) {
    let sizes = [1, 1, 600_000, 600_000, 1, 1_200_000, 1, 1];
    append(ground, "mixed", sizes.map(text));
    let read = || ground.store.read("mixed");
    for (mut pages, mut expected) in [
        (read(), Vec::from_iter((0..8).rev())),
        (read().backwards(), Vec::from_iter(0..8)),
    ] {
        while let Some(page) = ground.run(pages.next()).unwrap() {
            let bytes: usize = page.iter().map(|it| sizes[it.version as usize]).sum();
            assert!(page.len() == 1 || bytes <= 1 << 20, "{bytes}");
            for event in page {
                assert_eq!(Some(event.version), expected.pop());
            }
        }
        assert!(expected.is_empty());
    }
}

fn an_event_that_cannot_fit_is_named(ground: &mut OpenStore) {
    let json = Payload::json(&vec![1; TERMS]).unwrap();
    let maps = Term::list(vec![Payload::default().term; TERMS / 4]).into();
    for (stream, data, limit) in [
        ("json", json, "limit of 131072 terms"),
        ("maps", maps, "limit of 131072 terms"),
        ("list", integers(TERMS), "limit of 131072 terms"),
        ("huge", text(2 << 20), "limit of 2093056 bytes"),
    ] {
        append(ground, stream, [text(1), data]);
        for words in ["read {} --json", "tail {} --json --from-start"] {
            let said = limited(ground, &words.replace("{}", stream), "", 17);
            let (first, error) = said.split_once('\n').unwrap();
            assert!(first.contains("\"version\":0"), "{said}");
            assert!(
                error.contains("event 1 of stream") && error.contains(limit),
                "{said}"
            );
            assert!(error.contains("raise the memory limit"), "{said}");
        }
    }
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("export").display().to_string();
    let said = limited(ground, &format!("export {file}"), "", 17);
    assert!(said.contains("event 1 of stream \"huge\" has"), "{said}");
    done(ground, &format!("export {file}"));
    let said = limited(ground, &format!("import {file}"), "", 2);
    assert!(
        said.contains("limit of 2093056 bytes; nothing was stored"),
        "{said}"
    );
}

fn an_event_that_is_not_needed_may_be_too_large(ground: &mut OpenStore) {
    let said = limited(ground, "append huge t --expect 0", "", 17);
    assert!(said.contains("wrong version"), "{said}");
    // The position names the large event as the last one that was printed.
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("position").display().to_string();
    let tail = format!("tail huge --from 1 --count 1 --position {file}");
    done(ground, &tail);
    limited(ground, "append huge t --expect 1", "", 0);
    assert_eq!(versions(&limited(ground, &tail, "", 0)), [2]);
}

fn a_line_is_stored_or_refused(ground: &mut OpenStore) {
    let line = |data: &str| format!("{{\"type\":\"t\",\"data\":{data}}}\n");
    let objects = |count| line(&format!("[{}0]", "{\"a\":1},".repeat(count)));
    let etf = |bytes: &[u8]| line(&format!("0,\"metadata_etf\":\"{}\"", BASE64.encode(bytes)));
    let terms = "limit of 131072 terms";
    for (input, limit) in [
        (objects(200_000), terms),
        (etf(&integers(TERMS).term.to_external().unwrap()), terms),
        // A compressed term that says that it expands to 8 MiB.
        (etf(&[131, 80, 0, 128, 0, 0, 120]), terms),
        (line(&format!("{:?}", "x".repeat(2 << 20))), "2097152 bytes"),
        (line(&"9".repeat(100_001)), "100000 digits"),
        (line(&("[".repeat(127) + &"]".repeat(127))), "127 levels"),
    ] {
        let said = limited(ground, "append lines", &input, 2);
        assert!(said.contains("line 1") && said.contains(limit), "{said}");
    }
    // Each of these lines is near the limit, so they do not fit into memory together.
    let said = limited(ground, "append lines", &objects(13_000).repeat(10), 0);
    assert!(said.starts_with("10 stored"), "{said}");
}
