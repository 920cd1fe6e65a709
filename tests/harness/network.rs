//! Hosts in network namespaces on a bridge, with EPMDs, Elixir nodes and beamlink. Needs root.

use std::process::Command;
use std::time::Duration;

use interop::{
    BeamNode, BeamOptions, Beamlink, BeamlinkOptions, Bridge, Epmd, Missing, Namespace, Otp,
};

pub(crate) const COOKIE: &str = "reg_greenhouse_clique";
pub(crate) const SECRET: &str = "dev_cluster_secret_2025";
/// Ten times what is expected.
pub(crate) const LIMIT: Duration = Duration::from_secs(10);
/// For what waits for a second heartbeat or a backoff.
pub(crate) const LONG_LIMIT: Duration = Duration::from_secs(40);
pub(crate) const EPMD_PORT: u16 = 4369;
pub(crate) const GUEST: &str = "zz_maint_beamlink";

/// How heartbeats go: libcluster's settings, for both sides.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Gossip {
    pub(crate) address: &'static str,
    pub(crate) broadcast_only: bool,
    pub(crate) secret: Option<&'static str>,
}

pub(crate) const ENCRYPTED: Gossip = Gossip {
    address: "172.20.255.255",
    broadcast_only: true,
    secret: Some(SECRET),
};

impl Gossip {
    pub(crate) fn of_beam<'a>(self, mut options: BeamOptions<'a>) -> BeamOptions<'a> {
        options = options
            .env("FIXTURE_GOSSIP", "on")
            .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", self.address)
            .env(
                "FIXTURE_BROADCAST_ONLY",
                if self.broadcast_only { "true" } else { "false" },
            );
        match self.secret {
            Some(secret) => options.env("EX_ESDB_CLUSTER_SECRET", secret),
            None => options,
        }
    }

    pub(crate) fn of_beamlink<'a>(self, mut options: BeamlinkOptions<'a>) -> BeamlinkOptions<'a> {
        options = options.env("EX_ESDB_GOSSIP_MULTICAST_ADDR", self.address);
        if self.broadcast_only {
            options = options.args(&["--broadcast-only"]);
        }
        match self.secret {
            Some(secret) => options.env("EX_ESDB_CLUSTER_SECRET", secret),
            None => options,
        }
    }
}

/// Hosts on a bridge.
pub(crate) struct Network {
    /// The EPMDs of the first hosts. They are dropped before the hosts that they run on.
    pub(crate) epmds: Vec<Option<Epmd>>,
    pub(crate) hosts: Vec<Namespace>,
    pub(crate) otp: Otp,
    _bridge: Bridge,
}

impl Network {
    /// Hosts of these names; the first has a real EPMD.
    pub(crate) fn new(hosts: &[&str]) -> Result<Network, Missing> {
        Network::without_epmd(hosts)?.with_epmds(1)
    }

    pub(crate) fn without_epmd(hosts: &[&str]) -> Result<Network, Missing> {
        Network::of(Otp::host()?, hosts)
    }

    /// Creates hosts without EPMDs, whose BEAMs run `otp`.
    pub(crate) fn of(otp: Otp, hosts: &[&str]) -> Result<Network, Missing> {
        Ok(Network::on(otp, Bridge::new(hosts)?))
    }

    /// Takes over a bridge and its hosts.
    pub(crate) fn on(otp: Otp, (bridge, hosts): (Bridge, Vec<Namespace>)) -> Network {
        Network {
            epmds: Vec::new(),
            hosts,
            otp,
            _bridge: bridge,
        }
    }

    /// Starts an EPMD on each of the first `count` hosts.
    pub(crate) fn with_epmds(mut self, count: usize) -> Result<Network, Missing> {
        for host in &self.hosts[..count] {
            self.epmds.push(Some(Epmd::start(EPMD_PORT, Some(host))?));
        }
        Ok(self)
    }

    pub(crate) fn address(&self, at: usize) -> &str {
        self.hosts[at].address()
    }

    /// Returns the options of a node with this full name on the host `at`.
    pub(crate) fn named(&self, name: &str, at: usize) -> BeamOptions<'_> {
        BeamOptions::new(&self.otp, name, COOKIE, EPMD_PORT).on(&self.hosts[at])
    }

    /// A node `name` on the host `at`.
    pub(crate) fn beam(&self, name: &str, at: usize) -> BeamOptions<'_> {
        let name = format!("{name}@{}", self.hosts[at].host());
        self.named(&name, at).net_ticktime(4)
    }

    /// Returns `beamlink` with these arguments on the host `at`, without a cookie.
    pub(crate) fn command(&self, at: usize, arguments: &[&str]) -> Command {
        let mut command = self.hosts[at].command(env!("CARGO_BIN_EXE_beamlink"));
        command.args(arguments).env_remove("HOME");
        command
    }

    /// `count` nodes with gossip on the first host.
    pub(crate) fn cluster(&self, count: usize, gossip: Gossip) -> Vec<BeamNode> {
        let options = (0..count).map(|at| gossip.of_beam(self.beam(&format!("ex_esdb{at}"), 0)));
        let mut nodes = BeamNode::start_all(options.collect()).unwrap();
        for node in &mut nodes {
            let expected = (count - 1).to_string();
            node.wait_until("length(Node.list())", &expected, LONG_LIMIT);
        }
        nodes
    }

    /// beamlink on the host `at`, with the cookie and without gossip.
    pub(crate) fn beamlink(&self, at: usize) -> BeamlinkOptions<'_> {
        let host = &self.hosts[at];
        BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink"))
            .on(host)
            .env("HOME", "/nonexistent")
            .env("RELEASE_COOKIE", COOKIE)
            .env("BEAMLINK_NAME", &self.guest(at))
    }

    pub(crate) fn guest(&self, at: usize) -> String {
        format!("{GUEST}@{}", self.hosts[at].host())
    }
}

/// Waits until `node` lists `guest` and has told its monitors, and returns how long that took.
///
/// A node is in `Node.list()` before `nodeup` is sent. Only after both does `net_kernel` mark the
/// connection as `up`, so a test can then read what a monitor has recorded.
#[track_caller]
pub(crate) fn lists(node: &mut BeamNode, guest: &str, limit: Duration) -> Duration {
    let guest = format!("String.to_atom({guest:?})");
    let is_up = format!("Enum.any?(:ets.lookup(:sys_dist, {guest}), &(elem(&1, 3) == :up))");
    node.wait_until(
        &format!("{guest} in Node.list() and {is_up}"),
        "true",
        limit,
    )
}

/// Nothing from level warning up was logged.
#[track_caller]
pub(crate) fn logged_nothing(nodes: &mut [BeamNode]) {
    for node in nodes {
        assert_eq!(node.log(), "[]", "{}", node.name());
    }
}

pub(crate) fn is_event(event: &serde_json::Value, kind: &str) -> bool {
    event["event"] == kind
}

/// Starts it and waits until it is ready.
#[track_caller]
pub(crate) fn ready(options: BeamlinkOptions<'_>) -> Beamlink {
    let beamlink = Beamlink::start(options);
    beamlink.wait_event(LIMIT, |event| is_event(event, "ready"));
    beamlink
}
