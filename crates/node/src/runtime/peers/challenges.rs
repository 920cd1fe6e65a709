//! The challenges of the handshakes that are running.
//!
//! A digest contains neither the name of its author nor that of its receiver (docs/PROTOCOL.md, 2.1). So somebody without the
//! cookie could dial us, accept our own dial, and so let us answer our own challenge. Therefore a peer that sends us
//! one of our own challenges is refused.

use std::sync::{Mutex, MutexGuard};

use crate::lock::Lock;

/// The challenges that we have sent and that are not answered yet.
#[derive(Debug, Default)]
pub(crate) struct Challenges(Mutex<Vec<u32>>);

/// A challenge that we have sent. Drop it when its handshake ends.
#[derive(Debug)]
pub(super) struct Challenge<'a> {
    challenges: &'a Challenges,
    number: u32,
}

impl Challenges {
    fn lock(&self) -> MutexGuard<'_, Vec<u32>> {
        self.0.lock().unpoisoned()
    }

    /// Makes a challenge that nobody can predict: the thread's generator of `rand` is cryptographically secure.
    pub(super) fn pose(&self) -> Challenge<'_> {
        let number = rand::random();
        self.lock().push(number);
        Challenge {
            challenges: self,
            number,
        }
    }

    /// Returns whether `number` is one of these challenges.
    pub(super) fn contains(&self, number: u32) -> bool {
        self.lock().contains(&number)
    }
}

impl Challenge<'_> {
    pub(super) fn number(&self) -> u32 {
        self.number
    }
}

impl Drop for Challenge<'_> {
    fn drop(&mut self) {
        let mut posed = self.challenges.lock();
        if let Some(at) = posed.iter().position(|number| *number == self.number) {
            posed.swap_remove(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_challenge_is_known_until_its_handshake_ends() {
        let challenges = Challenges::default();
        let (one, other) = (challenges.pose(), challenges.pose());
        let number = one.number();
        assert!(challenges.contains(number));
        drop(one);
        assert!(!challenges.contains(number) || other.number() == number);
        drop(other);
        assert!(challenges.lock().is_empty());
    }
}
