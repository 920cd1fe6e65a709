//! Adds the procedure for restarts to each remedy that needs one of a running ExESDB node.
//!
//! These remedies change a setting that takes effect only at the node's next start. A node deletes
//! its replica when it stops, so a restart can erase the store. A node that boots also acknowledges
//! appends, and then deletes them. `docs/guides/operate-exesdb.md` has the same steps.

use std::collections::BTreeMap;

use super::commands::{Backup, RESTART_DIRECTORY};
use super::faults::has_exports;
use super::foreign::{is_foreign, is_of_foreign_store};
use super::stores::{has_unknown_replicas, judgements, nonempty_replicas};
use super::version::{self, CANNOT_EXPORT};
use super::{cluster_monitor, members};
use crate::NodeName;
use crate::cluster::exesdb::FIX;
use crate::cluster::exesdb::store::StoreFault::{NoQuorum, Outside, Split, Stalled};
use crate::cluster::exesdb::store::{Judgement, listed};
use crate::code::Code;
use crate::finding::Finding;
use crate::remedy::{Restart, Role, Steps, passive};
use crate::survey::{Examined, Services};

/// A node with a lone replica, and the id of its store if that is known.
pub(super) type Lone<'a> = (&'a NodeName, Option<&'a str>);

/// Adds the advice on restarts to each remedy in `found` that needs one. The replicas `lone` get
/// steps of their own from `precautions.rs`.
pub(super) fn add_advice(
    found: &mut [Finding],
    all: &[Examined],
    lone: &[Lone<'_>],
    services: &BTreeMap<NodeName, Services>,
) {
    let needs_restart = |finding: &Finding| finding.plan().needs_restart();
    if !found.iter().any(needs_restart) {
        return;
    }
    let Some(advice) = advice(found, all, lone, services) else {
        return;
    };
    for finding in found.iter_mut().filter(|finding| needs_restart(finding)) {
        finding.revise(|remedy| remedy.restart = advice.clone());
    }
}

/// A store, and the node from which to export it.
pub(super) struct Source<'a> {
    pub(super) store: &'a str,
    pub(super) node: &'a NodeName,
    pub(super) may_have_events: bool,
}

/// Returns a source for each ExESDB store that has a replica besides those in `lone`.
pub(super) fn sources<'a>(
    all: &'a [Examined],
    lone: &[Lone<'_>],
    services: &'a BTreeMap<NodeName, Services>,
) -> Vec<Source<'a>> {
    let mut sources = Vec::new();
    for (store, members) in members::of_stores(all, services) {
        let is_source = |node: &&Examined| {
            members.running.contains(&node.node) && !lone.contains(&(&node.node, Some(store)))
        };
        let streams = |node: &Examined| services.get(&node.node)?.streams.get(store).copied();
        let may_have_events = |node: &Examined| match services.get(&node.node) {
            Some(services) if services.replicas.get(store).is_some() => {
                nonempty_replicas(node, services).any(|replica| replica.id.as_str() == store)
            }
            _ => true,
        };
        // Prefer a node that is known to have events, and then one that may have some.
        let nodes = all.iter().filter(is_source);
        let best = nodes.min_by_key(|node| (streams(node) <= Some(0), !may_have_events(node)));
        let best = best.filter(|_| !is_foreign(store, services));
        sources.extend(best.map(|node| Source {
            store,
            node: &node.node,
            may_have_events: may_have_events(node),
        }));
    }
    sources
}

/// Returns the warning and the steps, or `None` if no examined node has a replica that needs them.
fn advice(
    found: &[Finding],
    all: &[Examined],
    lone: &[Lone<'_>],
    services: &BTreeMap<NodeName, Services>,
) -> Option<Restart> {
    let nodes = Vec::from_iter(all.iter().filter(|node| node.has_exesdb(services)));
    let is_unknown = |node: &&&Examined| {
        let services = services.get(&node.node);
        services.is_none_or(|services| has_unknown_replicas(node, services))
            && !lone.contains(&(&node.node, None))
    };
    let unknown = Vec::from_iter(
        nodes
            .iter()
            .filter(is_unknown)
            .map(|node| node.node.clone()),
    );
    let sources = sources(all, lone, services);
    // Beside the steps for a lone node, give advice only if another replica may have events,
    // because those steps do not save them.
    let has_others = !unknown.is_empty() || sources.iter().any(|source| source.may_have_events);
    if nodes.is_empty() || !lone.is_empty() && !has_others {
        return None;
    }
    let reason = passive("An ExESDB node deletes its replica when it stops, ");
    let stores = exesdb_stores(all, services);
    let (advice, procedure) = match obstacle(found, &stores, services) {
        Some(obstacle) => (obstacle, Vec::new()),
        None if sources.is_empty() => (
            passive("so restart one only as docs/guides/operate-exesdb.md says"),
            Vec::new(),
        ),
        None => (
            passive("so restart one only by ") + passive("these steps").role(Role::Reference),
            procedure(&sources, &unknown, &stores, all, services),
        ),
    };
    Some(Restart {
        warning: reason + advice,
        procedure,
    })
}

/// Returns the state of each store that is not foreign.
fn exesdb_stores(all: &[Examined], services: &BTreeMap<NodeName, Services>) -> Vec<Judgement> {
    let mut stores = judgements(all, services);
    stores.retain(|store, _| !is_foreign(store, services));
    stores.into_values().collect()
}

/// Returns the second half of the warning if the procedure cannot work, because an ordinary export
/// would fail or save only one side.
fn obstacle(
    found: &[Finding],
    stores: &[Judgement],
    services: &BTreeMap<NodeName, Services>,
) -> Option<Steps> {
    if version::finding(services).is_some() {
        return Some(passive(format!("and {CANNOT_EXPORT}")));
    }
    // Look at the faults of the stores, not only at the findings. A report about a partition has no
    // separate finding `no-quorum`.
    let faults = || stores.iter().flat_map(|store| &store.faults);
    let is_split = |fault| matches!(fault, &Split(_) | &Outside(_));
    let is_rescue = |finding: &Finding| {
        finding.code == Code::SplitBrain && !is_of_foreign_store(finding) || has_exports(finding)
    };
    let condition = if faults().any(is_split) || found.iter().any(is_rescue) {
        "the split store is repaired"
    } else if faults().any(|fault| matches!(fault, NoQuorum { .. })) {
        "the store has a quorum again"
    } else {
        return None;
    };
    Some(passive(format!("so restart no node until {condition}")).role(Role::NoRestart))
}

/// Returns the five steps. The nodes `unknown` have not said which stores they run.
fn procedure(
    sources: &[Source<'_>],
    unknown: &[NodeName],
    stores: &[Judgement],
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<Steps> {
    let mut export = new_directory();
    for source in sources {
        let command = Backup::of(source.store, source.node).export;
        export = export.text(". Run ").command(command);
    }
    if !unknown.is_empty() {
        let nodes = listed(unknown);
        export = export.text(format!(". Do the same for any other store on {nodes}"));
    }
    // While a member is down, stopped, stalled or cut off, even one restart can cost the quorum.
    let lacks_member = |store: &Judgement| {
        let main = store.sides.first();
        main.is_some_and(|side| side.nodes.len() < store.members().len())
            || store.faults.iter().any(|fault| matches!(fault, Stalled(_)))
    };
    let begin = match stores.iter().any(lacks_member) {
        true => "Stop no working member until all members work. Then restart",
        false => "Restart",
    };
    let wait = members::wait(sources.iter().map(|source| source.node), all, services);
    let restart = passive(format!(
        "{begin} one node at a time, with `{FIX}`. After each, wait until "
    )) + wait
        .text(". For a new cookie or gossip secret, see section 6 of docs/EXESDB.md");
    vec![
        fix(all, services),
        stop_writes(),
        export.text(". Go on only after success"),
        restart,
        finish(sources, |_| true, all, services),
    ]
}

/// Returns step 1.
pub(super) fn fix(all: &[Examined], services: &BTreeMap<NodeName, Services>) -> Steps {
    match cluster_monitor::fix_commands(all, services) {
        Some(commands) => passive("Fix the running nodes with ") + commands,
        None => passive("The running nodes need no fix for ExESDB's defect"),
    }
}

/// Returns step 2.
pub(super) fn stop_writes() -> Steps {
    passive(
        "Stop all writes, also beamlink's, and keep them off until step 5. Wait 10 s for those \
         that are under way. Stop no node or application that contains ExESDB. Section 6 of \
         docs/EXESDB.md says how",
    )
}

/// Returns the beginning of step 3.
pub(super) fn new_directory() -> Steps {
    passive(format!(
        "Create a new directory with `mkdir {RESTART_DIRECTORY}`"
    ))
}

/// Returns step 5. `is_whole` says whether step 3 has exported a store, and not its replicas.
/// Exports of replicas are imported, because a restore could replace a stream with the history of a
/// replica that lags.
pub(super) fn finish(
    sources: &[Source<'_>],
    is_whole: impl Fn(&str) -> bool,
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Steps {
    let stores = members::of_stores(all, services);
    let commands = sources.iter().map(|source| {
        let backup = Backup::of(source.store, source.node);
        let members = stores.get(source.store).map(|members| members.all.len());
        passive("Run ").command(match (is_whole(source.store), members) {
            (true, Some(1)) => backup.restore + " --alone",
            (true, _) => backup.restore,
            (false, _) => backup.import,
        })
    });
    Steps::sentences(commands).text(". Then start the writes, and move the directory away")
}

#[cfg(test)]
mod tests;
