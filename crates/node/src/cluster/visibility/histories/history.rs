//! Generates the peers of a guest, and what happens to them.

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::NodeName;

/// A time or a duration in milliseconds.
pub(super) type Millis = u64;

/// Longer than any history.
const FOREVER: Millis = 1_000_000_000;

/// The time at which the guest starts. The peers of [`History::before`] start at zero.
pub(super) const START: Millis = 100_000;

/// The first cluster gets most peers. The others are outside it, and have the same cookie.
pub(super) const CLUSTERS: usize = 3;

/// How the guest learns of a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// The peer gossips, and dials the names that it hears.
    Heard,
    /// A strategy lists the peer while it runs, as DNS does.
    Listed,
    /// A strategy lists the peer also while it is down, as a file of hosts does.
    AlwaysListed,
    Given,
}

/// The name of the guest, as hash rings see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Name {
    /// The user has chosen it, so it never changes. Each ring accepts it.
    Own,
    /// Each ring accepts it, and `join` then starts again under the next one.
    Default,
    /// Only the rings that accept the hidden node accept it.
    RingSafe,
}

/// What keeps a peer from answering.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Silence {
    /// It runs no function, although it connects.
    Total,
    /// It runs all functions but those of its code server.
    CodeServer,
    /// It runs no function, and its EPMD says that it is not a BEAM.
    Foreign,
}

/// The sign of a library that would give work to the guest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sign {
    Hides,
    Ring { accepts_hidden_node: bool },
}

impl Sign {
    /// A ring with the default lists, which ignore the names that begin with `remsh`.
    pub(super) const DEFAULT_RING: Sign = Sign::Ring {
        accepts_hidden_node: false,
    };
}

/// A library that a release has loaded.
#[derive(Debug, Clone, Copy)]
pub(super) struct Loaded {
    /// How long the release boots after each start.
    pub(super) boot: Millis,
    /// The sign that it shows after its boot, unless it is harmless.
    pub(super) sign: Option<Sign>,
    /// From then on, the peer starts without the library.
    pub(super) removed_at: Millis,
}

/// A BEAM, unless it is [foreign](Silence::Foreign). It is connected to the others of its cluster
/// that run with the right cookie.
#[derive(Debug)]
pub(super) struct Peer {
    pub(super) name: NodeName,
    pub(super) cluster: usize,
    pub(super) source: Source,
    pub(super) is_reachable: bool,
    /// Whether it can dial the guest. Unless it gossips, it knows only the guest's own name.
    pub(super) dials: bool,
    /// How long a look-up or a dial takes, in either direction.
    pub(super) latency: Millis,
    pub(super) has_defect: bool,
    pub(super) closes_hidden: bool,
    /// Why it does not answer after each start, and for how long.
    pub(super) silence: Option<(Silence, Millis)>,
    pub(super) library: Option<Loaded>,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Change {
    /// The peer starts or restarts.
    Start {
        peer: usize,
        has_cookie: bool,
    },
    Stop {
        peer: usize,
    },
    /// Another guest becomes visible in the cluster if it may, or the cluster's store splits.
    Object {
        cluster: usize,
        is_split: bool,
    },
    /// The other guest leaves, and the split is repaired.
    Relent {
        cluster: usize,
    },
}

#[derive(Debug)]
pub(super) struct History {
    pub(super) seed: u64,
    pub(super) is_long: bool,
    pub(super) is_name_open: bool,
    /// With a fixed port, no peer can dial the temporary hidden node.
    pub(super) has_fixed_port: bool,
    /// Whether the guest protects the peers with the defect.
    pub(super) protects: bool,
    /// Whether the guest asks each lost peer again, which may have gained a library.
    pub(super) avoids_libraries: bool,
    /// Whether a `join` with the default name can read the rings that have the default lists.
    pub(super) reads_rings: bool,
    pub(super) peers: Vec<Peer>,
    /// What has happened long before the guest starts.
    pub(super) before: Vec<Change>,
    /// Each change, with the pause before it.
    pub(super) changes: Vec<(Millis, Change)>,
}

pub(super) fn name(name: &str, is_long: bool) -> NodeName {
    let host = if is_long { "host.lan" } else { "host" };
    format!("{name}@{host}").parse().unwrap()
}

impl History {
    pub(super) fn generate(seed: u64) -> History {
        let rng = &mut SmallRng::seed_from_u64(seed);
        // Each cluster has one form of name, and runs ExESDB or does not.
        let clusters = [(); CLUSTERS].map(|()| (rng.random_bool(0.3), rng.random_bool(0.3)));
        let peers = Vec::from_iter((0..rng.random_range(1..=5)).map(|number| {
            let cluster = [0, 0, 0, 0, 1, 2][rng.random_range(0..6)];
            let (is_long, has_exesdb) = clusters[cluster];
            let sources = [
                Source::Heard,
                Source::Listed,
                Source::AlwaysListed,
                Source::Given,
            ];
            let ways = [(true, true), (true, false), (false, true)];
            let (is_reachable, dials) = ways[rng.random_range(0..3)];
            let slowest = if rng.random_bool(0.2) { 7_000 } else { 50 };
            let has_defect = has_exesdb && rng.random_bool(0.8);
            let lengths = [
                rng.random_range(0..20_000),
                rng.random_range(0..130_000),
                FOREVER,
            ];
            let length = lengths[rng.random_range(0..3)];
            let silence = match rng.random_range(0..20) {
                0..2 => Some((Silence::Total, length)),
                2..4 => Some((Silence::CodeServer, length)),
                4 if !has_defect => Some((Silence::Foreign, FOREVER)),
                _ => None,
            };
            Peer {
                name: name(&format!("app{number}"), is_long),
                cluster,
                source: sources[rng.random_range(0..5) % 4],
                is_reachable,
                dials,
                latency: rng.random_range(1..=slowest),
                has_defect,
                closes_hidden: rng.random_bool(0.05),
                silence,
                library: None,
            }
        }));
        let mut before = Vec::new();
        for peer in 0..peers.len() {
            let has_cookie = rng.random_bool(0.9);
            before.extend(
                rng.random_bool(0.7)
                    .then_some(Change::Start { peer, has_cookie }),
            );
        }
        before.push(change(rng, peers.len()));
        let changes = Vec::from_iter((0..rng.random_range(0..=8)).map(|_| {
            let longest = [2_000, 2_000, 15_000, 15_000, 15_000, 90_000][rng.random_range(0..6)];
            (rng.random_range(0..longest), change(rng, peers.len()))
        }));
        let mut history = History {
            seed,
            is_long: rng.random_bool(0.3),
            is_name_open: rng.random_bool(0.5),
            has_fixed_port: rng.random_bool(0.2),
            protects: rng.random_bool(0.8),
            avoids_libraries: rng.random_bool(0.7),
            reads_rings: true,
            peers,
            before,
            changes,
        };
        if history.avoids_libraries && rng.random_bool(0.4) {
            let is_plain = |peer: &&mut Peer| !peer.has_defect && peer.silence.is_none();
            for peer in history.peers.iter_mut().filter(is_plain) {
                peer.library = rng.random_bool(0.6).then(|| library(rng));
            }
        }
        // Draw new properties last, so that each seed keeps the rest of its history.
        history.reads_rings = rng.random_bool(0.7);
        history
    }

    pub(super) fn has_ring(&self) -> bool {
        let mut signs = self.peers.iter().filter_map(|peer| peer.library?.sign);
        signs.any(|sign| sign != Sign::Hides)
    }
}

fn library(rng: &mut SmallRng) -> Loaded {
    let accepts_hidden_node = rng.random_bool(0.3);
    let ring = Some(Sign::Ring {
        accepts_hidden_node,
    });
    Loaded {
        boot: [0, rng.random_range(0..8_000)][rng.random_range(0..2)],
        sign: [None, Some(Sign::Hides), ring, ring][rng.random_range(0..4)],
        removed_at: [FOREVER, START + rng.random_range(0..30_000)][rng.random_range(0..2)],
    }
}

fn change(rng: &mut SmallRng, peers: usize) -> Change {
    let (peer, cluster) = (rng.random_range(0..peers), rng.random_range(0..2));
    let (has_cookie, is_split) = (rng.random_bool(0.7), rng.random_bool(0.3));
    match rng.random_range(0..10) {
        0..6 => Change::Start { peer, has_cookie },
        6..8 => Change::Stop { peer },
        8 => Change::Object { cluster, is_split },
        _ => Change::Relent { cluster },
    }
}
