//! Candidates: nodes that are remembered although they are not connected. Their number is limited, because anyone can send
//! heartbeats with invented names.

use std::collections::{BTreeSet, HashMap};
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use crate::NodeName;

/// The value of a candidate. The least valuable one is forgotten first when there is no room.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trustworthiness {
    /// Unknown, and not found where its heartbeat said.
    Doubted,
    /// Unknown except for its heartbeats.
    Stranger,
    /// Was connected once, or is known to a connected peer.
    Trusted,
}

/// The place of a candidate in the order of eviction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Rank {
    pub(super) trust: Trustworthiness,
    /// When it last gave a sign of life.
    pub(super) touched: Duration,
    /// The address whose limit an unknown node counts towards.
    pub(super) source: Option<IpAddr>,
}

/// Whether there is room for a new candidate.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Admission {
    Free,
    InsteadOf(NodeName),
    Full,
}

type Order = BTreeSet<(Trustworthiness, Duration, NodeName)>;

/// The order of eviction, in all and for each source. All operations take O(log n).
#[derive(Debug)]
pub(super) struct Candidates {
    max: usize,
    per_source: usize,
    fresh_for: Duration,
    all: Order,
    by_source: HashMap<IpAddr, Order>,
}

impl Candidates {
    /// A candidate that gave a sign of life within the last `fresh_for` is not replaced by one of the same value. Otherwise a
    /// flood could displace each new node before its grace has passed.
    pub(super) fn new(max: usize, per_source: usize, fresh_for: Duration) -> Candidates {
        Candidates {
            max: max.max(1),
            per_source: per_source.max(1),
            fresh_for,
            all: Order::new(),
            by_source: HashMap::new(),
        }
    }

    /// Returns whether there is room for a new candidate of this value and source, and which other one it replaces.
    pub(super) fn room(
        &self,
        trust: Trustworthiness,
        source: Option<IpAddr>,
        now: Duration,
    ) -> Admission {
        let own = source.and_then(|source| self.by_source.get(&source_key(source)));
        let (order, room) = match own {
            Some(own) if own.len() >= self.per_source => (own, false),
            _ => (&self.all, self.all.len() < self.max),
        };
        match order.first() {
            _ if room => Admission::Free,
            Some(first) if self.gives_way(first, trust, now) => {
                Admission::InsteadOf(first.2.clone())
            }
            _ => Admission::Full,
        }
    }

    /// The next one to be forgotten because there are too many.
    pub(super) fn surplus(&self, now: Duration) -> Option<NodeName> {
        let first = self.all.first().filter(|_| self.all.len() > self.max)?;
        self.gives_way(first, Trustworthiness::Trusted, now)
            .then(|| first.2.clone())
    }

    fn gives_way(
        &self,
        (trust, touched, _): &(Trustworthiness, Duration, NodeName),
        newcomer: Trustworthiness,
        now: Duration,
    ) -> bool {
        let stale = now >= touched.saturating_add(self.fresh_for);
        match *trust {
            Trustworthiness::Doubted => true,
            Trustworthiness::Stranger => stale || newcomer == Trustworthiness::Trusted,
            Trustworthiness::Trusted => stale && newcomer == Trustworthiness::Trusted,
        }
    }

    /// Moves `node` to another place in the order. `None` means that it has no place.
    pub(super) fn rank_again(&mut self, node: &NodeName, from: Option<&Rank>, to: Option<&Rank>) {
        if from == to {
            return;
        }
        if let Some(rank) = from {
            let key = (rank.trust, rank.touched, node.clone());
            self.all.remove(&key);
            if let Some(source) = rank.source.map(source_key)
                && let Some(order) = self.by_source.get_mut(&source)
            {
                order.remove(&key);
                if order.is_empty() {
                    self.by_source.remove(&source);
                }
            }
        }
        if let Some(rank) = to {
            let key = (rank.trust, rank.touched, node.clone());
            if let Some(source) = rank.source.map(source_key) {
                let order = self.by_source.entry(source).or_default();
                order.insert(key.clone());
            }
            self.all.insert(key);
        }
    }
}

/// One IPv6 host can use all addresses of its /64.
fn source_key(source: IpAddr) -> IpAddr {
    match source.to_canonical() {
        IpAddr::V6(v6) => {
            let [a, b, c, d, ..] = v6.segments();
            IpAddr::V6(Ipv6Addr::new(a, b, c, d, 0, 0, 0, 0))
        }
        v4 => v4,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(n: usize) -> NodeName {
        NodeName::new(&format!("n{n}@host")).unwrap()
    }

    fn rank(trust: Trustworthiness, touched: u64, source: &str) -> Rank {
        Rank {
            trust,
            touched: Duration::from_secs(touched),
            source: source.parse().ok(),
        }
    }

    fn full(ranks: &[Rank]) -> Candidates {
        let mut candidates = Candidates::new(ranks.len(), 2, Duration::from_secs(10));
        for (n, rank) in ranks.iter().enumerate() {
            candidates.rank_again(&node(n), None, Some(rank));
        }
        candidates
    }

    #[test]
    fn a_full_table_gives_up_the_doubted_first_and_the_fresh_never() {
        use Trustworthiness::*;
        let now = Duration::from_secs(15);
        let far: Option<IpAddr> = "9.9.9.9".parse().ok();
        let mut some = full(&[
            rank(Trusted, 0, ""),
            rank(Stranger, 8, "10.0.0.1"),
            rank(Doubted, 14, "10.0.0.2"),
        ]);
        assert_eq!(some.room(Stranger, far, now), Admission::InsteadOf(node(2)));

        let doubted = rank(Doubted, 14, "10.0.0.2");
        some.rank_again(&node(2), Some(&doubted), Some(&rank(Trusted, 15, "")));
        assert_eq!(some.room(Stranger, far, now), Admission::Full);
        assert_eq!(some.room(Trusted, None, now), Admission::InsteadOf(node(1)));
        let later = Duration::from_secs(18);
        assert_eq!(
            some.room(Stranger, far, later),
            Admission::InsteadOf(node(1))
        );

        some.rank_again(&node(1), Some(&rank(Stranger, 8, "10.0.0.1")), None);
        let lost = rank(Trusted, 12, "");
        some.rank_again(&node(0), Some(&rank(Trusted, 0, "")), Some(&lost));
        some.rank_again(&node(3), None, Some(&rank(Trusted, 15, "")));
        assert_eq!(some.room(Trusted, None, later), Admission::Full);
        some.rank_again(&node(3), Some(&rank(Trusted, 15, "")), None);
        assert_eq!(some.room(Stranger, far, now), Admission::Free);
    }

    #[test]
    fn a_source_replaces_only_its_own() {
        use Trustworthiness::*;
        let some = full(&[
            rank(Doubted, 0, "10.0.0.9"),
            rank(Stranger, 1, "10.0.0.1"),
            rank(Stranger, 2, "10.0.0.1"),
        ]);
        let same = "10.0.0.1".parse().ok();
        assert_eq!(
            some.room(Stranger, same, Duration::from_secs(9)),
            Admission::Full
        );
        let later = Duration::from_secs(11);
        assert_eq!(
            some.room(Stranger, same, later),
            Admission::InsteadOf(node(1))
        );
    }

    #[test]
    fn an_ipv6_network_is_one_source() {
        let key = |text: &str| source_key(text.parse().unwrap());
        assert_eq!(key("2001:db8::1"), key("2001:db8::ffff:2"));
        assert_ne!(key("2001:db8::1"), key("2001:db8:0:1::1"));
        assert_eq!(key("::ffff:10.0.0.1"), key("10.0.0.1"));
    }
}
