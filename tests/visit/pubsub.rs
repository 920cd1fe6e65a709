//! `pubsub`, `publish` and `groups`. The application must never wait for a command that prints its broadcasts.

use std::time::{Duration, Instant};

use interop::{BeamNode, BeamOptions};
use serde_json::{Value, json};

use crate::visit::ground::{COOKIE, LIMIT, PEER, Target, with_each, with_one};
use crate::visit::listening::Listening;

const LISTEN: &[&str] = &["pubsub", PEER, "MyApp.PubSub", "t"];
const SUBSCRIBERS: &str = "length(Registry.lookup(MyApp.PubSub, \"t\"))";

fn on_ground(test: impl FnOnce(&mut Target)) {
    with_one(|ground| {
        start_pubsub(&mut ground.beam);
        test(ground);
    });
}

fn start_pubsub(beam: &mut BeamNode) {
    assert_eq!(beam.value("Fixture.PubSub.start(MyApp.PubSub, 2)"), ":ok");
}

fn listen(ground: &mut Target, options: &[&str]) -> Listening {
    Listening::start(ground, &[LISTEN, options].concat(), SUBSCRIBERS)
}

fn broadcast(beam: &mut BeamNode, message: &str) {
    let sent = format!("Fixture.PubSub.broadcast(MyApp.PubSub, \"t\", {message}); :ok");
    assert_eq!(beam.value(&sent), ":ok");
}

/// Waits until the node has no subscriber and no visitor any more. It must not have logged anything.
fn has_no_trace(beam: &mut BeamNode) {
    beam.wait_until(SUBSCRIBERS, "0", LIMIT);
    beam.wait_until("Node.list(:hidden)", "[]", LIMIT);
    assert_eq!(beam.log(), "[]");
}

#[test]
fn messages_are_shown_as_they_come() {
    on_ground(|ground| {
        let event = "%{__struct__: Phoenix.Socket.Broadcast, topic: \"t\", event: \"new\", payload: %{\"n\" => 1}}";
        let mut text = listen(ground, &["--count", "2"]);
        broadcast(&mut ground.beam, "{:price, 42}");
        assert_eq!(text.line(), "{:price, 42}\n");
        broadcast(&mut ground.beam, event);
        let shown =
            "%Phoenix.Socket.Broadcast{event: \"new\", payload: %{\"n\" => 1}, topic: \"t\"}\n";
        assert_eq!(text.end(), (Some(0), shown.to_owned(), String::new()));
        has_no_trace(&mut ground.beam);

        let mut objects = listen(ground, &["--json"]);
        broadcast(&mut ground.beam, event);
        let object: Value = serde_json::from_str(&objects.line()).unwrap();
        assert_eq!(
            object,
            json!({"topic": "t", "event": "new", "payload": {"n": 1}})
        );
        objects.signal("INT");
        assert_eq!(objects.end(), (Some(0), String::new(), String::new()));
        has_no_trace(&mut ground.beam);

        let timed = [LISTEN, &["--timeout", "2s"]].concat();
        ground.expect(&timed, "");
        let counted = [&timed[..], &["--count", "1"]].concat();
        ground.expect_failure(&counted, 16, &["not done within 2s"]);
        let unknown = ["pubsub", PEER, "Other.PubSub", "t"];
        ground.expect_failure(
            &unknown,
            17,
            &["no PubSub Other.PubSub: it has MyApp.PubSub"],
        );
        has_no_trace(&mut ground.beam);
    });
}

/// 40 MB, sent by a process of its own for each message as in an application. A visitor that was a member itself would block the first
/// of them for as long as it is stopped.
const FLOOD: &str = "text = String.duplicate(\"x\", 20_000); \
    1..2000 |> Task.async_stream(fn _ -> Fixture.PubSub.broadcast(MyApp.PubSub, \"t\", text) end, ordered: false) |> Stream.run()";

#[test]
#[ignore = "system, alone"]
fn broadcasts_do_not_wait_for_a_command_that_does_not_read() {
    on_ground(|ground| {
        let listening = listen(ground, &[]);
        listening.signal("STOP");
        listening.wait_stopped();
        let begin = Instant::now();
        assert_eq!(ground.beam.value(FLOOD), ":ok");
        assert!(begin.elapsed() < LIMIT, "{:?}", begin.elapsed());
        listening.signal("CONT");
        // Now it runs, but nobody reads its output.
        assert_eq!(ground.beam.value(FLOOD), ":ok");
        broadcast(&mut ground.beam, ":last");
        std::thread::sleep(Duration::from_millis(200));
        listening.signal("INT");
        let (status, _, stderr) = listening.end();
        assert_eq!(status, Some(0), "{stderr}");
        has_no_trace(&mut ground.beam);
    });
}

#[test]
#[ignore = "system, alone"]
fn dropped_messages_are_counted() {
    on_ground(|ground| {
        let mut listening = listen(ground, &["--json"]);
        assert_eq!(ground.beam.value(FLOOD), ":ok");
        let (mut shown, mut missed) = (0, 0);
        while shown + missed < 2000 {
            let object: Value = serde_json::from_str(&listening.line()).unwrap();
            match object["missed"].as_u64() {
                Some(number) => missed += number,
                None => shown += 1,
            }
        }
        assert!(
            shown > 0 && missed > 0 && shown + missed == 2000,
            "{shown} {missed}"
        );
        listening.signal("TERM");
        assert_eq!(listening.end().0, Some(0));
    });
}

/// Otherwise the node would log that its ticks are not answered.
#[test]
fn a_suspended_command_disconnects() {
    on_ground(|ground| {
        let mut listening = listen(ground, &[]);
        listening.signal("TSTP");
        listening.wait_stopped();
        has_no_trace(&mut ground.beam);
        listening.signal("CONT");
        ground.beam.wait_until(SUBSCRIBERS, "1", LIMIT);
        broadcast(&mut ground.beam, ":again");
        assert_eq!(listening.line(), ":again\n");
        listening.signal("INT");
        assert_eq!(listening.end().0, Some(0));
        has_no_trace(&mut ground.beam);
    });
}

#[test]
fn publish_reaches_all_nodes_or_one() {
    on_ground(|ground| {
        let options = BeamOptions::new(&ground.otp, "b@localhost", COOKIE, ground.epmd.port());
        let mut other = BeamNode::start(options).unwrap();
        start_pubsub(&mut other);
        assert_eq!(ground.beam.value("Node.connect(:b@localhost)"), "true");
        for beam in [&mut ground.beam, &mut other] {
            beam.value("Fixture.PubSub.listen(MyApp.PubSub, \"t\")");
        }
        let publish = ["publish", PEER, "MyApp.PubSub", "t"];
        let sent = |words: &[&str]| ground.expect(&[&publish[..], words].concat(), "");
        sent(&["{:price, 42}"]);
        sent(&["--direct", ":here"]);
        sent(&["--event", "new", "%{n: 1}"]);
        sent(&["%Phoenix.Socket.Broadcast{event: \"old\", payload: %{}}"]);
        let refused = |words: &[&str], part| {
            ground.expect_failure(&[&publish[..], words].concat(), 2, &[part]);
        };
        refused(&["--event", "new", "[1]"], "it is not a map");
        refused(&["--event", "phx_close"], "reserved by Phoenix");
        refused(
            &["--event", &"e".repeat(256), "{:binary, <<1>>}"],
            "at most 255 bytes",
        );
        let unknown = ["publish", PEER, "Other", "t", "1"];
        ground.expect_failure(&unknown, 17, &["no PubSub Other: it has MyApp.PubSub"]);
        let event = |event, payload| {
            format!(
                "%{{__struct__: Phoenix.Socket.Broadcast, event: {event:?}, payload: {payload}, topic: \"t\"}}"
            )
        };
        let events = [event("new", "%{n: 1}"), event("old", "%{}")].join(", ");
        let all = |direct| {
            format!(
                "heard = Fixture.PubSub.heard(\"t\"); heard == [{{:price, 42}}{direct}, {events}] || heard"
            )
        };
        ground.beam.wait_until(&all(", :here"), "true", LIMIT);
        other.wait_until(&all(""), "true", LIMIT);

        let init = ground.beam.value("Process.whereis(:init)");
        ground.expect(&[&publish[..], &[&format!("[{init}]")]].concat(), "");
        let last = "node(hd(List.wrap(List.last(Fixture.PubSub.heard(\"t\")))))";
        let has_pid = format!("try do {last} rescue _ -> nil end");
        other.wait_until(&has_pid, ":app@localhost", LIMIT);

        let told = ground.command(&["groups", PEER, "Phoenix.PubSub"], "");
        let lines: Vec<&str> = told.stdout.lines().collect();
        assert_eq!((told.status, lines.len()), (Some(0), 4), "{told:?}");
        let begins = "Phoenix.PubSub  MyApp.PubSub.Adapter    app@localhost  #PID<0.";
        assert!(lines[0].starts_with(begins), "{told:?}");
        let told = ground.command(&["groups", PEER, "--json"], "");
        let told: Value = serde_json::from_str(&told.stdout).unwrap();
        let members = &told["value"][0]["members"];
        assert_eq!(
            members["b@localhost"].as_array().unwrap().len(),
            1,
            "{told}"
        );
        ground.expect_failure(
            &["groups", PEER, "other"],
            17,
            &["no scope :other: it has Phoenix.PubSub, :fixture_scope"],
        );
        assert_eq!(ground.beam.log(), "[]");
        other.value("defmodule Phoenix.Channel.Server do end");
        let event = [&publish[..], &["--event", "new"]].concat();
        ground.expect_failure(&event, 17, &["not sent to b@localhost", "dispatch/3"]);
        assert_eq!(other.log(), "[]");
    });
}

#[test]
fn publish_refuses_other_adapters() {
    on_ground(|ground| {
        let publish = ["publish", PEER, "MyApp.PubSub", "t", "1"];
        let adapter = |name| format!("Registry.put_meta(MyApp.PubSub, :pubsub, {{{name}, :name}})");
        ground.beam.value(&adapter("Phoenix.PubSub.PG2"));
        ground.expect(&publish, "");
        ground.beam.value(&adapter("Phoenix.PubSub.Redis"));
        ground.expect_failure(&publish, 17, &["the adapter Phoenix.PubSub.Redis"]);
    });
}

/// Releases differ in which module runs a scope.
#[test]
fn groups_of_all_releases() {
    with_each(|ground| {
        let join =
            "{:ok, _} = :pg.start(:chat); :pg.join(:chat, {:room, 1}, Process.whereis(:init))";
        assert_eq!(ground.beam.value(join), ":ok");
        let line = ":chat  {:room, 1}  app@localhost  #PID<0.0.0>\n";
        ground.expect(&["groups", PEER], line);
        ground.expect(&["groups", PEER, "chat"], line);
    });
}

#[test]
fn publish_names_a_node_that_stalls() {
    on_ground(|ground| {
        let other = BeamNode::start(ground.beam_options("b@localhost")).unwrap();
        assert_eq!(ground.beam.value("Node.connect(:b@localhost)"), "true");
        ground
            .beam
            .value("Fixture.PubSub.listen(MyApp.PubSub, \"t\")");
        other.freeze();
        let publish = ["publish", PEER, "MyApp.PubSub", "t", "--event", "new"];
        ground.expect_failure(
            &publish,
            17,
            &["not sent to b@localhost", "all other nodes"],
        );
        ground
            .beam
            .wait_until("length(Fixture.PubSub.heard(\"t\"))", "1", LIMIT);
    });
}

/// 600 MB in all.
#[test]
#[ignore = "system, alone"]
fn large_messages_do_not_pile_up_on_the_node() {
    on_ground(|ground| {
        let listening = listen(ground, &[]);
        let peak = "text = :binary.copy(\"x\", 200_000); \
            Enum.max(for _ <- 1..3000 do \
              Fixture.PubSub.broadcast(MyApp.PubSub, \"t\", :binary.copy(text)); \
              div(:erlang.memory(:binary), 1_000_000) end)";
        let peak: u32 = ground.beam.value(peak).parse().unwrap();
        assert!(peak < 100, "{peak} MB");
        listening.signal("KILL");
        listening.end();
    });
}
