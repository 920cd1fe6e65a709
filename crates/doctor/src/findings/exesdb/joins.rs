//! Adds the steps for a start to each remedy that lets an ExESDB node or replica join its store.
//!
//! Such a node acknowledges appends to an empty store, which it then deletes. A survivor may also
//! give up its own store for that empty one. So the steps are those of a restart, with two
//! differences: the exports work without a quorum, and the nodes are fixed once more before the
//! writers return, which can otherwise erase the store. `docs/guides/operate-exesdb.md` has the
//! same for a crashed member.

use std::collections::{BTreeMap, BTreeSet};

use super::commands::{self, Backup, Count};
use super::faults::merges;
use super::foreign::is_foreign;
use super::members;
use super::restarts::{self, Lone, Source};
use super::stalls::has_writing_majority;
use super::stores::judgements;
use super::version;
use crate::NodeName;
use crate::cluster::exesdb::store::{Judgement, StoreFault};
use crate::cluster::exesdb::{FIX, fix_command};
use crate::finding::{Finding, nodes};
use crate::remedy::{Restart, Role, Steps, passive};
use crate::survey::{Examined, Services};

const REASON: &str = "An ExESDB node loses appends while it joins its store, ";

/// The words that follow [`REASON`] if the report cannot print the steps itself.
const BY_THE_MANUAL: &str = "so stop the writes before you start one, and wait 35 s if no member \
    runs, as docs/guides/operate-exesdb.md says for a crashed member";

/// Adds the advice to each remedy in `found` that lets a node join which may hold an ExESDB store.
/// Call it only if the cluster runs ExESDB, and after `restarts::add_advice`. The replicas `lone`
/// get steps of their own from `precautions.rs`.
pub(super) fn add_advice(
    found: &mut [Finding],
    all: &[Examined],
    lone: &[Lone<'_>],
    services: &BTreeMap<NodeName, Services>,
) {
    let mut stores = members::of_stores(all, services);
    stores.retain(|store, _| !is_foreign(store, services));
    let members = BTreeSet::from_iter(stores.values().flat_map(|store| &store.all));
    let is_member = |name: &String| members.iter().any(|member| member.as_str() == name);
    let needs_advice = |finding: &Finding| {
        let about = nodes(finding);
        let may_hold = |name| is_member(name) || may_hold_store(name, all, services);
        finding.plan().steps.lets_join() && (about.is_empty() || about.iter().any(may_hold))
    };
    let sources = restarts::sources(all, lone, services);
    let has_others = sources.iter().any(|source| source.may_have_events);
    if !found.iter().any(needs_advice) || !lone.is_empty() && !has_others {
        return;
    }
    // A node that is not a member makes the number of replicas uncertain.
    let joining = found.iter().filter(|finding| needs_advice(finding));
    let is_counted = joining.flat_map(nodes).all(|name| is_member(&name));
    let mut advice = Restart::default();
    let rest = if found.iter().any(merges) {
        passive("so start none until the split store is repaired")
    } else if sources.is_empty() || version::finding(services).is_some() {
        passive(BY_THE_MANUAL)
    } else {
        advice.procedure = procedure(&sources, is_counted, all, services);
        passive(
            "so make room or repair the host first. When the node is ready, stop the writes and \
             let it join only by ",
        ) + passive("these steps").role(Role::JoinReference)
    };
    advice.warning = passive(REASON) + rest;
    for finding in found.iter_mut().filter(|finding| needs_advice(finding)) {
        finding.revise(|remedy| match remedy.restart.warning.is_empty() {
            true => remedy.restart = advice.clone(),
            // This remedy already has the steps for a restart, and can hold only one list of
            // steps. So refer to the manual for the start.
            false => {
                let manual = passive(format!("{REASON}{BY_THE_MANUAL}"));
                remedy.restart.warning = Steps::sentences([remedy.restart.warning.clone(), manual]);
            }
        });
    }
}

/// Returns whether the node `name` may hold an ExESDB store. One that has not answered may, unless
/// it has the name of a guest or of ExESDB's gateway.
fn may_hold_store(name: &str, all: &[Examined], services: &BTreeMap<NodeName, Services>) -> bool {
    let node = all.iter().find(|node| node.node.as_str() == name);
    match node {
        Some(node) if !node.is_silent() => node.has_exesdb(services),
        _ => !name.starts_with("ex_esdb_gater"),
    }
}

/// Returns the five steps. `is_counted` says whether the stores will keep their members.
fn procedure(
    sources: &[Source<'_>],
    is_counted: bool,
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<Steps> {
    let (judgements, stores) = (judgements(all, services), members::of_stores(all, services));
    let is_whole = |store: &str| judgements.get(store).is_some_and(can_be_exported);
    let mut export = restarts::new_directory();
    for Source { store, node, .. } in sources {
        let commands = match is_whole(store) {
            true => vec![Backup::of(store, node).export],
            false => {
                let running = stores.get(store).into_iter();
                let running = running.flat_map(|members| &members.running);
                Vec::from_iter(running.map(|node| Backup::export_replica(store, node)))
            }
        };
        for command in commands {
            export = export.text(". Run ").command(command);
        }
    }
    let nodes = || sources.iter().map(|source| source.node);
    let wait = match is_counted || sources.len() > 1 {
        true => members::wait(nodes(), all, services),
        false => passive("")
            .command(commands::wait(nodes(), Count::Unknown))
            .text(" succeeds, where N is the number of nodes with the store"),
    };
    let start = passive(format!(
        "Start each node that is down with `{FIX}`, 3 s apart. If the node runs, use the \
         finding's repair instead; then run the doctor again, and use any new command that it \
         prints. Wait until "
    )) + wait.text(
        ". If that fails, keep the writes off, and follow the doctor, also into a rescue. If it \
         prints these steps again, take only step 4",
    );
    // Fix the nodes again even if all running ones have the fix, because the new one may lack it.
    let again = nodes()
        .take(1)
        .map(|node| passive("Take step 1 again, now with ").command(fix_command(node)));
    vec![
        restarts::fix(all, services),
        restarts::stop_writes(),
        export.text(". Go on only after success"),
        start,
        Steps::sentences(again.chain([restarts::finish(sources, is_whole, all, services)])),
    ]
}

/// Returns whether an ordinary export of `store` would succeed.
fn can_be_exported(store: &Judgement) -> bool {
    let is_split = |fault| matches!(fault, &StoreFault::Split(_) | &StoreFault::Outside(_));
    store.leader().is_some() && has_writing_majority(store) && !store.faults.iter().any(is_split)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::code::Code;
    use crate::finding::Subject;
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
    fn the_nodes_are_fixed_again_between_the_wait_and_the_writes() {
        for code in [
            Code::MemberDown,
            Code::NoQuorum,
            Code::NodeUnknown,
            Code::StoreStopped,
            Code::DiskFull,
            Code::SwarmStuck,
        ] {
            let expected = [
                "events export before-restart/s.events --store s --node a@h",
                "validate a@h --replicas 3 --wait 120",
                &fix_command(&"a@h".parse().unwrap()).replace("beamlink ", ""),
                "events restore before-restart/s.events --store s --node a@h",
            ];
            assert_eq!(commands("a:abc:a b:abc:a", code, "c@h"), expected, "{code}");
            let first = "To do: with ExESDB, stop the writes first";
            assert!(code.explanation().contains(first), "{code}");
        }
    }

    #[test]
    fn without_a_quorum_each_running_replica_is_exported() {
        let export = |node| {
            format!(
                "events export before-restart/s.events-{node} --store s --node {node} --replica \
                 --allow-incomplete"
            )
        };
        let commands = commands("a:abcd:a b:abcd:a", Code::NoQuorum, "c@h");
        assert_eq!(commands[..2], ["a@h", "b@h"].map(export));
        let import = "events import before-restart/s.events* --store s --node a@h --keep-both";
        assert_eq!(commands.last().unwrap(), import);
    }

    #[test]
    fn only_a_node_that_may_hold_a_store_stops_the_writes() {
        let of = |node| commands("a:ab:a b:ab:a", Code::NodeUnknown, node);
        assert_eq!(of("ex_esdb_gater@h"), [""; 0]);
        assert_eq!(of("c@h")[1], "validate a@h --replicas N --wait 120");
        assert_eq!(commands("a:ab:a", Code::NodeFrozen, "b@h"), [""; 0]);
    }
}
