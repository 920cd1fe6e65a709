//! The children of a supervisor, and what is to be done about them: a state machine without processes or a clock. It decides as
//! `lib/stdlib/src/supervisor.erl` does.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use foldhash::HashMap;

use super::error::SupervisorError;
use super::spec::{ChildSpec, Restart};
use super::strategy::{AutoShutdown, Intensity, Strategy};
use crate::term::{Atom, Pid, Term};

/// The place of a child in the order in which children were added.
pub(super) type Key = u64;

/// The state of a supervisor's child.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChildState {
    /// The child is running with this pid.
    Running(Pid),
    /// A restart has failed, and the supervisor is about to try again.
    Restarting,
    /// The child is not running.
    Ended,
}

/// A child, as [`SupervisorHandle::which_children`](super::SupervisorHandle::which_children) returns it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Child {
    /// Its id.
    pub id: Atom,
    /// Whether the child is running, and its pid if so.
    pub state: ChildState,
    /// Whether it is a supervisor.
    pub is_supervisor: bool,
}

/// How many children a supervisor has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct ChildCounts {
    /// The number of children, whether they are running or not.
    pub specs: usize,
    /// The number of running children.
    pub active: usize,
    /// The number of children that are supervisors.
    pub supervisors: usize,
    /// The number of children that are not supervisors.
    pub workers: usize,
}

/// A child, by its id or its pid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChildRef {
    /// The child with this id. Ids cannot be used with [`Strategy::SimpleOneForOne`].
    Id(Atom),
    /// The child that runs as this process.
    Pid(Pid),
}

impl From<Atom> for ChildRef {
    fn from(id: Atom) -> ChildRef {
        ChildRef::Id(id)
    }
}

impl From<&Atom> for ChildRef {
    fn from(id: &Atom) -> ChildRef {
        ChildRef::Id(id.clone())
    }
}

impl From<Pid> for ChildRef {
    fn from(pid: Pid) -> ChildRef {
        ChildRef::Pid(pid)
    }
}

impl From<&Pid> for ChildRef {
    fn from(pid: &Pid) -> ChildRef {
        ChildRef::Pid(pid.clone())
    }
}

/// What the supervisor does next.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Ends these children, all at the same time. Then call [`Children::ended`] for each.
    End(Vec<Key>),
    /// Starts this child. Then call [`Children::started`] or [`Children::not_started`].
    Start(Key),
}

/// Whether the supervisor must end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use]
pub(super) enum Reaction {
    /// It carries out the [steps](Children::next_step), if there are any.
    GoOn,
    /// A significant child has ended.
    AutoShutdown,
    /// There were too many restarts.
    GiveUp,
}

#[derive(Debug)]
struct Entry {
    spec: ChildSpec,
    state: ChildState,
}

impl Entry {
    fn child(&self) -> Child {
        Child {
            id: self.spec.id.clone(),
            state: self.state.clone(),
            is_supervisor: self.spec.is_supervisor,
        }
    }
}

#[derive(Debug)]
pub(super) struct Children {
    strategy: Strategy,
    auto_shutdown: AutoShutdown,
    intensity: Intensity,
    entries: BTreeMap<Key, Entry>,
    ids: HashMap<Atom, Key>,
    pids: HashMap<Pid, Key>,
    next: Key,
    steps: VecDeque<Step>,
}

impl Children {
    pub(super) fn new(
        strategy: Strategy,
        auto_shutdown: AutoShutdown,
        intensity: Intensity,
    ) -> Children {
        Children {
            strategy,
            auto_shutdown,
            intensity,
            entries: BTreeMap::new(),
            ids: HashMap::default(),
            pids: HashMap::default(),
            next: 0,
            steps: VecDeque::new(),
        }
    }

    pub(super) fn intensity(&self) -> &Intensity {
        &self.intensity
    }

    pub(super) fn is_simple(&self) -> bool {
        self.strategy == Strategy::SimpleOneForOne
    }

    /// Adds a child that is to be started at once, if its id is new.
    pub(super) fn add(&mut self, spec: ChildSpec) -> Result<Key, SupervisorError> {
        let known = self.ids.get(&spec.id).and_then(|key| self.entries.get(key));
        match known.map(|entry| &entry.state) {
            None => {}
            Some(ChildState::Running(pid)) => {
                return Err(SupervisorError::AlreadyStarted(pid.clone()));
            }
            Some(_) => return Err(SupervisorError::AlreadyPresent),
        }
        if spec.significant
            && (spec.restart == Restart::Permanent || self.auto_shutdown == AutoShutdown::Never)
        {
            return Err(SupervisorError::Significant);
        }
        let key = self.next;
        self.next += 1;
        if !self.is_simple() {
            self.ids.insert(spec.id.clone(), key);
        }
        let state = ChildState::Ended;
        self.entries.insert(key, Entry { spec, state });
        self.steps.push_back(Step::Start(key));
        Ok(key)
    }

    fn find(&self, child: &ChildRef) -> Result<Key, SupervisorError> {
        let found = match child {
            ChildRef::Id(_) if self.is_simple() => return Err(SupervisorError::SimpleOneForOne),
            ChildRef::Id(id) => self.ids.get(id).copied(),
            ChildRef::Pid(pid) => self.pids.get(pid).copied(),
        };
        found.ok_or(SupervisorError::NotFound)
    }

    pub(super) fn spec(&self, key: Key) -> Option<&ChildSpec> {
        self.entries.get(&key).map(|entry| &entry.spec)
    }

    /// Returns the specification and the process of a child.
    pub(super) fn get(&self, child: &ChildRef) -> Result<(&ChildSpec, Child), SupervisorError> {
        let entry = self.entries.get(&self.find(child)?);
        let entry = entry.ok_or(SupervisorError::NotFound)?;
        Ok((&entry.spec, entry.child()))
    }

    /// The child that runs as this process.
    pub(super) fn child(&self, pid: &Pid) -> Option<&ChildSpec> {
        self.spec(*self.pids.get(pid)?)
    }

    /// The process of a child and the time that it has to end, if it runs.
    pub(super) fn process(&self, key: Key) -> Option<(Pid, Duration)> {
        let entry = self.entries.get(&key)?;
        match &entry.state {
            ChildState::Running(pid) => Some((pid.clone(), entry.spec.shutdown)),
            _ => None,
        }
    }

    pub(super) fn next_step(&mut self) -> Option<Step> {
        self.steps.pop_front()
    }

    pub(super) fn started(&mut self, key: Key, pid: Pid) {
        self.set(key, ChildState::Running(pid));
    }

    /// A child did not start again. The supervisor calls [`Children::try_again`] once it has handled the messages that wait.
    pub(super) fn not_started(&mut self, key: Key) {
        self.steps.clear();
        self.set(key, ChildState::Restarting);
    }

    /// The supervisor has ended a child. It is forgotten if it is temporary.
    pub(super) fn ended(&mut self, key: Key) {
        self.set(key, ChildState::Ended);
        if self.is_simple() || self.restarts(key) == Some(Restart::Temporary) {
            self.forget(key);
        }
    }

    fn restarts(&self, key: Key) -> Option<Restart> {
        self.spec(key).map(|spec| spec.restart)
    }

    fn set(&mut self, key: Key, state: ChildState) {
        let Some(entry) = self.entries.get_mut(&key) else {
            return;
        };
        if let ChildState::Running(before) = &entry.state {
            self.pids.remove(before);
        }
        if let ChildState::Running(pid) = &state {
            self.pids.insert(pid.clone(), key);
        }
        entry.state = state;
    }

    pub(super) fn forget(&mut self, key: Key) {
        if let Some(entry) = self.entries.remove(&key) {
            self.ids.remove(&entry.spec.id);
        }
    }

    /// A process has ended by itself.
    pub(super) fn exited(&mut self, now: Duration, pid: &Pid, reason: &Term) -> Reaction {
        let Some(key) = self.pids.get(pid).copied() else {
            return Reaction::GoOn;
        };
        let significant = self.spec(key).is_some_and(|spec| spec.significant);
        if self
            .restarts(key)
            .is_some_and(|restart| restart.applies(reason))
        {
            self.set(key, ChildState::Ended);
            return self.restart(now, key);
        }
        self.ended(key);
        if significant && self.is_over() {
            return Reaction::AutoShutdown;
        }
        Reaction::GoOn
    }

    /// Whether enough significant children have ended.
    fn is_over(&self) -> bool {
        match self.auto_shutdown {
            AutoShutdown::Never => false,
            AutoShutdown::AnySignificant => true,
            AutoShutdown::AllSignificant => !self
                .entries
                .values()
                .any(|entry| entry.spec.significant && entry.state != ChildState::Ended),
        }
    }

    /// Starts a child once more that did not start, unless somebody has ended it meanwhile.
    pub(super) fn try_again(&mut self, now: Duration, key: Key) -> Reaction {
        let entry = self.entries.get(&key);
        if entry.is_some_and(|entry| entry.state == ChildState::Restarting) {
            return self.restart(now, key);
        }
        Reaction::GoOn
    }

    fn restart(&mut self, now: Duration, key: Key) -> Reaction {
        if self.intensity.exceeds(now) {
            self.ended(key);
            return Reaction::GiveUp;
        }
        match self.strategy {
            Strategy::OneForOne | Strategy::SimpleOneForOne => {
                self.steps.push_back(Step::Start(key));
            }
            Strategy::OneForAll => self.restart_from(0),
            Strategy::RestForOne => self.restart_from(key),
        }
        Reaction::GoOn
    }

    /// Ends this child and all later ones, and starts them again.
    fn restart_from(&mut self, first: Key) {
        self.end_from(first);
        let rest = self.entries.range(first..);
        let again = rest.filter(|(_, entry)| entry.spec.restart != Restart::Temporary);
        self.steps.extend(again.map(|(key, _)| Step::Start(*key)));
    }

    fn end_from(&mut self, first: Key) {
        let rest = self.entries.range(first..).rev();
        let running = rest.filter(|(_, entry)| matches!(entry.state, ChildState::Running(_)));
        self.steps
            .extend(running.map(|(key, _)| Step::End(vec![*key])));
    }

    /// The supervisor ends, and all children before it.
    pub(super) fn end_all(&mut self) {
        self.steps.clear();
        if self.is_simple() {
            let all = self.pids.values().copied().collect();
            self.steps.push_back(Step::End(all));
        } else {
            self.end_from(0);
        }
    }

    pub(super) fn terminate(&mut self, child: &ChildRef) -> Result<(), SupervisorError> {
        let key = self.find(child)?;
        if self.process(key).is_some() {
            self.steps.push_back(Step::End(vec![key]));
        } else {
            self.ended(key);
        }
        Ok(())
    }

    pub(super) fn start_ended(&mut self, child: &ChildRef) -> Result<Key, SupervisorError> {
        let key = self.find_ended(child)?;
        self.steps.push_back(Step::Start(key));
        Ok(key)
    }

    pub(super) fn delete(&mut self, child: &ChildRef) -> Result<(), SupervisorError> {
        let key = self.find_ended(child)?;
        self.forget(key);
        Ok(())
    }

    fn find_ended(&self, child: &ChildRef) -> Result<Key, SupervisorError> {
        if self.is_simple() {
            return Err(SupervisorError::SimpleOneForOne);
        }
        let key = self.find(child)?;
        match self.entries.get(&key).map(|entry| &entry.state) {
            Some(ChildState::Running(_)) => Err(SupervisorError::Running),
            Some(ChildState::Restarting) => Err(SupervisorError::Restarting),
            _ => Ok(key),
        }
    }

    /// All children, the youngest first.
    pub(super) fn which(&self) -> impl Iterator<Item = Child> {
        self.entries.values().rev().map(Entry::child)
    }

    pub(super) fn count(&self) -> ChildCounts {
        let specs = self.entries.len();
        let children = self.entries.values();
        let supervisors = children.filter(|entry| entry.spec.is_supervisor).count();
        ChildCounts {
            specs,
            active: self.pids.len(),
            supervisors,
            workers: specs - supervisors,
        }
    }
}
