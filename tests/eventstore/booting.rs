//! Nodes that have just started, and know no other node.

use std::time::Duration;

use interop::{EventStore, Missing};

use crate::eventstore::ground::LIMIT;
use crate::eventstore::random_faults::start;
use crate::harness::{COOKIE, Network};

const IS_OLD: &str = "elem(:erlang.statistics(:wall_clock), 0) > 29_000";

/// Runs `beamlink events` on the first host, and returns its status and all that it has printed.
fn events(network: &Network, words: &str) -> (Option<i32>, String) {
    let mut command = network.command(0, &["events"]);
    command.args(words.split(' ')).env("RELEASE_COOKIE", COOKIE);
    let output = command.output().unwrap();
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.code(), said)
}

fn refuses(network: &Network) {
    for words in ["append s t --expect none", "read s", "export -", "health"] {
        // On a loaded machine, the time can be up before the first answer.
        let runs = [2, 8].map(|seconds| format!("{words} --timeout {seconds}"));
        let mut runs = runs.iter().map(|words| events(network, words));
        let (status, said) = runs.find(|(status, _)| *status != Some(16)).unwrap();
        assert_eq!(status, Some(17), "{words}: {said}");
        assert!(said.contains("has just started"), "{words}: {said}");
    }
}

#[test]
#[ignore = "system"]
fn a_store_of_one_node_is_used_once_that_node_has_had_time_to_meet_others() {
    let (network, mut store) = match start(1) {
        Ok(started) => started,
        Err(missing) => return missing.skip(),
    };
    let node = &mut store.members[0];
    node.value(r#"System.put_env("EX_ESDB_DB_TYPE", "single")"#);
    let (status, said) = events(&network, "append single t");
    assert!(status == Some(0) && !said.contains("started"), "{said}");

    node.value(r#"System.put_env("EX_ESDB_DB_TYPE", "cluster")"#);
    let (status, said) = events(&network, "append cluster t");
    assert_eq!(status, Some(0), "{said}");
    assert_eq!(node.value(IS_OLD), "true");

    // ExESDB may start long after its node, and may then be too busy to say so.
    node.value("Fixture.EventStore.pretend_first_join_is_due()");
    refuses(&network);
    node.value(":sys.suspend(Fixture.EventStore.store_cluster())");
    refuses(&network);
}

/// docs/SAFETY.md names this order of events.
#[test]
#[ignore = "long"]
fn exesdb_loses_what_is_written_through_a_node_that_restarts_behind_a_partition() {
    if !EventStore::is_chosen() {
        return EventStore::missing().skip_even_in_ci();
    }
    if let Err(missing) = restart_behind_a_partition() {
        missing.skip();
    }
}

fn restart_behind_a_partition() -> Result<(), Missing> {
    let (network, mut store) = start(3)?;
    store.members.remove(0).terminate(LIMIT);
    network.hosts[0].set_apart(true);
    let mut node = store.boot(0, &network.hosts[0])?;
    let append = "ExESDBGater.API.append_events(:reg_gh, \"s\", [Fixture.EventStore.event(\"a\")])";
    assert_eq!(node.value(append), "{:ok, 0}");
    refuses(&network);

    network.hosts[0].set_apart(false);
    let limit = Duration::from_secs(120);
    node.wait_until("Fixture.EventStore.Witness.lack(3)", ":none", limit);
    for node in store.members.iter_mut().chain([&mut node]) {
        assert_eq!(node.value("Fixture.EventStore.Witness.events()"), r#""""#);
    }
    Ok(())
}
