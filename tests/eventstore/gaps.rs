//! Streams that lack an event before their last one. ExESDB leaves such a gap if a writer takes its
//! version from a replica, and the store is erased before the write arrives.

use std::fs;

use beamlink::eventstore::Expected::Any;
use tempfile::TempDir;

use crate::eventstore::backup::{export, length, wipe};
use crate::eventstore::ground::{OpenStore, on_ground};
use crate::eventstore::sides::run;

#[test]
fn a_stream_with_a_gap_does_not_keep_saved_events_out_of_the_store() {
    on_ground(&[
        a_restore_sets_its_saved_events_aside,
        an_event_behind_the_gap_is_not_doubled,
        an_import_fills_no_gap_and_stores_the_other_streams,
    ]);
}

/// Exports three streams to the file `saved`, and erases the store. The stream `gap` then gets one
/// event for each of `places`: the saved one of the first version, at the second version.
fn erase(ground: &mut OpenStore, places: &[(u64, u64)]) -> TempDir {
    wipe(ground);
    // The stream `long` fills the first batch of an import, so `next` comes in a later one.
    let long = Vec::from_iter((0..250).map(|id| id.to_string())).join(" ");
    for (stream, ids) in [("gap", "a b c d e"), ("long", &long), ("next", "z")] {
        ground.append(stream, Any, ids).unwrap();
    }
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

fn a_restore_sets_its_saved_events_aside(ground: &mut OpenStore) {
    let directory = erase(ground, &[(4, 5)]);
    let said = run(ground, &directory, "beamlink events compare saved 2>&1", 17);
    assert!(said.contains("256"), "{said}");
    let restore = "beamlink events restore saved --replace 2>/dev/null";
    let said = run(ground, &directory, restore, 0);
    let reason = "gap: the store (1 event) wins against saved (5 events, differing from";
    assert!(said.starts_with(reason), "{said}");
    assert!(said.contains("the store's stream has a gap"), "{said}");
    assert_eq!(ground.ids("gap.conflict-1"), "a b c d e");
    assert_eq!(["gap", "long"].map(|name| length(ground, name)), [1, 250]);
    run(ground, &directory, "beamlink events compare saved", 0);
}

fn an_event_behind_the_gap_is_not_doubled(ground: &mut OpenStore) {
    let directory = erase(ground, &[(4, 4)]);
    for _ in 0..2 {
        let import = "beamlink events import saved --keep-both";
        run(ground, &directory, import, 0);
        assert_eq!(ground.ids("gap.conflict-1"), "a b c d");
        assert_eq!(length(ground, "gap.conflict-2"), 0);
    }
}

fn an_import_fills_no_gap_and_stores_the_other_streams(ground: &mut OpenStore) {
    // Version 0 is created without a condition on its stream, so the second stream gets it.
    for (places, expected) in [(&[(0, 0), (1, 1), (4, 9)][..], 3), (&[(4, 9)], 2)] {
        let directory = erase(ground, places);
        let said = run(ground, &directory, "beamlink events import saved 2>&1", 17);
        assert!(said.contains("all others are imported"), "{said}");
        let lengths = ["gap", "next"].map(|name| length(ground, name));
        assert_eq!(lengths, [expected, 1]);
    }
}
