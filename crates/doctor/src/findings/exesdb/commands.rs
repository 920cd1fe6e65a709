//! The shell commands of the remedies for ExESDB. None of them stops a node.
//!
//! The tests in `tests/eventstore/` run each of them against the real ExESDB. Elixir of more than
//! two statements is in the templates in `commands/`. In all of it, `:khepri` as a first argument
//! is the system of ra in which ExESDB keeps its stores.

use std::collections::BTreeSet;

use beamlink_wire::shell::quoted;

use crate::NodeName;
use crate::cluster::exesdb::store::Side;
use crate::remedy::CommandLine;
use crate::term::{Atom, Term};

/// Returns `template` as one line, without its comments, and with each `<%= name %>` replaced by
/// the entry for `name` in `values`. Lines are joined by spaces, so a template must separate its
/// statements by semicolons.
fn render(template: &str, values: &[(&str, &str)]) -> String {
    let lines = template.lines().map(str::trim);
    let code = Vec::from_iter(lines.filter(|line| !line.is_empty() && !line.starts_with('#')));
    // Replace all placeholders in a single pass, so that a value which itself looks like a
    // placeholder is not replaced again.
    let substitute = |part: &str| {
        let (name, rest) = part.split_once(" %>")?;
        let (_, value) = values.iter().find(|(key, _)| *key == name)?;
        Some(format!("{value}{rest}"))
    };
    code.join(" ")
        .split("<%= ")
        .map(|part| substitute(part).unwrap_or_else(|| part.to_owned()))
        .collect()
}

/// Returns `name` as an Elixir atom, in which nothing is interpolated.
fn atom(name: &str) -> String {
    let atom = Atom::new(name).map_or_else(|_| Term::atom("nil"), Term::Atom);
    atom.to_elixir().to_string()
}

/// Returns a `beamlink rpc` command that runs `code` on `node`. The command has a timeout of 60 s,
/// because khepri has none of its own.
fn rpc(node: &NodeName, code: &str) -> String {
    rpc_within(60, node, code)
}

fn rpc_within(seconds: u32, node: &NodeName, code: &str) -> String {
    let (node, code) = (quoted(node.as_str()), quoted(code));
    format!("beamlink rpc {node} --timeout {seconds} {code}")
}

/// Returns a command that registers the running gateway workers of `store` with Swarm again, under
/// their previous names.
pub(super) fn register(store: &str, node: &NodeName) -> String {
    let workers = atom(&format!("exesdb_gatewayworkers_{store}"));
    let code = format!(
        "for {{_, pid, _, _}} <- Supervisor.which_children({workers}), do: \
         :yes = Swarm.register_name(:sys.get_state(pid)[:gateway_worker_name], pid)"
    );
    rpc(node, &code)
}

/// Returns a command that makes Swarm's tracker on `node` stop waiting for the tracker of another
/// node.
pub(super) fn stop_waiting(node: &NodeName) -> String {
    let template = include_str!("commands/stop_waiting.exs.eex");
    rpc(node, &render(template, &[]))
}

/// Returns a command that kills the processes for which the gateway worker of `store` on `node`
/// waits in vain. It first checks for 5 s that they still hang.
pub(super) fn release_workers(store: &str, node: &NodeName) -> String {
    let template = include_str!("commands/release_workers.exs.eex");
    rpc(node, &render(template, &[("store", &atom(store))]))
}

/// Returns a command that restores `store` from the backup at `path`. Without a `node`, the command
/// searches for one. Unless `is_alone` is set, it waits for a second member.
pub(super) fn restore(path: &str, store: &str, node: Option<&NodeName>, is_alone: bool) -> String {
    let alone = if is_alone { " --alone" } else { "" };
    of_saved("restore", Some(path), None, Some(store), node) + alone
}

/// Returns a command that starts the stopped `store` on `node` again, with its existing replica.
pub(super) fn start(store: &str, node: &NodeName) -> String {
    let template = include_str!("commands/start.exs.eex");
    rpc(node, &render(template, &[("store", &atom(store))]))
}

/// Returns a command that runs on `node`, and removes the member `gone` from `store`.
pub(super) fn remove(store: &str, node: &NodeName, gone: &NodeName) -> String {
    let (store, gone) = (atom(store), atom(gone.as_str()));
    let code =
        format!("{{:ok, _, _}} = :ra.remove_member({{{store}, node()}}, {{{store}, {gone}}})");
    rpc(node, &code)
}

/// Returns a command line that exports the replica on `node` once more, and then deletes it. The
/// commands fail unless `node` is connected to `kept`, whose store it must join afterwards. They do
/// not use `khepri_cluster:reset/1`, which would wait forever if `side` has no leader.
pub(super) fn delete(store: &str, node: &NodeName, kept: &NodeName, side: &Side) -> CommandLine {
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
        (None, _) => CommandLine::of([step(&lead), export, leave]),
        (Some(_), 1) => CommandLine::of([export, leave]),
        (Some(_), _) => CommandLine::of([export, step(delete)]),
    }
}

/// Returns a command that resumes ExESDB's `StoreCluster` process on `node`, which `lead.exs.eex`
/// has suspended. ExESDB may then delete the replica at once.
pub(super) fn resume(store: &str, node: &NodeName) -> String {
    let template = include_str!("commands/resume.exs.eex");
    rpc(node, &render(template, &[("store", &atom(store))]))
}

/// Returns a command that makes `node`, which has no replica, a member of the store on `kept`.
pub(super) fn join(store: &str, node: &NodeName, kept: &NodeName) -> String {
    let (store, kept) = (atom(store), atom(kept.as_str()));
    let code = format!(
        "{{:ok, _}} = :khepri.start(:khepri, {store}); :ok = :khepri_cluster.join({store}, {kept})"
    );
    rpc(node, &code)
}

/// Returns a command that replaces the replica on `node` by a copy of the store on `kept`. It also
/// works if the old replica cannot start.
pub(super) fn replace(store: &str, node: &NodeName, kept: &NodeName) -> String {
    let template = include_str!("commands/replace.exs.eex");
    let (store, kept) = (atom(store), atom(kept.as_str()));
    let code = render(template, &[("store", &store), ("kept", &kept)]);
    rpc(node, &code)
}

/// Returns a command that waits until `node` has copied the store. It does not use
/// `beamlink validate`, which would also wait for unrelated faults to end, while the exported files
/// are the only copy of some events.
pub(super) fn wait_for_copy(store: &str, node: &NodeName) -> String {
    // Call `khepri:fence` in a loop, and catch its failures. ExESDB may join the store once more by
    // itself, which makes a waiting call exit.
    let code = format!(
        "Enum.find(Stream.interval(500), fn _ -> \
         try do :khepri.fence({}, 60_000) == :ok catch _, _ -> false end end); :ok",
        atom(store)
    );
    rpc_within(600, node, &code)
}

/// What `beamlink validate` waits for.
pub(super) enum Count {
    /// Each store has this number of members.
    Replicas(usize),
    /// The user fills in the number of members.
    Unknown,
    /// The named nodes run, and no store has a fault. This needs at least two names.
    Any,
}

/// Returns the `beamlink validate` command that begins with `nodes`, and waits for `count`.
pub(super) fn wait<'a>(nodes: impl IntoIterator<Item = &'a NodeName>, count: Count) -> String {
    let nodes = Some(arguments(nodes)).filter(|nodes| !nodes.is_empty());
    let nodes = nodes.unwrap_or_else(|| "NODE".to_owned());
    let count = match count {
        Count::Replicas(number) => format!(" --replicas {number}"),
        Count::Unknown => " --replicas N".to_owned(),
        Count::Any => String::new(),
    };
    format!("beamlink validate {nodes}{count} --wait 120")
}

/// Returns a command that prints a table of the stores on `nodes` and on their peers.
pub(super) fn show_stores<'a>(nodes: impl IntoIterator<Item = &'a NodeName>) -> String {
    format!("beamlink doctor {} --only exesdb", arguments(nodes))
}

fn arguments<'a>(nodes: impl IntoIterator<Item = &'a NodeName>) -> String {
    let nodes = BTreeSet::from_iter(nodes.into_iter().map(|node| quoted(node.as_str())));
    Vec::from_iter(nodes).join(" ")
}

/// The directory for the exports before a start. The commands name it in their paths, because the
/// flags and variables that lead to the nodes may have paths that are relative to the current one.
pub(super) const SAVED_DIRECTORY: &str = "saved";

/// Returns the directory for the exports of `store`. Each store has its own, because an export does
/// not name its store.
fn directory(store: &str) -> String {
    format!("{SAVED_DIRECTORY}/{}", file_name(store).replace('.', "%2E"))
}

fn file_name(text: &str) -> String {
    text.replace('%', "%25").replace('/', "%2F")
}

pub(super) fn create_directory(store: &str) -> String {
    format!("mkdir -p {}", quoted(&directory(store)))
}

/// Returns a command that exports the replica on `node`, also without a leader. It can be repeated
/// after an erasure, because `--force` then keeps the old file in the same directory.
pub(super) fn export_replica(store: &str, node: &NodeName) -> String {
    let file = format!("{}/{}.events", directory(store), file_name(node.as_str()));
    events("export", &quoted(&file), store, node) + " --replica --allow-incomplete --force"
}

/// Returns a shell pattern for all files that [`export_replica`] has written for `store`.
fn replicas(store: &str) -> String {
    format!("{}/*", quoted(&directory(store)))
}

pub(super) fn import_replicas(store: &str, node: &NodeName) -> String {
    events("import", &replicas(store), store, node) + " --keep-both"
}

/// Returns the `beamlink events` command `verb` for the `backup`, and for the replicas of the store
/// `exported`. Without a `store` or a `node`, the command searches for one.
pub(super) fn of_saved(
    verb: &str,
    backup: Option<&str>,
    exported: Option<&str>,
    store: Option<&str>,
    node: Option<&NodeName>,
) -> String {
    let words = [
        Some(format!("beamlink events {verb}")),
        backup.map(|path| quoted(path).to_string()),
        exported.map(replicas),
        store.map(|store| format!("--store {}", quoted(store))),
        node.map(|node| format!("--node {}", quoted(node.as_str()))),
    ];
    Vec::from_iter(words.into_iter().flatten()).join(" ")
}

/// Returns the prefix of the names of all files that a rescue of `store` exports. Hyphens in
/// `store` are escaped, so that the files of no other store have this prefix.
fn prefix(store: &str) -> String {
    format!("split-{}-", store.replace('%', "%25").replace('-', "%2D"))
}

fn file(store: &str, source: &NodeName) -> String {
    quoted(&format!("{}{source}.events", prefix(store)))
}

/// Returns a shell pattern for all exported files of `store`. It also matches the files of an
/// interrupted rescue, and older exports that `--force` has kept under another name.
fn all_files(store: &str) -> String {
    format!("{}*.events*", quoted(&prefix(store)))
}

fn events(command: &str, files: &str, store: &str, node: &NodeName) -> String {
    let (store, node) = (quoted(store), quoted(node.as_str()));
    format!("beamlink events {command} {files} --store {store} --node {node}")
}

/// Returns a command that exports the replica on `source` to a file. If an earlier repair has left
/// that file with other events, `--force` keeps it under another name.
fn export(store: &str, source: &NodeName) -> String {
    events("export", &file(store, source), store, source) + " --replica --force"
}

/// Returns a command that exports the replica of a node that is the only member of its store. If
/// `store` is `None`, the command finds the store's id itself.
pub(super) fn export_lone(node: &NodeName, store: Option<&str>) -> String {
    of_lone("export", "", node, store) + " --replica --force"
}

/// Returns a command that imports what `export_lone` has exported. Its file pattern also matches
/// older exports that `--force` has kept under another name, because an earlier attempt at the
/// repair may have erased the store.
pub(super) fn import_lone(node: &NodeName, store: Option<&str>) -> String {
    of_lone("import", "*", node, store) + " --keep-both"
}

/// Returns a `beamlink events` command for the file of a node that is the only member of its store.
/// The file's name does not match [`all_files`], because the rescue of a split store must not
/// import it.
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

/// Returns the `persistent_term` key of the note that an export leaves on its node. The note tells
/// a later run of the doctor that the exported files have not been imported yet.
/// `survey/exesdb/gateway_workers.erl` reads it.
fn note(store: &str) -> String {
    format!("{{:beamlink_rescue, {}}}", atom(store))
}

/// Returns a command line that exports the replica on `source`, and then sets a `persistent_term`
/// there as a note that the file has yet to be imported. The export may be incomplete, because
/// [`delete`] repeats it once the replica has a leader.
pub(super) fn save(store: &str, source: &NodeName) -> CommandLine {
    let note = rpc(
        source,
        &format!(":persistent_term.put({}, true)", note(store)),
    );
    CommandLine::of([export(store, source) + " --allow-incomplete", note])
}

/// Returns a command that imports into the store on `kept` only the file that was exported from
/// `kept` itself.
pub(super) fn import_own(store: &str, kept: &NodeName) -> String {
    events("import", &file(store, kept), store, kept) + " --keep-both"
}

pub(super) fn import_all(store: &str, kept: &NodeName) -> String {
    events("import", &all_files(store), store, kept) + " --keep-both"
}

/// Returns a command line that checks that the store contains everything in the exported files. If
/// it does, the command line erases the notes that `save` has left on the nodes `noted`.
pub(super) fn compare(store: &str, kept: &NodeName, noted: &BTreeSet<&NodeName>) -> CommandLine {
    let erase = format!(":erpc.multicall({}); :ok", erase_arguments(store, noted));
    let compare = events("compare", &all_files(store), store, kept);
    CommandLine::of([compare, rpc(kept, &erase)])
}

/// Returns a command line that moves the exported files of `store` into a new directory, so that no
/// later rescue imports them. It first compares them with the store again, because a user who
/// pastes all steps at once would run it even after a failed comparison.
pub(super) fn archive(store: &str, kept: &NodeName, noted: &BTreeSet<&NodeName>) -> CommandLine {
    let template = include_str!("commands/erase_notes.exs.eex");
    let erase = render(template, &[("arguments", &erase_arguments(store, noted))]);
    let (files, erase) = (all_files(store), rpc(kept, &erase));
    let compare = events("compare", &files, store, kept);
    let directory = r#""$(mktemp -d "rescued-$(date +%Y-%m-%d)-XXXXXX")""#;
    CommandLine {
        calls: vec![compare, erase],
        last: Some(format!("mv {files} {directory}")),
    }
}

/// Returns the arguments of a `multicall` that erases the notes which `save` has left on the nodes
/// `noted`.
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
            release_workers("s", node),
            replace("s", node, kept),
            archive("s", kept, &BTreeSet::from([node])).to_string(),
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
