//! Nodes on which Swarm does not work, so that ExESDB's gateway cannot be reached through them.

use std::collections::BTreeMap;
use std::iter::successors;

use super::stores::is_starting;
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::findings::majority::subject;
use crate::survey::{Examined, Services, Swarm};

pub(crate) fn findings(
    nodes: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<Finding> {
    let answers = nodes.iter().filter_map(|node| {
        let services = services.get(&node.node)?;
        let workers = services.gateway.as_ref().map(|it| it.workers.len());
        Some((node, services.swarm.as_ref()?, workers))
    });
    of_answers(&answers.collect::<Vec<_>>())
}

/// A tracker that is not in the state `tracking`, so that it registers nothing.
#[derive(Clone, Copy)]
struct Waiting<'a> {
    node: &'a NodeName,
    state: &'a str,
    /// The node whose tracker it waits for, if it says so.
    waits_for: Option<&'a NodeName>,
}

/// Each answer has the number of gateway workers, if the node runs ExESDB.
fn of_answers(answers: &[(&Examined, &Swarm, Option<usize>)]) -> Vec<Finding> {
    // The trackers of the others may wait for that of a node which starts.
    if answers.iter().any(|(node, ..)| is_starting(node)) {
        return Vec::new();
    }
    let mut waiting: Vec<Waiting<'_>> = Vec::new();
    let mut found = Vec::new();
    for (node, swarm, workers) in answers {
        match swarm.state.as_deref() {
            Some("tracking") if lacks_worker(node, *workers) => found.push(no_worker(&node.node)),
            // Another finding says that the tracker does not answer.
            Some("tracking") | None => {}
            Some(state) => waiting.push(Waiting {
                node: &node.node,
                state,
                waits_for: swarm.waits_for.as_ref(),
            }),
        }
    }
    let others_work = answers.len() > waiting.len();
    found.extend(stuck(&waiting, others_work));
    found
}

/// Returns whether the node runs a store, and no worker through which clients reach it.
fn lacks_worker(node: &Examined, workers: Option<usize>) -> bool {
    let runs_a_store = node.stores.iter().any(|stores| !stores.stores.is_empty());
    runs_a_store && workers == Some(0)
}

fn no_worker(node: &NodeName) -> Finding {
    let seen = "it runs a store, but Swarm has no gateway worker on it";
    Finding::new(Code::SwarmStuck, Subject::Node(node.clone()), seen)
        .means("clients cannot reach the store through this node, so the other nodes get more load")
        .remedy(
            "read its log to find out why ExESDB.GatewayWorker was not registered, then restart \
             the node",
        )
}

fn stuck(waiting: &[Waiting<'_>], others_work: bool) -> Option<Finding> {
    let seen = match waiting {
        [] => return None,
        [one] => format!("its tracker is in the state {}, not in tracking", one.state),
        many => format!("the trackers of {} nodes wait for each other", many.len()),
    };
    let nodes = waiting.iter().map(|one| one.node.clone()).collect();
    let mut finding = Finding::new(Code::SwarmStuck, subject(nodes), seen);
    if others_work {
        finding = finding.means(
            "no gateway worker is registered there, so clients cannot reach the store through it",
        );
    }
    let first = to_restart(waiting);
    if waiting.len() == 1 {
        finding = finding.remedy("restart the node: it waits for an answer that will never arrive");
    } else if first.len() < waiting.len() {
        let names: Vec<&str> = first.iter().map(|node| node.as_str()).collect();
        finding = finding.remedy(format!(
            "restart only {}: the others wait for it. Run the doctor again half a minute later, \
             because one of them may still be waiting",
            names.join(" and then ")
        ));
    }
    let with_state = |finding: Finding, one: &Waiting<'_>| {
        let waits_for = one.waits_for.map(|node| format!(", waits for {node}"));
        let state = format!("state {}{}", one.state, waits_for.unwrap_or_default());
        finding.evidence(one.node.as_str(), state)
    };
    Some(waiting.iter().fold(finding, with_state))
}

/// Returns the nodes that must be restarted so that the others go on: one of each circle of nodes that wait for each other, and each
/// that waits for a tracker which does not wait itself. That one has forgotten it.
fn to_restart<'a>(waiting: &[Waiting<'a>]) -> Vec<&'a NodeName> {
    let after = |node: &&'a NodeName| {
        let one = waiting.iter().find(|one| one.node == *node);
        one.and_then(|one| one.waits_for)
    };
    let is_first = |one: &&Waiting<'a>| {
        let way = successors(one.waits_for, after).take(waiting.len());
        let is_forgotten = one
            .waits_for
            .is_none_or(|other| waiting.iter().all(|one| one.node != other));
        // Only the way of a node in a circle leads back to it.
        is_forgotten || way.min() == Some(one.node)
    };
    waiting
        .iter()
        .filter(is_first)
        .map(|one| one.node)
        .collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::survey::{Facts, Reach, Store, Stores};

    const STARTED: Duration = Duration::from_secs(30);

    /// Nodes with a store that have been up for so long, each with the state of its tracker and the number of its workers.
    fn found(answers: &[(&str, &str, usize)], uptime: Duration) -> Vec<String> {
        let store = Store {
            id: "s".to_owned(),
            members: None,
            leader: None,
        };
        let answer = |(name, state, workers): &(&str, &str, usize)| {
            let node = Examined {
                node: format!("{name}@h").parse().unwrap(),
                reach: Reach::default(),
                facts: Some(Facts {
                    uptime: Some(uptime),
                    ..Facts::default()
                }),
                stores: Some(Stores {
                    stores: vec![store.clone()],
                    swarm: Some(true),
                }),
                others: Vec::new(),
            };
            let swarm = Swarm {
                state: Some((*state).to_owned()).filter(|state| !state.is_empty()),
                waits_for: None,
            };
            (node, swarm, Some(*workers))
        };
        let answers: Vec<(Examined, Swarm, _)> = answers.iter().map(answer).collect();
        let answers: Vec<_> = answers.iter().map(|it| (&it.0, &it.1, it.2)).collect();
        let shown = |finding: &Finding| format!("{}: {}", finding.subject, finding.seen);
        of_answers(&answers).iter().map(shown).collect()
    }

    #[test]
    fn trackers_that_wait_for_each_other_are_one_finding() {
        let stuck = [("a", "syncing", 0), ("b", "awaiting_sync_ack", 0)];
        let expected = "a@h, b@h: the trackers of 2 nodes wait for each other";
        assert_eq!(found(&stuck, STARTED), [expected]);
        assert_eq!(found(&stuck, STARTED / 2), [""; 0]);
    }

    #[test]
    fn each_store_needs_a_gateway_worker() {
        let healthy = ("a", "tracking", 1);
        assert_eq!(found(&[healthy, ("b", "", 0)], STARTED), [""; 0]);
        let expected = "b@h: it runs a store, but Swarm has no gateway worker on it";
        assert_eq!(found(&[healthy, ("b", "tracking", 0)], STARTED), [expected]);
    }

    /// `ab bc` is that a waits for b, and b for c.
    fn restarted(waits: &str) -> String {
        let name = |at: usize, pair: &str| format!("{}@h", &pair[at..=at]).parse::<NodeName>();
        let pairs = waits.split(' ');
        let pairs = pairs.map(|pair| (name(0, pair).unwrap(), name(1, pair).unwrap()));
        let pairs: Vec<(NodeName, NodeName)> = pairs.collect();
        let waiting = pairs.iter().map(|(node, waits_for)| Waiting {
            node,
            state: "syncing",
            waits_for: Some(waits_for),
        });
        let first = to_restart(&waiting.collect::<Vec<_>>());
        first.iter().map(|node| &node.as_str()[..1]).collect()
    }

    /// The circles are those of real clusters whose nodes were started at once.
    #[test]
    fn one_node_of_each_circle_is_restarted() {
        assert_eq!(restarted("ae ba ce da ed"), "a");
        assert_eq!(restarted("ad bd cb de ed"), "d");
        assert_eq!(restarted("ab bc ca dc ea"), "a");
        assert_eq!(restarted("ba ab dc cd"), "ac");
        // c is in the state tracking, and will not answer any more.
        assert_eq!(restarted("ac"), "a");
        assert_eq!(restarted("ab bc"), "b");
    }
}
