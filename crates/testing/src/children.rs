//! Notices the crashes of the processes that a test has started as children.
//!
//! Their supervisor prints a line for each abnormal exit (`scripts/boot.exs`). Unlike a monitor,
//! it also has the reason of a child that crashes at once.

use std::sync::Mutex;
use std::time::Duration;

use beamlink_wire::NodeName;
use beamlink_wire::lock::Lock;

use crate::error::{TestError, warn};
use crate::process::Lines;

#[derive(Debug)]
pub(crate) struct Child {
    pub(crate) node: NodeName,
    /// The child's pid, as its node prints it.
    pub(crate) pid: String,
    /// The Elixir code that specifies the child, and the place in the test that started it.
    pub(crate) description: String,
    /// Whether a crash of the child fails the test.
    pub(crate) is_linked: bool,
    /// The output of the child's node, in which the supervisor reports crashes.
    pub(crate) output: Lines,
    /// The number of lines at the start of `output` that need not be searched for the child's exit.
    pub(crate) seen: usize,
}

impl Child {
    fn exit_reason(&mut self) -> Option<String> {
        let (mark, count) = (
            format!("@@beamlink exited {} ", self.pid),
            self.output.count(),
        );
        let reason = |line: &str| Some(line.split_once(&mark)?.1.replace('\x1f', "\n"));
        let from = std::mem::replace(&mut self.seen, count);
        self.output.wait(from, Duration::ZERO, reason)
    }
}

/// The child processes that the test has started, except those whose crash has already been
/// handled.
#[derive(Debug, Default)]
pub(crate) struct Children(Mutex<Vec<Child>>);

impl Children {
    pub(crate) fn add(&self, child: Child) {
        self.0.lock().unpoisoned().push(child);
    }

    /// Stops watching the children on `node`, so that their crashes are not reported.
    pub(crate) fn forget(&self, node: &NodeName) {
        let mut children = self.0.lock().unpoisoned();
        children.retain(|child| child.node != *node);
    }

    /// Checks whether children have crashed, and reports each crash once. The crash of a linked
    /// child is returned as the error. The crash of another child is printed as a warning.
    pub(crate) fn check(&self) -> Result<(), TestError> {
        let mut result = Ok(());
        self.0.lock().unpoisoned().retain_mut(|child| {
            // Only one error can be returned, so keep the remaining linked children for the next
            // check.
            if child.is_linked && result.is_err() {
                return true;
            }
            let Some(reason) = child.exit_reason() else {
                return true;
            };
            let (node, description) = (child.node.clone(), child.description.clone());
            // Do not warn about an unlinked child that was killed. Tests kill processes on purpose,
            // and so does `global` when a partition heals.
            let is_killed = reason == "killed";
            let crash = TestError::ChildCrashed {
                node,
                child: description,
                reason,
            };
            if child.is_linked {
                result = Err(crash);
            } else if !is_killed {
                warn(&format!(
                    "{crash}\nUse `start_linked_child` if that must fail the test."
                ));
            }
            false
        });
        result
    }
}
