//! Finds the value that most nodes have, and the nodes that differ.

use std::collections::BTreeMap;

use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::{Examined, Facts, Survey};

/// Values that should be equal and are not.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Split<T> {
    /// The value of the majority, and the nodes that differ.
    Odd(T, Vec<(NodeName, T)>),
    /// No value has a majority.
    Tied(Vec<(NodeName, T)>),
}

impl<T: Ord + Clone> Split<T> {
    /// Returns `None` if all values are equal.
    pub(super) fn of(values: Vec<(NodeName, T)>) -> Option<Split<T>> {
        let mut counts: BTreeMap<&T, usize> = BTreeMap::new();
        for (_, value) in &values {
            *counts.entry(value).or_default() += 1;
        }
        if counts.len() < 2 {
            return None;
        }
        let most = counts.values().max().copied()?;
        let mut common = counts.iter().filter(|(_, count)| **count == most);
        match (common.next(), common.next()) {
            (Some((common, _)), None) => {
                let common = (*common).clone();
                let odd = values.into_iter().filter(|(_, value)| *value != common);
                Some(Split::Odd(common.clone(), odd.collect()))
            }
            _ => Some(Split::Tied(values)),
        }
    }

    /// Like [`Split::of`], but only the members decide which value is right. Guests decide only if
    /// no member has a value.
    pub(super) fn beside_guests(values: Vec<(NodeName, T)>, survey: &Survey) -> Option<Split<T>> {
        let (is_guest, mut members) = (survey.guests(), values.clone());
        members.retain(|(node, _)| !is_guest(node));
        let Some((_, first)) = members.first().cloned() else {
            return Split::of(values);
        };
        let common = match Split::of(members) {
            Some(Split::Tied(_)) => return Some(Split::Tied(values)),
            Some(Split::Odd(common, _)) => common,
            None => first,
        };
        let odd = Vec::from_iter(values.into_iter().filter(|(_, value)| *value != common));
        (!odd.is_empty()).then_some(Split::Odd(common, odd))
    }
}

/// Returns the subject of a finding about these nodes.
pub(super) fn subject(mut nodes: Vec<NodeName>) -> Subject {
    if nodes.len() == 1 {
        Subject::Node(nodes.remove(0))
    } else {
        Subject::Nodes(nodes)
    }
}

/// Returns the nodes that answered.
pub(super) fn answered(all: &[Examined]) -> impl Iterator<Item = (&NodeName, &Facts)> {
    all.iter()
        .filter_map(|node| Some((&node.node, node.facts.as_ref()?)))
}

/// Returns a value of each node that has one.
pub(super) fn each<'a, T>(
    all: &'a [Examined],
    value: impl Fn(&'a Facts) -> Option<T>,
) -> Vec<(NodeName, T)> {
    let values = answered(all).filter_map(|(node, facts)| Some((node.clone(), value(facts)?)));
    values.collect()
}

/// Returns a finding for each node that differs from the majority, or one for all nodes if there is no majority.
pub(super) fn differing<T: Ord + Clone>(
    survey: &Survey,
    values: Vec<(NodeName, T)>,
    code: impl Fn(&T) -> Code,
    what: &str,
    show: impl Fn(&T) -> String,
) -> Vec<Finding> {
    differing_from_members(survey, values, &[], code, what, show)
}

/// Returns the same findings as `differing`, except that the nodes in `untied`, which may belong to
/// another cluster, cannot form the majority. If several other nodes agree on a value and are the
/// majority among the rest, that value counts as right.
pub(super) fn differing_from_members<T: Ord + Clone>(
    survey: &Survey,
    values: Vec<(NodeName, T)>,
    untied: &[NodeName],
    code: impl Fn(&T) -> Code,
    what: &str,
    show: impl Fn(&T) -> String,
) -> Vec<Finding> {
    let (is_guest, mut members) = (survey.guests(), values.clone());
    members.retain(|(node, _)| !is_guest(node));
    let count = members.len();
    members.retain(|(node, _)| !untied.contains(node));
    let of_members = match (Split::of(members.clone()), members.as_slice()) {
        _ if members.len() == count => None,
        (Some(Split::Odd(common, _)), _) => Some(common),
        (None, [(_, common), _, ..]) => Some(common.clone()),
        _ => None,
    };
    let (split, others) = match of_members {
        Some(common) => {
            let odd = values.iter().filter(|(_, value)| *value != common);
            let odd = odd.cloned().collect();
            (Some(Split::Odd(common, odd)), "the members")
        }
        None => (
            Split::beside_guests(values.clone(), survey),
            "most other nodes",
        ),
    };
    let evidence = |mut finding: Finding| {
        for (node, value) in &values {
            finding = finding.evidence(node.as_str(), show(value));
        }
        finding
    };
    match split {
        None => Vec::new(),
        Some(Split::Odd(common, odd)) => {
            let finding = |(node, value): (NodeName, T)| {
                let (own, common) = (show(&value), show(&common));
                let seen = format!("its {what} is {own}, but {others} have {common}");
                evidence(Finding::new(code(&value), Subject::Node(node), seen))
            };
            odd.into_iter().map(finding).collect()
        }
        Some(Split::Tied(values)) => {
            let nodes = values.iter().map(|(node, _)| node.clone()).collect();
            let mut different: Vec<&T> = values.iter().map(|(_, value)| value).collect();
            different.sort();
            different.dedup();
            let seen = format!(
                "{} nodes have {} different values for the {what}, and none is the most common",
                values.len(),
                different.len()
            );
            // If the values have different codes, use the smallest. Codes are ordered with the
            // likeliest cause first.
            let code = values.iter().map(|(_, value)| code(value)).min();
            let finding = code.map(|code| Finding::new(code, Subject::Nodes(nodes), seen));
            finding.map(evidence).into_iter().collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(values: &[u8]) -> Option<Split<u8>> {
        let name = |at| format!("n{at}@h").parse().unwrap();
        let values = values.iter().enumerate();
        Split::of(values.map(|(at, value)| (name(at), *value)).collect())
    }

    #[test]
    fn guests_neither_outvote_a_member_nor_break_a_tie() {
        let odd = |members: &[u8], guests: &[u8]| {
            let named = |prefix, values: &[u8]| {
                let name = |at| format!("{prefix}{at}@h").parse::<NodeName>().unwrap();
                Vec::from_iter((0..).map(name).zip(values.to_vec()))
            };
            let values = [named("n", members), named("zz_maint_", guests)].concat();
            match Split::beside_guests(values, &Survey::default()) {
                Some(Split::Odd(_, odd)) => {
                    Some(Vec::from_iter(odd.iter().map(|(_, value)| *value)))
                }
                Some(Split::Tied(_)) => None,
                None => Some(Vec::new()),
            }
        };
        assert_eq!(odd(&[1], &[2, 2]), Some(vec![2, 2]));
        assert_eq!(odd(&[1, 2], &[2]), None);
        assert_eq!(odd(&[1], &[1]), Some(vec![]));
        assert_eq!(odd(&[], &[1, 2, 2]), Some(vec![1]));
    }

    #[test]
    fn the_odd_ones_out() {
        assert_eq!(split(&[1, 1, 1]), None);
        assert_eq!(split(&[]), None);
        let odd = vec![("n1@h".parse().unwrap(), 2)];
        assert_eq!(split(&[1, 2, 1]), Some(Split::Odd(1, odd)));
        assert!(matches!(split(&[1, 2]), Some(Split::Tied(all)) if all.len() == 2));
    }
}
