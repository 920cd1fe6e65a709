//! Connections that end while the doctor looks, or between two rounds.

use std::path::Path;

use interop::{BeamNode, Program};

use crate::harness::{COOKIE, LONG_LIMIT, Network, on_ground};

#[test]
#[ignore = "system"]
fn a_lost_connection_and_a_lost_node_are_reported() {
    let network = Network::new(&["n0", "n1"]).and_then(|it| {
        let epmd = interop::Epmd::start(4369, Some(&it.hosts[1]))?;
        Ok((epmd, it))
    });
    on_ground(network, |(_epmd, network)| {
        let options = [0, 1].map(|at| network.named(&format!("app@n{at}"), at));
        let mut nodes = BeamNode::start_all(options.into()).unwrap();
        let watch = Program::start(
            Path::new(env!("CARGO_BIN_EXE_beamlink")),
            Some(&network.hosts[0]),
            &["doctor", "--watch", "--listen", "6"],
            &[("RELEASE_COOKIE", COOKIE), ("HOME", "/nonexistent")],
        );
        watch.wait_line(LONG_LIMIT, |line| line.starts_with("alone: 1 of 1"));
        nodes[0].value("Node.connect(:app@n1)");
        // Only a node that the doctor has examined is missed later.
        watch.wait_line(LONG_LIMIT, |line| line.contains("2 of 2"));
        // Each time, the connection is back at once.
        nodes[0].value(
            "Process.register(spawn(fn -> for _ <- 1..999 do Process.sleep(700); \
             Node.disconnect(:app@n1); Node.connect(:app@n1) end end), :flapping)",
        );
        watch.wait_line(LONG_LIMIT, |line| {
            line.contains("app@n0 lost app@n1 (disconnect)")
        });
        assert!(!watch.output().contains("sha256"), "{}", watch.output());
        nodes[0].value("Process.exit(Process.whereis(:flapping), :kill)");
        nodes.pop().unwrap().kill9();
        // Nobody needs the node, so the cluster may have been scaled down.
        watch.wait_line(LONG_LIMIT, |line| {
            line.starts_with("HINT connection-lost: app@n1: left")
        });
        watch.wait_line(LONG_LIMIT, |line| line.starts_with("alone, 1 hint"));
        nodes[0].value("Fixture.Discovery.start(Cluster.Strategy.Epmd, hosts: [:app@n1])");
        watch.wait_line(LONG_LIMIT, |line| {
            line.starts_with("FAULT node-unknown: app@n1")
        });
    });
}
