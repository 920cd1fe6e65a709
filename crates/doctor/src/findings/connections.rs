//! Missing connections between the members, according to the nodes that each of them lists.
//!
//! Guests such as beamlink do not count. They are connected to both parts of a partition, and would hide it. And they may rightly be
//! in nobody's list: they join one after the other, and return to a node 10 s after they have lost it.

use std::collections::BTreeSet;

use super::majority::subject;
use crate::NodeName;
use crate::cluster::exesdb::store::listed;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::remedy::{Role, connects, passive};
use crate::survey::{Examined, Facts, Matrix, ProbeOutcome, Stage, Survey};

/// The remedy if nodes that are not connected reach each other.
const REACHABLE: &str = "the nodes resolve each other and reach each other's ports. If no other \
    finding says why, nothing tells them to connect: call Node.connect/1 on one of them, and check \
    how they discover each other";

/// The highest number of lost connections that a finding lists.
const MOST_LOSSES: usize = 10;

pub(super) fn findings(survey: &Survey) -> Vec<Finding> {
    let matrix = Matrix::working(&survey.nodes, &survey.services);
    let has_silent_links = matrix != Matrix::of_those(&survey.nodes, Facts::is_beam);
    let matrix = matrix.with_topology(&survey.nodes, &survey.services);
    let mut found = of_matrix(&matrix);
    let mut probes = survey
        .probes
        .iter()
        .filter(|probe| !probe.is_connected)
        .peekable();
    let is_reachable =
        probes.peek().is_some() && probes.all(|probe| probe.outcome == ProbeOutcome::Passed);
    for finding in &mut found {
        if has_silent_links {
            finding.seen += ". Some of the nodes still list each other, but get no answer";
            let steps = connects("restart no node, and look for a firewall or a broken link");
            finding.revise(|remedy| remedy.steps = steps.role(Role::NoRestart));
        } else if is_reachable {
            finding.revise(|remedy| remedy.steps = connects(REACHABLE));
        }
    }
    found.extend(cut_off(survey, &matrix));
    match (found.first_mut(), lost(survey)) {
        (Some(first), Some(lost)) => first.evidence.extend(lost.evidence),
        (_, lost) => found.extend(lost),
    }
    if !survey.departed.is_empty() {
        let seen = "left since an earlier round; no member lists, dials or needs it";
        let finding = Finding::new(Code::ConnectionLost, subject(survey.departed.clone()), seen);
        found.push(
            finding
                .means("the cluster was scaled down, or a node has crashed")
                .advise(passive(
                    "nothing, if it was stopped on purpose. Otherwise read its log",
                ))
                .hint(),
        );
    }
    found
}

/// Finds the connections between members that ended while the doctor listened.
fn lost(survey: &Survey) -> Option<Finding> {
    let is_guest = |node: &NodeName| {
        let known = survey.nodes.iter().find(|it| it.node == *node);
        let facts = known.and_then(|it| it.facts.as_ref());
        !node.is_of_member() || facts.is_some_and(|facts| !facts.is_beam())
    };
    let mut losses = BTreeSet::new();
    for (node, services) in &survey.services {
        // Skip a node that did not answer this question. `unexamined.rs` reports it.
        let Ok(lost) = &services.losses else { continue };
        let lost = lost.iter().filter(|it| !is_guest(node) && !is_guest(&it.0));
        losses.extend(lost.map(|(peer, reason)| (peer, node, reason)));
    }
    losses.first()?;
    let peers = BTreeSet::from_iter(losses.iter().map(|it| it.0.clone()));
    let seen = "connections ended while the doctor listened";
    let is_member = survey.nodes.iter().any(|it| peers.contains(&it.node));
    let finding = Finding::new(Code::ConnectionLost, subject(Vec::from_iter(peers)), seen);
    // Give only a hint if none of the lost peers is a node that the doctor knows. Such a peer may
    // have been a remote shell or a short job.
    let finding = if is_member { finding } else { finding.hint() };
    Some(
        losses
            .iter()
            .take(MOST_LOSSES)
            .fold(finding, |it, (peer, node, reason)| {
                it.evidence("lost", format!("{node} lost {peer} ({reason})"))
            }),
    )
}

/// Finds the nodes on the other side of a partition: their hosts do not answer the doctor, and they
/// answer none of the BEAMs that the doctor has examined. A single such node is reported only if it
/// is known to be a member.
fn cut_off(survey: &Survey, answered: &Matrix) -> Option<Finding> {
    let side = ThisSide::of(survey, answered);
    let silent = survey.nodes.iter();
    let silent = silent.filter(|node| side.finds_silent(node) && side.may_have_lost(node));
    let part = silent.map(|node| &node.node).chain(&survey.on_silent_hosts);
    let part = BTreeSet::from_iter(part.filter(|node| !side.hears(node)));
    let part = Vec::from_iter(part.into_iter().cloned());
    let has_member = part.iter().any(|node| side.has_member(node));
    if answered.nodes.is_empty() || part.len() < 2 && !has_member {
        return None;
    }
    let others = match answered.nodes.as_slice() {
        few @ ([_] | [_, _] | [_, _, _]) => listed(few),
        many => format!("the {} nodes that answer", many.len()),
    };
    let seen = match part.iter().any(|node| side.lists(node)) {
        true => {
            format!("cannot be reached from here; still listed, but no longer heard, by {others}")
        }
        false => format!("cannot be reached from here, and not connected to {others}"),
    };
    let finding = Finding::new(Code::Partitioned, subject(part), seen)
        .means(
            "either the network separates them from this side, or their hosts are down. Whether \
             they still run is unknown",
        )
        .advise(
            connects(
                "check that their hosts are up. If they are, restart no node, and look for a \
             firewall or a broken link between them and this side",
            )
            .role(Role::NoRestart),
        );
    Some(finding)
}

/// The doctor's side of a possible partition: the BEAMs that have answered the doctor. The methods
/// tell what these know about other nodes.
struct ThisSide<'a> {
    survey: &'a Survey,
    nodes: Vec<&'a Examined>,
}

impl<'a> ThisSide<'a> {
    fn of(survey: &'a Survey, answered: &Matrix) -> ThisSide<'a> {
        let nodes = survey
            .nodes
            .iter()
            .filter(|node| answered.nodes.contains(&node.node));
        ThisSide {
            survey,
            nodes: nodes.collect(),
        }
    }

    fn lists(&self, name: &NodeName) -> bool {
        self.nodes.iter().any(|node| node.lists(name))
    }

    fn hears(&self, name: &NodeName) -> bool {
        self.nodes
            .iter()
            .any(|node| node.hears(name, &self.survey.services))
    }

    fn wants(&self, name: &NodeName) -> bool {
        self.nodes
            .iter()
            .any(|node| node.wants(name, &self.survey.services))
    }

    fn has_in_store(&self, name: &NodeName) -> bool {
        let mut members = self.nodes.iter().flat_map(|node| node.store_members());
        members.any(|member| member == name)
    }

    fn has_member(&self, name: &NodeName) -> bool {
        name.is_of_member() && self.lists(name) || self.has_in_store(name)
    }

    /// Returns whether the doctor got no response at all from the host of `node`, not even a
    /// refusal.
    fn finds_silent(&self, node: &Examined) -> bool {
        // If `--via` did not reach the node, count it as silent only if another node still lists
        // it. The error does not distinguish a silent host from a stopped node, but a stopped node
        // is not in any `Node.list()`.
        if self.survey.via_errors.contains_key(&node.node) {
            return self.lists(&node.node);
        }
        node.stopped()
            .is_some_and(|(_, obstacle)| obstacle.is_of_silent_host())
    }

    /// Returns whether `node`, which does not answer, may still run behind a partition.
    ///
    /// The result is false if its EPMD has answered, because its host is then reachable. Unless the
    /// node is known to be a member, the result is also false if its heartbeats arrive, which shows
    /// that its host is up, or if a discovery strategy dials it, because a name in a configuration
    /// may never have had a node.
    fn may_have_lost(&self, node: &Examined) -> bool {
        let (survey, name) = (self.survey, &node.node);
        let is_known =
            self.lists(name) || self.has_in_store(name) || survey.expected.contains(name);
        let gossips = survey.heartbeats.node(name).is_some();
        node.reach.took(Stage::Epmd).is_none() && (is_known || !self.wants(name) && !gossips)
    }
}

fn of_matrix(matrix: &Matrix) -> Vec<Finding> {
    let parts = matrix.parts();
    if let [largest, rest @ ..] = parts.as_slice()
        && !rest.is_empty()
    {
        return rest.iter().map(|part| partitioned(part, largest)).collect();
    }
    match matrix.missing().as_slice() {
        [] => Vec::new(),
        [(one, other)] => vec![missing_edge(matrix, one, other)],
        missing => vec![overlapping_partition(matrix, missing)],
    }
}

fn partitioned(part: &[NodeName], largest: &[NodeName]) -> Finding {
    let names: Vec<&str> = largest.iter().map(NodeName::as_str).collect();
    let seen = format!("not connected to {}", names.join(", "));
    Finding::new(Code::Partitioned, subject(part.to_vec()), seen)
}

fn missing_edge(matrix: &Matrix, one: &NodeName, other: &NodeName) -> Finding {
    let seen = match (matrix.lists(one, other), matrix.lists(other, one)) {
        (true, _) => format!("{one} lists {other}, which does not list it"),
        (_, true) => format!("{other} lists {one}, which does not list it"),
        _ => "they are not connected, and both answer".to_owned(),
    };
    let nodes = vec![one.clone(), other.clone()];
    Finding::new(Code::MissingEdge, Subject::Nodes(nodes), seen)
}

fn overlapping_partition(matrix: &Matrix, missing: &[(&NodeName, &NodeName)]) -> Finding {
    let mut apart: Vec<NodeName> = missing
        .iter()
        .flat_map(|(one, other)| [(*one).clone(), (*other).clone()])
        .collect();
    apart.sort();
    apart.dedup();
    let between = matrix.nodes.iter().filter(|node| !apart.contains(node));
    let between: Vec<&str> = between.map(NodeName::as_str).collect();
    let count = missing.len();
    let seen = match between.as_slice() {
        [] => {
            format!("{count} pairs are not connected, although all nodes are linked through others")
        }
        [one] => format!("{count} pairs are not connected, and {one} is connected to all of them"),
        many => format!(
            "{count} pairs are not connected, and {} are connected to all of them",
            many.join(", ")
        ),
    };
    let finding = Finding::new(Code::OverlappingPartition, Subject::Nodes(apart), seen);
    missing.iter().fold(finding, |finding, (one, other)| {
        finding.evidence("not connected", format!("{one} {other}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::Reach;

    fn name(text: &str) -> NodeName {
        format!("{text}@h").parse().unwrap()
    }

    /// `a>b` is that a lists b, `a-b` that both do. A node with a capital letter is a guest.
    fn survey(nodes: &str, edges: &str) -> Survey {
        let lists = |one: char| {
            let edge = move |edge: &str| {
                let (from, way, to) = (edge.chars().next(), &edge[1..2], edge.chars().nth(2));
                match () {
                    () if from == Some(one) => to,
                    () if to == Some(one) && way == "-" => from,
                    () => None,
                }
            };
            let listed = edges.split_whitespace().filter_map(edge);
            listed.map(|other| name(&other.to_string())).collect()
        };
        let machine = |own: char| {
            if own.is_uppercase() {
                "beamlink"
            } else {
                "BEAM"
            }
        };
        let node = |own: char| Examined {
            node: name(&own.to_string()),
            reach: Reach::default(),
            facts: Some(Facts {
                nodes: lists(own),
                machine: Some(machine(own).to_owned()),
                ..Facts::default()
            }),
            stores: None,
            others: Vec::new(),
        };
        Survey {
            nodes: nodes.chars().map(node).collect(),
            ..Survey::default()
        }
    }

    fn shown(survey: &Survey) -> Vec<String> {
        crate::findings::variations::check(survey, &|_| true);
        let shown = |finding: &Finding| format!("{} {}", finding.code, finding.subject);
        findings(survey).iter().map(shown).collect()
    }

    fn found(nodes: &str, edges: &str) -> Vec<String> {
        shown(&survey(nodes, edges))
    }

    #[test]
    fn each_kind_of_missing_connection() {
        assert!(found("abc", "a-b b-c a-c").is_empty());
        assert_eq!(found("abc", "a-b b-c"), ["missing-edge a@h, c@h"]);
        assert_eq!(found("abc", "a-b b-c a>c"), ["missing-edge a@h, c@h"]);
        assert_eq!(found("abc", "a-b"), ["partitioned c@h"]);
        assert_eq!(found("abcd", "a-b c-d"), ["partitioned c@h, d@h"]);
        let overlap = found("abcde", "a-b c-d a-e b-e c-e d-e");
        assert_eq!(overlap, ["overlapping-partition a@h, b@h, c@h, d@h"]);
    }

    #[test]
    fn spokes_without_connect_all_need_no_connection_unless_both_gossip() {
        let mut survey = survey("abc", "a-b a-c");
        let each = |survey: &mut Survey, change: fn(&mut Facts)| {
            let all = survey.nodes.iter_mut();
            all.filter_map(|it| it.facts.as_mut()).for_each(change);
        };
        each(&mut survey, |it| it.connect_all = Some("false".to_owned()));
        assert_eq!(shown(&survey), [""; 0]);
        each(&mut survey, |it| it.gossips = Some(true));
        assert_eq!(shown(&survey), ["missing-edge b@h, c@h"]);
    }

    #[test]
    fn guests_neither_hide_a_partition_nor_cause_one() {
        assert_eq!(found("abG", "a-G b-G"), ["partitioned b@h"]);
        assert_eq!(found("abG", "a-b a-G"), [""; 0]);
        assert_eq!(found("abGH", "a-b"), [""; 0]);
    }

    /// Lets `node` say that only these nodes answer it.
    fn pings(survey: &mut Survey, node: &str, answering: &str) {
        let services = survey.services.entry(name(node)).or_default();
        services.answering = Ok(Some(answering.split_whitespace().map(name).collect()));
    }

    #[test]
    fn a_part_that_is_cut_off_from_us_is_one_finding() {
        let mut survey = survey("abG", "a-b a-G b-G");
        survey.on_silent_hosts = vec![name("d")];
        assert_eq!(shown(&survey), [""; 0], "its own finding says why");
        survey.on_silent_hosts.push(name("c"));
        assert_eq!(shown(&survey), ["partitioned c@h, d@h"]);
    }

    /// The page once advised giving such nodes another cookie, which makes the split permanent.
    #[test]
    fn a_part_that_is_cut_off_is_not_taken_for_another_cluster() {
        let mut survey = survey("abG", "a-b a-G b-G");
        survey.is_from_inside = true;
        survey.on_silent_hosts = vec![name("c"), name("d")];
        let remedy = &crate::findings(&survey)[0].remedy;
        assert!(remedy.starts_with("check that their hosts"), "{remedy}");
    }

    #[test]
    fn a_node_that_is_still_listed_is_cut_off_unless_somebody_hears_it() {
        let mut survey = survey("ab", "a-b a>c b>c");
        survey.on_silent_hosts = vec![name("c")];
        pings(&mut survey, "a", "b");
        assert_eq!(shown(&survey), [""; 0], "b did not say");
        pings(&mut survey, "b", "a c");
        assert_eq!(shown(&survey), [""; 0], "only we and a cannot reach it");
        pings(&mut survey, "b", "a");
        assert_eq!(shown(&survey), ["partitioned c@h"]);
        assert!(findings(&survey)[0].seen.contains("still listed"));
    }

    #[test]
    fn a_connection_that_is_silent_both_ways_is_missing() {
        let mut survey = survey("abc", "a-b a-c b-c");
        pings(&mut survey, "c", "");
        assert_eq!(shown(&survey), [""; 0], "c may only have been slow");
        pings(&mut survey, "a", "b");
        assert_eq!(shown(&survey), ["missing-edge a@h, c@h"]);
        pings(&mut survey, "b", "a");
        assert_eq!(shown(&survey), ["partitioned c@h"]);
    }
}
