//! Gossip settings under which a node that joins from this host would hear no examined member. The
//! doctor listens on all usual addresses, and learns the settings of the nodes that it visits.
//! `join` does neither.

use std::net::{IpAddr, Ipv4Addr};

use super::precautions::shows_exesdb;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::gossip::Gossip;
use crate::gossip::authenticated::MAX_CLOCK_SKEW;
use crate::heartbeats::Destination;
use crate::remedy::connects;
use crate::survey::{Examined, Origin, Survey};

/// Returns `None` if `join` would hear a member, because that one leads it to the others.
pub(super) fn finding(survey: &Survey) -> Option<Finding> {
    let mut missing = Vec::from_iter(survey.nodes.iter().filter_map(|node| {
        // Check both Gossip and AuthenticatedGossip, because a member may run both. Keep the one
        // for which the settings of `join` are easier to correct.
        let ways =
            [false, true].map(|is_authenticated| Missing::of(survey, node, is_authenticated));
        ways.into_iter().flatten().min()
    }));
    missing.sort();
    let first = missing
        .first()
        .filter(|first| **first != Missing::default())?;
    let strangers = survey.other_clusters.iter().map(|(node, _)| node);
    let is_exesdb = survey.expects_exesdb
        || survey
            .nodes
            .iter()
            .chain(strangers)
            .any(|node| shows_exesdb(node) || has_exesdb_variable(node));
    let (reasons, remedies) = first.reasons_and_remedies(is_exesdb);
    let seen = format!(
        "`beamlink join` with these settings would miss all {} members that gossip: {}",
        missing.len(),
        reasons.join(", and ")
    );
    let here = Subject::Host(survey.host_name.clone());
    let mut remedy = format!("start it with {}", remedies.join(" and "));
    if !survey
        .answering_members()
        .any(|node| survey.heartbeats.hears(&node.node))
    {
        remedy += ". If this host is outside of their network, name a node instead (--peer)";
    }
    Some(Finding::new(Code::JoinHearsNobody, here, seen).advise(connects(remedy)))
}

/// Returns whether the environment of `node` has a variable of ExESDB. This recognizes an ExESDB
/// node that is still booting, and gossips before its application has started.
fn has_exesdb_variable(node: &Examined) -> bool {
    let mut variables = node
        .facts
        .iter()
        .flat_map(|facts| facts.environment.shown());
    variables.any(|(name, _)| name.starts_with("EX_ESDB_"))
}

/// The differences in settings that keep `join` from receiving a member's heartbeats. The fields
/// are ordered so that the smallest value is the easiest to correct.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Missing {
    /// The difference between the member's clock and ours in milliseconds, if it exceeds the limit.
    skew: Option<u64>,
    /// The value that `--authenticated-gossip` must have for this member, if ours differs.
    switch: Option<bool>,
    /// The address and port to which the member sends its heartbeats, if `join` needs them as
    /// options.
    address: Option<Destination>,
    /// The secret of the member, if `join` would not know it.
    secret: Option<Secret>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Secret {
    /// The member has none, and so its heartbeats are ignored.
    None,
    /// Its fingerprint.
    Other(String),
}

impl Missing {
    /// Compares our gossip settings with those of the member `node`: with its AuthenticatedGossip
    /// if `is_authenticated` is set, and otherwise with its Gossip. Returns `None` if the member is
    /// not known to send such heartbeats.
    fn of(survey: &Survey, node: &Examined, is_authenticated: bool) -> Option<Missing> {
        let (settings, member) = (
            survey.settings.as_ref()?,
            survey.gossip(node, is_authenticated)?,
        );
        let facts = node.facts.as_ref().filter(|facts| facts.is_beam())?;
        let row = survey.heartbeats.node(&node.node);
        let is_running = member.origin == Origin::Process && !facts.hidden && !node.is_behind_via();
        let mut all = match member.multicast_addr {
            IpAddr::V4(address) if is_running => vec![(address, member.port)],
            _ => Vec::new(),
        };
        // Add the destinations at which the member's Gossip heartbeats have arrived. It may have a
        // second Gossip topology, which its reported settings do not show.
        let classic =
            row.filter(|row| !is_authenticated && !survey.heartbeats.is_authenticated(row));
        all.extend(classic.iter().flat_map(|row| &row.to));
        let heard_at = all
            .iter()
            .find(|to| hears(settings, &survey.gossip_also_at, **to));
        let to = *heard_at.or(all.first())?;
        let secret = match &member.secret {
            Some(secret) if settings.secrets().any(|known| known == secret) => None,
            Some(secret) => Some(Secret::Other(secret.to_string())),
            None if is_authenticated => settings.secret.as_ref().map(|_| Secret::None),
            None => settings.secrets().next().map(|_| Secret::None),
        };
        // If `join` needs another secret and the member broadcasts, advise the address too. Setting
        // the secret with ExESDB's variable makes `join` listen on two multicast groups, and so
        // miss broadcasts, unless it is given an address.
        let may_lose_broadcast = matches!(secret, Some(Secret::Other(_)))
            && !to.0.is_multicast()
            && to.0 != settings.multicast_addr;
        let process = survey.authenticated(node).filter(|_| is_authenticated);
        let skew = process.map(|process| process.clock_offset.unsigned_abs());
        Some(Missing {
            skew: skew.filter(|skew| *skew > MAX_CLOCK_SKEW),
            switch: (is_authenticated != survey.is_gossip_authenticated)
                .then_some(is_authenticated),
            address: (heard_at.is_none() || may_lose_broadcast).then_some(to),
            secret,
        })
    }

    /// Returns each reason, and for each what `join` must be started with.
    fn reasons_and_remedies(&self, is_exesdb: bool) -> (Vec<String>, Vec<String>) {
        // Name ExESDB's variables only if the cluster runs ExESDB. Setting them also turns on the
        // warning to save ExESDB's events, which would confuse the users of other clusters.
        let (address_variables, secret_variable) = match is_exesdb {
            true => (
                "EX_ESDB_GOSSIP_MULTICAST_ADDR, EX_ESDB_CLUSTER_PORT",
                "EX_ESDB_CLUSTER_SECRET",
            ),
            false => (
                "BEAMLINK_MULTICAST_ADDR, BEAMLINK_GOSSIP_PORT",
                "BEAMLINK_SECRET",
            ),
        };
        let address = self.address.map(|(address, port)| {
            (
                format!("they gossip at {address}:{port}, which is not in its settings"),
                format!("--multicast-addr {address} --gossip-port {port} ({address_variables})"),
            )
        });
        let secret = self.secret.as_ref().map(|secret| match secret {
            Secret::None => (
                "they have no gossip secret, but it has one".to_owned(),
                "--no-secret (BEAMLINK_NO_SECRET=true)".to_owned(),
            ),
            Secret::Other(theirs) => (
                format!("their gossip secret is {theirs}, which it does not have"),
                format!("the secret of the cluster (--secret-file, {secret_variable})"),
            ),
        });
        let switch = self.switch.map(|is_on| {
            let (theirs, value) = match is_on {
                true => ("AuthenticatedGossip", ""),
                false => ("Gossip", "=false"),
            };
            (
                format!("they use libcluster's {theirs}"),
                format!("--authenticated-gossip{value} (BEAMLINK_AUTHENTICATED_GOSSIP={is_on})"),
            )
        });
        let clock = self.skew.map(|skew| {
            let reason = format!("their clocks are {} s from that of this host", skew / 1000);
            (reason, "correct clocks (timedatectl)".to_owned())
        });
        [switch, address, secret, clock]
            .into_iter()
            .flatten()
            .unzip()
    }
}

/// Returns whether the sockets of `join` would receive heartbeats that are sent to this address and
/// port. A single socket that is bound to all addresses also receives broadcasts. With further
/// groups in `also_at`, each socket is bound to its own group, and receives none.
fn hears(settings: &Gossip, also_at: &[Ipv4Addr], (address, port): Destination) -> bool {
    let is_broadcast = !address.is_multicast() && settings.if_addr.is_unspecified();
    let is_given = address == settings.multicast_addr || also_at.contains(&address);
    port == settings.port && (is_given || is_broadcast && also_at.is_empty())
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;
    use crate::GossipSecret;
    use crate::gossip::Codec;
    use crate::heartbeats::Candidates;
    use crate::survey::{Facts, Reach, Strategy};

    const GROUP: Ipv4Addr = Ipv4Addr::new(239, 1, 2, 3);

    /// Returns a survey in which a member gossips at [`GROUP`] under this secret.
    fn survey(settings: Gossip, secret: Option<&str>) -> Survey {
        let name = "a@h".parse().unwrap();
        let mut survey = Survey {
            settings: Some(settings),
            nodes: vec![Examined {
                node: "a@h".parse().unwrap(),
                reach: Reach::default(),
                facts: Some(Facts {
                    machine: Some("BEAM".to_owned()),
                    gossip: Some(Strategy {
                        origin: Origin::Process,
                        secret: secret.map(GossipSecret::new),
                        port: 45_892,
                        multicast_addr: IpAddr::V4(GROUP),
                        if_addr: [0; 4].into(),
                        broadcast_only: false,
                        socket: None,
                    }),
                    ..Facts::default()
                }),
                stores: None,
                others: Vec::new(),
            }],
            ..Survey::default()
        };
        let packet = Codec::new(&name, None).encode([0; 16]);
        let from = ([10, 0, 0, 1], 45_892).into();
        let none = Candidates::new([]);
        survey
            .heartbeats
            .note(&none, from, (GROUP, 45_892), &packet, Instant::now());
        survey
    }

    fn found(settings: Gossip, secret: Option<&str>) -> Option<String> {
        let finding = finding(&survey(settings, secret))?;
        Some(format!("{}; {}", finding.seen, finding.remedy))
    }

    /// The hint led clusters without ExESDB to the warning about lone stores.
    #[test]
    fn the_variables_are_those_of_exesdb_exactly_if_something_shows_it() {
        for signs in 0..8 {
            let mut survey = survey(Gossip::default(), Some("theirs"));
            survey.expects_exesdb = signs & 1 != 0;
            let mut other = survey.nodes[0].clone();
            if signs & 2 != 0 {
                other.node = "reg_gh@h".parse().unwrap();
                other.facts.as_mut().unwrap().applications = vec!["ex_esdb".to_owned()];
                survey.nodes.push(other.clone());
            }
            if signs & 4 != 0 {
                (other.node, other.facts) = ("ex_esdb@silent".parse().unwrap(), None);
                survey.nodes.push(other);
            }
            let remedy = finding(&survey).unwrap().remedy;
            let named = ["BEAMLINK_", "EX_ESDB_"].map(|prefix| remedy.matches(prefix).count());
            assert_eq!(named, if signs == 0 { [3, 0] } else { [0, 3] }, "{remedy}");
        }
    }

    #[test]
    fn the_address_or_the_secret_that_is_missing_is_named() {
        let there = || Gossip::default().multicast_addr(GROUP);
        assert_eq!(found(there(), None), None);
        let secret = GossipSecret::new("theirs");
        assert_eq!(found(there().secret(secret.clone()), Some("theirs")), None);
        let address = found(Gossip::default(), None).unwrap();
        assert!(
            address.contains("--multicast-addr 239.1.2.3") && !address.contains("secret"),
            "{address}"
        );
        let unknown = found(there(), Some("theirs")).unwrap();
        assert!(
            unknown.contains(&secret.to_string()) && unknown.contains("--secret-file"),
            "{unknown}"
        );
        assert!(!unknown.contains("theirs,"), "{unknown}");
        let plain = found(there().secret(secret), None).unwrap();
        assert!(plain.contains("they have no gossip secret"), "{plain}");
    }

    #[test]
    fn an_unheard_member_is_judged_only_by_its_process() {
        for origin in [Origin::Process, Origin::Application, Origin::Environment] {
            let mut survey = survey(Gossip::default(), None);
            survey.heartbeats = Default::default();
            let facts = survey.nodes[0].facts.as_mut().unwrap();
            facts.gossip.as_mut().unwrap().origin = origin;
            assert_eq!(finding(&survey).is_some(), origin == Origin::Process);
        }
    }
}
