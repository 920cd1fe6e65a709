//! Supervision trees, as the links and parents of processes show them.

use serde::{Deserialize, Serialize};

use super::name::{ProcessRef, process_ref};
use super::{Probe, ProbeError, request};
use crate::term::{Atom, Term};

/// A process in a supervision tree. See [`Probe::supervision_trees`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Supervised {
    /// Which process it is.
    pub process: ProcessRef,
    /// 0 for a root, 1 for its children, and so on.
    pub depth: usize,
    /// The OTP application that the tree belongs to. It is set only for a root.
    pub application: Option<String>,
    /// Whether it is a supervisor.
    pub is_supervisor: bool,
    /// The number of its running children, including those that are not listed.
    pub children: u64,
    /// The bytes of its heap, stack and mailbox.
    pub memory: u64,
    /// The number of messages in its mailbox.
    pub message_queue_len: u64,
}

/// What `script/supervisors.erl` sends.
#[derive(Deserialize)]
struct Described {
    id: Term,
    name: Option<Term>,
    depth: usize,
    application: Option<Atom>,
    is_supervisor: bool,
    children: u64,
    memory: u64,
    message_queue_len: u64,
}

impl Probe {
    /// Returns the processes of all supervision trees, each before its children.
    ///
    /// The probe does not call the supervisors, so this works even if one is stuck. As a result, it
    /// cannot report child ids, stopped children, or children that another process has spawned. It
    /// lists at most 100 children for each supervisor, and no further children after 5,000
    /// processes.
    ///
    /// # Errors
    /// See [`Probe`].
    pub async fn supervision_trees(&mut self) -> Result<Vec<Supervised>, ProbeError> {
        self.ask(Term::atom("trees")).await.map(supervised)
    }

    /// Like [`Probe::supervision_trees`], but returns only the tree below `root`, a process on the
    /// inspected node.
    ///
    /// # Errors
    /// See [`Probe::process`].
    pub async fn supervision_tree(
        &mut self,
        root: impl Into<Term>,
    ) -> Result<Vec<Supervised>, ProbeError> {
        self.ask(request("tree", root.into())).await.map(supervised)
    }
}

fn supervised(all: Vec<Described>) -> Vec<Supervised> {
    let one = |it: Described| Supervised {
        process: process_ref(&it.id, it.name.as_ref()),
        depth: it.depth,
        application: it.application.map(|name| name.as_str().to_owned()),
        is_supervisor: it.is_supervisor,
        children: it.children,
        memory: it.memory,
        message_queue_len: it.message_queue_len,
    };
    all.into_iter().map(one).collect()
}
