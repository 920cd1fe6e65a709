//! `/livez`, `/readyz`, `/health`, and `beamlink health`.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::time::{Duration, Instant};

use interop::{BeamNode, BeamlinkOptions, Namespace};

use crate::cli::http::answer_as_another_program;
use crate::harness::{
    COOKIE, ENCRYPTED, LIMIT, LONG_LIMIT, Network, SECRET, lists, on_ground, ready,
};
use crate::http::client::{PORT, answer, connect, get, wait_text};

/// `beamlink health` on a host: its status and what it says.
fn health(host: &Namespace, words: &[&str]) -> (Option<i32>, String) {
    let mut command = host.command(env!("CARGO_BIN_EXE_beamlink"));
    let output = command.arg("health").args(words).output().unwrap();
    let said = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8(said).unwrap())
}

#[test]
#[ignore = "system"]
fn a_node_is_ready_while_its_peers_are_up() {
    on_ground(Network::new(&["node0"]), |ground| {
        let host = &ground.hosts[0];
        let mut nodes = ground.cluster(2, ENCRYPTED);
        let options: BeamlinkOptions<'_> = ground.beamlink(0);
        let beamlink =
            ready(
                ENCRYPTED
                    .of_beamlink(options)
                    .args(&["--http", PORT, "--ready-when", "2"]),
            );
        for node in &mut nodes {
            lists(node, &ground.guest(0), LIMIT);
        }
        wait_status(host, "/readyz", 200, LIMIT);
        assert_eq!(get(host, "/livez").status, 200);
        let (status, said) = health(host, &[]);
        assert_eq!(status, Some(0), "{said}");
        assert!(said.contains("\"peers\":2"), "{said}");

        nodes.pop().unwrap().kill9();
        // It takes some milliseconds.
        wait_status(host, "/readyz", 503, Duration::from_secs(2));
        assert_eq!(get(host, "/health").status, 503);
        assert_eq!(get(host, "/livez").status, 200);
        let (status, said) = health(host, &["http://127.0.0.1:4000/readyz"]);
        assert_eq!(status, Some(1), "{said}");
        assert!(said.contains("1 of 2 peers are up"), "{said}");
        for without_path in ["http://127.0.0.1:4000", "http://127.0.0.1:4000/"] {
            assert_eq!(health(host, &[without_path]), (status, said.clone()));
        }
        assert_eq!(health(host, &["http://127.0.0.1:4000/livez"]).0, Some(0));
        drop(beamlink);
        let (status, said) = health(host, &[]);
        assert_eq!(status, Some(1));
        assert!(said.contains("cannot connect to 127.0.0.1:4000"), "{said}");
    });
}

#[test]
#[ignore = "system"]
fn health_tries_the_unit_s_port_and_then_that_of_the_image() {
    on_ground(Network::new(&["node0"]), |ground| {
        let host = &ground.hosts[0];
        let unit = include_str!("../../deploy/systemd/beamlink.service");
        let of_unit = |line: &'static str| line.strip_prefix("Environment=BEAMLINK_HTTP=");
        let address = unit.lines().find_map(of_unit).unwrap();
        let start = |name, http| {
            let words = ["--no-gossip", "--name", name, "--http", http];
            ready(ground.beamlink(0).args(&words))
        };
        let _image = start("image@node0", PORT);
        let unit = start("unit@node0", address);
        assert!(health(host, &[]).1.contains("unit@node0"));
        // The other node must not answer for a frozen one.
        unit.freeze();
        assert_eq!(health(host, &["--timeout", "1"]).0, Some(1));
        unit.kill9();
        assert!(health(host, &[]).1.contains("image@node0"));
        let other = host.inside(|| TcpListener::bind(address)).unwrap().unwrap();
        std::thread::spawn(move || answer_as_another_program(&other, 1));
        assert!(health(host, &[]).1.contains("image@node0"));
    });
}

#[test]
#[ignore = "system"]
fn a_guest_that_waits_for_a_frozen_node_names_it() {
    on_ground(Network::new(&["node0"]), |ground| {
        let exesdb = |at| {
            let options = ground.beam(&format!("ex_esdb{at}"), 0).net_ticktime(60);
            ENCRYPTED.of_beam(options.env("FIXTURE_EXESDB", "on"))
        };
        let mut nodes = BeamNode::start_all(vec![exesdb(0), exesdb(1)]).unwrap();
        // Both dial at once. A node that is frozen before that is settled may not stay listed.
        for node in &mut nodes {
            node.wait_until("length(Node.list())", "1", LONG_LIMIT);
            node.wait_until(":global.sync()", ":ok", LONG_LIMIT);
        }
        nodes[1].freeze();
        let options = ENCRYPTED.of_beamlink(ground.beamlink(0));
        let _beamlink = ready(options.args(&["--http", PORT]));
        let wait_for = |text| wait_text(&ground.hosts[0], "/readyz", text);
        wait_for("no answer from ex_esdb1@node0");
        nodes[1].thaw();
        lists(&mut nodes[0], &ground.guest(0), LONG_LIMIT);
        // A member lists the guest a moment before the guest counts it as one.
        wait_for(r#""warnings":[]"#);
    });
}

/// The guest used to wait for minutes, and to say nothing meanwhile.
#[test]
#[ignore = "system"]
fn a_member_that_refuses_is_a_warning_until_it_is_rolled_back() {
    on_ground(Network::new(&["node0"]), |ground| {
        let mut wrong = ground.beam("app", 0);
        wrong.cookie = "wrong".to_owned();
        let mut nodes = BeamNode::start_all(vec![ground.beam("seed", 0), wrong]).unwrap();
        let peers = ["--peer", "seed@node0", "--peer", "app@node0"];
        let options = ground.beamlink(0).args(&peers);
        let _beamlink = ready(options.args(&["--no-gossip", "--http", PORT]));
        let wait_for = |text| wait_text(&ground.hosts[0], "/readyz", text);
        wait_for(r#""warnings":["refused by app@node0 (cookie mismatch), and tries again in"#);
        nodes[1].value(&format!(
            "Node.set_cookie(:{COOKIE:?}); Node.connect(:seed@node0)"
        ));
        lists(&mut nodes[1], &ground.guest(0), LONG_LIMIT);
        wait_for(r#""warnings":[]"#);
    });
}

#[track_caller]
fn wait_status(host: &Namespace, path: &str, status: u16, limit: Duration) {
    let begin = Instant::now();
    loop {
        let answer = get(host, path);
        if answer.status == status {
            return;
        }
        assert!(
            begin.elapsed() < limit,
            "{path} after {limit:?}: {answer:?}"
        );
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[test]
#[ignore = "system"]
fn no_answer_holds_a_secret_and_none_takes_a_body() {
    on_ground(Network::new(&["node0"]), |ground| {
        let host = &ground.hosts[0];
        let options = ENCRYPTED.of_beamlink(ground.beamlink(0));
        let _beamlink = ready(options.args(&["--http", PORT]));
        for path in [
            "/",
            "/livez",
            "/readyz",
            "/health",
            "/metrics",
            "/api/cluster",
        ] {
            let answer = get(host, path);
            assert_eq!(answer.status, 200, "{path}: {}", answer.body);
            assert!(answer.head.contains("x-content-type-options: nosniff"));
            for secret in [COOKIE, SECRET] {
                assert!(!answer.body.contains(secret), "{path}");
            }
        }
        assert_eq!(get(host, "/nothing").status, 404);
        let mut stream = connect(host);
        let head = "POST /livez HTTP/1.0\r\nContent-Length: 1000000000\r\n\r\n";
        stream.write_all(head.as_bytes()).unwrap();
        assert_eq!(answer(stream).status, 413);
        let mut stream = connect(host);
        // It reads no further than it must, which may make the system refuse the rest, and drop what it said.
        let long = format!("GET / HTTP/1.0\r\nA: {}\r\n\r\n", "x".repeat(20_000));
        let _ = stream.write_all(long.as_bytes());
        let mut said = String::new();
        let _ = stream.read_to_string(&mut said);
        assert!(
            said.is_empty() || said.starts_with("HTTP/1.1 431 "),
            "{said}"
        );
        // Nobody else reaches it unless told so.
        let elsewhere = format!("{}:{PORT}", host.address());
        let refused = host.inside(|| std::net::TcpStream::connect(elsewhere));
        assert!(refused.unwrap().is_err());
    });
}
