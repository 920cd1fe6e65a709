//! Turns one inspection after the other into what begins and what ends, without I/O.

use std::collections::{BTreeMap, BTreeSet};

use beamlink::probe::{Finding, Group, Inspection, Load, Problem, ProblemKind, SpikeKind};
use serde_json::{Value, json};

use super::compare::Reference;
use super::findings;
use super::stopped::{self, Part};
use super::words::{Targets, words};

/// Something has ended once it is absent from so many inspections in a row. One may miss it.
const ABSENT: u32 = 2;

/// A part counts as one of the node once it was in so many inspections in a row, so that a short
/// job is not missed afterwards.
const STEADY: u32 = 3;

/// A wait that was printed before is printed again only after so many inspections in a row.
const LONG_AGAIN: u32 = 15;

/// A figure must grow by this many times the amount that `--baseline` lists, such as 50 MB.
const COARSER: u64 = 10;

/// No further parts are learned beyond this number, on a node whose names keep changing.
const MOST_PARTS: usize = 20_000;

/// What a line is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Class {
    Finding,
    Observation,
    Stopped,
    Grown,
    NotExamined,
}

/// Something that holds for a while, or a spike.
#[derive(Debug, Clone)]
pub(super) struct Condition {
    pub(super) class: Class,
    /// It is not escaped yet.
    pub(super) text: String,
    pub(super) value: Value,
    kind: Option<ProblemKind>,
    /// In how many inspections in a row it must be before it begins.
    patience: u32,
    /// Conditions with the same subject are stages of one problem.
    subject: String,
}

/// A condition with what tells it from the others of its class.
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

/// The conditions of one node.
#[derive(Debug, Default)]
pub(super) struct Tracker {
    /// The baseline, or else the first inspection, with the parts that have appeared since.
    reference: Option<Reference>,
    /// In how many inspections in a row each part has been.
    runs: BTreeMap<Part, u32>,
    /// By their class, and what they are about.
    tracked: BTreeMap<(Class, String), Tracked>,
    /// The waits for a socket, a port or a node that have begun so far.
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

    /// Returns a condition that is no problem, with its subject.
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

/// Returns the function that says most about a problem, if its first line does not name one.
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

    /// Returns what has ended with this inspection, and then what has begun, the gravest first.
    pub(super) fn update(&mut self, inspection: &Inspection, targets: &Targets) -> Vec<Change> {
        let mut now = problems(inspection, targets);
        now.extend(self.differences(&inspection.load));
        let mut changes = Vec::new();
        // A stuck node tells nothing about anything else.
        if inspection.load.account.inventory.is_some() {
            self.tracked.retain(|(class, topic), it| {
                // What has got worse has not ended.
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

    /// Returns what has stopped or grown, and then learns the parts of `load`.
    fn differences(&mut self, load: &Load) -> Vec<Keyed> {
        let Some(parts) = stopped::parts(load) else {
            return Vec::new();
        };
        let reference = self.reference.get_or_insert_with(|| {
            let mut first = Reference::of(load);
            // One inspection does not tell a job from a worker.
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
                // A lost connection is worth a line even if it comes back at once.
                Part::Peer { .. } => 1,
                Part::Work { .. } => STEADY,
                // A child may be between two restarts.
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

/// Returns each problem and gap by itself, because one may outlast its cause.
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
    // The others are findings.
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
