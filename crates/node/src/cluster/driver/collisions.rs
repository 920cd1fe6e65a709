//! Warns if a peer answers our dials with `nok` again and again.
//!
//! If two nodes dial each other at once, the one whose name sorts later answers `nok`, and its own
//! dial wins (docs/PROTOCOL.md, 2.2). If a firewall drops that dial, neither succeeds. The
//! membership does not report such a collision, because it usually ends in a connection.

use std::collections::HashMap;
use std::time::Duration;

use beamlink_wire::shell::quoted;

use super::Driver;
use crate::runtime::DialError;
use crate::term::{escape_if, is_hidden};
use crate::{NodeName, log};

/// How many dials in a row a peer must answer with `nok` before the warning.
const FEWEST_NOKS: u32 = 3;
/// For how long a peer must keep answering `nok` before the warning. A single slow dial of the peer
/// ends after 7 s, and must not cause one.
const SHORTEST_TIME: Duration = Duration::from_secs(10);
/// With more peers than this, all are forgotten, so that forged names cannot fill the memory.
const MOST_PEERS: usize = 256;

/// The peers that have answered our last dial with `nok`.
#[derive(Default)]
pub(super) struct Collisions {
    peers: HashMap<NodeName, Series>,
    has_warned: bool,
}

/// The dials that one peer has answered with `nok` in a row.
struct Series {
    since: Duration,
    count: u32,
}

impl Collisions {
    /// Notes that `peer` has answered `nok`. Returns whether to warn now, which happens only once.
    fn note(&mut self, now: Duration, peer: &NodeName) -> bool {
        if self.has_warned {
            return false;
        }
        if self.peers.len() > MOST_PEERS {
            self.peers.clear();
        }
        let series = self.peers.entry(peer.clone()).or_insert(Series {
            since: now,
            count: 0,
        });
        series.count = series.count.saturating_add(1);
        let is_long = now.saturating_sub(series.since) >= SHORTEST_TIME;
        self.has_warned = series.count >= FEWEST_NOKS && is_long;
        self.has_warned
    }

    /// Resets the count of `nok` answers of `peer`, which has connected or has failed in another
    /// way.
    pub(super) fn forget(&mut self, peer: &NodeName) {
        self.peers.remove(peer);
    }
}

impl Driver {
    /// Records that our dial of `peer` has failed with `error`, and warns if the peer keeps
    /// answering `nok`.
    pub(super) fn warn_of_collisions(&mut self, peer: &NodeName, error: &DialError) {
        if !error.is_nok() {
            self.collisions.forget(peer);
        } else if self.collisions.note(self.now(), peer) {
            log!(
                warn,
                "{}",
                escape_if(&self.collision_warning(peer), is_hidden)
            );
        }
    }

    fn collision_warning(&self, peer: &NodeName) -> String {
        let mut warning = format!(
            "{peer} seems to be dialling this host without getting through, and refuses our \
             dials meanwhile (nok). Let it through this host's firewall to EPMD (TCP {}) and to \
             the port of this node (now TCP {}; --dist-port sets a fixed one)",
            self.epmd_port, self.dist_port
        );
        if self.gossip.is_some() {
            warning += ". This node now asks to be dialled only every 30 s, so it usually gets in \
                by itself within 90 s. If you cannot open the ports, you can also stop announcing \
                this node with --no-gossip";
            if !self.has_named {
                warning += &format!(" --peer {}", quoted(peer.as_str()));
            }
        }
        warning
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(name: &str) -> NodeName {
        format!("{name}@host").parse().unwrap()
    }

    /// Returns the seconds at which the answers of one peer cause a warning.
    fn warnings(seconds: &[u64]) -> Vec<u64> {
        let mut collisions = Collisions::default();
        let warns = |second: &u64| collisions.note(Duration::from_secs(*second), &peer("shop"));
        seconds.iter().copied().filter(warns).collect()
    }

    #[test]
    fn a_long_series_causes_one_warning() {
        assert_eq!(warnings(&[0, 1, 3, 7, 15, 31, 63]), [15]);
    }

    #[test]
    fn one_slow_dial_of_the_peer_causes_no_warning() {
        assert_eq!(warnings(&[0, 1, 2, 4, 7]), [0; 0]);
        assert_eq!(warnings(&[0, 600]), [0; 0]);
    }

    #[test]
    fn collisions_that_end_in_connections_or_concern_other_peers_do_not_add_up() {
        let mut collisions = Collisions::default();
        for round in 0..1000 {
            let now = Duration::from_secs(round * 20);
            assert!(!collisions.note(now, &peer("shop")));
            collisions.forget(&peer("shop"));
            assert!(!collisions.note(now, &peer(&format!("other{round}"))));
            assert!(collisions.peers.len() <= MOST_PEERS + 1);
        }
    }
}
