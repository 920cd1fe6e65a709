//! Keeps a read running while the future that waits for it is cancelled.

use std::panic::resume_unwind;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tracing::Instrument as _;

use super::error::StoreError;
use super::locator::PAUSE;
use super::store::Store;

/// A result that has waited this long for a later call may no longer describe the store.
const OUTDATED_AFTER: Duration = Duration::from_millis(100);
/// How long a result may wait if the previous one has waited for `OUTDATED_AFTER`. Without this
/// longer limit, a caller who pauses after each call would never learn the state of the store.
const OUTDATED_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Builds the future of a request with its retries. The request must not write, because it outlives
/// a cancelled call.
type Request<'a, T> = &'a (dyn Fn(Store) -> BoxFuture<'static, Result<T, StoreError>> + Sync);

/// At most one running request. Dropping it ends that request.
#[derive(Debug)]
pub(super) struct Reading<T> {
    /// The task returns its result, and the time at which it finished.
    task: JoinSet<(Result<T, StoreError>, Instant)>,
    /// Whether the pending request is a retry. The request before it failed, and no call has
    /// returned that error.
    is_repeated: bool,
    /// Whether the last result had waited for `OUTDATED_AFTER`.
    was_late: bool,
}

/// The result of a request that has succeeded.
pub(super) struct Finished<T> {
    pub(super) value: T,
    /// When the request finished.
    pub(super) at: Instant,
    /// Whether the store may have changed while the result waited for this call.
    pub(super) is_outdated: bool,
}

impl<T: Send + 'static> Reading<T> {
    pub(super) fn new() -> Reading<T> {
        Reading {
            task: JoinSet::new(),
            is_repeated: false,
            was_late: false,
        }
    }

    /// Returns whether a cancelled call has left a request, which may have finished since.
    pub(super) fn is_pending(&self) -> bool {
        !self.task.is_empty()
    }

    /// Returns whether the pending request is the retry after an error that no call has returned.
    pub(super) fn is_repeated(&self) -> bool {
        self.is_repeated
    }

    /// Waits for the request that a cancelled call has left, or else starts `request`.
    ///
    /// # Errors
    /// Returns a temporary error only after this call has itself waited for the time limit of
    /// `store`. No request is left after an error.
    pub(super) async fn finish(
        &mut self,
        store: &Store,
        request: Request<'_, T>,
    ) -> Result<Finished<T>, StoreError> {
        // Add a margin to the limit, so that a request which starts now can report its own error.
        let deadline = Instant::now() + store.timeout + PAUSE;
        let is_continued = self.is_pending();
        let error = match timeout_at(deadline, self.join(store, request)).await {
            Ok(Err(error)) if is_continued && !error.is_permanent() => error,
            Ok(result) => return result,
            // Report the timeout here, because the task cannot do so while it does not run. That
            // happens if the node's tokio runtime has one thread, and is outside of `block_on`.
            Err(_) => StoreError::Timeout(store.timeout),
        };
        self.is_repeated = true;
        let repeated = timeout_at(deadline, self.join(store, request)).await;
        (self.task, self.is_repeated) = (JoinSet::new(), false);
        repeated.unwrap_or(Err(error))
    }

    /// Starts `request` unless one is pending, and waits for the result.
    async fn join(
        &mut self,
        store: &Store,
        request: Request<'_, T>,
    ) -> Result<Finished<T>, StoreError> {
        if !self.is_pending() {
            let request = request(store.clone());
            let task = async move { (request.await, Instant::now()) };
            let tokio = store.shared.locator.link.runtime().tokio();
            self.task.spawn_on(task.in_current_span(), tokio);
        }
        let (result, at) = match self.task.join_next().await {
            Some(Ok(finished)) => finished,
            Some(Err(error)) if error.is_panic() => resume_unwind(error.into_panic()),
            // The task has no result if the node's tokio runtime has shut down.
            _ => (Err(StoreError::NotConnected), Instant::now()),
        };
        self.is_repeated = false;
        let age = at.elapsed();
        let limit = match self.was_late {
            true => OUTDATED_AGAIN_AFTER,
            false => OUTDATED_AFTER,
        };
        self.was_late = result.is_ok() && age >= OUTDATED_AFTER;
        Ok(Finished {
            value: result?,
            at,
            is_outdated: age >= limit,
        })
    }
}
