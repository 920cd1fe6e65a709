//! The names of what runs on a node.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::name::name;
use crate::term::Term;

/// The names of what runs on a node. Compare two of these to find out what has stopped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Inventory {
    /// The running OTP applications that have processes.
    pub applications: BTreeSet<String>,
    /// The registered names, or `None` if there are over 5,000.
    pub registered: Option<BTreeSet<String>>,
    /// For up to 200 supervisors, the kinds of their children. A kind has `true` if one such child
    /// has lived during the whole inspection. Supervisors without a registered name go by their own
    /// kind, and are listed only on a small node.
    pub children: BTreeMap<String, BTreeMap<String, bool>>,
    /// The supervisors for which `children` may lack a kind, because they are too large to read.
    pub incomplete: BTreeSet<String>,
    /// The kinds that have worked again and again during the inspection, unlike a timer that fires
    /// once, each with the names of those processes. It is `None` in the JSON of version 0.1.1.
    pub working: Option<BTreeMap<String, BTreeSet<String>>>,
}

/// The children of one supervisor: a list of their kinds, and whether all children were read. Each
/// kind has a flag that says whether the child already existed at the previous sample.
type Children = (Vec<(Term, bool)>, bool);

/// What `script/inventory.erl` sends.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Names {
    applications: Vec<Term>,
    registered: Option<Vec<Term>>,
    supervisors: Vec<(Term, Children)>,
}

impl Inventory {
    pub(super) fn of(read: &Names, working: BTreeMap<String, BTreeSet<String>>) -> Inventory {
        let mut children: BTreeMap<String, BTreeMap<String, bool>> = BTreeMap::new();
        for (supervisor, (kinds, _)) in &read.supervisors {
            let all = children.entry(name(supervisor)).or_default();
            for (kind, is_old) in kinds {
                *all.entry(name(kind)).or_default() |= is_old;
            }
        }
        let incomplete = read.supervisors.iter().filter(|(_, (_, has_all))| !has_all);
        // Leave out names that start with `beamlink_`. Other beamlink commands register them on the
        // node only while they run.
        let names = |all: &Vec<Term>| {
            let all = all.iter().map(name);
            all.filter(|it| !it.starts_with("beamlink_")).collect()
        };
        Inventory {
            applications: read.applications.iter().map(name).collect(),
            registered: read.registered.as_ref().map(names),
            children,
            incomplete: incomplete.map(|it| name(&it.0)).collect(),
            working: Some(working),
        }
    }
}
