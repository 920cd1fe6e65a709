//! The senders of calls: processes, and callers that are not processes.

use std::sync::Arc;

use super::entry::Entry;
use super::process::Process;
use crate::runtime::Runtime;
use crate::term::Pid;

/// The sender of a call.
///
/// A [`Process`] calls under its own pid. Code outside a process passes the [`Runtime`], which uses
/// one shared pid for all such callers.
pub trait Caller: Sync {
    /// Returns the runtime that sends the call.
    fn runtime(&self) -> &Runtime;
    /// Returns the pid of the caller, as the other side sees it.
    fn pid(&self) -> &Pid;
}

impl Caller for Runtime {
    fn runtime(&self) -> &Runtime {
        self
    }

    fn pid(&self) -> &Pid {
        &self.caller().pid
    }
}

impl Caller for Process {
    fn runtime(&self) -> &Runtime {
        Process::runtime(self)
    }

    fn pid(&self) -> &Pid {
        Process::pid(self)
    }
}

impl Runtime {
    /// Returns the entry for callers that are not processes. It receives only answers.
    pub(in crate::runtime) fn caller(&self) -> &Arc<Entry> {
        self.0.caller.get_or_init(|| {
            let entry = Arc::new(Entry::for_calls(self.new_pid()));
            entry.lock().is_internal = true;
            self.add(&entry);
            entry
        })
    }
}
