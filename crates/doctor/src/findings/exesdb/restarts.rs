//! Adds precautions to the remedies that may cost an ExESDB node its replica.
//!
//! No remedy restarts such a node, but some settings take effect only at its next start. A node
//! deletes its replica when it stops, so restarts that overlap erase the store. A node that is
//! alone in its store also deletes it when it gets connected to another one.

use std::collections::{BTreeMap, BTreeSet};

use beamlink_wire::shell::quoted;

use super::{commands, version};
use crate::NodeName;
use crate::code::Code;
use crate::finding::Finding;
use crate::findings::majority::answered;
use crate::severity::Severity;
use crate::survey::{Examined, Services};

/// The findings whose remedy changes how a node is started.
const AT_NEXT_START: &[Code] = &[
    Code::NameForm,
    Code::HostResolvesElsewhere,
    Code::StrategyMalformed,
    Code::StrategyNotRunning,
    Code::StrategyWrongNames,
    Code::StrategyNeverRetries,
    Code::NodeAlone,
    Code::GossipBlocked,
    Code::SameNameTwice,
    Code::TlsOnly,
    Code::PlainOnly,
    Code::CookieMismatch,
    Code::PlainHeartbeats,
    Code::SecretDiffers,
    Code::AddressDiffers,
    Code::PortDiffers,
    Code::NotGossiping,
    Code::TlsOptionsDiffer,
    Code::TlsOld,
    Code::KernelDiffers,
    Code::NearLimit,
    Code::HiddenMember,
];

pub(crate) fn add_precautions(
    found: &mut [Finding],
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) {
    let nodes = answered(all).filter(|(_, facts)| facts.runs("ex_esdb"));
    let mut members: BTreeSet<&NodeName> = nodes.map(|(node, _)| node).collect();
    let Some(node) = members.first().copied() else {
        return;
    };
    members.extend(all.iter().flat_map(Examined::store_members));
    let has_exports = |finding: &Finding| finding.evidence.iter().any(|it| it.0 == "export");
    let split = found.iter().find(|it| has_exports(it)).map(|it| it.code);
    let before_restart = match version::finding(services) {
        Some(_) => "and beamlink cannot export the store of this version".to_owned(),
        None => format!(
            "so export first (`beamlink events export FILE --node {}`), and stop no other node \
             until `{}` succeeds",
            quoted(node.as_str()),
            commands::wait(node, members.len())
        ),
    };
    for finding in found.iter_mut().filter(|it| !has_exports(it)) {
        // An ordinary export has only one side of a split store.
        if let Some(split) = split.filter(|_| finding.severity == Severity::Fault) {
            finding.remedy += &format!(
                ". First run the export commands of {split}: a node deletes its replica when it \
                 stops, or when it is alone in its store and gets connected"
            );
        } else if AT_NEXT_START.contains(&finding.code) {
            finding.remedy +=
                &format!(". An ExESDB node deletes its replica when it stops, {before_restart}");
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
            &BTreeMap::new(),
        );
        found[0].remedy.clone()
    }

    #[test]
    fn no_remedy_restarts_a_node_of_exesdb() {
        let of_others = [Code::MnesiaSplit, Code::ReckonSecretDiffers];
        for code in Code::ALL.iter().filter(|code| !of_others.contains(code)) {
            let harmless = ["restart is not", "restart no ", "restart EPMD"];
            let remedy = harmless
                .iter()
                .fold(code.remedy().to_owned(), |it, words| it.replace(words, ""));
            assert!(!remedy.contains("restart"), "{code}: {remedy}");
        }
    }

    #[test]
    fn a_setting_for_the_next_start_comes_with_precautions_beside_exesdb() {
        for code in Code::ALL {
            assert_eq!(remedy(*code, &["phoenix"]), code.remedy());
            if code.remedy().contains("next start") && *code != Code::TicktimeDiffers {
                let remedy = remedy(*code, &["ex_esdb", "ex_esdb_gater"]);
                assert!(remedy.contains("--replicas 1 "), "{code}: {remedy}");
            }
        }
    }
}
