//! The doctor, `validate` and `gossip listen` beside nodes that use AuthenticatedGossip.

use interop::{BeamNode, BeamOptions, Missing};
use serde_json::Value;

use crate::doctor::catalogue::codes;
use crate::harness::{COOKIE, LONG_LIMIT, Network, Report, on_ground, start_strategy};

const STRATEGY: &str = "AuthenticatedGossip";
const SWITCH: &str = "--authenticated-gossip";

/// Runs `test` with two connected nodes, and a third one with the options that `odd` returns.
fn with_three(
    odd: impl Fn(BeamOptions<'_>) -> BeamOptions<'_>,
    test: impl FnOnce(&Network, &mut [BeamNode]),
) {
    let network = Network::without_epmd(&["n0", "n1", "n2", "rust"]);
    on_ground(
        network.and_then(|network| network.with_epmds(3)),
        |network| {
            let [one, two, three] = [0, 1, 2].map(|at| network.named(&format!("app@n{at}"), at));
            let mut nodes = BeamNode::start_all(vec![one, two, odd(three)]).unwrap();
            for node in &mut nodes[..2] {
                start_strategy(node, STRATEGY, "[]");
            }
            nodes[0].wait_until("Node.list()", "[:app@n1]", LONG_LIMIT);
            test(&network, &mut nodes);
        },
    );
}

fn doctor(network: &Network, flags: &[&str]) -> Value {
    let mut command = network.command(3, &["doctor", "--listen=7"]);
    let report = Report::of(command.args(flags).env("RELEASE_COOKIE", COOKIE)).0;
    assert!(!report.to_string().contains(COOKIE));
    report
}

/// Expects `code` as the first finding, about the third node, and returns its remedy.
#[track_caller]
fn remedy(network: &Network, code: &str) -> String {
    let report = doctor(network, &[SWITCH]);
    let first = &report["findings"][0];
    assert_eq!(codes(&report)[0], format!("fault {code}"), "{first:#}");
    assert!(first["subject"].to_string().contains("app@n2"), "{first:#}");
    first["remedy"].to_string()
}

#[test]
#[ignore = "system"]
fn another_strategy_or_secret_is_named_and_the_cured_cluster_is_healthy() {
    with_three(
        |options| options,
        |network, nodes| {
            start_strategy(&mut nodes[2], "Gossip", "[]");
            assert!(remedy(network, "gossip-strategy-differs").contains(".AuthenticatedGossip"));
            start_strategy(&mut nodes[2], STRATEGY, "[secret: <<255, 0>>]");
            remedy(network, "secret-differs");

            start_strategy(&mut nodes[2], STRATEGY, "[]");
            nodes[2].wait_until("length(Node.list())", "2", LONG_LIMIT);
            let report = doctor(network, &[]);
            assert_eq!(codes(&report), ["hint join-hears-nobody"]);
            assert!(report["findings"][0]["remedy"].to_string().contains(SWITCH));
            for (words, expected) in [
                (
                    &["gossip", "listen", "--seconds=6"][..],
                    "our cookie (AuthenticatedGossip)",
                ),
                (&["validate", "--expect=3"], "45892"),
            ] {
                let output = network
                    .command(3, words)
                    .env("RELEASE_COOKIE", COOKIE)
                    .output()
                    .unwrap();
                let said = String::from_utf8_lossy(&output.stdout);
                assert!(output.status.success() && said.contains(expected), "{said}");
            }
            // During a migration, a node runs both strategies, with settings of their own.
            nodes[2].value("GenServer.start(Fixture.Gossip, secret: \"classic\")");
            assert_eq!(codes(&doctor(network, &[SWITCH])), [""; 0]);
        },
    );
}

/// Its key differs as well, which must not make it a node of another cluster.
#[test]
#[ignore = "system"]
fn a_member_with_another_cookie_is_a_fault() {
    with_three(
        |options| options,
        |network, nodes| {
            nodes[2].value("Node.set_cookie(:another)");
            start_strategy(&mut nodes[2], STRATEGY, "[]");
            assert_eq!(
                codes(&doctor(network, &[SWITCH])),
                ["fault cookie-mismatch"]
            );
            let found = codes(&doctor(network, &[SWITCH, "--cookie=wrong"]));
            assert!(
                !found.is_empty() && found.iter().all(|code| code == "fault cookie-mismatch"),
                "{found:?}"
            );
            // A stranger behind a firewall is no fault of the cluster.
            let mut iptables = network.hosts[2].command("iptables");
            iptables.args(["-A", "INPUT", "-i", "eth0", "-p", "tcp", "-j", "DROP"]);
            assert!(iptables.status().unwrap().success());
            assert_eq!(codes(&doctor(network, &[SWITCH])), ["hint secret-differs"]);
        },
    );
}

#[test]
#[ignore = "system"]
fn beside_exesdb_the_others_are_told_to_use_gossip_with_the_precautions() {
    with_three(
        |options| options,
        |network, nodes| {
            nodes[2].value(":application.load({:application, :ex_esdb, vsn: ~c\"0.11.0\"})");
            nodes[2].value(":ok = Application.start(:ex_esdb)");
            start_strategy(&mut nodes[2], "Gossip", "[]");
            let first = &doctor(network, &[])["findings"][0];
            assert!(first["subject"].to_string().contains("app@n2"), "{first:#}");
            for words in [
                "first save the events",
                "Strategy.Gossip",
                "deletes its replica",
            ] {
                assert!(first["remedy"].to_string().contains(words), "{first:#}");
            }
        },
    );
}

#[test]
#[ignore = "system"]
fn a_wrong_clock_is_named_unless_a_node_tolerates_it() {
    let arch = std::env::consts::ARCH;
    let library = format!("/usr/lib/{arch}-linux-gnu/faketime/libfaketimeMT.so.1");
    if !std::path::Path::new(&library).exists() {
        return Missing("libfaketime is not installed".to_owned()).skip();
    }
    with_three(
        |options| {
            let options = options.env("LD_PRELOAD", &library).env("FAKETIME", "+90s");
            options.env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
        },
        |network, nodes| {
            start_strategy(&mut nodes[2], STRATEGY, "[]");
            remedy(network, "gossip-clock-differs");
            start_strategy(&mut nodes[2], STRATEGY, "[max_clock_skew: 120_000]");
            nodes[2].wait_until("length(Node.list())", "2", LONG_LIMIT);
            assert_eq!(codes(&doctor(network, &[SWITCH])), [""; 0]);
        },
    );
}
