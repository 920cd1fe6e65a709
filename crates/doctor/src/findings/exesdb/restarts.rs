//! Adds precautions to the remedies that restart a node, if the cluster runs ExESDB. Such a node
//! deletes its replica when it stops, so restarts that overlap erase the store.

use std::collections::BTreeSet;

use crate::NodeName;
use crate::code::Code;
use crate::finding::Finding;
use crate::findings::majority::answered;
use crate::survey::Examined;

/// The findings whose remedy may take the restart of a member.
const RESTARTS: &[Code] = &[
    Code::NodeUnknown,
    Code::StalePort,
    Code::NodeFrozen,
    Code::PlainHeartbeats,
    Code::SecretDiffers,
    Code::AddressDiffers,
    Code::PortDiffers,
    Code::NotGossiping,
    Code::TicktimeDiffers,
    Code::StoreStopped,
    Code::MembersDiffer,
    Code::NoLeader,
    Code::SwarmSilent,
    Code::SwarmStuck,
    Code::TlsOptionsDiffer,
    Code::TlsOld,
    Code::KernelDiffers,
    Code::NearLimit,
];

pub(crate) fn add_precautions(found: &mut [Finding], all: &[Examined]) {
    let nodes = answered(all).filter(|(_, facts)| facts.runs("ex_esdb"));
    let mut members: BTreeSet<&NodeName> = nodes.map(|(node, _)| node).collect();
    if members.is_empty() {
        return;
    }
    let stores = all.iter().flat_map(|node| &node.stores);
    let stores = stores.flat_map(|stores| &stores.stores);
    members.extend(stores.flat_map(|store| store.members.iter().flatten()));
    // An ordinary export has only one side of a split store.
    let has_exports = |finding: &Finding| finding.evidence.iter().any(|it| it.0 == "export");
    let export = match found.iter().find(|finding| has_exports(finding)) {
        Some(split) => format!("first run the export commands of {}", split.code),
        None => "export first (`beamlink events export FILE`)".to_owned(),
    };
    let precautions = format!(
        ". An ExESDB node deletes its replica when it stops: {export}, and stop no other node \
         until `beamlink validate NODE --replicas {} --wait 120` succeeds",
        members.len()
    );
    for finding in found {
        if RESTARTS.contains(&finding.code) && !has_exports(finding) {
            finding.remedy.push_str(&precautions);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::finding::Subject;
    use crate::survey::{Facts, Reach};

    fn remedy(code: Code, applications: &[&str]) -> String {
        let node = |application: &&str| Examined {
            node: format!("{application}@h").parse().unwrap(),
            reach: Reach::default(),
            facts: Some(Facts {
                applications: vec![(*application).to_owned()],
                ..Facts::default()
            }),
            stores: None,
            others: Vec::new(),
        };
        let mut found = [Finding::new(code, Subject::Host("h".to_owned()), "seen")];
        add_precautions(
            &mut found,
            &applications.iter().map(node).collect::<Vec<_>>(),
        );
        found[0].remedy.clone()
    }

    #[test]
    fn each_restart_beside_exesdb_waits_for_the_members() {
        for code in Code::ALL {
            assert_eq!(remedy(*code, &["phoenix"]), code.remedy());
            let is_of_another = matches!(code, Code::MnesiaSplit | Code::ReckonSecretDiffers);
            let has_own_steps = *code == Code::SplitBrain;
            let restarts = code
                .remedy()
                .replace("a restart is not", "")
                .contains("restart");
            if restarts && !is_of_another && !has_own_steps {
                let remedy = remedy(*code, &["ex_esdb", "ex_esdb_gater"]);
                assert!(remedy.contains("--replicas 1 "), "{code}: {remedy}");
            }
        }
    }
}
