//! What a BEAM asks of a supervisor by the functions of `supervisor`, and the answers.

use super::children::{Child, ChildCounts, ChildRef, ChildState, Children};
use super::error::SupervisorError;
use super::spec::{ChildSpec, Restart};
use crate::term::{Pid, Term};

/// The answer to `start_child`.
const NO_FUNCTIONS: &str = "the children of a Rust supervisor are Rust functions, which a child specification cannot name; start them in Rust";

pub(super) enum Request {
    WhichChildren,
    CountChildren,
    WhichChild(ChildRef),
    GetChildspec(ChildRef),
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
            "which_child" => Request::WhichChild,
            "get_childspec" => Request::GetChildspec,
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

/// `{ok, Answer}` or `{error, Reason}`.
pub(super) fn found(result: Result<Term, SupervisorError>) -> Term {
    match result {
        Ok(answer) => Term::tuple([Term::atom("ok"), answer]),
        Err(refused) => error(refused.reason()),
    }
}

/// A list of what [`described`] returns.
pub(super) fn listed(children: &Children) -> Term {
    Term::list(children.which().map(|child| described(children, child)))
}

/// `{Id | undefined, Pid | restarting | undefined, worker | supervisor, Modules}`.
pub(super) fn described(children: &Children, child: Child) -> Term {
    let id = match children.is_simple() {
        true => Term::atom("undefined"),
        false => Term::Atom(child.id),
    };
    let process = match child.state {
        ChildState::Running(pid) => Term::Pid(pid),
        ChildState::Restarting => Term::atom("restarting"),
        ChildState::Ended => Term::atom("undefined"),
    };
    Term::tuple([id, process, kind(child.is_supervisor), Term::nil()])
}

fn kind(is_supervisor: bool) -> Term {
    Term::atom(if is_supervisor {
        "supervisor"
    } else {
        "worker"
    })
}

/// The map of `supervisor:get_childspec/2`. Its `start` is `undefined`, because no MFA names it.
pub(super) fn specified(spec: &ChildSpec) -> Term {
    let restart = match spec.restart {
        Restart::Permanent => "permanent",
        Restart::Transient => "transient",
        Restart::Temporary => "temporary",
    };
    let shutdown = match i64::try_from(spec.shutdown.as_millis()) {
        Ok(0) => Term::atom("brutal_kill"),
        Ok(milliseconds) => Term::from(milliseconds),
        Err(_) => Term::atom("infinity"),
    };
    let pairs = [
        ("id", Term::Atom(spec.id.clone())),
        ("start", Term::atom("undefined")),
        ("restart", Term::atom(restart)),
        ("significant", Term::from(spec.significant)),
        ("shutdown", shutdown),
        ("type", kind(spec.is_supervisor)),
        ("modules", Term::nil()),
    ];
    Term::Map(
        pairs
            .map(|(key, value)| (Term::atom(key), value))
            .into_iter()
            .collect(),
    )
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
