//! Stops a node in order: first its calls, then its servers, then its connections.

use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep, timeout};

use super::methods::methods_of;
use super::{Node, NodeHandle};
use crate::log;
use crate::runtime::{CallEnd, Phase, Runtime};
use crate::term::{Pid, Term};

/// The time limit of a node whose parent has given none.
const LIMIT: Duration = Duration::from_secs(4);
/// The part of the time limit that the wait for a quiet moment leaves to the connections, at most.
const RESERVE: Duration = Duration::from_secs(1);
/// How long a visible node waits for a quiet moment to leave. By then its own arrival is
/// forgotten, so its departure and the restart of a real node are within what peers can bear.
const QUIET: Duration = Duration::from_secs(7);
const POLL: Duration = Duration::from_millis(2);

impl Node {
    /// Shuts the node down gracefully and leaves the cluster, with a default time limit.
    ///
    /// It follows the steps of [`Node::stop_within`], except that sent messages are flushed while
    /// the connections close. The time limit is 4 s, plus up to 7 s if the node has to wait for an
    /// ExESDB cluster to settle. A supervised program instead gets 80% of its `:shutdown` time for
    /// all steps.
    ///
    /// Interrupted work is only logged. Use `stop_within` if your program needs to know about it.
    pub async fn stop(self) {
        self.stop_by(None).await;
    }

    /// Shuts the node down gracefully, and leaves the cluster within `limit`. The steps are:
    ///
    /// 1. New calls of exported functions exit with `{:shutdown, :not_started}`.
    /// 2. Running calls of functions and GenServers get up to 75% of `limit` to finish.
    /// 3. Servers and supervisors without a parent exit with `shutdown`, in reverse start order.
    ///    Each first handles the messages in its mailbox, and a server runs its `terminate`.
    /// 4. The node [flushes](Node::flush) the messages that it has sent.
    /// 5. If the node is visible and a peer has [the ExESDB defect](crate::cluster), the node waits
    ///    until no node has joined or left for 6 s. It waits for at most 7 s.
    /// 6. The node closes all connections at the same time, unregisters from EPMD, and waits until
    ///    each peer has closed its end.
    ///
    /// Returns `false` and logs a warning if a call or a server was interrupted, or if a peer did
    /// not confirm all messages in time. That includes a peer that disconnected earlier, if
    /// messages were sent to it since the last flush. An unresponsive peer makes the shutdown take
    /// all of `limit`.
    ///
    /// ```no_run
    /// # async fn example(node: beamlink::Node) {
    /// let is_complete = node.stop_within(std::time::Duration::from_secs(30)).await;
    /// # }
    /// ```
    pub async fn stop_within(self, limit: Duration) -> bool {
        self.stop_by(Some(limit)).await
    }

    /// In a box, so that the code is not compiled again in the caller's crate.
    pub(super) fn stop_by(self, limit: Option<Duration>) -> BoxFuture<'static, bool> {
        // If neither the caller nor a parent has set a time limit, allow extra time. Only the wait
        // for the cluster to settle (`wait_to_leave`) may use it.
        let extra = match (limit, &self.parent) {
            (None, None) => QUIET,
            _ => Duration::ZERO,
        };
        // Wait for the peers to confirm our messages only if the caller gave a limit, and so wants
        // to know the result. Otherwise skip that flush, so that a frozen peer does not delay
        // leaving the others.
        let is_asked = limit.is_some();
        let limit = limit.unwrap_or_else(|| self.stop_limit());
        Box::pin(async move {
            let begin = Instant::now();
            let flush = self.handle.runtime.flushed();
            let mut is_complete = wind_down(&self, limit).await;
            let left = limit.saturating_sub(begin.elapsed());
            // Keep some of the remaining time back from the flush, for the later steps. Keep more
            // if the node may have to wait for the cluster to settle before it leaves.
            let kept = match self.handle.visibility.is_restricted(self.runtime()) {
                true => QUIET.min(left / 2),
                false => RESERVE.min(left / 20),
            };
            match is_asked {
                true => is_complete &= flush(left - kept).await,
                false => drop(flush),
            }
            let left = limit.saturating_sub(begin.elapsed());
            // Keep some time back from that wait, too, for closing the connections.
            let left = (left - RESERVE.min(left / 4)).saturating_add(extra);
            let waiting = Instant::now();
            let quiet = self.handle.visibility.wait_to_leave(self.runtime());
            if timeout(left.min(QUIET), quiet).await.is_err() && left < QUIET {
                log!(
                    warn,
                    "leaving without knowing that the cluster is quiet enough for that"
                );
            }
            let limit = limit.saturating_add(waiting.elapsed().min(extra));
            let drained = self
                .runtime()
                .drained(limit.saturating_sub(begin.elapsed()));
            drop(self._alive);
            // Dropping `_alive` makes the driver stop the runtime, so wait for the driver. Ignore a
            // panic of the driver: `drained` then times out.
            let _ = self.driver.await;
            self.epmd.stop().await;
            is_complete &= drained.await;
            // Wait for the last write of the state file, because the program may exit right after
            // the stop. Ignore a timeout: the file then has the time of an earlier write.
            if let Some(last_life) = self.last_life {
                let _ = timeout(limit.saturating_sub(begin.elapsed()), last_life).await;
            }
            is_complete
        })
    }

    pub(super) fn stop_limit(&self) -> Duration {
        let shutdown = self.parent.as_ref().and_then(|parent| parent.shutdown);
        shutdown.map_or(LIMIT, |shutdown| shutdown / 5 * 4)
    }
}

methods_of! { Node, NodeHandle => {
    /// Waits until all connected nodes have received the messages, casts and broadcasts that this
    /// node has sent so far. Returns false, and logs the name of the node, if one is lost before it
    /// has confirmed them, or takes longer than `limit`. [`Runtime::flush`] has the details.
    ///
    /// ```no_run
    /// # async fn example(node: beamlink::Node, app: beamlink::NodeName) {
    /// node.send(("sink", &app), &"hello").await.unwrap();
    /// assert!(node.flush(std::time::Duration::from_secs(5)).await);
    /// # }
    /// ```
    #[must_use = "false means that messages may not have arrived"]
    pub async fn flush(&self, limit: Duration) -> bool {
        self.runtime().flush(limit).await
    }
} }

/// Carries out the first three steps of [`Node::stop_within`]. Returns false if time ran out.
pub(super) async fn wind_down(node: &Node, limit: Duration) -> bool {
    // Release the name of a supervised program in EPMD first. After a crash, the parent may be back
    // and start the next program, with the same name, before this one has exited.
    if node.parent.is_some() {
        node.epmd.unregister();
    }
    let runtime = node.runtime();
    let begin = Instant::now();
    let left = || limit.saturating_sub(begin.elapsed());
    runtime.set_phase(Phase::Stopping);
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
    runtime.flush_queued(left() / 2).await && is_complete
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
        // Use the tag `stop` instead of the tag of this call. The process's reply then does not
        // match, so the call ends only when the process has exited.
        let from = Term::tuple([Term::Pid(from.clone()), Term::atom("stop")]);
        let request = Term::tuple(["terminate", "shutdown"].map(Term::atom));
        Term::tuple([Term::atom("system"), from, request])
    });
    Some(call.await.ok()?.end().await)
}
