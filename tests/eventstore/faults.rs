//! One fault at a time, at a known point of an append.

use std::time::Duration;

use beamlink::eventstore::Expected::{Any, Version};
use beamlink::eventstore::{AppendError, StoreError};
use interop::BeamNode;
use tokio::task::JoinHandle;

use crate::ground::{Ground, events, eventually, on_ground};

#[test]
fn a_failing_store() {
    on_ground(
        "a_failing_store",
        &[
            a_request_that_died_with_the_worker_is_sent_again,
            a_request_that_outlives_the_worker_is_stored_once,
            an_unknown_outcome_can_be_repeated,
            a_former_leader_finishes_first,
            nothing_is_sent_without_a_quorum,
            lost_connections_are_made_again,
            the_leader_dies_with_a_request,
            crate::commands::health_fails_without_a_quorum,
        ],
    );
}

type Appending = JoinHandle<Result<u64, AppendError>>;

/// Appends `a`, suspends a process of the leader, and begins an append of `b` and `c` that waits there.
fn hold(ground: &mut Ground, stream: &'static str, process: &str) -> (usize, Appending) {
    ground.append(stream, Any, "a").unwrap();
    let (leader, store) = (ground.leader(), ground.store.clone());
    ground.ask(leader, &format!(":sys.suspend({process})"));
    let append = ground
        .tokio
        .spawn(async move { store.append(stream, Any, events("b c")).await });
    ground.wait(leader, &format!("called?({process})"));
    (leader, append)
}

/// Appends `x` with a short time limit until the error is the `wanted` one. On a loaded machine the time may be up earlier.
fn fail(ground: &Ground, stream: &str, wanted: impl Fn(&AppendError) -> bool) {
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

fn a_request_that_died_with_the_worker_is_sent_again(ground: &mut Ground) {
    let (leader, append) = hold(ground, "died", "worker()");
    ground.ask(leader, "Process.exit(worker(), :kill)");
    assert_eq!(ground.run(append).unwrap(), Ok(2));
    assert_eq!(ground.ids("died"), "a b c");
}

fn a_request_that_outlives_the_worker_is_stored_once(ground: &mut Ground) {
    let (leader, append) = hold(ground, "lives", r#"writer("lives")"#);
    ground.ask(
        leader,
        r#"Process.exit(worker(), :kill); :sys.resume(writer("lives"))"#,
    );
    assert_eq!(ground.run(append).unwrap(), Ok(2));
    assert_eq!(ground.ids("lives"), "a b c");
}

fn an_unknown_outcome_can_be_repeated(ground: &mut Ground) {
    ground.append("late", Any, "a").unwrap();
    let leader = ground.leader();
    ground.ask(leader, ":sys.suspend(worker())");
    fail(ground, "late", |error| {
        matches!(
            error,
            AppendError::Unknown {
                retry: Version(0),
                ..
            }
        )
    });
    assert_eq!(ground.run(ground.store.version("late")), Ok(Some(0)));
    ground.ask(leader, ":sys.resume(worker())");
    assert_eq!(ground.ids("late"), "a x");
    assert_eq!(ground.append("late", Version(0), "x"), Ok(1));
    assert_eq!(ground.ids("late"), "a x");
}

fn a_former_leader_finishes_first(ground: &mut Ground) {
    let (former, append) = hold(ground, "moved", "worker()");
    append.abort();
    ground.wait((former + 1) % 3, "take_over()");
    // This succeeds only through the new leader, because the worker of the former one is suspended.
    assert_eq!(ground.append("unaffected", Any, "a"), Ok(0));
    fail(ground, "moved", |error| {
        matches!(error, AppendError::NotStored(StoreError::Unfinished(_)))
    });
    ground.ask(former, ":sys.resume(worker())");
    assert_eq!(ground.append("moved", Any, "d"), Ok(3));
    assert_eq!(ground.ids("moved"), "a b c d");
}

fn nothing_is_sent_without_a_quorum(ground: &mut Ground) {
    let leader = ground.leader();
    let followers = [1, 2].map(|step| &ground.cluster.members[(leader + step) % 3]);
    followers.into_iter().for_each(BeamNode::freeze);
    fail(ground, "frozen", |error| !error.may_be_stored());
    followers.into_iter().for_each(BeamNode::thaw);
    assert_eq!(ground.append("frozen", Any, "a"), Ok(0));
    assert_eq!(ground.ids("frozen"), "a");
}

fn lost_connections_are_made_again(ground: &mut Ground) {
    for member in 0..3 {
        ground.ask(member, "Enum.each(Node.list(:hidden), &Node.disconnect/1)");
    }
    assert_eq!(ground.append("cut", Any, "a"), Ok(0));
}

fn the_leader_dies_with_a_request(ground: &mut Ground) {
    let (leader, append) = hold(ground, "killed", "worker()");
    ground.cluster.members.remove(leader).kill9();
    assert_eq!(ground.run(append).unwrap(), Ok(2));
    assert_eq!(ground.ids("killed"), "a b c");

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
