//! Options for TLS that differ between nodes, or that break the connections of guests.

use std::collections::BTreeMap;

use super::majority::{differing, subject};
use super::tls::code_of;
use crate::NodeName;
use crate::code::Code;
use crate::finding::Finding;
use crate::survey::{Survey, TlsRole, TlsUse};
use crate::tls::TlsError;

pub(super) fn findings(survey: &Survey) -> Vec<Finding> {
    let uses = survey.services.iter();
    let uses: Vec<(&NodeName, &TlsUse)> = uses
        .filter_map(|(node, services)| Some((node, services.tls.as_ref()?)))
        .collect();
    let mut found: Vec<Finding> = no_common_version(&uses).into_iter().collect();
    let verify = |role: &TlsRole| {
        if role.verifies {
            "verify_peer"
        } else {
            "verify_none"
        }
    };
    let values = uses.iter().map(|(node, tls)| {
        let (server, client) = (verify(&tls.server), verify(&tls.client));
        (
            (*node).clone(),
            format!("{server} as server, {client} as client"),
        )
    });
    found.extend(differing(
        values.collect(),
        |_| Code::TlsOptionsDiffer,
        "`verify`",
        String::clone,
    ));
    found.extend(old_version(&uses));
    found
}

/// Finds the nodes that cannot connect to most others, because they allow other versions.
fn no_common_version(uses: &[(&NodeName, &TlsUse)]) -> Option<Finding> {
    let mut counts: BTreeMap<&NodeName, usize> = BTreeMap::new();
    for (dialler, client) in uses {
        for (dialled, server) in uses.iter().filter(|(node, _)| node != dialler) {
            let allowed = &server.server.versions;
            let mut versions = client.client.versions.iter();
            if !versions.any(|version| allowed.contains(version)) {
                *counts.entry(dialler).or_default() += 1;
                *counts.entry(dialled).or_default() += 1;
            }
        }
    }
    let most = counts.values().max().copied()?;
    let odd = counts.into_iter().filter(|(_, count)| *count == most);
    let odd: Vec<NodeName> = odd.map(|(node, _)| node.clone()).collect();
    let seen = match odd.as_slice() {
        [_] => "it allows no version of TLS that others allow",
        _ => "these nodes allow no version of TLS that others allow",
    };
    let mut finding = Finding::new(code_of(&TlsError::Version)?, subject(odd), seen);
    for (node, tls) in uses {
        finding = finding.evidence(node.as_str(), tls.server.versions.join(" "));
    }
    Some(finding)
}

/// Finds nodes without TLS 1.3. It is one finding for all of them.
fn old_version(uses: &[(&NodeName, &TlsUse)]) -> Option<Finding> {
    let is_new = |role: &TlsRole| role.versions.iter().any(|version| version == "tlsv1.3");
    let old = uses
        .iter()
        .filter(|(_, tls)| !is_new(&tls.server) || !is_new(&tls.client));
    let old: Vec<NodeName> = old.map(|(node, _)| (*node).clone()).collect();
    let seen = match old.len() {
        0 => return None,
        1 => "it allows TLS 1.2 only".to_owned(),
        many => format!("{many} nodes allow TLS 1.2 only"),
    };
    Some(Finding::new(Code::TlsOld, subject(old), seen))
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;
    use crate::survey::Services;

    /// Nodes whose roles both have these options.
    fn found(uses: &[(bool, &str)]) -> Vec<String> {
        let mut survey = Survey::default();
        for (at, (verifies, versions)) in uses.iter().enumerate() {
            let role = TlsRole {
                verifies: *verifies,
                versions: versions.split(' ').map(str::to_owned).collect(),
                ..TlsRole::default()
            };
            let tls = TlsUse {
                clock: SystemTime::UNIX_EPOCH,
                asked: SystemTime::UNIX_EPOCH,
                release: 29,
                server: role.clone(),
                client: role,
            };
            let services = Services {
                tls: Some(tls),
                ..Services::default()
            };
            let node = format!("n{at}@h").parse().unwrap();
            survey.services.insert(node, services);
        }
        let shown = |finding: &Finding| format!("{} {}", finding.code, finding.subject);
        findings(&survey).iter().map(shown).collect()
    }

    #[test]
    fn options_that_differ_or_are_old() {
        let (both, old, new) = ("tlsv1.3 tlsv1.2", "tlsv1.2", "tlsv1.3");
        assert_eq!(found(&[(true, both), (true, both)]), [""; 0]);
        let one_of_three = [(true, both), (true, both), (false, both)];
        assert_eq!(found(&one_of_three), ["tls-options-differ n2@h"]);
        assert_eq!(
            found(&[(true, both), (true, old)]),
            ["old-tls-version n1@h"]
        );
        let apart = [(true, new), (true, old), (true, new)];
        assert_eq!(
            found(&apart),
            ["no-common-tls-version n1@h", "old-tls-version n1@h"]
        );
    }
}
