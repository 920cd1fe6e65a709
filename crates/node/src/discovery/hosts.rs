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

/// Finds every node that the EPMDs of some hosts know, as libcluster's `ErlangHosts` and `LocalEpmd` do.
///
/// Each node is asked for its full name, so a host may be written in any form that leads to it.
/// Remote shells (`rem-…`, `remsh…`) and guests (`…_maint_…`) are left out. If an EPMD does
/// not answer, its nodes stay listed for two more rounds. If none answers, the last list stays.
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
    /// Asks these hosts, each a name or an address. The first 1,024 count.
    pub fn new(hosts: impl IntoIterator<Item = impl Into<String>>) -> Hosts {
        let hosts = hosts.into_iter().take(MOST_HOSTS).map(Into::into);
        Hosts {
            hosts: Some(hosts.collect()),
            every: EVERY,
        }
    }

    /// Asks the hosts in the file `.hosts.erlang`, which is read again in each round. As in `net_adm:host_file/0`, it is looked
    /// for in the working directory, in the home directory and in the root of Erlang/OTP, and each line has one host: `'build1'.`
    pub fn from_file() -> Hosts {
        Hosts {
            hosts: None,
            every: EVERY,
        }
    }

    /// Sets the pause between two rounds; 5 s unless set, and at least 100 ms.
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
