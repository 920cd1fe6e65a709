//! The process that keeps a global name of ours registered while nodes come and go.
//!
//! A member that loses its connection to this node forgets the name, and may give it to another
//! process. `global` resolves such a conflict only between members, so the keeper does it here.
//! It dials a lost member again, and meanwhile asks the others about the name every 1 to 8 s.

use std::collections::{HashSet, VecDeque};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, timeout_at};

use super::{Known, RegistryError};
use crate::otp::gen_server::Message;
use crate::otp::kept;
use crate::runtime::{NodeKinds, Process, Received};
use crate::term::{Atom, Pid, Term};
use crate::{NodeName, log, task};

/// How long a node that has just connected may take to learn the names from the other members.
const SETTLED: Duration = Duration::from_secs(1);
/// The longest pause between two checks while a member lacks the name.
const LONGEST_PAUSE: Duration = Duration::from_secs(8);
/// How many absent members a keeper remembers.
const MOST_ABSENT: usize = 64;

/// Keeps one global name until its process exits.
pub(super) struct Keeper {
    process: Process,
    name: Term,
    pid: Pid,
    /// The connected nodes that may be members.
    members: HashSet<NodeName>,
    /// Members that have connected, and are not known to have the name.
    joined: HashSet<NodeName>,
    /// Members that have forgotten the name, because their connection was lost.
    lost: HashSet<NodeName>,
    /// Lost members that seem to have left the cluster, the latest last. They are not dialled.
    absent: VecDeque<NodeName>,
    /// The time of the next check.
    due: Option<Instant>,
    pause: Duration,
}

impl Keeper {
    /// Creates a keeper. The nodes in `informed` know the name, or are not members.
    pub(super) fn new(process: Process, name: Term, pid: Pid, informed: Vec<NodeName>) -> Keeper {
        process.monitor_nodes(Some(NodeKinds::All));
        process.monitor(pid.clone().into());
        let members = HashSet::from_iter(process.global().members());
        let informed = HashSet::from_iter(informed);
        Keeper {
            joined: &members - &informed,
            lost: &informed - &members,
            due: (members != informed).then(|| Instant::now() + SETTLED),
            pause: SETTLED,
            absent: VecDeque::new(),
            process,
            name,
            pid,
            members,
        }
    }

    pub(super) async fn keep(mut self) {
        loop {
            let received = match self.due {
                Some(due) => timeout_at(due, self.process.receive()).await.ok(),
                None => Some(self.process.receive().await),
            };
            if let Some(received) = received {
                if !self.take(received) {
                    return;
                }
                continue;
            }
            if !self.check().await {
                return;
            }
            let is_open = !self.joined.is_empty() || !self.lost.is_empty();
            let can_ask = !self.members.is_empty();
            self.due = (is_open && can_ask).then(|| Instant::now() + self.pause);
            self.pause = LONGEST_PAUSE.min(self.pause * 2);
            while let Some(received) = self.process.try_receive() {
                if !self.take(received) {
                    return self.give_up().await;
                }
            }
        }
    }

    /// Unregisters the name: [`Keeper::check`] may have registered it after somebody gave it up.
    async fn give_up(&self) {
        let registry = self.process.global();
        if let Ok(Some((member, pid))) = registry.holder(registry.members(), &self.name).await
            && pid == self.pid
        {
            // Ignore a failure to unregister. If the connection to the member is lost, the member
            // forgets the name anyway. After a timeout, the request may still be carried out.
            let name = vec![self.name.clone()];
            let _ = registry.ask(&member, "unregister_name", name).await;
        }
    }

    /// Returns false if the name is not to be kept any longer.
    fn take(&mut self, received: Received) -> bool {
        match received {
            Received::NodeUp { node, .. } => self.node_up(&node),
            Received::NodeDown { node, .. } => self.node_down(&node),
            // The process that holds the name has exited, so stop keeping the name.
            Received::Down { .. } => return false,
            Received::Message(body) => match Message::of(body.clone()) {
                Message::System(call, request) => {
                    kept::answer_system(&self.process, call, request);
                }
                // The message `unregister` says that the program has given up the name, so stop
                // keeping it. Ignore all other messages.
                _ => return body.term().ok() != Some(Term::atom("unregister")),
            },
            _ => {}
        }
        true
    }

    fn node_up(&mut self, node: &Atom) {
        let mut members = self.process.global().members().into_iter();
        if let Some(node) = members.find(|member| member.atom() == node) {
            if let Some(index) = self.absent.iter().position(|absent| *absent == node) {
                self.lost.extend(self.absent.remove(index));
            }
            self.members.insert(node.clone());
            self.joined.insert(node);
            self.check_soon();
        }
    }

    fn node_down(&mut self, node: &Atom) {
        let node = NodeName::new(node.as_str()).ok();
        if let Some(node) = node.and_then(|node| self.members.take(&node)) {
            self.joined.remove(&node);
            self.lost.insert(node);
            self.check_soon();
        }
    }

    fn check_soon(&mut self) {
        let soon = Instant::now() + SETTLED;
        self.due = Some(self.due.map_or(soon, |due| due.min(soon)));
        self.pause = SETTLED;
    }

    /// Registers the process on the members that have joined, and connects to the lost ones.
    /// Returns false if the name belongs to another process, or if somebody has unregistered it.
    async fn check(&mut self) -> bool {
        let registry = self.process.global();
        // Ask only the members that have stayed connected who holds the name. Unlike members that
        // have just connected, they know what has become of it.
        let mut witnesses = registry.members();
        witnesses.retain(|node| self.members.contains(node) && !self.joined.contains(node));
        match registry.holder(witnesses, &self.name).await {
            Ok(Some((_, pid))) if pid == self.pid => {}
            Ok(Some((member, _))) if self.has_lost_member() => return self.lose(&member),
            // Somebody has unregistered or re-registered the name on purpose. Stop keeping it, but
            // do not kill the process, because OTP does not do so either.
            Ok(_) => return false,
            Err(RegistryError::NoMember) => {}
            Err(_) => return true,
        }
        let joined = Vec::from_iter(self.joined.iter().cloned());
        let inform = |node| registry.inform(node, &self.name, &self.pid);
        for (node, known) in joined.iter().zip(join_all(joined.iter().map(inform)).await) {
            match known {
                Known::Taken => return self.lose(node),
                Known::NoAnswer => {}
                Known::Settled => {
                    self.joined.remove(node);
                    self.lost.remove(node);
                }
            }
        }
        if !self.lost.is_empty()
            && let Some(cluster) = registry.cluster().await
        {
            let is_absent = |node: &_| !cluster.contains(node) && !self.members.contains(node);
            self.absent.extend(self.lost.extract_if(is_absent));
            let excess = self.absent.len().saturating_sub(MOST_ABSENT);
            self.absent.drain(..excess);
            let runtime = self.process.runtime();
            for node in &self.lost {
                let (runtime, node) = (runtime.clone(), node.clone());
                // Dial in a separate task, because a dial may take seconds and must not delay the
                // next check.
                task::spawn(async move { runtime.seek(&node).await });
            }
        }
        true
    }

    /// Returns whether the connection to a member was lost, which makes that member forget the
    /// name. This includes a loss whose `nodedown` message is still in the mailbox.
    fn has_lost_member(&self) -> bool {
        let runtime = self.process.runtime();
        !self.lost.is_empty() || self.members.iter().any(|node| !runtime.is_connected(node))
    }

    /// Kills the process, as `global:random_exit_name/3` does. Returns false.
    fn lose(&self, node: &NodeName) -> bool {
        let name = self.process.global().whole(self.name.clone());
        log!(
            warn, %node, name = %name.to_elixir(),
            "name conflict: another process took this global name while we were not connected, \
             so ours is killed"
        );
        self.process.exit(&self.pid, Term::atom("kill"));
        false
    }
}
