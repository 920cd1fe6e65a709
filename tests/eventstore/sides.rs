//! Stores whose nodes disagree, as each command judges them.

use std::io::Write;
use std::process::Command;

use beamlink::eventstore::BackupError;
use beamlink::eventstore::Expected::Any;
use interop::{BeamNode, ChildGuard, SpawnGuarded as _};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::eventstore::commands::{BEAMLINK, done, events, output, prepared, start};
use crate::eventstore::ground::{OpenStore, on_ground};

#[test]
#[ignore = "system"]
fn every_command_finds_a_split_and_the_remedy_saves_both_sides() {
    on_ground(&[two_and_one, one_and_one]);
}

#[test]
#[ignore = "system"]
fn every_command_finds_a_worker_without_its_store() {
    on_ground(&[worker_without_store]);
}

#[test]
fn an_export_that_may_lack_events_fails() {
    on_ground(&[
        an_export_of_one_side_fails,
        an_export_that_nobody_confirms_fails,
    ]);
}

/// Is true on a node that no longer counts as starting.
pub(crate) const IS_SETTLED: &str = "elem(:erlang.statistics(:wall_clock), 0) > 31_000";

/// Waits until no node counts as starting.
pub(crate) fn settle(ground: &mut OpenStore) {
    for member in 0..ground.cluster.members.len() {
        ground.wait(member, IS_SETTLED);
    }
}

/// Runs a command line as a user would paste it, in the directory of the test.
#[track_caller]
pub(crate) fn run(
    ground: &OpenStore,
    directory: &tempfile::TempDir,
    line: &str,
    status: i32,
) -> String {
    output(spawn(ground, directory, line), status)
}

/// Starts such a command line.
pub(crate) fn spawn(ground: &OpenStore, directory: &tempfile::TempDir, line: &str) -> ChildGuard {
    let script = format!("beamlink() {{ \"$0\" \"$@\"; }}; {line}");
    let mut shell = Command::new("sh");
    shell.args(["-c", &script, BEAMLINK]).current_dir(directory);
    prepared(ground, &mut shell).spawn_guarded().unwrap()
}

/// Checks that all commands fail and name `fault`. Returns the doctor's first finding.
#[track_caller]
fn all_find(ground: &OpenStore, fault: &str) -> Value {
    let (directory, node) = (
        tempfile::tempdir().unwrap(),
        ground.cluster.members[0].name(),
    );
    let count = ground.cluster.members.len();
    for (line, status) in [
        (format!("beamlink validate {node} --expect {count}"), 1),
        (format!("beamlink events health --node {node}"), 17),
    ] {
        let said = run(ground, &directory, &line, status);
        assert!(said.contains(fault), "{line}: {said}");
    }
    let faults = ground.run(ground.store.health()).faults;
    assert!(faults[0].to_string().contains(fault), "{faults:?}");
    let doctor = format!("beamlink doctor {node} --only exesdb --json");
    let report: Value = serde_json::from_str(&run(ground, &directory, &doctor, 1)).unwrap();
    let finding = report["findings"][0].clone();
    assert!(finding["seen"].to_string().contains(fault), "{finding}");
    finding
}

/// Runs the commands of one step of the remedy.
fn follow(ground: &OpenStore, directory: &tempfile::TempDir, finding: &Value, step: &str) {
    for command in finding["evidence"][step].as_array().unwrap() {
        run(ground, directory, command.as_str().unwrap(), 0);
    }
}

pub(crate) fn append_on(ground: &mut OpenStore, member: usize, stream: &str, id: &str) {
    ground.wait(member, "leader?()");
    let answer = ground.ask(member, &format!("append({stream:?}, {id:?})"));
    assert!(answer.starts_with("{:ok"), "{answer}");
}

fn two_and_one(ground: &mut OpenStore) {
    ground.ask(2, "run_alone()");
    ground.append("larger", Any, "a b").unwrap();
    ground.append("both", Any, "c").unwrap();
    ground.wait(2, "leader?()");
    let export = format!("export - --node {}", ground.cluster.members[0].name());
    let beside_empty_side = events(ground, &export).output().unwrap();
    assert!(beside_empty_side.status.success(), "{beside_empty_side:?}");
    append_on(ground, 2, "smaller", "x");
    append_on(ground, 2, "both", "y");
    append_on(ground, 2, "both", "z");
    // Commands name the last member, which is the smaller side.
    for words in ["streams", "read both", "append both t", "export -"] {
        let said = output(start(ground, words, ""), 17);
        assert!(said.contains("is outside the store"), "{words}: {said}");
    }
    // The node may have run for less than 30 s, but it has events of its own.
    all_find(ground, "the store is split");

    settle(ground);
    let finding = all_find(ground, "the store is split");
    let larger = ground.cluster.members[0].name();
    let said = done(ground, &format!("streams --node {larger}"));
    assert!(
        said.contains("warning: reg_gh: the store is split"),
        "{said}"
    );
    let directory = tempfile::tempdir().unwrap();
    for force in ["", "--force"] {
        let backup = format!("beamlink events export all --node {larger} {force} --fail-on-loss");
        let said = run(ground, &directory, &backup, 17);
        assert!(said.contains("exported 3 events"), "{said}");
    }
    let said = run(
        ground,
        &directory,
        &format!("beamlink events {export} >piped"),
        17,
    );
    assert!(said.contains("run `beamlink doctor`"), "{said}");
    assert!(std::fs::read(directory.path().join("piped")).unwrap() == beside_empty_side.stdout);
    follow(ground, &directory, &finding, "export");
    ground.cluster.members.pop().unwrap().kill9();
    // A second attempt at the rescue renames a file in this way.
    let file = directory
        .path()
        .join("split-reg_gh-ex_esdb2@localhost.events");
    let kept = file.with_added_extension("kept-1");
    std::fs::rename(&file, &kept).unwrap();
    let compare = finding["evidence"]["compare"].as_str().unwrap();
    for _ in 0..2 {
        let said = run(ground, &directory, compare, 17);
        assert!(said.contains("lacks 3 records of split-"), "{said}");
    }
    for _ in 0..2 {
        follow(ground, &directory, &finding, "import");
        run(ground, &directory, compare, 0);
    }
    // The killed node might only be cut off, and still have its note.
    let archive = finding["evidence"]["archive"].as_str().unwrap();
    let said = run(ground, &directory, archive, 17);
    assert!(
        said.contains("ex_esdb2@localhost] did not answer"),
        "{said}"
    );
    assert!(kept.exists());
    let streams = ground.run(ground.store.streams()).unwrap();
    let streams = Vec::from_iter(streams.keys().map(|stream| ground.ids(stream)));
    assert_eq!(streams, ["c", "y z", "a b", "x"]);
}

/// An export once succeeded with the events of the larger side alone.
fn an_export_of_one_side_fails(ground: &mut OpenStore) {
    ground.ask(2, "run_alone()");
    ground.append("larger", Any, "a b").unwrap();
    append_on(ground, 2, "smaller", "x");
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("all");
    std::fs::write(&file, "old").unwrap();
    let node = ground.cluster.members[0].name();
    let export = format!("beamlink events export --node {node}");
    let said = run(ground, &directory, &format!("{export} all --force"), 17);
    for part in ["exported 2 events", "all.kept-1", "Stop no node"] {
        assert!(said.contains(part), "{said}");
    }
    // The advice depends on whether the other side has run for 30 s.
    let advice = ["repeat the export with --force\n", "save every side\n"];
    assert!(advice.iter().any(|end| said.ends_with(end)), "{said}");
    run(ground, &directory, &format!("{export} - >piped"), 17);
    run(ground, &directory, &format!("{export} own --replica"), 0);
    run(ground, &directory, "cmp all piped && cmp all own", 0);

    let saved = ground.run(ground.store.backup().replace(true).save(&file));
    let Err(BackupError::OtherSide { counts, kept, .. }) = saved else {
        panic!("{saved:?}");
    };
    assert_eq!((counts.events, kept), (2, None));
}

/// The last check of an export once passed if no node answered it.
fn an_export_that_nobody_confirms_fails(ground: &mut OpenStore) {
    /// Freezes the members when the export has written its end record.
    struct Freezing(Vec<u8>, Vec<Pid>);
    impl Write for Freezing {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.write(bytes)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            if self.0.windows(4).any(|atom| atom == b"\x03end") {
                for member in &self.1 {
                    kill_process(*member, Signal::STOP)?;
                }
            }
            Ok(())
        }
    }
    let pid = |member| {
        ground
            .ask(member, "String.to_integer(System.pid())")
            .parse()
            .unwrap()
    };
    let pids = (0..3).map(pid).filter_map(Pid::from_raw).collect();
    let exported = ground.run(ground.store.backup().export(Freezing(Vec::new(), pids)));
    ground.cluster.members.iter().for_each(BeamNode::thaw);
    let Err(BackupError::OtherSide { reason, .. }) = exported else {
        panic!("{exported:?}");
    };
    assert!(reason.starts_with("no member answered"), "{reason}");
}

fn one_and_one(ground: &mut OpenStore) {
    ground.ask(1, "run_alone()");
    append_on(ground, 0, "first", "d");
    append_on(ground, 1, "second", "e");
    let finding = all_find(ground, "the store is split");
    let said = output(start(ground, "streams --timeout 4", ""), 17);
    assert!(said.contains("no side has a majority"), "{said}");
    let directory = tempfile::tempdir().unwrap();
    follow(ground, &directory, &finding, "export");
    ground.cluster.members.pop().unwrap().kill9();
    follow(ground, &directory, &finding, "import");
    assert_eq!([ground.ids("first"), ground.ids("second")], ["d", "e"]);
}

fn worker_without_store(ground: &mut OpenStore) {
    ground.append("kept", Any, "a").unwrap();
    settle(ground);
    assert!(done(ground, "health").starts_with("reg_gh accepts appends\n"));
    ground.ask(2, "lose_store()");
    let finding = all_find(ground, "gateway requests without running the store");
    assert_eq!(finding["code"], "store-stopped");
    let said = done(ground, "read kept");
    assert!(said.contains("warning: reg_gh: ex_esdb2@"), "{said}");
}
