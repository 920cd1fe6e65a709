//! Runs a scenario with a guest and without one, until the rule has a verdict.

use std::thread;

use super::ground::{Ground, QUIET, caught};
use super::outcome::{self, Outcome};
use super::rule::Comparison;
use super::{Guest, Scenario};
use crate::otp::Otp;
use crate::skip::Missing;

/// How often the nodes are measured again if they are slower with a guest, because other work of the machine may be the cause.
const PASSES: usize = 3;

impl Scenario {
    /// Runs the scenario with the guest and without one, and judges all runs together.
    ///
    /// Both runs of a pair happen at the same time, so they find the machine equally loaded.
    /// docs/CONFORMANCE.md describes the rule.
    ///
    /// # Errors
    /// If this machine cannot run it: no root, or no such OTP.
    pub fn compare(&self, releases: &[Otp], guest: Guest<'_>) -> Result<Comparison, Missing> {
        let mut pairs = Vec::new();
        loop {
            pairs.push(self.pair(releases, guest)?);
            if let Some(comparison) = self.judge(&pairs) {
                return Ok(comparison);
            }
        }
    }

    /// Returns the outcomes of one run with the guest and one without.
    fn pair(&self, releases: &[Otp], guest: Guest<'_>) -> Result<[Outcome; 2], Missing> {
        let create = |guest| caught(|| Ground::new(self, releases, guest));
        let mut grounds = match [Some(guest), None].map(create) {
            [Ok(with), Ok(without)] => [with?, without?],
            failed => {
                return Ok(failed.map(|ground| Outcome {
                    given_up: ground.err(),
                    ..Outcome::default()
                }));
            }
        };
        both(&mut grounds, |ground| {
            self.steps.iter().try_for_each(|step| ground.happens(step))
        })?;
        measure(&mut grounds)?;
        Ok(grounds.map(Ground::finish))
    }
}

/// Does `work` in both runs at the same time. A panic gives up the run in which it happens.
fn both(
    grounds: &mut [Ground<'_>; 2],
    work: impl Fn(&mut Ground<'_>) -> Result<(), Missing> + Sync,
) -> Result<(), Missing> {
    thread::scope(|scope| {
        let [with, without] = grounds.each_mut().map(|ground| {
            let attempt = || ground.attempt(&work).unwrap_or(Ok(()));
            scope.spawn(attempt)
        });
        with.join()
            .and_then(|with| Ok(with.and(without.join()?)))
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Runs the probe in both runs. Meanwhile no other scenario measures or starts nodes.
fn measure(grounds: &mut [Ground<'_>; 2]) -> Result<(), Missing> {
    let _quiet = QUIET.lock();
    for _ in 0..PASSES {
        if grounds.iter().any(|it| it.outcome.given_up.is_some()) {
            break;
        }
        both(grounds, |ground| {
            ground.asks();
            Ok(())
        })?;
        let [with, without] = &grounds;
        if !outcome::is_slower(&with.outcome, &without.outcome) {
            break;
        }
    }
    Ok(())
}
