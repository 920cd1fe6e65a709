//! Priority messages of OTP 28 ("Priority Messages" in the Erlang Reference Manual). A process receives them before all others,
//! if it has made an alias, a link or a monitor with priority.
//!
//! As in OTP 29, a message has priority only if both the message is sent with priority and the alias was made with it. To a pid,
//! a name or another alias it is an ordinary message. An exit signal does not end an alias for one reply.

use super::send::control_for_alias;
use crate::dist::{Control, Flags, Target};
use crate::runtime::peers::When;
use crate::runtime::processes::{Body, Item, Priority, Reason};
use crate::runtime::{AliasMode, Process, Runtime, SendError};
use crate::term::{Pid, Reference, Term};

impl Process {
    /// Makes an alias as [`Process::alias`] does. Messages that are sent to it with priority are received before all others
    /// (`alias([priority])`).
    pub fn priority_alias(&self, mode: AliasMode) -> Reference {
        let reference = self.new_reference();
        self.runtime.alias(&self.entry, &reference, mode, true);
        reference
    }

    /// Monitors a process as [`Process::monitor`] does. The [`Received::Down`](crate::runtime::Received::Down) is received before
    /// all other messages
    /// (`monitor(process, Item, [priority])`).
    pub fn priority_monitor(&self, item: Item) -> Reference {
        self.runtime.monitor(&self.entry, item, None, true)
    }

    /// Links this process to `other` as [`Process::link`] does. A [`Received::Exit`](crate::runtime::Received::Exit) of that link
    /// is received before all other messages
    /// (`link(Pid, [priority])`).
    pub fn priority_link(&self, other: &Pid) {
        self.link_with(other, true);
    }

    /// Sends `message` to `alias` with priority (`erlang:send(Alias, Message, [priority])`).
    ///
    /// It is delivered as an ordinary message unless the alias was created with priority and its
    /// node supports priority messages (OTP 28 or later).
    ///
    /// Keep the message below 32 KiB unless the receiver has at least ERTS 16.4.0.6 (OTP 28) or
    /// 17.0.6 (OTP 29). A bug in earlier versions lets a larger one crash the receiving node.
    ///
    /// # Errors
    /// Fails as [`Process::send`] does.
    pub async fn send_priority(&self, alias: &Reference, message: Term) -> Result<(), SendError> {
        match self.runtime.connection_on_demand(&alias.node).await? {
            None => self
                .runtime
                .message_by_alias(alias, Body::Term(message), true),
            Some(connection) => {
                let control = control_for_alias(&connection, self.pid(), alias, true);
                connection
                    .signal_with_room(&control, Some(&message), When::Soon)
                    .await?;
            }
        }
        Ok(())
    }

    /// Sends an exit signal to `alias` with priority (`exit(Alias, Reason, [priority])`).
    ///
    /// The signal is dropped if the alias belongs to a node older than OTP 28, because such nodes
    /// do not support exit signals to aliases.
    pub fn exit_priority(&self, alias: &Reference, reason: Term) {
        let from = self.pid();
        match self.runtime.connection_to(&alias.node) {
            Ok(None) => self.runtime.exit_by_alias(from, alias, reason.into(), true),
            Ok(Some(connection)) => {
                if connection.has(Flags::ALTACT_SIG) {
                    let control = Control::AltactSig {
                        from: from.clone(),
                        to: Target::Alias(alias.clone()),
                        exit: true,
                        priority: true,
                    };
                    connection.signal(&control, Some(&reason));
                }
            }
            // Drop the signal if the node is not connected, as with any other signal.
            Err(_) => {}
        }
    }
}

impl Runtime {
    /// Handles an exit signal to `alias`.
    pub(super) fn exit_by_alias(
        &self,
        from: &Pid,
        alias: &Reference,
        reason: Reason,
        priority: bool,
    ) {
        let found = self.own_number(alias);
        if let Some(alias) = found.and_then(|number| self.0.handles.alias(number)) {
            let priority = Priority::when(priority && alias.priority);
            alias.entry.exit_requested(from, reason, priority);
        }
    }
}
