//! Turns the hosts that a source lists into the names of their nodes.
//!
//! A source says where nodes are, and not what they are called: a node may have another address of
//! its host in its name, or a host name instead. So each node is asked. Until it has answered, it
//! is listed under the host of the source, and its dial reports why it cannot be reached.

mod guess;

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::net::IpAddr;
use std::pin::pin;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream;
use tokio::time::{Instant, sleep};

use super::{Reporter, is_here};
use crate::{NodeName, log};
use guess::{Guess, on_host};

/// The most hosts that are asked.
pub(super) const MOST_HOSTS: usize = 1024;

/// How many hosts are asked at the same time.
const AT_ONCE: usize = 16;

/// After this time a round reports what it has, and continues. It is a little longer than the time
/// limit for a silent host.
const INTERIM: Duration = Duration::from_millis(2500);

/// After this time a round asks no further hosts. They are the first ones of the next round, so
/// that many silent hosts do not keep us from noticing what the others say.
const ROUND: Duration = Duration::from_secs(5);

/// The nodes of a host stay listed until it has not answered in this many rounds in a row.
const ROUNDS: u32 = 3;

/// What is known of some hosts.
#[derive(Debug, Default)]
pub(super) struct Guesses {
    /// The name before the `@` of all nodes, if it was given.
    basename: Option<String>,
    hosts: BTreeMap<String, Host>,
    /// Counts the hosts that were asked, for the order of the next round.
    asked: u64,
}

#[derive(Debug, Default)]
struct Host {
    nodes: Vec<Guess>,
    /// Whether it is the host of this node.
    is_own: bool,
    /// In how many rounds in a row it has not answered.
    silent: u32,
    /// The value of [`Guesses::asked`] when it was asked. 0: never.
    asked: u64,
}

impl Host {
    fn is_reached(&self) -> bool {
        self.nodes.iter().any(|node| node.reached.is_some())
    }
}

impl Guesses {
    pub(super) fn new(basename: Option<String>) -> Guesses {
        Guesses {
            basename,
            ..Guesses::default()
        }
    }

    /// Replaces the list of hosts. Returns whether the nodes of a host went with it.
    fn replace(&mut self, hosts: impl IntoIterator<Item = String>, own_host: &str) -> bool {
        let hosts: BTreeSet<String> = hosts.into_iter().take(MOST_HOSTS).collect();
        let left = self.hosts.extract_if(.., |host, _| !hosts.contains(host));
        // Use `fold`, because `any` would stop early, and `extract_if` would then leave the
        // remaining hosts in the map.
        let has_lost = left.fold(false, |has_lost, (_, it)| has_lost || !it.nodes.is_empty());
        for host in hosts {
            self.hosts.entry(host).or_insert_with_key(|host| Host {
                is_own: host == own_host || host.parse().is_ok_and(is_here),
                ..Host::default()
            });
        }
        has_lost
    }

    /// Returns the hosts in the order in which to ask them: first those that answer, then new ones,
    /// then those that were silent. Of the same kind, those that have waited longest come first.
    fn in_order(&self) -> Vec<(String, Vec<Guess>)> {
        let mut hosts: Vec<(&String, &Host)> = self.hosts.iter().collect();
        let answers = |host: &Host| match self.basename {
            Some(_) => host.is_reached(),
            None => host.asked > 0 && host.silent == 0,
        };
        hosts.sort_by_key(|(_, host)| (!answers(host), host.asked));
        let known = |(name, host): (&String, &Host)| (name.clone(), host.nodes.clone());
        hosts.into_iter().map(known).collect()
    }

    /// Notes the nodes of a host. `None`: it did not answer.
    fn note(&mut self, host: &str, nodes: Option<Vec<Guess>>) {
        self.asked += 1;
        if let Some(host) = self.hosts.get_mut(host) {
            host.asked = self.asked;
            match nodes {
                Some(nodes) => (host.nodes, host.silent) = (nodes, 0),
                None => host.silent = host.silent.saturating_add(1),
            }
        }
    }

    /// Forgets the nodes of hosts that have not answered for too long, and guesses those of hosts
    /// that were not asked yet.
    fn update(&mut self) {
        for (name, host) in &mut self.hosts {
            if host.silent >= ROUNDS {
                host.nodes.clear();
            }
            if host.asked == 0
                && let Some(basename) = &self.basename
            {
                host.nodes = Vec::from_iter(Guess::new(basename, name));
            }
        }
    }

    fn nodes(&self) -> BTreeSet<NodeName> {
        let is_ipv6 = |host: &str| host.parse().ok().map(|address: IpAddr| address.is_ipv6());
        let reached = self.hosts.iter().filter(|(_, host)| host.is_reached());
        let families: BTreeSet<bool> = reached.filter_map(|(name, _)| is_ipv6(name)).collect();
        let mut nodes = BTreeSet::new();
        for (name, host) in &self.hosts {
            // Note if no node was reached over this host's address family (IPv4 or IPv6). Most
            // nodes listen on only one family, although their hosts have addresses of both.
            let is_unused = is_ipv6(name).is_some_and(|it| !families.contains(&it));
            // On a doubtful host, list only nodes that were reached. A host is doubtful if only the
            // other family works, or if it is our own and the name is guessed: the source may list
            // our host although no other node runs here.
            let is_doubtful =
                is_unused && !families.is_empty() || host.is_own && self.basename.is_some();
            let members = host.nodes.iter().filter(|node| node.is_member);
            let listed = members.filter(|node| node.reached.is_some() || !is_doubtful);
            nodes.extend(listed.map(|node| node.name.clone()));
        }
        nodes
    }

    async fn report(&mut self, reporter: &Reporter) {
        self.update();
        reporter.listed(self.nodes()).await;
    }

    /// Asks `hosts` for their nodes, and reports these.
    pub(super) async fn follow(&mut self, hosts: Vec<String>, reporter: &Reporter) {
        if self.replace(hosts, reporter.own_name().host()) {
            // Report the shorter list at once, so that the nodes of removed hosts are not dialled
            // while we wait for the other hosts to answer.
            reporter.listed(self.nodes()).await;
        }
        let (begin, basename) = (Instant::now(), self.basename.clone());
        let basename = basename.as_deref();
        let answers = stream::iter(self.in_order())
            .take_while(|_| ready(begin.elapsed() < ROUND))
            .map(|(host, known)| async move {
                let nodes = on_host(&host, basename, known, reporter.surroundings()).await;
                (host, nodes)
            })
            .buffer_unordered(AT_ONCE);
        let (mut answers, mut interim) = (pin!(answers), pin!(sleep(INTERIM)));
        // With a basename, the names of the nodes can be guessed, so the round reports a list even
        // if no host answers.
        let mut has_answer = self.hosts.is_empty() || basename.is_some();
        let (mut is_reported, mut failures) = (false, BTreeSet::new());
        loop {
            let answer = tokio::select! {
                answer = answers.next() => answer,
                () = &mut interim, if has_answer && !is_reported => {
                    is_reported = true;
                    self.report(reporter).await;
                    continue;
                }
            };
            let Some((host, nodes)) = answer else {
                break;
            };
            has_answer |= nodes.is_ok();
            let nodes = nodes.map_err(|error| {
                log!(debug, "{error}");
                failures.insert(error);
            });
            self.note(&host, nodes.ok());
        }
        if has_answer {
            return self.report(reporter).await;
        }
        // No host has answered. Report a failure, which keeps the last list, because the fault may
        // well be in our own network.
        let count = self.hosts.len();
        let problem = match (reporter.surroundings().access.peer_port, failures.first()) {
            (Some(port), Some(first)) => {
                format!("no node answers at port {port} of any of {count} hosts: {first}")
            }
            _ => format!("no EPMD answers on any of {count} hosts"),
        };
        reporter.failed(problem).await;
    }
}

#[cfg(test)]
mod tests;
