//! Adds the steps for a start to each remedy that lets an ExESDB node or replica join its store.
//!
//! Such a node acknowledges appends to an empty store, which it then deletes. A survivor may also
//! give up its own store for that empty one.

use std::collections::{BTreeMap, BTreeSet};

use super::faults::{merges, only_starts_members};
use super::foreign::is_foreign;
use super::members;
use super::restarts::{self, Lone};
use super::version;
use crate::NodeName;
use crate::finding::{Finding, Subject, UNREACHED};
use crate::remedy::{Role, Steps, joins, passive};
use crate::survey::{Examined, Services};

const REASON: &str = "An ExESDB node loses appends while it joins its store, ";

/// Adds the advice to each remedy in `found` that lets a node join which may hold an ExESDB store.
/// Call it only if the cluster runs ExESDB, and after `restarts::add_advice`. The replicas `lone`
/// get steps of their own from `precautions.rs`.
pub(super) fn add_advice(
    found: &mut [Finding],
    all: &[Examined],
    lone: &[Lone<'_>],
    services: &BTreeMap<NodeName, Services>,
) {
    let mut stores = members::expected(all, services);
    stores.retain(|store, _| !is_foreign(store, services));
    let members = BTreeSet::from_iter(stores.values().flat_map(|store| &store.all).copied());
    let may_hold = |node: &NodeName| members.contains(node) || may_hold_store(node, all, services);
    // If no member of a store runs, let each finding about one lead to the steps. The name of a
    // stopped container does not resolve, and that finding would only advise to repair DNS.
    let silent = stores.values().filter(|store| store.running.is_empty());
    let silent = Vec::from_iter(silent.flat_map(|store| &store.all));
    for finding in found.iter_mut() {
        let is_of_member = silent.iter().any(|node| fits_stopped_node(finding, node));
        if is_of_member && !finding.plan().steps.lets_join() {
            // The step has no text. Its effect makes the remedy count as one that starts a node.
            finding.append(joins(""));
        }
    }
    let starting = |finding: &Finding| match finding.plan().steps.has(Role::OtherNodes) {
        true => Vec::new(),
        false => finding.subject.nodes().to_vec(),
    };
    let needs_advice = |finding: &Finding| {
        let nodes = starting(finding);
        finding.plan().steps.lets_join() && (nodes.is_empty() || nodes.iter().any(may_hold))
    };
    if !found.iter().any(needs_advice) {
        return;
    }
    let joining = found.iter().filter(|finding| needs_advice(finding));
    let joining = Vec::from_iter(joining.flat_map(starting).filter(may_hold));
    let mut procedure = Vec::new();
    let rest = if found.iter().any(merges) {
        passive("so start none until the split store is repaired")
    } else if !restarts::is_needed_beside(lone, all, services) {
        passive("so stop the writes and save the events first, by the steps for the only member")
    } else {
        if version::finding(services).is_none() {
            procedure = restarts::procedure(&joining, all, lone, services);
        }
        match procedure.is_empty() {
            true => passive(
                "so stop the writes before you start one, as docs/guides/operate-exesdb.md says",
            ),
            false => {
                passive(
                    "so make room or repair the host first. When the node is ready, stop the \
                     writes and let it join only by ",
                ) + passive("these steps").role(Role::JoinReference)
            }
        }
    };
    let warning = passive(REASON) + rest;
    for finding in found.iter_mut().filter(|finding| needs_advice(finding)) {
        let is_only_start = only_starts_members(finding);
        finding.revise(|remedy| {
            let advice = &mut remedy.restart;
            // Keep a warning about restarts, because the remedy may need one instead of a start.
            let warnings = [warning.clone(), advice.warning.clone()].into_iter();
            advice.warning = Steps::sentences(warnings.filter(|steps| !steps.is_empty()));
            advice.precedes_start = true;
            if !procedure.is_empty() {
                advice.procedure = procedure.clone();
                advice.replaces_start = is_only_start;
            }
        });
    }
}

/// Returns whether `finding` says that `node` or its host cannot be reached, as after a stop.
fn fits_stopped_node(finding: &Finding, node: &NodeName) -> bool {
    UNREACHED.contains(&finding.code)
        && match &finding.subject {
            Subject::Host(host) => host == node.host(),
            subject => subject.nodes().contains(node),
        }
}

/// Returns whether the node `name` may hold an ExESDB store. One that has not answered may, unless
/// it has the name of ExESDB's gateway.
fn may_hold_store(
    name: &NodeName,
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> bool {
    let node = all.iter().find(|node| node.node == *name);
    match node {
        Some(node) if !node.is_silent() => node.has_exesdb(services),
        _ => !name.name().starts_with("ex_esdb_gater"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::exesdb::fix_command;
    use crate::code::Code;
    use crate::findings::stores::tests::cluster;
    use crate::findings::{Context, add_precautions};

    /// Returns the `beamlink` commands of the steps for `code` and `node`, without that word.
    fn commands(views: &str, code: Code, node: &str) -> Vec<String> {
        let survey = cluster(views);
        let mut found = [Finding::new(code, Subject::Node(node.parse().unwrap()), "")];
        let context = Context::default();
        add_precautions(&mut found, &survey.nodes, &survey.services, context);
        let steps = Steps::sentences(found[0].plan().restart.procedure.clone()).to_string();
        let spans = steps.split('`');
        let commands = spans.filter_map(|span| span.strip_prefix("beamlink "));
        Vec::from_iter(commands.map(str::to_owned))
    }

    /// Starting a member once lost the appends that it took before it had joined.
    #[test]
    fn each_remedy_that_lets_a_node_join_exports_each_replica_and_ends_with_a_comparison() {
        let export = |node| {
            format!(
                "events export saved/s/{node}.events --store s --node {node} --replica \
                 --allow-incomplete --force"
            )
        };
        for code in [
            Code::MemberDown,
            Code::NoQuorum,
            Code::NodeUnknown,
            Code::EpmdDown,
            Code::StoreStopped,
            Code::DiskFull,
            Code::SwarmStuck,
        ] {
            let expected = [
                &export("a@h"),
                &export("b@h"),
                "validate a@h --replicas 4 --wait 120",
                &fix_command(&"a@h".parse().unwrap()).replace("beamlink ", ""),
                "events compare saved/s/* --store s --node a@h",
                "events restore saved/s/* --store s --node a@h",
                "events import saved/s/* --store s --node a@h --keep-both",
            ];
            assert_eq!(
                commands("a:abcd:a b:abcd:a", code, "c@h"),
                expected,
                "{code}"
            );
            let first = "To do: with ExESDB, stop the writes first";
            assert!(code.explanation().contains(first), "{code}");
        }
    }

    #[test]
    fn a_split_store_gets_no_steps_for_a_start() {
        let found = crate::findings(&cluster("a:abd:a b:abd:a c:c:c"));
        let down = found
            .iter()
            .find(|finding| finding.code == Code::MemberDown);
        let remedy = &down.unwrap().remedy;
        assert!(
            remedy.ends_with("start none until the split store is repaired"),
            "{remedy}"
        );
    }

    #[test]
    fn only_a_node_that_may_hold_a_store_stops_the_writes() {
        let of = |node| commands("a:ab:a b:ab:a", Code::NodeUnknown, node);
        assert_eq!(of("ex_esdb_gater@h"), [""; 0]);
        assert_eq!(of("c@h")[2], "validate a@h --replicas N --wait 120");
        assert_eq!(commands("a:ab:a", Code::NodeFrozen, "b@h"), [""; 0]);
    }
}
