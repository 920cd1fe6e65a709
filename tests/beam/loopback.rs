//! The main job without root: Elixir nodes find beamlink by Gossip on loopback, and list it.

use std::process::Command;
use std::time::Duration;

use interop::{BeamNode, Beamlink, BeamlinkOptions, Otp};
use serde_json::Value;

use crate::harness::{COOKIE, Loopback, SECRET, is_event, lists, logged_nothing, on_ground};

const BEAMLINK: &str = env!("CARGO_BIN_EXE_beamlink");
const GUEST: &str = "zz_maint_beamlink@localhost";
const NODES: [&str; 2] = ["ex_esdb0@localhost", "ex_esdb1@localhost"];
const LIMIT: Duration = Duration::from_secs(60);

#[test]
fn elixir_nodes_find_beamlink_by_gossip_and_list_it() {
    let host = Otp::chosen().and_then(|otp| Loopback::new(&otp, COOKIE, LIMIT));
    on_ground(host, |host| {
        let (epmd, gossip) = (host.epmd.port().to_string(), interop::udp().to_string());
        let env = [
            ("RELEASE_COOKIE", COOKIE),
            ("ERL_EPMD_PORT", &epmd),
            ("EX_ESDB_CLUSTER_SECRET", SECRET),
            ("EX_ESDB_CLUSTER_PORT", &gossip),
            ("EX_ESDB_GOSSIP_MULTICAST_ADDR", "239.255.0.1"),
            ("BEAMLINK_MULTICAST_IF", "127.0.0.1"),
            ("FIXTURE_MULTICAST_IF", "127.0.0.1"),
            ("FIXTURE_GOSSIP", "on"),
        ];
        let mut nodes = cluster(&host, &env);

        let http = format!("127.0.0.1:{}", interop::tcp());
        let options = BeamlinkOptions::new(BEAMLINK).args(&["--name", GUEST, "--http", &http]);
        let options = env
            .iter()
            .fold(options, |all, (name, value)| all.env(name, value));
        let beamlink = Beamlink::start(options);
        for node in &mut nodes {
            lists(node, GUEST, LIMIT);
            assert_eq!(node.value(&format!("Node.ping(:{GUEST})")), ":pong");
            let is_up = |event: &Value| is_event(event, "nodeup") && event["node"] == node.name();
            beamlink.wait_event(LIMIT, is_up);
        }

        let run = |arguments: &[&str]| {
            let mut command = Command::new(BEAMLINK);
            let output = command
                .args(arguments)
                .env_clear()
                .envs(env)
                .output()
                .unwrap();
            assert!(output.status.success(), "{arguments:?}: {output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        run(&["health", &format!("http://{http}/health")]);
        let report = run(&["doctor", NODES[0], "--only", "nodes", "--only", "whole"]);
        assert!(
            report.contains("healthy: 3 of 3 nodes answered"),
            "{report}"
        );

        assert!(beamlink.terminate().is_some_and(|status| status.success()));
        for node in &mut nodes {
            node.wait_until("length(Node.list())", "1", LIMIT);
        }
        logged_nothing(&mut nodes);
    });
}

/// Starts the Elixir nodes, waits until they have found each other, and reports their Gossip.
fn cluster(host: &Loopback, env: &[(&str, &str)]) -> Vec<BeamNode> {
    let options = NODES.map(|name| {
        let options = host.beam_options(name);
        env.iter()
            .fold(options, |all, (name, value)| all.env(name, value))
    });
    let mut nodes = BeamNode::start_all(options.into()).unwrap();
    for node in &mut nodes {
        node.wait_until("length(Node.list())", "1", LIMIT);
    }
    let library = interop::gossip_library(&mut nodes[0]);
    assert_eq!(library, interop::chosen_gossip_library());
    interop::used(library);
    nodes
}
