//! Puts separation first in remedies that would merge two clusters.

use super::consequences::nodes;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::{Survey, certain_members};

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
    let members = certain_members(survey);
    let is_certain = |name: &String| members.iter().any(|it| it.as_str() == name);
    let mut answered = survey.nodes.iter().filter(|it| it.facts.is_some());
    let has_uncertain = answered.any(|it| it.node.is_of_member() && !members.contains(&it.node));
    for finding in found.iter_mut().filter(|it| JOINING.contains(&it.code)) {
        let is_in_doubt = match &finding.subject {
            // It is about the settings of this command, unless it is the sender of heartbeats.
            Subject::Host(_) => finding.remedy == Code::SecretDiffers.remedy(),
            // The part that is in doubt need not be the one that the finding is about.
            _ if finding.code == Code::Partitioned && has_uncertain => true,
            _ => !nodes(finding).iter().all(is_certain),
        };
        if members.is_empty() || !is_in_doubt {
            continue;
        }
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
