//! What keeps the host on which the doctor runs from gossiping, or from being found.

use super::{cookies, gossip_address, host_names};
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::gossip::Gossip;
use crate::survey::host::{Epmd, Facts, GossipFacts, Question};

/// A clock before 2025 is wrong, because this code is younger.
const YEAR_2025: u64 = 1_735_689_600;

/// Returns what is wrong with this host.
pub(crate) fn findings(facts: &Facts, question: &Question<'_>) -> Vec<Finding> {
    let host = Subject::Host(facts.hostname.clone());
    let mut found: Vec<Finding> = cookies::of_host(question.cookies, &host)
        .into_iter()
        .collect();
    if let (Some(gossip), Some(gossip_facts)) = (question.gossip, &facts.gossip) {
        let addresses = facts.ipv4_addresses();
        found.extend(gossip_address::findings(gossip, &addresses, &host));
        found.extend(of_gossip(gossip, gossip_facts, &host));
    }
    found.extend(
        question
            .name
            .and_then(|name| host_names::of_own_name(facts, name)),
    );
    if let Epmd::Other { holders, error } = &facts.epmd {
        let finding = Finding::new(Code::EpmdAlien, host.clone(), error.clone());
        found.push(finding.evidence("held by", holders.join(", ")));
    }
    if facts.clock < YEAR_2025 {
        let seen = format!("its clock shows {} seconds since 1970", facts.clock);
        found.push(Finding::new(Code::ClockWrong, host, seen));
    }
    found
}

fn of_gossip(gossip: &Gossip, facts: &GossipFacts, host: &Subject) -> Vec<Finding> {
    let to = format!("{}:{}", gossip.multicast_addr, gossip.port);
    let mut found = Vec::new();
    if let Err(error) = &facts.route {
        let seen = format!("nothing can be sent to {to}: {error}");
        found.push(Finding::new(Code::GossipNoRoute, host.clone(), seen));
    }
    if let Some(error) = &facts.port_refused {
        let finding = Finding::new(Code::GossipPortTaken, host.clone(), error.clone());
        found.push(finding.evidence("held by", facts.port_holders.join(", ")));
    }
    for (interface, error) in &facts.not_joined {
        let seen = format!(
            "{} cannot be joined on {interface}: {error}",
            gossip.multicast_addr
        );
        let finding = Finding::new(Code::MulticastJoin, host.clone(), seen);
        found.push(finding.evidence("interface", interface));
    }
    if facts.echo == Some(false) && facts.not_joined.is_empty() {
        let seen = format!("it does not receive the datagrams that it sends to {to}");
        found.push(Finding::new(Code::OwnEchoLost, host.clone(), seen));
    }
    found
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    fn facts() -> Facts {
        Facts {
            interfaces: Vec::new(),
            memberships: Vec::new(),
            gossip: Some(GossipFacts {
                route: Ok(Ipv4Addr::new(172, 20, 0, 2)),
                not_joined: Vec::new(),
                port_refused: None,
                port_holders: vec!["beam.smp (pid 7)".to_owned()],
                echo: Some(true),
            }),
            hostname: "here".to_owned(),
            hostname_resolves: Vec::new(),
            name_resolves: None,
            cookies: Vec::new(),
            epmd: Epmd::None,
            clock: YEAR_2025,
        }
    }

    fn codes(change: impl FnOnce(&mut Facts)) -> Vec<&'static str> {
        let mut facts = facts();
        change(&mut facts);
        let gossip = Gossip::default();
        let name = "a@node0".parse().unwrap();
        let question = Question {
            gossip: Some(&gossip),
            name: Some(&name),
            cookies: &[],
            epmd_port: 4369,
        };
        let found = findings(&facts, &question);
        found.iter().map(|finding| finding.code.name()).collect()
    }

    fn became(facts: &mut Facts) -> &mut GossipFacts {
        facts.gossip.as_mut().unwrap()
    }

    #[test]
    fn a_healthy_host_yields_nothing_and_each_fault_its_own() {
        assert_eq!(codes(|_| ()), [""; 0]);
        assert_eq!(
            codes(|facts| became(facts).route = Err("unreachable".into())),
            ["gossip-no-route"]
        );
        assert_eq!(
            codes(|facts| became(facts).echo = Some(false)),
            ["own-echo-lost"]
        );
        assert_eq!(codes(|facts| became(facts).echo = None), [""; 0]);
        let refused = |facts: &mut Facts| became(facts).port_refused = Some("taken".into());
        assert_eq!(codes(refused), ["gossip-port-taken"]);
        let not_joined = |facts: &mut Facts| {
            became(facts)
                .not_joined
                .push((Ipv4Addr::LOCALHOST, "no".into()));
            became(facts).echo = Some(false);
        };
        assert_eq!(codes(not_joined), ["multicast-join"]);
        assert_eq!(codes(|facts| facts.clock = 0), ["clock-wrong"]);
        let alien = |facts: &mut Facts| {
            facts.epmd = Epmd::Other {
                holders: vec!["nginx (pid 9)".into()],
                error: "no EPMD".into(),
            };
        };
        assert_eq!(codes(alien), ["epmd-alien"]);
        let elsewhere = |facts: &mut Facts| facts.name_resolves = Some(vec![[10, 0, 0, 9].into()]);
        assert_eq!(codes(elsewhere), ["own-name-elsewhere"]);
        assert_eq!(
            codes(|facts| facts.name_resolves = Some(vec![])),
            ["own-name-elsewhere"]
        );
        assert_eq!(
            codes(|facts| facts.name_resolves = Some(vec![[127, 0, 1, 1].into()])),
            [""; 0]
        );
    }
}
