//! Shortens the findings for the text without `--verbose`.

use beamlink::doctor::{Finding, Stage, Subject};

/// Evidence that repeats what the finding says, or that is a counter.
const DETAILS: [&str; 7] = [
    "node",
    "address",
    "sent",
    "received",
    "heard here",
    "bytes",
    "peers",
];

/// Returns the findings without details. Those that differ only in their node become one.
pub(super) fn findings(all: &[Finding]) -> Vec<Finding> {
    let mut kept: Vec<(Finding, Finding)> = Vec::new();
    for finding in all {
        let mut brief = finding.clone();
        let is_stage = |name: &str| Stage::ALL.iter().any(|stage| stage.name() == name);
        (brief.evidence).retain(|(name, _)| !DETAILS.contains(&name.as_str()) && !is_stage(name));
        let general = Finding {
            subject: Subject::Nodes(Vec::new()),
            seen: String::new(),
            means: without_node(&finding.means, finding),
            remedy: without_node(&finding.remedy, finding),
            ..brief.clone()
        };
        match kept.iter_mut().find(|(known, _)| *known == general) {
            Some((_, first)) => {
                (first.means, first.remedy) = (general.means, general.remedy);
                let also = format!("{}: {}", finding.subject, finding.seen);
                first.evidence.push(("also".to_owned(), also));
            }
            None => kept.push((general, brief)),
        }
    }
    kept.into_iter().map(|(_, brief)| brief).collect()
}

/// Writes `NODE` for the name of the node that the finding is about.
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
    use beamlink::doctor::Code;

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
        let [merged, other, with_command] = &findings(&all)[..] else {
            panic!("{:?}", findings(&all));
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
