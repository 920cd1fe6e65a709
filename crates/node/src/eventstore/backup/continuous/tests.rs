//! Runs a follower against a model of a store, with real files, in virtual time.

mod gaps;
mod histories;
mod model;
mod records;
mod restore_histories;
mod restores;
mod snapshots;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use super::files::{EVENTS, StoreDirectory, open_files};
use super::follower::Follower;
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::{Encoder, Reader, Record};
use crate::eventstore::backup::input::Input;
use crate::eventstore::fetch::Limit;
use model::{Cluster, LimitedDisk, id_of};

const ROUND: Duration = Duration::from_millis(250);
const DAY: Duration = Duration::from_secs(24 * 3600);

struct World {
    cluster: Cluster,
    disk: LimitedDisk,
    follower: Follower<LimitedDisk>,
    begin: Instant,
    now: Instant,
    parent: TempDir,
}

impl World {
    fn new() -> World {
        let (parent, now) = (tempfile::tempdir().unwrap(), Instant::now());
        let disk = LimitedDisk::new(&parent.path().join("s"));
        let directory = StoreDirectory::new(parent.path(), "s");
        World {
            cluster: Cluster::new(),
            follower: Follower::new(disk.clone(), directory, Limit::NONE, now),
            disk,
            begin: now,
            now,
            parent,
        }
    }

    /// Returns a backup that has copied `count` events of the stream `a`.
    fn with_events(count: usize) -> World {
        let mut world = World::new();
        world.cluster.append("a", count);
        world.settle();
        world
    }

    /// Replaces the backup by a new one, as `kill -9` and a start do.
    fn restart(&mut self) {
        let directory = StoreDirectory::new(self.parent.path(), "s");
        self.follower = Follower::new(self.disk.clone(), directory, Limit::NONE, self.now);
    }

    fn round(&mut self) -> Result<bool, BackupError> {
        self.now += ROUND;
        self.cluster.epoch = (self.now - self.begin).as_micros() as i64;
        let copied = self.follower.round(&mut self.cluster, self.now);
        while self.follower.tidy(self.now).unwrap() {}
        copied
    }

    /// Runs two seconds of rounds.
    fn settle(&mut self) {
        for _ in 0..8 {
            let _ = self.round();
        }
    }

    fn wait(&mut self, time: Duration) {
        self.now += time;
        self.settle();
    }

    fn directory(&self) -> PathBuf {
        self.parent.path().to_owned()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.parent.path().join("s").join(name)
    }

    /// Returns the names of all files, without their leading zeros.
    fn names(&self) -> String {
        let mut names = Vec::new();
        for directory in ["", "restored/"] {
            for entry in fs::read_dir(self.path(directory)).into_iter().flatten() {
                let name = entry.unwrap().file_name().into_string().unwrap();
                names.push(format!("{directory}{}", name.trim_start_matches('0')));
            }
        }
        names.retain(|name| name != "restored");
        names.sort();
        names.join(" ")
    }

    /// Returns the records of each file that `import DIR` takes, in its order.
    fn files(&self) -> Vec<Vec<Record>> {
        self.open_files().into_iter().map(records).collect()
    }

    fn open_files(&self) -> Vec<File> {
        match open_files(self.parent.path(), "s", Limit::NONE) {
            Err(BackupError::NoFiles(_)) => Vec::new(),
            files => Vec::from_iter(files.unwrap().into_iter().map(|(_, file)| file)),
        }
    }

    /// Returns the ids of the events in those files, also of the superseded ones.
    fn saved(&self) -> BTreeSet<i64> {
        self.open_files().into_iter().flat_map(all_ids).collect()
    }

    /// Runs `restore DIR --replace`.
    fn restore(&mut self) {
        match self.restore_with(&[self.directory()], true, &mut |_| true) {
            Err(BackupError::NoFiles(_)) => {}
            result => drop(result.unwrap()),
        }
    }

    /// Runs `import DIR --keep-both`.
    fn import(&mut self) {
        for file in self.open_files() {
            self.keep_both(file, &mut |_| true).unwrap();
        }
    }

    fn missing(&self) -> Option<u64> {
        self.follower.lacking().missing
    }

    /// Returns the numbers of the missing and of the overwritten events.
    fn lacking(&self) -> [Option<u64>; 2] {
        [self.missing(), self.follower.lacking().overwritten]
    }

    fn age(&self) -> Option<Duration> {
        self.follower.saved_at.map(|saved_at| self.now - saved_at)
    }
}

fn records(file: File) -> Vec<Record> {
    let input = Input::open(file, Limit::NONE).unwrap();
    let mut reader = Reader::new(input.read().unwrap()).unwrap();
    Vec::from_iter(std::iter::from_fn(|| reader.next().unwrap()))
}

/// Returns the ids of all events in the files of a restore, also of the superseded ones.
fn all_ids(file: File) -> BTreeSet<i64> {
    ids(&all_records(file))
}

fn all_records(file: File) -> Vec<Record> {
    let mut reader = Reader::of_any_version(std::io::BufReader::new(file), Limit::NONE).unwrap();
    let records = std::iter::from_fn(|| match reader.is_continuous {
        true => reader.next_appended().unwrap(),
        false => reader.next().unwrap(),
    });
    records.collect()
}

fn ids<'a>(records: impl IntoIterator<Item = &'a Record>) -> BTreeSet<i64> {
    let events = records
        .into_iter()
        .filter(|record| record.key.source.is_none());
    events.map(|record| id_of(&record.value)).collect()
}

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

/// Each start once copied the whole store again, and new events waited for that.
#[test]
fn a_new_start_continues_the_largest_file_after_its_last_whole_record() {
    let mut world = World::with_events(2500);
    world.cluster.snapshot("a");
    world.settle();
    let path = world.path("000001.events");
    assert_eq!((mode(&world.path("")), mode(&path)), (0o700, 0o600));
    let whole = fs::read(&path).unwrap();
    fs::write(world.path("000002.events"), &whole[..whole.len() / 2]).unwrap();
    fs::write(&path, [&whole, &whole[23..60]].concat()).unwrap();
    world.restart();
    world.settle();
    assert_eq!(
        (fs::read(&path).unwrap(), world.names().as_str()),
        (whole, "1.events")
    );
    world.restart();
    world.cluster.append("b", 1);
    world.round().unwrap();
    assert_eq!(
        (world.age(), world.missing()),
        (Some(Duration::ZERO), Some(0))
    );
    assert_eq!(world.saved(), world.cluster.ids());
}

#[test]
fn the_daily_copy_is_due_by_the_age_of_the_continued_file() {
    let hour = Duration::from_secs(3600);
    for (age, names) in [
        (Some(22), "1.events"),
        (Some(23), "2.events"),
        (None, "2.events"),
    ] {
        let mut world = World::with_events(3);
        world.disk.age.set(age.map(|hours| hours * hour));
        world.restart();
        world.settle();
        world.wait(hour);
        assert_eq!(world.names(), names);
    }
}

#[test]
fn an_idle_store_gets_no_listing_and_no_read() {
    let mut world = World::with_events(3);
    let before = (world.cluster.listings, world.cluster.reads);
    world.wait(Duration::from_secs(3600));
    assert_eq!((world.cluster.listings, world.cluster.reads), before);
    assert!(!world.cluster.is_listening);
    assert_eq!(world.age(), Some(Duration::ZERO));
}

#[test]
fn the_log_or_the_pushes_spare_a_large_store_its_listings() {
    for (has_log, has_pushes, most_listings, most_rounds) in [
        (true, false, 1, 1),
        (false, true, 4, 2),
        (false, false, 4, 40),
    ] {
        let mut world = World::new();
        (world.cluster.has_log, world.cluster.has_pushes) = (has_log, has_pushes);
        world.cluster.listing_duration = Duration::from_millis(200);
        world.settle();
        let before = world.cluster.listings;
        for round in 1..=160_usize {
            world.cluster.append(&format!("s{round}"), 1);
            world.round().unwrap();
            assert!(
                world.saved().len() + most_rounds > round,
                "{has_log} {has_pushes}: {round}"
            );
        }
        assert_eq!(
            world.cluster.listings - before,
            most_listings,
            "{has_log} {has_pushes}"
        );
        assert!(!has_log || world.age() == Some(Duration::ZERO));
    }
}

#[test]
fn an_erased_store_is_counted_and_its_file_is_never_deleted() {
    let mut world = World::with_events(5);
    world.cluster.erase();
    // The store has grown past its old length before the backup looks.
    world.cluster.append("a", 7);
    world.settle();
    assert_eq!(world.names(), "1.events 1.lost 2.events");
    assert_eq!(world.missing(), Some(5));
    world.restore();
    world.settle();
    assert_eq!(world.names(), "2.events restored/1.events");
    assert_eq!((world.missing(), world.saved().len()), (Some(0), 12));
}

#[test]
fn a_restart_of_the_backup_does_not_forget_that_a_file_was_lost() {
    let mut world = World::with_events(5);
    world.cluster.erase();
    world.settle();
    world.restart();
    world.restore();
    world.settle();
    assert_eq!(world.names(), "2.events restored/1.events");
}

#[test]
fn an_event_in_two_files_is_missed_once_and_a_file_that_is_moved_away_stops_counting() {
    let mut world = World::with_events(5);
    fs::copy(world.path("000001.events"), world.path("000007.events")).unwrap();
    world.restart();
    world.cluster.erase();
    world.settle();
    assert_eq!(world.missing(), Some(5));
    for name in ["000001.events", "000007.events"] {
        fs::rename(world.path(name), world.parent.path().join(name)).unwrap();
    }
    world.settle();
    assert_eq!(
        (world.names().as_str(), world.missing()),
        ("8.events", Some(0))
    );
}

#[test]
fn a_current_file_that_is_moved_away_or_cut_is_replaced() {
    let mut world = World::with_events(5);
    fs::remove_dir_all(world.path("")).unwrap();
    world.settle();
    assert_eq!(
        (world.names().as_str(), world.saved().len()),
        ("2.events", 5)
    );
    File::create(world.path("000002.events")).unwrap();
    world.settle();
    assert_eq!(
        (world.names().as_str(), world.saved().len()),
        ("3.events", 5)
    );
}

#[test]
fn only_intact_files_of_the_backup_are_deleted() {
    let mut world = World::with_events(5);
    let mut damaged = fs::read(world.path("000001.events")).unwrap();
    fs::write(world.path("1.events"), &damaged).unwrap();
    symlink("1.events", world.path("000002.events")).unwrap();
    damaged[40] ^= 1;
    fs::write(world.path("000003.events"), damaged).unwrap();
    fs::write(world.path("000004.events"), Encoder::new().finish()).unwrap();
    fs::write(world.path("000005.events"), "").unwrap();
    world.restart();
    world.settle();
    assert_eq!(
        world.names(),
        "1.events 1.events 2.events 3.events 4.events"
    );
    assert_eq!(world.missing(), None);
    let refused = open_files(world.parent.path(), "s", Limit::NONE).unwrap_err();
    assert!(
        refused
            .to_string()
            .contains("000003.events: the export is damaged"),
        "{refused}"
    );
}

#[test]
fn an_overwritten_event_stays_saved_and_is_not_a_loss() {
    let others: [fn(&mut World); 4] = [
        |world| world.cluster.has_log = false,
        |world| world.wait(Duration::from_secs(60)),
        World::restart,
        |world| world.cluster.elect(),
    ];
    for (case, other) in others.into_iter().enumerate() {
        let mut world = World::with_events(3);
        other(&mut world);
        world.cluster.overwrite("a", 0);
        world.wait(Duration::from_secs(30));
        let all = &BTreeSet::from([1]) | &world.cluster.ids();
        for names in ["1.events", "2.events", "3.events"] {
            assert_eq!(world.lacking(), [Some(0), Some(1)], "case {case}");
            assert_eq!((world.names().as_str(), &world.saved()), (names, &all));
            assert_eq!(ids(&world.files()[0]), world.cluster.ids());
            world.wait(DAY);
        }
        let compared = world.compare(&[world.directory()]);
        assert_eq!((compared.is_intact(), compared.overwritten), (true, 1));
        world.import();
        world.settle();
        assert_eq!(world.lacking(), [Some(0), Some(0)], "case {case}");
        assert_eq!(world.cluster.all_ids().len(), 4);
    }
}

#[test]
fn an_event_that_was_overwritten_while_the_backup_was_down_is_saved_after_its_start() {
    let mut world = World::with_events(700);
    world.cluster.append("b", 700);
    world.settle();
    world.cluster.overwrite("a", 20);
    world.cluster.overwrite("b", 650);
    world.restart();
    // The store gets an event in each round, which must not hold the comparison up.
    for _ in 0..8 {
        world.cluster.append("c", 1);
        world.round().unwrap();
    }
    assert_eq!(world.lacking(), [Some(0), Some(2)]);
    assert_eq!(
        (world.names().as_str(), world.saved().len()),
        ("1.events", 1410)
    );
}

#[test]
fn a_first_event_that_was_overwritten_during_a_stall_is_saved() {
    for (appends, stall) in [(4100, Duration::ZERO), (0, Duration::from_secs(10))] {
        let mut world = World::with_events(3);
        world.wait(Duration::from_secs(60));
        world.cluster.has_log = false;
        world.cluster.overwrite("a", 0);
        world.cluster.append("b", appends);
        world.wait(stall);
        assert!(world.saved().is_superset(&world.cluster.ids()));
        assert_eq!(world.lacking(), [Some(0), Some(1)]);
    }
}

#[test]
fn starts_that_are_interrupted_during_the_daily_copy_leave_one_unfinished_file() {
    let mut world = World::with_events(4500);
    world.disk.age.set(Some(DAY));
    for _ in 0..5 {
        world.restart();
        for _ in 0..2 {
            world.follower.round(&mut world.cluster, world.now).unwrap();
            world.follower.tidy(world.now).unwrap();
        }
    }
    assert_eq!(world.names(), "1.events 2.events");
}

#[test]
fn an_overwrite_that_only_the_daily_copy_finds_is_not_a_loss() {
    let mut world = World::with_events(3);
    world.wait(Duration::from_secs(60));
    world.cluster.has_log = false;
    world.cluster.overwrite("a", 1);
    world.settle();
    assert_eq!(world.lacking(), [Some(0), Some(0)]);
    world.wait(DAY);
    assert_eq!(world.lacking(), [Some(0), Some(1)]);
    assert_eq!(
        (world.names().as_str(), world.saved().len()),
        ("2.events", 4)
    );
}

#[test]
fn a_listing_that_is_too_large_is_not_repeated_at_once_and_nothing_is_known() {
    let mut world = World::with_events(1);
    world.cluster.is_listing_too_large = true;
    world.cluster.elect();
    let before = world.cluster.listings;
    world.settle();
    assert_eq!(
        (world.cluster.listings - before, world.missing()),
        (1, None)
    );
    world.cluster.is_listing_too_large = false;
    world.wait(Duration::from_secs(30));
    assert_eq!(world.missing(), Some(0));
}

#[test]
fn the_directory_of_another_store_is_not_imported() {
    let world = World::with_events(1);
    assert!(open_files(&world.path(""), "s", Limit::NONE).is_ok());
    let other = open_files(&world.path(""), "other", Limit::NONE);
    assert!(matches!(other, Err(BackupError::NoFiles(_))));
}

#[test]
fn the_old_file_gets_new_events_until_the_daily_one_is_complete() {
    let mut world = World::with_events(4500);
    world.now += DAY;
    world.cluster.epoch += DAY.as_micros() as i64;
    world.cluster.append("b", 1);
    world.round().unwrap();
    world.cluster.overwrite("b", 0);
    world.cluster.append("b", 1);
    world.round().unwrap();
    assert_eq!(world.names(), "1.events 2.events");
    assert_eq!(
        (world.files()[0].len(), world.age()),
        (4502, Some(Duration::ZERO))
    );
    world.settle();
    assert_eq!(
        (world.names().as_str(), ids(&world.files()[0])),
        ("2.events", world.cluster.ids())
    );
}

#[test]
fn without_room_the_daily_file_is_dropped_and_a_full_disk_loses_nothing() {
    let mut world = World::with_events(4500);
    world.disk.leave_room(world.disk.used() / 2);
    world.wait(DAY);
    world.cluster.append("b", 1);
    world.settle();
    assert_eq!(
        (world.names().as_str(), world.saved().len()),
        ("1.events", 4501)
    );

    world.disk.leave_room(30);
    world.cluster.append("b", 2);
    assert!(matches!(world.round(), Err(BackupError::Directory { .. })));
    assert_eq!((world.saved().len(), world.age()), (4501, Some(ROUND)));
    world.cluster.erase();
    world.disk.leave_room(1 << 30);
    world.settle();
    assert_eq!(world.missing(), Some(4503));
}

#[test]
fn snapshots_are_copied_and_replaced_and_a_lost_file_waits_for_them() {
    let mut world = World::with_events(2);
    let snapshot = |world: &World| id_of(&world.files()[0][2].value);
    for _ in 0..2 {
        let id = world.cluster.snapshot("a");
        world.settle();
        assert_eq!(snapshot(&world), id);
    }
    let events = world.files().remove(0)[..2].to_vec();
    world.cluster.erase();
    world.settle();
    events.iter().for_each(|event| world.cluster.put(event));
    world.settle();
    assert_eq!(world.names(), "1.events 1.lost 2.events");
    assert_eq!(world.missing(), Some(0));
    world.wait(Duration::from_secs(3600));
    assert_eq!(world.names(), "2.events restored/1.events");
}

#[test]
fn an_event_that_cannot_be_read_stops_only_its_stream_and_the_backup_is_not_complete() {
    let mut world = World::new();
    world.cluster.append("a", 3);
    world.cluster.append("b", 2);
    world.cluster.too_large = Some(2);
    world.settle();
    assert_eq!((world.saved(), world.age()), ([1, 4, 5].into(), None));
    assert_eq!(world.follower.obstacle(), Some("too large"));
}

#[test]
fn the_name_of_a_store_stays_inside_the_directory() {
    let parent = tempfile::tempdir().unwrap();
    let names = ["", "..", "a/b", "reg_gh"];
    for name in names {
        let mut directory = StoreDirectory::new(parent.path(), name);
        let file = directory.create(&LimitedDisk::new(parent.path())).unwrap();
        assert_eq!(
            file.path.canonicalize().unwrap().ancestors().nth(2),
            Some(&*parent.path().canonicalize().unwrap())
        );
        assert_eq!(directory.numbers(EVENTS).unwrap(), [1].into());
    }
    let stores = BTreeSet::from_iter(StoreDirectory::stores_in(parent.path()).unwrap());
    assert!(
        names[1..].iter().all(|name| stores.contains(*name)),
        "{stores:?}"
    );
}
