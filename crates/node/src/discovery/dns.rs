//! DNS: the nodes behind a name that has an address record for each of them, or an SRV record.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use hickory_resolver::proto::rr::RecordType;
use tokio::time::{sleep, timeout};

use super::guesses::{Guesses, MOST_HOSTS};
use super::hosts::{EVERY, SHORTEST};
use super::{Reporter, Strategy, own_address};
use crate::resolve::dns::{ADDRESSES, ResolveError, Resolver, Search, Tried};
use crate::{NodeName, NodeNameError};

/// How long [`Dns::own_address`] may take.
const OWN_ADDRESS: Duration = Duration::from_secs(5);

/// Finds nodes through a DNS name that resolves to their addresses.
///
/// This corresponds to `dns_cluster`, which every new Phoenix application includes, and to
/// libcluster's `DNSPoll` and `Kubernetes.DNS`.
///
/// Each node is asked for its full name, so a node with several addresses is listed once. Without a
/// [basename](Dns::basename), the strategy asks the EPMD at each address for its nodes, and skips
/// remote shells (`rem-…`, `remsh…`) and beamlink guests (`…_maint_…`). If an EPMD does not answer,
/// its nodes stay listed for two more polls.
///
/// The strategy queries A and AAAA records, using the name servers and the search list in
/// `/etc/resolv.conf`. It keeps the previous list of nodes if the name servers do not answer.
///
/// ```no_run
/// use beamlink::discovery::Dns;
/// use beamlink::{Cookie, Node};
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let dns = Dns::new("app.internal").basename("app");
/// let address = dns.own_address().await.ok_or("app.internal has no address yet")?;
/// let node = Node::builder(&format!("zz_maint_rust@{address}"))
///     .cookie(Cookie::new("clique"))
///     .discover(dns)
///     .start()
///     .await?;
/// # node.stop().await;
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Dns(Poll);

/// Finds nodes through the SRV records of a DNS name, as libcluster's `Kubernetes.DNSSRV` does for
/// a `StatefulSet`.
///
/// The host in a node's name may be the target of a record or its IP address. The priority, weight
/// and port of a record are ignored. Otherwise this strategy works like [`Dns`].
///
/// ```no_run
/// use beamlink::discovery::Srv;
/// use beamlink::{Cookie, Node};
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let node = Node::builder("zz_maint_rust@rust-0.app.default.svc.cluster.local")
///     .cookie(Cookie::new("clique"))
///     .discover(Srv::new("app.default.svc.cluster.local").basename("app"))
///     .start()
///     .await?;
/// # node.stop().await;
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Srv(Poll);

/// The settings that both have.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Poll {
    query: String,
    basename: Option<String>,
    every: Duration,
}

impl Poll {
    fn new(query: &str) -> Poll {
        Poll {
            query: query.to_owned(),
            basename: None,
            every: EVERY,
        }
    }
}

macro_rules! settings {
    ($strategy:ident) => {
        impl $strategy {
            /// Creates a strategy that polls the DNS name `query`. The resolver's search list
            /// applies unless the name ends with a dot.
            pub fn new(query: &str) -> $strategy {
                $strategy(Poll::new(query))
            }

            /// Sets the part before the `@` in the name of each node. By default, the strategy asks
            /// the EPMD of each host for its nodes.
            pub fn basename(mut self, basename: &str) -> $strategy {
                self.0.basename = Some(basename.to_owned());
                self
            }

            /// Sets the pause between polls. The default is 5 s, and the minimum is 100 ms.
            pub fn every(mut self, pause: Duration) -> $strategy {
                self.0.every = pause.max(SHORTEST);
                self
            }
        }
    };
}

settings!(Dns);
settings!(Srv);

impl Dns {
    /// Returns the local address from which this host reaches the nodes that the DNS name points
    /// to. Use it as the host part of your node's name.
    ///
    /// Returns `None` if the name has no address to which there is a route, or if no name server
    /// answers within 5 s.
    pub async fn own_address(&self) -> Option<IpAddr> {
        let resolved = timeout(OWN_ADDRESS, async {
            let search = Resolver::default().search(&self.0.query, &ADDRESSES).await;
            Families::default().update(&search.ok()?).ok()
        });
        let addresses = resolved.await.ok()??;
        addresses.into_iter().find_map(own_address)
    }
}

/// What a name of the search list leads to. The error is that of the name servers.
pub(crate) type Answered = (String, Result<BTreeSet<IpAddr>, String>);

impl Dns {
    /// Resolves the name once. Returns the names of the search list that were asked for, in their order; only the last one can
    /// have addresses.
    #[doc(hidden)]
    pub async fn look(&self) -> Result<Vec<Answered>, String> {
        let search = Resolver::default().search(&self.0.query, &ADDRESSES).await;
        let tried = search.map_err(|error| error.to_string())?.0.into_iter();
        let answered = tried.map(|tried| {
            let name = tried.name.clone();
            let search = Search(vec![tried]);
            let addresses = Families::default().update(&search);
            (name, addresses.map_err(|error| error.to_string()))
        });
        Ok(answered.collect())
    }

    /// Returns the name that is looked up.
    pub fn query(&self) -> &str {
        &self.0.query
    }

    /// Returns the part before the `@` that the nodes must have, if one was set.
    pub fn expected_basename(&self) -> Option<&str> {
        self.0.basename.as_deref()
    }
}

impl Strategy for Dns {
    fn name(&self) -> String {
        format!("dns {}", self.0.query)
    }

    async fn run(self, reporter: Reporter) {
        let mut families = Families::default();
        let update = |search: &Search| families.update(search);
        self.0.run(&reporter, &ADDRESSES, update).await;
    }
}

impl Strategy for Srv {
    fn name(&self) -> String {
        format!("srv {}", self.0.query)
    }

    async fn run(self, reporter: Reporter) {
        let update = |search: &Search| Ok(search.found()?.map(Tried::targets).unwrap_or_default());
        self.0.run(&reporter, &[RecordType::SRV], update).await;
    }
}

impl Poll {
    /// Polls until the node stops. `update` returns the hosts that an answer leads to.
    async fn run<H: ToString>(
        self,
        reporter: &Reporter,
        types: &[RecordType],
        mut update: impl FnMut(&Search) -> Result<BTreeSet<H>, ResolveError> + Send,
    ) {
        if let Err(error) = self.check_basename() {
            return reporter.failed(error).await;
        }
        let mut resolver = Resolver::default();
        let mut guesses = Guesses::new(self.basename.clone());
        loop {
            let search = resolver.search(&self.query, types).await;
            let hosts = search.and_then(|search| {
                let hosts = update(&search)?;
                Ok(hosts.iter().map(H::to_string).collect::<Vec<_>>())
            });
            match hosts {
                Ok(hosts) => guesses.follow(hosts, reporter).await,
                Err(error) => reporter.failed(error).await,
            }
            sleep(self.every).await;
        }
    }

    fn check_basename(&self) -> Result<(), NodeNameError> {
        match &self.basename {
            Some(basename) => NodeName::new(&format!("{basename}@host")).map(drop),
            None => Ok(()),
        }
    }
}

/// The last addresses of each kind. A name server that answers for one kind only must not remove the nodes of the other.
#[derive(Debug, Default)]
struct Families([BTreeSet<IpAddr>; 2]);

impl Families {
    fn update(&mut self, search: &Search) -> Result<BTreeSet<IpAddr>, ResolveError> {
        match search.found()? {
            None => self.0 = Default::default(),
            Some(tried) => {
                for (last, answer) in self.0.iter_mut().zip(tried.addresses()) {
                    if let Some(addresses) = answer {
                        *last = addresses;
                    }
                }
            }
        }
        let addresses = self.0.iter().flatten().copied();
        Ok(addresses.take(MOST_HOSTS).collect())
    }
}

#[cfg(test)]
mod tests;
