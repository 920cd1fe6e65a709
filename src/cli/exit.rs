//! The statuses a command ends with.

use std::process::ExitCode;

/// How a command ended, in the order of the statuses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Exit {
    /// Done, or ended by a signal that asks it to leave.
    Done,
    /// The node could not start: a port, an address or a name cannot be had.
    NotStarted,
    /// `doctor` or `inspect` has a finding.
    Findings,
    /// The command line, the environment or a file holds something that cannot be used.
    Usage,
    /// The peer's host has no address.
    Unresolved,
    /// No EPMD answers there.
    EpmdDown,
    /// EPMD knows no such node.
    NameUnknown,
    /// The node does not take us: its port is closed, or it says no. Or another node has our name.
    Refused,
    /// The cookies differ.
    Cookie,
    /// The node cannot do what we need, or does not want what we can.
    Flags,
    /// `--timeout` passed, or the node was silent for too long.
    Timeout,
    /// The node was reached, and what was asked of it failed there.
    Remote,
    /// The connection ended before the answer came.
    Lost,
    /// The output could not be written, because the disk is full for example.
    Unwritten,
}

impl Exit {
    /// The status of the process.
    pub(crate) fn status(self) -> u8 {
        match self {
            Exit::Done => 0,
            Exit::NotStarted | Exit::Findings => 1,
            Exit::Usage => 2,
            Exit::Unresolved => 10,
            Exit::EpmdDown => 11,
            Exit::NameUnknown => 12,
            Exit::Refused => 13,
            Exit::Cookie => 14,
            Exit::Flags => 15,
            Exit::Timeout => 16,
            Exit::Remote => 17,
            Exit::Lost => 18,
            Exit::Unwritten => 19,
        }
    }

    /// The same for programs.
    pub(crate) fn kind(self) -> &'static str {
        match self {
            Exit::Done => "done",
            Exit::NotStarted => "not_started",
            Exit::Findings => "findings",
            Exit::Usage => "usage",
            Exit::Unresolved => "host_not_resolved",
            Exit::EpmdDown => "epmd_down",
            Exit::NameUnknown => "name_unknown",
            Exit::Refused => "refused",
            Exit::Cookie => "cookie_mismatch",
            Exit::Flags => "flags_rejected",
            Exit::Timeout => "timeout",
            Exit::Remote => "remote_failed",
            Exit::Lost => "connection_lost",
            Exit::Unwritten => "output_not_written",
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(exit.status())
    }
}
