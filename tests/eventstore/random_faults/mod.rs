//! The fault run: clients use a store through each of its nodes, while faults hit it in a random
//! order and at random moments. A BEAM then says what is stored, and a checker compares that with
//! what the clients were told.
//!
//! A seed fixes the faults and the requests, but not how they interleave.
//!
//! The faults are signals, a pause, a partition, crashes, a full disk and a restart. With the real
//! ExESDB, all nodes are then lost, and the doctor's rescue must restore every event.
//!
//! CI makes a short run with the stand-in. With the real ExESDB each seed takes about six minutes.
//! An even seed starts five nodes instead of three:
//!
//! ```sh
//! FAULT_SEED=1,2 TEST_OTP=otp27 EX_ESDB_PATH=DIR \
//!     cargo test --test integration no_event_is_lost_by -- --ignored --nocapture
//! ```
//!
//! A failure prints its seed and its history, and `FAULT_HISTORY=1` prints the history of each run.

mod clients;
mod cluster;
mod history;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{scope, sleep};
use std::time::Duration;

use interop::{BeamOptions, EventStore, Missing, Otp};
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use self::clients::Clients;
use self::cluster::Fault::{
    Crashes, FullDisk, Partition, Pause, Sigkill, Sigterm, SlowLog, Snapshot,
};
use self::cluster::{Cluster, Fault};
use self::history::{History, Operation, Streams, omissions, violations};
use crate::harness::{COOKIE, ENCRYPTED, EPMD_PORT, Network, SECRET};

/// The stand-in has no disk, and each of its restarts ends in a snapshot.
const OF_STAND_IN: &[Fault] = &[Sigterm, Sigkill, Pause, Partition, Crashes, SlowLog];

#[test]
#[ignore = "system"]
fn no_event_is_lost_in_a_short_run() {
    if let Err(missing) = run(1, 3, OF_STAND_IN) {
        missing.skip();
    }
}

/// `FAULT_SEED` chooses the seeds, with commas between them. An even one has five members.
#[test]
#[ignore = "long"]
fn no_event_is_lost_by_the_real_exesdb() {
    if !EventStore::is_chosen() {
        return EventStore::missing().skip_even_in_ci();
    }
    let random = u32::from(rand::random::<u16>());
    let seeds = std::env::var("FAULT_SEED").unwrap_or(format!("{random},{}", random + 1));
    for seed in seeds.split(',').map(|seed| seed.parse::<u64>().unwrap()) {
        let count = if seed % 2 == 0 { 5 } else { 3 };
        if let Err(missing) = run(seed, count, &[OF_STAND_IN, &[FullDisk, Snapshot]].concat()) {
            return missing.skip();
        }
    }
}

/// Each run on the real ExESDB ends with that loss. This one has little else, and is quick. With
/// five members, the empty one still looks for a store to join while the rescue runs.
#[test]
#[ignore = "long"]
fn the_rescue_restores_all_events_after_the_loss_of_all_nodes() {
    if !EventStore::is_chosen() {
        return EventStore::missing().skip_even_in_ci();
    }
    if let Err(missing) = run(12, 5, &[SlowLog]) {
        missing.skip();
    }
}

/// Starts `count` members on hosts of their own, beside the host `guest`.
pub(super) fn start(count: usize) -> Result<(Network, EventStore), Missing> {
    let names = ["node0", "node1", "node2", "node3", "node4"];
    let hosts = [&names[..count], &["guest"]].concat();
    let network = Network::of(Otp::chosen()?, &hosts)?.with_epmds(count)?;
    let options = BeamOptions::new(&network.otp, "", COOKIE, EPMD_PORT)
        .erl("-phoenix_pubsub name ex_esdb_system")
        .env("EX_ESDB_CLUSTER_SECRET", SECRET)
        .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", ENCRYPTED.address);
    let store = EventStore::start_on(&network.hosts[..count], options.net_ticktime(ticktime()))?;
    interop::used(match store.is_real() {
        true => "the real ExESDB",
        false => "our stand-in for ExESDB",
    });
    Ok((network, store))
}

/// Real nodes lose each other in the longer pauses and partitions. Those of the stand-in must not.
pub(super) fn ticktime() -> u32 {
    if EventStore::is_chosen() { 12 } else { 60 }
}

fn run(seed: u64, count: usize, faults: &[Fault]) -> Result<(), Missing> {
    let (network, store) = start(count)?;
    let directory = tempfile::tempdir().unwrap();
    let settings = format!(
        "RELEASE_COOKIE={COOKIE}\nEX_ESDB_CLUSTER_SECRET={SECRET}\n\
         EX_ESDB_GOSSIP_MULTICAST_ADDR={}\nBEAMLINK_NET_TICKTIME={}\n",
        ENCRYPTED.address,
        ticktime()
    );
    std::fs::write(directory.path().join(".env.cluster"), settings).unwrap();
    let history = History::new();
    let clients = Clients {
        network: &network,
        history: &history,
        directory: directory.path(),
        seed,
        // Each client must write several times while its node boots.
        pause: if store.is_real() { 2000 } else { 600 },
        is_running: AtomicBool::new(true),
    };
    let stored = catch_unwind(AssertUnwindSafe(|| exercise(&clients, store, faults)));
    let operations = history.operations();
    let found = match &stored {
        Ok(stored) => violations(&operations, stored),
        Err(_) => vec!["the run has stopped early, for the reason above".to_owned()],
    };
    let acknowledged = operations
        .iter()
        .filter_map(Operation::acknowledged)
        .count();
    eprintln!(
        "seed {seed}: {acknowledged} of {} operations are appends",
        operations.len()
    );
    if !found.is_empty() || std::env::var_os("FAULT_HISTORY").is_some() {
        operations.iter().for_each(|it| eprintln!("{it}"));
    }
    assert!(found.is_empty(), "seed {seed}:\n{}", found.join("\n"));
    assert_eq!(omissions(&operations), [""; 0], "seed {seed}");
    assert!(
        acknowledged > 10 * faults.len(),
        "the clients did too little"
    );
    Ok(())
}

/// Causes the faults while the clients run, and returns what is stored in the end.
fn exercise(clients: &Clients<'_>, store: EventStore, faults: &[Fault]) -> Streams {
    let (count, is_real) = (store.members.len(), store.is_real());
    let mut cluster = Cluster::new(clients, store);
    let (mut faults, mut random) = (faults.to_vec(), StdRng::seed_from_u64(clients.seed));
    faults.shuffle(&mut random);
    cluster.recover();
    clients.fill();
    scope(|threads| {
        for at in 0..count {
            threads.spawn(move || clients.commands(at));
            threads.spawn(move || clients.tail(at));
        }
        threads.spawn(|| clients.open_stores());
        threads.spawn(|| clients.doctors());
        let suffered = catch_unwind(AssertUnwindSafe(|| {
            for fault in faults {
                sleep(Duration::from_millis(random.random_range(500..3000)));
                cluster.suffer(fault, &mut random);
                cluster.recover();
            }
            sleep(Duration::from_secs(2));
        }));
        clients.is_running.store(false, Relaxed);
        suffered.unwrap();
    });
    cluster.settle();
    let stored = cluster.stored();
    scope(|threads| {
        for at in 0..count {
            // On a busy machine, one run of `tail` prints only a part of what it has missed.
            threads.spawn(move || (0..40).any(|_| clients.tail_once(at)));
            threads.spawn(move || clients.read_at_the_end(at));
        }
    });
    if is_real {
        cluster.lose_all_nodes(&mut random);
        let mut rescued = cluster.stored();
        assert_eq!(rescued.remove("last"), Some(vec!["z".to_owned()]));
        assert!(rescued == stored, "the rescue has lost events");
    }
    stored
}
