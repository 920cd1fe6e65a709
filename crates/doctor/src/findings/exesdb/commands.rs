//! The shell commands of the remedies for ExESDB. None of them stops a node.
//!
//! The tests in `tests/eventstore/` run each of them against the real ExESDB. Elixir of more than
//! two statements is in the templates in `commands/`. In all of it, `:khepri` as a first argument
//! is the system of ra in which ExESDB keeps its stores.

use std::collections::BTreeSet;
use std::fmt::Display;

use beamlink_wire::shell::quoted;

use crate::NodeName;
use crate::cluster::exesdb::store::Side;
use crate::term::{Atom, Term};

/// Returns `template` as one line without its comments, and with its value for each `<%= name %>`.
/// Lines are joined by spaces, so a template separates its statements by semicolons.
fn render(template: &str, values: &[(&str, &str)]) -> String {
    let lines = template.lines().map(str::trim);
    let code = Vec::from_iter(lines.filter(|line| !line.is_empty() && !line.starts_with('#')));
    // A single pass leaves a value alone that looks like a placeholder.
    let substitute = |part: &str| {
        let (name, rest) = part.split_once(" %>")?;
        let (_, value) = values.iter().find(|(key, _)| *key == name)?;
        Some(format!("{value}{rest}"))
    };
    (code.join(" ").split("<%= "))
        .map(|part| substitute(part).unwrap_or_else(|| part.to_owned()))
        .collect()
}

/// Returns `name` as an Elixir atom, in which nothing is interpolated.
fn atom(name: &str) -> String {
    let atom = Atom::new(name).map_or_else(|_| Term::atom("nil"), Term::Atom);
    atom.to_elixir().to_string()
}

/// khepri waits without a time limit.
fn rpc(node: &NodeName, code: &str) -> String {
    rpc_within(60, node, code)
}

fn rpc_within(seconds: u32, node: &NodeName, code: &str) -> String {
    let (node, code) = (quoted(node.as_str()), quoted(code));
    format!("beamlink rpc {node} --timeout {seconds} {code}")
}

/// Registers the running gateway workers of `store` with Swarm again, under the names they had.
pub(super) fn register(store: &str, node: &NodeName) -> String {
    let workers = atom(&format!("exesdb_gatewayworkers_{store}"));
    let code = format!(
        "for {{_, pid, _, _}} <- Supervisor.which_children({workers}), do: \
         :yes = Swarm.register_name(:sys.get_state(pid)[:gateway_worker_name], pid)"
    );
    rpc(node, &code)
}

/// Lets Swarm's tracker stop waiting for another one.
pub(super) fn stop_waiting(node: &NodeName) -> String {
    let template = include_str!("commands/stop_waiting.exs.eex");
    rpc(node, &render(template, &[]))
}

/// Starts a store that has stopped, with the replica that it has.
pub(super) fn start(store: &str, node: &NodeName) -> String {
    let template = include_str!("commands/start.exs.eex");
    rpc(node, &render(template, &[("store", &atom(store))]))
}

/// Removes the member `gone` from the store that `node` runs.
pub(super) fn remove(store: &str, node: &NodeName, gone: &NodeName) -> String {
    let (store, gone) = (atom(store), atom(gone.as_str()));
    let code =
        format!("{{:ok, _, _}} = :ra.remove_member({{{store}, node()}}, {{{store}, {gone}}})");
    rpc(node, &code)
}

/// Deletes the replica on `node`, but only after it has been exported a moment before, and only if
/// `node` can join `kept` afterwards. `khepri_cluster:reset/1` would wait forever without a leader.
pub(super) fn delete(store: &str, node: &NodeName, kept: &NodeName, side: &Side) -> String {
    let (export, store, kept) = (export(store, node), atom(store), atom(kept.as_str()));
    let step = |code: &str| {
        let template = include_str!("commands/if_connected.exs.eex");
        let values = [("code", code), ("store", &store), ("kept", &kept)];
        rpc(node, &render(template, &values))
    };
    let lead = render(include_str!("commands/lead.exs.eex"), &[("store", &store)]);
    let leave = render(include_str!("commands/leave.exs.eex"), &[("store", &store)]);
    let delete = ":ok = :ra.force_delete_server(:khepri, own)";
    let leave = step(&format!("{leave}; {delete}"));
    match (&side.leader, side.members.len()) {
        (None, _) => format!("{} && {export} && {leave}", step(&lead)),
        (Some(_), 1) => format!("{export} && {leave}"),
        (Some(_), _) => format!("{export} && {}", step(delete)),
    }
}

/// Ends a suspension that `lead.exs.eex` has left. ExESDB may then delete the replica at once.
pub(super) fn resume(store: &str, node: &NodeName) -> String {
    let template = include_str!("commands/resume.exs.eex");
    rpc(node, &render(template, &[("store", &atom(store))]))
}

/// Makes `node`, which has no replica, a member of the store on `kept`.
pub(super) fn join(store: &str, node: &NodeName, kept: &NodeName) -> String {
    let (store, kept) = (atom(store), atom(kept.as_str()));
    let code = format!(
        "{{:ok, _}} = :khepri.start(:khepri, {store}); :ok = :khepri_cluster.join({store}, {kept})"
    );
    rpc(node, &code)
}

/// Replaces the replica on `node`, which need not be able to start, by a copy of the store on
/// `kept`.
pub(super) fn replace(store: &str, node: &NodeName, kept: &NodeName) -> String {
    let template = include_str!("commands/replace.exs.eex");
    let (store, kept) = (atom(store), atom(kept.as_str()));
    let code = render(template, &[("store", &store), ("kept", &kept)]);
    rpc(node, &code)
}

/// Waits until `node` has copied the store. `validate` would also wait for unrelated faults to end,
/// while the exported files are the only copy of some events.
pub(super) fn wait_for_copy(store: &str, node: &NodeName) -> String {
    // ExESDB may join once more by itself, which ends a wait with an exit.
    let code = format!(
        "Enum.find(Stream.interval(500), fn _ -> \
         try do :khepri.fence({}, 60_000) == :ok catch _, _ -> false end end); :ok",
        atom(store)
    );
    rpc_within(600, node, &code)
}

pub(super) fn wait(node: &NodeName, replicas: impl Display) -> String {
    let node = quoted(node.as_str());
    format!("beamlink validate {node} --replicas {replicas} --wait 120")
}

/// Replaces the placeholders in a remedy's command that waits for the store.
pub(super) fn fill_wait(remedy: &str, node: &NodeName, replicas: usize) -> String {
    let general = "beamlink validate NODE --replicas N --wait 120";
    let remedy = remedy.replace(general, &wait(node, replicas));
    remedy.replace(", where N is the number of nodes with the store", "")
}

/// Returns how the names of all files of `store` begin. No other store's names begin like that.
fn prefix(store: &str) -> String {
    format!("split-{}-", store.replace('%', "%25").replace('-', "%2D"))
}

fn file(store: &str, source: &NodeName) -> String {
    quoted(&format!("{}{source}.events", prefix(store)))
}

/// The pattern includes the files of a rescue that was interrupted, and those that `--force` kept.
fn all_files(store: &str) -> String {
    format!("{}*.events*", quoted(&prefix(store)))
}

fn events(command: &str, files: &str, store: &str, node: &NodeName) -> String {
    let (store, node) = (quoted(store), quoted(node.as_str()));
    format!("beamlink events {command} {files} --store {store} --node {node}")
}

/// `--force` keeps the file of an earlier repair under another name, if it has other events.
fn export(store: &str, source: &NodeName) -> String {
    events("export", &file(store, source), store, source) + " --replica --force"
}

/// Exports the replica of a node that is alone in its store. Without an id, the command finds it.
pub(super) fn export_lone(node: &NodeName, store: Option<&str>) -> String {
    of_lone("export", "", node, store) + " --replica --force"
}

/// The pattern includes what `--force` has kept of an earlier attempt, which has erased the store.
pub(super) fn import_lone(node: &NodeName, store: Option<&str>) -> String {
    of_lone("import", "*", node, store) + " --keep-both"
}

/// The files are not among [`all_files`], because no rescue may import them.
fn of_lone(command: &str, pattern: &str, node: &NodeName, store: Option<&str>) -> String {
    let files = quoted(&format!("saved-{}-{node}.events", store.unwrap_or("store"))) + pattern;
    match store {
        Some(store) => events(command, &files, store, node),
        None => format!(
            "beamlink events {command} {files} --node {}",
            quoted(node.as_str())
        ),
    }
}

/// The key of the note by which a later run of the doctor knows of files that wait for their
/// import. `survey/exesdb/gateway_workers.erl` reads it.
fn note(store: &str) -> String {
    format!("{{:beamlink_rescue, {}}}", atom(store))
}

/// Exports the replica on `source`, and leaves the note there.
pub(super) fn save(store: &str, source: &NodeName) -> String {
    let note = rpc(
        source,
        &format!(":persistent_term.put({}, true)", note(store)),
    );
    format!("{} && {note}", export(store, source))
}

/// Imports the file of `kept` itself.
pub(super) fn import_own(store: &str, kept: &NodeName) -> String {
    events("import", &file(store, kept), store, kept) + " --keep-both"
}

pub(super) fn import_all(store: &str, kept: &NodeName) -> String {
    events("import", &all_files(store), store, kept) + " --keep-both"
}

/// Checks that the store has all that is in the files, and then erases the notes on `noted`.
pub(super) fn compare(store: &str, kept: &NodeName, noted: &BTreeSet<&NodeName>) -> String {
    let erase = format!(":erpc.multicall({}); :ok", erase_arguments(store, noted));
    let compare = events("compare", &all_files(store), store, kept);
    format!("{compare} && {}", rpc(kept, &erase))
}

/// Moves the files of `store` into a new directory, so that no later rescue imports them. It
/// compares them again, because a user may paste all steps at once.
pub(super) fn archive(store: &str, kept: &NodeName, noted: &BTreeSet<&NodeName>) -> String {
    let template = include_str!("commands/erase_notes.exs.eex");
    let erase = render(template, &[("arguments", &erase_arguments(store, noted))]);
    let (files, erase) = (all_files(store), rpc(kept, &erase));
    let compare = events("compare", &files, store, kept);
    let directory = r#""$(mktemp -d "rescued-$(date +%Y-%m-%d)-XXXXXX")""#;
    format!("{compare} && {erase} && mv {files} {directory}")
}

/// Returns the arguments of a `multicall` that erases the notes on `noted`.
fn erase_arguments(store: &str, noted: &BTreeSet<&NodeName>) -> String {
    let noted = Vec::from_iter(noted.iter().map(|node| atom(node.as_str()))).join(", ");
    format!(
        "[{noted}], :persistent_term, :erase, [{}], 5000",
        note(store)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_one_store_are_not_those_of_another() {
        assert!(!file("a-b", &"n@h".parse().unwrap()).contains(&prefix("a")));
    }

    #[test]
    fn a_template_loses_only_whole_comments_and_its_values_stay_text() {
        let template = "# Why.\r\n<%= a %>;\r\n\r\n  # <%= a %>\n  f(\"#{x}\", <%= b %>)\n";
        let code = render(template, &[("a", "<%= b %>"), ("b", "<%= a %>\n# c")]);
        assert_eq!(code, "<%= b %>; f(\"#{x}\", <%= a %>\n# c)");
    }

    #[test]
    fn each_placeholder_has_a_value() {
        let (node, kept) = (&"a@h".parse().unwrap(), &"b@h".parse().unwrap());
        for command in [
            stop_waiting(node),
            start("s", node),
            resume("s", node),
            replace("s", node, kept),
            archive("s", kept, &BTreeSet::from([node])),
        ] {
            assert!(!command.contains("%>"), "{command}");
        }
    }

    #[test]
    fn names_stay_text_in_the_shell_and_in_elixir() {
        let node = "a@$(b)".parse().unwrap();
        let command = start("#{c}\"'", &node);
        assert!(command.starts_with("beamlink rpc 'a@$(b)' --timeout 60 ':ra_system"));
        assert!(command.ends_with(r##"= :khepri.start(:khepri, :"\#{c}\"'\''")'"##));
    }
}
