//! `beamlink join` with as few settings as ExESDB needs itself.

use std::net::UdpSocket;
use std::time::{Duration, Instant};

use interop::{BeamNode, Beamlink, BeamlinkOptions, Namespace};

use crate::harness::lists;
use crate::listen::ground::{COOKIE, GROUP, LIMIT, Network, SECRET, on, text};

/// libcluster's own group.
const DEFAULT_GROUP: &str = "233.252.1.32";

const GUEST: &str = "zz_maint_beamlink@n1";

fn join(host: &Namespace, env: &[(&str, &str)]) -> Beamlink {
    let options = BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink")).on(host);
    let options = options.args(&["--name", GUEST]);
    let options = env
        .iter()
        .fold(options, |options, (name, value)| options.env(name, value));
    Beamlink::start(options.env("RELEASE_COOKIE", COOKIE))
}

/// Waits until `beamlink` and the node see each other.
fn meet(beamlink: &Beamlink, node: &mut BeamNode) {
    let name = node.name().to_owned();
    beamlink.wait_event(LIMIT, |event| {
        event["event"] == "nodeup" && event["node"] == *name
    });
    node.wait_until("Node.list()", &format!("[:{GUEST}]"), LIMIT);
}

/// By default, ExESDB gossips on 239.255.0.1, and other applications on libcluster's group.
#[test]
#[ignore = "system"]
fn the_secret_of_exesdb_alone_leads_to_its_group_and_to_that_of_libcluster() {
    on(&["n0", "n1"], |ground| {
        for group in [GROUP, DEFAULT_GROUP] {
            let mut node =
                BeamNode::start(ground.gossiping("app", 0, Some(group), Some(SECRET))).unwrap();
            let secret = ("EX_ESDB_CLUSTER_SECRET", SECRET);
            let beamlink = join(&ground.hosts[1], &[secret]);
            meet(&beamlink, &mut node);
            assert!(beamlink.terminate().unwrap().success());
        }
    });
}

/// A BEAM hears every group that is joined on its host, and dials the senders there.
#[test]
#[ignore = "system"]
fn no_group_that_the_user_did_not_name_is_joined_beside_a_beam() {
    on(&["n0", "n1"], |ground| {
        let host = &ground.hosts[1];
        // 233.252.1.32, as the kernel writes it.
        let is_joined = || {
            let groups = host.command("cat").arg("/proc/self/net/igmp").output();
            text(&groups.unwrap().stdout).contains("2001FCE9")
        };
        let wait_until = |joined: bool| {
            let begin = Instant::now();
            while is_joined() != joined {
                assert!(begin.elapsed() < LIMIT, "joined: {}", !joined);
                std::thread::sleep(Duration::from_millis(100));
            }
        };
        let secret = ("EX_ESDB_CLUSTER_SECRET", SECRET);
        let first = join(host, &[secret]);
        wait_until(true);
        let mut node =
            BeamNode::start(ground.gossiping("app", 1, Some(GROUP), Some(SECRET))).unwrap();
        wait_until(false);
        meet(&first, &mut node);
        assert!(first.terminate().unwrap().success());
        node.wait_until("Node.list()", "[]", LIMIT);
        let second = join(host, &[secret]);
        // What the BEAM has joined is heard all the same.
        meet(&second, &mut node);
        assert!(!is_joined());
    });
}

/// A node whose `secret` is the empty text encrypts with it.
fn with_empty_secret(ground: &Network) -> BeamNode {
    let mut node = BeamNode::start(ground.gossiping("app", 0, Some(GROUP), None)).unwrap();
    assert_eq!(
        node.value("Fixture.Gossip.reconfigure(secret: \"\")"),
        ":ok"
    );
    node
}

#[test]
#[ignore = "system"]
fn a_cluster_whose_secret_is_the_empty_text_is_joined() {
    on(&["n0", "n1"], |ground| {
        let mut node = with_empty_secret(&ground);
        let group = ("EX_ESDB_GOSSIP_MULTICAST_ADDR", GROUP);
        let beamlink = join(&ground.hosts[1], &[group, ("EX_ESDB_CLUSTER_SECRET", "")]);
        meet(&beamlink, &mut node);
        assert!(beamlink.terminate().unwrap().success());
    });
}

#[test]
#[ignore = "system"]
fn a_node_that_hears_nobody_says_so_and_names_the_doctor() {
    on(&["n0", "n1"], |ground| {
        let begin = Instant::now();
        let beamlink = join(&ground.hosts[1], &[("EX_ESDB_CLUSTER_SECRET", SECRET)]);
        let line = beamlink.wait_stderr(LIMIT, |line| line.contains("beamlink doctor"));
        assert!(begin.elapsed() >= Duration::from_secs(10), "{line}");
        for group in [GROUP, DEFAULT_GROUP] {
            assert!(line.contains(group), "{line}");
        }
    });
}

#[test]
#[ignore = "system"]
fn the_test_datagram_of_the_doctor_is_not_reported() {
    on(&["n0", "n1"], |ground| {
        let broadcast = ("EX_ESDB_GOSSIP_MULTICAST_ADDR", "172.20.255.255");
        let beamlink = join(&ground.hosts[1], &[broadcast]);
        beamlink.wait_event(LIMIT, |event| event["event"] == "ready");
        let mut doctor = ground.exesdb_command(0, &["doctor", "--only", "host"]);
        let report = doctor.env(broadcast.0, broadcast.1).output().unwrap();
        assert!(
            text(&report.stdout).contains("receives its own"),
            "{report:?}"
        );
        // Only the first datagram of a kind is reported at once, so that must be this one.
        let send = || UdpSocket::bind("0.0.0.0:0")?.send_to(b"hello", (ground.address(1), 45_892));
        ground.hosts[0].inside(send).unwrap().unwrap();
        let first = beamlink.wait_event(LIMIT, |event| event["event"] == "heartbeat_rejected");
        assert!(first.to_string().contains("5 bytes"), "{first}");
    });
}

/// Starts `join` on the host `at`, without a name.
fn unnamed(ground: &Network, at: usize, cookie: &str, args: &[&str]) -> Beamlink {
    let options = BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink")).on(&ground.hosts[at]);
    let options = options.env("EX_ESDB_CLUSTER_SECRET", SECRET).args(args);
    Beamlink::start(options.env("RELEASE_COOKIE", cookie))
}

fn names(guest: &Beamlink) -> Vec<String> {
    let ready = guest
        .events()
        .into_iter()
        .filter(|it| it["event"] == "ready");
    ready
        .map(|it| it["node"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
#[ignore = "system"]
fn the_name_takes_the_form_of_the_nodes_that_have_our_cookie() {
    on(&["n0", "n1", "n2", "n3"], |ground| {
        let mut options = ground.gossiping("app", 0, Some(GROUP), None);
        options.name = format!("app@{}", ground.address(0));
        let mut node = BeamNode::start(options).unwrap();
        // The guests hear this one under its short name, and must not take that for the cluster.
        let stranger = ["--no-secret", "--name", "zz_maint_stranger"];
        let stranger = unnamed(&ground, 3, "another_cookie", &stranger);
        stranger.wait_stderr(LIMIT, |line| {
            line.contains(node.name()) && line.contains("cookie mismatch")
        });
        // They start in turn, because these hosts share one host name.
        let flags = [
            (1, "beamlink", ["--no-secret", "--http", "4000"]),
            (2, "other", ["--no-secret", "--name", "zz_maint_other"]),
        ];
        let _guests = flags.map(|(at, name, flags)| {
            let guest = unnamed(&ground, at, COOKIE, &flags);
            let name = format!("zz_maint_{name}@{}", ground.address(at));
            lists(&mut node, &name, LIMIT);
            guest.wait_event(LIMIT, |event| event["node"] == node.name());
            assert_eq!(names(&guest)[1..], [name]);
            guest
        });
        assert_eq!(node.value("length(Node.list())"), "2");
        let health = ["health", "http://127.0.0.1:4000/health"];
        let health = ground.exesdb_command(1, &health).output().unwrap();
        assert!(health.status.success(), "{health:?}");
        assert_eq!(names(&stranger).len(), 1);

        let with_secret = unnamed(&ground, 3, COOKIE, &[]);
        with_secret.wait_stderr(LIMIT, |line| line.ends_with("add --no-secret"));
    });
}
