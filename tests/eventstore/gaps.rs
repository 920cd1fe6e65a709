//! Streams that lack an event before their last one. ExESDB leaves such a gap if a writer takes its
//! version from a replica, and the store is erased before the write arrives.

use std::fs;

use beamlink::eventstore::Expected::Any;
use beamlink::eventstore::Payload;
use tempfile::TempDir;

use crate::eventstore::backup::{export, length, wipe};
use crate::eventstore::ground::{OpenStore, on_ground};
use crate::eventstore::sides::run;

#[test]
fn a_stream_with_a_gap_does_not_keep_the_other_streams_out_of_the_store() {
    on_ground(&[
        a_restore_leaves_it_out_and_fails,
        keep_both_leaves_it_out_and_fails,
        an_import_does_not_continue_it,
        an_export_saves_it_and_the_checks_fail,
    ]);
}

/// Exports three streams and a snapshot to the file `saved`, and erases the store. For each pair of
/// `places`, the stream `gap` then gets the saved event of the first version at the second one.
fn erase(ground: &mut OpenStore, places: &[(u64, u64)]) -> TempDir {
    wipe(ground);
    // The stream `long` fills the first batch of an import, so `next` comes in a later one.
    let long = Vec::from_iter((0..250).map(|id| id.to_string())).join(" ");
    for (stream, ids) in [("gap", "a b c d e"), ("long", &long), ("next", "z")] {
        ground.append(stream, Any, ids).unwrap();
    }
    let (snapshots, state) = (ground.store.snapshots("sum", "gap"), Payload::default());
    ground.run(snapshots.save(2, &state)).unwrap();
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("saved"), export(ground)).unwrap();
    let leader = ground.leader();
    let path = |version| format!(r#"[:streams, "gap", "{version:06}"]"#);
    for (saved, place) in places {
        let get = format!(":khepri.get(:reg_gh, {}) |> elem(1)", path(saved));
        ground.ask(leader, &format!(":persistent_term.put({place}, {get})"));
    }
    wipe(ground);
    for (saved, place) in places {
        // An event in another place stands for a late one, so it gets another id.
        let id = if saved == place { "" } else { "late-" };
        let event =
            format!(r#"Map.update!(:persistent_term.get({place}), :event_id, &("{id}" <> &1))"#);
        let put = format!(":khepri.put(:reg_gh, {}, {event})", path(place));
        assert_eq!(ground.ask(leader, &put), ":ok");
    }
    directory
}

fn a_restore_leaves_it_out_and_fails(ground: &mut OpenStore) {
    let directory = erase(ground, &[(4, 5)]);
    ground.append("next", Any, "late").unwrap();
    let said = run(ground, &directory, "beamlink events restore saved", 17);
    assert!(said.contains("gap: it has a gap in the store"), "{said}");
    let restore = "beamlink events restore saved --replace 2>&1";
    let said = run(ground, &directory, restore, 17);
    assert!(said.contains("stored 251 events and 0 snapshots"), "{said}");
    assert!(said.contains(r#"not restored: ["gap"]"#), "{said}");
    let lengths = ["gap", "gap.conflict-1", "long"].map(|name| length(ground, name));
    assert_eq!(lengths, [1, 0, 250]);
    let said = run(
        ground,
        &directory,
        "beamlink events compare saved --json",
        17,
    );
    assert!(said.contains(r#""streams":["gap"]"#), "{said}");
}

fn keep_both_leaves_it_out_and_fails(ground: &mut OpenStore) {
    let directory = erase(ground, &[(4, 4)]);
    run(ground, &directory, "beamlink events export first", 0);
    let import = "beamlink events import first saved --keep-both";
    let said = run(ground, &directory, import, 17);
    assert!(said.contains(r#"not restored: ["gap"]"#), "{said}");
    let lengths = ["gap", "gap.conflict-1", "long"].map(|name| length(ground, name));
    assert_eq!(lengths, [1, 0, 250]);
}

fn an_export_saves_it_and_the_checks_fail(ground: &mut OpenStore) {
    let directory = erase(ground, &[(0, 0), (3, 3), (4, 9)]);
    ground.append("next", Any, "z").unwrap();
    let said = run(ground, &directory, "beamlink events export now 2>&1", 0);
    assert!(said.contains("\"gap\" has a gap at version 1"), "{said}");
    assert!(said.contains("4 events in 2 streams"), "{said}");
    let said = run(ground, &directory, "beamlink events compare now", 17);
    assert!(said.contains("has a gap in the stream gap"), "{said}");
    let doctor = format!(
        "beamlink doctor {} --only exesdb --json",
        ground.cluster.members[0].name()
    );
    let said = run(ground, &directory, &doctor, 1);
    assert_eq!(said.matches("reg_gh has a gap in").count(), 1, "{said}");

    // The event after the gap would fit the end of this other history.
    wipe(ground);
    let leader = ground.leader();
    let put = r#":khepri.put(:reg_gh, [:streams, "gap", "000003"], :persistent_term.get(3))"#;
    assert_eq!(ground.ask(leader, put), ":ok");
    run(ground, &directory, "beamlink events export stray", 0);
    wipe(ground);
    ground.append("gap", Any, "x y z").unwrap();
    run(ground, &directory, "beamlink events import stray", 17);
    assert_eq!(ground.ids("gap"), "x y z");

    wipe(ground);
    run(ground, &directory, "beamlink events import now", 17);
    let import = "beamlink events import now --keep-both";
    run(ground, &directory, import, 0);
    let ids = ["gap", "gap.conflict-1"].map(|name| ground.ids(name));
    assert_eq!(ids, ["a", "d late-e"]);
    run(ground, &directory, "beamlink events compare now", 0);
}

fn an_import_does_not_continue_it(ground: &mut OpenStore) {
    for (places, expected) in [(&[(0, 0), (1, 1), (4, 9)][..], 3), (&[(4, 9)], 1)] {
        let directory = erase(ground, places);
        let said = run(ground, &directory, "beamlink events import saved 2>&1", 17);
        assert!(said.contains("all others are imported"), "{said}");
        let lengths = ["gap", "next"].map(|name| length(ground, name));
        assert_eq!(lengths, [expected, 1]);
    }
}
