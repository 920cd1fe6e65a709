//! Chooses the connection that is replaced because its keys are almost used up.
//!
//! Once 75% of its records are used, a connection is replaced as soon as it has been idle for 10 s.
//! Once 15/16 are used, it is replaced even if it is busy. At most one is replaced each minute.

use std::collections::HashMap;
use std::time::Duration;

use super::stream::Wear;
use super::table::AttemptId;

/// The time between two connections that are replaced. By then the first one stands again.
const APART: Duration = Duration::from_secs(60);
/// A connection that carries fewer bytes than this between two looks is quiet: they are ticks.
const QUIET: u64 = 64;
/// A connection must have been quiet for so long, because a call that waits for its answer is quiet, too.
const CALM: Duration = Duration::from_secs(10);

/// What was seen of a connection.
#[derive(Debug, Clone, Copy)]
pub(super) struct Seen {
    pub(super) id: AttemptId,
    pub(super) wear: Wear,
    /// How many bytes it has carried so far.
    pub(super) bytes: u64,
}

/// What is known of all connections whose keys are almost used up.
#[derive(Debug, Default)]
pub(super) struct Renewals {
    /// How many bytes each of them had carried at the last look, and since when it is quiet.
    quiet: HashMap<AttemptId, (u64, Duration)>,
    last: Option<Duration>,
}

impl Renewals {
    /// Looks at all connections at `now`, and returns the one that is to be replaced.
    pub(super) fn choose(
        &mut self,
        now: Duration,
        connections: impl Iterator<Item = Seen>,
    ) -> Option<AttemptId> {
        let before = std::mem::take(&mut self.quiet);
        let mut due: Option<Seen> = None;
        for seen in connections.filter(|seen| seen.wear != Wear::None) {
            let since = match before.get(&seen.id) {
                Some((bytes, since)) if seen.bytes - bytes < QUIET => *since,
                _ => now,
            };
            self.quiet.insert(seen.id, (seen.bytes, since));
            let is_due = seen.wear == Wear::Now || now >= since + CALM;
            if is_due && due.is_none_or(|due| seen.wear > due.wear) {
                due = Some(seen);
            }
        }
        if self.last.is_some_and(|last| now < last + APART) {
            return None;
        }
        if due.is_some() {
            self.last = Some(now);
        }
        due.map(|seen| seen.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn one_connection_is_replaced_at_a_time_and_the_most_urgent_first() {
        let (busy, quiet) = (AttemptId(1), AttemptId(2));
        let mut renewals = Renewals::default();
        let mut look = |now, wear| {
            let seen = |id, wear, bytes| Seen { id, wear, bytes };
            let seen = [seen(quiet, Wear::Soon, 7), seen(busy, wear, 1000 * now)];
            renewals.choose(seconds(now), seen.into_iter())
        };
        assert_eq!(look(0, Wear::Soon), None);
        assert_eq!(look(9, Wear::Soon), None);
        assert_eq!(look(10, Wear::Soon), Some(quiet));
        assert_eq!(look(11, Wear::Now), None);
        assert_eq!(look(70, Wear::Now), Some(busy));
        assert_eq!(look(130, Wear::Soon), Some(quiet));
    }

    #[test]
    fn sound_connections_stay() {
        let id = AttemptId(1);
        let mut renewals = Renewals::default();
        for now in 0..100 {
            let seen = Seen {
                id,
                wear: Wear::None,
                bytes: 0,
            };
            assert_eq!(renewals.choose(seconds(now), [seen].into_iter()), None);
        }
    }
}
