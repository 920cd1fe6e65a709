//! 10,000 events from 20 tasks in 50 streams, while the leadership moves, and while
//! workers, the processes that write and the leader's node are killed.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use beamlink::eventstore::{AppendError, Expected, Position, Selection, Store, Subscription};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::sync::watch;

use crate::eventstore::ground::{OpenStore, events, eventually, on_ground, open};

const TASKS: usize = 20;
const STREAMS: usize = 50;
const EVENTS: usize = 10_000;

/// The ids in each stream.
type Streams = BTreeMap<String, Vec<String>>;

struct Appended {
    stream: String,
    ids: Vec<String>,
    result: Result<u64, AppendError>,
    taken: Duration,
}

#[test]
#[ignore = "long"]
fn no_event_is_lost_or_doubled() {
    on_ground("no_event_is_lost_or_doubled", &[chaos]);
}

fn chaos(ground: &mut OpenStore) {
    let (port, peer) = (
        ground.epmd.port(),
        ground.cluster.members[1].name().to_owned(),
    );
    // Two clients, which do not take turns with each other.
    let (_second_node, second) = ground.run(open("second", port, &peer));
    let (reader, store) = ground.run(open("reader", port, &peer));
    let subscription = store.subscribe(Selection::all(), Position::start());
    let (stop, wanted) = watch::channel(usize::MAX);
    let following = ground
        .tokio
        .spawn(follow(subscription, Streams::new(), wanted));

    let (begin, progress) = (Instant::now(), Arc::new(AtomicUsize::new(0)));
    let writers = (0..TASKS).map(|task| {
        let store = [&ground.store, &second][task % 2].clone();
        ground.tokio.spawn(write(store, task, progress.clone()))
    });
    let writers: Vec<_> = writers.collect();
    let leader_at = |ground: &mut OpenStore, events: usize| {
        eventually(|| (progress.load(Ordering::Relaxed) >= events).then_some(()));
        ground.leader()
    };
    let kill_workers = |ground: &mut OpenStore, moments: [usize; 3]| {
        for events in moments {
            let leader = leader_at(ground, events);
            ground.ask(leader, "Process.exit(worker(), :kill)");
            ground.wait(leader, "kill_requests() > 0");
        }
    };
    kill_workers(ground, [500, 1000, 1500]);
    for events in [2000, 2300, 2600, 2900] {
        let leader = leader_at(ground, events);
        ground.wait((leader + 1) % 3, "take_over()");
    }
    let leader = leader_at(ground, 3200);
    ground.ask(leader, "Process.exit(log(), :kill)");
    // The stand-in would lose its data with this process.
    if ground.cluster.is_real() {
        let leader = leader_at(ground, 3600);
        ground.ask(leader, "Process.exit(Process.whereis(:reg_gh), :kill)");
    }
    let leader = leader_at(ground, 4000);
    ground.cluster.members.remove(leader).kill9();

    leader_at(ground, 5000);
    stop.send_replace(4500);
    let (delivered, position) = ground.run(following).unwrap();
    ground.run(reader.stop());
    let (_reader, store) = ground.run(open("restarted", port, ground.cluster.members[0].name()));
    let subscription = store.subscribe(Selection::all(), serde_json::from_str(&position).unwrap());
    let (stop, wanted) = watch::channel(usize::MAX);
    let following = ground.tokio.spawn(follow(subscription, delivered, wanted));
    kill_workers(ground, [7000, 8000, 9000]);

    let tasks: Vec<_> = writers
        .into_iter()
        .map(|writer| ground.run(writer).unwrap())
        .collect();
    let taken = begin.elapsed();
    let mut stored = Streams::new();
    for stream in (0..STREAMS).map(|number| format!("s{number}")) {
        let ids = ground.ids(&stream).split(' ').map(str::to_owned).collect();
        stored.insert(stream, ids);
    }
    let acknowledged: usize = tasks.iter().map(|task| check(task, &stored)).sum();
    stop.send_replace(count(&stored));
    assert!(
        ground.run(following).unwrap().0 == stored,
        "the subscription delivered other events"
    );
    let slowest = tasks
        .iter()
        .flatten()
        .map(|append| append.taken)
        .max()
        .unwrap();
    let stored = count(&stored);
    eprintln!(
        "{acknowledged} acknowledged, {stored} stored and delivered, in {taken:.1?}; the slowest append took {slowest:.1?}"
    );
    // A majority runs at all times, so the client finds out every outcome.
    assert_eq!((acknowledged, stored), (EVENTS, EVENTS));
}

fn count(streams: &Streams) -> usize {
    streams.values().map(Vec::len).sum()
}

async fn write(store: Store, task: usize, progress: Arc<AtomicUsize>) -> Vec<Appended> {
    let mut random = StdRng::seed_from_u64(task as u64);
    let mut left = (0..EVENTS / TASKS).map(|number| format!("{task}-{number}"));
    let mut appends = Vec::new();
    while left.len() > 0 {
        let ids: Vec<_> = left.by_ref().take(random.random_range(1..=3)).collect();
        // One stream gets four times as many events, so that the clients often race for it.
        let number = random.random_range(0..STREAMS + 3);
        let number = if number < STREAMS { number } else { 0 };
        let (stream, begin) = (format!("s{number}"), Instant::now());
        let result = store
            .append(&stream, Expected::Any, events(&ids.join(" ")))
            .await;
        progress.fetch_add(ids.len(), Ordering::Relaxed);
        appends.push(Appended {
            stream,
            ids,
            result,
            taken: begin.elapsed(),
        });
    }
    appends
}

/// Collects events until there are as many as `wanted`. Returns them, and the position as JSON.
async fn follow(
    mut events: Subscription,
    mut seen: Streams,
    mut wanted: watch::Receiver<usize>,
) -> (Streams, String) {
    while count(&seen) < *wanted.borrow() {
        tokio::select! {
            event = events.next() => {
                let event = event.unwrap();
                seen.entry(event.stream).or_default().push(event.id);
            }
            changed = wanted.changed() => changed.unwrap(),
        }
    }
    (seen, serde_json::to_string(events.position()).unwrap())
}

/// Checks each result of a task against the streams, and returns the number of acknowledged events.
fn check(appends: &[Appended], stored: &Streams) -> usize {
    let (mut acknowledged, mut versions) = (0, HashMap::new());
    for Appended {
        stream,
        ids,
        result,
        ..
    } in appends
    {
        let found: Vec<_> = stored[stream]
            .iter()
            .filter(|id| ids.contains(id))
            .cloned()
            .collect();
        assert!(
            found.is_empty() || found == *ids,
            "{ids:?} are stored as {found:?}"
        );
        match result {
            Ok(version) => {
                assert!(
                    stored[stream][..=*version as usize].ends_with(ids),
                    "{ids:?} are lost"
                );
                assert!(versions.insert(stream, version) < Some(version));
                acknowledged += ids.len();
            }
            Err(error) => assert!(
                error.may_be_stored() || found.is_empty(),
                "{ids:?}: {error}"
            ),
        }
        if let Err(error) = result {
            eprintln!("{ids:?}: {error}");
        }
    }
    acknowledged
}
