//! Whom a node wants to be connected to, according to its strategies for discovery.
//!
//! A *wish* (`Wish`) is one discovery strategy of a node, with the nodes that it wants to connect
//! to: a libcluster topology, or the query of dns_cluster.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use super::facts::Facts;
use super::peer::{Known, Peer, Unknown};
use crate::NodeName;
use crate::otp::erpc::Script;
use crate::term::{Term, from_term};

/// The time limit for each step of our scripts on the node. When it is over, a script stops the
/// processes that it has started.
const LIMIT: Duration = Duration::from_secs(3);

/// A topology of libcluster, or the query of dns_cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Wish {
    pub(crate) topology: String,
    /// The name of the module, without `Cluster.Strategy`.
    pub(crate) strategy: String,
    pub(crate) runs: bool,
    /// Whether the strategy keeps dialling after its first attempt at startup.
    pub(crate) retries: bool,
    /// Whether the strategy does not retry in the node's version of libcluster, but would in a
    /// later one.
    #[serde(skip)]
    pub(crate) is_outdated: bool,
    pub(crate) wants: Wants,
}

/// The nodes that a strategy wants to connect to, or the reason why it has none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Wants<N = NodeName> {
    /// The nodes in its configuration.
    Named(Vec<N>),
    /// One node name for each host that DNS or Kubernetes returns. Several of these names may stand
    /// for the same node.
    Addresses(Vec<N>),
    /// All nodes that the EPMDs of certain hosts list, including those of other applications.
    Present(Vec<N>),
    /// The strategy dials the nodes whose gossip heartbeats it receives.
    Heartbeats,
    Malformed(String),
    /// The strategy's source of nodes, such as DNS, returns an error or nothing.
    Failed(String),
    /// Kubernetes answers with status 403.
    #[serde(rename(serialize = "failed"))]
    Forbidden(String),
    /// Kubernetes has pods for the selector, but none of them is ready.
    #[serde(rename(serialize = "failed"))]
    Unready(String),
    /// The node has libcluster or dns_cluster, but the library runs no strategy.
    Nobody,
    /// The strategy was not examined, because we do not know it or because it calls functions of
    /// the application.
    Unexamined,
    /// No strategy was found, but the node has more processes than are searched.
    Unsearched,
}

impl Wish {
    /// Reads the discovery strategies of a node. Returns none unless it is a visible BEAM with the
    /// name of a member, because the remote shell of a release has the same configuration as the
    /// release.
    pub(super) async fn ask(peer: Peer<'_>, facts: &Facts) -> Known<Vec<Wish>> {
        if !facts.is_beam() || facts.hidden || !peer.node().is_of_member() {
            return Ok(Vec::new());
        }
        let script = limited(include_bytes!("wishes/topologies.etf"));
        let rows: Vec<(String, String, bool, bool, Term, bool)> =
            peer.run(script).await.or(Err(Unknown))?;
        let wish = |(topology, strategy, runs, retries, source, is_outdated)| async move {
            let wants = Wants::ask(peer, source, facts).await?.of_own_family(facts);
            Ok(Wish {
                runs: runs || wants == Wants::Heartbeats && facts.gossips != Some(false),
                topology,
                strategy,
                retries,
                is_outdated,
                wants,
            })
        };
        let wishes = join_all(rows.into_iter().map(wish)).await;
        wishes.into_iter().collect()
    }

    /// Returns the names that the strategy dials. The name of the node that runs it may be among
    /// them.
    pub(crate) fn nodes(&self) -> &[NodeName] {
        match &self.wants {
            Wants::Named(nodes) | Wants::Addresses(nodes) | Wants::Present(nodes) => nodes,
            _ => &[],
        }
    }

    /// Returns whether it finds the nodes by a query to DNS.
    pub(crate) fn asks_dns(&self) -> bool {
        let strategies = [
            "DNSCluster",
            "DNSPoll",
            "Kubernetes.DNS",
            "Kubernetes.DNSSRV",
        ];
        strategies.contains(&self.strategy.as_str())
    }

    pub(super) fn forget(&mut self, node: &NodeName) {
        if let Wants::Named(nodes) | Wants::Addresses(nodes) | Wants::Present(nodes) =
            &mut self.wants
        {
            nodes.retain(|known| known != node);
        }
    }
}

impl fmt::Display for Wish {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.strategy.as_str() {
            "DNSCluster" => f.write_str("dns_cluster"),
            "libcluster" if self.wants == Wants::Nobody => f.write_str("libcluster"),
            strategy => {
                let (topology, strategy) = (self.topology.escape_debug(), strategy.escape_debug());
                write!(f, "topology {topology} ({strategy})")
            }
        }
    }
}

fn limited(parsed: &'static [u8]) -> Script {
    Script::new(parsed).bind("Limit", i64::try_from(LIMIT.as_millis()).unwrap_or(0))
}

impl Wants {
    /// Returns what a strategy wants. `source` is either that result already, or describes a
    /// lookup, such as a DNS query, which the node is then asked to run.
    async fn ask(peer: Peer<'_>, source: Term, facts: &Facts) -> Known<Wants> {
        let wants: Wants<String> = match from_term(&source) {
            Ok(wants) => wants,
            Err(_) => {
                let script = limited(include_bytes!("wishes/listed.etf")).bind("Source", source);
                peer.run(script).await.or(Err(Unknown))?
            }
        };
        let read = |texts: Vec<String>, kind: fn(Vec<NodeName>) -> Wants| {
            let name = |text: String| NodeName::new(&text).map_err(|_| text);
            // Ignore malformed names if the node has a peer and some of the names are valid.
            // libcluster still dials the valid ones, and has evidently found a peer.
            let has_peers = facts.nodes.iter().any(NodeName::is_of_member);
            let names = Vec::from_iter(texts.into_iter().map(name));
            let skips_errors = has_peers && names.iter().any(Result::is_ok);
            match names
                .into_iter()
                .filter(|name| name.is_ok() || !skips_errors)
                .collect()
            {
                Ok(nodes) => kind(nodes),
                Err(text) => Wants::Malformed(format!("{text:?} is not a name like app@host")),
            }
        };
        Ok(match wants {
            Wants::Named(texts) => read(texts, Wants::Named),
            Wants::Addresses(texts) => read(texts, Wants::Addresses),
            Wants::Present(texts) => {
                let nodes = texts.iter().flat_map(|text| NodeName::new(text));
                Wants::Present(nodes.filter(NodeName::is_of_member).collect())
            }
            Wants::Heartbeats => Wants::Heartbeats,
            Wants::Malformed(why) => Wants::Malformed(why.replace(char::is_control, " ")),
            Wants::Failed(why) => Wants::Failed(why.replace(char::is_control, " ")),
            Wants::Forbidden(why) => Wants::Forbidden(why.replace(char::is_control, " ")),
            Wants::Unready(why) => Wants::Unready(why.replace(char::is_control, " ")),
            Wants::Nobody => Wants::Nobody,
            Wants::Unexamined => Wants::Unexamined,
            Wants::Unsearched => Wants::Unsearched,
        })
    }

    /// Removes the names with an address of the IP version that the node does not use. Keeps all
    /// names if none would be left.
    fn of_own_family(mut self, facts: &Facts) -> Wants {
        if let Wants::Addresses(nodes) = &mut self
            && nodes.iter().any(|node| facts.has_family_of(node))
        {
            nodes.retain(|node| facts.has_family_of(node));
        }
        self
    }
}

impl Facts {
    pub(crate) fn uses_ipv6(&self) -> bool {
        self.proto_dist
            .as_ref()
            .is_some_and(|it| it.starts_with("inet6"))
    }

    /// Returns false if the host of `node` is an IPv4 address and this node uses IPv6, or the
    /// reverse.
    pub(crate) fn has_family_of(&self, node: &NodeName) -> bool {
        let address = node.host().parse::<IpAddr>().ok();
        address.is_none_or(|address| address.is_ipv6() == self.uses_ipv6())
    }
}
