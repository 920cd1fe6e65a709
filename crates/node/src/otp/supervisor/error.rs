//! The errors of supervisors.

use crate::term::{Atom, Pid, Term};

/// The error returned when a supervisor fails to start, usually because one of its children did.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[error("the child {child} was not started: {}", .reason.to_elixir().without_captures())]
pub struct ChildError {
    /// The id of the child that failed. It is the supervisor's name if that name was taken, and
    /// `supervisor` if the supervisor was killed while starting.
    pub child: Atom,
    /// The reason for the failure.
    pub reason: Term,
}

/// Why a supervisor refused a request, or could not fulfil it.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum SupervisorError {
    /// The supervisor has ended.
    #[error("noproc: the supervisor has exited")]
    NoProcess,
    /// A child with this id is already running, with the given pid.
    #[error("already_started: a child with this id runs as {}", Term::Pid(.0.clone()).to_elixir())]
    AlreadyStarted(Pid),
    /// There is a child with this id that does not run. Restart or delete it.
    #[error("already_present: a child with this id has exited; restart or delete it")]
    AlreadyPresent,
    /// There is no such child.
    #[error("not_found: there is no such child")]
    NotFound,
    /// The child runs. Terminate it first.
    #[error("running: the child is running; terminate it first")]
    Running,
    /// The child is about to be started again. Terminate it first.
    #[error("restarting: the child is about to be restarted; terminate it first")]
    Restarting,
    /// The operation is not supported with
    /// [`Strategy::SimpleOneForOne`](super::Strategy::SimpleOneForOne), whose children are
    /// identified only by pid, and are removed when they stop.
    #[error(
        "simple_one_for_one: children of this supervisor have no ids, and are forgotten when they \
         exit"
    )]
    SimpleOneForOne,
    /// A significant child must not be permanent, and needs a supervisor with an [`AutoShutdown`](super::AutoShutdown).
    #[error(
        "bad_combination: a significant child must be transient or temporary, and its supervisor needs auto_shutdown"
    )]
    Significant,
    /// The child did not start, for this reason.
    #[error("the child was not started: {}", .0.to_elixir().without_captures())]
    NotStarted(Term),
}

impl SupervisorError {
    /// The reason in the `{error, Reason}` of `supervisor`.
    pub(super) fn reason(&self) -> Term {
        Term::atom(match self {
            SupervisorError::NoProcess => "noproc",
            SupervisorError::AlreadyStarted(pid) => {
                return Term::tuple([Term::atom("already_started"), Term::Pid(pid.clone())]);
            }
            SupervisorError::AlreadyPresent => "already_present",
            SupervisorError::NotFound => "not_found",
            SupervisorError::Running => "running",
            SupervisorError::Restarting => "restarting",
            SupervisorError::SimpleOneForOne => "simple_one_for_one",
            SupervisorError::Significant => "bad_combination",
            SupervisorError::NotStarted(reason) => return reason.clone(),
        })
    }
}
