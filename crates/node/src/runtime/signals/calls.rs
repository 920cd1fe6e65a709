//! Calls: requests that wait for an answer. A monitor reports if none will come.
//!
//! As in `gen:call` since OTP 24, the reference of the monitor is an alias, too. The reader of the connection passes an answer to
//! that alias directly to the waiting caller. It drops an answer that arrives too late.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use tokio::sync::oneshot;

use super::links::target;
use crate::NodeName;
use crate::dist::{Control, Flags, Payload, Spawn};
use crate::runtime::peers::{Connection, When};
use crate::runtime::processes::{Body, Entry, Handle, Item, NotSpawned, Priority, number};
use crate::runtime::{AliasMode, CallEnd, Caller, Runtime, SendError};
use crate::term::{Atom, Decoder, Encode, Fields, Pid, Reference, Term};

/// A call that waits for its answer. Dropping it removes the monitor, and a late answer is dropped.
#[derive(Debug)]
pub struct OpenCall {
    runtime: Runtime,
    from: Arc<Entry>,
    reference: Reference,
    /// The process that is monitored. `None` if the call spawns a process, or if the monitor has ended.
    monitored: Option<Item>,
    end: oneshot::Receiver<CallEnd>,
}

impl OpenCall {
    /// Waits until the reply arrives or the call fails. There is no timeout.
    pub async fn end(mut self) -> CallEnd {
        let end = (&mut self.end).await;
        // Report a dropped sender as `NoConnection`. That happens only if the whole runtime shuts
        // down.
        let end = end.unwrap_or(CallEnd::NoConnection);
        if !matches!(end, CallEnd::Answer(_)) {
            // Keep `drop` from removing the monitor. It has already fired, or has ended with the
            // connection.
            self.monitored = None;
        }
        end
    }
}

impl Drop for OpenCall {
    fn drop(&mut self) {
        let call =
            number(&self.reference).and_then(|number| self.runtime.0.handles.take_call(number));
        if call.is_some() {
            self.from.open_calls.fetch_sub(1, Ordering::Relaxed);
        }
        if let Some(item) = &self.monitored {
            self.runtime
                .end_call_monitor(&self.from, item, &self.reference);
        }
    }
}

impl Runtime {
    /// Starts a call: monitors the process `item` and sends it a message, both in one write.
    ///
    /// The closure `message` builds the message from the caller's pid and the reference that
    /// identifies the call. This method waits while the send queue for the peer is full. Use
    /// [`OpenCall::end`] to wait for the reply.
    ///
    /// # Errors
    /// Fails if the peer is not connected, or if the message cannot be encoded.
    pub async fn open_call<M: Encode + Send>(
        &self,
        caller: &impl Caller,
        item: Item,
        message: impl FnOnce(&Pid, &Reference) -> M,
    ) -> Result<OpenCall, SendError> {
        let from = self.entry_of(caller.pid());
        let reference = self.new_reference();
        let message = message(&from.pid, &reference);
        let node = item.node().clone();
        let connection = self.connection_on_demand(&node).await?;
        let call = self.begin(from, reference, Some(item.clone()), node);
        match connection {
            None => self.call_here(&call, &item, &message)?,
            Some(connection) => {
                let monitor = Control::MonitorP {
                    from: call.from.pid.clone(),
                    to: target(&item),
                    reference: Box::new(call.reference.clone()),
                };
                let send = message_to(&call.from.pid, &item);
                connection.call_with_room(&monitor, &send, &message).await?;
            }
        }
        Ok(call)
    }

    fn call_here(
        &self,
        call: &OpenCall,
        item: &Item,
        message: &dyn Encode,
    ) -> Result<(), SendError> {
        if !self.add_monitor(item, &call.from.pid, &call.reference) {
            self.down(
                &call.from.pid,
                &call.reference,
                Body::Term(Term::atom("noproc")),
            );
            return Ok(());
        }
        let pid = match item {
            Item::Pid(pid) => Some(pid.clone()),
            Item::Name(name, _) => self.whereis(name),
        };
        let body = Body::Encoded(Payload::of(message)?);
        if let Some(entry) = pid.and_then(|pid| self.entry(&pid)) {
            self.deliver_body(&entry, body);
        }
        Ok(())
    }

    /// Asks `peer` to spawn a process that runs `module:function(arguments)`, and monitors it.
    ///
    /// The closure `arguments` builds the arguments from the reference of the monitor. The process
    /// sends its output to `group_leader`.
    ///
    /// # Errors
    /// Fails if the peer is not connected, or if the arguments cannot be encoded.
    pub async fn open_spawn(
        &self,
        caller: &impl Caller,
        peer: &NodeName,
        (module, function): (&Atom, &Atom),
        group_leader: &Pid,
        arguments: impl FnOnce(&Reference) -> Vec<Term>,
    ) -> Result<OpenCall, SendError> {
        let from = self.entry_of(caller.pid());
        let reference = self.new_reference();
        let arguments = arguments(&reference);
        let arity = u8::try_from(arguments.len()).unwrap_or(u8::MAX);
        let arguments = Term::list(arguments);
        let node = peer.atom().clone();
        let connection = self.connection_on_demand(&node).await?;
        let call = self.begin(from, reference, None, node);
        let spawn = Spawn {
            reference: call.reference.clone(),
            from: call.from.pid.clone(),
            group_leader: group_leader.clone(),
            module: module.clone(),
            function: function.clone(),
            arity,
            link: false,
            monitor: true,
        };
        match connection {
            None => {
                if let Err(refusal) = self.spawn_here(spawn, arguments, |_| ()) {
                    self.call_not_spawned(&call.reference, refusal);
                }
            }
            Some(connection) if !connection.has(Flags::SPAWN) => {
                self.call_not_spawned(&call.reference, Atom::from_static("notsup"));
            }
            Some(connection) => {
                let control = Control::SpawnRequest(Box::new(spawn));
                connection
                    .signal_with_room(&control, Some(&arguments), When::Now)
                    .await?;
            }
        }
        Ok(call)
    }

    /// Returns the entry of a caller. If its process has ended, the call can still be made, and ends with its future.
    fn entry_of(&self, pid: &Pid) -> Arc<Entry> {
        self.entry(pid).unwrap_or_else(|| self.caller().clone())
    }

    /// Returns the connection to `node`, or `None` if `node` is this node.
    pub(super) fn connection_to(&self, node: &Atom) -> Result<Option<Arc<Connection>>, SendError> {
        if node == self.name().atom() {
            return Ok(None);
        }
        match self.connection(node) {
            Some(connection) => Ok(Some(connection)),
            None => Err(SendError::NotConnected(node.clone())),
        }
    }

    fn begin(
        &self,
        from: Arc<Entry>,
        reference: Reference,
        monitored: Option<Item>,
        node: Atom,
    ) -> OpenCall {
        let (sender, end) = oneshot::channel();
        let handle = Handle::Call {
            from: from.clone(),
            node,
            end: sender,
        };
        if let Some(number) = number(&reference) {
            from.open_calls.fetch_add(1, Ordering::Relaxed);
            self.0.handles.insert(number, handle);
        }
        OpenCall {
            runtime: self.clone(),
            from,
            reference,
            monitored,
            end,
        }
    }

    /// Ends the call `reference`. Returns `end` if there is no such call.
    fn end_call(&self, reference: &Reference, end: CallEnd) -> Result<(), CallEnd> {
        let call = self
            .own_number(reference)
            .and_then(|number| self.0.handles.take_call(number));
        let Some((from, sender)) = call else {
            return Err(end);
        };
        from.open_calls.fetch_sub(1, Ordering::Relaxed);
        // Ignore a failure to send: the caller may just have stopped waiting.
        let _ = sender.send(end);
        Ok(())
    }

    /// Delivers a message that was sent to `alias`.
    pub(super) fn message_by_alias(&self, alias: &Reference, body: Body, priority: bool) {
        let Some(number) = self.own_number(alias) else {
            return;
        };
        if let Some((from, sender)) = self.0.handles.take_call(number) {
            from.open_calls.fetch_sub(1, Ordering::Relaxed);
            if let Some((_, answer)) = tagged(&body) {
                let _ = sender.send(CallEnd::Answer(answer));
            }
            return;
        }
        if let Some(owner) = self.0.handles.alias_for_message(number) {
            let entry = owner.entry;
            if owner.mode == AliasMode::Reply {
                entry
                    .lock()
                    .untie()
                    .map(|ties| ties.aliases.remove(&number));
                self.demonitor(&entry, alias);
            }
            let priority = Priority::when(priority && owner.priority);
            self.deliver_to(&entry, priority, body);
        }
    }

    /// Handles a message to a pid that has open calls: servers that do not know aliases send their answers to the pid. Returns the
    /// message if it is not an answer.
    pub(super) fn answer_by_pid(&self, body: Body) -> Option<Body> {
        let Some((reference, answer)) = tagged(&body) else {
            return Some(body);
        };
        match self.end_call(&reference, CallEnd::Answer(answer)) {
            Ok(()) => None,
            Err(_) => Some(body),
        }
    }

    /// Handles the signal for a `DOWN` message: it ends a call, or else is delivered to the process `to`.
    pub(in crate::runtime) fn down(&self, to: &Pid, reference: &Reference, reason: Body) {
        // Deliver `DOWN` only if the process still has this monitor. Otherwise the reason is the
        // result of a call whose caller has given up. It may be large, so drop it without decoding
        // it.
        if let Err(CallEnd::Down(reason)) = self.end_call(reference, CallEnd::Down(reason))
            && let Some(entry) = self.entry(to)
            && entry.lock().ties().monitors.contains_key(reference)
        {
            self.monitor_fired(&entry, reference, reason);
        }
    }

    /// Ends a call for which the peer did not spawn a process.
    pub(super) fn call_not_spawned(&self, reference: &Reference, error: Atom) {
        // Ignore an error: it means that the caller has stopped waiting for this call.
        let _ = self.end_call(reference, CallEnd::NotSpawned(error));
    }

    /// Ends all calls and spawn requests to `node`, whose connection has ended.
    pub(in crate::runtime) fn end_calls_of(&self, node: &Atom) {
        for handle in self.0.handles.waiting_for(node) {
            match handle {
                Handle::Call { from, end, .. } => {
                    from.open_calls.fetch_sub(1, Ordering::Relaxed);
                    let _ = end.send(CallEnd::NoConnection);
                }
                Handle::Spawn(spawning) => {
                    let _ = spawning.reply.send(Err(NotSpawned::NoConnection));
                }
                Handle::Alias(_) => {}
            }
        }
    }

    /// Returns the [`number`] of a reference that this runtime has made. `None` for all others.
    pub(super) fn own_number(&self, reference: &Reference) -> Option<u64> {
        let own =
            reference.creation == self.0.settings.creation && reference.node == *self.name().atom();
        number(reference).filter(|_| own)
    }
}

/// Returns the control message for a call.
fn message_to(from: &Pid, item: &Item) -> Control {
    match item {
        Item::Pid(to) => Control::SendSender {
            from: from.clone(),
            to: to.clone(),
        },
        Item::Name(name, _) => Control::RegSend {
            from: from.clone(),
            to: name.clone(),
        },
    }
}

/// Returns the reference in the tag of `{Tag, Answer}`, and the answer, which is not decoded.
fn tagged(body: &Body) -> Option<(Reference, Body)> {
    match body {
        Body::Term(term) => match term.as_tuple()? {
            [tag, answer] => Some((reference_of(tag)?, Body::Term(answer.clone()))),
            _ => None,
        },
        Body::Encoded(payload) => {
            let bytes: Bytes = payload.bytes();
            let mut fields = Fields::new(&bytes);
            if fields.tuple()? != 2 {
                return None;
            }
            let (reference, answer) = match alias_or_reference(&mut fields) {
                Some(reference) => (reference, bytes.slice(fields.position()..)),
                // The tag is not in one of the common encodings, so read it with the full decoder.
                None => {
                    let mut decoder = Decoder::new(bytes.slice(PAIR..));
                    let tag = decoder.term().ok()?;
                    (reference_of(&tag)?, decoder.remaining())
                }
            };
            Some((reference, Body::Encoded(Payload::from(answer))))
        }
    }
}

/// How many bytes precede the elements of a tuple of two.
const PAIR: usize = 2;

/// Reads the tag of a call, `[alias|Ref]` or `Ref`, without decoding it into a term.
pub(super) fn alias_or_reference(fields: &mut Fields<'_>) -> Option<Reference> {
    let mut ahead = fields.clone();
    if ahead.cons().is_some() {
        ahead.word("alias")?;
        *fields = ahead;
    }
    fields.reference()
}

/// Returns the reference in the tag of a call, `[alias|Ref]` or `Ref`.
pub(super) fn reference_of(tag: &Term) -> Option<Reference> {
    match tag {
        Term::Ref(reference) => Some(reference.clone()),
        Term::Improper(list) => match list.as_slice() {
            [head, Term::Ref(alias)] if head.as_atom() == Some("alias") => Some(alias.clone()),
            _ => None,
        },
        _ => None,
    }
}
