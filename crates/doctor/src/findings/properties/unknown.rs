//! What a node has not told of its gossip settings, cookies and secrets is no evidence. A busy
//! Gossip used to be taken for AuthenticatedGossip, and for one with other settings.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Instant;

use super::{Discovery, Fault, Scenario, Variation, address, check};
use crate::code::Code;
use crate::gossip::Codec;
use crate::heartbeats::{Candidate, Candidates, Table};
use crate::survey::{Belonging, Cause, Difference, Other, Survey, Topic, judge};
use crate::{Cookie, GossipSecret};

/// The ways in which a node leaves something unknown.
#[derive(Debug, Clone, Copy)]
enum Withheld {
    /// Its Gossip is stuck in a dial, and its topology is not in libcluster's environment.
    BusyGossip,
    /// It cannot encrypt its gossip secret.
    GossipSettings,
    Cookies,
}

/// Returns the survey of `scenario` with all cookies. Node number `n` has `withheld`
/// something if bit `n` of `mask` is set. The command has the gossip secret `own_secret`.
fn survey(scenario: Scenario, own_secret: Option<&str>, withheld: Withheld, mask: u32) -> Survey {
    let name = |at| scenario.name(at, Variation::default());
    let mut survey = scenario.survey(Variation::default());
    for (at, node) in survey.nodes.iter_mut().enumerate() {
        assert_eq!(node.node, name(at));
        let Some(facts) = &mut node.facts else {
            continue;
        };
        let gaps = &mut survey.services.get_mut(&node.node).unwrap().gaps.0;
        facts.cookie = Some(Cookie::new("ours"));
        match withheld {
            _ if mask & (1 << at) == 0 => {}
            Withheld::BusyGossip => facts.gossip = None,
            Withheld::GossipSettings => {
                (facts.gossips, facts.gossip) = (None, None);
                gaps.insert(Topic::Gossip, Cause::NoCrypto);
            }
            Withheld::Cookies => {
                facts.cookie = None;
                gaps.extend([Topic::Cookie, Topic::PeerCookies].map(|key| (key, Cause::NoAtoms)));
            }
        }
        let view = |other| Other {
            node: name(other),
            address: None,
            cookie: facts.cookie.clone(),
        };
        let others = (0..scenario.count()).filter(|other| *other != at);
        node.others = others.map(view).collect();
    }
    survey.heartbeats = heartbeats(scenario, own_secret, &survey);
    survey
}

/// Returns a heartbeat of each node, read with `own_secret` and the secrets that nodes have told.
fn heartbeats(scenario: Scenario, own_secret: Option<&str>, survey: &Survey) -> Table {
    let facts = survey.nodes.iter().flat_map(|node| &node.facts);
    let told = facts.filter_map(|facts| facts.gossip.as_ref()?.secret.clone());
    let candidate = |secret| Candidate {
        label: String::new(),
        secret,
    };
    let secrets = Candidates::new(told.chain(own_secret.map(GossipSecret::new)).map(candidate));
    let mut table = Table::default();
    for (at, node) in survey.nodes.iter().enumerate() {
        if let Some(gossip) = scenario.gossip(at) {
            let packet = Codec::new(&node.node, gossip.secret.as_ref()).encode([9; 16]);
            let (from, to) = ((address(at), 45_892).into(), (Ipv4Addr::BROADCAST, 45_892));
            table.note(&secrets, from, to, &packet, Instant::now());
        }
    }
    table
}

/// Returns what the doctor says is wrong with the nodes' gossip settings and cookies.
/// It leaves out which nodes are blamed, because a value that becomes unknown can shift the
/// majority.
fn claims(survey: &Survey) -> BTreeSet<&'static str> {
    let mut claims = BTreeSet::new();
    for finding in crate::findings::all(survey) {
        // Skip a finding that blames the secret of the command, and not that of a node.
        let is_of_command = finding.remedy.contains("EX_ESDB_CLUSTER_SECRET for ExESDB");
        claims.extend(match finding.code {
            Code::SecretDiffers if is_of_command => None,
            Code::SecretDiffers | Code::PlainHeartbeats => Some("secret"),
            Code::AddressDiffers | Code::PortDiffers => Some("address or port"),
            Code::GossipStrategyDiffers | Code::NotGossiping => Some("strategy"),
            Code::CookieMismatch => Some("cookie"),
            _ => None,
        });
    }
    let judge = judge(survey);
    for node in &survey.nodes {
        claims.extend(match judge(&node.node) {
            Belonging::Stranger(Difference::CookieAndSecret) => Some("secret"),
            Belonging::Doubtful(Difference::Gossip) => Some("other settings"),
            _ => None,
        });
    }
    claims
}

#[test]
fn what_is_unknown_adds_no_claim_about_gossip_settings_cookies_or_secrets() {
    use Withheld::{BusyGossip, Cookies, GossipSettings};
    check(|scenario| {
        // Leave out the faults that have nothing to do with gossip or cookies, to save time.
        use Fault::{Apart, Cookie, Firewall, NoSecret, Port, Secret};
        let faults = [Fault::None, Apart, Cookie, Secret, NoSecret, Port, Firewall];
        if !faults.contains(&scenario.fault) || !scenario.gossips() {
            return None;
        }
        for own_secret in [None, Some("ours"), Some("wrong")] {
            let mut allowed = claims(&survey(scenario, own_secret, Cookies, 0));
            // If secrets really differ, it is also true that a node has other gossip settings.
            if allowed.contains("secret") {
                allowed.insert("other settings");
            }
            for withheld in [BusyGossip, GossipSettings, Cookies] {
                for mask in 1..1 << scenario.count() {
                    let after = claims(&survey(scenario, own_secret, withheld, mask));
                    if let Some(added) = after.difference(&allowed).next() {
                        return Some(format!("{own_secret:?}, {withheld:?} {mask:b}: {added}"));
                    }
                }
            }
        }
        None
    });
}

/// Advice to give such a node our cookie would merge two clusters.
#[test]
fn another_cluster_stays_one_while_the_members_secret_is_unknown() {
    let scenario = |fault| Scenario {
        discovery: Discovery::Multicast,
        fault,
        sizes: [2, 3],
        named_groups: 1,
    };
    for withheld in [Withheld::BusyGossip, Withheld::GossipSettings] {
        let mut survey = survey(scenario(Fault::Cookie), None, withheld, 0b11);
        survey.heartbeats = heartbeats(scenario(Fault::Secret), None, &survey);
        let verdict = judge(&survey)(&survey.nodes[2].node);
        assert_eq!(
            verdict,
            Belonging::Stranger(Difference::CookieAndUnreadable)
        );
    }
}
