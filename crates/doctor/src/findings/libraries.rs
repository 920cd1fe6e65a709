//! Guests to which a library of the cluster gives work that they cannot do.

use std::collections::BTreeMap;

use crate::NodeName;
use crate::cluster::Library;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::remedy::connects;
use crate::survey::{Examined, Services};

pub(super) fn findings(
    nodes: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<Finding> {
    let mut users: BTreeMap<Library, Vec<&str>> = BTreeMap::new();
    for (node, services) in services {
        for library in services.libraries.iter().flatten() {
            users.entry(*library).or_default().push(node.as_str());
        }
    }
    let guests = nodes.iter().filter_map(|node| {
        let facts = node.facts.as_ref().filter(|facts| !facts.is_beam())?;
        Some((&node.node, facts.hidden))
    });
    let mut found = Vec::new();
    for (guest, hidden) in guests {
        let counting = users
            .iter()
            .filter(|(library, _)| !library.ignores(guest, hidden));
        found.extend(counting.map(|(library, users)| {
            let seen = format!("{library} on {} {}", users.join(", "), library.effect());
            let subject = Subject::Node(guest.clone());
            let finding =
                Finding::new(Code::GuestCounted, subject, seen).advise(connects(library.remedy()));
            match library {
                Library::Swarm => finding.hint(),
                _ => finding,
            }
        }));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::{Facts, Reach};

    /// What is found for a guest beside a node that uses these libraries.
    fn found(guest: &str, hidden: bool, libraries: &[Library]) -> Vec<String> {
        let node = |name: &str, machine: &str| Examined {
            node: name.parse().unwrap(),
            reach: Reach::default(),
            facts: Some(Facts {
                machine: Some(machine.to_owned()),
                hidden,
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
        assert_eq!(found("guest@h", false, &both), expected);
        assert_eq!(found("guest@h", true, &both), expected[1..]);
        assert_eq!(found("remsh_guest@h", true, &both), [""; 0]);
        assert_eq!(found("guest@h", false, &[]), [""; 0]);
    }
}
