//! Phoenix.PubSub: broadcasts in both directions, with pools of one and of four workers.

use std::time::{Duration, Instant};

use beamlink::otp::pubsub::{Broadcast, PubSub, PubSubError, Subscription, SubscriptionError};
use beamlink::runtime::PeerAddress;
use beamlink::term::{Atom, Term};
use beamlink::{Node, NodeName};
use interop::BeamNode;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::groups::ground::{LIMIT, Loopback, OWN, kill_scope, on_ground, start_pubsub};

/// Starts BEAMs with pools of these sizes, which listen to the topic `t`.
pub(crate) fn beams<const N: usize>(ground: &Loopback, pools: [(&str, usize); N]) -> [BeamNode; N] {
    let beams = ground.beams(&pools.map(|(name, _)| name));
    let mut beams: [BeamNode; N] = beams.try_into().unwrap();
    for (beam, (_, pool)) in beams.iter_mut().zip(pools) {
        start_pubsub(beam, pool);
        beam.value(":persistent_term.put(:scope, Process.whereis(Phoenix.PubSub))");
        beam.value("Fixture.PubSub.listen(MyApp.PubSub, \"t\")");
    }
    beams
}

/// Waits until a BEAM has `node` in all groups that it knows, or in none.
#[track_caller]
pub(crate) fn knows(beam: &mut BeamNode, node: &Node, expected: bool) {
    let name = node.name().as_str();
    let quantifier = if expected { "all?" } else { "any?" };
    let known = format!(
        "try do Enum.{quantifier}([MyApp.PubSub.Adapter | :pg.which_groups(Phoenix.PubSub)], fn group -> \
         Enum.any?(:pg.get_members(Phoenix.PubSub, group), &(node(&1) == :{name:?})) end) \
         rescue ArgumentError -> :no_scope end"
    );
    beam.wait_until(&known, &expected.to_string(), LIMIT);
}

/// Waits until these are the messages that the listener of the BEAM has got.
#[track_caller]
pub(super) fn has_heard(beam: &mut BeamNode, messages: &str) {
    let heard = format!("heard = Fixture.PubSub.heard(\"t\"); heard == {messages} || heard");
    beam.wait_until(&heard, "true", LIMIT);
}

#[track_caller]
pub(crate) fn next<T: DeserializeOwned>(ground: &Loopback, topic: &mut Subscription<T>) -> T {
    ground.run(topic.recv()).unwrap().unwrap()
}

#[track_caller]
pub(crate) fn has_same_scope(beam: &mut BeamNode) {
    let same = "Process.whereis(Phoenix.PubSub) == :persistent_term.get(:scope)";
    assert_eq!(beam.value(same), "true", "{}", beam.name());
    assert_eq!(beam.log(), "[]", "{}", beam.name());
}

#[derive(Serialize)]
struct Update {
    n: i64,
}

/// The scope and the listener start anew for each subscription, because the last one was dropped.
#[test]
fn no_broadcast_is_missed_after_ready() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [_a] = beams(ground, [("a", 4)]);
        let node = ground.node(OWN, true);
        ground.connect(&node, "a");
        let a: NodeName = "a@localhost".parse().unwrap();
        let pubsub = node.pubsub("MyApp.PubSub").unwrap();
        let name = beamlink::term::Atom::from_static("Elixir.MyApp.PubSub");
        for number in 0..20 {
            let mut t = pubsub.subscribe::<i64>("t").unwrap();
            let broadcast = (&name, "t", number);
            ground.run(async {
                pubsub.ready().await.unwrap();
                let sent = node.apply::<Term>(&a, "Elixir.Fixture.PubSub", "broadcast", broadcast);
                sent.timeout(LIMIT).await.unwrap();
            });
            assert_eq!(next(ground, &mut t), number);
        }
    });
}

#[test]
fn ready_names_a_frozen_node() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [a] = beams(ground, [("a", 1)]);
        let node = ground.node(OWN, true);
        ground.connect(&node, "a");
        a.freeze();
        let pubsub = node.pubsub("MyApp.PubSub").unwrap();
        let _t = pubsub.subscribe::<i64>("t").unwrap();
        let frozen = ground.run(pubsub.ready());
        a.thaw();
        assert!(
            frozen
                .unwrap_err()
                .to_string()
                .starts_with("a@localhost has not")
        );
        ground.run(pubsub.ready()).unwrap();
    });
}

/// Every broadcast of a BEAM comes from another process, so all workers of its pool take part.
#[test]
fn broadcasts_reach_all_subscribers_of_all_nodes_once() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [mut a, mut b] = beams(ground, [("a", 1), ("b", 4)]);
        let node = ground.node(OWN, false);
        let pubsub = node.pubsub("MyApp.PubSub").unwrap();
        let mut t = pubsub.subscribe::<i64>("t").unwrap();
        ground.connect(&node, "a");
        ground.connect(&node, "b");
        for beam in [&mut a, &mut b] {
            knows(beam, &node, true);
            for number in 0..8 {
                beam.value(&format!(
                    "Fixture.PubSub.broadcast(MyApp.PubSub, \"t\", {number})"
                ));
                assert_eq!(next(ground, &mut t), number);
            }
            beam.value(&format!(
                "Fixture.PubSub.direct_broadcast(:{OWN:?}, MyApp.PubSub, \"t\", 9)"
            ));
            assert_eq!(next(ground, &mut t), 9);
            beam.value("Fixture.PubSub.forget(\"t\")");
        }
        a.value("Fixture.PubSub.forget(\"t\")");

        ground.run(broadcasts(&pubsub, &t)).unwrap();
        let broadcast = |payload| {
            format!(
                "%{{__struct__: Phoenix.Socket.Broadcast, topic: \"t\", event: \"new\", payload: {payload}}}"
            )
        };
        let both = [broadcast("%{n: 4}"), broadcast("%{\"n\" => 5}")].join(", ");
        has_heard(&mut a, &format!("[1, 2, 3, {both}]"));
        has_heard(&mut b, &format!("[1, 2, {both}]"));
        assert_eq!(next(ground, &mut t), 1);
        let error = ground.run(t.recv()).unwrap().unwrap_err();
        assert!(matches!(error, SubscriptionError::Type(_)), "{error}");

        // A channel's broadcast, as an Elixir application sends it.
        let mut typed = pubsub.subscribe::<Broadcast<(String, i64)>>("t").unwrap();
        let sent = broadcast("{\"a\", 6}");
        a.value(&format!(
            "Fixture.PubSub.broadcast(MyApp.PubSub, \"t\", {sent})"
        ));
        assert_eq!(next(ground, &mut typed).payload, ("a".to_owned(), 6));

        drop((t, typed));
        for beam in [&mut a, &mut b] {
            knows(beam, &node, false);
            has_same_scope(beam);
        }
        ground.tokio.block_on(node.stop());
    });
}

async fn broadcasts(
    pubsub: &PubSub,
    own: &Subscription<i64>,
) -> Result<(), Box<dyn std::error::Error>> {
    let a: NodeName = "a@localhost".parse()?;
    pubsub.broadcast("t", &1).await?;
    pubsub.broadcast_from(own, "t", &2).await?;
    pubsub.broadcast("another topic", &0).await?;
    pubsub.direct_broadcast(&a, "t", &3).await?;
    let update = Update { n: 4 };
    pubsub.endpoint_broadcast("t", "new", &update).await?;
    let update = Update { n: 5 };
    let texts = pubsub.clone().text_keys();
    texts.endpoint_broadcast("t", "new", &update).await?;
    Ok(())
}

#[test]
fn an_event_names_only_a_dispatcher_that_its_node_has() {
    on_ground(|ground| {
        let names = ["phoenix", "without", "later", "frozen"];
        let mut all = beams(ground, names.map(|name| (name, 1)));
        let [phoenix, without, later, frozen] = &mut all;
        let remove = ":code.purge(Phoenix.Channel.Server); :code.delete(Phoenix.Channel.Server)";
        let define = |body| format!("{remove}; defmodule Phoenix.Channel.Server do {body} end; 0");
        let dispatch = define("def dispatch([{pid, _}], _, _), do: send(pid, :dispatched)");
        phoenix.value(&dispatch);
        frozen.value(&dispatch);
        without.value(remove);
        later.value(&define(""));
        let node = ground.node(OWN, true);
        names.iter().for_each(|name| ground.connect(&node, name));
        frozen.freeze();

        let pubsub = node.pubsub("MyApp.PubSub").unwrap();
        let send = |topic| ground.run(pubsub.endpoint_broadcast(topic, "new", &Update { n: 1 }));
        let refused = Err(PubSubError::Dispatcher(Atom::from_static(
            "later@localhost",
        )));
        // A busy machine may delay the answers, and a topic without subscribers is harmless.
        ground.until(|| send("unused"), refused.clone());
        let peer = "without@localhost".parse().unwrap();
        let same_question =
            node.apply::<Term>(&peer, "code", "ensure_loaded", (Atom::from_static("none"),));
        ground.run(same_question.into_future()).unwrap();
        assert_eq!(send("t"), refused);
        frozen.thaw();
        has_heard(phoenix, "[:dispatched]");
        has_heard(frozen, "[:dispatched]");
        let events = "Enum.map(Fixture.PubSub.heard(\"t\"), & &1.event)";
        without.wait_until(events, "[\"new\"]", LIMIT);

        // A new connection is asked again.
        later.value(&dispatch);
        later.value(&format!("Node.disconnect(:{OWN})"));
        ground.until(|| node.runtime().peers().len(), 3);
        ground.connect(&node, "later");
        assert_eq!(send("t"), Ok(()));
        has_heard(later, "[:dispatched]");
        all.iter_mut().for_each(has_same_scope);
        ground.tokio.block_on(node.stop());
    });
}

#[test]
fn a_broadcast_fails_only_if_no_node_has_had_its_pubsub() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [mut a, b] = beams(ground, [("a", 1), ("b", 1)]);
        let node = ground.node(OWN, true);
        let send = |name| ground.run(node.pubsub(name).unwrap().broadcast("t", &1));
        let denied = |name: &str| Err(PubSubError::NotRunning(name.to_owned()));
        assert_eq!(send("Late"), denied("Late"), "without a peer");
        let _other = ground.node("zz_maint_other@localhost", true);
        ground.connect(&node, "zz_maint_other");
        assert_eq!(send("Late"), Ok(()), "without a BEAM");

        ["a", "b"]
            .iter()
            .for_each(|name| ground.connect(&node, name));
        assert_eq!(send("MyApp.PubSub"), Ok(()));
        // A busy machine may delay an answer beyond the wait.
        ground.until(|| send("Late"), denied("Late"));
        assert!(beamlink::Error::from(denied("Late").unwrap_err()).is_transient());
        let late = node.pubsub("Late").unwrap();
        let subscription = late.subscribe::<i64>("t").unwrap();
        assert_eq!((ground.run(late.ready()), send("Late")), (Ok(()), Ok(())));
        drop(subscription);

        b.freeze();
        let begin = Instant::now();
        (0..30).for_each(|_| assert_eq!(send("Late"), Ok(())));
        assert!(begin.elapsed() < Duration::from_secs(10));
        b.thaw();
        ground.until(|| send("Late"), denied("Late"));

        // A broadcast does not wait for the answers if a node was slow before. The worker can then
        // be gone before the question arrives, so try until the node has found it once.
        let succeeds_without_worker = || {
            a.value("Process.register(spawn(fn -> Process.sleep(:infinity) end), Late.Adapter)");
            assert_eq!(send("Late"), Ok(()));
            a.value("Process.unregister(Late.Adapter)");
            (0..30).all(|_| send("Late").is_ok())
        };
        ground.until(succeeds_without_worker, true);
    });
}

/// Starts a BEAM without Phoenix, connects a node to it, and freezes it.
fn frozen_without_phoenix(ground: &Loopback) -> (BeamNode, Node, PubSub) {
    let [mut beam] = beams(ground, [("a", 1)]);
    beam.value(":code.purge(Phoenix.Channel.Server); :code.delete(Phoenix.Channel.Server)");
    let node = ground.node(OWN, true);
    ground.connect(&node, "a");
    beam.freeze();
    let pubsub = node.pubsub("MyApp.PubSub").unwrap();
    (beam, node, pubsub)
}

#[test]
fn broadcasts_are_held_in_order_until_their_node_has_answered() {
    on_ground(|ground| {
        let (mut beam, node, pubsub) = frozen_without_phoenix(ground);
        for n in (0..40).step_by(2) {
            ground
                .run(pubsub.endpoint_broadcast("t", "new", &Update { n }))
                .unwrap();
            ground.run(pubsub.broadcast("t", &(n + 1))).unwrap();
        }
        let full = ground.run(pubsub.broadcast("t", &"x".repeat(16 << 20)));
        assert!(matches!(full, Err(PubSubError::Unanswered(_))), "{full:?}");
        assert!(!ground.run(node.flush(Duration::from_millis(100))));
        beam.thaw();
        ground.run(pubsub.broadcast("t", &40)).unwrap();
        assert!(ground.run(node.stop_within(LIMIT)));
        let numbers =
            "Enum.map(Fixture.PubSub.heard(\"t\"), &with(%{payload: %{n: n}} <- &1, do: n))";
        beam.wait_until(&format!("{numbers} == Enum.to_list(0..40)"), "true", LIMIT);
        has_same_scope(&mut beam);
    });
}

#[test]
#[ignore = "system"]
fn a_node_that_stays_silent_fails_later_broadcasts_and_gets_the_held_ones() {
    on_ground(|ground| {
        let (mut beam, _node, pubsub) = frozen_without_phoenix(ground);
        let send = |n| ground.run(pubsub.endpoint_broadcast("t", "new", &Update { n }));
        send(1).unwrap();
        std::thread::sleep(Duration::from_secs(15));
        let error = send(2).unwrap_err();
        assert!(matches!(error, PubSubError::Unanswered(_)), "{error}");
        assert!(beamlink::Error::from(error).is_transient());
        beam.thaw();
        let numbers = "Enum.map(Fixture.PubSub.heard(\"t\"), & &1.payload.n)";
        beam.wait_until(numbers, "[1]", LIMIT);
        send(3).unwrap();
        beam.wait_until(numbers, "[1, 3]", LIMIT);
    });
}

/// A scope that has ended has lost its members, but the names of the workers are still there.
#[test]
fn broadcasts_go_on_when_scopes_end_and_nodes_start_again() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [mut a] = beams(ground, [("a", 1)]);
        let node = ground.node(OWN, false);
        let pubsub = node.pubsub("MyApp.PubSub").unwrap();
        let mut t = pubsub.subscribe::<i64>("t").unwrap();
        ground.connect(&node, "a");
        knows(&mut a, &node, true);
        kill_scope(&mut a, "Phoenix.PubSub");
        knows(&mut a, &node, true);
        ground.run(pubsub.broadcast("t", &1)).unwrap();
        has_heard(&mut a, "[1]");
        a.kill9();

        let [mut a, mut b] = beams(ground, [("a", 1), ("b", 4)]);
        for beam in [&mut a, &mut b] {
            beam.value(&format!("Node.connect(:{OWN:?})"));
        }
        for beam in [&mut a, &mut b] {
            knows(beam, &node, true);
        }
        ground.run(pubsub.broadcast("t", &2)).unwrap();
        assert_eq!((next(ground, &mut t), next(ground, &mut t)), (1, 2));
        for beam in [&mut a, &mut b] {
            has_heard(beam, "[2]");
            beam.value("Fixture.PubSub.broadcast(MyApp.PubSub, \"t\", 3)");
            assert_eq!(next(ground, &mut t), 3);
            has_same_scope(beam);
        }
        ground.tokio.block_on(node.stop());
    });
}

/// A hidden node is not asked for its scope, and asks itself, also after the scope of the BEAM has ended.
#[test]
fn a_visitor_publishes_and_subscribes() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [mut a] = beams(ground, [("a", 4)]);
        let peer: NodeName = "a@localhost".parse().unwrap();
        let visit = beamlink::node::Visitor::to(&peer, ground.cookie());
        let visitor = ground.run(visit.connect(PeerAddress::Epmd(ground.epmd.port())));
        let visitor = visitor.unwrap();
        let pubsub = PubSub::new(visitor.runtime(), "MyApp.PubSub").unwrap();
        let mut t = pubsub.subscribe::<i64>("t").unwrap();
        let name = visitor.name().to_string();
        let ours = format!(
            "length(Enum.filter(:pg.get_members(Phoenix.PubSub, MyApp.PubSub.Adapter), &(node(&1) == :{name:?})))"
        );
        a.wait_until(&ours, "1", LIMIT);
        kill_scope(&mut a, "Phoenix.PubSub");
        let ours = format!("try do {ours} rescue ArgumentError -> 0 end");
        a.wait_until(&ours, "1", LIMIT);
        ground.run(pubsub.broadcast("t", &1)).unwrap();
        has_heard(&mut a, "[1]");
        assert_eq!(next(ground, &mut t), 1);
        a.value(&format!(
            "Fixture.PubSub.direct_broadcast(:{name:?}, MyApp.PubSub, \"t\", 2)"
        ));
        assert_eq!(next(ground, &mut t), 2);
        assert_eq!(a.log(), "[]");
    });
}
