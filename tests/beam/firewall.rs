//! A guest whose host drops new TCP connections, beside nodes whose names sort after `remsh`. Such
//! a node answers `nok` to a name that it is dialling itself.

use std::time::Duration;

use interop::BeamNode;

use crate::harness::{ENCRYPTED, Gossip, LONG_LIMIT, Network, lists, on_ground, ready};

const COLLISION_WARNING: &str = "seems to be dialling this host without getting through";

/// Runs `iptables` with a rule for the traffic that arrives at the guest's host.
fn filter(ground: &Network, rule: &str) {
    let mut iptables = ground.hosts[1].command("iptables");
    iptables.args(["-w", "-I", "INPUT", "!", "-i", "lo"]);
    assert!(iptables.args(rule.split(' ')).status().unwrap().success());
}

/// Starts `shop@node0`, and lets it dial `name` without a pause. libcluster behaves so behind the
/// firewall, because further heartbeats arrive while it waits for a dial.
fn node_that_dials(ground: &Network, name: &str) -> BeamNode {
    filter(ground, "-p tcp --syn -j DROP");
    let mut node = BeamNode::start(ground.beam("shop", 0)).unwrap();
    let dial = format!("Node.connect(:\"{name}\"); Process.sleep(1)");
    node.value(&format!(
        "Process.register(spawn(fn -> for _ <- 1..100_000 do {dial} end end), :dialler)"
    ));
    node
}

/// The guest used to stay out, because the node refuses the hidden node's name while it dials it.
#[test]
#[ignore = "system"]
fn a_guest_is_listed_while_the_node_dials_its_hidden_node_in_vain() {
    on_ground(Network::new(&["node0", "rust0"]), |ground| {
        let mut node = node_that_dials(&ground, "remsh16@rust0");
        let options = ground.beamlink(1).args(&["--peer", "shop@node0"]);
        let guest = ready(ENCRYPTED.of_beamlink(options));
        lists(&mut node, &ground.guest(1), LONG_LIMIT);
        // The hidden node that has asked is gone again.
        node.wait_until("Node.list(:hidden)", "[]", LONG_LIMIT);
        assert!(!guest.stderr().contains(COLLISION_WARNING));
    });
}

#[test]
#[ignore = "system"]
fn a_guest_is_listed_by_a_node_that_hears_it_with_and_without_inbound_udp() {
    for receives_udp in [true, false] {
        on_ground(Network::new(&["node0", "rust0"]), |ground| {
            filter(&ground, "-p tcp --syn -j DROP");
            let mut options = ENCRYPTED.of_beamlink(ground.beamlink(1));
            if !receives_udp {
                filter(&ground, "-p udp -j DROP");
                options = options.args(&["--peer", "shop@node0"]);
            }
            let mut node = BeamNode::start(ENCRYPTED.of_beam(ground.beam("shop", 0))).unwrap();
            let _guest = ready(options);
            lists(&mut node, &ground.guest(1), LONG_LIMIT);
        });
    }
}

#[test]
#[ignore = "system"]
fn a_visible_name_that_is_kept_out_gets_a_warning_whose_ports_let_it_in() {
    on_ground(Network::new(&["node0", "rust0"]), |ground| {
        let name = "remsh_beamlink@rust0";
        let mut node = node_that_dials(&ground, name);
        let options = ground.beamlink(1).env("BEAMLINK_NAME", name);
        let guest = ready(ENCRYPTED.of_beamlink(options.args(&["--peer", "shop@node0"])));

        let silence = guest.wait_stderr(LONG_LIMIT, |line| line.contains("no node was found"));
        assert!(!silence.contains("(--peer"), "{silence}");
        let limit = LONG_LIMIT + Duration::from_secs(30);
        let warning = guest.wait_stderr(limit, |line| line.contains(COLLISION_WARNING));
        assert!(
            warning.contains("--no-gossip") && !warning.contains("--peer"),
            "{warning}"
        );

        for after_tcp in warning.split("TCP ").skip(1) {
            let port = after_tcp.split([')', ';']).next().unwrap();
            filter(&ground, &format!("-p tcp --dport {port} -j ACCEPT"));
        }
        lists(&mut node, name, LONG_LIMIT);
        assert_eq!(guest.stderr().matches(COLLISION_WARNING).count(), 1);
    });
}

/// Records when heartbeats announce `ingest@rust0`, in seconds, the newest first.
const RECORD_HEARTBEATS: &str = "Agent.start(fn -> [] end, name: :heard); spawn(fn -> \
    {:ok, socket} = :gen_udp.open(45892, [:binary, active: false]); \
    for _ <- 1..1000, {:ok, {_, _, \"heartbeat::\" <> term}} = :gen_udp.recv(socket, 0), \
    :erlang.binary_to_term(term)[:node] == :ingest@rust0, \
    do: Agent.update(:heard, &[System.monotonic_time(:second) | &1]) end)";

/// Each heartbeat costs a refusing node 7 s, so at the usual rate its Gossip fell further behind.
#[test]
#[ignore = "system"]
fn a_guest_that_is_kept_out_announces_itself_rarely_until_it_is_connected() {
    on_ground(Network::new(&["node0", "rust0"]), |ground| {
        let name = "ingest@rust0";
        let mut node = node_that_dials(&ground, name);
        node.value(RECORD_HEARTBEATS);
        let plain = Gossip {
            secret: None,
            ..ENCRYPTED
        };
        let options = ground.beamlink(1).env("BEAMLINK_NAME", name);
        let _guest = ready(plain.of_beamlink(options.args(&["--peer", "shop@node0"])));
        let last_pause_is = |range: &str| {
            format!(
                "match?([last, before | _] when (last - before) in {range}, \
                 Agent.get(:heard, & &1))"
            )
        };
        node.wait_until(&last_pause_is("29..45"), "true", 3 * LONG_LIMIT);

        filter(&ground, "-j ACCEPT");
        lists(&mut node, name, LONG_LIMIT);
        node.wait_until(&last_pause_is("0..10"), "true", Duration::from_secs(25));
    });
}
