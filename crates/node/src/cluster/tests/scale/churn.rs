//! Minutes in which nodes crash and connections break at random.

use super::*;

impl Sim {
    /// Runs for a time. Twice a second, a BEAM crashes or a guest loses a connection.
    fn churn(&mut self, time: f64) {
        let end = self.now + seconds(time);
        while self.now < end {
            let beam = self.rng.random_range(self.guests..self.nodes.len());
            let links = self.links_of(beam);
            if self.nodes[beam].up && self.rng.random_bool(0.5) {
                let pause = seconds(self.rng.random_range(1.0..15.0));
                // Its monitors of nodes begin anew.
                self.nobody_flapped();
                self.nodes[beam].met.clear();
                self.restart(beam, pause);
            } else if let Some((_, (conn, end))) = links.first() {
                self.close(*conn, *end, RefusalKind::Silent);
            }
            self.run(self.now + seconds(0.5));
        }
    }
}

/// Returns when each guest has met a node.
fn two_guests_among_many(seed: u64) -> Vec<Vec<(Duration, Option<usize>)>> {
    let mut sim = Sim::new(2, 200, seed);
    for node in sim.nodes.iter_mut().step_by(4) {
        node.dials_heard = false;
    }
    sim.whole(120.0);
    sim.churn(180.0);
    sim.restart(1, seconds(0.0));
    sim.churn(120.0);
    sim.run(sim.now + seconds(15.0));
    sim.whole(60.0);
    sim.nobody_flapped();
    sim.nodes.into_iter().take(2).map(|it| it.met).collect()
}

#[test]
fn two_guests_among_two_hundred_nodes_that_restart() {
    for seed in 1..=2 {
        for met in two_guests_among_many(seed) {
            assert!(met.len() > 201, "seed {seed}: no connection was made again");
        }
    }
}

#[test]
fn the_same_seed_gives_the_same_history() {
    let history = two_guests_among_many(7);
    assert_eq!(history, two_guests_among_many(7));
    assert_ne!(history, two_guests_among_many(8));
}
