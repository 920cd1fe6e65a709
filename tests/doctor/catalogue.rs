//! Set-ups that work. `doctor`, `validate` and the page must report no fault in them, and the
//! doctor no hint but the expected ones. `eventstore::catalogue` has those with a store.

use std::path::Path;

use interop::{BeamNode, Beamlink, Program};
use serde_json::Value;

use crate::harness::{COOKIE, LONG_LIMIT, Network, Report, on_ground, ready};
use crate::http::client::{PORT, wait_cluster};

/// The commands and the page, on the last host of a network.
pub(crate) struct Observers<'a> {
    network: &'a Network,
    node: String,
    flags: &'a [&'a str],
    _page: Beamlink,
}

impl<'a> Observers<'a> {
    /// `flags` are those with which all commands find the cluster of `node`.
    pub(crate) fn new(
        network: &'a Network,
        node: &str,
        flags: &'a [&'a str],
        ticktime: u32,
    ) -> Observers<'a> {
        let at = network.hosts.len() - 1;
        let name = match node.contains('.') {
            true => format!("zz_maint_page@{}", network.address(at)),
            false => network.guest(at),
        };
        let page = network.beamlink(at).args(flags).env("BEAMLINK_NAME", &name);
        let page = page.env("BEAMLINK_NET_TICKTIME", &ticktime.to_string());
        Observers {
            network,
            node: node.to_owned(),
            flags,
            _page: ready(page.args(&[node, "--no-gossip", "--http", PORT])),
        }
    }

    /// Checks a cluster of `count` members. `hints` are the sorted codes of all true hints.
    #[track_caller]
    pub(crate) fn find_no_fault(&self, title: &str, count: usize, listen: &str, hints: &[&str]) {
        let at = self.network.hosts.len() - 1;
        wait_cluster(&self.network.hosts[at], |page| {
            let nodes = page["nodes"].as_array().unwrap().iter();
            let up = nodes.filter(|node| node["state"] == "up" && node["own"] != true);
            let mut findings = page["findings"].as_array().unwrap().iter();
            up.count() == count && findings.all(|finding| finding["severity"] != "fault")
        });
        let command = |words: &[&str]| {
            let mut command = self.network.command(at, words);
            command.arg(&self.node).args(self.flags);
            command.env("RELEASE_COOKIE", COOKIE);
            command
        };
        let report = Report::of(&mut command(&["doctor", "--listen", listen])).0;
        let findings = report["findings"].as_array().unwrap();
        let mut codes = Vec::from_iter(
            findings
                .iter()
                .filter_map(|finding| finding["code"].as_str()),
        );
        codes.sort_unstable();
        assert_eq!(codes, hints, "{title}: {findings:#?}");
        assert_eq!(report["verdict"], "healthy", "{title}: {findings:#?}");
        let validate = command(&["validate", "--expect", &count.to_string()]).output();
        let validate = validate.unwrap();
        assert!(validate.status.success(), "{title}: {validate:?}");
    }
}

const KUBERNETES: &str = r#"start(Strategy.Kubernetes, kubernetes_selector: "app=shop",
    kubernetes_node_basename: "app", kubernetes_ip_lookup_mode: "#;
const DNS_POLL: &str = r#"start(Strategy.DNSPoll, query: "app.internal", node_basename: "app")"#;

/// Returns the title of each set-up, the code that both nodes run for it, and its hints. The code
/// has the nodes' addresses in `a` and `b`, and their names in `hosts`.
fn set_ups() -> Vec<(&'static str, String, &'static [&'static str])> {
    let pods = |third: &str| {
        let pods = format!(r#"[{{a, "Running"}}, {{b, "Running"}}, {{"172.20.9.9", {third}}}]"#);
        format!("KubernetesApi.pods({pods}); {KUBERNETES} :pods)")
    };
    let endpoints = r#"KubernetesApi.endpoints([a, b], ["172.20.9.9"])"#;
    let old = r#":application.load({:application, :libcluster, vsn: ~c"3.2.2"})"#;
    vec![
        ("nodes that were connected by hand", ":ok".into(), &[]),
        (
            "Epmd with a timeout",
            "start(Strategy.Epmd, hosts: hosts, timeout: 1_000)".into(),
            &[],
        ),
        (
            "Epmd as libcluster's README has it",
            "start(Strategy.Epmd, hosts: hosts)".into(),
            &["strategy-never-retries"],
        ),
        (
            "Epmd with a list from a variable that ends in a comma",
            r#"start(Strategy.Epmd, hosts: hosts ++ [:""], timeout: 1_000)"#.into(),
            &[],
        ),
        (
            "Epmd with one seed",
            "start(Strategy.Epmd, hosts: [hd(hosts)], timeout: 1_000)".into(),
            &["strategy-lists-nobody"],
        ),
        (
            "ErlangHosts",
            r#"write_hosts("'#{a}'. '#{b}'. "); start(Strategy.ErlangHosts, timeout: 1_000)"#
                .into(),
            &[],
        ),
        ("DNSPoll", DNS_POLL.into(), &[]),
        (
            "a headless service",
            r#"start(Strategy.Kubernetes.DNS, service: "app.internal", application_name: "app")"#
                .into(),
            &[],
        ),
        (
            "dns_cluster",
            r#"start(DNSCluster, query: "app.internal", interval: 1_000)"#.into(),
            &[],
        ),
        (
            "dns_cluster that has stopped, on nodes that were connected otherwise",
            "Supervisor.stop(:discovery)".into(),
            &[],
        ),
        (
            "endpoints with a pod that is not ready",
            format!("{endpoints}; {KUBERNETES} :endpoints)"),
            &[],
        ),
        ("the pod of a finished job", pods(r#""Succeeded""#), &[]),
        ("the pod of a failed job", pods(r#""Failed""#), &[]),
        ("a pod that is being deleted", pods(":deleted"), &[]),
        (
            "DNSPoll of libcluster 3.2",
            format!("Application.unload(:libcluster); {old}; {DNS_POLL}"),
            &["strategy-never-retries"],
        ),
    ]
}

/// Announces a node that is gone, as the hidden node of a `join` is after a moment.
const HEARTBEATS: &str = r#"{:ok, socket} = :gen_udp.open(0)
    heartbeat = ["heartbeat::", :erlang.term_to_binary(%{node: :"remsh16@#{a}"})]
    send = fn _ -> :gen_udp.send(socket, {233, 252, 1, 32}, 45892, heartbeat) end
    spawn(fn -> Enum.each(Stream.interval(300), send) end)"#;

fn name_server(network: &Network) -> Program {
    let records = [0, 1].map(|at| format!("--host-record=app.internal,{}", network.address(at)));
    serve_names(network, &records)
}

/// Runs dnsmasq with these flags on the third host, as the name server of all hosts.
pub(crate) fn serve_names(network: &Network, records: &[String]) -> Program {
    let line = format!(
        "exec dnsmasq --keep-in-foreground --log-facility=- --conf-file=/dev/null --pid-file= \
         --user=root --no-resolv --no-hosts --local=/#/ {} 2>&1",
        records.join(" ")
    );
    let server = Program::start(
        Path::new("sh"),
        Some(&network.hosts[2]),
        &["-c", &line],
        &[],
    );
    server.wait_line(LONG_LIMIT, |line| line.contains("started"));
    for host in &network.hosts {
        host.set_name_server(network.address(2), "internal");
    }
    server
}

/// Adds a node to the two members and the page, and stops it while `doctor --watch` runs.
fn scale_down(network: &Network, observers: &Observers<'_>) {
    let name = format!("extra@{}", network.address(1));
    let mut extra = BeamNode::start(network.named(&name, 1)).unwrap();
    extra.value(&format!("true = Node.connect(:{:?})", observers.node));
    // `global` connects the second member only later, and until then an edge is missing.
    extra.value(&format!(
        r#":pong = Node.ping(:"app@{}")"#,
        network.address(1)
    ));
    let watch = Program::start(
        Path::new(env!("CARGO_BIN_EXE_beamlink")),
        network.hosts.last(),
        &["doctor", &observers.node, "--watch", "--listen", "0.1"],
        &[("RELEASE_COOKIE", COOKIE)],
    );
    watch.wait_line(LONG_LIMIT, |line| line.contains("4 of 4"));
    extra.value(":init.stop()");
    watch.wait_line(LONG_LIMIT, |line| line.contains("3 of 3"));
    assert!(!watch.output().contains("FAULT"), "{}", watch.output());
}

#[test]
#[ignore = "system"]
fn no_fault_is_found_in_a_cluster_that_works() {
    let network = interop::installed("dnsmasq")
        .and_then(|_| Network::without_epmd(&["a", "b", "ops"])?.with_epmds(2));
    on_ground(network, |network| {
        let _name_server = name_server(&network);
        let [a, b] = [0, 1].map(|at| network.address(at));
        let options = [(a, 0), (b, 1)].map(|(ip, at)| network.named(&format!("app@{ip}"), at));
        let mut nodes = BeamNode::start_all(options.into()).unwrap();
        let observers = Observers::new(&network, nodes[0].name(), &[], 60);
        let has_no_process = "Code.ensure_loaded?(Cluster.Strategy.Epmd) and \
            not function_exported?(Cluster.Strategy.Epmd, :init, 1)";
        let is_epmd_outdated = nodes[0].value(has_no_process) == "true";
        let mut set_up = |code: &str| {
            let code = format!(
                "import Fixture.Discovery, warn: false; alias Cluster.Strategy, warn: false; \
                 alias Fixture.KubernetesApi, warn: false; {{a, b}} = {{{a:?}, {b:?}}}; \
                 hosts = [:\"app@#{{a}}\", :\"app@#{{b}}\"]; Enum.each(hosts, &Node.connect/1); {}",
                code.replace(",\n", ", ").replace('\n', "; ")
            );
            for node in &mut nodes {
                node.value(&code);
                node.wait_until(
                    ":persistent_term.get(Fixture.Discovery, true)",
                    "true",
                    LONG_LIMIT,
                );
            }
        };
        for (title, code, hints) in set_ups() {
            set_up(&code);
            let mut hints = hints.to_vec();
            if is_epmd_outdated && title.starts_with("Epmd") {
                hints.push("strategy-never-retries");
                hints.dedup();
            }
            observers.find_no_fault(title, 2, "0.1", &hints);
        }
        scale_down(&network, &observers);
        set_up(r#"start(Strategy.Gossip, multicast_addr: "233.252.1.32", broadcast_only: false)"#);
        observers.find_no_fault("Gossip", 2, "4.7", &[]);
        set_up(HEARTBEATS);
        observers.find_no_fault("a `join` that has just started", 2, "4.7", &[]);
    });
}

/// Returns the severity and the code of each finding in a report.
pub(crate) fn codes(report: &Value) -> Vec<String> {
    let findings = report["findings"].as_array().unwrap().iter();
    let shown = |finding: &Value| format!("{} {}", finding["severity"], finding["code"]);
    Vec::from_iter(findings.map(|finding| shown(finding).replace('"', "")))
}
