//! Certificates that others refuse, or will refuse soon.
//!
//! Each certificate is checked as the other nodes would: with their authorities, and at the time of their clocks. A node that
//! refuses us, or that we refuse, could not be asked for its certificate, unless another node is connected to it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::tls::code_of;
use crate::NodeName;
use crate::code::Code;
use crate::dist::HandshakeError;
use crate::finding::{Finding, Subject};
use crate::survey::{Obstacle, Survey, TlsRole, TlsUse};
use crate::tls::{Authorities, CertificateFault, Role, TlsError};

/// A certificate that ends within this time is reported.
const SOON: Duration = Duration::from_secs(30 * 24 * 3600);
/// Clocks that differ by less are not reported.
const TOLERANCE: Duration = Duration::from_secs(60);
/// The first release whose clients ignore the common name of a certificate.
const WITHOUT_COMMON_NAME: u32 = 29;

/// A certificate that nodes refuse, with the reason.
struct Refused<'a> {
    owner: &'a NodeName,
    own: &'a TlsRole,
    error: TlsError,
    by: Vec<&'a NodeName>,
    /// The file with the authorities of the first one that refuses it.
    cacertfile: Option<&'a str>,
    /// Whether it is refused only after an upgrade.
    is_later: bool,
}

pub(super) fn findings(survey: &Survey) -> Vec<Finding> {
    let uses = survey.services.iter();
    let uses: Vec<(&NodeName, &TlsUse)> = uses
        .filter_map(|(node, services)| Some((node, services.tls.as_ref()?)))
        .collect();
    let mut known = Known::default();
    let mut refused = Vec::new();
    let mut found = Vec::new();
    for (at, (owner, _)) in uses.iter().enumerate() {
        for role in [Role::Server, Role::Client] {
            refused.extend(known.refused(at, role, &uses));
        }
        found.extend(known.expires_soon(at, &uses));
        found.extend(wrong_clock(owner, uses[at].1));
    }
    found.extend(without_mirrored(refused).iter().map(Refused::finding));
    let by_visit = of_visits(survey, &found);
    found.extend(by_visit);
    found
}

/// The authorities of all nodes. Most have the same ones.
#[derive(Default)]
struct Known<'a>(BTreeMap<&'a [Vec<u8>], Option<Authorities>>);

impl<'a> Known<'a> {
    /// Checks the certificate of a node as `checker` does, at the time of its clock and `later`.
    fn check(
        &mut self,
        (owner, own): (&NodeName, &TlsRole),
        role: Role,
        checker: &'a TlsUse,
        later: Duration,
    ) -> Result<(), CertificateFault> {
        let theirs = checker.towards(role);
        let authorities = self.0.entry(&theirs.authorities);
        let authorities = authorities.or_insert_with(|| Authorities::new(&theirs.authorities));
        let host = theirs.checks_host.then(|| owner.host());
        match authorities {
            Some(authorities) => authorities.check(&own.chain, role, host, checker.clock + later),
            None => Ok(()),
        }
    }

    /// Finds the nodes that refuse the certificate that a node has for this role.
    fn refused(
        &mut self,
        at: usize,
        role: Role,
        uses: &[(&'a NodeName, &'a TlsUse)],
    ) -> Option<Refused<'a>> {
        let (owner, own) = (uses[at].0, uses[at].1.of(role));
        let mut refused: Option<Refused<'a>> = None;
        for (node, checker) in uses.iter().filter(|(node, _)| *node != owner) {
            let theirs = checker.towards(role);
            if !theirs.verifies {
                continue;
            }
            let error = if own.is_without {
                let is_needed = role == Role::Client && theirs.requires;
                is_needed.then_some(TlsError::NoCertificate)
            } else {
                let checked = self.check((owner, own), role, checker, Duration::ZERO);
                checked.err().map(TlsError::Certificate)
            };
            let Some(error) = error.filter(|error| code_of(error).is_some()) else {
                continue;
            };
            let is_by_name = matches!(
                error,
                TlsError::Certificate(CertificateFault::NoHost { .. })
            );
            let is_later = is_by_name && checker.release < WITHOUT_COMMON_NAME;
            match &mut refused {
                // A node that refuses it now says more than one that will.
                Some(known) if !known.is_later || is_later => known.by.push(node),
                _ => {
                    refused = Some(Refused {
                        owner,
                        own,
                        error,
                        by: vec![node],
                        cacertfile: theirs.cacertfile.as_deref(),
                        is_later,
                    });
                }
            }
        }
        refused
    }

    /// Finds a certificate that others accept now, and will refuse soon.
    fn expires_soon(&mut self, at: usize, uses: &[(&'a NodeName, &'a TlsUse)]) -> Option<Finding> {
        let (owner, tls) = uses[at];
        let others = uses.iter().filter(|(node, _)| *node != owner);
        for (_, checker) in others {
            for role in [Role::Server, Role::Client] {
                let own = tls.of(role);
                if !checker.towards(role).verifies
                    || self
                        .check((owner, own), role, checker, Duration::ZERO)
                        .is_err()
                {
                    continue;
                }
                let soon = self.check((owner, own), role, checker, SOON);
                if let Err(fault @ CertificateFault::Expired(Some(end))) = soon {
                    let left = end.duration_since(checker.clock).unwrap_or_default();
                    let days = left.as_secs() / (24 * 3600);
                    let file = own.certfile.as_deref().unwrap_or("its certificate");
                    let seen = format!("{file} expires in {days} days");
                    let finding =
                        Finding::new(Code::CertificateExpires, Subject::Node(owner.clone()), seen);
                    return Some(finding.evidence("in 30 days", fault));
                }
            }
        }
        None
    }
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
        .means("it checks certificates at a wrong time, unless our clock is the wrong one")
        .remedy("set the clocks, or let NTP set them (timedatectl)");
    Some(finding.hint())
}

/// Leaves out what follows from another one: a node with another authority refuses the certificates of all others, too.
fn without_mirrored(all: Vec<Refused<'_>>) -> Vec<Refused<'_>> {
    let is_authority = |refused: &Refused<'_>| {
        matches!(
            refused.error,
            TlsError::Certificate(CertificateFault::UnknownAuthority)
        )
    };
    let weight: BTreeMap<&NodeName, usize> = all
        .iter()
        .filter(|refused| is_authority(refused))
        .map(|refused| (refused.owner, refused.by.len()))
        .collect();
    let is_mirrored = |refused: &Refused<'_>| {
        let own = (refused.by.len(), refused.owner);
        let explains = |by: &&NodeName| {
            weight
                .get(by)
                .is_some_and(|count| *count > own.0 || (*count == own.0 && *by < own.1))
        };
        is_authority(refused) && refused.by.iter().all(explains)
    };
    let mirrored: Vec<bool> = all.iter().map(is_mirrored).collect();
    let mut left: Vec<Refused<'_>> = Vec::new();
    for (refused, is_mirrored) in all.into_iter().zip(mirrored) {
        let is_known = |known: &Refused<'_>| {
            (known.owner, &known.own.certfile) == (refused.owner, &refused.own.certfile)
                && code_of(&known.error) == code_of(&refused.error)
        };
        if !is_mirrored && !left.iter().any(is_known) {
            left.push(refused);
        }
    }
    left
}

impl Refused<'_> {
    fn finding(&self) -> Finding {
        let owner = self.owner;
        let (first, others) = (self.by[0], self.by.len() - 1);
        let by = match others {
            0 => format!("{first} refuses"),
            _ => format!("{first} and {others} more refuse"),
        };
        let file = self.own.certfile.as_deref();
        let place = file.map_or_else(String::new, |file| format!(", {file}"));
        let seen = match &self.error {
            TlsError::Certificate(fault) => {
                format!("{by} the certificate of {owner}{place}: {fault}")
            }
            _ => format!("{by} {owner}, which has no certificate for connecting to others"),
        };
        // `code_of` knows all errors that come here.
        let code = code_of(&self.error).unwrap_or(Code::CertificateExpires);
        let mut finding = Finding::new(code, Subject::Node(owner.clone()), seen);
        if let Some(file) = file {
            finding = finding.evidence("certfile", file);
        }
        if let Some(file) = self.cacertfile {
            finding = finding.evidence("cacertfile", format!("{file} on {first}"));
        }
        for node in &self.by {
            finding = finding.evidence("refused by", node);
        }
        if self.is_later {
            let means = "these nodes accept its common name instead, and OTP 29 does not: the node cannot be reached after an upgrade";
            return finding.means(means).hint();
        }
        finding
    }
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
                let tls = survey.services.get(name).and_then(|own| own.tls.as_ref());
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
                if matches!(finding.subject, Subject::Host(_)) {
                    finding = finding.remedy(
                        "give this command a certificate that the cluster accepts: --tls-cert and --tls-key, or --tls-optfile \
                         with the file that -ssl_dist_optfile names on a node",
                    );
                }
                found.push(finding);
            }
        }
    }
    found
}

#[cfg(test)]
mod tests;
