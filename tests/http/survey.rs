//! A node and `beamlink doctor` find the same in a cluster, although one asks over its connections and the other by visits.

use interop::{BeamNode, Epmd, Namespace};
use serde_json::Value;

use crate::harness::{
    COOKIE, ENCRYPTED, EPMD_PORT, LONG_LIMIT, Network, SECRET, lists, on_ground, ready,
};
use crate::http::client::{PORT, wait_cluster};

const HOSTS: &[&str] = &["node0", "node1", "node2", "node3", "rust0"];
const GUEST: usize = 4;

fn name(at: usize) -> String {
    format!("ex_esdb@node{at}")
}

/// Four nodes with a store, each on a host of its own.
fn cluster(ground: &Network) -> (Vec<Epmd>, Vec<BeamNode>) {
    let epmds = ground.hosts[..GUEST].iter();
    let epmds = epmds.map(|host| Epmd::start(EPMD_PORT, Some(host)).unwrap());
    let epmds = epmds.collect();
    let options = (0..GUEST).map(|at| {
        let options = ground.beam("ex_esdb", at).env("FIXTURE_KHEPRI", "on");
        // `global` would turn each missing connection into a partition.
        ENCRYPTED.of_beam(options.erl("-kernel prevent_overlapping_partitions false"))
    });
    let mut nodes = BeamNode::start_all(options.collect()).unwrap();
    for node in &mut nodes {
        node.wait_until("length(Node.list())", "3", LONG_LIMIT);
        answer(node, 0);
    }
    (epmds, nodes)
}

/// From now on the node names this leader, and all four nodes as members.
fn answer(node: &mut BeamNode, leader: usize) {
    let members = (0..GUEST).map(|at| format!(":{}", name(at)));
    let members = members.collect::<Vec<_>>().join(", ");
    node.value(&format!(
        "Fixture.Khepri.answer([{members}], :{})",
        name(leader)
    ));
}

/// Ends the connection between two nodes for good.
fn cut(ground: &Network, nodes: &mut [BeamNode], one: usize, other: usize) {
    for (at, from) in [(one, other), (other, one)] {
        let mut filter = ground.hosts[at].command("iptables");
        let source = ground.hosts[from].address();
        filter.args(["-A", "INPUT", "-p", "tcp", "-s", source, "-j", "DROP"]);
        assert!(filter.status().unwrap().success());
        nodes[at].value(&format!("Node.disconnect(:{})", name(from)));
    }
}

/// Each finding in short.
fn shown(findings: &Value) -> Vec<String> {
    let all = findings.as_array().unwrap().iter();
    all.map(|finding| format!("{} {}", finding["code"], finding["subject"]))
        .collect()
}

fn doctor(host: &Namespace) -> Vec<String> {
    let mut command = host.command(env!("CARGO_BIN_EXE_beamlink"));
    command.args(["doctor", "--json", "--only", "whole", "--only", "exesdb"]);
    let output = command
        .arg(name(0))
        .env("HOME", "/nonexistent")
        .env("RELEASE_COOKIE", COOKIE)
        .env("EX_ESDB_CLUSTER_SECRET", SECRET)
        .output()
        .unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    shown(&report["findings"])
}

#[test]
#[ignore = "system"]
fn a_node_and_the_doctor_find_the_same() {
    on_ground(Network::without_epmd(HOSTS), |ground| {
        let (_epmds, mut nodes) = cluster(&ground);
        let host = &ground.hosts[GUEST];
        let options = ENCRYPTED.of_beamlink(ground.beamlink(GUEST));
        let _beamlink = ready(options.args(&["--http", PORT, "--net-ticktime", "4"]));
        for node in &mut nodes {
            lists(node, &ground.guest(GUEST), LONG_LIMIT);
        }
        let both_find = |expected: &[String]| {
            assert_eq!(doctor(host), expected);
            wait_cluster(host, |cluster| shown(&cluster["findings"]) == expected);
        };
        both_find(&[]);
        answer(&mut nodes[2], 2);
        both_find(&[format!("\"no-leader\" {{\"node\":\"{}\"}}", name(2))]);
        answer(&mut nodes[2], 0);
        cut(&ground, &mut nodes, 1, 3);
        let pair = format!("{{\"nodes\":[\"{}\",\"{}\"]}}", name(1), name(3));
        both_find(&[format!("\"missing-edge\" {pair}")]);
        // The guest is still connected to all of them.
        for (one, other) in [(0, 3), (2, 3)] {
            cut(&ground, &mut nodes, one, other);
        }
        both_find(&[format!("\"partitioned\" {{\"node\":\"{}\"}}", name(3))]);
    });
}
