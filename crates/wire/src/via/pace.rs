//! Limits how often a waiting command or visitor logs in with ssh.

use std::time::{Duration, Instant};

/// The number of failed attempts in a row after which the pause applies.
const QUICK_ATTEMPTS: u32 = 2;

/// Decides how long to wait before the command of a [`Via`](super::Via) is started again.
#[derive(Debug, Clone, Copy, Default)]
pub struct LoginPace {
    is_ssh: bool,
    /// The failed attempts since the last success that have started the command.
    failures: u32,
    last_failure: Option<Instant>,
}

impl LoginPace {
    /// The pause between two logins. `ufw limit ssh` refuses the sixth connection in 30 s, and
    /// with this pause, an outage causes at most four in that time.
    pub const PAUSE: Duration = Duration::from_secs(10);

    /// Returns the pace for `command`. Only a command that contains `ssh` gets pauses.
    pub fn of(command: &str) -> LoginPace {
        LoginPace {
            is_ssh: command.contains("ssh"),
            ..LoginPace::default()
        }
    }

    /// Returns whether the command contains `ssh`.
    pub fn is_ssh(&self) -> bool {
        self.is_ssh
    }

    /// Notes that an attempt which started the command has failed at `now`.
    pub fn note_failure(&mut self, now: Instant) {
        self.failures = self.failures.saturating_add(1);
        self.last_failure = Some(now);
    }

    /// Notes that an attempt has succeeded, which ends the pauses.
    pub fn note_success(&mut self) {
        self.failures = 0;
    }

    /// Returns how long after `now` the command may be started again.
    pub fn remaining(&self, now: Instant) -> Duration {
        match self.last_failure {
            Some(at) if self.is_ssh && self.failures >= QUICK_ATTEMPTS => {
                LoginPace::PAUSE.saturating_sub(now.saturating_duration_since(at))
            }
            _ => Duration::ZERO,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_outage_causes_at_most_four_logins_in_30_s(
            durations in prop::collection::vec(0..12_000_u64, 5..30),
        ) {
            let mut ssh = LoginPace::of("sudo /usr/bin/ssh db1 docker exec -i shop");
            let mut docker = LoginPace::of("docker exec -i shop");
            let (mut now, mut logins) = (Instant::now(), Vec::new());
            for millis in durations {
                let pause = ssh.remaining(now);
                assert_eq!(pause.is_zero(), logins.len() < 2);
                assert!(pause <= LoginPace::PAUSE && docker.remaining(now).is_zero());
                logins.push(now + pause);
                now += pause + Duration::from_millis(millis);
                ssh.note_failure(now);
                docker.note_failure(now);
            }
            for five in logins.windows(5) {
                assert!(five[4] - five[0] >= Duration::from_secs(30));
            }
            ssh.note_success();
            ssh.note_failure(now);
            assert!(ssh.remaining(now).is_zero());
        }
    }
}
