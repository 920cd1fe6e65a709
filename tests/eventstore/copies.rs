//! `beamlink events append` and `tail` report what they have done, and what they have not.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};

use beamlink::eventstore::Expected::{Any, NoStream};
use beamlink::eventstore::NewEvent;
use interop::SpawnGuarded as _;
use serde_json::Value;

use crate::eventstore::commands::{done, events, output, start};
use crate::eventstore::ground::{OpenStore, eventually};

pub(crate) fn odd_terms_are_copied_exactly(ground: &mut OpenStore) {
    let leader = ground.leader();
    let odd = "[%{event(<<1, 200>>) | event_type: :placed, data_content_type: \"text/plain\"}, \
        %{event(nil) | data: ~s([123456789012345678901]), metadata_content_type: nil}]";
    let append = format!("GenServer.call(worker(), {{:append_events, :reg_gh, \"odd\", {odd}}})");
    assert_eq!(ground.ask(leader, &append), "{:ok, 1}");
    let lines = done(ground, "read odd --json");
    let copy = || output(start(ground, "append by-lines --expect none", &lines), 0);
    assert_eq!(copy(), "2 stored; by-lines is at version 1\n");
    assert_eq!(
        copy(),
        "0 stored, 2 already present; by-lines is at version 1\n"
    );
    let read = ground.run(ground.store.read("odd").all()).unwrap();
    let read: Vec<NewEvent> = read.into_iter().map(NewEvent::from).collect();
    let copied = ground.store.append("by-library", NoStream, read);
    ground.run(copied).unwrap();
    let fields = "&Map.drop(&1, [:event_stream_id, :created, :created_epoch])";
    let [odd, by_lines, by_library] = ["odd", "by-lines", "by-library"].map(|stream| {
        let events = format!("Enum.map(read({stream:?}), {fields})");
        ground.ask(leader, &events)
    });
    assert_eq!([&by_lines, &by_library], [&odd; 2]);
}

pub(crate) fn lines_of_several_streams_need_merge(ground: &mut OpenStore) {
    let lines = done(ground, "read odd --json") + &done(ground, "read by-lines --json");
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(lines.as_bytes()).unwrap();
    let from_file = |words, status| {
        let input = File::open(&file).unwrap();
        output(
            events(ground, words).stdin(input).spawn_guarded().unwrap(),
            status,
        )
    };
    let said = from_file("append mixed", 2);
    assert!(said.starts_with("beamlink: line 3") && said.contains("--merge"));
    let said = from_file("append mixed --merge", 0);
    assert_eq!(said, "4 stored; mixed is at version 3\n");
    let said = output(start(ground, "append piped", &lines), 2);
    assert!(said.contains("2 stored, then: line 3"), "{said}");
}

pub(crate) fn tail_says_that_it_has_not_caught_up(ground: &mut OpenStore) {
    let large = [(); 3].map(|()| NewEvent::new("t", &"x".repeat(100_000)).unwrap());
    ground.run(ground.store.append("wide", Any, large)).unwrap();
    let said = done(ground, "tail wide --from-start --count 1");
    assert!(said.contains("catching up: 2 of the events"));
    // Nobody reads stdout, so the first event is never printed.
    let mut cut = start(ground, "tail wide --from-start --timeout 1s", "");
    assert_eq!(cut.wait().unwrap().code(), Some(16));
    let mut seconds = 0;
    eventually(|| {
        seconds += 1;
        let mut tail = events(ground, &format!("tail wide --timeout {seconds}"));
        tail.output().unwrap().status.success().then_some(())
    });
}

pub(crate) fn tail_continues_from_its_position(ground: &mut OpenStore) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("position");
    let tail = |count: u64| {
        let words = "tail --from-start --type p --type q --json --position";
        format!("{words} {} --count {count}", file.display())
    };
    let places = |count| -> Vec<String> {
        let printed = events(ground, &tail(count)).output().unwrap().stdout;
        let place = |line: Value| format!("{} {}", line["stream"], line["version"]);
        let lines = BufReader::new(&printed[..]).lines();
        let lines = lines.map(|line| serde_json::from_str(&line.unwrap()).unwrap());
        lines.map(place).collect()
    };
    ground.append("one", Any, "p q").unwrap();
    ground.append("two", Any, "p").unwrap();
    assert_eq!(places(1), ["\"one\" 0"]);
    assert_eq!(places(2), ["\"one\" 1", "\"two\" 0"]);
    ground.append("two", Any, "q").unwrap();
    assert_eq!(places(1), ["\"two\" 1"]);
    fs::write(&file, "precious").unwrap();
    assert!(output(start(ground, &tail(1), ""), 2).contains("not a position"));
    assert_eq!(fs::read_to_string(&file).unwrap(), "precious");
}

pub(crate) fn an_unknown_outcome_prints_the_pending_lines(ground: &mut OpenStore) {
    let logs = |ground: &mut OpenStore, action: &str| {
        for member in 0..ground.cluster.members.len() {
            ground.ask(member, &format!(":sys.{action}(log())"));
        }
    };
    logs(ground, "suspend");
    let mut seconds = 1;
    // On a loaded machine the time may be up before anything is sent.
    let (words, pending) = eventually(|| {
        seconds += 1;
        let words = format!("append pending-{seconds} --expect none");
        let lines = "{\"type\":\"a\"}\n{\"type\":\"b\"}\n";
        let append = start(ground, &format!("{words} --timeout {seconds}"), lines);
        let append = append.wait_with_output().unwrap();
        let pending = String::from_utf8(append.stdout).unwrap();
        (append.status.code() == Some(16) && !pending.is_empty()).then_some((words, pending))
    });
    logs(ground, "resume");
    output(start(ground, &words, &pending), 0);
    let ids = pending.lines().map(|line| {
        let line: Value = serde_json::from_str(line).unwrap();
        line["id"].as_str().unwrap().to_owned()
    });
    let ids = ids.collect::<Vec<_>>().join(" ");
    assert_eq!(ground.ids(&format!("pending-{seconds}")), ids);
}
