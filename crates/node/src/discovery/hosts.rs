//! Host lists: every node that the EPMDs of these hosts know.

mod file;

use std::time::Duration;

use tokio::time::sleep;

use super::guesses::{Guesses, MOST_HOSTS};
use super::{Reporter, Strategy};

/// The default pause between two rounds of a strategy that polls, as in dns_cluster and libcluster.
pub(crate) const EVERY: Duration = Duration::from_secs(5);

/// The shortest pause that is accepted, so that a mistake in the settings does not keep servers busy.
pub(crate) const SHORTEST: Duration = Duration::from_millis(100);

/// Finds all nodes that are registered with EPMD on a list of hosts, as libcluster's `ErlangHosts`
/// and `LocalEpmd` do.
///
/// Each node is asked for its full name, so you can use any name or address of a host. Remote
/// shells (`rem-…`, `remsh…`) and beamlink guests (`…_maint_…`) are skipped. If an EPMD does not
/// answer, its nodes stay listed for two more polls. If none answers, the previous list is kept.
///
/// ```no_run
/// use beamlink::discovery::Hosts;
/// use beamlink::{Cookie, Node};
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let node = Node::builder("zz_maint_rust@build3")
///     .cookie(Cookie::new("clique"))
///     .discover(Hosts::new(["build1", "build2"]))
///     .start()
///     .await?;
/// # node.stop().await;
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
#[must_use]
pub struct Hosts {
    /// `None`: those in `.hosts.erlang`.
    hosts: Option<Vec<String>>,
    every: Duration,
}

impl Hosts {
    /// Creates a strategy that polls `hosts`, which are host names or IP addresses. Only the first
    /// 1,024 are used.
    pub fn new(hosts: impl IntoIterator<Item = impl Into<String>>) -> Hosts {
        let hosts = hosts.into_iter().take(MOST_HOSTS).map(Into::into);
        Hosts {
            hosts: Some(hosts.collect()),
            every: EVERY,
        }
    }

    /// Creates a strategy that reads the hosts from the file `.hosts.erlang` before each poll.
    ///
    /// Like `net_adm:host_file/0`, it looks for the file in the working directory, the home
    /// directory and the root directory of Erlang/OTP. Each line names one host, in the form
    /// `'build1'.`
    pub fn from_file() -> Hosts {
        Hosts {
            hosts: None,
            every: EVERY,
        }
    }

    /// Sets the pause between polls. The default is 5 s, and the minimum is 100 ms.
    pub fn every(mut self, pause: Duration) -> Hosts {
        self.every = pause.max(SHORTEST);
        self
    }
}

impl Strategy for Hosts {
    fn name(&self) -> String {
        match &self.hosts {
            Some(hosts) => format!("hosts {}", hosts.join(",")),
            None => format!("hosts in {}", file::NAME),
        }
    }

    async fn run(self, reporter: Reporter) {
        let mut guesses = Guesses::new(None);
        loop {
            let hosts = match &self.hosts {
                Some(hosts) => Ok(hosts.clone()),
                None => file::hosts(),
            };
            match hosts {
                Ok(hosts) => guesses.follow(hosts, &reporter).await,
                Err(error) => reporter.failed(error).await,
            }
            sleep(self.every).await;
        }
    }
}
