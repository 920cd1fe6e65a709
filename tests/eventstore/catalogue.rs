//! The set-ups of `doctor::catalogue` that have a store.

use interop::{BeamNode, EventStore};

use crate::doctor::catalogue::Observers;
use crate::eventstore::ground::LIMIT;
use crate::eventstore::random_faults::{start, ticktime};
use crate::harness::{COOKIE, ENCRYPTED, Network, SECRET, on_ground};

const FLAGS: &[&str] = &["--secret", SECRET, "--multicast-addr", ENCRYPTED.address];

fn settle(store: &mut EventStore) {
    for node in &mut store.members {
        let is_old = "elem(:erlang.statistics(:wall_clock), 0) > 31_000";
        node.wait_until(is_old, "true", LIMIT);
    }
}

/// Connects an application whose name sorts before those of the store.
fn application(network: &Network) -> BeamNode {
    let mut node = BeamNode::start(network.beam("api", 0).net_ticktime(ticktime())).unwrap();
    assert_eq!(node.value("Node.connect(:ex_esdb@node0)"), "true");
    node
}

/// The doctor once told such a node to start a second one, which splits the store.
#[test]
#[ignore = "system"]
fn a_single_store_is_no_fault() {
    on_ground(start(1), |(network, mut store)| {
        store.members[0].value(r#"System.put_env("EX_ESDB_DB_TYPE", "single")"#);
        settle(&mut store);
        let observers = Observers::new(&network, "ex_esdb@node0", FLAGS, ticktime());
        observers.find_no_fault("a single store", 1, "4.7", &[]);
        let _application = application(&network);
        observers.find_no_fault("a single store and an application", 2, "4.7", &[]);
    });
}

/// Such a name once kept `validate` from passing, and so blocked each rolling restart.
#[test]
#[ignore = "system"]
fn a_name_that_sorts_before_those_of_a_store_is_no_fault() {
    on_ground(start(2), |(network, mut store)| {
        settle(&mut store);
        let observers = Observers::new(&network, "ex_esdb@node0", FLAGS, ticktime());
        observers.find_no_fault("two replicas", 2, "4.7", &[]);
        let _application = application(&network);
        observers.find_no_fault("two replicas and an application", 3, "4.7", &[]);
        let gateway = store.real_gateway_on("admin", &network.hosts[1]);
        if gateway.is_some() {
            observers.find_no_fault("two replicas and a gateway", 4, "4.7", &[]);
        }

        // A member that has come back from a crash looks whole until its timer fires.
        store.members[1].value("Fixture.EventStore.pretend_first_join_is_due()");
        let mut validate = network.command(2, &["validate", "ex_esdb@node0", "--replicas", "2"]);
        let output = validate.env("RELEASE_COOKIE", COOKIE).output().unwrap();
        let said = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(1), "{said}");
        assert!(said.contains("copied or replaced"), "{said}");
    });
}

/// khepri forgets a store if it is asked for its stores while the server is down.
#[test]
#[ignore = "long"]
fn looking_at_a_store_whose_server_restarts_changes_nothing() {
    if !EventStore::is_chosen() {
        return EventStore::missing().skip_even_in_ci();
    }
    on_ground(start(1), |(network, mut store)| {
        let node = &mut store.members[0];
        node.value(":ok = :ra.stop_server(:khepri, {:reg_gh, node()})");
        for words in [
            &["doctor", "--listen=0.1"][..],
            &["events", "health", "--node"],
        ] {
            let mut command = network.command(1, words);
            let command = command.arg(node.name()).env("RELEASE_COOKIE", COOKIE);
            command.output().unwrap();
        }
        node.value(":ok = :ra.restart_server(:khepri, {:reg_gh, node()})");
        assert_eq!(node.value(":khepri.get_store_ids()"), "[:reg_gh]");
    });
}
