//! ExESDB nodes whose `ClusterMonitor` crashes at each `nodeup` and `nodedown`.

use std::collections::{BTreeMap, BTreeSet};

use super::majority::{answered, subject};
use crate::NodeName;
use crate::cluster::exesdb::{FIX, fix_command};
use crate::code::Code;
use crate::finding::Finding;
use crate::is_of_guest;
use crate::survey::{Examined, Services};

/// Returns one finding for all nodes with the defect.
pub(super) fn finding(
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Option<Finding> {
    let has_defect = |node: &&Examined| {
        let services = services.get(&node.node);
        services.is_some_and(|services| services.has_exesdb_defect)
    };
    let affected: Vec<&Examined> = all.iter().filter(has_defect).collect();
    let command = fix_command(&affected.first()?.node);
    let is_guest = |name: &&NodeName| {
        let mut others =
            answered(all).filter(|(_, facts)| facts.machine.as_deref() == Some("beamlink"));
        is_of_guest(name.name()) || others.any(|(other, _)| other == *name)
    };
    let listed = affected
        .iter()
        .flat_map(|node| node.listed().unwrap_or_default());
    let guests: BTreeSet<&str> = listed.filter(is_guest).map(NodeName::as_str).collect();
    let guests = Vec::from_iter(guests);
    let mut seen = "ExESDB's ClusterMonitor crashes at each nodeup and nodedown".to_owned();
    let mut remedy = format!(
        "add `{FIX}` to the configuration of each of these nodes. To fix a running node until its \
         next start, run `{command}`, and do the same for the others"
    );
    if guests.len() > 1 {
        seen = format!(
            "THE STORE IS AT RISK: {seen}, and {} beamlink guests are visible ({})",
            guests.len(),
            guests.join(", ")
        );
        remedy.push_str(". Do this now, before you stop or replace any guest");
    }
    let nodes = affected.iter().map(|node| node.node.clone()).collect();
    let finding = Finding::new(Code::ClusterMonitorCrashes, subject(nodes), seen).remedy(remedy);
    let with_command =
        |finding: Finding, node: &&Examined| finding.evidence("command", fix_command(&node.node));
    Some(affected.iter().fold(finding, with_command))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::severity::Severity;
    use crate::survey::{Facts, Reach};

    /// The BEAMs a, b and c list the `visible` ones of the guests x and y.
    fn found(affected: &str, visible: &str) -> Option<Finding> {
        let name = |letter: char| format!("{letter}@h").parse::<NodeName>().unwrap();
        let node = |letter: char| Examined {
            node: name(letter),
            reach: Reach::default(),
            facts: Some(Facts {
                machine: Some(if letter < 'x' { "BEAM" } else { "beamlink" }.to_owned()),
                nodes: "abc".chars().chain(visible.chars()).map(name).collect(),
                ..Facts::default()
            }),
            stores: None,
            others: Vec::new(),
        };
        let defect = Services {
            has_exesdb_defect: true,
            ..Services::default()
        };
        let services = affected
            .chars()
            .map(|letter| (name(letter), defect.clone()));
        finding(
            &"abcxy".chars().map(node).collect::<Vec<_>>(),
            &services.collect(),
        )
    }

    #[test]
    fn one_hint_names_all_nodes_and_is_graver_with_two_guests() {
        assert_eq!(found("", "xy"), None);
        let one = found("bc", "x").unwrap();
        assert_eq!(one.subject.to_string(), "b@h, c@h");
        assert!(
            one.remedy.contains("beamlink rpc b@h '") && !one.seen.contains("RISK"),
            "{one}"
        );
        let two = found("bc", "xy").unwrap();
        assert!(
            two.seen.contains("RISK") && two.seen.contains("(x@h, y@h)"),
            "{two}"
        );
        assert_eq!(two.severity, Severity::Hint);
    }

    #[test]
    fn the_table_has_the_same_fix() {
        let command = fix_command(&"a@h".parse().unwrap()).replace("a@h", "NODE");
        let remedy = Code::ClusterMonitorCrashes.remedy();
        assert!(
            remedy.contains(FIX) && remedy.contains(&command),
            "{remedy}"
        );
    }
}
