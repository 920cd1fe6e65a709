//! The client makes progress although its futures are cancelled again and again.

use std::thread::sleep;
use std::time::{Duration, Instant};

use beamlink::eventstore::Expected::{Any, NoStream};
use beamlink::eventstore::{Position, Selection, Store, StoreError, Subscription};
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use interop::BeamNode;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::timeout;

use crate::eventstore::ground::{LIMIT, OpenStore, events, eventually, on_ground, open};

#[test]
fn cancelled_futures() {
    on_ground(&[
        one_poll_at_a_time_is_enough,
        a_result_that_has_waited_is_no_verdict,
        only_a_call_that_has_waited_reports_an_outage,
        cancelled_callers_leave_one_task_and_no_write,
        the_time_limit_holds_while_the_runtime_of_the_node_is_idle,
    ]);
}

#[test]
#[ignore = "system"]
fn cancelled_futures_beside_a_silent_leader() {
    on_ground(&[a_silent_leader_is_given_up_under_a_short_limit]);
}

/// This test needs a store of its own. After all members were frozen for so long, the real ra does
/// not replace a silent leader in time.
#[test]
#[ignore = "system"]
fn cancelled_futures_beside_a_slow_read() {
    on_ground(&[a_slow_read_leaves_the_health_unchanged]);
}

#[test]
#[ignore = "system"]
fn cancelled_futures_beside_a_failing_leader() {
    on_ground(&[each_event_arrives_once_and_in_order]);
}

/// Polls `future` once, and drops it.
fn poll_once<T>(ground: &OpenStore, future: impl Future<Output = T>) -> Option<T> {
    ground.run(async { future.now_or_never() })
}

fn follow(store: &Store, stream: &str) -> Subscription {
    store.subscribe(Selection::stream(stream), Position::start())
}

/// Freezes all members while `during` runs.
fn frozen<T>(ground: &OpenStore, during: impl FnOnce() -> T) -> T {
    ground.cluster.members.iter().for_each(BeamNode::freeze);
    // The client relies on the last confirmation of the leader for 100 ms.
    sleep(Duration::from_millis(100));
    let result = during();
    ground.cluster.members.iter().for_each(BeamNode::thaw);
    result
}

fn one_poll_at_a_time_is_enough(ground: &mut OpenStore) {
    ground.append("polled", NoStream, "a b c").unwrap();
    let mut pages = ground.store.read("polled").page_size(1);
    let mut subscription = follow(&ground.store, "polled");
    for (version, id) in ["a", "b", "c"].into_iter().enumerate() {
        let page = eventually(|| poll_once(ground, pages.next()));
        assert_eq!(page.unwrap().unwrap()[0].id, id);
        let event = eventually(|| {
            assert_eq!(subscription.position().next("polled"), version as u64);
            poll_once(ground, subscription.next())
        });
        assert_eq!(event.unwrap().id, id);
    }
    // A caller who always comes late learns that it has caught up, too.
    let mut late = follow(&ground.store, "empty");
    eventually(|| {
        sleep(Duration::from_millis(200));
        assert_eq!(poll_once(ground, late.next()), None);
        late.is_caught_up().then_some(())
    });
    // An option that is set after a cancelled call still applies.
    let mut pages = ground.store.read("polled");
    frozen(ground, || assert_eq!(poll_once(ground, pages.next()), None));
    let newest = ground.run(pages.backwards().limit(1).all()).unwrap();
    assert_eq!(Vec::from_iter(newest.iter().map(|event| &event.id)), ["c"]);
}

fn a_result_that_has_waited_is_no_verdict(ground: &mut OpenStore) {
    let (store, ahead) = (&ground.store, Position::start().with("restored", 1));
    let mut restored = store.subscribe(Selection::stream("restored"), ahead);
    let (mut grown, mut pages) = (follow(store, "grown"), store.read("grown"));
    // Let each of them start a request that finds no event. The subscriptions do so twice.
    for is_last in [false, true] {
        frozen(ground, || {
            for _ in 0..5 {
                assert_eq!(poll_once(ground, restored.next()), None);
                assert_eq!(poll_once(ground, grown.next()), None);
                if is_last {
                    assert_eq!(poll_once(ground, pages.next()), None);
                }
                sleep(Duration::from_millis(20));
            }
        });
        ground.run(store.version("grown")).unwrap();
        sleep(Duration::from_millis(1500));
    }
    ground.append("restored", NoStream, "a b").unwrap();
    ground.append("grown", NoStream, "a").unwrap();
    sleep(Duration::from_millis(100));
    assert_eq!(poll_once(ground, grown.next()), None);
    assert!(!grown.is_caught_up());
    assert_eq!(ground.run(grown.next()).unwrap().id, "a");
    assert_eq!(ground.run(restored.next()).unwrap().id, "b");
    assert_eq!(ground.run(pages.all()).unwrap().len(), 1);
}

fn only_a_call_that_has_waited_reports_an_outage(ground: &mut OpenStore) {
    let limit = Duration::from_millis(400);
    let store = ground.store.with_timeout(limit);
    let (mut subscription, mut pages) = (follow(&store, "outage"), store.read("outage"));
    eventually(|| {
        poll_once(ground, subscription.next());
        subscription.is_caught_up().then_some(())
    });
    frozen(ground, || {
        eventually(|| {
            assert_eq!(poll_once(ground, subscription.next()), None);
            assert_eq!(poll_once(ground, pages.next()), None);
            (!subscription.is_caught_up()).then_some(())
        });
        sleep(limit / 2);
        let begin = Instant::now();
        let error = ground.run(subscription.next()).unwrap_err();
        assert!(begin.elapsed() >= limit, "{error}");
        let begin = Instant::now();
        let error = ground.run(pages.next()).unwrap_err();
        assert!(begin.elapsed() >= limit, "{error}");
    });
    ground.append("outage", NoStream, "a").unwrap();
    let event = eventually(|| poll_once(ground, subscription.next())?.ok());
    assert_eq!(event.id, "a");
}

fn cancelled_callers_leave_one_task_and_no_write(ground: &mut OpenStore) {
    let tasks = || ground.tokio.metrics().num_alive_tasks();
    let store = ground.run(Store::open(&ground.node, "reg_gh")).unwrap();
    frozen(ground, || {
        let before = tasks();
        ground.run(join_all((0..200).map(async |number| {
            let stream = format!("unsent-{number}");
            let append = store.append(&stream, Any, events("a"));
            assert!(timeout(Duration::from_millis(50), append).await.is_err());
        })));
        assert!(tasks() < before + 10, "{before}, and now {}", tasks());
        drop(store);
        ground.until(|| tasks() <= before, true);
    });
    sleep(Duration::from_millis(500));
    let streams = ground.run(ground.store.streams()).unwrap();
    assert!(!streams.keys().any(|name| name.starts_with("unsent")));
}

fn the_time_limit_holds_while_the_runtime_of_the_node_is_idle(ground: &mut OpenStore) {
    let mut idle = tokio::runtime::Builder::new_current_thread();
    let idle = idle.enable_all().build().unwrap();
    let peer = ground.cluster.members[0].name();
    let (_node, store) = idle.block_on(open("idle", ground.epmd.port(), peer));
    let limit = Duration::from_millis(100);
    let mut pages = store.with_timeout(limit).read("idle");
    assert_eq!(ground.run(pages.next()), Err(StoreError::Timeout(limit)));
}

fn a_slow_read_leaves_the_health_unchanged(ground: &mut OpenStore) {
    ground.append("slow", NoStream, "a b").unwrap();
    let keeps_the_leader = || {
        let mut pages = ground.store.read("slow").page_size(1);
        ground.run(pages.next()).unwrap();
        // Freeze all members, so that no answer arrives, as behind a large page on a slow link.
        ground.cluster.members.iter().for_each(BeamNode::freeze);
        assert_eq!(poll_once(ground, pages.next()), None);
        sleep(Duration::from_secs(7));
        let leader = ground.store.last_health().leader;
        ground.cluster.members.iter().for_each(BeamNode::thaw);
        assert_eq!(ground.run(pages.next()).unwrap().unwrap()[0].id, "b");
        leader.is_some()
    };
    // Allow further attempts. If the second page starts over 100 ms after the first, it begins with
    // a confirmation, whose failure rightly changes the health.
    assert!(
        std::iter::repeat_with(keeps_the_leader)
            .take(5)
            .any(|is_kept| is_kept)
    );
}

fn a_silent_leader_is_given_up_under_a_short_limit(ground: &mut OpenStore) {
    let leader = ground.leader();
    ground.append("silent", NoStream, "a").unwrap();
    ground.append("paged", NoStream, "a b").unwrap();
    // The second page goes to the silent leader, because that was confirmed a moment ago.
    let patient = ground.store.with_timeout(10 * LIMIT);
    let mut pages = patient.read("paged").page_size(1);
    ground.run(pages.next()).unwrap();
    let silent = ground.cluster.members.remove(leader);
    silent.freeze();
    assert_eq!(poll_once(ground, pages.next()), None);
    // Tell the stand-in that the leader is down, because it has no election timeout.
    let down = format!(
        "table = Fixture.EventStore.Raft; \
         :ets.whereis(table) == :undefined or :ets.insert(table, {{{{:down, :\"{}\"}}}})",
        silent.name()
    );
    for member in 0..2 {
        assert_eq!(ground.ask(member, &down), "true");
    }
    let (store, begin) = (
        ground.store.with_timeout(Duration::from_secs(1)),
        Instant::now(),
    );
    while ground
        .run(store.append("silent", Any, events("b")))
        .is_err()
    {
        // The connection to the frozen node lasts at least 45 s.
        assert!(begin.elapsed() < Duration::from_secs(40));
    }
    assert_eq!(ground.run(pages.next()).unwrap().unwrap()[0].id, "b");
    assert!(begin.elapsed() < Duration::from_secs(40));
    silent.kill9();
    let read = ground.run(ground.store.read("silent").all()).unwrap();
    assert_eq!(
        Vec::from_iter(read.iter().map(|event| &event.id)),
        ["a", "b"]
    );
}

/// Cancels `next` at random points, while the leader is frozen, cut off from us, and killed.
fn each_event_arrives_once_and_in_order(ground: &mut OpenStore) {
    const EACH: usize = 30;
    let seed = std::env::var("PROPTEST_RNG_SEED").ok();
    let seed = seed
        .and_then(|seed| seed.parse().ok())
        .unwrap_or_else(rand::random);
    let mut random = StdRng::seed_from_u64(seed);
    let store = ground.store.with_timeout(Duration::from_secs(3));
    let mut subscription = follow(&store, "random");
    let reader = ground.tokio.spawn(async move {
        let mut ids = Vec::new();
        while ids.len() < 4 * EACH {
            let patience = Duration::from_micros(1 << random.random_range(0..16));
            match timeout(patience, subscription.next()).await {
                Ok(event) => ids.push(event?.id),
                Err(_) => assert_eq!(subscription.position().next("random"), ids.len() as u64),
            }
            let pause = [0, 0, 0, 1, 5, 150][random.random_range(0..6)];
            tokio::time::sleep(Duration::from_millis(pause)).await;
        }
        Ok::<_, StoreError>(ids)
    });
    let ids = Vec::from_iter((0..4 * EACH).map(|number| number.to_string()));
    for (fault, ids) in ids.chunks(EACH).enumerate() {
        for ids in ids.chunks(3) {
            ground.append("random", Any, &ids.join(" ")).unwrap();
        }
        let leader = ground.leader();
        match fault {
            0 => {
                ground.cluster.members[leader].freeze();
                sleep(Duration::from_secs(5));
                ground.cluster.members[leader].thaw();
            }
            1 => drop(ground.ask(leader, "Enum.each(Node.list(:hidden), &Node.disconnect/1)")),
            2 => ground.cluster.members.remove(leader).kill9(),
            _ => {}
        }
    }
    let delivered = ground.run(async { timeout(LIMIT, reader).await });
    assert_eq!(delivered.unwrap().unwrap(), Ok(ids), "seed {seed}");
}
