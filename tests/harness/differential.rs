//! What the differential tests share. They let BEAMs judge generated configurations, and compare
//! beamlink and the doctor with that.

use std::process::Command;

use interop::{BeamNode, Missing, Otp};
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use serde_json::Value;

/// Runs `test` on each of these releases at the same time, each with a seed of its own. `test`
/// returns the differences that it has found. `DIFFERENTIAL_SEED` selects other configurations.
pub(crate) fn with_seeds(
    releases: &[Result<Otp, Missing>],
    test: impl Fn(&Otp, StdRng) -> Result<Vec<String>, Missing> + Sync,
) {
    let seed = std::env::var("DIFFERENTIAL_SEED").map_or(1, |seed| seed.parse().unwrap());
    let run = |otp: &Result<Otp, Missing>, at: u64| {
        test(&otp.clone()?, StdRng::seed_from_u64(seed * 16 + at))
    };
    let results: Vec<_> = std::thread::scope(|scope| {
        let run = &run;
        let threads = releases.iter().zip(0..);
        let threads: Vec<_> = threads
            .map(|(otp, at)| scope.spawn(move || run(otp, at)))
            .collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap())
            .collect()
    });
    let mut differences = Vec::new();
    for result in results {
        match result {
            Ok(found) => differences.extend(found),
            Err(missing) => missing.skip(),
        }
    }
    assert!(
        differences.is_empty(),
        "seed {seed}:\n{}",
        differences.join("\n\n")
    );
}

/// Returns one of `choices`. A choice that is listed twice is twice as likely.
pub(crate) fn pick<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    *choices.choose(random).unwrap()
}

/// Restarts the distribution of `node` under another name, which is much quicker than a new BEAM.
pub(crate) fn restart(node: &mut BeamNode, name: &str) {
    assert_eq!(
        node.value(&format!("Fixture.Distribution.restart({name:?})")),
        ":ok"
    );
}

/// The output of `beamlink doctor --json`, and its exit status.
pub(crate) struct Report(pub(crate) Value, Option<i32>);

impl Report {
    /// Runs `doctor`, which has all its arguments but `--json`.
    pub(crate) fn of(doctor: &mut Command) -> Report {
        let output = doctor.arg("--json").output().unwrap();
        let json = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        Report(json, output.status.code())
    }

    pub(crate) fn first(&self) -> &Value {
        &self.0["findings"][0]
    }

    /// Checks that the cluster is healthy, and that both of its nodes have answered.
    pub(crate) fn is_healthy(&self) -> Result<(), String> {
        let nodes = self.0["nodes"].as_array().into_iter().flatten();
        let answered = nodes.filter(|node| !node["facts"].is_null()).count();
        if self.0["verdict"] == "healthy" && answered >= 2 {
            return self.concludes("healthy", 0);
        }
        Err(format!(
            "{answered} answered, and the doctor finds {:#}",
            self.0["findings"]
        ))
    }

    /// Checks that the first finding is a fault with one of these codes, and that the verdict and
    /// the status report it.
    pub(crate) fn blames(&self, codes: &[&str]) -> Result<(), String> {
        let first = self.first();
        if first["severity"] == "fault" && codes.iter().any(|code| first["code"] == *code) {
            return self.concludes("faults", 1);
        }
        Err(format!(
            "the cause is among {codes:?}, but the doctor finds {first:#}"
        ))
    }

    fn concludes(&self, verdict: &str, status: i32) -> Result<(), String> {
        if self.0["verdict"] == verdict && self.1 == Some(status) {
            return Ok(());
        }
        Err(format!(
            "the verdict is {} with status {:?}, not {verdict:?} with {status}",
            self.0["verdict"], self.1
        ))
    }
}
