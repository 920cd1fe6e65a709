//! Strategies that do not work, and nodes that are no members. `discovery::generated` has the
//! faults of the network.

use std::process::Command;

use interop::{BeamNode, BeamOptions, Epmd, Otp};
use serde_json::Value;

use crate::doctor::catalogue::codes;
use crate::harness::{COOKIE, LIMIT, Report, on_ground};

/// Runs `test` with two nodes that are not connected. `second` is the name and cookie of one.
fn with_two(second: (&str, &str), test: impl FnOnce(&Doctor, Vec<BeamNode>)) {
    let started = Otp::host().and_then(|otp| {
        let epmd = Epmd::start(interop::tcp(), None)?;
        let options = [("app@localhost", COOKIE), second];
        let options =
            options.map(|(name, cookie)| BeamOptions::new(&otp, name, cookie, epmd.port()));
        Ok((BeamNode::start_all(options.into())?, epmd))
    });
    on_ground(started, |(nodes, epmd)| test(&Doctor(epmd), nodes));
}

struct Doctor(Epmd);

impl Doctor {
    fn command(&self, words: &[&str]) -> Command {
        let mut doctor = Command::new(env!("CARGO_BIN_EXE_beamlink"));
        doctor.env_clear().env("RELEASE_COOKIE", COOKIE);
        doctor.env("PATH", std::env::var_os("PATH").unwrap_or_default());
        doctor.env("ERL_EPMD_PORT", self.0.port().to_string());
        doctor.args(["doctor", "--only=nodes", "--only=whole"]);
        doctor.args(words);
        doctor
    }

    fn report(&self, words: &[&str]) -> Value {
        Report::of(&mut self.command(words)).0
    }

    /// Returns the severity and the code of each finding.
    fn finds(&self, words: &[&str]) -> Vec<String> {
        codes(&self.report(words))
    }
}

fn configure(node: &mut BeamNode, strategy: &str, config: &str) {
    let topologies = format!("[app: [strategy: {strategy}, config: {config}]]");
    node.value(&format!(
        "Application.put_env(:libcluster, :topologies, {topologies})"
    ));
}

#[test]
fn each_way_in_which_a_strategy_fails_is_found() {
    with_two(("two@localhost", COOKIE), |doctor, mut nodes| {
        const EPMD: &str = "Cluster.Strategy.Epmd";
        let app = ["app@localhost"];
        let report = doctor.report(&app);
        assert_eq!(
            (&report["verdict"], &report["alone"]),
            (&"healthy".into(), &true.into())
        );
        for (strategy, config, first) in [
            (
                EPMD,
                "[:hosts, [:two@localhost]]",
                "fault strategy-malformed",
            ),
            (
                EPMD,
                r#"[hosts: ["two@localhost"]]"#,
                "fault strategy-malformed",
            ),
            (EPMD, "[hosts: [:two]]", "fault strategy-malformed"),
            (
                "Cluster.Strategy.DNSPoll",
                r#"[query: "q"]"#,
                "fault strategy-malformed",
            ),
            (
                EPMD,
                "[hosts: [:two@localhost]]",
                "fault strategy-not-running",
            ),
            (EPMD, "[hosts: [node()]]", "hint strategy-lists-nobody"),
            ("Cluster.Strategy.Gossip", "[]", "hint strategy-not-running"),
            ("Other.Strategy", "[]", "hint strategy-unexamined"),
        ] {
            configure(&mut nodes[0], strategy, config);
            assert_eq!(doctor.finds(&app)[0], first, "{strategy} {config}");
        }
        assert_eq!(nodes[0].value("Node.list()"), "[]");

        nodes[0].value(&format!(
            "Fixture.Discovery.start({EPMD}, hosts: [:two@localhost])"
        ));
        nodes[0].wait_until("Node.list()", "[:two@localhost]", LIMIT);
        assert_eq!(doctor.finds(&app), ["hint strategy-never-retries"]);
        // After `Node.disconnect/1`, a message of `global` could connect the two again.
        nodes.remove(1).kill9();
        nodes[0].wait_until("Node.list()", "[]", LIMIT);
        let otp = Otp::host().unwrap();
        let two = BeamOptions::new(&otp, "two@localhost", COOKIE, doctor.0.port());
        let _two = BeamNode::start(two).unwrap();
        for words in [&app[..], &["app@localhost", "--via", "sh -c"]] {
            assert_eq!(
                doctor.finds(words),
                ["fault strategy-never-retries", "fault partitioned"]
            );
        }
        assert_eq!(
            nodes[0].value("Node.list()"),
            "[]",
            "the doctor has connected them"
        );

        nodes[0].value(":sys.suspend(elem(hd(Supervisor.which_children(:discovery)), 1))");
        assert_eq!(doctor.finds(&app), ["fault node-unexamined"]);
    });
}

#[test]
fn discovery_that_does_not_run_is_the_first_fault_of_nodes_that_are_apart() {
    with_two(("two@localhost", COOKIE), |doctor, mut nodes| {
        let both = ["app@localhost", "two@localhost"];
        let advises = |code: &str, words: &str| {
            let report = doctor.report(&both);
            assert_eq!(codes(&report)[0], code, "{report:#}");
            let remedy = report["findings"][0]["remedy"].as_str().unwrap();
            assert!(remedy.starts_with(words), "{remedy}");
        };
        const NOT_RUNNING: &str = "fault strategy-not-running";
        nodes[0].value("Application.stop(:libcluster); Application.unload(:libcluster)");
        nodes[0].value("Fixture.IgnoredDnsCluster.start()");
        advises(NOT_RUNNING, "set DNS_CLUSTER_QUERY");
        let alone = doctor.command(&both[..1]).output().unwrap();
        let said = String::from_utf8_lossy(&alone.stdout);
        assert!(alone.status.success(), "{said}");
        assert!(said.contains("and it looks for nobody; if"), "{said}");

        nodes[0].value(":application.load({:application, :libcluster, []})");
        advises(NOT_RUNNING, "configure a topology");
        for strategy in ["Cluster.Strategy.Gossip", "Other.Strategy"] {
            configure(&mut nodes[0], strategy, "[]");
            advises(NOT_RUNNING, "add {Cluster.Supervisor");
        }
        configure(&mut nodes[0], "Cluster.Strategy.Epmd", "[hosts: []]");
        advises("fault strategy-lists-nobody", "add the other nodes");

        nodes[0].value("Fixture.KubernetesApi.answer(403, [])");
        nodes[0].value(
            "Fixture.Discovery.start(Cluster.Strategy.Kubernetes, kubernetes_selector: \"a=b\", \
             kubernetes_node_basename: \"app\")",
        );
        nodes[0].wait_until("Fixture.Discovery.started?()", "true", LIMIT);
        advises("fault strategy-lists-nobody", "bind a Role");
        nodes[0].value(r#"Fixture.KubernetesApi.endpoints([], ["127.0.0.2"])"#);
        advises(
            "fault strategy-lists-nobody",
            "set publishNotReadyAddresses",
        );
    });
}

/// Each request gets the status 403, so the advice to bind a Role shows that one was sent.
#[test]
fn kubernetes_is_asked_only_as_the_nodes_libcluster_would_ask_it() {
    with_two(("two@localhost", COOKIE), |doctor, mut nodes| {
        nodes[0].value("Fixture.KubernetesApi.answer(403, [])");
        let [with_ca, without_ca] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        std::fs::write(with_ca.path().join("ca.crt"), "certificate").unwrap();
        let slices = "kubernetes_ip_lookup_mode: :endpoint_slices";
        let pinned = "kubernetes_trusted_peer_cert_file: \"/peer.crt\"";
        for (version, account, option, expected) in [
            ("3.6.1", &with_ca, "", "bind a Role"),
            (
                "3.6.1",
                &with_ca,
                "kubernetes_ip_lookup_mode: :pods",
                "bind a Role",
            ),
            ("3.6.1", &with_ca, slices, "strategy-unexamined"),
            ("3.6.1", &with_ca, pinned, "strategy-unexamined"),
            ("3.5.0", &without_ca, "", "bind a Role"),
            ("3.5.1", &without_ca, "", "ca.crt is missing"),
            ("3.10.0", &without_ca, "", "ca.crt is missing"),
        ] {
            nodes[0].value(&format!(
                "Application.unload(:libcluster); \
                 :ok = :application.load({{:application, :libcluster, vsn: ~c{version:?}}})"
            ));
            let config = format!(
                "[kubernetes_selector: \"a=b\", kubernetes_node_basename: \"app\", \
                 kubernetes_service_account_path: {:?}, {option}]",
                account.path()
            );
            configure(&mut nodes[0], "Cluster.Strategy.Kubernetes", &config);
            let first = doctor.report(&["app@localhost"])["findings"][0].to_string();
            assert!(first.contains(expected), "{version} {config}: {first}");
        }
    });
}

#[test]
fn only_a_member_is_told_to_take_the_cookie() {
    with_two(("broker@localhost", "its_own"), |doctor, mut nodes| {
        let remedy = |words: &[&str]| {
            let report = doctor.report(words);
            let mut findings = report["findings"].as_array().unwrap().iter();
            let finding = findings.find(|it| it["code"] == "cookie-mismatch").unwrap();
            finding["remedy"].as_str().unwrap().to_owned()
        };
        // Two nodes without peers and strategies may be meant for each other.
        assert!(remedy(&[]).starts_with("if this is another cluster"));
        configure(&mut nodes[0], "Cluster.Strategy.Epmd", "[hosts: [node()]]");
        let mut found = doctor.finds(&[]);
        found.sort();
        assert_eq!(found, ["hint other-cluster", "hint strategy-lists-nobody"]);
        assert!(remedy(&["app@localhost", "broker@localhost"]).starts_with("give it"));
        // This strategy dials whatever runs on the host.
        configure(&mut nodes[0], "Cluster.Strategy.LocalEpmd", "[]");
        assert!(remedy(&[]).starts_with("if this is another cluster"));
        configure(
            &mut nodes[0],
            "Cluster.Strategy.Epmd",
            "[hosts: [:broker@localhost]]",
        );
        assert!(remedy(&[]).starts_with("give it"));
    });
}

#[test]
fn a_frozen_node_of_this_host_is_reported_once() {
    let second = ("two@localhost", COOKIE);
    with_two(second, |doctor, mut nodes| {
        nodes[1].freeze();
        assert_eq!(doctor.finds(&[]), ["fault node-frozen"], "nobody lists it");
        nodes[1].thaw();
        nodes[0].value("Node.connect(:two@localhost)");
        nodes[1].freeze();
        let report = doctor.report(&[]);
        assert_eq!(report["nodes"].as_array().unwrap().len(), 2, "{report}");
    });
}

#[test]
fn two_parts_that_nobody_named_may_be_two_clusters() {
    let second = ("canary@localhost", COOKIE);
    with_two(second, |doctor, mut nodes| {
        let remedy = |words: &[&str]| doctor.report(words)["findings"][0]["remedy"].to_string();
        assert!(remedy(&[]).contains("keep the two apart"));
        assert!(!remedy(&["app@localhost", "canary@localhost"]).contains("apart"));

        // A hidden connection is a connection, so the strategy has nothing to repair.
        nodes[0].value(":net_kernel.hidden_connect_node(:canary@localhost)");
        nodes[0]
            .value("Fixture.Discovery.start(Cluster.Strategy.Epmd, hosts: [:canary@localhost])");
        let found = doctor.finds(&["app@localhost"]);
        assert!(
            found.contains(&"hint strategy-never-retries".to_owned()),
            "{found:?}"
        );
    });
}

/// Adding the other node to the list would merge staging with production.
#[test]
fn a_folded_partition_leaves_its_condition_before_the_remedy_of_its_cause() {
    with_two(("staging@localhost", COOKIE), |doctor, mut nodes| {
        for node in &mut nodes {
            configure(node, "Cluster.Strategy.Epmd", "[hosts: [node()]]");
        }
        let text = String::from_utf8(doctor.command(&[]).output().unwrap().stdout).unwrap();
        assert!(text.contains("explains: partitioned"), "{text}");
        assert_eq!(
            text.matches("to do: if this is another").count(),
            1,
            "{text}"
        );
    });
}

#[test]
fn a_strategy_stays_text_and_a_search_that_ends_early_is_named() {
    let second = ("two@localhost", COOKIE);
    with_two(second, |doctor, mut nodes| {
        let topology = r#"["a\e[2J\nhealthy": [strategy: Other]]"#;
        nodes[0].value(&format!(
            "Application.put_env(:libcluster, :topologies, {topology})"
        ));
        let report = doctor.report(&["app@localhost"]);
        let seen = report["findings"][0]["seen"].as_str().unwrap();
        assert!(
            seen.contains("healthy") && !seen.contains(char::is_control),
            "{seen}"
        );

        nodes[1].value("Fixture.Discovery.start(Cluster.Strategy.Epmd, hosts: [])");
        nodes[1].value("Supervisor.stop(:discovery)");
        assert_eq!(doctor.finds(&["two@localhost"]), [""; 0]);
        nodes[1]
            .value(r#"for n <- 1..2100, do: Agent.start(fn -> n end, name: :"agent#{n}"); :ok"#);
        assert_eq!(
            doctor.finds(&["two@localhost"]),
            ["hint strategy-unexamined"]
        );
    });
}
