//! A guest protects each node with ExESDB's defect from its first look.

use std::net::UdpSocket;
use std::time::{Duration, Instant};

use interop::{BeamNode, Beamlink, Otp};

use crate::beam::exesdb::{stores, unprotecting};
use crate::beam::libraries::{GUEST, join, pretend};
use crate::harness::{
    COOKIE, ENCRYPTED, LIMIT, LONG_LIMIT, Loopback, LoopbackGossip, Network, is_event, lists,
    on_ground, ready,
};

const SETTING: &str = "Application.get_env(:phoenix_pubsub, :name)";
const PROTECTED: &str = ":ex_esdb_diagnostics";
const LOGGED: &str = "length(Fixture.Log.protections())";
const SEEN: &str = ":persistent_term.get(:seen, :no_nodeup)";

/// Makes `node` note its setting at the next `nodeup` of a guest. [`SEEN`] returns it.
fn witness(node: &mut BeamNode) {
    node.value(&format!(
        "parent = self(); spawn(fn -> :net_kernel.monitor_nodes(true); send(parent, :ready); \
         Enum.find(Stream.repeatedly(fn -> receive do: ({{:nodeup, node}} -> node) end), \
         &(to_string(&1) =~ \"_maint_\")); :persistent_term.put(:seen, {SETTING}) end); \
         receive do: (:ready -> :ok)"
    ));
}

/// Starts a node with the defect, which has no gossip.
fn exesdb(ground: &Network, name: &str, at: usize) -> BeamNode {
    BeamNode::start(ground.beam(name, at).env("FIXTURE_EXESDB", "on")).unwrap()
}

/// Starts a guest, and connects three applications as soon as the nodes list it. Returns whether
/// the stores have survived these four events.
fn survives_three_applications(protects: bool) -> Option<bool> {
    let mut survives = None;
    on_ground(Network::new(&["node0"]), |ground| {
        let applications = (0..3).map(|number| ground.beam(&format!("shop{number}"), 0));
        let mut applications = BeamNode::start_all(applications.collect()).unwrap();
        let (mut nodes, before) = stores(&ground);
        let options = match protects {
            true => ground.beamlink(0),
            false => unprotecting(&ground),
        };
        let _guest = ready(ENCRYPTED.of_beamlink(options));
        lists(&mut nodes[0], &ground.guest(0), LONG_LIMIT);
        for application in &mut applications {
            application.value(&format!("Node.connect(:{})", nodes[0].name()));
        }
        nodes[0].wait_until("length(Node.list())", "6", LONG_LIMIT);
        survives = Some(nodes[0].value("Fixture.ExESDB.Store.state()") == before[0]);
        assert_eq!(nodes[0].value(LOGGED), if protects { "1" } else { "0" });
    });
    survives
}

#[test]
#[ignore = "system"]
fn a_guest_that_arrives_with_three_applications_resets_no_store() {
    assert_ne!(survives_three_applications(true), Some(false));
}

#[test]
#[ignore = "system"]
fn the_off_switch_leaves_the_defect_as_it_is() {
    assert_ne!(survives_three_applications(false), Some(true));
}

#[test]
#[ignore = "system"]
fn a_node_is_protected_before_it_sees_the_guest_and_again_after_its_restart() {
    on_ground(Network::new(&["node0"]), |ground| {
        // The long tick time keeps the guest connected while it is frozen.
        let start = |name| {
            let options = ground.beam(name, 0).net_ticktime(240);
            BeamNode::start(options.env("FIXTURE_EXESDB", "on")).unwrap()
        };
        let [mut staying, mut restarted] = ["a", "b"].map(start);
        let connect = format!("Node.connect(:{})", staying.name());
        restarted.value(&connect);
        witness(&mut staying);
        let options = ["--no-gossip", "--peer", staying.name()];
        let guest = ready(ground.beamlink(0).args(&options));
        staying.wait_until(SEEN, PROTECTED, LONG_LIMIT);
        lists(&mut restarted, &ground.guest(0), LONG_LIMIT);

        restarted.kill9();
        guest.wait_event(LIMIT, |event| is_event(event, "nodedown"));
        // Freeze the guest, or it could reconnect before the node watches for its `nodeup`.
        guest.freeze();
        let mut restarted = start("b");
        witness(&mut restarted);
        guest.thaw();
        restarted.value(&format!("{connect}; Node.connect(:{})", ground.guest(0)));
        restarted.wait_until(SEEN, PROTECTED, LONG_LIMIT);

        // The hint to set the variable stays, and each node and the guest log the change once.
        guest.wait_event(LIMIT, |event| is_event(event, "exesdb_defect"));
        let log = guest.stderr_with(LIMIT, PROTECTED);
        assert_eq!(log.matches(PROTECTED).count(), 1, "{log}");
        guest.terminate();
        for node in [&mut staying, &mut restarted] {
            assert_eq!(
                node.value(&format!("{{{SETTING}, {LOGGED}}}")),
                "{:ex_esdb_diagnostics, 1}"
            );
            let line = node.value("hd(Fixture.Log.protections())");
            for words in [
                &ground.guest(0),
                "ELIXIR_ERL_OPTIONS",
                "--no-protect-exesdb",
            ] {
                assert!(line.contains(words) && log.contains(words), "{line}\n{log}");
            }
        }
    });
}

/// Only a member can answer for such a node, because the guest cannot dial it.
#[test]
#[ignore = "system"]
fn a_node_behind_a_firewall_returns_at_its_first_dial_and_is_protected() {
    let network = Network::without_epmd(&["node0", "node1", "rust0"]);
    on_ground(network.and_then(|it| it.with_epmds(2)), |ground| {
        let rule = [
            "-A",
            "INPUT",
            "-s",
            ground.address(2),
            "-p",
            "tcp",
            "--syn",
            "-j",
            "DROP",
        ];
        let iptables = ground.hosts[1].command("iptables").args(rule).status();
        assert!(iptables.unwrap().success());
        let mut member = exesdb(&ground, "a", 0);
        let options = ["--no-gossip", "--peer", member.name()];
        let guest: Beamlink = ready(ground.beamlink(2).args(&options));
        lists(&mut member, &ground.guest(2), LONG_LIMIT);
        for _ in 0..2 {
            let mut node = exesdb(&ground, "b", 1);
            witness(&mut node);
            node.value(&format!("Node.connect(:{})", member.name()));
            let connect = format!("Node.connect(:{})", ground.guest(2));
            assert_eq!(node.value(&connect), "true", "{}", guest.stderr());
            node.wait_until(SEEN, PROTECTED, LIMIT);
            node.kill9();
            member.wait_until("length(Node.list())", "1", LIMIT);
        }
        // Nobody can answer for a node that dials the guest first, so it is protected afterwards.
        let mut node = exesdb(&ground, "b", 1);
        let connect = format!("Node.connect(:{})", ground.guest(2));
        assert_eq!(node.value(&connect), "true", "{}", guest.stderr());
        node.wait_until(SETTING, PROTECTED, LIMIT);
    });
}

/// Runs `test` with a node that has the defect.
fn beside_exesdb(test: impl FnOnce(&Loopback, &mut BeamNode)) {
    let host = Otp::chosen().and_then(|otp| Loopback::new(&otp, COOKIE, LONG_LIMIT));
    on_ground(host, |host| {
        let options = host.beam_options("ex_esdb@localhost");
        let mut node = BeamNode::start(options.env("FIXTURE_EXESDB", "on")).unwrap();
        test(&host, &mut node);
    });
}

#[test]
fn a_hidden_guest_changes_nothing_and_no_guest_changes_a_value_of_the_user() {
    beside_exesdb(|host, node| {
        let hidden = host.node("zz_maint_hidden@localhost", true);
        let mut events = hidden.events();
        host.connect(&hidden, "ex_esdb");
        host.run(async {
            let is_defect = |event| matches!(event, beamlink::cluster::Event::ExEsdbDefect { .. });
            while !is_defect(events.recv().await.unwrap()) {}
        });
        assert_eq!(node.value(SETTING), "nil");

        node.value("Application.put_env(:phoenix_pubsub, :name, :absent)");
        host.connect(&host.node("zz_maint_visible@localhost", false), "ex_esdb");
        assert_eq!(
            node.value(&format!("{{{SETTING}, {LOGGED}}}")),
            "{:absent, 0}"
        );
    });
}

/// Starts a guest that is given the node of [`beside_exesdb`].
fn join_exesdb(host: &Loopback, name: &str, flags: &[&str]) -> Beamlink {
    join(
        host,
        name,
        &[&["--peer", "ex_esdb@localhost"], flags].concat(),
    )
}

/// Registers an idle process under `name`, which first evaluates `code`.
fn occupy(node: &mut BeamNode, name: &str, code: &str) {
    node.value(&format!(
        "Process.register(spawn(fn -> {code}; Process.sleep(:infinity) end), {name})"
    ));
}

#[test]
fn a_guest_protects_while_it_waits() {
    beside_exesdb(|host, node| {
        occupy(node, ":beamlink_turn", "nil");
        let guest = join_exesdb(host, GUEST, &[]);
        guest.wait_stderr(LIMIT, |line| line.contains("waiting, so that ExESDB"));
        let state = format!("{{{SETTING}, Node.list()}}");
        node.wait_until(&state, "{:ex_esdb_diagnostics, []}", LIMIT);
    });
}

#[test]
fn a_guest_that_the_limit_hides_protects_but_one_that_a_library_hides_does_not() {
    beside_exesdb(|host, node| {
        let _visible = join_exesdb(host, GUEST, &["--no-protect-exesdb"]);
        lists(node, GUEST, LONG_LIMIT);
        let second = join_exesdb(host, "zz_maint_second@localhost", &[]);
        second.wait_event(LIMIT, |event| is_event(event, "hidden"));
        node.wait_until(SETTING, PROTECTED, LIMIT);
        second.kill9();

        pretend(node, "load(:quantum)");
        node.value("Application.delete_env(:phoenix_pubsub, :name)");
        let third = join_exesdb(host, "zz_maint_third@localhost", &[]);
        third.wait_event(LIMIT, |event| is_event(event, "exesdb_defect"));
        assert_eq!(node.value(SETTING), "nil");
    });
}

/// Sends one heartbeat of `node` to the guest that listens with `gossip`.
pub(super) fn send_heartbeat(gossip: &LoopbackGossip, node: &str) {
    let prefix = b"heartbeat::\x83t\0\0\0\x01w\x04nodew";
    let heartbeat = [prefix, &[node.len() as u8][..], node.as_bytes()].concat();
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket
        .send_to(&heartbeat, ("127.0.0.1", gossip.port))
        .unwrap();
}

#[test]
fn join_warns_of_the_defect_once() {
    beside_exesdb(|host, _node| {
        let guest = join_exesdb(host, GUEST, &[]);
        let warning = guest.wait_stderr(LONG_LIMIT, |line| line.contains("beamlink rpc"));
        for words in ["erase the store", "--no-protect-exesdb", "ELIXIR_ERL_OPT"] {
            assert!(warning.contains(words), "{warning}");
        }
        let log = guest.stderr();
        let is_warning = |line: &&str| line.contains("WARN") && line.contains("ExESDB");
        assert_eq!(Vec::from_iter(log.lines().filter(is_warning)), [warning]);
    });
}

/// The failed dial of a node that has never been connected is repeated only after 30 s.
#[test]
#[ignore = "system"]
fn a_node_that_restarts_before_it_has_listed_the_guest_is_protected_at_its_first_heartbeat() {
    let host = Otp::chosen().and_then(|otp| Loopback::new(&otp, COOKIE, LONG_LIMIT));
    on_ground(host, |host| {
        let gossip = LoopbackGossip::new(&host);
        let guest = ready(gossip.join(&[]));
        for run in 0..2 {
            // Let the guest's other open question fail, too. Unlike a release, the fixture accepts
            // connections before it has loaded ExESDB, and would answer that it has none.
            std::thread::sleep(Duration::from_secs(3 * run));
            let options = host.beam_options("ex_esdb@localhost");
            let mut node = BeamNode::start(options.env("FIXTURE_EXESDB", "on")).unwrap();
            occupy(&mut node, ":beamlink_turn", "nil");
            send_heartbeat(&gossip, "ex_esdb@localhost");
            node.wait_until(SETTING, PROTECTED, LIMIT);
            node.kill9();
            guest.wait_event(LIMIT, |event| is_event(event, "refused"));
        }
    });
}

/// Our dial of a lost node comes only after 10 s.
#[test]
fn a_lost_node_is_protected_at_its_first_heartbeat() {
    beside_exesdb(|host, staying| {
        let options = host.beam_options("lost@localhost");
        let mut lost = BeamNode::start(options.env("FIXTURE_EXESDB", "on")).unwrap();
        lost.value("Node.connect(:ex_esdb@localhost)");
        let gossip = LoopbackGossip::new(host);
        let peers = ["--peer", "ex_esdb@localhost", "--peer", "lost@localhost"];
        let guest = ready(gossip.join(&peers));
        lists(staying, GUEST, LONG_LIMIT);
        lists(&mut lost, GUEST, LONG_LIMIT);
        // Keep Swarm's tracker from dialling the guest again.
        lost.value(":sys.suspend(Fixture.ExESDB.Tracker)");
        lost.value(&format!("Node.disconnect(:{GUEST})"));
        guest.wait_event(LIMIT, |event| is_event(event, "nodedown"));
        lost.value("Application.delete_env(:phoenix_pubsub, :name)");

        send_heartbeat(&gossip, "lost@localhost");
        let state = format!("{{{SETTING}, Node.list()}}");
        let protected = "{:ex_esdb_diagnostics, [:ex_esdb@localhost]}";
        lost.wait_until(&state, protected, Duration::from_secs(8));
    });
}

#[test]
fn a_blocked_application_controller_keeps_no_guest_out() {
    beside_exesdb(|host, node| {
        // A guest that no node lists waits for its protection.
        node.value(":sys.suspend(:application_controller)");
        let guest = join_exesdb(host, GUEST, &[]);
        guest.wait_stderr(LIMIT, |line| {
            line.contains("controller of ex_esdb@localhost is busy")
        });
        assert_eq!(node.value("Node.list()"), "[]");
        node.value(":sys.resume(:application_controller)");
        lists(node, GUEST, LONG_LIMIT);
        let state = format!("{{{SETTING}, {LOGGED}}}");
        node.wait_until(&state, "{:ex_esdb_diagnostics, 1}", LIMIT);

        // A listed guest accepts a new node, and protects it as soon as it can.
        let options = host.beam_options("new@localhost");
        let mut new = BeamNode::start(options.env("FIXTURE_EXESDB", "on")).unwrap();
        new.value(":sys.suspend(:application_controller); Node.connect(:ex_esdb@localhost)");
        assert_eq!(new.value(&format!("Node.connect(:{GUEST})")), "true");
        assert_eq!(new.value(SETTING), "nil");
        new.value(":sys.resume(:application_controller)");
        new.wait_until(&state, "{:ex_esdb_diagnostics, 1}", LIMIT);
    });
}

#[test]
#[ignore = "system"]
fn a_protection_that_has_been_pending_for_30_seconds_keeps_no_guest_out() {
    beside_exesdb(|host, node| {
        let since = "Process.put(:since, System.monotonic_time(:second) - 30)";
        occupy(node, ":beamlink_protection", since);
        let (guest, begun) = (host.node(GUEST, false), Instant::now());
        host.connect(&guest, "ex_esdb");
        assert!(begun.elapsed() < Duration::from_secs(25));
        assert_eq!(node.value(SETTING), "nil");
    });
}

#[test]
fn a_guest_removes_its_value_once_the_application_has_started_the_monitors_pubsub() {
    beside_exesdb(|host, node| {
        occupy(node, ":beamlink_turn", "nil");
        let guest = join_exesdb(host, GUEST, &[]);
        node.wait_until(SETTING, PROTECTED, LIMIT);
        occupy(node, "ExESDBGater.PubSub", "nil");
        // The node counts as fixed, so the guest no longer waits for its turn.
        lists(node, GUEST, LIMIT);
        node.wait_until(SETTING, "nil", LIMIT);
        node.value("Fixture.Log.await(\"unsets :phoenix_pubsub, :name again\")");
        assert!(
            !guest
                .events()
                .iter()
                .any(|event| is_event(event, "exesdb_defect"))
        );
    });
}
