//! No cookie, key or password crosses the network because of a command, and the doctor still
//! compares them.

use std::process::Command;

use beamlink::{Cookie, GossipSecret};
use interop::{BeamNode, Beamlink, Otp};
use serde_json::Value;

use super::relay::RecordingEpmd;
use crate::harness::{
    COOKIE, LONG_LIMIT, Loopback, LoopbackGossip, Report, lists, on_ground, start_strategy,
};

const SECRET: &str = "marker-of-the-gossip-secret";
const VARIABLE: &str = "marker-of-the-unused-variable";
const PAIR_COOKIE: &str = "marker-of-a-cookie-for-one-node";
const PASSWORD: &str = "marker-of-the-database";
const OPTION: &str = "marker-of-an-option-for-kubernetes";
const DICTIONARY: &str = "marker-in-a-process-dictionary";
const ARGUMENT: &str = "marker-on-a-command-line";
const LOGGER: &str = "marker-in-the-logger-configuration";

/// Two connected nodes, and commands whose connections to them are recorded.
struct Recorded {
    nodes: Vec<BeamNode>,
    gossip: LoopbackGossip,
    epmd: RecordingEpmd,
    /// The bytes that must not travel, each with its description.
    markers: Vec<(String, Vec<u8>)>,
    /// The cookie that commands use.
    cookie: &'static str,
    _host: Loopback,
}

fn with_two_nodes(otp: Otp, erl_flags: &str, test: impl FnOnce(Recorded)) {
    on_ground(Loopback::new(&otp, COOKIE, LONG_LIMIT), |host| {
        let options = |name| host.beam_options(name).erl(erl_flags);
        let nodes = BeamNode::start_all(["a@localhost", "b@localhost"].map(options).into());
        let mut nodes = nodes.unwrap();
        assert_eq!(nodes[0].value("Node.connect(:b@localhost)"), "true");
        let texts = [
            COOKIE,
            SECRET,
            VARIABLE,
            PAIR_COOKIE,
            PASSWORD,
            OPTION,
            DICTIONARY,
            ARGUMENT,
            LOGGER,
        ];
        test(Recorded {
            nodes,
            gossip: LoopbackGossip::new(&host),
            epmd: RecordingEpmd::start(host.epmd.port()),
            markers: texts.map(|text| (text.to_owned(), text.into())).into(),
            cookie: COOKIE,
            _host: host,
        });
    });
}

impl Recorded {
    fn on_each(&mut self, code: &str) {
        for node in &mut self.nodes {
            node.value(code);
        }
    }

    /// Adds the keys that Gossip and AuthenticatedGossip derive from `secret` to the markers.
    fn mark_keys_of(&mut self, secret: &str) {
        let salt = "libcluster authenticated gossip v1";
        let extracted = format!(":crypto.mac(:hmac, :sha256, {salt:?}, {secret:?})");
        for key in [
            format!(":crypto.hash(:sha256, {secret:?})"),
            format!(":crypto.mac(:hmac, :sha256, {extracted}, [\"aes-256-gcm\", 1])"),
        ] {
            let hex = self.nodes[0].value(&format!("Base.encode16({key})"));
            let hex = hex.trim_matches('"');
            let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
            self.markers
                .push((key, (0..64).step_by(2).map(byte).collect()));
        }
    }

    /// Puts secrets into each place on the nodes that a careless question would return whole.
    fn plant_markers(&mut self) {
        self.mark_keys_of(SECRET);
        self.mark_keys_of(COOKIE);
        self.on_each(&format!(
            "System.put_env(\"EX_ESDB_CLUSTER_SECRET\", {VARIABLE:?})"
        ));
        self.nodes[0].value(&format!("Node.set_cookie(:b@localhost, :{PAIR_COOKIE:?})"));
        self.nodes[1].value(&format!("Node.set_cookie(:a@localhost, :{PAIR_COOKIE:?})"));
        self.on_each(&format!(
            "Agent.start(fn -> Process.put(:key, {DICTIONARY:?}); \
             {{:gen_udp.open(0, ip: :loopback), \
             Port.open({{:spawn, \"env KEY={ARGUMENT} cat\"}}, [])}} end)"
        ));
        self.on_each(&format!(
            "filter = {{&:logger_filters.domain/2, {{:stop, :equal, [:{LOGGER:?}]}}}}; \
             :ok = :logger.add_primary_filter(:hide, filter); \
             :ok = :logger.set_primary_config(:metadata, %{{password: {LOGGER:?}}})"
        ));
    }

    /// Configures Gossip between two topologies that have other secrets.
    fn configure_topologies(&mut self) {
        let gossip = self.gossip.config(&format!("secret: {SECRET:?}"));
        self.on_each(&format!(
            "Application.put_env(:libcluster, :topologies, \
             db: [strategy: LibclusterPostgres.Strategy, config: [password: {PASSWORD:?}]], \
             app: [strategy: Cluster.Strategy.Gossip, config: {gossip}], \
             pods: [strategy: Cluster.Strategy.Kubernetes, config: [token: {OPTION:?}, \
             kubernetes_selector: \"a=b\", kubernetes_node_basename: \"a\", \
             kubernetes_master: \"127.0.0.1.\", kubernetes_service_account_path: \"/dev/null\"]])"
        ));
        self.on_each(":application.load({:application, :libcluster, vsn: ~c\"3.6.1\"})");
        self.on_each("{:ok, _} = Application.ensure_all_started(:libcluster)");
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = self.gossip.command(words);
        command.env("ERL_EPMD_PORT", self.epmd.port.to_string());
        command.env("RELEASE_COOKIE", self.cookie);
        command
    }

    /// Checks the traffic since the last check.
    #[track_caller]
    fn expect_no_marker(&self, situation: &str) {
        let traffic = self.epmd.take();
        assert!(traffic.len() > 1000, "{situation}: nothing was recorded");
        let contains = |part: &[u8]| traffic.windows(part.len()).any(|window| window == part);
        let has_travelled = |(_, bytes): &&(String, Vec<u8>)| {
            // In a list, the external format puts the tag `a` before each small integer.
            let as_list = Vec::from_iter(bytes.iter().flat_map(|byte| [b'a', *byte]));
            contains(bytes) || contains(&as_list)
        };
        let found = Vec::from_iter(
            self.markers
                .iter()
                .filter(has_travelled)
                .map(|(name, _)| name),
        );
        assert!(found.is_empty(), "{situation}: {found:#?}");
    }

    #[track_caller]
    fn doctor(&self, situation: &str) -> Report {
        let report = Report::of(&mut self.command(&["doctor", "a@localhost", "--listen=1"]));
        self.expect_no_marker(&format!("doctor, {situation}"));
        report
    }

    #[track_caller]
    fn validate(&self, situation: &str) -> String {
        let output = self
            .command(&["validate", "a@localhost", "--expect=2"])
            .output()
            .unwrap();
        self.expect_no_marker(&format!("validate, {situation}"));
        String::from_utf8(output.stdout).unwrap()
    }

    /// Checks that both commands let no marker travel, and that the doctor has read the gossip
    /// settings of both nodes in `origin`.
    #[track_caller]
    fn expect_settings(&self, situation: &str, origin: &str, secret: Option<&str>) {
        let report = self.doctor(situation).0;
        for node in ["a@localhost", "b@localhost"] {
            let facts = facts_of(&report, node);
            let gossip = &facts["gossip"];
            assert_eq!(gossip["origin"], origin, "{situation}: {facts:#}");
            assert_eq!(gossip["port"], self.gossip.port, "{situation}: {facts:#}");
            assert_eq!(
                gossip["secret"].as_str(),
                secret.map(fingerprint).as_deref()
            );
            let variable = &facts["environment"]["EX_ESDB_CLUSTER_SECRET"];
            assert_eq!(*variable, fingerprint(VARIABLE));
        }
        assert_eq!(seen(&report, "node-unexamined"), "", "{situation}");
        let said = self.validate(situation);
        assert!(said.contains("gossip") && !said.contains("say"), "{said}");
    }

    /// Suspends each node's Gossip, which then does not even answer the messages of `:sys`.
    fn suspend_gossip(&mut self) {
        self.on_each(
            "[{_, top, _, _}] = Supervisor.which_children(:discovery); \
             [{_, gossip, _, _}] = Supervisor.which_children(top); \
             Agent.start(fn -> :erlang.suspend_process(gossip) end)",
        );
    }

    fn has_loaded_crypto(&mut self) -> bool {
        self.nodes[0].value(":erlang.module_loaded(:crypto)") == "true"
    }

    fn unload_crypto(&mut self) {
        self.nodes[0].value(":code.delete(:crypto); :code.purge(:crypto)");
        assert!(!self.has_loaded_crypto());
    }

    /// Fills the first node's table of 65,536 atoms, until about `free` are left.
    fn leave_free_atoms(&mut self, free: u32) {
        // The first round also loads the modules that filling needs.
        for free in [10_000, free] {
            self.nodes[0].value(&format!(
                "Enum.each(:erlang.system_info(:atom_count)..(65_536 - {free}), \
                 &:erlang.binary_to_atom(Integer.to_string(&1)))"
            ));
        }
    }

    /// Gives the first node another cookie for the second, and a configured gossip secret.
    fn give_secrets_to_first_node(&mut self) {
        self.nodes[0].value(&format!("Node.set_cookie(:b@localhost, :{PAIR_COOKIE:?})"));
        self.nodes[0].value(&format!(
            "System.put_env(\"EX_ESDB_CLUSTER_SECRET\", {VARIABLE:?}); \
             :application.load({{:application, :libcluster, vsn: ~c\"3.6.1\"}}); \
             {{:ok, _}} = Application.ensure_all_started(:libcluster)"
        ));
    }

    /// Checks that both commands call these secrets unknown for `cause`, and lose nothing else.
    #[track_caller]
    fn expect_unknown(&mut self, cause: &str) {
        let report = self.doctor(cause).0;
        let unexamined = seen(&report, "node-unexamined");
        let topics = "its cookies for other nodes or its gossip settings or its variable";
        assert!(unexamined.contains(topics), "{unexamined}");
        assert!(unexamined.contains(cause), "{unexamined}");
        assert_eq!(seen(&report, "cookie-mismatch"), "");
        let facts = facts_of(&report, "a@localhost");
        assert!(
            facts["gossip"].is_null() && facts["otp"].is_string(),
            "{facts:#}"
        );
        assert_eq!(facts["nodes"][0], "b@localhost");
        let said = self.validate(cause);
        assert!(said.contains(cause), "{said}");
        assert!(said.ends_with("valid in what was examined\n"), "{said}");
        assert!(!self.has_loaded_crypto());
    }
}

fn fingerprint(secret: &str) -> String {
    GossipSecret::new(secret).to_string()
}

fn facts_of<'a>(report: &'a Value, name: &str) -> &'a Value {
    let mut nodes = report["nodes"].as_array().unwrap().iter();
    &nodes.find(|node| node["node"] == name).unwrap()["facts"]
}

/// Returns what the findings with this code have seen.
fn seen(report: &Value, code: &str) -> String {
    let findings = report["findings"].as_array().unwrap().iter();
    let findings = findings.filter(|finding| finding["code"] == code);
    findings
        .flat_map(|finding| finding["seen"].as_str())
        .collect()
}

/// `doctor` and `validate` made each node send its cookie and the whole state of its strategy.
#[test]
fn no_command_lets_a_secret_of_healthy_nodes_travel() {
    for otp in Otp::each() {
        on_ground(otp, |otp| {
            with_two_nodes(otp, "", |mut ground| {
                ground.plant_markers();
                for (strategy, secret) in [
                    ("AuthenticatedGossip", None),
                    ("AuthenticatedGossip", Some(SECRET)),
                    ("Gossip", Some(SECRET)),
                ] {
                    let option = secret.map(|secret| format!("secret: {secret:?}"));
                    let config = ground.gossip.config(&option.unwrap_or_default());
                    for node in &mut ground.nodes {
                        start_strategy(node, strategy, &config);
                    }
                    ground.expect_settings(strategy, "process", secret);
                }

                let inspect = ["inspect", "a@localhost", "--all"];
                let output = ground.command(&inspect).output().unwrap();
                assert!(matches!(output.status.code(), Some(0 | 1)), "{output:?}");
                ground.expect_no_marker("inspect");

                ground.nodes[0].value(":logger.set_primary_config(:level, :info)");
                let logs = ["logs", "a@localhost", "--level=debug", "--timeout=5s"];
                let output = ground.command(&logs).output().unwrap();
                let stderr = String::from_utf8_lossy(&output.stderr);
                assert!(stderr.contains("discards debug"), "{output:?}");
                ground.expect_no_marker("logs --level");

                // Without heartbeats no node dials the guest, so all connections are recorded.
                let join = ground.gossip.join(&["--no-gossip", "--peer=a@localhost"]);
                let guest =
                    Beamlink::start(join.env("ERL_EPMD_PORT", &ground.epmd.port.to_string()));
                for node in &mut ground.nodes {
                    lists(node, "zz_maint_beamlink@localhost", LONG_LIMIT);
                }
                guest.terminate();
                ground.expect_no_marker("join");
            });
        });
    }
}

/// The doctor read all topologies then, and with them the password of a database.
#[test]
fn no_other_topology_travels_if_gossip_is_busy_or_only_configured() {
    on_ground(Otp::chosen(), |otp| {
        with_two_nodes(otp, "", |mut ground| {
            ground.plant_markers();
            ground.configure_topologies();
            ground.expect_settings("only configured", "application", Some(SECRET));

            let config = ground.gossip.config(&format!("secret: {SECRET:?}"));
            for node in &mut ground.nodes {
                start_strategy(node, "Gossip", &config);
            }
            ground.suspend_gossip();
            ground.expect_settings("busy", "application", Some(SECRET));
        });
    });
}

/// The doctor said that such a node runs both strategies, and `validate` that it does not gossip.
#[test]
fn a_busy_gossip_without_a_stored_topology_is_unknown() {
    on_ground(Otp::chosen(), |otp| {
        with_two_nodes(otp, "", |mut ground| {
            let config = ground.gossip.config(&format!("secret: {SECRET:?}"));
            for node in &mut ground.nodes {
                start_strategy(node, "Gossip", &config);
            }
            ground.suspend_gossip();
            let report = ground.doctor("busy").0;
            let facts = facts_of(&report, "a@localhost");
            assert!(facts["gossips"] == true && facts["gossip"].is_null());
            assert_eq!(seen(&report, "gossip-strategy-differs"), "");
            let said = ground.validate("busy");
            assert!(said.contains("its gossip settings got no answer"), "{said}");
            assert!(said.ends_with("valid in what was examined\n"), "{said}");
        });
    });
}

/// The doctor faulted such a node even if it had no secret to tell.
#[test]
fn the_cookie_nocookie_is_no_fault_and_no_key() {
    for otp in Otp::each() {
        on_ground(otp, |otp| {
            with_two_nodes(otp, "", |mut ground| {
                ground.unload_crypto();
                ground.on_each("Node.set_cookie(:nocookie)");
                ground.cookie = "nocookie";
                ground.doctor("no secret").is_healthy().unwrap();
                ground.give_secrets_to_first_node();
                ground.expect_unknown("cookie is nocookie");
            });
        });
    }
}

#[test]
fn a_node_loads_crypto_only_for_a_secret_and_without_it_the_secret_is_unknown() {
    for otp in Otp::each() {
        on_ground(otp, |otp| {
            with_two_nodes(otp, "", |mut ground| {
                ground.unload_crypto();
                ground.doctor("one cookie").is_healthy().unwrap();
                ground.validate("one cookie");
                assert!(!ground.has_loaded_crypto());

                ground.give_secrets_to_first_node();
                let report = ground.doctor("two cookies").0;
                let (ours, theirs) = (Cookie::new(PAIR_COOKIE), Cookie::new(COOKIE));
                let mismatch = format!("the cookie {ours} for b@localhost, which uses {theirs}");
                assert!(
                    seen(&report, "cookie-mismatch").contains(&mismatch),
                    "{report:#}"
                );

                ground.nodes[0].value("true = :code.del_path(:crypto)");
                ground.unload_crypto();
                ground.expect_unknown("cannot use OTP's crypto");
            });
        });
    }
}

/// Loading `crypto` creates hundreds of atoms, and a full table stops the node.
#[test]
fn a_node_with_few_free_atoms_does_not_load_crypto() {
    on_ground(Otp::chosen(), |otp| {
        with_two_nodes(otp, "+t 65536", |mut ground| {
            ground.give_secrets_to_first_node();
            // The first run creates the atoms of our other questions.
            ground.doctor("many free atoms");
            ground.unload_crypto();
            ground.leave_free_atoms(1_500);
            ground.expect_unknown("too few free atoms");
        });
    });
}

/// The doctor's other questions load modules, which need the remaining atoms.
#[test]
fn a_node_with_few_free_atoms_does_not_get_those_of_the_script() {
    on_ground(Otp::chosen(), |otp| {
        with_two_nodes(otp, "+t 65536", |mut ground| {
            let has_atom = "is_atom(String.to_existing_atom(\"configured_gossip\"))";
            assert!(ground.nodes[0].ask(has_atom).is_err());
            ground.leave_free_atoms(1_900);
            let unexamined = seen(&ground.doctor("first visit").0, "node-unexamined");
            assert!(unexamined.contains("too few free atoms"), "{unexamined}");
            assert!(ground.nodes[0].ask(has_atom).is_err());
            assert_eq!(ground.nodes[0].value("1 + 1"), "2");
            assert_eq!(ground.nodes[1].value(has_atom), "true");
        });
    });
}

/// The handshake takes a cookie in Latin-1, and so must the key.
#[test]
fn a_cookie_that_is_not_ascii_opens_the_answers() {
    on_ground(Otp::chosen(), |otp| {
        with_two_nodes(otp, "", |mut ground| {
            ground.give_secrets_to_first_node();
            ground.on_each("Node.set_cookie(List.to_atom([?g, ?r, 246, 223, ?e, ?r]))");
            let mut doctor = ground.command(&["doctor", "a@localhost", "--only=nodes"]);
            let report = Report::of(doctor.env("RELEASE_COOKIE", "größer")).0;
            let variable = &facts_of(&report, "a@localhost")["environment"];
            assert_eq!(variable["EX_ESDB_CLUSTER_SECRET"], fingerprint(VARIABLE));
        });
    });
}
