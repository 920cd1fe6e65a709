//! The EPMDs of some hosts, and the names that each of them knew when it was last asked.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream;
use tokio::time::{Instant, timeout};

use crate::NodeName;
use crate::discovery::{Reporter, is_here};
use crate::epmd::{self, AskError};
use crate::log;
use crate::resolve::lookup_host;
use crate::{is_of_guest, is_of_visitor};

/// The most hosts that are asked.
pub(crate) const MOST_HOSTS: usize = 1024;

/// How many EPMDs are asked at the same time.
const AT_ONCE: usize = 16;

/// How long an EPMD may take, and the resolver before it. A live one answers within milliseconds.
const LIMIT: Duration = Duration::from_secs(2);

/// After this time a round asks no further hosts. They are the first ones of the next round, so that many hosts without EPMD do
/// not keep us from noticing what the others say.
const ROUND: Duration = Duration::from_secs(5);

/// The nodes of an EPMD stay listed until it has not answered in this many rounds in a row.
const ROUNDS: u32 = 3;

/// Why an EPMD did not say which nodes it knows.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[doc(hidden)]
pub enum NodesError {
    #[error("the host {0} is not resolved")]
    Unresolvable(String),
    #[error(transparent)]
    Ask(#[from] AskError),
}

/// What the EPMD of a host answered.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct Nodes {
    /// The address at which it was asked.
    pub address: IpAddr,
    /// The names before the `@`, sorted.
    pub names: Vec<String>,
}

/// Asks the EPMD of `host`, a name or an address, for all its nodes.
#[doc(hidden)]
pub async fn nodes_at(host: &str, port: u16) -> Result<Nodes, NodesError> {
    let unresolvable = || NodesError::Unresolvable(host.to_owned());
    let Ok(Ok(addresses)) = timeout(LIMIT, lookup_host(host, port)).await else {
        return Err(unresolvable());
    };
    let address = addresses.first().ok_or_else(unresolvable)?.ip();
    let names = epmd::names(SocketAddr::new(address, port), LIMIT).await?;
    let mut names: Vec<String> = names.into_iter().map(|(name, _)| name).collect();
    names.sort_unstable();
    Ok(Nodes { address, names })
}

/// Whether the name before an `@` is that of a remote shell or a guest, which are not members of a cluster.
#[doc(hidden)]
pub fn is_tool(name: &str) -> bool {
    is_of_visitor(name) || is_of_guest(name)
}

/// What is known of some hosts. Methods with I/O are the last ones.
#[derive(Debug, Default)]
pub(crate) struct Epmds {
    hosts: BTreeMap<String, Known>,
    /// Counts the hosts that were asked, for the order of the next round.
    asked: u64,
}

#[derive(Debug, Default)]
struct Known {
    names: Vec<String>,
    /// In how many rounds in a row it has not answered.
    silent: u32,
    /// The value of [`Epmds::asked`] when it was asked. 0: never.
    asked: u64,
}

impl Epmds {
    /// Replaces the list of hosts. Returns whether the nodes of a host went with it.
    fn replace(&mut self, hosts: impl IntoIterator<Item = String>) -> bool {
        let hosts: BTreeSet<String> = hosts.into_iter().take(MOST_HOSTS).collect();
        let left = self.hosts.extract_if(.., |host, _| !hosts.contains(host));
        let has_lost = left.fold(false, |has_lost, (_, known)| {
            has_lost || !known.names.is_empty()
        });
        for host in hosts {
            self.hosts.entry(host).or_default();
        }
        has_lost
    }

    /// The hosts in the order in which to ask them: first those that answer, then new ones, then those that were silent. Of
    /// the same kind, those that have waited longest are the first.
    fn in_order(&self) -> Vec<String> {
        let mut hosts: Vec<(&String, &Known)> = self.hosts.iter().collect();
        let answers = |known: &Known| known.asked > 0 && known.silent == 0;
        hosts.sort_by_key(|(_, known)| (!answers(known), known.asked));
        hosts.into_iter().map(|(host, _)| host.clone()).collect()
    }

    /// Notes the names that an EPMD knows. `None`: it did not answer.
    fn note(&mut self, host: &str, names: Option<Vec<String>>) {
        self.asked += 1;
        if let Some(known) = self.hosts.get_mut(host) {
            known.asked = self.asked;
            match names {
                Some(names) => (known.names, known.silent) = (names, 0),
                None => known.silent = known.silent.saturating_add(1),
            }
        }
    }

    /// Forgets the nodes of hosts that have not answered for too long.
    fn expire(&mut self) {
        for known in self.hosts.values_mut() {
            if known.silent >= ROUNDS {
                known.names.clear();
            }
        }
    }

    fn nodes(&self) -> Vec<NodeName> {
        let hosts = self.hosts.iter();
        let names =
            hosts.flat_map(|(host, known)| known.names.iter().map(move |name| (name, host)));
        names
            .filter_map(|(name, host)| NodeName::new(&format!("{name}@{host}")).ok())
            .collect()
    }

    /// Asks the EPMDs of `hosts`, and reports their nodes.
    pub(crate) async fn follow(
        &mut self,
        hosts: impl IntoIterator<Item = String>,
        reporter: &Reporter,
    ) {
        if self.replace(hosts) {
            // Those that are gone must not be dialled while we wait for others.
            reporter.listed(self.nodes()).await;
        }
        let (begin, port) = (Instant::now(), reporter.epmd_port());
        let mut has_answer = self.hosts.is_empty();
        {
            let answers = stream::iter(self.in_order())
                .take_while(|_| ready(begin.elapsed() < ROUND))
                .map(|host| async move {
                    let nodes = nodes_at(&host, port).await;
                    (host, nodes)
                })
                .buffer_unordered(AT_ONCE);
            let mut answers = pin!(answers);
            while let Some((host, nodes)) = answers.next().await {
                let names = match nodes {
                    Ok(nodes) => {
                        has_answer = true;
                        Some(members(nodes, reporter.own_name()))
                    }
                    Err(error) => {
                        log!(debug, "{error}");
                        None
                    }
                };
                self.note(&host, names);
            }
        }
        if has_answer {
            self.expire();
            reporter.listed(self.nodes()).await;
        } else {
            // It may well be our own network that fails.
            let count = self.hosts.len();
            reporter
                .failed(format!("no EPMD answers on any of {count} hosts"))
                .await;
        }
    }
}

/// The names at an EPMD that may be members. Our own node may be known there under another host.
fn members(nodes: Nodes, own: &NodeName) -> Vec<String> {
    let Nodes { address, mut names } = nodes;
    names.retain(|name| !is_tool(name));
    if names.iter().any(|name| name == own.name()) && is_here(address) {
        names.retain(|name| name != own.name());
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hosts(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    fn listed(epmds: &Epmds) -> Vec<String> {
        let nodes = epmds.nodes();
        nodes.iter().map(|node| node.as_str().to_owned()).collect()
    }

    #[test]
    fn the_nodes_of_an_epmd_that_is_silent_stay_for_two_more_rounds() {
        let mut epmds = Epmds::default();
        assert!(!epmds.replace(hosts(&["10.0.0.7", "fd00::7"])));
        epmds.note("10.0.0.7", Some(hosts(&["app"])));
        epmds.note("fd00::7", Some(hosts(&["app", "not.a.name"])));
        assert_eq!(listed(&epmds), ["app@10.0.0.7", "app@fd00::7"]);
        for _ in 1..ROUNDS {
            epmds.note("10.0.0.7", None);
            epmds.expire();
            assert_eq!(listed(&epmds).len(), 2);
        }
        epmds.note("10.0.0.7", None);
        epmds.expire();
        assert_eq!(listed(&epmds), ["app@fd00::7"]);
        epmds.note("10.0.0.7", Some(hosts(&["app2"])));
        assert_eq!(listed(&epmds), ["app2@10.0.0.7", "app@fd00::7"]);
        epmds.note("10.0.0.7", Some(vec![]));
        assert_eq!(listed(&epmds), ["app@fd00::7"]);
        assert!(!epmds.replace(hosts(&["fd00::7"])), "it had no nodes");
        assert!(epmds.replace(hosts(&["10.0.0.8"])));
        assert_eq!(listed(&epmds), [""; 0]);
    }

    #[test]
    fn hosts_that_answer_are_asked_first_and_then_new_ones() {
        let mut epmds = Epmds::default();
        epmds.replace(hosts(&["a", "b", "c", "d"]));
        epmds.note("a", None);
        epmds.note("c", Some(vec![]));
        epmds.note("b", None);
        assert_eq!(epmds.in_order(), ["c", "d", "a", "b"]);
        epmds.note("a", None);
        assert_eq!(epmds.in_order(), ["c", "d", "b", "a"]);
    }

    #[test]
    fn the_list_of_hosts_is_limited() {
        let mut epmds = Epmds::default();
        epmds.replace((0..3000).map(|number| number.to_string()));
        assert_eq!(epmds.hosts.len(), MOST_HOSTS);
    }

    #[test]
    fn shells_guests_and_this_node_are_left_out() {
        let own = "guest@other".parse().unwrap();
        let nodes = |address: &str| Nodes {
            address: address.parse().unwrap(),
            names: hosts(&["app", "guest", "rem-1a2b-app", "remsh7-app", "zz_maint_x"]),
        };
        assert_eq!(members(nodes("127.0.0.1"), &own), ["app"]);
        // An address for documentation, which no host has.
        assert_eq!(members(nodes("192.0.2.1"), &own), ["app", "guest"]);
    }
}
