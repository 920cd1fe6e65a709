//! The library on a healthy store.

use std::time::Duration;

use beamlink::eventstore::Expected::{Any, Exists, NoStream, Version};
use beamlink::eventstore::{
    AppendError, NewEvent, Pages, Payload, Position, Selection, Store, StoreError,
};
use futures_util::TryStreamExt as _;
use interop::BeamNode;
use serde::{Deserialize, Serialize};

use crate::eventstore::ground::{OpenStore, events, eventually, on_ground, start};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Measured {
    degrees: u32,
}

#[test]
fn a_healthy_store() {
    on_ground(&[
        versions_are_checked,
        pages_go_both_ways,
        pages_share_a_confirmation,
        an_id_alone_proves_nothing,
        elixir_and_rust_read_each_other,
        snapshots_are_kept,
        crate::eventstore::streams::subscriptions_are_streams,
        harmful_requests_are_refused,
        subscriptions_need_no_pushes,
        a_push_is_only_a_hint,
        a_stream_that_was_reset_and_has_grown_is_reported,
        large_appends_are_complete,
        reckon_db_is_refused,
        the_store_has_the_faults_that_the_client_avoids,
        crate::eventstore::commands::the_page_gets_the_number_of_streams,
        a_leader_that_has_left_gets_no_appends,
    ]);
}

fn versions_are_checked(ground: &mut OpenStore) {
    let wrong = |expected, current| Err(AppendError::WrongVersion { expected, current });
    let stream = "a/b c$é";
    assert_eq!(ground.run(ground.store.streams()), Ok([].into()));
    for (expected, ids, result) in [
        (Exists, "a", wrong(Exists, None)),
        (NoStream, "a b", Ok(1)),
        (NoStream, "a b", Ok(1)),
        (NoStream, "a b c", Ok(2)),
        (NoStream, "a x", Err(AppendError::Partial { stored: 1 })),
        (NoStream, "x", wrong(NoStream, Some(2))),
        (Version(7), "x", wrong(Version(7), Some(2))),
        (Version(2), "d", Ok(3)),
        (Exists, "e", Ok(4)),
        (Any, "", Err(AppendError::Count(0))),
        (Any, &"x ".repeat(1001), Err(AppendError::Count(1001))),
    ] {
        assert_eq!(ground.append(stream, expected, ids), result, "{ids}");
    }
    assert_eq!(ground.ids(stream), "a b c d e");
    assert_eq!(ground.run(ground.store.version("*")), Ok(None));
    assert_eq!(
        ground.run(ground.store.streams()),
        Ok([(stream.to_owned(), 4)].into())
    );
}

fn an_id_alone_proves_nothing(ground: &mut OpenStore) {
    let append = |data: u32| {
        let mut event = NewEvent::new("counted", &data).unwrap();
        event.id = "1".to_owned();
        ground.run(ground.store.append("same-ids", NoStream, [event]))
    };
    assert_eq!((append(1), append(1)), (Ok(0), Ok(0)));
    assert!(matches!(append(2), Err(AppendError::WrongVersion { .. })));

    // A reader that stops before it has handled an event still knows the one before it.
    ground.append("same-ids", Any, "next").unwrap();
    let selection = Selection::stream("same-ids");
    let mut reader = ground.store.subscribe(selection, Position::start());
    ground.run(reader.next()).unwrap();
    let saved = serde_json::to_string(reader.position()).unwrap();
    ground.run(reader.next()).unwrap();
    let previous = serde_json::to_string(&reader.previous_position());
    assert_eq!(previous.unwrap(), saved);
}

fn pages_go_both_ways(ground: &mut OpenStore) {
    ground.append("pages", Any, "a b c d e").unwrap();
    let ids = |pages: Pages| -> Vec<String> {
        let pages = pages
            .into_stream()
            .map_ok(|page| page.into_iter().map(|event| event.id).collect::<String>());
        ground.run(pages.try_collect()).unwrap()
    };
    let read = || ground.store.read("pages").page_size(2);
    assert_eq!(ids(read()), ["ab", "cd", "e"]);
    assert_eq!(ids(read().backwards().from(3).limit(3)), ["dc", "b"]);
    assert!(ids(ground.store.read("missing").backwards()).is_empty());
}

fn pages_share_a_confirmation(ground: &mut OpenStore) {
    let leader = ground.leader();
    ground.append("long", Any, &"a ".repeat(50)).unwrap();
    let query = "{:ra, :consistent_query, 3}";
    let confirmations = |ground: &mut OpenStore, pages: u64| -> u64 {
        let start = format!(":erlang.trace_pattern({query}, true, [:call_count])");
        ground.ask(leader, &start);
        let read = ground.store.read("long").page_size(1).limit(pages).all();
        assert_eq!(ground.run(read).unwrap().len() as u64, pages);
        let count = format!("elem(:erlang.trace_info({query}, :call_count), 1)");
        ground.ask(leader, &count).parse().unwrap()
    };
    assert!(confirmations(ground, 50) < 50);
    // The first page decides which events are read, so it never relies on an earlier one.
    assert!(confirmations(ground, 1) >= 1);
}

fn elixir_and_rust_read_each_other(ground: &mut OpenStore) {
    let (leader, data) = (ground.leader(), Measured { degrees: 21 });
    let events = [NewEvent::new("term", &data), NewEvent::json("json", &data)].map(Result::unwrap);
    ground
        .run(ground.store.append("both", Any, &events))
        .unwrap();
    let seen = ground.ask(leader, r#"Enum.map(read("both"), & &1.data)"#);
    assert_eq!(seen, r#"[%{degrees: 21}, "{\"degrees\":21}"]"#);
    ground.ask(leader, r#"append("both", <<255>>)"#);
    let shapes = r#"read("both") |> Enum.uniq_by(&shape/1) |> length()"#;
    assert_eq!(ground.ask(leader, shapes), "1");
    let read = ground.run(ground.store.read("both").all()).unwrap();
    assert_eq!(NewEvent::from(read[1].clone()), events[1]);
    assert_eq!(read[2].id, "<<255>>");
    for event in read {
        assert_eq!(event.data.decode::<Measured>().unwrap(), data);
    }
}

fn snapshots_are_kept(ground: &mut OpenStore) {
    let leader = ground.leader();
    ground.ask(leader, r#"GenServer.cast(worker(), {:record_snapshot, :reg_gh, "sum", "pages", 1, %{degrees: 3}})"#);
    ground.run(async {
        assert_eq!(
            ground.store.snapshots("other", "pages").latest().await,
            Ok(None)
        );
        let (snapshots, state) = (
            ground.store.snapshots("sum", "pages"),
            Payload::json(&7).unwrap(),
        );
        snapshots.save(10, &Payload::default()).await.unwrap();
        snapshots.save(10, &state).await.unwrap();
        assert_eq!(snapshots.versions().await, Ok(vec![1, 10]));
        assert_eq!(snapshots.latest().await, Ok(Some((10, state))));
        snapshots.delete(10).await.unwrap();
        let of_elixir = Payload::new(&Measured { degrees: 3 }).unwrap();
        assert_eq!(snapshots.latest().await, Ok(Some((1, of_elixir))));
    });
}

fn harmful_requests_are_refused(ground: &mut OpenStore) {
    let workers = ground.ask(0, "Enum.sort(workers())");
    for length in [0, 227] {
        let refused = AppendError::NotStored(StoreError::Name { length, most: 226 });
        assert_eq!(ground.append(&"é".repeat(length), Any, "a"), Err(refused));
    }
    assert_eq!(ground.append(&"é".repeat(226), Any, "a"), Ok(0));
    let save = |length| {
        ground.run(
            ground
                .store
                .snapshots("s", &"x".repeat(length))
                .save(0, &Payload::default()),
        )
    };
    assert_eq!(
        save(230),
        Err(StoreError::Name {
            length: 230,
            most: 229
        })
    );
    assert_eq!(save(229), Ok(()));
    let error = ground
        .run(Store::open(&ground.node, "misspelt_store"))
        .unwrap_err();
    assert!(matches!(error, StoreError::NoStore { known, .. } if known == ["reg_gh"]));
    assert!(
        ground.cluster.members[0]
            .ask(r#"String.to_existing_atom("misspelt_store")"#)
            .is_err()
    );
    assert_eq!(ground.ask(0, "Enum.sort(workers())"), workers);
}

fn subscriptions_need_no_pushes(ground: &mut OpenStore) {
    let (leader, selection) = (ground.leader(), Selection::all().of_type("measured"));
    let end = ground.run(ground.store.end(&selection)).unwrap();
    let mut events = ground.store.subscribe(selection, end.with("lost", 3));
    let shrunk = ground.run(events.next());
    assert!(matches!(
        shrunk,
        Err(StoreError::Shrunk {
            length: 0,
            position: 3,
            ..
        })
    ));
    ground.append("live", Any, "other_type").unwrap();
    for id in ["a", "b"] {
        ground.ask(leader, &format!("append(\"live\", {id:?})"));
        assert_eq!(ground.run(events.next()).unwrap().id, id);
    }
    assert_eq!(events.position().next("live"), 3);
}

fn a_push_is_only_a_hint(ground: &mut OpenStore) {
    let (leader, interval) = (ground.leader(), Duration::from_secs(60));
    let listeners = r#"Registry.lookup(:ex_esdb_events, "reg_gh:$all")"#;
    ground.wait(leader, &format!("{listeners} == []"));
    ground.append("pushed", Any, "first a").unwrap();
    let mut events = ground
        .store
        .subscribe(Selection::stream("pushed"), Position::start())
        .poll_interval(interval);
    assert!(!events.is_caught_up());
    for id in ["first", "a"] {
        assert_eq!(ground.run(events.next()).unwrap().id, id);
        assert_eq!(events.is_caught_up(), id == "a");
    }
    // A late push of these events ends the listener, and only `next` starts another one.
    eventually(|| {
        let wait = Duration::from_millis(100);
        let next = ground.run(async { tokio::time::timeout(wait, events.next()).await });
        assert!(next.is_err(), "{next:?}");
        (ground.ask(leader, listeners) != "[]").then_some(())
    });
    ground.ask(leader, r#"append("pushed", "b"); push("never stored")"#);
    let next = ground.run(async { tokio::time::timeout(interval / 2, events.next()).await });
    assert_eq!(next.unwrap().unwrap().id, "b");
}

fn a_stream_that_was_reset_and_has_grown_is_reported(ground: &mut OpenStore) {
    let selection = Selection::stream("reset");
    // Deleting a stream would crash the real khepri once ExESDB has registered its triggers.
    let overwrite = |ground: &mut OpenStore, ids: &str| {
        let leader = ground.leader();
        ground.ask(leader, &format!(r#"overwrite("reset", ~w({ids}))"#));
    };
    let resume = |ground: &OpenStore, json: &str| {
        let position = serde_json::from_str(json).unwrap();
        ground.store.subscribe(selection.clone(), position)
    };
    let shrunk = Err(StoreError::Shrunk {
        stream: "reset".to_owned(),
        length: 5,
        position: 3,
    });
    ground.append("reset", NoStream, "a b c").unwrap();
    let mut running = resume(ground, r#"{"reset":2}"#);
    assert_eq!(ground.run(running.next()).unwrap().id, "c");
    let end = ground.run(ground.store.end(&selection)).unwrap();
    let saved = [running.position(), &end].map(|at| serde_json::to_string(at).unwrap());

    overwrite(ground, "v w x");
    ground.append("reset", Any, "y z").unwrap();
    for json in &saved {
        assert_eq!(ground.run(resume(ground, json).next()), shrunk);
    }
    let mut accepted = ground
        .store
        .subscribe(selection.clone(), end.with("reset", 3));
    assert_eq!(ground.run(accepted.next()).unwrap().id, "y");

    assert_eq!(ground.run(running.next()), shrunk);
    let wait = Duration::from_millis(700);
    let held = ground.run(async { tokio::time::timeout(wait, running.next()).await });
    assert!(held.is_err() && !running.is_caught_up(), "{held:?}");

    // An import restores the same ids.
    overwrite(ground, "a b c d e");
    assert_eq!(ground.run(running.next()).unwrap().id, "d");
    assert_eq!(
        ground.run(resume(ground, &saved[0]).next()).unwrap().id,
        "d"
    );
}

fn large_appends_are_complete(ground: &mut OpenStore) {
    let large = NewEvent::new("large", &"x".repeat(3 << 20)).unwrap();
    let mut sent = events("a b c");
    for event in &mut sent {
        event.data = large.data.clone();
    }
    let store = &ground.store;
    assert_eq!(ground.run(store.append("large", NoStream, &sent)), Ok(2));
    let read = ground.run(store.read("large").all()).unwrap();
    assert!(read.into_iter().map(NewEvent::from).eq(sent));
    let ids: Vec<String> = (0..1000).map(|number| number.to_string()).collect();
    assert_eq!(ground.append("many", NoStream, &ids.join(" ")), Ok(999));
    assert_eq!(ground.ids("many"), ids.join(" "));
}

fn reckon_db_is_refused(ground: &mut OpenStore) {
    let options = ground.cluster.named("reckon");
    let mut reckon = BeamNode::start(options).unwrap();
    reckon.value("Fixture.EventStore.start_reckon_db()");
    let error = ground.run(async {
        let node = start("reckon", ground.epmd.port(), reckon.name()).await;
        Store::open(&node, "reg_gh").await.unwrap_err().to_string()
    });
    assert!(error.contains("ReckonDB is not supported"), "{error}");
}

/// A member leaves at SIGTERM. After its start it leads a store of its own, and deletes that store
/// when it joins the others.
fn a_leader_that_has_left_gets_no_appends(ground: &mut OpenStore) {
    ground.append("left", Any, "a").unwrap();
    let leader = ground.leader();
    ground.ask(leader, "run_alone()");
    assert_eq!(ground.append("left", Any, "b"), Ok(1));
    let stored = r#"match?({:ok, _}, :khepri.get(:reg_gh, [:streams, "left", "000001"]))"#;
    ground.wait((leader + 1) % 3, stored);
}

/// On the real ExESDB, this shows that the stand-in has the right faults.
fn the_store_has_the_faults_that_the_client_avoids(ground: &mut OpenStore) {
    let leader = ground.leader();
    ground.wait(leader, r#"loses_events?("raced")"#);
    let requests = [
        r#"{:append_events, :reg_gh, "bad", [%{}]}"#,
        r#"{:append_events, :reg_gh, "bad", {event("a")}}"#,
        r#"{:append_events, :reg_gh, "bad", :no_stream, []}"#,
        r#"{:append_events, :reg_gh, String.duplicate("x", 227), []}"#,
        r#"{:append_events, :other, "bad", []}"#,
        "{:unknown}",
    ];
    for (at, request) in requests.iter().enumerate() {
        ground.wait(at % 3, "worker() != nil");
        assert_eq!(
            ground.ask(at % 3, &format!("crashes?({request})")),
            "true",
            "{request}"
        );
    }
    assert_eq!(ground.append("bad", NoStream, "a"), Ok(0));
}
