//! Hidden nodes that run what the members of the cluster run. Nobody lists them, so they are missing without a word.

use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::{Examined, Facts};

/// Applications that a shell or a script runs, too.
const OF_SHELLS: &[&str] = &[
    "asn1",
    "compiler",
    "crypto",
    "eex",
    "elixir",
    "ex_unit",
    "iex",
    "inets",
    "kernel",
    "logger",
    "mix",
    "public_key",
    "runtime_tools",
    "sasl",
    "ssl",
    "stdlib",
    "syntax_tools",
    "tools",
];

pub(super) fn findings(all: &[Examined]) -> Vec<Finding> {
    let beams = all.iter().filter_map(|node| {
        let facts = node.facts.as_ref().filter(|facts| facts.is_beam())?;
        Some((&node.node, facts))
    });
    let (hidden, members): (Vec<_>, Vec<_>) = beams.partition(|(_, facts)| facts.hidden);
    let finding = |(node, facts): (&NodeName, &Facts)| {
        let is_shared = |application: &&String| {
            !OF_SHELLS.contains(&application.as_str())
                && members.iter().any(|(_, member)| member.runs(application))
        };
        let shared: Vec<&str> = facts
            .applications
            .iter()
            .filter(is_shared)
            .map(String::as_str)
            .collect();
        let seen = match (shared.as_slice(), facts.gossips) {
            _ if node.is_visitor() => return None,
            ([], Some(true)) => {
                "it was started with -hidden, and gossips as the members do".to_owned()
            }
            ([], _) => return None,
            (shared, _) => format!(
                "it was started with -hidden, and runs {} as the members do",
                shared.join(", ")
            ),
        };
        let subject = Subject::Node(node.clone());
        Some(Finding::new(Code::HiddenMember, subject, seen))
    };
    hidden.into_iter().filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::Reach;

    fn node(name: &str, hidden: bool, machine: &str, applications: &str) -> Examined {
        Examined {
            node: format!("{name}@h").parse().unwrap(),
            reach: Reach::default(),
            facts: Some(Facts {
                machine: Some(machine.to_owned()),
                hidden,
                applications: applications.split(' ').map(str::to_owned).collect(),
                ..Facts::default()
            }),
            stores: None,
            others: Vec::new(),
        }
    }

    #[test]
    fn only_a_node_that_works_as_the_members_do_is_missed() {
        let found = |name, machine, applications| {
            let member = node("a", false, "BEAM", "kernel elixir shop");
            let found = findings(&[member, node(name, true, machine, applications)]);
            found.first().map(ToString::to_string)
        };
        let seen = found("b", "BEAM", "kernel elixir shop").unwrap();
        assert!(seen.starts_with("HINT hidden-member: b@h: "), "{seen}");
        assert!(seen.contains("runs shop as"), "{seen}");
        for (name, machine, applications) in [
            ("shell", "BEAM", "kernel elixir iex"),
            ("rem-1f2e-shop", "BEAM", "kernel elixir shop"),
            ("remsh3", "beamlink", "kernel shop"),
            ("zz_maint_guest", "beamlink", "kernel shop"),
        ] {
            assert_eq!(found(name, machine, applications), None, "{name}");
        }
    }
}
