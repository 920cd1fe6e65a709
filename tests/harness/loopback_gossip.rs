//! Gossip on loopback at a free port, for BEAMs and for the command.

use std::process::Command;

use interop::{BeamNode, BeamlinkOptions};

use super::{COOKIE, LONG_LIMIT, Loopback};

const BEAMLINK: &str = env!("CARGO_BIN_EXE_beamlink");

pub(crate) struct LoopbackGossip {
    pub(crate) port: u16,
    /// The settings of beamlink.
    pub(crate) env: [(&'static str, String); 5],
}

impl LoopbackGossip {
    pub(crate) fn new(host: &Loopback) -> LoopbackGossip {
        let port = interop::udp();
        let env = [
            ("RELEASE_COOKIE", COOKIE.to_owned()),
            ("ERL_EPMD_PORT", host.epmd.port().to_string()),
            ("BEAMLINK_GOSSIP_PORT", port.to_string()),
            ("BEAMLINK_MULTICAST_IF", "127.0.0.1".to_owned()),
            ("BEAMLINK_NAME", "zz_maint_beamlink@localhost".to_owned()),
        ];
        LoopbackGossip { port, env }
    }

    /// Returns libcluster's keyword list, with `more` options.
    pub(crate) fn config(&self, more: &str) -> String {
        format!("[port: {}, multicast_if: \"127.0.0.1\", {more}]", self.port)
    }

    pub(crate) fn join(&self, flags: &[&str]) -> BeamlinkOptions<'static> {
        let options = BeamlinkOptions::new(BEAMLINK).args(flags);
        (self.env.iter()).fold(options, |all, (name, value)| all.env(name, value))
    }

    pub(crate) fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(BEAMLINK);
        command.args(words).env_clear().envs(self.env.clone());
        command
    }
}

/// Replaces the strategy of `node` by that of libcluster with this name, or by our stand-in for it.
pub(crate) fn start_strategy(node: &mut BeamNode, name: &str, config: &str) {
    let module = format!("Cluster.Strategy.{name}");
    node.value(&format!("Fixture.Discovery.start({module}, {config})"));
    node.wait_until("Fixture.Discovery.started?()", "true", LONG_LIMIT);
    match &*node.value(&format!("function_exported?({module}, :init, 1)")) {
        "true" => interop::used(&format!("the real {module}")),
        _ => interop::used(&format!("our stand-in for {module}")),
    }
}
