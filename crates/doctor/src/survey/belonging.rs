//! Decides which of the names that were examined are members of the cluster, which belong to
//! other clusters or applications, and which stand for no node at all.

use std::collections::BTreeSet;

use super::cluster::Survey;
use super::node::Examined;
use super::reach::Obstacle;
use super::wishes::Wants;
use crate::NodeName;
use crate::dist::HandshakeError;
use crate::heartbeats::{Key, Reason};

/// Removes the names that stand for no node, and moves strangers to `other_clusters`.
pub(super) fn separate(survey: &mut Survey) {
    let needless = survey.nodes.iter().filter(|it| is_needless(it, survey));
    let needless: Vec<NodeName> = needless.map(|it| it.node.clone()).collect();
    survey.nodes.retain(|it| !needless.contains(&it.node));
    let strangers = survey.nodes.iter().filter(|it| is_stranger(it, survey));
    let strangers: Vec<NodeName> = strangers.map(|it| it.node.clone()).collect();
    let all = std::mem::take(&mut survey.nodes).into_iter();
    (survey.other_clusters, survey.nodes) = all.partition(|it| strangers.contains(&it.node));
    for node in needless.iter().chain(&strangers) {
        survey.services.remove(node);
        survey.via_errors.remove(node);
        survey
            .probes
            .retain(|it| it.from != *node && it.to != *node);
        let wishes = survey.services.values_mut();
        for wish in wishes.flat_map(|it| it.wishes.iter_mut().flatten()) {
            wish.forget(node);
        }
    }
}

/// Returns the nodes that certainly belong together: those that the user has named, or else the
/// node with most peers, and all that connections, configurations and stores tie to them.
pub(crate) fn certain_members(survey: &Survey) -> BTreeSet<&NodeName> {
    let answered = survey.nodes.iter().filter(|it| it.facts.is_some());
    let mut members: BTreeSet<&NodeName> = survey.named.iter().collect();
    if survey.is_from_inside {
        members.extend(answered.map(|it| &it.node));
    } else if members.is_empty() {
        let is_here = |it: &Examined| it.is_reached_at(&survey.own_addresses);
        let first = answered.max_by_key(|it| (it.listed().map(<[_]>::len), is_here(it)));
        members.extend(first.map(|it| &it.node));
    }
    loop {
        let before = members.len();
        for node in &survey.nodes {
            // A node that is dialled and has the cookie joins without any advice of ours.
            let dialled = survey.nodes.iter().filter(|it| it.facts.is_some());
            let dialled = dialled
                .map(|it| &it.node)
                .filter(|it| node.wants(it, &survey.services));
            let tied = Vec::from_iter(ties(node, survey).chain(dialled).chain([&node.node]));
            if tied.iter().any(|it| members.contains(it)) {
                members.extend(tied);
            }
        }
        if members.len() == before {
            return members;
        }
    }
}

/// Returns the nodes that `node` lists, names in its configuration, or shares a store with.
fn ties<'a>(node: &'a Examined, survey: &'a Survey) -> impl Iterator<Item = &'a NodeName> {
    let named = node.wishes(&survey.services);
    let named = named.filter(|it| matches!(it.wants, Wants::Named(_)));
    let mnesia = survey.services.get(&node.node);
    let mnesia = mnesia.and_then(|it| it.mnesia.as_ref());
    // A guest can be connected to two clusters.
    let listed = node.listed().filter(|_| node.node.is_of_member());
    let listed = listed.unwrap_or_default().iter();
    listed
        .filter(|it| it.is_of_member())
        .chain(named.flat_map(|it| it.nodes()))
        .chain(node.store_members())
        .chain(mnesia.into_iter().flat_map(|it| &it.members))
        .filter(|it| **it != node.node)
}

/// Returns whether only strategies know this name, and none of them misses a member by it.
fn is_needless(name: &Examined, survey: &Survey) -> bool {
    let is_listed = survey.nodes.iter().any(|it| it.lists(&name.node));
    let is_there = name.is_connected() || name.is_frozen() || refuses_cookie(name);
    if is_there || is_listed || survey.expected.contains(&name.node) {
        return false;
    }
    let address = name.reach.address.or(name.node.host().parse().ok());
    let only_guests = survey.registered_instead.get(&name.node) == Some(&Vec::new());
    let verdicts = survey.nodes.iter().flat_map(|node| {
        let wishes = node.wishes(&survey.services);
        let wishes = wishes.filter(|it| it.nodes().contains(&name.node));
        wishes.map(move |wish| {
            let is_covered = |other: &NodeName| {
                let is_wanted = *other != name.node && wish.nodes().contains(other);
                *other == node.node || node.lists(other) || is_wanted
            };
            match (&wish.wants, name.real_name()) {
                // Nodes on several hosts may all be called app@127.0.0.1.
                (_, Some(real)) if real == node.node => address.is_none_or(|ip| node.is_at(ip)),
                (_, Some(real)) if is_covered(&real) => true,
                (Wants::Present(_), _) => name.node.name() != node.node.name() && !node.is_alone(),
                (Wants::Addresses(_), _) => {
                    let mut peers = survey.nodes.iter().filter(|it| is_covered(&it.node));
                    let is_there = |it: &Examined| address.is_some_and(|ip| it.is_at(ip));
                    only_guests || peers.any(|it| it.facts.is_some() && is_there(it))
                }
                _ => false,
            }
        })
    });
    verdicts.reduce(|one, other| one && other) == Some(true)
}

/// Returns whether `node` differs from the cluster in two ways, and nothing ties it to a member.
/// One difference alone may be a fault.
fn is_stranger(node: &Examined, survey: &Survey) -> bool {
    let others = || survey.nodes.iter().filter(|it| it.node != node.node);
    let answered = || others().filter(|it| it.facts.is_some() && it.node.is_of_member());
    let is_tied = |other: &Examined| {
        other.lists(&node.node) || ties(other, survey).any(|it| *it == node.node)
    };
    if survey.expected.contains(&node.node) || others().any(is_tied) || answered().next().is_none()
    {
        return false;
    }
    if refuses_cookie(node) && has_other_secret(node, survey) {
        return true;
    }
    let is_heard = (survey.heartbeats.nodes().iter()).any(|row| row.node == node.node);
    let has_namesake = answered().any(|it| it.node.name() == node.node.name());
    // LocalEpmd and ErlangHosts want every name, but a node with peers does not need this one.
    let is_missed = answered().any(|other| {
        let mut wishes = other.wishes(&survey.services);
        wishes.any(|wish| {
            let is_sure = other.is_alone() || !matches!(wish.wants, Wants::Present(_));
            wish.nodes().contains(&node.node) && (is_sure || node.facts.is_some())
        })
    });
    if is_heard || has_namesake || is_missed || !node.node.is_of_member() {
        return false;
    }
    let is_sociable = |it: &Examined| {
        let wishes = survey.services.get(&it.node).map(|it| &it.wishes);
        let has_none = survey.has_wishes && matches!(wishes, Some(Ok(all)) if all.is_empty());
        !it.is_alone() || it.gossips() || !has_none
    };
    let has_store = node.facts.as_ref().is_some_and(|it| it.runs_a_store());
    (refuses_cookie(node) || !is_sociable(node) && !has_store) && answered().any(is_sociable)
}

fn refuses_cookie(node: &Examined) -> bool {
    matches!(
        node.stopped(),
        Some((
            _,
            Obstacle::Handshake(HandshakeError::CookieDiffers | HandshakeError::CookieRefused)
        ))
    )
}

/// Returns whether its heartbeats cannot be decrypted with any known secret, or are plain where ours are encrypted.
fn has_other_secret(node: &Examined, survey: &Survey) -> bool {
    let all = survey.nodes.iter();
    let mut gossip = all.filter_map(|node| node.facts.as_ref()?.gossip.as_ref());
    let mut rows = survey.heartbeats.nodes().iter();
    if let Some(row) = rows.find(|row| row.node == node.node) {
        return row.key == Key::Plain && gossip.any(|gossip| gossip.secret.is_some());
    }
    let is_encrypted = |reason| matches!(reason, Reason::OtherSecret | Reason::NoSecret);
    let mut unreadable = survey.heartbeats.unreadable().iter();
    unreadable.any(|row| is_encrypted(row.reason) && node.reach.address == Some(row.source))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::{Facts, Reach, Stage, Wish};

    /// Returns the names that remain if DNS gives `own`, at 10.0.0.1, the address of `real`.
    fn remaining(own: &str, address: [u8; 4], real: &str) -> usize {
        let dialled: NodeName = format!("app@{}", std::net::Ipv4Addr::from(address))
            .parse()
            .unwrap();
        let node = |name: NodeName, address: [u8; 4]| Examined {
            node: name,
            reach: Reach {
                address: Some(address.into()),
                ..Reach::default()
            },
            facts: None,
            stores: None,
            others: Vec::new(),
        };
        let mut nodes = vec![
            node(own.parse().unwrap(), [10, 0, 0, 1]),
            node(dialled.clone(), address),
        ];
        nodes[0].facts = Some(Facts::default());
        let error = HandshakeError::WrongName {
            wanted: dialled.clone(),
            got: real.to_owned(),
        };
        nodes[1].reach.stopped = Some((Stage::Handshake, Obstacle::Handshake(error)));
        let mut survey = Survey {
            nodes,
            ..Survey::default()
        };
        let services = survey.services.entry(own.parse().unwrap()).or_default();
        services.wishes = Ok(vec![Wish {
            topology: "app".to_owned(),
            strategy: "DNSPoll".to_owned(),
            runs: true,
            retries: true,
            wants: Wants::Addresses(vec![dialled]),
        }]);
        separate(&mut survey);
        survey.nodes.len()
    }

    #[test]
    fn a_namesake_on_another_host_is_not_the_node_itself() {
        assert_eq!(
            remaining("app@127.0.0.1", [10, 0, 0, 1], "app@127.0.0.1"),
            1
        );
        assert_eq!(
            remaining("app@127.0.0.1", [10, 0, 0, 2], "app@127.0.0.1"),
            2
        );
    }
}
