//! Several guests in one cluster, with ExESDB's defect and without it. They do not protect the
//! nodes, so a broken rule resets a store.

use std::time::Duration;

use interop::{BeamNode, Beamlink};

use crate::beam::exesdb::{stores, unprotecting};
use crate::harness::{
    COOKIE, ENCRYPTED, LONG_LIMIT, Network, is_event, lists, logged_nothing, on_ground, ready,
    start_strategy,
};
use crate::http::client::{PORT, wait_text};

const VISIBLE: &str = r#"Enum.count(Node.list(), &(to_string(&1) =~ "_maint_"))"#;
const HIDDEN: &str = r#"Enum.count(Node.list(:hidden), &(to_string(&1) =~ "_maint_"))"#;
const LEFT_BEHIND: &str = "Enum.filter([:beamlink_turn, :beamlink_guest], &Process.whereis/1)";

fn name(number: usize) -> String {
    format!("zz_maint_{number}@node0")
}

fn guest(ground: &Network, number: usize) -> Beamlink {
    let options = ENCRYPTED.of_beamlink(unprotecting(ground));
    ready(options.args(&["--name", &name(number)]))
}

/// Waits until each node has these numbers of visible and hidden guests.
#[track_caller]
fn expect(nodes: &mut [BeamNode], visible: usize, hidden: usize) {
    let (asked, expected) = (
        format!("{{{VISIBLE}, {HIDDEN}}}"),
        format!("{{{visible}, {hidden}}}"),
    );
    for node in nodes {
        node.wait_until(&asked, &expected, LONG_LIMIT);
    }
}

#[track_caller]
fn expect_no_reset(nodes: &mut [BeamNode], before: &[String]) {
    for (node, before) in nodes.iter_mut().zip(before) {
        assert_eq!(&node.value("Fixture.ExESDB.Store.state()"), before);
    }
}

#[test]
#[ignore = "system"]
fn four_guests_that_stop_one_after_the_other_reset_no_store() {
    on_ground(Network::new(&["node0"]), |ground| {
        let (mut nodes, before) = stores(&ground);
        let guests: Vec<Beamlink> = (0..4).map(|number| guest(&ground, number)).collect();
        expect(&mut nodes, 1, 3);
        let visible = nodes[0].value("Node.list() |> Enum.max() |> to_string()");
        for (number, guest) in guests.iter().enumerate() {
            if !visible.contains(&name(number)) {
                let event = guest.wait_event(LONG_LIMIT, |event| is_event(event, "hidden"));
                assert_eq!(event["guest"].to_string(), visible);
            }
        }
        for guest in guests {
            guest.terminate();
            std::thread::sleep(Duration::from_millis(100));
        }
        expect(&mut nodes, 0, 0);
        for node in &mut nodes {
            node.wait_until(LEFT_BEHIND, "[]", LONG_LIMIT);
        }
        expect_no_reset(&mut nodes, &before);
        logged_nothing(&mut nodes);
    });
}

/// That format has no place for the name of a guest that waits.
#[test]
#[ignore = "system"]
fn one_of_three_guests_with_authenticated_gossip_becomes_visible() {
    on_ground(Network::new(&["node0"]), |ground| {
        let (mut nodes, before) = stores(&ground);
        for node in &mut nodes {
            start_strategy(node, "AuthenticatedGossip", "[]");
        }
        let _guests = [0, 1, 2].map(|number| {
            let flags = ["--authenticated-gossip", "--name", &name(number)];
            Beamlink::start(unprotecting(&ground).args(&flags))
        });
        expect(&mut nodes, 1, 2);
        expect_no_reset(&mut nodes, &before);
    });
}

#[test]
#[ignore = "system"]
fn a_hidden_guest_takes_a_free_place_and_the_printed_fix_lifts_the_limit() {
    on_ground(Network::new(&["node0"]), |ground| {
        let (mut nodes, before) = stores(&ground);
        let first = guest(&ground, 0);
        expect(&mut nodes, 1, 0);
        // It is given one node, and has to learn of the others although it is hidden.
        let options = ["--no-gossip", "--peer", nodes[0].name(), "--name", &name(1)];
        let second = ready(unprotecting(&ground).args(&options));
        expect(&mut nodes, 1, 1);

        // The nodes drop the first guest, which still regards itself as the visible one.
        first.freeze();
        for node in &mut nodes {
            lists(node, &name(1), LONG_LIMIT);
            let mut last = |number| {
                let (events, name) = ("Enum.reverse(Fixture.Nodes.events())", name(number));
                let at = node.value(&format!("{events} |> List.keyfind(:{name}, 2) |> elem(0)"));
                at.parse::<i64>().unwrap()
            };
            let pause = last(1) - last(0);
            assert!(pause >= 9_900, "{pause}");
        }
        first.thaw();
        expect(&mut nodes, 1, 1);

        // One warning has the fix for all nodes, and the library says why this guest is hidden.
        second.wait_event(LONG_LIMIT, |event| is_event(event, "exesdb_defect"));
        second.wait_stderr(LONG_LIMIT, |line| line.contains("beamlink rpc"));
        let log = second.stderr_with(LONG_LIMIT, "joining as a hidden node");
        assert_eq!(log.matches("joining as a hidden node").count(), 1, "{log}");
        let warnings = log.lines().filter(|line| line.contains("beamlink rpc"));
        let [warning] = Vec::from_iter(warnings)[..] else {
            panic!("{log}")
        };
        assert!(warning.contains("set ELIXIR_ERL_OPTIONS="), "{warning}");
        let (_, arguments) = warning.split_once("beamlink rpc").unwrap();
        let command = format!("'{}' rpc{arguments}", env!("CARGO_BIN_EXE_beamlink"));
        let mut shell = ground.hosts[0].command("sh");
        let shell = shell.args(["-c", &command]).env("RELEASE_COOKIE", COOKIE);
        assert!(shell.output().unwrap().status.success());
        expect(&mut nodes, 2, 0);
        expect_no_reset(&mut nodes, &before);
    });
}

/// The answer of the other node used to count for all nodes with that form of name.
#[test]
#[ignore = "system"]
fn a_second_guest_hides_although_an_unrelated_peer_answers_first() {
    on_ground(Network::new(&["node0"]), |ground| {
        let (mut nodes, before) = stores(&ground);
        let mut unrelated = BeamNode::start(ground.beam("unrelated", 0)).unwrap();
        let _first = guest(&ground, 0);
        expect(&mut nodes, 1, 0);
        nodes[0].freeze();
        let peers = ["--peer", nodes[0].name(), "--peer", unrelated.name()];
        let options = unprotecting(&ground).args(&peers);
        let _second = ready(options.args(&["--no-gossip", "--name", &name(1)]));
        lists(&mut unrelated, &name(1), LONG_LIMIT);
        nodes[0].thaw();
        expect(&mut nodes, 1, 1);
        expect_no_reset(&mut nodes, &before);
    });
}

/// The guest used to wait for minutes, and then to dial without asking.
#[test]
#[ignore = "system"]
fn a_guest_whose_cookie_is_corrected_comes_at_once_and_still_asks_first() {
    on_ground(Network::new(&["node0"]), |ground| {
        let (mut nodes, before) = stores(&ground);
        let _first = guest(&ground, 0);
        expect(&mut nodes, 1, 0);
        let cookie = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&cookie, "wrong").unwrap();
        let options = ["--no-gossip", "--peer", nodes[0].name(), "--name", &name(1)];
        let options = unprotecting(&ground).args(&options);
        let second = ready(options.args(&["--cookie-file", cookie.path().to_str().unwrap()]));
        second.wait_event(LONG_LIMIT, |event| event["reason"] == "cookie_mismatch");
        std::fs::write(&cookie, COOKIE).unwrap();
        second.hang_up();
        // The wait after a wrong cookie is at least 30 s.
        second.wait_event(Duration::from_secs(25), |event| is_event(event, "hidden"));
        expect(&mut nodes, 1, 1);
        expect_no_reset(&mut nodes, &before);
    });
}

#[test]
#[ignore = "system"]
fn a_guest_asks_under_its_own_name_if_the_nodes_allow_no_other() {
    on_ground(Network::new(&["node0"]), |ground| {
        let (mut nodes, before) = stores(&ground);
        let guests = format!("[:{}, :{}]", name(0), name(1));
        for node in &mut nodes {
            node.value(&format!(":net_kernel.allow(Node.list() ++ {guests})"));
        }
        let _guests = [0, 1].map(|number| {
            let options = [
                "--no-gossip",
                "--peer",
                nodes[0].name(),
                "--name",
                &name(number),
            ];
            ready(unprotecting(&ground).args(&options))
        });
        expect(&mut nodes, 1, 1);
        expect_no_reset(&mut nodes, &before);
    });
}

#[test]
#[ignore = "system"]
fn a_beam_that_allows_only_the_guest_and_dials_it_once_is_called_back() {
    on_ground(Network::new(&["node0"]), |ground| {
        let mut node = BeamNode::start(ground.beam("strict", 0)).unwrap();
        node.value(&format!(":net_kernel.allow([:{}])", name(0)));
        let _guest = guest(&ground, 0);
        assert_eq!(node.value(&format!("Node.connect(:{})", name(0))), "false");
        lists(&mut node, &name(0), LONG_LIMIT);
    });
}

#[test]
#[ignore = "system"]
fn guests_wait_only_where_a_node_may_get_the_defect() {
    on_ground(Network::new(&["node0"]), |ground| {
        let mut nodes = ground.cluster(2, ENCRYPTED);
        let guests: Vec<Beamlink> = (0..3).map(|number| guest(&ground, number)).collect();
        expect(&mut nodes, 3, 0);
        for guest in guests {
            assert!(!guest.stderr().contains("waiting"), "{}", guest.stderr());
        }
        expect(&mut nodes, 0, 0);
        for node in &mut nodes {
            assert_eq!(node.value(LEFT_BEHIND), "[]");
        }

        // As on a node that boots: the code is there, and nothing of it runs yet.
        let directory = tempfile::tempdir().unwrap();
        let ebin = directory.path().join("ex_esdb_gater/ebin");
        std::fs::create_dir_all(&ebin).unwrap();
        nodes[1].value(&format!("Code.prepend_path({ebin:?})"));
        let _guests: Vec<Beamlink> = (0..3).map(|number| guest(&ground, number)).collect();
        expect(&mut nodes, 1, 2);
    });
}

#[test]
#[ignore = "system"]
fn a_guest_neither_enters_nor_leaves_while_a_node_restarts() {
    on_ground(Network::new(&["node0"]), |ground| {
        let (mut nodes, before) = stores(&ground);
        // It has booted already, so the order of the events does not depend on the machine's load.
        let mut other = BeamNode::start(ground.beam("other", 0)).unwrap();
        other.value(&format!("Node.connect(:{})", nodes[0].name()));
        let guest = guest(&ground, 0);
        lists(&mut nodes[0], &name(0), LONG_LIMIT);
        let is_listed = format!(":{} in Node.list()", other.name());
        other.kill9();
        for node in &mut nodes {
            node.wait_until(&is_listed, "false", LONG_LIMIT);
        }
        guest.terminate();
        expect(&mut nodes, 0, 0);

        let events = "for {at, _, node, _} <- Fixture.Nodes.events(), do: [at, to_string(node)]";
        let mut events: Vec<(i64, String)> = serde_json::from_str(&nodes[0].value(events)).unwrap();
        events.retain(|(_, node)| !node.starts_with("remsh"));
        let pauses = events.windows(2).filter(|pair| pair[1].1 == name(0));
        let pauses = Vec::from_iter(pauses.map(|pair| pair[1].0 - pair[0].0));
        assert_eq!(pauses.len(), 2, "{events:?}");
        assert!(pauses.iter().all(|pause| *pause >= 5_000), "{events:?}");
        expect_no_reset(&mut nodes, &before);
    });
}

#[test]
#[ignore = "system"]
fn a_hidden_guest_says_why_and_a_second_visible_one_is_a_fault() {
    on_ground(Network::new(&["node0"]), |ground| {
        let (mut nodes, _) = stores(&ground);
        let directory = tempfile::tempdir().unwrap();
        let env_file = directory.path().join("an env file");
        std::fs::write(&env_file, format!("RELEASE_COOKIE={COOKIE}")).unwrap();
        let member = nodes[0].name().to_owned();
        let run = |words: &[&str], status| {
            let mut command = ground.command(0, words);
            if words[0] != "health" {
                command.args([&member, "--env-file"]).arg(&env_file);
            }
            let output = command.output().unwrap();
            let text = String::from_utf8(output.stdout).unwrap();
            assert_eq!(output.status.code(), Some(status), "{text}");
            text
        };
        let with = |number, flags: &[&str]| {
            let options = ENCRYPTED.of_beamlink(unprotecting(&ground));
            ready(options.args(&["--name", &name(number)]).args(flags))
        };
        let doctor = ["doctor", "--only", "exesdb"];
        let validate = ["validate", "--expect", "3"];

        let _first = guest(&ground, 0);
        expect(&mut nodes, 1, 0);
        let _limited = with(1, &["--http", "4001"]);
        let _by_choice = with(2, &["--hidden", "--http", PORT]);
        expect(&mut nodes, 1, 2);
        wait_text(&ground.hosts[0], "/readyz", r#""warnings":[]"#);
        let ready = run(&["health", "http://127.0.0.1:4001/readyz"], 0);
        assert!(ready.contains("not in Node.list()"), "{ready}");
        let ready = run(&["health", &format!("http://127.0.0.1:{PORT}/readyz")], 0);
        assert!(ready.contains(r#""warnings":[]"#), "{ready}");
        let said = run(&doctor, 0);
        assert!(
            said.contains(&format!("keeps {} hidden", name(1))),
            "{said}"
        );
        run(&validate, 0);

        let _forced = with(3, &["--force-visible"]);
        expect(&mut nodes, 2, 2);
        assert!(run(&validate, 1).contains("guests   FAILED"));
        let said = run(&doctor, 1);
        assert!(said.contains("FAULT cluster-monitor-crashes"), "{said}");

        // The command works as it is printed, with no cookie in the environment.
        let command = said.lines().find_map(|it| it.strip_prefix("  command: "));
        let script = format!("beamlink() {{ \"$0\" \"$@\"; }}; {}", command.unwrap());
        let mut shell = ground.hosts[0].command("sh");
        shell.args(["-c", &script, env!("CARGO_BIN_EXE_beamlink")]);
        assert!(shell.env_remove("HOME").output().unwrap().status.success());
        assert!(!run(&doctor, 0).contains("cluster-monitor-crashes"));
    });
}

#[test]
#[ignore = "system"]
fn a_guest_stays_hidden_while_its_arrival_would_erase_a_side_of_a_split() {
    on_ground(Network::new(&["node0"]), |ground| {
        let exesdb = |at: usize| {
            let options = ground.beam(&format!("ex_esdb{at}"), 0);
            ENCRYPTED.of_beam(options.env("FIXTURE_KHEPRI", "on"))
        };
        let mut nodes = BeamNode::start_all((0..2).map(exesdb).collect()).unwrap();
        for node in &mut nodes {
            node.wait_until("length(Node.list())", "1", LONG_LIMIT);
            node.value("Application.put_env(:phoenix_pubsub, :name, :ex_esdb_system)");
            node.value("Agent.start(fn -> nil end, name: ExESDBGater.ClusterMonitor)");
            node.value("Fixture.Khepri.answer([node()], node())");
        }
        // The guest waits as long as the nodes may still join each other.
        let guest = guest(&ground, 0);
        let event = guest.wait_event(2 * LONG_LIMIT, |event| is_event(event, "hidden"));
        assert!(event["message"].to_string().contains("is split"), "{event}");
        expect(&mut nodes, 0, 1);
        for node in &mut nodes {
            node.value("Fixture.Khepri.answer([node() | Node.list()], nil)");
        }
        expect(&mut nodes, 1, 0);
    });
}
