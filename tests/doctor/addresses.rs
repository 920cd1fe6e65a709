//! Nodes on another host: written as `name=address`, or behind something that answers for EPMD.

use std::io::Read as _;
use std::process::{Command, Stdio};

use interop::{BeamNode, Certificates, SpawnGuarded as _};

use crate::harness::{COOKIE, LONG_LIMIT, Network, Report, on_ground};

/// Returns a command on the last host, which runs no node.
fn command(ground: &Network, words: &[&str]) -> Command {
    let mut command = ground.command(ground.hosts.len() - 1, words);
    command.env("RELEASE_COOKIE", COOKIE);
    command
}

fn doctor(ground: &Network, words: &[&str]) -> Report {
    Report::of(command(ground, &["doctor", "--only=nodes"]).args(words))
}

/// Both commands looked for `shop@rust0`, and called the healthy node a fault.
#[test]
#[ignore = "system"]
fn nodes_that_are_given_by_address_are_examined_under_their_own_names() {
    let ground = Network::without_epmd(&["node0", "node1", "rust0"]);
    let ground = ground.and_then(|ground| Ok((ground.with_epmds(2)?, Certificates::new()?)));
    on_ground(ground, |(ground, certificates)| {
        let given = [0, 1].map(|at| format!("shop={}", ground.address(at)));
        let own = certificates.host("node0").unwrap();
        let unverified = "{verify, verify_none}";
        let optfile = certificates.optfile("shop", &own, unverified, unverified);
        let optfile = optfile.unwrap().display().to_string();
        let tls = format!("-proto_dist inet_tls -ssl_dist_optfile {optfile}");
        for (erl, flags) in [("", &[][..]), (&tls, &["--tls-optfile", &optfile])] {
            let words = [&[&*given[0], &*given[1]], flags].concat();
            let down = doctor(&ground, &words).0["findings"].to_string();
            assert!(down.contains("node-unknown"), "{down}");
            assert!(!down.contains("shop@rust0"), "{down}");

            // `validate --wait` begins before the nodes can tell their names.
            let mut validate = command(&ground, &["validate", "--expect=2", "--wait=60"]);
            let validate = validate.args(&words).stdout(Stdio::piped());
            let validate = validate.spawn_guarded().unwrap();
            let options = [0, 1].map(|at| ground.beam("shop", at).net_ticktime(60).erl(erl));
            let mut nodes = BeamNode::start_all(options.into()).unwrap();
            nodes[0].wait_until("Node.connect(:shop@node1)", "true", LONG_LIMIT);
            let output = validate.wait_with_output().unwrap();
            assert!(output.status.success(), "{output:?}");

            let report = doctor(&ground, &words);
            report.is_healthy().unwrap();
            let examined = report.0["nodes"].as_array().unwrap().iter();
            let names = Vec::from_iter(examined.map(|node| &node["node"]));
            assert_eq!(names, ["shop@node0", "shop@node1"]);

            // The guess for a node that is down has a dot, but is not reported as a long name.
            nodes.pop().unwrap().stop();
            let findings = doctor(&ground, &words).0["findings"].to_string();
            assert!(findings.contains(&given[1].replace('=', "@")), "{findings}");
            assert!(!findings.contains("name-form"), "{findings}");
        }
    });
}

/// The remedies sent the user from one host to the other, although both EPMDs were running.
#[test]
#[ignore = "system"]
fn a_refused_or_closed_connection_to_epmd_may_be_a_firewall_or_a_proxy() {
    let hosts = ["node0", "node1", "proxy0", "rust0"];
    let ground = Network::without_epmd(&hosts).and_then(|ground| ground.with_epmds(2));
    on_ground(ground, |ground| {
        let options = vec![ground.beam("shop", 0), ground.beam("shop", 1)];
        let _nodes = BeamNode::start_all(options).unwrap();
        let expect_advice = |nodes: &[&str]| {
            let report = Report::of(command(&ground, &["doctor", "--listen=1"]).args(nodes)).0;
            let mut findings = report["findings"].as_array().unwrap().iter();
            let finding = findings.find(|finding| finding["code"] == "epmd-down");
            let remedy = finding.and_then(|finding| finding["remedy"].as_str());
            let has_advice = remedy.is_some_and(|text| text.contains("a firewall or a proxy"));
            assert!(has_advice, "{nodes:?}: {report:#}");
        };
        let reject = |from: usize| {
            let rule = "-w -I INPUT -p tcp --dport 4369 -j REJECT -s";
            let mut iptables = ground.hosts[1].command("iptables");
            iptables.args(rule.split(' ')).arg(ground.address(from));
            assert!(iptables.status().unwrap().success());
        };
        reject(0);
        expect_advice(&["shop@node0", "shop@node1"]);
        reject(3);
        expect_advice(&["shop@node1"]);

        let proxy = ground.hosts[2].inside(|| std::net::TcpListener::bind("0.0.0.0:4369"));
        let proxy = proxy.unwrap().unwrap();
        std::thread::spawn(move || {
            for mut client in proxy.incoming().flatten() {
                let _ = client.read(&mut [0; 256]);
            }
        });
        expect_advice(&["shop@proxy0"]);
    });
}
