//! Checks restores in generated histories, with small pieces, gaps and snapshots.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::histories::{kept, seeds};
use super::model::id_of;
use super::{DAY, World, all_ids};
use crate::eventstore::backup::conflicts::is_conflict;
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::{Key, Record};

const STREAMS: [&str; 3] = ["a", "b", "c"];

fn world(seed: u64) -> (World, StdRng) {
    let (mut world, mut random) = (World::new(), StdRng::seed_from_u64(seed));
    world.cluster.has_log = random.random_bool(0.5);
    world.cluster.has_pushes = random.random_bool(0.5);
    world.cluster.listing_duration = Duration::from_millis(random.random_range(0..3) * 10);
    (world, random)
}

/// Writes to the store as an application does, with both kinds of names for its snapshots.
fn write(world: &mut World, random: &mut StdRng) {
    let stream = STREAMS[random.random_range(0..3)];
    let has_events = !world.cluster.history(&stream.into()).is_empty();
    match random.random_range(0..10) {
        0 if has_events => drop(world.cluster.snapshot(stream)),
        1 if has_events => drop(
            world
                .cluster
                .snapshot_as(stream, &format!("snapshots-{stream}")),
        ),
        _ => world.cluster.append(stream, random.random_range(1..4)),
    }
}

fn overwrite(world: &mut World, random: &mut StdRng) {
    let stream = STREAMS[random.random_range(0..3)];
    if let length @ 1.. = world.cluster.history(&stream.into()).len() {
        let version = random.random_range(0..length);
        world.cluster.overwrite(stream, version);
    }
}

/// Restores some files, and checks the result. Between the requests, the backup runs, an
/// application may write, and the command may be killed.
fn restore_somehow(world: &mut World, exports: &[PathBuf], random: &mut StdRng) {
    let mut paths = Vec::from_iter(exports.iter().filter(|_| random.random_bool(0.4)).cloned());
    let files = paths.iter().map(|path| File::open(path).unwrap());
    let mut saved = BTreeSet::from_iter(files.flat_map(all_ids));
    if !world.files().is_empty() && random.random_bool(0.7) {
        paths.push(world.directory());
        saved.extend(world.saved());
    }
    let (may_replace, writes) = (random.random_bool(0.7), random.random_bool(0.2));
    let (mut requests, only_imports) = (random.random_range(1..40_u32), random.random_bool(0.15));
    let (before, mut stored) = (world.cluster.side.clone(), world.cluster.ids());
    let mut between = |world: &mut World| {
        if writes && random.random_bool(0.2) {
            world.cluster.append(STREAMS[random.random_range(0..3)], 1);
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
            (saved, paths) = (all_ids(File::open(export).unwrap()), vec![export.clone()]);
            let file = File::open(export).unwrap();
            world.keep_both(file, &mut between).map(drop)
        }
        None => world
            .restore_with(&paths, may_replace, &mut between)
            .map(drop),
    };
    match result {
        Ok(()) => {
            assert!(world.cluster.ids().is_superset(&saved), "not restored");
            assert!(world.compare(&paths).is_intact(), "{}", world.shown());
        }
        Err(BackupError::Store(_) | BackupError::NoPaths) => {}
        Err(BackupError::NeedsReplace(_)) if !may_replace => {}
        Err(BackupError::Unfinished { .. }) if writes => {}
        Err(error) => panic!("{error}"),
    }
    assert!(world.cluster.ids().is_superset(&stored), "an event is lost");
    let is_unchanged = world.cluster.side.continues(&before);
    assert!(is_unchanged || may_replace, "changed without --replace");
}

/// Checks that the store has no event twice, and that neither it nor a file has a spliced history.
pub(super) fn check(world: &World) {
    check_store(world);
    let files = world.files();
    files.iter().for_each(|file| check_histories(world, file));
}

fn check_store(world: &World) {
    let cluster = &world.cluster;
    let (all, distinct) = (cluster.all_ids().len(), cluster.ids().len());
    assert_eq!(all, distinct, "doubled: {}", world.shown());
    let streams = cluster.listing().streams.into_iter();
    let keys = streams.flat_map(|(name, length)| (0..length).map(move |at| Key::event(&name, at)));
    let records = keys.map(|key| Record {
        value: cluster.value(&key).unwrap(),
        key,
    });
    check_histories(world, &Vec::from_iter(records));
    let wrong = cluster.wrong_snapshots(|name| name.trim_start_matches("snapshots-").into());
    assert!(wrong.is_empty(), "snapshots {wrong:?}: {}", world.shown());
}

fn check_histories(world: &World, records: &[Record]) {
    for [before, next] in records.array_windows() {
        let (before_id, next_id) = (id_of(&before.value), id_of(&next.value));
        let is_next = next.key.continues(&before.key) && !is_conflict(&next.key.stream);
        let is_spliced = is_next && !world.cluster.follows(next_id, before_id);
        assert!(!is_spliced, "spliced at {next_id}: {}", world.shown());
    }
}

#[test]
fn no_history_of_restores_loses_doubles_or_splices_an_event() {
    for seed in seeds(100) {
        let (mut world, mut random) = world(seed);
        let (mut exports, mut saved) = (Vec::new(), BTreeSet::new());
        for _ in 0..60 {
            match random.random_range(0..24) {
                0 => overwrite(&mut world, &mut random),
                1..9 => write(&mut world, &mut random),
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

/// Kills a restore of `paths` somewhere, and lets other things happen afterwards.
fn interrupt(world: &mut World, paths: &[PathBuf], random: &mut StdRng) {
    let (mut requests, before) = (0..random.random_range(3..30), world.cluster.side.clone());
    let may_replace = random.random_bool(0.9);
    let _ = world.restore_with(paths, may_replace, &mut |world| {
        if random.random_bool(0.3) {
            let _ = world.round();
        }
        requests.next().is_some()
    });
    assert!(may_replace || world.cluster.side.continues(&before));
    let has_seam = world.cluster.all_ids().len() > world.cluster.ids().len();
    assert!(!has_seam || !world.compare(paths).is_intact());
    for _ in 0..random.random_range(0..8) {
        match random.random_range(0..20) {
            0 => world.restart(),
            1 => world.now += DAY,
            2 => drop(world.cluster.erase()),
            3 => world.cluster.elect(),
            4..10 => drop(world.round()),
            _ => write(world, random),
        }
    }
}

#[test]
fn a_restore_in_pieces_or_beside_gaps_ends_without_a_splice_or_fails() {
    for seed in seeds(30) {
        let (mut world, mut random) = world(seed);
        world.cluster.most_swaps = random.random_range(1..4);
        for _ in 0..2 {
            (0..25).for_each(|_| write(&mut world, &mut random));
            world.wait(Duration::from_secs(40));
            world.cluster.erase();
            for _ in 0..random.random_range(5..20) {
                match random.random_range(0..40) {
                    0 => world.cluster.leave_gap("a", random.random_range(1..9)),
                    _ => write(&mut world, &mut random),
                }
            }
            world.wait(Duration::from_secs(40));
            assert!(world.saved().is_superset(&world.cluster.ids()));
            let mut paths = vec![world.directory()];
            for _ in 0..random.random_range(1..4) {
                interrupt(&mut world, &paths, &mut random);
            }
            let due = &world.cluster.ids() | &world.saved();
            match world.restore_with(&paths, true, &mut |_| true) {
                // Take the manual's way out, through a new store.
                Err(BackupError::Gap(_) | BackupError::HalfReplaced(_)) => {
                    assert!(!world.compare(&paths).is_intact());
                    paths.push(world.export());
                    world.cluster.erase();
                    world.restore_files(&paths);
                }
                result => drop(result.unwrap()),
            }
            assert!(world.cluster.ids().is_superset(&due), "{}", world.shown());
            assert!(world.compare(&paths).is_intact(), "{}", world.shown());
            check_store(&world);
        }
    }
}
