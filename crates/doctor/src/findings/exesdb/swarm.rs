//! Nodes on which Swarm does not work, so that ExESDB's gateway cannot be reached through them.

use std::collections::BTreeMap;
use std::iter::successors;

use super::foreign::is_foreign;
use super::{commands, version};
use crate::NodeName;
use crate::code::Code;
use crate::finding::Finding;
use crate::findings::majority::subject;
use crate::remedy::{Purpose, connects};
use crate::survey::{Examined, Services};

/// Returns a node that runs Swarm and has just started. While there is one, the doctor judges no
/// Swarm tracker, because the others may just be waiting for that node's tracker.
pub(crate) fn starting<'a>(
    nodes: &'a [Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Option<&'a Examined> {
    nodes.iter().find(|node| {
        let swarm = services.get(&node.node).map(|services| &services.swarm);
        node.is_starting() && matches!(swarm, Some(Ok(Some(_))))
    })
}

pub(crate) fn findings(
    nodes: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<Finding> {
    let answers = Vec::from_iter(nodes.iter().filter_map(|node| {
        let services = services.get(&node.node)?;
        Some((node, services, services.swarm.as_ref().ok()?.as_ref()?))
    }));
    if starting(nodes, services).is_some() || version::finding(services).is_some() {
        return Vec::new();
    }
    let (mut waiting, mut unregistered) = (Vec::new(), Vec::new());
    for (node, own, swarm) in &answers {
        let waits_for = swarm.waits_for.as_ref();
        match swarm.state.as_deref() {
            Some("tracking") => {
                let stores = node.replicas().map(|store| store.id.as_str());
                let lacking = stores.filter(|store| own.has_worker(store) == Some(false));
                let lacking = lacking.filter(|store| !is_foreign(store, services));
                unregistered.extend(lacking.map(|store| (&node.node, store)));
            }
            // Skip a tracker that does not answer. `stores.rs` reports it as `SwarmSilent`.
            None => {}
            // Skip a tracker that waits for a connected node which does not answer. The tracker
            // continues by itself when that node answers again, or is disconnected.
            Some(_) if waits_for.is_some_and(|it| node.lists(it) && own.misses(it)) => {}
            Some(state) => waiting.push(Waiting {
                node: &node.node,
                state,
                waits_for,
            }),
        }
    }
    let stuck = stuck(&waiting, answers.len() > waiting.len());
    no_worker(&unregistered).into_iter().chain(stuck).collect()
}

/// A Swarm tracker that is not in the state `tracking`, and therefore registers no names.
#[derive(Clone, Copy)]
struct Waiting<'a> {
    node: &'a NodeName,
    state: &'a str,
    /// The node whose tracker this one waits for, if its state names one.
    waits_for: Option<&'a NodeName>,
}

/// Reports the nodes that run a store without a registered gateway worker.
fn no_worker(unregistered: &[(&NodeName, &str)]) -> Option<Finding> {
    let mut nodes = Vec::from_iter(unregistered.iter().map(|(node, _)| (*node).clone()));
    nodes.dedup();
    nodes.first()?;
    let seen = "the store runs there, but Swarm has no gateway worker for it";
    let finding = Finding::new(Code::SwarmStuck, subject(nodes), seen)
        .means(
            "clients have fewer workers, or none. Swarm forgets running workers when nodes lose \
             each other, as in a partition",
        )
        .advise(connects(
            "register them again with the commands that the doctor prints. No node has to be \
             restarted",
        ));
    let with_command = |it: Finding, (node, store): &(&NodeName, &str)| {
        it.command(Purpose::Fix, commands::register(store, node))
    };
    Some(unregistered.iter().fold(finding, with_command))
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
        finding = finding.means("Swarm registers no gateway worker or stream writer there");
    }
    let with_state = |finding: Finding, one: &Waiting<'_>| {
        let waits_for = one.waits_for.map(|node| format!(", waits for {node}"));
        let state = format!("state {}{}", one.state, waits_for.unwrap_or_default());
        finding.evidence(one.node.as_str(), state)
    };
    let finding = waiting.iter().fold(finding, with_state);
    let commands = to_release(waiting).into_iter().map(commands::stop_waiting);
    Some(commands.fold(finding, |finding, command| {
        finding.command(Purpose::Fix, command)
    }))
}

/// Returns the nodes whose trackers must be told to stop waiting, so that all trackers continue.
///
/// These are one node of each cycle of trackers that wait for each other, and each node that waits
/// for a tracker which is not waiting itself. Such a tracker has forgotten the request.
fn to_release<'a>(waiting: &[Waiting<'a>]) -> Vec<&'a NodeName> {
    let after = |node: &&'a NodeName| {
        let one = waiting.iter().find(|one| one.node == *node);
        one.and_then(|one| one.waits_for)
    };
    let is_first = |one: &&Waiting<'a>| {
        let way = successors(one.waits_for, after).take(waiting.len());
        let is_forgotten = one
            .waits_for
            .is_none_or(|other| waiting.iter().all(|one| one.node != other));
        // `way` follows the chain of waiting nodes, and contains `one` only if `one` is in a cycle.
        // Take the smallest name, so that exactly one node of each cycle is released.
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
    use crate::survey::{Facts, Gateway, Reach, Store, Stores, Swarm};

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
            let services = Services {
                swarm: Ok(Some(swarm)),
                gateway: Ok(Some(Gateway {
                    workers: vec!["s".to_owned(); *workers],
                    ..Gateway::default()
                })),
                ..Services::default()
            };
            (node.clone(), (node.node, services))
        };
        let (nodes, services): (Vec<_>, _) = answers.iter().map(answer).unzip();
        let shown = |finding: &Finding| format!("{}: {}", finding.subject, finding.seen);
        findings(&nodes, &services).iter().map(shown).collect()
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
        let expected = "b@h: the store runs there, but Swarm has no gateway worker for it";
        assert_eq!(found(&[healthy, ("b", "tracking", 0)], STARTED), [expected]);
    }

    /// `ab bc` is that a waits for b, and b for c.
    fn released(waits: &str) -> String {
        let name = |at: usize, pair: &str| format!("{}@h", &pair[at..=at]).parse::<NodeName>();
        let pairs = waits.split(' ');
        let pairs = pairs.map(|pair| (name(0, pair).unwrap(), name(1, pair).unwrap()));
        let pairs: Vec<(NodeName, NodeName)> = pairs.collect();
        let waiting = pairs.iter().map(|(node, waits_for)| Waiting {
            node,
            state: "syncing",
            waits_for: Some(waits_for),
        });
        let first = to_release(&waiting.collect::<Vec<_>>());
        first.iter().map(|node| &node.as_str()[..1]).collect()
    }

    /// The circles are those of real clusters whose nodes were started at once.
    #[test]
    fn one_node_of_each_circle_is_released() {
        assert_eq!(released("ae ba ce da ed"), "a");
        assert_eq!(released("ad bd cb de ed"), "d");
        assert_eq!(released("ab bc ca dc ea"), "a");
        assert_eq!(released("ba ab dc cd"), "ac");
        // c is in the state tracking, and will not answer any more.
        assert_eq!(released("ac"), "a");
        assert_eq!(released("ab bc"), "b");
    }
}
