//! The messages between scopes (docs/PROTOCOL.md, 5.3; `lib/kernel/src/pg.erl`).

use std::slice;

use super::members::{Change, Members};
use crate::term::{Map, Pid, Term};

/// The protocol that a scope speaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Version {
    /// All releases know it.
    Zero,
    /// Scopes of OTP 29 say that they know it. Older ones end at its messages.
    One,
}

/// A message from the scope of another node.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Message {
    /// It wants to know our members, and each later change.
    Discover(Pid, Version),
    /// All members on its node.
    Members(Pid, Version, Members),
    /// Processes of its node have joined or left.
    Changes(Pid, Vec<Change>),
}

impl Message {
    /// Reads a message. `None` if it is not a message between scopes.
    pub(super) fn of(term: &Term) -> Option<Message> {
        Some(match term.as_tuple()? {
            [head, inner] if head.as_atom() == Some("$gen_cast") => {
                // Unwrap the cast only if it contains `sync` or `local_data`. That rules out a cast
                // inside a cast, so the recursion is only one level deep.
                let head = inner.as_tuple()?.first()?;
                return match head.as_atom()? {
                    "sync" | "local_data" => Message::of(inner),
                    _ => None,
                };
            }
            [head, Term::Pid(scope)] if head.as_atom() == Some("discover") => {
                Message::Discover(scope.clone(), Version::Zero)
            }
            [head, Term::Pid(scope), Term::Int(version)] if head.as_atom() == Some("discover") => {
                let version = if *version > 0 {
                    Version::One
                } else {
                    Version::Zero
                };
                Message::Discover(scope.clone(), version)
            }
            [head, Term::Pid(scope), Term::List(groups)] if head.as_atom() == Some("sync") => {
                let groups = groups.iter().map(|pair| match pair.as_tuple()? {
                    [group, pids] => Some((group.clone(), pids_of(pids)?)),
                    _ => None,
                });
                Message::Members(scope.clone(), Version::Zero, groups.collect::<Option<_>>()?)
            }
            [head, Term::Pid(scope), _, Term::Map(groups)]
                if head.as_atom() == Some("local_data") =>
            {
                let groups = groups.iter();
                let groups = groups.map(|(group, pids)| Some((group.clone(), pids_of(pids)?)));
                Message::Members(scope.clone(), Version::One, groups.collect::<Option<_>>()?)
            }
            [head, Term::Pid(scope), group, pids] if head.as_atom() == Some("join") => {
                let change = Change {
                    group: group.clone(),
                    joined: pids_of(pids)?,
                    left: Vec::new(),
                };
                Message::Changes(scope.clone(), vec![change])
            }
            [head, Term::Pid(scope), pids, Term::List(groups)]
                if head.as_atom() == Some("leave") =>
            {
                let left = pids_of(pids)?;
                let changes = groups.iter().map(|group| Change {
                    group: group.clone(),
                    joined: Vec::new(),
                    left: left.clone(),
                });
                Message::Changes(scope.clone(), changes.collect())
            }
            [head, Term::Pid(scope), Term::List(changes)] if head.as_atom() == Some("update") => {
                let changes = changes.iter().map(|change| match change.as_tuple()? {
                    [group, joined, left] => Some(Change {
                        group: group.clone(),
                        joined: pids_of(joined)?,
                        left: pids_of(left)?,
                    }),
                    _ => None,
                });
                Message::Changes(scope.clone(), changes.collect::<Option<_>>()?)
            }
            _ => return None,
        })
    }
}

/// A pid, or a list of pids.
fn pids_of(term: &Term) -> Option<Vec<Pid>> {
    match term {
        Term::Pid(pid) => Some(vec![pid.clone()]),
        Term::List(pids) => pids.iter().map(|pid| pid.as_pid().cloned()).collect(),
        _ => None,
    }
}

fn pids(pids: &[Pid]) -> Term {
    Term::list(pids.iter().cloned().map(Term::Pid))
}

fn tagged<const N: usize>(tag: &'static str, own: &Pid, rest: [Term; N]) -> Term {
    let head = [Term::atom(tag), Term::Pid(own.clone())];
    Term::tuple(head.into_iter().chain(rest))
}

pub(super) fn discover(own: &Pid, version: Version) -> Term {
    match version {
        Version::Zero => tagged("discover", own, []),
        Version::One => tagged("discover", own, [Term::from(1)]),
    }
}

/// All members on our node. This must be a cast.
pub(super) fn members(own: &Pid, version: Version, members: &Members) -> Term {
    let groups = members.iter();
    let message = match version {
        Version::Zero => {
            let groups = groups.map(|(group, of)| Term::tuple([group.clone(), pids(of)]));
            tagged("sync", own, [Term::list(groups)])
        }
        Version::One => {
            let groups: Map = groups
                .map(|(group, of)| (group.clone(), pids(of)))
                .collect();
            tagged("local_data", own, [Term::from(1), Term::Map(groups)])
        }
    };
    Term::tuple([Term::atom("$gen_cast"), message])
}

/// `pid`, a process of our node, has joined `group`.
pub(super) fn joined(own: &Pid, version: Version, group: &Term, pid: &Pid) -> Term {
    match version {
        Version::Zero => tagged("join", own, [group.clone(), Term::Pid(pid.clone())]),
        Version::One => {
            let change = [group.clone(), pids(slice::from_ref(pid)), Term::nil()];
            tagged("update", own, [Term::list([Term::tuple(change)])])
        }
    }
}

/// `pid`, a process of our node, has left `groups`: a group as often as it is there.
pub(super) fn left(own: &Pid, version: Version, pid: &Pid, groups: &[Term]) -> Term {
    let groups = groups.iter().cloned();
    match version {
        Version::Zero => {
            let groups = Term::list(groups);
            tagged("leave", own, [Term::Pid(pid.clone()), groups])
        }
        Version::One => {
            let pids = pids(slice::from_ref(pid));
            let changes = groups.map(|group| Term::tuple([group, Term::nil(), pids.clone()]));
            tagged("update", own, [Term::list(changes)])
        }
    }
}
