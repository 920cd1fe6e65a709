//! Joins nodes that use libcluster's AuthenticatedGossip.

use std::net::UdpSocket;
use std::time::SystemTime;

use beamlink::discovery::millis;
use beamlink::gossip::{Codec, Gossip, GossipSocket, authenticated};
use beamlink::node::StartError;
use beamlink::{Cookie, Node};
use interop::Otp;

use crate::harness::{
    COOKIE, LONG_LIMIT, Loopback, LoopbackGossip, is_event, lists, logged_nothing, on_ground,
    ready, start_strategy,
};

const GUEST: &str = "zz_maint_beamlink@localhost";
const SWITCH: &str = "--authenticated-gossip";
const STRATEGY: &str = "AuthenticatedGossip";

fn on_loopback(test: impl FnOnce(&Loopback, LoopbackGossip)) {
    let host = Otp::chosen().and_then(|otp| Loopback::new(&otp, COOKIE, LONG_LIMIT));
    on_ground(host, |host| test(&host, LoopbackGossip::new(&host)));
}

fn settings(gossip: &LoopbackGossip) -> Gossip {
    Gossip::default()
        .port(gossip.port)
        .multicast_if([127, 0, 0, 1].into())
}

#[test]
fn the_log_leads_the_command_into_every_list() {
    on_loopback(|host, gossip| {
        let mut nodes = host.beams(&["one", "two"]);
        for node in &mut nodes {
            start_strategy(node, STRATEGY, &gossip.config(""));
        }
        let join = |flags| ready(gossip.join(flags).env("BEAMLINK_SECRET", "leftover"));
        for (flags, words) in [
            (&[][..], [STRATEGY, SWITCH, "--peer"]),
            (
                &[SWITCH],
                ["or its cookie", "env BEAMLINK_SECRET", "--no-secret"],
            ),
        ] {
            let line = join(flags).wait_stderr(LONG_LIMIT, |line| line.contains("rejected"));
            assert!(words.iter().all(|word| line.contains(word)), "{line}");
        }
        let guest = join(&[SWITCH, "--no-secret"]);
        for node in &mut nodes {
            lists(node, GUEST, LONG_LIMIT);
        }
        assert!(!guest.stderr().contains("rejected"), "{}", guest.stderr());
        logged_nothing(&mut nodes);
    });
}

/// The program has no host in its name, so it must learn the long form from a heartbeat.
#[test]
fn a_program_obeys_the_variable_and_uses_the_secret() {
    on_loopback(|host, gossip| {
        let mut beam = interop::BeamNode::start(host.beam_options("app@127.0.0.1")).unwrap();
        start_strategy(&mut beam, STRATEGY, &gossip.config("secret: \"größer\""));
        // An additional sender keeps a busy machine from missing the one round.
        let socket = GossipSocket::open(&settings(&gossip)).unwrap();
        host.tokio.spawn(async move {
            while socket
                .send(&heartbeat("größer", "app@127.0.0.1", 0))
                .is_ok()
            {
                tokio::time::sleep(LONG_LIMIT / 200).await;
            }
        });
        let lines = gossip
            .env
            .iter()
            .filter(|(name, _)| *name != "BEAMLINK_NAME");
        let text = String::from_iter(lines.map(|(name, value)| format!("{name}={value}\n")))
            + "BEAMLINK_AUTHENTICATED_GOSSIP=true\nBEAMLINK_SECRET=größer\nBEAMLINK_STATE_DIR=none";
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        let _node = host
            .run(Node::from_env_file(&file).unwrap().start())
            .unwrap();
        lists(&mut beam, "zz_maint_beamlink@127.0.0.1", LONG_LIMIT);
    });
}

#[test]
fn the_key_follows_a_new_cookie_that_is_not_ascii() {
    on_loopback(|host, gossip| {
        let mut beam = host.beams(&["app"]).remove(0);
        beam.value("Node.set_cookie(:\"größer\")");
        start_strategy(&mut beam, STRATEGY, &gossip.config(""));
        let start = |settings| host.run(host.builder(GUEST).authenticated_gossip(settings).start());
        let empty = start(settings(&gossip).secret("".into()));
        assert!(matches!(empty, Err(StartError::Settings(_))));
        let node = start(settings(&gossip)).unwrap();
        node.set_cookie(Cookie::new(*b"gr\xf6\xdfer"));
        lists(&mut beam, GUEST, LONG_LIMIT);
    });
}

fn heartbeat(secret: &str, node: &str, age: i64) -> Vec<u8> {
    let time = (millis(SystemTime::now()) - age).cast_unsigned();
    authenticated::encode(&secret.into(), &node.parse().unwrap(), time, rand::random())
}

#[test]
fn bad_heartbeats_cause_no_dial_and_few_lines_that_name_their_causes() {
    on_loopback(|host, gossip| {
        let mut nodes = host.beams(&["bad", "good"]);
        let guest = ready(gossip.join(&[SWITCH]));
        let (socket, bad) = (UdpSocket::bind("127.0.0.1:0").unwrap(), "bad@localhost");
        let classic = Codec::new(&bad.parse().unwrap(), None).encode([0; 16]);
        for (packet, cause) in [
            (
                heartbeat("forged", bad, 0),
                "the cookie (env RELEASE_COOKIE)",
            ),
            (heartbeat(COOKIE, bad, 3_600_000), "its time is 36"),
            (classic, "it uses libcluster's Gossip"),
        ] {
            for _ in 0..40 {
                socket.send_to(&packet, ("127.0.0.1", gossip.port)).unwrap();
            }
            guest.wait_stderr(LONG_LIMIT, |line| line.contains(cause));
        }
        let mut send = gossip.command(&["gossip", "send", SWITCH, "--name", "good@localhost"]);
        assert!(send.output().unwrap().status.success());
        lists(&mut nodes[1], GUEST, LONG_LIMIT);
        assert_eq!(nodes[0].value("Fixture.Nodes.events()"), "[]");
        guest.wait_event(LONG_LIMIT, |event| is_event(event, "nodeup"));
        let mut events = guest.events();
        events.retain(|event| is_event(event, "heartbeat_rejected"));
        assert!((3..=9).contains(&events.len()), "{events:?}");
    });
}

#[test]
fn all_commands_can_share_a_file_with_the_switch() {
    on_loopback(|host, gossip| {
        let _beam = host.beams(&["app"]);
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "[gossip]\nauthenticated = true").unwrap();
        for variable in ["BEAMLINK_SECRET", "EX_ESDB_CLUSTER_SECRET"] {
            for (words, status, expected) in [
                ("ping app@localhost", 0, ""),
                (
                    "ping app@localhost --authenticated-gossip",
                    2,
                    "unexpected argument",
                ),
                (
                    "events health --authenticated-gossip",
                    2,
                    "unexpected argument",
                ),
                ("join --print-config", 2, "no empty secret"),
                ("join --print-config --no-secret", 0, ""),
                ("gossip send --name app@localhost", 2, "no empty secret"),
            ] {
                let mut command = gossip.command(&Vec::from_iter(words.split(' ')));
                command.arg("--config").arg(file.path()).env(variable, "");
                let output = command.output().unwrap();
                let said = String::from_utf8_lossy(&output.stderr);
                assert_eq!(output.status.code(), Some(status), "{words}: {said}");
                assert!(said.contains(expected), "{words}: {said}");
            }
        }
    });
}

/// Otherwise the heartbeats would go on, with a key that comes from the cookie.
#[test]
fn a_reload_that_removes_the_switch_and_the_secret_is_refused() {
    on_loopback(|_, gossip| {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "[gossip]\nauthenticated = true\nsecret = 's'").unwrap();
        let guest = ready(gossip.join(&["--config", file.path().to_str().unwrap()]));
        std::fs::write(&file, "").unwrap();
        guest.hang_up();
        let line = guest.wait_stderr(LONG_LIMIT, |line| line.contains("SIGHUP"));
        assert!(line.contains("nothing was changed"), "{line}");
    });
}
