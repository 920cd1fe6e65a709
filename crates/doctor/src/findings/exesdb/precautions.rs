//! Adds precautions to the remedies that may cost an ExESDB node its replica.
//!
//! A node deletes its replica when it stops, and `restarts.rs` warns of that. A node that is alone
//! in its store also deletes it when it meets another one. Almost any remedy can cause that, also
//! for a node that the doctor has not seen. So each report that fails warns of it, and the state of
//! the examined stores decides only which steps follow.
//!
//! A *precaution* is the advice to save the events before following a remedy. A *lone* replica is
//! that of a node which is the only member of its store.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::commands::{self, Count};
use super::faults::has_exports;
use super::restarts::Lone;
use super::stores::{has_unknown_replicas, nonempty_replicas};
use super::version::{self, CANNOT_EXPORT};
use super::{cluster_monitor, joins, members, restarts};
use crate::NodeName;
use crate::cluster::exesdb::{FIX, fix_command};
use crate::code::Code;
use crate::finding::Finding;
use crate::findings::majority::answered;
use crate::remedy::{Effect, Role, Steps, passive};
use crate::severity::Severity;
use crate::survey::{Examined, Facts, KnownStore, Services};

/// The warning that precedes the remedies of a failing report. It is omitted if no remedy starts or
/// connects a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Warning {
    /// The cluster runs ExESDB.
    LoneNodes,
    /// No named node has answered, so the doctor cannot know whether it runs ExESDB.
    IfExEsdb,
}

impl Warning {
    /// Returns the sentences, which follow the word "first".
    pub(crate) fn sentences(self) -> Vec<Steps> {
        let sentences: &[&str] = match self {
            Warning::LoneNodes => &[
                "save the events of each ExESDB node that runs alone, also one that is not \
                 shown here",
                "It deletes them when it stops or meets another node",
                "Run the doctor on its host (docs/BACKUP.md)",
                "If it is down, copy its data directory before you start it",
                "A node loses appends while it boots, so start one only by the steps in \
                 docs/guides/operate-exesdb.md",
            ],
            Warning::IfExEsdb => &[
                "save the events of each node that has not answered if it runs ExESDB \
                 (docs/BACKUP.md), and start it only by the steps in \
                 docs/guides/operate-exesdb.md: it can lose events when it stops, boots or meets \
                 another node",
            ],
        };
        let step = |sentence: &&str| match self {
            Warning::LoneNodes => passive(*sentence),
            Warning::IfExEsdb => passive(*sentence).role(Role::IfExEsdb),
        };
        Vec::from_iter(sentences.iter().map(step))
    }

    /// Returns the text of [`Warning::LoneNodes`], the only warning of a report without findings.
    pub(crate) fn of_empty_report() -> &'static str {
        static TEXT: LazyLock<String> =
            LazyLock::new(|| format!("first {}", Steps::sentences(Warning::LoneNodes.sentences())));
        &TEXT
    }
}

/// The facts that decide whether a report gets the [`Warning`], besides its findings and the
/// examined nodes.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Context {
    /// Whether the cluster seems to run ExESDB even if no examined node does. Either the settings
    /// say so, or the guest has failed to connect to a node whose name begins with `ex_esdb`.
    pub(crate) expects_exesdb: bool,
    /// Whether the doctor could not examine what it was asked to. The report then fails even if it
    /// has no fault.
    pub(crate) could_not_look: bool,
    /// Whether the user has named nodes, and none of them has answered.
    pub(crate) named_are_silent: bool,
}

impl Context {
    /// Returns the warning to save the events first, if the cluster may run ExESDB and the report
    /// with the findings `found` fails.
    pub(crate) fn warning(self, found: &[Finding], all: &[Examined]) -> Option<Warning> {
        let has_fault = found
            .iter()
            .any(|finding| finding.severity == Severity::Fault);
        let is_exesdb = self.expects_exesdb || all.iter().any(shows_exesdb);
        let warning = match is_exesdb {
            true => Some(Warning::LoneNodes),
            false => (self.named_are_silent && !found.is_empty()).then_some(Warning::IfExEsdb),
        };
        warning.filter(|_| has_fault || self.could_not_look)
    }
}

/// Returns whether nodes were `named`, and none of them has answered, not even under another name.
pub(crate) fn are_silent(named: &[NodeName], all: &[Examined]) -> bool {
    let aliases = all.iter().filter(|node| named.contains(&node.node));
    let real_names = Vec::from_iter(aliases.filter_map(Examined::real_name));
    let is_named = |node: &NodeName| named.contains(node) || real_names.contains(node);
    !named.is_empty() && !answered(all).any(|(node, _)| is_named(node))
}

/// Adds the advice on saving ExESDB's events to the remedies in `found`, which must be the complete
/// findings about the nodes `all`.
pub(crate) fn add_precautions(
    found: &mut [Finding],
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
    context: Context,
) {
    let warning = context.warning(found, all);
    let mut lone = Vec::from_iter(all.iter().flat_map(|node| lone_replicas(node, services)));
    // Leave out the replicas for which a finding already has an export command. The rescue of a
    // split store begins with its own exports.
    lone.retain(|(node, store)| {
        let export = store.map(|store| commands::save(store, node));
        let mut steps = found.iter().flat_map(|finding| &finding.plan().commands);
        !steps.any(|(_, command)| Some(command) == export.as_ref())
    });
    // Give the last of several members the ordinary steps, which wait for the right number of
    // members. Do that only if each remedy just starts or restarts a node. Another repair, such as
    // opening a port, can connect the member before its export. It then deletes its replica.
    let only_starts = |finding: &Finding| match finding.code {
        Code::MemberDown | Code::NodeUnknown => finding.plan().effect() == Effect::Joins,
        code => code == Code::ClusterMonitorCrashes,
    };
    let is_start = (found.iter()).all(|finding| is_passive(finding) || only_starts(finding));
    let last_members = Vec::from_iter(lone.extract_if(.., |(node, store)| {
        let had_others = |known: &KnownStore| {
            let is_member = known.members.len() > 1 && known.members.contains(node);
            is_member && *store == Some(known.store.as_str())
        };
        is_start && members::known(all, services).any(|(_, known)| had_others(known))
    }));
    restarts::add_advice(found, all, &lone, services);
    let runs_exesdb = |node: &Examined| shows_exesdb(node) || node.has_exesdb(services);
    let has_backup = members::known(all, services).any(|(_, store)| store.directory.is_some());
    if context.expects_exesdb || has_backup || all.iter().any(runs_exesdb) {
        joins::add_advice(found, all, &lone, services);
    }
    if warning.is_none() && lone.is_empty() || found.iter().all(is_passive) {
        return;
    }
    let split = found.iter().find(|finding| has_exports(finding));
    let mut first = saving(warning, split, &lone, all, services);
    // Warn of a repair all the same, because a member that seems to be down may be cut off.
    first.extend(last_members.iter().map(|(node, _)| {
        passive(format!(
            "{node} is the last member of its store, so export it by the steps for a start before \
             any repair, also of the network"
        ))
    }));
    for finding in found {
        finding.revise(|remedy| remedy.precaution = first.clone());
    }
}

/// Returns whether `node` runs ExESDB or its gateway. If the node has not answered, this is guessed
/// from its name.
pub(crate) fn shows_exesdb(node: &Examined) -> bool {
    node.facts
        .as_ref()
        .map_or(is_exesdb_name(&node.node), Facts::runs_exesdb)
}

pub(crate) fn is_exesdb_name(node: &NodeName) -> bool {
    node.name().starts_with("ex_esdb")
}

fn is_passive(finding: &Finding) -> bool {
    finding.plan().effect() < Effect::Connects
}

/// Returns the stores of which `node` is the only member, and which it would delete to join another
/// node. Stores that are known to be empty are left out. If the node has no peer and did not say
/// which stores it runs, the result is one entry with `None` as the store's id.
fn lone_replicas<'a>(
    node: &'a Examined,
    services: &'a BTreeMap<NodeName, Services>,
) -> Vec<Lone<'a>> {
    let (Some(facts), Some(services)) = (&node.facts, services.get(&node.node)) else {
        return Vec::new();
    };
    if has_unknown_replicas(node, services) {
        let may_be_lone = facts.runs("ex_esdb") && node.is_alone();
        return Vec::from_iter(may_be_lone.then_some((&node.node, None)));
    }
    let lone = nonempty_replicas(node, services).filter(|replica| replica.may_join);
    Vec::from_iter(lone.map(|replica| (&node.node, Some(replica.id.as_str()))))
}

/// Returns the advice on saving the `lone` replicas and the sides of a `split` store, with one
/// sentence for each step. The advice begins with the `warning`, and the steps do not repeat what
/// that says.
fn saving(
    warning: Option<Warning>,
    split: Option<&Finding>,
    lone: &[Lone<'_>],
    all: &[Examined],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<Steps> {
    let (mut steps, reason) = match warning {
        Some(warning) => (warning.sentences(), ""),
        None => (
            vec![passive("save the events")],
            ", and deletes its replica when it stops or meets another node",
        ),
    };
    steps.extend(split.map(|Finding { code, .. }| {
        passive(format!(
            "Run the export commands of {code} before you stop or connect any node"
        ))
    }));
    if lone.is_empty() {
        return steps;
    }
    steps.extend(lone.iter().map(|(node, store)| match store {
        Some(store) => passive(format!(
            "{node} is the only member of the store {store}{reason}"
        )),
        None => passive(format!(
            "{node} may be the only member of its store{reason}"
        )),
    }));
    if version::finding(services).is_some() {
        steps.push(passive(format!(
            "Use ExESDB's own tools, because {CANNOT_EXPORT}"
        )));
        return steps;
    }
    let run = |command: fn(&NodeName, Option<&str>) -> String| {
        lone.iter()
            .map(move |(node, store)| passive("Run ").command(command(node, *store)))
    };
    let stop_writes = cluster_monitor::stop_writes(all, services);
    steps.extend(stop_writes.into_iter().map(Steps::capitalized));
    steps.push(passive(
        "Keep the writes off until all these steps have succeeded",
    ));
    steps.extend(run(commands::export_lone));
    if warning.is_none() && all.iter().any(Examined::is_silent) {
        steps.push(passive(
            "If a node runs that did not answer, run the doctor on its host, too",
        ));
    }
    steps.push(passive("Only then follow the other advice"));
    steps.push(passive(format!("Start a node only with `{FIX}`")));
    steps.push(passive(
        "If you rename a node, dial its new name afterwards",
    ));
    let wait = commands::wait(lone.first().map(|(node, _)| *node), Count::Unknown);
    let wait = passive("Wait until ")
        .pattern(wait)
        .text(" succeeds, where N is the number of nodes with the store");
    steps.push(match members::of_stores(all, services).len() {
        ..=1 => wait,
        _ => wait
            .text(
                ". If the stores differ in size, name all their nodes, omit --replicas, and check \
                 that ",
            )
            .command(commands::show_stores(lone.iter().map(|(node, _)| *node)))
            .text(" shows each store on all of them"),
    });
    steps.extend(lone.first().map(|(node, _)| {
        passive("Before the writers return, fix all nodes with ").command(fix_command(node))
    }));
    steps.extend(run(commands::import_lone));
    // Also compare with a known backup, because the store may have been erased before the export.
    steps.extend(lone.iter().filter_map(|(node, store)| {
        let (guest, directory) = members::backup_of((*store)?, all, services)?;
        let compare = commands::of_saved("compare", Some(directory), None, *store, Some(node));
        let step = passive("Start the writes only if ").command(compare);
        Some(step.text(format!(
            " succeeds on {} or its Docker host. Otherwise restore that directory, as \
             docs/guides/operate-exesdb.md says",
            guest.host()
        )))
    }));
    steps.push(passive("Move the files away once that has succeeded"));
    steps
}

#[cfg(test)]
mod tests;
