//! The uses of the references that this node has made: aliases, calls that wait for an answer, and spawn requests.

use std::sync::{Arc, Mutex, MutexGuard};

use foldhash::HashMap;
use tokio::sync::oneshot;

use super::entry::Entry;
use super::message::Body;
use super::shrink;
use crate::lock::Lock;
use crate::term::{Atom, Pid, Reference};

/// Determines when a process alias is deactivated automatically.
///
/// An alias is a reference that works as a temporary address of a process. In every mode,
/// [`Process::unalias`](crate::runtime::Process::unalias) deactivates it. See "Process Aliases" in
/// the Erlang Reference Manual, and the modes of `erlang:monitor/3`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum AliasMode {
    /// The alias stays active until its process exits (`explicit_unalias`).
    Explicit,
    /// The alias is also deactivated when its monitor fires or is removed (`demonitor`).
    Demonitor,
    /// Like `Demonitor`, but the first message to the alias also deactivates it and removes its
    /// monitor (`reply_demonitor`, `reply`).
    Reply,
}

/// How a call ended.
#[derive(Debug)]
pub enum CallEnd {
    /// The answer: the second element of `{Tag, Answer}`.
    Answer(Body),
    /// The process that was called has ended, or did not exist, for this reason. If a process was spawned for the call, its exit
    /// reason contains the result.
    Down(Body),
    /// The peer did not spawn the process, for this reason.
    NotSpawned(Atom),
    /// The connection to the peer ended.
    NoConnection,
}

/// The use of one reference.
#[derive(Debug)]
pub(crate) enum Handle {
    Alias(Alias),
    /// A spawn request whose reply has not arrived.
    Spawn(Spawning),
    /// A call whose answer has not arrived.
    Call {
        /// The process that calls.
        from: Arc<Entry>,
        /// The node that was called. The call ends if its connection does.
        node: Atom,
        end: oneshot::Sender<CallEnd>,
    },
}

/// An alias of a process.
#[derive(Debug, Clone)]
pub(crate) struct Alias {
    pub(crate) entry: Arc<Entry>,
    pub(crate) mode: AliasMode,
    /// Whether messages that are sent to it with priority come before others.
    pub(crate) priority: bool,
}

/// A process that waits for a SPAWN_REPLY.
#[derive(Debug)]
pub(crate) struct Spawning {
    pub(crate) entry: Arc<Entry>,
    /// The node that spawns.
    pub(crate) node: Atom,
    /// The kind of alias that the monitor becomes.
    pub(crate) alias: Option<AliasMode>,
    pub(crate) reply: oneshot::Sender<Result<Pid, NotSpawned>>,
}

/// Why a peer did not spawn a process.
#[derive(Debug)]
pub(crate) enum NotSpawned {
    /// The peer refused, for this reason.
    Refused(Atom),
    NoConnection,
}

/// The uses of all references, by the [`number`] of the reference.
#[derive(Debug, Default)]
pub(crate) struct Handles(Mutex<HashMap<u64, Handle>>);

/// Returns the number from which [`Runtime::new_reference`](crate::runtime::Runtime::new_reference) made a reference.
pub(crate) fn number(reference: &Reference) -> Option<u64> {
    match *reference.words() {
        [low, high, 0] => Some(u64::from(low) | u64::from(high) << 18),
        _ => None,
    }
}

impl Handles {
    fn lock(&self) -> MutexGuard<'_, HashMap<u64, Handle>> {
        self.0.lock().unpoisoned()
    }

    pub(crate) fn insert(&self, number: u64, handle: Handle) {
        self.lock().insert(number, handle);
    }

    pub(crate) fn remove(&self, number: u64) -> Option<Handle> {
        let mut handles = self.lock();
        let removed = handles.remove(&number);
        shrink::map(&mut handles);
        removed
    }

    /// Returns the alias with this number.
    pub(crate) fn alias(&self, number: u64) -> Option<Alias> {
        match self.lock().get(&number)? {
            Handle::Alias(alias) => Some(alias.clone()),
            _ => None,
        }
    }

    /// Returns the alias with this number for a message that is sent to it. An alias for one reply ends thereby.
    pub(crate) fn alias_for_message(&self, number: u64) -> Option<Alias> {
        let alias = self.alias(number)?;
        match alias.mode {
            // Return the alias only if this call is the one that removes it. If two messages arrive
            // at the same time, only one of them is then delivered.
            AliasMode::Reply => self.remove(number).map(|_| alias),
            _ => Some(alias),
        }
    }

    /// Returns whether this number is that of an alias that ends with its monitor.
    pub(crate) fn ends_with_monitor(&self, number: u64) -> bool {
        match self.lock().get(&number) {
            Some(Handle::Alias(alias)) => alias.mode != AliasMode::Explicit,
            _ => false,
        }
    }

    /// Removes the call with this number, and returns its process and the sender for its answer.
    pub(crate) fn take_call(&self, number: u64) -> Option<(Arc<Entry>, oneshot::Sender<CallEnd>)> {
        let mut handles = self.lock();
        if !matches!(handles.get(&number)?, Handle::Call { .. }) {
            return None;
        }
        let call = handles.remove(&number);
        shrink::map(&mut handles);
        match call {
            Some(Handle::Call { from, end, .. }) => Some((from, end)),
            _ => None,
        }
    }

    /// Removes the spawn request with this number, and returns the process that waits for its reply.
    pub(crate) fn take_spawning(&self, number: u64) -> Option<Spawning> {
        let mut handles = self.lock();
        if !matches!(handles.get(&number)?, Handle::Spawn(_)) {
            return None;
        }
        match handles.remove(&number) {
            Some(Handle::Spawn(spawning)) => Some(spawning),
            _ => None,
        }
    }

    /// Removes and returns everything that waits for `node`, whose connection has ended.
    pub(crate) fn waiting_for(&self, node: &Atom) -> Vec<Handle> {
        let waits = |handle: &Handle| match handle {
            Handle::Call { node: waited, .. } => waited == node,
            Handle::Spawn(spawning) => spawning.node == *node,
            Handle::Alias(_) => false,
        };
        let mut handles = self.lock();
        let lost = handles.extract_if(|_, handle| waits(handle));
        lost.map(|(_, handle)| handle).collect()
    }
}
