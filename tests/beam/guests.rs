//! Several guests in one cluster, with ExESDB's defect and without it.

use std::time::Duration;

use interop::{BeamNode, Beamlink};

use crate::beam::exesdb::stores;
use crate::harness::{
    COOKIE, ENCRYPTED, LONG_LIMIT, Network, is_event, lists, logged_nothing, on_ground, ready,
};

const VISIBLE: &str = r#"Enum.count(Node.list(), &(to_string(&1) =~ "_maint_"))"#;
const HIDDEN: &str = r#"Enum.count(Node.list(:hidden), &(to_string(&1) =~ "_maint_"))"#;
const LEFT_BEHIND: &str = "Enum.filter([:beamlink_turn, :beamlink_guest], &Process.whereis/1)";

fn name(number: usize) -> String {
    format!("zz_maint_{number}@node0")
}

fn guest(ground: &Network, number: usize) -> Beamlink {
    let options = ENCRYPTED.of_beamlink(ground.beamlink(0));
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
    let test = "four_guests_that_stop_one_after_the_other_reset_no_store";
    on_ground(test, Network::new(&["node0"]), |ground| {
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

#[test]
#[ignore = "system"]
fn a_hidden_guest_takes_a_free_place_and_the_printed_fix_lifts_the_limit() {
    let test = "a_hidden_guest_takes_a_free_place_and_the_printed_fix_lifts_the_limit";
    on_ground(test, Network::new(&["node0"]), |ground| {
        let (mut nodes, before) = stores(&ground);
        let first = guest(&ground, 0);
        expect(&mut nodes, 1, 0);
        // It is given one node, and has to learn of the others although it is hidden.
        let options = ["--no-gossip", "--peer", nodes[0].name(), "--name", &name(1)];
        let second = ready(ground.beamlink(0).args(&options));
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

        for node in &nodes {
            let defect = second.wait_event(LONG_LIMIT, |event| {
                is_event(event, "exesdb_defect") && event["node"] == node.name()
            });
            let message = defect["message"].as_str().unwrap();
            assert!(message.contains("config :phoenix_pubsub, name: :ex_esdb_system"));
            let (_, arguments) = message.split_once("beamlink rpc").unwrap();
            let command = format!("{} rpc{arguments}", env!("CARGO_BIN_EXE_beamlink"));
            let mut shell = ground.hosts[0].command("sh");
            let output = shell.args(["-c", &command]).env("RELEASE_COOKIE", COOKIE);
            assert_eq!(output.output().unwrap().stdout, b":ok\n");
        }
        expect(&mut nodes, 2, 0);
        expect_no_reset(&mut nodes, &before);
    });
}

#[test]
#[ignore = "system"]
fn guests_wait_only_where_a_node_may_get_the_defect() {
    let test = "guests_wait_only_where_a_node_may_get_the_defect";
    on_ground(test, Network::new(&["node0"]), |ground| {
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
