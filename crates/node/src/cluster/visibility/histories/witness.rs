//! Watches a guest from outside: it checks the rules of docs/SAFETY.md, and notes what may delay
//! the guest later.

use super::history::{Millis, Sign};
use super::rule::Rule;
use super::world::World;
use crate::cluster::{Direction, DownReason, RefusalKind};

/// How long an admission is valid unless a node lists the guest.
const ARRIVAL: Millis = 7_000;
/// The wait after the start if a peer cannot be asked, and after a lost connection.
const GUARD: Millis = 10_000;

/// The past of the guest with one peer.
#[derive(Debug, Clone, Default)]
pub(super) struct Past {
    pub(super) was_connected: bool,
    /// Whether the peer [was a stranger](Past::is_stranger) until its last connection.
    pub(super) was_stranger: bool,
    /// Whether the guest was told that the peer runs ExESDB.
    pub(super) is_exesdb: bool,
    pub(super) lost_at: Millis,
    /// How many hidden connections to the peer broke since a question to it last ended.
    pub(super) hang_ups: usize,
    /// When the guest last protected the peer. `None` after a lost connection, unless the guest has
    /// closed that to become visible.
    protected_at: Option<Millis>,
    /// How many connections in a row have lasted for less than a minute, with no sign that the
    /// peer was down between them.
    pub(super) short_connections: usize,
    /// Whether an attempt has ever failed.
    pub(super) has_failed: bool,
    /// Whether the peer has refused the guest, and nothing has shown since that it has changed.
    pub(super) is_refusing: bool,
    /// Whether that was so when the last connection was made.
    pub(super) was_refusing: bool,
    /// When something last showed that a refusing peer has changed.
    pub(super) changed_at: Millis,
    /// When a connected peer last listed it.
    pub(super) reported_at: Option<Millis>,
    /// The last sign that the guest has seen there, with the peer's creation at that time.
    pub(super) sign: Option<(Sign, u32)>,
    /// The creation of the peer whose boot the guest has seen before it was permitted.
    pub(super) boot: Option<u32>,
}

impl Past {
    /// Returns whether an attempt has failed, and no connection or peer has spoken for the peer.
    pub(super) fn is_stranger(&self) -> bool {
        self.has_failed && !self.was_connected && self.reported_at.is_none()
    }
}

#[derive(Debug)]
pub(super) struct Witness {
    started: Millis,
    pub(super) peers: Vec<Past>,
    /// Whether the guest was ever connected to a peer that could show that it is a BEAM.
    pub(super) was_connected_to_beam: bool,
    /// The gravest rule that the guest has broken.
    pub(super) broken_rule: Option<Rule>,
}

impl Witness {
    pub(super) fn new(peers: usize, started: Millis) -> Witness {
        Witness {
            started,
            peers: vec![Past::default(); peers],
            was_connected_to_beam: false,
            broken_rule: None,
        }
    }

    pub(super) fn check(&mut self, holds: bool, rule: Rule) {
        if holds {
            return;
        }
        if super::is_traced() {
            eprintln!("BROKEN: {rule}");
        }
        self.broken_rule = Some(self.broken_rule.map_or(rule, |broken| broken.min(rule)));
    }

    /// Checks the guest's decision to make or accept a visible connection with the peer `at`.
    pub(super) fn arrives(
        &mut self,
        world: &World<'_>,
        at: usize,
        is_decided: bool,
        by: Direction,
    ) {
        let (peer, now) = (&world.history.peers[at], world.now);
        let admitted_at = world.clusters[peer.cluster].admitted_at;
        let is_admitted = world.lists_guest(peer.cluster)
            || admitted_at.is_some_and(|admitted_at| now <= admitted_at + ARRIVAL);
        let can_be_asked = peer.is_reachable && peer.latency < 1_990 && !peer.closes_hidden;
        // A BEAM that remembers the last run would have dialled the temporary hidden node. A guest
        // that is visible already accepts a BEAM that dials it, which may not dial again.
        let has_waited = now >= self.started + GUARD
            || match is_decided {
                true => by == Direction::Inbound,
                false => !world.history.has_fixed_port,
            };
        // Excuse two limits that the manual states: the peer dials after a hidden connection broke,
        // or three broke in a row. A guest cannot tell such crashes from a peer that closes them.
        let hang_ups = self.peers[at].hang_ups;
        let has_hung_up = hang_ups >= 3 || hang_ups > 0 && by == Direction::Inbound;
        let is_excused = (!can_be_asked || has_hung_up) && has_waited && !self.peers[at].is_exesdb;
        let is_safe = !peer.has_defect || is_admitted || is_excused;
        self.check(is_safe, Rule::Unadmitted);
        // Only a restart within `ARRIVAL` of the last answer may go unnoticed.
        let is_recent = |protected_at| now <= protected_at + ARRIVAL;
        let is_protected = self.peers[at].protected_at.is_some_and(is_recent);
        // A returning peer that cannot be asked is protected only after its own dial.
        let is_unaskable = !can_be_asked && by == Direction::Inbound;
        let needs_protection = world.history.protects && self.peers[at].is_exesdb && !is_unaskable;
        self.check(is_protected || !needs_protection, Rule::Unprotected);
    }

    /// Notes that the guest has read the signs of the peer `at`.
    pub(super) fn read_signs(&mut self, world: &World<'_>, at: usize, is_permitted: bool) {
        let (past, creation) = (&mut self.peers[at], world.creation(at));
        past.sign = world.sign(at).zip(creation).or(past.sign);
        past.boot = creation.filter(|_| world.now < world.booted_at(at) && !is_permitted);
    }

    /// Returns the sign of the peer `at` if the guest has seen it since the peer's start.
    pub(super) fn known_sign(&self, world: &World<'_>, at: usize) -> Option<Sign> {
        let (sign, creation) = self.peers[at].sign?;
        (world.creation(at) == Some(creation)).then_some(sign)
    }

    /// Checks the libraries of the peer `at`, with which the guest decides to connect.
    pub(super) fn meets_libraries(
        &mut self,
        world: &World<'_>,
        at: usize,
        is_hidden: bool,
        by: Direction,
    ) {
        let is_harmless = match self.known_sign(world, at) {
            Some(sign) => sign == Sign::Hides && is_hidden,
            None => true,
        };
        self.check(is_harmless, Rule::IgnoresSign);
        let boots = world.now < world.booted_at(at) && self.peers[at].boot == world.creation(at);
        let dials = by == Direction::Outbound && !is_hidden;
        self.check(!(boots && dials), Rule::DialsBootingRelease);
    }

    pub(super) fn has_met_hiding_sign(&self) -> bool {
        let mut peers = self.peers.iter();
        peers.any(|past| matches!(past.sign, Some((Sign::Hides, _))))
    }

    pub(super) fn has_met_ring(&self) -> bool {
        let mut peers = self.peers.iter();
        peers.any(|past| matches!(past.sign, Some((Sign::Ring { .. }, _))))
    }

    pub(super) fn protected(&mut self, peers: &[usize], now: Millis) {
        for at in peers {
            self.peers[*at].protected_at = Some(now);
        }
    }

    pub(super) fn has_met_exesdb(&self) -> bool {
        self.peers.iter().any(|past| past.is_exesdb)
    }

    pub(super) fn met_exesdb(&mut self, peers: &[usize]) {
        peers.iter().for_each(|at| self.peers[*at].is_exesdb = true);
    }

    pub(super) fn connected(&mut self, at: usize) {
        let past = &mut self.peers[at];
        past.was_refusing = std::mem::take(&mut past.is_refusing);
        past.was_stranger = past.is_stranger();
        past.was_connected = true;
    }

    pub(super) fn lost(&mut self, at: usize, since: Millis, now: Millis, reason: DownReason) {
        let past = &mut self.peers[at];
        past.lost_at = now;
        if reason != DownReason::BecomesVisible {
            past.protected_at = None;
        }
        past.short_connections = match now - since {
            0..60_000 => past.short_connections + 1,
            _ => 1,
        };
    }

    pub(super) fn failed(&mut self, at: usize, kind: RefusalKind) {
        if kind == RefusalKind::NameUnknown {
            self.peers[at].short_connections = 0;
        }
        if kind != RefusalKind::AlreadyConnected {
            (self.peers[at].has_failed, self.peers[at].is_refusing) = (true, kind.wants_quiet());
        }
    }

    pub(super) fn entered_list(&mut self, at: usize, now: Millis) {
        let past = &mut self.peers[at];
        if std::mem::take(&mut past.is_refusing) || past.has_failed && !past.was_connected {
            past.changed_at = now;
        }
    }

    pub(super) fn reported(&mut self, at: usize, now: Millis, is_connected: bool) {
        let before = self.peers[at].reported_at.replace(now);
        if before.is_none_or(|before| now > before + GUARD) && !is_connected {
            self.entered_list(at, now);
        }
    }
}
