//! The dimensions of a generated cluster, and the choice of their combinations.

use std::collections::BTreeSet;

use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Strategy {
    Gossip,
    Epmd,
    ErlangHosts,
    DnsPoll,
    KubernetesDns,
    KubernetesSrv,
    DnsCluster,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Names {
    Short,
    Long,
    Address,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    /// The last member has another cookie.
    Cookie,
    /// The last member has another gossip secret.
    Secret,
    /// The strategy of each member has another basename than the nodes. dns_cluster takes that
    /// of its node, so there the last member has another one.
    Basename,
    /// No member resolves the name of another host, or of the service.
    Resolver,
    /// Each member's host drops connections to the node's port.
    ClosedPort,
    Multicast,
    /// Nothing passes between the last two members.
    CutLink,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Case {
    pub(super) strategy: Strategy,
    pub(super) names: Names,
    pub(super) is_ipv6: bool,
    pub(super) has_epmd: bool,
    /// Whether each host has an address in a second network, which DNS returns, too.
    pub(super) has_two_networks: bool,
    /// Whether another application runs on the first host.
    pub(super) has_stranger: bool,
    pub(super) fault: Option<Fault>,
}

impl Case {
    /// Returns `count` cases. Each has as many new pairs of values as possible.
    pub(super) fn choose(count: usize, random: &mut StdRng) -> Vec<Case> {
        let mut left = Case::all();
        left.shuffle(random);
        let mut left: Vec<_> = left.into_iter().map(|it| (it, it.pairs())).collect();
        let (mut chosen, mut covered) = (Vec::new(), BTreeSet::new());
        for _ in 0..count {
            let new = |at: &usize| left[*at].1.difference(&covered).count();
            let (case, pairs) = left.remove((0..left.len()).max_by_key(new).unwrap());
            covered.extend(pairs);
            chosen.push(case);
        }
        chosen
    }

    /// Returns the combinations that work without their fault, and that the fault can break.
    pub(super) fn all() -> Vec<Case> {
        use {Fault::*, Strategy::*};
        let strategies = [
            Gossip,
            Epmd,
            ErlangHosts,
            DnsPoll,
            KubernetesDns,
            KubernetesSrv,
            DnsCluster,
        ];
        let faults = [
            Cookie, Secret, Basename, Resolver, ClosedPort, Multicast, CutLink,
        ];
        let mut all = Vec::new();
        for strategy in strategies {
            for names in [Names::Short, Names::Long, Names::Address] {
                for fault in faults.map(Some).into_iter().chain([None]) {
                    all.extend((0..16).map(|bits| Case {
                        strategy,
                        names,
                        is_ipv6: bits & 1 != 0,
                        has_epmd: bits & 2 != 0,
                        has_two_networks: bits & 4 != 0,
                        has_stranger: bits & 8 != 0,
                        fault,
                    }));
                }
            }
        }
        all.retain(Case::is_possible);
        all
    }

    fn is_possible(&self) -> bool {
        let works = match self.strategy {
            Strategy::Gossip | Strategy::Epmd => true,
            Strategy::ErlangHosts => self.has_epmd && !self.is_ipv6,
            Strategy::DnsPoll | Strategy::DnsCluster => self.names == Names::Address,
            Strategy::KubernetesDns => self.names == Names::Address && !self.is_ipv6,
            Strategy::KubernetesSrv => self.names == Names::Long,
        };
        let breaks = match self.fault {
            Some(Fault::Secret | Fault::Multicast) => self.strategy == Strategy::Gossip,
            Some(Fault::Basename) => self.uses_dns() || self.strategy == Strategy::Epmd,
            Some(Fault::Resolver) => self.uses_dns() || self.names != Names::Address,
            _ => true,
        };
        works && breaks
    }

    pub(super) fn uses_dns(&self) -> bool {
        use Strategy::{Epmd, ErlangHosts, Gossip};
        !matches!(self.strategy, Gossip | Epmd | ErlangHosts)
    }

    pub(super) fn pairs(&self) -> BTreeSet<(String, String)> {
        let text = format!("{self:?}");
        let values: Vec<&str> = text.split(", ").collect();
        let pairs = values.iter().enumerate().flat_map(|(at, one)| {
            let others = values[..at].iter();
            others.map(|other| ((*one).to_owned(), (*other).to_owned()))
        });
        pairs.collect()
    }

    /// Returns the codes that name the fault, and the words of the remedy that the test follows.
    pub(super) fn cause(&self, fault: Fault) -> (&'static [&'static str], &'static str) {
        match fault {
            Fault::Cookie => (&["cookie-mismatch"], "the other nodes' cookie"),
            Fault::Secret => (&["secret-differs"], "the other nodes' secret"),
            Fault::Basename if self.strategy == Strategy::DnsCluster => {
                (&["node-unknown", "strategy-wrong-names"], "RELEASE_NODE")
            }
            Fault::Basename => (&["strategy-wrong-names"], "write app in place of shop"),
            Fault::Resolver if self.uses_dns() => (&["strategy-lists-nobody"], "/etc/resolv.conf"),
            Fault::Resolver => (&["host-unresolved"], "/etc/hosts"),
            Fault::ClosedPort => (&["dist-port-dropped"], "open the port"),
            Fault::Multicast => (&["node-alone"], "multicast_addr: \"255.255.255.255\""),
            Fault::CutLink => (&["epmd-silent", "dist-port-dropped"], "firewall between"),
        }
    }
}
