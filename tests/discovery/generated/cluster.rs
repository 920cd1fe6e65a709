//! Builds the cluster of a case, with or without its fault.

use std::ops::Range;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use interop::{BeamNode, BeamOptions, Bridge, Missing, Otp, Program};

use super::case::{Case, Fault, Names, Strategy};
use crate::discovery::ground::{LIMIT, NameServer};
use crate::harness::{COOKIE, Network, SECRET};

/// The hosts of three members, the guest, the control, and the name server and the pods.
pub(super) const HOSTS: [&str; 6] = ["a", "b", "c", "ops", "control", "services"];
pub(super) const MEMBERS: usize = 3;
pub(super) const GUEST: usize = 3;
pub(super) const CONTROL: usize = 4;
const SERVICES: usize = 5;
const PODS: usize = 60;
const PORT: &str = "9100";
pub(super) const STARTED: &str = "Fixture.Discovery.started?()";
const SERVICE: &str = "app.default.svc.internal";

pub(super) struct Cluster {
    pub(super) case: Case,
    /// The fault that the cluster has now.
    fault: Option<Fault>,
    uses_broadcast: bool,
    /// The cookie of the nodes that start from now on.
    pub(super) cookie: &'static str,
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
            cookie: COOKIE,
            nodes: Vec::new(),
            _stranger: stranger,
            _name_server: NameServer::start(&network.hosts[SERVICES], &records)?,
            network,
        };
        cluster.set_up_network();
        cluster.separate_guest_and_control();
        cluster.nodes = boot((0..MEMBERS).map(|at| cluster.options(at)).collect());
        cluster.start_strategies();
        Ok(cluster)
    }

    /// Stops the strategy and the distribution of these members. To other nodes that is the same
    /// as an exit, but the return takes much less processor time than a boot, whose duration would
    /// also hide how long the guest takes.
    pub(super) fn stop_members(&mut self, members: Range<usize>) {
        for stop in ["Fixture.Discovery.stop()", "Fixture.Distribution.stop()"] {
            for node in &mut self.nodes[members.clone()] {
                node.value(stop);
            }
        }
    }

    /// Starts what [`Cluster::stop_members`] has stopped.
    pub(super) fn start_members(&mut self, members: Range<usize>) {
        for at in members {
            let (name, cookie, strategy) = (self.name(at), self.cookie, self.strategy(at));
            let restart = format!("Fixture.Distribution.restart({name:?}, :{cookie})");
            self.nodes[at].value(&format!("{restart}; {strategy}"));
        }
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
                let mut node = self.boot(MEMBERS - 1);
                node.value(&self.strategy(MEMBERS - 1));
                self.nodes.push(node);
            }
            Some(Fault::Basename | Fault::Multicast) => self.start_strategies(),
            _ => self.set_up_network(),
        }
    }

    /// Starts a node with the settings of the members on the host `at`, without their strategy.
    pub(super) fn boot(&self, at: usize) -> BeamNode {
        boot(vec![self.options(at)]).remove(0)
    }

    /// Lets sixty nodes connect to `peers` one after the other, and leave for good. Their addresses
    /// then drop every packet, as those of deleted pods do.
    pub(super) fn lose_pods(&self, peers: &[String]) -> Result<(), String> {
        // That host is no router, so it drops what it should forward.
        let pods = if self.case.is_ipv6 {
            "fd00:21::/64"
        } else {
            "172.21.0.0/24"
        };
        let route = format!("ip route add {pods} via {}", self.address(SERVICES));
        for at in 0..SERVICES {
            run(&self.network, at, &route);
        }
        let names = Vec::from_iter((0..PODS).map(|at| match self.case.names {
            Names::Short => format!("app@pod{at}"),
            Names::Long => format!("app@pod{at}.internal"),
            Names::Address => format!("app@{}", self.address_of_pod(at)),
        }));
        // Otherwise the `global` of a pod that stops would make the members disconnect each other.
        let options = self.options(SERVICES).erl("-connect_all false");
        let mut pod = boot(vec![options]).remove(0);
        let failed = pod.value(&format!(
            "Fixture.Distribution.come_and_go({names:?}, {peers:?})"
        ));
        match &*failed {
            "[]" => Ok(()),
            _ => Err(format!("these pods could not connect: {failed}")),
        }
    }

    fn address_of_pod(&self, at: usize) -> String {
        let network = if self.case.is_ipv6 {
            "fd00:21::"
        } else {
            "172.21.0."
        };
        format!("{network}{}", at + 1)
    }

    /// Makes the guest and the control refuse each other. Otherwise their connection would outlast
    /// each event, and the control would lead the guest back to the members.
    fn separate_guest_and_control(&self) {
        for (at, other) in [(GUEST, CONTROL), (CONTROL, GUEST)] {
            for address in addresses(&self.case, other) {
                let rule = format!("{} -A INPUT -s {address}", firewall(&address));
                for action in ["-p tcp -j REJECT --reject-with tcp-reset", "-p udp -j DROP"] {
                    run(&self.network, at, &format!("{rule} {action}"));
                }
            }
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
        let pod = |at| format!("{} pod{at}.internal pod{at}\n", self.address_of_pod(at));
        let pods = String::from_iter((0..PODS).map(pod));
        for (at, host) in self.network.hosts.iter().enumerate() {
            let resolves = at >= MEMBERS || !self.has(Fault::Resolver);
            let known = (0..HOSTS.len()).filter(|other| resolves || *other == at);
            host.set_hosts(&format!(
                "127.0.0.1 localhost\n{}{pods}",
                String::from_iter(known.map(|at| self.line_of_hosts(at)))
            ));
            let server = if resolves {
                self.network.address(SERVICES)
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
            let is_cut = self.has(Fault::CutLink) || self.has(Fault::MissingEdge);
            if is_cut && matches!(at, 1 | 2) {
                for other in addresses(&self.case, 3 - at) {
                    rules.push(format!("{} -A INPUT -s {other} -j DROP", firewall(&other)));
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
        let is_odd = self.has(Fault::Cookie) && at == MEMBERS - 1;
        options.cookie = if is_odd { "odd" } else { self.cookie }.to_owned();
        if self.case.fault == Some(Fault::MissingEdge) {
            options = options.erl("-kernel prevent_overlapping_partitions false");
        }
        let flags = format!("+S 1 +SDio 1 -proto_dist {protocol} -start_epmd false {port}");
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
    pub(super) fn strategy(&self, at: usize) -> String {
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
        let mut variables = vec![("RELEASE_COOKIE", self.cookie)];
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

    /// Returns the env file that gives the guest the settings and the strategy of the members.
    pub(super) fn env_file(&self) -> String {
        let hosts = Vec::from_iter((0..MEMBERS).map(|at| self.host(at)));
        let discover = |source: String| format!("BEAMLINK_DISCOVER={source},every=1s\n");
        let strategy = match self.case.strategy {
            Strategy::Gossip => String::new(),
            Strategy::Epmd => format!("BEAMLINK_PEER=app@{}\n", hosts.join(",app@")),
            Strategy::ErlangHosts => discover(format!("hosts={}", hosts.join(","))),
            Strategy::KubernetesSrv => discover(format!("srv={SERVICE}")),
            _ => discover(format!("dns={SERVICE}")),
        };
        let lines = self.variables().into_iter();
        String::from_iter(lines.map(|(name, value)| format!("{name}={value}\n"))) + &strategy
    }
}

/// Boots the nodes of one cluster at a time. More would starve those whose times are measured.
fn boot(options: Vec<BeamOptions<'_>>) -> Vec<BeamNode> {
    static BOOTING: Mutex<()> = Mutex::new(());
    let _booting = BOOTING.lock().unwrap_or_else(PoisonError::into_inner);
    BeamNode::start_all(options).unwrap()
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

fn firewall(address: &str) -> &'static str {
    if address.contains(':') {
        "ip6tables"
    } else {
        "iptables"
    }
}

fn run(network: &Network, at: usize, line: &str) {
    let (program, arguments) = line.split_once(' ').unwrap();
    let mut command = network.hosts[at].command(program);
    let output = command.args(arguments.split(' ')).output().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
}
