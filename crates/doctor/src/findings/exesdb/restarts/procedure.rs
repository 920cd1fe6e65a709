//! The steps that start or restart the members of ExESDB's stores, and then check their events.
//!
//! There are two entries: one if some member runs, and one if none does. Both end with `events
//! compare`, because `validate` also passes a store that was erased. A test compares their commands
//! with those of `docs/guides/operate-exesdb.md`.

use std::collections::{BTreeMap, BTreeSet};

use super::super::cluster_monitor;
use super::super::commands::{self, Count, SAVED_DIRECTORY};
use super::super::foreign::is_foreign;
use super::super::members::{self, Members};
use super::super::stores::has_unknown_replicas;
use super::Lone;
use crate::NodeName;
use crate::cluster::exesdb::store::listed;
use crate::cluster::exesdb::{FIX, fix_command};
use crate::remedy::{Steps, passive};
use crate::survey::{Examined, Facts, Services};

/// What the doctor knows of one store.
struct Store<'a> {
    /// Its id, unless no node has named it.
    id: Option<&'a str>,
    /// The members whose replica is exported.
    running: Vec<&'a NodeName>,
    /// The node through which the commands reach the store.
    node: Option<&'a NodeName>,
    has_one_member: bool,
    /// The guest that keeps a continuous backup, and its directory.
    backup: Option<(&'a NodeName, &'a str)>,
}

/// Returns the steps for the stores on the nodes `all`, or none if nodes run that have not said
/// which stores they have. `joining` are the nodes that a finding wants to join. The replicas
/// `lone` are left out, because `precautions.rs` saves them.
pub(in crate::findings::exesdb) fn procedure(
    joining: &[NodeName],
    all: &[Examined],
    lone: &[Lone<'_>],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<Steps> {
    let mut members = members::expected(all, services);
    members.retain(|store, _| !is_foreign(store, services));
    let mut stores = stores(&members, all, lone, services);
    let unknown = with_unknown_replicas(all, lone, services);
    let some_member_runs = stores.iter().any(|store| !store.running.is_empty());
    if !some_member_runs && !unknown.is_empty() {
        return Vec::new();
    }
    if stores.is_empty() {
        stores.push(Store {
            id: None,
            running: Vec::new(),
            node: None,
            has_one_member: false,
            backup: members::backup_of("", all, services),
        });
    }
    for store in &mut stores {
        store.node = store.node.or(joining.first());
    }
    let nodes = BTreeSet::from_iter(stores.iter().filter_map(|store| store.node));
    // Let the user fill in the number of replicas if a node joins that is not a member. With
    // several stores, nothing says which one it joins, so wait for the present members instead.
    let is_member = |node| members.values().any(|store| store.all.contains(node));
    let is_counted = members.values().any(|store| !store.all.is_empty())
        && (joining.iter().all(is_member) || stores.len() > 1);
    let wait = match is_counted {
        true => members::wait_for(&members, nodes.iter().copied(), all, services),
        false => passive("")
            .pattern(commands::wait(nodes.iter().copied(), Count::Unknown))
            .text(" succeeds, where N is the number of nodes with the store"),
    };
    let absent = members
        .values()
        .flat_map(|store| &store.all - &store.running);
    let absent = Vec::from_iter(BTreeSet::from_iter(absent.cloned()));
    let runs_exesdb = |node: &&Examined| node.facts.iter().any(Facts::runs_exesdb);
    let gateway = all.iter().find(runs_exesdb).map(|node| &node.node);
    let fix_again = match nodes.first().copied().or(gateway) {
        Some(node) => {
            passive("If no guest runs, fix the nodes again with ").command(fix_command(node))
        }
        None => passive("If no guest runs, fix the nodes as docs/guides/operate-exesdb.md says"),
    };
    let mut steps = match some_member_runs {
        true => vec![
            fix(all, services),
            stop_writes(&stores),
            export(&stores, &unknown),
            start(&absent, wait),
            passive(
                "Only then restart the running nodes that need it, one at a time and with that \
                 variable. Wait in the same way after each. For a new cookie or gossip secret, \
                 see section 6 of docs/EXESDB.md. ",
            ) + fix_again,
        ],
        false => vec![
            stop_writes(&stores).text(
                ". If a member runs that has not answered here, take the steps under \"Some \
                 member runs\" in docs/guides/operate-exesdb.md instead",
            ),
            start(&absent, wait),
            fix_again,
        ],
    };
    steps.extend([
        compare(&stores),
        restore(&stores),
        passive(format!(
            "Start the writes only after each comparison has succeeded. Then start the \
             subscribers, and move any directory `{SAVED_DIRECTORY}` away"
        )),
    ]);
    steps
}

/// Returns the stores that have a member besides the replicas `lone`.
fn stores<'a>(
    members: &BTreeMap<&'a str, Members<'a>>,
    all: &'a [Examined],
    lone: &[Lone<'_>],
    services: &'a BTreeMap<NodeName, Services>,
) -> Vec<Store<'a>> {
    let store = |(&id, members): (&&'a str, &Members<'a>)| {
        let is_lone = |node| lone.contains(&(node, Some(id))) || lone.contains(&(node, None));
        let running = members.running.iter().copied();
        let running = Vec::from_iter(running.filter(|node| !is_lone(node)));
        let has_lone = members.all.iter().any(|node| is_lone(node));
        (!running.is_empty() || !has_lone).then(|| Store {
            id: Some(id),
            node: running.first().or(members.all.first()).copied(),
            running,
            has_one_member: members.all.len() == 1,
            backup: members::backup_of(id, all, services),
        })
    };
    members.iter().filter_map(store).collect()
}

/// Returns the ExESDB nodes that have not said which stores they run, except those in `lone`.
pub(super) fn with_unknown_replicas(
    all: &[Examined],
    lone: &[Lone<'_>],
    services: &BTreeMap<NodeName, Services>,
) -> Vec<NodeName> {
    let is_unknown = |node: &&Examined| {
        let own = services.get(&node.node);
        node.has_exesdb(services)
            && own.is_none_or(|own| has_unknown_replicas(node, own))
            && !lone.contains(&(&node.node, None))
    };
    let nodes = all.iter().filter(is_unknown);
    nodes.map(|node| node.node.clone()).collect()
}

fn fix(all: &[Examined], services: &BTreeMap<NodeName, Services>) -> Steps {
    match cluster_monitor::fix_commands(all, services) {
        Some(commands) => passive("Fix the running nodes with ") + commands,
        None => passive("The running nodes need no fix for ExESDB's defect"),
    }
}

/// Returns the step that stops the writes, and says where to run the later commands.
fn stop_writes(stores: &[Store<'_>]) -> Steps {
    let wait = match stores.iter().all(|store| !store.running.is_empty()) {
        true => "10 s for those that are under way",
        false => "35 s, because appends wait that long in the gateway",
    };
    let guests = stores.iter().filter_map(|store| store.backup);
    let hosts = BTreeSet::from_iter(guests.map(|(guest, _)| guest.host()));
    let place = match Vec::from_iter(hosts).join(" and ").as_str() {
        "" => String::new(),
        hosts => format!(
            ". Leave the guest running. Run the `events` commands on {hosts} or its Docker host, \
             as root or the owner of the backup"
        ),
    };
    passive(format!(
        "Stop all writes, also beamlink's, and wait {wait}. Stop no node that holds a store, \
         even if it also writes{place}"
    ))
}

/// Returns the step that exports each running replica. The nodes `unknown` may have more.
fn export(stores: &[Store<'_>], unknown: &[NodeName]) -> Steps {
    let mut step = passive(format!(
        "If a directory `{SAVED_DIRECTORY}` is left from an earlier occasion, a restore would \
         store its events. Move it away if its comparison has succeeded, if it is from another \
         cluster, or if you have emptied the store on purpose. Otherwise keep it, because it may \
         be the only copy. Then export each running replica, which you can repeat at any time"
    ));
    for store in stores {
        let Some(id) = store.id.filter(|_| !store.running.is_empty()) else {
            continue;
        };
        step = step.text(". Run ").shell(commands::create_directory(id));
        for node in &store.running {
            step = step
                .text(" and ")
                .command(commands::export_replica(id, node));
        }
    }
    if !unknown.is_empty() {
        let nodes = listed(unknown);
        step = step.text(format!(". Do the same for any other store on {nodes}"));
    }
    step.text(". Go on only after success")
}

/// Returns the step that starts the members, and ends with the `wait` for them. The members
/// `absent` have not said that they run their store.
fn start(absent: &[NodeName], wait: Steps) -> Steps {
    let names = match absent {
        [] => String::new(),
        nodes => format!(" (missing now: {})", listed(nodes)),
    };
    passive(format!(
        "A member that does not answer may still run, so look first. If its store runs, export it \
         on its own host, and copy that file to `{SAVED_DIRECTORY}/STORE/` here. Copy the data \
         directories of the members that are down{names}. Then start them and any new one with \
         `{FIX}`, 3 s apart. For a node that runs, the finding's repair replaces the start. Wait \
         until "
    )) + wait.text(
        ". That wait must include any new member. If the wait fails, as for `swarm`, \
         keep the writes off, run the repairs that the doctor prints until it finds no fault, and \
         wait again. Do not begin these steps anew",
    )
}

fn compare(stores: &[Store<'_>]) -> Steps {
    let step = passive("An erased store is valid, too, so check the events with ");
    let mut step = step + for_each(stores, |store| store.command("compare", ""));
    let unsaved = || stores.iter().filter(|store| store.backup.is_none());
    if unsaved().any(|store| store.running.is_empty()) {
        step = step.text(", where DIR is the directory of the backup, or your newest export");
    }
    if stores.iter().any(|store| store.running.is_empty()) {
        step = step.text(format!(
            ". If you have exported a store just before its last member went down, add \
             `{SAVED_DIRECTORY}/STORE/*` here and in the next step"
        ));
    }
    if unsaved().any(|store| !store.running.is_empty()) {
        step = step.text(
            ". If you have a backup or an earlier export of a store, add its path here and in the \
             next step, because the store may have been erased before these steps",
        );
    }
    step
}

fn restore(stores: &[Store<'_>]) -> Steps {
    let restore = for_each(stores, |store| match store.has_one_member {
        true => store.command("restore", " --alone"),
        false => store.command("restore", ""),
    });
    let mut step = passive("Only if that fails, stop the subscribers, and run ") + restore;
    if stores.iter().any(|store| store.id.is_none()) {
        step = step.text(", with `--alone` if the store has one member");
    }
    step =
        step.text(". If it prints a plan and another command, read the plan before you run that");
    let exported = stores.iter().filter(|store| !store.running.is_empty());
    let imports = exported.filter_map(|store| {
        let import = commands::import_replicas(store.id?, store.node?);
        Some(passive("").command(import))
    });
    if let Some(imports) = imports.reduce(|all, next| all.text(" or ") + next) {
        step = step.text(format!(
            ". If a file in `{SAVED_DIRECTORY}` would win against a store that was not erased, \
             instead run "
        )) + imports;
    }
    step.text(". Then compare again")
}

fn for_each(stores: &[Store<'_>], command: impl Fn(&Store<'_>) -> Steps) -> Steps {
    let commands = stores.iter().map(command);
    let joined = commands.reduce(|all, next| all.text(" and ") + next);
    joined.unwrap_or_default()
}

impl Store<'_> {
    /// Returns the `events` command `verb` for all that is saved of this store.
    fn command(&self, verb: &str, flags: &str) -> Steps {
        let exported = self.id.filter(|_| !self.running.is_empty());
        let directory = self.backup.map(|(_, directory)| directory);
        let command =
            |directory| commands::of_saved(verb, directory, exported, self.id, self.node) + flags;
        match directory.or(exported) {
            Some(_) => passive("").command(command(directory)),
            None => passive("").pattern(command(Some("DIR"))),
        }
    }
}
