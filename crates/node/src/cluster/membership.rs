//! Membership: which nodes are connected, which should be, and when to dial them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::SmallRng;

use super::candidates::{Admission, Candidates, Trustworthiness};
use super::config::MembershipConfig;
use super::event::{Action, Direction, DownReason, Event, Refusal, RefusalKind};
use super::outage::Outage;
use super::pace::Pace;
use super::record::{Attempt, Link, Next, Queue, Record};
use super::snapshot::NodeView;
use crate::{NodeName, is_of_guest};

/// The state machine between discovery and the connection table. It decides which nodes to dial and when, and reports which
/// nodes came and went. See the [module](super) for what it guarantees.
///
/// It never asks the clock: `now` is the time since the driver's start and never goes back. After every
/// input the driver calls [`poll`](Membership::poll) and [`next_event`](Membership::next_event) until both
/// return `None`, and it calls them again at [`next_wakeup`](Membership::next_wakeup). Every input and
/// every returned action takes O(log n).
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
    /// For each [`Queue`], the nodes and when something is to be done about them.
    due: [BTreeSet<(Duration, NodeName)>; 3],
    /// For each [`Queue`], the attempts under way.
    attempts: [usize; 3],
    candidates: Candidates,
    stranger_dials: Pace,
    stranger_reports: Pace,
    quiet_until: Duration,
    events: VecDeque<Event>,
    counters: Counters,
}

/// How often a limit was reached.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counters {
    /// New names that were not remembered, because there was no room.
    pub turned_away: u64,
    /// Candidates that were forgotten to make room for others.
    pub evicted: u64,
    /// Refusals by unknown nodes that were not reported as events.
    pub unreported: u64,
}

impl Membership {
    /// Makes a membership without nodes. `seed` is that of the random delays: random for a node, fixed for a test.
    pub fn new(config: MembershipConfig, own: NodeName, seed: u64) -> Membership {
        Membership {
            own,
            rng: SmallRng::seed_from_u64(seed),
            records: BTreeMap::new(),
            due: Default::default(),
            attempts: [0; 3],
            candidates: Candidates::new(config.candidates, config.per_source, config.guard),
            stranger_dials: Pace::new(config.stranger_every, config.stranger_burst),
            stranger_reports: Pace::new(
                config.stranger_every.saturating_mul(8),
                config.stranger_burst,
            ),
            quiet_until: config.quiet_start,
            events: VecDeque::new(),
            counters: Counters::default(),
            config,
        }
    }

    /// A valid heartbeat of `node` came from `from`.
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
            record.sight(now, false, &self.config, &mut self.rng);
            self.settle(node);
        }
    }

    /// `node` was given by hand: it is dialled at once, and looked for as long as we run.
    pub fn named(&mut self, now: Duration, node: &NodeName) {
        if *node == self.own {
            return;
        }
        let record = self.records.entry(node.clone());
        let record = record.or_insert_with(|| Record::new(now, None, &self.config));
        record.named = true;
        self.settle(node);
    }

    /// A trusted source, such as a name server, lists `node`. The node is looked up, and dialled once it has been there for its
    /// whole grace. It takes no place among the [`candidates`](MembershipConfig::candidates), so the driver limits how many nodes
    /// are listed.
    pub fn listed(&mut self, now: Duration, node: &NodeName) {
        if *node == self.own {
            return;
        }
        let record = self.records.entry(node.clone());
        let record = record.or_insert_with(|| Record::new(now, None, &self.config));
        record.enter_list();
        self.settle(node);
    }

    /// No source lists `node` any more: it has left. A connection to it stays, but it is not looked for any more.
    pub fn unlisted(&mut self, now: Duration, node: &NodeName) {
        if let Some(record) = self.records.get_mut(node) {
            record.leave_list();
            self.settle(node);
            self.trim(now);
        }
    }

    /// The connected peer `by` lists `node` among its visible nodes (`erlang:nodes/0`). The node is dialled if a peer
    /// reports it again after its grace. So ask peers every few seconds, and at least once in half an
    /// [`expiry`](MembershipConfig::expiry). Reports of a peer that is not connected are ignored.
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

    /// A handshake with `node` has ended well. Inbound ones are taken at any time: they are the peer's
    /// own decision. An inbound one does not end our own dial of the same node, which the driver still
    /// has to answer (with [`RefusalKind::AlreadyConnected`]) after it has cancelled it.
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

    /// The connected `node` was asked what it runs. If it is `robust`, so that guests that come and go do it no harm, then after
    /// its loss it is dialled again as after any failure, without the [`guard`](MembershipConfig::guard).
    pub fn surveyed(&mut self, now: Duration, node: &NodeName, robust: bool) {
        if let Some(record) = self.records.get_mut(node) {
            record.judge(now, robust);
        }
    }

    /// The connection to `node` is gone.
    pub fn disconnected(&mut self, now: Duration, node: &NodeName, reason: DownReason) {
        let Some(record) = self.records.get_mut(node) else {
            return;
        };
        let Some(link) = record.go_down(now, reason, &self.config, &mut self.rng) else {
            return;
        };
        let lived = now.saturating_sub(link.since);
        // If a node comes again and again while we send no heartbeats, it does not come because of them, and further silence
        // would not help.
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

    /// The attempt (dial or look-up) for `node` has failed.
    pub fn dial_failed(&mut self, now: Duration, node: &NodeName, refusal: Refusal) {
        let Some(attempt) = self.end_attempt(node) else {
            return;
        };
        if let Some(record) = self.records.get_mut(node)
            && !record.is_connected()
        {
            record.fail(now, &attempt, refusal.kind, &self.config, &mut self.rng);
            self.report(now, node, refusal, Direction::Outbound);
        }
        self.settle(node);
        self.trim(now);
    }

    /// The look-up for `node` has found it registered. It is dialled when look-ups have found it for its
    /// whole grace.
    pub fn found(&mut self, now: Duration, node: &NodeName) {
        if self.end_attempt(node).is_none() {
            return;
        }
        if let Some(record) = self.records.get_mut(node)
            && !record.is_connected()
        {
            record.sight(now, true, &self.config, &mut self.rng);
        }
        self.settle(node);
        self.trim(now);
    }

    /// A node that called itself `node` dialled us and was refused. This is reported, and has no other effect, because the
    /// name is not proven.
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

    /// The next order that is due at `now`. Call it until it returns `None`.
    pub fn poll(&mut self, now: Duration) -> Option<Action> {
        while let Some((queue, node, next)) = self.due_first(now) {
            match next {
                Next::Lapse => {
                    // Of a flood there are many: none of them is looked for.
                    let few = self.due[Queue::Stranger as usize].len() <= self.config.per_source;
                    if let Some(record) = self.records.get_mut(&node) {
                        if few {
                            record.fall_silent(now);
                        } else {
                            record.lapse();
                        }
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
                    if queue == Queue::Stranger {
                        self.stranger_dials.take(now);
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

    /// The next event. Call it until it returns `None`.
    pub fn next_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// When [`poll`](Membership::poll) is to be called again if nothing happens before. `None`: only
    /// after the next input.
    pub fn next_wakeup(&self) -> Option<Duration> {
        let wakeup = |queue: Queue| {
            let (at, node) = self.due[queue as usize].first()?;
            let (_, next) = self.records.get(node)?.next(&self.config)?;
            match next {
                Next::Lapse | Next::Forget | Next::Miss => Some(*at),
                Next::Dial | Next::LookUp if !self.has_slot(queue) => None,
                _ if queue == Queue::Stranger => Some(self.stranger_dials.ready_at().max(*at)),
                _ => Some(*at),
            }
        };
        [Queue::Sound, Queue::Failed, Queue::Stranger]
            .into_iter()
            .filter_map(wakeup)
            .min()
    }

    /// Returns until when no heartbeat should be sent. libcluster nodes dial the sender of a heartbeat, so a heartbeat soon
    /// after a short connection would be the second half of a flap.
    pub fn quiet_until(&self) -> Duration {
        self.quiet_until
    }

    /// Whether `node` is connected, hidden or not.
    pub fn is_up(&self, node: &NodeName) -> bool {
        let record = self.records.get(node);
        record.is_some_and(Record::is_connected)
    }

    /// The visible nodes that are connected, sorted: what `Node.list()` would say.
    pub fn members(&self) -> impl Iterator<Item = &NodeName> {
        let visible = |record: &Record| record.link().is_some_and(|link| !link.hidden);
        let members = self.records.iter();
        members.filter_map(move |(node, record)| visible(record).then_some(node))
    }

    /// All that is known of all nodes, sorted by name.
    pub fn snapshot(&self, now: Duration) -> Vec<NodeView> {
        let records = self.records.iter();
        records
            .map(|(node, record)| NodeView::new(now, node, record))
            .collect()
    }

    /// Why `node` was lost and is not dialled again yet. `None` for all other nodes, and for a node that is not to be dialled
    /// again at all.
    pub(crate) fn outage(&self, now: Duration, node: &NodeName) -> Option<Outage> {
        self.records.get(node)?.outage(now, &self.config)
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

    /// How often a limit was reached.
    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// Makes sure that there is a record of `node`, if there is room for it.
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
        // Other guests are not coordinators either.
        let is_real = !hidden && !is_of_guest(node.name());
        if is_real && self.own < *node && !std::mem::replace(&mut record.told_order, true) {
            let node = node.clone();
            self.events.push_back(Event::SortsBefore { node });
        }
    }

    /// Trust a node's name only if we dialled it. Anyone can connect to us under any name.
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

    /// Returns the first node that is due, in the order of the queues, and what to do about it. If a node is due and cannot
    /// be dialled or looked up yet, the rest of its queue waits.
    fn due_first(&self, now: Duration) -> Option<(Queue, NodeName, Next)> {
        let due = |queue: Queue| {
            let (at, node) = self.due[queue as usize].first()?;
            let record = self.records.get(node).filter(|_| *at <= now)?;
            let next = match record.next(&self.config)?.1 {
                Next::Dial if record.is_late(now) => Next::Miss,
                next => next,
            };
            let is_attempt = matches!(next, Next::Dial | Next::LookUp);
            let is_free = || {
                let paced = queue == Queue::Stranger && self.stranger_dials.ready_at() > now;
                self.has_slot(queue) && !paced
            };
            (!is_attempt || is_free()).then(|| (queue, node.clone(), next))
        };
        [Queue::Sound, Queue::Failed, Queue::Stranger]
            .into_iter()
            .find_map(due)
    }

    fn has_slot(&self, queue: Queue) -> bool {
        let dials = self.config.dials.max(1);
        let share = match queue {
            Queue::Sound => dials,
            Queue::Failed => (dials / 2).max(1),
            Queue::Stranger => (dials / 2).saturating_sub(1).max(1),
        };
        self.attempts[queue as usize] < share && self.attempts.iter().sum::<usize>() < dials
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
        let record = self.records.get_mut(node);
        let attempt = record.and_then(|record| record.attempt.take());
        if let Some(attempt) = &attempt {
            self.attempts[attempt.queue as usize] -= 1;
        }
        attempt
    }

    /// Brings a node's places in the queues and among the candidates in line with its record.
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

    /// Forgets what a lost link or an ended attempt brought back beyond the limit.
    fn trim(&mut self, now: Duration) {
        while let Some(node) = self.candidates.surplus(now) {
            self.counters.evicted += 1;
            self.forget(&node);
        }
    }
}
