//! What a node needs to start and stop in order: its phase, its running calls, and its roots.
//!
//! A root is a server or supervisor without a parent.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tokio::sync::watch;

use super::budget::RunningCall;
use super::process::Process;
use crate::lock::Lock;
use crate::runtime::Runtime;
use crate::term::{Pid, Term};

/// The phase of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Phase {
    /// A supervised program has not reported that it is ready.
    Starting,
    #[default]
    Serving,
    /// Running calls finish, and new ones are refused.
    Stopping,
}

#[derive(Debug, Default)]
pub(crate) struct Lifecycle {
    phase: watch::Sender<Phase>,
    calls: RunningCall,
    /// By the number of the pid, and so in the order of their starts.
    roots: Mutex<BTreeMap<(u32, u32), Root>>,
    /// The name and the exit reason of the first essential root that crashed.
    crash: watch::Sender<Option<(String, Term)>>,
}

#[derive(Debug)]
struct Root {
    pid: Pid,
    name: String,
    /// Whether it was started before the program was ready.
    is_essential: bool,
}

impl Runtime {
    pub(crate) fn phase(&self) -> Phase {
        *self.0.lifecycle.phase.borrow()
    }

    pub(crate) fn set_phase(&self, phase: Phase) {
        self.0.lifecycle.phase.send_replace(phase);
    }

    /// Waits until the phase is not [`Phase::Starting`].
    pub(crate) async fn started(&self) {
        let mut phase = self.0.lifecycle.phase.subscribe();
        // `wait_for` cannot fail, because `self` owns the sending half of the channel.
        let _ = phase.wait_for(|phase| *phase != Phase::Starting).await;
    }

    pub(crate) fn begin_call(&self) -> RunningCall {
        self.0.lifecycle.calls.clone()
    }

    pub(crate) fn running_calls(&self) -> usize {
        Arc::strong_count(&self.0.lifecycle.calls.0) - 1
    }

    /// Returns the pids and names of the roots, the oldest first.
    pub(crate) fn roots(&self) -> Vec<(Pid, String)> {
        let roots = self.0.lifecycle.roots.lock().unpoisoned();
        let named = |root: &Root| (root.pid.clone(), root.name.clone());
        roots.values().map(named).collect()
    }

    /// Notes that the process `pid` exits. Does nothing unless it is a root.
    pub(crate) fn root_exited(&self, pid: &Pid, crash: Option<Term>) {
        let lifecycle = &self.0.lifecycle;
        let mut roots = lifecycle.roots.lock().unpoisoned();
        let root = roots.remove(&(pid.serial, pid.id));
        if let Some((root, reason)) = root.filter(|root| root.is_essential).zip(crash) {
            lifecycle.crash.send_modify(|first| {
                first.get_or_insert((root.name, reason));
            });
        }
    }

    /// Waits until an essential root has crashed, and returns its name and its exit reason.
    pub(crate) async fn root_crash(&self) -> (String, Term) {
        let mut crash = self.0.lifecycle.crash.subscribe();
        loop {
            if let Some(crash) = crash.borrow_and_update().clone() {
                return crash;
            }
            // `changed` cannot fail, because `self` owns the sending half of the channel.
            let _ = crash.changed().await;
        }
    }
}

impl Process {
    /// Makes this process a root. It must handle the system message `terminate`.
    pub(crate) fn become_root(&self, name: &str) {
        let root = Root {
            pid: self.pid().clone(),
            name: name.to_owned(),
            is_essential: self.runtime.phase() == Phase::Starting,
        };
        self.entry.lock().is_root = true;
        let mut roots = self.runtime.0.lifecycle.roots.lock().unpoisoned();
        roots.insert((root.pid.serial, root.pid.id), root);
    }

    /// Counts this process as a running call until its exit signals are sent.
    pub(crate) fn count_as_call(&self) {
        self.entry.lock().tie().call = Some(self.runtime.begin_call());
    }

    /// Returns whether this process was spawned with a link or a monitor, and has neither now.
    /// `erpc` removes its monitor when a call times out, and so does the exit of its caller.
    pub(crate) fn is_abandoned(&self) -> bool {
        let state = self.entry.lock();
        let ties = state.ties();
        state.was_awaited && ties.monitored_by.is_empty() && ties.links.is_empty()
    }
}
