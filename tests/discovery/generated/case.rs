//! The dimensions of a generated cluster, and the choice of their combinations.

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
    /// Nothing passes between the last two members. `global` then disconnects the first from them
    /// again and again.
    CutLink,
    /// The same without `prevent_overlapping_partitions`, so that the other connections stay.
    MissingEdge,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Guest {
    /// `beamlink join --env-file`.
    Command,
    /// A Rust program with `Node::from_env_file`.
    Program,
}

/// What happens to the guest and to the control once the cluster works.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Event {
    /// The members start after both.
    LateStart,
    /// All members stop their distribution and their strategy, and start both again.
    Restart,
    /// The members restart with another cookie, which both get later.
    NewCookie,
    /// A member restarts with a wrong cookie, and later with the right one.
    Rollback,
    /// Sixty nodes come and go for good, and then a member restarts.
    LostPods,
    /// Nothing reaches or leaves the hosts of both for two minutes.
    CutOff,
}

/// No dimension has more values.
const VALUES: usize = 9;
const DIMENSIONS: usize = 9;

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
    pub(super) guest: Guest,
    pub(super) event: Event,
}

impl Case {
    /// Returns `count` cases. Each has as many new pairs of values as possible.
    pub(super) fn choose(count: usize, random: &mut StdRng) -> Vec<Case> {
        let mut left = Case::all();
        left.shuffle(random);
        let mut left = Vec::from_iter(left.into_iter().map(|case| (case, case.pairs())));
        let mut is_covered = vec![false; (DIMENSIONS * VALUES).pow(2)];
        let mut chosen = Vec::new();
        for _ in 0..count {
            let new = |at: &usize| {
                left[*at]
                    .1
                    .iter()
                    .filter(|pair| !is_covered[**pair])
                    .count()
            };
            let (case, pairs) = left.remove((0..left.len()).max_by_key(new).unwrap());
            pairs.into_iter().for_each(|pair| is_covered[pair] = true);
            chosen.push(case);
        }
        chosen
    }

    /// Returns three cases that take little time. Whatever the seed, they have Gossip, both kinds
    /// of guest, and a cluster in which only one connection is missing.
    pub(super) fn sample(random: &mut StdRng) -> Vec<Case> {
        use {Event::*, Guest::*, Strategy::*};
        let mut all = Case::all();
        all.shuffle(random);
        let wanted = [
            (Gossip, Some(Fault::Secret), Command, Restart),
            (Gossip, None, Program, LateStart),
            (KubernetesSrv, Some(Fault::MissingEdge), Program, NewCookie),
        ];
        let find = |wanted| {
            let is_wanted =
                |case: &&Case| (case.strategy, case.fault, case.guest, case.event) == wanted;
            *all.iter().find(is_wanted).unwrap()
        };
        wanted.map(find).into()
    }

    /// Returns the combinations that work without their fault, and that the fault can break.
    pub(super) fn all() -> Vec<Case> {
        use {Event::*, Fault::*, Strategy::*};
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
            Cookie,
            Secret,
            Basename,
            Resolver,
            ClosedPort,
            Multicast,
            CutLink,
            MissingEdge,
        ];
        let events = [LateStart, Restart, NewCookie, Rollback, LostPods, CutOff];
        let mut all = Vec::new();
        for strategy in strategies {
            for names in [Names::Short, Names::Long, Names::Address] {
                for fault in faults.map(Some).into_iter().chain([None]) {
                    all.extend((0..32 * events.len()).map(|bits| Case {
                        strategy,
                        names,
                        is_ipv6: bits & 1 != 0,
                        has_epmd: bits & 2 != 0,
                        has_two_networks: bits & 4 != 0,
                        has_stranger: bits & 8 != 0,
                        fault,
                        guest: [Guest::Command, Guest::Program][bits / 16 % 2],
                        event: events[bits / 32],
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

    /// Returns a number for each pair of its values.
    pub(super) fn pairs(&self) -> Vec<usize> {
        let values: [usize; DIMENSIONS] = [
            self.strategy as usize,
            self.names as usize,
            self.is_ipv6.into(),
            self.has_epmd.into(),
            self.has_two_networks.into(),
            self.has_stranger.into(),
            self.fault.map_or(0, |fault| fault as usize + 1),
            self.guest as usize,
            self.event as usize,
        ];
        let value = |at: usize| at * VALUES + values[at];
        let pair = |one, other| value(one) * DIMENSIONS * VALUES + value(other);
        let pairs = (0..DIMENSIONS).flat_map(|one| (0..one).map(move |other| pair(one, other)));
        pairs.collect()
    }

    /// Returns the codes that name the fault, and the thing that the remedy must name because the
    /// test changes it.
    pub(super) fn cause(&self, fault: Fault) -> (&'static [&'static str], &'static str) {
        match fault {
            Fault::Cookie => (&["cookie-mismatch"], "cookie"),
            Fault::Secret => (&["secret-differs"], "secret"),
            Fault::Basename if self.strategy == Strategy::DnsCluster => {
                (&["node-unknown", "strategy-wrong-names"], "RELEASE_NODE")
            }
            Fault::Basename => (&["strategy-wrong-names"], "shop"),
            Fault::Resolver if self.uses_dns() => (&["strategy-lists-nobody"], "/etc/resolv.conf"),
            Fault::Resolver => (&["host-unresolved"], "/etc/hosts"),
            Fault::ClosedPort => (&["dist-port-dropped"], "port"),
            Fault::Multicast => (&["node-alone"], "255.255.255.255"),
            Fault::CutLink | Fault::MissingEdge => {
                (&["epmd-silent", "dist-port-dropped"], "firewall")
            }
        }
    }
}
