//! `beamlink events restore` and `Backup::restore`. Each restore waits 10 s, so each check does as
//! much as it can in one.

use std::fs;
use std::sync::Mutex;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use beamlink::eventstore::Expected::Any;
use beamlink::eventstore::{BackupError, Payload, RestoreStage};
use beamlink::otp::erpc::Script;
use serde_json::{Value, json};
use tokio::sync::Notify;

use crate::eventstore::backup::{export, length, wipe};
use crate::eventstore::commands::{done, events, output, start};
use crate::eventstore::ground::{LIMIT, OpenStore, on_ground};
use crate::eventstore::sides::run;

#[test]
fn the_command_gives_an_erased_store_its_history_back() {
    on_ground(&[
        the_files_of_0_3_0_are_restored,
        it_shows_its_plan_and_then_replaces_the_late_events,
    ]);
}

#[test]
#[ignore = "system"]
fn a_restore_replaces_a_stream_in_pieces() {
    on_ground(&[an_interrupted_one_is_finished_by_the_next]);
}

#[test]
fn a_restore_yields_to_writers() {
    on_ground(&[
        an_operation_refuses_a_setting_that_it_would_ignore,
        the_log_shows_each_kind_of_append,
        it_waits_until_the_writes_have_stopped,
        a_stream_that_changes_after_the_plan_is_left_as_it_is,
    ]);
}

fn snapshots(ground: &OpenStore, stream: &str) -> Vec<u64> {
    let snapshots = ground.store.snapshots("sum", stream);
    ground.run(snapshots.versions()).unwrap()
}

fn save_snapshot(ground: &OpenStore, stream: &str, version: u64, state: &str) {
    let (snapshots, state) = (ground.store.snapshots("sum", stream), Payload::new(state));
    ground
        .run(snapshots.save(version, &state.unwrap()))
        .unwrap();
}

/// `join --backup` of 0.3.0 wrote this file beside the real ExESDB. It has a conflict stream with a
/// whole history, and an event that was overwritten.
fn the_files_of_0_3_0_are_restored(ground: &mut OpenStore) {
    let file = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/fuzz/corpus/event_export/backup-0.3.0"
    );
    let said = done(ground, &format!("restore {file}"));
    assert!(
        said.contains("stored 6 events and 0 snapshots, with 1 more event"),
        "{said}"
    );
    for (stream, ids) in [
        ("order", "first other"),
        ("order.conflict-1", "first second third"),
        ("raced", "winner"),
        ("raced.conflict-1", "loser"),
    ] {
        assert_eq!(ground.ids(stream), ids);
    }
}

fn it_shows_its_plan_and_then_replaces_the_late_events(ground: &mut OpenStore) {
    wipe(ground);
    let directory = tempfile::tempdir().unwrap();
    for (stream, ids) in [("account", "a b c"), ("outgrown", "d"), ("quiet", "e")] {
        ground.append(stream, Any, ids).unwrap();
    }
    save_snapshot(ground, "account", 1, "saved");
    save_snapshot(ground, "quiet", 0, "saved");
    fs::write(directory.path().join("my export"), export(ground)).unwrap();
    wipe(ground);
    ground.append("account", Any, "x y").unwrap();
    ground.append("outgrown", Any, "v w").unwrap();
    save_snapshot(ground, "account", 1, "late");
    let before = export(ground);

    let said = run(
        ground,
        &directory,
        "beamlink events restore 'my export' 2>/dev/null",
        17,
    );
    assert!(export(ground) == before);
    let [
        account,
        outgrown,
        unsaved,
        totals,
        deleted,
        omitted,
        _,
        _,
        command,
    ] = Vec::from_iter(said.lines())[..]
    else {
        panic!("{said}");
    };
    assert!(
        account.starts_with("account: my export (3 events, differing from 20"),
        "{said}"
    );
    assert!(
        account.contains("wins against the store (2 events, differing"),
        "{said}"
    );
    assert!(
        outgrown.starts_with("outgrown: the store (2 events"),
        "{said}"
    );
    assert!(unsaved.contains("has 4 events that no file has"), "{said}");
    assert!(totals.contains("in place of 2 stored events"), "{said}");
    assert!(totals.ends_with("create 1 stream, and extend 0."), "{said}");
    assert!(deleted.contains("delete 1 stored snapshot"), "{said}");
    assert!(omitted.contains("leave out 1 saved snapshot"), "{said}");

    let said = run(
        ground,
        &directory,
        &format!("{command} --json 2>/dev/null"),
        0,
    );
    let said: Value = serde_json::from_str(&said).unwrap();
    assert_eq!(said["value"]["rebuild"], json!(["account", "outgrown"]));
    for (stream, ids) in [
        ("account", "a b c"),
        ("account.conflict-1", "x y"),
        ("outgrown", "v w"),
        ("outgrown.conflict-1", "d"),
        ("quiet", "e"),
    ] {
        assert_eq!(ground.ids(stream), ids);
    }
    let kept = ["account", "account.conflict-1", "quiet"].map(|name| snapshots(ground, name));
    assert_eq!(kept, [vec![], vec![], vec![0]]);
    assert_eq!(ground.ask(0, r#"append("account", "next")"#), "{:ok, 3}");
    run(ground, &directory, "beamlink events compare 'my export'", 0);
}

fn an_interrupted_one_is_finished_by_the_next(ground: &mut OpenStore) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("saved");
    let ids =
        |prefix, count| Vec::from_iter((0..count).map(|at| format!("{prefix}{at}"))).join(" ");
    let (saved, late) = (ids("saved-", 1400), ids("late-", 1300));
    let append = |ground: &OpenStore, ids: &str| {
        for part in Vec::from_iter(ids.split(' ')).chunks(1000) {
            ground.append("long", Any, &part.join(" ")).unwrap();
        }
    };
    append(ground, &saved);
    fs::write(&file, export(ground)).unwrap();
    wipe(ground);
    append(ground, &late);

    // Cancel the restore after its first command, while it reads the events for the second one.
    let (first, is_writing) = (Notify::new(), AtomicBool::new(false));
    let backup = ground.store.backup().replace(true);
    let backup = backup.on_stage(|stage| is_writing.store(stage == RestoreStage::Writing, Relaxed));
    let backup = backup.on_progress(|_, _| {
        if is_writing.load(Relaxed) {
            first.notify_one();
        }
    });
    ground.run(async {
        tokio::select! {
            biased;
            () = first.notified() => {}
            result = backup.restore([&file]) => panic!("{result:?}"),
        }
    });
    assert_eq!(length(ground, "long.conflict-1"), 1001);
    run(ground, &directory, "beamlink events compare saved", 17);
    let import = "beamlink events import saved --keep-both";
    assert!(run(ground, &directory, import, 17).contains("half replaced"));

    ground.append("long", Any, "between").unwrap();
    let restore = "beamlink events restore saved --replace";
    run(ground, &directory, restore, 0);
    run(ground, &directory, "beamlink events compare saved", 0);
    let stored = |stream| {
        let events = ground.run(ground.store.read(stream).all()).unwrap();
        Vec::from_iter(events.into_iter().map(|event| event.id)).join(" ")
    };
    assert!(stored("long") == saved);
    assert!(stored("long.conflict-1") == format!("{late} between"));
}

fn an_operation_refuses_a_setting_that_it_would_ignore(ground: &mut OpenStore) {
    let (file, backup) = (tempfile::NamedTempFile::new().unwrap(), || {
        ground.store.backup()
    });
    let (node, open) = (ground.cluster.members[0].name(), || file.reopen().unwrap());
    let replica = backup().replica_of(&node.parse().unwrap());
    let errors = [
        ground.run(replica.compare(open())).err(),
        ground.run(backup().keep_both(true).import(open())).err(),
        ground.run(backup().replace(true).import_file(open())).err(),
        ground.run(backup().alone(true).save(file.path())).err(),
        ground.run(backup().keep_both(true).restore([&file])).err(),
    ];
    let settings = errors.map(|error| match error {
        Some(BackupError::UnusedSetting { setting, .. }) => setting,
        other => panic!("{other:?}"),
    });
    let expected = ["replica_of", "keep_both", "replace", "alone", "keep_both"];
    assert_eq!(settings, expected);
    let exported = events(ground, "export - --force").output().unwrap();
    assert!(exported.status.success(), "{exported:?}");
}

/// A listing finds each event in the end, so only this shows that the Raft log is understood.
fn the_log_shows_each_kind_of_append(ground: &mut OpenStore) {
    let logged = include_bytes!("../../crates/node/src/eventstore/backup/continuous/logged.etf");
    let leader = ground.leader();
    let node = ground.cluster.members[leader].name().parse().unwrap();
    for is_new_khepri in [true, false] {
        for member in 0..ground.cluster.members.len() {
            let set = format!("Application.put_env(:fixture, :bare_transactions, {is_new_khepri})");
            ground.ask(member, &set);
        }
        let stream = format!("log-{is_new_khepri}");
        let applied = |ground: &mut OpenStore| -> i64 {
            let applied = ":ra.key_metrics({:reg_gh, node()}).last_applied";
            ground.ask(leader, applied).parse().unwrap()
        };
        let first = applied(ground) + 1;
        ground.ask(leader, &format!("append({stream:?}, \"elixir\")"));
        ground.append(&stream, Any, "single").unwrap();
        ground.append(&stream, Any, "first second").unwrap();
        let script = Script::new(logged).bind("Store", beamlink::term::Term::atom("reg_gh"));
        let script = script.bind("First", first).bind("Last", applied(ground));
        let written = script
            .bind("Most", 100)
            .run(ground.node.runtime(), &node, LIMIT);
        let written: Vec<(String, u64)> = ground.run(written).unwrap();
        assert_eq!(
            written,
            Vec::from_iter((0..4).map(|version| (stream.clone(), version)))
        );
    }
}

fn it_waits_until_the_writes_have_stopped(ground: &mut OpenStore) {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, export(ground)).unwrap();
    let words = format!("restore {} --timeout 2", file.path().display());
    output(start(ground, &words, ""), 16);
    let said = output(start(ground, "restore /dev/stdin", ""), 2);
    assert!(said.contains("instead of a pipe"), "{said}");

    let (store, tokio) = (ground.store.clone(), ground.tokio.handle().clone());
    let (sender, mut stages) = tokio::sync::mpsc::unbounded_channel();
    let backup = store
        .backup()
        .on_stage(move |stage| drop(sender.send(stage)));
    let restore = backup.wait(Duration::MAX).restore([file.path()]);
    let writes = async {
        // Append until the restore names the writes as its reason.
        loop {
            let events = crate::eventstore::ground::events("more");
            store.append("busy", Any, events).await.unwrap();
            match tokio::time::timeout(Duration::from_millis(200), stages.recv()).await {
                Ok(Some(RestoreStage::Waiting(reason))) if reason.contains("have grown") => return,
                Ok(stage) => assert_ne!(stage, Some(RestoreStage::Comparing)),
                Err(_) => {}
            }
        }
    };
    tokio.block_on(async {
        tokio::select! {
            result = restore => panic!("{result:?}"),
            () = writes => {}
        }
    });
}

fn a_stream_that_changes_after_the_plan_is_left_as_it_is(ground: &mut OpenStore) {
    wipe(ground);
    let streams = ["grown", "overwritten", "same"];
    for stream in streams {
        ground.append(stream, Any, "a b c d").unwrap();
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, export(ground)).unwrap();
    wipe(ground);
    for stream in streams {
        ground.append(stream, Any, "x y").unwrap();
    }
    let (store, tokio) = (ground.store.clone(), ground.tokio.handle().clone());
    let (leader, shared) = (ground.leader(), Mutex::new(&mut *ground));
    let backup = store.backup().replace(true).on_stage(|stage| {
        if stage == RestoreStage::Writing {
            let writes = r#"append("grown", "z"); overwrite("overwritten", ["x", "z"])"#;
            shared.lock().unwrap().ask(leader, writes);
        }
    });
    let result = tokio.block_on(backup.restore([file.path()]));
    assert!(
        matches!(result, Err(BackupError::Unfinished { .. })),
        "{result:?}"
    );
    for (stream, ids) in streams.into_iter().zip(["x y z", "x z", "a b c d"]) {
        assert_eq!(ground.ids(stream), ids);
    }
    let all = ground.run(ground.store.streams()).unwrap();
    assert_eq!(Vec::from_iter(all.keys())[3..], ["same.conflict-1"]);
}
