//! Recognizes the names that were examined, and that stand for no missing node.

use super::cluster::Survey;
use super::node::Examined;
use super::wishes::Wants;
use crate::NodeName;

/// Returns whether the examined `name` can be dropped from the survey, because it stands for no
/// missing node. That is so for a visitor that has left. It is also so for a name that only
/// discovery strategies produce, if none of them fails to reach a member because of it.
pub(super) fn is_needless(name: &Examined, survey: &Survey) -> bool {
    // Drop a visitor that did not answer and that nobody expects. `join` announces such a hidden
    // node for a moment, while it finds out whether it may be visible.
    if name.node.is_visitor() && name.facts.is_none() && !survey.expected.contains(&name.node) {
        return true;
    }
    let is_listed = survey.nodes.iter().any(|peer| peer.lists(&name.node));
    let is_there = name.is_connected() || name.is_frozen() || name.refuses_cookie();
    if is_there || is_listed || survey.expected.contains(&name.node) {
        return false;
    }
    let address = name.reach.address.or(name.node.host().parse().ok());
    let only_guests = survey.registered_instead.get(&name.node) == Some(&Vec::new());
    let verdicts = survey.nodes.iter().flat_map(|node| {
        let wishes = node.wishes(&survey.services);
        let wishes = wishes.filter(|wish| wish.nodes().contains(&name.node));
        wishes.map(move |wish| {
            let is_covered = |other: &NodeName| {
                let is_wanted = *other != name.node && wish.nodes().contains(other);
                *other == node.node || node.lists(other) || is_wanted
            };
            match (&wish.wants, name.real_name()) {
                // The name seems to lead back to the node that dials it. Check the address too,
                // because nodes on several hosts may all be called app@127.0.0.1.
                (_, Some(real)) if real == node.node => address.is_none_or(|ip| node.is_at(ip)),
                (_, Some(real)) if is_covered(&real) => true,
                (Wants::Present(_), _) => name.node.name() != node.node.name() && !node.is_alone(),
                (Wants::Addresses(_), _) => {
                    let mut peers = survey.nodes.iter().filter(|peer| is_covered(&peer.node));
                    let is_there = |peer: &Examined| address.is_some_and(|ip| peer.is_at(ip));
                    only_guests || peers.any(|peer| peer.facts.is_some() && is_there(peer))
                }
                _ => false,
            }
        })
    });
    verdicts.reduce(|one, other| one && other) == Some(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dist::HandshakeError;
    use crate::survey::belonging::separate;
    use crate::survey::{Facts, Obstacle, Reach, Stage, Wish};

    /// Returns the names that remain if DNS gives `own`, at 10.0.0.1, the address of `real`.
    fn remaining(own: &str, address: [u8; 4], real: &str) -> usize {
        let dialled: NodeName = format!("app@{}", std::net::Ipv4Addr::from(address))
            .parse()
            .unwrap();
        let node = |name: NodeName, address: [u8; 4]| Examined {
            node: name,
            reach: Reach {
                address: Some(address.into()),
                ..Reach::default()
            },
            facts: None,
            stores: None,
            others: Vec::new(),
        };
        let mut nodes = vec![
            node(own.parse().unwrap(), [10, 0, 0, 1]),
            node(dialled.clone(), address),
        ];
        nodes[0].facts = Some(Facts::default());
        let error = HandshakeError::WrongName {
            wanted: dialled.clone(),
            got: real.to_owned(),
        };
        nodes[1].reach.stopped = Some((Stage::Handshake, Obstacle::Handshake(error)));
        let mut survey = Survey {
            nodes,
            ..Survey::default()
        };
        let services = survey.services.entry(own.parse().unwrap()).or_default();
        services.wishes = Ok(vec![Wish {
            topology: "app".to_owned(),
            strategy: "DNSPoll".to_owned(),
            runs: true,
            retries: true,
            is_outdated: false,
            wants: Wants::Addresses(vec![dialled]),
        }]);
        separate(&mut survey);
        survey.nodes.len()
    }

    #[test]
    fn a_namesake_on_another_host_is_not_the_node_itself() {
        assert_eq!(
            remaining("app@127.0.0.1", [10, 0, 0, 1], "app@127.0.0.1"),
            1
        );
        assert_eq!(
            remaining("app@127.0.0.1", [10, 0, 0, 2], "app@127.0.0.1"),
            2
        );
    }

    #[test]
    fn the_hidden_node_of_a_join_is_not_missed_when_it_has_left() {
        let gone = |name: &str| Examined {
            node: name.parse().unwrap(),
            reach: Reach {
                stopped: Some((Stage::Tcp, Obstacle::Tcp(None))),
                ..Reach::default()
            },
            facts: None,
            stores: None,
            others: Vec::new(),
        };
        let mut survey = Survey::default();
        assert!(is_needless(&gone("remsh16@h"), &survey));
        assert!(!is_needless(&gone("app@h"), &survey));
        survey.expected = vec!["remsh16@h".parse().unwrap()];
        assert!(!is_needless(&gone("remsh16@h"), &survey));
    }
}
