//! Keeps a command from using one side of a split store without saying so.

use beamlink::NodeName;
use beamlink::eventstore::{Side, Store};
use beamlink_wire::shell::quoted;

use crate::cli::settings::without_secrets;
use crate::cli::visit::Failure;
use crate::cli::{console, foreign};

/// Fails if the user has named `peer`, and that node runs another store than the majority does.
/// Otherwise it warns of each fault that endangers events.
pub(super) fn check(store: &Store, peer: &NodeName, is_named: bool) -> Result<(), Failure> {
    let (name, health) = (store.name(), store.last_health());
    let has_majority = |side: &&Side| side.nodes.len() * 2 > health.members.len();
    // If no side has a majority, report nothing here. The command's own request will fail with an
    // error that gives the reason.
    let Some(used) = health.sides.iter().find(has_majority) else {
        return Ok(());
    };
    let mut others = health.sides.iter().filter(|side| *side != used);
    if let (Some(own), Some(member)) = (
        others.find(|side| is_named && side.nodes.contains(peer)),
        used.nodes.first(),
    ) {
        return Err(Failure::remote(match health.starting.contains(peer) {
            true => format!(
                "{peer} is still joining the store {name} ({used}). Wait for it, or use --node \
                 {member}"
            ),
            false => format!(
                "{peer} is outside the store {name} that most nodes run ({used}); it has just \
                 started, or the store is split ({own}). Stop no node, and run `beamlink doctor`, \
                 whose commands save every side. --node {member} uses the larger side"
            ),
        }));
    }
    for fault in health.faults.iter().filter(|it| it.endangers_events()) {
        let warning = format!("{name}: {fault}; this command uses the side where {used}");
        console::warning(foreign::line(&warning));
    }
    Ok(())
}

/// Warns if the replica on `node` may lack events that its own side has.
pub(super) fn warn_of_follower(store: &Store, node: &NodeName) {
    let sides = store.last_health().sides;
    let own = sides.iter().find(|side| side.nodes.contains(node));
    if let Some(side) = own.filter(|side| side.leader.as_ref() != Some(node)) {
        let warning = format!(
            "{node} is not the leader ({side}), so its replica may lack the newest events; export \
             that of the leader, or without one that of each node"
        );
        console::warning(foreign::line(&warning));
    }
}

/// Returns the only member of the side that a command uses, if it would join another node.
pub(super) fn lone_member(store: &Store) -> Option<NodeName> {
    let health = store.last_health();
    let node = health.sides.first()?.nodes.first()?;
    health.lone.contains(node).then(|| node.clone())
}

/// Fails if the command would write to a lone node. `found` is the node that the search has chosen.
pub(super) fn refuse_lone(store: &Store, found: &str, cookie_flag: &str) -> Result<(), Failure> {
    let Some(node) = lone_member(store) else {
        return Ok(());
    };
    let (name, command) = (store.name(), command_with_node(found, cookie_flag));
    Err(Failure::remote(format!(
        "nothing was stored: {node} is the only member of the store {name}, and deletes its events \
         when it meets another node. If it is cut off from other members, name one of those with \
         --node. If it is meant to run alone, use `{command}`"
    )))
}

/// Returns the command line of this process with `--node`, and with `cookie_flag` in place of its
/// secrets.
fn command_with_node(node: &str, cookie_flag: &str) -> String {
    let words = without_secrets(std::env::args_os().skip(1));
    let end_of_flags = words.iter().position(|word| word == "--");
    let mut words = Vec::from_iter(words.iter().map(|word| quoted(word)));
    let added = format!("--node {}{cookie_flag}", quoted(node));
    words.insert(end_of_flags.unwrap_or(words.len()), added);
    format!("beamlink {}", words.join(" "))
}

/// Tells the user if the command uses the store of a lone node. `replica` is the node whose replica
/// the command exports, or `None` if it uses the leader.
pub(super) fn note_lone(store: &Store, replica: Option<&NodeName>) {
    let lone = match replica {
        Some(node) => Some(node.clone()).filter(|node| store.last_health().lone.contains(node)),
        None => lone_member(store),
    };
    if let Some(node) = lone {
        console::note(foreign::line(&format!(
            "{node} is the only member of the store {}, and deletes its events when it meets \
             another node (docs/BACKUP.md)",
            store.name()
        )));
    }
}
