//! Appends events, and finds out what happened to a request that was not answered.

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::error::{AppendError, StoreError};
use super::event::NewEvent;
use super::exesdb::ReplicaClient;
use super::plan::{Expected, Plan, Step};
use super::records::check_stream;
use super::store::{Store, persist};

/// The store applies nothing else while it writes the events of one append.
pub(super) const MOST_EVENTS: usize = 1000;
/// The size at which an append is split. A Ra command travels to the followers as one message, and
/// their heartbeats wait behind it.
pub(super) const MOST_BYTES: usize = 8 << 20;

type Outcome = Result<u64, AppendError>;

impl Store {
    /// Appends 1 to 1,000 events to `stream`, and returns the version of the last one.
    ///
    /// The store checks the version and writes the events atomically, unless they are larger than
    /// 8 MiB in total. If the store does not answer, the client checks by their ids which events
    /// were stored, and resends the rest for the same versions. With [`Expected::Version`] or
    /// [`Expected::NoStream`], an append also succeeds if the same events are already stored at
    /// those versions, so it is safe to retry.
    ///
    /// The outcome is unknown if the future is dropped. If this `Store` or a clone repeats an
    /// append of unknown outcome, it returns [`AppendError::Unknown`] until it finds out.
    ///
    /// ```no_run
    /// # use beamlink::eventstore::{AppendError, Expected, NewEvent, Store};
    /// # async fn example(store: Store, event: NewEvent) -> Result<(), AppendError> {
    /// let mut expected = Expected::Any;
    /// let version = loop {
    ///     match store.append("order-7", expected, [event.clone()]).await {
    ///         Err(AppendError::Unknown { retry, .. }) => expected = retry,
    ///         result => break result?,
    ///     }
    ///     tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    /// };
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`AppendError`]. Each error says whether events may be stored.
    pub async fn append(
        &self,
        stream: &str,
        expected: Expected,
        events: impl AsRef<[NewEvent]>,
    ) -> Result<u64, AppendError> {
        let (events, shared, begin) = (events.as_ref(), &self.shared, Instant::now());
        check_stream(&shared.locator.store, stream).map_err(AppendError::NotStored)?;
        let Some(first) = events.first().filter(|_| events.len() <= MOST_EVENTS) else {
            return Err(AppendError::Count(events.len()));
        };
        let turn = timeout(self.timeout, shared.turns.take(stream)).await;
        let ids = events.iter().map(|event| &*event.id).collect();
        let mut append = Append {
            store: self,
            stream,
            id: &first.id,
            expected,
            events,
            plan: Plan::new(expected, ids, shared.turns.pending(stream, &first.id)),
            last_length: None,
        };
        let too_late = StoreError::Timeout(self.timeout);
        let Ok(mut turn) = turn else {
            return append.give_up(too_late);
        };
        append.last_length = turn.take();
        let append = Mutex::new(append);
        let left = self.timeout.saturating_sub(begin.elapsed());
        let attempt = || async { append.lock().await.attempt().await };
        let outcome = persist(&shared.locator.link, left, attempt).await;
        shared.appended.send_replace(());
        match outcome {
            Ok(outcome) => outcome.inspect(|version| *turn = version.checked_add(1)),
            Err(StoreError::Timeout(_)) => append.into_inner().give_up(too_late),
            Err(cause) => append.into_inner().give_up(cause),
        }
    }
}

struct Append<'a> {
    store: &'a Store,
    stream: &'a str,
    /// The id of the first event, by which a repeated append is recognized.
    id: &'a str,
    expected: Expected,
    events: &'a [NewEvent],
    plan: Plan<'a>,
    /// The stream had at least so many events after the last append.
    last_length: Option<u64>,
}

impl Append<'_> {
    fn give_up(&self, cause: StoreError) -> Outcome {
        Err(match self.plan.pending() {
            Some(first) => AppendError::Unknown {
                retry: first.checked_sub(1).into(),
                cause,
            },
            None => AppendError::NotStored(cause),
        })
    }

    /// Returns the outcome, or an error after which another attempt makes sense.
    async fn attempt(&mut self) -> Result<Outcome, StoreError> {
        let (shared, stream) = (&self.store.shared, self.stream);
        let _permit = shared.appends.acquire().await;
        if let Some(version) = self.send_at_once().await? {
            shared.turns.set_pending(stream, self.id, None);
            return Ok(Ok(version));
        }
        let outcome = loop {
            let leader = self.store.leader().await?;
            let length = leader.length(stream).await?;
            let place = self.plan.place(length);
            let found = leader.stored(stream, place, self.events).await?;
            match self.plan.next(length, &found) {
                Step::Send { at, skip } => {
                    if let Some(version) = self.send(&leader, at, skip).await? {
                        break Ok(version);
                    }
                }
                Step::Done(version) => break Ok(version),
                Step::Partial(stored) => break Err(AppendError::Partial { stored }),
                Step::WrongVersion => {
                    let (expected, current) = (self.expected, length.checked_sub(1));
                    break Err(AppendError::WrongVersion { expected, current });
                }
            }
        };
        shared.turns.set_pending(stream, self.id, None);
        Ok(outcome)
    }

    /// Tries the first request without asking for a confirmation, if the leader had one a moment
    /// ago. The store checks the version itself, so an outdated length can only make it refuse.
    async fn send_at_once(&mut self) -> Result<Option<u64>, StoreError> {
        let locator = &self.store.shared.locator;
        let leader = locator.recent_leader(self.store.timeout / 2);
        let Some(leader) = leader.filter(|_| self.plan.pending().is_none()) else {
            return Ok(None);
        };
        let is_expected = |length: &u64| self.expected == length.checked_sub(1).into();
        let length = match self.last_length.filter(is_expected) {
            Some(length) => length,
            None => leader.unchecked().length(self.stream).await?,
        };
        match self.plan.next(length, &[]) {
            Step::Send { at, skip } => self.send(&leader, at, skip).await,
            _ => Ok(None),
        }
    }

    /// Writes all events but the first `skip` from the version `at` on. Returns the version of the
    /// last one, or `None` if the stream has another length. Even then they may be stored: khepri
    /// repeats a command whose leader went down, and reports the result of the repetition.
    async fn send(
        &mut self,
        leader: &ReplicaClient,
        mut at: u64,
        skip: usize,
    ) -> Result<Option<u64>, StoreError> {
        self.store.shared.locator.check_writing(&leader.node)?;
        let mut left = self.events.get(skip..).unwrap_or_default();
        while !left.is_empty() {
            let (events, rest) = left.split_at(fitting(left));
            let was_sent = self.plan.pending().is_some();
            // Record a sent request in the shared `turns` as well as in the plan. This future may
            // be dropped while it waits for the answer, and a retry must then know about the
            // request.
            let note_sent = |is_sent| {
                self.plan.set_sent(was_sent || is_sent);
                let turns = &self.store.shared.turns;
                turns.set_pending(self.stream, self.id, self.plan.pending());
            };
            if !leader.append(self.stream, at, events, note_sent).await? {
                return Ok(None);
            }
            self.store.shared.locator.renew(leader);
            (at, left) = (at + events.len() as u64, rest);
        }
        Ok(at.checked_sub(1))
    }
}

/// Returns how many of the first events go into one Ra command. The first one always does.
fn fitting(events: &[NewEvent]) -> usize {
    if events.len() < 2 {
        return events.len();
    }
    let mut size = 0;
    let fitting = events.iter().take_while(|event| {
        for payload in [&event.data, &event.metadata] {
            size += payload.term.to_external().map_or(0, |bytes| bytes.len());
        }
        size <= MOST_BYTES
    });
    fitting.count().max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_appends_are_split() {
        for (mebibytes, count) in [(&[0, 3, 4][..], 3), (&[3, 3, 3], 2), (&[9, 0], 1)] {
            let event = |size: &usize| NewEvent::new("t", &"x".repeat(size << 20)).unwrap();
            let events: Vec<_> = mebibytes.iter().map(event).collect();
            assert_eq!(fitting(&events), count);
        }
    }
}
