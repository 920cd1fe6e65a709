//! Broken clusters for which the doctor once blamed the wrong node, or examined none. Each test
//! follows the first remedy.

use interop::BeamNode;
use serde_json::Value;

use crate::doctor::catalogue::codes;
use crate::harness::{COOKIE, LONG_LIMIT, Network, Report, SECRET, on_ground};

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
