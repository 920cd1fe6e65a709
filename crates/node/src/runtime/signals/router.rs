//! Handles the signals that arrive from peers. This runs in the reader of the connection, so it never waits.

use std::sync::Arc;

use crate::dist::{Control, FRAGMENT_SIZE, Payload, Spawned, Target};
use crate::runtime::Runtime;
use crate::runtime::peers::Connection;
use crate::runtime::processes::{Body, Item, Link, Priority, Reason};
use crate::term::{Pid, Reference, Term};

/// Payloads of up to this many bytes are copied out of the read buffer. Otherwise a small message that waits for long would keep
/// all 64 KiB of the buffer in memory.
pub(super) const COPIED: usize = 4096;
/// If a mailbox has more bytes than this, larger payloads are copied as well, because they would keep many times their size.
const CROWDED: usize = 1024 * 1024;

impl Runtime {
    /// Handles one signal of the peer at `connection`.
    pub(in crate::runtime) fn route(
        &self,
        connection: &Arc<Connection>,
        control: Control,
        payload: Option<Payload>,
    ) {
        match control {
            Control::Send { to } | Control::SendSender { to, .. } => {
                self.message_for(Some(to), payload);
            }
            Control::RegSend { to, .. } => self.message_for(self.whereis(&to), payload),
            Control::AltactSig {
                from,
                to,
                exit: true,
                priority,
            } => self.exit_for(&from, &to, payload, priority),
            Control::AltactSig { to, priority, .. } => match to {
                Target::Pid(pid) => self.message_for(Some(pid), payload),
                Target::Name(name) => self.message_for(self.whereis(&name), payload),
                Target::Alias(alias) => self.message_for_alias(&alias, payload, priority),
            },
            Control::AliasSend { to, .. } => self.message_for_alias(&to, payload, false),
            Control::Link { from, to } => self.link_from(connection, from, to),
            Control::UnlinkId { id, from, to } => self.unlink_from(connection, id, from, to),
            Control::UnlinkIdAck { id, from, to } => {
                if let Some(entry) = self.entry(&to) {
                    let mut state = entry.lock();
                    if state.ties().links.get(&from) == Some(&Link::Unlinking(id)) {
                        state.tie().links.remove(&from);
                    }
                }
            }
            Control::Exit { from, to, reason } => {
                if let Some(entry) = self.entry(&to) {
                    entry.link_broken(&from, sized(*reason));
                }
            }
            Control::PayloadExit { from, to } => {
                if let Some(entry) = self.entry(&to)
                    && entry.is_linked_to(&from)
                {
                    entry.link_broken(&from, reason(payload));
                }
            }
            Control::Exit2 { from, to, reason } => self.exit_requested(&from, &to, sized(*reason)),
            Control::PayloadExit2 { from, to } => self.exit_requested(&from, &to, reason(payload)),
            Control::MonitorP {
                from,
                to,
                reference,
            } => {
                self.monitor_from(connection, from, to, *reference);
            }
            Control::DemonitorP { to, reference, .. } => {
                if let Some(item) = self.item(to) {
                    self.remove_monitor(&item, &reference);
                }
            }
            Control::MonitorPExit {
                to,
                reference,
                reason,
                ..
            } => {
                self.down(&to, &reference, Body::Term(*reason));
            }
            Control::PayloadMonitorPExit { to, reference, .. } => {
                if let Some(reason) = payload {
                    self.down(&to, &reference, Body::Encoded(reason.compact(COPIED)));
                }
            }
            Control::SpawnRequest(request) => self.spawn_for(connection, *request, payload),
            Control::SpawnReply {
                reference,
                to,
                link,
                monitor,
                result,
            } => match result {
                Spawned::Pid(pid) => {
                    self.spawned_there(connection, &reference, (to, pid), link, monitor);
                }
                Spawned::Error(error) => self.not_spawned(&reference, error),
            },
            Control::GroupLeader { leader, to } => self.led_by(&to, leader),
        }
    }

    fn message_for(&self, pid: Option<Pid>, payload: Option<Payload>) {
        let entry = pid.and_then(|pid| self.entry(&pid));
        if let (Some(entry), Some(payload)) = (entry, payload) {
            let copied = if entry.mailbox.bytes() > CROWDED {
                FRAGMENT_SIZE
            } else {
                COPIED
            };
            self.deliver_body(&entry, Body::Encoded(payload.compact(copied)));
        }
    }

    fn message_for_alias(&self, alias: &Reference, payload: Option<Payload>, priority: bool) {
        if let Some(payload) = payload {
            let body = Body::Encoded(payload.compact(COPIED));
            self.message_by_alias(alias, body, priority);
        }
    }

    /// Delivers an exit signal to an alias, which does not use up the alias, or to a pid or name.
    fn exit_for(&self, from: &Pid, to: &Target, payload: Option<Payload>, priority: bool) {
        let reason = reason(payload);
        match to {
            Target::Pid(to) => self.exit_requested(from, to, reason),
            Target::Name(name) => {
                if let Some(to) = self.whereis(name) {
                    self.exit_requested(from, &to, reason);
                }
            }
            Target::Alias(alias) => self.exit_by_alias(from, alias, reason, priority),
        }
    }

    /// Returns the process of this node that a signal names.
    fn item(&self, target: Target) -> Option<Item> {
        match target {
            Target::Pid(pid) => Some(Item::Pid(pid)),
            Target::Name(name) => Some(Item::Name(name, self.name().atom().clone())),
            Target::Alias(_) => None,
        }
    }

    fn link_from(&self, connection: &Arc<Connection>, from: Pid, to: Pid) {
        let linked = self.entry(&to).is_some_and(|entry| {
            entry.alive().is_some_and(|mut state| {
                // Do not overwrite an `Unlinking` state. If our unlink is not acknowledged yet, the
                // peer created this link before it read the unlink, which therefore removes this
                // link too.
                let links = &mut state.tie().links;
                links.entry(from.clone()).or_insert(Link::Active);
                true
            })
        });
        if !linked {
            let control = Control::PayloadExit { from: to, to: from };
            connection.signal(&control, Some(&Term::atom("noproc")));
        }
    }

    fn unlink_from(&self, connection: &Arc<Connection>, id: u64, from: Pid, to: Pid) {
        if let Some(entry) = self.entry(&to) {
            entry.lock().untie().and_then(|ties| ties.drop_link(&from));
        }
        // The id 0 stands for the old signal UNLINK, which has no id and needs no acknowledgement.
        if id == 0 {
            return;
        }
        // Acknowledge the unlink even if there was no link, as the protocol requires
        // (docs/PROTOCOL.md, 3.4).
        connection.signal(
            &Control::UnlinkIdAck {
                id,
                from: to,
                to: from,
            },
            None,
        );
    }

    fn exit_requested(&self, from: &Pid, to: &Pid, reason: Reason) {
        if let Some(entry) = self.entry(to) {
            entry.exit_requested(from, reason, Priority::Ordinary);
        }
    }

    fn monitor_from(
        &self,
        connection: &Arc<Connection>,
        from: Pid,
        to: Target,
        reference: Reference,
    ) {
        let monitored = self
            .item(to.clone())
            .is_some_and(|item| self.add_monitor(&item, &from, &reference));
        if !monitored {
            let control = Control::PayloadMonitorPExit {
                from: to,
                to: from,
                reference: Box::new(reference),
            };
            connection.signal(&control, Some(&Term::atom("noproc")));
        }
    }
}

/// Returns the reason in the payload of a signal.
fn reason(payload: Option<Payload>) -> Reason {
    match payload {
        Some(payload) => Body::Encoded(payload).into(),
        None => Term::atom("undecodable_reason").into(),
    }
}

/// Returns a reason that was part of the control message, as nodes that are not BEAMs send it, together with its size.
fn sized(term: Term) -> Reason {
    let size = Payload::of(&term).map_or(1, |encoded| encoded.len());
    Reason { term, size }
}
