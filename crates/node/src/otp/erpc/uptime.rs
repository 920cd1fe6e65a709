//! How long a BEAM has been up.

use std::time::Duration;

use super::{Request, call};
use crate::NodeName;
use crate::runtime::Runtime;
use crate::term::Term;

/// Returns how long `peer` has been running, or `None` if it is not a BEAM or does not answer
/// within `limit`.
///
/// This function reads the peer's monotonic clock. It avoids `erlang:statistics(wall_clock)`, which
/// resets a timer that a program on the peer may rely on.
pub async fn uptime(runtime: &Runtime, peer: &NodeName, limit: Duration) -> Option<Duration> {
    uptime_via(runtime, peer, None, limit).await
}

/// Does the same as [`uptime`], through a [`relay`](Request::via) if one is given.
pub(crate) async fn uptime_via(
    runtime: &Runtime,
    peer: &NodeName,
    relay: Option<&NodeName>,
    limit: Duration,
) -> Option<Duration> {
    let ask = |function, arguments| {
        let request = Request::of(peer, ("erlang", function), arguments);
        call(runtime, request.relayed_by(relay).timeout(limit))
    };
    let second = vec![Term::from(1), Term::atom("second"), Term::atom("native")];
    let (start, now, second) = tokio::try_join!(
        ask("system_info", vec![Term::atom("start_time")]),
        ask("monotonic_time", vec![]),
        ask("convert_time_unit", second),
    )
    .ok()?;
    let up = now.as_int()?.checked_sub(start.as_int()?)? as f64 / second.as_int()? as f64;
    Duration::try_from_secs_f64(up).ok()
}
