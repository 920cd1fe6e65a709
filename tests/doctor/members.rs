//! Stores and registries that lack some of their members, and members that are cut off: as the doctor finds them, and a running node.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use interop::{BeamNode, Beamlink, BeamlinkOptions};
use serde_json::Value;

use crate::doctor::ground::{COOKIE, Cluster, LIMIT, NODES, SECRET, SPARE, on_cluster};

/// The host of the doctor, and of the guest.
const GUEST: usize = 5;
const PORT: u16 = 4000;
/// A node that started less than 30 s ago may still be starting its stores.
const STARTED: &str = "elem(:erlang.statistics(:wall_clock), 0) > 31_000";

/// A guest with a page.
fn guest(cluster: &Cluster, arguments: &[&str]) -> Beamlink {
    let port = PORT.to_string();
    let options = BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink"))
        .on(&cluster.hosts[GUEST])
        .env("HOME", "/nonexistent")
        .env("RELEASE_COOKIE", COOKIE)
        .env("EX_ESDB_CLUSTER_SECRET", SECRET)
        .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", "172.20.255.255")
        .args(&["--broadcast-only", "--name", "zz_maint_guest@rust0"])
        .args(&["--http", &port])
        .args(arguments);
    Beamlink::start(options)
}

/// What the guest finds.
fn on_page(cluster: &Cluster) -> Vec<String> {
    let connected = cluster.hosts[GUEST].inside(|| TcpStream::connect(("127.0.0.1", PORT)));
    let mut stream = connected.unwrap().unwrap();
    write!(stream, "GET /api/cluster HTTP/1.0\r\n\r\n").unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    let (_, body) = text.split_once("\r\n\r\n").unwrap();
    let view: Value = serde_json::from_str(body).unwrap();
    shown(&view["findings"])
}

/// Each finding with the nodes that it is about.
fn shown(findings: &Value) -> Vec<String> {
    let one = |finding: &Value| {
        let subject = &finding["subject"];
        let nodes = match subject["nodes"].as_array() {
            Some(nodes) => nodes.iter().filter_map(Value::as_str).collect(),
            None => vec![subject["node"].as_str().unwrap_or("a host")],
        };
        let code = finding["code"].as_str().unwrap();
        format!("{code} {}", nodes.join(" "))
    };
    findings.as_array().unwrap().iter().map(one).collect()
}

/// Both the doctor, which is given one node, and the guest find this and nothing else.
#[track_caller]
fn both_find(cluster: &Cluster, expected: &[&str]) {
    let told = cluster.ask_about(&[&Cluster::name(0)], &[]);
    assert_eq!(
        shown(&told.json["findings"]),
        expected,
        "{:#?}",
        told.findings()
    );
    let begin = Instant::now();
    loop {
        let found = on_page(cluster);
        if found == expected {
            return;
        }
        assert!(begin.elapsed() < LIMIT, "{found:?} is not {expected:?}");
        std::thread::sleep(Duration::from_millis(200));
    }
}

/// A guest that was given one peer dials the others some seconds later. Nothing is wrong with that.
fn joining(cluster: &mut Cluster) {
    let name = "zz_maint_late@rust0";
    let options = BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink"))
        .on(&cluster.hosts[GUEST])
        .env("HOME", "/nonexistent")
        .env("RELEASE_COOKIE", COOKIE)
        .args(&["--no-gossip", "--name", name, "--peer", "ex_esdb@node0"]);
    let guest = Beamlink::start(options);
    let lists = format!(":{name} in Node.list()");
    cluster.nodes[0].wait_until(&lists, "true", LIMIT);
    assert_eq!(cluster.ask(&[]).findings(), Vec::<String>::new());
    guest.terminate();
    for node in &mut cluster.nodes {
        node.wait_until(&lists, "false", LIMIT);
    }
}

/// A hidden node that gossips as the members do. The others do not list it.
fn hidden(cluster: &Cluster) {
    let hidden = cluster.options("ex_esdb", SPARE).erl("-hidden");
    let hidden = BeamNode::start(hidden.env("FIXTURE_KHEPRI", "off")).unwrap();
    let told = cluster.ask_about(&[&Cluster::name(0), hidden.name()], &[]);
    let found = shown(&told.json["findings"]);
    assert_eq!(found, ["hidden-member ex_esdb@spare0"]);
    assert_eq!(told.status, Some(0));
    hidden.stop();
}

/// The doctor learns the secret from the nodes, and `join` would not.
fn other_settings(cluster: &Cluster) {
    let told = cluster.ask(&["--secret", "another"]);
    let found = shown(&told.json["findings"]);
    assert_eq!(
        found,
        ["join-hears-nobody a host"],
        "{:#?}",
        told.findings()
    );
    let remedy = told.json["findings"][0]["remedy"].as_str().unwrap();
    assert!(remedy.contains("--secret-file"), "{remedy}");
}

/// Starts the guest, and lets ra name all five nodes from now on, whether they run or not.
fn with_store(cluster: &mut Cluster) -> Beamlink {
    let guest = guest(cluster, &[]);
    let members: Vec<String> = (0..NODES)
        .map(|at| format!(":{}", Cluster::name(at)))
        .collect();
    let answer = format!(
        "Fixture.Khepri.answer([{}], {})",
        members.join(", "),
        members[0]
    );
    for node in &mut cluster.nodes {
        node.value(&answer);
        node.wait_until("length(Node.list())", "5", LIMIT);
    }
    guest
}

#[test]
#[ignore = "system"]
fn members_that_do_not_run_a_store_are_counted() {
    on_cluster(|mut cluster| {
        let _guest = with_store(&mut cluster);
        for node in &mut cluster.nodes {
            node.wait_until(STARTED, "true", LIMIT);
        }
        both_find(&cluster, &[]);
        swarm(&mut cluster);
        cluster.nodes[1].value("Fixture.Khepri.run(false)");
        both_find(&cluster, &["store-stopped ex_esdb@node1"]);
        cluster.nodes[1].value("Fixture.Khepri.run(true)");
        cluster.nodes.pop().unwrap().kill9();
        both_find(&cluster, &["member-down ex_esdb@node4"]);
        for _ in 0..2 {
            cluster.nodes.pop().unwrap().kill9();
        }
        let lost = "no-quorum ex_esdb@node2 ex_esdb@node3 ex_esdb@node4";
        both_find(&cluster, &[lost]);
    });
}

/// Trackers that wait for each other, and a gateway worker that is missing.
fn swarm(cluster: &mut Cluster) {
    for (at, other) in [(2, 3), (3, 2)] {
        let enter = format!("Fixture.Khepri.Tracker.enter(:syncing, :ex_esdb@node{other})");
        cluster.nodes[at].value(&enter);
    }
    both_find(cluster, &["swarm-stuck ex_esdb@node2 ex_esdb@node3"]);
    let told = cluster.ask_about(&[&Cluster::name(0)], &[]);
    let command = told.json["findings"][0]["evidence"]["command"].as_str();
    let command = command.unwrap();
    assert!(
        command.starts_with("beamlink rpc ex_esdb@node2 "),
        "{command}"
    );
    for at in [2, 3] {
        cluster.nodes[at].value("Fixture.Khepri.Tracker.enter(:tracking)");
    }
    cluster.nodes[3].value("Fixture.Khepri.Tracker.register(false)");
    both_find(cluster, &["swarm-stuck ex_esdb@node3"]);
    cluster.nodes[3].value("Fixture.Khepri.Tracker.register(true)");
    both_find(cluster, &[]);
}

#[test]
#[ignore = "system"]
fn a_part_that_is_cut_off_is_one_finding() {
    on_cluster(|mut cluster| {
        joining(&mut cluster);
        hidden(&cluster);
        other_settings(&cluster);
        let _guest = with_store(&mut cluster);
        let pairs = [3, 4].map(|part| [0, 1, 2, GUEST].map(|other| [(part, other), (other, part)]));
        let pairs = pairs.as_flattened().as_flattened();
        for &(at, from) in pairs {
            let mut filter = cluster.hosts[at].command("iptables");
            let source = cluster.hosts[from].address();
            filter.args(["-A", "INPUT", "-s", source, "-j", "DROP"]);
            assert!(filter.status().unwrap().success());
        }
        // The nodes still list each other.
        both_find(&cluster, &["partitioned ex_esdb@node3 ex_esdb@node4"]);
        for &(at, from) in pairs {
            if let Some(node) = cluster.nodes.get_mut(at).filter(|_| from != GUEST) {
                node.value(&format!("Node.disconnect(:{})", Cluster::name(from)));
            }
        }
        both_find(&cluster, &["partitioned ex_esdb@node3 ex_esdb@node4"]);
    });
}

#[test]
#[ignore = "system"]
fn the_defect_of_exesdb_is_a_hint_whose_command_fixes_it() {
    on_cluster(|cluster| {
        let options = cluster
            .options("gateway", SPARE)
            .env("FIXTURE_EXESDB", "on");
        let mut node = BeamNode::start(options.env("FIXTURE_KHEPRI", "off")).unwrap();
        // The first questions of `rpc --all` need these modules, and have only two seconds.
        node.value(":ok = :code.ensure_modules_loaded([:erl_bits, :eval_bits])");
        let ask = || cluster.ask_about(&[node.name()], &["--only", "exesdb"]);
        let expected = "cluster-monitor-crashes gateway@spare0";
        let told = ask();
        assert_eq!(shown(&told.json["findings"]), [expected]);
        assert_eq!(told.status, Some(0));

        // A guest beyond the limit is hidden, and its page must have the finding, too.
        let _guest = guest(&cluster, &["--hidden"]);
        let begin = Instant::now();
        while !cluster
            .doctor(&["zz_maint_guest@rust0"], &["--only", "exesdb"])
            .status
            .success()
            || on_page(&cluster) != [expected]
        {
            assert!(begin.elapsed() < LIMIT, "{:?}", on_page(&cluster));
            std::thread::sleep(Duration::from_millis(500));
        }

        let command = told.json["findings"][0]["evidence"]["command"].as_str();
        let script = format!("beamlink() {{ \"$0\" \"$@\"; }}; {}", command.unwrap());
        let mut shell = cluster.hosts[GUEST].command("sh");
        shell.args(["-c", &script, env!("CARGO_BIN_EXE_beamlink")]);
        assert!(
            shell
                .env("RELEASE_COOKIE", COOKIE)
                .status()
                .unwrap()
                .success()
        );
        assert_eq!(ask().findings(), Vec::<String>::new());
    });
}

#[test]
#[ignore = "system"]
fn a_store_that_does_not_run_on_a_new_node_is_starting() {
    on_cluster(|cluster| {
        let mut new = BeamNode::start(cluster.options("ex_esdb", SPARE)).unwrap();
        new.value("Fixture.Khepri.run(false)");
        let told = cluster.ask_about(&[new.name()], &["--only", "exesdb"]);
        let found = shown(&told.json["findings"]);
        assert_eq!(found, ["store-starting ex_esdb@spare0"]);
        assert_eq!(
            (told.status, &told.json["verdict"]),
            (Some(0), &"starting".into())
        );
    });
}
