//! The state machine of a scope: messages, ends of processes and time in; messages and changes out.

use std::collections::HashMap;
use std::mem;
use std::time::{Duration, Instant};

use super::members::{Change, Members};
use super::wire::{self, Message, Version};
use crate::term::{Atom, Pid, Term};

/// A node whose scope has not answered is asked again after this time, and then after twice as long each time.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
/// The longest pause between two `discover` messages of a visitor while its peer may still be
/// booting. It is short because a scope that starts does not contact hidden nodes. The visitor's
/// members therefore miss all messages until it sends `discover` again.
const VISITOR_PAUSE: Duration = Duration::from_millis(800);
const BOOT_TIME: Duration = Duration::from_secs(300);
/// A node whose scope has answered is asked once more after this time. When a connection was lost and made again at once, a busy
/// BEAM may handle the loss after our first message, and forget our members.
const CONFIRMED_AFTER: Duration = Duration::from_secs(5);

/// What the process of a scope must do.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Output {
    /// Ask this node for its scope, by the registered name.
    Ask(Atom, Term),
    /// Send a message to the scope of another node, by any connection.
    Send(Pid, Term),
    /// Send a change of our members to a scope that has got all of them before, and only by the same connection. By a later one it
    /// could get a `leave` without the `join` before it, which ends an OTP 25 or 27.
    Tell(Pid, Term),
    /// Monitor this process: a local member, or the scope of another node.
    Monitor(Pid),
    Demonitor(Pid),
    /// Tell those who watch the scope.
    Changed(Change),
}

/// One scope.
#[derive(Debug)]
pub(super) struct Scope {
    /// The process of this scope.
    own: Pid,
    /// The members on our node.
    local: Members,
    /// The groups of each process of our node that is a member of some.
    joined: HashMap<Pid, Vec<Term>>,
    /// The scopes of other nodes, by their processes.
    peers: HashMap<Pid, Peer>,
    /// The connected nodes that may have a scope.
    nodes: HashMap<Atom, Asking>,
    /// Whether this is a visitor's scope, which has only one node to ask.
    is_visit: bool,
    outputs: Vec<Output>,
}

#[derive(Debug)]
struct Peer {
    version: Version,
    /// Whether it has got our members. Only then may it get changes: an OTP 25 or 27 ends at a `leave` of a process that it does
    /// not know.
    has_members: bool,
    /// Whether it has sent its members.
    is_synchronized: bool,
    members: Members,
}

/// When a node is asked for its scope again.
#[derive(Debug)]
struct Asking {
    since: Instant,
    pause: Duration,
    due: Option<Instant>,
}

impl Scope {
    pub(super) fn new(own: Pid, is_visit: bool) -> Scope {
        Scope {
            own,
            local: Members::default(),
            joined: HashMap::new(),
            peers: HashMap::new(),
            nodes: HashMap::new(),
            is_visit,
            outputs: Vec::new(),
        }
    }

    /// Continues in another process. The scopes of other nodes forget our members when the old one ends.
    pub(super) fn restart(&mut self, own: Pid) {
        self.own = own;
        self.nodes.clear();
        for peer in mem::take(&mut self.peers).into_values() {
            self.forget(peer);
        }
        let members = self.joined.keys().cloned().map(Output::Monitor);
        self.outputs.extend(members);
    }

    pub(super) fn own(&self) -> &Pid {
        &self.own
    }

    /// Returns what is to be done, in this order.
    pub(super) fn outputs(&mut self) -> Vec<Output> {
        mem::take(&mut self.outputs)
    }

    /// Returns when [`Scope::tick`] is to be called.
    pub(super) fn due(&self) -> Option<Instant> {
        self.nodes.values().filter_map(|asking| asking.due).min()
    }

    pub(super) fn members(&self, group: &Term) -> Vec<Pid> {
        let peers = self.peers.values().map(|peer| peer.members.of(group));
        let all = peers.chain([self.local.of(group)]);
        all.flatten().cloned().collect()
    }

    pub(super) fn local_members(&self, group: &Term) -> &[Pid] {
        self.local.of(group)
    }

    /// Returns all groups, each with its members.
    pub(super) fn groups(&self) -> HashMap<&Term, Vec<Pid>> {
        let mut groups: HashMap<&Term, Vec<Pid>> = HashMap::new();
        let peers = self.peers.values().map(|peer| &peer.members);
        for (group, pids) in peers.chain([&self.local]).flat_map(Members::iter) {
            groups.entry(group).or_default().extend_from_slice(pids);
        }
        groups
    }

    /// Adds a process of our node to a group.
    pub(super) fn join(&mut self, group: &Term, pid: &Pid) {
        let groups = self.joined.entry(pid.clone()).or_default();
        if groups.is_empty() {
            self.outputs.push(Output::Monitor(pid.clone()));
        }
        groups.push(group.clone());
        let joined = vec![pid.clone()];
        self.local.add(group, &joined);
        self.tell(|own, version| wire::joined(own, version, group, pid));
        self.outputs.push(Output::Changed(Change {
            group: group.clone(),
            joined,
            left: Vec::new(),
        }));
    }

    /// Removes a process of our node from a group. Returns false if it is not a member.
    pub(super) fn leave(&mut self, group: &Term, pid: &Pid) -> bool {
        let Some(groups) = self.joined.get_mut(pid) else {
            return false;
        };
        let Some(at) = groups.iter().position(|joined| joined == group) else {
            return false;
        };
        let group = groups.swap_remove(at);
        if groups.is_empty() {
            self.joined.remove(pid);
            self.outputs.push(Output::Demonitor(pid.clone()));
        }
        self.left(pid, &[group]);
        true
    }

    /// Handles the end of a monitored process: a local member, or the scope of another node.
    pub(super) fn ended(&mut self, pid: &Pid, now: Instant) {
        if let Some(groups) = self.joined.remove(pid) {
            self.left(pid, &groups);
        }
        if let Some(peer) = self.peers.remove(pid) {
            self.forget(peer);
            // Start sending `discover` to that node again, in case its scope restarts. The new
            // scope contacts only visible nodes, so it would not find us if we are hidden.
            if let Some(asking) = self.nodes.get_mut(&pid.node) {
                *asking = Asking::again_from(now);
            }
        }
    }

    fn left(&mut self, pid: &Pid, groups: &[Term]) {
        self.tell(|own, version| wire::left(own, version, pid, groups));
        for group in groups {
            let left = self.local.remove(group, std::slice::from_ref(pid));
            self.outputs.push(Output::Changed(Change {
                group: group.clone(),
                joined: Vec::new(),
                left,
            }));
        }
    }

    /// Sends a change of our members to all scopes that know them.
    fn tell(&mut self, message: impl Fn(&Pid, Version) -> Term) {
        for (scope, peer) in self.peers.iter().filter(|(_, peer)| peer.has_members) {
            let message = message(&self.own, peer.version);
            self.outputs.push(Output::Tell(scope.clone(), message));
        }
    }

    /// Asks a node for its scope that was connected, or was connected already.
    pub(super) fn node_up(&mut self, node: &Atom, now: Instant) {
        self.nodes.insert(node.clone(), Asking::again_from(now));
        self.ask(node);
    }

    pub(super) fn node_down(&mut self, node: &Atom) {
        self.nodes.remove(node);
        let gone = self.peers.extract_if(|scope, _| scope.node == *node);
        for (scope, peer) in gone.collect::<Vec<_>>() {
            self.outputs.push(Output::Demonitor(scope));
            self.forget(peer);
        }
    }

    /// Asks the nodes again whose time has come.
    pub(super) fn tick(&mut self, now: Instant) {
        let is_due = |asking: &Asking| asking.due.is_some_and(|due| due <= now);
        let due = self.nodes.iter().filter(|(_, asking)| is_due(asking));
        let due: Vec<Atom> = due.map(|(node, _)| node.clone()).collect();
        for node in due {
            let has_answered = self.peers.keys().any(|scope| scope.node == node);
            if let Some(asking) = self.nodes.get_mut(&node) {
                let longest = match self.is_visit && now < asking.since + BOOT_TIME {
                    true => VISITOR_PAUSE,
                    false => LONGEST_PAUSE,
                };
                asking.pause = (2 * asking.pause).min(longest);
                asking.due = (!has_answered).then(|| now + asking.pause);
            }
            self.ask(&node);
            // Send our members again after each `discover`. If the other scope has forgotten them,
            // it must learn them again before it gets a `leave` for one of them.
            let peers = self.peers.iter();
            let peers = peers.filter(|(scope, peer)| scope.node == node && peer.has_members);
            for (scope, peer) in peers {
                let members = wire::members(&self.own, peer.version, &self.local);
                self.outputs.push(Output::Send(scope.clone(), members));
            }
        }
    }

    /// Sends `discover` to a connected node whose scope has not answered yet. The scope may have
    /// started since the last attempt.
    pub(super) fn ask_if_unknown(&mut self, node: &Atom) {
        if self.nodes.contains_key(node) && !self.knows_scope_of(node) {
            self.ask(node);
        }
    }

    /// Returns whether the scope of `node` has answered.
    pub(super) fn knows_scope_of(&self, node: &Atom) -> bool {
        self.peers.keys().any(|scope| scope.node == *node)
    }

    /// Returns whether the scope of `node` has sent its members.
    pub(super) fn knows_members_of(&self, node: &Atom) -> bool {
        let mut peers = self.peers.iter();
        peers.any(|(scope, peer)| scope.node == *node && peer.is_synchronized)
    }

    /// Asks by the protocol that all releases know.
    fn ask(&mut self, node: &Atom) {
        let message = wire::discover(&self.own, Version::Zero);
        self.outputs.push(Output::Ask(node.clone(), message));
    }

    /// Handles a message from the scope of another node.
    pub(super) fn receive(&mut self, message: Message, now: Instant) {
        match message {
            Message::Discover(scope, version) => self.discovered(&scope, version, now),
            Message::Members(scope, version, members) => {
                if let Some((_, peer)) = self.meet(&scope, version, now) {
                    let changes = peer.members.changes(&members);
                    (peer.members, peer.is_synchronized) = (members, true);
                    self.changed(changes);
                }
            }
            Message::Changes(scope, changes) => {
                let Some(peer) = self.peers.get_mut(&scope) else {
                    return;
                };
                let changes = changes.into_iter().map(|change| {
                    peer.members.add(&change.group, &change.joined);
                    let left = peer.members.remove(&change.group, &change.left);
                    Change { left, ..change }
                });
                let changes = changes.collect();
                self.changed(changes);
            }
        }
    }

    fn discovered(&mut self, scope: &Pid, version: Version, now: Instant) {
        let Some((is_new, peer)) = self.meet(scope, version, now) else {
            return;
        };
        peer.version = version;
        peer.has_members = true;
        if is_new {
            let discover = wire::discover(&self.own, version);
            self.outputs.push(Output::Send(scope.clone(), discover));
        }
        // Send our members after the `discover`, because a scope that gets our `discover` may
        // forget the members that it had from us.
        let members = wire::members(&self.own, version, &self.local);
        self.outputs.push(Output::Send(scope.clone(), members));
    }

    /// Returns the scope of another node, and whether it was unknown. `None` for a process of our own node.
    fn meet(&mut self, scope: &Pid, version: Version, now: Instant) -> Option<(bool, &mut Peer)> {
        if scope.node == self.own.node {
            return None;
        }
        let is_new = !self.peers.contains_key(scope);
        if is_new {
            self.outputs.push(Output::Monitor(scope.clone()));
            if let Some(asking) = self.nodes.get_mut(&scope.node) {
                asking.due = Some(now + CONFIRMED_AFTER);
            }
        }
        let peer = self.peers.entry(scope.clone()).or_insert(Peer {
            version,
            has_members: false,
            is_synchronized: false,
            members: Members::default(),
        });
        Some((is_new, peer))
    }

    /// Reports that the members of a scope are gone.
    fn forget(&mut self, peer: Peer) {
        self.changed(peer.members.changes(&Members::default()));
    }

    fn changed(&mut self, changes: Vec<Change>) {
        self.outputs
            .extend(changes.into_iter().map(Output::Changed));
    }
}

impl Asking {
    fn again_from(now: Instant) -> Asking {
        Asking {
            since: now,
            pause: FIRST_PAUSE,
            due: Some(now + FIRST_PAUSE),
        }
    }
}
