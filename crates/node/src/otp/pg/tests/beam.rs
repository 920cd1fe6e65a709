//! A scope that behaves as `lib/kernel/src/pg.erl` of OTP 25 and 27, or `data_publisher.erl` of OTP 29. It panics where the real
//! process would end.

use std::collections::HashMap;
use std::mem;

use super::cluster::To;
use crate::term::{Atom, Map, Pid, Term};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Release {
    Otp25,
    Otp27,
    Otp29,
}

type Groups = HashMap<Term, Vec<Pid>>;

#[derive(Debug)]
pub(super) struct BeamScope {
    release: Release,
    pub(super) own: Pid,
    local: Groups,
    /// The version that the peer speaks, and its members.
    remote: HashMap<Pid, (i64, Groups)>,
    /// The table: all members, and the local ones.
    table: HashMap<Term, (Vec<Pid>, Vec<Pid>)>,
    pub(super) sent: Vec<(To, Term)>,
}

/// `pids -- taken`
fn minus(mut pids: Vec<Pid>, taken: &[Pid]) -> Vec<Pid> {
    for pid in taken {
        if let Some(at) = pids.iter().position(|known| known == pid) {
            pids.remove(at);
        }
    }
    pids
}

fn pids(term: &Term) -> Vec<Pid> {
    match term {
        Term::Pid(pid) => vec![pid.clone()],
        _ => {
            let pids = term.as_list().expect("a list of pids").iter();
            pids.map(|pid| pid.as_pid().expect("a pid").clone())
                .collect()
        }
    }
}

fn list(pids: &[Pid]) -> Term {
    Term::list(pids.iter().cloned().map(Term::Pid))
}

fn tuple<const N: usize>(tag: &'static str, parts: [Term; N]) -> Term {
    Term::tuple([Term::atom(tag)].into_iter().chain(parts))
}

impl BeamScope {
    /// Starts the scope, which asks all `nodes`.
    pub(super) fn start(release: Release, own: Pid, nodes: &[Atom]) -> BeamScope {
        let mut scope = BeamScope {
            release,
            own,
            local: HashMap::new(),
            remote: HashMap::new(),
            table: HashMap::new(),
            sent: Vec::new(),
        };
        for node in nodes {
            scope.node_up(node);
        }
        scope
    }

    fn own(&self) -> Term {
        Term::Pid(self.own.clone())
    }

    fn discover(&self) -> Term {
        match self.release {
            Release::Otp29 => tuple("discover", [self.own(), Term::from(1)]),
            _ => tuple("discover", [self.own()]),
        }
    }

    pub(super) fn node_up(&mut self, node: &Atom) {
        let message = self.discover();
        self.sent.push((To::Name(node.clone()), message));
    }

    pub(super) fn members(&self, group: &Term) -> Vec<Pid> {
        let members = self.table.get(group).map(|(all, _)| all.clone());
        members.unwrap_or_default()
    }

    pub(super) fn join(&mut self, group: &Term, pid: &Pid) {
        self.local
            .entry(group.clone())
            .or_default()
            .push(pid.clone());
        let (all, local) = self.table.entry(group.clone()).or_default();
        all.push(pid.clone());
        local.push(pid.clone());
        let one = || list(std::slice::from_ref(pid));
        for (peer, (version, _)) in &self.remote {
            let message = match version {
                0 => tuple("join", [self.own(), group.clone(), one()]),
                _ => {
                    let change = Term::tuple([group.clone(), one(), Term::nil()]);
                    tuple("update", [self.own(), Term::list([change])])
                }
            };
            self.sent.push((To::Scope(peer.clone()), message));
        }
    }

    /// The process has left the groups, or has ended.
    pub(super) fn leave(&mut self, groups: &[Term], pid: &Pid) {
        let one = std::slice::from_ref(pid);
        for group in groups {
            let members = minus(self.local.remove(group).unwrap(), one);
            if !members.is_empty() {
                self.local.insert(group.clone(), members);
            }
            let (all, local) = self.table.remove(group).unwrap();
            let all = minus(all, one);
            if !all.is_empty() {
                self.table.insert(group.clone(), (all, minus(local, one)));
            }
        }
        for (peer, (version, _)) in &self.remote {
            let groups = groups.iter().cloned();
            let message = match version {
                0 => tuple(
                    "leave",
                    [self.own(), Term::Pid(pid.clone()), Term::list(groups)],
                ),
                _ => {
                    let changes = groups.map(|group| Term::tuple([group, Term::nil(), list(one)]));
                    tuple("update", [self.own(), Term::list(changes)])
                }
            };
            self.sent.push((To::Scope(peer.clone()), message));
        }
    }

    /// The `DOWN` of another scope: it has ended, or its node is not connected any more.
    pub(super) fn down(&mut self, scope: &Pid) {
        if let Some((_, groups)) = self.remote.remove(scope) {
            for (group, pids) in groups {
                self.remove_remote(&group, &pids);
            }
        }
    }

    pub(super) fn lost(&mut self, node: &Atom) {
        let scopes: Vec<Pid> = self.remote.keys().cloned().collect();
        for scope in scopes.iter().filter(|scope| scope.node == *node) {
            self.down(scope);
        }
    }

    fn remove_remote(&mut self, group: &Term, pids: &[Pid]) {
        if let Some((all, local)) = self.table.remove(group) {
            let all = minus(all, pids);
            if !all.is_empty() || (self.release != Release::Otp29 && !local.is_empty()) {
                self.table.insert(group.clone(), (all, local));
            }
        }
    }

    fn add_remote(&mut self, group: &Term, pids: Vec<Pid>) {
        self.table.entry(group.clone()).or_default().0.extend(pids);
    }

    pub(super) fn receive(&mut self, message: &Term) {
        let parts = message.as_tuple().expect("a tuple");
        let tag = parts[0].as_atom().expect("a tag");
        let scope = |at: usize| parts[at].as_pid().expect("a scope").clone();
        let is_new = self.release == Release::Otp29;
        match (tag, parts.len()) {
            ("$gen_cast", 2) => {
                let parts = parts[1].as_tuple().expect("a tuple");
                let groups = |term: &Term| -> Groups {
                    let pairs = term.as_list().expect("a list").iter();
                    let pairs = pairs.map(|pair| match pair.as_tuple() {
                        Some([group, members]) => (group.clone(), pids(members)),
                        _ => panic!("{pair:?}"),
                    });
                    pairs.collect()
                };
                match parts {
                    [tag, Term::Pid(scope), of] if tag.as_atom() == Some("sync") => {
                        self.sync(scope, 0, groups(of));
                    }
                    [tag, Term::Pid(scope), Term::Int(version), Term::Map(of)]
                        if is_new && tag.as_atom() == Some("local_data") =>
                    {
                        let pairs = of.iter();
                        let pairs = pairs.map(|(group, members)| (group.clone(), pids(members)));
                        self.sync(scope, *version, pairs.collect());
                    }
                    _ => panic!("{:?} ends at {message:?}", self.release),
                }
            }
            ("discover", 2) => self.discovered(scope(1), 0),
            ("discover", 3) if self.release != Release::Otp25 => {
                let version = parts[2].as_int().unwrap();
                self.discovered(scope(1), if is_new { version } else { 0 });
            }
            ("join", 4) => {
                if let Some((_, groups)) = self.remote.get_mut(&scope(1)) {
                    let joined = pids(&parts[3]);
                    let group = &parts[2];
                    let members = groups.entry(group.clone()).or_default();
                    members.extend(joined.clone());
                    self.add_remote(group, joined);
                }
            }
            ("leave", 4) => {
                for group in parts[3].as_list().expect("groups") {
                    self.left(&scope(1), group, &pids(&parts[2]));
                }
            }
            ("update", 3) if is_new => {
                for change in parts[2].as_list().expect("changes") {
                    let Some([group, joined, left]) = change.as_tuple() else {
                        panic!("{change:?}");
                    };
                    if let Some((_, groups)) = self.remote.get_mut(&scope(1)) {
                        let joined = pids(joined);
                        let members = groups.entry(group.clone()).or_default();
                        members.extend(joined.clone());
                        self.add_remote(group, joined);
                        self.left(&scope(1), group, &pids(left));
                    }
                }
            }
            _ => panic!("{:?} ends at {message:?}", self.release),
        }
    }

    fn left(&mut self, scope: &Pid, group: &Term, left: &[Pid]) {
        let Some((_, groups)) = self.remote.get_mut(scope) else {
            return;
        };
        match groups.remove(group) {
            Some(members) => {
                let members = minus(members, left);
                if !members.is_empty() {
                    groups.insert(group.clone(), members);
                }
            }
            // BEAMs do this to each other when a process leaves between the messages by which two scopes meet.
            None if !scope.node.as_str().starts_with("rust") => return,
            // `maps:get/2` of a group in which the peer has nobody. We keep to that with OTP 29, too.
            None => panic!(
                "{:?} ends at a leave of {group:?} from {scope:?}",
                self.release
            ),
        }
        self.remove_remote(group, left);
    }

    fn discovered(&mut self, scope: Pid, version: i64) {
        let message = match version {
            0 => {
                let groups = self.local.iter();
                let groups = groups.map(|(group, of)| Term::tuple([group.clone(), list(of)]));
                tuple("sync", [self.own(), Term::list(groups)])
            }
            _ => {
                let groups = self.local.iter();
                let groups: Map = groups
                    .map(|(group, of)| (group.clone(), list(of)))
                    .collect();
                let version = Term::from(version);
                tuple("local_data", [self.own(), version, Term::Map(groups)])
            }
        };
        let cast = Term::tuple([Term::atom("$gen_cast"), message]);
        self.sent.push((To::Scope(scope.clone()), cast));
        if !self.remote.contains_key(&scope) {
            self.sent.push((To::Scope(scope.clone()), self.discover()));
            self.remote.insert(scope, (version, HashMap::new()));
        }
    }

    fn sync(&mut self, scope: &Pid, version: i64, new: Groups) {
        let known = self.remote.remove(scope);
        let mut old = known.map(|(_, groups)| groups).unwrap_or_default();
        for (group, pids) in &new {
            assert!(!pids.is_empty(), "an empty group can end a scope later");
            match old.remove(group) {
                Some(before) if self.release != Release::Otp29 => {
                    // A badmatch if the table has no such group.
                    let (all, _) = self.table.get_mut(group).expect("the group in the table");
                    let rest = minus(mem::take(all), &before);
                    *all = pids.iter().cloned().chain(rest).collect();
                }
                before => {
                    self.add_remote(group, pids.clone());
                    self.remove_remote(group, &before.unwrap_or_default());
                }
            }
        }
        for (group, pids) in old {
            self.remove_remote(&group, &pids);
        }
        self.remote.insert(scope.clone(), (version, new));
    }
}
