//! Without NODE, the commands that only read take a node of the cluster in `--env-file`.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use interop::{BeamNode, BeamOptions, Bridge, Otp, Program, SpawnGuarded as _};

use crate::visit::beside::{bare, expect};
use crate::visit::ground::{COOKIE, LIMIT, Said, Target, with_one};

const BINARY: &str = env!("CARGO_BIN_EXE_beamlink");

/// Returns the argument that reaches the only node of `ground` without EPMD.
fn with_port(ground: &Target) -> String {
    let listed = ground.command(&["names", "localhost", "--json"], "").stdout;
    let listed: serde_json::Value = serde_json::from_str(&listed).unwrap();
    let port = &listed["value"]["nodes"][0]["port"];
    format!("{}={port}", ground.beam.name())
}

#[test]
fn a_peer_in_a_file_is_read_but_runs_no_code() {
    with_one(|ground| {
        let mut far = Target::of(&Otp::chosen().unwrap(), "far@localhost").unwrap();
        far.beam.value("Node.set_cookie(:far)");
        let (peer, directory) = (with_port(&far), tempfile::tempdir().unwrap());
        let write = |name, text: String| fs::write(directory.path().join(name), text).unwrap();
        let peers = format!("BEAMLINK_PEER=gone@localhost=1,{peer}");
        write("far", format!("RELEASE_COOKIE=far\n{peers}"));
        write("near", format!("RELEASE_COOKIE={COOKIE}\n{peers}"));
        let command = |line: &str| {
            let mut command = bare(ground, &Vec::from_iter(line.split(' ')));
            command.current_dir(&directory);
            command
        };
        // No node of this host uses that EPMD.
        let alone = |line: &str| command(&format!("{line} --epmd-port 1"));

        let found = "note: found far@localhost among the peers";
        for name in [
            "ping",
            "nodes",
            "groups",
            "inspect --tree",
            "top -d 200ms --all",
        ] {
            expect(&mut alone(&format!("{name} --env-file far")), 0, found);
        }
        for name in ["remote", "rpc . 1", "cast . a 1", "ping ."] {
            let hint = "`beamlink nodes --env-file=far --epmd-port=1` finds them";
            expect(&mut alone(&format!("{name} --env-file far")), 2, hint);
        }
        expect(&mut alone("ping --env-file far --via env"), 2, "no node");
        let variables = [("RELEASE_COOKIE", "far"), ("BEAMLINK_PEER", &peer)];
        expect(alone("inspect").envs(variables), 2, "found no node");
        assert_eq!(far.beam.log(), "[]");

        // The node of this host is not taken, even if it accepts the cookie.
        let said = Said::of(&command("ping --env-file near").output().unwrap());
        assert!(said.status != Some(0) && said.stdout.is_empty(), "{said:?}");
        expect(&mut command("ping --env-file far"), 0, "pong from far@");
        expect(&mut command("remote --env-file far"), 14, "app@localhost");
        write("hosts", "BEAMLINK_DISCOVER=hosts=localhost".into());
        expect(&mut command("ping --env-file hosts"), 0, "may not belong");
        write(
            "gone",
            "RELEASE_COOKIE=far\nBEAMLINK_PEER=gone@localhost=1".into(),
        );
        let output = alone("logs --wait --env-file gone").output().unwrap();
        assert!(Said::of(&output).stderr.contains("--wait needs the name"));
    });
}

#[test]
fn the_node_of_this_host_is_taken_only_if_it_is_in_the_cluster_of_the_peers() {
    with_one(|ground| {
        let mut far = Target::of(&Otp::chosen().unwrap(), "far@localhost").unwrap();
        let mut own = Target::of(&Otp::chosen().unwrap(), "ex_esdb@localhost").unwrap();
        for node in [&mut far, &mut own] {
            node.beam.value("Fixture.EventStore.start([node()])");
        }
        let command = |ground: &Target, line: &str, peer: &str| {
            let mut command = bare(ground, &Vec::from_iter(line.split(' ')));
            command.envs([("RELEASE_COOKIE", COOKIE), ("BEAMLINK_PEER", peer)]);
            command
        };
        let peer = with_port(&far);
        let mut append = command(&own, "events append orders paid", &peer);
        expect(&mut append, 0, "found far@localhost among the peers");
        expect(&mut command(&own, "events streams", &peer), 0, "orders");
        for peer in ["", "ex_esdb@localhost"] {
            let mut streams = command(&own, "events streams", peer);
            let said = expect(&mut streams, 0, "found ex_esdb@localhost");
            assert!(!said.stdout.contains("orders"), "{said:?}");
        }

        // These once passed for the node of this host, and never asked the peer.
        for line in ["doctor --only nodes", "validate --expect 1"] {
            let said = Said::of(&command(ground, line, &peer).output().unwrap());
            assert!(said.stdout.contains("far@localhost"), "{said:?}");
            assert!(!said.stdout.contains("app@localhost"), "{said:?}");
            expect(&mut command(ground, line, "b@localhost"), 1, "b@localhost");
        }
        for line in ["nodes", "remote"] {
            expect(
                &mut command(ground, line, "b@localhost"),
                2,
                "name the node",
            );
            let mut named = command(ground, &format!("{line} ."), "b@localhost");
            expect(&mut named, 0, "found app@localhost");
        }
        let mut beside_absent_peer = command(&own, "events streams", "b@localhost");
        expect(
            &mut beside_absent_peer,
            12,
            "found ex_esdb@localhost, which",
        );
        let _others = own.with_two_more();
        let mut streams = command(&own, "events streams", "b@localhost");
        expect(&mut streams, 0, "found ex_esdb@localhost");
    });
}

#[test]
fn the_doctor_names_the_command_for_what_it_does_not_examine() {
    with_one(|ground| {
        let said = ground.command(&["doctor", &with_port(ground), "--only=nodes"], "");
        let lines: Vec<_> = said.stdout.lines().collect();
        let [.., gap, last] = lines[..] else {
            panic!("{said:?}");
        };
        assert!(
            gap.starts_with("not examined: ") && last.starts_with("healthy"),
            "{said:?}"
        );
        let words = gap.split_once("run beamlink ").unwrap().1.replace('\'', "");
        let words: Vec<_> = words.split(' ').chain(["--tree"]).collect();
        expect(
            bare(ground, &words)
                .env("ERL_EPMD_PORT", "1")
                .env("RELEASE_COOKIE", COOKIE),
            0,
            "kernel_sup",
        );
    });
}

#[test]
#[ignore = "system"]
fn heartbeats_and_discovery_lead_to_a_beam_of_the_cluster() {
    let hosts = Otp::host().and_then(|otp| Ok((otp, Bridge::new(&["n0", "n1", "guest"])?)));
    let (otp, (_bridge, hosts)) = match hosts {
        Ok(hosts) => hosts,
        Err(missing) => return missing.skip(),
    };
    let group = ("EX_ESDB_GOSSIP_MULTICAST_ADDR", "239.255.0.1");
    let node = |at: usize| {
        BeamOptions::new(&otp, &format!("app@n{at}"), COOKIE, 4369)
            .on(&hosts[at])
            .env("FIXTURE_GOSSIP", "on")
            .env(group.0, group.1)
    };
    // The second node is another cluster with the same cookie.
    let nodes = vec![node(0).env("EX_ESDB_CLUSTER_SECRET", "ours"), node(1)];
    let _nodes = BeamNode::start_all(nodes).unwrap();
    let join = [
        "join", "--name", "zz@guest", "--cookie", COOKIE, "--secret", "guests", "--json",
    ];
    let guest = Program::start(Path::new(BINARY), Some(&hosts[2]), &join, &[group]);
    guest.wait_line(LIMIT, |line| line.contains("ready"));

    let directory = tempfile::tempdir().unwrap();
    let runs = [
        (
            "EX_ESDB_CLUSTER_SECRET=ours",
            0,
            "found app@n0 by its heartbeats",
        ),
        ("EX_ESDB_CLUSTER_SECRET=other", 2, "no heartbeat"),
        (
            "EX_ESDB_CLUSTER_SECRET=guests",
            17,
            "zz@guest, which is not a BEAM",
        ),
        (
            "BEAMLINK_NO_GOSSIP=true\nBEAMLINK_DISCOVER=hosts=n1",
            0,
            "found app@n1 by discovery",
        ),
    ];
    let started = runs.iter().enumerate().map(|(at, (text, ..))| {
        let file = directory.path().join(at.to_string());
        let shared = format!("RELEASE_COOKIE={COOKIE}\n{}={}", group.0, group.1);
        fs::write(&file, format!("{shared}\n{text}")).unwrap();
        let mut command = hosts[2].command(BINARY);
        command.args(["nodes", "--env-file"]).arg(file);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn_guarded().unwrap()
    });
    for (child, (_, status, part)) in Vec::from_iter(started).into_iter().zip(runs) {
        let said = Said::of(&child.wait_with_output().unwrap());
        assert!(
            said.status == Some(status) && said.stderr.contains(part),
            "{part}: {said:?}"
        );
    }
}
