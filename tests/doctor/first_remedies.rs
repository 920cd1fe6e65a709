//! Broken clusters for which the doctor once blamed the wrong node, or examined none. Each test
//! follows the first remedy.

use interop::BeamNode;
use serde_json::Value;

use crate::doctor::catalogue::codes;
use crate::harness::{
    COOKIE, LONG_LIMIT, Network, Report, SECRET, lists, on_ground, ready, start_strategy,
};

/// Runs the doctor on the host `at`, where it has to find the node and its cookie.
fn beside(network: &Network, at: usize, cookie: &str, flags: &[&str]) -> Value {
    let mut doctor = network.command(at, &["doctor"]);
    Report::of(doctor.args(flags).env("RELEASE_COOKIE", cookie)).0
}

#[track_caller]
fn first_remedy(report: &Value, code: &str, node: &str) -> String {
    let first = &report["findings"][0];
    assert_eq!(codes(report)[0], format!("fault {code}"), "{first:#}");
    assert_eq!(first["subject"]["node"], node, "{first:#}");
    first["remedy"].as_str().unwrap().to_owned()
}

#[test]
#[ignore = "system"]
fn a_newcomer_with_its_own_cookie_is_blamed_from_each_host() {
    let network = Network::without_epmd(&["a", "b", "c"]).and_then(|hosts| hosts.with_epmds(3));
    on_ground(network, |network| {
        let mut options = [0, 1, 2].map(|at| network.beam("app", at).net_ticktime(60));
        "of_a_new_build".clone_into(&mut options[2].cookie);
        let mut nodes = BeamNode::start_all(options.into()).unwrap();
        for (strategy, listen) in [
            (
                "Epmd, hosts: [:app@a, :app@b, :app@c], timeout: 1_000",
                "0.1",
            ),
            (
                r#"Gossip, multicast_addr: "233.252.1.32", broadcast_only: false"#,
                "6",
            ),
        ] {
            for node in &mut nodes {
                node.value(&format!(
                    "Fixture.Discovery.start(Cluster.Strategy.{strategy})"
                ));
                node.wait_until("Fixture.Discovery.started?()", "true", LONG_LIMIT);
            }
            for (at, cookie) in [(0, COOKIE), (2, "of_a_new_build")] {
                let report = beside(&network, at, cookie, &["--listen", listen]);
                let remedy = first_remedy(&report, "cookie-mismatch", "app@c");
                // Heartbeats alone do not tell a newcomer from a staging node.
                let start = match strategy.starts_with("Gossip") {
                    true => "if this is another cluster",
                    false => "give it the other nodes'",
                };
                assert!(remedy.starts_with(start), "{remedy}");
                assert!(remedy.contains("give it the other nodes'"), "{remedy}");
                assert_eq!(codes(&report).len(), 1, "{:#}", report["findings"]);
            }
        }
        nodes[2].value(&format!("Node.set_cookie(:{COOKIE})"));
        nodes[2].wait_until("length(Node.list())", "2", LONG_LIMIT);
    });
}

#[test]
#[ignore = "system"]
fn a_node_behind_nat_is_examined_and_told_what_to_publish() {
    let network = interop::installed("iptables").and_then(|_| Network::new(&["inner", "machine"]));
    on_ground(network, |network| {
        let (inner, name) = (network.address(0), format!("app@{}", network.address(1)));
        let port = "-kernel inet_dist_listen_min 9100 inet_dist_listen_max 9100";
        let _node = BeamNode::start(network.named(&name, 0).erl(port)).unwrap();
        let on_machine = |line: &str| {
            let output = network.hosts[1].command("sh").args(["-c", line]).output();
            assert!(output.as_ref().unwrap().status.success(), "{output:?}");
        };
        let publish = |port: u16| {
            on_machine(&format!(
                "echo 1 >/proc/sys/net/ipv4/ip_forward && \
                 iptables -t nat -A PREROUTING -p tcp --dport {port} -j DNAT --to {inner} && \
                 iptables -t nat -A POSTROUTING -p tcp --dport {port} -j MASQUERADE"
            ));
        };
        let advises = |words: &str| {
            for flags in [&[][..], &["."], &["--via", "env"]] {
                let report = beside(&network, 0, COOKIE, &[flags, &["--listen=0.1"]].concat());
                let remedy = first_remedy(&report, "host-resolves-elsewhere", &name);
                let first = remedy.split(". ").next().unwrap();
                assert!(first.contains(words), "{flags:?}: {remedy}");
            }
        };
        on_machine("iptables -A INPUT -p tcp -j DROP");
        advises(&format!("RELEASE_NODE=app@{inner}"));
        on_machine("iptables -F INPUT");
        advises("docker run -p 4369:4369 -p PORT:PORT");
        publish(4369);
        advises("docker run -p PORT:PORT");
        publish(9100);
        let report = beside(&network, 0, COOKIE, &["--listen=0.1"]);
        assert_eq!(report["verdict"], "healthy", "{:#}", report["findings"]);
    });
}

/// The hint named ExESDB's variables, which bring the warning about lone stores to any cluster.
#[test]
#[ignore = "system"]
fn the_variable_for_the_secret_is_that_of_exesdb_only_if_a_variable_shows_it() {
    on_ground(Network::new(&["a", "ops"]), |network| {
        let options = network.beam("shop", 0).env("FIXTURE_GOSSIP", "on");
        let mut node = BeamNode::start(options.env("FIXTURE_SECRET", SECRET)).unwrap();
        let hint = |name, value| {
            let mut doctor = network.command(1, &["doctor", "shop@a", "--listen", "8"]);
            let report = Report::of(doctor.env("RELEASE_COOKIE", COOKIE).env(name, value)).0;
            let mut findings = report["findings"].as_array().unwrap().iter();
            let hint = findings.find(|finding| finding["code"] == "join-hears-nobody");
            hint.map(|hint| hint["remedy"].as_str().unwrap().to_owned())
        };
        for variable in ["BEAMLINK_SECRET", "EX_ESDB_CLUSTER_SECRET"] {
            let remedy = hint(variable, "wrong").unwrap();
            assert!(remedy.contains(variable), "{remedy}");
            assert_eq!(hint(variable, SECRET), None);
        }
        // While an ExESDB node boots, only its variables show what it is.
        node.value(r#"System.put_env("EX_ESDB_CLUSTER_PORT", "45892")"#);
        let remedy = hint("BEAMLINK_SECRET", "wrong").unwrap();
        assert!(remedy.contains("EX_ESDB_CLUSTER_SECRET"), "{remedy}");
    });
}

/// Returns the word after `prefix` in `remedy`.
#[track_caller]
fn after<'a>(remedy: &'a str, prefix: &str) -> &'a str {
    let (_, rest) = remedy.split_once(prefix).expect(remedy);
    rest.split([' ', ',', ')'])
        .next()
        .unwrap()
        .trim_end_matches('.')
}

/// The doctor said `healthy` without a hint, or its hint omitted the broadcast address.
#[test]
#[ignore = "system"]
fn one_hint_leads_join_to_a_group_a_port_or_a_broadcast() {
    on_ground(Network::new(&["a", "ops"]), |network| {
        let options = network
            .beam("shop", 0)
            .env("EX_ESDB_CLUSTER_SECRET", SECRET);
        let mut node = BeamNode::start(options).unwrap();
        let broadcast = r#"multicast_addr: "255.255.255.255""#;
        for (config, given) in [
            (r#"multicast_addr: "239.1.2.3""#, Some("BEAMLINK_SECRET")),
            ("port: 45999", Some("BEAMLINK_SECRET")),
            (broadcast, Some("EX_ESDB_CLUSTER_SECRET")),
            (broadcast, None),
        ] {
            start_strategy(
                &mut node,
                "Gossip",
                &format!("[secret: {SECRET:?}, {config}]"),
            );
            let hint = |flags: &[&str], env: &[(&str, &str)]| {
                let mut doctor = network.command(1, &["doctor", "shop@a", "--listen=0.1"]);
                doctor.args(flags).env("RELEASE_COOKIE", COOKIE);
                let report = Report::of(doctor.envs(env.to_vec())).0;
                let mut findings = report["findings"].as_array().unwrap().iter();
                let hint = findings.find(|finding| finding["code"] == "join-hears-nobody");
                hint.map(|hint| hint["remedy"].as_str().unwrap().to_owned())
            };
            let env = Vec::from_iter(given.map(|name| (name, SECRET)));
            assert_eq!(hint(&["--via", "env"], &env), None);
            let remedy = hint(&[], &env).expect(config);
            let secret = (
                given.unwrap_or_else(|| after(&remedy, "--secret-file, ")),
                SECRET,
            );
            let (address, port) = (after(&remedy, "-addr "), after(&remedy, "-port "));
            let flags = ["--multicast-addr", address, "--gossip-port", port];
            let of_address = (after(&remedy, &format!("{port} (")), address);
            let variables = [secret, of_address, (after(&remedy, "_ADDR, "), port)];
            for (flags, env) in [(&flags[..], &[secret][..]), (&[], &variables)] {
                assert_eq!(hint(flags, env), None, "{remedy}");
                let options = network.beamlink(1).args(flags);
                let guest = ready(
                    env.iter()
                        .fold(options, |all, (name, value)| all.env(name, value)),
                );
                lists(&mut node, &network.guest(1), LONG_LIMIT);
                guest.terminate();
                node.wait_until("Node.list(:connected)", "[]", LONG_LIMIT);
            }
        }
    });
}

/// A release passes RELEASE_NODE to `--sname`, unless RELEASE_DISTRIBUTION names the other flag.
#[test]
#[ignore = "system"]
fn an_old_address_is_corrected_first_and_the_advised_name_boots() {
    on_ground(Network::new(&["a", "old"]), |network| {
        let _node = BeamNode::start(network.named("shop@a", 0)).unwrap();
        network.hosts[0].resolve("a", Some(network.address(1)));
        let doctor = || beside(&network, 0, COOKIE, &["shop@a", "--listen=0.1"]);
        let remedy = first_remedy(&doctor(), "host-resolves-elsewhere", "shop@a");
        let flag = format!("--{}", after(&remedy, "RELEASE_DISTRIBUTION="));
        let name = after(&remedy, "RELEASE_NODE=").replace("shop", "second");
        let mut elixir = network.hosts[0].command("elixir");
        elixir.args([&flag, &name, "--cookie", COOKIE, "-e", "IO.write(node())"]);
        assert_eq!(elixir.output().unwrap().stdout, name.as_bytes());
        assert!(remedy.contains("all nodes need") && remedy.contains("Stored data"));

        let (first, _) = remedy.split_once(". ").unwrap();
        network.hosts[0].resolve("a", Some(after(first, "let a resolve to ")));
        assert_eq!(codes(&doctor()), [""; 0]);
    });
}

#[test]
#[ignore = "system"]
fn a_name_that_another_machine_cannot_dial_is_not_advised_for_its_list() {
    for (wrong, is_short) in [("shop@127.0.0.1", false), ("shop@b", true)] {
        let network = Network::without_epmd(&["a", "b"]).and_then(|hosts| hosts.with_epmds(2));
        on_ground(network, |network| {
            let [own, listed] = [0, 1].map(|at| format!("shop@{}", network.address(at)));
            let options = vec![network.named(&own, 0), network.named(wrong, 1)];
            let mut nodes = BeamNode::start_all(options).unwrap();
            let config = format!("[hosts: [:{own:?}, :{listed:?}], timeout: 1_000]");
            start_strategy(&mut nodes[0], "Epmd", &config);
            let report = beside(&network, 0, COOKIE, &["--listen=0.1"]);
            let remedy = first_remedy(&report, "strategy-wrong-names", &own);
            assert!(!remedy.contains(wrong), "{remedy}");
            assert_eq!(remedy.contains("RELEASE_DISTRIBUTION=name"), is_short);
            nodes.remove(1).stop();
            let _renamed = BeamNode::start(network.named(after(&remedy, "node as "), 1)).unwrap();
            lists(&mut nodes[0], &listed, LONG_LIMIT);
        });
    }
}

/// The doctor told the healthy node to take the loopback name of its peer.
#[test]
#[ignore = "system"]
fn a_peer_with_a_loopback_name_is_the_one_to_rename() {
    let network = Network::without_epmd(&["a", "b"]).and_then(|hosts| hosts.with_epmds(2));
    on_ground(network, |network| {
        let [own, right] = [0, 1].map(|at| format!("shop@{}", network.address(at)));
        let _own = BeamNode::start(network.named(&own, 0)).unwrap();
        let report_beside = |name| {
            let mut peer = BeamNode::start(network.named(name, 1)).unwrap();
            peer.value(&format!("true = Node.connect(:{own:?})"));
            let report = beside(&network, 0, COOKIE, &[&own, "--listen=0.1"]);
            peer.stop();
            report
        };
        let report = report_beside("shop@127.0.0.1");
        let remedy = first_remedy(&report, "host-resolves-elsewhere", "shop@127.0.0.1");
        assert!(remedy.contains("name it by an address"), "{remedy}");
        assert_eq!(codes(&report_beside(&right)), [""; 0]);
    });
}

#[test]
#[ignore = "system"]
fn each_remedy_that_asks_a_short_name_to_become_long_says_what_that_needs() {
    on_ground(Network::new(&["a"]), |network| {
        let [own, typo, peer] =
            ["shop", "shp", "peer"].map(|name| format!("{name}@{}", network.address(0)));
        let options = vec![network.named("shop@a", 0), network.named(&peer, 0)];
        let mut nodes = BeamNode::start_all(options).unwrap();
        start_strategy(&mut nodes[0], "Epmd", &format!("[hosts: [:{typo:?}]]"));
        for (code, words) in [
            ("node-unknown", [&own, "--only=nodes"]),
            ("node-unknown", [&typo, "--only=nodes"]),
            ("strategy-wrong-names", ["shop@a", "--only=whole"]),
            ("name-form", [&peer, "shop@a"]),
        ] {
            let report = beside(&network, 0, COOKIE, &[words[0], words[1], "--listen=0.1"]);
            let mut findings = report["findings"].as_array().unwrap().iter();
            let remedy = findings
                .find(|finding| finding["code"] == code)
                .expect(code)["remedy"]
                .to_string();
            for part in ["RELEASE_DISTRIBUTION", "nodes need", "Stored data"] {
                assert!(remedy.contains(part), "{words:?}: {remedy}");
            }
        }
        nodes.remove(0).stop();
        let mut renamed = BeamNode::start(network.named(&own, 0)).unwrap();
        assert_eq!(renamed.value(&format!("Node.connect(:{peer:?})")), "true");
    });
}
