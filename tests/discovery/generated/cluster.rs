//! Builds the cluster of a case, with or without its fault.

use std::path::Path;

use interop::{BeamNode, BeamOptions, Bridge, Missing, Otp, Program};

use super::case::{Case, Fault, Names, Strategy};
use crate::discovery::ground::{LIMIT, NameServer};
use crate::harness::{COOKIE, Network, SECRET};

/// Three members, and a host for the name server and for those who join.
const HOSTS: [&str; 4] = ["a", "b", "c", "ops"];
pub(super) const MEMBERS: usize = 3;
const PORT: &str = "9100";
pub(super) const STARTED: &str = "Fixture.Discovery.started?()";
const SERVICE: &str = "app.default.svc.internal";

pub(super) struct Cluster {
    pub(super) case: Case,
    /// The fault that the cluster has now.
    fault: Option<Fault>,
    uses_broadcast: bool,
    pub(super) nodes: Vec<BeamNode>,
    _stranger: Option<Program>,
    _name_server: NameServer,
    pub(super) network: Network,
}

impl Cluster {
    pub(super) fn start(otp: &Otp, case: Case) -> Result<Cluster, Missing> {
        let network = Network::on(otp.clone(), Bridge::ipv6(&HOSTS)?);
        let network = network.with_epmds(if case.has_epmd { HOSTS.len() } else { 0 })?;
        let mut records = Vec::new();
        for (at, host) in HOSTS.iter().enumerate() {
            for address in &addresses(&case, at)[2..] {
                let prefix = if address.contains(':') {
                    "64 nodad"
                } else {
                    "24"
                };
                run(
                    &network,
                    at,
                    &format!("ip addr add dev eth0 {address}/{prefix}"),
                );
            }
            if at < MEMBERS {
                let record = |address| format!("--host-record={SERVICE},{address}");
                records.extend(addresses(&case, at).iter().map(record));
                records.push(format!("--srv-host={SERVICE},{host}.internal,1"));
            }
        }
        let stranger = case.has_stranger.then(|| {
            let flags = "+S 1 -sname broker@localhost -setcookie another -noinput \
                +sbwt none +sbwtdcpu none +sbwtdio none -eval erlang:display(up).";
            let flags: Vec<&str> = flags.split(' ').collect();
            let host = Some(&network.hosts[0]);
            let stranger = Program::start(Path::new("erl"), host, &flags, &[("HOME", "/")]);
            stranger.wait_line(LIMIT, |line| line.starts_with("up"));
            stranger
        });
        let mut cluster = Cluster {
            case,
            fault: case.fault,
            uses_broadcast: false,
            nodes: Vec::new(),
            _stranger: stranger,
            _name_server: NameServer::start(&network.hosts[MEMBERS], &records)?,
            network,
        };
        cluster.set_up_network();
        let options = (0..MEMBERS).map(|at| cluster.options(at));
        cluster.nodes = BeamNode::start_all(options.collect())?;
        cluster.start_strategies();
        Ok(cluster)
    }

    /// Does what the remedy for the fault says.
    pub(super) fn cure(&mut self) {
        let fault = self.fault.take();
        self.uses_broadcast = fault == Some(Fault::Multicast);
        let is_renamed =
            fault == Some(Fault::Basename) && self.case.strategy == Strategy::DnsCluster;
        match fault {
            _ if is_renamed || matches!(fault, Some(Fault::Cookie | Fault::Secret)) => {
                self.nodes.pop().unwrap().stop();
                let node = self.boot(MEMBERS - 1);
                self.nodes.push(node);
            }
            Some(Fault::Basename | Fault::Multicast) => self.start_strategies(),
            _ => self.set_up_network(),
        }
    }

    /// Starts a node with the settings of the members on the host `at`.
    pub(super) fn boot(&self, at: usize) -> BeamNode {
        let mut node = BeamNode::start(self.options(at)).unwrap();
        node.value(&self.strategy(at));
        node
    }

    /// Lets the members resolve the host name of `join`, as they resolve that of a new BEAM. The
    /// namespaces all have the host name of this machine.
    pub(super) fn resolve_guest(&self) {
        let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap();
        let (short, guest) = (
            name.split(['.', '\n']).next().unwrap(),
            self.address(MEMBERS),
        );
        let all = String::from_iter((0..HOSTS.len()).map(|at| self.line_of_hosts(at)));
        for host in &self.network.hosts[..MEMBERS] {
            host.set_hosts(&format!("127.0.0.1 localhost\n{all}{guest} {short}\n"));
        }
    }

    fn line_of_hosts(&self, at: usize) -> String {
        format!("{} {1}.internal {1}\n", self.address(at), HOSTS[at])
    }

    pub(super) fn name(&self, at: usize) -> String {
        let is_odd = self.has(Fault::Basename) && self.case.strategy == Strategy::DnsCluster;
        let base = if is_odd && at == MEMBERS - 1 {
            "shop"
        } else {
            "app"
        };
        format!("{base}@{}", self.host(at))
    }

    fn host(&self, at: usize) -> String {
        match self.case.names {
            Names::Short => HOSTS[at].to_owned(),
            Names::Long => format!("{}.internal", HOSTS[at]),
            Names::Address => self.address(at),
        }
    }

    fn address(&self, at: usize) -> String {
        addresses(&self.case, at).swap_remove(self.case.is_ipv6.into())
    }

    fn has(&self, fault: Fault) -> bool {
        self.fault == Some(fault)
    }

    fn set_up_network(&self) {
        for (at, host) in self.network.hosts.iter().enumerate() {
            let resolves = at == MEMBERS || !self.has(Fault::Resolver);
            let known = (0..HOSTS.len()).filter(|other| resolves || *other == at);
            host.set_hosts(&format!(
                "127.0.0.1 localhost\n{}",
                String::from_iter(known.map(|at| self.line_of_hosts(at)))
            ));
            let server = if resolves {
                self.network.address(MEMBERS)
            } else {
                "127.0.0.1"
            };
            host.set_name_server(server, "internal");
            let (own, mut rules) = (self.network.address(at), Vec::new());
            for program in ["iptables", "ip6tables"]
                .into_iter()
                .filter(|_| at < MEMBERS)
            {
                rules.push(format!("{program} -F INPUT"));
                if self.has(Fault::ClosedPort) {
                    rules.push(format!(
                        "{program} -A INPUT -i eth0 -p tcp --dport {PORT} -j DROP"
                    ));
                }
            }
            if self.has(Fault::Multicast) {
                rules.push(format!(
                    "iptables -A INPUT ! -s {own} -d 224.0.0.0/4 -j DROP"
                ));
            }
            if self.has(Fault::CutLink) && matches!(at, 1 | 2) {
                for other in addresses(&self.case, 3 - at) {
                    let program = if other.contains(':') {
                        "ip6tables"
                    } else {
                        "iptables"
                    };
                    rules.push(format!("{program} -A INPUT -s {other} -j DROP"));
                }
            }
            rules.iter().for_each(|rule| run(&self.network, at, rule));
        }
    }

    fn options(&self, at: usize) -> BeamOptions<'_> {
        let protocol = if self.case.is_ipv6 {
            "inet6_tcp"
        } else {
            "inet_tcp"
        };
        let port = match self.case.has_epmd {
            true => format!("-kernel inet_dist_listen_min {PORT}"),
            false => format!("-erl_epmd_port {PORT}"),
        };
        let mut options = self.network.named(&self.name(at), at);
        if self.has(Fault::Cookie) && at == MEMBERS - 1 {
            options.cookie = "odd".to_owned();
        }
        let flags = format!("+S 1 -proto_dist {protocol} -start_epmd false {port}");
        options.erl(&flags).env("CLUSTER_DOMAIN", "internal")
    }

    fn start_strategies(&mut self) {
        for at in 0..MEMBERS {
            let start = self.strategy(at);
            self.nodes[at].value(&start);
        }
        // On the others, ErlangHosts waits for two minutes if a link is cut.
        self.nodes[0].wait_until(STARTED, "true", LIMIT);
    }

    /// Returns the code that starts the strategy of the node on the host `at`.
    fn strategy(&self, at: usize) -> String {
        let base = if self.has(Fault::Basename) {
            "shop"
        } else {
            "app"
        };
        let hosts = (0..MEMBERS).map(|at| self.host(at));
        let (every, mut before) = ("polling_interval: 1_000", String::new());
        let (module, config) = match self.case.strategy {
            Strategy::Gossip => {
                let is_odd = self.has(Fault::Secret) && at == MEMBERS - 1;
                let mut config = format!("secret: {:?}", if is_odd { "odd" } else { SECRET });
                if self.uses_broadcast {
                    config += ", broadcast_only: true, multicast_addr: \"255.255.255.255\"";
                }
                ("Cluster.Strategy.Gossip", config)
            }
            Strategy::Epmd => {
                let names = String::from_iter(hosts.map(|host| format!(":\"{base}@{host}\",")));
                (
                    "Cluster.Strategy.Epmd",
                    format!("hosts: [{names}], timeout: 1_000"),
                )
            }
            Strategy::ErlangHosts => {
                let file = String::from_iter(hosts.map(|host| format!("'{host}'. ")));
                before = format!("Fixture.Discovery.write_hosts({file:?}); ");
                ("Cluster.Strategy.ErlangHosts", "timeout: 1_000".to_owned())
            }
            Strategy::DnsPoll => (
                "Cluster.Strategy.DNSPoll",
                format!("query: {SERVICE:?}, node_basename: {base:?}, {every}"),
            ),
            Strategy::KubernetesDns => (
                "Cluster.Strategy.Kubernetes.DNS",
                format!("service: {SERVICE:?}, application_name: {base:?}, {every}"),
            ),
            Strategy::KubernetesSrv => (
                "Cluster.Strategy.Kubernetes.DNSSRV",
                format!(
                    r#"service: "app", namespace: "default", application_name: {base:?}, {every}"#
                ),
            ),
            Strategy::DnsCluster => ("DNSCluster", format!("query: {SERVICE:?}, interval: 1_000")),
        };
        format!("{before}Fixture.Discovery.start({module}, [{config}])")
    }

    /// Returns the variables that the members share.
    pub(super) fn variables(&self) -> Vec<(&'static str, &'static str)> {
        let mut variables = vec![("RELEASE_COOKIE", COOKIE)];
        if self.case.strategy == Strategy::Gossip {
            variables.push(("BEAMLINK_SECRET", SECRET));
        }
        if self.uses_broadcast {
            variables.push(("BEAMLINK_MULTICAST_ADDR", "255.255.255.255"));
        }
        if !self.case.has_epmd {
            variables.push(("ERL_DIST_PORT", PORT));
        }
        variables
    }

    /// Returns the flags that give `join` the strategy of the members.
    pub(super) fn discovery(&self) -> Vec<String> {
        let hosts: Vec<String> = (0..MEMBERS).map(|at| self.host(at)).collect();
        match self.case.strategy {
            Strategy::Gossip => Vec::new(),
            Strategy::Epmd => hosts.iter().map(|it| format!("--peer=app@{it}")).collect(),
            Strategy::ErlangHosts => vec![format!("--discover=hosts={}", hosts.join(","))],
            Strategy::KubernetesSrv => vec![format!("--discover=srv={SERVICE}")],
            _ => vec![format!("--discover=dns={SERVICE}")],
        }
    }
}

/// Returns the IPv4 and the IPv6 address of the host `at`, for each of its networks.
fn addresses(case: &Case, at: usize) -> Vec<String> {
    let networks = ["172.20.0.", "fd00:20::", "10.77.0.", "fd00:77::"];
    let networks = &networks[..if case.has_two_networks { 4 } else { 2 }];
    networks
        .iter()
        .map(|it| format!("{it}{}", at + 2))
        .collect()
}

fn run(network: &Network, at: usize, line: &str) {
    let (program, arguments) = line.split_once(' ').unwrap();
    let mut command = network.hosts[at].command(program);
    let output = command.args(arguments.split(' ')).output().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
}
