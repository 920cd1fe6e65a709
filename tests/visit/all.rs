//! `--all`: three nodes, a beamlink among them, and one that is frozen.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::Stdio;

use beamlink::Node;
use beamlink::epmd::EpmdMode;
use interop::SpawnGuarded as _;
use serde_json::Value;

use crate::harness::lists;
use crate::visit::ground::{LIMIT, PEER, Said, Target, beamlink, signal, with_each, with_one};

fn sorted(text: &str) -> Vec<&str> {
    let mut lines: Vec<&str> = text.lines().collect();
    lines.sort_unstable();
    lines
}

#[test]
fn each_result_is_labelled_and_a_frozen_node_delays_no_other() {
    with_each(|ground| {
        let mut others = ground.with_two_more();
        let guest = ground.node("zz_guest@localhost", false);
        ground.connect(&guest, "app");
        lists(&mut ground.beam, "zz_guest@localhost", LIMIT);
        let code = "IO.puts(node()); 1";
        let said = ground.command(&["rpc", PEER, "--all", code], "");
        let expected = ["app", "b", "c"]
            .map(|name| format!("{name}@localhost: 1\n{name}@localhost: {name}@localhost\n"));
        assert_eq!(
            (said.status, sorted(&said.stdout)),
            (Some(0), sorted(&expected.concat()))
        );
        assert!(
            said.stderr.contains("zz_guest@localhost: skipped"),
            "{said:?}"
        );

        let said = ground.command(&["rpc", PEER, "--all", "true = node() != :b@localhost"], "");
        assert_eq!(
            (said.status, said.stdout.lines().count()),
            (Some(17), 2),
            "{said:?}"
        );
        assert!(
            said.stderr.contains("b@localhost: ** (MatchError)"),
            "{said:?}"
        );

        for node in others.iter_mut().chain([&mut ground.beam]) {
            node.value("spawn(fn -> for _ <- Stream.interval(100), do: :logger.info(\"x\") end)");
        }
        let mut logs = ground.start(&["logs", PEER, "--all"]);
        let mut lines = BufReader::new(logs.stdout.take().unwrap()).lines();
        let mut unseen = vec![PEER, "b@localhost", "c@localhost"];
        while !unseen.is_empty() {
            let line = lines.next().unwrap().unwrap();
            unseen.retain(|node| !line.starts_with(&format!("{node}: ")));
        }
        signal(logs.id(), "INT");
        assert!(logs.wait().unwrap().success());
        let said = ground.command(&["logs", PEER, "--all", "--count", "7"], "");
        assert_eq!(said.stdout.lines().count(), 7, "{said:?}");

        others[1].freeze();
        std::thread::scope(|scope| {
            for words in [
                ["apply", PEER, "erlang", "node"],
                ["top", PEER, "--delay", "200ms"],
            ] {
                let mut child = ground.start(&[&words[..], &["--all", "--json"]].concat());
                scope.spawn(move || {
                    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
                    let read = |line: String| serde_json::from_str::<Value>(&line).unwrap();
                    let told: Vec<Value> = lines.map(|line| read(line.unwrap())).collect();
                    let failed: Vec<_> = told.iter().filter(|it| it["ok"] == false).collect();
                    assert_eq!((told.len(), failed.len()), (3, 1), "{told:?}");
                    assert_eq!(failed[0]["node"], "c@localhost");
                    assert_eq!(child.wait().unwrap().code(), Some(16));
                });
            }
            let said = ground.command(&["logs", PEER, "--all", "--timeout", "5s"], "");
            assert_eq!(said.status, Some(16), "{said:?}");
            assert!(said.stderr.contains("c@localhost: timeout"), "{said:?}");
        });
        // The others print while this node has not answered.
        others[1].thaw();
        let code = "if node() == :c@localhost, do: Process.sleep(:infinity), else: 1";
        let mut child = ground.start(&["rpc", PEER, "--all", code]);
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        assert_eq!(lines.take(2).count(), 2);
        child.kill().unwrap();
        child.wait().unwrap();
    });
}

#[test]
fn one_timeout_covers_listing_and_running() {
    with_each(|ground| {
        ground.beam.freeze();
        let code = "Process.sleep(3900)";
        let mut child = ground.start(&["rpc", PEER, "--all", "--timeout", "4s", code]);
        std::thread::sleep(std::time::Duration::from_secs(3));
        ground.beam.thaw();
        assert_eq!(child.wait().unwrap().code(), Some(16));
    });
}

#[test]
fn waiting_for_stdin_does_not_count_towards_the_timeout() {
    with_one(|ground| {
        let children = [&[][..], &["--all"]].map(|all| {
            let mut command = beamlink(ground.epmd.port(), &["rpc", PEER, "--timeout", "5s"]);
            command
                .args(all)
                .stdin(Stdio::piped())
                .spawn_guarded()
                .unwrap()
        });
        std::thread::sleep(std::time::Duration::from_secs(6));
        for mut child in children {
            child.stdin.take().unwrap().write_all(b"6 * 7").unwrap();
            let said = Said::of(&child.wait_with_output().unwrap());
            assert_eq!(said.status, Some(0), "{said:?}");
            assert!(said.stdout.contains("42"), "{said:?}");
        }
    });
}

#[test]
fn a_process_of_another_node_is_not_reported_as_missing() {
    with_each(|ground| {
        let mut others = ground.with_two_more();
        others[0].value(":global.register_name(:far, Process.whereis(:rex))");
        let is_known = "is_pid(:global.whereis_name(:far))";
        ground.beam.wait_until(is_known, "true", LIMIT);
        for flag in ["--state", "--tree"] {
            let said = ground.command(&["inspect", PEER, "{:global, :far}", flag], "");
            assert_eq!(said.status, Some(17), "{said:?}");
            assert!(said.stderr.contains("runs on b@localhost"), "{said:?}");
        }
    });
}

#[test]
fn a_listed_name_that_leads_to_another_node_gets_no_code() {
    with_one(|ground| {
        // EPMD answers for this name with the port of the BEAM.
        let alias = Node::builder("app@LOCALHOST").cookie(ground.cookie());
        let alias = alias.epmd(EpmdMode::None).dist_port(interop::tcp());
        let alias = alias.peer_at(PEER.parse().unwrap(), dist_port(ground));
        let _alias = ground.run(alias.start()).unwrap();
        ground.beam.wait_until("length(Node.list())", "1", LIMIT);
        let code = "IO.puts(:ran)";
        let said = ground.command(&["rpc", PEER, "--all", code], "");
        assert_eq!(said.stdout.matches("ran").count(), 1, "{said:?}");
        assert_ne!(said.status, Some(0), "{said:?}");
    });
}

#[test]
fn the_doctor_dials_the_given_address() {
    with_one(|ground| {
        let there = format!("{PEER}=127.0.0.1:{}", dist_port(ground));
        let said = ground.command(&["validate", &there, "--expect", "1"], "");
        assert_eq!(said.status, Some(0), "{said:?}");
        let elsewhere = there.replace("127.0.0.1", "nohost.invalid");
        let said = ground.command(&["validate", &elsewhere, "--expect", "1"], "");
        assert_eq!(said.status, Some(1), "{said:?}");
    });
}

fn dist_port(ground: &mut Target) -> u16 {
    let port = "elem(:erl_epmd.port_please(~c\"app\", {127, 0, 0, 1}), 1)";
    ground.beam.value(port).parse().unwrap()
}
