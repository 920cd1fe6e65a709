//! Gossip settings that should be the same on all nodes, according to the nodes and to the heartbeats that arrive.

use super::authenticated_gossip::{clocks, strategies};
use super::majority::{Split, answered, differing_from_members};
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::heartbeats::{Key, Reason, Table};
use crate::remedy::{Role, Steps, connects, restarts};
use crate::survey::{Environment, Examined, Facts, Origin, Strategy, Survey, untied};

/// The ways to give this command a gossip secret. The text names the variables for both kinds of
/// cluster, because heartbeats that cannot be decrypted do not show whether ExESDB sent them.
const SECRET_SETTINGS: &str =
    "--secret-file, EX_ESDB_CLUSTER_SECRET for ExESDB, BEAMLINK_SECRET for other clusters";

pub(super) fn findings(survey: &Survey) -> Vec<Finding> {
    let mut found = other_secrets(survey);
    found.extend(plain(survey));
    found.extend(differences(survey, false));
    found.extend(differences(survey, true));
    let is_connected = |node: &NodeName| {
        survey
            .answering_members()
            .all(|other| other.node == *node || other.lists(node))
    };
    for finding in strategies(survey).into_iter().chain(clocks(survey)) {
        let is_hint = finding.subject.nodes().iter().all(is_connected);
        found.push(if is_hint { finding.hint() } else { finding });
    }
    for finding in &mut found {
        let nodes = finding.subject.nodes();
        if !nodes.is_empty() && nodes.iter().all(is_connected) {
            finding.revise(|remedy| remedy.steps.fill(Role::ByHand, &Steps::default()));
        }
    }
    found.extend(not_gossiping(&survey.nodes));
    found
}

/// Finds heartbeats that cannot be decrypted, except for those of nodes that said how they gossip, and of other clusters.
fn other_secrets(survey: &Survey) -> Vec<Finding> {
    let mut found = Vec::new();
    for row in survey.heartbeats.unreadable() {
        let (Reason::OtherSecret | Reason::NoSecret) = row.reason else {
            continue;
        };
        if explained(survey).any(|node| node.is_at(row.source)) {
            continue;
        }
        let seen = format!(
            "{} heartbeats from {} ({} bytes): {}",
            row.times.count, row.source, row.length, row.reason
        );
        let mut silent = survey.nodes.iter().filter(|node| node.facts.is_none());
        let subject = match silent.find(|node| node.reach.address == Some(row.source)) {
            Some(node) => Subject::Node(node.node.clone()),
            None => Subject::address(row.source),
        };
        let finding = Finding::new(Code::SecretDiffers, subject, seen);
        found.push(if survey.heartbeats.has_unknown_key(row.source) {
            let finding = finding.advise(restarts(
                "compare its secret for AuthenticatedGossip with ours (--secret-file, \
                 BEAMLINK_SECRET), or else the cookies, unless it is a stranger",
            ));
            // Report a fault only if every member that has answered runs AuthenticatedGossip and
            // has no peer. That strategy is made for networks that are shared with unrelated nodes,
            // so heartbeats with an unknown key are otherwise only a hint.
            let mut members = survey.answering_members();
            let is_hint =
                members.any(|node| !node.is_alone() || survey.authenticated(node).is_none());
            if is_hint { finding.hint() } else { finding }
        } else if row.reason == Reason::NoSecret {
            finding
                .means(format!(
                    "{asker} has no secret, so it cannot identify the sender of these heartbeats",
                    asker = survey.asker(),
                ))
                .advise(restarts(format!(
                    "give it the secret of the cluster ({SECRET_SETTINGS})"
                )))
        } else if survey.is_from_inside && survey.has_peer() {
            finding
                .hint()
                .means("a node there has a different gossip secret, or belongs to another cluster")
                .advise(
                    connects("run ")
                        .command("beamlink doctor")
                        .text(" to find out which"),
                )
        } else if survey.is_secret_unknown() {
            finding
                .means("no node has told its gossip secret, so ours may be the wrong one")
                .advise(connects(format!(
                    "give {} the secret of the cluster ({SECRET_SETTINGS})",
                    survey.asker()
                )))
        } else if survey.answering_members().next().is_none() {
            finding.advise(connects(format!(
                "if that is the cluster that you mean, give {} its secret \
                 ({SECRET_SETTINGS}). Otherwise name a node of yours",
                survey.asker()
            )))
        } else {
            finding
        });
    }
    found
}

/// Finds plain heartbeats where we have a secret, or where most heartbeats are encrypted.
fn plain(survey: &Survey) -> Vec<Finding> {
    let (plain, seen) = if survey.is_from_inside {
        let seen = "its heartbeats are not encrypted, but this node has a gossip secret";
        (plain_senders(&survey.heartbeats), seen)
    } else {
        let rows = survey.heartbeats.nodes().iter();
        let rows = rows.filter(|row| !survey.heartbeats.is_authenticated(row));
        let keys = rows.map(|row| (row.node.clone(), row.key)).collect();
        let Some(Split::Odd(Key::Secret(_), odd)) = Split::beside_guests(keys, survey) else {
            return Vec::new();
        };
        let plain = odd.into_iter().filter(|(_, key)| *key == Key::Plain);
        let seen = "its heartbeats are not encrypted, but those of most other nodes are";
        (plain.map(|(node, _)| node).collect(), seen)
    };
    let is_explained = |node: &NodeName| explained(survey).any(|known| known.node == *node);
    let plain = plain.into_iter().filter(|node| !is_explained(node));
    plain
        .map(|node| Finding::new(Code::PlainHeartbeats, Subject::Node(node), seen))
        .collect()
}

fn plain_senders(heartbeats: &Table) -> Vec<NodeName> {
    let plain = heartbeats
        .nodes()
        .iter()
        .filter(|row| row.key == Key::Plain);
    plain.map(|row| row.node.clone()).collect()
}

/// Returns the nodes whose heartbeats need no finding of their own.
fn explained(survey: &Survey) -> impl Iterator<Item = &Examined> {
    let asked = survey.nodes.iter().filter(|node| {
        let facts = node.facts.as_ref();
        facts.is_some_and(|facts| facts.gossips.is_some()) || survey.has_key_of_other_cookie(node)
    });
    asked.chain(survey.other_clusters.iter().map(|(node, _)| node))
}

/// Finds the nodes whose gossip secret, address or port differs from that of the others. Compares
/// the settings of AuthenticatedGossip if `is_authenticated` is set, and otherwise those of Gossip.
fn differences(survey: &Survey, is_authenticated: bool) -> Vec<Finding> {
    let (all, untied) = (&survey.nodes, untied(survey));
    let of = |value: fn(&Strategy) -> Option<String>| {
        let value = |node| survey.gossip(node, is_authenticated).map(value);
        Vec::from_iter(
            all.iter()
                .flat_map(|node| Some((node.node.clone(), value(node)?))),
        )
    };
    let shown = |value: &Option<String>| value.clone().unwrap_or_else(|| "none".to_owned());
    let mut secrets = of(|strategy| strategy.secret.as_ref().map(ToString::to_string));
    // Leave out a node that only seems to have no secret because its environment sets none.
    // Releases of ExESDB differ in which secret they use if the variable is not set.
    secrets.retain(|(node, secret)| secret.is_some() || has_setting(all, node, |_| false));
    let mut found = differing_from_members(
        survey,
        secrets,
        &untied,
        |secret| match secret {
            None if !is_authenticated => Code::PlainHeartbeats,
            _ => Code::SecretDiffers,
        },
        "gossip secret",
        shown,
    );
    let mut addresses = of(|strategy| Some(strategy.multicast_addr.to_string()));
    addresses.retain(|(node, _)| has_setting(all, node, Environment::sets_address));
    found.extend(differing_from_members(
        survey,
        addresses,
        &untied,
        |_| Code::AddressDiffers,
        "gossip address",
        shown,
    ));
    let mut ports = of(|strategy| Some(strategy.port.to_string()));
    ports.retain(|(node, _)| has_setting(all, node, Environment::sets_port));
    found.extend(differing_from_members(
        survey,
        ports,
        &untied,
        |_| Code::PortDiffers,
        "gossip port",
        shown,
    ));
    found
        .into_iter()
        .map(|finding| with_origin(finding, all))
        .collect()
}

/// Returns whether `node` itself has this setting. Otherwise it is only our guess for a variable that it does not have.
fn has_setting(all: &[Examined], node: &NodeName, sets: fn(&Environment) -> bool) -> bool {
    let facts = answered(all).find(|(name, _)| *name == node);
    facts.is_some_and(|(_, facts)| {
        let gossip = facts.gossip.as_ref();
        let is_running = gossip.is_some_and(|gossip| gossip.origin != Origin::Environment);
        is_running || sets(&facts.environment)
    })
}

/// Adds where the settings of the node were found, and what its environment says.
fn with_origin(mut finding: Finding, all: &[Examined]) -> Finding {
    let Subject::Node(node) = &finding.subject else {
        return finding;
    };
    let Some((_, facts)) = answered(all).find(|(name, _)| *name == node) else {
        return finding;
    };
    if let Some(gossip) = &facts.gossip {
        finding = finding.evidence("settings read in", gossip.origin);
    }
    for (name, value) in facts.environment.shown() {
        finding = finding.evidence(&format!("its environment has {name}"), value);
    }
    finding
}

/// Finds nodes that do not gossip while others do, if they are configured to, hold a store, or are connected to no node that
/// gossips.
fn not_gossiping(all: &[Examined]) -> Vec<Finding> {
    let others: Vec<&NodeName> = answered(all)
        .filter(|(_, facts)| facts.gossips == Some(true))
        .map(|(node, _)| node)
        .collect();
    if others.is_empty() {
        return Vec::new();
    }
    let count = match others.len() {
        1 => "1 other node".to_owned(),
        count => format!("{count} other nodes"),
    };
    let finding = |(node, facts): (&NodeName, &Facts)| {
        if !facts.is_beam() || facts.hidden || facts.gossips != Some(false) {
            return None;
        }
        let seen = match &facts.gossip {
            Some(gossip) => format!(
                "it has settings for libcluster's Gossip (in {}), but no Gossip process; the \
                 strategy runs on {count}",
                gossip.origin
            ),
            None if facts.runs_a_store()
                || !facts.nodes.iter().any(|node| others.contains(&node)) =>
            {
                format!("it has no Gossip process; the strategy runs on {count}")
            }
            None => return None,
        };
        Some(Finding::new(
            Code::NotGossiping,
            Subject::Node(node.clone()),
            seen,
        ))
    };
    answered(all).filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;
    use crate::GossipSecret;
    use crate::gossip::Codec;
    use crate::heartbeats::{Candidate, Candidates};
    use crate::severity::Severity;
    use crate::survey::Reach;

    #[test]
    fn a_node_cannot_distinguish_another_cluster_from_another_secret() {
        let candidates = Candidates::new([Candidate {
            label: "own".to_owned(),
            secret: GossipSecret::new("own"),
        }]);
        let theirs = GossipSecret::new("theirs");
        let packet = Codec::new(&"a@h".parse().unwrap(), Some(&theirs)).encode([9; 16]);
        let mut survey = Survey {
            is_from_inside: true,
            ..Survey::default()
        };
        let (from, to) = (
            ([172, 20, 0, 2], 45_892).into(),
            ([239, 255, 0, 1].into(), 45_892),
        );
        let heartbeats = &mut survey.heartbeats;
        heartbeats.note(&candidates, from, to, &packet, Instant::now());
        assert_eq!(findings(&survey)[0].severity, Severity::Fault);
        survey.nodes.push(Examined {
            node: "b@h".parse().unwrap(),
            reach: Reach {
                address: Some([172, 20, 0, 3].into()),
                ..Reach::default()
            },
            facts: None,
            stores: None,
            others: Vec::new(),
        });
        assert_eq!(findings(&survey)[0].severity, Severity::Hint);
    }

    #[test]
    fn a_command_without_a_secret_is_told_to_have_one() {
        let packet = |secret: &str| {
            let secret = GossipSecret::new(secret);
            Codec::new(&"a@h".parse().unwrap(), Some(&secret)).encode([9; 16])
        };
        let own = Candidate {
            label: "own".to_owned(),
            secret: GossipSecret::new("own"),
        };
        for (candidates, remedy) in [
            (vec![], "give it the secret of the cluster"),
            (vec![own], "if that is the cluster that you mean"),
        ] {
            let mut survey = Survey::default();
            let to = ([239, 255, 0, 1].into(), 45_892);
            let from = ([172, 20, 0, 2], 45_892).into();
            let candidates = Candidates::new(candidates);
            let heartbeats = &mut survey.heartbeats;
            heartbeats.note(&candidates, from, to, &packet("theirs"), Instant::now());
            let found = findings(&survey);
            assert_eq!(found[0].code, Code::SecretDiffers);
            assert_eq!(found[0].subject.to_string(), "host 172.20.0.2");
            assert!(found[0].remedy.starts_with(remedy), "{}", found[0]);
        }
    }
}
