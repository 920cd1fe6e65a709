//! The report of `inspect`: the account of each node, observations, findings, and the verdict.

use beamlink::probe::{Finding, Inspection, Load, Problem, ProblemKind, rank};
use clap::builder::PossibleValuesParser;
use serde_json::{Value, json};
use strum::VariantArray as _;

use super::account::{self, counted};
use super::baseline::Baseline;
use super::compare::{self, Reference};
use super::words::{Targets, Words, briefly, see_doctor, topic, words};
use crate::cli::exit::Exit;
use crate::cli::foreign;
use crate::cli::units::time;
use crate::cli::visit::Answer;

/// How many findings, observations, and consequences of each the text shows.
const SHOWN: usize = 5;

/// Returns the values of `--fail-on`.
pub(super) fn kinds() -> PossibleValuesParser {
    let kinds = ProblemKind::VARIANTS.iter().map(<&str>::from);
    PossibleValuesParser::new(kinds.chain(["leak"]))
}

/// Returns whether one of these values of `--fail-on` names the problem.
pub(super) fn is_among(problem: &Problem, kinds: &[String]) -> bool {
    let names = |kind: &String| match kind.as_str() {
        "leak" => problem.may_leak(),
        kind => <&str>::from(ProblemKind::from(problem)) == kind,
    };
    kinds.iter().any(names)
}

/// Returns the answer for the inspections of one or more nodes.
pub(super) fn report(
    inspections: Vec<Inspection>,
    baseline: Option<&Baseline>,
    targets: &Targets,
) -> Answer {
    let (text, value, status) = describe(inspections, baseline, targets);
    Answer::new(text, value).with_status(status)
}

pub(super) fn describe(
    mut inspections: Vec<Inspection>,
    baseline: Option<&Baseline>,
    targets: &Targets,
) -> (String, Value, Exit) {
    inspections.sort_by(|a, b| a.load.node.cmp(&b.load.node));
    let (mut findings, mut observations, mut loads) = (Vec::new(), Vec::new(), Vec::new());
    for inspection in inspections {
        findings.extend(inspection.findings);
        observations.extend(inspection.observations);
        loads.push(inspection.load);
    }
    let (findings, observations) = (rank(findings), rank(observations));
    let shown = || {
        findings
            .iter()
            .take(2 * SHOWN)
            .chain(observations.iter().take(SHOWN))
    };
    let mut paragraphs = Vec::new();
    let (mut comparisons, mut not_compared) = (Vec::new(), Vec::new());
    for load in &loads {
        let (node, otp) = (foreign::line(&load.node), foreign::line(&load.otp));
        let (uptime, account) = (
            time(load.uptime_seconds),
            account::text(&untold(load, shown())),
        );
        paragraphs.push(format!(
            "Account of {node}, OTP {otp}, up for {uptime}\n{account}"
        ));
        let mut note = |what: &str| not_compared.push(json!({"node": load.node, "what": what}));
        match baseline.map(|baseline| baseline.of(&load.node)) {
            Some(Ok(earlier)) => {
                let comparison = Reference::of(earlier).compare(load);
                comparison.not_compared.iter().for_each(|it| note(it));
                paragraphs.push(comparison.text());
                comparisons.push(comparison);
            }
            Some(Err(why)) => {
                note(&why);
                paragraphs.push(compare::not_compared(&why));
            }
            None => {}
        }
    }
    let nodes: Vec<&str> = loads.iter().map(|load| load.node.as_str()).collect();
    let has_gaps = loads.iter().any(|load| !load.account.gaps.is_empty());
    let (mut verdict, status) = match findings.len() {
        0 if has_gaps => ("No findings in what was examined".to_owned(), Exit::Done),
        0 => ("No findings".to_owned(), Exit::Done),
        count => (counted(count as u64, "finding"), Exit::Findings),
    };
    if !observations.is_empty() {
        verdict += &format!(", {}", counted(observations.len() as u64, "observation"));
    }
    let lacks_peer = |load: &&Load| {
        let nodes = &load.account.nodes;
        !(nodes.lost.is_empty() && nodes.connecting.is_empty())
    };
    if let Some(load) = loads.iter().find(lacks_peer) {
        paragraphs.push(foreign::line(&see_doctor(&load.node, targets)).into_owned());
    }
    if let ([], [first, others @ ..]) = (&findings[..], &observations[..]) {
        let which = if others.is_empty() { "" } else { ", chiefly" };
        verdict += &format!("{which}: {}", foreign::line(&briefly(first, targets)));
    }
    // Print the findings in reverse order, with the most serious last. The end of the output is
    // what stays visible in a terminal.
    let cut = findings
        .iter()
        .skip(2 * SHOWN)
        .chain(observations.iter().skip(SHOWN));
    let cut = listed(cut.map(|it| briefly(it, targets)));
    if !cut.is_empty() {
        paragraphs.push(format!("--json also has: {}", foreign::line(&cut)));
    }
    let noted = observations.iter().take(SHOWN).rev();
    paragraphs
        .extend(noted.map(|it| paragraph("Observation:", "If that is unexpected", it, targets)));
    let numbered = findings.iter().take(2 * SHOWN).enumerate().rev();
    paragraphs
        .extend(numbered.map(|(at, it)| paragraph(&format!("{}.", at + 1), "To do", it, targets)));
    let mut paragraphs: Vec<_> = paragraphs
        .into_iter()
        .map(|it| labels_once(it, &loads))
        .collect();
    let inspected = nodes.join(", ");
    paragraphs.push(format!(
        "{verdict}. Inspected: {}",
        foreign::line(&inspected)
    ));
    let mut value = json!({
        "nodes": nodes,
        "findings": values(&findings, targets),
        "observations": values(&observations, targets),
        "loads": loads,
    });
    if baseline.is_some() {
        value["baseline"] = json!(comparisons);
        value["not_compared"] = json!(not_compared);
    }
    (paragraphs.join("\n\n"), value, status)
}

/// Returns a copy of `load` without the rows of its account that `findings` already report, so that
/// nothing is printed twice.
fn untold<'a>(load: &Load, findings: impl Iterator<Item = &'a Finding>) -> Load {
    let mut rest = load.clone();
    let account = &mut rest.account;
    let told = findings.flat_map(|it| {
        let (restated, others) = consequences(it);
        [it].into_iter()
            .chain(restated)
            .chain(others.into_iter().take(SHOWN))
    });
    for finding in told.filter(|it| it.node == load.node) {
        match &finding.problem {
            Problem::Errors { errors, .. } => account.errors.retain(|it| it != errors),
            Problem::LongWait { work, .. } => account.work.retain(|it| it != work),
            Problem::Backlog { backlog, .. } => {
                account.backlogs.retain(|it| it.port != backlog.port)
            }
            Problem::NotExamined { gap, .. } => account.gaps.retain(|it| it != gap),
            Problem::Throttled { .. } => account.throttled = None,
            Problem::Descriptors { .. } => account.descriptors = None,
            Problem::MnesiaPartition { .. } => account.mnesia_apart.clear(),
            Problem::Queue { queue, .. }
            | Problem::Blocked {
                queue: Some(queue), ..
            } => account.queues.retain(|it| it != queue),
            Problem::Mailbox { process, .. } => {
                let owner = rest.processes.iter_mut().filter(|it| it.pid == process.pid);
                owner.for_each(|it| it.message_queue_len = 0);
            }
            _ => {}
        }
    }
    rest
}

/// Removes the label from the name of a kind of process, `call (label)`, after its first mention in
/// `text`. The label stays if another kind has the same initial call.
fn labels_once(mut text: String, loads: &[Load]) -> String {
    let kinds = || {
        loads
            .iter()
            .flat_map(|it| &it.account.kinds)
            .map(|it| &it.group.name)
    };
    for kind in kinds() {
        if let Some((call, _)) = kind.split_once(" (")
            && let Some((before, after)) = text.split_once(kind)
            && kinds().all(|it| it == kind || !it.starts_with(call))
        {
            text = format!("{before}{kind}{}", after.replace(kind, call));
        }
    }
    text
}

/// Joins the distinct names with commas. If there are more than ten, it lists nine and the number
/// of the others.
fn listed(names: impl Iterator<Item = String>) -> String {
    let mut all: Vec<String> = Vec::new();
    for name in names.filter(|it| !it.is_empty()) {
        if !all.contains(&name) {
            all.push(name);
        }
    }
    if let Some(more @ 2..) = all.len().checked_sub(2 * SHOWN - 1) {
        all.splice(2 * SHOWN - 1.., [format!("and {more} more")]);
    }
    all.join(", ")
}

/// Splits the consequences of a finding into those that only repeat it, and the others.
fn consequences(finding: &Finding) -> (Vec<&Finding>, Vec<&Finding>) {
    let all = finding.consequences.iter();
    all.partition(|it| restates(&it.problem, &finding.problem))
}

/// Returns whether `consequence` only repeats what `cause` says: that the same process keeps others
/// waiting.
fn restates(consequence: &Problem, cause: &Problem) -> bool {
    use Problem as P;
    let server = match consequence {
        P::Blocked { process, .. } => Some(process),
        P::Queue { queue, .. } => queue.server.as_ref(),
        P::LongWait { work, .. } => Some(&work.processes.example),
        _ => None,
    };
    server.is_some_and(|server| match cause {
        P::Mailbox { process, .. } | P::Blocked { process, .. } => process == server,
        P::Deadlock { cycle, .. } => cycle.contains(server),
        _ => false,
    })
}

fn values(findings: &[Finding], targets: &Targets) -> Value {
    findings.iter().map(|it| value(it, targets)).collect()
}

/// Returns a finding as JSON for `--json`, with its title, description and remedy added as text.
pub(super) fn value(finding: &Finding, targets: &Targets) -> Value {
    let (mut value, words) = (json!(finding), words(finding, targets));
    value["title"] = json!(words.title);
    (value["seen"], value["remedy"]) = (json!(words.seen.join("\n")), json!(words.remedy));
    value["consequences"] = values(&finding.consequences, targets);
    value["similar"] = values(&finding.similar, targets);
    value
}

fn paragraph(label: &str, advice: &str, finding: &Finding, targets: &Targets) -> String {
    let Words {
        title,
        seen,
        remedy,
    } = words(finding, targets);
    let mut lines = vec![format!("{label} {title} on {}", finding.node)];
    lines.extend(seen);
    lines.extend(similar(finding));
    let mut consequences = consequences(finding).1.into_iter();
    for consequence in consequences.by_ref().take(SHOWN) {
        let first = words(consequence, targets).seen.into_iter().next();
        let place = (consequence.node != finding.node).then(|| format!(" on {}", consequence.node));
        let (first, place) = (first.unwrap_or_default(), place.unwrap_or_default());
        lines.push(format!("Also{place}: {first}"));
    }
    let more = listed(consequences.map(|it| briefly(it, targets)));
    lines.extend((!more.is_empty()).then(|| format!("Also: {more}")));
    lines.push(format!("{advice}: {remedy}"));
    let lines: Vec<_> = lines.iter().map(|line| foreign::line(line)).collect();
    lines.join("\n   ")
}

/// Returns one line for the equal findings of other processes and nodes.
fn similar(finding: &Finding) -> Option<String> {
    let mut nodes: Vec<&str> = finding.similar.iter().map(|it| it.node.as_str()).collect();
    nodes.sort_unstable();
    nodes.dedup();
    let messages = |finding: &Finding| match finding.problem {
        Problem::Mailbox { messages, .. } => Some(messages),
        _ => None,
    };
    let all = finding.similar.iter().chain([finding]);
    let total = all.filter_map(messages).reduce(u64::saturating_add);
    let total = total.map(|total| format!(", with {total} messages in all"));
    let (count, total) = (finding.similar.len(), total.unwrap_or_default());
    // From 40 similar findings on, say "at least". The count may be incomplete, because a sample
    // lists only the top 50 processes by each measure.
    let bound = if count >= 40 { "at least " } else { "" };
    let (own, nodes) = (topic(&finding.problem), nodes.join(", "));
    let others = finding.similar.iter().map(|it| topic(&it.problem));
    let others = listed(others.filter(|it| *it != own));
    let among = if others.is_empty() {
        ""
    } else {
        ", including "
    };
    (count > 0).then(|| format!("{bound}{count} more like this on {nodes}{total}{among}{others}"))
}
