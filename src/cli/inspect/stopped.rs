//! The parts of a node that can stop, and whether one has.
//!
//! A *part* is a connection to a peer, an application, a registered process, a kind of child of a
//! supervisor, or a kind of process that works steadily.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use beamlink::probe::{Inventory, Kind, Load};
use serde::Serialize;

/// The minimum reductions per second at which a kind of process counts as working, in addition to
/// those that the probe causes.
const WORKING: u64 = 200;

/// The probe's questions cost an idle process up to this many reductions a second.
const CAUSED_BY_PROBE: u64 = 30;

/// A kind of process counts as idle only if its reductions per second have also fallen by this
/// factor since the baseline.
const FALL: u64 = 10;

/// The lengths of an account's two top lists by reductions: of kinds of process, and of single
/// processes.
const LISTED: (usize, usize) = (20, 50);

/// Something that runs on a node and can stop. The output lists the variants in this order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "what", rename_all = "snake_case")]
pub(super) enum Part {
    Peer {
        name: String,
    },
    Application {
        name: String,
    },
    Process {
        name: String,
    },
    Child {
        name: String,
        supervisor: String,
    },
    /// A kind of process that was working steadily.
    Work {
        name: String,
    },
}

/// The reductions a second and the number of processes of a [`Part::Work`].
#[derive(Debug, Clone, Default)]
pub(super) struct Rate {
    reductions: u64,
    processes: u64,
    /// The registered names of the processes that were working.
    registered: Vec<String>,
}

/// Returns everything that is running on the node, or `None` if `load` has no inventory.
pub(super) fn parts(load: &Load) -> Option<BTreeMap<Part, Rate>> {
    let (account, inventory) = (&load.account, load.account.inventory.as_ref()?);
    let peers = account.nodes.connected.iter().cloned();
    let applications = inventory.applications.iter().cloned();
    let registered = inventory.registered.iter().flatten().cloned();
    let children = inventory.children.iter().flat_map(|(supervisor, kinds)| {
        let lasting = kinds.iter().filter(|(_, has_lasted)| **has_lasted);
        lasting.map(|(name, _)| Part::Child {
            name: name.clone(),
            supervisor: supervisor.clone(),
        })
    });
    let named = peers
        .map(|name| Part::Peer { name })
        .chain(applications.map(|name| Part::Application { name }))
        .chain(registered.map(|name| Part::Process { name }))
        .chain(children);
    let works = |kind: &&Kind| {
        inventory
            .working
            .as_ref()
            .is_none_or(|it| it.contains_key(&kind.group.name))
            && !kind.is_platform
            && kind.reductions_per_second >= noise(kind).saturating_add(WORKING)
    };
    let working = account.kinds.iter().filter(works).map(|kind| {
        let name = kind.group.name.clone();
        let names = inventory.working.iter().filter_map(|it| it.get(&name));
        // Keep only registered names. Any other name is a label or an initial call, which the name
        // of the kind already contains.
        let is_registered = |it: &&String| inventory.registered.iter().any(|all| all.contains(*it));
        let rate = Rate {
            reductions: kind.reductions_per_second,
            processes: kind.group.count,
            registered: names.flatten().filter(is_registered).cloned().collect(),
        };
        (Part::Work { name }, rate)
    });
    Some(
        named
            .map(|it| (it, Rate::default()))
            .chain(working)
            .collect(),
    )
}

fn noise(kind: &Kind) -> u64 {
    kind.group.count.saturating_mul(CAUSED_BY_PROBE)
}

impl Part {
    /// Returns whether `load` shows that the part has stopped. It is false if `load` cannot tell.
    pub(super) fn has_stopped(&self, earlier: &Rate, load: &Load) -> bool {
        let Some(inventory) = &load.account.inventory else {
            return false;
        };
        match self {
            Part::Peer { name } => !load.account.nodes.connected.contains(name),
            Part::Application { name } => !inventory.applications.contains(name),
            Part::Process { name } => inventory
                .registered
                .as_ref()
                .is_some_and(|it| !it.contains(name)),
            Part::Child { name, supervisor } => {
                let kinds = inventory.children.get(supervisor);
                kinds.is_some_and(|it| !it.contains_key(name))
                    && !inventory.incomplete.contains(supervisor)
            }
            Part::Work { name } => is_idle(name, earlier, load),
        }
    }
}

fn is_idle(name: &str, earlier: &Rate, load: &Load) -> bool {
    let (account, little) = (&load.account, earlier.reductions / FALL);
    // The kind is not idle if the probe saw its processes at work briefly. Short-lived tasks can
    // work between two samples without appearing in either.
    if account
        .work
        .iter()
        .any(|it| it.processes.name == name && !it.is_lasting)
    {
        return false;
    }
    if let Some(kind) = account.kinds.iter().find(|it| it.group.name == name) {
        return kind.reductions_per_second <= little.min(noise(kind));
    }
    // The account does not list this kind, so it does less work than the busiest ones that are
    // listed. That proves it idle only if the top lists are not filled with entries above the
    // threshold for idleness.
    let kinds = account
        .kinds
        .iter()
        .filter(|it| it.reductions_per_second > little);
    let each = little / earlier.processes.max(1);
    let processes = load
        .processes
        .iter()
        .filter(|it| it.reductions_per_second > each);
    kinds.count() < LISTED.0 && (!account.is_estimated || processes.count() < LISTED.1)
}

/// A part that has stopped.
#[derive(Debug, Serialize)]
pub(super) struct Stopped {
    #[serde(flatten)]
    pub(super) part: Part,
    #[serde(skip)]
    pub(super) earlier: Rate,
}

/// Writes what has stopped. The text is not yet escaped for a terminal.
impl fmt::Display for Stopped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.part {
            Part::Peer { name } => write!(f, "the node {name} is not connected"),
            Part::Application { name } => write!(f, "the application {name} is not running"),
            Part::Process { name } => write!(f, "no process has the name {name}"),
            Part::Child { name, supervisor } => write!(f, "{supervisor} has no child {name}"),
            Part::Work { name } => {
                write!(f, "the processes {name} are idle or gone")?;
                match self.earlier.registered.join(", ") {
                    names if names.is_empty() => Ok(()),
                    names => write!(f, ": {names}"),
                }
            }
        }
    }
}

/// Returns the supervisors for which `now` cannot tell whether the children in `parts` still run,
/// because the probe did not read all of their children.
pub(super) fn unread<'a>(parts: &'a BTreeMap<Part, Rate>, now: &'a Inventory) -> BTreeSet<&'a str> {
    let unread = parts.keys().filter_map(|part| {
        let Part::Child { name, supervisor } = part else {
            return None;
        };
        let is_unread = match now.children.get(supervisor) {
            Some(kinds) => now.incomplete.contains(supervisor) && !kinds.contains_key(name),
            None => now.registered.iter().any(|it| it.contains(supervisor)),
        };
        is_unread.then_some(supervisor.as_str())
    });
    unread.collect()
}
