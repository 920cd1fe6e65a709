//! How long a node must not be tried, and what ends that wait. The [record](super) has the table.

use std::time::Duration;

use rand::Rng;

use super::state::State;
use super::{Attempt, Contact, MOMENT, Record, Search, Trust};
use crate::cluster::{MembershipConfig, Outage, RefusalKind};

/// The longest pause between two look-ups of a listed node. libcluster polls as often.
const POLL: Duration = Duration::from_secs(5);

impl Record {
    pub(super) fn free_at(&self, config: &MembershipConfig) -> Duration {
        self.not_before.max(config.quiet_start)
    }

    /// Returns until when nobody may dial the node: for a while after a loss, and after a refusal
    /// that cost it a line in its log.
    pub(in crate::cluster) fn guarded_until(&self) -> Duration {
        let refusal = self.refusal.as_ref();
        if refusal.is_some_and(|(_, refusal)| refusal.kind.wants_quiet()) {
            self.not_before
        } else {
            self.guarded_until
        }
    }

    /// Returns until when a node that was lost must not be dialled, even if somebody wants to
    /// reach it now. It may be booting, and must have been there for its whole grace.
    pub(in crate::cluster) fn in_grace_until(
        &self,
        now: Duration,
        config: &MembershipConfig,
    ) -> Duration {
        if self.robust || self.is_connected() || self.search == Search::Nothing {
            return Duration::ZERO;
        }
        let first = self.state.signs().map_or(now, |signs| signs.first);
        first.saturating_add(config.grace)
    }

    /// Returns why the node was lost and is not dialled again yet.
    pub(in crate::cluster) fn outage(
        &self,
        now: Duration,
        config: &MembershipConfig,
    ) -> Option<Outage> {
        let wait = self.free_at(config).checked_sub(now)?;
        let is_wanted = self.is_wanted_always()
            || self.search != Search::Nothing
            || self.state.signs().is_some();
        if self.is_connected() || self.attempt.is_some() || wait.is_zero() || !is_wanted {
            return None;
        }
        Some(Outage {
            reason: self.lost?,
            refusal: self.refusal.as_ref().map(|(_, refusal)| refusal.clone()),
            is_guarded: !self.robust,
            wait,
        })
    }

    /// Returns how a member has refused us, and how long it is until the next attempt. A stranger
    /// does not count, because it may belong to another cluster.
    pub(in crate::cluster) fn refusing(&self, now: Duration) -> Option<(RefusalKind, Duration)> {
        let kind = self.refusal.as_ref()?.1.kind;
        let is_wanted = self.is_wanted_always() || self.state.signs().is_some();
        let is_refusing = self.quiet && kind.wants_quiet() && self.is_trusted() && is_wanted;
        is_refusing.then(|| (kind, self.not_before.saturating_sub(now)))
    }

    /// Ends the long wait that a refusal has caused, because our cookie or certificate is new.
    pub(in crate::cluster) fn forget_refusal(&mut self, config: &MembershipConfig) {
        if self.quiet && self.contact == Contact::Tried {
            self.pace_anew(false, config);
            (self.not_before, self.soonest) = (self.guarded_until, self.guarded_until);
            (self.refusal, self.reported) = (None, None);
        }
    }

    /// Ends the long wait after a failure, because the node may be another one by now. That one
    /// may be booting, so its grace begins anew.
    pub(super) fn end_long_wait(&mut self, now: Duration) {
        let soon = now.saturating_add(MOMENT).max(self.guarded_until);
        if self.quiet && self.not_before > soon && !self.is_connected() {
            (self.not_before, self.soonest) = (soon, soon);
            self.state = State::Unseen;
        }
    }

    /// The attempt failed: draw the wait until the next.
    pub(in crate::cluster) fn fail(
        &mut self,
        now: Duration,
        attempt: &Attempt,
        kind: RefusalKind,
        config: &MembershipConfig,
        rng: &mut impl Rng,
    ) {
        let is_gone = kind.nobody_there();
        let quiet = kind.wants_quiet() || (is_gone && !self.is_trusted());
        if quiet != self.quiet {
            self.pace_anew(quiet, config);
        }
        // The user may correct the resolver at any time. The backoff stays as it is, so a node that
        // has refused us before gets its next long wait if it refuses us again.
        if kind == RefusalKind::Unresolvable && !self.is_trusted() {
            let wait = config.quiet_retry.first_delay(rng).min(POLL);
            self.not_before = self.not_before.max(now.saturating_add(wait));
            (self.soonest, self.contact) = (self.not_before, Contact::Unresolved);
            self.state = State::Unseen;
            return self.keep(now.saturating_add(config.expiry));
        }
        // A node that is not there does not notice our attempts, so they need not become rare.
        let is_unnoticed = is_gone && !quiet && kind != RefusalKind::Closed;
        let is_awaited = self.named || (self.listed && self.trust != Trust::None);
        let growing = self.backoff.next_delay(rng);
        let wait_after_sign = match is_unnoticed {
            true => growing.min(config.retry.first_delay(rng)),
            // A member may be corrected at any time, and nothing need show that.
            false if quiet && self.is_trusted() => config.quiet_retry.short_delay(rng),
            false => growing,
        };
        let wait = match is_unnoticed && !is_awaited {
            true if self.listed => growing.min(POLL).max(wait_after_sign),
            true => growing,
            false => wait_after_sign,
        };
        // The node was down, so its short connections were no objection to us.
        if is_unnoticed {
            self.flaps.reset();
        }
        // An attempt may fail after a link came and went meanwhile: the guard stands.
        self.soonest = self.not_before.max(now.saturating_add(wait_after_sign));
        self.not_before = self.not_before.max(now.saturating_add(wait));
        if !is_gone {
            self.contact = Contact::Tried;
            self.state.give_up_turn();
            // Otherwise one forged heartbeat would make us dial a node for as long as it runs.
            if let State::Seen(signs) = &mut self.state {
                signs.followed_every = None;
            }
            return;
        }
        self.contact = if attempt.is_look_up {
            Contact::NotFound
        } else {
            Contact::NoAnswer
        };
        self.state = State::Unseen;
    }

    pub(super) fn pace_anew(&mut self, quiet: bool, config: &MembershipConfig) {
        self.quiet = quiet;
        self.backoff = if quiet {
            config.quiet_retry
        } else {
            config.retry
        };
    }
}
