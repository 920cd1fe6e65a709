//! Puts separation first in remedies that would merge two clusters.

use super::refusers;
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::{Belonging, Survey, judge};

/// The findings whose remedy makes a node join.
const JOINING: &[Code] = &[
    Code::NameForm,
    Code::CookieMismatch,
    Code::PlainHeartbeats,
    Code::SecretDiffers,
    Code::AddressDiffers,
    Code::PortDiffers,
    Code::NotGossiping,
    Code::Partitioned,
];

/// Adds the other reading to the findings about nodes that may belong to another cluster.
pub(super) fn add_separation(survey: &Survey, found: &mut [Finding]) {
    let judge = judge(survey);
    let doubt = |node: &NodeName| match judge(node) {
        Belonging::Doubtful(why) | Belonging::Stranger(why) => Some(format!("{node} {why}")),
        Belonging::Member(_) | Belonging::Departed => None,
    };
    let answered = survey.nodes.iter().filter(|node| node.facts.is_some());
    let answered = answered
        .map(|node| &node.node)
        .filter(|node| node.is_of_member());
    for finding in found
        .iter_mut()
        .filter(|finding| JOINING.contains(&finding.code))
    {
        let reason = match &finding.subject {
            // It is about the settings of this command, unless it is the sender of heartbeats.
            Subject::Host(host) => {
                let is_sender = finding.remedy == Code::SecretDiffers.remedy();
                (is_sender && answered.clone().next().is_some())
                    .then(|| format!("no known node is at {host}"))
            }
            // The part that is in doubt need not be the one that the finding is about.
            _ if finding.code == Code::Partitioned => answered.clone().find_map(doubt),
            Subject::Node(node) => {
                doubt(node).or_else(|| refusers(finding).find_map(|other| doubt(&other)))
            }
            Subject::Nodes(nodes) => nodes.iter().find_map(doubt),
        };
        let Some(reason) = reason else { continue };
        finding.evidence.push(("doubt".to_owned(), reason));
        let separation = match finding.code {
            Code::CookieMismatch => "its own gossip secret, or its own DNS name",
            _ => "its own cookie",
        };
        finding.remedy = format!(
            "if this is another cluster or application, keep the two apart: give each \
             {separation}. Only if all belong to one cluster: {}",
            finding.remedy
        );
    }
}
