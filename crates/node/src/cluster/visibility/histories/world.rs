//! The peers at one moment, and the rules of ExESDB as they see them.

use super::history::{CLUSTERS, Change, History, Loaded, Millis, Name, START, Sign, Silence, name};
use crate::NodeName;
use crate::cluster::{Event, Library, Ring, Signs};

/// How long a peer needs to meet the others of its cluster.
const MEETING: Millis = 1_000;
/// A guest arrives only if no node has come or gone for so long.
const QUIET: Millis = 6_000;
/// The place of a guest stays reserved for so long after its admission, and after it has left.
const RESERVED: Millis = 10_000;

#[derive(Debug, Clone, Copy)]
pub(super) struct Run {
    pub(super) since: Millis,
    pub(super) has_cookie: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Cluster {
    /// Why a guest must hide.
    pub(super) objection: Option<Event>,
    /// A guest must wait until then.
    pub(super) quiet_at: Millis,
    pub(super) admitted_at: Option<Millis>,
}

#[derive(Debug, Clone)]
pub(super) struct World<'a> {
    pub(super) history: &'a History,
    pub(super) now: Millis,
    /// The name that the guest has now.
    pub(super) name: Name,
    pub(super) runs: Vec<Option<Run>>,
    pub(super) clusters: [Cluster; CLUSTERS],
    /// For each peer, whether the guest is connected, and whether it is hidden.
    pub(super) links: Vec<Option<Link>>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Link {
    pub(super) since: Millis,
    pub(super) is_hidden: bool,
}

impl<'a> World<'a> {
    pub(super) fn new(history: &'a History, name: Name) -> World<'a> {
        let mut world = World {
            history,
            now: 0,
            name,
            runs: vec![None; history.peers.len()],
            clusters: Default::default(),
            links: vec![None; history.peers.len()],
        };
        for change in &history.before {
            world.apply(*change);
        }
        world.now = START;
        world
    }

    pub(super) fn apply(&mut self, change: Change) {
        let now = self.now;
        match change {
            Change::Start { peer, has_cookie } => {
                let since = now;
                self.runs[peer] = Some(Run { since, has_cookie });
                self.delay(self.history.peers[peer].cluster, MEETING + QUIET);
            }
            Change::Stop { peer } => {
                self.runs[peer] = None;
                self.delay(self.history.peers[peer].cluster, QUIET);
            }
            Change::Object { cluster, is_split } => {
                let (node, guest) = (name("store", false), Some(name("zz_maint_other", false)));
                let is_free = !self.lists_guest(cluster) && now >= self.clusters[cluster].quiet_at;
                match is_split {
                    true => self.clusters[cluster].objection = Some(Event::HiddenBySplit { node }),
                    false if is_free => {
                        self.clusters[cluster].objection = Some(Event::Hidden { guest });
                    }
                    false => {}
                }
            }
            Change::Relent { cluster } => {
                if self.clusters[cluster].objection.take().is_some() {
                    self.delay(cluster, RESERVED);
                }
            }
        }
    }

    fn delay(&mut self, cluster: usize, wait: Millis) {
        let quiet_at = &mut self.clusters[cluster].quiet_at;
        *quiet_at = (*quiet_at).max(self.now + wait);
    }

    /// Reserves the place in `cluster`, because the guest was admitted or has left.
    pub(super) fn reserve(&mut self, cluster: usize) {
        self.delay(cluster, RESERVED);
    }

    pub(super) fn has_cookie(&self, peer: usize) -> bool {
        self.runs[peer].is_some_and(|run| run.has_cookie)
    }

    /// Returns what keeps `peer` from answering now.
    pub(super) fn silence(&self, peer: usize) -> Option<Silence> {
        let (silence, _) = self.history.peers[peer].silence?;
        (self.now < self.answers_from(peer)).then_some(silence)
    }

    /// Returns when the silence of the running `peer` ends, or zero if it has none.
    pub(super) fn answers_from(&self, peer: usize) -> Millis {
        let silence = self.runs[peer].zip(self.history.peers[peer].silence);
        silence.map_or(0, |(run, (_, length))| run.since + length)
    }

    /// Returns whether `peer` runs no function now.
    pub(super) fn is_deaf(&self, peer: usize) -> bool {
        matches!(self.silence(peer), Some(Silence::Total | Silence::Foreign))
    }

    /// Returns the library of the running `peer`, and when its boot ends.
    fn library(&self, peer: usize) -> Option<(Loaded, Millis)> {
        let (run, library) = self.runs[peer].zip(self.history.peers[peer].library)?;
        (run.since < library.removed_at).then_some((library, run.since + library.boot))
    }

    /// Returns when the boot of the running `peer` ends, or zero if it has no library.
    pub(super) fn booted_at(&self, peer: usize) -> Millis {
        self.library(peer).map_or(0, |(_, booted_at)| booted_at)
    }

    /// Returns the sign that `peer` shows now for the name of the guest.
    pub(super) fn sign(&self, peer: usize) -> Option<Sign> {
        let ignores_guest = |sign| sign == Sign::DEFAULT_RING && self.name == Name::RingSafe;
        (self.sign_for_any_name(peer)).filter(|sign| !ignores_guest(*sign))
    }

    fn sign_for_any_name(&self, peer: usize) -> Option<Sign> {
        let (library, booted_at) = self.library(peer)?;
        library.sign.filter(|_| self.now >= booted_at)
    }

    pub(super) fn creation(&self, peer: usize) -> Option<u32> {
        self.runs[peer].map(|run| run.since as u32)
    }

    /// Returns what `signs.erl` finds on `peer`.
    pub(super) fn signs(&self, peer: usize) -> Signs {
        let mut signs = Signs {
            is_complete: true,
            boots_with: (self.now < self.booted_at(peer)).then_some(Library::Libring),
            ..Signs::default()
        };
        let is_readable = self.history.reads_rings || self.name == Name::Own;
        match self.sign(peer) {
            _ if !is_readable && self.sign_for_any_name(peer) == Some(Sign::DEFAULT_RING) => {
                signs.unreadable.push(Library::Libring);
            }
            Some(Sign::Hides) => signs.hides.push(Library::Horde),
            Some(Sign::Ring {
                accepts_hidden_node,
            }) => {
                signs.has_ring_for_hidden_node = accepts_hidden_node;
                signs.rings.push(Ring {
                    library: Library::Libring,
                    ignores_safe_name: !accepts_hidden_node,
                    creation: self.creation(peer).unwrap(),
                });
            }
            None => {}
        }
        signs
    }

    /// Returns how long a question to `peer` takes.
    pub(super) fn question_time(&self, peer: usize) -> Millis {
        let mut listed = self.listed_by(peer).into_iter();
        match listed.any(|at| self.silence(at).is_some()) {
            _ if self.is_deaf(peer) => 2_000,
            true => 1_000,
            false => 5,
        }
    }

    pub(super) fn is_visible_to(&self, peer: usize) -> bool {
        self.links[peer].is_some_and(|link| !link.is_hidden)
    }

    /// Returns whether a node of `cluster` that has the defect lists the guest.
    pub(super) fn lists_guest(&self, cluster: usize) -> bool {
        let mut peers = self.history.peers.iter().enumerate();
        peers.any(|(at, peer)| peer.cluster == cluster && peer.has_defect && self.is_visible_to(at))
    }

    /// Returns `peer` and the peers that it lists.
    pub(super) fn listed_by(&self, peer: usize) -> Vec<usize> {
        let peers = &self.history.peers;
        let has_met = |at: usize| {
            self.runs[at].is_some_and(|run| run.has_cookie && self.now >= run.since + MEETING)
        };
        let is_listed = |at: &usize| {
            *at == peer
                || peers[*at].cluster == peers[peer].cluster && has_met(*at) && has_met(peer)
        };
        (0..peers.len()).filter(is_listed).collect()
    }

    pub(super) fn names(&self, peers: &[usize]) -> Vec<NodeName> {
        let name = |at: &usize| self.history.peers[*at].name.clone();
        peers.iter().map(name).collect()
    }
}
