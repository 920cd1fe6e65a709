//! What the client asks the other members while the leader does not answer its reads.

use std::thread::sleep;
use std::time::{Duration, Instant};

use beamlink::eventstore::{Position, Selection};
use tokio::task::JoinSet;

use crate::eventstore::ground::{OpenStore, eventually, on_ground};

/// Each question about the leader calls this function once, to count the streams.
const COUNTED: &str = "{:khepri_adv, :get_many, 3}";

#[test]
fn reads_that_wait() {
    on_ground(&[all_reads_share_one_question_a_second]);
}

fn questions(ground: &mut OpenStore, member: usize) -> u64 {
    let count = format!("elem(:erlang.trace_info({COUNTED}, :call_count), 1)");
    ground.ask(member, &count).parse().unwrap()
}

/// Each read once asked every member each second, so a backlog of reads fed itself.
fn all_reads_share_one_question_a_second(ground: &mut OpenStore) {
    let leader = ground.leader();
    let follower = (leader + 1) % 3;
    ground.run(ground.store.version("stalled")).unwrap();
    // The leader still confirms that it leads, so the client has no reason to search for another.
    let stall = "def get_many(_, _, _), do: Process.sleep(:infinity)";
    ground.ask(leader, &format!("replace(:khepri_adv, {stall:?})"));
    let count = format!(":erlang.trace_pattern({COUNTED}, true, [:call_count])");
    assert_eq!(ground.ask(follower, &count), "1");

    let (begin, mut waiting) = (Instant::now(), JoinSet::new());
    for _ in 0..20 {
        let (store, tokio) = (ground.store.clone(), ground.tokio.handle());
        let mut subscription = store.subscribe(Selection::stream("stalled"), Position::start());
        waiting.spawn_on(
            async move { drop(store.read("stalled").all().await) },
            tokio,
        );
        waiting.spawn_on(async move { drop(subscription.next().await) }, tokio);
        // Let them start at different times, so that they also want to ask at different times.
        sleep(Duration::from_millis(50));
    }
    let count = eventually(|| Some(questions(ground, follower)).filter(|count| *count >= 3));
    let elapsed = begin.elapsed();
    assert!(
        count <= elapsed.as_secs(),
        "{count} questions in {elapsed:?}"
    );

    // The round that is under way may finish, but no further one begins.
    drop(waiting);
    let count = questions(ground, follower);
    sleep(Duration::from_secs(3));
    assert!(questions(ground, follower) <= count + 1);
}
