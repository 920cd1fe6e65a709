//! Stops a node in order: first its calls, then its servers, then its connections.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::Node;
use crate::log;
use crate::runtime::{CallEnd, Phase, Runtime};
use crate::term::{Pid, Term};

/// The time limit of a node whose parent has given none.
const LIMIT: Duration = Duration::from_secs(4);
/// How long the last answers may take to be written. A peer that does not read costs this time.
const FLUSH: Duration = Duration::from_secs(1);
/// How long a visible node waits for a quiet moment to leave ExESDB. By then its own arrival is
/// forgotten, so its departure and the restart of a real node are within ExESDB's limit.
const QUIET: Duration = Duration::from_secs(7);
/// The time in which connections notice that their deadline has passed.
const LATE: Duration = Duration::from_millis(10);
/// A longer limit is cut to this one, so that no deadline is past the end of the clock.
const LONGEST: Duration = Duration::from_secs(365 * 24 * 3600);
const POLL: Duration = Duration::from_millis(2);

impl Node {
    /// Stops the node in order and leaves the cluster, as [`Node::stop_within`] does. The time
    /// limit is 4 s, plus up to 7 s for step 4. A supervised program has 80% of its `:shutdown`
    /// for all steps.
    pub async fn stop(self) {
        let extra = self.parent.as_ref().map_or(QUIET, |_| Duration::ZERO);
        let limit = self.stop_limit();
        self.stop_by(limit, extra).await;
    }

    /// Stops the node in order, and leaves the cluster after `limit` at the latest:
    ///
    /// 1. New calls of exported functions exit with `{:shutdown, :not_started}`.
    /// 2. Running calls of functions and GenServers may take three quarters of `limit`.
    /// 3. The servers and supervisors without a parent exit with `shutdown`, the youngest first.
    ///    Each handles its mailbox before, and a server runs its `terminate`.
    /// 4. A visible node beside ExESDB with [its defect](crate::cluster::AtGuestLimit) waits until
    ///    no node has come or gone for 6 s, but no longer than 7 s.
    /// 5. The node closes all connections together, and gives its name back to EPMD.
    /// 6. It sends what is still queued, and waits until each peer has read it and closed its end.
    ///
    /// Returns false, and logs a warning, if a call or a server was cut off, or if a peer has not
    /// confirmed everything within `limit`. A frozen peer therefore costs the whole limit. A peer
    /// that was lost before does not count; [`Node::events`] reports that.
    ///
    /// ```no_run
    /// # async fn example(node: beamlink::Node) {
    /// let is_complete = node.stop_within(std::time::Duration::from_secs(30)).await;
    /// # }
    /// ```
    pub async fn stop_within(self, limit: Duration) -> bool {
        self.stop_by(limit, Duration::ZERO).await
    }

    /// Only the wait for ExESDB may use the `extra` time.
    async fn stop_by(self, limit: Duration, extra: Duration) -> bool {
        let (begin, runtime) = (Instant::now(), self.runtime().clone());
        let is_complete = wind_down(&self, limit).await;
        // The last steps keep some time of their own.
        let left = limit.saturating_sub(begin.elapsed());
        let left = (left - FLUSH.min(left / 4)).saturating_add(extra);
        let waiting = Instant::now();
        let quiet = self.inner().entrance.wait_to_leave(&runtime);
        if timeout(left.min(QUIET), quiet).await.is_err() && left < QUIET {
            log!(
                warn,
                "leaving without knowing that ExESDB is within its restart limit"
            );
        }
        let limit = limit.saturating_add(waiting.elapsed().min(extra));
        let left = limit.saturating_sub(begin.elapsed()).min(LONGEST);
        runtime.drain_until(Instant::now() + left);
        let Node {
            epmd,
            _alive: alive,
            driver,
            ..
        } = self;
        drop(alive);
        // The driver closes all connections now. If it has panicked, there is nothing left to do.
        let _ = driver.await;
        epmd.stop().await;
        // A connection that was closed earlier may have a later deadline of its own.
        let left = limit.saturating_sub(begin.elapsed()).saturating_add(LATE);
        let is_closed = timeout(left, runtime.sockets_closed()).await.is_ok();
        is_complete && is_closed && runtime.is_drained()
    }

    pub(super) fn stop_limit(&self) -> Duration {
        let shutdown = self.parent.as_ref().and_then(|parent| parent.shutdown);
        shutdown.map_or(LIMIT, |shutdown| shutdown / 5 * 4)
    }
}

/// Carries out the first three steps of [`Node::stop_within`]. Returns false if time ran out.
pub(super) async fn wind_down(node: &Node, limit: Duration) -> bool {
    // After a crash, the parent may be back and start the next program before this one has exited.
    if node.parent.is_some() {
        node.epmd.unregister();
    }
    let runtime = node.runtime();
    let begin = Instant::now();
    let left = || limit.saturating_sub(begin.elapsed());
    runtime.set_phase(Phase::Stopping);
    let has_work = runtime.running_calls() > 0 || !runtime.roots().is_empty();
    let mut is_complete = poll(limit / 4 * 3, || runtime.running_calls() == 0).await;
    for (pid, name) in runtime.roots().into_iter().rev() {
        if timeout(left(), terminate(runtime, pid)).await.is_err() {
            log!(
                warn,
                "{name} did not exit within {limit:?} after the node began to stop"
            );
            return false;
        }
    }
    if !is_complete {
        let calls = runtime.running_calls();
        is_complete = calls == 0;
        if !is_complete {
            log!(warn, "stopping the node interrupted {calls} running calls");
        }
    }
    if has_work {
        poll(left().min(FLUSH), || runtime.is_flushed()).await;
    }
    is_complete
}

/// Waits until `holds`. Returns false if that takes longer than `limit`.
async fn poll(limit: Duration, holds: impl Fn() -> bool) -> bool {
    let polling = async {
        while !holds() {
            sleep(POLL).await;
        }
    };
    timeout(limit, polling).await.is_ok()
}

/// Does what `sys:terminate(Pid, shutdown)` does, and waits until the process has exited.
async fn terminate(runtime: &Runtime, pid: Pid) -> Option<CallEnd> {
    let call = runtime.open_call(runtime, pid.into(), |from, _| {
        // The answer does not have the tag of this call, so only the exit ends the call.
        let from = Term::tuple([Term::Pid(from.clone()), Term::atom("stop")]);
        let request = Term::tuple(["terminate", "shutdown"].map(Term::atom));
        Term::tuple([Term::atom("system"), from, request])
    });
    Some(call.await.ok()?.end().await)
}
