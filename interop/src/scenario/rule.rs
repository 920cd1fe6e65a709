//! Decides from the outcomes of all runs whether a scenario passes.

use std::collections::BTreeMap;

use super::outcome::{self, Harm, Kind, Outcome};
use super::{Incident, Scenario};

/// A scenario fails if this many of its runs with a guest, or without one, were given up.
const STUCK: usize = 2;

/// The verdict on a scenario, and the runs on which it rests.
#[derive(Debug, Clone)]
pub struct Comparison {
    /// Every pair of runs, oldest first: the run with the guest, and the run without.
    pub pairs: Vec<[Outcome; 2]>,
    /// The harm that is not excused.
    pub harm: Vec<Harm>,
    /// The harm that is excused, with the reason.
    pub excused: Vec<(Harm, &'static str)>,
}

impl Comparison {
    /// Returns how often each incident happened in all runs with the guest, and in all without.
    pub fn counts(&self) -> BTreeMap<Incident, [usize; 2]> {
        let mut counts: BTreeMap<Incident, [usize; 2]> = BTreeMap::new();
        for (side, run) in self.pairs.iter().flat_map(|pair| pair.iter().enumerate()) {
            for (incident, _) in &run.incidents {
                counts.entry(*incident).or_default()[side] += 1;
            }
        }
        counts
    }
}

impl Scenario {
    /// Returns the verdict on these pairs of runs, or `None` if it needs another pair.
    ///
    /// Harm that is [certain](Outcome::certain_harm) counts in every run, even in one that was
    /// given up. Only times, log lines and the guest's figures are compared between finished runs.
    pub(super) fn judge(&self, pairs: &[[Outcome; 2]]) -> Option<Comparison> {
        let mut harm = Vec::new();
        for (side, label) in ["with a guest", "without a guest"].into_iter().enumerate() {
            let runs = pairs.iter().map(|pair| &pair[side]);
            for (run, number) in runs.clone().zip(1..) {
                let found = run.certain_harm().into_iter();
                let place = format!("run {number} {label}");
                harm.extend(found.map(|(kind, text)| Harm::new(kind, &place, &text)));
            }
            if let Some(reason) = runs.filter_map(|run| run.given_up.as_ref()).nth(STUCK - 1) {
                harm.push(Harm::new(Kind::Stuck, label, reason));
            }
        }
        let fails = |harm: &[Harm]| harm.iter().any(|harm| self.excuse(harm).is_none());
        let is_certain = fails(&harm);
        let is_finished = |pair: &&[Outcome; 2]| pair.iter().all(|run| run.given_up.is_none());
        let finished: Vec<&[Outcome; 2]> = pairs.iter().filter(is_finished).collect();
        harm.extend(outcome::worse(&finished));
        harm.retain(|harm| !harm.is_delay_below(self.tolerated_delay));
        let is_open = finished.is_empty() || fails(&harm) && finished.len() < *self.pairs.end();
        if pairs.len() < *self.pairs.start() || is_open && !is_certain {
            return None;
        }
        let excused = harm
            .iter()
            .filter_map(|it| Some((it.clone(), self.excuse(it)?)));
        let excused = excused.collect();
        harm.retain(|harm| self.excuse(harm).is_none());
        Some(Comparison {
            pairs: pairs.to_vec(),
            harm,
            excused,
        })
    }

    /// Returns the scenario's excuse for this harm. Losses and resets need a traced cause instead.
    fn excuse(&self, harm: &Harm) -> Option<&'static str> {
        let (kind, reason) = self.excuses.iter().find(|(kind, _)| *kind == harm.kind)?;
        (!matches!(kind, Kind::Losses | Kind::Resets)).then_some(*reason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a run with one mark for each thing that happened: `R` and `L` for an untraced reset
    /// and loss, `r` for a traced reset, `f` for a flap, `w` for a warning, `x` if it was given up.
    fn run(marks: &str) -> Outcome {
        let mut run = Outcome::default();
        for mark in marks.chars() {
            match mark {
                'R' => run.incidents.push((Incident::UntracedReset, String::new())),
                'L' => run.incidents.push((Incident::UntracedLoss, String::new())),
                'r' => run
                    .incidents
                    .push((Incident::ResetByRealNodes, String::new())),
                'f' => run.flaps = 2,
                'w' => run.log.push("[warning] late".to_owned()),
                'x' => run.given_up = Some("no answer".to_owned()),
                _ => {}
            }
        }
        run
    }

    /// Gives the rule one pair after the other until it decides. A pair is written `with/without`,
    /// and clean pairs follow the last one.
    fn verdict(scenario: &Scenario, pairs: &str) -> Comparison {
        let mut next = pairs.split(' ').chain(std::iter::repeat("/"));
        let mut pairs = Vec::new();
        loop {
            let (with, without) = next.next().unwrap().split_once('/').unwrap();
            pairs.push([run(with), run(without)]);
            if let Some(comparison) = scenario.judge(&pairs) {
                return comparison;
            }
        }
    }

    fn scenario() -> Scenario {
        Scenario::new("test", 3, Vec::new())
    }

    fn harm(scenario: &Scenario, pairs: &str) -> Vec<Kind> {
        let harm = verdict(scenario, pairs).harm;
        harm.iter().map(|harm| harm.kind).collect()
    }

    #[test]
    fn clean_runs_do_not_erase_a_reset_or_a_loss() {
        assert_eq!(harm(&scenario(), "R/"), [Kind::Resets]);
        assert_eq!(harm(&scenario(), "L/"), [Kind::Losses]);
        assert_eq!(harm(&scenario(), "x/ R/"), [Kind::Resets]);
    }

    #[test]
    fn a_run_that_was_given_up_counts_and_so_does_its_partner() {
        assert_eq!(harm(&scenario(), "Rx/"), [Kind::Resets]);
        assert_eq!(harm(&scenario(), "L/x"), [Kind::Losses]);
        assert_eq!(harm(&scenario(), "fx/"), [Kind::Flaps]);
    }

    #[test]
    fn the_same_harm_without_a_guest_is_not_a_cause() {
        assert_eq!(harm(&scenario(), "R/R"), [Kind::Resets, Kind::Resets]);
        assert_eq!(harm(&scenario(), "/L"), [Kind::Losses]);
    }

    #[test]
    fn an_excuse_is_not_a_cause() {
        let excused = |kind| scenario().excused(kind, "any node does that");
        assert_eq!(harm(&excused(Kind::Resets), "R/"), [Kind::Resets]);
        assert_eq!(harm(&excused(Kind::Flaps), "f/"), []);
    }

    #[test]
    fn three_resets_in_ten_runs_fail_in_any_order() {
        let scenario = Scenario {
            pairs: 10..=10,
            ..scenario()
        };
        for order in (0..1_u32 << 10).filter(|order| order.count_ones() == 3) {
            let pair = |bit: u32| if order >> bit & 1 == 1 { "R/" } else { "/" };
            let pairs: Vec<&str> = (0..10).map(pair).collect();
            assert_eq!(harm(&scenario, &pairs.join(" ")), [Kind::Resets; 3]);
        }
    }

    #[test]
    fn traced_resets_pass_and_are_counted_in_all_runs() {
        let verdict = verdict(&scenario(), "rrx/r r/");
        assert!(verdict.harm.is_empty());
        let counts = [(Incident::ResetByRealNodes, [3, 1])];
        assert_eq!((verdict.pairs.len(), verdict.counts()), (2, counts.into()));
    }

    #[test]
    fn a_scenario_is_repeated_while_chance_may_be_the_cause() {
        let decided = |pairs| {
            let verdict = verdict(&scenario(), pairs);
            (verdict.pairs.len(), verdict.harm.len())
        };
        assert_eq!(decided("/"), (1, 0));
        assert_eq!(decided("w/"), (3, 0));
        assert_eq!(decided("w/ w/ w/ w/ w/"), (5, 1));
        assert_eq!(decided("x/"), (2, 0));
        assert_eq!(decided("/x /x"), (2, 1));
    }
}
