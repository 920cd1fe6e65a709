//! Options for TLS that differ between nodes, or that break the connections of guests.

use super::majority::{differing, subject};
use crate::NodeName;
use crate::code::Code;
use crate::finding::Finding;
use crate::survey::{Survey, TlsRole, TlsUse};

pub(super) fn findings(survey: &Survey) -> Vec<Finding> {
    let uses = survey.services.iter();
    let uses: Vec<(&NodeName, &TlsUse)> = uses
        .filter_map(|(node, services)| Some((node, services.tls.as_ref().ok()?.as_ref()?)))
        .collect();
    let mut found = Vec::new();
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
        survey,
        values.collect(),
        |_| Code::TlsOptionsDiffer,
        "`verify`",
        String::clone,
    ));
    found.extend(old_version(&uses));
    found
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
                tls: Ok(Some(tls)),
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
        let (both, old) = ("tlsv1.3 tlsv1.2", "tlsv1.2");
        assert_eq!(found(&[(true, both), (true, both)]), [""; 0]);
        let one_of_three = [(true, both), (true, both), (false, both)];
        assert_eq!(found(&one_of_three), ["tls-options-differ n2@h"]);
        assert_eq!(
            found(&[(true, both), (true, old)]),
            ["old-tls-version n1@h"]
        );
    }
}
