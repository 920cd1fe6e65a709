//! Guests to which a library of the cluster gives work that they cannot do.

use std::collections::BTreeMap;

use crate::NodeName;
use crate::cluster::Library;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::remedy::connects;
use crate::survey::{Examined, Facts, Services};

pub(super) fn findings(
    nodes: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<Finding> {
    let mut users: BTreeMap<Library, Vec<(&NodeName, &Facts)>> = BTreeMap::new();
    let answered = nodes
        .iter()
        .filter_map(|node| Some((&node.node, node.facts.as_ref()?)));
    for (node, facts) in answered.clone() {
        let libraries = services.get(node).map(|services| &services.libraries);
        for library in libraries.into_iter().flatten().flatten() {
            users.entry(*library).or_default().push((node, facts));
        }
    }
    let mut found = Vec::new();
    for (guest, _) in answered.filter(|(_, facts)| !facts.is_beam()) {
        found.extend(users.iter().filter_map(|(library, users)| {
            let counting = users
                .iter()
                .filter(|(_, facts)| counts(*library, facts, guest));
            let users: Vec<&str> = counting.map(|(node, _)| node.as_str()).collect();
            if users.is_empty() {
                return None;
            }
            let seen = format!("{library} on {} {}", users.join(", "), library.effect());
            let subject = Subject::Node(guest.clone());
            let finding =
                Finding::new(Code::GuestCounted, subject, seen).advise(connects(library.remedy()));
            Some(match library {
                Library::Swarm => finding.hint(),
                _ => finding,
            })
        }));
    }
    found
}

/// Returns whether `library` counts `guest` on the node with these `facts`. A guest may be visible
/// to one node, hidden from another, and not connected to a third.
fn counts(library: Library, facts: &Facts, guest: &NodeName) -> bool {
    let is_visible = facts.nodes.contains(guest);
    let is_connected = is_visible || facts.connections.iter().any(|(peer, _)| peer == guest);
    is_connected && !library.ignores(guest, !is_visible)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::Reach;

    /// What is found for a guest beside a node that uses these libraries. `hidden` is `None` if the
    /// two are not connected.
    fn found(guest: &str, hidden: Option<bool>, libraries: &[Library]) -> Vec<String> {
        let name: NodeName = guest.parse().unwrap();
        let visible = Vec::from_iter((hidden == Some(false)).then(|| name.clone()));
        let connections = Vec::from_iter(hidden.map(|_| (name, [127, 0, 0, 1].into())));
        let node = |name: &str, machine: &str| Examined {
            node: name.parse().unwrap(),
            reach: Reach::default(),
            facts: Some(Facts {
                machine: Some(machine.to_owned()),
                nodes: visible.clone(),
                connections: connections.clone(),
                ..Facts::default()
            }),
            stores: None,
            others: Vec::new(),
        };
        let nodes = [node("app@h", "BEAM"), node(guest, "beamlink")];
        let services = Services {
            libraries: Ok(libraries.to_vec()),
            ..Services::default()
        };
        let services = BTreeMap::from([(nodes[0].node.clone(), services)]);
        let shown = |finding: &Finding| format!("{}: {}", finding.subject, finding.remedy);
        findings(&nodes, &services).iter().map(shown).collect()
    }

    #[test]
    fn a_guest_that_a_library_counts_is_told_how_to_join() {
        let both = [Library::Horde, Library::Cachex];
        let (hide, name) = (Library::Horde.remedy(), Library::Cachex.remedy());
        let expected = [hide, name].map(|remedy| format!("guest@h: {remedy}"));
        assert_eq!(found("guest@h", Some(false), &both), expected);
        assert_eq!(found("guest@h", Some(true), &both), expected[1..]);
        assert_eq!(found("guest@h", None, &both), [""; 0]);
        assert_eq!(found("remsh_guest@h", Some(true), &both), [""; 0]);
        assert_eq!(found("guest@h", Some(false), &[]), [""; 0]);
    }
}
