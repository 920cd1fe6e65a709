//! What has grown and what has stopped since an earlier account, for `--baseline` and `--watch`.

use std::collections::BTreeMap;
use std::fmt;

use beamlink::probe::Load;
use serde::Serialize;

use super::account::bytes;
use super::stopped::{self, Part, Rate, Stopped};
use crate::cli::foreign;
use crate::cli::units::time;
use crate::cli::visit::aligned;

/// The maximum number of rows in each list of the text output.
const SHOWN: usize = 12;

/// The minimum growth of memory, in bytes, that is reported. The memory of a healthy node varies by
/// about this much between two garbage collections.
const MORE_BYTES: u64 = 5_000_000;

/// The minimum growth in the number of processes that is reported. Ordinary traffic causes smaller
/// changes.
const MORE_PROCESSES: u64 = 100;

/// The minimum growth in the number of ports or file descriptors that is reported. Ordinary traffic
/// causes smaller changes.
const MORE_PORTS: u64 = 50;

/// The minimum growth in the number of objects in a table that is reported. A cache that warms up
/// gains about this many.
const MORE_OBJECTS: u64 = 10_000;

/// The minimum growth in the number of atoms that is reported. Modules that are loaded late add
/// about this many.
const MORE_ATOMS: u64 = 5000;

/// Growth is reported only if it also reaches the earlier value divided by this number, because
/// large values vary more.
const PARTS_OF_A_FIGURE: u64 = 10;

/// The number of processes of one kind must also grow by the node's process count divided by this
/// number. On a large node it is an estimate, which changes in steps below that size.
const PARTS_OF_AN_ESTIMATE: u64 = 200;

/// The earlier state of a node, with which a new inspection is compared.
#[derive(Debug)]
pub(super) struct Reference {
    measured_at: u64,
    figures: Vec<Figure>,
    /// Whether the names of the kinds of process include their labels. They do not in version 1 of
    /// the account's format.
    has_labels: bool,
    /// What was running on the node, or `None` if the account has no inventory.
    pub(super) parts: Option<BTreeMap<Part, Rate>>,
    /// The supervisors of which no child was read.
    unread: Vec<String>,
}

/// What has changed on one node.
#[derive(Debug, Serialize)]
pub(super) struct Comparison {
    node: String,
    /// The age of the baseline, in seconds.
    seconds: u64,
    has_restarted: bool,
    pub(super) grown: Vec<Growth>,
    pub(super) stopped: Vec<Stopped>,
    /// What could not be compared, and why.
    #[serde(skip)]
    pub(super) not_compared: Option<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct Growth {
    pub(super) what: String,
    /// `bytes` or `count`.
    unit: &'static str,
    /// The earlier value, or `None` if the baseline lacks it. An account lists only the largest
    /// kinds of process and tables.
    before: Option<u64>,
    now: u64,
}

/// One measurement: its name, its unit, its value, and the minimum growth that is reported.
type Figure = (String, &'static str, u64, u64);

fn figures(load: &Load, with_labels: bool) -> Vec<Figure> {
    let size = |what: String, value| (what, "bytes", value, MORE_BYTES);
    let count = |what: String, value, least| (what, "count", value, least);
    let account = &load.account;
    let mut all = Vec::new();
    let least = (load.process_table.count / PARTS_OF_AN_ESTIMATE).max(MORE_PROCESSES);
    for kind in &account.kinds {
        let name = kind.group.name.as_str();
        let unlabelled = name.split_once(" (").filter(|_| !with_labels);
        let name = unlabelled.map_or(name, |it| it.0);
        all.push(size(format!("memory of {name}"), kind.bytes()));
        all.push(count(format!("processes {name}"), kind.group.count, least));
    }
    for table in &load.tables {
        let name = &table.name;
        all.push(size(format!("memory of table {name}"), table.bytes()));
        all.push(count(
            format!("objects in {name}"),
            table.objects,
            MORE_OBJECTS,
        ));
    }
    let memory = load.memory.iter().flat_map(|it| {
        [
            ("used memory", it.total),
            ("all processes", it.processes),
            ("all binaries", it.binary),
            ("all ETS tables", it.ets),
            ("code", it.code),
            ("persistent terms", account.persistent_terms),
            ("other memory", it.other()),
        ]
    });
    let memory = memory.chain(account.resident.map(|it| ("resident memory", it)));
    all.extend(memory.map(|(what, value)| size(what.to_owned(), value)));
    let counts = [
        ("processes", Some(load.process_table), MORE_PROCESSES),
        ("ports", Some(load.port_table), MORE_PORTS),
        ("file descriptors", account.descriptors, MORE_PORTS),
        ("atoms", Some(load.atom_table), MORE_ATOMS),
    ];
    let counts = counts.into_iter();
    all.extend(counts.filter_map(|(what, it, least)| Some(count(what.into(), it?.count, least))));
    // Add up the figures that have the same name, because several tables can share a name.
    let mut sums: Vec<Figure> = Vec::new();
    for figure in all {
        match sums.iter_mut().find(|sum| sum.0 == figure.0) {
            Some(sum) => sum.2 = sum.2.saturating_add(figure.2),
            None => sums.push(figure),
        }
    }
    sums
}

impl Reference {
    pub(super) fn of(load: &Load) -> Reference {
        let unread = load.account.inventory.iter().flat_map(|it| {
            let is_unread = |name: &&String| it.children.get(*name).is_none_or(BTreeMap::is_empty);
            it.incomplete.iter().filter(is_unread).cloned()
        });
        Reference {
            unread: unread.collect(),
            measured_at: load.account.measured_at,
            figures: figures(load, true),
            has_labels: load.account.version > 1,
            parts: stopped::parts(load),
        }
    }

    pub(super) fn compare(&self, load: &Load) -> Comparison {
        self.compare_coarsely(load, 1)
    }

    /// Compares `load` with this reference, with the minimum growth of each figure multiplied by
    /// `factor`.
    pub(super) fn compare_coarsely(&self, load: &Load, factor: u64) -> Comparison {
        let growth = |(what, unit, now, least): Figure| {
            let before = self.figures.iter().find(|it| it.0 == what).map(|it| it.2);
            let more = now.checked_sub(before.unwrap_or(0))?;
            let growth = Growth {
                what,
                unit,
                before,
                now,
            };
            let is_much = more
                >= least
                    .saturating_mul(factor)
                    .max(before.unwrap_or(0) / PARTS_OF_A_FIGURE);
            is_much.then_some((more / least, growth))
        };
        let figures = figures(load, self.has_labels).into_iter();
        let mut grown: Vec<_> = figures.filter_map(growth).collect();
        grown.sort_by_key(|(weight, _)| std::cmp::Reverse(*weight));
        let parts = self.parts.iter().flatten();
        let stopped = parts.filter(|(part, rate)| part.has_stopped(rate, load));
        let stopped = stopped.map(|(part, rate)| Stopped {
            part: part.clone(),
            earlier: rate.clone(),
        });
        let seconds = load.account.measured_at.saturating_sub(self.measured_at);
        Comparison {
            node: load.node.clone(),
            seconds,
            has_restarted: load.uptime_seconds < seconds as f64 - 1.0,
            grown: grown.into_iter().map(|(_, growth)| growth).collect(),
            stopped: stopped.collect(),
            not_compared: self.not_compared(load),
        }
    }

    fn not_compared(&self, load: &Load) -> Option<String> {
        let what = match (&self.parts, &load.account.inventory) {
            (None, _) => {
                "what has stopped, because the baseline is from `top` or an older beamlink, or is \
                 incomplete"
            }
            (_, None) => "processes and tables, because the node is stuck",
            (_, Some(now)) if now.registered.is_none() => {
                "registered processes and children, because there are over 5,000 names"
            }
            (Some(parts), Some(now)) => {
                let mut unread = stopped::unread(parts, now);
                unread.extend(self.unread.iter().map(String::as_str));
                let names = Vec::from_iter(unread).join(", ");
                let what = format!("the children of {names}, because there are too many to read");
                return (!names.is_empty()).then_some(what);
            }
        };
        Some(what.to_owned())
    }
}

/// Writes `from 1 MB to 9 MB`.
impl fmt::Display for Growth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let write = |value: u64| match self.unit {
            "bytes" => bytes(value),
            _ => value.to_string(),
        };
        let before = self.before.map_or("little".to_owned(), write);
        write!(f, "from {before} to {}", write(self.now))
    }
}

impl Comparison {
    /// Returns the comparison as text to print below the account, escaped for a terminal.
    pub(super) fn text(&self) -> String {
        let restart = match self.has_restarted {
            true => " (the node has restarted since)",
            false => "",
        };
        let since = format!(
            "since the baseline, {} ago{restart}",
            time(self.seconds as f64)
        );
        let grown = self.grown.iter();
        let grown = grown.map(|it| vec![format!("   {}", it.what), it.to_string()]);
        let mut parts = vec![match self.grown.is_empty() {
            true => format!("Nothing has grown much {since}."),
            false => format!("Grown {since}:\n{}", list(grown.collect())),
        }];
        if !self.stopped.is_empty() {
            let stopped = self.stopped.iter().map(|it| vec![format!("   {it}")]);
            parts.push(format!("Stopped since then:\n{}", list(stopped.collect())));
        } else if self.not_compared.is_none() {
            parts.push("Nothing was seen to have stopped.".to_owned());
        }
        parts.extend(self.not_compared.as_deref().map(not_compared));
        parts.join("\n")
    }
}

/// Returns the line that says what was not compared, escaped.
pub(super) fn not_compared(what: &str) -> String {
    format!("Not compared: {}.", foreign::line(what))
}

fn list(mut rows: Vec<Vec<String>>) -> String {
    if rows.len() > SHOWN {
        rows.truncate(SHOWN);
        rows.push(vec!["   and more, which --json lists".to_owned()]);
    }
    aligned(&rows).trim_end().to_owned()
}
