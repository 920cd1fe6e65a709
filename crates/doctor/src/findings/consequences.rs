//! Leaves out findings that another one explains, so that one cause gives one finding.

use std::collections::BTreeMap;

use super::exesdb::foreign::is_of_foreign_store;
use super::majority::subject;
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject, UNREACHED, nodes, ranked};
use crate::remedy::joins;
use crate::severity::Severity;
use crate::survey::{Examined, Facts, Matrix, Survey};

/// What is seen of a node that runs, and that we cannot ask.
const RUNS: &[Code] = &[
    Code::NameForm,
    Code::SameNameTwice,
    Code::HostResolvesElsewhere,
    Code::NodeFrozen,
    Code::TlsOnly,
    Code::PlainOnly,
    Code::CertificateTooNew,
    Code::CertificateExpired,
    Code::CertificateAuthority,
    Code::CertificateHost,
    Code::CertificateWithoutSan,
    Code::CertificateUsage,
    Code::CertificateMissing,
    Code::CertificateUnverifiable,
    Code::TlsVersions,
    Code::TlsCiphers,
    Code::CookieMismatch,
    Code::FlagsRejected,
    Code::NotAllowed,
    Code::HandshakeFailed,
    Code::RpcFailed,
];

pub(super) fn without_consequences(mut found: Vec<Finding>) -> Vec<Finding> {
    // Drop `GossipBlocked` for a node that has one of these findings. Its heartbeats are missed
    // because they are sent elsewhere, not because the network blocks them.
    let elsewhere = [Code::NoBroadcast, Code::AddressDiffers, Code::PortDiffers];
    let known = subjects(&found, &elsewhere);
    found
        .retain(|finding| finding.code != Code::GossipBlocked || !known.contains(&finding.subject));
    // Drop `MemberDown` for a node that has one of the findings in `RUNS`. That finding shows that
    // the node runs, and says why it is not connected.
    let known = subjects(&found, RUNS);
    found.retain(|finding| finding.code != Code::MemberDown || !known.contains(&finding.subject));
    // If a stuck Swarm has caused a split store, name that cause in the finding about the split. Do
    // not reduce the split to evidence like other consequences, because its remedy saves the
    // events.
    let stuck = found.iter().filter(|it| it.code == Code::SwarmStuck);
    let stuck = Vec::from_iter(stuck.flat_map(nodes));
    for split in found.iter_mut().filter(|it| it.code == Code::SplitBrain) {
        if !is_of_foreign_store(split) && nodes(split).iter().any(|node| stuck.contains(node)) {
            split.seen += ". The cause is swarm-stuck: a node that waits for Swarm does not join";
        }
    }
    found = of_pairs(found, Code::CookieMismatch);
    found = explained(
        found,
        Code::CookieMismatch,
        &[Code::Partitioned, Code::MissingEdge],
    );
    found = explained(found, Code::NameForm, &[Code::Partitioned]);
    let of_partition = [
        UNREACHED,
        &[Code::RpcFailed, Code::MemberDown, Code::NoQuorum],
    ]
    .concat();
    found = explained(found, Code::Partitioned, &of_partition);
    found = explained(found, Code::ConnectionLost, &[Code::NodeUnexamined]);
    for cause in [Code::NoQuorum, Code::MemberDown] {
        found = explained(found, cause, &[Code::ConnectionLost]);
    }
    found = explained(found, Code::NoQuorum, UNREACHED);
    explained(found, Code::MemberDown, UNREACHED)
}

/// Adds the findings about DNS and Kubernetes to those about `nodes`. What the nodes show outranks
/// what a source suggests.
pub(crate) fn with_those_of_sources(
    mut found: Vec<Finding>,
    of_sources: Vec<Finding>,
    nodes: &[Examined],
) -> Vec<Finding> {
    let matrix = Matrix::of_those(nodes, Facts::is_beam);
    let is_apart = !matrix.missing().is_empty();
    for mut finding in of_sources {
        let is_harmless = match finding.code {
            // A node name that differs from the one that DNS suggests is harmless if the nodes are
            // all connected anyway.
            Code::DnsHostForm => matrix.nodes.len() > 1 && !is_apart,
            // A missing permission is harmless if the nodes are all connected. The doctor has found
            // them with its own service account, and the nodes may use another one.
            Code::KubernetesForbidden => !matrix.nodes.is_empty() && !is_apart,
            _ => false,
        };
        if is_harmless {
            finding = finding.hint();
        }
        // Drop the findings that a node on this host could not be reached. The doctor has dialled a
        // name that it derived from DNS, and `finding` explains why that failed.
        if let (Code::DnsHostForm | Code::DnsFamilies, Subject::Host(host)) =
            (finding.code, &finding.subject)
        {
            let is_guess = |node: &NodeName| node.host() == host;
            found.retain(|known| match &known.subject {
                Subject::Node(node) => !(is_guess(node) && UNREACHED.contains(&known.code)),
                _ => true,
            });
        }
        found.push(finding);
    }
    ranked(found)
}

/// Puts findings about pairs of nodes together, if the same nodes are in most of them: two nodes that differ from three others make
/// six pairs.
fn of_pairs(found: Vec<Finding>, code: Code) -> Vec<Finding> {
    let pair = |finding: &Finding| match &finding.subject {
        Subject::Nodes(nodes) if finding.code == code => Some(nodes.clone()),
        _ => None,
    };
    let mut counts: BTreeMap<NodeName, usize> = BTreeMap::new();
    for node in found.iter().filter_map(pair).flatten() {
        *counts.entry(node).or_default() += 1;
    }
    let most = counts.values().max().copied().unwrap_or_default();
    if most < 2 {
        return found;
    }
    let odd = counts.into_iter().filter(|(_, count)| *count == most);
    let odd: Vec<NodeName> = odd.map(|(node, _)| node).collect();
    let is_odd = |finding: &Finding| {
        let pair = pair(finding).unwrap_or_default();
        pair.iter().any(|node| odd.contains(node))
    };
    let (pairs, mut left): (Vec<Finding>, Vec<Finding>) = found.into_iter().partition(is_odd);
    let seen = format!("{} pairs of nodes are affected", pairs.len());
    let mut one = Finding::new(code, subject(odd.clone()), seen);
    if pairs.iter().all(|pair| pair.severity == Severity::Hint) {
        one = one.hint();
    }
    for pair in pairs {
        one = one
            .advise(pair.plan().steps.clone())
            .means(pair.means)
            .evidence("pair", pair.seen);
    }
    left.push(one);
    left
}

fn subjects(found: &[Finding], codes: &[Code]) -> Vec<Subject> {
    let wanted = found.iter().filter(|finding| codes.contains(&finding.code));
    wanted.map(|finding| finding.subject.clone()).collect()
}

/// Turns findings with these codes into evidence of a finding with the code `cause`, if it is about the same nodes.
fn explained(found: Vec<Finding>, cause: Code, consequences: &[Code]) -> Vec<Finding> {
    let (mut causes, others): (Vec<Finding>, Vec<Finding>) =
        found.into_iter().partition(|finding| finding.code == cause);
    let mut left = Vec::new();
    for finding in others {
        let about = nodes(&finding);
        let explains = |cause: &&mut Finding| {
            let known = nodes(cause);
            // Do not let a cookie mismatch explain anything if it is only a hint. It is a hint if
            // the nodes are connected in spite of it, so it has not caused a missing connection.
            let is_harmless =
                (cause.code, cause.severity) == (Code::CookieMismatch, Severity::Hint);
            !is_harmless && !about.is_empty() && about.iter().all(|node| known.contains(node))
        };
        let is_consequence = consequences.contains(&finding.code);
        match causes.iter_mut().find(explains).filter(|_| is_consequence) {
            Some(cause) => {
                let seen = format!("{}: {}", finding.code, finding.seen);
                cause.evidence.push(("explains".to_owned(), seen));
                // Keep the effect of the remedy that is dropped. What looks like a partition may be
                // hosts that are down, which the user then starts.
                if finding.plan().steps.lets_join() && !cause.plan().steps.lets_join() {
                    cause.append(joins(""));
                }
            }
            None => left.push(finding),
        }
    }
    left.extend(causes);
    left
}

/// Returns whether `finding` is a fault that explains why members are not connected. An unreachable
/// node counts only if it is known to be a member, not if its name merely appears in a
/// configuration.
pub(super) fn explains_separation(finding: &Finding, survey: &Survey) -> bool {
    let about = nodes(finding);
    let mut about = survey
        .nodes
        .iter()
        .filter(|node| about.contains(&node.node.to_string()));
    finding.severity == Severity::Fault
        && match finding.code {
            Code::CookieFileMode | Code::NodeUnexamined | Code::TicktimeDiffers => false,
            Code::Partitioned => about.any(|node| node.facts.is_none()),
            code if UNREACHED.contains(&code) => {
                about.any(|node| node.facts.is_some() || survey.expected.contains(&node.node))
            }
            code => code < Code::StrategyNeverRetries,
        }
}

/// Returns whether `finding` says that an EPMD does not list a node. A strategy that dials the
/// wrong basename causes such findings.
pub(super) fn is_unregistered(finding: &Finding) -> bool {
    finding.code == Code::NodeUnknown
}

/// Returns whether a finding says that `node` does not gossip, although the others do.
pub(super) fn lacks_gossip(found: &[Finding], node: &NodeName) -> bool {
    let subject = Subject::Node(node.clone());
    found
        .iter()
        .any(|finding| finding.code == Code::NotGossiping && finding.subject == subject)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finding(code: Code, nodes: &str) -> Finding {
        let nodes = nodes
            .chars()
            .map(|char| format!("{char}@h").parse().unwrap());
        Finding::new(code, subject(nodes.collect()), "seen")
    }

    fn left(found: &[(Code, &str)]) -> Vec<String> {
        let found = found.iter().map(|(code, nodes)| finding(*code, nodes));
        let left = without_consequences(found.collect());
        let shown = |finding: &Finding| format!("{} {}", finding.code, finding.subject);
        left.iter().map(shown).collect()
    }

    #[test]
    fn a_partition_explains_why_its_nodes_are_not_reached() {
        let found = [
            (Code::Partitioned, "de"),
            (Code::EpmdDown, "d"),
            (Code::PortFiltered, "e"),
            (Code::MemberDown, "d"),
            (Code::EpmdDown, "f"),
        ];
        assert_eq!(left(&found), ["epmd-down f@h", "partitioned d@h, e@h"]);
        let all = without_consequences(vec![
            finding(Code::Partitioned, "de"),
            finding(Code::NoQuorum, "de"),
        ]);
        let expected = ("explains".to_owned(), "no-quorum: seen".to_owned());
        assert_eq!(all[0].evidence, [expected]);
    }

    #[test]
    fn a_member_that_is_down_is_one_finding() {
        let down = [(Code::MemberDown, "d"), (Code::NodeUnknown, "d")];
        assert_eq!(left(&down), ["member-down d@h"]);
        let refuses = [(Code::MemberDown, "d"), (Code::CookieMismatch, "d")];
        assert_eq!(left(&refuses), ["cookie-mismatch d@h"]);
        let many = [
            (Code::NoQuorum, "cd"),
            (Code::NodeUnknown, "d"),
            (Code::EpmdDown, "c"),
        ];
        assert_eq!(left(&many), ["no-quorum c@h, d@h"]);
    }

    #[test]
    fn pairs_with_the_same_nodes_are_one_finding() {
        let pairs = ["ad", "ae", "bd", "be", "cd", "ce"].map(|pair| (Code::CookieMismatch, pair));
        let found = [&pairs[..], &[(Code::Partitioned, "de")]].concat();
        assert_eq!(left(&found), ["cookie-mismatch d@h, e@h"]);
        let one = [(Code::CookieMismatch, "ab"), (Code::MissingEdge, "ab")];
        assert_eq!(left(&one), ["cookie-mismatch a@h, b@h"]);
    }

    #[test]
    fn a_hint_about_cookies_hides_no_partition() {
        for pairs in [&["ab"][..], &["ab", "ac"]] {
            let hints = pairs
                .iter()
                .map(|pair| finding(Code::CookieMismatch, pair).hint());
            let found = hints.chain([finding(Code::Partitioned, "a")]).collect();
            let left = without_consequences(found);
            assert!(left.iter().any(|finding| finding.code == Code::Partitioned));
        }
    }

    #[test]
    fn a_host_without_epmd_is_explained_if_all_its_nodes_are() {
        let host = |nodes: &[&str]| {
            let finding = Finding::new(Code::EpmdDown, Subject::Host("h".to_owned()), "seen");
            nodes
                .iter()
                .fold(finding, |finding, node| finding.evidence("node", node))
        };
        for (nodes, left) in [(&["d@h"][..], 1), (&["d@h", "x@h"], 2), (&[], 2)] {
            let found = vec![finding(Code::MemberDown, "d"), host(nodes)];
            assert_eq!(without_consequences(found).len(), left, "{nodes:?}");
        }
    }
}
