//! Connections that a call makes, and those with a cookie of their own.

use std::time::{Duration, Instant};

use beamlink::otp::gen_server::CallError;
use beamlink::runtime::{Process, Received};
use beamlink::term::{Atom, Term};
use beamlink::{Cookie, NodeName};
use futures_util::future::join_all;

use crate::calls::ground::{PEER, Pair, peer, with_one};

const SECONDS: Duration = Duration::from_secs(5);

#[test]
fn a_peer_may_have_a_cookie_of_its_own() {
    with_one(|ground| {
        let mut others = ["one", "two"].map(|name| {
            let name = format!("{name}@localhost");
            let beam = ground.another(&name, "another");
            (beam, name.parse::<NodeName>().unwrap())
        });
        let [(_, one), (two, _)] = &mut others;
        let cookie = || Cookie::new("another");
        let node = ground.builder("cookies@localhost").hidden(true);
        let node = node.peer_cookie(one.clone(), cookie());
        let node = ground.run(node.start()).unwrap();
        ground.run(node.connect(one)).unwrap();
        ground.run(node.connect(&peer())).unwrap();
        let dial = "Node.connect(:cookies@localhost)";
        assert_eq!(two.value(dial), "false");
        node.set_peer_cookie(&"two@localhost".parse().unwrap(), cookie());
        assert_eq!(two.value(dial), "true");
        ground.run(node.stop());
    });
}

#[test]
fn the_first_signal_to_a_node_connects_to_it() {
    with_one(|ground| {
        let node = ground.builder("demand@localhost").hidden(true);
        let node = ground.run(node.connect_on_demand(true).start()).unwrap();
        let peer = &peer();
        // All of them at once.
        let numbers: Vec<i64> = (0..50).collect();
        let call = |number| node.call_server::<i64>(("echo", peer), number, SECONDS);
        let answers = ground.run(join_all(numbers.iter().map(call)));
        assert_eq!(answers, numbers.into_iter().map(Ok).collect::<Vec<_>>());
        let is_connected = ":demand@localhost in Node.list(:hidden)";
        ground.expect(is_connected, "true");

        // Of a node that was lost a moment ago, the call fails at once.
        assert_eq!(ground.ask("Node.disconnect(:demand@localhost)"), "true");
        let begin = Instant::now();
        while let Ok(number) = ground.run(node.call_server::<i64>(("echo", peer), &1, SECONDS)) {
            assert_eq!((number, begin.elapsed() < SECONDS), (1, true));
        }
        ground.expect(is_connected, "false");
        ground.run(node.stop());
    });
}

#[test]
fn a_monitor_connects_and_comes_before_the_message() {
    with_one(|ground| {
        let node = ground.builder("monitors@localhost").hidden(true);
        let node = ground.run(node.connect_on_demand(true).start()).unwrap();
        ground.ask(
            "mortal = spawn(fn -> receive do reason -> exit(reason) end end); \
                 Process.register(mortal, :mortal)",
        );
        let down = async |mut process: Process| {
            let peer: NodeName = PEER.parse().unwrap();
            process.monitor(("mortal", &peer).into());
            let sent = process.send(("mortal", &peer), Term::atom("asked")).await;
            sent.unwrap();
            match process.receive().await {
                Received::Down { reason, .. } => beamlink::runtime::Exit::with(reason),
                other => panic!("{other:?}"),
            }
        };
        let ended = ground.run(async { node.spawn(down).ended().await });
        assert_eq!(ended.reason(), &Term::atom("asked"));
        ground.run(node.stop());
    });
}

/// A port that accepts and stays silent costs a caller one set-up time, however many call.
#[test]
fn an_unreachable_node_costs_each_caller_one_set_up_time() {
    with_one(|ground: &mut Pair| {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = silent.local_addr().unwrap().port();
        let setup = Duration::from_secs(1);
        let node = ground.builder("patient@localhost").hidden(true);
        let node = node
            .setup_time(setup)
            .peer_port(port)
            .connect_on_demand(true);
        let node = ground.run(node.start()).unwrap();
        let nobody: NodeName = "nobody@localhost".parse().unwrap();
        let begin = Instant::now();
        let calls = (0..20).map(|_| node.call_server::<Term>(("echo", &nobody), &1, 10 * setup));
        let answers = ground.run(join_all(calls));
        let down = CallError::NodeDown(Atom::from_static("nobody@localhost"));
        assert!(answers.iter().all(|answer| *answer == Err(down.clone())));
        assert!(begin.elapsed() < 10 * setup, "{:?}", begin.elapsed());
        silent.set_nonblocking(true).unwrap();
        let dials = std::iter::from_fn(|| silent.accept().ok()).count();
        assert_eq!(dials, 1);
        ground.run(node.stop());
    });
}
