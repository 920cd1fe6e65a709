//! All scenarios, by theme. In none of them may a guest harm the cluster.

// To add a scenario:
//
// 1. Add a `Scenario` to a file of `interop/src/scenarios/`: a name, the number of real nodes, and
//    the steps. `Step` in `interop/src/scenario/mod.rs` lists the possible steps, and `standing`
//    below returns those that start the nodes and beamlink.
// 2. Run it as root: `SCENARIO="its name" ./scripts/conformance`. docs/CONFORMANCE.md says when it
//    fails, and where its figures are.
// 3. Name it in `SELECTED` in `tests/scenarios.rs` if `scripts/test --all` should run it each time.

mod epmd;
mod guest;
mod join;
mod members;
mod partition;
mod rabbitmq;
mod restart;
mod settings;
mod strangers;
mod tls;

use std::time::Duration;

use crate::scenario::Step::{Passes, Starts, Whole};
use crate::scenario::{Scenario, Step, Who};

/// After this time, nodes with `net_ticktime` 4 have lost a silent peer.
const DEAF: Duration = Duration::from_secs(7);
/// After this time, earlier nodeups and nodedowns no longer count towards the four that reset a store.
const CALM: Duration = Duration::from_millis(6_500);

fn nodes(numbers: std::ops::Range<usize>) -> Vec<Who> {
    numbers.map(Who::Node).collect()
}

fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Starts `count` real nodes and the guest, and waits until the stores accept writes.
fn standing(count: usize) -> Vec<Step> {
    let mut steps = vec![Starts(nodes(0..count)), Whole("start")];
    if count > 3 {
        // Pause before the guest starts. Otherwise a node would see four nodeups in quick
        // succession (three real nodes and the guest), which resets its store.
        steps.push(Passes(CALM));
    }
    steps.extend([Starts(vec![Who::Guest]), Whole("guest joins"), Passes(CALM)]);
    steps
}

fn after(standing: Vec<Step>, then: Vec<Step>) -> Vec<Step> {
    [standing, then].concat()
}

/// Returns all scenarios.
pub fn scenarios() -> Vec<Scenario> {
    [
        join::scenarios(),
        restart::scenarios(),
        guest::scenarios(),
        partition::scenarios(),
        strangers::scenarios(),
        epmd::scenarios(),
        settings::scenarios(),
        rabbitmq::scenarios(),
        tls::scenarios(),
        members::scenarios(),
    ]
    .concat()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::scenarios;

    #[test]
    fn each_has_a_name_of_its_own() {
        let all = scenarios();
        let names: BTreeSet<&str> = all.iter().map(|scenario| scenario.name).collect();
        assert_eq!(names.len(), all.len());
    }
}
