//! One fault at a time, at a known point of an append.

use std::time::Duration;

use beamlink::eventstore::Expected::{Any, Version};
use beamlink::eventstore::{AppendError, Position, Selection, Store, StoreError};
use interop::BeamNode;
use tokio::task::JoinHandle;

use crate::eventstore::ground::{COOKIE, LIMIT, OpenStore, events, eventually, on_ground};
use crate::visit::surroundings::Login;

#[test]
fn a_failing_store() {
    on_ground(&[
        a_request_whose_process_is_killed_is_stored_once,
        an_unknown_outcome_stays_unknown_until_it_is_known,
        two_requests_for_one_version_do_not_overwrite_each_other,
        nothing_is_sent_without_a_quorum,
        lost_connections_are_made_again,
        the_leader_dies_with_a_request,
        crate::eventstore::commands::health_fails_without_a_quorum,
    ]);
}

type Appending = JoinHandle<Result<u64, AppendError>>;

/// Suspends or resumes the write-ahead logs of all members.
pub(crate) fn logs(ground: &mut OpenStore, action: &str) {
    for member in 0..ground.cluster.members.len() {
        ground.ask(member, &format!(":sys.{action}(log())"));
    }
}

/// Begins an append, and waits until its events are at the suspended log of the leader.
fn begin(
    ground: &mut OpenStore,
    store: Store,
    stream: &'static str,
    ids: &'static str,
) -> Appending {
    let (leader, events) = (ground.leader(), events(ids));
    let held = format!("holds?(log(), {:?})", events[0].id);
    let append = async move { store.append(stream, Any, events).await };
    let append = ground.tokio.spawn(append);
    ground.wait(leader, &held);
    append
}

/// Appends `a`, suspends the logs, and begins an append of `held` and `c`.
fn hold(ground: &mut OpenStore, stream: &'static str) -> (usize, Appending) {
    ground.append(stream, Any, "a").unwrap();
    logs(ground, "suspend");
    let append = begin(ground, ground.store.clone(), stream, "held c");
    (ground.leader(), append)
}

/// Appends `x` with a short time limit until the error is the `wanted` one. On a loaded machine the time may be up earlier.
fn fail(ground: &OpenStore, stream: &str, wanted: impl Fn(&AppendError) -> bool) {
    let mut limit = Duration::from_millis(250);
    eventually(|| {
        limit *= 2;
        let error = ground
            .run(
                ground
                    .store
                    .with_timeout(limit)
                    .append(stream, Any, events("x")),
            )
            .unwrap_err();
        assert!(wanted(&error) || !error.may_be_stored(), "{error}");
        wanted(&error).then_some(())
    });
}

fn a_request_whose_process_is_killed_is_stored_once(ground: &mut OpenStore) {
    let (leader, append) = hold(ground, "lives");
    assert_ne!(ground.ask(leader, "kill_requests()"), "0");
    logs(ground, "resume");
    assert_eq!(ground.run(append).unwrap(), Ok(2));
    assert_eq!(ground.ids("lives"), "a held c");
}

fn an_unknown_outcome_stays_unknown_until_it_is_known(ground: &mut OpenStore) {
    let retry = Version(0);
    let is_unknown = |error: &AppendError| match error {
        AppendError::Unknown { retry: given, .. } => *given == retry,
        _ => false,
    };
    let repeat = |ground: &OpenStore, millis, expected| {
        let store = ground.store.with_timeout(Duration::from_millis(millis));
        let append = ground.run(async { store.append("late", expected, events("x")).await });
        append.unwrap_err()
    };
    ground.append("late", Any, "a").unwrap();
    logs(ground, "suspend");
    fail(ground, "late", is_unknown);
    // Without any time, the repeated append sends nothing itself.
    for (millis, expected) in [(500, retry), (0, retry), (0, Any)] {
        let error = repeat(ground, millis, expected);
        assert!(is_unknown(&error), "{millis} ms, {expected}: {error}");
    }
    assert_eq!(ground.run(ground.store.version("late")), Ok(Some(0)));
    logs(ground, "resume");
    assert_eq!(ground.append("late", Any, "y"), Ok(2));
    assert_eq!(ground.append("late", Any, "x"), Ok(1));
    assert_eq!(ground.append("late", retry, "x"), Ok(1));
    assert_eq!(ground.ids("late"), "a x y");
    // A timer that fires late would let it send. So no member may confirm the leader.
    ground.cluster.members.iter().for_each(BeamNode::freeze);
    std::thread::sleep(Duration::from_millis(100));
    assert!(!repeat(ground, 0, Any).may_be_stored());
    ground.cluster.members.iter().for_each(BeamNode::thaw);
}

fn two_requests_for_one_version_do_not_overwrite_each_other(ground: &mut OpenStore) {
    let other = ground.run(Store::open(&ground.node, "reg_gh")).unwrap();
    let (_, first) = hold(ground, "raced");
    // The third event would fit after the two of the first request.
    let second = begin(ground, other.with_timeout(LIMIT), "raced", "second e f");
    logs(ground, "resume");
    assert_eq!(ground.run(first).unwrap(), Ok(2));
    assert_eq!(ground.run(second).unwrap(), Ok(5));
    assert_eq!(ground.ids("raced"), "a held c second e f");
}

fn nothing_is_sent_without_a_quorum(ground: &mut OpenStore) {
    let leader = ground.leader();
    let followers = [1, 2].map(|step| &ground.cluster.members[(leader + step) % 3]);
    followers.into_iter().for_each(BeamNode::freeze);
    // The client relies on the last confirmation of the leader for 100 ms.
    std::thread::sleep(Duration::from_millis(100));
    fail(ground, "frozen", |error| !error.may_be_stored());
    followers.into_iter().for_each(BeamNode::thaw);
    assert_eq!(ground.append("frozen", Any, "a"), Ok(0));
    assert_eq!(ground.ids("frozen"), "a");
}

fn lost_connections_are_made_again(ground: &mut OpenStore) {
    let visitor = beamlink::connect(ground.cluster.members[0].name()).cookie(COOKIE);
    let visitor = visitor.epmd_port(ground.epmd.port()).reconnect();
    let visitor = ground.run(visitor.into_future()).unwrap();
    let visited = ground.run(Store::open(&visitor, "reg_gh")).unwrap();
    for member in 0..3 {
        ground.ask(member, "Enum.each(Node.list(:hidden), &Node.disconnect/1)");
    }
    assert_eq!(ground.append("cut", Any, "a"), Ok(0));
    let visited = visited.with_timeout(LIMIT);
    assert_eq!(ground.run(visited.append("cut", Any, events("b"))), Ok(1));
}

fn the_leader_dies_with_a_request(ground: &mut OpenStore) {
    let (leader, append) = hold(ground, "killed");
    ground.cluster.members.remove(leader).kill9();
    logs(ground, "resume");
    assert_eq!(ground.run(append).unwrap(), Ok(2));
    assert_eq!(ground.ids("killed"), "a held c");

    let leader = ground.leader();
    ground.cluster.members.remove(1 - leader).kill9();
    let no_quorum = StoreError::NoQuorum {
        running: 1,
        members: 3,
    };
    eventually(|| {
        (ground.run(ground.store.health()).writable() == Err(no_quorum.clone())).then_some(())
    });
    fail(ground, "killed", |error| {
        *error == AppendError::NotStored(no_quorum.clone())
    });
}

#[test]
#[ignore = "system"]
fn a_subscription_waits_between_logins_through_ssh() {
    on_ground(&[|ground| {
        let login = Login::new("ssh");
        let visitor = beamlink::connect(ground.cluster.members[0].name()).cookie(COOKIE);
        let visitor = visitor.epmd_port(ground.epmd.port()).via(&login.command());
        let visitor = ground.run(visitor.reconnect().into_future()).unwrap();
        let store = ground.run(Store::open(&visitor, "reg_gh")).unwrap();
        let mut subscription = store.subscribe(Selection::stream("ssh"), Position::start());
        let event = ground.tokio.spawn(async move {
            loop {
                if let Ok(event) = subscription.next().await {
                    return event;
                }
            }
        });
        let before = login.starts();
        login.set_down(true);
        ground.ask(0, "Enum.each(Node.list(:hidden), &Node.disconnect/1)");
        ground.until(|| login.starts() >= before + 2, true);
        std::thread::sleep(Duration::from_secs(5));
        assert_eq!(login.starts(), before + 2);
        login.set_down(false);
        ground.append("ssh", Any, "a").unwrap();
        ground.until(|| event.is_finished(), true);
        assert_eq!(ground.run(event).unwrap().id, "a");
    }]);
}
