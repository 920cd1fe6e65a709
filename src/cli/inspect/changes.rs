//! Turns one inspection after the other into what begins and what ends, without I/O.
//!
//! A *condition* is something that `--watch` reports when it begins and when it ends, such as a
//! finding. A *part* is something on the node that can stop; see the module `stopped`.

use std::collections::{BTreeMap, BTreeSet};

use beamlink::probe::{Finding, Group, Inspection, Load, Problem, ProblemKind, SpikeKind};
use serde_json::{Value, json};

use super::compare::Reference;
use super::findings;
use super::stopped::{self, Part};
use super::words::{Targets, words};

/// A condition has ended once it is absent from this many inspections in a row. A single inspection
/// may miss it.
const ABSENT: u32 = 2;

/// The number of inspections in a row in which a process or another `Part` must appear before it is
/// expected to keep running. Otherwise the end of a short job would be reported as a stop. Growth
/// and idleness must also last this long before they are reported.
const STEADY: u32 = 3;

/// A long wait that has been printed before is printed again only if it lasts for this many
/// inspections in a row.
const LONG_AGAIN: u32 = 15;

/// The factor between the growth thresholds of `--watch` and `--baseline`. For memory, `--watch`
/// needs 50 MB where `--baseline` needs 5 MB.
const COARSER: u64 = 10;

/// The maximum number of `Part`s, and of long waits, that a tracker remembers. It bounds the memory
/// for a node whose process names keep changing.
const MOST_PARTS: usize = 20_000;

/// The category of a line that `--watch` prints.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Class {
    Finding,
    Observation,
    Stopped,
    Grown,
    NotExamined,
}

/// Something that `--watch` reports: a state that begins and later ends, such as a finding, or a
/// single spike.
#[derive(Debug, Clone)]
pub(super) struct Condition {
    pub(super) class: Class,
    /// The description to print. It is not yet escaped for a terminal.
    pub(super) text: String,
    pub(super) value: Value,
    kind: Option<ProblemKind>,
    /// The number of inspections in a row in which the condition must appear before it is reported.
    patience: u32,
    /// What the condition is about. Conditions with the same subject are stages of one problem,
    /// such as a blocked server and later its long mailbox.
    subject: String,
}

/// A condition, preceded by a key that distinguishes it from the others of its class.
type Keyed = (String, Condition);

/// A condition that begins (`true`) or ends.
pub(super) type Change = (bool, Condition);

#[derive(Debug)]
struct Tracked {
    condition: Condition,
    has_begun: bool,
    present: u32,
    absent: u32,
}

/// Tracks the conditions of one node from one inspection to the next.
#[derive(Debug, Default)]
pub(super) struct Tracker {
    /// What each inspection is compared with: the baseline, or else the first inspection. Processes
    /// and other `Part`s that appear later and keep running are added to it.
    reference: Option<Reference>,
    /// For each `Part` of the latest inspection, the number of inspections in a row that contained
    /// it.
    runs: BTreeMap<Part, u32>,
    /// The conditions that have begun or may soon begin, by their class and their key.
    tracked: BTreeMap<(Class, String), Tracked>,
    /// The keys of the long waits (for a socket, a port or a node) that have been seen so far.
    waits: BTreeSet<String>,
}

impl Condition {
    pub(super) fn of(class: Class, finding: &Finding, targets: &Targets) -> Condition {
        let words = words(finding, targets);
        let first = words.seen.first().map_or("", String::as_str);
        let who = match finding.problem {
            Problem::Queue { .. } => "a holder is ",
            _ => "",
        };
        let place = place(&finding.problem).map(|it| format!(", {who}in {it}"));
        let value = findings::value(finding, targets);
        let kind = ProblemKind::from(&finding.problem);
        let family = match kind {
            ProblemKind::Blocked | ProblemKind::Queue => ProblemKind::Mailbox,
            kind => kind,
        };
        Condition {
            class,
            text: format!("{}: {first}{}", words.title, place.unwrap_or_default()),
            subject: format!("{family:?} {} {}", finding.node, finding.problem.topic()),
            value,
            kind: Some(kind),
            patience: 1,
        }
    }

    /// Creates a condition that does not come from a `Problem`, such as growth or a stopped
    /// process. Its key is `subject`.
    fn other(class: Class, text: String, value: Value, patience: u32, subject: String) -> Keyed {
        let condition = Condition {
            class,
            text,
            value,
            kind: None,
            patience,
            subject: subject.clone(),
        };
        (subject, condition)
    }
}

/// Returns the function to append to a problem's line, which shows where its process is. Returns
/// `None` if there is none, or if the problem's own text already names it.
fn place(problem: &Problem) -> Option<&String> {
    fn of(group: &Group) -> Option<&String> {
        let top = group.stack.first().filter(|_| !group.is_idle);
        group.application_frame.as_ref().or(top)
    }
    match problem {
        Problem::Mailbox {
            application_frame,
            stack,
            ..
        }
        | Problem::Blocked {
            application_frame,
            stack,
            ..
        } => application_frame.as_ref().or(stack.first()),
        Problem::Busy { work, .. } | Problem::Schedulers { work, .. } => {
            Some(&work.first()?.function)
        }
        Problem::Spike { event, process, .. } if *event != SpikeKind::LongSchedule => of(process),
        Problem::Queue { queue, .. } => of(queue.holders.first()?),
        Problem::BusyProcess { function, .. } => function.as_ref(),
        _ => None,
    }
}

impl Tracker {
    pub(super) fn new(baseline: Option<&Load>) -> Tracker {
        Tracker {
            reference: baseline.map(Reference::of),
            ..Tracker::default()
        }
    }

    /// Records an inspection. Returns the conditions that have ended, followed by those that have
    /// begun, the most serious first.
    pub(super) fn update(&mut self, inspection: &Inspection, targets: &Targets) -> Vec<Change> {
        let mut now = problems(inspection, targets);
        now.extend(self.differences(&inspection.load));
        let mut changes = Vec::new();
        // End conditions only if the inspection has an inventory. A stuck node sends none, and its
        // inspection does not show whether the other conditions still hold.
        if inspection.load.account.inventory.is_some() {
            self.tracked.retain(|(class, topic), it| {
                // A condition lasts if it is present again. One that has begun also lasts if its
                // subject has another condition that is at least as serious, because it has then
                // only got worse.
                let lasts = |(its, one): &Keyed| {
                    let is_worse = one.subject == it.condition.subject && one.class <= *class;
                    its == topic && one.class == *class || it.has_begun && is_worse
                };
                if now.iter().any(lasts) {
                    it.absent = 0;
                    return true;
                }
                (it.present, it.absent) = (0, it.absent + 1);
                if it.has_begun && it.absent >= ABSENT {
                    changes.push((false, it.condition.clone()));
                }
                it.has_begun && it.absent < ABSENT
            });
        }
        for (topic, mut condition) in now {
            let key = (Class::Finding, topic.clone());
            if condition.class == Class::Observation && self.tracked.contains_key(&key) {
                continue;
            }
            let is_wait =
                condition.class != Class::Finding && condition.kind == Some(ProblemKind::LongWait);
            if is_wait && self.waits.len() < MOST_PARTS && !self.waits.insert(topic.clone()) {
                condition.patience = LONG_AGAIN;
            }
            let tracked = self.tracked.entry((condition.class, topic));
            let it = tracked.or_insert(Tracked {
                condition: condition.clone(),
                has_begun: false,
                present: 0,
                absent: 0,
            });
            (it.present, it.absent) = (it.present.saturating_add(1), 0);
            if !it.has_begun && it.present >= condition.patience {
                (it.has_begun, it.condition) = (true, condition.clone());
                changes.push((true, condition));
            }
        }
        changes
    }

    /// Returns the conditions for what has stopped or grown since the reference. Then adds the
    /// `Part`s of `load` that have run for long enough to the reference.
    fn differences(&mut self, load: &Load) -> Vec<Keyed> {
        let Some(parts) = stopped::parts(load) else {
            return Vec::new();
        };
        let reference = self.reference.get_or_insert_with(|| {
            let mut first = Reference::of(load);
            // Leave supervised children and working processes out of the first reference. One
            // inspection cannot tell a short job from a permanent worker, so they are added only
            // after `STEADY` inspections.
            let is_job = |it: &Part| matches!(it, Part::Child { .. } | Part::Work { .. });
            first
                .parts
                .iter_mut()
                .for_each(|all| all.retain(|it, _| !is_job(it)));
            first
        });
        let comparison = reference.compare_coarsely(load, COARSER);
        let earlier = std::mem::take(&mut self.runs);
        let known = reference.parts.get_or_insert_default();
        for (part, rate) in parts {
            let run = earlier.get(&part).map_or(1, |it| it.saturating_add(1));
            if run >= STEADY && (known.len() < MOST_PARTS || known.contains_key(&part)) {
                known.insert(part.clone(), rate);
            }
            self.runs.insert(part, run);
        }
        let stopped = comparison.stopped.iter().map(|it| {
            let patience = match it.part {
                // Report a lost connection immediately, even if it comes back at once.
                Part::Peer { .. } => 1,
                Part::Work { .. } => STEADY,
                // Wait for a second inspection, because a child may be missing only while its
                // supervisor restarts it.
                _ => ABSENT,
            };
            let subject = format!("{:?}", it.part);
            Condition::other(Class::Stopped, it.to_string(), json!(it), patience, subject)
        });
        let grown = comparison.grown.iter().map(|it| {
            let text = format!("{} {it}", it.what);
            Condition::other(Class::Grown, text, json!(it), STEADY, it.what.clone())
        });
        stopped.chain(grown).collect()
    }
}

/// Returns a condition for each problem and each unexamined part of the node. A consequence gets
/// its own condition, because it may outlast its cause.
fn problems(inspection: &Inspection, targets: &Targets) -> Vec<Keyed> {
    let mut all: Vec<Keyed> = Vec::new();
    let lists = [
        (Class::Finding, &inspection.findings),
        (Class::Observation, &inspection.observations),
    ];
    for (class, finding) in lists
        .iter()
        .flat_map(|(class, list)| list.iter().map(|it| (*class, it)))
    {
        for one in [finding]
            .into_iter()
            .chain(&finding.consequences)
            .chain(&finding.similar)
        {
            let mut condition = Condition::of(class, one, targets);
            if one.node != inspection.load.node {
                condition.text += &format!(" (on {})", one.node);
            }
            let topic = format!("{:?} {} {}", condition.kind, one.node, one.problem.topic());
            if all.iter().all(|it| it.0 != topic) {
                all.push((topic, condition));
            }
        }
    }
    // Add only the gaps that are not failures. The failed ones are findings, so the loop above has
    // already added them.
    let gaps = inspection
        .load
        .account
        .gaps
        .iter()
        .filter(|it| !it.has_failed);
    all.extend(gaps.map(|gap| {
        let text = format!("{}: {}", gap.part, gap.reason);
        Condition::other(Class::NotExamined, text, json!(gap), 1, gap.part.clone())
    }));
    all
}
