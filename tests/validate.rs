//! `beamlink validate` on hosts of their own, with real Elixir nodes.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::process::Output;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use interop::{BeamNode, BeamOptions, Beamlink, BeamlinkOptions, Namespace, Otp};
use serde_json::{Value, json};

use crate::harness::{COOKIE, Network, on_ground};

const LIMIT: Duration = Duration::from_secs(50);

impl Network {
    fn member(&self, at: usize) -> BeamOptions<'_> {
        self.named(&format!("ex_esdb{at}@{}", self.hosts[at].host()), at)
    }

    fn validate(&self, words: &[&str]) -> Output {
        let mut command = self.command(0, &["validate"]);
        command.args(words).env("RELEASE_COOKIE", COOKIE);
        command.env("EX_ESDB_GOSSIP_MULTICAST_ADDR", "172.20.255.255");
        command.output().unwrap()
    }

    /// The status, and what came of each check with what was seen.
    fn checks(&self, words: &[&str]) -> (i32, Vec<(String, String)>) {
        let output = self.validate(&[&["--json"], words].concat());
        let told: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(told["ok"], true);
        assert_eq!(told["valid"], json!(output.status.success()));
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let checks = told["checks"].as_array().unwrap().iter();
        let checks = checks.map(|check| (text(&check["outcome"]), text(&check["seen"])));
        (output.status.code().unwrap(), checks.collect())
    }
}

fn on(hosts: &[&str], test: impl FnOnce(Network)) {
    on_ground(Network::without_epmd(hosts), test);
}

const PASSED: &str = "passed";
const FAILED: &str = "failed";

/// Answers each question for its health with this status.
fn serve(host: &Namespace, status: &'static AtomicU16) {
    let listener = host
        .inside(|| TcpListener::bind("0.0.0.0:4000").unwrap())
        .unwrap();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let _ = stream.read(&mut [0; 1024]);
            let status = status.load(Ordering::Relaxed);
            let _ = write!(stream, "HTTP/1.1 {status} Said\r\n\r\nas it is");
        }
    });
}

#[test]
#[ignore = "system"]
fn a_cluster_that_is_complete_then_sick_then_short_of_a_node() {
    on(&["n0", "n1", "n2"], |ground| {
        let gossips = |at| {
            ground
                .member(at)
                .env("FIXTURE_GOSSIP", "on")
                .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", "172.20.255.255")
        };
        let mut nodes = BeamNode::start_all((0..3).map(gossips).collect()).unwrap();
        for node in &mut nodes {
            node.wait_until("length(Node.list())", "2", LIMIT);
        }
        let seed = ["ex_esdb0@n0"];
        let with_seed = |words: &[&'static str]| [words, &seed[..]].concat();

        let output = ground.validate(&with_seed(&["--expect", "3"]));
        let shown = String::from_utf8(output.stdout).unwrap();
        let expected = "\
            members  ok  3 of 3: ex_esdb0@n0 ex_esdb1@n1 ex_esdb2@n2\n\
            lists    ok  each lists all others\n\
            gossip   ok  UDP 45892 is open on 3 of 3\n\
            health   -   no node has an endpoint at port 4000\n\
            leader   -   no node runs a store\n\
            swarm    -   no node runs Swarm\n\
            mnesia   -   no nodes share a Mnesia database\n\
            guests   -   no node has the ExESDB defect that limits them\n\
            valid\n";
        assert_eq!((output.status.code(), &*shown), (Some(0), expected));

        // Several names can stand for a number, but one cannot, even if it is given twice.
        let by_names = with_seed(&["ex_esdb2@n2"]);
        assert_eq!(ground.checks(&by_names).0, 0);
        assert_eq!(ground.validate(&with_seed(&seed)).status.code(), Some(2));

        let (status, checks) = ground.checks(&with_seed(&["--expect", "4"]));
        assert_eq!((status, &*checks[0].0), (1, FAILED));
        assert!(checks[0].1.starts_with("4 expected, 3 found"), "{checks:?}");
        let other_port = with_seed(&["--expect", "3", "--gossip-port", "45893"]);
        let (status, checks) = ground.checks(&other_port);
        assert_eq!((status, &*checks[2].0), (1, FAILED));
        assert!(
            checks[2]
                .1
                .contains("ex_esdb1@n1 has port 45892 open, not 45893"),
            "{checks:?}"
        );

        static STATUS: AtomicU16 = AtomicU16::new(200);
        serve(&ground.hosts[1], &STATUS);
        let (status, checks) = ground.checks(&with_seed(&["--expect", "3"]));
        assert_eq!((status, &*checks[3].1), (0, "1 of 3 at :4000/health"));
        let required = with_seed(&["--expect", "3", "--health", "4000/health"]);
        let (status, checks) = ground.checks(&required);
        assert_eq!((status, &*checks[3].0), (1, FAILED), "{checks:?}");
        STATUS.store(503, Ordering::Relaxed);
        let (status, checks) = ground.checks(&with_seed(&["--expect", "3"]));
        assert_eq!(
            (status, &*checks[3].1),
            (1, "ex_esdb1@n1 responded with 503: as it is")
        );
        // The server has other pages, and nobody asked for this one.
        for status in [301, 404] {
            STATUS.store(status, Ordering::Relaxed);
            let (status, checks) = ground.checks(&with_seed(&["--expect", "3"]));
            let seen = "no node has an endpoint at port 4000";
            assert_eq!((status, &*checks[3].1), (0, seen));
        }
        let (status, checks) = ground.checks(&required);
        assert_eq!((status, &*checks[3].0), (1, FAILED), "{checks:?}");
        STATUS.store(200, Ordering::Relaxed);

        // Nobody was named: it finds them by their heartbeats.
        let (status, checks) = ground.checks(&["--expect", "3"]);
        assert_eq!((status, &*checks[0].0), (0, PASSED), "{checks:?}");
        for node in &mut nodes {
            assert_eq!(node.log(), "[]");
            node.wait_until("length(Node.list(:connected))", "2", LIMIT);
        }

        nodes.remove(2).kill9();
        nodes[0].wait_until("Node.list()", "[:ex_esdb1@n1]", LIMIT);
        let (status, checks) = ground.checks(&with_seed(&["--expect", "3", "--wait", "2"]));
        assert_eq!((status, &*checks[0].0), (1, FAILED));
        let found = "3 expected, 2 found: ex_esdb0@n0 ex_esdb1@n1";
        assert!(checks[0].1.starts_with(found), "{checks:?}");
        assert_eq!(checks[1].0, PASSED);
        assert_eq!(ground.checks(&by_names).0, 1);
    });
}

#[test]
#[ignore = "system"]
fn a_store_has_one_leader() {
    on(&["n0", "n1", "n2"], |ground| {
        let store = |at| {
            let mut options = ground.member(at);
            // The fixture takes for members those whose names begin so.
            options.name = format!("ex_esdb@n{at}");
            options
                .env("FIXTURE_GOSSIP", "on")
                .env("FIXTURE_KHEPRI", "on")
                .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", "172.20.255.255")
        };
        let mut nodes = BeamNode::start_all((0..3).map(store).collect()).unwrap();
        for node in &mut nodes {
            node.wait_until("length(Node.list())", "2", LIMIT);
        }
        let words = ["--expect", "3", "ex_esdb@n0"];
        let (status, checks) = ground.checks(&words);
        assert_eq!((status, &*checks[4].0), (0, PASSED), "{checks:?}");
        assert_eq!(checks[4].1, "reg_gh: ex_esdb@n0");

        let replicas = |count| ground.checks(&["--replicas", count, "ex_esdb@n0"]);
        assert_eq!(replicas("3").0, 0);
        let (status, checks) = replicas("4");
        assert_eq!(
            (status, &*checks[7].1),
            (1, "reg_gh runs on 3 nodes, not on 4")
        );

        nodes[2].value("Fixture.Khepri.answer([:ex_esdb@n2], :ex_esdb@n2)");
        let (status, checks) = ground.checks(&words);
        assert_eq!((status, &*checks[4].0), (1, FAILED), "{checks:?}");
        // Depending on its age, the node is still starting or the store is split.
        let found = &checks[4].1;
        assert!(found.starts_with("ex_esdb@n2: "), "{found}");
    });
}

#[test]
#[ignore = "system"]
fn an_edge_that_is_cut_is_named() {
    on(&["n0", "n1", "n2"], |ground| {
        // Without gossip nobody mends it, and without connect_all nobody else does.
        let apart = |at| ground.member(at).erl("-connect_all false");
        let mut nodes = BeamNode::start_all((0..3).map(apart).collect()).unwrap();
        for (from, to) in [(0, "ex_esdb1@n1"), (0, "ex_esdb2@n2")] {
            let connect = format!("Node.connect(:{to})");
            assert_eq!(nodes[from].value(&connect), "true");
        }
        let (status, checks) = ground.checks(&["--expect", "3", "ex_esdb0@n0"]);
        assert_eq!((status, &*checks[0].0), (1, PASSED), "{checks:?}");
        let cut = "ex_esdb1@n1 does not list ex_esdb2@n2; ex_esdb2@n2 does not list ex_esdb1@n1";
        assert_eq!(checks[1], (FAILED.to_owned(), cut.to_owned()));
        // They may be found in another way.
        assert_eq!(checks[2].1, "no node gossips");
        assert_eq!(
            nodes[1].value("Node.list()"),
            "[:ex_esdb0@n0]",
            "it mended nothing"
        );
    });
}

/// What is at hand beside the members and is none: a citizen that gossips, a hidden BEAM such as a remote shell, and a node of
/// another cluster that is heard here.
#[test]
#[ignore = "system"]
fn guests_are_no_members() {
    on(&["n0", "n1"], guests);
}

#[test]
#[ignore = "long"]
fn guests_are_no_members_on_otp_27_and_29() {
    for suite in ["trixie", "sid"] {
        match Otp::of(suite).and_then(|otp| Network::of(otp, &["n0", "n1"])) {
            Ok(ground) => guests(ground),
            Err(missing) => missing.skip(),
        }
    }
}

fn guests(ground: Network) {
    let gossips = |at| {
        ground
            .member(at)
            .env("FIXTURE_GOSSIP", "on")
            .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", "172.20.255.255")
    };
    let mut nodes = BeamNode::start_all(vec![gossips(0), gossips(1)]).unwrap();
    let mut shell = ground.member(1).erl("-hidden");
    shell.name = "shell@n1".to_owned();
    let _shell = BeamNode::start(shell).unwrap();
    let mut stranger = gossips(1);
    stranger.name = "stranger@n1".to_owned();
    stranger.cookie = "of_another_cluster".to_owned();
    let _stranger = BeamNode::start(stranger).unwrap();
    let options = BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink"))
        .on(&ground.hosts[0])
        .env("HOME", "/nonexistent")
        .env("RELEASE_COOKIE", COOKIE)
        .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", "172.20.255.255")
        .args(&["--broadcast-only", "--name", "zz_maint_guest@n0"]);
    let guest = Beamlink::start(options);
    for node in &mut nodes {
        node.wait_until("length(Node.list())", "2", LIMIT);
    }
    for seed in [&["ex_esdb0@n0", "shell@n1"][..], &[]] {
        let (status, checks) = ground.checks(&[&["--expect", "2"], seed].concat());
        assert_eq!(status, 0, "{checks:?}");
        assert_eq!(checks[0].1, "2 of 2: ex_esdb0@n0 ex_esdb1@n1");
        assert_eq!(checks[2].1, "UDP 45892 is open on 2 of 2");
    }
    guest.terminate();
}
