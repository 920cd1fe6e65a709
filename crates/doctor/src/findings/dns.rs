//! What keeps nodes from finding each other by a DNS name.

use std::collections::BTreeMap;

use super::majority::subject;
use super::names::if_new_form;
use super::strategies::HEADLESS;
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::remedy::{connects, restarts};
use crate::survey::{DnsAnswers, DnsHost};

pub(crate) fn findings(answers: &DnsAnswers) -> Vec<Finding> {
    if answers.hosts.is_empty() {
        return vec![no_address(answers)];
    }
    let expected = basename(answers);
    let of_host = |host| of_host(host, expected, answers);
    // Skip the IPv6 addresses if nodes were found only at IPv4 addresses, and the other way round.
    // Most nodes listen on one address family, although their hosts have both.
    let has_node = |is_ipv6| {
        let mut hosts = answers.hosts.iter();
        hosts.any(|host| host.address.is_ipv6() == is_ipv6 && host.full_name.is_some())
    };
    let is_used =
        |host: &&DnsHost| has_node(host.address.is_ipv6()) || !has_node(host.address.is_ipv4());
    let found = answers.hosts.iter().filter(is_used).filter_map(of_host);
    let found = found.chain(families(answers));
    found
        .map(|finding| finding.evidence("DNS name", &answers.query))
        .collect()
}

/// Compares what is at an address with what the others look for there.
fn of_host(host: &DnsHost, expected: Option<&str>, answers: &DnsAnswers) -> Option<Finding> {
    if let Some(name) = expected
        && host.names.iter().any(|known| known == name)
    {
        return other_host(host, name, answers).or_else(|| ipv4_only(host, answers));
    }
    let members: Vec<&str> = host.members().map(String::as_str).collect();
    let (code, seen) = if let (Some(expected), [_, ..]) = (expected, &members[..]) {
        let seen = format!("its node is called {}, not {expected}", members.join(", "));
        (Code::DnsBasename, seen)
    } else if !host.names.is_empty() {
        let seen = format!("it runs only {}", host.names.join(", "));
        (Code::DnsGuest, seen)
    } else if host.is_here {
        let seen = "it is this host, which runs no node".to_owned();
        (Code::DnsGuest, seen)
    } else {
        let unknown = || "its EPMD lists no nodes".to_owned();
        (
            Code::DnsNoNode,
            host.problem.clone().unwrap_or_else(unknown),
        )
    };
    let finding = Finding::new(code, Subject::address(host.address), seen);
    if code == Code::DnsNoNode && answers.addresses == 1 && host.problem.is_some() {
        return Some(finding.advise(connects(format!("{HEADLESS}. Otherwise ")) + code.steps()));
    }
    Some(finding)
}

fn no_address(answers: &DnsAnswers) -> Finding {
    let subject = Subject::Host(answers.query.clone());
    let finding = match &answers.problem {
        Some(problem) => Finding::new(Code::DnsUnanswered, subject, problem),
        None => Finding::new(
            Code::DnsEmpty,
            subject,
            "the name servers returned no address",
        ),
    };
    let with_name = |finding: Finding, name| finding.evidence("asked for", name);
    answers.tried.iter().fold(finding, with_name)
}

/// Returns the basename that was given, or the one that most addresses have.
fn basename(answers: &DnsAnswers) -> Option<&str> {
    if let Some(basename) = &answers.basename {
        return Some(basename);
    }
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for name in answers.hosts.iter().flat_map(DnsHost::members) {
        *counts.entry(name).or_default() += 1;
    }
    let most = counts.into_iter().max_by_key(|(_, count)| *count);
    most.map(|(name, _)| name)
}

/// The node has the right basename, and may have something else than the address behind the `@`.
fn other_host(host: &DnsHost, name: &str, answers: &DnsAnswers) -> Option<Finding> {
    let full_name = host.full_name.as_deref()?;
    let (own_name, own_host) = full_name.split_once('@')?;
    // Do not report a node whose name contains any of the addresses that DNS has returned. A host
    // may be listed with two addresses, and its node's name can contain only one.
    let is_listed = answers
        .hosts
        .iter()
        .any(|other| other.address.to_string() == own_host);
    // Report a node only for the first address at which it was found, because it can have only one
    // of them in its name.
    let first = answers
        .hosts
        .iter()
        .find(|other| other.full_name == host.full_name)?;
    if own_name != name || is_listed || first.address != host.address {
        return None;
    }
    let seen = format!(
        "its node is called {full_name}, not {name}@{}",
        host.address
    );
    let address = host.address;
    let flags = if address.is_ipv6() {
        " ERL_AFLAGS='-proto_dist inet6_tcp'"
    } else {
        ""
    };
    let form = String::from_iter(full_name.parse().map(|old| if_new_form(&old, true)));
    let finding = Finding::new(Code::DnsHostForm, Subject::address(address), seen);
    Some(finding.advise(restarts(format!(
        "start it with that name, in rel/env.sh.eex: export RELEASE_DISTRIBUTION=name \
         RELEASE_NODE={name}@{address}{flags}{form}"
    ))))
}

/// Finds a node that refuses connections at its IPv6 address, while DNS has no other.
fn ipv4_only(host: &DnsHost, answers: &DnsAnswers) -> Option<Finding> {
    let is_closed = |host: &DnsHost| host.address.is_ipv6() && host.full_name.is_none();
    if !host.is_closed || !answers.hosts.iter().all(is_closed) {
        return None;
    }
    let seen = "DNS has only IPv6 addresses, and the node does not listen at this one";
    let finding = Finding::new(Code::DnsFamilies, Subject::address(host.address), seen);
    Some(finding.means("without -proto_dist inet6_tcp, a node uses IPv4 only"))
}

/// Compares the addresses in the names of the nodes.
fn families(answers: &DnsAnswers) -> Option<Finding> {
    let named = answers.hosts.iter().filter_map(|host| {
        let name: NodeName = host.full_name.as_ref()?.parse().ok()?;
        (name.host() == host.address.to_string()).then_some((host.address, name))
    });
    let (ipv6, ipv4): (Vec<_>, Vec<_>) = named.partition(|(address, _)| address.is_ipv6());
    if ipv4.is_empty() || ipv6.is_empty() {
        return None;
    }
    let (few, many, kinds) = if ipv6.len() <= ipv4.len() {
        (ipv6, ipv4, ["IPv6", "IPv4"])
    } else {
        (ipv4, ipv6, ["IPv4", "IPv6"])
    };
    let [kind, other] = kinds;
    let seen = format!(
        "the name has an {kind} address, but {other} is used by {} other nodes",
        many.len()
    );
    let nodes = few.into_iter().map(|(_, name)| name).collect();
    Some(Finding::new(Code::DnsFamilies, subject(nodes), seen))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A host with the names that its EPMD knows, and what its node calls itself.
    fn host(address: &str, names: &[&str], full_name: &str) -> DnsHost {
        DnsHost {
            address: address.parse().unwrap(),
            is_here: false,
            names: names.iter().map(|name| (*name).to_owned()).collect(),
            problem: None,
            is_closed: false,
            full_name: Some(full_name.to_owned()).filter(|name| !name.is_empty()),
        }
    }

    fn answers(hosts: &[DnsHost], basename: Option<&str>) -> DnsAnswers {
        DnsAnswers {
            query: "app".to_owned(),
            basename: basename.map(str::to_owned),
            tried: vec!["app.lan".to_owned(), "app".to_owned()],
            problem: None,
            addresses: hosts.len(),
            hosts: hosts.to_vec(),
        }
    }

    fn shown(answers: &DnsAnswers) -> Vec<String> {
        let found = findings(answers);
        let line =
            |finding: &Finding| format!("{} {}: {}", finding.code, finding.subject, finding.seen);
        found.iter().map(line).collect()
    }

    fn healthy() -> Vec<DnsHost> {
        vec![
            host("10.0.0.7", &["app"], "app@10.0.0.7"),
            host("10.0.0.8", &["app", "other"], "app@10.0.0.8"),
            // It was not reached.
            host("10.0.0.9", &["app"], ""),
        ]
    }

    #[test]
    fn a_healthy_cluster() {
        for basename in [None, Some("app")] {
            assert_eq!(shown(&answers(&healthy(), basename)), [""; 0]);
        }
        // Each of these hosts has two addresses.
        let mut dual = healthy();
        dual.push(host("fd00::7", &["app"], "app@10.0.0.7"));
        assert_eq!(shown(&answers(&dual, None)), [""; 0]);
        // No EPMD listens at the second address.
        dual[3] = host("fd00::7", &[], "");
        assert_eq!(shown(&answers(&dual, None)), [""; 0]);
    }

    #[test]
    fn no_addresses() {
        let mut none = answers(&[], None);
        assert_eq!(
            shown(&none),
            ["dns-no-address host app: the name servers returned no address"]
        );
        let asked = findings(&none)[0].evidence.clone();
        let asked: Vec<&str> = asked.iter().map(|(_, name)| name.as_str()).collect();
        assert_eq!(asked, ["app.lan", "app"]);
        assert_eq!(none.to_string(), "app: no address at app.lan, app");
        none.problem = Some("app: name server 10.0.0.1 answered SERVFAIL".to_owned());
        let expected = "dns-unanswered host app: app: name server 10.0.0.1 answered SERVFAIL";
        assert_eq!(shown(&none), [expected]);
    }

    #[test]
    fn an_address_without_the_expected_node() {
        let mut hosts = healthy();
        hosts.push(host("10.0.0.10", &[], ""));
        hosts.push(host("10.0.0.11", &["shop"], "shop@10.0.0.11"));
        let expected = [
            "dns-no-node host 10.0.0.10: its EPMD lists no nodes",
            "dns-basename-differs host 10.0.0.11: its node is called shop, not app",
        ];
        assert_eq!(shown(&answers(&hosts, None)), expected);
        assert_eq!(shown(&answers(&hosts[4..], Some("app"))), expected[1..]);
        assert_eq!(shown(&answers(&hosts[4..], None)), [""; 0]);

        hosts[3].is_here = true;
        hosts[4].names = vec!["zz_maint_beamlink".to_owned()];
        let expected = [
            "guest-behind-dns-name host 10.0.0.10: it is this host, which runs no node",
            "guest-behind-dns-name host 10.0.0.11: it runs only zz_maint_beamlink",
        ];
        assert_eq!(shown(&answers(&hosts, None)), expected);
        let lines = "app: 4 addresses at app\n  10.0.0.7: app\n  10.0.0.8: app, other\n  \
            10.0.0.9: app\n  10.0.0.10: its EPMD lists no nodes (this host)";
        assert_eq!(answers(&hosts[..4], None).to_string(), lines);
    }

    #[test]
    fn a_host_name_instead_of_an_address() {
        let mut hosts = healthy();
        hosts[1].full_name = Some("app@web-1".to_owned());
        let expected =
            "dns-host-differs host 10.0.0.8: its node is called app@web-1, not app@10.0.0.8";
        assert!(
            findings(&answers(&hosts, None))[0]
                .remedy
                .contains("Stored data")
        );
        assert_eq!(shown(&answers(&hosts, None)), [expected]);
    }

    #[test]
    fn ipv6_among_ipv4() {
        let mut hosts = healthy();
        hosts.push(host("fd00::7", &["app"], "app@fd00::7"));
        let expected = "dns-ipv4-and-ipv6 app@fd00::7: the name has an IPv6 address, but IPv4 is \
            used by 2 other nodes";
        assert_eq!(shown(&answers(&hosts, None)), [expected]);
        assert_eq!(shown(&answers(&hosts[3..], None)), [""; 0]);
    }
}
