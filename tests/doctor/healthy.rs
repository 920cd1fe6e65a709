//! A sound cluster: nothing is found, and nothing is left there.

use interop::BeamNode;
use serde_json::Value;

use crate::doctor::ground::{Cluster, SPARE, on_cluster};

const SIX: usize = 6;
/// How often the doctor runs between the two atom counts.
const ROUNDS: usize = 3;

#[test]
#[ignore = "system, alone"]
fn nothing_is_found_in_a_sound_cluster_and_nothing_is_left_there() {
    on_cluster(|mut cluster| {
        let sixth = BeamNode::start(cluster.options("ex_esdb", SPARE)).unwrap();
        cluster.nodes.push(sixth);
        cluster.wait_whole();
        for node in &mut cluster.nodes {
            node.value(
                "spawn(fn -> Process.register(self(), :monitor); :net_kernel.monitor_nodes(true); \
                 receive do :never -> :ok end end); :ok",
            );
            // The node keeps the atoms of the 16 names that visits have.
            let host = node.name().split_once('@').unwrap().1;
            let names = format!("for n <- 0..15, do: String.to_atom(\"remsh#{{n}}@{host}\")");
            node.value(&names);
        }
        // The node loads code for what it is asked first.
        cluster.ask(&[]);
        cluster.ask(&["--only", "nodes"]);
        let atoms = "(for _ <- 1..2, do: :erlang.system_info(:atom_count)) |> List.last()";
        let before: Vec<String> = cluster
            .nodes
            .iter_mut()
            .map(|node| node.value(atoms))
            .collect();
        for _ in 0..ROUNDS {
            sound(&cluster);
        }
        for (node, before) in cluster.nodes.iter_mut().zip(before) {
            let (before, after): (i64, i64) =
                (before.parse().unwrap(), node.value(atoms).parse().unwrap());
            assert!(
                (after - before).abs() <= 5,
                "{before} atoms before, {after} after"
            );
            let heard = "Process.info(Process.whereis(:monitor), :messages)";
            assert_eq!(node.value(heard), "{:messages, []}");
            assert_eq!(node.log(), "[]");
        }
        // One name leads to all others, and so does what is heard.
        for nodes in [vec![Cluster::name(3)], vec![]] {
            let nodes: Vec<&str> = nodes.iter().map(String::as_str).collect();
            let told = cluster.ask_about(&nodes, &[]);
            assert_eq!(told.findings(), Vec::<String>::new());
            let found = told.json["nodes"].as_array().unwrap().len();
            assert_eq!(found, SIX, "{nodes:?}");
        }
        discovery_alone(&mut cluster);
        the_shape_of_the_answer(&cluster);
        hidden(&cluster);
        let shown = cluster.doctor(&[], &["--verbose"]);
        let shown = String::from_utf8(shown.stdout).unwrap();
        eprintln!("{shown}");
        assert!(
            shown.contains("\nhealthy: 6 of 6 nodes answered"),
            "{shown}"
        );
        let heard = shown
            .lines()
            .find(|line| line.contains("sha256:") && line.contains("172.20."));
        assert!(heard.unwrap().contains(" eth0 "), "{shown}");
    });
}

/// Asserts that the doctor finds nothing.
fn sound(cluster: &Cluster) {
    let told = cluster.ask(&[]);
    assert_eq!(told.findings(), Vec::<String>::new());
    assert_eq!(
        (told.status, &told.json["verdict"]),
        (Some(0), &"healthy".into())
    );
    assert_eq!(told.json["ok"], true);
    assert_eq!(told.json["nodes"].as_array().unwrap().len(), SIX);
    eprintln!("six healthy nodes in {:?}", told.took);
}

/// With `--only discovery` the doctor listens, and asks the nodes nothing.
fn discovery_alone(cluster: &mut Cluster) {
    for node in &mut cluster.nodes {
        node.value(
            "spawn(fn -> Process.register(self(), :monitor_all); :net_kernel.monitor_nodes(true, node_type: :all); \
             receive do :never -> :ok end end); :ok",
        );
    }
    let told = cluster.ask_about(&[], &["--only", "discovery", "--listen", "6"]);
    assert_eq!(told.findings(), Vec::<String>::new());
    assert_eq!(
        (told.status, &told.json["verdict"]),
        (Some(0), &"healthy".into())
    );
    assert_eq!(told.json["nodes"], serde_json::json!([]));
    let heard = told.json["heard"].as_array().unwrap();
    assert_eq!(heard.len(), SIX);
    assert!(heard.iter().all(|heard| heard["interface"] == "eth0"));
    for node in &mut cluster.nodes {
        let heard = "Process.info(Process.whereis(:monitor_all), :messages)";
        assert_eq!(node.value(heard), "{:messages, []}");
    }
}

/// A remote shell is listed by nobody, and that is right.
fn hidden(cluster: &Cluster) {
    let shell = cluster.options("zz_shell", SPARE).erl("-hidden");
    let shell = BeamNode::start(
        shell
            .env("FIXTURE_GOSSIP", "off")
            .env("FIXTURE_KHEPRI", "off"),
    )
    .unwrap();
    let told = cluster.ask_about(&[&Cluster::name(0), shell.name()], &[]);
    assert_eq!(told.findings(), Vec::<String>::new());
    assert_eq!(told.json["nodes"].as_array().unwrap().len(), SIX + 1);
}

/// Collects the keys of an object. Keys of inner objects follow a dot. Of a list only the first element is read.
fn keys(value: &Value, before: &str, into: &mut Vec<String>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                // Names of nodes and of stages are values.
                let name = if name.contains('@') { "NODE" } else { name };
                let path = format!("{before}.{name}");
                into.push(path.clone());
                keys(value, &path, into);
            }
        }
        Value::Array(all) => all
            .iter()
            .take(1)
            .for_each(|value| keys(value, before, into)),
        _ => {}
    }
}

/// Programs read it: a key that goes away or is renamed must be meant to be.
fn the_shape_of_the_answer(cluster: &Cluster) {
    let told = cluster.ask(&[]);
    let mut found = Vec::new();
    keys(&told.json, "", &mut found);
    found.sort();
    found.dedup();
    let mut expected: Vec<&str> = include_str!("answer.keys").lines().collect();
    // Only nodes with the real libcluster have strategies.
    let is_real = interop::chosen_gossip_library().contains("real");
    expected.retain(|key| is_real || !key.starts_with(".nodes.strategies"));
    assert_eq!(found, expected, "{}", found.join("\n"));
}
