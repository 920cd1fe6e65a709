//! What a BEAM asks of a supervisor by the functions of `supervisor`, and the answers.

use super::children::{Child, ChildCounts, ChildRef, ChildState};
use super::error::SupervisorError;
use crate::term::{Pid, Term};

/// The answer to `start_child`.
const NO_FUNCTIONS: &str = "the children of a Rust supervisor are Rust functions, which a child specification cannot name; start them in Rust";

pub(super) enum Request {
    WhichChildren,
    CountChildren,
    TerminateChild(ChildRef),
    RestartChild(ChildRef),
    DeleteChild(ChildRef),
    /// It is not done, and this is the answer.
    Refused(Term),
}

impl Request {
    pub(super) fn of(request: &Term) -> Request {
        match request.as_atom() {
            Some("which_children") => return Request::WhichChildren,
            Some("count_children") => return Request::CountChildren,
            _ => {}
        }
        let notsup = Term::atom("notsup");
        let Some([Term::Atom(what), argument]) = request.as_tuple() else {
            return Request::Refused(error(notsup));
        };
        let make = match what.as_str() {
            "terminate_child" => Request::TerminateChild,
            "restart_child" => Request::RestartChild,
            "delete_child" => Request::DeleteChild,
            "start_child" => {
                let reason = Term::tuple([notsup, Term::from(NO_FUNCTIONS)]);
                return Request::Refused(error(reason));
            }
            _ => return Request::Refused(error(notsup)),
        };
        match argument {
            Term::Atom(id) => make(id.into()),
            Term::Pid(pid) => make(pid.into()),
            _ => Request::Refused(error(SupervisorError::NotFound.reason())),
        }
    }
}

fn error(reason: Term) -> Term {
    Term::tuple([Term::atom("error"), reason])
}

/// `ok`, `{ok, Pid}` or `{error, Reason}`.
pub(super) fn done(result: Result<Option<Pid>, SupervisorError>) -> Term {
    match result {
        Ok(None) => Term::atom("ok"),
        Ok(Some(pid)) => Term::tuple([Term::atom("ok"), Term::Pid(pid)]),
        Err(refused) => error(refused.reason()),
    }
}

/// `[{Id, Pid | restarting | undefined, worker | supervisor, Modules}]`.
pub(super) fn listed(children: impl Iterator<Item = Child>) -> Term {
    Term::list(children.map(|child| {
        let process = match child.state {
            ChildState::Running(pid) => Term::Pid(pid),
            ChildState::Restarting => Term::atom("restarting"),
            ChildState::Ended => Term::atom("undefined"),
        };
        let kind = if child.is_supervisor {
            "supervisor"
        } else {
            "worker"
        };
        Term::tuple([Term::Atom(child.id), process, Term::atom(kind), Term::nil()])
    }))
}

/// `[{specs, Number}, {active, Number}, {supervisors, Number}, {workers, Number}]`.
pub(super) fn counted(counts: &ChildCounts) -> Term {
    let counts = [
        ("specs", counts.specs),
        ("active", counts.active),
        ("supervisors", counts.supervisors),
        ("workers", counts.workers),
    ];
    Term::list(counts.map(|(name, count)| {
        let count = i64::try_from(count).unwrap_or(i64::MAX);
        Term::tuple([Term::atom(name), Term::from(count)])
    }))
}
