//! The sources by which the nodes of a cluster find each other, besides libcluster's Gossip, and how they connect.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use super::finding::Finding;
use super::findings::of_reckon;
use super::survey::ReckonAnswers;
use crate::NodeName;
use crate::node::Via;
use crate::tls::Tls;
use beamlink_node::discovery::{Access, Reckon, Strategy, Wanted, first_lists};

/// The sources by which the nodes of a cluster find each other, and how they connect, for
/// [`Doctor::round_with`](super::Doctor::round_with).
///
/// ```no_run
/// # async fn example(doctor: beamlink::doctor::Doctor) {
/// use beamlink::discovery::Dns;
/// use beamlink::doctor::Sources;
///
/// let sources = Sources::default().dns(Dns::new("app.internal"));
/// for finding in doctor.round_with(&sources).await.findings {
///     println!("{finding}");
/// }
/// # }
/// ```
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct Sources {
    strategies: Vec<Wanted>,
    #[cfg(feature = "dns")]
    dns: Vec<beamlink_node::discovery::Dns>,
    #[cfg(feature = "kubernetes")]
    kubernetes: Vec<beamlink_node::discovery::Kubernetes>,
    reckon: Option<Reckon>,
    tls: Option<Tls>,
    peer_port: Option<u16>,
    pub(super) hosts: BTreeMap<NodeName, String>,
    pub(super) remembered: Vec<(NodeName, Option<u16>)>,
    pub(super) untied: Vec<NodeName>,
    pub(super) guessed: Vec<NodeName>,
    pub(super) via: Option<Via>,
    pub(super) expects_exesdb: bool,
    pub(super) ignores_losses: bool,
    pub(super) named_by: Option<String>,
    pub(super) is_gossip_authenticated: bool,
    pub(super) gossip_also_at: Vec<Ipv4Addr>,
}

/// What the sources have answered.
#[derive(Debug, Default)]
pub(super) struct SourceAnswers {
    pub(super) texts: Vec<String>,
    pub(super) findings: Vec<Finding>,
}

impl Sources {
    /// Examines the nodes that `strategy` discovers. The strategy itself is not checked.
    pub fn strategy(mut self, strategy: impl Strategy + Clone + Sync) -> Sources {
        self.strategies.push(Wanted::new(strategy));
        self
    }

    /// Examines a DNS name that resolves to the nodes' addresses, and the nodes that it lists.
    #[cfg(feature = "dns")]
    pub fn dns(mut self, dns: beamlink_node::discovery::Dns) -> Sources {
        self.dns.push(dns.clone());
        self.strategy(dns)
    }

    /// Examines discovery through the Kubernetes API, and the nodes that it lists.
    #[cfg(feature = "kubernetes")]
    pub fn kubernetes(mut self, kubernetes: beamlink_node::discovery::Kubernetes) -> Sources {
        self.kubernetes.push(kubernetes.clone());
        self.strategy(kubernetes)
    }

    /// Listens to ReckonDB's gossip and examines the announced nodes. The doctor sends no gossip.
    pub fn reckon(mut self, reckon: Reckon) -> Sources {
        self.reckon = Some(reckon);
        self
    }

    /// Connects over TLS, for nodes that run with `-proto_dist inet_tls`.
    pub fn tls(mut self, tls: Tls) -> Sources {
        self.tls = Some(tls);
        self
    }

    /// Dials `node` at `host`, a name or an address, instead of at the host in its node name. Use
    /// it for a port that a container publishes or a tunnel forwards.
    pub fn at(mut self, node: NodeName, host: &str) -> Sources {
        self.hosts.insert(node, host.to_owned());
        self
    }

    /// Sets the nodes whose names have a host that is only a guess. Such a name is not compared
    /// with those of other nodes.
    #[doc(hidden)]
    pub fn guessed(mut self, nodes: Vec<NodeName>) -> Sources {
        self.guessed = nodes;
        self
    }

    /// Also examines `node`, which was a member in an earlier round, so that its loss is reported.
    /// `port` bypasses EPMD.
    pub fn remember(mut self, node: NodeName, port: Option<u16>) -> Sources {
        self.remembered.push((node, port));
        self
    }

    /// Takes over from the last round which of the remembered nodes may belong to another cluster.
    #[doc(hidden)]
    pub fn untied(mut self, nodes: Vec<NodeName>) -> Sources {
        self.untied = nodes;
        self
    }

    /// Connects to all nodes through a command such as `ssh`. Give the doctor a node to start from,
    /// and omit the sections `Host` and `Discovery`, which would examine the local host.
    pub fn via(mut self, via: Via) -> Sources {
        self.via = Some(via);
        self
    }

    /// Sets the port on which all nodes listen, for a cluster without EPMD (`-erl_epmd_port`).
    pub fn peer_port(mut self, port: u16) -> Sources {
        self.peer_port = Some(port);
        self
    }

    /// Sets whether the cluster is known to run ExESDB. If so, the remedies warn of losing the
    /// events of a lone node even if no node answers.
    ///
    /// ```
    /// let sources = beamlink::doctor::Sources::default().exesdb(true);
    /// ```
    pub fn exesdb(mut self, is_expected: bool) -> Sources {
        self.expects_exesdb = is_expected;
        self
    }

    /// Does not ask the guests whether a store has lost events, and does not check the streams for
    /// gaps.
    #[doc(hidden)]
    pub fn ignoring_losses(mut self) -> Sources {
        self.ignores_losses = true;
        self
    }

    /// Sets the setting from which the doctor's nodes are taken, if the user has not named them.
    #[doc(hidden)]
    pub fn named_by(mut self, origin: Option<String>) -> Sources {
        self.named_by = origin;
        self
    }

    /// Sets whether a node that joins from this host uses AuthenticatedGossip. That matters only
    /// for `join-hears-nobody`, because the doctor always reads both formats.
    ///
    /// ```
    /// let sources = beamlink::doctor::Sources::default().authenticated_gossip(true);
    /// ```
    pub fn authenticated_gossip(mut self, is_used: bool) -> Sources {
        self.is_gossip_authenticated = is_used;
        self
    }

    /// Adds a further address at which such a node gossips, as `NodeBuilder::gossip_also_at` does.
    ///
    /// ```
    /// let sources = beamlink::doctor::Sources::default().gossip_also_at([233, 252, 1, 32].into());
    /// ```
    pub fn gossip_also_at(mut self, address: Ipv4Addr) -> Sources {
        self.gossip_also_at.push(address);
        self
    }

    pub(super) fn of_reckon(&self) -> Option<&Reckon> {
        self.reckon.as_ref()
    }

    pub(super) fn access(&self, epmd_port: u16) -> Access {
        Access {
            epmd_port,
            peer_port: self.peer_port,
            tls: self.tls.clone(),
        }
    }

    /// Returns the nodes that the strategies list.
    pub(super) async fn nodes(&self, access: &Access) -> BTreeSet<NodeName> {
        // A strategy omits its own node from its list. Pass a name that no node has, so that no
        // node is omitted.
        match NodeName::new("beamlink_doctor@doctor.invalid") {
            Ok(own) => first_lists(&self.strategies, &own, access.clone()).await,
            Err(_) => BTreeSet::new(),
        }
    }

    /// Examines the sources. Listens for gossip for `listen`.
    pub(super) async fn examine(&self, access: &Access, listen: Duration) -> SourceAnswers {
        let reckon = async {
            match &self.reckon {
                Some(reckon) => {
                    let answers = ReckonAnswers::ask(Some(reckon), listen).await;

                    of_reckon(&answers, &beamlink_wire::host::name())
                }
                None => Vec::new(),
            }
        };
        let (mut answers, findings) = tokio::join!(self.examine_lists(access), reckon);
        answers.findings.extend(findings);
        answers
    }

    async fn examine_lists(&self, access: &Access) -> SourceAnswers {
        #[allow(unused_mut, reason = "without features there is nothing to examine")]
        let mut answers = SourceAnswers::default();
        #[cfg(feature = "dns")]
        for dns in &self.dns {
            let answer = super::survey::DnsAnswers::ask(dns, access).await;
            answers.texts.push(answer.to_string());
            answers.findings.extend(super::findings::of_dns(&answer));
        }
        #[cfg(feature = "kubernetes")]
        for kubernetes in &self.kubernetes {
            let answer = super::survey::KubernetesAnswers::ask(kubernetes, access).await;
            answers.texts.push(answer.to_string());
            answers
                .findings
                .extend(super::findings::of_kubernetes(&answer));
        }
        let _ = access;
        answers
    }
}
