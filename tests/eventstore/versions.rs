//! Stores whose functions differ from those that the client calls.

use std::time::Instant;

use beamlink::eventstore::Expected::{Any, NoStream};
use beamlink::eventstore::{AppendError, Store, StoreError};

use crate::eventstore::commands::{done, output, start};
use crate::eventstore::ground::{LIMIT, OpenStore, on_ground};
use crate::eventstore::sides::run;

#[test]
fn a_store_of_another_version() {
    on_ground(&[
        both_answers_of_a_transaction_are_understood,
        an_append_that_is_refused_is_not_unknown,
        a_store_that_cannot_be_written_can_be_read,
        a_store_that_cannot_be_read_is_not_opened,
    ]);
}

#[test]
fn an_unsupported_version_of_exesdb_is_not_examined() {
    on_ground(&[nothing_is_said_about_the_store]);
}

fn nothing_is_said_about_the_store(ground: &mut OpenStore) {
    for member in 0..ground.cluster.members.len() {
        ground.ask(member, r#"pretend_version(~c"0.0.17")"#);
    }
    let directory = tempfile::tempdir().unwrap();
    let node = ground.cluster.members[0].name();
    for (words, status) in [
        (format!("doctor {node} --only nodes --only exesdb"), 0),
        (format!("doctor {node} --only exesdb"), 2),
        (format!("validate {node} --expect 3"), 0),
        (format!("validate {node} --replicas 3"), 1),
        ("events health".to_owned(), 17),
        ("events export file".to_owned(), 17),
    ] {
        let said = run(ground, &directory, &format!("beamlink {words}"), status);
        assert!(
            said.contains("not examined") && said.contains("0.0.17"),
            "{words}: {said}"
        );
        for claim in ["FAULT", "restart", "healthy", "reset"] {
            assert!(!said.contains(claim), "{words}: {said}");
        }
    }
}

/// The client took each success of khepri 0.20 for a failure, paused, and read its events back.
fn both_answers_of_a_transaction_are_understood(ground: &mut OpenStore) {
    let members = 0..ground.cluster.members.len();
    for is_bare in [true, false] {
        let set = format!("Application.put_env(:fixture, :bare_transactions, {is_bare})");
        for member in members.clone() {
            ground.ask(member, &set);
            ground.ask(
                member,
                ":erlang.trace_pattern({:khepri, :get, 3}, true, [:call_count])",
            );
        }
        let stream = format!("bare-{is_bare}");
        assert_eq!(ground.append(&stream, NoStream, "a b").unwrap(), 1);
        // The trigger of the real ExESDB reads each new event, too.
        let is_real = ground.cluster.is_real();
        for member in members.clone().filter(|_| !is_real) {
            let reads = ground.ask(
                member,
                ":erlang.trace_info({:khepri, :get, 3}, :call_count)",
            );
            assert_eq!(reads, "{:call_count, 0}", "{stream}");
        }
        let refused = ground.append(&stream, NoStream, "c d");
        assert!(
            matches!(refused, Err(AppendError::WrongVersion { .. })),
            "{refused:?}"
        );
        assert_eq!(ground.ids(&stream), "a b");
    }
}

fn replace(ground: &mut OpenStore, module: &str, definitions: &str) {
    for member in 0..ground.cluster.members.len() {
        ground.ask(member, &format!("replace({module}, {definitions:?})"));
    }
}

fn an_append_that_is_refused_is_not_unknown(ground: &mut OpenStore) {
    ground.append("old", Any, "a").unwrap();
    let changed = "def to_event_record(:new_format, _, _, _, _), do: nil";
    replace(ground, "ExESDB.StreamsHelper", changed);
    let begin = Instant::now();
    // The second round shows that the client does not remember the events as sent.
    for ids in ["b", "c d", "b", "c d"] {
        match ground.append("old", Any, ids) {
            Err(AppendError::NotStored(StoreError::Incompatible { versions, .. })) => {
                assert!(versions[0].starts_with("ex_esdb "), "{versions:?}");
            }
            other => panic!("{other:?}"),
        }
    }
    assert!(begin.elapsed() < LIMIT, "it was tried again and again");
}

fn a_store_that_cannot_be_written_can_be_read(ground: &mut OpenStore) {
    replace(ground, "ExESDB.StreamsHelper", "nil");
    for words in ["append old t", "health"] {
        let said = output(start(ground, words, ""), 17);
        let reason = "lacks Elixir.ExESDB.StreamsHelper:to_event_record/5";
        assert!(said.contains(reason) && said.contains("khepri "), "{said}");
        assert!(
            !said.contains("unknown") && !said.contains("accepts"),
            "{said}"
        );
    }
    assert_eq!(done(ground, "read old").lines().count(), 1);
}

fn a_store_that_cannot_be_read_is_not_opened(ground: &mut OpenStore) {
    // The real store does not survive without ra.
    if !ground.cluster.is_real() {
        let changed = "def consistent_query(_, query, _) when is_function(query), do: nil";
        replace(ground, ":ra", changed);
        let said = output(start(ground, "streams", ""), 17);
        assert!(said.contains("consistent_query/3 failed with"), "{said}");
    }
    replace(ground, ":khepri_adv", "nil");
    match ground.run(Store::open(&ground.node, "reg_gh")) {
        Err(StoreError::Incompatible { reason, .. }) => {
            assert!(reason.contains("khepri_adv:get_many/3"), "{reason}");
        }
        other => panic!("{other:?}"),
    }
}
