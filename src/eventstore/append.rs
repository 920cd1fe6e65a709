//! Appends events, and finds out what happened to a request that was not answered.

use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::error::{AppendError, StoreError};
use super::event::NewEvent;
use super::exesdb::AT_ONCE;
use super::plan::{Expected, Plan, Step};
use super::records::{Reply, check_stream};
use super::store::{Store, persist};
use super::turns::{Turn, Unanswered};
use crate::NodeName;

/// The worker serves nobody else while it writes the events of one append.
const MOST_EVENTS: usize = 1000;
/// An append stops after so many failed requests. They may be what crashes the worker, whose supervisor tolerates three crashes.
const MOST_FAILURES: usize = 2;
/// How long a stream waits for a former leader to finish an append. A BEAM drops a silent peer after 75 s at most.
const LONGEST_WAIT: Duration = Duration::from_secs(90);

type Outcome = Result<u64, AppendError>;

impl Store {
    /// Appends 1 to 1,000 events to `stream`, and returns the version of the last one.
    ///
    /// If the worker or its node fails, the client looks for the ids of the events and sends the missing ones again, with the exact
    /// version. An append with an exact version also succeeds if the same events are in that place already, so the caller can repeat
    /// it. The outcome is unknown if the future is dropped.
    ///
    /// ```no_run
    /// # use beamlink::eventstore::{AppendError, Expected, NewEvent, Store};
    /// # async fn example(store: Store, event: NewEvent) -> Result<(), AppendError> {
    /// let version = match store.append("order-7", Expected::Any, [event.clone()]).await {
    ///     Err(AppendError::Unknown { retry, .. }) => store.append("order-7", retry, [event]).await?,
    ///     result => result?,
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
        if !(1..=MOST_EVENTS).contains(&events.len()) {
            return Err(AppendError::Count(events.len()));
        }
        let too_late = StoreError::Timeout(self.timeout);
        let Ok(turn) = timeout(self.timeout, shared.turns.take(stream)).await else {
            return Err(AppendError::NotStored(too_late));
        };
        let append = Mutex::new(Append {
            store: self,
            stream,
            expected,
            events,
            plan: Plan::new(expected, events.iter().map(|event| &*event.id).collect()),
            turn,
            abandoned: None,
            failures: Vec::new(),
        });
        let left = self.timeout.saturating_sub(begin.elapsed());
        let attempt = || async { append.lock().await.attempt().await };
        let outcome = persist(&shared.locator.link, left, attempt).await;
        shared.appended.send_replace(());
        match outcome {
            Ok(outcome) => outcome,
            Err(StoreError::Timeout(_)) => append.into_inner().give_up(too_late),
            Err(cause) => append.into_inner().give_up(cause),
        }
    }
}

struct Append<'a> {
    store: &'a Store,
    stream: &'a str,
    expected: Expected,
    events: &'a [NewEvent],
    plan: Plan<'a>,
    turn: Turn,
    /// A node that never confirmed the end of a request. It is probably down, but it may only be cut off.
    abandoned: Option<NodeName>,
    /// Why requests of this append were not answered.
    failures: Vec<StoreError>,
}

impl Append<'_> {
    fn give_up(&self, cause: StoreError) -> Outcome {
        Err(match self.plan.retry() {
            Some(retry) => AppendError::Unknown { retry, cause },
            None => AppendError::NotStored(cause),
        })
    }

    /// Returns the outcome, or an error after which another attempt makes sense.
    async fn attempt(&mut self) -> Result<Outcome, StoreError> {
        self.await_unanswered().await?;
        let shared = &self.store.shared;
        let _permit = shared.appends.acquire().await;
        loop {
            let leader = self.store.leader().await?;
            let length = leader.length(self.stream).await?;
            let found = leader.events(self.stream, self.plan.place(length)).await?;
            let found: Vec<&str> = found.iter().map(|event| &*event.id).collect();
            let (at, events) = match self.plan.next(length, &found, self.abandoned.is_none()) {
                Step::Send { at, skip } => (at, &self.events[skip..]),
                Step::Done(version) => return Ok(Ok(version)),
                Step::Partial(stored) => return Ok(Err(AppendError::Partial { stored })),
                Step::WrongVersion => {
                    let (expected, current) = (self.expected, length.checked_sub(1));
                    return Ok(Err(AppendError::WrongVersion { expected, current }));
                }
                Step::Unknown => {
                    let node = self.abandoned.take().unwrap_or(leader.node);
                    let cause = StoreError::failed(
                        &node,
                        "it was lost with the request, and other events were stored in its place",
                    );
                    return Ok(self.give_up(cause));
                }
            };
            if let Some(last) = self.failures.get(MOST_FAILURES - 1) {
                return Ok(self.give_up(last.clone()));
            }
            let worker = shared.locator.worker(&leader).await?;
            // Both are noted first, because this future may be dropped while it waits.
            self.plan.sending();
            *self.turn = Some(Unanswered {
                node: leader.node.clone(),
                awaited_since: None,
            });
            let reply = leader.append(&worker, self.stream, at, events).await;
            let reply = reply.inspect_err(|error| {
                shared.locator.forget_worker();
                self.failures.push(error.clone());
            })?;
            *self.turn = None;
            match reply {
                Reply::Stored => return Ok(Ok(at + events.len() as u64 - 1)),
                Reply::WrongVersion => self.plan.refused(),
                Reply::NoWorker => {
                    self.plan.refused();
                    shared.locator.forget_worker();
                    return Err(StoreError::NoWorker(leader.node));
                }
            }
        }
    }

    /// Waits until the last request for this stream has ended. ExESDB checks the version and writes in two steps, so a request that
    /// is under way on a former leader would overwrite what the new leader writes.
    async fn await_unanswered(&mut self) -> Result<(), StoreError> {
        let Some(Unanswered {
            node,
            awaited_since,
        }) = &mut *self.turn
        else {
            return Ok(());
        };
        let locator = &self.store.shared.locator;
        let leader = self.store.leader().await?;
        let is_gone = *node != leader.node
            && (awaited_since.get_or_insert_with(Instant::now).elapsed() > LONGEST_WAIT
                || !locator.link.lists(&leader.node, node, AT_ONCE).await?);
        if is_gone {
            self.abandoned = Some(node.clone());
        } else {
            let drained = locator.replica(node, leader.limit).drain(self.stream).await;
            drained.map_err(|error| match error {
                StoreError::NoWorker(_) => error,
                _ => StoreError::Unfinished(node.clone()),
            })?;
        }
        *self.turn = None;
        Ok(())
    }
}
