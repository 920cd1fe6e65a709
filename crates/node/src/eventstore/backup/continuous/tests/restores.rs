//! Checks the rules of a restore, one by one and in generated histories.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::PathBuf;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::generated::kept;
use super::model::id_of;
use super::{DAY, World, all_ids, all_records};
use crate::eventstore::backup::conflicts::is_conflict;
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::{Key, Record};
use crate::eventstore::backup::report::RestorePlan;

impl World {
    /// Describes the store, and the records of each file in their order.
    fn shown(&self) -> String {
        let shown = |Record { key, value }| format!("{}={}", key, id_of(&value));
        let files = self.open_files().into_iter();
        let files = files.map(|file| Vec::from_iter(all_records(file).into_iter().map(shown)));
        let (store, files) = (self.cluster.shown(), Vec::from_iter(files));
        format!("{store}\n{}: {files:?}", self.names())
    }

    fn restore_files(&mut self, paths: &[PathBuf]) -> RestorePlan {
        self.restore_with(paths, true, &mut |_| true).unwrap()
    }

    /// Returns the plan of a restore that lacks `--replace`, and checks that nothing has changed.
    fn refusal(&mut self, paths: &[PathBuf]) -> RestorePlan {
        let before = self.cluster.shown();
        match self.restore_with(paths, false, &mut |_| true) {
            Err(BackupError::NeedsReplace(plan)) if self.cluster.shown() == before => *plan,
            other => panic!("{other:?}: {}", self.cluster.shown()),
        }
    }

    /// Appends `saved` events to the stream `a`, exports and erases the store, and appends `late`
    /// ones. Their ids begin with 1, and the erasure takes one id.
    fn erased(saved: usize, late: usize) -> (World, [PathBuf; 1]) {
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
    assert_eq!(world.restore_files(&export), RestorePlan::default());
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
fn a_replacement_that_is_larger_than_an_append_leaves_the_name_to_the_store() {
    for (late, length, is_too_large) in [(1000, 1500, false), (1001, 1001, true)] {
        let (mut world, export) = World::erased(1500, late);
        assert_eq!(
            world.refusal(&export).conflicts[0].is_too_large,
            is_too_large
        );
        world.restore_files(&export);
        assert_eq!(world.cluster.length(&"a".into()), length);
        assert_eq!(world.cluster.all_ids().len(), 1500 + late);
    }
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
        // The requests are a listing, a read, the revisions, another read, and the replacement.
        for request in 2..5 {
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
    for late in 0..4 {
        // The requests are a listing, a read, and then those that confirm a gap.
        let mut world = World::new();
        world.cluster.append("a", 3);
        let (export, mut requests) = ([world.export()], 0..);
        let result = world.restore_with(&export, true, &mut |world| {
            match requests.next() {
                Some(1) => drop(world.cluster.erase()),
                Some(2) => world.cluster.append("a", late),
                _ => {}
            }
            true
        });
        assert!(matches!(result, Err(BackupError::Reset(_))), "{result:?}");
        assert_eq!(world.cluster.all_ids().len(), late);
    }
}

#[test]
fn a_snapshot_follows_its_history() {
    let mut world = World::new();
    world.cluster.append("a", 1);
    world.cluster.snapshot("a");
    let fork = world.cluster.side.clone();
    world.cluster.append("a", 1);
    world.cluster.snapshot("a");
    world.cluster.append("a", 1);
    let export = [world.export()];
    world.cluster.side = fork;
    world.cluster.append("a", 1);
    world.cluster.snapshot("a");
    let plan = world.restore_files(&export);
    assert_eq!((plan.moved_snapshots, plan.restored_snapshots), (1, 1));
    let expected = "a:1,3,5 a.conflict-1:6 a@0:2 a@1:4 a.conflict-1@1:7";
    assert_eq!(world.cluster.shown(), expected);
}

#[test]
fn an_import_that_keeps_both_copies_only_the_events_that_differ() {
    let mut world = World::new();
    world.cluster.append("a", 4);
    let export = world.export();
    world.cluster.overwrite("a", 1);
    let open = || File::open(&export).unwrap();
    let compared = world.compare(open());
    assert_eq!((compared.missing, compared.streams), (1, vec!["a".into()]));
    for stored in [1, 0] {
        let imported = world.keep_both(open(), &mut |_| true).unwrap();
        assert_eq!((imported.stored_events, imported.renamed), (stored, 1));
        assert_eq!(world.cluster.shown(), "a:1,5,3,4 a.conflict-1:2");
    }
    assert_eq!(world.compare(open()).missing, 0);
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

/// Writes to the store as an application does.
fn write(world: &mut World, random: &mut StdRng) {
    let stream = ["a", "b", "c"][random.random_range(0..3)];
    let length = world.cluster.length(&stream.into()) as usize;
    match random.random_range(0..10) {
        0 if length > 0 => world
            .cluster
            .overwrite(stream, random.random_range(0..length)),
        1 | 2 if length > 0 => drop(world.cluster.snapshot(stream)),
        _ => world.cluster.append(stream, random.random_range(1..4)),
    }
}

/// Restores some files, and checks the result. Between the requests, the backup runs, an
/// application may write, and the command may be killed.
fn restore_somehow(world: &mut World, exports: &[PathBuf], random: &mut StdRng) {
    let mut paths = Vec::from_iter(exports.iter().filter(|_| random.random_bool(0.4)).cloned());
    let mut saved = BTreeSet::from_iter(
        paths
            .iter()
            .flat_map(|path| all_ids(File::open(path).unwrap())),
    );
    if !world.files().is_empty() && random.random_bool(0.7) {
        paths.push(world.parent.path().to_owned());
        saved.extend(world.saved());
    }
    let (may_replace, writes) = (random.random_bool(0.7), random.random_bool(0.2));
    let (mut requests, only_imports) = (random.random_range(1..40_u32), random.random_bool(0.15));
    let (before, mut stored) = (world.cluster.side.clone(), world.cluster.ids());
    let mut between = |world: &mut World| {
        if writes && random.random_bool(0.2) {
            world
                .cluster
                .append(["a", "b", "c"][random.random_range(0..3)], 1);
        }
        if random.random_bool(0.3) {
            let _ = world.round();
        }
        assert!(world.cluster.ids().is_superset(&stored), "an event is lost");
        stored = world.cluster.ids();
        requests = requests.saturating_sub(1);
        requests > 0
    };
    let result = match exports.last().filter(|_| only_imports) {
        Some(export) => {
            saved = all_ids(File::open(export).unwrap());
            world
                .keep_both(File::open(export).unwrap(), &mut between)
                .map(drop)
        }
        None => world
            .restore_with(&paths, may_replace, &mut between)
            .map(drop),
    };
    match result {
        Ok(()) => assert!(
            world.cluster.ids().is_superset(&saved),
            "an event is not restored"
        ),
        Err(BackupError::Store(_)) => {}
        Err(BackupError::NeedsReplace(_)) if !may_replace => {}
        Err(BackupError::Unfinished { .. }) if writes => {}
        Err(error) => panic!("{error}"),
    }
    assert!(world.cluster.ids().is_superset(&stored), "an event is lost");
    let is_unchanged = world.cluster.side.continues(&before);
    assert!(
        is_unchanged || may_replace,
        "a record has changed without --replace"
    );
}

fn check(world: &World) {
    let cluster = &world.cluster;
    assert_eq!(
        cluster.all_ids().len(),
        cluster.ids().len(),
        "doubled: {}",
        world.shown()
    );
    let stored = cluster.listing().streams.into_iter();
    let stored =
        stored.flat_map(|(stream, length)| (0..length).map(move |at| Key::event(&stream, at)));
    let stored = stored.map(|key| Record {
        value: cluster.value(&key).unwrap(),
        key,
    });
    for records in [Vec::from_iter(stored)].into_iter().chain(world.files()) {
        for [before, next] in records.array_windows() {
            let (before_id, next_id) = (id_of(&before.value), id_of(&next.value));
            let is_next = next.key.continues(&before.key) && !is_conflict(&next.key.stream);
            assert!(
                !is_next || cluster.follows(next_id, before_id),
                "spliced at {next_id}: {}",
                world.shown()
            );
        }
    }
}

#[test]
fn no_history_of_restores_loses_doubles_or_splices_an_event() {
    let count = std::env::var("HISTORIES").map_or(100, |count| count.parse().unwrap());
    for seed in 0..count {
        println!("seed {seed}");
        let (mut world, mut random) = (World::new(), StdRng::seed_from_u64(seed));
        world.cluster.has_log = random.random_bool(0.5);
        world.cluster.has_pushes = random.random_bool(0.5);
        world.cluster.listing_duration = Duration::from_millis(random.random_range(0..3) * 10);
        let (mut exports, mut saved) = (Vec::new(), BTreeSet::new());
        for _ in 0..60 {
            match random.random_range(0..24) {
                0..9 => write(&mut world, &mut random),
                9 | 10 => drop(world.cluster.erase()),
                11 => exports.push(world.export()),
                12..16 => restore_somehow(&mut world, &exports, &mut random),
                16 => world.restart(),
                17 => world.now += DAY,
                18 => world.cluster.elect(),
                _ => drop(world.round()),
            }
            check(&world);
            let kept = kept(&world);
            assert!(kept.is_superset(&saved), "the backup has lost an event");
            saved = kept;
        }
        world.wait(Duration::from_secs(30));
        saved = world.saved();
        world.restore();
        world.wait(Duration::from_secs(30));
        check(&world);
        assert!(world.cluster.ids().is_superset(&saved));
        assert_eq!(world.lacking(), [Some(0); 2], "{}", world.shown());
    }
}
