//! Checks the rules of a restore one by one.

use std::fs::{self, File};
use std::path::PathBuf;
use std::time::Duration;

use super::model::id_of;
use super::restore_histories::check;
use super::{World, all_records};
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::{Key, Record};
use crate::eventstore::backup::report::{Exclusion, RestorePlan};

impl World {
    /// Describes the store, and the records of each file in their order.
    pub(super) fn shown(&self) -> String {
        let shown = |Record { key, value }| format!("{}={}", key, id_of(&value));
        let files = self.open_files().into_iter();
        let files = files.map(|file| Vec::from_iter(all_records(file).into_iter().map(shown)));
        let (store, files) = (self.cluster.shown(), Vec::from_iter(files));
        format!("{store}\n{}: {files:?}", self.names())
    }

    pub(super) fn restore_files(&mut self, paths: &[PathBuf]) -> RestorePlan {
        self.restore_with(paths, true, &mut |_| true).unwrap()
    }

    /// Returns the plan of a restore that lacks `--replace`, and checks that nothing has changed.
    pub(super) fn refusal(&mut self, paths: &[PathBuf]) -> RestorePlan {
        let before = self.cluster.shown();
        match self.restore_with(paths, false, &mut |_| true) {
            Err(BackupError::NeedsReplace(plan)) if self.cluster.shown() == before => *plan,
            other => panic!("{other:?}: {}", self.cluster.shown()),
        }
    }

    /// Appends `saved` events to the stream `a`, exports and erases the store, and appends `late`
    /// ones. Their ids begin with 1, and the erasure takes one id.
    pub(super) fn erased(saved: usize, late: usize) -> (World, [PathBuf; 1]) {
        let mut world = World::new();
        world.cluster.append("a", saved);
        let export = world.export();
        world.cluster.erase();
        world.cluster.append("a", late);
        (world, [export])
    }
}

#[test]
fn the_longest_history_gets_the_name_and_on_a_tie_the_older_one() {
    for (saved, late, expected, winner_is_saved) in [
        (3, 1, "a:1,2,3 a.conflict-1:5", true),
        (2, 2, "a:1,2 a.conflict-1:4,5", true),
        (1, 2, "a:3,4 a.conflict-1:1", false),
    ] {
        let (mut world, export) = World::erased(saved, late);
        let plan = world.refusal(&export);
        let [conflict] = &plan.conflicts[..] else {
            panic!("{plan:?}");
        };
        let (winner, loser) = (&conflict.winner, &conflict.loser);
        assert_eq!(winner.file.is_some(), winner_is_saved);
        assert_eq!(winner.length + loser.length, (saved + late) as u64);
        assert!(loser.first_time.is_some());
        assert_eq!(winner.first_time < loser.first_time, winner_is_saved);
        assert_eq!(world.restore_files(&export), plan);
        assert_eq!(
            (world.cluster.shown().as_str(), plan.rebuild),
            (expected, vec!["a".into()])
        );
        let again = world.restore_with(&export, false, &mut |_| true).unwrap();
        assert_eq!((again.rebuild.len(), again.earlier_conflicts.len()), (0, 1));
        assert_eq!(world.cluster.shown(), expected);
    }
}

#[test]
fn a_restore_that_only_extends_streams_needs_no_flag() {
    let (mut world, export) = World::erased(5000, 0);
    let plan = world.restore_with(&export, false, &mut |_| true).unwrap();
    assert_eq!(
        (plan.restored_events, world.cluster.ids().len()),
        (5000, 5000)
    );
    assert_eq!(world.cluster.compactions, 1);
    let empty = [World::new()].map(|mut empty| fs::read(empty.export()).unwrap());
    fs::write(&export[0], &empty[0]).unwrap();
    let nothing = RestorePlan {
        unsaved_events: 5000,
        ..RestorePlan::default()
    };
    assert_eq!(world.restore_files(&export), nothing);
    let error = world.restore_with(&[], true, &mut |_| true).unwrap_err();
    assert!(matches!(error, BackupError::NoPaths), "{error}");
}

#[test]
fn a_store_with_unsaved_events_is_written_only_with_the_flag() {
    let mut world = World::new();
    world.cluster.append("a", 1);
    let copy = world.cluster.side.clone();
    world.cluster.append("a", 2);
    world.cluster.append("new", 1);
    let staging = [world.export()];
    world.cluster.side = copy;
    world.cluster.append("live", 2);
    let plan = world.refusal(&staging);
    let counts = [plan.unsaved_events, plan.new_streams, plan.extended_streams];
    assert_eq!(counts, [2, 1, 1]);
    let message = BackupError::NeedsReplace(Box::new(plan)).to_string();
    assert!(message.contains("no file has") && message.contains("`replace(true)`"));
    let both = [staging[0].clone(), world.export()];
    world.restore_with(&both, false, &mut |_| true).unwrap();
    world.restore_with(&staging, false, &mut |_| true).unwrap();
}

#[test]
fn an_event_counts_as_saved_also_after_it_has_moved() {
    let (mut world, [saved]) = World::erased(3, 1);
    let paths = [saved, world.export()];
    assert_eq!(world.restore_files(&paths).unsaved_events, 0);
    assert_eq!(world.restore_files(&paths).unsaved_events, 0);
    assert_eq!(world.restore_files(&paths[..1]).unsaved_events, 1);
}

#[test]
fn the_plan_says_why_a_longer_history_loses() {
    let mut world = World::new();
    world.cluster.append("a", 1);
    let older = [world.export()];
    world.cluster.append("a", 5);
    let complete = [world.export()];
    world.cluster.erase();
    world.cluster.append("a", 2);
    assert_eq!(world.restore_files(&older).conflicts[0].exclusion, None);
    let plan = world.refusal(&complete);
    assert_eq!(plan.conflicts[0].exclusion, Some(Exclusion::SetAside));
    let message = BackupError::NeedsReplace(Box::new(plan)).to_string();
    assert!(message.contains("histories of [\"a\"];"), "{message}");
}

#[test]
fn a_history_that_was_set_aside_does_not_compete_again() {
    let (mut world, [old]) = World::erased(3, 1);
    world
        .keep_both(File::open(&old).unwrap(), &mut |_| true)
        .unwrap();
    let expected = "a:5 a.conflict-1:1,2,3";
    world.restore_files(std::slice::from_ref(&old));
    assert_eq!(world.cluster.shown(), expected);
    let new = world.export();
    world.cluster.erase();
    world.restore_files(&[old, new]);
    assert_eq!(world.cluster.shown(), expected);
}

#[test]
fn a_history_gets_its_name_after_any_number_of_late_events() {
    for late in [1000, 1001, 2500] {
        let (mut world, export) = World::erased(2500, late);
        world.restore_files(&export);
        assert!(
            world
                .cluster
                .history(&"a".into())
                .iter()
                .copied()
                .eq(1..=2500)
        );
        assert_eq!(world.cluster.length(&"a.conflict-1".into()), late as u64);
        check(&world);
    }
}

#[test]
fn a_replacement_in_pieces_is_finished_or_refused_after_each_interruption() {
    let mut refusals = 0;
    for (last, writes) in (0..16).flat_map(|last| [(last, 0), (last, 2), (last, 3)]) {
        let ((mut world, export), mut requests) = (World::erased(9, 7), 0..last);
        world.cluster.most_swaps = 2;
        let _ = world.restore_with(&export, true, &mut |_| requests.next().is_some());
        let is_finished = world.cluster.length(&"a".into()) == 9;
        assert_eq!(world.compare(&export).is_intact(), is_finished);
        let has_seam = world.cluster.all_ids().len() > world.cluster.ids().len();
        world.cluster.append("a", writes);
        let before = world.cluster.shown();
        if has_seam {
            let imported = world.keep_both(File::open(&export[0]).unwrap(), &mut |_| true);
            assert!(matches!(imported, Err(BackupError::HalfReplaced(_))));
        }
        let result = world.restore_with(&export, true, &mut |_| true);
        if has_seam && writes > 2 {
            assert!(matches!(result, Err(BackupError::HalfReplaced(_))));
            assert_eq!(world.compare(&export).half_replaced, ["a"]);
            assert_eq!(world.cluster.shown(), before);
            let both = [export[0].clone(), world.export()];
            world.cluster.erase();
            let plan = world.restore_files(&both);
            assert_eq!(plan.conflicts[0].exclusion, Some(Exclusion::HalfReplaced));
            refusals += 1;
        } else {
            result.unwrap();
        }
        check(&world);
        assert!(world.compare(&export).is_intact());
        assert_eq!(world.cluster.ids().len(), 16 + writes);
        assert!(!has_seam || !world.cluster.shown().contains("conflict-2"));
    }
    assert_eq!(refusals, 3);
}

/// More than 1,000 changed events once counted as a loss, and so did a new leader's last event.
#[test]
fn the_backup_reports_no_loss_for_the_events_that_a_restore_moves() {
    // The backup runs after every so many requests of the restore.
    for (period, has_log, elects) in [
        (1, true, false),
        (23, true, false),
        (23, false, false),
        (usize::MAX, true, false),
        (usize::MAX, true, true),
    ] {
        let ((mut world, export), mut requests) = (World::erased(2600, 2500), 1..);
        world.cluster.has_log = has_log;
        world.settle();
        let between = &mut |world: &mut World| {
            if requests.next().unwrap() % period == 0 {
                world.round().unwrap();
                assert!(!world.lacking().iter().any(|count| *count > Some(0)));
            }
            true
        };
        world.restore_with(&export, true, between).unwrap();
        elects.then(|| world.cluster.elect());
        world.settle();
        assert_eq!(world.names(), "1.events", "{period} {has_log} {elects}");
        assert_eq!(world.lacking(), [Some(0); 2]);
        check(&world);
    }
}

#[test]
fn many_changed_events_that_no_restore_has_moved_are_a_loss() {
    let mut world = World::with_events(1100);
    (0..1100).for_each(|version| world.cluster.overwrite("a", version));
    world.settle();
    assert_eq!(world.names(), "1.events 1.lost 2.events");
}

#[test]
fn an_interrupted_replacement_of_many_events_leaves_none_in_two_streams() {
    for last in 0.. {
        let ((mut world, export), mut requests) = (World::erased(1500, 700), 0..last);
        let result = world.restore_with(&export, true, &mut |_| requests.next().is_some());
        assert_eq!(world.cluster.all_ids().len(), world.cluster.ids().len());
        if result.is_ok() {
            break;
        }
    }
}

#[test]
fn a_stream_that_changes_after_the_plan_is_left_as_it_is() {
    let changes: [fn(&mut World); 2] = [
        |world| world.cluster.append("a", 1),
        |world| world.cluster.overwrite("a", 1),
    ];
    for (change, expected) in changes.into_iter().zip(["a:7,8,9", "a:7,9"]) {
        // The requests are two listings, a read, the revisions, another read, and the replacement.
        for request in 3..6 {
            let (mut world, export) = World::erased(5, 2);
            let mut requests = 0..;
            let result = world.restore_with(&export, true, &mut |world| {
                (requests.next() == Some(request)).then(|| change(world));
                true
            });
            assert!(
                matches!(result, Err(BackupError::Unfinished { .. })),
                "{result:?}"
            );
            assert_eq!(world.cluster.shown(), expected);
        }
    }
}

#[test]
fn an_erasure_while_the_store_is_read_is_not_taken_for_a_gap() {
    // The requests are two listings and a read.
    for request in 1..3 {
        let mut world = World::new();
        world.cluster.append("a", 3);
        let (export, mut requests) = ([world.export()], 0..);
        let result = world.restore_with(&export, true, &mut |world| {
            (requests.next() == Some(request)).then(|| world.cluster.erase());
            true
        });
        assert!(matches!(result, Err(BackupError::Reset(_))), "{result:?}");
        assert_eq!(world.cluster.shown(), "");
    }
}

#[test]
fn an_import_that_keeps_both_copies_only_the_events_that_differ() {
    let mut world = World::new();
    world.cluster.append("a", 4);
    let export = [world.export()];
    world.cluster.overwrite("a", 1);
    let open = || File::open(&export[0]).unwrap();
    let compared = world.compare(&export);
    assert_eq!((compared.missing, compared.streams), (1, vec!["a".into()]));
    for stored in [1, 0] {
        let imported = world.keep_both(open(), &mut |_| true).unwrap();
        assert_eq!((imported.stored_events, imported.renamed), (stored, 1));
        assert_eq!(world.cluster.shown(), "a:1,5,3,4 a.conflict-1:2");
    }
    assert_eq!(world.compare(&export).missing, 0);
}

/// 0.3.0 has put the whole of a differing history into its conflict stream.
#[test]
fn a_conflict_stream_with_a_whole_history_is_restored_as_it_is() {
    let mut world = World::new();
    world.cluster.append("a", 2);
    for version in 0..2 {
        let id = id_of(
            &world
                .cluster
                .value(&Key::event(&"a".into(), version))
                .unwrap(),
        );
        world.cluster.push("a.conflict-1".into(), id);
    }
    world.cluster.overwrite("a", 1);
    let (export, expected) = ([world.export()], "a:1,3 a.conflict-1:1,2");
    world.cluster.erase();
    world.restore_files(&export);
    assert_eq!(world.cluster.shown(), expected);
}

/// Returns the plan of a restore of `saved` into `stored`, and the store afterwards. All three
/// stores are written as `Cluster::shown` prints them.
fn restored(saved: &str, stored: &str) -> (RestorePlan, String) {
    let mut world = World::new();
    let fill = |world: &mut World, streams: &str| {
        for (stream, ids) in streams
            .split(' ')
            .filter_map(|stream| stream.split_once(':'))
        {
            for id in ids.split(',') {
                world.cluster.push(stream.into(), id.parse().unwrap());
            }
        }
    };
    // Create the events with the ids 1 to 9.
    world.cluster.append("all", 9);
    world.cluster.erase();
    fill(&mut world, saved);
    let export = [world.export()];
    world.cluster.erase();
    fill(&mut world, stored);
    (world.restore_files(&export), world.cluster.shown())
}

#[test]
fn a_losing_history_does_not_continue_the_conflict_stream_of_another_one() {
    let (plan, store) = restored("a:1,2", "a:5,6,7 a.conflict-1:3");
    assert_eq!(store, "a:5,6,7 a.conflict-1:3 a.conflict-2:1,2");
    assert_eq!(plan.unsaved_events, 4);
}

#[test]
fn a_saved_conflict_stream_is_not_restored_if_its_events_are_in_another_one() {
    let (_, store) = restored("a:9 a.conflict-1:3", "a:9 a.conflict-2:3");
    assert_eq!(store, "a:9 a.conflict-2:3");
}

#[test]
fn a_doubled_event_is_no_seam_unless_another_history_differs_there() {
    let (plan, store) = restored("a:1,2,3,4 b:5", "a:1,2,3 a.conflict-1:2");
    assert_eq!(store, "a:1,2,3,4 a.conflict-1:2 b:5");
    assert_eq!(plan.earlier_conflicts, ["a"]);
}

/// The file once got the restored tail behind the late events, and won with that mixture.
#[test]
fn a_restore_does_not_splice_the_file_of_the_backup() {
    for (saved, has_log) in [(9, false), (9, true), (3, false), (3, true)] {
        let (mut world, export) = World::erased(saved, 3);
        world.cluster.has_log = has_log;
        world.wait(Duration::from_secs(60));
        world.wait(Duration::from_secs(60));
        world.restore_files(&export);
        world.settle();
        assert_eq!(world.lacking(), [Some(0); 2]);
        assert_eq!(world.names(), "1.events");
        let expected = world.cluster.shown();
        world.cluster.erase();
        world.restore();
        assert_eq!(world.cluster.shown(), expected, "{saved} {has_log}");
    }
}
