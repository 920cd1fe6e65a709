//! BEAMs judge the doctor and a guest on generated clusters.
//!
//! The doctor runs on a member's host, and is given no node. It must say `healthy` exactly if the
//! members list each other, and otherwise name the fault first, with a remedy that cures it.
//!
//! Then the guest and a libcluster node join, and the same event happens to both. Each time, all
//! members must list the guest at most 10 s later than that node.
//!
//! CI runs three clusters.
//!
//! ```sh
//! cargo build --examples
//! TEST_OTP=otp28 LIBCLUSTER_PATH=DIR \
//!     cargo test --test integration generated::many -- --ignored --nocapture
//! ```
//!
//! This runs 64 clusters, and needs root. `GENERATED_CLUSTERS=7,9` runs only the clusters with
//! these numbers.

mod case;
mod cluster;
mod doctor;
mod newcomers;

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;
use std::time::Instant;

use interop::{Missing, Otp};
use rand::SeedableRng as _;
use rand::rngs::StdRng;

use crate::harness::with_seeds;
use case::{Case, Event};
use cluster::Cluster;

/// Most of a cluster's time is waiting.
const AT_ONCE: usize = 16;
/// So many clusters have each possible pair of values.
const MANY: usize = 64;

#[test]
#[ignore = "system, alone"]
fn a_sample_of_clusters() {
    with_seeds(&[Otp::chosen()], |otp, mut random| {
        differences(otp, &Case::sample(&mut random))
    });
}

#[test]
#[ignore = "long, alone"]
fn many_clusters() {
    with_seeds(&[Otp::chosen()], |otp, mut random| {
        differences(otp, &Case::choose(MANY, &mut random))
    });
}

#[test]
fn the_many_cases_have_each_possible_pair_of_values() {
    let pairs = |cases: Vec<Case>| BTreeSet::from_iter(cases.iter().flat_map(Case::pairs));
    let chosen = Case::choose(MANY, &mut StdRng::seed_from_u64(1));
    assert_eq!(pairs(chosen), pairs(Case::all()));
}

fn differences(otp: &Otp, cases: &[Case]) -> Result<Vec<String>, Missing> {
    interop::installed("ip6tables")?;
    interop::used(interop::chosen_gossip_library());
    // To repeat failures, set this variable to the numbers that they print, such as `7` or `7,7,9`.
    let mut numbers: Vec<usize> = match std::env::var("GENERATED_CLUSTERS") {
        Ok(numbers) => numbers
            .split(',')
            .map(|number| number.parse().unwrap())
            .collect(),
        Err(_) => (0..cases.len()).collect(),
    };
    // The slowest clusters start first, so that the run does not wait for them in the end.
    numbers.sort_by_key(|number| cases[*number].event != Event::CutOff);
    let numbers = Mutex::new(numbers.into_iter());
    let work = || {
        let mut found = Vec::new();
        let next = || numbers.lock().unwrap().next();
        while let Some(number) = next() {
            let (case, begin) = (cases[number], Instant::now());
            let judged = || Cluster::start(otp, case).map(judge);
            let result = catch_unwind(AssertUnwindSafe(judged));
            let result = result.unwrap_or_else(|_| Ok(Err("see its panic above".to_owned())))?;
            let outcome = match &result {
                Ok(lags) => format!("passed with lags of {lags:.1?} s"),
                Err(error) => format!("FAILED: {}", error.lines().next().unwrap_or_default()),
            };
            eprintln!(
                "cluster {number}, {case:?}, {:.0?}: {outcome}",
                begin.elapsed()
            );
            found.extend(
                result
                    .err()
                    .map(|error| format!("cluster {number}, {case:?}: {error}")),
            );
        }
        Ok(found)
    };
    thread::scope(|scope| {
        let workers = [(); AT_ONCE].map(|()| scope.spawn(work));
        let found = workers.into_iter().map(|worker| worker.join().unwrap());
        Ok(found.collect::<Result<Vec<_>, _>>()?.concat())
    })
}

fn judge(mut cluster: Cluster) -> Result<Vec<f64>, String> {
    doctor::judge(&mut cluster)?;
    newcomers::judge(&mut cluster)
}
