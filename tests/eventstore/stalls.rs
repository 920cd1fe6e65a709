//! Members whose log is not written. Each check once passed while every append timed out.

use beamlink::eventstore::Expected::Any;
use beamlink::eventstore::{StoreError, StoreFault};

use crate::eventstore::commands::{done, output, start};
use crate::eventstore::faults::logs;
use crate::eventstore::ground::{OpenStore, on_ground};

#[test]
fn a_store_whose_logs_hang_is_not_healthy() {
    on_ground(&[health_fails_once_a_majority_is_stalled]);
}

/// Suspends the log of a member, and gives it an entry to write.
fn stall(ground: &mut OpenStore, member: usize) {
    ground.ask(member, ":sys.suspend(log())");
    ground.ask(member, "spawn(fn -> :khepri.put(:reg_gh, [:stalled], 1) end)");
    let metrics = "metrics = :ra.key_metrics({:reg_gh, node()})";
    let waits = format!("{metrics}; metrics.last_index > metrics.last_written_index");
    ground.wait(member, &waits);
}

fn health_fails_once_a_majority_is_stalled(ground: &mut OpenStore) {
    let leader = ground.leader();
    let [first, second] = [1, 2].map(|step| (leader + step) % 3);
    stall(ground, first);
    let said = done(ground, "health");
    let fault = format!("{} is stalled", ground.cluster.members[first].name());
    assert!(said.contains("accepts appends, but is not healthy"), "{said}");
    assert!(said.contains(&fault), "{said}");
    assert_eq!(said.matches("stalled").count(), 1, "{said}");

    stall(ground, second);
    let command = start(ground, "health", "");
    let health = ground.run(ground.store.health());
    let said = output(command, 17);
    assert!(said.contains("no majority of the members writes"), "{said}");
    let mut nodes = [first, second].map(|at| ground.cluster.members[at].name().parse().unwrap());
    nodes.sort();
    assert_eq!(health.writable(), Err(StoreError::Stalled(nodes.to_vec())));
    assert_eq!(health.faults, nodes.map(StoreFault::Stalled));

    logs(ground, "resume");
    ground.append("resumed", Any, "a").unwrap();
    assert_eq!(ground.run(ground.store.health()).faults, []);
}
