//! BEAMs judge `join` and the doctor on generated clusters. The doctor runs without arguments on a
//! member's host. It must say `healthy` exactly if the members list each other, and otherwise name
//! the fault first, with a remedy that cures it. `join` must join wherever a BEAM does.

mod case;
mod cluster;

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::time::Instant;

use interop::{Missing, Otp};
use rand::SeedableRng as _;
use rand::rngs::StdRng;

use super::ground::{Guest, LIMIT};
use crate::harness::{Report, with_seeds};
use case::Case;
use cluster::{Cluster, MEMBERS, STARTED};

/// Most of a cluster's time is waiting.
const AT_ONCE: usize = 4;

#[test]
#[ignore = "system, alone"]
fn a_sample_of_clusters() {
    with_seeds(&[Otp::chosen()], |otp, random| differences(otp, random, 3));
}

#[test]
#[ignore = "long"]
fn a_hundred_clusters() {
    with_seeds(&[Otp::chosen()], |otp, random| {
        differences(otp, random, 100)
    });
}

#[test]
fn a_hundred_cases_have_each_possible_pair_of_values() {
    let pairs = |cases: Vec<Case>| BTreeSet::from_iter(cases.iter().flat_map(Case::pairs));
    let chosen = Case::choose(100, &mut StdRng::seed_from_u64(1));
    assert_eq!(pairs(chosen), pairs(Case::all()));
}

fn differences(otp: &Otp, mut random: StdRng, count: usize) -> Result<Vec<String>, Missing> {
    interop::installed("ip6tables")?;
    interop::used(interop::chosen_gossip_library());
    let mut cases = Case::choose(count, &mut random);
    // To repeat a failure, set this variable to a part of the case that it prints.
    if let Ok(part) = std::env::var("GENERATED_CASE") {
        let all = Case::all()
            .into_iter()
            .filter(|it| format!("{it:?}").contains(&part));
        cases = all.cycle().take(count).collect();
    }
    let cases = Mutex::new(cases);
    let work = || {
        let mut found = Vec::new();
        let next = || cases.lock().unwrap().pop();
        while let Some(case) = next() {
            let begin = Instant::now();
            let judged = || Cluster::start(otp, case).map(judge);
            let result = catch_unwind(AssertUnwindSafe(judged));
            let result = result.unwrap_or_else(|_| Ok(Err("see its panic above".to_owned())))?;
            eprintln!("{case:?}: {result:?} after {:.0?}", begin.elapsed());
            found.extend(result.err().map(|it| format!("{case:?}: {it}")));
        }
        Ok(found)
    };
    std::thread::scope(|scope| {
        let workers = [(); AT_ONCE].map(|()| scope.spawn(work));
        let found: Result<Vec<_>, _> = workers.map(|it| it.join().unwrap()).into_iter().collect();
        Ok(found?.concat())
    })
}

fn judge(mut cluster: Cluster) -> Result<(), String> {
    let (count, others) = ("length(Node.list())", (MEMBERS - 1).to_string());
    if let Some(fault) = cluster.case.fault {
        let mut report = doctor(&cluster, &[]);
        // libcluster sends no heartbeat while it dials a closed port. The remedy then says to name
        // the nodes.
        if fault == case::Fault::ClosedPort && report.blames(&["node-alone"]).is_ok() {
            report = doctor(&cluster, &[&cluster.name(0), &cluster.name(1)]);
        }
        if cluster.nodes.iter_mut().all(|it| it.value(count) == others) {
            return Err("the fault does not keep the members apart".to_owned());
        }
        let (codes, remedy) = cluster.case.cause(fault);
        report.blames(codes)?;
        if !report.first()["remedy"].as_str().unwrap().contains(remedy) {
            return Err(format!("the remedy lacks {remedy:?}: {}", report.first()));
        }
        cluster.cure();
    }
    for node in &mut cluster.nodes {
        node.wait_until(STARTED, "true", LIMIT);
        // `global` disconnects nodes for as long as it sees an overlapping partition.
        node.wait_until(count, &others, LIMIT);
        // After such disconnections, OTP 25.2 may never return from this.
        node.value("Task.yield(Task.async(&:global.sync/0), 10_000)");
    }
    for node in &mut cluster.nodes {
        node.wait_until(count, &others, LIMIT);
    }
    doctor(&cluster, &[]).is_healthy()?;

    let mut beam = cluster.boot(MEMBERS);
    beam.wait_until(count, &MEMBERS.to_string(), LIMIT);
    beam.stop();
    cluster.resolve_guest();
    let members: BTreeSet<String> = (0..MEMBERS).map(|at| cluster.name(at)).collect();
    let flags = cluster.discovery();
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let host = &cluster.network.hosts[MEMBERS];
    let variables = [&cluster.variables()[..], &[("BEAMLINK_LOG", "debug")]].concat();
    Guest::start(host, &flags, &variables).wait(&members, LIMIT);
    Ok(())
}

fn doctor(cluster: &Cluster, nodes: &[&str]) -> Report {
    Report::of(
        cluster
            .network
            .command(0, &["doctor"])
            .args(nodes)
            .envs(cluster.variables()),
    )
}
