//! The shell commands of the remedies for ExESDB. None of them stops a node.
//!
//! The tests in `tests/eventstore/` run each of them against the real ExESDB.

use std::collections::BTreeSet;
use std::fmt::Display;

use beamlink_wire::shell::quoted;

use crate::NodeName;
use crate::cluster::exesdb::store::Side;
use crate::term::{Atom, Term};

/// A full disk stops ra's whole system. This does nothing if it runs.
const START_SYSTEM: &str = ":ra_system.start(:ra_system.fetch(:khepri))";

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

/// Lets Swarm's tracker stop waiting for another one, as it does when that one exits.
pub(super) fn stop_waiting(node: &NodeName) -> String {
    let code = "{_, state} = :sys.get_state(Swarm.Tracker); \
        send(Swarm.Tracker, {:DOWN, state.sync_ref, :process, nil, :noproc}); :ok";
    rpc(node, code)
}

/// ExESDB keeps its stores in the system of ra that is named `khepri`.
fn start_code(store: &str) -> String {
    format!("{{:ok, _}} = :khepri.start(:khepri, {})", atom(store))
}

/// Starts a store that has stopped, with the replica that it has.
///
/// khepri needs a global lock, which a joining node keeps until the store has a quorum. If that
/// lock is taken, ra's server runs without khepri until it is free. A server that khepri has
/// forgotten is stopped first, because khepri notes only a server that it starts.
pub(super) fn start(store: &str, node: &NodeName) -> String {
    let (id, start) = (atom(store), start_code(store));
    let code = format!(
        "{START_SYSTEM}; \
         {{lock, server}} = {{{{{{:khepri, {id}}}, self()}}, {{{id}, node()}}}}; \
         {id} in :khepri.get_store_ids() || :ra.stop_server(:khepri, server); \
         :global.set_lock(lock, [node() | Node.list()], 1) || \
         (:ra.restart_server(:khepri, server); :global.set_lock(lock); \
         :ra.stop_server(:khepri, server)); {start}"
    );
    rpc(node, &code)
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
    let check = format!("{kept} in Node.list() || raise(\"connect the sides first\")");
    let step = |code: &str| rpc(node, &format!("{check}; own = {{{store}, node()}}; {code}"));
    let delete = ":ok = :ra.force_delete_server(:khepri, own)";
    let leave = step(&format!("{}; {delete}", leave_code(&store)));
    match (&side.leader, side.members.len()) {
        (None, _) => format!("{} && {export} && {leave}", step(&lead_code(&store))),
        (Some(_), 1) => format!("{export} && {leave}"),
        (Some(_), _) => format!("{export} && {}", step(delete)),
    }
}

/// Removes the replica `own` from the members. It was the only one, but ExESDB can join it with
/// another replica at any time, and that one would have no quorum after the deletion.
///
/// khepri's lock keeps a join on this node from interfering. The wait for it is limited, because a
/// join that waits for a leader never releases it.
fn leave_code(store: &str) -> String {
    format!(
        ":global.set_lock({{{{:khepri, {store}}}, self()}}, [node()], 4); \
         answer = Stream.interval(200) \
         |> Stream.map(fn _ -> :ra.remove_member(own, own, 50_000) end) \
         |> Enum.find(&(&1 != {{:error, :cluster_change_not_permitted}})); \
         elem(answer, 0) == :ok or answer == {{:error, :not_member}} or raise(inspect(answer))"
    )
}

/// Makes the replica `own` the leader of a store of its own. After a crash, its last events can be
/// in its log only, and a leader applies all of that. A replica that has a quorum again is left as
/// it is, because the other members may need it.
///
/// ExESDB may be waiting for a leader to delete this replica. So its process is suspended for as
/// long as the replica runs, and a restart of the server drops the request that it has made.
fn lead_code(store: &str) -> String {
    format!(
        "has_quorum = elem(:ra.consistent_query(own, {{:erlang, :is_atom, []}}, 2000), 0) \
         == :ok and own in elem(:ra.members(own), 1); \
         has_quorum || (caller = self(); \
         name = ExESDB.StoreNaming.genserver_name(ExESDB.StoreCluster, {store}); \
         spawn(fn -> :erlang.suspend_process(Process.whereis(name)); \
         :ra.stop_server(:khepri, own); send(caller, :ra.restart_server(:khepri, own)); \
         down = Process.monitor(own); receive do: ({{_, ^down, _, _, _}} -> :ok) end); \
         receive do: (:ok -> :ok); \
         :ok = :ra_server_proc.force_shrink_members_to_current_member(own)); \
         :ok = :khepri.fence({store}, 50_000)"
    )
}

/// Ends a suspension that [`lead_code`] has left. ExESDB may then delete the replica at once.
pub(super) fn resume(store: &str, node: &NodeName) -> String {
    let code = format!(
        "held = Process.whereis(ExESDB.StoreNaming.genserver_name(ExESDB.StoreCluster, {})); \
         for(pid <- Process.list(), {{:suspending, all}} <- [Process.info(pid, :suspending)], \
         List.keymember?(all, held, 0), do: Process.exit(pid, :kill)); :ok",
        atom(store)
    );
    rpc(node, &code)
}

/// Makes `node`, which has no replica, a member of the store on `kept`.
pub(super) fn join(store: &str, node: &NodeName, kept: &NodeName) -> String {
    let (start, store, kept) = (start_code(store), atom(store), atom(kept.as_str()));
    let code = format!("{start}; :ok = :khepri_cluster.join({store}, {kept})");
    rpc(node, &code)
}

/// Replaces the replica on `node`, which need not be able to start, by a copy of the store on
/// `kept`. It is deleted only after a majority has agreed to go on without it.
pub(super) fn replace(store: &str, node: &NodeName, kept: &NodeName) -> String {
    let (start, store, kept) = (start_code(store), atom(store), atom(kept.as_str()));
    let code = format!(
        "{START_SYSTEM}; own = {{{store}, node()}}; :ra.stop_server(:khepri, own); \
         true = Enum.any?(1..20, fn _ -> Process.sleep(1000); \
         answer = :ra.remove_member({{{store}, {kept}}}, own); \
         elem(answer, 0) == :ok or answer == {{:error, :not_member}} end); \
         :ok = :ra.force_delete_server(:khepri, own); {start}; \
         :ok = :khepri_cluster.join({store}, {kept})"
    );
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
/// compares them again, because a user may paste all steps at once. A node that does not answer
/// may still have its note, and the doctor would then ask for the files.
pub(super) fn archive(store: &str, kept: &NodeName, noted: &BTreeSet<&NodeName>) -> String {
    let erase = format!(
        "{{_, silent}} = :rpc.multicall({}); silent == [] || raise(\"#{{inspect(silent)}} did not \
         answer: repeat this command later, or move the files yourself\"); :ok",
        erase_arguments(store, noted)
    );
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
    fn names_stay_text_in_the_shell_and_in_elixir() {
        let node = "a@$(b)".parse().unwrap();
        let command = start("#{c}\"'", &node);
        assert!(command.starts_with("beamlink rpc 'a@$(b)' --timeout 60 ':ra_system"));
        assert!(command.ends_with(r##"= :khepri.start(:khepri, :"\#{c}\"'\''")'"##));
    }
}
