//! A selection of the scenarios, each with beamlink and without it: nobody is worse off because it is there.
//! `scripts/conformance` runs all of them on every OTP.

use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use interop::{Guest, Otp, Scenario, scenarios};

/// One of each kind: a node comes, a node is lost, the guest is away, is cut off, is dragged through the mud, and loses
/// what it stands on.
const SELECTED: &[&str] = &[
    "three nodes and the guest start at once",
    "two guests start together",
    "four guests start together",
    "the guest runs four times for a second, without a state directory",
    "a real node is killed and started again",
    "pids of an earlier run of the guest are used",
    "another node starts with the name of the guest, on its host",
    "the guest is frozen for two seconds",
    "the guest runs out of file descriptors while a node joins",
    "the guest comes back with another address",
    "the cluster breaks into halves for five seconds, net_ticktime 16",
    "10,000 forged heartbeats a second, encrypted with the secret",
    "the EPMD that the guest is registered with is replaced",
    "distribution over IPv6",
    "over TLS, the guest is killed and started again",
    "members of pg on both sides, and a real node starts again",
    "long names",
];
/// They wait more than they work.
const AT_A_TIME: usize = 4;
/// Answers take milliseconds, but a busy machine can delay one by hundreds. A node that waits for
/// the guest loses seconds, so only such a delay counts. `scripts/conformance` measures exactly.
const NOTICEABLE: Duration = Duration::from_secs(1);

#[test]
#[ignore = "long, alone"]
fn no_scenario_goes_worse_with_a_guest() {
    let otp = match Otp::host() {
        Ok(otp) => otp,
        Err(missing) => return missing.skip(),
    };
    let all = scenarios();
    let selected = |scenario: &&Scenario| SELECTED.contains(&scenario.name);
    let selected: Vec<&Scenario> = all.iter().filter(selected).collect();
    assert_eq!(selected.len(), SELECTED.len());
    let waiting = Mutex::new(selected);
    let harm = Mutex::new(Vec::new());
    let work = || {
        loop {
            let next = waiting.lock().unwrap().pop();
            let Some(scenario) = next else { break };
            let binary = Path::new(env!("CARGO_BIN_EXE_beamlink"));
            let scenario = Scenario {
                tolerated_delay: NOTICEABLE,
                ..scenario.clone()
            };
            match scenario.compare(std::slice::from_ref(&otp), Guest::Beamlink(binary)) {
                Ok(comparison) => {
                    eprintln!("{}: {:?}", scenario.name, comparison.counts());
                    let found = comparison.harm.iter();
                    let found = found.map(|found| format!("{}: {found}", scenario.name));
                    harm.lock().unwrap().extend(found);
                }
                Err(missing) => return missing.skip(),
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..AT_A_TIME {
            scope.spawn(work);
        }
    });
    let harm = harm.into_inner().unwrap();
    assert!(harm.is_empty(), "{harm:#?}");
}
