//! The commands that the doctor prints, run against the real ExESDB. None may stop a node.

use beamlink::eventstore::Expected::Any;
use interop::EventStore;
use serde_json::Value;

use crate::eventstore::ground::{OpenStore, on_ground};
use crate::eventstore::sides::{append_on, run, settle};

#[test]
#[ignore = "long"]
fn each_remedy_works_without_a_restart() {
    if !EventStore::is_chosen() {
        return EventStore::missing().skip_even_in_ci();
    }
    on_ground(&[
        first_event,
        forgotten_workers,
        waiting_tracker,
        stopped_store,
        no_quorum,
        store_that_has_left,
        split,
        removed_member,
        kept_node_joins_another_side,
        another_side_joins_the_kept_node,
        deletion_that_is_repeated,
    ]);
}

/// Returns the commands of a finding, in the order of their steps.
pub(crate) fn commands(finding: &Value) -> Vec<&str> {
    let steps = [
        "command", "export", "resume", "delete", "join", "wait", "import", "compare", "archive",
    ];
    let values = steps
        .iter()
        .flat_map(|step| match &finding["evidence"][step] {
            Value::Array(many) => many.iter().collect(),
            one => vec![one],
        });
    values.filter_map(Value::as_str).collect()
}

/// Follows the doctor's first fault until there is none, and checks that it has reported `codes`.
#[track_caller]
fn follow(ground: &mut OpenStore, codes: &[&str]) {
    follow_with(ground, codes, |_, _| ());
}

/// Does the same, and calls `before` with each command before it runs.
#[track_caller]
fn follow_with(ground: &mut OpenStore, codes: &[&str], before: impl Fn(&mut OpenStore, &str)) {
    let directory = tempfile::tempdir().unwrap();
    let node = ground.cluster.members[0].name().to_owned();
    for code in codes {
        let doctor = format!("beamlink doctor {node} --only exesdb --json");
        let report: Value = serde_json::from_str(&run(ground, &directory, &doctor, 1)).unwrap();
        let finding = &report["findings"][0];
        assert_eq!(finding["code"], *code, "{:#}", report["findings"]);
        for command in commands(finding) {
            before(ground, command);
            run(ground, &directory, command, 0);
        }
    }
    let validate = format!("beamlink validate {node} --replicas 3 --wait 30");
    run(ground, &directory, &validate, 0);
    for member in 0..3 {
        ground.wait(member, r#"worker() != nil and length(read("kept")) == 1"#);
    }
}

fn first_event(ground: &mut OpenStore) {
    ground.append("kept", Any, "a").unwrap();
    settle(ground);
}

fn forgotten_workers(ground: &mut OpenStore) {
    for member in [0, 2] {
        ground.ask(member, "Swarm.Tracker.untrack(worker())");
    }
    follow(ground, &["swarm-stuck"]);
}

fn waiting_tracker(ground: &mut OpenStore) {
    let waits = "sync_node: hd(Node.list()), sync_ref: make_ref()";
    let state = format!("fn {{_, data}} -> {{:awaiting_sync_ack, %{{data | {waits}}}}} end");
    ground.ask(
        1,
        &format!(":sys.replace_state(Swarm.Tracker, {state}); :ok"),
    );
    follow(ground, &["swarm-stuck"]);
}

fn stopped_store(ground: &mut OpenStore) {
    ground.ask(2, ":khepri.stop(:reg_gh)");
    ground.leader();
    follow(ground, &["store-stopped"]);
}

fn no_quorum(ground: &mut OpenStore) {
    for member in [1, 2] {
        ground.ask(member, ":khepri.stop(:reg_gh)");
    }
    // A node that joins the store holds this lock until it has a quorum.
    let write = "fn -> :khepri.put(:reg_gh, [:locked], 1, %{timeout: :infinity}) end";
    let lock = "{{:khepri, :reg_gh}, self()}";
    ground.ask(
        0,
        &format!("spawn(fn -> :global.trans({lock}, {write}) end)"),
    );
    follow(ground, &["no-quorum"]);
}

fn store_that_has_left(ground: &mut OpenStore) {
    ground.wait(0, "take_over()");
    ground.ask(2, "lose_store()");
    follow(ground, &["store-stopped", "split-brain"]);
}

fn split(ground: &mut OpenStore) {
    ground.ask(2, "run_alone()");
    ground.append("both", Any, "b").unwrap();
    append_on(ground, 2, "both", "x");
    append_on(ground, 2, "smaller", "y");
    follow(ground, &["split-brain"]);
    let streams = ["both", "both.conflict-1", "smaller"].map(|stream| ground.ids(stream));
    assert_eq!(streams, ["b", "x", "y"]);
}

fn removed_member(ground: &mut OpenStore) {
    remove_last_member(ground);
    follow(ground, &["store-stopped", "members-differ"]);
}

fn remove_last_member(ground: &mut OpenStore) {
    ground.ask(2, ":khepri.stop(:reg_gh)");
    let removed = format!(r#"{{:reg_gh, :"{}"}}"#, ground.cluster.members[2].name());
    let remove = format!("{{:ok, _, _}} = :ra.remove_member({{:reg_gh, node()}}, {removed})");
    ground.ask(0, &remove);
}

fn kept_node_joins_another_side(ground: &mut OpenStore) {
    join_during_the_rescue(ground, 0, 1);
}

fn another_side_joins_the_kept_node(ground: &mut OpenStore) {
    join_during_the_rescue(ground, 1, 0);
}

/// ExESDB lets a lone node join another one at any time. Here that happens just before the replica
/// on node 1 is deleted, without which the two would have no quorum.
fn join_during_the_rescue(ground: &mut OpenStore, joining: usize, joined: usize) {
    for member in [1, 2] {
        ground.ask(member, "run_alone()");
    }
    let rpc = format!("rpc {} ", ground.cluster.members[1].name());
    follow_with(ground, &["split-brain"], |ground, command| {
        if command.contains(&rpc) && command.contains("force_delete_server") {
            join(ground, joining, joined);
        }
    });
}

/// The first attempt has only made node 2 a leader, and the kept node has joined it since.
fn deletion_that_is_repeated(ground: &mut OpenStore) {
    remove_last_member(ground);
    let codes = ["store-stopped", "members-differ"];
    follow_with(ground, &codes, |ground, command| {
        if let Some((lead, _)) = command.split_once(" && beamlink events export") {
            run(ground, &tempfile::tempdir().unwrap(), lead, 0);
            join(ground, 0, 2);
        } else if command.contains(":khepri_cluster.join") {
            join(ground, 1, 0);
        }
    });
}

fn join(ground: &mut OpenStore, joining: usize, joined: usize) {
    let name = ground.cluster.members[joined].name();
    let join = format!(r#":khepri_cluster.join({{:reg_gh, :"{name}"}}, 10_000)"#);
    assert_eq!(ground.ask(joining, &join), ":ok");
}
