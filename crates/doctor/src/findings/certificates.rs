//! Certificates that others refuse, or will refuse soon.
//!
//! The nodes judge each other's certificates themselves, each by its own options and OTP release.
//! Only the dates in the future are checked here.

use std::time::Duration;

use super::alerts::{cause, summary};
use super::reach::failed_handshake;
use super::tls::code_of;
use crate::NodeName;
use crate::code::Code;
use crate::dist::HandshakeError;
use crate::finding::{Finding, Subject};
use crate::remedy::{connects, passive, restarts};
use crate::survey::{Obstacle, Probe, ProbeOutcome, Survey, TlsUse};
use crate::tls::{CertificateFault, TlsError};

/// A certificate that ends within this time is reported.
const SOON: Duration = Duration::from_secs(30 * 24 * 3600);
/// Clocks that differ by less are not reported.
const TOLERANCE: Duration = Duration::from_secs(60);

pub(super) fn findings(survey: &Survey) -> Vec<Finding> {
    let uses = survey.services.iter();
    let uses: Vec<(&NodeName, &TlsUse)> = uses
        .filter_map(|(node, services)| Some((node, services.tls.as_ref().ok()?.as_ref()?)))
        .collect();
    let mut found = of_probes(survey);
    for (owner, own) in &uses {
        let others = uses.iter().filter(|(node, _)| node != owner);
        let others: Vec<&TlsUse> = others.map(|(_, tls)| *tls).collect();
        found.extend(expires_soon(owner, own, &others));
        found.extend(wrong_clock(owner, own));
        let subject = Subject::Node((*owner).clone());
        if found.iter().all(|known| known.subject != subject) {
            found.extend(without_alternative_names(owner, own, &others));
        }
    }
    let by_visit = of_visits(survey, &found);
    found.extend(by_visit);
    found
}

fn tls_of<'a>(survey: &'a Survey, node: &NodeName) -> Option<&'a TlsUse> {
    survey.services.get(node)?.tls.as_ref().ok()?.as_ref()
}

/// Returns one finding for each node and each reason for which others refuse it.
fn of_probes(survey: &Survey) -> Vec<Finding> {
    let mut probes: Vec<&Probe> = survey.probes.iter().collect();
    probes.sort_by_key(|probe| probe.is_connected);
    let mut found: Vec<Finding> = Vec::new();
    for finding in probes
        .into_iter()
        .filter_map(|probe| of_probe(survey, probe))
    {
        let is_same =
            |known: &&mut Finding| (known.code, &known.subject) == (finding.code, &finding.subject);
        let Some(known) = found.iter_mut().find(is_same) else {
            found.push(finding);
            continue;
        };
        for pair in finding.evidence {
            if pair.0 == REFUSED_BY && !known.evidence.contains(&pair) {
                known.evidence.push(pair);
            }
        }
    }
    // For the errors in `mutual`, keep only the findings about the nodes that are refused most
    // often. A node with another authority or TLS version is refused by all others, but it also
    // refuses them, so each healthy node would get a finding too.
    let count = |it: &Finding| {
        it.evidence
            .iter()
            .filter(|(name, _)| name == REFUSED_BY)
            .count()
    };
    let mutual = [
        TlsError::Refused(CertificateFault::UnknownAuthority),
        TlsError::Version,
    ];
    for code in mutual.iter().filter_map(code_of) {
        let most = found.iter().filter(|it| it.code == code).map(count).max();
        found.retain(|it| it.code != code || Some(count(it)) == most);
    }
    found
}

const REFUSED_BY: &str = "refused by";

fn of_probe(survey: &Survey, probe: &Probe) -> Option<Finding> {
    let (from, to) = (tls_of(survey, &probe.from), tls_of(survey, &probe.to));
    let error = cause(probe, from, to)?;
    let ((owner, own), (by, theirs)) = match error {
        TlsError::Certificate(_) => (
            (&probe.to, to.map(|it| &it.server)),
            (&probe.from, from.map(|it| &it.client)),
        ),
        _ => (
            (&probe.from, from.map(|it| &it.client)),
            (&probe.to, to.map(|it| &it.server)),
        ),
    };
    let file = own.and_then(|own| own.certfile.as_deref());
    let refuses = if probe.is_connected {
        "would refuse"
    } else {
        "refuses"
    };
    let seen = match &error {
        TlsError::Certificate(fault) | TlsError::Refused(fault) => {
            let place = file.map_or_else(String::new, |file| format!(", {file}"));
            format!("{by} {refuses} the certificate of {owner}{place}: {fault}")
        }
        TlsError::NeedsCertificate => {
            format!("{by} {refuses} {owner}, which has no certificate for connecting to others")
        }
        error => format!("{owner} cannot dial {by}: {error}"),
    };
    let code = code_of(&error).unwrap_or_else(failed_handshake);
    let mut finding = Finding::new(code, Subject::Node(owner.clone()), seen);
    if let Some(file) = file {
        finding = finding.evidence("certfile", file);
    }
    if let Some(file) = theirs.and_then(|theirs| theirs.cacertfile.as_ref()) {
        finding = finding.evidence("cacertfile", format!("{file} on {by}"));
    }
    if let ProbeOutcome::Tls { alert, description } = &probe.outcome {
        finding = finding.evidence("OTP", description);
        // OTP logs nothing about such an option, so the default remedy would not help.
        if alert == "options" {
            finding = finding.advise(restarts(
                "correct the client options in its -ssl_dist_optfile or -ssl_dist_opt, for its \
                 next start",
            ));
        }
    }
    finding = with_remedy(finding, &error, from.map(|from| from.release));
    finding = finding.evidence(REFUSED_BY, by);
    if probe.is_connected {
        finding =
            finding.means("the two are connected, but a new connection in this direction fails");
        // Lower the finding to a hint, unless the certificate has expired or the doctor could not
        // reach the dialled node. With an expired certificate, the two nodes have connected while
        // it was valid, and can never connect again.
        let is_expired = code_of(&TlsError::Refused(CertificateFault::Expired(None))) == Some(code);
        let mut unreached = survey.nodes.iter().filter(|it| it.stopped().is_some());
        if !is_expired && !unreached.any(|it| it.node == probe.to) {
            finding = finding.hint();
        }
    }
    Some(finding)
}

/// Adds a remedy for this very certificate. `release` is that of the node that has refused it.
fn with_remedy(finding: Finding, error: &TlsError, release: Option<u32>) -> Finding {
    let (TlsError::Certificate(fault) | TlsError::Refused(fault)) = error else {
        return finding;
    };
    let (host, names) = match fault {
        CertificateFault::OtherHost { wanted, names } => (wanted, &names[..]),
        CertificateFault::NoHost { wanted } => (wanted, &[][..]),
        CertificateFault::SelfSigned => {
            return finding.advise(restarts(
                "create a certificate authority, sign each node's certificate with it, and set it \
                 as cacertfile on all nodes",
            ));
        }
        _ => return finding,
    };
    // If the host is an IP address, advise listing it both as `DNS:` and as `IP:`, because OTP
    // releases differ in which form they accept.
    let is_address = host.parse::<std::net::IpAddr>().is_ok();
    let address = if is_address {
        format!(",IP:{host}")
    } else {
        String::new()
    };
    let mut remedy = format!("issue a certificate with subjectAltName=DNS:{host}{address}");
    let wildcard = host
        .split_once('.')
        .map(|(_, domain)| format!("*.{domain}"));
    if wildcard.is_some_and(|wildcard| names.contains(&wildcard)) {
        remedy.push_str(
            " or make OTP accept wildcards with this client option on all nodes: \
             {customize_hostname_check, [{match_fun, \
             public_key:pkix_verify_hostname_match_fun(https)}]}",
        );
    } else if release.is_some_and(|release| release >= 26) {
        remedy.push_str(
            " or accept any host that the authority has signed, with this client option on all \
             nodes: {server_name_indication, disable}",
        );
    }
    finding.advise(connects(remedy))
}

/// Finds a certificate that others verify, and that expires soon.
fn expires_soon(owner: &NodeName, own: &TlsUse, others: &[&TlsUse]) -> Option<Finding> {
    let roles = [
        (&own.server, others.iter().find(|it| it.client.verifies)),
        (&own.client, others.iter().find(|it| it.server.verifies)),
    ];
    roles.into_iter().find_map(|(role, checker)| {
        let (end, now) = (summary(role)?.not_after, checker?.clock);
        let left = end.duration_since(now).ok().filter(|left| *left < SOON)?;
        let file = role.certfile.as_deref().unwrap_or("its certificate");
        let days = left.as_secs() / (24 * 3600);
        let seen = format!("{file} or its authority expires in {days} days");
        let finding = Finding::new(Code::CertificateExpires, Subject::Node(owner.clone()), seen);
        Some(finding.evidence("in 30 days", CertificateFault::Expired(Some(end))))
    })
}

/// Finds a certificate without subjectAltName whose host other nodes check. Older OTP releases
/// accept its common name instead, but current ones do not.
fn without_alternative_names(
    owner: &NodeName,
    own: &TlsUse,
    others: &[&TlsUse],
) -> Option<Finding> {
    let checks = |it: &&TlsUse| it.client.verifies && it.client.checks_host;
    if summary(&own.server)?.alternative_names.is_some() || !others.iter().any(checks) {
        return None;
    }
    let wanted = owner.host().to_owned();
    let error = TlsError::Certificate(CertificateFault::NoHost { wanted });
    let file = own.server.certfile.as_deref().unwrap_or("its certificate");
    let seen = format!("{file} names no host in subjectAltName");
    let finding = Finding::new(code_of(&error)?, Subject::Node(owner.clone()), seen).means(
        "older releases accept its common name instead, but OTP 29 and security updates of 26 to \
         28 do not: the node cannot be dialled after an upgrade",
    );
    Some(with_remedy(finding, &error, None).hint())
}

/// Finds a clock because of which a node refuses good certificates, or accepts bad ones.
fn wrong_clock(node: &NodeName, tls: &TlsUse) -> Option<Finding> {
    let (apart, word) = match tls.clock.duration_since(tls.asked) {
        Ok(ahead) => (ahead, "ahead of"),
        Err(behind) => (behind.duration(), "behind"),
    };
    if apart <= TOLERANCE || !(tls.client.verifies || tls.server.verifies) {
        return None;
    }
    let seen = format!("its clock is {} s {word} ours", apart.as_secs());
    let code = code_of(&TlsError::Certificate(CertificateFault::NotYetValid(None)))?;
    let finding = Finding::new(code, Subject::Node(node.clone()), seen)
        .means("it checks certificates against the wrong time, unless this host's clock is wrong")
        .advise(connects("set the clocks, or enable NTP (timedatectl)"));
    Some(finding.hint())
}

/// Says which certificates were refused when we visited the nodes, unless the nodes themselves have said more.
fn of_visits(survey: &Survey, known: &[Finding]) -> Vec<Finding> {
    let mut found: Vec<Finding> = Vec::new();
    for node in &survey.nodes {
        let Some((_, Obstacle::Handshake(HandshakeError::NoTls(error)))) = node.stopped() else {
            continue;
        };
        let Some(code) = code_of(error) else {
            continue;
        };
        let name = &node.node;
        let (subject, seen) = match error {
            TlsError::Certificate(fault) => {
                let tls = survey
                    .services
                    .get(name)
                    .and_then(|own| own.tls.as_ref().ok()?.as_ref());
                let file = tls.and_then(|tls| tls.server.certfile.as_deref());
                let place = file.map_or_else(String::new, |file| format!(", {file}"));
                let seen =
                    format!("this command refuses the certificate of {name}{place}: {fault}");
                (Subject::Node(name.clone()), seen)
            }
            TlsError::Refused(fault) => {
                let seen = format!("{name} refuses the certificate of this command: {fault}");
                (Subject::Host("here".to_owned()), seen)
            }
            TlsError::NeedsCertificate => {
                let seen = format!("{name} requires a certificate, and this command has none");
                (Subject::Host("here".to_owned()), seen)
            }
            _ => continue,
        };
        let is_known = |known: &Finding| known.code == code && known.subject == subject;
        if known.iter().any(is_known) {
            continue;
        }
        match found.iter_mut().find(|finding| is_known(finding)) {
            Some(finding) => finding.evidence.push(("node".to_owned(), name.to_string())),
            None => {
                let mut finding = Finding::new(code, subject, seen).evidence("node", name);
                finding = with_remedy(finding, error, None);
                if matches!(finding.subject, Subject::Host(_)) {
                    finding = for_this_command(finding, error);
                } else if is_accepted(survey, name) {
                    finding = only_here(finding, error);
                }
                found.push(finding);
            }
        }
    }
    found
}

/// The nodes refuse the certificate of this command, which may well be their own.
fn for_this_command(finding: Finding, error: &TlsError) -> Finding {
    let give = "give this command a certificate that the cluster accepts: --tls-cert and \
                --tls-key, or --tls-optfile with the file that -ssl_dist_optfile names on a node";
    let usual = finding.plan().steps.clone();
    let remedy = match error {
        TlsError::NeedsCertificate => passive(format!("{give}. If it has that file: ")) + usual,
        _ => {
            passive("if the nodes use this certificate, ")
                + usual
                + passive(format!(". Otherwise {give}"))
        }
    };
    finding.advise(remedy)
}

/// Returns whether another node has completed a handshake of TLS with `node`.
fn is_accepted(survey: &Survey, node: &NodeName) -> bool {
    let mut probes = survey.probes.iter();
    probes.any(|probe| probe.to == *node && probe.outcome == ProbeOutcome::Passed)
}

/// Only this command refuses a certificate.
fn only_here(finding: Finding, error: &TlsError) -> Finding {
    if matches!(
        error,
        TlsError::Certificate(CertificateFault::Unverifiable { .. })
    ) {
        return finding;
    }
    let remedy = passive("give this command the same TLS options as the nodes, or ")
        + finding.plan().steps.clone();
    let means = "other nodes accept it, so only this command could not examine the node";
    finding.means(means).advise(remedy).hint()
}

#[cfg(test)]
mod tests;
