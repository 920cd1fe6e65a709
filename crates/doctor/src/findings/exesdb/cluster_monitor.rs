//! ExESDB nodes whose `ClusterMonitor` crashes at each `nodeup` and `nodedown`, unless a guest has
//! protected it.

use std::collections::{BTreeMap, BTreeSet};

use crate::NodeName;
use crate::cluster::exesdb::store::{listed, too_many_guests};
use crate::cluster::exesdb::{Defect, fix_command};
use crate::code::{Code, STOP_WRITES};
use crate::finding::Finding;
use crate::findings::majority::{answered, subject};
use crate::is_of_guest;
use crate::remedy::{Purpose, Steps, passive};
use crate::severity::Severity;
use crate::survey::{Examined, Facts, Services};

/// Returns one finding for all nodes with the defect. It is a fault if they list more guests than
/// the defect allows.
pub(crate) fn finding(
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Option<Finding> {
    let gateway = |node: &Examined| services.get(&node.node)?.gateway.as_ref().ok()?.as_ref();
    let defect = |node: &Examined| gateway(node)?.defect;
    let affected = Vec::from_iter(all.iter().filter(|node| defect(node).is_some()));
    let command = fix_command(&affected.first()?.node);
    let with = |state| {
        let nodes = affected.iter().filter(|node| defect(node) == Some(state));
        Vec::from_iter(nodes.map(|node| node.node.clone()))
    };
    let mut seen = symptom(&with(Defect::Unprotected), &with(Defect::Protected));
    let hidden = affected.iter().filter_map(|node| gateway(node));
    let hidden: BTreeSet<NodeName> = hidden.flat_map(|it| it.hidden_guests.clone()).collect();
    if !hidden.is_empty() {
        let hidden = listed(&Vec::from_iter(hidden));
        seen += &format!(
            ". The defect allows only one visible guest, and beamlink keeps {hidden} hidden"
        );
    }
    let nodes = affected.iter().map(|node| node.node.clone()).collect();
    let mut finding = Finding::new(Code::ClusterMonitorCrashes, subject(nodes), seen);
    let is_guest = |name: &&NodeName| {
        let mut others =
            answered(all).filter(|(_, facts)| facts.machine.as_deref() == Some("beamlink"));
        is_of_guest(name.name()) || others.any(|(other, _)| other == *name)
    };
    let visible = affected.iter().filter_map(|node| node.listed()).flatten();
    if let Some(fault) = too_many_guests(visible.filter(is_guest)) {
        finding.severity = Severity::Fault;
        finding.seen = format!("THE STORE IS AT RISK: {fault}. {}", finding.seen);
        finding.append(passive(
            ". Run that command now, before you stop any guest or node",
        ));
    }
    Some(finding.command(Purpose::Fix, command))
}

/// Returns what the doctor has seen on the nodes with the defect.
fn symptom(unprotected: &[NodeName], protected: &[NodeName]) -> String {
    let crashes = "ExESDB's ClusterMonitor crashes at each nodeup and nodedown";
    let protection = "only until that node restarts";
    match (unprotected, protected) {
        (_, []) => crashes.to_owned(),
        ([], _) => format!(
            "ExESDB's ClusterMonitor has a defect. A guest has protected it on each node, but \
             {protection}"
        ),
        _ => format!(
            "{crashes} on {}. A guest has protected it on each other node, but {protection}",
            listed(unprotected)
        ),
    }
}

/// Returns the sentences on stopping the writes. The first has the commands that fix the running
/// nodes, unless all are known to have the fix, because a writer that leaves can crash the
/// monitor.
pub(super) fn stop_writes(all: &[Examined], services: &BTreeMap<NodeName, Services>) -> Vec<Steps> {
    match fix_commands(all, services) {
        None => vec![passive(STOP_WRITES)],
        Some(commands) => vec![
            passive("fix the running nodes with ") + commands,
            passive(format!("Then {STOP_WRITES}")),
        ],
    }
}

/// Returns the commands that fix the running nodes, or `None` if all are known to have the fix.
pub(super) fn fix_commands(
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Option<Steps> {
    let is_fixed = |node: &Examined| {
        let gateway = services.get(&node.node).map(|services| &services.gateway);
        matches!(gateway, Some(Ok(Some(gateway))) if gateway.defect.is_none())
    };
    let silent = Vec::from_iter(all.iter().filter(|node| node.is_silent()));
    // Also send the command to a fixed node if it lists a node that has not answered us. That node
    // may have the defect, and `--all` tries to reach it.
    let needs_command = |node: &&Examined| {
        let is_exesdb =
            node.facts.as_ref().is_some_and(Facts::runs_exesdb) || node.has_exesdb(services);
        is_exesdb && (!is_fixed(node) || silent.iter().any(|other| node.lists(&other.node)))
    };
    // Skip a node that an earlier target lists, because `--all` fixes the listed nodes, too.
    let mut targets: Vec<&Examined> = Vec::new();
    for node in all.iter().filter(needs_command) {
        if !targets.iter().any(|target| target.lists(&node.node)) {
            targets.push(node);
        }
    }
    let commands = targets
        .iter()
        .map(|target| passive("").command(fix_command(&target.node)));
    commands.reduce(|all, next| all.text(" and ") + next)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::exesdb::FIX;
    use crate::survey::{Gateway, Reach};

    /// The BEAMs a, b and c list the `visible` ones of the guests x and y. A capital letter in
    /// `affected` stands for a protected node.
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
        let with_defect = |letter: char| Services {
            gateway: Ok(Some(Gateway {
                defect: Some(match letter.is_uppercase() {
                    true => Defect::Protected,
                    false => Defect::Unprotected,
                }),
                hidden_guests: vec![name('z')],
                ..Gateway::default()
            })),
            ..Services::default()
        };
        let services = affected
            .chars()
            .map(|letter| (name(letter.to_ascii_lowercase()), with_defect(letter)));
        finding(
            &"abcxy".chars().map(node).collect::<Vec<_>>(),
            &services.collect(),
        )
    }

    #[test]
    fn the_defect_is_one_hint_and_a_fault_with_two_guests() {
        assert_eq!(found("", "xy"), None);
        let one = found("bc", "x").unwrap();
        assert_eq!(one.subject.to_string(), "b@h, c@h");
        assert_eq!(one.severity, Severity::Hint);
        assert!(one.seen.ends_with("keeps z@h hidden"), "{one}");
        let command = fix_command(&"b@h".parse().unwrap());
        assert_eq!(one.evidence, [("command".to_owned(), command)]);
        let two = found("bc", "xy").unwrap();
        assert!(
            two.seen.contains("RISK") && two.seen.contains("(x@h, y@h)"),
            "{two}"
        );
        assert_eq!(two.severity, Severity::Fault);
    }

    #[test]
    fn a_protected_node_keeps_the_hint_and_is_not_said_to_crash() {
        let unprotected = found("bc", "x").unwrap();
        for (affected, crash) in [("BC", None), ("Bc", Some("nodedown on c@h. "))] {
            let finding = found(affected, "x").unwrap();
            assert_eq!(finding.subject, unprotected.subject);
            assert_eq!(finding.remedy, unprotected.remedy);
            assert_eq!(finding.evidence, unprotected.evidence);
            let seen = &finding.seen;
            assert_eq!(seen.contains("crashes"), crash.is_some(), "{seen}");
            assert!(crash.is_none_or(|crash| seen.contains(crash)), "{seen}");
            assert!(seen.contains("only until that node restarts"), "{seen}");
        }
    }

    #[test]
    fn the_table_has_the_same_fix() {
        let remedy = Code::ClusterMonitorCrashes.remedy();
        assert!(remedy.starts_with(&format!("set `{FIX}`")), "{remedy}");
    }
}
