//! Checks what an export, the backup and a restore do with a stream that has a gap.

use std::collections::BTreeSet;
use std::fs::File;

use super::{DAY, World, all_ids};
use crate::eventstore::backup::error::BackupError;

#[test]
fn an_export_has_every_event_and_a_new_store_gets_them_without_a_gap() {
    for (before, width) in [(0, 1), (2, 3), (499, 700)] {
        let mut world = World::new();
        world.cluster.append("a", before);
        world.cluster.leave_gap("a", width);
        world.cluster.append("a", width as usize - 1);
        world.cluster.append("b", 2);
        world.cluster.snapshot("a");
        let (_, warnings) = world.export_with(&mut |_| true).unwrap();
        let expected = format!("stream \"a\" has a gap at version {before}.");
        assert!(matches!(&warnings[..], [one] if one.starts_with(&expected)));
        let (export, ids) = ([world.export()], world.cluster.ids());
        assert_eq!(all_ids(File::open(&export[0]).unwrap()), ids);
        world.cluster.erase();
        assert_eq!(world.compare(&export).missing, ids.len() as u64);
        assert_eq!(world.restore_files(&export).restored_snapshots, 0);
        assert_eq!(world.cluster.ids(), ids);
        assert_eq!(world.cluster.length(&"a.conflict-1".into()), width);
        assert!(world.compare(&export).is_intact());
    }
}

#[test]
fn an_erasure_during_an_export_is_not_taken_for_a_gap() {
    let (mut world, mut requests) = (World::with_events(3), 0..);
    let result = world.export_with(&mut |world| {
        (requests.next() == Some(1)).then(|| world.cluster.erase());
        true
    });
    assert!(matches!(result, Err(BackupError::Reset(_))));
}

#[test]
fn the_backup_saves_each_event_after_a_gap_and_keeps_it_in_later_files() {
    for has_log in [true, false] {
        let (mut world, mut written) = (World::with_events(1), BTreeSet::new());
        world.cluster.has_log = has_log;
        world.cluster.leave_gap("a", 3);
        for _ in 0..5 {
            world.settle();
            written.extend(world.cluster.ids());
            assert_eq!(world.saved(), written);
            world.cluster.append("a", 1);
        }
        written.extend(world.cluster.ids());
        for names in ["2.events", "3.events"] {
            world.wait(DAY);
            assert_eq!((world.names().as_str(), &world.saved()), (names, &written));
        }
        let size = world.disk.used();
        world.restart();
        world.settle();
        assert_eq!((world.disk.used(), world.missing()), (size, Some(0)));
    }
}

#[test]
fn an_erasure_is_reported_beside_a_gap() {
    let mut world = World::with_events(5);
    world.cluster.erase();
    world.cluster.leave_gap("a", 5);
    for _ in 0..8 {
        world.cluster.append("a", 1);
        world.round().unwrap();
    }
    assert_eq!(world.missing(), Some(5));
}

#[test]
fn a_gap_in_any_stream_fails_and_its_family_is_left_out() {
    for (stream, expected) in [("a", "a: a+9:4"), ("other", "a:1,2 other: other+9:4")] {
        let (mut world, export) = World::erased(2, 0);
        world.cluster.leave_gap(stream, 9);
        let imported = world.keep_both(File::open(&export[0]).unwrap(), &mut |_| true);
        let restored = world.restore_with(&export, true, &mut |_| true);
        for error in [imported.unwrap_err(), restored.unwrap_err()] {
            assert!(matches!(error, BackupError::Gap(plan) if plan.gaps == [stream]));
        }
        assert_eq!(world.cluster.shown(), expected);
        assert!(!world.compare(&export).is_intact());
    }
}
