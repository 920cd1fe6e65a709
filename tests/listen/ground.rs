//! Nodes and commands that gossip as ExESDB's variables configure it.

use std::process::{Command, Output, Stdio};
use std::time::Duration;

use interop::BeamOptions;
use serde_json::Value;

use crate::harness::on_ground;
pub(crate) use crate::harness::{COOKIE, Network, SECRET};

pub(crate) const GROUP: &str = "239.255.0.1";
/// Ten times what is expected.
pub(crate) const LIMIT: Duration = Duration::from_secs(50);

impl Network {
    /// A node `name` on the host `at`, with gossip to `group` if there is one.
    pub(crate) fn gossiping(
        &self,
        name: &str,
        at: usize,
        group: Option<&str>,
        secret: Option<&str>,
    ) -> BeamOptions<'_> {
        let mut options = self.named(&format!("{name}@{}", self.hosts[at].host()), at);
        if let Some(group) = group {
            options = options
                .env("FIXTURE_GOSSIP", "on")
                .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", group);
        }
        match secret {
            Some(secret) => options.env("EX_ESDB_CLUSTER_SECRET", secret),
            None => options,
        }
    }

    /// `beamlink` with these words on the host `at`, as ExESDB's variables configure it.
    pub(crate) fn exesdb_command(&self, at: usize, words: &[&str]) -> Command {
        let mut command = self.command(at, words);
        command
            .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", GROUP)
            .env("EX_ESDB_CLUSTER_SECRET", SECRET)
            .stdin(Stdio::null());
        command
    }

    pub(crate) fn run(&self, at: usize, words: &[&str]) -> Output {
        self.exesdb_command(at, words).output().unwrap()
    }
}

/// Runs the test, or says that it is skipped, and why.
pub(crate) fn on(hosts: &[&str], test: impl FnOnce(Network)) {
    on_ground(Network::without_epmd(hosts), test);
}

pub(crate) fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap()
}

/// The objects, one a line, that were written.
pub(crate) fn objects(output: &Output) -> Vec<Value> {
    text(&output.stdout)
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}
