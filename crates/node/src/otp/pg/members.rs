//! Groups and their members, as one node has them.

use std::collections::HashMap;
use std::mem;

use crate::term::{Pid, Term};

/// The members of each group. As in `pg`, a process is a member as often as it has joined. No group is empty: the scope of an
/// OTP 25 or 27 may end after it has got an empty group.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Members(HashMap<Term, Vec<Pid>>);

impl Members {
    pub(super) fn of(&self, group: &Term) -> &[Pid] {
        self.0.get(group).map_or(&[], Vec::as_slice)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Term, &Vec<Pid>)> {
        self.0.iter()
    }

    pub(super) fn add(&mut self, group: &Term, pids: &[Pid]) {
        if !pids.is_empty() {
            let members = self.0.entry(group.clone()).or_default();
            members.extend_from_slice(pids);
        }
    }

    /// Removes each of `pids` once, and returns those that were members.
    pub(super) fn remove(&mut self, group: &Term, pids: &[Pid]) -> Vec<Pid> {
        let Some(members) = self.0.get_mut(group) else {
            return Vec::new();
        };
        let (removed, left) = split(mem::take(members), pids);
        *members = left;
        if members.is_empty() {
            self.0.remove(group);
        }
        removed
    }

    /// Returns for each group in which `self` and `new` differ the members that only `new` has, and those that only `self` has.
    pub(super) fn changes(&self, new: &Members) -> Vec<Change> {
        let gone = self.0.keys().filter(|group| !new.0.contains_key(*group));
        let groups = gone.chain(new.0.keys());
        let changes = groups.map(|group| {
            let (before, after) = (self.of(group), new.of(group));
            Change {
                group: group.clone(),
                joined: split(after.to_vec(), before).1,
                left: split(before.to_vec(), after).1,
            }
        });
        changes.filter(|change| !change.is_empty()).collect()
    }
}

impl FromIterator<(Term, Vec<Pid>)> for Members {
    fn from_iter<I: IntoIterator<Item = (Term, Vec<Pid>)>>(groups: I) -> Members {
        let mut members = Members::default();
        for (group, pids) in groups {
            members.add(&group, &pids);
        }
        members
    }
}

/// The processes that joined one group, and those that left it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Change {
    pub(super) group: Term,
    pub(super) joined: Vec<Pid>,
    pub(super) left: Vec<Pid>,
}

impl Change {
    fn is_empty(&self) -> bool {
        self.joined.is_empty() && self.left.is_empty()
    }
}

/// Takes each of `taken` once out of `pids`. Returns those that were found, and the rest.
fn split(pids: Vec<Pid>, taken: &[Pid]) -> (Vec<Pid>, Vec<Pid>) {
    let mut counts: HashMap<&Pid, usize> = HashMap::new();
    for pid in taken {
        *counts.entry(pid).or_default() += 1;
    }
    pids.into_iter().partition(|pid| match counts.get_mut(pid) {
        Some(count) if *count > 0 => {
            *count -= 1;
            true
        }
        _ => false,
    })
}
