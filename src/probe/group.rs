//! Several processes, shown by one of them.

use serde::{Deserialize, Serialize};

use super::name::{ProcessRef, frame, is_behaviour, is_start, name, process_ref};
use super::sample;

/// Processes that have something in common.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Group {
    /// What they have in common, which is usually their initial call.
    pub name: String,
    /// The number of processes in the group. A large number is an estimate.
    pub count: u64,
    /// One process of the group.
    pub example: ProcessRef,
    /// The top stack frames of `example`.
    pub stack: Vec<String>,
    /// The innermost frame of the application's own code in `example`, which may lie below `stack`.
    ///
    /// That is the code of the OTP applications that no other one depends on, of those whose names
    /// begin with the same word, and of modules that belong to no application.
    #[serde(default)]
    pub application_frame: Option<String>,
    /// Whether `example` only waits in the loop of a server, so that its stack says nothing.
    #[serde(default)]
    pub is_idle: bool,
}

impl Group {
    pub(super) fn of(group: &sample::Group) -> Group {
        let example = &group.example;
        Group {
            name: name(&group.name),
            count: group.count,
            // Fall back to the group's name if the example has none, which happens if the process
            // has exited in the meantime.
            example: process_ref(&example.id, example.name.as_ref().or(Some(&group.name))),
            stack: group.stack.iter().map(frame).collect(),
            application_frame: group.own_frame.as_ref().map(frame),
            is_idle: !group.stack.is_empty()
                && group
                    .stack
                    .iter()
                    .all(|it| is_behaviour(it) || is_start(it)),
        }
    }
}
