//! What processes do, and which process each waits for.

use serde::{Deserialize, Serialize};

use super::name::{Frame, ProcessRef, frame, is_start, process_ref};
use super::{Probe, ProbeError};
use crate::term::{Atom, Term};

/// A process that waits for another one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Wait {
    /// The process that waits.
    pub caller: ProcessRef,
    /// What it waits for.
    pub kind: WaitKind,
    /// The process that it waits for. This is `None` if the caller monitors several processes and
    /// its stack does not tell which it is, or if the call was not followed to a distant node.
    pub callee: Option<ProcessRef>,
}

/// What a process waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum WaitKind {
    /// The reply of a GenServer or another behaviour.
    Call,
    /// The result of a function on another node.
    Rpc,
    /// The result of a `Task`.
    Task,
    /// The `init` of a process that it starts.
    Start,
}

impl Probe {
    /// Returns which processes are currently waiting for which other processes.
    ///
    /// The probe begins with the 100 callers that have the longest mailboxes, and follows their
    /// calls. It follows calls to other nodes over the inspected node's own connections, and stops
    /// after six round trips if those nodes are distant. A caller whose server is idle is omitted,
    /// because that server has deferred its reply.
    ///
    /// # Errors
    /// See [`Probe`].
    pub async fn waits(&mut self) -> Result<Vec<Wait>, ProbeError> {
        let activities: Activities = self.ask(Term::atom("all_waits")).await?;
        Ok(activities.waits())
    }
}

/// What `script/waits.erl` says about one process.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct Activity {
    pub(super) id: Term,
    pub(super) name: Option<Term>,
    /// Also `silent` if its node does not answer, and `unknown` if it has exited.
    pub(super) status: Atom,
    pub(super) stack: Vec<Frame>,
    /// The innermost frame of the application's own code.
    pub(super) own_frame: Option<Frame>,
    pub(super) message_queue_len: u64,
    pub(super) reductions: u64,
    pub(super) wait: Option<Waiting>,
    /// The process that spawned this one. The probe reads it only if `wait` is set.
    pub(super) parent: Option<Term>,
    /// Whether the process is known not to be a supervisor. It is false unless `wait` is set.
    #[serde(default)]
    pub(super) is_worker: bool,
    /// Whether the process's application is still starting. It is false unless `wait` is set.
    #[serde(default)]
    pub(super) is_booting: bool,
}

#[derive(Debug, Clone, PartialEq, Deserialize)]
pub(super) struct Waiting {
    pub(super) kind: WaitKind,
    pub(super) callee: Option<Term>,
    /// `None` unless a backtrace was needed to find the callee.
    pub(super) reference: Option<String>,
}

impl Activity {
    pub(super) fn to_ref(&self) -> ProcessRef {
        process_ref(&self.id, self.name.as_ref())
    }

    pub(super) fn frames(&self) -> Vec<String> {
        self.stack.iter().map(frame).collect()
    }

    pub(super) fn application_frame(&self) -> Option<String> {
        self.own_frame.as_ref().map(frame)
    }

    pub(super) fn is_ready(&self) -> bool {
        matches!(self.status.as_str(), "running" | "runnable")
    }

    pub(super) fn is_silent(&self) -> bool {
        self.status.as_str() == "silent"
    }

    /// Returns whether the process may have work to do. An idle server waits in its outermost loop
    /// or hibernates, and its mailbox is empty.
    pub(super) fn is_occupied(&self) -> bool {
        let depth = self.stack.iter().filter(|it| !is_start(it)).count();
        match self.status.as_str() {
            "unknown" => false,
            "waiting" => self.message_queue_len > 0 || depth > 1,
            _ => true,
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.status.as_str() == "waiting" && !self.is_occupied()
    }

    /// Returns whether the process has been in the same call since `earlier`.
    pub(super) fn is_in_call_since(&self, earlier: &Activity) -> bool {
        let Some(wait) = self.wait.as_ref().filter(|_| self.wait == earlier.wait) else {
            return false;
        };
        // Without the call's reference, assume that it is the same call if the process has done
        // almost no work. Allow a few reductions, because each of the probe's queries and each new
        // message costs a waiting process some.
        let messages = self
            .message_queue_len
            .saturating_sub(earlier.message_queue_len);
        let allowance = messages.saturating_add(10).saturating_mul(10);
        wait.reference.is_some() || self.reductions.saturating_sub(earlier.reductions) < allowance
    }
}

/// A snapshot of some processes: what each of them does, and which process it waits for.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(transparent)]
pub(super) struct Activities(pub(super) Vec<Activity>);

impl Activities {
    pub(super) fn get(&self, id: &Term) -> Option<&Activity> {
        self.0.iter().find(|activity| activity.id == *id)
    }

    /// Returns the process that `caller` waits for.
    pub(super) fn callee(&self, caller: &Activity) -> Option<&Activity> {
        self.get(caller.wait.as_ref()?.callee.as_ref()?)
    }

    pub(super) fn waits(&self) -> Vec<Wait> {
        let wait = |caller: &Activity| {
            Some(Wait {
                caller: caller.to_ref(),
                kind: caller.wait.as_ref()?.kind,
                callee: self.callee(caller).map(Activity::to_ref),
            })
        };
        self.0.iter().filter_map(wait).collect()
    }
}
