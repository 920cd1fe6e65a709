//! Links, monitors, aliases and exit signals of the processes of this node.
//!
//! The other process may be on this node or on a peer. What peers do to our processes is in [`super::router`].

use std::sync::Arc;
use std::sync::atomic::Ordering;

use foldhash::HashMap;
use futures_util::future::join_all;

use crate::dist::{Control, Flags, Target};
use crate::runtime::peers::When;
use crate::runtime::processes::{Alias, Body, Entry, Handle, Item, Link, Priority, Reason, Ties};
use crate::runtime::{AliasMode, Runtime, is_orderly};
use crate::term::{Atom, Pid, Reference, Term};

/// A monitor, the process that owns it, and the pid or name that it monitors.
type Monitor = (Reference, (Pid, Item));

fn noproc() -> Term {
    Term::atom("noproc")
}

pub(in crate::runtime) fn noconnection() -> Term {
    Term::atom("noconnection")
}

impl Runtime {
    fn is_own(&self, node: &Atom) -> bool {
        node == self.name().atom()
    }

    /// Completes a link that `entry` has just made, at its other process.
    pub(in crate::runtime) fn link(&self, entry: &Arc<Entry>, other: &Pid) {
        if self.is_own(&other.node) {
            let linked = self.entry(other).is_some_and(|other| {
                other.alive().is_some_and(|mut state| {
                    state.tie().links.insert(entry.pid.clone(), Link::Active);
                    true
                })
            });
            if !linked {
                entry.link_broken(other, noproc());
            }
            return;
        }
        let (entry, other) = (entry.clone(), other.clone());
        self.signal_on_demand(&other.node.clone(), move |runtime| {
            runtime.link_there(&entry, &other);
        });
    }

    /// Completes a link to `other`, a process of a peer, unless it was removed meanwhile.
    fn link_there(&self, entry: &Entry, other: &Pid) {
        if entry.lock().ties().links.get(other) != Some(&Link::Active) {
            return;
        }
        match self.connection(&other.node) {
            // `other` belongs to an earlier incarnation of the peer, so break the link with
            // `noproc` and send nothing. A BEAM would answer `noproc` too. But if `entry` exited
            // before that answer, the exit signal of this link would make the BEAM drop the
            // connection (docs/PROTOCOL.md, 3.5).
            Some(connection) if connection.info().creation != other.creation => {
                entry.link_broken(other, noproc());
            }
            Some(connection) => connection.signal(
                &Control::Link {
                    from: entry.pid.clone(),
                    to: other.clone(),
                },
                None,
            ),
            None => entry.link_broken(other, noconnection()),
        }
    }

    pub(in crate::runtime) fn unlink(&self, entry: &Arc<Entry>, other: &Pid) {
        let connection = self.connection(&other.node);
        let mut state = entry.lock();
        let dropped = state.untie().and_then(|ties| ties.drop_link(other));
        if dropped.is_none() {
            return;
        }
        if self.is_own(&other.node) {
            drop(state);
            if let Some(other) = self.entry(other) {
                other
                    .lock()
                    .untie()
                    .and_then(|ties| ties.drop_link(&entry.pid));
            }
            return;
        }
        let Some(connection) = connection else {
            return;
        };
        let id = self.0.next_unlink.fetch_add(1, Ordering::Relaxed);
        // Keep the link as `Unlinking` until the peer acknowledges the unlink, but only if the peer
        // supports `UNLINK_ID`. Other peers send no acknowledgement.
        if connection.has(Flags::UNLINK_ID) {
            let ties = state.tie();
            ties.links.insert(other.clone(), Link::Unlinking(id));
        }
        drop(state);
        let (from, to) = (entry.pid.clone(), other.clone());
        connection.signal(&Control::UnlinkId { id, from, to }, None);
    }

    pub(in crate::runtime) fn monitor(
        &self,
        entry: &Arc<Entry>,
        item: Item,
        alias: Option<AliasMode>,
        priority: bool,
    ) -> Reference {
        let reference = self.new_reference();
        if let Some(mode) = alias {
            self.alias(entry, &reference, mode, false);
        }
        let Some(mut state) = entry.alive() else {
            return reference;
        };
        let ties = state.tie();
        ties.monitors.insert(reference.clone(), item.clone());
        if priority {
            let preferred = ties.priority.get_or_insert_default();
            preferred.monitors.insert(reference.clone());
        }
        drop(state);
        if self.is_own(item.node()) {
            if !self.add_monitor(&item, &entry.pid, &reference) {
                self.monitor_fired(entry, &reference, noproc());
            }
            return reference;
        }
        let (entry, node, monitor) = (entry.clone(), item.node().clone(), reference.clone());
        self.signal_on_demand(&node, move |runtime| {
            runtime.monitor_there(&entry, &item, monitor);
        });
        reference
    }

    /// Monitors `item`, a process of a peer, unless the monitor was removed meanwhile.
    fn monitor_there(&self, entry: &Entry, item: &Item, reference: Reference) {
        if !entry.lock().ties().monitors.contains_key(&reference) {
            return;
        }
        match self.connection(item.node()) {
            Some(connection) => connection.signal(
                &Control::MonitorP {
                    from: entry.pid.clone(),
                    to: target(item),
                    reference: Box::new(reference),
                },
                None,
            ),
            None => self.monitor_fired(entry, &reference, noconnection()),
        }
    }

    pub(in crate::runtime) fn demonitor(&self, entry: &Arc<Entry>, reference: &Reference) {
        let item = entry.lock().untie().and_then(|ties| {
            if let Some(preferred) = &mut ties.priority {
                preferred.monitors.remove(reference);
            }
            ties.monitors.remove(reference)
        });
        let Some(item) = item else {
            return;
        };
        self.alias_over(entry, reference);
        self.end_monitor(&entry.pid, item, reference);
    }

    /// Removes the monitor of a call that has ended. The peer gets this signal together with the next one.
    pub(super) fn end_call_monitor(&self, entry: &Entry, item: &Item, reference: &Reference) {
        if self.is_own(item.node()) {
            self.remove_monitor(item, reference);
        } else if let Some(connection) = self.connection(item.node()) {
            connection.signal_later(&Control::DemonitorP {
                from: entry.pid.clone(),
                to: target(item),
                reference: Box::new(reference.clone()),
            });
        }
    }

    /// Delivers the `DOWN` message of the monitor `reference`, and ends its alias if it has one.
    pub(super) fn monitor_fired(
        &self,
        entry: &Entry,
        reference: &Reference,
        reason: impl Into<Reason>,
    ) {
        if entry.monitor_fired(reference, reason) {
            self.alias_over(entry, reference);
        }
    }

    /// Ends all links and monitors between the process of `entry` and `node`, which is no longer connected.
    pub(in crate::runtime) fn node_lost(&self, entry: &Entry, node: &Atom, hidden: bool) {
        for reference in entry.node_down(node, hidden) {
            self.alias_over(entry, &reference);
        }
    }

    /// Ends the alias of a monitor that has ended, unless its mode is [`AliasMode::Explicit`].
    pub(super) fn alias_over(&self, entry: &Entry, reference: &Reference) {
        if let Some(number) = self.own_number(reference)
            && entry.lock().ties().aliases.contains(&number)
            && self.0.handles.ends_with_monitor(number)
        {
            self.unalias(entry, reference);
        }
    }

    pub(in crate::runtime) fn alias(
        &self,
        entry: &Arc<Entry>,
        reference: &Reference,
        mode: AliasMode,
        priority: bool,
    ) {
        if let Some(number) = self.own_number(reference)
            && let Some(mut state) = entry.alive()
        {
            state.tie().aliases.insert(number);
            let alias = Alias {
                entry: entry.clone(),
                mode,
                priority,
            };
            self.0.handles.insert(number, Handle::Alias(alias));
        }
    }

    pub(in crate::runtime) fn unalias(&self, entry: &Entry, reference: &Reference) -> bool {
        let Some(number) = self.own_number(reference) else {
            return false;
        };
        let known = entry
            .lock()
            .untie()
            .is_some_and(|ties| ties.aliases.remove(&number));
        known && self.0.handles.remove(number).is_some()
    }

    pub(in crate::runtime) fn exit(&self, from: &Pid, to: &Pid, reason: Term) {
        if self.is_own(&to.node) {
            if let Some(entry) = self.entry(to) {
                entry.exit_requested(from, reason.into(), Priority::Ordinary);
            }
            return;
        }
        let (from, to) = (from.clone(), to.clone());
        let node = to.node.clone();
        self.signal(&node, &Control::PayloadExit2 { from, to }, Some(&reason));
    }

    pub(in crate::runtime) fn set_group_leader(&self, to: &Pid, leader: &Pid) {
        let (to, leader) = (to.clone(), leader.clone());
        if self.is_own(&to.node) {
            self.led_by(&to, leader);
        } else {
            let node = to.node.clone();
            self.signal(&node, &Control::GroupLeader { leader, to }, None);
        }
    }

    /// Sets the group leader of a process of this node.
    pub(super) fn led_by(&self, to: &Pid, leader: Pid) {
        if let Some(entry) = self.entry(to)
            && let Some(mut state) = entry.alive()
        {
            state.tie().group_leader = Some(leader);
        }
    }

    /// Lets `owner` monitor `item`, a process of this node. Returns false if it does not exist.
    pub(in crate::runtime) fn add_monitor(
        &self,
        item: &Item,
        owner: &Pid,
        reference: &Reference,
    ) -> bool {
        let Some(entry) = self.monitorable(item) else {
            return false;
        };
        let Some(mut state) = entry.alive() else {
            return false;
        };
        let monitor = (owner.clone(), item.clone());
        state.tie().monitored_by.insert(reference.clone(), monitor);
        true
    }

    /// Removes a monitor from `item`, a process of this node.
    pub(super) fn remove_monitor(&self, item: &Item, reference: &Reference) {
        if let Some(entry) = self.monitorable(item)
            && entry.remove_monitored_by(reference)
        {
            return;
        }
        // If the monitor was created by name, search all processes for it. The monitored process
        // may have lost that name since.
        if let Item::Name(..) = item {
            for entry in self.entries() {
                if entry.remove_monitored_by(reference) {
                    return;
                }
            }
        }
    }

    fn monitorable(&self, item: &Item) -> Option<Arc<Entry>> {
        match item {
            Item::Pid(pid) => self.entry(pid),
            Item::Name(name, _) => {
                let registered = self.registered(name)?;
                self.entry(&registered.pid).filter(|_| registered.shown)
            }
        }
    }

    /// Removes a process that has ended, and sends exit signals and `DOWN` messages to the processes that are linked to it or
    /// monitor it, those of this node first. A peer that does not read delays only its own ones.
    pub(in crate::runtime) async fn process_ended(&self, entry: &Arc<Entry>, reason: &Term) {
        let (is_root, ties) = {
            let mut state = entry.lock();
            (state.is_root, state.end())
        };
        if is_root {
            let crash = (!is_orderly(reason)).then(|| reason.clone());
            self.root_exited(&entry.pid, crash);
        }
        let Ties {
            links,
            monitored_by,
            monitors,
            names,
            aliases,
            // Keep the process's share of its peer's budget until all exit signals are queued,
            // because a result that the peer does not read takes memory too.
            share: _share,
            call: _call,
            ..
        } = ties;
        self.drop_names(&names, &entry.pid);
        for number in aliases {
            self.0.handles.remove(number);
        }
        self.forget(&entry.pid);
        // Clear the mailbox first, so that its memory is released even if sending to the peers
        // takes a long time.
        entry.mailbox.clear();
        for (reference, item) in monitors {
            self.end_monitor(&entry.pid, item, &reference);
        }
        let active = links.into_iter().filter(|(_, link)| *link == Link::Active);
        let (here, links): (Vec<Pid>, Vec<Pid>) = active
            .map(|(other, _)| other)
            .partition(|other| self.is_own(&other.node));
        for other in here.iter().filter_map(|other| self.entry(other)) {
            other.link_broken(&entry.pid, reason.clone());
        }
        let (here, monitored_by): (Vec<Monitor>, Vec<Monitor>) = monitored_by
            .into_iter()
            .partition(|(_, (owner, _))| self.is_own(&owner.node));
        for (reference, (owner, _)) in here {
            self.down(&owner, &reference, Body::Term(reason.clone()));
        }
        if !links.is_empty() || !monitored_by.is_empty() {
            // Box this future, so that it does not enlarge the future of every process. Most
            // processes have no links or monitors on peers.
            Box::pin(self.notify_peers(&entry.pid, links, monitored_by, reason)).await;
        }
    }

    /// Sends to all peers at the same time, but to each of them one signal after the other: there may be hundreds of thousands.
    async fn notify_peers(
        &self,
        from: &Pid,
        links: Vec<Pid>,
        monitored_by: Vec<Monitor>,
        reason: &Term,
    ) {
        let mut peers: HashMap<Atom, (Vec<Pid>, Vec<Monitor>)> = HashMap::default();
        for link in links {
            peers.entry(link.node.clone()).or_default().0.push(link);
        }
        for monitor in monitored_by {
            let (_, (owner, _)) = &monitor;
            let node = owner.node.clone();
            peers.entry(node).or_default().1.push(monitor);
        }
        let notifying = peers.into_values().map(async |(links, monitored_by)| {
            for to in links {
                self.break_link(from, &to, reason).await;
            }
            for (reference, (owner, item)) in monitored_by {
                self.send_down(&item, &owner, &reference, reason).await;
            }
        });
        join_all(notifying).await;
    }

    /// Removes the monitor `reference`, which belongs to the process `from` of this node, at the process that it monitors.
    fn end_monitor(&self, from: &Pid, item: Item, reference: &Reference) {
        if self.is_own(item.node()) {
            return self.remove_monitor(&item, reference);
        }
        let control = Control::DemonitorP {
            from: from.clone(),
            to: target(&item),
            reference: Box::new(reference.clone()),
        };
        self.signal(item.node(), &control, None);
    }

    /// Sends the exit signal of a link to the process `to` of a peer.
    async fn break_link(&self, from: &Pid, to: &Pid, reason: &Term) {
        let control = Control::PayloadExit {
            from: from.clone(),
            to: to.clone(),
        };
        self.signal_with_room(to, &control, reason, When::Soon)
            .await;
    }

    /// Sends the signal for a `DOWN` message to `owner`, a process of a peer that monitors `item`.
    async fn send_down(&self, item: &Item, owner: &Pid, reference: &Reference, reason: &Term) {
        let control = Control::PayloadMonitorPExit {
            from: target(item),
            to: owner.clone(),
            reference: Box::new(reference.clone()),
        };
        // Write the signal at once. It carries the result of an `erpc` call, for which a caller may
        // be waiting.
        self.signal_with_room(owner, &control, reason, When::Now)
            .await;
    }
}

/// Returns the form that signals use. It has names without their node.
pub(super) fn target(item: &Item) -> Target {
    match item {
        Item::Pid(pid) => Target::Pid(pid.clone()),
        Item::Name(name, _) => Target::Name(name.clone()),
    }
}
