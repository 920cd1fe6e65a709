//! The record of one node: everything that is remembered about it, and what to do about it next.
//! [`state`] has its states and their transitions.
//!
//! # Terms
//! - An *attempt* is a dial or a look-up in EPMD.
//! - A *sign of life* is a heartbeat, a successful look-up, a connected peer that lists the node,
//!   or a dial by the node that we refused although it has proven the cookie.
//! - To *follow* a node is to look it up about once a second after another sign of life.
//! - A node is *robust* if it runs neither ExESDB nor Swarm, so that quick reconnections cannot
//!   harm it.
//!
//! # Deadlines
//! Three times say when the next attempt may begin, and each is at most as late as the one below
//! it. The fourth says when the record ends.
//!
//! | field | set by | until then |
//! |---|---|---|
//! | `guarded_until` | a lost connection | nothing leads to an attempt, not even a call |
//! | `soonest` | that, or a failed attempt | only news does: our new cookie, or a new listing |
//! | `not_before` | the same | a sign of life does, too; it differs only for an absent node |
//! | `keep_until` | a lost connection, a report, a refused caller | the record stays |
//!
//! # Waits after a failed attempt
//! | the node | is absent | refuses us |
//! |---|---|---|
//! | given, or listed and known to be a member | 1 to 2 s | 30 to 45 s |
//! | only listed | up to 5 s | 30 to 45 s |
//! | lost, or reported by a peer | up to 60 s | 30 to 45 s |
//! | only heard | 30 s to 10 min | 30 s to 10 min |
//! | only heard, and its host name does not resolve | 5 s | |
//!
//! # Example
//! A given ExESDB node is deployed with a wrong cookie, and is then rolled back.
//!
//! | time | what happens | state | no attempt before |
//! |---|---|---|---|
//! | 0 s | the connection is lost: [`Record::go_down`] | unseen | 10.5 s, the guard time |
//! | 10.5 s | a look-up finds the node: [`Record::sight`] | seen | |
//! | 13.5 s | look-ups have found it for the whole grace | due | |
//! | 13.5 s | it refuses the dial: [`Record::fail`] | seen | 52 s |
//! | 20 s | a peer newly lists it: [`Record::become_known`] | seen, with a new grace | 21 s |
//! | 23 s | the grace is over, and the dial succeeds: [`Record::come_up`] | connected | |

mod state;
mod waits;

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rand::{Rng, RngExt};

use super::backoff::Backoff;
use super::candidates::{Rank, Trustworthiness};
use super::config::MembershipConfig;
use super::event::{DownReason, Refusal, RefusalKind};
use super::queue::Queue;
pub(super) use state::Link;
use state::{Signs, State};

/// How old the last sign of life may be when a node is dialled. No BEAM crashes and starts again in less time.
const MOMENT: Duration = Duration::from_secs(1);

/// The time after which a connected node has started its applications.
const BOOTED: Duration = Duration::from_secs(5);

/// If no peer has listed a node for this long, the next report of it ends the long wait after a
/// failed attempt. Peers are asked every 3 s.
const UNREPORTED: Duration = Duration::from_secs(10);

/// What is to be done about a node when its time has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Dial,
    LookUp,
    /// The node was not seen for too long: it becomes unseen.
    Lapse,
    /// The node's turn has come, but its last sign of life is too old for a dial: it becomes missed.
    Miss,
    Forget,
}

/// A dial or a look-up that is under way.
#[derive(Debug)]
pub(super) struct Attempt {
    /// The queue against whose limit the attempt counts. `None` once its slot has been freed.
    pub(super) queue: Option<Queue>,
    pub(super) since: Duration,
    pub(super) is_look_up: bool,
}

/// Why we believe that the node belongs to the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Trust {
    /// There is no evidence, because anybody can send a heartbeat.
    None,
    /// A connected peer knows the node.
    Known,
    /// It was connected once, so it has the cookie.
    Proven,
}

/// What our attempts have shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Contact {
    /// The node was neither dialled nor looked up, and never connected.
    Untried,
    /// Nothing says that the node is gone.
    Tried,
    /// The last look-up found nobody.
    NotFound,
    /// The last dial found nobody. EPMD may still list the node although its port does not answer.
    NoAnswer,
    /// The host name of a stranger has not resolved, so the attempt has not reached the node.
    Unresolved,
}

/// What we do about a node that gives no sign of life. A node that was given by hand, or that a strategy lists, is always looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Search {
    Nothing,
    /// Look it up until [`Record::keep_until`].
    LookUp,
    /// Dial it once, then look it up.
    Dial,
}

#[derive(Debug)]
pub(super) struct Record {
    state: State,
    pub(super) attempt: Option<Attempt>,
    /// Whether the node was given by hand.
    pub(super) named: bool,
    /// Whether a [strategy](crate::discovery) lists the node.
    listed: bool,
    /// Whether the node has left all lists since it was connected.
    has_left: bool,
    trust: Trust,
    contact: Contact,
    search: Search,
    /// Whether a guest that comes and goes does the node no harm.
    robust: bool,
    /// Whether its port is known without EPMD. A look-up then succeeds without asking its host.
    pub(super) has_fixed_port: bool,
    /// Why the last connection ended.
    lost: Option<DownReason>,
    /// Whether [`Event::SortsBefore`](super::Event::SortsBefore) was reported.
    pub(super) told_order: bool,
    pub(super) heard: Option<(Duration, SocketAddr)>,
    pub(super) source: Option<IpAddr>,
    /// When there was last a sign of the node.
    touched: Duration,
    /// When a peer last listed the node, unless that was before its last connection.
    known_at: Option<Duration>,
    /// The backoff after short-lived connections.
    flaps: Backoff,
    /// The backoff after failed attempts.
    backoff: Backoff,
    /// Whether `backoff` is that for attempts that cost the peer a line in its log.
    quiet: bool,
    /// No attempt before this time.
    pub(super) not_before: Duration,
    /// The earlier time to which `not_before` is lowered if the node shows a sign of life.
    soonest: Duration,
    /// Until then a dial could harm the node, because its connection was lost a moment ago.
    guarded_until: Duration,
    /// The record of an unseen node is not forgotten before this time.
    keep_until: Duration,
    pub(super) refusal: Option<(Duration, Refusal)>,
    pub(super) reported: Option<(RefusalKind, Duration)>,
    /// Its place in the queues and among the candidates. The membership keeps it up to date.
    pub(super) filed: Option<(Queue, Duration)>,
    pub(super) rank: Option<Rank>,
}

impl Record {
    pub(super) fn new(now: Duration, source: Option<IpAddr>, config: &MembershipConfig) -> Record {
        Record {
            state: State::Unseen,
            attempt: None,
            named: false,
            listed: false,
            has_left: false,
            trust: Trust::None,
            contact: Contact::Untried,
            search: Search::Nothing,
            robust: false,
            has_fixed_port: false,
            lost: None,
            told_order: false,
            heard: None,
            source,
            touched: now,
            known_at: None,
            flaps: config.retry,
            backoff: config.retry,
            quiet: false,
            not_before: Duration::ZERO,
            soonest: Duration::ZERO,
            guarded_until: Duration::ZERO,
            keep_until: Duration::ZERO,
            refusal: None,
            reported: None,
            filed: None,
            rank: None,
        }
    }

    pub(super) fn link(&self) -> Option<&Link> {
        self.state.link()
    }

    pub(super) fn is_connected(&self) -> bool {
        self.link().is_some()
    }

    pub(super) fn is_trusted(&self) -> bool {
        self.named || self.listed || self.trust != Trust::None
    }

    /// Whether only a list says that the node belongs to the cluster. The list may be wrong or out of date.
    pub(super) fn is_only_listed(&self) -> bool {
        self.listed && !self.named && self.trust == Trust::None
    }

    pub(super) fn is_unseen(&self) -> bool {
        matches!(self.state, State::Unseen)
    }

    /// Returns whether the node is a stranger whose host name has not resolved.
    pub(super) fn is_unresolved(&self) -> bool {
        self.contact == Contact::Unresolved && !self.is_trusted()
    }

    pub(super) fn queue(&self) -> Queue {
        // If the port is known without EPMD, a look-up succeeds without contacting the node. Count
        // such look-ups as signs of life only if the node is also configured or listed.
        let look_ups_count = !self.has_fixed_port || self.is_wanted_always();
        let is_evidence = |signs: &Signs| look_ups_count || !signs.looked_up;
        let has_signs = self.state.signs().is_some_and(is_evidence);
        let is_expected = match self.contact {
            Contact::Untried => has_signs || self.named,
            Contact::Tried => has_signs || self.lost.is_some_and(DownReason::is_renewal),
            Contact::NotFound | Contact::NoAnswer | Contact::Unresolved => false,
        };
        if self.is_unresolved() {
            Queue::Unresolved
        } else if !self.is_trusted() {
            Queue::Stranger
        } else if is_expected {
            Queue::Sound
        } else if self.named || has_signs {
            Queue::Failed
        } else if self.listed {
            Queue::Listed
        } else {
            Queue::Lost
        }
    }

    /// Returns whether the node was lost, is not configured, and has shown no sign of life except
    /// in our own look-ups. Nodes leave clusters all the time, so its absence is not worth a
    /// warning.
    pub(super) fn has_left_cluster(&self) -> bool {
        let is_only_sought = self.state.signs().is_none_or(|signs| signs.looked_up);
        self.lost.is_some() && !self.named && is_only_sought
    }

    /// Returns what comes next, and when. `None` while the node is connected or an attempt is under way.
    pub(super) fn next(&self, config: &MembershipConfig) -> Option<(Duration, Next)> {
        if self.is_connected() || self.attempt.is_some() {
            return None;
        }
        let free = self.free_at(config);
        if self.search == Search::Dial || (self.named && self.contact == Contact::Untried) {
            return Some((free, Next::Dial));
        }
        let is_heard = |(at, _): (Duration, _)| free <= at.saturating_add(config.expiry);
        if self.is_unresolved() && self.heard.is_some_and(is_heard) {
            return Some((free, Next::LookUp));
        }
        let is_searched =
            self.is_wanted_always() || (self.search == Search::LookUp && free <= self.keep_until);
        match &self.state {
            State::Connected(_) => None,
            State::Due(_, at) => Some((*at, Next::Dial)),
            State::Seen(signs) | State::Missed(signs, _)
                if let Some(pause) = signs.followed_every =>
            {
                Some((signs.last.saturating_add(pause).max(free), Next::LookUp))
            }
            State::Seen(signs) | State::Missed(signs, _) if is_searched => {
                let grace_ends = signs.first.saturating_add(self.grace(config));
                let soon = signs.last.saturating_add(MOMENT);
                Some((grace_ends.min(soon).max(free), Next::LookUp))
            }
            State::Seen(signs) | State::Missed(signs, _) => {
                Some((signs.last.saturating_add(config.expiry), Next::Lapse))
            }
            State::Unseen if is_searched => Some((free, Next::LookUp)),
            State::Unseen => Some((free.max(self.keep_until), Next::Forget)),
        }
    }

    /// Whether the node is looked for as long as we run, or as it is listed.
    fn is_wanted_always(&self) -> bool {
        self.named || self.listed
    }

    /// Returns how long the node must show signs of life before it is dialled. This grace period
    /// protects Swarm and ExESDB while they start, so it is zero for a node that runs neither.
    fn grace(&self, config: &MembershipConfig) -> Duration {
        match self.robust {
            true => Duration::ZERO,
            false => config.grace,
        }
    }

    /// Returns the node's place among the candidates, if it needs one.
    pub(super) fn wanted_rank(&self) -> Option<Rank> {
        if self.is_connected() || self.attempt.is_some() || self.is_wanted_always() {
            return None;
        }
        let is_gone = !matches!(self.contact, Contact::Untried | Contact::Tried);
        let (trust, source) = match self.trust {
            Trust::Known | Trust::Proven => (Trustworthiness::Trusted, None),
            Trust::None if is_gone => (Trustworthiness::Doubted, self.source),
            Trust::None => (Trustworthiness::Stranger, self.source),
        };
        Some(Rank {
            trust,
            touched: self.touched,
            source,
        })
    }

    /// Records a sign of life. The node becomes due for a dial once it has shown signs for the
    /// whole grace period, and its backoff is over. The dial must follow within `MOMENT` of the
    /// last sign, because the node may crash and boot again.
    ///
    /// If the sign is a successful look-up, `look_up` is the time at which that began.
    pub(super) fn sight(
        &mut self,
        now: Duration,
        look_up: Option<Duration>,
        config: &MembershipConfig,
        rng: &mut impl Rng,
    ) {
        let found = look_up.is_some();
        let is_continued = |signs: &Signs| {
            let is_within = |gap| now <= signs.last.saturating_add(gap);
            // A look-up continues the series of signs only if the last sign is very recent, or if
            // it began soon after the previous successful look-up. After a longer pause, EPMD may
            // list a node that has crashed and is booting again. The duration of the look-up itself
            // does not count, or else a slow resolver would prevent every dial.
            let follows = |begun: Duration| {
                let pause = config.grace.saturating_add(MOMENT);
                let is_next = |found: Duration| begun <= found.saturating_add(pause);
                is_within(MOMENT + MOMENT / 4) || signs.found.is_some_and(is_next)
            };
            is_within(config.expiry) && look_up.is_none_or(follows)
        };
        let signs = match self.state.signs() {
            Some(signs) if is_continued(signs) => Signs {
                last: now,
                looked_up: signs.looked_up && found,
                found: found.then_some(now).or(signs.found),
                ..*signs
            },
            earlier => {
                let followed_every = earlier.and_then(|signs| signs.followed_every);
                self.state = State::Unseen;
                Signs {
                    first: now,
                    last: now,
                    looked_up: found,
                    found: found.then_some(now),
                    followed_every,
                }
            }
        };
        self.touched = now;
        self.not_before = self.soonest;
        if found && matches!(self.contact, Contact::NotFound | Contact::Unresolved) {
            self.contact = Contact::Tried;
        }
        let grace_ends = signs.first.saturating_add(self.grace(config));
        let is_ready = now >= grace_ends.max(self.free_at(config));
        self.state = match self.state {
            State::Due(_, at) => State::Due(signs, at),
            State::Missed(_, turn) if is_ready => State::Due(signs, turn),
            State::Missed(_, turn) => State::Missed(signs, turn),
            // Dial at once after a look-up, and with a random delay after any other sign. All
            // guests receive a heartbeat at the same time, whereas each does its own look-ups.
            _ if is_ready && found => State::Due(signs, now),
            _ if is_ready => {
                let spread = rng.random_range(Duration::ZERO..=config.spread.min(MOMENT));
                State::Due(signs, now.saturating_add(spread))
            }
            _ => State::Seen(signs),
        };
    }

    /// Starts regular look-ups of the node after a sign of life such as a heartbeat. A libcluster
    /// node sends no further heartbeat while it dials a host that does not answer, which may be
    /// ours (docs/PROTOCOL.md, 6.3).
    pub(super) fn follow(&mut self, rng: &mut impl Rng) {
        if let State::Seen(signs) = &mut self.state {
            // Choose the interval at random, because all guests receive a heartbeat at the same
            // time.
            signs.followed_every = Some(rng.random_range(MOMENT * 3 / 4..=MOMENT));
        }
    }

    /// A strategy lists the node. It is looked up until it leaves the list.
    pub(super) fn enter_list(&mut self, now: Duration) {
        if !std::mem::replace(&mut self.listed, true) {
            self.end_long_wait(now);
        }
        self.has_left = false;
        self.not_before = self.soonest;
    }

    /// No strategy lists the node any more, so it is not looked for, even if it was connected. Another sign of life, such as a
    /// heartbeat, still leads to a dial.
    pub(super) fn leave_list(&mut self) {
        if !std::mem::replace(&mut self.listed, false) {
            return;
        }
        self.has_left = true;
        self.search = Search::Nothing;
        self.keep_until = self.not_before;
        if self.state.signs().is_some_and(|signs| signs.looked_up) {
            self.state = State::Unseen;
        }
    }

    /// A connected peer lists the node. If it waited as a stranger, its dial gets a new random delay, because every node
    /// that asks the same peer learns of it at the same time.
    pub(super) fn become_known(
        &mut self,
        now: Duration,
        config: &MembershipConfig,
        rng: &mut impl Rng,
    ) {
        if !self.is_trusted() {
            self.state.give_up_turn();
        }
        let known_at = self.known_at.replace(now);
        if known_at.is_none_or(|at| now > at.saturating_add(UNREPORTED)) {
            self.end_long_wait(now);
        }
        self.sight(now, None, config, rng);
        // Keep the record until the next report by a peer, so that the backoff and the refusal of a
        // failed dial are not forgotten in between.
        self.keep(now.saturating_add(config.expiry));
        if self.trust == Trust::None {
            self.trust = Trust::Known;
        }
    }

    /// Whether the node is due, but its last sign of life is too old for a dial.
    pub(super) fn is_late(&self, now: Duration) -> bool {
        matches!(&self.state, State::Due(signs, _) if now > signs.last.saturating_add(MOMENT))
    }

    /// The node missed its turn. It is dialled as soon as there is another sign of life.
    pub(super) fn miss(&mut self) {
        self.state.miss_turn();
    }

    /// The node was not seen for too long.
    pub(super) fn lapse(&mut self) {
        self.state = State::Unseen;
        if self.trust == Trust::Known {
            self.trust = Trust::None;
        }
    }

    /// An attempt begins. Returns the queue that it counts against.
    pub(super) fn start(&mut self, now: Duration, is_look_up: bool) -> Queue {
        let queue = self.queue();
        if self.contact == Contact::Untried {
            self.contact = Contact::Tried;
        }
        if self.search == Search::Dial {
            self.search = Search::LookUp;
        }
        self.attempt = Some(Attempt {
            queue: Some(queue),
            since: now,
            is_look_up,
        });
        queue
    }

    /// Keeps the record of a refusal for a while, without a wish to dial.
    pub(super) fn keep(&mut self, until: Duration) {
        self.keep_until = self.keep_until.max(until);
    }

    pub(super) fn come_up(&mut self, link: Link, config: &MembershipConfig) {
        self.pace_anew(false, config);
        self.state = State::Connected(link);
        self.trust = Trust::Proven;
        self.has_left = false;
        self.known_at = None;
        self.contact = Contact::Tried;
        self.refusal = None;
        self.reported = None;
    }

    /// The connection is lost: no dial within the guard, later and later if the node's connections never live long. Returns
    /// `None` if there was no connection.
    pub(super) fn go_down(
        &mut self,
        now: Duration,
        reason: DownReason,
        config: &MembershipConfig,
        rng: &mut impl Rng,
    ) -> Option<Link> {
        let link = match std::mem::replace(&mut self.state, State::Unseen) {
            State::Connected(link) => link,
            other => {
                self.state = other;
                return None;
            }
        };
        if now.saturating_sub(link.since) >= config.stable {
            self.flaps.reset();
        }
        self.lost = Some(reason);
        let spread = rng.random_range(Duration::ZERO..=config.spread);
        let wait = if self.robust {
            spread
        } else {
            config.guard.saturating_add(spread)
        };
        let wait = match reason {
            // Reconnect without a wait. No monitor of visible nodes has noticed the hidden
            // connection, and our turn to become visible lasts only a few seconds.
            DownReason::BecomesVisible => Duration::ZERO,
            // The next connection is a hidden one, which causes no `nodeup` either.
            DownReason::AvoidsLibrary => Duration::ZERO,
            _ => wait.max(self.flaps.next_delay(rng)),
        };
        self.not_before = now.saturating_add(wait);
        (self.guarded_until, self.soonest) = (self.not_before, self.not_before);
        self.touched = now;
        if reason == DownReason::Disconnect {
            self.named = false;
            self.listed = false;
        }
        self.search = match reason {
            DownReason::Disconnect => Search::Nothing,
            _ if self.has_left => Search::Nothing,
            _ if reason.is_renewal() => Search::Dial,
            _ if link.hidden => Search::Nothing,
            _ if self.robust => Search::Dial,
            _ => Search::LookUp,
        };
        self.keep_until = match self.search {
            Search::Nothing => self.not_before,
            Search::LookUp | Search::Dial => now.saturating_add(config.remember),
        };
        Some(link)
    }

    /// Notes whether a guest that comes and goes does the node no harm. What the node runs is certain once it has been connected
    /// for a while.
    pub(super) fn judge(&mut self, now: Duration, robust: bool) {
        let is_old = |link: &Link| now >= link.since.saturating_add(BOOTED);
        self.robust = robust && self.link().is_some_and(is_old);
    }

    pub(super) fn is_robust(&self) -> bool {
        self.robust
    }

    /// Returns whether at least two connections in a row were short.
    pub(super) fn has_flapped(&self) -> bool {
        self.flaps.attempts() > 1
    }
}
