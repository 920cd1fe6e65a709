//! Shortens the findings for the text without `--verbose`.

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::findings::share_condition;
use crate::remedy::Steps;
use crate::severity::Severity;
use crate::survey::{Matrix, Stage};

/// The names of the evidence that the short text omits, because it repeats what the finding says or
/// is only a counter.
const DETAILS: [&str; 7] = [
    "node",
    "address",
    "sent",
    "received",
    "heard here",
    "bytes",
    "peers",
];

/// The names of the evidence that may differ between findings that are merged into one. The merged
/// finding shows only the values of the first of them.
const OF_ONE_NODE: [&str; 2] = ["doubt", "wanted by"];

/// Returns the findings without details. Those that differ only in their node become one, and a
/// consequence becomes a line below its cause.
#[doc(hidden)]
pub fn brief(all: &[Finding], matrix: &Matrix) -> Vec<Finding> {
    let mut kept: Vec<(Finding, Finding)> = Vec::new();
    // `places` has each finding that is not a consequence of another one, with the index of the
    // entry in `kept` that shows it.
    let mut places: Vec<(&Finding, usize)> = Vec::new();
    for finding in all {
        let cause = places
            .iter()
            .find(|(cause, _)| causes(cause, finding, matrix));
        if let Some((_, place)) = cause {
            let line = format!("{}: {}: {}", finding.code, finding.subject, finding.seen);
            let (_, cause) = &mut kept[*place];
            share_condition(finding, cause);
            cause.evidence.push(("explains".to_owned(), line));
            continue;
        }
        let mut brief = finding.clone();
        let is_stage = |name: &str| Stage::ALL.iter().any(|stage| stage.name() == name);
        brief
            .evidence
            .retain(|(name, _)| !DETAILS.contains(&name.as_str()) && !is_stage(name));
        let mut general = brief.clone().means(without_node(&finding.means, finding));
        (general.subject, general.seen) = (Subject::Nodes(Vec::new()), String::new());
        general.revise(|remedy| {
            let text = without_node(&remedy.steps.to_string(), finding);
            remedy.steps = Steps::new(remedy.steps.effect(), text);
        });
        general
            .evidence
            .retain(|(name, _)| !OF_ONE_NODE.contains(&name.as_str()));
        let place = kept.iter().position(|(known, _)| *known == general);
        places.push((finding, place.unwrap_or(kept.len())));
        match place.map(|place| &mut kept[place]) {
            Some((_, first)) => {
                first.revise(|remedy| *remedy = general.plan().clone());
                first.means = general.means;
                let also = format!("{}: {}", finding.subject, finding.seen);
                first.evidence.push(("also".to_owned(), also));
            }
            None => kept.push((general, brief)),
        }
    }
    kept.into_iter().map(|(_, brief)| brief).collect()
}

/// Returns whether the finding `effect` is only a consequence of `cause`, so that it can be shown
/// as a single line below `cause`.
fn causes(cause: &Finding, effect: &Finding, matrix: &Matrix) -> bool {
    let members = || matrix.nodes.iter().filter(|node| node.is_of_member());
    let (about, apart) = (cause.subject.nodes(), effect.subject.nodes());
    let is_harmless = [
        Code::CookieFileMode,
        Code::NodeUnexamined,
        Code::TicktimeDiffers,
    ];
    let are_faults = cause.severity == Severity::Fault && effect.severity == Severity::Fault;
    // Keep `effect` as a separate finding if its remedy warns against a restart. A consequence is
    // shown without its remedy, so that warning would be lost.
    are_faults
        && !effect.plan().forbids_restart()
        && match effect.code {
            // Treat missing connections as a consequence only if all the separated nodes have
            // answered. A part that does not answer has a remedy of its own, and may have another
            // cause.
            Code::Partitioned | Code::OverlappingPartition | Code::MissingEdge => {
                cause.code < Code::NodeAlone
                    && !is_harmless.contains(&cause.code)
                    && apart.iter().all(|node| matrix.nodes.contains(node))
                    && match (effect.code, members().count()) {
                        // If the cluster has two members, accept a cause on either of them, because
                        // the partition may have been reported for either one.
                        (Code::Partitioned, 2) => members().any(|node| about.contains(node)),
                        _ => about.iter().any(|node| apart.contains(node)),
                    }
            }
            Code::DnsHostForm | Code::DnsBasename => cause.code == Code::StrategyWrongNames,
            Code::DnsNoNode => {
                matches!(
                    cause.code,
                    Code::HostSilent | Code::EpmdDown | Code::EpmdSilent
                ) && cause.subject == effect.subject
            }
            _ => false,
        }
}

/// Returns `text` with `NODE` in place of the name of the node that `finding` is about.
fn without_node(text: &str, finding: &Finding) -> String {
    let mut named = finding.evidence.iter().filter(|(name, _)| name == "node");
    let node = match (&finding.subject, named.next()) {
        (Subject::Node(node), _) => node.as_str(),
        (_, Some((_, node))) => node,
        _ => return text.to_owned(),
    };
    let is_end = |it: char| it.is_whitespace() || "=,`".contains(it);
    let word = |word: &str| match word.trim_end_matches(is_end) == node {
        true => word.replacen(node, "NODE", 1),
        false => word.to_owned(),
    };
    text.split_inclusive(is_end).map(word).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_findings_are_one_unless_their_remedies_or_commands_differ() {
        let finding = |host: &str, remedy: &str| {
            let finding = Finding::new(Code::EpmdDown, Subject::Host(host.to_owned()), "seen");
            let finding = finding.evidence("node", format!("a@{host}"));
            finding.evidence("resolve", "0.1 ms").remedy(remedy)
        };
        let all = [
            finding("h1", "give a@h1=PORT"),
            finding("h2", "give a@h2=PORT"),
            finding("h3", "give a@h33=PORT"),
            finding("h4", "give a@h4=PORT").evidence("command", "beamlink ping"),
        ];
        let shown = brief(&all, &Matrix::default());
        let [merged, other, with_command] = &shown[..] else {
            panic!("{shown:?}");
        };
        assert_eq!(merged.remedy, "give NODE=PORT");
        assert_eq!(
            merged.evidence,
            [("also".to_owned(), "host h2: seen".to_owned())]
        );
        assert_eq!(other.remedy, all[2].remedy);
        assert_eq!(with_command.evidence[0].0, "command");
    }
}
