//! What the application is doing: the processes that are in the middle of work, by function.
//!
//! A *look* is one snapshot of the processes that are at work, and a `Sighting` is one process in
//! it. A process is *lasting* if every look found it in the same function.

use serde::{Deserialize, Deserializer, Serialize};

use super::group::Group;
use super::name::name;
use super::sample;
use crate::term::{Atom, Term};

/// The maximum number of entries in `Account::work`.
const MOST: usize = 20;

/// The processes of one kind that were seen at work in one function.
///
/// The probe looks at the processes up to ten times during an inspection, so this is a small
/// sample. It shows where many processes are, or where one stays for long.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Work {
    /// The innermost function of the application's own code on their stacks. If there is none, it
    /// is the innermost function of a library, or else of OTP.
    pub function: String,
    /// What the processes do there.
    pub state: WorkState,
    /// The node that they wait for, if the state is [`WorkState::Node`] and the probe can tell.
    pub peer: Option<String>,
    /// The number of processes there, averaged over the looks.
    pub average: f64,
    /// Whether one process was there at each look, of which there were at least two.
    pub is_lasting: bool,
    /// The kind of these processes, and one example. If one process was waiting here each time the
    /// probe checked, it is the example. `count` is the highest number seen at one time.
    pub processes: Group,
    /// The sum of the reductions of those running processes that were spawned after the last
    /// sample. It is used to rank the functions of short-lived tasks.
    #[serde(skip)]
    pub(super) new_reductions: f64,
}

/// What a process does in the middle of its work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum WorkState {
    /// It runs, or is ready to.
    Running,
    /// It waits to connect, send or receive on a socket.
    Socket,
    /// It waits for another program, such as a command or the resolver.
    Port,
    /// It waits for a call or an rpc to another node.
    Node,
}

/// One process in one snapshot of the working processes, as `script/work.erl` sends it.
#[derive(Debug, Deserialize)]
pub(super) struct Sighting {
    #[serde(deserialize_with = "enclosing")]
    function: Term,
    state: WorkState,
    peer: Option<Atom>,
    group: sample::Group,
    /// The number of processes that this one represents. The script reports only a subset of them.
    weight: f64,
    /// The reductions of the process if it is running and was spawned after the last sample, or
    /// else 0.
    #[serde(default)]
    new_reductions: u64,
}

/// Deserializes `{Module, Function, Arity}`, and replaces a fun or a comprehension with the
/// function that contains it. For example, the compiler's name `-row/1-fun-0-` becomes `row/1`.
fn enclosing<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Term, D::Error> {
    let term = Term::deserialize(deserializer)?;
    let outer = || {
        let [module, inner, _] = term.as_tuple()? else {
            return None;
        };
        let (name, rest) = inner.as_atom()?.strip_prefix('-')?.split_once('/')?;
        let arity = Term::Int(rest.split_once('-')?.0.parse().ok()?);
        Some(Term::tuple([
            module.clone(),
            Term::Atom(Atom::new(name).ok()?),
            arity,
        ]))
    };
    Ok(outer().unwrap_or(term))
}

impl Sighting {
    fn is_like(&self, other: &Sighting) -> bool {
        (&self.function, self.state, &self.peer) == (&other.function, other.state, &other.peer)
            && self.group.name == other.group.name
    }
}

/// Combines the snapshots into one entry for each function, state and kind of process. The
/// application's own functions come first, and then the most frequent.
pub(super) fn sum(looks: &[&[Sighting]]) -> Vec<Work> {
    let all = || looks.iter().copied().flatten();
    let mut distinct: Vec<&Sighting> = Vec::new();
    for sighting in all() {
        if !distinct.iter().any(|it| it.is_like(sighting)) {
            distinct.push(sighting);
        }
    }
    let describe = |first: &Sighting| {
        let count = |look: &&[Sighting]| -> f64 {
            let same = look.iter().filter(|it| it.is_like(first));
            same.map(|it| it.weight).sum()
        };
        let stays = |one: &&Sighting| {
            let id = &one.group.example.id;
            let is_it = |it: &Sighting| it.is_like(first) && it.group.example.id == *id;
            looks.len() > 1 && looks.iter().all(|look| look.iter().any(is_it))
        };
        let same = || all().filter(|it| it.is_like(first));
        let lasting = same().find(stays);
        let waiter = lasting.filter(|_| first.state != WorkState::Running);
        // If no process waited here all the time, use the one seen last as the example. It is the
        // most likely to be still alive.
        let example = waiter.or_else(|| same().last()).unwrap_or(first);
        Work {
            function: name(&first.function),
            state: first.state,
            peer: first.peer.as_ref().map(|it| it.as_str().to_owned()),
            average: looks.iter().map(count).sum::<f64>() / looks.len() as f64,
            is_lasting: lasting.is_some(),
            new_reductions: same().map(|it| it.new_reductions as f64).sum(),
            processes: Group {
                count: looks.iter().map(count).fold(1.0, f64::max).round() as u64,
                ..Group::of(&example.group)
            },
        }
    };
    let mut work: Vec<Work> = distinct.into_iter().map(describe).collect();
    let is_foreign = |it: &Work| it.processes.application_frame.is_none();
    work.sort_by(|a, b| {
        is_foreign(a)
            .cmp(&is_foreign(b))
            .then(b.average.total_cmp(&a.average))
    });
    work.truncate(MOST);
    work
}
