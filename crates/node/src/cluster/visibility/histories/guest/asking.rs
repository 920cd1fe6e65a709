//! The tasks of [`Visibility`](crate::cluster::Visibility), step by step. The methods have the
//! names of those that they stand in for.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use tokio::time::Instant;

use super::Guest;
use crate::NodeName;
use crate::cluster::visibility::asking::SECOND_HAND;
use crate::cluster::visibility::histories::history::{Millis, Sign, Silence};
use crate::cluster::visibility::histories::rule::Rule;
use crate::cluster::visibility::state::{AskAs, Next, PeerAnswer};
use crate::cluster::visibility::{ANSWER, ATTEMPTS, LATE_ANSWER, REACH, is_refusal, kind_of};
use crate::cluster::{Direction, RefusalKind};
use crate::dist::HandshakeError;
use crate::runtime::{DialError, HandshakeFailure};

const ANSWER_MS: Millis = ANSWER.as_millis() as Millis;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Dial,
    /// A dial of the joiner, of whose failure the membership does not learn.
    Seek,
    Accept,
    Discovered,
    Caller,
    Ring,
}

/// What happens when the task is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    /// The hidden connection comes up, or fails.
    Connect,
    /// The answer comes, or the question times out.
    Ask,
    /// The guest checks whether the pause for a silent peer, which lasts until then, is over.
    Pause(Millis),
    /// The guest asks again whether the peer still boots.
    Boot,
    /// The wait for a peer that cannot be asked is over.
    Skip,
    /// The guest's own connection comes up, or fails.
    Handshake,
}

#[derive(Debug)]
pub(super) struct Task {
    peer: usize,
    purpose: Purpose,
    name: AskAs,
    step: Step,
    at: Millis,
    /// When a peer that has dialled gets its decision.
    deadline: Millis,
    /// The deadline for a peer that owes its answer then, but did not when it dialled.
    late_deadline: Option<Millis>,
    /// When a peer that has dialled may be accepted without a question.
    unasked_at: Millis,
    /// When the hidden connection came up.
    connected: (Millis, Instant),
    closings: usize,
    is_asking: bool,
    was_hidden: bool,
}

impl Task {
    pub(super) fn due(&self) -> Millis {
        self.at.min(self.deadline).min(self.unasked_at)
    }

    pub(super) fn is(&self, peer: usize, purpose: Purpose) -> bool {
        (self.peer, self.purpose) == (peer, purpose)
    }
}

impl Guest<'_> {
    fn task(&self, peer: usize, purpose: Purpose) -> Task {
        let now = self.world.now;
        Task {
            peer,
            purpose,
            name: match purpose {
                Purpose::Dial | Purpose::Seek | Purpose::Ring => {
                    self.state.ask_as(&self.peer(peer).name)
                }
                _ => AskAs::HiddenNode,
            },
            step: Step::Connect,
            at: now,
            deadline: match purpose {
                Purpose::Accept => now + ANSWER_MS,
                _ => Millis::MAX,
            },
            late_deadline: (!self.state.owes_answer(&self.peer(peer).name))
                .then_some(now + LATE_ANSWER.as_millis() as Millis),
            unasked_at: match purpose {
                Purpose::Accept => now + REACH.as_millis() as Millis,
                _ => Millis::MAX,
            },
            connected: (now, self.instant()),
            closings: 0,
            is_asking: false,
            was_hidden: self.is_hidden(),
        }
    }

    fn wait(&mut self, task: Task, delay: Millis, step: Step) {
        let at = self.world.now + delay;
        self.tasks.push(Task { at, step, ..task });
    }

    pub(super) fn begin(&mut self, peer: usize, purpose: Purpose) {
        let task = self.task(peer, purpose);
        match purpose {
            Purpose::Caller => self.hidden_connection_up(task),
            _ => self.dial_and_ask(task),
        }
    }

    pub(super) fn permit(&mut self, peer: usize, purpose: Purpose) {
        let name = &self.peer(peer).name;
        if let Err(error) = self.state.check_dial(&self.own, name) {
            return self.fail_dial(peer, purpose, &error);
        }
        self.confirm_admission();
        self.state.connecting(self.instant(), name);
        if !self.state.permits(name)
            && let Some(error) = self.state.take_unreported(self.instant(), name)
        {
            return self.fail_dial(peer, purpose, &error);
        }
        self.begin(peer, purpose);
    }

    fn fail_dial(&mut self, peer: usize, purpose: Purpose, error: &DialError) {
        if purpose == Purpose::Dial {
            self.fail(peer, kind_of(error));
        }
    }

    pub(super) fn accept(&mut self, peer: usize) {
        let (now, name) = (self.instant(), &self.peer(peer).name);
        if let Some(creation) = self.world.creation(peer) {
            self.state.note_creation(name, creation);
        }
        if self.state.avoids(name) {
            return;
        }
        self.state.connecting(now, name);
        self.confirm_admission();
        if !self.state.asks_caller(now, name) && !self.state.accepts(now, name) {
            self.ask_member_about(peer);
        }
        if self.state.asks_caller(now, name) || self.state.accepts(now, name) {
            self.begin(peer, Purpose::Accept);
        }
    }

    fn dial_and_ask(&mut self, task: Task) {
        let (peer, begun) = (
            self.peer(task.peer),
            self.instant() - Duration::from_nanos(1),
        );
        if !self.state.permits(&peer.name) {
            self.ask_member_about(task.peer);
        }
        match self.state.permits(&peer.name) || self.state.is_ring_confirmed(begun, &peer.name) {
            true => self.finish(task, Ok(())),
            false => self.dial_hidden(task, 0),
        }
    }

    pub(super) fn ask_member_about(&mut self, peer: usize) {
        let mut members = self.connected();
        members.retain(|at| self.world.is_visible_to(*at));
        members.retain(|at| self.state.may_answer_for_others(&self.peer(*at).name));
        if let Some(member) = members.choose(&mut self.rng).copied()
            && self.world.listed_by(member).contains(&peer)
            && self.world.question_time(member) < SECOND_HAND.as_millis() as Millis
        {
            self.ask_once(member, self.instant());
        }
    }

    /// Opens a hidden connection after `pause`. The witness judges that decision now, because the
    /// guest cannot take back a dial when another answer arrives during it.
    fn dial_hidden(&mut self, task: Task, pause: Millis) {
        let is_about_ring = task.purpose == Purpose::Ring && task.name == AskAs::HiddenNode;
        if is_about_ring && self.reach(task.peer).is_ok() {
            let ring = Sign::Ring {
                accepts_hidden_node: true,
            };
            let is_harmless = self.witness.known_sign(&self.world, task.peer) != Some(ring);
            self.witness.check(is_harmless, Rule::AsksRing);
        }
        let delay = pause + self.peer(task.peer).latency;
        self.wait(task, delay, Step::Connect);
    }

    fn hidden_connection_up(&mut self, mut task: Task) {
        if !std::mem::replace(&mut task.is_asking, true) {
            self.state.begin_asking(&self.peer(task.peer).name);
        }
        task.connected = (self.world.now, self.instant());
        self.ask_after(task, 0);
    }

    fn ask_after(&mut self, task: Task, pause: Millis) {
        let delay = pause + self.world.question_time(task.peer);
        self.wait(task, delay, Step::Ask);
    }

    pub(super) fn finish_permitted(&mut self) {
        while let Some(at) = self.tasks.iter().position(|task| {
            task.step != Step::Handshake && self.state.permits(&self.peer(task.peer).name)
        }) {
            let task = self.tasks.swap_remove(at);
            self.finish(task, Ok(()));
        }
    }

    pub(super) fn abandon_dial(&mut self, peer: usize) {
        if let Some(at) = self
            .tasks
            .iter()
            .position(|task| task.is(peer, Purpose::Dial))
        {
            if self.tasks.swap_remove(at).is_asking {
                self.state.end_asking(&self.peer(peer).name);
            }
            self.fail(peer, RefusalKind::AlreadyConnected);
        }
    }

    pub(super) fn resume(&mut self, mut task: Task) {
        let peer = self.peer(task.peer);
        let pause = self.rng.random_range(300..600);
        let is_running = self.world.runs[task.peer].is_some_and(|run| run.since < task.connected.0);
        let late_deadline = task.late_deadline.unwrap_or(task.deadline);
        let may_be_extended = (task.deadline..late_deadline).contains(&self.world.now);
        match task.step {
            _ if self.world.now >= task.unasked_at => self.accept_if_out_of_reach(task),
            _ if may_be_extended && self.state.owes_answer(&peer.name) => {
                task.deadline = late_deadline;
                self.tasks.push(task);
            }
            _ if self.world.now >= task.deadline => self.finish(task, Ok(())),
            Step::Boot => self.dial_and_ask(task),
            Step::Connect => match self.reach(task.peer) {
                Ok(()) => self.hidden_connection_up(task),
                Err(error) => self.finish(task, Err(error)),
            },
            Step::Handshake if self.world.links[task.peer].is_some() => {}
            Step::Handshake => match self.reach(task.peer) {
                Ok(()) => self.connect(task.peer, Direction::Outbound),
                Err(error) => self.fail_dial(task.peer, task.purpose, &error),
            },
            Step::Ask if peer.closes_hidden || !is_running => {
                task.closings += 1;
                self.witness.peers[task.peer].hang_ups += 1;
                if self.state.is_booting(self.instant(), &peer.name) {
                    return self.finish(task, Ok(()));
                }
                let is_on_purpose = self.state.hung_up(&peer.name);
                match task.purpose {
                    Purpose::Caller if is_on_purpose => self.skip_closing_peer(task),
                    Purpose::Caller => self.finish(task, Ok(())),
                    _ if task.closings < ATTEMPTS => self.dial_hidden(task, pause),
                    _ if task.name == AskAs::OwnName => self.skip_closing_peer(task),
                    _ => self.finish(task, Err(handshake_error(HandshakeError::NotAllowed))),
                }
            }
            Step::Skip => match self.state.skip_question(self.instant(), &peer.name) {
                false if matches!(task.purpose, Purpose::Dial | Purpose::Seek) => {
                    self.finish(task, Err(handshake_error(HandshakeError::NotAllowed)));
                }
                _ => self.finish(task, Ok(())),
            },
            Step::Pause(end) if is_running && self.world.now < end => {
                self.wait(task, pause, Step::Pause(end));
            }
            Step::Pause(_) => self.ask_after(task, 0),
            Step::Ask if self.is_foreign(task.peer) && task.purpose != Purpose::Caller => {
                let (now, answer) = (self.instant(), PeerAnswer::NoBeam);
                self.state.answered(now, now, &peer.name, answer);
                self.finish(task, Ok(()));
            }
            Step::Ask => match self.ask_once(task.peer, task.connected.1) {
                Next::Repeat => self.ask_after(task, pause),
                Next::Pause(length) => {
                    let end = self.world.now + length.as_millis() as Millis;
                    self.wait(task, pause, Step::Pause(end));
                }
                _ => self.finish(task, Ok(())),
            },
        }
    }

    fn accept_if_out_of_reach(&mut self, mut task: Task) {
        let (now, name) = (self.instant(), &self.peer(task.peer).name);
        if self.state.accepts_unasked(now, name) {
            return self.take_call(&task);
        }
        let is_expected = self.state.is_decided() && self.state.is_booting(now, name);
        let waits_in_vain = is_expected && self.state.accepts(now, name) && !self.state.is_asking();
        self.witness.check(!waits_in_vain, Rule::StallsBoot);
        task.unasked_at = Millis::MAX;
        self.tasks.push(task);
    }

    /// Completes the handshake of the peer that has dialled, if that is still waiting.
    fn take_call(&mut self, task: &Task) {
        let is_waiting = self.world.links[task.peer].is_none() && self.world.has_cookie(task.peer);
        if is_waiting && task.was_hidden == self.is_hidden() {
            self.check_arrival(task.peer, Direction::Inbound);
            self.connect(task.peer, Direction::Inbound);
        }
    }

    fn is_foreign(&self, at: usize) -> bool {
        self.world.silence(at) == Some(Silence::Foreign)
    }

    fn skip_closing_peer(&mut self, task: Task) {
        self.state.asks(&self.own, &self.peer(task.peer).name);
        let wait = (self.started + 10_000).saturating_sub(self.world.now);
        self.wait(task, wait, Step::Skip);
    }

    fn reach(&self, at: usize) -> Result<(), DialError> {
        let peer = self.peer(at);
        match self.world.runs[at].filter(|_| peer.is_reachable) {
            None => Err(DialError::NoPort {
                peer: peer.name.clone(),
            }),
            Some(run) if run.has_cookie => Ok(()),
            Some(_) => Err(handshake_error(HandshakeError::CookieRefused)),
        }
    }

    /// Ends the question of `task`, and does what its caller does with the result.
    fn finish(&mut self, task: Task, result: Result<(), DialError>) {
        let (at, name) = (task.peer, &self.peer(task.peer).name);
        // A question that is still under way counts in the decision about a peer that has dialled.
        let is_late = self.world.now >= task.deadline;
        if task.is_asking && !is_late {
            self.state.end_asking(name);
        }
        if let Err(error) = &result {
            self.state.dial_failed(error);
            if is_refusal(error) {
                self.state.refused(name, task.name);
            }
        }
        let (now, kind) = (self.instant(), result.as_ref().err().map(kind_of));
        match (task.purpose, result) {
            (Purpose::Dial | Purpose::Seek, Ok(()))
                if let Err(error) = self.state.check_dial(&self.own, name) =>
            {
                self.fail_dial(at, task.purpose, &error);
            }
            (Purpose::Dial | Purpose::Seek, Ok(()))
                if self.state.is_booting(self.instant(), name) =>
            {
                let pause = self.rng.random_range(300..600);
                self.wait(self.task(at, task.purpose), pause, Step::Boot);
            }
            (Purpose::Seek, Ok(())) if !self.may_seek(at) => {}
            (Purpose::Dial | Purpose::Seek, Ok(())) => {
                self.check_arrival(at, Direction::Outbound);
                self.wait(
                    self.task(at, task.purpose),
                    self.peer(at).latency,
                    Step::Handshake,
                );
            }
            (Purpose::Dial | Purpose::Seek, Err(error))
                if self.state.tries_own_name(task.name, kind_of(&error)) =>
            {
                self.begin(at, task.purpose);
            }
            (Purpose::Dial | Purpose::Seek, Err(error)) => self.fail_dial(at, task.purpose, &error),
            (Purpose::Accept, Err(error)) if is_refusal(&error) && !self.state.is_decided() => {
                self.state.call_back(name);
            }
            (Purpose::Accept, result)
                if task.late_deadline == Some(task.deadline)
                    && (is_late || result.is_err() || self.is_hidden()) =>
            {
                self.state.refuse_late_caller(name);
            }
            (Purpose::Accept, Ok(())) if !is_late && self.state.refuses_for_boot(now, name) => {}
            (Purpose::Accept, _) => {
                let can_listen = !self.world.history.has_fixed_port;
                if self.state.decide_on_caller(now, name, can_listen) {
                    self.take_call(&task);
                }
            }
            (Purpose::Discovered, Err(error)) if kind == Some(RefusalKind::Cookie) => {
                self.state.keep_unreported(self.instant(), name, error);
            }
            (Purpose::Discovered | Purpose::Caller | Purpose::Ring, _) => {}
        }
        if task.is_asking && is_late {
            self.state.end_asking(name);
        }
    }

    fn check_arrival(&mut self, peer: usize, by: Direction) {
        let is_hidden = self.is_hidden();
        self.witness
            .meets_libraries(&self.world, peer, is_hidden, by);
        if !is_hidden {
            self.witness
                .arrives(&self.world, peer, self.state.is_decided(), by);
        }
    }

    /// Asks `peer` what [`ExEsdb`](crate::cluster::exesdb::ExEsdb) asks, and notes the answer.
    pub(super) fn ask_once(&mut self, at: usize, begun: Instant) -> Next {
        let (peer, now) = (self.peer(at), self.world.now);
        let time_out = PeerAnswer::Wait("time-out".to_owned());
        if self.world.is_deaf(at) {
            return self.answered(at, begun, time_out);
        }
        self.state.asks(&self.own, &peer.name);
        if self.state.renames_like().is_some() {
            return Next::Repeat;
        }
        if self.world.history.avoids_libraries && self.check_libraries(at) {
            return self.answered(at, begun, PeerAnswer::Overruled);
        }
        let listed = self.world.listed_by(at);
        let with = |silence| {
            let nodes = listed.iter().copied();
            Vec::from_iter(nodes.filter(|node| self.world.silence(*node) == silence))
        };
        let (mut gateways, suspected) = (with(None), with(Some(Silence::CodeServer)));
        let answered = self.world.names(&gateways);
        let nodes = self
            .world
            .names(&[gateways.as_slice(), &suspected].concat());
        let has_silent = listed.iter().any(|node| self.world.is_deaf(*node));
        gateways.retain(|node| self.peer(*node).has_defect);
        self.state.suspect(&self.world.names(&suspected), &answered);
        self.restrict(&gateways);
        let cluster = &self.world.clusters[peer.cluster];
        let answer = match cluster.objection.clone() {
            _ if gateways.is_empty() && suspected.contains(&at) => time_out,
            _ if gateways.is_empty() => PeerAnswer::Unrestricted(answered),
            _ if self.is_listed(&self.world.names(&gateways)) => PeerAnswer::Admitted(nodes),
            Some(objection) => PeerAnswer::Hide(objection),
            None if now < cluster.quiet_at || has_silent => PeerAnswer::Wait(String::new()),
            None => {
                self.world.reserve(peer.cluster);
                self.world.clusters[peer.cluster].admitted_at = Some(now);
                PeerAnswer::Admitted(nodes)
            }
        };
        if matches!(answer, PeerAnswer::Admitted(_)) {
            self.witness.protected(&[gateways, suspected].concat(), now);
        }
        self.answered(at, begun, answer)
    }

    fn answered(&mut self, at: usize, begun: Instant, answer: PeerAnswer) -> Next {
        let name = &self.peer(at).name;
        self.note(format_args!("{name} answers {answer:?}"));
        self.witness.peers[at].hang_ups = 0;
        self.state.answered(self.instant(), begun, name, answer)
    }

    pub(super) fn restrict(&mut self, peers: &[usize]) {
        self.witness.met_exesdb(peers);
        let connected = self.world.names(&self.connected());
        self.state
            .restrict(&self.world.names(peers), |node| connected.contains(node));
    }

    fn is_listed(&self, nodes: &[NodeName]) -> bool {
        nodes
            .iter()
            .any(|node| self.world.is_visible_to(self.number(node)))
    }

    fn confirm_admission(&mut self) {
        self.end_unless_listed(self.state.doubtful_admissions(self.instant()));
    }

    pub(super) fn connection_lost(&mut self, peer: usize) {
        self.state.lost(&self.peer(peer).name);
        self.end_unless_listed(self.state.admissions());
    }

    fn end_unless_listed(&mut self, admissions: BTreeMap<Instant, Vec<NodeName>>) {
        for (admitted, nodes) in admissions {
            if !self.is_listed(&nodes) {
                self.state.unlisted(self.instant(), admitted);
            }
        }
    }
}

fn handshake_error(error: HandshakeError) -> DialError {
    let (address, peer) = (([192, 0, 2, 1], 4370).into(), None);
    DialError::Handshake(HandshakeFailure {
        address,
        peer,
        error,
    })
}
