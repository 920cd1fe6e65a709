//! Membership: which nodes are connected, which should be, and when to dial them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::SmallRng;

use super::candidates::{Admission, Candidates, Trustworthiness};
use super::config::MembershipConfig;
use super::event::{Action, Direction, DownReason, Event, Refusal, RefusalKind};
use super::outage::{Outage, Refusing};
use super::pace::Pace;
use super::queue::{Attempts, Queue};
use super::record::{Attempt, Link, Next, Record};
use super::snapshot::NodeView;
use crate::{NodeName, is_of_guest};

/// The average time between two look-ups of host names that have not resolved. At this rate, each
/// of 16 such names is looked up within 10 s.
const UNRESOLVED_EVERY: Duration = Duration::from_millis(500);

/// A state machine that decides which nodes to dial and when, and reports which nodes have joined
/// and left.
///
/// Every [`Node`](crate::Node) runs one, so you need this type only if you manage connections
/// yourself. See the [module](super) for its guarantees.
///
/// It does no I/O and never reads the clock. Its caller, the *driver*, passes the time since its
/// own start as `now`, which must never decrease. After every input, the driver calls
/// [`poll`](Membership::poll) and [`next_event`](Membership::next_event) until both return `None`,
/// and it calls them again at [`next_wakeup`](Membership::next_wakeup). Every input and every
/// returned action takes O(log n) time for n known nodes.
///
/// ```
/// use std::time::Duration;
/// use beamlink::cluster::{Action, Direction, Event, Membership, MembershipConfig};
///
/// let (own, peer) = ("zz_maint_beamlink@rust0".parse()?, "ex_esdb@node0".parse()?);
/// let mut membership = Membership::new(MembershipConfig::default(), own, 42);
/// membership.named(Duration::ZERO, &peer);
/// assert_eq!(membership.poll(Duration::ZERO), Some(Action::Dial(peer.clone())));
///
/// membership.connected(Duration::from_millis(3), &peer, false, Direction::Outbound);
/// assert!(matches!(membership.next_event(), Some(Event::Up { node, .. }) if node == peer));
/// # Ok::<(), beamlink::NodeNameError>(())
/// ```
#[derive(Debug)]
pub struct Membership {
    config: MembershipConfig,
    own: NodeName,
    rng: SmallRng,
    records: BTreeMap<NodeName, Record>,
    /// The nodes of each [`Queue`], sorted by the time at which their next action is due.
    due: [BTreeSet<(Duration, NodeName)>; Queue::ALL.len()],
    attempts: Attempts,
    candidates: Candidates,
    stranger_dials: Pace,
    stranger_reports: Pace,
    /// Limits for how many strangers a first heartbeat starts a series of look-ups.
    followed_strangers: Pace,
    unresolved_look_ups: Pace,
    quiet_until: Duration,
    events: VecDeque<Event>,
    counters: Counters,
}

/// Counts how often the limits of [`MembershipConfig`] were reached.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counters {
    /// The number of times that a new node was ignored because too many were already remembered.
    pub turned_away: u64,
    /// The number of unconnected nodes that were forgotten to make room for others.
    pub evicted: u64,
    /// The number of failed connections with unverified nodes that were not reported as events.
    pub unreported: u64,
}

impl Membership {
    /// Creates the state machine for the node named `own`, with no known peers.
    ///
    /// `seed` seeds the random delays. Use a random value in production and a fixed one in tests.
    pub fn new(config: MembershipConfig, own: NodeName, seed: u64) -> Membership {
        Membership {
            own,
            rng: SmallRng::seed_from_u64(seed),
            records: BTreeMap::new(),
            due: Default::default(),
            attempts: Attempts::default(),
            candidates: Candidates::new(config.candidates, config.per_source, config.guard),
            stranger_dials: Pace::new(config.stranger_every, config.stranger_burst),
            stranger_reports: Pace::new(
                config.stranger_every.saturating_mul(8),
                config.stranger_burst,
            ),
            // A stranger that was heard only once is looked up in EPMD about five times before it
            // is dialled. So let fewer strangers begin that than `stranger_dials` would allow.
            // Otherwise a flood of names that are heard once would use up the limit for all
            // attempts. No dial would be left for a real node whose heartbeats continue, and all
            // guests, which hear the same flood, would dial at the same moments.
            followed_strangers: Pace::new(
                config.stranger_every.saturating_mul(8),
                config.stranger_burst / 4,
            ),
            unresolved_look_ups: Pace::new(UNRESOLVED_EVERY, 1),
            quiet_until: config.quiet_start,
            events: VecDeque::new(),
            counters: Counters::default(),
            config,
        }
    }

    /// Records that a valid heartbeat of `node` arrived from the address `from`.
    pub fn heard(&mut self, now: Duration, node: &NodeName, from: SocketAddr) {
        if *node == self.own || !self.admit(now, node, Trustworthiness::Stranger, Some(from.ip())) {
            return;
        }
        let Some(record) = self.records.get_mut(node) else {
            return;
        };
        record.heard = Some((now, from));
        if !record.is_connected() {
            record.source.get_or_insert(from.ip());
            // Start look-ups after the first heartbeat of a member, but not of a guest. A
            // libcluster node sends no heartbeats while it is stuck in a dial, whereas a guest's
            // next heartbeat always comes.
            let is_first = record.is_unseen() && node.is_of_member() && !record.is_unresolved();
            record.sight(now, None, &self.config, &mut self.rng);
            if is_first && (record.is_trusted() || self.followed_strangers.take(now)) {
                record.follow(&mut self.rng);
            }
            self.settle(node);
        }
    }

    /// Adds `node` as a configured peer. It is dialled immediately, and retried without a time
    /// limit.
    pub fn named(&mut self, now: Duration, node: &NodeName) {
        if *node == self.own {
            return;
        }
        let record = self.records.entry(node.clone());
        let record = record.or_insert_with(|| Record::new(now, None, &self.config));
        record.named = true;
        self.settle(node);
    }

    /// Records that a trusted source, such as a name server, lists `node`.
    ///
    /// The node is looked up in EPMD, and dialled once it has been registered for the whole
    /// [`grace`](MembershipConfig::grace) period. It does not count towards
    /// [`candidates`](MembershipConfig::candidates), so the driver must limit the number of listed
    /// nodes.
    pub fn listed(&mut self, now: Duration, node: &NodeName) {
        if *node == self.own {
            return;
        }
        let record = self.records.entry(node.clone());
        let record = record.or_insert_with(|| Record::new(now, None, &self.config));
        record.enter_list(now);
        self.settle(node);
    }

    /// Records that no source lists `node` any more. An existing connection stays open, but the
    /// node is no longer looked up.
    pub fn unlisted(&mut self, now: Duration, node: &NodeName) {
        if let Some(record) = self.records.get_mut(node) {
            record.leave_list();
            self.settle(node);
            self.trim(now);
        }
    }

    /// Records that the peer `by` lists `node` among its visible nodes (`erlang:nodes/0`).
    ///
    /// The node is dialled if a peer reports it again after the grace period. The driver should
    /// therefore ask its peers every few seconds, and at least twice per
    /// [`expiry`](MembershipConfig::expiry) interval. The report is ignored if `by` is not
    /// connected.
    pub fn known(&mut self, now: Duration, node: &NodeName, by: &NodeName) {
        let told_by_peer = self.is_up(by);
        if *node == self.own
            || !told_by_peer
            || !self.admit(now, node, Trustworthiness::Trusted, None)
        {
            return;
        }
        if let Some(record) = self.records.get_mut(node)
            && !record.is_connected()
        {
            record.become_known(now, &self.config, &mut self.rng);
            self.settle(node);
        }
    }

    /// Records a successful handshake with `node`.
    ///
    /// Inbound connections are accepted at any time, because they are the peer's decision. They do
    /// not complete a pending dial of the same node. The driver must cancel that dial, and report
    /// it to [`dial_failed`](Membership::dial_failed) with [`RefusalKind::AlreadyConnected`].
    pub fn connected(
        &mut self,
        now: Duration,
        node: &NodeName,
        hidden: bool,
        direction: Direction,
    ) {
        if *node == self.own {
            return;
        }
        if direction == Direction::Outbound {
            self.end_attempt(node);
        }
        if !self.is_up(node) {
            let link = Link {
                since: now,
                hidden,
                direction,
            };
            self.bring_up(node, link);
        }
        self.settle(node);
    }

    /// Records whether the connected `node` is `robust`, which means that quick reconnections
    /// cannot harm the applications that it runs.
    ///
    /// If a robust node is lost, it is dialled again after the usual backoff, without the
    /// [`guard`](MembershipConfig::guard) time. A node that has been connected for less than 5 s is
    /// not recorded as robust, because it may still be starting its applications.
    pub fn surveyed(&mut self, now: Duration, node: &NodeName, robust: bool) {
        if let Some(record) = self.records.get_mut(node) {
            record.judge(now, robust);
        }
    }

    /// Records that the connection to `node` was closed.
    pub fn disconnected(&mut self, now: Duration, node: &NodeName, reason: DownReason) {
        let Some(record) = self.records.get_mut(node) else {
            return;
        };
        let Some(link) = record.go_down(now, reason, &self.config, &mut self.rng) else {
            return;
        };
        let lived = now.saturating_sub(link.since);
        // After a short connection, pause our heartbeats, so that the peer does not dial again at
        // once. Do not extend the pause if the peer keeps dialling although the heartbeats are
        // already paused (`unasked`), because that would not help.
        let unasked = link.direction == Direction::Inbound
            && link.since < self.quiet_until
            && record.has_flapped();
        if !link.hidden && !record.is_robust() && !unasked && lived < self.config.guard {
            let until = now.saturating_add(self.config.guard);
            self.quiet_until = self.quiet_until.max(until);
        }
        self.events.push_back(Event::Down {
            node: node.clone(),
            hidden: link.hidden,
            reason,
        });
        self.settle(node);
        self.trim(now);
    }

    /// Records that a dial or an EPMD lookup of `node` failed.
    pub fn dial_failed(&mut self, now: Duration, node: &NodeName, refusal: Refusal) {
        let Some(attempt) = self.end_attempt(node) else {
            return;
        };
        if let Some(record) = self.records.get_mut(node)
            && !record.is_connected()
        {
            let is_no_news = refusal.kind.nobody_there() && record.has_left_cluster();
            record.fail(now, &attempt, refusal.kind, &self.config, &mut self.rng);
            match is_no_news {
                true => record.refusal = Some((now, refusal)),
                false => self.report(now, node, refusal, Direction::Outbound),
            }
        }
        self.settle(node);
        self.trim(now);
    }

    /// Records that a lookup found `node` registered with EPMD. The node is dialled once lookups
    /// have found it for the whole [`grace`](MembershipConfig::grace) period.
    pub fn found(&mut self, now: Duration, node: &NodeName) {
        let Some(attempt) = self.end_attempt(node) else {
            return;
        };
        if let Some(record) = self.records.get_mut(node)
            && !record.is_connected()
        {
            let was_unresolved = record.is_unresolved();
            record.sight(now, Some(attempt.since), &self.config, &mut self.rng);
            if was_unresolved {
                record.follow(&mut self.rng);
            }
        }
        self.settle(node);
        self.trim(now);
    }

    /// Records a successful look-up of a node whose port is known without EPMD. Such a look-up
    /// succeeds even if the node is down. The record is marked, so that this node does not take a
    /// dial slot from nodes that have shown real signs of life.
    pub(crate) fn found_without_epmd(&mut self, now: Duration, node: &NodeName) {
        if let Some(record) = self.records.get_mut(node) {
            record.has_fixed_port = true;
        }
        self.found(now, node);
    }

    /// Records that an inbound connection from a peer that claimed to be `node` was refused. The
    /// refusal is reported, but does not affect dialling, because the name was not verified.
    pub fn refused(&mut self, now: Duration, node: &NodeName, refusal: Refusal) {
        let source = refusal.address.map(|address| address.ip());
        if !self.admit(now, node, Trustworthiness::Stranger, source) {
            self.counters.unreported += 1;
            return;
        }
        if let Some(record) = self.records.get_mut(node) {
            record.keep(now.saturating_add(self.config.repeat_refused));
            self.report(now, node, refusal, Direction::Inbound);
            self.settle(node);
        }
    }

    /// Records that we have refused a dial of `node` although it has proven the cookie. That counts
    /// as a sign of life, like a heartbeat, so this node will look it up and dial it.
    pub(crate) fn turned_away(&mut self, now: Duration, node: &NodeName) {
        if self.admit(now, node, Trustworthiness::Trusted, None)
            && let Some(record) = self.records.get_mut(node)
            && !record.is_connected()
        {
            record.become_known(now, &self.config, &mut self.rng);
            record.follow(&mut self.rng);
            self.settle(node);
        }
    }

    /// Stops counting the attempt on `node` against the limit of concurrent attempts, because it
    /// may never finish. The attempt itself continues.
    pub(crate) fn free_slot(&mut self, node: &NodeName) {
        let record = self.records.get_mut(node);
        if let Some(queue) = record.and_then(|record| record.attempt.as_mut()?.queue.take()) {
            self.attempts[queue as usize] -= 1;
        }
    }

    /// Records that our cookie or certificate has changed, which ends the waits after refusals.
    pub(crate) fn credentials_changed(&mut self) {
        for node in Vec::from_iter(self.records.keys().cloned()) {
            self.refusal_ended(&node);
        }
    }

    /// Records that the reason for which `node` was not connected is gone, which ends the wait.
    pub(crate) fn refusal_ended(&mut self, node: &NodeName) {
        if let Some(record) = self.records.get_mut(node) {
            record.forget_refusal(&self.config);
        }
        self.settle(node);
    }

    /// Returns the next action that is due at `now`. Call this until it returns `None`.
    pub fn poll(&mut self, now: Duration) -> Option<Action> {
        while let Some((queue, node, next)) = self.due_first(now) {
            match next {
                Next::Lapse => {
                    if let Some(record) = self.records.get_mut(&node) {
                        record.lapse();
                    }
                    self.settle(&node);
                }
                Next::Miss => {
                    if let Some(record) = self.records.get_mut(&node) {
                        record.miss();
                    }
                    self.settle(&node);
                }
                Next::Forget => self.forget(&node),
                Next::Dial | Next::LookUp => {
                    match queue {
                        Queue::Stranger => _ = self.stranger_dials.take(now),
                        Queue::Unresolved => _ = self.unresolved_look_ups.take(now),
                        _ => {}
                    }
                    let is_look_up = next == Next::LookUp;
                    self.start_attempt(now, &node, is_look_up);
                    return Some(if is_look_up {
                        Action::Look(node)
                    } else {
                        Action::Dial(node)
                    });
                }
            }
        }
        None
    }

    /// Returns the next event. Call this until it returns `None`.
    pub fn next_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// Returns the time at which to call [`poll`](Membership::poll) again if no input arrives
    /// first. Returns `None` if there is nothing to do until the next input.
    pub fn next_wakeup(&self) -> Option<Duration> {
        let wakeup = |queue: Queue| {
            let (at, node) = self.due[queue as usize].first()?;
            let (_, next) = self.records.get(node)?.next(&self.config)?;
            match next {
                Next::Lapse | Next::Forget | Next::Miss => Some(*at),
                Next::Dial | Next::LookUp if !self.has_slot(queue) => None,
                _ => Some(self.ready_at(queue).max(*at)),
            }
        };
        Queue::ALL.into_iter().filter_map(wakeup).min()
    }

    /// Returns the time before which the driver should send no heartbeats.
    ///
    /// libcluster nodes dial the sender of a heartbeat, so a heartbeat right after a short-lived
    /// connection would make them reconnect too soon.
    pub fn quiet_until(&self) -> Duration {
        self.quiet_until
    }

    /// Returns whether `node` is connected, as a visible or a hidden node.
    pub fn is_up(&self, node: &NodeName) -> bool {
        let record = self.records.get(node);
        record.is_some_and(Record::is_connected)
    }

    /// Returns the connected visible nodes, as `Node.list()` does, sorted by name.
    pub fn members(&self) -> impl Iterator<Item = &NodeName> {
        let visible = |record: &Record| record.link().is_some_and(|link| !link.hidden);
        let members = self.records.iter();
        members.filter_map(move |(node, record)| visible(record).then_some(node))
    }

    /// Returns whether `node` is a configured peer.
    pub(super) fn is_named(&self, node: &NodeName) -> bool {
        self.records.get(node).is_some_and(|record| record.named)
    }

    /// Returns the known members that are not connected, each with the failure of the last attempt,
    /// and whether it seems to run.
    pub(super) fn missing_members(
        &self,
        now: Duration,
    ) -> impl Iterator<Item = (&NodeName, Option<&Refusal>, bool)> {
        let records = self.records.iter();
        let missing =
            records.filter(|(node, record)| !record.is_connected() && node.is_of_member());
        missing.map(move |(node, record)| {
            let refusal = record.refusal.as_ref().map(|(_, refusal)| refusal);
            (node, refusal, record.is_running(now, &self.config))
        })
    }

    /// Returns the state of every known node, sorted by name.
    pub fn snapshot(&self, now: Duration) -> Vec<NodeView> {
        let records = self.records.iter();
        records
            .map(|(node, record)| NodeView::new(now, node, record))
            .collect()
    }

    /// Returns why the lost `node` is not dialled again yet. Returns `None` if it is not lost, or
    /// will never be dialled again.
    pub(crate) fn outage(&self, now: Duration, node: &NodeName) -> Option<Outage> {
        self.records.get(node)?.outage(now, &self.config)
    }

    /// Returns the members that have refused this node, sorted by name.
    pub(crate) fn refusing(&self, now: Duration) -> impl Iterator<Item = Refusing> {
        self.records.iter().filter_map(move |(node, record)| {
            let (kind, wait) = record.refusing(now)?;
            let node = node.clone();
            Some(Refusing { node, kind, wait })
        })
    }

    /// Returns for how long `node` must not be dialled, even if somebody wants to reach it now.
    pub(crate) fn guarded_for(&self, now: Duration, node: &NodeName) -> Duration {
        let record = self.records.get(node);
        let guarded = record.map_or(Duration::ZERO, |record| {
            let in_grace = record.in_grace_until(now, &self.config);
            record.guarded_until().max(in_grace)
        });
        guarded.max(self.config.quiet_start).saturating_sub(now)
    }

    /// Returns how often the configured limits were reached.
    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// Creates a record of `node` if there is room. Returns whether the node has one now.
    fn admit(
        &mut self,
        now: Duration,
        node: &NodeName,
        trust: Trustworthiness,
        source: Option<IpAddr>,
    ) -> bool {
        if self.records.contains_key(node) {
            return true;
        }
        match self.candidates.room(trust, source, now) {
            Admission::Free => {}
            Admission::InsteadOf(other) => {
                self.counters.evicted += 1;
                self.forget(&other);
            }
            Admission::Full => {
                self.counters.turned_away += 1;
                return false;
            }
        }
        let record = Record::new(now, source, &self.config);
        self.records.insert(node.clone(), record);
        true
    }

    /// Marks `node` as connected, and queues the event that becomes `nodeup` in the log.
    fn bring_up(&mut self, node: &NodeName, link: Link) {
        let (hidden, direction) = (link.hidden, link.direction);
        let record = self.records.entry(node.clone());
        let record = record.or_insert_with(|| Record::new(link.since, None, &self.config));
        record.come_up(link, &self.config);
        self.events.push_back(Event::Up {
            node: node.clone(),
            hidden,
            direction,
        });
        // ExESDB makes the lowest name its coordinator, so warn if ours sorts before a member's.
        let is_real = !hidden && !is_of_guest(node.name());
        if is_real && self.own < *node && !std::mem::replace(&mut record.told_order, true) {
            let node = node.clone();
            self.events.push_back(Event::SortsBefore { node });
        }
    }

    /// Reports a refusal, unless it repeats a recent one or too many were reported.
    fn report(&mut self, now: Duration, node: &NodeName, refusal: Refusal, direction: Direction) {
        let Some(record) = self.records.get_mut(node) else {
            return;
        };
        let kind = refusal.kind;
        if kind == RefusalKind::AlreadyConnected {
            return;
        }
        record.refusal = Some((now, refusal.clone()));
        let silent_for = self.config.repeat_refused;
        if let Some((told, at)) = record.reported
            && told == kind
            && now < at.saturating_add(silent_for)
        {
            return;
        }
        // Trust a node's name only if we dialled it. Anyone can connect to us under any name.
        let is_trusted = record.is_trusted() && !record.is_only_listed();
        let known = is_trusted && direction == Direction::Outbound;
        if !known && !self.stranger_reports.take(now) {
            self.counters.unreported += 1;
            return;
        }
        record.reported = Some((kind, now));
        self.events.push_back(Event::Refused {
            node: node.clone(),
            refusal,
        });
    }

    /// Returns the first node that is due, in the order of the queues, and its next action. If that
    /// node has to wait for a free slot, the rest of its queue waits, too.
    fn due_first(&self, now: Duration) -> Option<(Queue, NodeName, Next)> {
        let due = |queue: Queue| {
            let (at, node) = self.due[queue as usize].first()?;
            let record = self.records.get(node).filter(|_| *at <= now)?;
            let next = match record.next(&self.config)?.1 {
                Next::Dial if record.is_late(now) => Next::Miss,
                next => next,
            };
            let is_attempt = matches!(next, Next::Dial | Next::LookUp);
            let is_free = || self.has_slot(queue) && self.ready_at(queue) <= now;
            (!is_attempt || is_free()).then(|| (queue, node.clone(), next))
        };
        Queue::ALL.into_iter().find_map(due)
    }

    /// Returns when the rate limit of `queue` allows its next attempt.
    fn ready_at(&self, queue: Queue) -> Duration {
        match queue {
            Queue::Stranger => self.stranger_dials.ready_at(),
            Queue::Unresolved => self.unresolved_look_ups.ready_at(),
            _ => Duration::ZERO,
        }
    }

    fn has_slot(&self, queue: Queue) -> bool {
        queue.has_slot(&self.attempts, self.config.dials)
    }

    fn start_attempt(&mut self, now: Duration, node: &NodeName, is_look_up: bool) {
        if let Some(record) = self.records.get_mut(node) {
            let queue = record.start(now, is_look_up);
            self.attempts[queue as usize] += 1;
            self.settle(node);
        }
    }

    /// Returns the attempt that was under way.
    fn end_attempt(&mut self, node: &NodeName) -> Option<Attempt> {
        self.free_slot(node);
        self.records.get_mut(node)?.attempt.take()
    }

    /// Updates the queues and the candidates after the record of `node` has changed.
    fn settle(&mut self, node: &NodeName) {
        let Some(record) = self.records.get_mut(node) else {
            return;
        };
        let next = record.next(&self.config);
        let filed = next.map(|(at, _)| (record.queue(), at));
        if filed != record.filed {
            if let Some((queue, at)) = record.filed {
                self.due[queue as usize].remove(&(at, node.clone()));
            }
            if let Some((queue, at)) = filed {
                self.due[queue as usize].insert((at, node.clone()));
            }
            record.filed = filed;
        }
        let rank = record.wanted_rank();
        self.candidates
            .rank_again(node, record.rank.as_ref(), rank.as_ref());
        record.rank = rank;
    }

    fn forget(&mut self, node: &NodeName) {
        let Some(record) = self.records.remove(node) else {
            return;
        };
        if let Some((queue, at)) = record.filed {
            self.due[queue as usize].remove(&(at, node.clone()));
        }
        self.candidates.rank_again(node, record.rank.as_ref(), None);
    }

    /// Forgets unconnected nodes while there are more than the limit. Their number can exceed it
    /// after a lost connection or a failed dial.
    fn trim(&mut self, now: Duration) {
        while let Some(node) = self.candidates.surplus(now) {
            self.counters.evicted += 1;
            self.forget(&node);
        }
    }
}
