//! A cluster whose scopes join and leave, restart, and lose connections. In the end each must have the members that the model has.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::{Duration, Instant};

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::super::scope::{Output, Scope};
use super::super::wire::Message;
use super::beam::{BeamScope, Release};
use super::{atom, pid};
use crate::term::{Atom, Pid, Term};

const NAMES: [&str; 5] = ["rust1@h", "rust2@h", "otp25@h", "otp27@h", "otp29@h"];
const GROUPS: [&str; 3] = ["g", "h", "i"];

enum Kind {
    Rust(Box<Scope>),
    Beam(Release, BeamScope),
}

/// The receiver of a message.
#[derive(Debug, Clone)]
pub(super) enum To {
    Scope(Pid),
    /// The scope of this node, by its name.
    Name(Atom),
}

/// What comes to the process of a scope.
enum Signal {
    /// To this process, or to the name of the scope.
    Message(Option<Pid>, Term),
    Ended(Pid),
    NodeUp(usize),
    NodeDown(usize),
}

struct Node {
    kind: Kind,
    mailbox: VecDeque<Signal>,
    /// The members here, each as often as it has joined.
    members: Vec<(Term, Pid)>,
}

struct Cluster {
    nodes: Vec<Node>,
    /// What is on its way from one node to another. `None` if they are not connected.
    links: HashMap<(usize, usize), Option<VecDeque<Signal>>>,
    /// Losses that a BEAM handles later than what comes over the next connection.
    late: Vec<(usize, usize)>,
    /// How often two nodes were connected.
    connections: HashMap<(usize, usize), usize>,
    /// The connection by which a scope has got all members of a node.
    lines: HashMap<(usize, Pid), Option<usize>>,
    random: SmallRng,
    now: Instant,
    pids: u32,
}

fn name(at: usize) -> Atom {
    atom(NAMES[at])
}

fn number(node: &Atom) -> usize {
    NAMES
        .iter()
        .position(|name| *name == node.as_str())
        .unwrap()
}

impl Cluster {
    fn new(seed: u64) -> Cluster {
        let kinds = [
            None,
            None,
            Some(Release::Otp25),
            Some(Release::Otp27),
            Some(Release::Otp29),
        ];
        let nodes = kinds.into_iter().enumerate().map(|(at, release)| {
            let own = pid(NAMES[at], 1);
            let kind = match release {
                None => Kind::Rust(Box::new(Scope::new(own, false))),
                Some(release) => Kind::Beam(release, BeamScope::start(release, own, &[])),
            };
            Node {
                kind,
                mailbox: VecDeque::new(),
                members: Vec::new(),
            }
        });
        Cluster {
            nodes: nodes.collect(),
            links: HashMap::new(),
            late: Vec::new(),
            connections: HashMap::new(),
            lines: HashMap::new(),
            random: SmallRng::seed_from_u64(seed),
            now: Instant::now(),
            pids: 1,
        }
    }

    /// An OTP 29 ends the scope of an OTP 25, with us and without us.
    fn may_connect(&self, one: usize, other: usize) -> bool {
        one != other && !(one.min(other) == 2 && one.max(other) == 4)
    }

    fn is_connected(&self, one: usize, other: usize) -> bool {
        matches!(self.links.get(&(one, other)), Some(Some(_)))
    }

    fn connected(&self, at: usize) -> Vec<usize> {
        (0..self.nodes.len())
            .filter(|other| self.is_connected(at, *other))
            .collect()
    }

    fn new_pid(&mut self, at: usize) -> Pid {
        self.pids += 1;
        pid(NAMES[at], self.pids)
    }

    fn send(&mut self, from: usize, to: To, message: Term) {
        let (to, process) = match to {
            To::Scope(pid) => (number(&pid.node), Some(pid)),
            To::Name(node) => (number(&node), None),
        };
        if let Some(Some(link)) = self.links.get_mut(&(from, to)) {
            link.push_back(Signal::Message(process, message));
        }
    }

    /// Sends what the scope wants to send.
    fn flush(&mut self, at: usize) {
        let sent: Vec<_> = match &mut self.nodes[at].kind {
            Kind::Rust(scope) => {
                let outputs = scope.outputs().into_iter();
                let sent = outputs.filter_map(|output| match output {
                    Output::Ask(node, message) => Some((To::Name(node), message)),
                    Output::Send(scope, message) => {
                        let connection = self.connections.get(&(at, number(&scope.node)));
                        self.lines.insert((at, scope.clone()), connection.copied());
                        Some((To::Scope(scope), message))
                    }
                    Output::Tell(scope, message) => {
                        let connection = self.connections.get(&(at, number(&scope.node)));
                        let line = self.lines.get(&(at, scope.clone()));
                        (line == Some(&connection.copied())).then_some((To::Scope(scope), message))
                    }
                    _ => None,
                });
                sent.collect()
            }
            Kind::Beam(_, scope) => std::mem::take(&mut scope.sent),
        };
        for (to, message) in sent {
            self.send(at, to, message);
        }
    }

    /// A BEAM lets a process join or leave by a call, which waits in the same mailbox. We change our scope at once.
    fn handle_before_call(&mut self, at: usize) {
        if let Kind::Beam(..) = self.nodes[at].kind {
            while self.handle(at) {
                self.flush(at);
            }
        }
    }

    fn join(&mut self, at: usize) {
        self.handle_before_call(at);
        let group = Term::atom(GROUPS[self.random.random_range(0..GROUPS.len())]);
        let known = self.nodes[at].members.first();
        let pid = match known {
            Some((_, pid)) if self.random.random_bool(0.5) => pid.clone(),
            _ => self.new_pid(at),
        };
        let node = &mut self.nodes[at];
        match &mut node.kind {
            Kind::Rust(scope) => scope.join(&group, &pid),
            Kind::Beam(_, scope) => scope.join(&group, &pid),
        }
        node.members.push((group, pid));
    }

    fn leave(&mut self, at: usize) {
        self.handle_before_call(at);
        let count = self.nodes[at].members.len();
        if count == 0 {
            return;
        }
        let chosen = self.random.random_range(0..count);
        let ends = self.random.random_bool(0.3);
        let now = self.now;
        let node = &mut self.nodes[at];
        let (group, pid) = node.members.swap_remove(chosen);
        let mut groups = vec![group];
        if ends {
            let more = node.members.extract_if(.., |(_, other)| *other == pid);
            groups.extend(more.map(|(group, _)| group));
        }
        match &mut node.kind {
            Kind::Rust(scope) if ends => scope.ended(&pid, now),
            Kind::Rust(scope) => assert!(scope.leave(&groups[0], &pid)),
            Kind::Beam(_, scope) => scope.leave(&groups, &pid),
        }
    }

    fn cut_or_connect(&mut self, one: usize, other: usize) {
        let pair = [(one, other), (other, one)];
        if self.is_connected(one, other) {
            for (at, from) in pair {
                self.links.insert((from, at), None);
                let is_late = matches!(self.nodes[at].kind, Kind::Beam(..))
                    && matches!(self.nodes[from].kind, Kind::Rust(_))
                    && self.random.random_bool(0.3);
                if is_late {
                    self.late.push((at, from));
                } else {
                    self.nodes[at].mailbox.push_back(Signal::NodeDown(from));
                }
            }
        } else if self.may_connect(one, other) {
            for (at, from) in pair {
                self.links.insert((from, at), Some(VecDeque::new()));
                *self.connections.entry((from, at)).or_default() += 1;
                self.nodes[at].mailbox.push_back(Signal::NodeUp(from));
            }
        }
    }

    /// The process of the scope ends, and another one takes its place.
    fn restart(&mut self, at: usize) {
        let (connected, own, now) = (self.connected(at), self.new_pid(at), self.now);
        let nodes: Vec<Atom> = connected.iter().map(|node| name(*node)).collect();
        let node = &mut self.nodes[at];
        node.mailbox.clear();
        let old = match &mut node.kind {
            Kind::Rust(scope) => {
                let old = scope.own().clone();
                scope.restart(own);
                nodes.iter().for_each(|node| scope.node_up(node, now));
                old
            }
            Kind::Beam(release, scope) => {
                // The processes live on, but are in no group.
                node.members.clear();
                let new = BeamScope::start(*release, own, &nodes);
                std::mem::replace(scope, new).own
            }
        };
        self.late.retain(|(late, _)| *late != at);
        for other in connected {
            if let Some(Some(link)) = self.links.get_mut(&(at, other)) {
                link.push_back(Signal::Ended(old.clone()));
            }
        }
    }

    /// Moves one signal from a connection to a mailbox.
    fn deliver(&mut self, from: usize, to: usize) -> bool {
        let link = self.links.get_mut(&(from, to));
        let signal = link.and_then(Option::as_mut).and_then(VecDeque::pop_front);
        let Some(signal) = signal else {
            return false;
        };
        self.nodes[to].mailbox.push_back(signal);
        true
    }

    /// Lets a scope handle one signal.
    fn handle(&mut self, at: usize) -> bool {
        let now = self.now;
        let node = &mut self.nodes[at];
        let Some(signal) = node.mailbox.pop_front() else {
            return false;
        };
        match (&mut node.kind, signal) {
            (Kind::Rust(scope), Signal::Message(to, message)) => {
                if to.is_none_or(|to| to == *scope.own()) {
                    scope.receive(Message::of(&message).expect("a message"), now);
                }
            }
            (Kind::Rust(scope), Signal::Ended(pid)) => scope.ended(&pid, now),
            (Kind::Rust(scope), Signal::NodeUp(node)) => scope.node_up(&name(node), now),
            (Kind::Rust(scope), Signal::NodeDown(node)) => scope.node_down(&name(node)),
            (Kind::Beam(_, scope), Signal::Message(to, message)) => {
                if to.is_none_or(|to| to == scope.own) {
                    scope.receive(&message);
                }
            }
            (Kind::Beam(_, scope), Signal::Ended(pid)) => scope.down(&pid),
            (Kind::Beam(_, scope), Signal::NodeUp(node)) => scope.node_up(&name(node)),
            (Kind::Beam(_, scope), Signal::NodeDown(node)) => scope.lost(&name(node)),
        }
        true
    }

    fn step(&mut self) {
        let count = self.nodes.len();
        let (one, other) = (
            self.random.random_range(0..count),
            self.random.random_range(0..count),
        );
        match self.random.random_range(0..100) {
            0..15 => self.join(one),
            15..25 => self.leave(one),
            25..30 if one != other => self.cut_or_connect(one, other),
            30 => self.restart(one),
            31..60 => {
                self.deliver(one, other);
            }
            60..64 => self.late_loss(),
            64 => self.tick(),
            _ => {
                self.handle(one);
            }
        }
        for at in [one, other] {
            self.flush(at);
        }
    }

    fn late_loss(&mut self) {
        if let Some((at, from)) = self.late.pop() {
            self.nodes[at].mailbox.push_back(Signal::NodeDown(from));
        }
    }

    fn tick(&mut self) {
        self.now += Duration::from_millis(300);
        let now = self.now;
        for at in 0..self.nodes.len() {
            if let Kind::Rust(scope) = &mut self.nodes[at].kind {
                scope.tick(now);
            }
            self.flush(at);
        }
    }

    /// Lets everything arrive that is on its way.
    fn settle(&mut self) {
        // Longer than the time after which a node is asked once more.
        for _ in 0..30 {
            loop {
                let mut moved = false;
                for at in 0..self.nodes.len() {
                    for from in 0..self.nodes.len() {
                        while self.deliver(from, at) {}
                    }
                    while self.handle(at) {
                        moved = true;
                        self.flush(at);
                    }
                }
                if !moved {
                    break;
                }
            }
            // The scopes have met by the new connection, and some BEAMs handle the loss of the old one only now.
            while !self.late.is_empty() {
                self.late_loss();
            }
            self.tick();
        }
    }

    fn compare(&self, seed: u64) {
        for (at, name) in NAMES.iter().enumerate() {
            for group in GROUPS.map(Term::atom) {
                let mut expected: BTreeMap<Pid, usize> = BTreeMap::new();
                for other in self.connected(at).into_iter().chain([at]) {
                    let members = self.nodes[other].members.iter();
                    for (_, pid) in members.filter(|(joined, _)| *joined == group) {
                        *expected.entry(pid.clone()).or_default() += 1;
                    }
                }
                let found = match &self.nodes[at].kind {
                    Kind::Rust(scope) => scope.members(&group),
                    Kind::Beam(_, scope) => scope.members(&group),
                };
                let mut counts: BTreeMap<Pid, usize> = BTreeMap::new();
                for pid in found {
                    *counts.entry(pid).or_default() += 1;
                }
                assert_eq!(counts, expected, "{group:?} on {name}, seed {seed}");
            }
        }
    }
}

/// No scope ends, and each has exactly the members of all nodes that it is connected to.
#[test]
fn membership_is_exact_after_losses_and_restarts() {
    for seed in 0..100 {
        let mut cluster = Cluster::new(seed);
        for _ in 0..4 {
            for _ in 0..300 {
                cluster.step();
            }
            cluster.settle();
            cluster.compare(seed);
        }
    }
}
