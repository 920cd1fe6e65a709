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

    /// Returns until when the node must not be dialled, even on demand. That applies for a while
    /// after a lost connection, and after a refusal that has added a line to the node's log.
    pub(in crate::cluster) fn guarded_until(&self) -> Duration {
        let refusal = self.refusal.as_ref();
        if refusal.is_some_and(|(_, refusal)| refusal.kind.wants_quiet()) {
            self.not_before
        } else {
            self.guarded_until
        }
    }

    /// Returns until when a lost node must not be dialled, even on demand. It may be booting, so it
    /// must first show signs of life for the whole grace period.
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

    /// Returns why this member has refused us, and the time until the next attempt. Returns `None`
    /// for a stranger, because it may belong to another cluster, and for a ring, which we avoid.
    pub(in crate::cluster) fn refusing(&self, now: Duration) -> Option<(RefusalKind, Duration)> {
        let kind = self.refusal.as_ref()?.1.kind;
        let is_wanted = self.is_wanted_always() || self.state.signs().is_some();
        let is_refusal = kind.wants_quiet() && kind != RefusalKind::Ring;
        let is_refusing = self.quiet && is_refusal && self.is_trusted() && is_wanted;
        is_refusing.then(|| (kind, self.not_before.saturating_sub(now)))
    }

    /// Returns whether this unconnected node seems to run: it has refused us, or was recently heard
    /// or listed by a peer. Look-ups do not count, because one with a known port always succeeds.
    pub(in crate::cluster) fn is_running(&self, now: Duration, config: &MembershipConfig) -> bool {
        let mut signs = self
            .heard
            .map(|(at, _)| at)
            .into_iter()
            .chain(self.known_at);
        let refusal = self.refusal.as_ref();
        refusal.is_some_and(|(_, refusal)| refusal.kind.wants_quiet())
            || signs.any(|at| now <= at.saturating_add(config.expiry))
    }

    /// Ends the long wait that a refusal has caused, because its reason is gone.
    pub(in crate::cluster) fn forget_refusal(&mut self, config: &MembershipConfig) {
        if self.quiet && self.contact == Contact::Tried {
            self.pace_anew(false, config);
            (self.not_before, self.soonest) = (self.guarded_until, self.guarded_until);
            (self.refusal, self.reported) = (None, None);
        }
    }

    /// Shortens the long wait after a failed attempt to about a second, because the node may have
    /// been replaced since. The new node may be booting, so the grace period starts again.
    pub(super) fn end_long_wait(&mut self, now: Duration) {
        let soon = now.saturating_add(MOMENT).max(self.guarded_until);
        if self.quiet && self.not_before > soon && !self.is_connected() {
            (self.not_before, self.soonest) = (soon, soon);
            self.state = State::Unseen;
        }
    }

    /// Records that `attempt` has failed, and chooses the wait until the next one.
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
        // If the host name of a stranger does not resolve, retry within `POLL`, because the user
        // may correct the resolver at any time. Do not advance or reset the backoff here, so that a
        // node that has refused us before gets its next long wait if it refuses us again.
        if kind == RefusalKind::Unresolvable && !self.is_trusted() {
            let wait = config.quiet_retry.first_delay(rng).min(POLL);
            self.not_before = self.not_before.max(now.saturating_add(wait));
            (self.soonest, self.contact) = (self.not_before, Contact::Unresolved);
            self.state = State::Unseen;
            return self.keep(now.saturating_add(config.expiry));
        }
        // If a trusted node is absent, keep the wait after a sign of life short. If it is
        // configured, or is a listed member, keep every wait short. An absent node does not notice
        // our attempts, so they need not become rare.
        let is_unnoticed = is_gone && !quiet && kind != RefusalKind::Closed;
        let is_awaited = self.named || (self.listed && self.trust != Trust::None);
        let growing = self.backoff.next_delay(rng);
        let wait_after_sign = match is_unnoticed {
            true => growing.min(config.retry.first_delay(rng)),
            // Do not let the wait grow for a trusted node that refuses us. Its settings may be
            // corrected at any time, without any sign that we could notice.
            false if quiet && self.is_trusted() => config.quiet_retry.short_delay(rng),
            false => growing,
        };
        let wait = match is_unnoticed && !is_awaited {
            true if self.listed => growing.min(POLL).max(wait_after_sign),
            true => growing,
            false => wait_after_sign,
        };
        // Reset the backoff for short connections. The node was down, so those connections did not
        // close because it objected to us.
        if is_unnoticed {
            self.flaps.reset();
        }
        // Never shorten `not_before`. A connection may have come up and closed during the attempt,
        // and its guard time still applies.
        self.soonest = self.not_before.max(now.saturating_add(wait_after_sign));
        self.not_before = self.not_before.max(now.saturating_add(wait));
        if !is_gone {
            self.contact = Contact::Tried;
            self.state.give_up_turn();
            // Stop the look-ups that a heartbeat has started. Otherwise one forged heartbeat would
            // make us keep dialling a node for as long as it runs.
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
