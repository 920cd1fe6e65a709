//! How `beamlink events` finds its node and its store.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use interop::{BeamNode, BeamOptions, Bridge, Otp, SpawnGuarded as _};

use crate::eventstore::commands::{BEAMLINK, events, output};
use crate::eventstore::ground::{COOKIE, LIMIT, OpenStore};
use crate::harness::{Loopback, on_ground};

const GROUP: &str = "239.255.0.1";

pub(crate) fn settings_come_from_files(ground: &mut OpenStore) {
    let directory = tempfile::tempdir().unwrap();
    let member = ground.cluster.members[0].name();
    let run = |files: [&str; 2], words: &str, status| {
        fs::write(directory.path().join("env"), files[0]).unwrap();
        fs::write(directory.path().join("toml"), files[1]).unwrap();
        let mut command = events(ground, &format!("{words} --env-file env --config toml"));
        command.env_remove("BEAMLINK_EVENTS_NODE");
        command.env("BEAMLINK_NO_GOSSIP", "true");
        output(
            command.current_dir(&directory).spawn_guarded().unwrap(),
            status,
        )
    };
    let other = format!("BEAMLINK_EVENTS_NODE={member}\r\nEX_ESDB_STORE_ID=other\r\n");
    let toml = format!("[events]\nnode = '{member}'\nstore = 'third'");
    assert!(run([&other, &toml], "append set t", 17).contains("no store \"other\""));
    assert!(run(["", &toml], "append set t", 17).contains("no store \"third\""));
    let said = run([&other, &toml], "append set t --store reg_gh", 0);
    assert_eq!(said, "1 stored; set is at version 0\n");
    let peers = format!("BEAMLINK_PEER=nobody@localhost,{member}");
    assert!(run([&peers, ""], "health", 0).contains("accepts appends"));
    assert!(run(["", ""], "health", 12).contains("with --node"));
    assert!(run(["BEAMLINK_EVENTS_NODE=a@b=", ""], "health", 2).contains("env-file env:1"));
}

/// An append once went to a node that was cut off, because that one had answered first.
#[test]
fn a_lone_node_is_the_last_choice() {
    let host = Otp::host().and_then(|otp| Loopback::new(&otp, COOKIE, LIMIT));
    on_ground(host, |host| {
        let options = [("lone", "cluster"), ("other", "single")].map(|(name, db_type)| {
            let options = host.beam_options(&format!("{name}@localhost"));
            options.env("EX_ESDB_DB_TYPE", db_type)
        });
        let mut nodes = BeamNode::start_all(options.into()).unwrap();
        for node in &mut nodes {
            node.value("Fixture.EventStore.start([node()])");
        }
        let health = |peers: &str, timeout: &str| {
            let mut command = Command::new(BEAMLINK);
            command.args(["events", "health", "--timeout", timeout]);
            command.env("RELEASE_COOKIE", COOKIE);
            command.env("ERL_EPMD_PORT", host.epmd.port().to_string());
            command.env("BEAMLINK_PEER", peers);
            command.env("BEAMLINK_NO_GOSSIP", "true");
            command.stdout(Stdio::null()).stderr(Stdio::piped());
            let mut child = command.spawn_guarded().unwrap();
            let lines = BufReader::new(child.stderr.take().unwrap()).lines();
            (child, lines.map(Result::unwrap))
        };
        let is_choice = |line: &String| line.contains("among the peers");
        let both = "lone@localhost,other@localhost";
        nodes[1].freeze();
        let (_only, mut lines) = health("lone@localhost", "60");
        let first = lines.next().unwrap();
        assert!(first.contains("found lone@"), "{first}");
        let (_impatient, mut lines) = health(both, "6");
        assert!(lines.find(is_choice).unwrap().contains("found lone@"));
        let (_patient, mut lines) = health(both, "60");
        assert!(lines.next().unwrap().contains("lone@localhost is alone"));
        nodes[1].thaw();
        assert!(lines.find(is_choice).unwrap().contains("found other@"));
    });
}

/// The search once took a node that was cut off, which deleted the events when it met the others.
#[test]
fn a_write_refuses_a_lone_node_that_the_search_has_chosen() {
    let host = Otp::host().and_then(|otp| Loopback::new(&otp, COOKIE, LIMIT));
    on_ground(host, |host| {
        let options = host.beam_options("lone@localhost");
        let mut node = BeamNode::start(options.env("EX_ESDB_DB_TYPE", "cluster")).unwrap();
        node.value("Fixture.EventStore.start([node()])");
        let mut command = Command::new(BEAMLINK);
        command.args(["events", "append", "--cookie", COOKIE, "--timeout", "60"]);
        command.args(["--", "a b", "paid"]);
        command.env("ERL_EPMD_PORT", host.epmd.port().to_string());
        command.env("BEAMLINK_PEER", "lone@localhost,down@localhost");
        command.env("BEAMLINK_NO_GOSSIP", "true");
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let said = output(command.spawn_guarded().unwrap(), 17);
        let cookie = r#"--cookie="${RELEASE_COOKIE:?set it to the cookie}""#;
        let flags = format!("--timeout 60 --node lone@localhost {cookie}");
        let named = format!("`beamlink events append {flags} -- 'a b' paid`");
        assert!(said.contains(&named), "{said}");
    });
}

#[test]
#[ignore = "system"]
fn heartbeats_of_the_configured_cluster_lead_to_a_node() {
    let hosts = Otp::host().and_then(|otp| Ok((otp, Bridge::new(&["n0", "n1", "guest"])?)));
    let (otp, (_bridge, hosts)) = match hosts {
        Ok(hosts) => hosts,
        Err(missing) => return missing.skip(),
    };
    let node = |at: usize| {
        BeamOptions::new(&otp, &format!("ex_esdb@n{at}"), COOKIE, 4369)
            .on(&hosts[at])
            .env("FIXTURE_GOSSIP", "on")
            .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", GROUP)
    };
    // The second node is another cluster, whose plain heartbeats everybody can read.
    let nodes = vec![node(0).env("EX_ESDB_CLUSTER_SECRET", "ours"), node(1)];
    let mut nodes = BeamNode::start_all(nodes).unwrap();
    for node in &mut nodes {
        node.value("Fixture.EventStore.start([node()])");
    }
    let health = |at: usize, secret: &str, group: &str| {
        let mut command = hosts[at].command(BEAMLINK);
        command
            .args(["events", "health"])
            .env("RELEASE_COOKIE", COOKIE)
            .env("EX_ESDB_CLUSTER_SECRET", secret)
            .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", group)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command.spawn_guarded().unwrap()
    };
    let strangers = [health(2, "other", GROUP), health(2, "ours", "239.255.0.2")];
    // The local node has the right cookie, but is of another cluster.
    let beside = health(0, "other", GROUP);
    assert!(output(health(0, "ours", GROUP), 0).contains("ex_esdb@n0"));
    assert!(output(health(2, "ours", GROUP), 0).contains("ex_esdb@n0"));
    assert!(output(health(1, "ours", GROUP), 0).contains("ex_esdb@n1"));
    assert!(output(beside, 2).contains("ex_esdb@n0, which has another gossip secret"));
    // A node can have several topologies, and one of them suffices.
    let second = "secret: \"second\", port: 45900, multicast_addr: \"239.255.0.3\"";
    nodes[0].value(&format!(
        "{{:ok, _}} = GenServer.start(Fixture.Gossip, {second})"
    ));
    let said = output(health(0, "second", GROUP), 0);
    assert!(said.contains("found ex_esdb@n0, and connected"), "{said}");
    for stranger in strangers {
        let said = output(stranger, 11);
        assert!(said.contains("no heartbeat") && said.contains("--node"));
    }
    let visible = "Enum.reject(Node.list(:known), &(\"#{&1}\" =~ ~r/^(remsh|ex_esdb|nonode)/))";
    assert_eq!(nodes[0].value(visible), "[]");
}
