//! What is said on each side of a silent partition of three nodes of the real ExESDB.

use std::process::{Command, Output};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use interop::{BeamOptions, Beamlink, BlackHole, EventStore, Link, Missing, Otp};
use serde_json::{Value, json};

use crate::eventstore::ground::LIMIT;
use crate::eventstore::remedies::commands;
use crate::harness::{COOKIE, ENCRYPTED, EPMD_PORT, Network, SECRET, lists};
use crate::http::client::{PORT, wait_cluster};

const HOSTS: &[&str] = &["node0", "node1", "node2", "small", "large"];
const DURATION: Duration = Duration::from_secs(90);

/// One side: the host of its guest, its members, and those of the other side.
#[derive(Clone, Copy)]
struct Side {
    host: usize,
    own: &'static [usize],
    others: &'static [usize],
}

const SIDES: [Side; 2] = [
    Side {
        host: 3,
        own: &[0],
        others: &[1, 2],
    },
    Side {
        host: 4,
        own: &[1, 2],
        others: &[0],
    },
];

fn member(at: usize) -> String {
    format!("ex_esdb@{}", HOSTS[at])
}

#[test]
#[ignore = "long, alone"]
fn each_statement_about_a_partition_is_true() {
    match start() {
        Ok((network, store)) => partition(&network, store),
        Err(missing) => missing.skip_even_in_ci(),
    }
}

fn start() -> Result<(Network, EventStore), Missing> {
    if !EventStore::is_chosen() {
        return Err(EventStore::missing());
    }
    let network = Network::of(Otp::chosen()?, HOSTS)?.with_epmds(3)?;
    let options = BeamOptions::new(&network.otp, "", COOKIE, EPMD_PORT)
        .erl("-phoenix_pubsub name ex_esdb_system")
        .env("EX_ESDB_CLUSTER_SECRET", SECRET)
        .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", ENCRYPTED.address);
    let store = EventStore::start_on(&network.hosts[..3], options)?;
    interop::used("the real ExESDB");
    Ok((network, store))
}

fn partition(network: &Network, mut store: EventStore) {
    let _guests = SIDES.map(|side| {
        let options = ENCRYPTED.of_beamlink(network.beamlink(side.host));
        Beamlink::start(options.args(&["--http", PORT]))
    });
    for node in &mut store.members {
        node.wait_until(
            "elem(:erlang.statistics(:wall_clock), 0) > 31_000",
            "true",
            LIMIT,
        );
        for side in SIDES {
            lists(node, &network.guest(side.host), LIMIT);
        }
    }
    store.members[0].wait_until("Fixture.EventStore.take_over()", "true", LIMIT);
    let links = Vec::from_iter(network.hosts.iter().map(|host| host.impair(1).unwrap()));
    cut_and_heal(network, &links);
    sleep(Duration::from_secs(15));
    for node in &mut store.members {
        node.wait_until("length(Node.list())", "4", LIMIT);
    }
    follow_remedies(network);
    for node in &mut store.members {
        assert_ne!(node.value("Fixture.EventStore.worker()"), "nil");
    }
}

fn cut_and_heal(network: &Network, links: &[Link]) {
    // Only the receiver can drop multicast. To the doctor, a host whose heartbeats arrive is up.
    let [small, large] = SIDES.map(|side| [side.own, &[side.host]].concat());
    for (own, others) in [(&small, &large), (&large, &small)] {
        let holes = Vec::from_iter(others.iter().map(|at| BlackHole::From(&network.hosts[*at])));
        own.iter().for_each(|at| links[*at].black_holes(&holes));
    }
    let begin = Instant::now();
    let wait_until = |moment: Duration| sleep(moment.saturating_sub(begin.elapsed()));
    for (seconds, hearing) in [(10, "no longer heard"), (80, "not connected")] {
        wait_until(Duration::from_secs(seconds));
        scope(|threads| {
            for side in SIDES {
                threads.spawn(move || doctor_and_page(network, side, hearing));
                threads.spawn(move || validate_and_health(network, side));
            }
        });
    }
    wait_until(DURATION);
    links.iter().for_each(|link| link.black_holes(&[]));
}

/// Runs a command line on the host of a side, as a user would paste it.
fn run(network: &Network, side: Side, line: &str) -> (Option<i32>, String) {
    let script = format!("beamlink() {{ \"$0\" \"$@\"; }}; {line}");
    let mut shell: Command = network.hosts[side.host].command("sh");
    shell
        .args(["-c", &script, env!("CARGO_BIN_EXE_beamlink")])
        .env("RELEASE_COOKIE", COOKIE)
        .env("EX_ESDB_CLUSTER_SECRET", SECRET)
        .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", ENCRYPTED.address);
    let Output {
        status,
        stdout,
        stderr,
    } = shell.output().unwrap();
    let said = String::from_utf8([stdout, stderr].concat()).unwrap();
    (status.code(), said)
}

fn faults(findings: &Value) -> Vec<&Value> {
    let all = findings.as_array().unwrap().iter();
    all.filter(|it| it["severity"] == "fault").collect()
}

fn doctor(network: &Network, side: Side) -> Value {
    let line = format!("beamlink doctor {} --json", member(side.own[0]));
    let (_, said) = run(network, side, &line);
    serde_json::from_str(&said).unwrap_or_else(|_| panic!("{said}"))
}

fn doctor_and_page(network: &Network, side: Side, hearing: &str) {
    let page = wait_cluster(&network.hosts[side.host], |_| true);
    let has_quorum = side.own.len() > 1;
    for findings in [&doctor(network, side)["findings"], &page["findings"]] {
        eprintln!("{}: {findings:#}", HOSTS[side.host]);
        let [fault] = faults(findings)[..] else {
            panic!("{findings:#}");
        };
        assert_eq!(fault["code"], "partitioned", "{fault:#}");
        for at in 0..3 {
            let is_named = fault["subject"].to_string().contains(&member(at));
            assert_eq!(is_named, side.others.contains(&at), "{fault:#}");
        }
        let quorum = if has_quorum { "a quorum" } else { "no quorum" };
        let seen = fault["seen"].as_str().unwrap();
        assert!(seen.contains(hearing) && seen.contains(quorum), "{seen}");
    }
    let leaders = &page["stores"][0]["leaders"];
    let is_own = side.own.iter().any(|at| *leaders == json!([member(*at)]));
    assert!(
        if has_quorum {
            is_own
        } else {
            *leaders == json!([])
        },
        "{leaders}"
    );
}

fn validate_and_health(network: &Network, side: Side) {
    let (node, has_quorum) = (member(side.own[0]), side.own.len() > 1);
    let (status, said) = run(
        network,
        side,
        &format!("beamlink events health --node {node}"),
    );
    eprintln!("{said}");
    assert_eq!(status, Some(if has_quorum { 0 } else { 17 }), "{said}");
    let verdict = if has_quorum {
        "but is not healthy"
    } else {
        "behind a partition"
    };
    assert!(said.contains(verdict), "{said}");
    for other in side.others {
        let row = format!("{}  no answer  unknown", member(*other));
        assert!(said.contains(&row), "{said}");
    }
    let (status, said) = run(
        network,
        side,
        &format!("beamlink validate {node} --replicas 3"),
    );
    eprintln!("{said}");
    assert_eq!(status, Some(1), "{said}");
    let others = Vec::from_iter(side.others.iter().map(|at| member(*at))).join(", ");
    assert!(
        said.contains(&format!("reg_gh: no answer from {others}")),
        "{said}"
    );
    assert!(!said.contains("sorts before"), "{said}");
}

/// Swarm may have forgotten workers, or may still wait for a node. Nothing else is wrong.
fn follow_remedies(network: &Network) {
    let [side, _] = SIDES;
    for round in 0.. {
        let report = doctor(network, side);
        let faults = faults(&report["findings"]);
        eprintln!("after the heal: {faults:#?}");
        if faults.is_empty() {
            break;
        }
        assert!(round < 3 && faults.iter().all(|it| it["code"] == "swarm-stuck"));
        for command in faults.into_iter().flat_map(commands) {
            let (status, said) = run(network, side, command);
            assert_eq!(status, Some(0), "{command}: {said}");
        }
    }
    for side in SIDES {
        let node = member(side.own[0]);
        let (status, said) = run(
            network,
            side,
            &format!("beamlink validate {node} --replicas 3"),
        );
        assert_eq!(status, Some(0), "{said}");
        let (_, said) = run(
            network,
            side,
            &format!("beamlink events health --node {node}"),
        );
        assert!(said.starts_with("reg_gh accepts appends\n"), "{said}");
        wait_cluster(&network.hosts[side.host], |page| {
            faults(&page["findings"]).is_empty()
        });
    }
}
