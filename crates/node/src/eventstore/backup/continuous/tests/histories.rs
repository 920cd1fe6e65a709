//! Checks generated histories of splits, erasures, kills and full disks.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::model::Side;
use super::{DAY, World, all_ids};

/// Returns `HISTORIES` seeds, or else `count`, from `HISTORIES_FROM` on. It prints each, so the
/// output of a failed test ends with its seed.
pub(super) fn seeds(count: u64) -> impl Iterator<Item = u64> {
    let variable =
        |name, default| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let first: u64 = variable("HISTORIES_FROM", 0);
    (first..first + variable("HISTORIES", count)).inspect(|seed| println!("seed {seed}"))
}

/// Returns the ids of the events in all files, also in `restored/`.
pub(super) fn kept(world: &World) -> BTreeSet<i64> {
    let restored = fs::read_dir(world.path("restored")).into_iter().flatten();
    let restored = restored.flat_map(|entry| all_ids(File::open(entry.unwrap().path()).unwrap()));
    &world.saved() | &BTreeSet::from_iter(restored)
}

/// Takes one random step. `others` has the sides that do not answer at the moment.
fn step(world: &mut World, others: &mut Vec<Side>, random: &mut StdRng) {
    let stream = ["a", "b", "c"][random.random_range(0..3)];
    match random.random_range(0..24) {
        0..7 => world.cluster.append(stream, random.random_range(1..4)),
        7 => drop(world.cluster.snapshot(stream)),
        8 => world.cluster.elect(),
        // A booting or a lone node answers with an empty store. The real one may never return.
        9 => others.push(world.cluster.erase()),
        // The store splits, and both sides begin with the same events.
        10 => {
            others.push(world.cluster.side.clone());
            world.cluster.elect();
        }
        11 if !others.is_empty() => {
            let other = random.random_range(0..others.len());
            std::mem::swap(&mut world.cluster.side, &mut others[other]);
        }
        12 => world.restart(),
        13 => world.now += DAY,
        14 => world.disk.leave_room(random.random_range(0..400)),
        15 => world.disk.leave_room(1 << 30),
        16 => world.cluster.fault = Some((random.random_range(0..6), random.random_bool(0.3))),
        17 => world.import(),
        _ => drop(world.round()),
    }
}

#[test]
fn no_history_costs_a_saved_event() {
    for seed in seeds(150) {
        let (mut world, mut random) = (World::new(), StdRng::seed_from_u64(seed));
        world.cluster.has_log = random.random_bool(0.5);
        world.cluster.has_pushes = random.random_bool(0.5);
        world.cluster.listing_duration = Duration::from_millis(random.random_range(0..3) * 10);
        let (mut others, mut saved) = (Vec::new(), BTreeSet::new());
        for _ in 0..80 {
            let before = world.now;
            step(&mut world, &mut others, &mut random);
            if world.now == before {
                continue;
            }
            let kept = kept(&world);
            assert!(kept.is_superset(&saved), "seed {seed}: {}", world.names());
            let is_current = world.age() == Some(Duration::ZERO);
            assert!(
                !is_current || kept.is_superset(&world.cluster.ids()),
                "seed {seed}"
            );
            saved = kept;
        }
        world.cluster.fault = None;
        world.disk.leave_room(1 << 30);
        world.wait(Duration::from_secs(30));
        let (saved, stored) = (kept(&world), world.cluster.ids());
        assert_eq!(
            world.saved(),
            saved,
            "seed {seed}: an event is only in restored/"
        );
        assert!(saved.is_superset(&stored), "seed {seed}");
        let lacks_events = world.follower.lacking().missing.unwrap() > 0;
        assert!(lacks_events || saved == stored, "seed {seed}");
        world.restore();
        world.wait(Duration::from_secs(30));
        assert_eq!(world.cluster.ids(), saved, "seed {seed}");
        assert_eq!(world.follower.lacking().missing, Some(0), "seed {seed}");
        world.wait(Duration::from_secs(3600));
        assert!(world.files().len() <= 1, "seed {seed}: {}", world.names());
    }
}
