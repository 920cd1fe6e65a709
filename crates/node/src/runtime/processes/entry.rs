//! The entry of one process in the runtime: its mailbox, links, monitors and names.
//!
//! It is kept outside of the process, so that the reader of a connection can answer signals at once, whatever the process is
//! doing.

use std::collections::{HashMap, HashSet};
use std::mem;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard};
use std::task::Waker;

use super::budget::{RunningCall, Share};
use super::mailbox::{Load, Mailbox, MailboxLimit, Priority, Put};
use super::message::{Item, NodeKinds, Reason, Received};
use super::shrink;
use crate::lock::Lock;
use crate::term::{Atom, Pid, Reference, Term};
use crate::throttle::log_throttled;

/// The state of a link, as one of its processes has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Link {
    Active,
    /// This process has removed the link, and sent UNLINK_ID with this id. It ignores exit signals of the other process until
    /// that one has acknowledged ("Link Protocol" in the Erlang Distribution Protocol).
    Unlinking(u64),
}

/// What changes while a process lives.
#[derive(Debug, Default)]
pub(crate) struct State {
    pub(crate) trap_exit: bool,
    /// The reason for which the process must end, once it must.
    pub(crate) ending: Option<Term>,
    /// Wakes the process, so that it ends.
    pub(crate) task: Option<Waker>,
    /// Whether the process has ended. Then nothing may be added.
    pub(crate) ended: bool,
    /// Whether it is a server or supervisor without a parent.
    pub(crate) is_root: bool,
    /// Whether the library has spawned this process for its own use.
    pub(crate) is_internal: bool,
    /// Whether it was spawned with a link or a monitor.
    pub(crate) was_awaited: bool,
    /// `None` saves memory: most processes have no ties.
    ties: Option<Box<Ties>>,
}

impl State {
    /// Returns the ties for reading.
    pub(crate) fn ties(&self) -> &Ties {
        self.ties.as_deref().unwrap_or(&NO_TIES)
    }

    /// Returns the ties, in order to add some.
    pub(crate) fn tie(&mut self) -> &mut Ties {
        self.ties.get_or_insert_default()
    }

    /// Returns the ties, in order to remove some. `None` if there are none.
    pub(crate) fn untie(&mut self) -> Option<&mut Ties> {
        self.ties.as_deref_mut()
    }

    /// Marks the process as ended, and returns its ties for those who must be notified.
    pub(crate) fn end(&mut self) -> Ties {
        let ended = State {
            ended: true,
            ..State::default()
        };
        let ties = mem::replace(self, ended).ties;
        ties.map(|ties| *ties).unwrap_or_default()
    }
}

static NO_TIES: LazyLock<Ties> = LazyLock::new(Ties::default);

/// The ties between a process and others: links, monitors, names and aliases.
#[derive(Debug, Default)]
pub(crate) struct Ties {
    pub(crate) links: HashMap<Pid, Link>,
    /// The processes that monitor this one, and the pid or name that they monitor.
    pub(crate) monitored_by: HashMap<Reference, (Pid, Item)>,
    /// The monitors of this process, and the pid or name that each of them monitors.
    pub(crate) monitors: HashMap<Reference, Item>,
    pub(crate) names: Vec<Atom>,
    /// The numbers of its aliases.
    pub(crate) aliases: HashSet<u64>,
    /// The nodes that it monitors, each with the number of calls (`monitor_node/2`).
    pub(crate) nodes: HashMap<Atom, usize>,
    /// The kinds of nodes for which it gets `nodeup` and `nodedown` (`net_kernel:monitor_nodes/2`).
    pub(crate) node_kinds: Option<NodeKinds>,
    /// The process that prints its output.
    pub(crate) group_leader: Option<Pid>,
    /// Its share in the budget of the peer that spawned it.
    pub(crate) share: Option<Share>,
    /// Set if it runs a call that an orderly stop waits for.
    pub(crate) call: Option<RunningCall>,
    /// The links and monitors that were made with priority.
    pub(crate) priority: Option<Box<Preferred>>,
}

impl Ties {
    /// Removes an active link. Returns whether the end of the process is to be reported with priority; `None` if there is no
    /// such link.
    pub(crate) fn drop_link(&mut self, other: &Pid) -> Option<bool> {
        if self.links.get(other) != Some(&Link::Active) {
            return None;
        }
        self.links.remove(other);
        let preferred = self.priority.as_mut();
        Some(preferred.is_some_and(|of| of.links.remove(other)))
    }
}

/// Links and monitors whose exit or `DOWN` message is delivered with priority.
#[derive(Debug, Default)]
pub(crate) struct Preferred {
    pub(crate) links: HashSet<Pid>,
    pub(crate) monitors: HashSet<Reference>,
}

/// The entry of one process.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) pid: Pid,
    pub(crate) mailbox: Mailbox,
    /// Whether [`State::ending`] is set. It can be read without the lock.
    must_end: AtomicBool,
    /// How many calls of this process wait for an answer.
    pub(crate) open_calls: AtomicUsize,
    /// Whether there is a process that receives messages. An entry for calls has none.
    receives: bool,
    state: Mutex<State>,
}

impl Entry {
    pub(crate) fn new(pid: Pid, limit: MailboxLimit) -> Entry {
        Entry {
            pid,
            mailbox: Mailbox::new(limit),
            must_end: AtomicBool::new(false),
            open_calls: AtomicUsize::new(0),
            receives: true,
            state: Mutex::default(),
        }
    }

    /// Makes the entry of callers that are not processes. Messages to it are dropped, unless they answer a call.
    pub(crate) fn for_calls(pid: Pid) -> Entry {
        Entry {
            receives: false,
            ..Entry::new(pid, MailboxLimit::default())
        }
    }

    pub(crate) fn has_open_calls(&self) -> bool {
        self.open_calls.load(Ordering::Relaxed) > 0
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unpoisoned()
    }

    /// Locks the state, unless the process has ended.
    pub(crate) fn alive(&self) -> Option<MutexGuard<'_, State>> {
        let state = self.lock();
        (!state.ended).then_some(state)
    }

    /// Delivers a message. If the mailbox is full, either the process ends or the message is returned, as [`MailboxLimit`] says.
    pub(crate) fn deliver(
        &self,
        priority: Priority,
        size: usize,
        message: Received,
    ) -> Option<Box<Received>> {
        self.put(priority, Load::Message(size), message)
    }

    /// Delivers a message that a link or monitor causes. It is never dropped.
    pub(crate) fn notify(&self, priority: Priority, size: usize, signal: Received) {
        // Ignore the result, because `put` never hands back a `Load::Signal`.
        self.put(priority, Load::Signal(size), signal);
    }

    fn put(&self, priority: Priority, load: Load, message: Received) -> Option<Box<Received>> {
        if !self.receives {
            return None;
        }
        match self.mailbox.put(load, message, priority) {
            Put::Done => None,
            Put::Refused(message) => {
                if message.is_call() {
                    log_throttled!(warn, pid = ?self.pid, "a full mailbox refused a call");
                }
                Some(message)
            }
            Put::Overflowed => {
                log_throttled!(
                    warn, pid = ?self.pid,
                    "mailbox_overflow: messages arrive faster than a process receives them"
                );
                self.must_end(Term::atom("mailbox_overflow"));
                None
            }
        }
    }

    /// Ends the process with `reason` at its next await. Only the first reason counts.
    pub(crate) fn must_end(&self, reason: Term) {
        let mut state = self.lock();
        state.ending.get_or_insert(reason);
        self.must_end.store(true, Ordering::Release);
        let task = state.task.take();
        drop(state);
        if let Some(task) = task {
            task.wake();
        }
    }

    /// Returns the reason for which the process must end, if it must.
    pub(crate) fn ending(&self) -> Option<Term> {
        let must_end = self.must_end.load(Ordering::Acquire);
        must_end.then(|| {
            self.lock()
                .ending
                .take()
                .unwrap_or_else(|| Term::atom("killed"))
        })
    }

    /// Returns whether it is linked to `other`.
    pub(crate) fn is_linked_to(&self, other: &Pid) -> bool {
        self.lock().ties().links.get(other) == Some(&Link::Active)
    }

    /// Handles the exit signal of a link: the process `from` has ended with `reason`.
    pub(crate) fn link_broken(&self, from: &Pid, reason: impl Into<Reason>) {
        let Reason { term: reason, size } = reason.into();
        let Some(mut state) = self.alive() else {
            return;
        };
        let Some(preferred) = state.untie().and_then(|ties| ties.drop_link(from)) else {
            return;
        };
        let priority = Priority::when(preferred);
        let trap = state.trap_exit;
        drop(state);
        if trap {
            let from = from.clone();
            self.notify(priority, size, Received::Exit { from, reason });
        } else if reason != Term::atom("normal") {
            self.must_end(reason);
        }
    }

    /// Handles an exit signal that `from` sent by `exit/2`. The reason `kill` cannot be trapped.
    pub(crate) fn exit_requested(&self, from: &Pid, reason: Reason, priority: Priority) {
        let Reason { term: reason, size } = reason;
        let Some(state) = self.alive() else {
            return;
        };
        let trap = state.trap_exit;
        drop(state);
        if reason == Term::atom("kill") {
            self.must_end(Term::atom("killed"));
        } else if trap {
            let from = from.clone();
            // Deliver the signal as an ordinary message, so unlike the exit signal of a link it can
            // be dropped if the mailbox is full.
            self.deliver(priority, size, Received::Exit { from, reason });
        } else if reason != Term::atom("normal") || *from == self.pid {
            self.must_end(reason);
        }
    }

    /// Delivers the `DOWN` message of the monitor `reference` of this process. Returns false if there is no such monitor.
    pub(crate) fn monitor_fired(&self, reference: &Reference, reason: impl Into<Reason>) -> bool {
        let Reason { term: reason, size } = reason.into();
        let fired = self.alive().and_then(|mut state| {
            let ties = state.untie()?;
            let item = ties.monitors.remove(reference)?;
            let preferred = ties.priority.as_mut();
            let priority = preferred.is_some_and(|of| of.monitors.remove(reference));
            Some((item, Priority::when(priority)))
        });
        let Some((item, priority)) = fired else {
            return false;
        };
        let reference = reference.clone();
        self.notify(
            priority,
            size,
            Received::Down {
                reference,
                item,
                reason,
            },
        );
        true
    }

    /// Removes a monitor on this process. Returns the process that had it, and the pid or name that it monitored.
    pub(crate) fn take_monitored_by(&self, reference: &Reference) -> Option<(Pid, Item)> {
        let mut state = self.lock();
        let monitored_by = &mut state.untie()?.monitored_by;
        let monitor = monitored_by.remove(reference);
        shrink::map(monitored_by);
        monitor
    }

    /// Removes a monitor on this process. Returns false if there is no such monitor.
    pub(crate) fn remove_monitored_by(&self, reference: &Reference) -> bool {
        self.take_monitored_by(reference).is_some()
    }

    /// Delivers `nodeup` if the process monitors nodes of this kind.
    pub(crate) fn node_up(&self, node: &Atom, hidden: bool) {
        let wanted = self.lock().ties().node_kinds;
        if wanted.is_some_and(|kinds| kinds.include(hidden)) {
            let node = node.clone();
            self.notify(Priority::Ordinary, 1, Received::NodeUp { node, hidden });
        }
    }

    /// Ends all links and monitors between this process and `node`, which is no longer connected. Returns the monitors that have
    /// fired.
    pub(crate) fn node_down(&self, node: &Atom, hidden: bool) -> Vec<Reference> {
        let noconnection = || Term::atom("noconnection");
        let (broken, fired, node_downs) = {
            let Some(mut state) = self.alive() else {
                return Vec::new();
            };
            let Some(ties) = state.untie() else {
                return Vec::new();
            };
            ties.monitored_by
                .retain(|_, (owner, _)| owner.node != *node);
            ties.links
                .retain(|pid, link| pid.node != *node || *link == Link::Active);
            let broken: Vec<Pid> = ties
                .links
                .keys()
                .filter(|pid| pid.node == *node)
                .cloned()
                .collect();
            let fired: Vec<Reference> = ties
                .monitors
                .iter()
                .filter(|(_, item)| item.node() == node)
                .map(|(reference, _)| reference.clone())
                .collect();
            let kinds = ties.node_kinds.is_some_and(|kinds| kinds.include(hidden));
            let node_downs = ties.nodes.remove(node).unwrap_or(0) + usize::from(kinds);
            (broken, fired, node_downs)
        };
        for pid in broken {
            self.link_broken(&pid, noconnection());
        }
        for reference in &fired {
            self.monitor_fired(reference, noconnection());
        }
        for _ in 0..node_downs {
            let node = node.clone();
            self.notify(Priority::Ordinary, 1, Received::NodeDown { node, hidden });
        }
        fired
    }
}
