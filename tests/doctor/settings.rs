//! Faults of settings, and of what nodes say: each is set right again, so that one cluster serves for all.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;

use interop::{BeamNode, Beamlink, BeamlinkOptions};

use crate::doctor::ground::{COOKIE, Cluster, LIMIT, PATIENTLY, SECRET, SPARE, Told, on_cluster};

/// Gossip settings of the node that has the fault, the fault, and settings that undo it.
const GOSSIP: &[(&str, &str, &str)] = &[
    ("secret-differs", "secret: \"another\"", ""),
    ("plain-heartbeats", "secret: nil", ""),
    (
        "gossip-address-differs",
        "multicast_addr: \"239.255.0.1\", broadcast_only: false",
        "multicast_addr: \"172.20.255.255\", broadcast_only: true",
    ),
    ("gossip-port-differs", "port: 45893", "port: 45892"),
];

#[test]
#[ignore = "system"]
fn each_setting_that_differs_is_found_first() {
    on_cluster(|mut cluster| {
        let odd = Cluster::name(3);
        for (code, fault, undo) in GOSSIP {
            let set = |words: &str| format!("Fixture.Gossip.reconfigure({words})");
            cluster.nodes[3].value(&set(fault));
            cluster.finds(code, &odd);
            let undo = match undo {
                &"" => format!("secret: {SECRET:?}"),
                undo => (*undo).to_owned(),
            };
            cluster.nodes[3].value(&set(&undo));
        }
        cluster.nodes[3].value(":net_kernel.set_net_ticktime(30, 0)");
        cluster.finds("net-ticktime-differs", &odd);
        cluster.nodes[3].value(":net_kernel.set_net_ticktime(60, 0)");
        stores(&mut cluster);
        guests(&mut cluster);
        cookie_file(&cluster);
        cookie_file_of_a_node(&cluster);
        assert_eq!(cluster.ask(&[]).findings(), Vec::<String>::new());
    });
}

fn stores(cluster: &mut Cluster) {
    let (first, other) = (Cluster::name(0), Cluster::name(4));
    let answer = |node: &mut interop::BeamNode, members: &str, leader: &str| {
        node.value(&format!("Fixture.Khepri.answer({members}, {leader})"));
    };
    for at in [3, 4] {
        let members = format!("[:{}, :{other}]", Cluster::name(3));
        answer(&mut cluster.nodes[at], &members, &format!(":{other}"));
    }
    let told = cluster.finds("split-brain", &Cluster::name(3));
    let evidence = &told.json["findings"][0]["evidence"];
    let side = |leader: &str| evidence[format!("side of {leader}")].as_str().unwrap_or("");
    assert_eq!(side(&other), "ex_esdb@node3, ex_esdb@node4");
    assert_eq!(side(&first), "ex_esdb@node0, ex_esdb@node1, ex_esdb@node2");
    answer(&mut cluster.nodes[3], "nil", "nil");
    answer(
        &mut cluster.nodes[4],
        &format!("[:{first}, :{other}]"),
        &format!(":{first}"),
    );
    cluster.finds("members-differ", &other);
    answer(&mut cluster.nodes[4], "nil", ":none");
    cluster.finds("no-leader", &other);
    answer(&mut cluster.nodes[4], "nil", "nil");
    cluster.nodes[2].value("Fixture.Khepri.Tracker.hang(8_000)");
    cluster.finds("swarm-silent", &Cluster::name(2));
    cluster.nodes[2].value(":sys.get_state(Swarm.Tracker, 60_000)");
}

/// A guest on the doctor's host.
fn guest(cluster: &Cluster, name: &str) -> Beamlink {
    let options = BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink"))
        .on(&cluster.hosts[5])
        .env("HOME", "/nonexistent")
        .env("RELEASE_COOKIE", COOKIE)
        .env("EX_ESDB_CLUSTER_SECRET", SECRET)
        .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", "172.20.255.255")
        .args(&["--broadcast-only", "--name", name]);
    Beamlink::start(options)
}

/// A guest that comes while the doctor looks, and one that waits before it joins, because the nodes remember its last life.
/// Neither is in anybody's list when it is asked, and that is right.
fn guests_that_come(cluster: &mut Cluster) {
    let name = "zz_maint_late@rust0";
    let mut first = cluster.nodes.remove(0);
    let (told, guest) = std::thread::scope(|scope| {
        let cluster = &*cluster;
        let told = scope.spawn(|| cluster.ask(PATIENTLY));
        // The doctor listens before it visits anybody.
        first.wait_until("Node.list(:hidden) != []", "true", LIMIT);
        let guest = guest(cluster, name);
        (told.join().unwrap(), guest)
    });
    cluster.nodes.insert(0, first);
    let is_heard = |told: &Told| {
        let mut heard = told.json["heard"].as_array().unwrap().iter();
        heard.any(|row| row["node"] == name)
    };
    assert!(is_heard(&told));
    assert_eq!(told.findings(), Vec::<String>::new());
    guest.terminate();
    cluster.wait_whole();
    let guest = self::guest(cluster, name);
    // Its first heartbeat may come before the doctor listens, and the next one 5 s later.
    let told = cluster.ask(PATIENTLY);
    assert!(is_heard(&told));
    assert_eq!(told.findings(), Vec::<String>::new());
    guest.terminate();
    cluster.wait_whole();
}

fn guests(cluster: &mut Cluster) {
    guests_that_come(cluster);
    // Only versions of ExESDB before 0.11 care which name sorts first.
    for name in ["zz_maint_guest", "aa_maint_guest"] {
        let full = format!("{name}@rust0");
        let guest = guest(cluster, &full);
        for node in &mut cluster.nodes {
            node.wait_until(&format!(":{full} in Node.list()"), "true", LIMIT);
        }
        let told = cluster.ask(&[]);
        assert_eq!(told.findings(), Vec::<String>::new(), "{name}");
        assert_eq!(told.json["nodes"].as_array().unwrap().len(), 6);
        guest.terminate();
        for node in &mut cluster.nodes {
            node.wait_until("length(Node.list())", "4", LIMIT);
        }
    }
}

/// A node whose user has an open cookie file: it has its cookie from elsewhere, and runs.
fn cookie_file_of_a_node(cluster: &Cluster) {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join(".erlang.cookie");
    std::fs::write(&path, COOKIE).unwrap();
    std::fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
    let options = cluster.options("ex_esdb", SPARE);
    let mut node = BeamNode::start(options.env("HOME", home.path().to_str().unwrap())).unwrap();
    node.wait_until("length(Node.list())", "5", LIMIT);
    let told = cluster.ask_about(&[&Cluster::name(0), node.name()], &[]);
    told.is_first("cookie-file-mode", node.name());
    assert_eq!(told.findings().len(), 1);
    let remedy = told.json["findings"][0]["remedy"].as_str().unwrap();
    let remedy = beamlink::doctor::without_precaution(remedy);
    assert_eq!(remedy, format!("chmod 400 {}", path.display()));
    node.stop();
}

fn cookie_file(cluster: &Cluster) {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join(".erlang.cookie");
    std::fs::write(&path, COOKIE).unwrap();
    for (mode, found) in [(0o644, true), (0o400, false)] {
        std::fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
        let told = cluster.ask_at_home(home.path());
        let shown = told.findings();
        let first = shown.first().map_or("", String::as_str);
        assert_eq!(first.contains("cookie-file-mode"), found, "{shown:#?}");
        assert_eq!(first.contains(path.to_str().unwrap()), found, "{shown:#?}");
    }
}
