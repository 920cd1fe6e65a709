//! Nodes of ReckonDB that ignore each other's datagrams, which no log shows.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::majority::subject;
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::remedy::{connects, passive};
use crate::survey::{ReckonAnswers, ReckonNode, Says};
use beamlink_node::discovery::RECKON_TOLERANCE;

/// `here` is the name of this host.
pub(crate) fn findings(answers: &ReckonAnswers, here: &str) -> Vec<Finding> {
    let nodes = &answers.nodes;
    let mut found: Vec<Finding> = nodes.iter().filter_map(in_clear).collect();
    found.extend(other_secret(nodes));
    found.extend(clocks(nodes, here));
    found
}

fn in_clear(node: &ReckonNode) -> Option<Finding> {
    let Says::InClear { is_ours } = node.says else {
        return None;
    };
    let seen = if is_ours {
        "it sends the secret in clear text, and this host uses the same secret"
    } else {
        "it sends its cluster secret in clear text"
    };
    let subject = Subject::Node(node.node.clone());
    let finding = Finding::new(Code::ReckonSecretInClear, subject, seen);
    let mut finding = finding.evidence("address", node.address);
    if !is_ours {
        // The node's secret is not known to be ours, so it may belong to another cluster. Say so
        // before the remedy, because giving all nodes one secret would merge the two clusters.
        finding.prepend(passive(
            "if it is of another cluster, keep the secrets different. In its own cluster: ",
        ));
    }
    Some(finding)
}

fn other_secret(nodes: &[ReckonNode]) -> Option<Finding> {
    let fits = |node: &ReckonNode| match node.says {
        Says::Signed { fits, .. } => fits,
        Says::InClear { .. } => None,
    };
    let with = |secret: bool| nodes.iter().filter(move |node| fits(node) == Some(secret));
    let others: Vec<NodeName> = with(false).map(|node| node.node.clone()).collect();
    if others.is_empty() {
        return None;
    }
    let seen = "the gossip is not signed with this host's secret";
    let finding = Finding::new(Code::ReckonSecretDiffers, subject(others), seen);
    let finding = match with(true).count() {
        0 => finding.advise(connects(
            "no node has this host's secret: if this is your cluster, set \
             RECKON_DB_CLUSTER_SECRET here to the nodes' secret",
        )),
        same => finding.evidence("nodes with our secret", same),
    };
    Some(with(false).fold(finding, |finding, node| {
        finding.evidence("address", node.address)
    }))
}

/// The address of a host, and how many milliseconds its clock is ahead of that of this host, which is `None`.
type Clock = (Option<IpAddr>, i64);

fn clocks(nodes: &[ReckonNode], here: &str) -> Vec<Finding> {
    let mut clocks: BTreeMap<Option<IpAddr>, i64> = BTreeMap::from([(None, 0)]);
    for node in nodes {
        // Leave out the clocks of nodes with another secret. They ignore the datagrams of our
        // cluster whatever their clocks say.
        if let Says::Signed { fits, ahead } = node.says
            && fits != Some(false)
        {
            clocks.insert(Some(node.address), ahead);
        }
    }
    let clocks: Vec<Clock> = clocks.into_iter().collect();
    let right = median(&clocks);
    let wrong = clocks.iter().filter_map(|(host, ahead)| {
        let error = ahead.abs_diff(right);
        // Collect the clocks that are too far from this one, and at least as close to the median.
        // Of two clocks that are too far apart, the one farther from the median gets the finding.
        let ignoring = clocks.iter().filter(|(_, other)| {
            ahead.abs_diff(*other) > RECKON_TOLERANCE.unsigned_abs()
                && error >= other.abs_diff(right)
        });
        let ignoring: Vec<&Clock> = ignoring.collect();
        if ignoring.is_empty() {
            return None;
        }
        let subject = host.map_or_else(|| Subject::Host(here.to_owned()), Subject::address);
        let direction = if *ahead > right { "ahead of" } else { "behind" };
        let others = match clocks.len() {
            2 => "this host's clock",
            _ => "most others",
        };
        let seen = format!("its clock is {} s {direction} {others}", error / 1000);
        let mut finding = Finding::new(Code::ReckonClockDiffers, subject, seen);
        if clocks.len() == 2 {
            finding = finding.advise(connects(
                "either clock may be wrong: check both hosts (timedatectl), and enable NTP there",
            ));
        }
        let name =
            |host: &Option<IpAddr>| host.map_or_else(|| here.to_owned(), |ip| ip.to_string());
        Some(ignoring.into_iter().fold(finding, |finding, (host, _)| {
            finding.evidence("too far from", name(host))
        }))
    });
    wrong.collect()
}

/// The middle one, or that of the two middle ones which is closer to ours.
fn median(clocks: &[Clock]) -> i64 {
    let mut ahead: Vec<i64> = clocks.iter().map(|(_, ahead)| *ahead).collect();
    ahead.sort_unstable();
    let middle = [(ahead.len().saturating_sub(1)) / 2, ahead.len() / 2];
    let middle = middle.into_iter().filter_map(|at| ahead.get(at).copied());
    middle.min_by_key(|ahead| ahead.unsigned_abs()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, SystemTime};

    use super::*;
    use crate::GossipSecret;
    use beamlink_node::discovery::ReckonCodec;

    const SECRET: &str = "greenhouse";

    /// What is found if hosts have these secrets, and clocks that are so many seconds ahead of that of this host.
    fn found(hosts: &[(&str, i64)]) -> Vec<String> {
        shown(&answers(hosts))
    }

    fn answers(hosts: &[(&str, i64)]) -> ReckonAnswers {
        let now = SystemTime::now();
        let mut answers = ReckonAnswers::new(Some(GossipSecret::new(SECRET)));
        for (last, (secret, ahead)) in (2u8..).zip(hosts) {
            let by = Duration::from_secs(ahead.unsigned_abs());
            let time = if *ahead < 0 { now - by } else { now + by };
            let node: NodeName = format!("a@h{last}").parse().unwrap();
            let packet = ReckonCodec::new(GossipSecret::new(*secret)).encode(&node, time);
            for _ in 0..2 {
                answers.note([10, 0, 0, last].into(), &packet, now);
            }
        }
        answers
    }

    fn shown(answers: &ReckonAnswers) -> Vec<String> {
        let shown =
            |finding: &Finding| format!("{}: {}: {}", finding.code, finding.subject, finding.seen);
        findings(answers, "rust0").iter().map(shown).collect()
    }

    #[test]
    fn a_healthy_cluster_has_no_findings() {
        assert_eq!(found(&[]), [""; 0]);
        assert_eq!(found(&[(SECRET, 29), (SECRET, -29), (SECRET, 0)]), [""; 0]);
    }

    #[test]
    fn the_host_whose_clock_is_wrong_is_named() {
        let one =
            "reckon-clock-differs: host 10.0.0.2: its clock is 75 s ahead of this host's clock";
        assert_eq!(found(&[(SECRET, 75)]), [one]);
        let behind = "reckon-clock-differs: host 10.0.0.3: its clock is 75 s behind most others";
        assert_eq!(found(&[(SECRET, 0), (SECRET, -75), (SECRET, 1)]), [behind]);
        let ours = "reckon-clock-differs: host rust0: its clock is 75 s behind most others";
        assert_eq!(found(&[(SECRET, 75), (SECRET, 75)]), [ours]);
        // We hear both, and they do not hear each other.
        let apart = found(&[(SECRET, 40), (SECRET, -40)]);
        assert_eq!(apart.len(), 2);
        // Another cluster.
        let found = found(&[("theirs", 75)]);
        assert!(found.len() == 1 && found[0].starts_with("reckon-secret-differs"));
    }

    #[test]
    fn of_two_clocks_either_may_be_wrong() {
        let remedy = |hosts| findings(&answers(hosts), "rust0").remove(0).remedy;
        assert!(remedy(&[(SECRET, 75)][..]).starts_with("either clock"));
        assert!(remedy(&[(SECRET, 75), (SECRET, 0)][..]).starts_with("correct that host's"));
    }

    #[test]
    fn nodes_with_another_secret_are_one_finding() {
        let others =
            "reckon-secret-differs: a@h3, a@h4: the gossip is not signed with this host's secret";
        assert_eq!(found(&[(SECRET, 0), ("x", 0), ("x", 0)]), [others]);
    }

    #[test]
    fn a_secret_in_clear_is_reported_and_not_shown() {
        // `term_to_binary({gossip, 'a@h', <<"greenhouse">>, 1})`.
        let packet = b"\x83h\x04w\x06gossipw\x03a@hm\0\0\0\x0agreenhousea\x01";
        for (secret, seen) in [
            (
                Some(SECRET),
                "it sends the secret in clear text, and this host uses the same secret",
            ),
            (None, "it sends its cluster secret in clear text"),
        ] {
            let mut answers = ReckonAnswers::new(secret.map(GossipSecret::new));
            answers.note([10, 0, 0, 2].into(), packet, SystemTime::now());
            let expected = format!("reckon-secret-in-clear: a@h: {seen}");
            assert_eq!(shown(&answers), [expected]);
            let all = format!("{:?} {answers:?}", findings(&answers, "rust0"));
            assert!(!all.contains(SECRET), "{all}");
            assert_eq!(
                all.contains("of another cluster"),
                secret.is_none(),
                "{all}"
            );
        }
    }
}
