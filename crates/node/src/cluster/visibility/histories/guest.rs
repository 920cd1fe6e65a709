//! A guest in virtual time. The state machines are the real ones, and this file stands in for the
//! driver and the strategies. [`asking`] stands in for the I/O of the visibility.

mod asking;
mod joining;
mod libraries;

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::Instant;

use self::asking::{Purpose, Task};
use super::history::{Change, Millis, Name, Peer, START, Source, name};
use super::rule::Rule;
use super::witness::Witness;
use super::world::{Link, World};
use crate::NodeName;
use crate::cluster::visibility::state::{Action as Order, Config, State};
use crate::cluster::{Action, Direction, DownReason, Membership, Refusal, RefusalKind};

/// The longest pause between two heartbeats, and the pause between two queries of a strategy.
const ROUND: Millis = 5_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// The peer sends a heartbeat, or its own strategy lists the guest.
    Round(usize),
    Heartbeat,
    Query,
    Mesh,
    LookedUp(usize),
    /// The peer has reached the guest, or its temporary hidden node.
    Called {
        peer: usize,
        is_hidden_node: bool,
    },
    Survey(usize),
    /// The guest checks the signs of a connected peer.
    Watch(usize),
    /// The guest leaves a peer because of its sign.
    Close(usize),
    /// The guest starts again under the name that rings ignore.
    Rename,
    /// The joiner checks whether the peer, which the informant has listed, has booted.
    Booted {
        peer: usize,
        informant: usize,
        has_waited: bool,
    },
}

pub(super) struct Guest<'a> {
    pub(super) world: World<'a>,
    pub(super) witness: Witness,
    pub(super) own: NodeName,
    pub(super) state: State,
    membership: Membership,
    pub(super) started: Millis,
    /// The state's time at `started`. It gains a nanosecond with each input, as a real clock does.
    epoch: Instant,
    rng: SmallRng,
    timers: Vec<(Millis, Timer)>,
    tasks: Vec<Task>,
    has_hidden_node: bool,
    is_announced: bool,
    /// Whether the program waits in `Node::joined` for its first member.
    awaits_member: bool,
    in_list: Vec<bool>,
}

impl<'a> Guest<'a> {
    pub(super) fn start(mut world: World<'a>, is_long: bool, is_name_open: bool) -> Guest<'a> {
        let (history, started, epoch) = (world.history, world.now, Instant::now());
        world.links.fill(None);
        let own = match world.name {
            Name::Own => name("zz_maint_own", is_long),
            Name::Default => name("zz_maint_beamlink", is_long),
            Name::RingSafe => name("remsh_maint_beamlink", is_long),
        };
        let config = Config {
            free_at: epoch + Duration::from_secs(10),
            is_exempt: false,
            seeks: true,
            reappears: true,
            is_name_open,
            protects: history.protects,
            avoids_libraries: history.avoids_libraries,
            renames_for_rings: world.name == Name::Default,
            waits_for_boots: true,
        };
        let mut guest = Guest {
            witness: Witness::new(history.peers.len(), started),
            state: State::new(epoch, config),
            membership: Membership::new(Default::default(), own.clone(), history.seed),
            own,
            started,
            epoch,
            rng: SmallRng::seed_from_u64(history.seed ^ started),
            timers: Vec::from(
                [Timer::Heartbeat, Timer::Query, Timer::Mesh].map(|at| (started, at)),
            ),
            tasks: Vec::new(),
            has_hidden_node: false,
            is_announced: false,
            awaits_member: history.seed % 2 == 1,
            in_list: vec![false; history.peers.len()],
            world,
        };
        guest.start_hidden_node();
        for (at, peer) in history.peers.iter().enumerate() {
            let first_round = guest.rng.random_range(0..ROUND);
            guest.set(first_round, Timer::Round(at));
            if peer.source == Source::Given {
                guest.membership.named(Duration::ZERO, &peer.name);
            }
        }
        guest.settle();
        guest
    }

    /// Lets the time pass until `end`, or until `is_done` holds.
    pub(super) fn run(&mut self, end: Millis, is_done: impl Fn(&Guest<'_>) -> bool) {
        while !is_done(self) {
            let of_state = self
                .state
                .next_wakeup()
                .map(|at| at.duration_since(self.epoch));
            let mut next = end;
            for wakeup in [self.membership.next_wakeup(), of_state]
                .into_iter()
                .flatten()
            {
                next = next.min(self.started + wakeup.as_millis() as Millis + 1);
            }
            next = self.timers.iter().fold(next, |next, (at, _)| next.min(*at));
            next = self
                .tasks
                .iter()
                .fold(next, |next, task| next.min(task.due()));
            self.world.now = next.max(self.world.now);
            self.epoch += Duration::from_nanos(1);
            let now = self.world.now;
            if let Some(at) = self.timers.iter().position(|(at, _)| *at <= now) {
                let (_, timer) = self.timers.swap_remove(at);
                self.expire(timer);
            } else if let Some(at) = self.tasks.iter().position(|task| task.due() <= now) {
                let task = self.tasks.swap_remove(at);
                self.resume(task);
            } else if now >= end {
                return;
            }
            self.settle();
        }
    }

    pub(super) fn suffer(&mut self, change: Change) {
        self.note(format_args!("{change:?}"));
        self.world.apply(change);
        if let Change::Start { peer, .. } | Change::Stop { peer } = change {
            self.lose(peer, DownReason::ConnectionClosed);
            self.timers.retain(|(_, timer)| match timer {
                Timer::Round(of) | Timer::Called { peer: of, .. } => *of != peer,
                _ => true,
            });
            self.set(0, Timer::Round(peer));
        }
        self.settle();
    }

    fn note(&self, what: std::fmt::Arguments<'_>) {
        if super::is_traced() {
            eprintln!("{:>7} {what}", self.world.now);
        }
    }

    fn peer(&self, at: usize) -> &'a Peer {
        &self.world.history.peers[at]
    }

    fn number(&self, node: &NodeName) -> usize {
        let mut peers = self.world.history.peers.iter();
        peers.position(|peer| peer.name == *node).unwrap()
    }

    fn uptime(&self) -> Duration {
        Duration::from_millis(self.world.now - self.started)
    }

    fn instant(&self) -> Instant {
        self.epoch + self.uptime()
    }

    fn set(&mut self, delay: Millis, timer: Timer) {
        self.timers.push((self.world.now + delay, timer));
    }

    fn is_hidden(&self) -> bool {
        self.state.why_hidden().is_some()
    }

    /// Carries out all that the state machines order.
    fn settle(&mut self) {
        if let Some(beam) = self.state.renames_like() {
            let is_settled = self.witness.was_connected_to_beam || self.started != START;
            let is_long = beam.is_long();
            self.witness.check(!is_settled, Rule::ChangesSettledName);
            return self.restart(is_long);
        }
        if self.state.renames_for().is_some() && !self.is_renaming() {
            self.set(self.time_to_leave(), Timer::Rename);
        }
        while let Some(order) = self.state.poll(self.instant()) {
            self.note(format_args!("{order:?}"));
            match order {
                Order::StartHiddenNode => self.start_hidden_node(),
                Order::StopHiddenNode => self.has_hidden_node = false,
                Order::CallBack(node) => self.membership.turned_away(self.uptime(), &node),
                Order::Reconnect => self.reconnect(),
                Order::FreeSlot(node) => self.membership.free_slot(&node),
                Order::Hide(_) => {
                    let witness = &mut self.witness;
                    let has_reason = witness.has_met_exesdb() || witness.has_met_hiding_sign();
                    witness.check(has_reason, Rule::HidesWithoutReason);
                }
                Order::Explain(_) | Order::WarnOfForm(_) | Order::Warn(..) => {}
                Order::Close(node) => self.close_when_safe(self.number(&node)),
                Order::AskAboutRing(node) => self.ask_about_ring(self.number(&node)),
                Order::EndRefusal(node) => self.membership.refusal_ended(&node),
            }
        }
        self.finish_permitted();
        self.dial_cluster();
        while let Some(action) = self.membership.poll(self.uptime()) {
            self.note(format_args!("{action:?}"));
            match action {
                Action::Dial(node) => self.permit(self.number(&node), Purpose::Dial),
                Action::Look(node) => {
                    let peer = self.number(&node);
                    self.set(self.peer(peer).latency, Timer::LookedUp(peer));
                }
            }
        }
        while self.membership.next_event().is_some() {}
        let is_announced = self.state.announced(&self.own) == Some(&self.own);
        if is_announced && !self.is_announced {
            self.timers.retain(|(_, timer)| *timer != Timer::Heartbeat);
            self.set(0, Timer::Heartbeat);
        }
        self.is_announced = is_announced;
    }

    /// Leaves all peers, and starts again with the name of the world, in the given form.
    fn restart(&mut self, is_long: bool) {
        self.note(format_args!("restarts under another name"));
        for at in self.connected() {
            self.lose(at, DownReason::Disconnect);
        }
        // An admission holds only for the name that has got it.
        for cluster in &mut self.world.clusters {
            cluster.admitted_at = None;
        }
        let broken_rule = self.witness.broken_rule;
        *self = Guest::start(self.world.clone(), is_long, false);
        self.witness.broken_rule = broken_rule;
    }

    fn start_hidden_node(&mut self) {
        if !self.state.is_decided() && !self.world.history.has_fixed_port {
            let hidden_node = name("remsh16", self.own.is_long());
            self.state.registered(self.instant(), Some(hidden_node));
            self.has_hidden_node = true;
        }
    }

    fn reconnect(&mut self) {
        for peer in 0..self.world.links.len() {
            self.abandon_dial(peer);
            if !self.world.is_visible_to(peer) {
                self.lose(peer, DownReason::BecomesVisible);
            }
        }
    }

    fn expire(&mut self, timer: Timer) {
        match timer {
            Timer::Round(at) => self.round(at),
            Timer::Heartbeat => self.send_heartbeat(),
            Timer::Query => self.query(),
            Timer::Mesh => self.ask_random_peer(),
            Timer::LookedUp(at) => match self.world.runs[at] {
                Some(_) if self.peer(at).is_reachable => {
                    self.membership.found(self.uptime(), &self.peer(at).name);
                }
                _ => self.fail(at, RefusalKind::NameUnknown),
            },
            Timer::Called { peer, .. } if !self.world.has_cookie(peer) => {
                let refusal = refusal(RefusalKind::Cookie);
                self.membership
                    .refused(self.uptime(), &self.peer(peer).name, refusal);
            }
            Timer::Called {
                peer,
                is_hidden_node,
            } => match is_hidden_node {
                true if self.has_hidden_node => self.begin(peer, Purpose::Caller),
                true => {}
                false => self.accept(peer),
            },
            Timer::Survey(at) => self.survey(at),
            Timer::Watch(at) => self.watch_libraries(at),
            Timer::Close(at) => self.lose(at, DownReason::AvoidsLibrary),
            Timer::Rename => {
                self.world.name = Name::RingSafe;
                self.restart(self.own.is_long());
            }
            Timer::Booted {
                peer,
                informant,
                has_waited,
            } => self.seek_once_booted(peer, informant, has_waited),
        }
    }

    fn round(&mut self, at: usize) {
        let peer = self.peer(at);
        if self.world.runs[at].is_none() {
            return;
        }
        if peer.source != Source::Heard {
            self.set(ROUND, Timer::Round(at));
            return self.call(at, false);
        }
        let pause = self.rng.random_range(1..ROUND);
        self.set(pause, Timer::Round(at));
        let from = ([192, 0, 2, at as u8], 45892).into();
        self.membership.heard(self.uptime(), &peer.name, from);
        self.ask_discovered(at);
    }

    fn ask_discovered(&mut self, at: usize) {
        if self.state.heard(self.instant(), &self.peer(at).name) {
            self.begin(at, Purpose::Discovered);
        }
    }

    fn send_heartbeat(&mut self) {
        let silence = self.membership.quiet_until().saturating_sub(self.uptime());
        if !silence.is_zero() {
            return self.set(silence.as_millis() as Millis + 1, Timer::Heartbeat);
        }
        let pause = self.rng.random_range(1..ROUND);
        self.set(pause, Timer::Heartbeat);
        let Some(is_hidden_node) = self
            .state
            .announced(&self.own)
            .map(|name| *name != self.own)
        else {
            return;
        };
        for at in 0..self.world.runs.len() {
            if self.peer(at).source == Source::Heard && self.world.runs[at].is_some() {
                self.call(at, is_hidden_node);
            }
        }
    }

    /// Lets the peer dial the guest or its temporary hidden node, if it can.
    fn call(&mut self, at: usize, is_hidden_node: bool) {
        let (peer, timer) = (
            self.peer(at),
            Timer::Called {
                peer: at,
                is_hidden_node,
            },
        );
        let purpose = if is_hidden_node {
            Purpose::Caller
        } else {
            Purpose::Accept
        };
        let is_needed = (is_hidden_node || self.world.links[at].is_none())
            && !self.timers.iter().any(|(_, other)| *other == timer)
            && !self.tasks.iter().any(|task| task.is(at, purpose));
        if is_needed && peer.dials && peer.name.is_long() == self.own.is_long() {
            self.set(peer.latency, timer);
        }
    }

    fn query(&mut self) {
        self.set(ROUND, Timer::Query);
        for (at, peer) in self.world.history.peers.iter().enumerate() {
            let is_listed = peer.source == Source::AlwaysListed
                || peer.source == Source::Listed && self.world.runs[at].is_some();
            match (
                std::mem::replace(&mut self.in_list[at], is_listed),
                is_listed,
            ) {
                (false, true) => {
                    self.witness.entered_list(at, self.world.now);
                    self.membership.listed(self.uptime(), &peer.name);
                    if peer.name.is_long() != self.own.is_long() {
                        self.ask_discovered(at);
                    }
                }
                (true, false) => self.membership.unlisted(self.uptime(), &peer.name),
                _ => {}
            }
        }
    }

    fn connected(&self) -> Vec<usize> {
        let links = &self.world.links;
        (0..links.len()).filter(|at| links[*at].is_some()).collect()
    }

    fn ask_random_peer(&mut self) {
        self.set(3_000, Timer::Mesh);
        let mut peers = self.connected();
        peers.retain(|at| !self.is_hidden() || !self.world.is_deaf(*at));
        if let Some(at) = peers.choose(&mut self.rng).copied() {
            self.ask_for_nodes(at);
            if self.state.wants_to_reappear() {
                let objector = self.state.objector().map(|node| self.number(node));
                let objector = objector.filter(|objector| self.world.links[*objector].is_some());
                self.ask_once(objector.unwrap_or(at), self.instant());
            }
        }
    }

    fn ask_for_nodes(&mut self, by: usize) {
        if self.world.is_deaf(by) {
            return;
        }
        let nodes = self.world.names(&self.world.listed_by(by));
        self.state.listed_together(&self.peer(by).name, &nodes);
        for at in self.world.listed_by(by).into_iter().filter(|at| *at != by) {
            self.witness
                .reported(at, self.world.now, self.world.links[at].is_some());
            self.membership
                .known(self.uptime(), &self.peer(at).name, &self.peer(by).name);
        }
    }

    fn survey(&mut self, at: usize) {
        if self.world.links[at].is_none() || self.world.is_deaf(at) {
            return;
        }
        let peer = self.peer(at);
        if peer.has_defect && self.state.is_decided() {
            self.restrict(&[at]);
        }
        self.membership
            .surveyed(self.uptime(), &peer.name, !peer.has_defect);
        let mut beams = self.connected();
        beams.retain(|at| !self.world.is_deaf(*at));
        self.state.met(&self.own, &self.world.names(&beams));
    }

    fn connect(&mut self, at: usize, direction: Direction) {
        let (peer, since, is_hidden) = (self.peer(at), self.world.now, self.is_hidden());
        self.note(format_args!(
            "up: {}, {direction:?}, hidden: {is_hidden}",
            peer.name
        ));
        self.world.links[at] = Some(Link { since, is_hidden });
        self.witness.connected(at);
        self.witness.was_connected_to_beam |= !self.world.is_deaf(at);
        self.membership
            .connected(self.uptime(), &peer.name, is_hidden, direction);
        self.abandon_dial(at);
        if is_hidden && peer.closes_hidden {
            return self.lose(at, DownReason::ConnectionClosed);
        }
        self.set(1, Timer::Survey(at));
        self.set(5_001, Timer::Survey(at));
        self.set(1, Timer::Watch(at));
        if !is_hidden {
            self.state.connected(self.instant(), &peer.name);
            self.ask_for_nodes(at);
        }
    }

    fn lose(&mut self, at: usize, reason: DownReason) {
        let Some(link) = self.world.links[at].take() else {
            return;
        };
        let peer = self.peer(at);
        self.note(format_args!("down: {}", peer.name));
        let of_connection = [Timer::Watch(at), Timer::Close(at)];
        self.timers
            .retain(|(_, timer)| !of_connection.contains(timer));
        self.witness.lost(at, link.since, self.world.now, reason);
        self.membership
            .disconnected(self.uptime(), &peer.name, reason);
        if !link.is_hidden {
            if peer.has_defect && !self.world.lists_guest(peer.cluster) {
                self.world.reserve(peer.cluster);
            }
            self.connection_lost(at);
        }
    }

    /// Reports a failed dial or look-up to the membership.
    fn fail(&mut self, at: usize, kind: RefusalKind) {
        self.note(format_args!("failed: {}, {kind}", self.peer(at).name));
        self.witness.failed(at, kind);
        self.membership
            .dial_failed(self.uptime(), &self.peer(at).name, refusal(kind));
    }
}

fn refusal(kind: RefusalKind) -> Refusal {
    Refusal {
        kind,
        address: None,
        detail: String::new(),
    }
}
