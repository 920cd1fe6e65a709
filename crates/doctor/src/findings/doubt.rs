//! Puts the condition first in each remedy that can merge two clusters.
//!
//! The *condition* is the warning "if this is another cluster or application, keep the two apart".
//! A remedy gets it if it concerns a node that may not be a member. That includes an *untied* node,
//! which no connection, configuration or store links to a certain member, and a *stranger*, which
//! `survey/belonging.rs` has judged to belong to another cluster or application.

use std::cell::LazyCell;

use super::{cookies, faults};
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::heartbeats::Reason;
use crate::remedy::{Steps, restarts};
use crate::severity::Severity;
use crate::survey::{Belonging, Difference, Matrix, Survey, Tie, judge};

/// The findings whose remedy changes a node to match the majority. If the majority belongs to
/// another cluster, following such a remedy would merge the two clusters.
const COMPARING: &[Code] = &[
    Code::NameForm,
    Code::GossipStrategyDiffers,
    Code::GossipClockDiffers,
    Code::PlainHeartbeats,
    Code::SecretDiffers,
    Code::AddressDiffers,
    Code::PortDiffers,
    Code::NotGossiping,
];

/// Prefixes a remedy with "if this is another cluster …, keep the two apart" if following it would
/// connect nodes, and one of them may belong to another cluster.
pub(super) fn add_separation(survey: &Survey, found: &mut [Finding]) {
    let (judge, is_guest) = (judge(survey), survey.guests());
    let is_named_by_alias = |node: &NodeName| {
        let mut named = survey
            .nodes
            .iter()
            .filter(|alias| survey.named.contains(&alias.node));
        named.any(|alias| {
            alias.node.name() == node.name() && alias.real_name().as_ref() == Some(node)
        })
    };
    let doubt = |node: &NodeName| {
        let why = match judge(node) {
            _ if is_guest(node) || is_named_by_alias(node) => return None,
            Belonging::Doubtful(why) | Belonging::Stranger(why) => why,
            Belonging::Member(Tie::Unsuspected) => Difference::Untied,
            Belonging::Member(_) | Belonging::Departed => return None,
        };
        Some(format!("{node} {why}"))
    };
    let answered = Vec::from_iter(survey.answering_members().map(|node| &node.node));
    let of_answered =
        LazyCell::new(|| Vec::from_iter(answered.iter().flat_map(|node| doubt(node))));
    let of_any = |nodes: &[&NodeName]| nodes.iter().find_map(|node| doubt(node));
    for finding in found {
        let about = Vec::from_iter(finding.subject.nodes());
        let reason = match (finding.code, &finding.subject) {
            (Code::SecretDiffers, Subject::Host(host)) => {
                let is_fault = finding.severity == Severity::Fault && !answered.is_empty();
                (is_fault && sends_other_secret(survey, host))
                    .then(|| format!("no known node is at {host}"))
            }
            // Add no warning if the finding is about a host, such as that of this command, or only
            // about guests. Its remedy does not connect members to each other.
            _ if about.iter().all(|node| is_guest(node)) => None,
            (Code::CookieMismatch, _) => {
                of_any(&about).or_else(|| match cookies::odd_node(survey) {
                    Some((odd, refusing)) if about == [&odd.node] => of_any(&refusing),
                    // Add no warning if at least one node that has answered is certainly a member.
                    // All of them have accepted our cookie, so it is the cookie of the right
                    // cluster.
                    _ if of_answered.len() < answered.len() => None,
                    _ => of_answered.first().cloned(),
                })
            }
            // Warn about a partition only if a node of the separated part has answered. The remedy
            // for a part that does not answer connects no nodes.
            (Code::Partitioned, _) if about.iter().any(|node| answered.contains(node)) => {
                let parts = Matrix::working(&survey.nodes, &survey.services).parts();
                of_any(&about).or_else(|| parts.first()?.iter().find_map(doubt))
            }
            _ if faults::merges(finding) => {
                let replicas = survey
                    .nodes
                    .iter()
                    .filter(|node| node.replicas().next().is_some());
                replicas.map(|node| &node.node).find_map(doubt)
            }
            (code, _) if COMPARING.contains(&code) => {
                of_any(&about).or_else(|| of_answered.first().cloned())
            }
            _ => None,
        };
        let Some(reason) = reason else { continue };
        finding.evidence.push(("doubt".to_owned(), reason));
        let separation = match finding.code {
            Code::CookieMismatch => "different gossip secrets or DNS names",
            _ => "different cookies",
        };
        let condition = restarts(format!(
            "if this is another cluster or application, such as staging, keep the two apart with \
             {separation}"
        ));
        finding.revise(|remedy| remedy.condition = condition);
    }
}

/// Copies the warning "if this is another cluster …" from the remedy of `effect` to that of
/// `cause`, unless `cause` has such a warning already.
pub(crate) fn share_condition(effect: &Finding, cause: &mut Finding) {
    let condition = &effect.plan().condition;
    if !condition.is_empty() && cause.plan().condition.is_empty() {
        cause.revise(|remedy| {
            // Keeping the clusters apart needs a restart, even if the cause's own remedy does not.
            // So copy the warning about restarts. If the cause already warns about a node that
            // joins its store, keep that warning after it.
            let restart = &effect.plan().restart;
            if !remedy.needs_restart() && !restart.warning.is_empty() {
                let own = std::mem::replace(&mut remedy.restart, restart.clone()).warning;
                if !own.is_empty() {
                    remedy.restart.warning = Steps::sentences([restart.warning.clone(), own]);
                }
            }
            remedy.condition = condition.clone();
        });
        let doubts = effect.evidence.iter().filter(|(name, _)| name == "doubt");
        cause.evidence.extend(doubts.cloned());
    }
}

/// Returns whether `host` has sent heartbeats that none of our secrets decrypts.
fn sends_other_secret(survey: &Survey, host: &str) -> bool {
    let mut rows = survey.heartbeats.unreadable().iter();
    rows.any(|row| row.reason == Reason::OtherSecret && host.parse() == Ok(row.source))
}
