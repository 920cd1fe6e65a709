//! `/metrics/cluster` and the count of silent peers, beside real nodes on loopback.

use std::io::Write as _;
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use beamlink::eventstore::Expected;
use interop::{BeamNode, Beamlink, BeamlinkOptions, Otp};
use serde_json::Value;

use crate::eventstore::ground::{self, OpenStore};
use crate::eventstore::sides::{run, settle};
use crate::eventstore::stalls::stall;
use crate::harness::{COOKIE, LONG_LIMIT, Loopback, on_ground, ready};
use crate::http::client::answer;

const GUEST: &str = "zz_maint_beamlink@localhost";
const CALLS: &str = "rpc_client_duration_seconds_count";

/// A `beamlink join` that waits for members to dial it.
struct Guest {
    _beamlink: Beamlink,
    http: u16,
}

impl Guest {
    fn start(host: &Loopback, words: &[&str]) -> Guest {
        Guest::with_cookie(host, COOKIE, words)
    }

    fn with_cookie(host: &Loopback, cookie: &str, words: &[&str]) -> Guest {
        let http = interop::tcp();
        let options = BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink"))
            .args(&["--name", GUEST, "--no-gossip", "--http", &http.to_string()])
            .args(words)
            .env("ERL_EPMD_PORT", &host.epmd.port().to_string())
            .env("BEAMLINK_COOKIE", cookie);
        let _beamlink = ready(options);
        Guest { _beamlink, http }
    }

    fn get(&self, path: &str) -> String {
        let mut stream = TcpStream::connect(("127.0.0.1", self.http)).unwrap();
        write!(stream, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
        answer(stream).body
    }

    /// Returns the value of a metric of `/metrics` that has no labels.
    fn value(&self, name: &str) -> u64 {
        let value = |line: &str| line.strip_prefix(name)?.trim().parse().ok();
        self.get("/metrics").lines().find_map(value).unwrap()
    }

    /// Waits until `/metrics/cluster` has all of `wanted`, and nothing of `unwanted`.
    #[track_caller]
    fn expect(&self, wanted: &[&str], unwanted: &[&str]) {
        self.expect_at("/metrics/cluster", wanted, unwanted);
    }

    /// Does the same for the answer at `path`.
    #[track_caller]
    fn expect_at(&self, path: &str, wanted: &[&str], unwanted: &[&str]) {
        let begin = Instant::now();
        loop {
            let text = self.get(path);
            let has = |part: &&str| text.contains(part);
            if wanted.iter().all(has) && !unwanted.iter().any(has) {
                return;
            }
            assert!(begin.elapsed() < LONG_LIMIT, "{wanted:?}: {text}");
            thread::sleep(Duration::from_millis(200));
        }
    }
}

fn on_loopback(test: impl FnOnce(Loopback)) {
    let host = Otp::chosen().and_then(|otp| Loopback::new(&otp, COOKIE, LONG_LIMIT));
    on_ground(host, test);
}

/// Starts nodes that make no connection unless they are told to, and lets them dial the guest.
fn members(host: &Loopback, names: &[&str], net_ticktime: u32) -> Vec<BeamNode> {
    let options = names.iter().map(|name| {
        let options = host.beam_options(name).net_ticktime(net_ticktime);
        options.erl("-connect_all false -kernel dist_auto_connect never")
    });
    let mut members = BeamNode::start_all(options.collect()).unwrap();
    for member in &mut members {
        connect(member, GUEST);
    }
    members
}

fn connect(member: &mut BeamNode, node: &str) {
    member.wait_until(&format!("Node.connect(:{node})"), "true", LONG_LIMIT);
}

/// The page showed a partition, but no metric did.
#[test]
fn a_partition_is_a_fault_but_a_node_that_has_left_is_only_a_finding() {
    on_loopback(|host| {
        let guest = Guest::start(&host, &[]);
        guest.expect(&["beamlink_cluster_examined 0"], &[]);
        let mut members = members(&host, &["a@localhost", "b@localhost"], 60);
        let apart = [
            "beamlink_cluster_examined 1",
            r#"beamlink_cluster_findings{code="partitioned",severity="fault"} 1"#,
            r#"beamlink_cluster_fault_seconds{code="partitioned"}"#,
        ];
        guest.expect(&apart, &[]);
        connect(&mut members[0], "b@localhost");
        guest.expect(
            &["beamlink_cluster_examined 1"],
            &["fault\"", "fault_seconds{"],
        );
        members.pop().unwrap().kill9();
        let left = r#"beamlink_cluster_findings{code="node-unknown",severity="fault"} 1"#;
        guest.expect(&[left], &["fault_seconds{"]);
        members.pop().unwrap().kill9();
        guest.expect(&["beamlink_cluster_examined 0"], &[]);
    });
}

#[test]
fn scrapes_share_one_round_of_questions() {
    on_loopback(|host| {
        // A round makes at least ten calls. The node makes a few itself for a new connection.
        const ROUND: u64 = 10;
        let guest = Guest::start(&host, &[]);
        let _member = members(&host, &["a@localhost"], 60);
        host.until(|| guest.value("beamlink_peers "), 1);
        let before = guest.value(CALLS);
        assert!(before < ROUND, "/metrics has asked the member");
        thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| guest.get("/metrics/cluster"));
            }
        });
        let after = guest.value(CALLS);
        assert!(after > before, "the member was not asked");
        // The page's questions would be repeated after two seconds.
        thread::sleep(Duration::from_secs(3));
        assert!(guest.value(CALLS) < after + ROUND);
    });
}

/// The series of a silent peer ended before Prometheus had seen it twice.
#[test]
fn a_peer_that_was_dropped_for_silence_is_counted_and_stays_a_fault() {
    on_loopback(|host| {
        let guest = Guest::start(&host, &["--net-ticktime", "4"]);
        assert_eq!(guest.value("dist_tick_timeouts_total"), 0);
        let members = members(&host, &["a@localhost"], 4);
        members[0].freeze();
        host.until(|| guest.value("dist_tick_timeouts_total") > 0, true);
        guest.expect(&[r#"fault_seconds{code="dist-port-dropped"}"#], &[]);
    });
}

/// `BeamlinkClusterFails` watches `no-quorum`, and once stayed quiet while every append timed out.
#[test]
#[ignore = "system"]
fn a_stalled_majority_counts_as_a_lost_quorum() {
    const NO_QUORUM: &str = r#"fault_seconds{code="no-quorum"}"#;
    ground::on_ground(&[|ground| {
        let leader = ground.leader();
        let mut words = vec!["--hidden"];
        words.extend(ground.cluster.members.iter().map(BeamNode::name));
        let guest = Guest::with_cookie(&ground.host, ground::COOKIE, &words);
        stall(ground, (leader + 1) % 3);
        guest.expect(&[r#"fault_seconds{code="member-stalled"}"#], &[NO_QUORUM]);
        stall(ground, (leader + 2) % 3);
        guest.expect(&[NO_QUORUM], &[]);
    }]);
}

/// No alert could fire, because the dead members counted as nodes that had been scaled down.
#[test]
fn a_store_whose_members_have_all_died_is_not_examined_although_another_node_answers() {
    on_loopback(|host| {
        let guest = Guest::start(&host, &[]);
        let options = host.beam_options("store@localhost").net_ticktime(60);
        let mut store = BeamNode::start(options.env("FIXTURE_KHEPRI", "on")).unwrap();
        store.value("Fixture.Khepri.answer([node()], node())");
        let _application = members(&host, &["app@localhost"], 60);
        connect(&mut store, "app@localhost");
        connect(&mut store, GUEST);
        guest.expect_at("/api/cluster", &["leads reg_gh"], &[]);
        guest.expect(&["beamlink_cluster_examined 1"], &[]);
        store.kill9();
        let fault = r#"beamlink_cluster_fault_seconds{code="node-unknown"}"#;
        guest.expect(&["beamlink_cluster_examined 0", fault], &[]);
    });
}

/// An erased store once left no trace in the metrics.
#[test]
#[ignore = "system"]
fn an_erased_store_is_a_fault_until_its_events_are_back() {
    ground::on_ground(&[erased_store]);
}

fn erased_store(ground: &mut OpenStore) {
    const ERASED: &str = r#"fault_seconds{code="store-erased"}"#;
    let streams = ["a", "b", "c", "d"];
    for stream in streams {
        ground.append(stream, Expected::Any, "old").unwrap();
    }
    let (node, directory) = (ground.leader(), tempfile::tempdir().unwrap());
    let peer = ground.cluster.members[node].name().to_owned();
    let events = |ground: &OpenStore, words: &str| {
        let line = format!("beamlink events {words} --node {peer}");
        run(ground, &directory, &line, 0)
    };
    events(ground, "export saved");
    let guest = Guest::with_cookie(&ground.host, ground::COOKIE, &["--hidden", "--peer", &peer]);
    settle(ground);
    // Nobody looks at the cluster before the loss. The node asks the members by itself, and stops
    // once it has remembered enough events.
    let is_quiet = || {
        let before = guest.value(CALLS);
        thread::sleep(Duration::from_secs(11));
        guest.value(CALLS) == before
    };
    assert!((0..5).any(|_| is_quiet()), "the node keeps asking");
    let first = |stream: &str| format!(r#"[:streams, "{stream}", "000000"]"#);
    for stream in streams {
        let event = format!(":khepri.get(:reg_gh, {})", first(stream));
        ground.ask(
            node,
            &format!(":persistent_term.put(:old_{stream}, {event})"),
        );
    }
    ground.ask(node, ":ok = :khepri.delete(:reg_gh, [:streams])");
    // The new history has the same streams and ids, and more events.
    for stream in streams {
        ground.append(stream, Expected::Any, "old new").unwrap();
    }
    guest.expect(&[ERASED], &[]);
    thread::sleep(Duration::from_secs(5));
    let cluster: Value = serde_json::from_str(&guest.get("/api/cluster")).unwrap();
    let mut findings = cluster["findings"].as_array().unwrap().iter();
    let finding = findings.find(|finding| finding["code"] == "store-erased");
    let remedy = finding.unwrap()["remedy"].as_str().unwrap();
    assert!(
        remedy.contains("events restore DIR --store reg_gh"),
        "{remedy}"
    );
    assert!(!remedy.contains("--alone"), "{remedy}");
    // The doctor learns it from the guest, which has no backup.
    let doctor = format!("beamlink doctor {peer} {GUEST} --only exesdb");
    let report = run(ground, &directory, &doctor, 1);
    assert!(report.contains("FAULT store-erased"), "{report}");

    // The numbers of conflict streams can have gaps.
    let copies = streams.map(|stream| first(&format!("{stream}.conflict-3")));
    for (stream, copy) in streams.iter().zip(&copies) {
        let event = format!("elem(:persistent_term.get(:old_{stream}), 1)");
        ground.ask(
            node,
            &format!(":ok = :khepri.put(:reg_gh, {copy}, {event})"),
        );
    }
    guest.expect(&["cluster_examined 1"], &["store-erased", "unexamined"]);
    for (stream, copy) in streams.iter().zip(&copies) {
        let other = format!("%{{elem(:persistent_term.get(:old_{stream}), 1) | created_epoch: 1}}");
        ground.ask(
            node,
            &format!(":ok = :khepri.put(:reg_gh, {copy}, {other})"),
        );
    }
    guest.expect(&[ERASED], &[]);
    events(ground, "restore saved --replace");
    assert_eq!(ground.ids("a.conflict-1"), "old");
    guest.expect(&["cluster_examined 1"], &["store-erased", "unexamined"]);
}
