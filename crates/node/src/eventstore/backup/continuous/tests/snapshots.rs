//! Checks which snapshots a restore deletes and creates, and which ones a comparison misses.

use std::fs::File;

use super::World;
use crate::eventstore::backup::error::BackupError;

#[test]
fn a_stream_with_two_histories_keeps_no_snapshot_of_either() {
    for name in ["bank-5", "snapshots-5", "snapshots-bank-5"] {
        let mut world = World::new();
        world.cluster.append("bank-5", 2);
        world.cluster.snapshot_as("bank-5", name);
        world.cluster.snapshot_as("bank-5", "snapshots-6");
        let export = [world.export()];
        world.cluster.erase();
        world.cluster.append("bank-5", 1);
        world.cluster.snapshot_as("bank-5", name);
        world.cluster.snapshot_as("bank-5", "manager");
        let plan = world.restore_files(&export);
        assert_eq!((plan.deleted_snapshots, plan.omitted_snapshots), (1, 1));
        let expected = "bank-5:1,2 bank-5.conflict-1:6 manager@0:8 snapshots-6@1:4";
        assert_eq!(world.cluster.shown(), expected);
        let compared = world.compare(&export);
        assert_eq!((compared.missing, compared.omitted_snapshots), (0, 1));

        // A conflict stream in a file has the same effect as one in the store.
        let both = [export[0].clone(), world.export()];
        world.cluster.erase();
        world.restore_files(&both);
        assert_eq!(world.cluster.shown(), expected);
    }
}

#[test]
fn a_stored_history_that_wins_keeps_its_snapshots() {
    let mut world = World::new();
    world.cluster.append("a", 1);
    world.cluster.snapshot("a");
    let export = world.export();
    world.cluster.erase();
    world.cluster.append("a", 2);
    world.cluster.snapshot("a");
    let imported = world.keep_both(File::open(export).unwrap(), &mut |_| true);
    assert_eq!(imported.unwrap().omitted_snapshots, 1);
    assert_eq!(world.cluster.shown(), "a:4,5 a.conflict-1:1 a@1:6");
}

#[test]
fn a_file_that_lacks_a_stream_gives_it_no_snapshot() {
    let (mut world, [saved]) = World::erased(2, 0);
    world.cluster.snapshot("a");
    let paths = [saved, world.export()];
    world.cluster.erase();
    assert_eq!(world.restore_files(&paths).omitted_snapshots, 1);
    assert_eq!(world.cluster.shown(), "a:1,2");
    world.cluster.erase();
    assert_eq!(world.restore_files(&paths[1..]).restored_snapshots, 1);
}

#[test]
fn the_file_with_the_newest_event_gives_a_snapshot_and_on_a_tie_the_later_one() {
    let mut world = World::new();
    world.cluster.append("a", 1);
    let exports = [0, 0, 1].map(|appends| {
        world.cluster.snapshot("a");
        world.cluster.append("b", appends);
        world.export()
    });
    for (order, expected) in [([0, 1], 3), ([1, 0], 2), ([2, 0], 4), ([0, 2], 4)] {
        world.cluster.erase();
        world.restore_files(&order.map(|index| exports[index].clone()));
        assert!(world.cluster.shown().ends_with(&format!("a@0:{expected}")));
        assert_eq!(world.restore_files(&exports).restored_snapshots, 0);
        assert!(world.compare(&exports).is_intact());
    }
}

#[test]
fn a_snapshot_that_is_rewritten_after_the_plan_keeps_its_events() {
    let ((mut world, export), mut requests) = (World::erased(2, 1), 0..);
    world.cluster.snapshot("a");
    let result = world.restore_with(&export, true, &mut |world| {
        (requests.next() == Some(3)).then(|| world.cluster.snapshot("a"));
        true
    });
    assert!(matches!(result, Err(BackupError::Unfinished { .. })));
    assert_eq!(world.cluster.shown(), "a:4 a@0:6");
}

#[test]
fn no_snapshot_is_created_after_a_refused_write() {
    let (mut world, mut requests) = (World::new(), 0..);
    world.cluster.append("bank-5", 2);
    world.cluster.snapshot_as("bank-5", "snapshots-5");
    let export = [world.export()];
    world.cluster.erase();
    let result = world.restore_with(&export, true, &mut |world| {
        (requests.next() == Some(2)).then(|| world.cluster.append("bank-5", 3));
        true
    });
    assert!(matches!(result, Err(BackupError::Unfinished { .. })));
    assert_eq!(world.cluster.shown(), "bank-5:5,6,7");
}

#[test]
fn a_comparison_misses_no_snapshot_of_a_file_that_follows_the_store() {
    let mut world = World::with_events(2);
    world.cluster.snapshot("a");
    world.settle();
    let (export, directory) = ([world.export()], [world.directory()]);
    let (snapshot, _) = world.cluster.listing().snapshots.remove(0);
    world.cluster.delete(&snapshot);
    world.settle();
    assert_eq!(world.compare(&directory).missing, 0);
    assert_eq!(world.compare(&export).missing, 1);

    // After an erasure, the file has a mark, and a restore without its last step is not finished.
    world.cluster.erase();
    world.settle();
    world.restore();
    assert!(world.compare(&directory).is_intact());
    world.cluster.delete(&snapshot);
    assert_eq!(world.compare(&directory).missing, 1);
}
